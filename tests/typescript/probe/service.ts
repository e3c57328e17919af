// A service that tries what a script should not do, and what it may do in many ways.

import { type ErrorName, Failure, service, t } from "#quorate";
import { fail } from "./helper.ts";
import { changes } from "./variables.ts";

const probe = service({ guarded: true });

const Wide = t.struct("Wide", {
  signed: t.i64,
  unsigned: t.u64,
  widest: t.u128,
  small: t.u8,
  text: t.string,
});
const Numbered = t.struct("Numbered", { value: t.u32 });
const numbers = probe.table(1, "numbers", {
  key: { group: t.u8, id: t.i32 },
  row: Numbered,
  visible: () => true,
});
const byValue = numbers.index(2, ["value"]);
const wides = probe.table(3, "wides", { key: { hash: t.fixedBytes(2) }, row: Wide, hidden: true });
const notes = probe.table(4, "notes", { key: { id: t.uuid }, row: t.string });
const startsWithA = /^a/g;
const tags = probe.table(5, "tags", { key: { id: t.u8 }, row: t.string });
tags.computedIndex(6, t.bool, (tag) => startsWithA.test(tag));
const words = probe.table(7, "words", { key: { word: t.string }, row: t.u8 });
const earlier = probe.earlierTable(1, { key: { id: t.u8 }, row: t.string });
const ticks = probe.topic("ticks", t.string);
const later = probe.queue("later", { key: t.string }, (key, _payload, context) => {
  ticks.publish(`${key} at ${new Date().toISOString()} for ${context.caller.id}`);
});

const Place = t.struct("Place", { group: t.u8, id: t.i32 });
const NUMBERS = { result: t.list(t.i32) };

// The build does not see this state, just as it does not see that of a package.
const touch: () => number[] = new Function(`
  let counter = 0;
  const [seen, loaded] = [new Map(), { touched: 0 }];
  return () => [++counter, seen.set(seen.size, {}).size, ++loaded.touched];`)();

/** Stores and returns all that could tell of earlier calls, of the collector, or of chance. */
export const traces = probe.command(
  "traces",
  { args: { rounds: t.u32 }, result: t.string },
  ({ rounds }) => {
    const prototype = Array.prototype as { mark?: number };
    prototype.mark = (prototype.mark ?? 0) + 1;

    // Only the collector frees a cycle, and the garbage starts the collector at some round.
    const cycle = (): object => {
      const object: { self?: object; filling: Uint8Array } = { filling: new Uint8Array(100_000) };
      object.self = object;
      return object;
    };
    // The class of the SDK would keep its target.
    const EngineWeakRef: typeof WeakRef = Object.getPrototypeOf(WeakRef);
    const weak = new EngineWeakRef(cycle());
    let lifetime = 0;
    for (let round = 0; round < rounds; round++) {
      cycle();
      if (weak.deref()) lifetime++;
    }
    const found = [...touch(), prototype.mark, lifetime].join(" ");
    notes.put(
      crypto.randomUUID(),
      `${found} ${Math.random()} ${Math.random()} ${Date.now()} ${Math.sin(rounds)}`,
    );
    return found;
  },
);

export const count = probe.query("count", { result: t.u32 }, () => touch()[0] ?? 0);

export const chance = probe.command("chance", { result: t.list(t.string) }, () => [
  crypto.randomUUID(),
  crypto.randomUUID(),
  ...Array.from({ length: 200 }, () => String(Math.random())),
]);

export const keep = probe.command("keep", { args: { wide: Wide }, result: Wide }, ({ wide }) => {
  wides.put(Uint8Array.of(0, 255), wide);
  return wides.get(Uint8Array.of(0, 255)) ?? fail("the row is gone");
});

const NOTE_ID = "67e55044-10b1-426f-9247-bb680e5fe0c8";
export const putNote = probe.command("putNote", { args: { text: t.string } }, ({ text }) =>
  notes.put(NOTE_ID, text),
);
export const note = probe.query(
  "note",
  { result: t.option(t.string) },
  () => notes.get(NOTE_ID) ?? null,
);

const Shown = t.struct("Shown", {
  twice: t.option(t.option(t.u32)),
  count: t.u32,
  change: t.i32,
  text: t.option(t.string),
  total: t.u64,
});

/** Returns the value of an expression, whatever its type is. */
export const shown = probe.query(
  "shown",
  { args: { code: t.string }, result: t.list(Shown) },
  ({ code }) => new Function(`return ${code}`)(),
);

/** Returns all rows in a command, whose fuel is counted. */
export const listed = probe.command(
  "listed",
  { args: { isReturned: t.bool }, result: t.list(Numbered) },
  ({ isReturned }) => {
    const rows = Array.from(numbers.entries(), ([, row]) => row);
    return isReturned ? rows : [];
  },
);

/** Stores a row that has the value of an expression in one field, whatever its type is. */
export const force = probe.command(
  "force",
  { args: { field: t.string, code: t.string } },
  ({ field, code }) => {
    const wide = { signed: 0n, unsigned: 0n, widest: 0n, small: 0, text: "" };
    wides.put(Uint8Array.of(1, 2), { ...wide, [field]: new Function(`return ${code}`)() });
  },
);

/** Returns the value of an expression as text. The build does not see what it uses. */
export const run = probe.command(
  "run",
  { args: { code: t.string }, result: t.string },
  ({ code }) => {
    const scope = { numbers, byValue, tags, words, earlier, probe, t };
    return String(new Function(...Object.keys(scope), `return ${code}`)(...Object.values(scope)));
  },
);

export const names = probe.query(
  "names",
  { args: { map: t.map(t.u8) }, result: t.map(t.bool) },
  ({ map }) =>
    Object.fromEntries(["__proto__", "constructor", "toString"].map((name) => [name, name in map])),
);

export const echo = probe.query(
  "echo",
  { args: { map: t.map(t.u8) }, result: t.map(t.u8) },
  ({ map }) => map,
);

export const fill = probe.command("fill", { args: { count: t.i32 } }, ({ count }) => {
  for (const group of [0, 1, 255]) {
    for (let id = -2; id < count - 2; id++) numbers.put({ group, id }, { value: id + 2 });
  }
});

export const between = probe.query(
  "between",
  {
    args: { group: t.u8, after: t.option(Place), upTo: t.option(Place), reverse: t.bool },
    ...NUMBERS,
  },
  ({ group, after, upTo, reverse }) =>
    Array.from(numbers.keys({ eq: { group }, gt: after, lte: upTo, reverse }), (key) => key.id),
);

/** Deletes the row after each row that the loop meets, and changes the one after that. */
export const thin = probe.command("thin", NUMBERS, () => {
  const values: number[] = [];
  for (const [{ group, id }, { value }] of numbers.entries({ eq: { group: 1 } })) {
    values.push(value);
    numbers.delete({ group, id: id + 1 });
    if (numbers.has({ group, id: id + 2 }))
      numbers.put({ group, id: id + 2 }, { value: 1000 + value });
  }
  return values;
});

export const raise = probe.command("raise", {}, () => {
  for (const [key, { value }] of byValue.entries()) numbers.put(key, { value: value + 1 });
});

export const refuse = probe.command("refuse", { args: { name: t.string } }, ({ name }) => {
  numbers.put({ group: 9, id: 9 }, { value: 9 });
  ticks.publish("refused");
  later.put("refused", 0);
  throw new Failure(
    name === "own" ? { number: 6001, sqlstate: "22000" } : (name as ErrorName),
    "no",
  );
});

export const crash = probe.command("crash", {}, () => fail("on purpose"));

export const write = probe.query("write", {}, () => numbers.put({ group: 0, id: 0 }, { value: 0 }));

export const schedule = probe.command(
  "schedule",
  { args: { key: t.string, ms: t.option(t.u32) } },
  ({ key, ms }) => {
    if (ms === null) later.delete(key);
    else later.put(key, new Date(Date.now() + ms));
  },
);

export const who = probe.query("who", { result: t.list(t.string) }, (_, context) => [
  context.caller.name,
  context.caller.roles.map((role) => context.nameOf(role)).join(),
  String(context.findRole("clerks") === context.caller.roles[0]),
  String(context.may("OPERATE")),
]);

/** Works as `run`, in a query. */
export const peek = probe.query(
  "peek",
  { args: { code: t.string }, result: t.string },
  ({ code }, context) => {
    const scope = { numbers, context, Failure };
    return String(new Function(...Object.keys(scope), `return ${code}`)(...Object.values(scope)));
  },
);

export const expire = probe.command("expire", {}, (_, context) => context.validUntil(0));

/** Has a job write a number after a second. */
const writes = probe.queue("writes", { key: t.i32 }, (id) => {
  numbers.put({ group: 1, id }, { value: 7 });
});
export const defer = probe.command("defer", { args: { id: t.i32 } }, ({ id }) =>
  writes.put(id, Date.now() + 1000),
);

export const change = probe.command(
  "change",
  { args: { way: t.string }, result: t.string },
  ({ way }) => String(changes[way]?.()),
);
