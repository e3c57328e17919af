// The addresses of a module's views, and its names in statements.

import { link } from "../../core/route.js";
import { name, text } from "../../core/sql.js";

/** @import { Description, ModuleTable } from "../../core/offer.js" */

/**
 * @param {Description} module
 * @param {...string} rest
 */
export const moduleLink = (module, ...rest) => link(["module", module.name, ...rest]);

/**
 * @param {Description} module
 * @param {ModuleTable} table
 */
export const tableLink = (module, table) => moduleLink(module, "tables", ...table.path);

/**
 * @param {Description} module
 * @param {string} call
 */
export const callLink = (module, call) => moduleLink(module, "calls", call);

/**
 * Returns the name of a table, with its database only if the module has several.
 * @param {Description} module
 * @param {ModuleTable} table
 */
export function tableTitle(module, table) {
  const databases = new Set(module.tables.map(({ path }) => name(...path.slice(0, -1))));
  return table.path.slice(databases.size > 1 ? 0 : -1).join(".");
}

/**
 * Returns the statements after which a session talks to a module.
 * @param {Description} module
 */
export const choiceOf = (module) => (module.is_beside ? [`SET module = ${text(module.name)}`] : []);

/**
 * Returns the address of the page SQL, with a statement for a module.
 * @param {Description} module
 * @param {string} statement
 */
export const editorLink = (module, statement) =>
  link(["sql"], { text: [...choiceOf(module), statement].join(";\n") });
