// Each call begins with the variables as they were after loading, so a change of one would be lost.
// The build passes the author's variables through this file, and such a change then fails.

import { host } from "./host.ts";

const REASON =
  "each call begins with the variables as they were after loading, so the change would be lost. " +
  "Keep the value in a table, or declare the variable inside the function";

/** The classes whose content `Object.freeze` does not protect, and their methods that change it. */
const CONTAINERS = [Map, Set, WeakMap, WeakSet, Date];
const CHANGING_METHOD = /^(set|add|delete|clear|getOrInsert)/;

/** The words of QuickJS for a write to a frozen object. Its error has no code. */
const FROZEN_WORDS = /read-only|not extensible|could not delete/;

/** True while the top level of the files runs. */
export let isLoading = true;

/** The variables that outlive the loading, each with a function that reads it. */
const kept: [name: string, read: () => unknown][] = [];
/** The prototypes of the author's classes. The objects of a package may have caches. */
const ownPrototypes = new Set<unknown>();

/** The build calls this after each declaration that a function may see later. */
export function keep(name: string, read: () => unknown): void {
  kept.push([name, read]);
}

/** The build calls this after each declaration of a class. */
export function keepClass(name: string, read: () => { prototype: unknown }): void {
  ownPrototypes.add(read().prototype);
  keep(name, read);
}

/** The build wraps each assignment to a variable of an outer function or of a file in this. */
export function assigned<V>(name: string, isFromLoading: boolean, value: V): V {
  if (isFromLoading && !isLoading) refuseChange(name);
  return value;
}

function refuseChange(name: string): never {
  host.abort(`a call cannot change the variable '${name}': ${REASON}`);
}

/** Returns whether a value is the author's data, and no object of the SDK or of a package. */
function isOwnData(value: unknown): value is object {
  if (typeof value === "function") return ownPrototypes.has(value.prototype);
  if (typeof value !== "object" || value === null || value === globalThis) return false;

  const prototype = Object.getPrototypeOf(value);
  return (
    prototype === null ||
    value instanceof Iterator ||
    ownPrototypes.has(prototype) ||
    [Object, Array, ...CONTAINERS].some((known) => known.prototype === prototype)
  );
}

function changingMethods(value: object): string[] {
  if (value instanceof Iterator) return ["next"];
  const container = CONTAINERS.find((known) => value instanceof known);
  const methods = container ? Object.getOwnPropertyNames(container.prototype) : [];
  return methods.filter((method) => CHANGING_METHOD.test(method));
}

function partsOf(value: object): unknown[] {
  const members = Object.values(Object.getOwnPropertyDescriptors(value));
  const parts = members.filter((member) => member.enumerable).map((member) => member.value);
  if (value instanceof Map) return [...parts, ...value.keys(), ...value.values()];
  return value instanceof Set ? [...parts, ...value] : parts;
}

/** Ends the loading, and freezes the objects of all variables. Returns whether there are any. */
export function freezeVariables(): boolean {
  isLoading = false;
  let hasFrozen = false;

  // The loop also meets the parts that it adds, and each of them once.
  const names = new Map(kept.splice(0).map(([name, read]) => [read(), name]));
  for (const [value, name] of names) {
    if (!isOwnData(value)) continue;
    for (const part of partsOf(value)) {
      if (Object(part) === part && !names.has(part)) names.set(part, name);
    }

    for (const method of changingMethods(value)) {
      Reflect.defineProperty(value, method, { value: refuseChange.bind(undefined, name) });
    }
    hasFrozen ||= !Object.isFrozen(value);
    Object.freeze(value);
  }

  ownPrototypes.clear();
  return hasFrozen;
}

/** Returns a function whose write to a frozen object fails with the cause. */
export function explainingFrozen(run: (...values: never[]) => unknown): typeof run {
  return (...values) => {
    try {
      return run(...values);
    } catch (error) {
      if (error instanceof TypeError && FROZEN_WORDS.test(error.message)) {
        error.message += `. A call cannot change an object outside of its function: ${REASON}`;
      }
      throw error;
    }
  };
}
