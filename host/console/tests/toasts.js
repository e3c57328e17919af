// The short messages after an action.

import assert from "node:assert/strict";
import { Tab } from "./browser.js";

/**
 * @param {import("playwright-core").Browser} browser
 * @param {string} url
 */
export async function keepsEachMessage(browser, url) {
  const tab = await Tab.open(browser, url);
  await tab.page.clock.install({ time: 0 });
  await tab.go();
  await tab.settle();
  await tab.page.clock.pauseAt(3_600_000);

  const act = async () => {
    await tab.page.evaluate(async () => {
      const main = document.querySelector("script[type=module]")?.getAttribute("src") ?? "";
      const { ask } = await import(new URL("parts/ask.js", new URL(main, document.baseURI)).href);
      ask({ title: "Nothing", verb: "Do", act: async () => null, done: "It is done" });
    });
    await tab.dialog.locator("form").dispatchEvent("submit");
    await tab.dialog.locator("form").waitFor({ state: "detached" });
  };
  const messagesAfter = async (/** @type {number} */ milliseconds) => {
    await tab.page.clock.runFor(milliseconds);
    return tab.page.locator(".toast").allTextContents();
  };

  await act();
  assert.deepEqual(await messagesAfter(4000), ["It is done"]);
  await act();
  assert.deepEqual(await messagesAfter(4000), ["It is done"]);
  assert.deepEqual(await messagesAfter(2000), []);
  await tab.page.context().close();
}
