// The step of the tests that searches by the name of a column.

import assert from "node:assert/strict";
import { eventually } from "./cluster.js";

/** @param {import("./browser.js").Tab} tab */
export async function findsColumns(tab) {
  const tree = tab.page.getByRole("navigation", { name: "Tables" });
  /** @type {(search: string, lines: string[]) => Promise<void>} */
  const finds = async (search, lines) => {
    await tab.type("Search tables", search);
    await tab.sees(/^\s*\d+ tables?\s*$/, tree);
    await eventually(async () =>
      assert.deepEqual(await tree.getByRole("treeitem").allTextContents(), lines),
    );
  };
  await tab.go("lake");
  await finds("AMOU", ["lake", "books", "invoices", "amount", "payments", "amount"]);
  await tab.shoot("search");
  await finds("pay amount", ["lake", "books", "payments", "amount"]);
  await finds("orders.cou", ["lake", "shop", "orders", "country", "coupon"]);
  await finds("no_such%", []);
  await tab.sees("No table or column has such a name", tree);
  await finds("coupon", ["lake", "shop", "orders", "coupon"]);
  await tree.getByRole("link", { name: "coupon" }).click();
  await tab.sees("Code of a discount", tab.card("Columns"));

  // So many real columns would take long to create, so others take their places on the way.
  await tab.page.route("**/statement", async (route) => {
    const { statement } = route.request().postDataJSON();
    const [, limit] = statement.match(/`columns` WHERE TABLE_SCHEMA <> '\w+' LIMIT (\d+)$/) ?? [];
    if (!limit) return route.continue();
    const json = await (await route.fetch()).json();
    json.rows = Array.from({ length: Number(limit) }, (_, at) => ["web", "clicks", `c${at}`]);
    await route.fulfill({ json });
  });
  await tab.go("sql");
  await tab.page.getByLabel("Statements").waitFor();
  await tab.go("lake");
  await finds("c49999", ["lake", "web", "clicks", "c49999"]);
  await finds("coupo", []);
  await tab.sees("Only the first 50,000 columns are searched for a part of a name", tree);
  await finds("Coupon", ["lake", "shop", "orders", "coupon"]);
  await tab.shoot("search-part");
  await tab.page.unrouteAll({ behavior: "wait" });
}
