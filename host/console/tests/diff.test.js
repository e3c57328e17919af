// Tests of the pages with diffs, and of the partitions and files of a table.

import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { SCREENS } from "./browser.js";
import { Cluster, eventually } from "./cluster.js";
import { engines } from "./engines.js";
import { HOSTILE, HOSTILE_TEXT } from "./lake.js";
import { visit } from "./visit.js";

/** @import { Locator } from "playwright-core" */

const cluster = new Cluster();
const write = engines(cluster);
/** @type {import("./browser.js").Tab} */
let tab;

async function prepare() {
  await cluster.start(1, () => ["lake_worker = false"], ["--sample"]);
  await write(`sql("""CREATE TABLE stock AS
  FROM (VALUES ('north', 1, 5), ('north', 2, 7), ('south', 1, 9)) AS t(site, item, amount)""")`);
  await cluster.sql("CREATE BRANCH dev ON CATALOG lake");
  await write(
    `sql("UPDATE products SET price = price * 100; DELETE FROM customers")
sql("UPDATE stock SET amount = amount + 1")
sql("INSERT INTO stock VALUES (?, 3, NULL)", [${JSON.stringify(HOSTILE)}])
table("orders").overwrite(table("orders").scan().to_arrow())`,
    "lake@dev",
  );
  await cluster.sql(
    "ALTER TABLE `lake@dev`.shop.stock RENAME COLUMN amount TO units",
    "ALTER TABLE `lake@dev`.shop.stock ADD COLUMN shelf STRING",
    `ALTER TABLE \`lake@dev\`.shop.stock SET ('owner' = ${HOSTILE_TEXT})`,
  );
  await write(`sql("INSERT INTO products VALUES (9, 'Only in main', 1)")`);
}

visit(cluster, prepare, (opened) => {
  tab = opened;
});
// The next test may drop or rename a table that the page is still loading.
afterEach(() => tab.settle());

/** @param {string} name */
const follow = (name) => tab.page.getByRole("link", { name, exact: true }).click();

const review = () => tab.page.goto(`${tab.url}#/branches?catalog=lake&branch=dev`);

/**
 * Waits until some rows have these cells, which are joined by " | ".
 * @param {Locator} rows
 * @param {string[]} lines
 */
function shows(rows, lines) {
  const texts = (/** @type {Element[]} */ all) =>
    all.map((row) => [...row.children].flatMap((one) => one.textContent || []).join(" | "));
  return eventually(async () => assert.deepEqual(await rows.evaluateAll(texts), lines));
}

/** @param {string} table */
const tally = (table) => tab.card(table).locator(".tally > div");

/** @param {string} table */
const sample = (table) => tab.card(table).locator(".sample tbody tr");

test("the review of a branch shows old and new prices, without later rows of main", async () => {
  await review();
  const numbers = ["Rows | 8 → 8", "Added | 8", "Deleted | 8", "Of these, updated | 8"];
  await shows(tally("shop.products"), numbers);
  await shows(sample("shop.products").filter({ hasText: "Paper filters" }), [
    "updated | 3 | 3.25 → 325.00 | Paper filters",
  ]);
  await tab.sees("Paired by the first column, product_id,", tab.card("shop.products"));
  await tab.sees("Updated: price in 8 rows.", tab.card("shop.products"));
});

test("the list of changes and the plan of a merge count added and deleted rows", async () => {
  await review();
  await tab.sees("+8 −8", tab.row("shop.products"));
  await tab.press("Merge…");
  await tab.sees("+8 −8", tab.dialog);
  await tab.sees("+0 −120", tab.dialog);
  await tab.press("Cancel");
});

test("an emptied table comes first, and a compaction shows no difference", async () => {
  await tab.sees("seems emptied", tab.row("shop.customers"));
  await tab.sees("120 rows before, none after", tab.card("shop.customers").getByRole("alert"));
  assert.equal(await tab.page.locator(".diff h2").first().textContent(), "shop.customers");
  await tab.sees("This is a sample: 10 of 120 differing rows.", tab.card("shop.customers"));
  await tab.sees("No row, column or property differs.", tab.card("shop.orders"));
  await tab.shoot("diff-branch");
});

test("changed columns and properties are listed, and the user chooses a key", async () => {
  await tab.go("lake", "lake@dev", "shop", "stock", "diff");
  await tab.sees("The branch against main");
  const stock = tab.card("shop.stock");
  await shows(stock.locator(".changes tbody tr"), [
    "changed | Column units | amount int → units int",
    "added | Column shelf | string",
    `added | Property owner | ${HOSTILE}`,
  ]);
  await tab.sees("No key pairs the deleted rows", stock);
  await tab.sees("Their values differ in: units.", stock);
  await stock.getByText("Choose the key columns").click();
  await stock.getByLabel("site").check();
  await tab.sees("Paired by site.", stock);
  await stock.getByLabel("item").check();
  await shows(sample("shop.stock"), [
    "updated | north | 1 | 5 → 6 | NULL",
    "updated | north | 2 | 7 → 8 | NULL",
    "updated | south | 1 | 9 → 10 | NULL",
    `added | ${HOSTILE} | 3 | NULL | NULL`,
  ]);
  await tab.shoot("diff-key");
  await tab.go("lake", "lake@dev", "shop", "products", "diff");
  await tab.sees("325.00");
  await tab.shoot("diff-prices");
});

test("a point in time, a snapshot and a restore have diffs", async () => {
  const grown = ["Rows | 3,150 → 4,200", "Added | 1,050", "Deleted | 0"];
  await tab.go("lake", "lake@last_week", "shop", "orders", "diff");
  await shows(tally("shop.orders"), grown);
  await follow("Compare");
  await tab.sees("+1,050 −0", tab.card("Differences"));
  await shows(tally("shop.orders"), grown);

  await tab.go("lake", "lake", "shop", "products", "snapshots");
  await tab.row("current").getByRole("link", { name: "Changed rows" }).click();
  await shows(sample("shop.products"), ["added | 9 | Only in main | 1.00"]);
  await tab.press("Compare with a point in time…");
  await tab.answer({ Tag: "last_week" }, "Show", "From last_week to now.");
  await shows(tally("shop.products"), ["Rows | 8 → 9", "Added | 1", "Deleted | 0"]);

  await tab.press("Restore…");
  await tab.type("Point in time", "last_week", tab.dialog);
  await tab.press("Show the diff");
  await shows(tab.dialog.locator(".sample tbody tr"), ["deleted | 9 | Only in main | 1.00"]);
  assert.deepEqual(await tab.dialog.locator(".diff h2").allTextContents(), ["shop.products"]);
  await tab.shoot("diff-restore");
  await tab.press("Cancel");
});

test("a table that dbt has replaced is compared with the old one by column names", async () => {
  await write(`tag("before_dbt")
sql("CREATE TABLE fresh AS SELECT item, site FROM stock WHERE site = 'north'")
lake.drop_table("shop.stock")
lake.rename_table("shop.fresh", "shop.stock")`);
  await tab.page.goto(`${tab.url}#/changes/compare?catalog=lake&from=before_dbt`);
  await tab.sees("replaced", tab.row("shop.stock"));
  await shows(tab.card("shop.stock").locator(".changes tbody tr"), [
    "dropped | Column amount | int",
    "changed | Order of columns | site, item → item, site",
  ]);
  await shows(sample("shop.stock"), ["deleted | 1 | south"]);
  await tab.shoot("diff-replaced");
});

test("names and global limits hide no change, and an incomplete diff says so", async () => {
  await write(`rows = lambda count: pa.table({"n": range(count)})
for levels in ("s",), ("s", "eu"), ("s.eu",), ("s.eu", "x"):
    lake.create_namespace(levels)
twins, mixed = [("s", "eu", "t"), ("s.eu", "t")], ("s.eu", "x", "t")
for count, name in enumerate(["s.small", *twins, mixed, "s.large"], 1):
    lake.create_table(name, rows(1).schema).append(rows(count))
post = lambda path, body: lake._session.post(lake.url(path), json=body).raise_for_status()
version = {"version-id": 1, "timestamp-ms": 1, "schema-id": 0, "summary": {}}
within = lambda name: {"view-version": version | {"default-namespace": [name],
    "representations": [{"type": "sql", "sql": f"SELECT n\\nFROM {name}", "dialect": "spark"}]}}
nested = lambda rows: lake.create_table("s.it's", rows.schema).append(rows)
nested(pa.table({"n": [[1]]}))
schema = lake.load_table("s.small").schema().model_dump()
post("namespaces/s/views", {"name": "view", "schema": schema, "properties": {}} | within("a"))
tag("named")
lake.drop_table("s.it's")
nested(pa.table({"n": [{"a": 1}]}))
post("namespaces/s/views/view", {"updates": [{"action": "add-view-version"} | within("b"),
    {"action": "set-current-view-version", "view-version-id": -1}]})
for name in twins[1], mixed:
    lake.load_table(name).delete()
lake.rename_table("s.large", "s.backup")
lake.rename_table("s.small", "s.large")`);
  await cluster.sql("SET GLOBAL sql_select_limit = 1");
  try {
    await tab.page.goto(`${tab.url}#/changes/compare?catalog=lake&from=named`);
    await shows(tally("s.large"), ["Rows | 5 → 1", "Added | 0", "Deleted | 4"]);
    await tab.sees("It was s.small.", tab.card("s.large"));
    await tab.sees("No row differs.", tab.card("s.backup"));
    await tab.sees("+0 −4", tab.row("s.eu.x.t"));
    await tab.sees("incomplete", tab.row("s.eu.t"));
    await tab.sees("2 namespaces have", tab.card("s.eu.t"));
    await shows(tab.card("s.view").locator(".changes tbody tr"), [
      'changed | Default-namespace | ["a"] → ["b"]',
    ]);
    await tab.sees("FROM b", tab.card("s.view").locator(".difference ins"));
    await tab.card("s.view").scrollIntoViewIfNeeded();
    await tab.shoot("diff-view");
    await tab.sees("This diff is incomplete.", tab.card("s.it's"));
    await tab.sees(String.raw`--table='s.it'\''s' named`, tab.card("s.it's"));
    await tab.go("lake", "lake@named", "s", "large", "diff");
    await tab.sees("From named to now.");
    await shows(tally("s.large"), ["Rows | 5 → 1", "Added | 0", "Deleted | 4"]);
  } finally {
    await cluster.sql("SET GLOBAL sql_select_limit = DEFAULT");
  }
});

test("the buttons of a snapshot are in sight on a laptop", async () => {
  await write(`orders = table("orders")
id = orders.current_snapshot().snapshot_id
orders.manage_snapshots().create_tag(id, "audit_" * 9).commit()`);
  await tab.page.setViewportSize({ width: 1366, height: 768 });
  await tab.go("lake", "lake", "shop", "orders", "snapshots");
  await tab.sees("audit_", tab.card("Snapshots"));
  const list = tab.card("Snapshots").locator(".grid");
  const hidden = await list.evaluate((one) => one.scrollWidth - one.clientWidth);
  await tab.page.setViewportSize(SCREENS.wide);
  assert.equal(hidden, 0);
});

test("partitions have their values, files and rows, and lead to their files", async () => {
  await write(`sql("""CREATE TABLE visits (id INT, seen TIMESTAMP, site TEXT)
  PARTITIONED BY (month(seen), site)""")
sql("""INSERT INTO visits VALUES (1, '2026-10-31', 'b'), (2, '2026-10-01', 'b'),
  (3, '1969-12-31', NULL), (4, '2026-02-01', 'a')""")
sql("INSERT INTO visits VALUES (5, '2026-10-02', 'b'); DELETE FROM visits WHERE id = 1")`);
  await tab.go("lake", "lake", "shop", "visits", "partitions");
  const cells = (/** @type {string} */ card, /** @type {number} */ column) =>
    tab.card(card).locator(`td:nth-child(${column})`).allTextContents();
  await tab.sees("3 partitions. Rows and sizes are those of the data files");
  assert.deepEqual(await cells("Partitions", 1), [
    "month(seen) = 1969-12, site = NULL",
    "month(seen) = 2026-02, site = a",
    "month(seen) = 2026-10, site = b",
  ]);
  assert.deepEqual(
    [await cells("Partitions", 2), await cells("Partitions", 3), await cells("Partitions", 4)],
    [
      ["1", "1", "2"],
      ["0", "0", "1"],
      ["1", "1", "3"],
    ],
  );
  await tab.shoot("partitions");
  await tab.row("2026-10").getByRole("link").first().click();
  await tab.sees("2 data files and 1 delete file with");
  assert.deepEqual(await cells("Files", 2), ["data", "data", "position deletes"]);
  await follow("All partitions");
  await tab.sees("4 data files and 1 delete file.");
  await tab.shoot("files");
  const paths = await write(
    `print(*sorted(table("visits").inspect.files()["file_path"].to_pylist()))`,
  );
  const listed = await tab
    .card("Files")
    .locator("td code")
    .evaluateAll((all) => all.map((one) => one.getAttribute("title")));
  assert.equal(listed.sort().join(" "), paths);
});

test("a list of files says when it is a part", async () => {
  await write(`from pyiceberg.manifest import DataFile, DataFileContent, FileFormat
from pyiceberg.typedef import Record
sql("CREATE TABLE many (id INT) PARTITIONED BY (id)")
many = table("many")
with many.transaction() as change, change.update_snapshot().fast_append() as append:
    for at in range(50001):
        append.append_data_file(DataFile.from_args(
            content=DataFileContent.DATA, file_path=f"{many.location()}/{at}.parquet",
            file_format=FileFormat.PARQUET, partition=Record(at % 2), record_count=1,
            file_size_in_bytes=1024))`);
  await tab.go("lake", "lake", "shop", "many", "partitions");
  await tab.sees("This is a part: the first 50,000 files of the manifests.");
  await tab.sees("At least 2 partitions.");
  await shows(tab.card("Partitions").locator("tbody tr"), [
    "id = 0 | 25,000 | 0 | 25,000 | 24.4 MiB",
    "id = 1 | 25,000 | 0 | 25,000 | 24.4 MiB",
  ]);
  await follow("Files");
  await tab.sees("At least 50,000 data files");
});

test("without the setting console_rows, a diff has the columns and no row", async () => {
  const allow = (/** @type {boolean} */ value) =>
    cluster.sql(`ADMIN SET FRONTEND CONFIG ('console_rows' = '${value}')`);
  await allow(false);
  await tab.go("lake", "lake@dev", "shop", "stock", "diff");
  await tab.sees(/The rows are not compared: .* console_rows is false/);
  await tab.sees("shelf");
  await tab.sees(/^quorate diff --console=\S+ --catalog=lake --table=shop.stock --branch=dev$/);
  await shows(tally("shop.stock"), []);
  await allow(true);
  tab.assertQuiet(/status of 403/);
});

test("a branch whose name has signs is reviewed like any other", async () => {
  const branch = "feature/v1.2+b:7";
  await cluster.sql(`CREATE BRANCH '${branch}' ON CATALOG lake`);
  await write(`sql("UPDATE products SET price = 4711 WHERE product_id = 1")`, `lake@${branch}`);
  await tab.page.goto(`${tab.url}#/branches?catalog=lake&branch=${encodeURIComponent(branch)}`);
  await tab.sees("4711.00");
});

test("a user gets the diffs only of the tables that the user may read", async () => {
  await cluster.sql(
    "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true')",
    "CREATE USER ada IDENTIFIED BY 'secret'",
    "GRANT SELECT ON TABLE lake.shop.customers TO USER ada",
    "GRANT INSERT ON TABLE lake.shop.products TO USER ada",
    "GRANT SELECT ON TABLE lake.shop.orders TO USER ada",
    "DROP TABLE `lake@dev`.shop.orders",
    "CREATE TABLE `lake@dev`.shop.orders (id INT)",
  );
  await tab.go("sql");
  await tab.press("Log out");
  await tab.logIn("ada", "secret");
  await tab.page.locator(".account").getByText("ada").waitFor();
  await review();
  await tab.sees("120 rows before", tab.card("shop.customers"));
  await tab.sees("You may not read this table, so it has no diff.", tab.card("shop.products"));
  await tab.sees("SELECT privilege", tab.card("shop.products"));
  await tab.sees("You may not read the new object", tab.card("shop.orders"));
  assert.deepEqual(await tab.page.locator(".diff h2").allTextContents(), [
    "shop.customers",
    "shop.orders",
    "shop.products",
  ]);
  assert.doesNotMatch(await tab.page.content(), /Paper filters|325\.00/);
  await tab.card("shop.products").scrollIntoViewIfNeeded();
  await tab.shoot("diff-denied");
  await tab.go("lake", "lake", "shop", "products", "files");
  await tab.sees("SELECT privilege", tab.card("Files"));
  assert.equal(await tab.card("Files").getByRole("row").count(), 0);
});
