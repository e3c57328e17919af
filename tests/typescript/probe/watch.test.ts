import assert from "node:assert/strict";
import { test } from "node:test";
import { CallError, Harness } from "#quorate/testing";
import type * as service from "./service.ts";

type Probe = Harness<typeof service>;

const probe = (): Probe => new Harness<typeof service>();
const put = (app: Probe, id: number, value: number): string =>
  app.call("run", { code: `numbers.put({ group: 1, id: ${id} }, { value: ${value} })` });
const readValue = (id: number): string => `numbers.get({ group: 1, id: ${id} })?.value`;

/** Watches an expression. Returns a function that takes its texts, or the names of its errors. */
function watch(app: Probe, code: string): () => string[] {
  const query = app.watch("peek", { code });
  return () => query.take().map((it) => (it instanceof CallError ? it.error : it));
}

test("a watch has the first result, and then each that differs after a command or a job", () => {
  const app = probe();
  const ids = app.watch("between", { group: 1, reverse: false });
  const value = watch(app, readValue(1));
  const sum = watch(app, "numbers.entries().reduce((sum, [, row]) => sum + row.value, 0)");
  put(app, 1, 5);
  put(app, 1, 5);
  put(app, 2, 1);
  put(app, 1, 6);
  assert.deepEqual(ids.take(), [[], [1], [1, 2]]);
  assert.deepEqual(value(), ["undefined", "5", "6"]);
  assert.deepEqual(sum(), ["0", "5", "6", "7"]);

  app.call("defer", { id: 1 });
  assert.deepEqual(value(), []);
  app.advance(1000);
  assert.deepEqual([ids.take(), value()], [[], ["7"]]);
});

test("a failure is a result, and a watched command does not run", () => {
  const app = probe();
  const value = watch(app, `numbers.get({ group: 1, id: 1 }).value`);
  const [refusal] = app.watch("fill", { count: 9 }).take();
  assert.ok(refusal instanceof CallError);
  assert.deepEqual([refusal.status, refusal.error], [400, "INVALID_ARGUMENT"]);
  put(app, 1, 5);
  assert.deepEqual(value(), ["MODULE_ABORTED", "5"]);
});

test("a watch keeps its caller, and sees new users", () => {
  const app = probe();
  app.caller = app.user("ann");
  const seen = watch(app, `[context.caller.name, ${readValue(1)}, context.findUser("bob")]`);
  app.caller = app.user("bob");
  put(app, 1, 5);
  assert.deepEqual(seen(), ["ann,,", "ann,,3", "ann,5,3"]);
});

test("a result changes at the earliest time that its query names, also if that fails", () => {
  const app = probe();
  const end = app.now.getTime() + 1000;
  const times = `[${end + 5}, new Date(${end}), ${end + 9}].forEach(context.validUntil)`;
  const fail = `(() => { throw new Failure("BUSY", "not yet") })()`;
  const state = watch(app, `Date.now() < ${end} ? (${times}, ${fail}) : "over"`);
  app.advance(999);
  assert.deepEqual(state(), ["BUSY"]);
  app.advance(1);
  assert.deepEqual(state(), ["over"]);
});

test("a query that names no time runs each second, but only if it reads the clock", () => {
  const app = probe();
  const seconds = watch(app, "new Date().getUTCSeconds()");
  // Each run would have another LSN.
  const lsn = watch(app, "context.lsn");
  assert.equal(lsn().length, 1);
  put(app, 1, 5);
  app.advance(1000);
  assert.deepEqual([seconds(), lsn()], [["0", "1"], []]);
  app.upgrade();
  put(app, 1, 6);
  app.advance(1000);
  assert.deepEqual(seconds(), ["2"]);
});

test("validUntil takes only a time, and has no effect in a command", () => {
  for (const time of ["undefined", "'soon'", "new Date(NaN)"]) {
    assert.throws(() => probe().call("peek", { code: `context.validUntil(${time})` }), {
      message: /the time of validUntil must be a valid Date, or its milliseconds/,
    });
  }
  assert.equal(probe().call("expire"), undefined);
});

test("a query asks the host for its context only if it reads that", () => {
  const asks = (code: string): boolean => {
    const app = probe();
    const ann = app.user("ann");
    let hasAsked = false;
    // The harness reads the name only to answer `current`.
    app.caller = {
      ...ann,
      get name() {
        hasAsked = true;
        return ann.name;
      },
    };
    app.call("peek", { code });
    return hasAsked;
  };
  const shared = [readValue(1), "new Date(0).toISOString()", "context.validUntil(0)"];
  const personal = [
    "context.caller",
    "context.lsn",
    "context.schema",
    "Date.now()",
    "Math.random()",
  ];
  assert.deepEqual([shared.filter(asks), personal.filter(asks)], [[], personal]);
});
