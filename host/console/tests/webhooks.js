// The step of the tests that looks at webhooks.

/**
 * @param {import("./cluster.js").Cluster} cluster
 * @param {import("./browser.js").Tab} tab
 */
export async function showsWebhooks(cluster, tab) {
  await cluster.sql("CREATE WEBHOOK nightly ON CATALOG lake TO scheduler");
  await tab.go("changes", "webhooks");
  await tab.sees("nightly", tab.card("Webhooks"));
  await tab.sees("No frontend sends to the receiver", tab.card("Webhooks"));
  await cluster.sql("DROP WEBHOOK nightly");
}
