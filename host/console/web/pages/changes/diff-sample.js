// The sample of the rows that differ in a table, and the choice of the key that pairs them.

import { count, counted } from "../../core/format.js";
import { html, useRef } from "../../core/view.js";
import { badge, muted } from "../../parts/basics.js";

/** @import { RowDiff } from "../../iceberg/diff.js" */
/** @import { RowChange } from "../../iceberg/diff-rows.js" */

/** The characters of a value that are shown, and those among them before its first difference. */
const [CELL_CHARS_MAX, CONTEXT_CHARS] = [120, 20];

/**
 * Returns a value, or the part of a long one at which it begins to differ from another.
 * @param {string | null} cell
 * @param {string | null} [other]
 */
function value(cell, other) {
  if (!cell) return html`<span class="null">${cell === null ? "NULL" : "empty"}</span>`;
  if (cell.length <= CELL_CHARS_MAX) return cell;
  let same = 0;
  while (same < cell.length && cell[same] === other?.[same]) same++;
  const start = Math.max(0, same - CONTEXT_CHARS);
  const end = start + CELL_CHARS_MAX;
  return `${start > 0 ? "…" : ""}${cell.slice(start, end)}${end < cell.length ? "…" : ""}`;
}

/**
 * @param {RowChange} change
 * @param {number} at
 */
function cell({ before, after }, at) {
  if (!before || !after || before[at] === after[at]) return value((after ?? before ?? [])[at]);
  const [was, now] = [value(before[at], after[at]), value(after[at], before[at])];
  return [html`<del>${was}</del>`, muted(" → "), html`<ins>${now}</ins>`];
}

/** @param {RowDiff} found */
function table({ columns, key, sample }) {
  // The key and the differing columns come first, so that they are in sight in a wide table.
  const rank = (/** @type {RowDiff["columns"][0]} */ { name, updates, differs }) =>
    key.includes(name) ? 0 : updates || differs ? 1 : 2;
  const shown = columns.map((one, at) => ({ ...one, at })).sort((a, b) => rank(a) - rank(b));
  const kind = (/** @type {{numeric: boolean}} */ one) => (one.numeric ? "number" : "raw");
  const line = (/** @type {RowChange} */ change) => {
    /** @type {[string, import("../../parts/basics.js").Tone]} */
    const [word, tone] = !change.before
      ? ["added", "good"]
      : change.after
        ? ["updated", "warn"]
        : ["deleted", "bad"];
    const cells = shown.map((one) => html`<td class=${kind(one)}>${cell(change, one.at)}</td>`);
    return html`<tr class=${word}><td>${badge(word, tone)}</td>${cells}<td /></tr>`;
  };
  const titles = shown.map((one) => html`<th scope="col" class=${kind(one)}>${one.name}</th>`);
  return html`<div class="grid sample" tabindex="0">
    <table>
      <thead><tr><th scope="col">Row</th>${titles}<td class="wide" /></tr></thead>
      <tbody>${sample.map(line)}</tbody>
    </table>
  </div>`;
}

/** @param {RowDiff} found */
function remarks({
  columns,
  casts,
  omitted,
  key,
  keySource,
  sample,
  added = 0,
  deleted = 0,
  updated = 0,
  repeatedKeys,
}) {
  const all = added + deleted - updated;
  const updates = columns.flatMap((one) =>
    one.updates ? `${one.name} in ${counted(one.updates, "row")}` : [],
  );
  const differing = columns.flatMap((one) => (one.differs ? one.name : []));
  const pairing = {
    chosen: `Paired by ${key.join(", ")}.`,
    primary: `Paired by the primary key ${key.join(", ")}.`,
    "first column": `Paired by the first column, ${key}, as the table has no primary key.`,
    none: "No key pairs the deleted rows with the added ones.",
  };
  const sentences = [
    sample.length < all && `This is a sample: ${sample.length} of ${count(all)} differing rows.`,
    added > 0 && deleted > 0 && pairing[keySource ?? "none"],
    repeatedKeys &&
      `The key is not unique: ${count(repeatedKeys)} of its values pair rows by chance.`,
    updates.length > 0 && `Updated: ${updates.join(", ")}.`,
    differing.length > 0 && `Their values differ in: ${differing.join(", ")}.`,
    ...casts.map((one) => `${one.name} is compared as ${one.as}.`),
    omitted.length > 0 && `Columns of the type variant are left out: ${omitted.join(", ")}.`,
  ];
  return sentences.filter(Boolean).join(" ");
}

/**
 * The choice stays open and keeps the focus while the rows are read again.
 * @param {{found?: RowDiff, chosen?: string[], choose: (key: string[]) => void}} props
 */
function KeyChoice({ found, chosen, choose }) {
  const latest = useRef(found);
  latest.current = found ?? latest.current;
  if (!latest.current?.added || !latest.current.deleted) return null;
  const names = latest.current.columns.map((one) => one.name);
  const key = chosen ?? latest.current.key;
  const box = (/** @type {string} */ name) => {
    const toggle = () => choose(names.filter((one) => key.includes(one) !== (one === name)));
    return html`<label key=${name}>
      <input type="checkbox" checked=${key.includes(name)} onChange=${toggle} />${name}
    </label>`;
  };
  return html`<details class="key">
    <summary>Choose the key columns</summary>
    <div>${names.map(box)}</div>
  </details>`;
}

/**
 * `found` is missing while the rows are read.
 * @param {{found?: RowDiff, chosen?: string[], choose: (key: string[]) => void}} props
 */
export function RowChanges({ found, chosen, choose }) {
  const shown = found?.sample.length ? found : undefined;
  const words = shown && remarks(shown);
  return [
    html`<div class="remarks">
      ${words ? html`<p class="muted">${words}</p>` : null}
      <${KeyChoice} found=${found} chosen=${chosen} choose=${choose} />
    </div>`,
    shown && table(shown),
  ];
}
