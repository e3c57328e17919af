// Reads and writes numbers of 7 bits per byte, and lists with their lengths. WebAssembly's files
// and the messages between host and module are both made of these.

export class Writer {
  readonly #parts: Uint8Array[] = [];

  raw(bytes: Uint8Array): this {
    this.#parts.push(bytes);
    return this;
  }

  byte(value: number): this {
    return this.raw(Uint8Array.of(value));
  }

  unsigned(value: number): this {
    if (value < 0x80) return this.byte(value);
    return this.byte((value & 0x7f) | 0x80).unsigned(Math.floor(value / 0x80));
  }

  /** Writes a positive number where WebAssembly expects a signed one, whose highest bit is 0. */
  positive(value: number): this {
    return value < 0x40 ? this.byte(value) : this.byte((value & 0x7f) | 0x80).positive(value >>> 7);
  }

  bytes(bytes: Uint8Array): this {
    return this.unsigned(bytes.length).raw(bytes);
  }

  optionalBytes(bytes: Uint8Array | undefined): this {
    return bytes ? this.byte(1).bytes(bytes) : this.byte(0);
  }

  text(text: string): this {
    return this.bytes(Buffer.from(text));
  }

  finish(): Uint8Array<ArrayBuffer> {
    return Buffer.concat(this.#parts);
  }
}

export class Reader {
  readonly #bytes: Uint8Array;
  position = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isDone(): boolean {
    return this.position >= this.#bytes.length;
  }

  raw(length: number): Uint8Array {
    return this.#bytes.subarray(this.#pass(length), this.position);
  }

  byte(): number {
    return this.#bytes[this.#pass(1)] ?? 0;
  }

  /** Reads an unsigned number faster than `unsigned` does, and rounds a large one. */
  number(): number {
    const byte = this.byte();
    return byte < 0x80 ? byte : (byte & 0x7f) + this.number() * 0x80;
  }

  unsigned(): bigint {
    const byte = BigInt(this.byte());
    return byte < 0x80n ? byte : (byte & 0x7fn) | (this.unsigned() << 7n);
  }

  signed(): bigint {
    const zigzag = this.unsigned();
    return (zigzag >> 1n) ^ -(zigzag & 1n);
  }

  bytes(): Uint8Array {
    return this.raw(this.number());
  }

  text(): string {
    return Buffer.from(this.bytes()).toString();
  }

  list<T>(item: () => T): T[] {
    return Array.from({ length: this.number() }, item);
  }

  /** Moves past some bytes, and returns the position of the first. */
  #pass(length: number): number {
    this.position += length;
    if (this.position > this.#bytes.length) throw new RangeError("the bytes end within an item");
    return this.position - length;
  }
}

/** Copies a module of WebAssembly, with the content that `change` returns for each section. */
export function withSections(
  module: Uint8Array,
  change: (id: number, content: Uint8Array) => Uint8Array,
): Writer {
  const input = new Reader(module);
  const out = new Writer().raw(input.raw(8));
  while (!input.isDone) {
    const id = input.byte();
    out.byte(id).bytes(change(id, input.bytes()));
  }
  return out;
}
