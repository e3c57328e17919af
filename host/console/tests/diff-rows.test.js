// The rows and numbers of the console's diff, compared with DuckDB's. SEEDS=n tries more histories.

import assert from "node:assert/strict";
import { after, afterEach, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { launch, Tab } from "./browser.js";
import { Cluster, python } from "./cluster.js";
import { engines } from "./engines.js";

/** The first three have one kind of delete file each, and the second is on a branch. */
const SEEDS = process.env.SEEDS ?? "3";
const cluster = new Cluster();
const write = engines(cluster);
/** @type {import("playwright-core").Browser} */
let browser;
/** @type {Tab} */
let tab;

before(async () => {
  await cluster.start(1, () => ["lake_worker = false"]);
  await cluster.sql("CREATE DATABASE lake.shop");
  browser = await launch();
  tab = await Tab.open(browser, cluster.urls[0]);
  await tab.go("sql");
  await tab.settle();
});

afterEach(() => tab.assertQuiet());

after(async () => {
  await browser?.close();
  await cluster.stop();
});

/**
 * Returns the diff of a table as the pages get it.
 * @param {string[]} states
 * @param {string[]} names the database and the table
 * @param {{key?: string[], sampleRows?: number}} [options]
 * @returns {Promise<import("../web/iceberg/diff.js").RowDiff>}
 */
function diffOf(states, names, options) {
  return tab.page.evaluate(
    async ({ url, states, names, options }) => {
      const files = ["iceberg/diff.js", "pages/changes/diff-load.js", "pages/changes/pairs.js"];
      const [{ rowDiff }, { stateOf }, { pairOf }] = await Promise.all(
        files.map((file) => import(`${url}console/${file}`)),
      );
      const { signal } = new AbortController();
      const { sides } = await pairOf(states, [states[1], ...names], signal);
      const [old, fresh] = [await stateOf(sides[0], signal), await stateOf(sides[1], signal)];
      const found = await rowDiff(old, fresh, { sampleRows: 10_000, ...options }, signal);
      return { ...found, problem: found.problem?.message };
    },
    { url: tab.url, states, names, options },
  );
}

/**
 * Lets the engines write a table and then change it. Returns the diff of the change.
 * @param {string} table
 * @param {string} first
 * @param {string} change
 */
async function changed(table, first, change, options = {}) {
  await write(`${first}\ntag("${table}")\n${change}`);
  return diffOf([`lake@${table}`, "lake"], ["shop", table], options);
}

/** @param {import("../web/iceberg/diff.js").RowDiff} found */
const numbers = ({ rowsBefore, rowsAfter, added, deleted, updated, problem }) =>
  JSON.parse(JSON.stringify({ rowsBefore, rowsAfter, added, deleted, updated, problem }));

/** @param {unknown[]} rows */
const sorted = (rows) => rows.map((row) => JSON.stringify(row)).sort();

test("the diff has the rows of EXCEPT ALL over random histories", async () => {
  const script = fileURLToPath(new URL("diffs.py", import.meta.url));
  const cases = JSON.parse(await python(script, cluster.urls[0], SEEDS));
  assert.ok(cases.some((/** @type {any} */ one) => one.added.length && one.deleted.length));
  for (const [at, { states, names, added, deleted, sizes }] of cases.entries()) {
    const found = await diffOf(states, names, { key: [undefined, ["id"], []][at % 3] });
    const ends = (/** @type {"before" | "after"} */ end) =>
      sorted(found.sample.filter((row) => row[end]).map((row) => row[end]));
    assert.deepEqual(
      [states, found.problem, found.added, found.deleted, ends("after"), ends("before")],
      [states, undefined, added.length, deleted.length, sorted(added), sorted(deleted)],
    );
    const updates = found.sample.filter((row) => row.before && row.after);
    assert.equal(found.updated ?? 0, updates.length);
    if (found.rowsAfter !== undefined) {
      assert.deepEqual([states, found.rowsBefore, found.rowsAfter], [states, ...sizes]);
    }
  }
});

test("a compaction gives an empty diff", async () => {
  const found = await changed(
    "packed",
    `sql("CREATE TABLE packed AS SELECT range % 7 AS id FROM range(70000)")
sql("INSERT INTO packed VALUES (NULL); DELETE FROM packed WHERE id = 3")`,
    `table("packed").overwrite(table("packed").scan().to_arrow())`,
  );
  assert.deepEqual(numbers(found), { rowsBefore: 60_001, rowsAfter: 60_001, added: 0, deleted: 0 });
  assert.deepEqual(found.sample, []);
});

test("a data file that both sides have is not read", async () => {
  await write(`sql("CREATE TABLE grown AS SELECT 1 AS id")
tag("grown")
files = [task.file.file_path for task in table("grown").scan().plan_files()]
sql("INSERT INTO grown VALUES (2)")
os.remove(files[0].removeprefix("file://"))`);
  const found = await diffOf(["lake@grown", "lake"], ["shop", "grown"]);
  assert.deepEqual(numbers(found), { rowsBefore: 1, rowsAfter: 2, added: 1, deleted: 0 });
  assert.deepEqual(found.sample, [{ before: undefined, after: ["2"] }]);
});

test("a table is emptied even if an unchanged file has only deleted rows", async () => {
  const found = await changed(
    "drained",
    `sql("CREATE TABLE drained AS SELECT range AS id FROM range(3); UPDATE drained SET id = id + 1")`,
    `sql("DELETE FROM drained")`,
  );
  assert.deepEqual(numbers(found), { rowsBefore: 3, rowsAfter: 0, added: 0, deleted: 3 });
});

test("a primary key in a struct pairs rows, also if a side has the key twice", async () => {
  const found = await changed(
    "keyed",
    `key = pa.struct([pa.field("id", pa.int64(), False), ("note", pa.string())])
schema = pa.schema([("n", pa.int64()), pa.field("k", key, False)])
rows = lambda *all: pa.Table.from_pylist([{"n": n, "k": {"id": id}} for n, id in all], schema)
with lake.create_table("shop.keyed", schema).update_schema() as update:
    update.set_identifier_fields("k.id")
table("keyed").append(rows((10, 1), (20, 2), (21, 2)))`,
    `table("keyed").overwrite(rows((11, 1), (22, 2)))`,
  );
  assert.deepEqual([found.key, found.keySource, found.updated], [["k.id"], "primary", 2]);
  assert.equal(found.repeatedKeys, 1);
  assert.deepEqual(
    found.sample.map((row) => `${row.before?.[0]} ${row.after?.[0]}`),
    ["10 11", "20 22", "21 undefined"],
  );
});

test("numbers of different types are equal in a replaced table", async () => {
  const found = await changed(
    "model",
    `sql("CREATE TABLE model AS SELECT 1.50 AS a, 7 AS b, 0.5::FLOAT AS c, ['-0'::DOUBLE] AS d, 1 AS e")`,
    `sql("DROP TABLE model")
sql("CREATE TABLE model AS SELECT ['-0'::FLOAT] AS d, 0.500 AS c, '7' AS b, 1.5::DOUBLE AS a")`,
  );
  assert.deepEqual(numbers(found), { rowsBefore: 1, rowsAfter: 1, added: 0, deleted: 0 });
});

test("control characters in a text are neither NULL nor the end of a value", async () => {
  const found = await changed(
    "marks",
    `sql("CREATE TABLE marks AS FROM (VALUES ('a' || chr(31), 'b'), (NULL, chr(1))) t(x, y)")`,
    `sql("DELETE FROM marks; INSERT INTO marks VALUES ('a', chr(31) || 'b'), (chr(0), chr(1))")`,
    { key: [] },
  );
  assert.deepEqual(
    found.sample.map((row) => row.before ?? row.after),
    [
      ["a\x1f", "b"],
      [null, "\x01"],
      ["\x00", "\x01"],
      ["a", "\x1fb"],
    ],
  );
});

test("beyond the limit, rows that only come are counted, and others are not compared", async () => {
  const grown = await changed(
    "large",
    `sql("CREATE TABLE large (id BIGINT)")`,
    `sql("INSERT INTO large FROM range(1200000)")
tag("full")
sql("UPDATE large SET id = -id WHERE id < 500001")`,
    { sampleRows: 3 },
  );
  assert.deepEqual([grown.added, grown.deleted, grown.sample.length], [1_200_000, 0, 3]);
  assert.deepEqual(numbers(await diffOf(["lake@full", "lake"], ["shop", "large"])), {
    rowsBefore: 1_200_000,
    rowsAfter: 1_200_000,
    problem: "that takes more than 1,000,000 compared rows",
  });
});

test("rows with a variant are not compared, since only that column may differ", async () => {
  const found = await changed(
    "loose",
    `sql("CREATE TABLE loose (id INT, v VARIANT) WITH ('format-version' = 3)")
sql("INSERT INTO loose VALUES (1, 1::VARIANT)")`,
    `sql("DELETE FROM loose; INSERT INTO loose VALUES (1, 2::VARIANT)")`,
  );
  const problem = "the console cannot read the type variant";
  assert.deepEqual(numbers(found), { rowsBefore: 1, rowsAfter: 1, problem });
});
