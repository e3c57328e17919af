// Reads rows of a Parquet file with hyparquet.
//
// The library would round decimals and times, and turn the keys of maps into names. So it gets a
// schema without annotations, with names of our own, and returns each value as it is stored.

import { parquetHeader } from "../vendor/hyparquet/column.js";
import {
  parquetMetadataAsync,
  parquetReadObjects,
  parquetSchema,
} from "../vendor/hyparquet/index.js";
import { decompressLz4, decompressLz4Raw } from "../vendor/lz4.js";
import { viewOf } from "./files.js";

/** @import { ColumnChunk, FileMetaData, SchemaTree } from "hyparquet" */
/** @import { Files } from "./files.js" */
/** @import { Entry } from "./manifests.js" */

/** The size up to which a column's chunk is fetched whole, in bytes. */
const WHOLE_CHUNK_BYTES_MAX = 1 << 20;
/** The largest header of a page, in bytes. */
const HEADER_BYTES_MAX = 64 << 10;

/**
 * A part of a file's schema.
 * @typedef {object} Node
 * @property {string} key its name in the rows
 * @property {string} name
 * @property {number} [id]
 * @property {boolean} repeats
 * @property {import("./values.js").Stored} stored
 * @property {Node[]} children
 *
 * @typedef {{path: string[], repeats: boolean}} Leaf
 */

/**
 * Returns the node for a part of the schema, and takes name and annotations from the latter.
 * @param {SchemaTree} tree
 * @param {Leaf} place
 * @param {Leaf[]} leaves gets the columns, in the order of their chunks
 * @returns {Node}
 */
function stripped({ element, children }, place, leaves) {
  const { name, converted_type: old = "" } = element;
  const logical = /** @type {any} */ (element.logical_type);
  const oldUnit = element.type === "INT96" ? "NANOS" : old.match(/MILLIS|MICROS/)?.[0];
  const stored = { unit: logical?.unit ?? oldUnit, scale: logical?.scale ?? element.scale };
  const key = place.path.at(-1) ?? "";
  element.name = key;
  if (logical?.type !== "INTEGER") element.logical_type = undefined;
  if (!old.startsWith("UINT")) element.converted_type = undefined;
  const repeats = key !== "" && element.repetition_type === "REPEATED";
  const here = { path: place.path, repeats: place.repeats || repeats };
  if (children.length === 0) leaves.push(here);
  const inner = children.map((child, at) =>
    stripped(child, { ...here, path: [...here.path, `c${at}`] }, leaves),
  );
  return { key, name, id: element.field_id, repeats, stored, children: inner };
}

export class Parquet {
  /** @type {Leaf[]} */
  #leaves = [];

  /**
   * @param {Files} files
   * @param {import("hyparquet").AsyncBuffer} file
   * @param {FileMetaData} metadata
   */
  constructor(files, file, metadata) {
    this.files = files;
    this.file = file;
    this.metadata = metadata;
    this.root = stripped(parquetSchema(metadata), { path: [], repeats: false }, this.#leaves);
  }

  /**
   * @param {Files} files
   * @param {Entry} entry
   */
  static async open(files, { path, format, bytes, count }) {
    if (format !== "PARQUET") throw new Error(`${path} has the format ${format}, not Parquet`);
    const slice = async (start = 0, end = bytes) => (await files.range(path, start, end)).buffer;
    const file = { byteLength: bytes, slice };
    const metadata = await parquetMetadataAsync(file, { geoparquet: false });
    if (Number(metadata.num_rows) !== count) {
      throw new Error(`${path} has ${metadata.num_rows} rows, but its manifest says ${count}`);
    }
    return new Parquet(files, file, metadata);
  }

  /**
   * Returns a chunk that ends after the pages with its first rows. The library would fetch all
   * pages of a chunk without an index.
   * @param {ColumnChunk} chunk
   * @param {Leaf} leaf
   * @param {number} rows
   * @returns {Promise<ColumnChunk>}
   */
  async #shortened(chunk, leaf, rows) {
    if (!chunk.meta_data) throw new Error("a column is encrypted");
    const meta = { ...chunk.meta_data, path_in_schema: leaf.path };
    const start = Number(meta.dictionary_page_offset || meta.data_page_offset);
    const end = start + Number(meta.total_compressed_size);
    const isLarge = end - start > WHOLE_CHUNK_BYTES_MAX;
    // The pages of a list count its elements, and not the rows.
    if (rows > 0 && isLarge && !leaf.repeats && !chunk.offset_index_offset) {
      let [at, seen] = [start, 0];
      while (at < end && seen < rows) {
        const bytes = await this.file.slice(at, Math.min(end, at + HEADER_BYTES_MAX));
        const reader = { view: viewOf(new Uint8Array(bytes)), offset: 0 };
        const page = parquetHeader(reader);
        if (!(page.compressed_page_size >= 0)) throw new Error("a page of a file is damaged");
        at += reader.offset + page.compressed_page_size;
        seen += (page.data_page_header ?? page.data_page_header_v2)?.num_values ?? 0;
      }
      meta.total_compressed_size = BigInt(at - start);
    }
    return { ...chunk, meta_data: meta };
  }

  /**
   * Returns rows with the values of some children of the root, by their keys.
   * @param {string[]} columns
   * @param {number} rowStart
   * @param {number} rowEnd
   * @returns {Promise<Record<string, any>[]>}
   */
  async rows(columns, rowStart, rowEnd) {
    const { files, file } = this;
    const length = rowEnd - rowStart;
    files.spend("decoded values", length * Math.max(1, columns.length));
    if (columns.length === 0) return Array.from({ length }, () => ({}));
    const groups = [];
    let first = 0;
    for (const group of this.metadata.row_groups) {
      const next = first + Number(group.num_rows);
      const rows = rowStart < next && rowEnd < next ? rowEnd - first : 0;
      const chunks = this.#leaves.map((leaf, at) =>
        this.#shortened(group.columns[at], leaf, columns.includes(leaf.path[0]) ? rows : 0),
      );
      groups.push({ ...group, columns: await Promise.all(chunks) });
      first = next;
    }
    const counted = (/** @type {number} */ size) => {
      files.spend("decompressed bytes", size);
      return size;
    };
    const found = await parquetReadObjects({
      file,
      metadata: { ...this.metadata, row_groups: groups },
      columns,
      rowStart,
      rowEnd,
      utf8: false,
      useOffsetIndex: true,
      parsers: { timestampFromNanoseconds: (nanos) => nanos },
      compressors: {
        GZIP: (bytes) => files.decompress("gzip", bytes),
        ZSTD: (bytes) => files.decompress("zstandard", bytes),
        LZ4: (bytes, size) => decompressLz4(bytes, counted(size)),
        LZ4_RAW: (bytes, size) => decompressLz4Raw(bytes, counted(size)),
        SNAPPY: (bytes, size) => files.unsnappy(bytes, size),
      },
    });
    if (found.length !== length) throw new Error("a file has fewer rows than its footer says");
    return found;
  }
}
