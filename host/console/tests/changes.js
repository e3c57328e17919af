// The steps of the tests that look at the main menu and at the words of the changes.

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { python } from "./cluster.js";

/** @import { Tab } from "./browser.js" */
/** @import { Cluster } from "./cluster.js" */

/** @param {Tab} tab */
export async function hasMenu(tab) {
  const menu = tab.page.getByRole("navigation", { name: "Pages" });
  for (const page of ["Branches", "Rules"]) {
    await tab.go(page.toLowerCase());
    await tab.page.getByRole("heading", { name: page, exact: true, level: 1 }).waitFor();
    assert.deepEqual(await menu.locator("[aria-current]").allInnerTexts(), [page]);
  }
  await menu.getByRole("link", { name: "Branches" }).click();
  await tab.press("New branch");
  await tab.sees("A tag, a catalog version such as 1:4711, or a time", tab.dialog);
  const names = ["feature/abc-1", "v1.2.0", "scheduled__2026-12-30T00:00:00+00:00"];
  for (const Name of names) {
    await tab.type("Name", Name, tab.dialog);
    await tab.sees(`CREATE BRANCH \`${Name}\` ON CATALOG`, tab.dialog);
    assert(await tab.dialog.getByRole("button", { name: "Create branch" }).isEnabled());
  }
  await tab.press("Cancel");
  for (const branch of names) {
    const query = new URLSearchParams({ catalog: "lake", branch });
    await tab.page.goto(`${tab.url}#/branches?${query}`);
    await tab.page.getByRole("heading", { name: branch, exact: true, level: 1 }).waitFor();
  }
}

/**
 * @param {Cluster} cluster
 * @param {Tab} tab
 */
export async function readsChanges(cluster, tab) {
  const [[id, , token]] = await cluster.sql("CREATE TOKEN FOR root");
  const script = fileURLToPath(new URL("compact.py", import.meta.url));
  await python(script, `http://127.0.0.1:${cluster.port + 4}`, `${token}`);
  await tab.go("changes");
  await cluster.sql(
    "CREATE TAG compacted ON CATALOG lake",
    "CREATE COMMIT RULE few_deletes ON TABLE lake.web.carts CHECK (lost_rows <= 1000)",
    "DROP COMMIT RULE few_deletes",
    "ALTER TABLE lake.web.carts ADD COLUMN note STRING",
    "RESTORE TABLE lake.web.carts TO 'compacted'",
  );
  const [[, version]] = (await cluster.sql("SHOW TAGS FROM lake")).filter(
    ([tag]) => tag === "compacted",
  );
  const line = (/** @type {string} */ action) =>
    tab.row("lake.web.carts").filter({ has: tab.page.getByText(action, { exact: true }) });
  await tab.sees(/^rewrote 6 rows into 1 file$/, line("compaction"));
  await tab.sees("rule few_deletes", line("create commit rule"));
  await tab.sees("rule few_deletes", line("drop commit rule"));
  await tab.sees(`to tag compacted (${version})`, line("restore table"));
  await tab.shoot("readable-changes");
  await line("restore table").getByRole("link").click();
  await tab.sees("Point in time");
  await tab.sees(`tag compacted (${version})`);
  await cluster.sql("DROP TAG compacted ON CATALOG lake", `DROP TOKEN ${id}`);
  await tab.go("changes");
  await tab.sees(`to catalog version ${version}`, line("restore table"));
}
