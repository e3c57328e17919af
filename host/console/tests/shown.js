// The steps of the tests that a dialog does what it has shown.

import assert from "node:assert/strict";
import { join } from "node:path";
import { setting } from "./cluster.js";

/** @import { Tab } from "./browser.js" */

export const LAPTOP = { width: 1280, height: 800 };

/**
 * @param {Tab} tab
 * @param {string} name
 */
export const dialogButton = (tab, name) => tab.dialog.getByRole("button", { name, exact: true });

/**
 * Checks that a text can be read without scrolling: nothing covers or cuts its middle.
 * @param {import("playwright-core").Locator} text
 */
export async function isInSight(text) {
  const isOnTop = await text.evaluate((element) => {
    const { x, y, width, height } = element.getBoundingClientRect();
    return element.contains(document.elementFromPoint(x + width / 2, y + height / 2));
  });
  assert(isOnTop, `${text} is out of sight`);
}

/**
 * Checks that a loss is in sight and blocks the action, and accepts it.
 * @param {Tab} tab
 * @param {string | RegExp} loss
 * @param {string} verb
 */
export async function acceptLoss(tab, loss, verb) {
  await isInSight(tab.card("Loss").getByText(loss).first());
  assert(await dialogButton(tab, verb).isDisabled());
  await tab.card("Loss").getByRole("checkbox").check();
}

/**
 * Presses the button of a dialog whose state has changed, and checks that only a review goes on.
 * @param {Tab} tab
 * @param {string} verb
 */
export async function isRefused(tab, verb) {
  await tab.press(verb);
  await dialogButton(tab, "Review again").waitFor();
  await tab.settle();
  assert(await dialogButton(tab, verb).isDisabled());
}

/**
 * Returns a function that clicks into a box. Its events say when they happened, so a busy machine
 * cannot make two single clicks of a double click.
 * @param {Tab} tab
 * @param {{x: number, y: number}} box
 */
export async function timedClicks(tab, box) {
  const browser = await tab.page.context().newCDPSession(tab.page);
  const start = Date.now() / 1000;
  return async (/** @type {number} */ seconds, /** @type {number} */ clickCount) => {
    for (const type of /** @type {const} */ (["mousePressed", "mouseReleased"])) {
      const event = { type, x: box.x + 9, y: box.y + 9, timestamp: start + seconds, clickCount };
      await browser.send("Input.dispatchMouseEvent", { ...event, button: "left" });
    }
  };
}

/**
 * Takes a picture of the window as it is.
 * @param {Tab} tab
 * @param {string} name
 */
export async function picture(tab, name) {
  await tab.settle();
  await tab.page.screenshot({ path: join(setting("PICTURES"), `${name}-laptop.png`) });
}
