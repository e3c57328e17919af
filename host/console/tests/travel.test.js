// Tests of time travel, snapshots, forms and privileges, on the sample and on tables of DuckDB.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster, duckdbRows, eventually, pythonWithDuckdb1 } from "./cluster.js";
import { visit } from "./visit.js";

const cluster = new Cluster();
/** @type {import("./browser.js").Tab} */
let tab;

const WRITE = `
import duckdb, sys
from pyiceberg.catalog import load_catalog
duckdb.sql(f"ATTACH 'lake' (TYPE iceberg, ENDPOINT '{sys.argv[1]}', AUTHORIZATION_TYPE 'none')")
duckdb.sql("CREATE TABLE lake.web.clicks AS SELECT range AS id FROM range(800)")
duckdb.sql("DELETE FROM lake.web.clicks WHERE id >= 10")
lake = load_catalog("lake", uri=sys.argv[1], warehouse="lake")
lake.create_namespace(("web", "raw"))
orders = lake.load_table("shop.orders")
orders.manage_snapshots().create_branch(orders.current_snapshot().snapshot_id, "audit").commit()
orders = lake.load_table("shop.orders")
orders.append(orders.scan(limit=5).to_arrow(), branch="audit")`;

async function prepare() {
  await cluster.start(1, undefined, ["--sample"]);
  await cluster.sql("CREATE DATABASE lake.web", "ALTER TABLE lake.shop.products RENAME articles");
  await pythonWithDuckdb1("-c", WRITE, `http://127.0.0.1:${cluster.port + 4}`);
}

visit(cluster, prepare, (opened) => {
  tab = opened;
});

/** @param {string} name */
const follow = (name) => tab.page.getByRole("link", { name, exact: true }).click();

/**
 * Waits until some elements have these texts.
 * @param {import("playwright-core").Locator} all
 * @param {string[]} texts
 */
const shows = (all, texts) =>
  eventually(async () => assert.deepEqual(await all.allTextContents(), texts));

/** @param {string} label */
const figure = (label) => tab.page.locator(`.figures dt:text-is("${label}") + dd`);

test("the start page counts the lake, and the tree has no empty default_catalog", async () => {
  await tab.go("lake");
  await shows(figure("Iceberg tables"), ["4"]);
  await tab.sees("4,338", figure("Rows"));
  await shows(tab.page.getByRole("treeitem"), ["lake", "shop", "web", "raw"]);
  await tab.sees("new branch audit");
});

test("the chart follows main, and a branch opens its rows", async () => {
  await tab.go("lake", "lake", "shop", "orders");
  await tab.sees("Rows 4,200", tab.card("Rows and files over time"));
  await follow("Snapshots");
  await tab.sees("4,205", tab.row("not in main"));
  await tab.sees("4,200", tab.row("current"));
  await tab.shoot("snapshots");
  await tab.press("Roll back…", tab.row("not in main"));
  await tab.sees("This snapshot is not in main", tab.dialog);
  await tab.press("Cancel");
  await follow("audit");
  await tab.page.waitForURL("**/orders/rows?ref=audit");
  const [[id]] = await cluster.sql(
    "SELECT snapshot_id FROM lake.shop.`orders$refs` WHERE name = 'audit'",
  );
  await tab.sees(`The first 100 rows of snapshot ${id}`);
});

test("a point in time stays while the user browses and searches, and offers no change", async () => {
  await tab.go("lake", "lake", "shop", "orders");
  await tab.press("Time travel");
  await tab.answer({ Tag: "last_week" }, "Show", "The past is read-only");
  await shows(figure("Rows"), ["3,150"]);
  await tab.shoot("moment");
  await follow("Connect");
  const lines = await tab.lines("DuckDB");
  assert.equal((await duckdbRows(lines.replace(" LIMIT 10", ""))).length, 3150);
  await tab.type("Search tables", "products");
  await shows(tab.page.getByRole("treeitem"), ["lake@last_week", "shop", "products"]);
  await follow("products");
  await shows(figure("Rows"), ["8"]);
  await follow("Rows");
  await tab.sees("All 8 rows");
  await follow("Properties");
  await tab.sees("CREATE TABLE");
  await shows(tab.card("Properties").getByRole("button"), []);
  await follow("Back to now");
  await tab.sees("There is no such table");
});

test("the picker goes only to a time that is kept", async () => {
  await tab.go("lake", "lake", "web");
  await tab.press("Time travel");
  await tab.dialog.getByLabel("Go to").selectOption("A time");
  const time = tab.dialog.getByLabel("Time in UTC");
  await time.fill("2020-01-01T00:00");
  await tab.sees("2020-01-01T00:00:00Z", tab.dialog.getByRole("alert"));
  assert(await tab.dialog.getByRole("button", { name: "Show" }).isDisabled());
  // The field has whole seconds, so the test waits for one that follows all commits.
  const second = Math.ceil(Date.now() / 1000) * 1000;
  const moment = new Date(second).toISOString();
  // Only a commit moves the time of the log.
  const commit = () => `ALTER DATABASE lake.web SET ('seen' = '${Date.now()}')`;
  await eventually(() => cluster.sql(commit(), `SHOW DATABASES FROM \`lake@${moment}\``));
  await time.fill(moment.slice(0, 19).replace(/:00$/, ""));
  await tab.answer({}, "Show", "The past is read-only");
  await tab.sees("clicks", tab.card("Tables"));
});

test("two points in time differ in created, renamed and changed tables", async () => {
  await tab.go("lake", "lake@last_week");
  await follow("Compare");
  await tab.sees("was shop.products", tab.row("shop.articles"));
  await tab.sees("created", tab.row("web.clicks"));
  await shows(tab.row("shop.orders").getByRole("link"), ["shop.orders", "3,150", "4,200"]);
  await shows(figure("Dropped"), ["0"]);
  await tab.shoot("compare");
  await tab.press("Definition", tab.row("web.clicks"));
  await tab.sees("`id`", tab.dialog.locator("ins"));
  await tab.press("Close");
  await tab.press("After: now");
  await tab.answer({ Tag: "last_week" }, "Show", "Choose two points in time");
  await tab.press("Before: last_week");
  await tab.answer({ "Go to": "Now" }, "Show", "was shop.articles");
  await tab.sees("dropped", tab.row("web.clicks"));
});

test("rows that DuckDB 1.5 deleted are counted, and a rollback brings them back", async () => {
  await tab.go("lake", "lake", "web", "clicks");
  await shows(figure("Rows"), ["about 10"]);
  await shows(figure("Size"), ["not reported"]);
  await follow("History");
  await tab.sees("−790 rows");
  await follow("Snapshots");
  await tab.card("Snapshots").getByRole("link").first().click();
  await tab.sees("All 10 rows");
  await follow("Snapshots");
  await tab.press("Roll back…", tab.row("append"));
  await tab.sees("10 → 800", tab.dialog);
  await tab.answer({}, "Roll back", "Rows now: 800");
  const undo = await tab.dialog.locator("pre").innerText();
  const total = "SELECT TABLE_ROWS FROM lake.information_schema.tables WHERE TABLE_NAME = 'clicks'";
  assert.deepEqual(
    [await cluster.sql(total), await cluster.sql(undo, total)],
    [[["800"]], [["10"]]],
  );
});

test("a table with small files is offered compaction, and a view shows its query", async () => {
  await tab.go("lake", "lake", "shop", "orders");
  await tab.press("Run a task");
  await tab.sees("rewrite_data_files()", tab.dialog);
  await tab.go("lake", "lake", "shop", "revenue_by_region");
  await tab.sees("region", tab.card("Query"));
});

test("a form creates a partitioned table", async () => {
  await tab.go("lake", "lake", "web");
  await tab.press("New table");
  await tab.type("Name", "visits");
  await tab.dialog.getByLabel("Column 1: not null").check();
  for (const [at, column] of ["wrong", "seen at"].entries()) {
    await tab.press("Add a column");
    await tab.dialog.locator(`[aria-label="Column ${at + 2}: name"]:focus`).waitFor();
    await tab.page.keyboard.type(column);
    await tab.page.keyboard.press("Tab");
    await tab.page.keyboard.type("DATETIME");
  }
  await tab.press("Remove column 2");
  await tab.shoot("new-table");
  const partitions = { "Column 1: partition": "16 buckets", "Column 2: partition": "by day" };
  await tab.answer({ ...partitions, Comment: "it's new" }, "Create table", "The table was created");
  const columns = await cluster.sql("DESC lake.web.visits");
  assert.deepEqual(
    columns.map(([name, , isOptional]) => `${name} ${isOptional}`),
    ["id NO", "seen at YES"],
  );
  await tab.go("lake", "lake", "web", "visits", "partitions");
  await shows(tab.card("Partitioning").locator("code"), ["bucket[16](id)", "day(seen at)"]);
});

test("the editor begins in the lake, and a SELECT leads to the rows", async () => {
  await tab.run("SELECT * FROM shop.`orders` LIMIT 10");
  await follow("Show the first rows");
  await tab.sees("ordered_at", tab.card("Rows"));
});

test("a reader is offered no change, and a writer is", async () => {
  await cluster.sql("CREATE USER ada IDENTIFIED BY 'secret'");
  await tab.go("access", "users", "ada");
  for (const [Database, Privileges] of [
    ["shop", "READER"],
    ["web", "WRITER"],
  ]) {
    await tab.press("Grant a privilege");
    const values = { On: "Everything in a database", Catalog: "lake", Database, Privileges };
    await tab.answer(values, "Grant", "The privilege was granted");
  }
  await tab.press("Log out");
  await tab.logIn("ada", "secret");
  await tab.page.locator(".account").getByText("ada").waitFor();
  const buttons = tab.page.locator("main").getByRole("button");
  await tab.go("lake", "lake", "shop", "orders");
  await tab.sees("Health");
  await shows(buttons, ["Time travel"]);
  await tab.go("lake", "lake", "web");
  await shows(tab.page.locator(".head button"), ["Time travel", "Restore…", "New table"]);
  await tab.go("modules");
  await tab.sees("Your privileges do not include this");
  await shows(buttons, []);
});
