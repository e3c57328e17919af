// What a page says is current or marked as old, and the pages of modules do what was asked.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { Tab } from "./browser.js";
import { Cluster, moduleFile, setting } from "./cluster.js";
import { visit } from "./visit.js";

const SCREEN = { width: 1280, height: 800 };
/** The time between the two halves of a double click, in milliseconds. */
const CLICK_GAP_MS = 180;

const cluster = new Cluster();
/** @type {import("playwright-core").Browser} */
let browser;

async function prepare() {
  await cluster.start(3, undefined, ["--module", moduleFile("seats@1.0.0")]);
  await cluster.activate("kv@1.0.0", "BESIDE");
  await cluster.sql(`INSTALL MODULE FROM '${moduleFile("seats@2.0.0")}'`);
}

visit(cluster, prepare, (_, launched) => {
  browser = launched;
});

/**
 * Returns a tab that ends with a test.
 * @param {import("node:test").TestContext} t
 * @param {number} [index] that of its frontend
 */
async function open(t, index = 0) {
  const tab = await Tab.open(browser, cluster.urls[index]);
  await tab.page.setViewportSize(SCREEN);
  t.after(async () => {
    await tab.page.unrouteAll({ behavior: "ignoreErrors" });
    await tab.page.context().close();
    tab.assertQuiet(/Failed to load resource: net::ERR_/);
  });
  return tab;
}

/**
 * @param {Tab} tab
 * @param {string} name
 */
const shoot = (tab, name) =>
  tab.page.screenshot({ path: join(setting("PICTURES"), `${name}.png`) });

test("a double click runs a command once, also if it is answered between the clicks", async (t) => {
  const tab = await open(t);
  await tab.go("module", "seats", "calls", "reserve");
  await tab.call({ show: "aida", seat: "1", guest: "ann" }, '"guest": "ann"');
  await tab.type("seat", "2");
  const keys = new Set();
  tab.page.on("request", (sent) => keys.add(sent.headers()["idempotency-key"]));

  // The page's time stands still, so the answer lies between the clicks on each machine.
  await tab.page.clock.install();
  await tab.page.clock.pauseAt(Date.now() + 1000);
  const button = tab.page.getByRole("button", { name: "Run command" });
  const click = () => button.evaluate((/** @type {HTMLElement} */ element) => element.click());
  await Promise.all([tab.page.waitForResponse(/reserve/), click()]);
  await tab.sees('"guest": "ann"', tab.card("Answer"));
  await tab.page.clock.runFor(CLICK_GAP_MS);
  await click();
  await tab.page.clock.resume();

  await tab.call({ seat: "3", guest: "bob" }, '"guest": "bob"');
  keys.delete(undefined);
  assert.equal(keys.size, 2, "one for the double click, and one for the next command");
});

test("a filter takes true and false for a bool", async (t) => {
  await cluster.sql("CALL reserve('norma', 0, 'nay')", "CALL reserve('norma', 1, 'yea')");
  const tab = await open(t);
  // No module of the tests has a bool in a key, and SQL shows a bool as 0 or 1.
  await tab.page.route("**/description?module=seats", async (route) => {
    const body = (await (await route.fetch()).text()).replace(
      '"key_type":"u32"',
      '"key_type":"bool"',
    );
    await route.fulfill({ contentType: "application/json", body });
  });
  await tab.go("module", "seats", "tables", "seats", "seats");
  await tab.type("Filter by show", "norma");
  await tab.sees("Rows 1 to 2");
  await tab.type("Filter by seat", "false");
  await tab.sees("Rows 1 to 1");
  await tab.sees("nay", tab.row("norma"));
  await tab.type("Filter by seat", "true");
  await tab.sees("yea", tab.row("norma"));
  await tab.type("Filter by seat", "2");
  await tab.sees("Enter true or false for seat.");
});

test("a filter finds bytes by the text that the table shows", async (t) => {
  const pairs = { "%FF%00": "binary", "0xcafe": "digits", colour: "blue" };
  for (const [key, body] of Object.entries(pairs)) {
    const url = `${cluster.restUrls()[0]}/modules/kv/pairs/${key}`;
    assert((await fetch(url, { method: "PUT", body })).ok);
  }
  const tab = await open(t);
  await tab.go("module", "kv", "tables", "kv", "pairs");
  await tab.sees("binary", tab.row("0xff00"));
  for (const [shown, value] of [
    ["0xff00", "binary"],
    ["0xcafe", "digits"],
    ["colour", "blue"],
  ]) {
    await tab.type("Filter by key", shown);
    await tab.sees("Rows 1 to 1");
    await tab.sees(value, tab.row(shown));
  }
  await shoot(tab, "filter-bytes");
});

test("a list follows the changes of other users, and the plan in a dialog stays", async (t) => {
  const [planning, listing] = [await open(t), await open(t)];
  await planning.go("modules");
  await planning.press("Activate…", planning.row("seats@2.0.0"));
  await planning.sees("FROM 'seats@1.0.0'", planning.dialog);
  await planning.settle();
  const statements = /** @type {string[]} */ ([]);
  planning.page.on("request", (sent) => statements.push(sent.postData() ?? ""));

  await listing.go("access", "roles");
  await listing.sees("db_admin");
  await cluster.sql("CREATE ROLE latecomer");
  await listing.sees("latecomer");
  assert(statements.some((one) => one.includes("SHOW MODULES")));
  assert.deepEqual(
    statements.filter((one) => one.includes("EXPLAIN")),
    [],
  );
});

test("while the frontend in use is frozen", async (t) => {
  // The statements of the test go to the first frontend.
  const index = (await cluster.leader()) === 1 ? 2 : 1;
  const [ofCluster, ofModule, alone] = [
    await open(t, index),
    await open(t, index),
    await open(t, index),
  ];
  // Behind a proxy, a page knows no other frontend.
  const about = await (await fetch(`${alone.url}api/v1/console`)).json();
  const json = { ...about, frontends: [] };
  await alone.page.route("**/api/v1/console", (route) => route.fulfill({ json }));
  for (const tab of [ofCluster, alone]) {
    await tab.go("cluster");
    await tab.sees("3 of 3");
  }
  await ofModule.go("module", "seats", "calls", "taken");
  await ofModule.call({ show: "tosca" }, /^live$/);

  const pid = cluster.pid(index);
  process.kill(pid, "SIGSTOP");
  try {
    await t.test("a page without another frontend says that it is out of date", async () => {
      await alone.sees(/This page is out of date\. Parts of it are from \d{4}-/);
      await alone.sees("The present state of the frontends is unknown.");
      assert.doesNotMatch(await alone.page.locator("main").innerText(), /3 of 3|healthy/);
      await shoot(alone, "out-of-date");
    });
    await t.test("the page Cluster goes on at another frontend", async () => {
      await ofCluster.sees("2 of 3");
      await ofCluster.page.getByText("This page is out of date").waitFor({ state: "detached" });
      await shoot(ofCluster, "frozen");
    });
    await t.test("the page of a module gets its new version and results", async () => {
      await cluster.sql("CALL reserve('tosca', 5, 'eve')");
      const plan = await cluster.sql("EXPLAIN ACTIVATE MODULE 'seats@2.0.0' QUORUM");
      const token = plan.find(([property]) => property === "Token")?.[1];
      await cluster.sql(`ACTIVATE MODULE 'seats@2.0.0' QUORUM BREAKING '${token}'`);
      await ofModule.sees("seats@2.0.0");
      await ofModule.sees("[5]", ofModule.card("Answer"));
      await ofModule.sees(/^live$/, ofModule.card("Answer"));
      await shoot(ofModule, "frozen-module");
    });
  } finally {
    process.kill(pid, "SIGCONT");
  }
  await alone.sees("3 of 3");
  await alone.page.getByText("This page is out of date").waitFor({ state: "detached" });
});
