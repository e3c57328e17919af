// Reads deletion vectors: Roaring bitmaps of the deleted positions in a data file.

import { viewOf } from "./files.js";

const MAGIC = 0xd1d33964;
/** The first numbers of a bitmap without and with runs. */
const [WITHOUT_RUNS, WITH_RUNS] = [12346, 12347];
/** The positions that one container covers. */
const SPAN = 1 << 16;
/** The most positions that a container lists. One with more has a bit for each position. */
const LISTED_MAX = 4096;
/** The fewest containers for which a bitmap with runs stores offsets. */
const OFFSETS_MIN = 4;

const CRC_TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let sum = byte;
  for (let bit = 0; bit < 8; bit++) sum = (sum >>> 1) ^ (sum & 1 ? 0xedb88320 : 0);
  return sum;
});

/** @param {Uint8Array} bytes */
const crc32 = (bytes) =>
  ~bytes.reduce((sum, byte) => CRC_TABLE[(sum ^ byte) & 0xff] ^ (sum >>> 8), -1) >>> 0;

/**
 * @param {Uint8Array} bytes
 * @param {number} bit
 */
const hasBit = (bytes, bit) => (bytes[bit >> 3] >> (bit & 7)) & 1;

/**
 * Returns a flag for each position of a container.
 * @param {Uint8Array} bytes
 * @param {"runs" | "list" | "bits"} kind
 */
function flags(bytes, kind) {
  const [all, view] = [new Uint8Array(SPAN), viewOf(bytes)];
  if (kind === "bits") return all.map((_, at) => hasBit(bytes, at));
  for (let at = 0; at < bytes.length; at += kind === "runs" ? 4 : 2) {
    const first = view.getUint16(at, true);
    all.fill(1, first, first + 1 + (kind === "runs" ? view.getUint16(at + 2, true) : 0));
  }
  return all;
}

/**
 * Returns the test whether a position is deleted, which is fast for ascending positions.
 * @param {Uint8Array} blob
 * @param {number} count the number of positions by the manifest
 */
export function deletionVector(blob, count) {
  const [view, end] = [viewOf(blob), blob.length - 4];
  const damaged = new Error("a deletion vector is damaged");
  if (view.getUint32(4) !== MAGIC || view.getUint32(end) !== crc32(blob.subarray(4, end))) {
    throw damaged;
  }
  let [at, total] = [8, 0];
  const take = (/** @type {number} */ length) => {
    at += length;
    if (at > end) throw damaged;
    return blob.subarray(at - length, at);
  };
  const number = (/** @type {number} */ length) =>
    take(length).reduceRight((sum, byte) => sum * 256 + byte, 0);
  /** @type {Map<number, () => Uint8Array>} */
  const containers = new Map();
  for (let bitmaps = number(8); bitmaps > 0; bitmaps--) {
    const [high, cookie, last] = [number(4), number(2), number(2)];
    if (cookie !== WITH_RUNS && cookie !== WITHOUT_RUNS) throw damaged;
    const length = cookie === WITH_RUNS ? last + 1 : number(4);
    const runs = cookie === WITH_RUNS && take(Math.ceil(length / 8));
    const heads = viewOf(take(4 * length));
    if (!runs || length >= OFFSETS_MIN) take(4 * length);
    for (let index = 0; index < length; index++) {
      const size = heads.getUint16(4 * index + 2, true) + 1;
      const kind = runs && hasBit(runs, index) ? "runs" : size > LISTED_MAX ? "bits" : "list";
      const bytes = take(kind === "runs" ? 4 * number(2) : kind === "list" ? 2 * size : SPAN / 8);
      containers.set(high * SPAN + heads.getUint16(4 * index, true), () => flags(bytes, kind));
      total += size;
    }
  }
  if (total !== count) throw damaged;
  /** @type {{key: number, flags?: Uint8Array}} */
  let open = { key: -1 };
  return (/** @type {number} */ position) => {
    const key = Math.floor(position / SPAN);
    if (key !== open.key) open = { key, flags: containers.get(key)?.() };
    return open.flags?.[position % SPAN] === 1;
  };
}
