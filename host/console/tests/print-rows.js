// Prints the rows that the console shows for a table, as JSON. The tests of the wheel call this.
// Arguments: the address of the console, catalog, database and table.

import assert from "node:assert/strict";
import { launch, Tab } from "./browser.js";

const [url = "", ...names] = process.argv.slice(2);
const browser = await launch();
try {
  const tab = await Tab.open(browser, `${url}/`);
  await tab.go("lake", ...names, "rows");
  const rows = tab.page.locator(".rows table tbody tr");
  await rows.first().waitFor();
  const cells = (await rows.all()).map((row) => row.locator("td").allInnerTexts());
  process.stdout.write(JSON.stringify(await Promise.all(cells)));
  assert.deepEqual(tab.errors, []);
} finally {
  await browser.close();
}
