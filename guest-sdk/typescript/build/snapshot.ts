// Lets the runtime load the script, and writes the runtime's memory into a new module. A frontend
// then has nothing to parse or to start.

import fs from "node:fs";
import { Reader, Writer, withSections } from "../testing/bytes.ts";
import { DESCRIPTION_SECTION, type Description } from "../testing/description.ts";
import type { Bundle } from "./bundle.ts";
import { BuildError } from "./error.ts";

/** The runtime's stack, at the start of its memory. It is empty between calls. */
const STACK_BYTES = 256 << 10;
const PAGE_BYTES = 64 << 10;
/** A run of zeros that is longer than this ends a segment of data. */
const GAP_BYTES = 256;

const SECTION = { custom: 0, import: 2, memory: 5, data: 11, dataCount: 12 } as const;

/** The exports of `guest-sdk/script/src/service/loading.rs`. */
interface Runtime {
  memory: WebAssembly.Memory;
  quorate_argument(bytes: number): number;
  quorate_compile(): bigint;
  quorate_load(): number;
  quorate_description(): bigint;
}

/** Runs `use` with a new instance that has these arguments. Its traces go to the terminal. */
function withRuntime<T>(
  module: WebAssembly.Module,
  inputs: Uint8Array[],
  use: (runtime: Runtime) => T,
): T {
  let panic: string | undefined;
  const trace = (_level: number, start: number, length: number): void => {
    const line = Buffer.from(runtime.memory.buffer, start, length).toString();
    if (line.startsWith("panicked at "))
      panic = line.replace("panicked at", "the service fails to load at");
    else console.error(line);
  };
  const imports: Record<string, Record<string, unknown>> = {};
  for (const { module: from, name } of WebAssembly.Module.imports(module)) {
    const refuse = (): never => {
      throw new Error(`the runtime has called ${from}#${name} while it loads`);
    };
    imports[from] = { ...imports[from], [name]: from.includes("/trace@") ? trace : refuse };
  }
  const runtime = new WebAssembly.Instance(module, imports as WebAssembly.Imports)
    .exports as unknown as Runtime;

  for (const input of inputs) {
    const start = runtime.quorate_argument(input.length);
    new Uint8Array(runtime.memory.buffer).set(input, start);
  }
  try {
    return use(runtime);
  } catch (error) {
    throw panic ? new BuildError(panic) : error;
  }
}

/**
 * Returns a copy of the bytes whose place is in the higher half, and whose size is in the lower.
 */
function resultOf(runtime: Runtime, place: bigint): Uint8Array {
  const [start, length] = [Number(place >> 32n), Number(BigInt.asUintN(32, place))];
  return new Uint8Array(runtime.memory.buffer, start, length).slice();
}

/** Returns the parts of the memory that are not zero, each with its offset. */
function segmentsOf(memory: Uint8Array): [number, Uint8Array][] {
  const segments: [number, Uint8Array][] = [];
  for (let start = STACK_BYTES; start < memory.length; start++) {
    if (memory[start] === 0) continue;
    let end = start + 1;
    for (let at = end; at < memory.length && at <= end + GAP_BYTES; at++) {
      if (memory[at] !== 0) end = at + 1;
    }
    segments.push([start, memory.subarray(start, end)]);
    start = end;
  }
  return segments;
}

/**
 * Returns the runtime without the imports that this service never calls, and that would need a
 * newer cluster. An older import of the same type takes the place of each.
 */
function withoutUnusedImports(module: Uint8Array, { outboxes, claims }: Description): Uint8Array {
  const standIns = new Map<string, string>();
  if (!outboxes?.length) standIns.set("quorate:outbox/outbox@0.7.0", "may");
  if (!claims?.length) standIns.set("quorate:claims/claims@0.7.0", "find-role");

  const renamed = (id: number, content: Uint8Array): Uint8Array => {
    if (id !== SECTION.import) return content;
    const [input, out] = [new Reader(content), new Writer()];

    // The runtime imports only functions, so each kind is followed by the number of a type.
    const imports = input.list(
      () => [input.text(), input.text(), input.byte(), input.number()] as const,
    );
    out.unsigned(imports.length);
    for (const [from, name, kind, type] of imports) {
      const standIn = standIns.get(from);
      if (standIn) out.text("quorate:machine/accounts@0.1.0").text(standIn);
      else out.text(from).text(name);
      out.byte(kind).unsigned(type);
    }
    return out.finish();
  };
  return withSections(module, renamed).finish();
}

/** Returns the module with this memory at its start. Its only other state is the stack pointer. */
function withMemory(module: Uint8Array, memory: Uint8Array, description: Uint8Array): Uint8Array {
  const segments = segmentsOf(memory);
  const data = new Writer().unsigned(segments.length);
  for (const [offset, content] of segments) {
    const [active, constant, end] = [0x00, 0x41, 0x0b];
    data.byte(active).byte(constant).positive(offset).byte(end).bytes(content);
  }
  const replaced = new Map<number, Writer>([
    [
      SECTION.memory,
      new Writer()
        .unsigned(1)
        .byte(0)
        .unsigned(memory.length / PAGE_BYTES),
    ],
    [SECTION.data, data],
    [SECTION.dataCount, new Writer().unsigned(segments.length)],
  ]);

  const out = withSections(module, (id, content) => replaced.get(id)?.finish() ?? content);
  const custom = new Writer().text(DESCRIPTION_SECTION).raw(description);
  return out.byte(SECTION.custom).bytes(custom.finish()).finish();
}

/** Returns the core module of a service, and the size of the heap that each call puts back. */
export function snapshot({ script, lines }: Bundle): { module: Uint8Array; heapBytes: number } {
  const file = fs.readFileSync(new URL("../runtime.wasm", import.meta.url));
  const module = new WebAssembly.Module(file);
  const bytecode = withRuntime(module, [Buffer.from(script)], (it) =>
    resultOf(it, it.quorate_compile()),
  );
  return withRuntime(module, [bytecode, Buffer.from(JSON.stringify(lines))], (runtime) => {
    const heapBytes = runtime.quorate_load();
    const memory = new Uint8Array(runtime.memory.buffer).slice();
    const description = resultOf(runtime, runtime.quorate_description());
    const code = withoutUnusedImports(file, JSON.parse(Buffer.from(description).toString()));
    return { module: withMemory(code, memory, description), heapBytes };
  });
}
