// Reads the Avro files of manifests without rounding any value.
//
// The reader of the library icebird rounds decimals and timestamps, and lacks the type `fixed`.
// Partitions have all three, and they decide which deletes apply.

import { viewOf } from "./files.js";
import { signed, utf8 } from "./values.js";

/** @import { Files } from "./files.js" */

const MAGIC = "79,98,106,1";
const SYNC_BYTES = 16;
/** The size of the checksum after a block of Snappy. */
const CHECKSUM_BYTES = 4;

class Reader {
  at = 0;

  /**
   * @param {Uint8Array} bytes
   * @param {Files} files
   */
  constructor(bytes, files) {
    this.bytes = bytes;
    this.files = files;
  }

  /** @param {number} length */
  take(length) {
    if (!(length >= 0 && this.at + length <= this.bytes.length)) {
      throw new Error("a manifest is damaged: it ends within a value");
    }
    this.at += length;
    return this.bytes.subarray(this.at - length, this.at);
  }

  unsigned() {
    let value = 0n;
    for (let shift = 0n; shift < 64n && this.at < this.bytes.length; shift += 7n) {
      const byte = this.bytes[this.at++];
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw new Error("a manifest is damaged: a number has no end");
  }

  long() {
    const value = this.unsigned();
    return (value >> 1n) ^ -(value & 1n);
  }

  int() {
    return Number(this.long());
  }

  /**
   * Returns the items of an array or a map.
   * @template T
   * @param {() => T} item
   */
  items(item) {
    const all = [];
    for (let count = this.int(); count !== 0; count = this.int()) {
      // The size of the block follows a negative count.
      if (count < 0) this.long();
      for (let left = Math.abs(count); left > 0; left--) all.push(item());
    }
    return all;
  }

  /**
   * Returns the next value. A record has each field under its name and under `#` with its id.
   * @param {any} schema
   * @param {Map<string, any>} named the types that have a name
   * @returns {any}
   */
  value(schema, named) {
    this.files.spend("values in manifests", 1);
    if (Array.isArray(schema)) return this.value(schema[this.int()], named);
    const type = schema?.type ?? schema;
    switch (type) {
      case "null":
        return null;
      case "boolean":
        return this.take(1)[0] !== 0;
      case "int":
        return this.int();
      case "long":
        return this.long();
      case "float":
        return viewOf(this.take(4)).getFloat32(0, true);
      case "double":
        return viewOf(this.take(8)).getFloat64(0, true);
      case "string":
        return utf8(this.take(this.int()));
      case "bytes":
      case "fixed": {
        const bytes = this.take(type === "fixed" ? schema.size : this.int());
        return schema.logicalType === "decimal" ? signed(bytes) : bytes;
      }
      case "array":
        return this.items(() => this.value(schema.items, named));
      case "map":
        return new Map(
          this.items(() => [this.value("string", named), this.value(schema.values, named)]),
        );
      case "record": {
        const record = Object.create(null);
        for (const field of schema.fields) {
          record[field.name] = this.value(field.type, named);
          record[`#${field["field-id"]}`] = record[field.name];
        }
        return record;
      }
      default:
        if (!named.has(type)) throw new Error(`a manifest has the unknown type ${type}`);
        return this.value(named.get(type), named);
    }
  }
}

/**
 * @param {Files} files
 * @param {string} codec
 * @param {Uint8Array} block
 */
function plain(files, codec, block) {
  if (codec === "null") return block;
  if (codec === "deflate" || codec === "zstandard") return files.decompress(codec, block);
  if (codec !== "snappy") throw new Error(`a manifest is compressed with ${codec}`);
  const length = Number(new Reader(block, files).unsigned());
  return files.unsnappy(block.subarray(0, -CHECKSUM_BYTES), length);
}

/**
 * Returns the records of a file. Decodes each one only when it is needed.
 * @param {Files} files
 * @param {string} location
 * @param {number} [length] the size that the file has at least
 * @returns {AsyncGenerator<any>}
 */
export async function* records(files, location, length = 0) {
  const [file, named] = [new Reader(await files.whole(location), files), new Map()];
  if (file.bytes.length < length) throw new Error(`${location} is shorter than it should be`);
  if (`${file.take(4)}` !== MAGIC) throw new Error(`${location} is encrypted, or no Avro file`);
  const header = file.value({ type: "map", values: "bytes" }, named);
  const schema = JSON.parse(utf8(header.get("avro.schema")), (_, part) => {
    if (part?.type === "record" || part?.type === "fixed") named.set(part.name, part);
    return part;
  });
  const codec = header.has("avro.codec") ? utf8(header.get("avro.codec")) : "null";
  const sync = `${file.take(SYNC_BYTES)}`;
  while (file.at < file.bytes.length) {
    const count = file.int();
    const block = new Reader(plain(files, codec, file.take(file.int())), files);
    if (`${file.take(SYNC_BYTES)}` !== sync) throw new Error(`${location} is damaged`);
    for (let left = count; left > 0; left--) yield block.value(schema, named);
    if (block.at !== block.bytes.length) throw new Error(`${location} is damaged`);
  }
}
