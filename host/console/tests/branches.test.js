// Tests of the life of a branch: it is created, written by DuckDB, compared, merged and dropped.

import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { Cluster, eventually, python } from "./cluster.js";
import { HOSTILE, HOSTILE_NAME } from "./lake.js";
import { visit } from "./visit.js";

const cluster = new Cluster();
/** @type {import("./browser.js").Tab} */
let tab;

const DUCKDB = `
import duckdb, sys
duckdb.sql("SET enable_progress_bar = false")
uri, warehouse, script = sys.argv[1:]
duckdb.sql(f"ATTACH '{warehouse}' AS lake (TYPE iceberg, ENDPOINT '{uri}', AUTHORIZATION_TYPE 'none')")
print(*duckdb.execute(f"USE lake.shop; {script}").fetchone())`;

/**
 * Runs statements in the database `shop`, and returns the first row of the last one.
 * @param {string} warehouse
 * @param {string} script
 */
const duckdb = (warehouse, script) =>
  python("-c", DUCKDB, `http://127.0.0.1:${cluster.port + 4}`, warehouse, script);

/** @param {string} name */
const follow = (name) => tab.page.getByRole("link", { name, exact: true }).click();

const canMerge = () => tab.dialog.getByRole("button", { name: "Merge", exact: true }).isEnabled();

async function prepare() {
  await cluster.start(1, undefined, ["--sample"]);
  await cluster.sql("ALTER DATABASE lake.shop SET ('rule.rows' = 'price >= 0')");
}

visit(cluster, prepare, (opened) => {
  tab = opened;
});
// The next test may drop or rename a table that the page is still loading.
afterEach(() => tab.settle());

test("a form creates a branch, now or at a tag", async () => {
  await tab.go("lake", "lake");
  await follow("Branches");
  await tab.sees("There is no branch");
  await tab.press("New branch");
  await tab.answer({ Name: "dev" }, "Create branch", "The branch was created");
  await tab.press("New branch");
  const values = { Name: "replay", "Begin at": "last_week", "Expire after": "never" };
  await tab.answer(values, "Create branch", "The branch was created");
  await tab.sees("never", tab.row("replay"));
  await tab.shoot("branches");
  await follow("replay");
  await tab.card("Databases").getByRole("link", { name: "shop" }).click();
  await tab.sees("3,150", tab.row("orders"));
});

test("a table on a branch has its own rows and those that it has inherited", async () => {
  await tab.go("lake", "lake@dev", "shop", "products", "rows");
  await tab.sees("All 8 rows");
  await duckdb(
    "lake@dev",
    `INSERT INTO products VALUES (9, 'Milk jug', 9.5);
     CREATE TABLE offers AS SELECT name, price - 5 AS price FROM products`,
  );
  await tab.press("Read again");
  await tab.sees("Milk jug");
  await tab.sees("All 9 rows");
  await tab.sees("This is the branch dev of lake");
  assert.deepEqual(await tab.page.locator(".head button").allTextContents(), []);
  await tab.shoot("branch-rows");
  for (const section of ["Overview", "History", "Snapshots", "Partitions", "Properties", "Rows"]) {
    await follow(section);
    await tab.settle();
    assert.deepEqual(await tab.page.getByRole("alert").allTextContents(), [], section);
  }
  await follow("Back to lake");
  await tab.sees("All 8 rows");
});

test("the comparison has the changes of both sides, and leads to their rows", async () => {
  await duckdb("lake", "INSERT INTO customers VALUES (121, 'Noor Aziz', 'asia')");
  await cluster.sql(
    "ALTER TABLE `lake@dev`.shop.orders ADD COLUMN coupon STRING",
    `CREATE TABLE \`lake@dev\`.shop.${HOSTILE_NAME} (id BIGINT)`,
  );
  await tab.go("lake", "lake@dev");
  await follow("Compare");
  await tab.sees(HOSTILE, tab.card("Changed on lake@dev"));
  await tab.sees("shop.customers", tab.card("Changed only in main"));
  assert.deepEqual(await tab.row("shop.products").getByRole("link").allTextContents(), ["8", "9"]);
  await tab.shoot("branch-differences");
  await tab.press("Definition", tab.row("shop.orders"));
  await tab.sees("coupon", tab.dialog.locator("ins"));
  await tab.shoot("branch-definition");
  await tab.press("Close");
  await tab.row("shop.offers").getByRole("link").click();
  await tab.sees("-1.75", tab.row("Paper filters"));
});

test("the plan stops a merge that breaks a check of rows", async () => {
  await tab.press("Merge…");
  await tab.sees("price >= 0", tab.row("refused"));
  assert.equal(await canMerge(), false);
  await tab.shoot("merge-refused");
  await tab.press("Cancel");
});

test("a merge takes no change that the page has not shown", async () => {
  await tab.page.getByRole("link", { name: "Compare" }).click();
  await tab.sees("shop.offers", tab.card("Changed on lake@dev"));
  // The page still loads the table to count its rows.
  await tab.settle();
  await duckdb("lake@dev", "DROP TABLE offers; CREATE TABLE offers AS FROM products LIMIT 2");
  await tab.press("Merge…");
  await tab.sees("Review the branch again", tab.dialog);
  assert.equal(await canMerge(), false);
  await tab.press("Cancel");
  await tab.go("lake", "lake@dev");
});

test("a merge rebases appends only if asked, and its answer undoes it", async () => {
  await duckdb("lake", "INSERT INTO products VALUES (10, 'Spoon', 2)");
  await tab.press("Merge…");
  await tab.sees("conflict", tab.row("shop.products"));
  assert.equal(await canMerge(), false);
  await tab.dialog.getByRole("combobox").selectOption("Rebase them in all tables");
  await tab.sees("passed", tab.row("shop.products"));
  await tab.shoot("merge");
  await tab.answer({}, "Merge", "4 objects changed");
  const counts = "SELECT count(*), (SELECT count(*) FROM offers) FROM products";
  assert.equal(await duckdb("lake", counts), "10 2");
  const undo = await tab.dialog.locator("pre").innerText();
  await tab.go("lake", "lake", "shop", "products", "rows");
  await tab.sees("Milk jug");
  await cluster.sql(undo);
  assert.equal(await duckdb("lake", "SELECT count(*) FROM products"), "9");
  await tab.go("changes");
  await tab.sees("lake@dev", tab.row("merge branch"));
});

test("a merge publishes no renamed table that main has changed", async () => {
  await cluster.sql(
    "CREATE OR REPLACE BRANCH dev ON CATALOG lake",
    "ALTER TABLE `lake@dev`.shop.customers RENAME buyers",
  );
  await duckdb("lake", "DELETE FROM customers");
  await tab.go("lake", "lake@dev");
  // The page before has a link Compare too.
  await tab.sees("This is the branch dev of lake");
  await follow("Compare");
  await tab.sees("main has changed it", tab.card("Changed on lake@dev"));
  await tab.press("Merge…");
  await tab.sees("conflict", tab.dialog);
  assert.equal(await canMerge(), false);
  await tab.press("Cancel");
});

test("a dropped branch leaves the list", async () => {
  await tab.go("branches");
  await tab.press("Drop", tab.row("replay"));
  await tab.answer({}, "Drop branch", "The branch was dropped");
  await eventually(async () => assert.equal(await tab.row("replay").count(), 0));
  assert.deepEqual(await cluster.sql("SELECT Name FROM quorate.branches"), [["dev"]]);
});
