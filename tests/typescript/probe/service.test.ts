import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Harness } from "#quorate/testing";
import type * as service from "./service.ts";

const probe = () => new Harness<typeof service>();
const run = (code: string) => probe().call("run", { code });
const aborts = (call: () => unknown, message: RegExp) =>
  assert.throws(call, { status: 500, error: "MODULE_ABORTED", message });

/** Returns the number of the line of the service that has a text. */
function lineOf(text: string) {
  return (
    readFileSync("src/service.ts", "utf8")
      .split("\n")
      .findIndex((line) => line.includes(text)) + 1
  );
}

test("integers are exact at both ends of their ranges, and text stays as it is", () => {
  const text = "\0\"'\\ä😀\u2028";
  for (const wide of [
    { signed: -(2n ** 63n), unsigned: 0n, widest: 0n, small: 0, text: "" },
    { signed: 2n ** 63n - 1n, unsigned: 2n ** 64n - 1n, widest: 2n ** 128n - 1n, small: 255, text },
    { signed: -(2n ** 53n) - 1n, unsigned: 2n ** 53n + 1n, widest: 2n ** 64n, small: 1, text },
  ]) {
    assert.deepEqual(probe().call("keep", { wide }), wide);
  }
});

test("a value that does not fit its type is never stored, and the error names its field", () => {
  const wrong = {
    signed: ["2n ** 63n", "-(2n ** 63n) - 1n", "1", "undefined"],
    unsigned: ["-1n", "2n ** 64n", "2n ** 64n + 1n", "'1'"],
    widest: ["-1n", "2n ** 128n", "1"],
    small: ["256", "-1", "1.5", "NaN", "Infinity", "1n", "null"],
    text: ["'\\ud800'", "7", "{}"],
  };
  for (const [field, codes] of Object.entries(wrong)) {
    const message = new RegExp(
      `service.ts:${lineOf("[field]:")}:\nTypeError: the row.${field} must be`,
    );
    for (const code of codes) aborts(() => probe().call("force", { field, code }), message);
  }
});

test("a result has the JSON of its type, and the error for a wrong one names its place", () => {
  const shown = (code: string) => probe().call("shown", { code });
  const right = "count: 2 ** 32 - 1, change: -(2 ** 31), total: 2n ** 64n - 1n";
  const row = { count: 2 ** 32 - 1, change: -(2 ** 31), total: 2n ** 64n - 1n, text: null };
  const rows = `[{ ${right}, other: 1 }, { ${right}, twice: null },
    { ${right}, twice: 0, text: '"é한' }]`;
  assert.deepEqual(shown("[]"), []);
  assert.deepEqual(shown(rows), [row, { ...row, twice: null }, { ...row, twice: 0, text: '"é한' }]);

  for (const [code, message] of [
    ["{}", /the result must be an array, not this object/],
    ["[new Map()]", /the result\[0\] must be a plain object/],
    [`[{ ${right} }, null]`, /the result\[1\] must be a plain object, not null/],
    [`[{ ${right}, count: 2 ** 32 }]`, /\[0\].count must be a whole number from 0 to 2\^32 - 1/],
    [`[{ ${right}, change: 0.5 }]`, /\[0\].change must be a whole number/],
    [`[{ ${right}, twice: '1' }]`, /\[0\].twice must be a whole number/],
    [`[{ ${right}, total: 1 }]`, /\[0\].total must be a bigint/],
    [`[{ ${right}, text: 7 }]`, /\[0\].text must be a string, not 7/],
    [`[{ ${right}, text: '한\\udc00' }]`, /\[0\].text must be a string without half of a/],
  ] as const) {
    aborts(() => shown(code), message);
  }
});

test("returning a small row costs little fuel", () => {
  const app = probe();
  app.fuelLimit = Infinity;
  app.call("fill", { count: 100 });
  assert.equal(app.call("listed", { isReturned: true }).length, 300);
  const withResult = app.fuelUsed;
  app.call("listed", { isReturned: false });
  const rowFuel = (withResult - app.fuelUsed) / 300;
  assert.ok(rowFuel < 2500, `${rowFuel} units`);
});

test("a command of the largest size stores its text with the default fuel, in any language", () => {
  const app = probe();
  const bytes = (1 << 20) - 100;
  for (const words of [
    "The sea. ",
    "Où est l'été ? ",
    "中文的句子。",
    "Привет мир ",
    "한국어 글 ",
    "😀",
  ]) {
    const text = words.repeat(bytes / Buffer.byteLength(words));
    assert.doesNotThrow(() => app.call("putNote", { text }), words);
    assert.ok(app.call("note") === text, words);
  }
});

test("a stored text equals the same text of the script", () => {
  const code = `[words.put('été', 1), new Set(['été']).has([...words.keys()][0]),
    { été: 2 }[[...words.keys()][0]], btoa([...words.keys()][0])].slice(1)`;
  assert.equal(run(code), "true,2,6XTp");
});

test("an exception shows the files and lines of its author, and none of the SDK", () => {
  const expected = [
    "the module aborted: panicked at src/helper.ts:2:",
    "RangeError: on purpose",
    "    at fail (src/helper.ts:2)",
    `    at <anonymous> (src/service.ts:${lineOf('"on purpose"')})`,
  ];
  assert.throws(() => probe().call("crash"), { message: expected.join("\n") });
  aborts(() => run("(() => { throw 7 })()"), /has thrown '7'; throw an Error/);
  aborts(() => run("(function deeper() { deeper() })()"), /RangeError: Maximum call stack/);
});

test("a failure has its status, and leaves no row, event or job", () => {
  const statuses = {
    ...{
      ALREADY_EXISTS: 409,
      BUSY: 503,
      CONFLICT: 409,
      DENIED: 403,
      DUPLICATE: 409,
      INVALID_ARGUMENT: 400,
    },
    ...{
      NOT_EMPTY: 400,
      NOT_FOUND: 404,
      OUT_OF_RANGE: 400,
      TOO_LARGE: 413,
      TOO_LONG: 400,
      UNSUPPORTED: 501,
    },
  };
  const app = probe();
  for (const [name, status] of Object.entries(statuses)) {
    assert.throws(() => app.call("refuse", { name }), { error: name, status, message: "no" });
  }
  assert.throws(() => app.call("refuse", { name: "own" }), { error: "APPLICATION", code: 6001 });
  aborts(() => app.call("refuse", { name: "NO_SUCH_NAME" }), /Failure: no/);
  assert.deepEqual([app.select("numbers"), app.events, app.advance(1000)], [[], [], 0]);
});

test("what a module cannot have is refused with the reason, whatever the script catches", () => {
  const caught = (code: string) => `(() => { try { ${code} } catch {} })()`;
  aborts(() => run(caught("fetch('x')")), /cannot use fetch: each frontend/);
  aborts(() => run(caught("setTimeout(() => {})")), /cannot use setTimeout: .* Use a job/);
  aborts(() => run(caught("new URL('x')")), /cannot use URL/);
  aborts(
    () => run(caught("new Date(0).toLocaleString('en', { timeZone: 'Asia/Tokyo' })")),
    /time zones/,
  );
  aborts(() => run(caught("'a'.localeCompare('b', undefined, { numeric: true })")), /a locale/);
  aborts(() => run("void Promise.resolve().then(() => {})"), /cannot use async or a Promise/);
  aborts(() => run("probe.topic('late', t.u8)"), /at the top of a file, and not in a call/);
  aborts(() => probe().call("write"), /the query 'write' cannot use writes/);
});

test("a call that runs out of memory names the limit, whatever the script catches", () => {
  const growing =
    "(() => { const all = []; for (;;) try { all.push(new Uint8Array(1e6)) } catch {} })()";
  const app = probe();
  app.fuelLimit = Infinity;
  for (const code of [growing, "new Uint8Array(1e8)", "'x'.repeat(1e8).split('')"]) {
    const expected = { status: 413, message: /out of memory: .* 64 MiB/ };
    assert.throws(() => app.call("run", { code }), expected);
  }
  assert.equal(app.call("run", { code: "new Uint8Array(4e7).length" }), "40000000");
});

test("a command or job ends at the fuel of a cluster, whatever it catches, but no query", () => {
  const outOfFuel = (units: number) => ({
    status: 413,
    error: "TOO_LARGE",
    message: new RegExp(`its ${units} units of fuel; nothing was changed.* job.* fuelLimit`),
  });
  const app = probe();
  assert.throws(() => app.call("fill", { count: 200 }), outOfFuel(10_000_000));
  assert.deepEqual(app.select("numbers"), []);
  const rounds = "(() => { for (let round = 0; round < 1e5; round++); })()";
  assert.equal(app.call("peek", { code: rounds }), "undefined");

  // The default module has the fuel that it asks for.
  app.fuelLimit = Infinity;
  app.call("fill", { count: 200 });
  assert.ok(app.fuelUsed > 10_000_000);
  const endless = "(() => { for (;;) try { for (;;); } catch {} })()";
  assert.throws(() => app.call("run", { code: endless }), outOfFuel(100_000_000));

  app.call("defer", { id: 1 });
  app.fuelLimit = 50_000;
  assert.throws(() => app.advance(1000), outOfFuel(50_000));
});

test("a command has the size that a cluster allows", () => {
  assert.throws(() => run(" ".repeat(1 << 20)), { status: 413, message: /bytes of a command/ });
});

test("each function and class that a service can name is there, or the build refuses it", () => {
  const words = ["node_modules/typescript/bin/tsc", "-p", "target", "--listFilesOnly"];
  const files = execFileSync(process.execPath, words, { encoding: "utf8" }).match(/.*\.d\.ts$/gm);
  const types = (files ?? []).map((file) => readFileSync(file, "utf8")).join("");

  const declared = types.matchAll(/^declare (?:var|function|class|namespace) (\w+)/gm);
  const globals = [...new Set(Array.from(declared, ([, name]) => name))];
  const absent = (tests: string): string => probe().call("peek", { code: tests });
  // The last class only gives the result of `JSON.rawJSON` a type of its own.
  assert.equal(
    absent(`${JSON.stringify(globals)}.filter((name) => !(name in globalThis)).sort()`),
    "Atomics,Intl,RawJSONInstance",
  );

  const interfaces = types.matchAll(/^interface (\w+?)(Constructor)?\b[^{]*\{$(.*?)^\}/gms);
  const methods = Array.from(interfaces, ([, owner, isStatic, body = ""]) => {
    const names = Array.from(body.matchAll(/^ {2,4}(?!new\b)(\w+)[<(]/gm), ([, name]) => name);
    return globals.includes(owner) ? names.map((name) => [owner, Boolean(isStatic), name]) : [];
  }).flat();
  assert.ok(methods.length > 800);
  const lacks = `([owner, isStatic, name]) => owner !== "Atomics" &&
    !(name in (isStatic ? globalThis[owner] : globalThis[owner].prototype ?? globalThis[owner]))`;
  assert.equal(absent(`${JSON.stringify(methods)}.filter(${lacks}).join(" ")`), "");
});

test("each method that takes a locale refuses one, and works without", () => {
  const values = ["'i'", "1", "1n", "[1]", "Uint8Array.of(1)", "new Date(0)"];
  const app = probe();
  const calls = values.flatMap((value) => {
    const names = `Object.getOwnPropertyNames(Object.getPrototypeOf(${value}))`;
    const found = app.call("peek", { code: `${names}.filter((it) => /^toLocale/.test(it))` });
    return (found || "toLocaleString").split(",").map((name) => `(${value}).${name}`);
  });
  assert.equal(calls.length, 9);
  for (const call of calls) {
    assert.ok(app.call("peek", { code: `${call}()` }));
    aborts(() => app.call("peek", { code: `${call}("tr")` }), /a locale or options/);
  }
});

test("the last match of a regular expression is refused, and not undefined", () => {
  for (const name of ["$1", "$9", "$&", "lastMatch", "input"]) {
    aborts(() => run(`/(a)/.test("a") && RegExp["${name}"]`), /Use the result of exec/);
  }
});

test("a weak reference keeps its target to the end of the call", () => {
  assert.equal(run("new WeakRef({ kept: 7 }).deref()?.kept"), "7");
  assert.equal(run("new FinalizationRegistry(() => {}).register({}, 1)"), "undefined");
});

test("deep data ends with an error that a script can catch, and not at the native stack", () => {
  const nested = "Array.from({ length: 6000 }).reduce((inner) => [inner], [])";
  const app = probe();
  for (const code of [
    "JSON.parse('['.repeat(6000))",
    "JSON.parse('['.repeat(50_000))",
    `JSON.stringify(${nested})`,
    `structuredClone(${nested})`,
    `${nested}.flat(Infinity)`,
  ]) {
    const caught = `(() => { try { ${code} } catch (error) { return error.name } })()`;
    assert.equal(app.call("peek", { code: caught }), "RangeError", code);
  }
  const deep = "JSON.stringify(JSON.parse('['.repeat(1000) + ']'.repeat(1000))).length";
  assert.equal(app.call("peek", { code: deep }), "2000");
});

test("a table orders texts as localeCompare does, and `<` as Node.js does", () => {
  const words = ["😀", "\uffff", "é", "z", "Z", ""];
  const list = JSON.stringify(words);
  const inTable = `${list}.forEach((word) => words.put(word, 0)) ?? [...words.keys()]`;
  assert.equal(run(inTable), ",Z,z,é,\uffff,😀");
  assert.equal(run(`${list}.sort((one, other) => one.localeCompare(other))`), run(inTable));
  assert.equal(run(`${list}.sort()`), words.toSorted().join());
});

test("the usual globals work", () => {
  assert.equal(run("['b', 'a'].sort((one, other) => one.localeCompare(other))"), "a,b");
  assert.ok(Number(run("new Set(crypto.getRandomValues(new Uint16Array(200))).size")) > 190);
  assert.equal(run("new TextEncoder().encode('ä\\ud800')"), "195,164,239,191,189");
  assert.equal(
    run("new TextDecoder().decode(Uint8Array.of(9, 239, 187, 191, 97, 255).subarray(1))"),
    "a\ufffd",
  );
  aborts(
    () => run("new TextDecoder('utf-8', { fatal: true }).decode(Uint8Array.of(255))"),
    /UTF-8/,
  );
  const clone = `(() => {
    const one = { map: new Map([[1n, new Date(5)]]), set: new Set([/a/g]) };
    one.self = one;
    const copy = structuredClone(one);
    return [copy !== one, copy.self === copy, +copy.map.get(1n), [...copy.set][0].flags];
  })()`;
  assert.equal(run(clone), "true,true,5,g");

  const app = probe();
  app.call("run", {
    code: "console.log('a', 1n, { b: ['c', null], d: new Set([1]) }, new Error('e'))",
  });
  assert.deepEqual(app.logs, ['a 1n { b: ["c", null], d: [1] } Error: e']);
});

test("chance differs within a call and between calls, and covers its range", () => {
  const app = probe();
  const [first, second] = [app.call("chance"), app.call("chance")];
  assert.equal(new Set([...first, ...second]).size, 404);
  assert.match(
    first[0] ?? "",
    /^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/,
  );
  const quarters = new Set(first.slice(2).map((number) => Math.floor(Number(number) * 4)));
  assert.deepEqual([...quarters].sort(), [0, 1, 2, 3]);
});

test("an index cannot be damaged by a function with a state, or through an earlier table", () => {
  aborts(() => run("tags.put(1, 'a')"), /index 6 has given one row two values/);
  aborts(() => run("earlier.delete(1)"), /the command 'run' cannot use an earlierTable/);
});

test("a name in a map is only a name", () => {
  const map = { "Ã©": 1, é: 2, "": 3, "07": 4, "7": 5 };
  assert.deepEqual(probe().call("echo", { map }), map);
  const found = probe().call("names", { map: JSON.parse('{"__proto__": 1}') });
  assert.deepEqual(Object.entries(found), [
    ["__proto__", true],
    ["constructor", false],
    ["toString", false],
  ]);
});

test("a range has its bounds, from either end and across pages", () => {
  const app = probe();
  app.call("fill", { count: 100 });
  const ids = (from: number, to: number) =>
    Array.from({ length: to - from + 1 }, (_, at) => from + at);
  for (const group of [0, 255]) {
    assert.deepEqual(app.call("between", { group, reverse: false }), ids(-2, 97));
    const bounds = { group, after: { group, id: -2 }, upTo: { group, id: 60 } };
    assert.deepEqual(app.call("between", { ...bounds, reverse: true }), ids(-1, 60).reverse());
    assert.deepEqual(
      app.call("between", { ...bounds, after: { group, id: 70 }, reverse: false }),
      [],
    );
  }
  assert.equal(app.call("run", { code: "byValue.keys({ gte: 5, lt: 7 }).toArray().length" }), "6");
  assert.equal(app.call("run", { code: "[numbers.clear(), byValue.first(5)]" }), "300,");
});

test("a range that would silently be wider than it reads is an error", () => {
  aborts(() => run("[...byValue.keys({ eq: undefined })]"), /eq must be a whole number/);
  aborts(() => run("[...numbers.keys({ eq: { id: 1 } })]"), /eq.group must be/);
  aborts(() => run("[...numbers.keys({ eq: { group: 1, id: undefined } })]"), /eq.id must be/);
  aborts(() => run("[...numbers.keys({ group: 1 })]"), /a range has no 'group'/);
});

test("a loop sees the changes ahead of it, and a loop over an index meets no row twice", () => {
  const app = probe();
  app.call("fill", { count: 5 });
  assert.deepEqual(app.call("thin"), [0, 1000, 2000]);

  const values = () => app.select("numbers").map((row) => Number(row.value));
  const before = values();
  app.call("raise");
  assert.deepEqual(
    values(),
    before.map((value) => value + 1),
  );
  assert.deepEqual(app.check(), []);
});

test("jobs run in the order of their times, at those times, and for the host", () => {
  const app = probe();
  for (const [key, ms] of [
    ["a", 9000],
    ["b", 2000],
    ["c", 1000],
    ["a", 3000],
    ["c", null],
  ] as const) {
    app.call("schedule", { key, ms });
  }
  assert.deepEqual([app.advance(1999), app.advance(60_000)], [0, 2]);
  const expected = ["b at 2030-01-01T00:00:02.000Z for 0", "a at 2030-01-01T00:00:03.000Z for 0"];
  assert.deepEqual(
    app.events.map((event) => event.data),
    expected,
  );
});

test("a call that changes a variable from outside of its function fails with the cause", () => {
  const change = (way: string) => () => probe().call("change", { way });
  for (const name of [
    "next",
    "last",
    "seen",
    "rows",
    "started",
    "numbers",
    "bytes",
    "globalThis",
  ]) {
    aborts(change(name), new RegExp(`variables.ts:\\d+:\n.*the variable '${name}': .* be lost`));
  }
  for (const way of ["pattern", "given", "count", "names", "ids", "cents", "counter", "made"]) {
    aborts(change(way), /variables.ts:\d+:\n.*cannot change .* be lost/);
  }
  for (const way of ["filled", "hits", "greeted", "deleted"]) {
    aborts(change(way), /variables.ts:\d+:\n.*cannot change .* be lost/);
  }
  assert.equal(change("harmless")(), "2,1,1,5,1,7,ann,bob,t");
});

test("a call knows its caller, and SELECT does not know a table without `visible`", () => {
  const app = probe();
  app.caller = app.user("ann", { roles: ["clerks"] });
  assert.deepEqual(app.call("who"), ["ann", "clerks", "true", "false"]);
  assert.throws(() => app.select("wides"), { error: "NO_SUCH_TABLE" });
  assert.throws(() => app.select("notes"), { error: "NO_SUCH_TABLE", message: /is private/ });
});

test("tsc and the module both refuse a wrong call", () => {
  const app = probe();
  // @ts-expect-error: the argument has another type
  assert.throws(() => app.call("fill", { count: "many" }), { error: "INVALID_ARGUMENT" });
  // @ts-expect-error: the argument is missing
  assert.throws(() => app.call("fill"), { message: "the argument 'count' is missing" });
  // @ts-expect-error: there is no such call
  assert.throws(() => app.call("filll"), { status: 404 });
});
