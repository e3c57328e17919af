// The partitions and the files of a table. The browser reads them from the table's manifests.

import { bytes, count, counted } from "../../core/format.js";
import { useLoad } from "../../core/load.js";
import { link, route } from "../../core/route.js";
import { Refusal, reason } from "../../core/server.js";
import { html, useShared } from "../../core/view.js";
import { choose, loadTable } from "../../iceberg/table.js";
import { anchor, badge, card, facts, loaded, mono, muted, notice } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { lakeLink } from "./names.js";

/** @import { ListedFile, Partition } from "../../iceberg/partitions.js" */

/**
 * @param {Awaited<ReturnType<typeof loadTable>>} table
 * @param {AbortSignal} signal
 */
async function filesOf(table, signal) {
  const { snapshot } = choose(table.metadata, { snapshot: "", ref: "" });
  const { location, "current-snapshot-id": id } = table.metadata;
  if (!snapshot) return { id, location, partitions: [], files: [], limit: "" };
  // Only some views need the libraries that decompress.
  const { listFiles } = await import("../../iceberg/partitions.js");
  const listed = await listFiles(table, snapshot, signal).catch((error) => {
    if (error instanceof Refusal) throw error;
    throw new Error(`The console cannot list the files: ${reason(error)}.`);
  });
  return { id, location, ...listed };
}

/** @param {string[]} names its manifests are read again only for another snapshot */
function useFiles(names) {
  /** @type {(signal: AbortSignal, last?: Awaited<ReturnType<typeof filesOf>>) => ReturnType<typeof filesOf>} */
  const load = async (signal, last) => {
    const table = await loadTable(names, "refs", signal);
    return last && last.id === table.metadata["current-snapshot-id"]
      ? last
      : filesOf(table, signal);
  };
  return useLoad(JSON.stringify(names), load);
}

/**
 * @param {{files: ListedFile[], limit: string}} listed
 * @param {string} consequence
 */
function partNotice({ files, limit }, consequence) {
  const read = `This is a part: the first ${counted(files.length, "file")} of the manifests.`;
  return limit && notice("warn", `${read} The console stops after ${limit}. ${consequence}`);
}

/** @param {Partition} partition */
function valuesOf({ values }) {
  if (values.length === 0) return muted("not partitioned");
  return values.map(({ name, text }, at) => [
    muted(`${at > 0 ? ", " : ""}${name} = `),
    text === null ? html`<span class="null">NULL</span>` : text || '""',
  ]);
}

/** @param {{names: string[]}} props */
export function IcebergPartitions({ names }) {
  const state = useFiles(names);
  const { partitions = [], limit } = state.data ?? {};
  const hasDeletes = partitions.some((one) => one.deleteFiles > 0);
  const filesOf = (/** @type {Partition} */ one, /** @type {number} */ files) =>
    files ? anchor(count(files), link(["lake", ...names, "files"], { partition: one.id })) : "0";
  const note = partitions.length > 0 && [
    `${limit ? "At least " : ""}${counted(partitions.length, "partition")}.`,
    hasDeletes && " Rows and sizes are those of the data files, before delete files apply.",
  ];
  const list = loaded(state, (listed) => [
    partNotice(listed, "Each number may be higher, and partitions may be missing."),
    grid(
      listed.partitions,
      [
        ["Partition", valuesOf, "name wide"],
        ["Data files", (one) => filesOf(one, one.dataFiles), "number"],
        ["Delete files", (one) => filesOf(one, one.deleteFiles), "number"],
        ["Rows", (one) => count(one.rows), "number"],
        ["Size", (one) => bytes(one.bytes), "number"],
      ],
      "The table has no files.",
    ),
  ]);
  return html`<div class="listing">${card({ title: "Partitions", note }, list)}</div>`;
}

/** @param {{names: string[]}} props */
export function TableFiles({ names }) {
  const [state, only] = [useFiles(names), useShared(route).query.get("partition")];
  const { location = "", partitions = [], files: all = [], limit } = state.data ?? {};
  const files = only ? all.filter((one) => one.partition.id === only) : all;
  const data = files.filter((one) => one.kind === "data").length;
  const note = files.length > 0 && [
    `${limit ? "At least " : ""}${counted(data, "data file")}`,
    ` and ${counted(files.length - data, "delete file")}`,
    only && [" with ", valuesOf(files[0].partition)],
    ".",
  ];
  const prefix = location.replace(/\/?$/, "/");
  const path = (/** @type {ListedFile} */ { path }) =>
    html`<code title=${path}>${path.startsWith(prefix) ? path.slice(prefix.length) : path}</code>`;
  /** @type {import("../../parts/grid.js").Column<ListedFile>[]} */
  const partition =
    !only && partitions.some((one) => one.values.length > 0)
      ? [["Partition", (one) => valuesOf(one.partition), "partition"]]
      : [];
  const list = loaded(state, (listed) => [
    partNotice(listed, "A query engine lists all files."),
    grid(
      files,
      [
        ["File", path, "name wide"],
        ["Content", (one) => badge(one.kind, one.kind === "data" ? "" : "warn")],
        ...partition,
        ["Format", (one) => one.format.toLowerCase(), "minor"],
        ["Rows", (one) => count(one.rows), "number"],
        ["Size", (one) => bytes(one.bytes), "number"],
      ],
      only ? "No listed file is in this partition." : "The table has no files.",
    ),
    files.length > 0 && facts([["Location of the table", mono(location)]]),
  ]);
  const actions =
    only && html`<a class="button small" href=${lakeLink(...names, "files")}>All partitions</a>`;
  return html`<div class="listing">${card({ title: "Files", note, actions }, list)}</div>`;
}
