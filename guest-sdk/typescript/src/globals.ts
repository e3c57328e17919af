// The global objects that a module has besides those of the language. The build runs this first.

import "./dates.ts";
import { host } from "./host.ts";
import {
  LAST_MATCH_MEMBERS,
  LAST_MATCH_REASON,
  LOCALE_REASON,
  REFUSED_GLOBALS,
} from "./refusals.ts";

/** The depth to which `console.log` shows objects. */
const SHOWN_DEPTH = 4;

function shown(value: unknown, depth: number): string {
  if (typeof value === "string") return depth === 0 ? value : JSON.stringify(value);
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value === "function") return "[function]";
  if (typeof value !== "object" || value === null) return String(value);
  if (value instanceof Error || value instanceof RegExp) return String(value);
  if (depth === SHOWN_DEPTH) return "..";
  if ("toJSON" in value && typeof value.toJSON === "function")
    return shown(value.toJSON(), depth + 1);

  // Showing an iterator would use it up.
  if (Symbol.iterator in value && !("next" in value)) {
    return `[${Array.from(value as Iterable<unknown>, (item) => shown(item, depth + 1)).join(", ")}]`;
  }
  const members = Object.entries(value).map(([name, item]) => `${name}: ${shown(item, depth + 1)}`);
  return members.length === 0 ? "{}" : `{ ${members.join(", ")} }`;
}

function logger(level: number): (...values: unknown[]) => void {
  return (...values) => host.trace(level, values.map((value) => shown(value, 0)).join(" "));
}

class TextEncoder {
  readonly encoding = "utf-8";

  encode(text = ""): Uint8Array {
    return host.encodeText(String(text).toWellFormed());
  }
}

class TextDecoder {
  readonly encoding = "utf-8";
  readonly fatal: boolean;
  readonly ignoreBOM: boolean;

  constructor(label = "utf-8", options: { fatal?: boolean; ignoreBOM?: boolean } = {}) {
    if (!/^utf-?8$/i.test(label)) throw new RangeError("a module decodes only UTF-8");
    this.fatal = options.fatal ?? false;
    this.ignoreBOM = options.ignoreBOM ?? false;
  }

  decode(
    input: ArrayBuffer | ArrayBufferView = new Uint8Array(),
    options?: { stream?: boolean },
  ): string {
    if (options?.stream) throw new RangeError("a module decodes only whole texts, and no stream");
    const bytes = ArrayBuffer.isView(input)
      ? new Uint8Array(input.buffer, input.byteOffset, input.byteLength)
      : new Uint8Array(input);
    const text = host.decodeText(bytes, this.fatal);
    return !this.ignoreBOM && text.startsWith("\ufeff") ? text.slice(1) : text;
  }
}

function getRandomValues<View extends ArrayBufferView>(view: View): View {
  new Uint8Array(view.buffer, view.byteOffset, view.byteLength).set(
    host.randomBytes(view.byteLength),
  );
  return view;
}

/**
 * QuickJS ignores the locale and the options of a method, and so gives a time of the wrong zone.
 */
function refuseLocales(prototype: object, name: string, ownArguments = 0): void {
  const method = Reflect.get(prototype, name);
  Reflect.set(prototype, name, function (this: unknown, ...values: unknown[]) {
    if (values.slice(ownArguments).some((value) => value !== undefined)) {
      host.abort(`a module cannot give ${name} a locale or options: ${LOCALE_REASON}`);
    }
    return method.apply(this, values);
  });
}

for (const part of ["", "Date", "Time"]) refuseLocales(Date.prototype, `toLocale${part}String`);
for (const { prototype } of [Number, BigInt, Array, Object.getPrototypeOf(Uint8Array)]) {
  refuseLocales(prototype, "toLocaleString");
}
for (const part of ["Lower", "Upper"]) refuseLocales(String.prototype, `toLocale${part}Case`);
refuseLocales(String.prototype, "localeCompare", 1);

function refuseLastMatch(): never {
  host.abort(`a module cannot use RegExp.$1 or its like: ${LAST_MATCH_REASON}`);
}
for (const name of LAST_MATCH_MEMBERS.split(" ")) {
  Object.defineProperty(RegExp, name, { get: refuseLastMatch });
}

/**
 * In Node.js, no weak reference ends while a function runs, and QuickJS ends one at once. The next
 * call begins without the targets of this one.
 */
const weakTargets = new Set<WeakKey>();

class KeepingWeakRef<Target extends WeakKey> extends WeakRef<Target> {
  constructor(target: Target) {
    super(target);
    weakTargets.add(target);
  }
}

class KeepingRegistry<Held> extends FinalizationRegistry<Held> {
  override register(target: WeakKey, held: Held, token?: WeakKey): void {
    super.register(target, held, token);
    weakTargets.add(target);
  }
}

const [debug, log, error] = [logger(0), logger(1), logger(3)];

Math.random = host.random;
Object.assign(globalThis, {
  console: {
    ...{ debug, trace: debug, log, info: log, dir: log, table: log, warn: logger(2), error },
    assert: (holds: unknown, ...values: unknown[]) => holds || error("Assertion failed", ...values),
  },
  crypto: { randomUUID: host.randomUUID, getRandomValues },
  structuredClone: host.clone,
  TextEncoder,
  TextDecoder,
  WeakRef: KeepingWeakRef,
  FinalizationRegistry: KeepingRegistry,
});

// A package might catch an exception, and go on with a wrong answer.
for (const [name, reason] of Object.entries(REFUSED_GLOBALS)) {
  // An arrow function could not follow `new`.
  function refuse(): never {
    host.abort(`a module cannot use ${name}: ${reason}`);
  }
  Object.assign(globalThis, { [name]: refuse });
}

// The frames of a package would push the author's line out of the default of 10.
Object.assign(Error, { stackTraceLimit: 40 });
