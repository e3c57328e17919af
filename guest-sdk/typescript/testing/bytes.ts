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
    return value < 0x80 ? this.byte(value) : this.byte((value & 0x7f) | 0x80).unsigned(value >>> 7);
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

  finish(): Uint8Array {
    return Buffer.concat(this.#parts);
  }
}

export class Reader {
  #rest: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.#rest = bytes;
  }

  get isDone(): boolean {
    return this.#rest.length === 0;
  }

  raw(length: number): Uint8Array {
    if (length > this.#rest.length) throw new RangeError("the bytes end in the middle of an item");
    const bytes = this.#rest.subarray(0, length);
    this.#rest = this.#rest.subarray(length);
    return bytes;
  }

  byte(): number {
    return this.raw(1)[0] ?? 0;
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
    return this.raw(Number(this.unsigned()));
  }

  text(): string {
    return Buffer.from(this.bytes()).toString();
  }

  list<T>(item: () => T): T[] {
    return Array.from({ length: Number(this.unsigned()) }, item);
  }
}
