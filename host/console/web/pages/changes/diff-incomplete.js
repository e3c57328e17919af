// Says that a diff is incomplete, and gives the command that compares more.

import { momentOf } from "../../core/rights.js";
import { html } from "../../core/view.js";
import { notice } from "../../parts/basics.js";
import { code } from "../../parts/code.js";

/**
 * The states that a diff compares: a branch such as `lake@dev` with its base, two states of a
 * catalog, or two snapshots of a table in a catalog.
 * @typedef {{branch: string} | {states: string[]} | {snapshotsIn: string}} Scope
 */

/**
 * Returns one word for a shell. A terminal would act on a control character, so that is escaped.
 * @param {string} text
 */
function word(text) {
  if (/^[\w.:/@+-]+$/.test(text)) return text;
  const escaped = (/** @type {string} */ sign) => `'$'${encodeURI(sign).replaceAll("%", "\\x")}''`;
  return `'${text.replaceAll("'", "'\\''").replace(/\p{Cc}/gu, escaped)}'`;
}

/** @param {Scope} scope */
function argumentsOf(scope) {
  if ("branch" in scope) {
    return { place: scope.branch, words: [`--branch=${word(momentOf(scope.branch).moment)}`] };
  }
  if ("snapshotsIn" in scope) {
    const hint = ", between two points in time that you fill in";
    return { place: scope.snapshotsIn, words: ["SINCE", "UNTIL"], hint };
  }
  const moments = scope.states.map((one) => momentOf(one).moment);
  const ending = moments.some((one) => one.startsWith("-")) ? ["--"] : [];
  const words = [...ending, ...moments.filter(Boolean).map(word)];
  return { place: scope.states[0], words, hint: moments[0] ? "" : ", in the opposite direction" };
}

/**
 * @param {string} why a sentence
 * @param {string} table
 * @param {Scope} scope
 */
export function incomplete(why, table, scope) {
  const { place, words, hint = "" } = argumentsOf(scope);
  const address = new URL(".", location.href).href.slice(0, -1);
  const options = Object.entries({ console: address, catalog: momentOf(place).present, table });
  const command = ["quorate diff", ...options.map(([key, it]) => `--${key}=${word(it)}`), ...words];
  return notice("warn", [
    html`<b>This diff is incomplete.</b>`,
    ` ${why} This command can compare more${hint}:`,
    code(command.join(" ")),
  ]);
}
