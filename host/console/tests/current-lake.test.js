// The pages of the lake stay true while others change it, and tell similar names apart.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Tab } from "./browser.js";
import { Cluster, eventually, python } from "./cluster.js";
import { LAPTOP, picture } from "./shown.js";
import { visit } from "./visit.js";

const cluster = new Cluster();
/** @type {Tab} */
let tab;
/** @type {import("playwright-core").Browser} */
let browser;

visit(
  cluster,
  () => cluster.start(1, () => ["lake_worker = false"]),
  (opened, launched) => {
    [tab, browser] = [opened, launched];
  },
);

/**
 * Opens a page anew, so that nothing of an earlier test is on it.
 * @param {...string} path
 */
async function open(...path) {
  await tab.page.setViewportSize(LAPTOP);
  await tab.page.goto("about:blank");
  await tab.go(...path);
  await tab.settle();
}

/**
 * Takes the pictures of the page, which change the size of its window.
 * @param {string} name
 */
async function shoot(name) {
  await picture(tab, name);
  await tab.shoot(name);
  await tab.page.setViewportSize(LAPTOP);
}

/** @param {string} script has the catalog as `lake`, and pyarrow as `pa` */
function pyiceberg(script) {
  const head = `import sys, pyarrow as pa
from pyiceberg.catalog import load_catalog
lake = load_catalog("lake", uri=sys.argv[1], warehouse="lake")`;
  return python("-c", `${head}\n${script}`, cluster.restUrls()[0]);
}

/**
 * Waits until some elements have these texts.
 * @param {import("playwright-core").Locator} all
 * @param {string[]} texts
 */
const shows = (all, texts) =>
  eventually(async () => assert.deepEqual(await all.allTextContents(), texts));

/**
 * Returns the cells of one column of a card.
 * @param {string} title
 * @param {number} number the first column has 1
 */
const column = (title, number) => tab.card(title).locator(`tbody td:nth-child(${number})`);

/** @param {string} name */
const button = (name) => tab.page.getByRole("button", { name, exact: true });

/**
 * @param {string} name
 * @param {string} [folder]
 */
const createCatalog = (name, folder = name) =>
  `CREATE EXTERNAL CATALOG ${name} PROPERTIES ('type' = 'iceberg', 'maintenance' = 'off',
   'iceberg.catalog.warehouse' = 'file://${cluster.folder}/${folder}')`;

test("Maintenance follows another operator's pause, with and without a maintained table", async (t) => {
  t.after(() => cluster.sql("RESUME MAINTENANCE"));
  const paused = tab.page.getByText("Maintenance is paused.");
  const followsPause = async () => {
    await cluster.sql("PAUSE MAINTENANCE");
    await paused.waitFor();
    assert.deepEqual([await button("Pause").count(), await button("Resume").count()], [0, 1]);
    await shoot("maintenance-paused");
    await cluster.sql("RESUME MAINTENANCE");
    await paused.waitFor({ state: "detached" });
    assert.deepEqual([await button("Pause").count(), await button("Resume").count()], [1, 0]);
  };
  await cluster.sql("ALTER CATALOG lake SET ('maintenance' = 'off')");
  await open("maintenance");
  const off = tab.page.getByText("Maintenance is on for no table");
  await off.waitFor();
  await followsPause();

  await cluster.sql(
    "CREATE DATABASE lake.kept",
    "CREATE TABLE lake.kept.stock (id BIGINT) PROPERTIES ('maintenance' = 'on')",
  );
  await off.waitFor({ state: "detached" });
  await followsPause();
});

test("the sums of Maintenance are those of the tasks that the user sees", async () => {
  // The first tab has no login, which a password of root would end.
  await tab.page.goto("about:blank");
  const expiry = (/** @type {string} */ table) => `ALTER TABLE ${table} EXECUTE expire_snapshots()`;
  await cluster.sql(
    createCatalog("sums"),
    "CREATE DATABASE sums.d",
    "CREATE TABLE sums.d.own (id BIGINT)",
    "CREATE TABLE sums.d.other (id BIGINT)",
    ...["own", "own", "other", "other", "other"].map((table) => expiry(`sums.d.${table}`)),
    "CREATE USER ann IDENTIFIED BY 'a'",
    "GRANT SELECT ON TABLE sums.d.own TO ann",
    "SET PASSWORD FOR root = PASSWORD('secret')",
  );
  cluster.password = "secret";
  const ann = await Tab.open(browser, cluster.urls[0]);
  try {
    await ann.page.setViewportSize(LAPTOP);
    await ann.go("maintenance");
    await ann.logIn("ann", "a");
    const done = ann.page.locator('dt:text-is("Tasks done") + dd');
    await shows(done, ["2"]);
    await shows(ann.card("Results").getByRole("link"), ["sums.d.own", "sums.d.own"]);
    await ann.sees("The sums cover the catalogs that you may alter");
    await ann.sees("Maintenance is on for no table that you may see");
    await ann.shoot("maintenance-of-a-reader");

    // The counts of the catalog include her tasks, which must not count twice.
    await cluster.sql("GRANT ALTER ON CATALOG sums TO ann");
    await shows(done, ["5"]);
    ann.assertQuiet();
  } finally {
    await ann.page.context().close();
    await cluster.sql("SET PASSWORD FOR root = PASSWORD('')");
    cluster.password = "";
  }
});

test("the search finds a table that an engine has just created, and nested fields", async () => {
  await cluster.sql("CREATE DATABASE lake.found");
  await open("lake");
  const tree = tab.page.getByRole("navigation", { name: "Tables" });
  const lines = tree.getByRole("treeitem");
  await tab.type("Search tables", "parcels");
  await tab.sees("No table or column has such a name", tree);
  await pyiceberg(`
place = pa.struct([("zip code", pa.decimal128(9, 2)), ("city", pa.string())])
route = pa.struct([("stops", pa.list_(place)), ("by_day", pa.map_(pa.string(), place))])
lake.create_table("found.parcels", pa.schema([("route", route), ("weight", pa.int64())]))`);
  const table = ["lake", "found", "parcels"];
  await shows(lines, table);

  await tab.type("Search tables", "City");
  await shows(lines, [...table, "route.stops.city", "route.by_day.city"]);
  await shoot("search-nested");
  await tab.type("Search tables", "stops.zip");
  await shows(lines, [...table, "route.stops.zip code"]);
  await tab.type("Search tables", "parcels decimal");
  await tab.sees("No table or column has such a name", tree);
});

test("databases that differ in case have their own tables, history, health and pins", async () => {
  await cluster.sql(
    "CREATE DATABASE lake.crm",
    "CREATE DATABASE lake.CRM",
    "CREATE TABLE lake.crm.leads (id BIGINT) PROPERTIES ('gc.enabled' = 'false', 'maintenance' = 'off')",
    "CREATE TABLE lake.crm.small (id BIGINT)",
    "CREATE TABLE lake.CRM.leads (id BIGINT) PROPERTIES ('gc.enabled' = 'false', 'maintenance' = 'on')",
    "CREATE TABLE lake.CRM.Leads (id BIGINT)",
    "ALTER TABLE lake.CRM.leads ADD COLUMN note STRING",
  );
  for (const [database, tables, actions, state] of [
    ["crm", "leads small", "create table", "off"],
    ["CRM", "Leads leads", "alter,create table", "on"],
  ]) {
    await open("lake", "lake", database);
    await shows(column("Tables", 1), tables.split(" "));
    await open("lake", "lake", database, "leads", "history");
    await shows(column("Changes", 3), actions.split(","));
    await open("lake", "lake", database, "leads");
    await shows(tab.card("Health").locator(".facts .badge"), [state]);
    const pinned = tab.card("Why files are kept").getByRole("link", { name: /leads/i });
    await shows(pinned, [`lake.${database}.leads`]);
  }
  await open("maintenance");
  for (const name of ["lake.crm.leads", "lake.CRM.leads"]) {
    await tab.card("Why files are kept").getByRole("link", { name, exact: true }).waitFor();
  }
});

test("privileges, branches and the recycle bin go by the case of names too", async () => {
  await cluster.sql(
    createCatalog("twin", "lower"),
    createCatalog("TWIN", "upper"),
    "CREATE BRANCH of_lower ON CATALOG twin",
    "CREATE BRANCH of_upper ON CATALOG TWIN",
    "CREATE DATABASE twin.hr",
    "CREATE DATABASE twin.HR",
    "CREATE TABLE twin.hr.staff (id BIGINT)",
    "CREATE TABLE twin.HR.staff (id BIGINT)",
    "CREATE ROLE lower_readers",
    "CREATE ROLE upper_readers",
    "GRANT SELECT ON TABLE twin.hr.staff TO ROLE lower_readers",
    "GRANT SELECT ON ALL TABLES IN DATABASE twin.HR TO ROLE upper_readers",
  );
  await open("lake", "twin", "hr", "staff", "privileges");
  await tab.sees("lower_readers", tab.card("Privileges"));
  assert.equal(await tab.row("upper_readers").count(), 0);

  await open("branches");
  await shows(column("twin", 1), ["of_lower"]);
  await shows(column("TWIN", 1), ["of_upper"]);

  await cluster.sql("DROP TABLE twin.hr.staff");
  await open("changes", "bin");
  await tab.press("Recover…", tab.row("staff"));
  await tab.answer({}, "Recover", "staff was recovered");
  assert.deepEqual(await cluster.sql("SHOW TABLES FROM twin.hr"), [["staff"]]);
});

test("Changes calls an overwrite an overwrite, and shows what an UPDATE did to rows", async () => {
  await cluster.sql("CREATE DATABASE lake.sales");
  await pyiceberg(`
import duckdb
rows = lambda count: pa.table({"id": list(range(count)), "cents": [10] * count})
prices = lake.create_table("sales.prices", rows(1).schema)
prices.append(rows(7))
prices.overwrite(rows(300))
duckdb.sql("LOAD iceberg")
duckdb.sql(f"ATTACH 'lake' (TYPE iceberg, ENDPOINT '{sys.argv[1]}', AUTHORIZATION_TYPE 'none')")
duckdb.sql("UPDATE lake.sales.prices SET cents = 11 WHERE id < 100")`);
  await open("lake", "lake", "sales", "prices", "history");
  await shows(column("Changes", 3), ["overwrite", "overwrite", "append", "create table"]);
  await tab.sees("+300 rows · −7 rows", tab.card("Changes"));

  await tab.card("Changes").getByRole("link").first().click();
  await tab.sees("+100 rows · −100 rows", tab.page.locator("header.head"));
  await tab.sees("Updated: cents in 100 rows.", tab.card("sales.prices"));
  assert.equal(await tab.page.getByText("The definition stayed the same").count(), 0);
  await shoot("change-of-rows");
});

test("a renamed table keeps its history, and its older changes lead to it", async () => {
  await cluster.sql(
    "CREATE DATABASE lake.moves",
    "CREATE TABLE lake.moves.draft (id BIGINT)",
    "ALTER TABLE lake.moves.draft ADD COLUMN remark STRING",
  );
  await open("changes");
  await tab.sees("added remark");
  await cluster.sql(
    "ALTER TABLE lake.moves.draft RENAME ledger",
    "CREATE TABLE lake.moves.draft (other BIGINT)",
  );
  await tab.sees("now called lake.moves.ledger", tab.row("added remark"));

  await open("lake", "lake", "moves", "draft", "history");
  await shows(column("Changes", 3), ["create table"]);
  await open("lake", "lake", "moves", "ledger", "history");
  await shows(column("Changes", 3), ["rename", "alter", "create table"]);
  await shoot("history-renamed");
  await tab
    .card("Changes")
    .getByRole("row")
    .filter({ hasText: "remark" })
    .getByRole("link")
    .click();
  await tab.sees("`remark`", tab.page.locator("ins"));
  await tab.page.getByRole("link", { name: "Open", exact: true }).click();
  await tab.sees("remark", tab.card("Columns"));
  assert.equal(tab.page.url(), `${tab.url}#/lake/lake/moves/ledger`);
});

test("older changes lead to a renamed table also in a catalog without history", async () => {
  await cluster.sql(
    createCatalog("brief"),
    "ALTER CATALOG brief SET ('history.retention' = 'off')",
    "CREATE DATABASE brief.d",
    "CREATE TABLE brief.d.earlier (id BIGINT)",
    "ALTER TABLE brief.d.earlier RENAME later",
  );
  await open("changes");
  await tab.page.getByRole("link", { name: "brief.d.earlier", exact: true }).click();
  await tab.page.getByRole("link", { name: "Open", exact: true }).click();
  await tab.page.waitForURL("**/#/lake/brief/d/later");
});
