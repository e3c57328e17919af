// The step of the tests that looks at the holds.

import assert from "node:assert/strict";

/**
 * @param {import("./cluster.js").Cluster} cluster
 * @param {import("./browser.js").Tab} tab
 */
export async function showsHolds(cluster, tab) {
  const card = tab.card("Why files are kept");
  await cluster.sql("ALTER TABLE lake.books.payments SET ('gc.enabled' = 'false')", "HOLD BACKUP");
  for (const path of [["lake", "lake", "books", "payments"], ["maintenance"]]) {
    await tab.go(...path);
    await tab.settle();
    await tab.sees("lake.books.payments", card);
    await tab.sees("2 backups", card);
  }
  await tab.go("lake", "lake", "shop", "orders");
  await tab.sees("Health");
  await tab.sees("2 backups", card);
  assert.equal(await card.getByText("lake.books.payments").count(), 0);
}
