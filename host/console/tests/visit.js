// The beginning and the end of a test file that looks at one cluster in one tab.

import { mkdirSync } from "node:fs";
import { after, afterEach, before } from "node:test";
import { launch, Tab } from "./browser.js";
import { setting } from "./cluster.js";

/**
 * Opens the console before the tests of a file, and checks after each test that the page has logged
 * no error. Ends the browser and the cluster after the last test.
 * @param {import("./cluster.js").Cluster} cluster
 * @param {() => Promise<void>} prepare starts and fills the cluster
 * @param {(tab: Tab, browser: import("playwright-core").Browser) => void} opened
 */
export function visit(cluster, prepare, opened) {
  /** @type {import("playwright-core").Browser | undefined} */
  let browser;
  /** @type {Tab} */
  let tab;
  before(async () => {
    mkdirSync(setting("PICTURES"), { recursive: true });
    await prepare();
    browser = await launch();
    tab = await Tab.open(browser, cluster.urls[0]);
    opened(tab, browser);
  });
  afterEach(() => tab.assertQuiet());
  after(async () => {
    await browser?.close();
    await cluster.stop();
  });
}
