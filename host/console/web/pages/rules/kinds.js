// The built-in rules, which properties switch on.

/** @typedef {Map<string, [value: string, condition: string]>} Kinds by their properties */

/** @type {Kinds} The rules that read only metadata, each with a value that switches it on. */
export const OF_METADATA = new Map([
  ["rule.columns", ["keep", "No column can be dropped or renamed."]],
  ["rule.naming", ["snake_case", "New names have only small letters, digits and _."]],
  ["rule.append-only", ["on", "A table loses no rows."]],
  ["rule.no-drop", ["on", "No table or view is dropped."]],
  ["rule.merge-only", ["on", "Only the merge of a branch changes a table."]],
  ["rule.max-format-version", ["2", "No table gets a higher format version."]],
  ["rule.required-properties", ["owner", "Each table has these properties."]],
]);

/** @type {Kinds} The checks of rows. `CHECK COMMIT RULE` reads no files, so it cannot run them. */
export const OF_ROWS = new Map([
  ["rule.rows", ["", "A condition for new rows, such as: amount IS NOT NULL AND amount >= 0"]],
  ["rule.not-null", ["on", "New rows have no NULL in a required column."]],
]);

/**
 * Describes the value of a property that belongs to the checks of rows.
 * @param {string} key
 * @param {string} value
 * @returns {{what: string, effect: string} | undefined} nothing for any other property
 */
export function rowCheck(key, value) {
  const condition = value.replace(/^warn:\s*/, "");
  const effect = value === "off" ? "off" : condition === value ? "refuse" : "warn";
  switch (key) {
    case "rule.rows":
      return { what: value === "off" ? "No condition" : condition, effect };
    case "rule.not-null":
      return { what: "No NULL in a required column", effect };
    case "rule.unknown-rows":
      return {
        what: "Rows that the statistics cannot decide",
        effect: value === "warn" ? value : effect,
      };
    case "rule.row-statistics":
      return { what: "Your own rules get statistics", effect: value === "off" ? "off" : "on" };
  }
}
