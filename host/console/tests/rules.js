// The step of the tests that tries and binds commit rules.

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

  await tab.go("modules", "rules");
  await tab.press("Add a rule");
  await type({ Catalog: "lake", Database: "books", "Name of the binding": "owner" });
  await type({ Condition: "after == null || after.properties['absent'] == 'x'" });
  await tab.sees("in a trial on lake.books.", plan);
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
