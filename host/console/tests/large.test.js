// Tests of the pages with a catalog that has more tables than one step of a merge takes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "./cluster.js";
import { visit } from "./visit.js";

const TABLES = 140;
const cluster = new Cluster();
/** @type {import("./browser.js").Tab} */
let tab;

async function prepare() {
  await cluster.start(1, () => ["lake_worker = false"]);
  await cluster.sql(
    "CREATE DATABASE lake.marts",
    "CREATE TAG bare ON CATALOG lake",
    "CREATE BRANCH nightly ON CATALOG lake",
  );
  for (let at = 0; at < TABLES; at++) {
    await cluster.sql(`CREATE TABLE \`lake@nightly\`.marts.t${at} (n INT)`);
  }
  await cluster.sql("MERGE BRANCH nightly INTO lake");
}

visit(cluster, prepare, (opened) => {
  tab = opened;
});

test("Changes folds a large merge, and still has what came before", async () => {
  await tab.go("changes");
  await tab.sees("lake@nightly", tab.row("merge branch"));
  await tab.sees("lake.marts", tab.row("create database"));
  assert.equal(await tab.row("running_merge").count(), 0);
  assert.equal(await tab.row("lake.marts.t0").count(), 0);
  await tab.shoot("large-merge");
  await tab.row("merge branch").getByRole("button").click();
  await tab.sees("create table", tab.row("lake.marts.t0"));
  await tab.type("Filter by object", "running_");
  await tab.sees("running_merge", tab.row("drop tag"));
});

test("Rules lists each built-in rule with all its objects", async () => {
  for (let at = 80; at < 100; at++) {
    await cluster.sql(`ALTER TABLE lake.marts.t${at} SET ('rule.merge-only' = 'on')`);
  }
  await tab.go("rules");
  const line = tab.row("rule.merge-only");
  await line.getByText("10 more").click();
  await tab.sees("lake.marts.t99", line);
  assert.equal(await tab.page.getByText("The properties below are those of").count(), 0);
  await tab.shoot("all-rules");
});

test("a change from before the kept history gives advice, but not if its catalog is gone", async () => {
  await cluster.sql(
    `CREATE EXTERNAL CATALOG plain PROPERTIES ('type' = 'iceberg', 'iceberg.catalog.warehouse' = 'file://${cluster.folder}/plain')`,
    "CREATE DATABASE plain.first",
    "CREATE DATABASE plain.second",
  );
  await tab.go("changes");
  await tab.row("plain.first").getByRole("link").click();
  await tab.sees("Keep the history", tab.card("Difference"));
  await cluster.sql(
    "DROP DATABASE plain.first",
    "DROP DATABASE plain.second",
    "DROP CATALOG plain",
  );
  await tab.page.reload();
  await tab.card("Difference").getByRole("alert").waitFor();
  assert.equal(await tab.page.getByText("Keep the history").count(), 0);
});

test("the page of a database's restore leads to all tables that it has dropped", async () => {
  for (let at = 80; at < 100; at++) {
    await cluster.sql(`ALTER TABLE lake.marts.t${at} SET ('rule.merge-only' = 'off')`);
  }
  await cluster.sql("RESTORE DATABASE lake.marts TO 'bare'");
  await tab.go("changes");
  await tab.row("restore database").getByRole("link").click();
  await tab.sees("the tables before this restore", tab.card("Difference"));
  await tab.shoot("large-restore");
  await tab.card("Difference").getByRole("link", { name: "Compare" }).click();
  await tab.sees(`${TABLES}`, tab.page.locator('dt:text-is("Dropped") + dd'));
});
