// Fetches and decompresses the files of one table, within the limits of one view.

import { callForBytes } from "../core/server.js";
import { Gunzip, Inflate, inflateSync } from "../vendor/fflate.js";
import { Decompress } from "../vendor/fzstd.js";
import { snappyUncompress } from "../vendor/hyparquet/index.js";

/** @import { Budget, Kind } from "./limits.js" */

/** The largest range that a frontend sends, in bytes. */
const RANGE_BYTES_MAX = 8 << 20;
/** The compressed bytes between two checks of the limit. */
const STEP_BYTES = 16 << 10;
/** The largest block that is inflated at once, and the most by which deflate can shrink one. */
const [SMALL_BYTES_MAX, DEFLATE_RATIO_MAX] = [4 << 10, 1032];

/** @param {Uint8Array} bytes */
export const viewOf = (bytes) => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** @param {Uint8Array[]} parts */
function joined(parts) {
  const all = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}

export class Files {
  /** @type {{location: string, start: number, bytes: Uint8Array<ArrayBuffer>}[]} */
  #kept = [];
  /** @type {Uint8Array<ArrayBuffer> | undefined} */
  #scratch;

  /**
   * @param {Record<string, string>} table the parameters that name the table
   * @param {Budget} budget
   */
  constructor(table, budget) {
    this.table = table;
    this.budget = budget;
  }

  /**
   * Counts work towards a limit.
   * @param {Kind} kind
   * @param {number} amount
   */
  spend(kind, amount) {
    this.budget.spend(kind, amount);
  }

  /**
   * @param {string} location
   * @param {number} offset
   * @param {number} length
   */
  #fetch(location, offset, length) {
    this.spend("requests", 1);
    const asked = { ...this.table, location, offset: `${offset}`, length: `${length}` };
    const { signal } = this.budget;
    return callForBytes(`console/file?${new URLSearchParams(asked)}`, { signal });
  }

  /**
   * Returns a file of unknown size.
   * @param {string} location
   */
  async whole(location) {
    const parts = [];
    // The ranges overlap by one byte, because a bucket refuses one that begins at the file's end.
    for (let at = 0; ; at += RANGE_BYTES_MAX - 1) {
      const part = await this.#fetch(location, at, RANGE_BYTES_MAX);
      this.spend("bytes of files", part.length);
      parts.push(part.subarray(at ? 1 : 0));
      if (part.length < RANGE_BYTES_MAX) return joined(parts);
    }
  }

  /**
   * Returns a range in a buffer of its own.
   * @param {string} location
   * @param {number} start
   * @param {number} end
   */
  async range(location, start, end) {
    const kept = this.#kept.find(
      (one) =>
        one.location === location && one.start <= start && end <= one.start + one.bytes.length,
    );
    if (kept) return kept.bytes.slice(start - kept.start, end - kept.start);
    this.spend("bytes of files", end - start);
    const parts = [];
    for (let at = start; at < end; at += RANGE_BYTES_MAX) {
      parts.push(await this.#fetch(location, at, Math.min(RANGE_BYTES_MAX, end - at)));
    }
    const bytes = joined(parts);
    if (bytes.length !== end - start) throw new Error(`${location} is shorter than it should be`);
    this.#kept.push({ location, start, bytes });
    return bytes;
  }

  /**
   * @param {"gzip" | "deflate" | "zstandard"} codec
   * @param {Uint8Array} bytes
   */
  decompress(codec, bytes) {
    // PyIceberg compresses each entry of a manifest alone, and a new buffer for each is slow.
    if (codec === "deflate" && bytes.length <= SMALL_BYTES_MAX) {
      this.#scratch ??= new Uint8Array(SMALL_BYTES_MAX * DEFLATE_RATIO_MAX);
      const plain = inflateSync(bytes, { out: this.#scratch }).slice();
      this.spend("decompressed bytes", plain.length);
      return plain;
    }
    const parts = /** @type {Uint8Array[]} */ ([]);
    const Stream = { gzip: Gunzip, deflate: Inflate, zstandard: Decompress }[codec];
    const stream = new Stream((/** @type {Uint8Array} */ part) => {
      this.spend("decompressed bytes", part.length);
      parts.push(part);
    });
    // Only Zstandard has blocks of a limited size.
    const step = codec === "zstandard" ? bytes.length : STEP_BYTES;
    for (let at = 0; at < bytes.length; at += step) {
      stream.push(bytes.subarray(at, at + step), at + step >= bytes.length);
    }
    return joined(parts);
  }

  /**
   * @param {Uint8Array} bytes
   * @param {number} length the length of the result
   */
  unsnappy(bytes, length) {
    this.spend("decompressed bytes", length);
    const plain = new Uint8Array(length);
    snappyUncompress(bytes, plain);
    return plain;
  }
}
