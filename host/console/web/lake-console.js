// All that the console adds for the Iceberg catalog. A page loads this file only while the catalog
// is active, and a build without the feature `lake` lacks it.

import { Branches } from "./pages/branches.js";
import { Changes } from "./pages/changes.js";
import { Lake } from "./pages/lake.js";
import { Maintenance } from "./pages/maintenance.js";
import { Rules } from "./pages/rules.js";

export * as editor from "./pages/lake/editor.js";

/** @import { MenuPage } from "./main.js" */

/**
 * Returns the whole menu.
 * @param {MenuPage[]} hostPages
 * @returns {MenuPage[]}
 */
export function menu([modules, cluster, ...others]) {
  return [
    ["lake", "Lake", Lake],
    ["changes", "Changes", Changes],
    ["branches", "Branches", Branches],
    ["rules", "Rules", Rules],
    cluster,
    ["maintenance", "Maintenance", Maintenance],
    modules,
    ...others,
  ];
}
