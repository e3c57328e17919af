// The steps of the tests on the page Rules.

import assert from "node:assert/strict";
import { eventually } from "./cluster.js";

/**
 * @param {import("./cluster.js").Cluster} cluster
 * @param {import("./browser.js").Tab} tab
 */
export async function triesRules(cluster, tab) {
  const plan = tab.card("Plan");
  const choose = (/** @type {string} */ rule) =>
    tab.dialog.getByLabel("Rule", { exact: true }).selectOption(rule);
  const type = async (/** @type {Record<string, string>} */ values) => {
    for (const [label, value] of Object.entries(values)) await tab.type(label, value, tab.dialog);
  };
  const counts = (/** @type {string[]} */ wanted) =>
    eventually(async () => {
      const cells = await tab.row("needs-owner").getByRole("cell").allTextContents();
      assert.deepEqual(cells.slice(4, 7), wanted);
    });

  await tab.go("rules");
  await tab.press("Add a rule");
  await type({ Catalog: "lake", Database: "books", "Name of the binding": "owner" });
  await type({ Condition: "after == null || after.properties['absent'] == 'x'" });
  await tab.sees("in a dry run on lake.books.", tab.dialog);
  assert(await tab.dialog.getByRole("button", { name: "Add rule" }).isDisabled());
  await choose("rule.required-properties");
  await tab.sees("the property owner is required", plan);
  await choose("An installed rule");
  await type({ "Name and version": "needs-owner@1.0.0", Settings: '{"property": "keeper"}' });
  await tab.sees("needs the property 'keeper'", tab.row("imagined appends"));
  await tab.shoot("rule-trial");
  assert.equal(await tab.row("needs-owner").count(), 0);
  await tab.answer({}, "Add rule", "The rule was added");
  await tab.sees("Commit rule owner objects to", tab.dialog);
  await tab.press("Close");

  await counts(["0", "0", "0"]);
  await assert.rejects(cluster.sql("CREATE TABLE lake.books.loose (id INT)"), /keeper/);
  await counts(["1", "0", "0"]);
  await tab.shoot("rules");
  await tab.press("Change", tab.row("needs-owner"));
  await tab.answer({ Settings: "" }, "Change rule", "The rule was changed");
  await tab.sees("needs the property 'owner'", tab.dialog);
  await tab.press("Close");
  await tab.press("Check", tab.row("needs-owner"));
  await tab.sees("lake.books.invoices", tab.dialog);
  await tab.press("Close");
}

/**
 * Waits until a table has these texts in the first cells of its rows.
 * @param {import("playwright-core").Locator} place
 * @param {string[][]} wanted
 */
function lists(place, wanted) {
  return eventually(async () => {
    const found = await place
      .locator("tbody tr")
      .evaluateAll((all) => all.map((row) => [...row.children].map((cell) => cell.textContent)));
    assert.deepEqual(
      found.map((cells) => cells.slice(0, wanted[0].length)),
      wanted,
    );
  });
}

/**
 * @param {import("./cluster.js").Cluster} cluster
 * @param {import("./browser.js").Tab} tab
 */
export async function listsRowChecks(cluster, tab) {
  const checks = tab.card("Checks of rows");
  await tab.go("rules");
  await tab.sees("No check of rows is set.", checks);
  await tab.sees("lake.shop snake_case", tab.row("rule.naming"));
  await cluster.sql(
    "ALTER CATALOG lake SET ('rule.unknown-rows' = 'warn')",
    "ALTER DATABASE lake.web SET ('rule.not-null' = 'warn:on')",
  );
  await tab.press("Add a rule");
  const values = { Catalog: "lake", Database: "shop", Table: "orders", Rule: "rule.rows" };
  await tab.answer({ ...values, Setting: "total >= 0" }, "Add rule", "The rule was added");
  const orders = ["lake.shop.orders", "rule.rows", "total >= 0"];
  await lists(checks, [
    ["lake", "rule.unknown-rows", "Rows that the statistics cannot decide", "warn"],
    [...orders, "refuse"],
    ["lake.web", "rule.not-null", "No NULL in a required column", "warn"],
  ]);
  await checks.scrollIntoViewIfNeeded();
  await tab.shoot("row-checks");
  await tab.type("Filter by object", "shop.ORD");
  await lists(checks, [[...orders, "refuse"]]);
  await tab.press("Change", checks);
  await tab.answer({ Value: "warn:total >= 0" }, "Set property", "The property was set");
  await lists(checks, [[...orders, "warn"]]);

  // The list of names gets more tables than the page reads, all before the one with the check.
  await tab.page.route("**/statement", async (route) => {
    if (!route.request().postData()?.includes("quorate.table_names")) return route.continue();
    const json = await (await route.fetch()).json();
    const others = Array.from({ length: 510 }, () => ["lake", "shop", "returns"]);
    await route.fulfill({ json: { ...json, rows: [...others, ["lake", "shop", "orders"]] } });
  });
  await tab.type("Filter by object", "shop.");
  await tab.sees("those of 500 of 511 objects");
  await lists(checks, [[...orders, "warn"]]);
  await tab.press("Read all");
  await tab.page.getByText("of 511 objects").waitFor({ state: "detached" });
  await lists(checks, [[...orders, "warn"]]);
  await tab.page.unrouteAll({ behavior: "wait" });
}

/**
 * @param {import("./cluster.js").Cluster} cluster
 * @param {import("./browser.js").Tab} tab
 */
export async function listsRefusals(cluster, tab) {
  const refusals = tab.card("Refused commits");
  await cluster.sql("ALTER TABLE lake.web.sessions SET ('rule.columns' = 'keep')");
  await tab.go("rules");
  const line = refusals.getByRole("row").filter({ hasText: "lake.web.sessions" });
  for (const count of ["1", "2"]) {
    await assert.rejects(cluster.sql("ALTER TABLE lake.web.sessions DROP COLUMN name"), /stay/);
    await eventually(async () => {
      const [, user, table, rule, reason, times] = await line.getByRole("cell").allTextContents();
      assert.deepEqual(
        [user, table, rule, times],
        ["root", "lake.web.sessions", "rule.columns=keep", count],
      );
      assert.match(reason, /column name must stay/);
    });
  }
  await tab.sees("needs the property 'keeper'", refusals);
  await tab.shoot("refusals");
}
