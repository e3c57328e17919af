// @ts-check
/** @import { Change, Settings } from "../sdk/types.js" */

/**
 * Returns the reason to refuse a change, or nothing.
 * @param {Pick<Change, "name" | "lost-rows">} change
 * @param {Settings} settings
 */
export function judge(change, { most = "1000" }) {
  if (change["lost-rows"] > Number(most)) {
    return `${change.name} would lose ${change["lost-rows"]} rows, and may lose ${most}`;
  }
}

/**
 * Returns the reason to reject the settings of a binding, or nothing. This export is optional.
 * @param {Settings} settings
 */
export function check({ most = "0", ...others }) {
  if (Object.keys(others).length > 0) return "the only setting is 'most'";
  if (!/^\d+$/.test(most)) return `'most' must be a number, not '${most}'`;
}
