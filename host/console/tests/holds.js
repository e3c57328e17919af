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

  // The frontend now answers as it does with a catalog that lacks the relation.
  await tab.page.route("**/console/statement", (route) => {
    const postData = route.request().postData()?.replace("quorate.holds", "quorate.absent");
    return route.continue({ postData });
  });
  await tab.go("maintenance");
  await tab.sees("Space freed");
  await tab.settle();
  assert.deepEqual([await card.count(), await tab.page.getByRole("alert").count()], [0, 0]);
  await tab.page.unrouteAll({ behavior: "wait" });
}
