// Tests that merges, restores and rules do what they have shown, while others change the lake.

import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { Cluster, eventually, python } from "./cluster.js";
import {
  acceptLoss,
  dialogButton,
  isInSight,
  isRefused,
  LAPTOP,
  picture,
  timedClicks,
} from "./shown.js";
import { visit } from "./visit.js";

const cluster = new Cluster();
/** @type {import("./browser.js").Tab} */
let tab;

const DUCKDB = `
import duckdb, sys
uri, warehouse, script = sys.argv[1:]
duckdb.sql(f"ATTACH '{warehouse}' AS lake (TYPE iceberg, ENDPOINT '{uri}', AUTHORIZATION_TYPE 'none')")
print(*duckdb.execute(f"SET enable_progress_bar = false; USE lake.shop; {script}").fetchone())`;

/**
 * Runs statements in the database `shop` as another user's engine, and returns the last one's row.
 * @param {string} warehouse
 * @param {string} script
 */
const engine = (warehouse, script) =>
  python("-c", DUCKDB, `http://127.0.0.1:${cluster.port + 4}`, warehouse, script);

/** @param {string} table */
const rowsOf = async (table) =>
  (
    await cluster.sql(
      `SELECT TABLE_ROWS FROM lake.information_schema.tables WHERE TABLE_NAME = '${table}'`,
    )
  )[0]?.[0];

/**
 * @param {string} object such as `TABLE lake.shop.orders`
 * @param {string} key
 */
const property = async (object, key) =>
  (await cluster.sql(`SHOW CREATE ${object}`))[0][1]?.match(`"${key}" = "(.*)"`)?.[1];

/** @param {Record<string, string>} values */
async function fillIn(values) {
  for (const [label, value] of Object.entries(values)) {
    const field = tab.dialog.getByLabel(label, { exact: true });
    await (label === "Rule" ? field.selectOption(value) : field.fill(value));
  }
}

async function prepare() {
  await cluster.start(1);
  await cluster.sql("CREATE DATABASE lake.shop");
}

visit(cluster, prepare, (opened) => {
  tab = opened;
});
beforeEach(async () => {
  await tab.page.setViewportSize(LAPTOP);
  await tab.page.goto("about:blank");
});

test("a lake without tables offers a new catalog, and its form refuses a retention in words", async () => {
  await tab.go("lake");
  await tab.press("New catalog");
  await fillIn({
    Name: "second ",
    Warehouse: `file://${cluster.folder}/second`,
    Retention: "7 days",
  });
  await isInSight(tab.dialog.getByRole("alert").getByText(/7 days.*7d/));
  assert(await dialogButton(tab, "Create catalog").isDisabled());
  await picture(tab, "new-catalog-refused");
  await tab.answer({ Retention: "7d" }, "Create catalog", "The catalog was created");
  assert.equal(await property("CATALOG second", "history.retention"), "7d");
  await cluster.sql("DROP CATALOG second");
});

test("a merge from the diff of a table takes no later write", async () => {
  await engine("lake", "CREATE TABLE prices AS FROM (VALUES (1, 10), (2, 20)) t(id, price)");
  await cluster.sql("CREATE BRANCH raise ON CATALOG lake");
  await engine("lake@raise", "UPDATE prices SET price = price + 1");
  await tab.go("lake", "lake@raise", "shop", "prices", "diff");
  await tab.sees("21", tab.page.locator(".diff"));
  await engine("lake@raise", "UPDATE prices SET price = 0");
  await tab.press("Merge…");
  await tab.sees("Review the branch again", tab.dialog);
  assert(await dialogButton(tab, "Merge").isDisabled());
  await picture(tab, "merge-outdated");
  await tab.press("Review again");
  await tab.page.locator(".diff").getByText("21", { exact: true }).waitFor({ state: "detached" });
  await tab.settle();
  assert.equal(await engine("lake", "SELECT sum(price) FROM prices"), "30");
  await tab.press("Merge…");
  await tab.answer({}, "Merge", "1 object changed");
  assert.equal(await engine("lake", "SELECT sum(price) FROM prices"), "0");
});

test("a refused merge takes no new version by itself, and its page has the undo", async () => {
  await engine("lake", "CREATE TABLE items AS SELECT range AS id FROM range(8)");
  await cluster.sql(
    "CREATE BRANCH tidy ON CATALOG lake",
    "ALTER TABLE `lake@tidy`.shop.items ADD COLUMN note STRING",
  );
  await tab.go("branches");
  await tab.press("Merge…", tab.row("tidy"));
  await tab.sees("shop.items", tab.card("Plan"));
  await tab.settle();
  await engine("lake@tidy", "DELETE FROM items WHERE id >= 2");
  await isRefused(tab, "Merge");
  await tab.dialog.getByRole("combobox").selectOption("Rebase them in all tables");
  await tab.sees("WITH APPENDS", tab.dialog);
  await tab.press("Review again");
  assert.equal(await rowsOf("items"), "8");

  await tab.press("Merge…", tab.row("tidy"));
  await acceptLoss(tab, "shop.items loses about 6 of 8 rows", "Merge");
  await picture(tab, "merge-loss");
  await tab.answer({}, "Merge", "1 object changed");
  assert.equal(await rowsOf("items"), "2");
  await tab.go("changes");
  await tab.row("lake@tidy").filter({ hasText: "merge branch" }).getByRole("link").click();
  const undo = await tab.card("The change").locator("pre").innerText();
  await picture(tab, "merge-page");
  await cluster.sql(undo);
  assert.equal(await rowsOf("items"), "8");
});

test("a merge and a restore name the columns that they drop", async () => {
  await cluster.sql(
    "CREATE TABLE lake.shop.people (id INT, phone STRING, town STRING)",
    "CREATE TAG with_phone ON CATALOG lake",
    "CREATE BRANCH slim ON CATALOG lake",
    "ALTER TABLE `lake@slim`.shop.people DROP COLUMN phone",
    "ALTER TABLE `lake@slim`.shop.people RENAME COLUMN town TO city",
    "ALTER TABLE `lake@slim`.shop.people ADD COLUMN mail STRING",
  );
  await tab.go("branches");
  await tab.press("Merge…", tab.row("slim"));
  await acceptLoss(tab, /^shop.people loses 1 column: phone$/, "Merge");
  await picture(tab, "merge-column");
  await tab.answer({}, "Merge", "1 object changed");

  await tab.go("lake", "lake", "shop", "people");
  await tab.press("Restore…");
  await fillIn({ "Point in time": "with_phone" });
  await acceptLoss(tab, /drops .*mail/, "Restore");
  await picture(tab, "restore-column");
});

test("until the upgrade is finished, what needs it says so and sends nothing", async (t) => {
  await cluster.sql("CREATE TABLE lake.shop.early (id INT) PROPERTIES ('rule.columns' = 'keep')");
  const advice = /^The upgrade is not finished.*quorate upgrade/;
  await tab.page.route("**/console/modules", async (route) => {
    const json = { ...(await (await route.fetch()).json()), is_upgrade_waiting: true };
    await route.fulfill({ json });
  });
  t.after(() => tab.page.unrouteAll({ behavior: "wait" }));

  await tab.go("rules");
  await tab.press("Remove", tab.row("lake.shop.early"));
  await tab.sees(advice, tab.dialog);
  assert(await dialogButton(tab, "Remove rule").isDisabled());
  await tab.press("Cancel");
  await cluster.sql("CREATE COMMIT RULE soon ON TABLE lake.shop.early CHECK (lost_rows <= 9)");
  await tab.press("Drop", tab.row("soon"));
  await tab.sees(advice, tab.dialog);
  assert.equal(await tab.card("Loss").count(), 0);
  await cluster.sql("DROP COMMIT RULE soon");
  await tab.go("lake", "lake", "shop", "early", "history");
  await tab.sees(advice, tab.card("Changes"));
  await tab.go("maintenance");
  await tab.sees(/^The upgrade is not finished. This page shows and changes a pause once/);

  await tab.page.unrouteAll({ behavior: "wait" });
  await tab.page.getByRole("button", { name: "Pause" }).waitFor();
});

test("a branch is not dropped after a write that the list has not shown", async () => {
  await cluster.sql("CREATE BRANCH spare ON CATALOG lake");
  await tab.go("branches");
  await tab.press("Drop", tab.row("spare"));
  await acceptLoss(tab, "lost for good", "Drop branch");
  await cluster.sql("CREATE TABLE `lake@spare`.shop.draft (id INT)");
  await isRefused(tab, "Drop branch");
  assert.equal(
    (await cluster.sql("SELECT 1 FROM quorate.branches WHERE Name = 'spare'")).length,
    1,
  );
});

test("a restore takes no row that came after its plan", async () => {
  await engine("lake", "CREATE TABLE sales AS SELECT 1 AS id");
  await cluster.sql("CREATE TAG one_sale ON CATALOG lake");
  await engine("lake", "INSERT INTO sales VALUES (2)");
  await tab.go("lake", "lake", "shop", "sales");
  await tab.press("Restore…");
  await fillIn({ "Point in time": "one_sale" });
  await tab.sees("shop.sales", tab.card("Plan"));
  await engine("lake", "INSERT INTO sales VALUES (3)");
  await acceptLoss(tab, "shop.sales loses 1 of 2 rows", "Restore");
  await isRefused(tab, "Restore");
  await picture(tab, "restore-outdated");
  assert.equal(await rowsOf("sales"), "3");
  await tab.press("Review again");
  await acceptLoss(tab, "shop.sales loses 2 of 3 rows", "Restore");
  await tab.answer({}, "Restore", "1 object changed");
  assert.equal(await rowsOf("sales"), "1");
});

test("a restore that would fail says why, and has no button", async () => {
  await cluster.sql(
    "CREATE TABLE lake.shop.ledger (id INT) PROPERTIES ('rule.columns' = 'keep')",
    "CREATE TAG narrow ON CATALOG lake",
    "ALTER TABLE lake.shop.ledger ADD COLUMN note STRING",
  );
  await tab.go("lake", "lake", "shop", "ledger");
  await tab.press("Restore…");
  await fillIn({ "Point in time": "narrow" });
  await isInSight(tab.dialog.getByRole("alert").getByText(/rule\.columns/));
  assert(await dialogButton(tab, "Restore").isDisabled());
});

test("a time that is copied from Changes means the same in Restore, in any zone", async (t) => {
  await cluster.sql(
    "SET GLOBAL time_zone = 'America/New_York'",
    "CREATE TABLE lake.shop.timed (id INT)",
  );
  t.after(() => cluster.sql("SET GLOBAL time_zone = 'SYSTEM'"));
  // Times have whole seconds, so the next change must fall into a later one.
  const second = async () => (await cluster.sql("SELECT now()"))[0][0];
  const created = await second();
  await eventually(async () => assert.notEqual(await second(), created));
  await cluster.sql("ALTER TABLE lake.shop.timed ADD COLUMN note STRING");
  await tab.go("changes");
  await tab.row("added note").filter({ hasText: "shop.timed" }).getByRole("link").click();
  const time = await tab.card("The change").locator('dt:text-is("Time") + dd').innerText();
  await tab.go("lake", "lake", "shop", "timed");
  await tab.press("Restore…");
  await fillIn({ "Point in time": time });
  await tab.sees("drops note", tab.card("Plan"));
  assert.match(time, / UTC$/);
  await fillIn({ "Point in time": time.replace(" UTC", "") });
  await tab.sees("The time needs its zone", tab.dialog.getByRole("alert"));
  assert(await dialogButton(tab, "Restore").isDisabled());
});

test("a rollback to a snapshot takes no row that came after its plan", async () => {
  await engine("lake", "CREATE TABLE visits AS SELECT 1 AS id; INSERT INTO visits VALUES (2)");
  await tab.go("lake", "lake", "shop", "visits", "snapshots");
  await tab.press("Roll back…");
  await acceptLoss(tab, "loses all changes of its rows", "Roll back");
  await picture(tab, "snapshot-loss");
  await engine("lake", "INSERT INTO visits VALUES (3)");
  await isRefused(tab, "Roll back");
  assert.equal(await rowsOf("visits"), "3");
  await tab.press("Review again");
  await tab.sees("3 → 1", tab.card("Plan"));
});

test("a tag that was made again is not dropped, and a table dropped again is not recovered", async () => {
  await cluster.sql(
    "CREATE TABLE lake.shop.gone (id INT)",
    "CREATE TAG moved ON CATALOG lake",
    "DROP TABLE lake.shop.gone",
  );
  await tab.go("changes", "tags");
  await tab.press("Drop", tab.row("moved"));
  await acceptLoss(tab, "Its readers fail", "Drop tag");
  await dialogButton(tab, "Drop tag").click({ trial: true });
  await cluster.sql("DROP TAG moved ON CATALOG lake", "CREATE TAG moved ON CATALOG lake");
  await isRefused(tab, "Drop tag");
  assert((await cluster.sql("SHOW TAGS FROM lake")).some(([tag]) => tag === "moved"));

  await tab.go("changes", "bin");
  await tab.press("Recover…", tab.row("gone"));
  await tab.sees("Comes back as", tab.card("Plan"));
  await cluster.sql("CREATE TABLE lake.shop.gone (other INT)", "DROP TABLE lake.shop.gone");
  await isRefused(tab, "Recover");
  assert.equal(await rowsOf("gone"), undefined);
});

test("a second check of rows joins the first, also one that came after the plan", async () => {
  const table = "TABLE lake.shop.lines";
  await cluster.sql(`CREATE ${table} (amount INT, qty INT, tax INT)`);
  const add = async (/** @type {string} */ Setting) => {
    await tab.press("Add a rule");
    await fillIn({ Catalog: "lake", Database: "shop", Table: "lines", Rule: "rule.rows", Setting });
  };
  await tab.go("rules");
  await add("amount >= 0");
  await tab.answer({}, "Add rule", "The rule was added");
  await add("qty > 0");
  await tab.answer({}, "Add rule", "The rule was added");
  assert.equal(await property(table, "rule.rows"), "amount >= 0 AND qty > 0");

  await add("tax >= 0");
  await tab.sees("stays", tab.card("Plan"));
  await cluster.sql(`ALTER ${table} SET ('rule.rows' = 'warn:qty > 5')`);
  await isRefused(tab, "Add rule");
  await tab.press("Review again");
  await acceptLoss(tab, "qty > 5 then refuses", "Add rule");
  await picture(tab, "rule-loss");
  await tab.answer({}, "Add rule", "The rule was added");
  assert.equal(await property(table, "rule.rows"), "qty > 5 AND tax >= 0");
});

test("a built-in rule hides no wider one in silence, and can be removed", async () => {
  const [key, table] = ["rule.required-properties", "TABLE lake.books.bills"];
  await cluster.sql(
    `CREATE DATABASE lake.books PROPERTIES ('${key}' = 'owner')`,
    `CREATE ${table} (id INT) PROPERTIES ('owner' = 'ann', 'team' = 'tax')`,
  );
  await tab.go("rules");
  await tab.press("Add a rule");
  await fillIn({ Catalog: "lake", Database: "books", Table: "bills", Rule: key, Setting: "team" });
  await acceptLoss(tab, "owner of lake.books no longer applies", "Add rule");
  await tab.answer({}, "Add rule", "The rule was added");
  const line = tab.row(key).locator("div").filter({ hasText: "lake.books.bills" });
  await tab.press("Remove", line);
  await cluster.sql(`ALTER ${table} SET ('${key}' = 'owner,team')`);
  await isRefused(tab, "Remove rule");
  await tab.press("Review again");
  await tab.sees("owner,team", line);
  await line.scrollIntoViewIfNeeded();
  await picture(tab, "rules");
  await tab.press("Remove", line);
  await tab.answer({}, "Remove rule", "The rule was removed");
  assert.equal(await property(table, key), undefined);
});

test("a rule that another user has changed is neither changed nor dropped", async () => {
  const change = (/** @type {number} */ most) =>
    cluster.sql(`ALTER COMMIT RULE few USING 'cel' PROPERTIES ('check' = 'lost_rows <= ${most}')`);
  await cluster.sql(
    "CREATE DATABASE lake.web",
    "CREATE COMMIT RULE few ON DATABASE lake.web CHECK (lost_rows <= 1)",
  );
  await tab.go("rules");
  await tab.press("Change", tab.row("lost_rows <= 1"));
  await dialogButton(tab, "Change rule").click({ trial: true });
  await change(2);
  await isRefused(tab, "Change rule");
  await tab.press("Review again");
  await tab.press("Drop", tab.row("lost_rows <= 2"));
  await acceptLoss(tab, "no longer guards lake.web", "Drop rule");
  await change(3);
  await isRefused(tab, "Drop rule");
  assert.match((await cluster.sql("SELECT Properties FROM quorate.commit_rules")).join(), /<= 3/);
});

test("a new property replaces no value in silence", async () => {
  const table = "TABLE lake.shop.owned";
  await cluster.sql(`CREATE ${table} (id INT)`);
  await tab.go("lake", "lake", "shop", "owned", "properties");
  await tab.press("Add", tab.card("Properties"));
  await fillIn({ Property: "owner ", Value: "ann" });
  await dialogButton(tab, "Set property").click({ trial: true });
  await cluster.sql(`ALTER ${table} SET ('owner' = 'bob')`);
  await isRefused(tab, "Set property");
  await tab.press("Review again");
  await acceptLoss(tab, "The present value is replaced: bob", "Set property");
  await tab.answer({}, "Set property", "The property was set");
  assert.equal(await property(table, "owner"), "ann");
});

test("the second half of a double click presses nothing that has come under the pointer", async () => {
  await tab.go("lake", "lake");
  await tab.press("New database");
  await fillIn({ Name: "twice " });
  const box = await dialogButton(tab, "Create database").boundingBox();
  assert(box);
  const click = await timedClicks(tab, box);
  await click(0, 1);
  await tab.sees("twice", tab.card("Databases"));
  // The page counts each click that reaches it, whatever lies under the pointer now.
  await tab.page.evaluate(() => {
    document.body.onclick = () =>
      (document.body.dataset.clicks = `${document.body.dataset.clicks ?? ""}x`);
  });
  await click(0.18, 2);
  assert.equal(await tab.page.locator("body").getAttribute("data-clicks"), null);
  assert((await cluster.sql("SHOW DATABASES FROM lake")).some(([name]) => name === "twice"));
  await click(2, 1);
  assert.equal(await tab.page.locator("body").getAttribute("data-clicks"), "x");
});
