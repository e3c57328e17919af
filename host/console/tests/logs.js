// The step of the tests that reads the logs of modules.

import assert from "node:assert/strict";
import { join } from "node:path";
import { setting } from "./cluster.js";

/**
 * @param {import("./cluster.js").Cluster} cluster
 * @param {import("./browser.js").Tab} tab
 */
export async function showsLogs(cluster, tab) {
  const logs = tab.card("Logs");
  await tab.go("modules");
  await tab.press("Upload");
  await tab.dialog
    .getByLabel("Component")
    .setInputFiles(join(setting("MODULES"), "faulty-rule-1.0.0.wasm"));
  await tab.answer({}, "Upload", "is installed.");
  await tab.press("Close");
  await tab.page.getByRole("link", { name: "Logs" }).click();
  await tab.sees("No module has written a line on this frontend", logs);

  await cluster.sql(
    `CREATE COMMIT RULE faulty USING 'faulty-rule@1.0.0' ON DATABASE lake.web
     PROPERTIES ('fault' = 'trap', 'table' = '<img src=x>') WARN`,
    "CREATE TABLE lake.web.`<img src=x>` (id INT)",
    "DROP COMMIT RULE faulty",
  );
  const line = tab.row("no verdict on '<img src=x>'").first();
  await tab.sees("faulty-rule@1.0.0", line);
  await tab.sees(/^trap$/, line);
  await tab.sees(`Lines of the frontend 127.0.0.1:${cluster.port}`, logs);
  assert.equal(await tab.page.locator("main img").count(), 0);
  await tab.shoot("logs");
  await logs.getByLabel("Module").selectOption("catalog");
  await tab.sees("No line fits", logs);
  await logs.getByLabel("Module").selectOption("faulty-rule");
  await line.waitFor();
  await tab.type("Filter by text", "no%verdict");
  await tab.sees("No line fits", logs);
  await tab.type("Filter by text", "no verdict");
  await line.waitFor();
}
