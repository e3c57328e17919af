// Ways to change a variable that is from the loading of the script, and ways that only look so.
// biome-ignore-all lint/suspicious/noAssignInExpressions: each way is one expression

let next = 1;
const state = { count: 0, inner: { names: ["ann"] } };
const ids: Record<string, number> = {};
const seen = new Set<number>();
const rows = new Map([[1, { cents: 5 }]]);
const started = new Date(0);
const numbers = [1, 2, 3].values();
const bytes = new Uint8Array(4);
const vowels = /[aeiou]/g;

class Counter {
  static made = 0;
  value = 0;
  #hits = 0;
  #names = new Set<string>();

  hit() {
    return ++this.#hits;
  }

  greet() {
    return this.#names.add("ann").size;
  }

  set ignored(_value: number) {}
}
const counter = new Counter();

function sequence() {
  let last = 0;
  const given: number[] = [];
  return { next: () => ++last, give: () => given.push(1) };
}
const tickets = sequence();

// Functions may change all of these while the script loads.
for (const advance of [() => next++, tickets.next, () => seen.add(7)]) advance();

function raised(next: number) {
  const raise = () => (next += 1);
  return raise();
}

function mark(marks: Uint8Array) {
  marks[0] = 1;
  return marks.length;
}

export const changes: Record<string, () => unknown> = {
  next: () => next++,
  pattern: () => ([next] = [9]),
  last: tickets.next,
  given: tickets.give,
  count: () => state.count++,
  names: () => state.inner.names.push("bob"),
  ids: () => (ids.ann = 1),
  seen: () => seen.add(1),
  rows: () => rows.delete(1),
  cents: () => rows.values().forEach((row) => void row.cents++),
  started: () => started.setTime(1),
  numbers: () => numbers.next(),
  counter: () => counter.value++,
  made: () => Counter.made++,
  bytes: () => mark(bytes),
  filled: () => bytes.fill(1),
  hits: () => counter.hit(),
  greeted: () => counter.greet(),
  deleted: () => delete ids.ann,
  globalThis: () => ((globalThis as { calls?: number }).calls = 1),

  harmless: () => {
    const [own, copy] = [sequence(), structuredClone(state)];
    copy.inner.names.push("bob");
    counter.ignored = new Counter().hit() + new Counter().greet() + mark(bytes.slice());
    const found = [next, own.next(), own.give(), raised(4), ++new Counter().value, ...seen];
    return [...found, ...copy.inner.names, "tea".replace(vowels, "")];
  },
};
