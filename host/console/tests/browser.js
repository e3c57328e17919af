// Chromium, and the steps that the tests have in common.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { chromium } from "playwright-core";
import { PATIENCE_MS, setting } from "./cluster.js";

/** @import { Browser, Locator, Page } from "playwright-core" */

export const SCREENS = { wide: { width: 1440, height: 900 }, narrow: { width: 390, height: 844 } };

/** Starts a browser that calls nothing but this machine. */
export function launch() {
  const found =
    process.env.CHROMIUM ?? execFileSync("sh", ["-c", "command -v chromium"]).toString();
  const args = [
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--disable-quic",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
    "--font-render-hinting=none",
  ];
  return chromium.launch({ executablePath: found.trim(), args, timeout: PATIENCE_MS });
}

/** A tab with a profile of its own. It collects the errors of the browser's log. */
export class Tab {
  errors = /** @type {string[]} */ ([]);

  /**
   * @param {Page} page
   * @param {string} url
   */
  constructor(page, url) {
    this.page = page;
    this.url = url;
    page.setDefaultTimeout(PATIENCE_MS);
    page.on("pageerror", (error) => this.errors.push(error.stack ?? error.message));
    page.on("console", (line) => line.type() === "error" && this.errors.push(line.text()));
    page.on("dialog", (dialog) => this.errors.push(`a script has run: ${dialog.message()}`));
  }

  /**
   * @param {Browser} browser
   * @param {string} url
   */
  static async open(browser, url) {
    const profile = await browser.newContext({ viewport: SCREENS.wide, ignoreHTTPSErrors: true });
    return new Tab(await profile.newPage(), url);
  }

  /** @param {...string} path */
  async go(...path) {
    await this.page.goto(`${this.url}#/${path.map(encodeURIComponent).join("/")}`);
  }

  /**
   * Waits until a text is shown.
   * @param {string | RegExp} text
   * @param {Page | Locator} [within]
   */
  async sees(text, within = this.page) {
    await within.getByText(text).filter({ visible: true }).first().waitFor();
  }

  /**
   * Clicks a button: that of the dialog if one is open.
   * @param {string} name
   * @param {Locator} [within]
   */
  async press(name, within) {
    const place = within ?? ((await this.dialog.isVisible()) ? this.dialog : this.page);
    await place.getByRole("button", { name, exact: true }).click();
  }

  get dialog() {
    return this.page.getByRole("dialog");
  }

  /** @param {string} title */
  card(title) {
    return this.page.getByRole("region", { name: title, exact: true });
  }

  /** @param {string} text */
  row(text) {
    return this.page.getByRole("row").filter({ hasText: text });
  }

  /**
   * Replaces the text of a field key by key. The keys go wherever the focus is, as a person's do.
   * @param {string} label
   * @param {string} text
   * @param {Page | Locator} [within]
   */
  async type(label, text, within = this.page) {
    const field = within.getByLabel(label, { exact: true });
    await field.click();
    await field.press("ControlOrMeta+A");
    await (text ? this.page.keyboard.type(text) : this.page.keyboard.press("Delete"));
    assert.equal(await field.inputValue(), text);
  }

  /**
   * Types into the fields of the dialog, accepts its losses, confirms it, and waits for its success.
   * @param {Record<string, string>} values
   * @param {string} verb
   * @param {string} success
   */
  async answer(values, verb, success) {
    for (const [label, value] of Object.entries(values)) {
      const field = this.dialog.getByLabel(label, { exact: true });
      const isChoice = await field.evaluate((element) => element.tagName === "SELECT");
      await (isChoice ? field.selectOption(value) : this.type(label, value, this.dialog));
    }
    const button = this.dialog.getByRole("button", { name: verb, exact: true });
    const loss = this.card("Loss").getByRole("checkbox");
    await button.and(this.page.locator(":enabled")).or(loss).first().waitFor();
    if (await loss.isVisible()) await loss.check();
    await button.click();
    await this.dialog.locator("form").waitFor({ state: "detached" });
    await this.sees(success);
  }

  /**
   * @param {string} user
   * @param {string} password
   */
  async logIn(user, password) {
    await this.type("User", user);
    await this.type("Password or token", password);
    await this.page.keyboard.press("Enter");
  }

  /** @param {string} user */
  async logInAtProvider(user) {
    await this.page.getByRole("button", { name: /^Continue with/ }).click();
    await this.page.waitForURL("**/interaction/*");
    await this.type("User", user);
    await this.type("Password", "any");
    await this.page.keyboard.press("Enter");
  }

  /**
   * Returns the lines that connect an engine.
   * @param {string} engine
   */
  async lines(engine) {
    await this.press(engine);
    await this.page.getByRole("button", { name: engine, pressed: true }).waitFor();
    return this.page.locator("pre").innerText();
  }

  /** Returns the entries of the main menu. */
  menu() {
    return this.page
      .getByRole("navigation", { name: "Pages" })
      .getByRole("link")
      .allTextContents()
      .then((labels) => labels.map((label) => label.trim()));
  }

  /**
   * Types the arguments of a service's call, makes it, and waits for a text in its answer.
   * @param {Record<string, string>} values
   * @param {string | RegExp} answer
   */
  async call(values, answer) {
    for (const [name, value] of Object.entries(values)) await this.type(name, value);
    await this.card("Arguments").getByRole("button").click();
    await this.sees(answer, this.card("Answer"));
  }

  /**
   * Waits until a figure of a module's calls has a value.
   * @param {string} label
   * @param {string | RegExp} value
   */
  async showsFigure(label, value) {
    const figure = this.card("Figures").locator(`dt:text-is("${label}") + dd`);
    await figure.getByText(value, { exact: true }).waitFor();
  }

  /** @param {string} script */
  async run(script) {
    await this.go("sql");
    await this.type("Statements", script);
    await this.page.keyboard.press("Control+Enter");
  }

  /** Waits until the page has loaded and drawn all that it shows. */
  async settle() {
    await this.page.locator("h1").waitFor();
    const frame = () => new Promise((done) => requestAnimationFrame(() => setTimeout(done, 50)));
    const busy = this.page.locator(".loading, [aria-busy=true]");
    do {
      await busy.first().waitFor({ state: "detached" });
      await this.page.evaluate(frame);
    } while ((await busy.count()) > 0);
  }

  /**
   * Takes a picture at each width, one in each theme, and checks that nothing sticks out. With
   * QUORATE_WRITE_DOCS, each width gets both themes.
   * @param {string} name
   */
  async shoot(name) {
    await this.page.mouse.move(0, 0);
    for (const screen of /** @type {const} */ (["narrow", "wide"])) {
      await this.page.setViewportSize(SCREENS[screen]);
      for (const colorScheme of /** @type {const} */ (["dark", "light"])) {
        const isUsual = (screen === "narrow") === (colorScheme === "dark");
        if (!isUsual && !process.env.QUORATE_WRITE_DOCS) continue;
        await this.page.emulateMedia({ colorScheme });
        await this.settle();
        const path = join(setting("PICTURES"), `${name}-${screen}-${colorScheme}.png`);
        await this.page.screenshot({ path });
      }
      const tooWide = await this.page
        .locator("html, main, .page, dialog")
        .evaluateAll((all) => all.filter((one) => one.scrollWidth > one.clientWidth).length);
      assert.equal(tooWide, 0, `${name} is wider than the ${screen} screen`);
    }
  }

  /**
   * Fails if the browser has logged an error since the last call.
   * @param {RegExp} [expected] the browser's own lines about requests that the test lets fail
   */
  assertQuiet(expected) {
    const others = this.errors.splice(0).filter((line) => !expected?.test(line));
    assert.deepEqual(others, []);
  }
}
