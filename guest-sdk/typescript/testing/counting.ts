// Rewrites a built module so that it counts its fuel, by the rule of the host's
// `wasm/instrument/function.rs`. A test compares the two counts.
//
// The counter is a further global, which comes last and so moves no index. A straight run of
// instructions pays at its end, and each round of a loop traps if no fuel is left.

import { Reader, Writer, withSections } from "./bytes.ts";

/** The name under which the rewritten module exports the fuel that is left. */
export const FUEL_EXPORT = "quorate:fuel";

const SECTION = { global: 6, export: 7, code: 10 } as const;
const [UNREACHABLE, LOOP, IF, END, BRANCH_TABLE] = [0x00, 0x03, 0x04, 0x0b, 0x0e];
const [GET, SET, CONSTANT, GROW_MEMORY] = [0x23, 0x24, 0x42, 0x40];
const [AT_MOST, SUBTRACT, MULTIPLY, WIDEN] = [0x57, 0x7d, 0x7e, 0xad];
const GLOBAL_EXPORT = 3;
/** A mutable `i64` for the fuel, and a mutable `i32` for a length. Both begin as 0. */
const ADDED_GLOBALS = Uint8Array.of(0x7e, 1, CONSTANT, 0, END, 0x7f, 1, 0x41, 0, END);

/** `unreachable`, `nop`, `block`, `loop`, `else`, `end`, `return` and `drop` cost nothing. */
const FREE = new Set([UNREACHABLE, 0x01, 0x02, LOOP, 0x05, END, 0x0f, 0x1a]);
/** A straight run ends at `loop`, `if`, `else`, `end`, a branch or `return`. */
const RUN_ENDS = new Set([LOOP, IF, 0x05, END, 0x0c, 0x0d, BRANCH_TABLE, 0x0f]);
/** The instructions that copy, fill or grow also pay for each byte, element or page. */
const BULK = new Set([GROW_MEMORY, 0xfc08, 0xfc0a, 0xfc0b, 0xfc0c, 0xfc0e, 0xfc0f, 0xfc11]);
const PAGE_FUEL = 255;

/** The ranges of WebAssembly 2.0's opcodes that some numbers follow, and then some bytes. */
// biome-ignore format: the rows are too short for a line each
const OPERAND_RANGES: [first: number, last: number, numbers: number, bytes?: number][] = [
  [0x02, 0x04, 1], [0x0c, 0x0d, 1], [0x10, 0x10, 1], [0x11, 0x11, 2], [0x1c, 0x1c, 2],
  [0x20, 0x26, 1], [0x28, 0x3e, 2], [0x3f, 0x42, 1], [0x43, 0x43, 0, 4], [0x44, 0x44, 0, 8],
  [0xd0, 0xd0, 1], [0xd2, 0xd2, 1], [0xfc08, 0xfc11, 1],
  [0xfc08, 0xfc08, 2], [0xfc0a, 0xfc0a, 2], [0xfc0c, 0xfc0c, 2], [0xfc0e, 0xfc0e, 2],
  [0xfd00, 0xfd0b, 2], [0xfd0c, 0xfd0d, 0, 16], [0xfd15, 0xfd22, 0, 1], [0xfd54, 0xfd5b, 2, 1],
  [0xfd5c, 0xfd5d, 2],
];
const OPERANDS = new Map<number, { numbers: number; bytes: number }>();
for (const [first, last, numbers, bytes = 0] of OPERAND_RANGES) {
  for (let opcode = first; opcode <= last; opcode++) OPERANDS.set(opcode, { numbers, bytes });
}

/** Reads an instruction, and returns its opcode, with its prefix in the higher byte. */
function readInstruction(input: Reader): number {
  let opcode = input.byte();
  if (opcode >= 0xfc) opcode = (opcode << 8) + input.number();

  const operands = OPERANDS.get(opcode);
  const numbers = opcode === BRANCH_TABLE ? input.number() + 1 : (operands?.numbers ?? 0);
  for (let count = 0; count < numbers; count++) input.number();
  input.position += operands?.bytes ?? 0;
  return opcode;
}

/** Returns `i64.const`. Three bytes are enough, because a function has at most 512 KiB. */
function constant(units: number): number[] {
  return [CONSTANT, units | 0x80, (units >> 7) | 0x80, units >> 14];
}

/** Returns a function that pays from the global `fuel`. The global after it can hold a length. */
function countingFunction(body: Uint8Array, fuel: number): Uint8Array {
  const [input, out] = [new Reader(body), [] as number[]];
  let copied = 0;
  const insert = (position: number, ...code: number[]): void => {
    while (copied < position) out.push(body[copied++] ?? 0);
    out.push(...code);
  };

  // The variables come first, and the start of a function costs one unit.
  input.list(() => [input.number(), input.byte()]);
  let unpaid = 1;
  while (!input.isDone) {
    const [start, opcode] = [input.position, readInstruction(input)];
    if (!FREE.has(opcode)) unpaid++;

    if (BULK.has(opcode)) {
      const [length, price] = [fuel + 1, constant(opcode === GROW_MEMORY ? PAGE_FUEL : 1)];
      insert(start, SET, length, GET, fuel, GET, length, WIDEN, ...price, MULTIPLY);
      insert(start, SUBTRACT, SET, fuel, GET, length);
    } else if (unpaid > 0 && RUN_ENDS.has(opcode)) {
      insert(start, GET, fuel, ...constant(unpaid), SUBTRACT, SET, fuel);
      unpaid = 0;
    }
    if (opcode === LOOP) {
      insert(input.position, GET, fuel, CONSTANT, 0, AT_MOST, IF, 0x40, UNREACHABLE, END);
    }
  }
  insert(body.length);
  return Uint8Array.from(out);
}

/** Returns a module that exports `FUEL_EXPORT`. The runtime has few globals, and imports none. */
export function withCounter(module: Uint8Array): Uint8Array<ArrayBuffer> {
  let fuel = 0;
  const rewritten = (id: number, content: Uint8Array): Uint8Array => {
    if (id !== SECTION.global && id !== SECTION.export && id !== SECTION.code) return content;
    const [items, out] = [new Reader(content), new Writer()];
    const count = items.number();
    const own = content.subarray(items.position);

    if (id === SECTION.global) {
      fuel = count;
      out.unsigned(count + 2);
      out.raw(own).raw(ADDED_GLOBALS);
    } else if (id === SECTION.export) {
      out.unsigned(count + 1);
      out.raw(own).text(FUEL_EXPORT).byte(GLOBAL_EXPORT).unsigned(fuel);
    } else {
      out.unsigned(count);
      while (!items.isDone) out.bytes(countingFunction(items.bytes(), fuel));
    }
    return out.finish();
  };
  return withSections(module, rewritten).finish();
}
