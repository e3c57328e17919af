// Each call begins with the variables as they were after loading, so a change of one would be lost.
// The build passes the author's variables through this file, and such a change then fails.

import { host } from "./host.ts";

const REASON =
  "each call begins with the variables as they were after loading, so the change would be lost. " +
  "Keep the value in a table, or declare the variable inside the function";

/** The class from which all typed arrays inherit. */
const TypedArray: typeof Uint8Array = Object.getPrototypeOf(Uint8Array);

/** The classes whose methods change their content, and those methods. */
const CONTAINERS = [Array, TypedArray, DataView, Map, Set, WeakMap, WeakSet, Date];
const CHANGING_METHOD =
  /^(set|add|delete|clear|getOrInsert|push|pop|shift|unshift|splice|sort|reverse|fill|copyWithin)/;

/** True while the top level of the files runs. */
export let isLoading = true;

/** The variables that outlive the loading, each with a function that reads it. */
const kept: [name: string, read: () => unknown][] = [];
/** The prototypes of the author's classes. The objects of a package may have caches. */
const ownPrototypes = new Set<unknown>();
/** The objects that no call may change, each with the name of its variable. */
const constants = new Map<unknown, string>();
/** The changing methods of each container that has been met. */
const methodsOfContainers = new Map<unknown, string[]>();

/** The build calls this after each declaration that a function may see later. */
export function keep(name: string, read: () => unknown): void {
  kept.push([name, read]);
}

/** The build calls this after each declaration of a class. */
export function keepClass(name: string, read: () => { prototype: unknown }): void {
  ownPrototypes.add(read().prototype);
  keep(name, read);
}

/** The build wraps each value for a private field or for a member of `globalThis` in this. */
export function keepValue<V>(name: string, value: V): V {
  if (isLoading && Object(value) === value) keep(name, () => value);
  return value;
}

/** The build wraps each object in this whose member is written. `member` is empty if unknown. */
export function written<V>(member: string, object: V): V {
  const name = constants.get(object);
  // A setter may write to a table.
  if (name !== undefined && !hasSetter(object, member)) refuseChange(name);
  return object;
}

function hasSetter(object: unknown, member: string): boolean {
  if (object === null) return false;
  const found = Object.getOwnPropertyDescriptor(object, member);
  return found ? found.set !== undefined : hasSetter(Object.getPrototypeOf(object), member);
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
    ArrayBuffer.isView(value) ||
    ownPrototypes.has(prototype) ||
    [Object, ...CONTAINERS].some((known) => known.prototype === prototype)
  );
}

function changingMethods(value: object): string[] {
  if (value instanceof Iterator) return ["next"];
  const container = CONTAINERS.find((known) => value instanceof known);
  if (!container) return [];

  // A large constant has thousands of arrays, and the loading has limited fuel.
  let methods = methodsOfContainers.get(container);
  methods ??= Object.getOwnPropertyNames(container.prototype).filter((method) =>
    CHANGING_METHOD.test(method),
  );
  methodsOfContainers.set(container, methods);
  return methods;
}

function partsOf(value: object): unknown[] {
  const members = Object.values(Object.getOwnPropertyDescriptors(value));
  const parts = members.filter((member) => member.enumerable).map((member) => member.value);
  if (value instanceof Map) return [...parts, ...value.keys(), ...value.values()];
  return value instanceof Set ? [...parts, ...value] : parts;
}

/** Ends the loading, and freezes the objects of all variables. */
export function freezeVariables(): void {
  isLoading = false;

  // The loop also meets the parts that it adds, and each of them once.
  const names = new Map(kept.splice(0).map(([name, read]) => [read(), name]));
  for (const [value, name] of names) {
    if (!isOwnData(value)) continue;
    constants.set(value, name);

    const refuse = refuseChange.bind(undefined, name);
    for (const method of changingMethods(value)) {
      Reflect.defineProperty(value, method, { value: refuse });
    }

    // A typed array cannot be frozen, and has only numbers.
    if (ArrayBuffer.isView(value)) continue;
    for (const part of partsOf(value)) {
      if (Object(part) === part && !names.has(part)) names.set(part, name);
    }
    Object.freeze(value);
  }

  constants.set(globalThis, "globalThis");
  ownPrototypes.clear();
}
