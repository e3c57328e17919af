// Writes a result as a CSV file.

/** The beginning of a text that a spreadsheet would take for a formula. */
const FORMULA = /^([\s"]*[=+\-@＝＋－＠]|[\t\r])/;

/** @param {string} text */
const quoted = (text) => `"${FORMULA.test(text) ? "'" : ""}${text.replaceAll('"', '""')}"`;

/**
 * Returns a result by RFC 4180. Each text is quoted, so only its start can begin a formula, and gets
 * an apostrophe if it would.
 * @param {{name: string, numeric: boolean}[]} columns
 * @param {(string | null)[][]} rows
 */
export function csv(columns, rows) {
  const field = (/** @type {string | null} */ value, /** @type {number} */ at) => {
    if (value === null) return "";
    return columns[at].numeric && /^-?\d+(\.\d+)?$/.test(value) ? value : quoted(value);
  };
  const lines = [
    columns.map((column) => quoted(column.name)),
    ...rows.map((row) => row.map(field)),
  ];
  return lines.map((line) => `${line.join(",")}\r\n`).join("");
}
