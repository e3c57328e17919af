// Tests of a cluster of three frontends that has only a service. Each builds on those before it.

import assert from "node:assert/strict";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Tab } from "./browser.js";
import { Cluster, eventually, moduleFile, setting } from "./cluster.js";
import { HOSTILE } from "./lake.js";
import { isLakeFile } from "./lake-files.js";
import { visit } from "./visit.js";

/** A doc comment of the module, and markup of the same length that takes its place in the file. */
const [DOC, HOSTILE_DOC] = ["Sends a text to all users, or", "<img src=x onerror=alert(12)>"];
const LAKE_WORDS = /\blake\b|catalog|warehouse|iceberg|engines/i;

const cluster = new Cluster();
/** @type {Tab} */
let tab;
/** @type {import("playwright-core").Browser} */
let browser;
/** The files that root's tab has loaded. */
const files = /** @type {string[]} */ ([]);

async function prepare() {
  const file = join(cluster.folder, "seats.wasm");
  const component = readFileSync(moduleFile("seats@1.0.0"), "latin1");
  writeFileSync(file, component.replaceAll(DOC, HOSTILE_DOC), "latin1");
  await cluster.start(3, undefined, ["--module", file]);
}

visit(cluster, prepare, (opened, launched) => {
  [tab, browser] = [opened, launched];
  tab.page.on("request", (sent) =>
    files.push(new URL(sent.url()).pathname.replace("/console/", "")),
  );
});

/**
 * Makes a call of `seats` as an application does.
 * @param {number} index that of the frontend
 * @param {string} call
 * @param {object} values
 */
async function callAt(index, call, values) {
  const url = `http://127.0.0.1:${cluster.port + 5 * index + 4}/modules/seats/${call}`;
  const headers = { "Content-Type": "application/json" };
  return (await fetch(url, { method: "POST", headers, body: JSON.stringify(values) })).json();
}

/** @param {string} call */
const openCall = (call) => tab.go("module", "seats", "calls", call);
/** @param {string} table */
const openTable = (table) => tab.go("module", "seats", "tables", "seats", table);

test("the console opens on the modules, and no page has an error or a word of the lake", async () => {
  await tab.go();
  await tab.sees("Reserves seats for shows.", tab.card("Active"));
  assert.deepEqual(await tab.menu(), ["Modules", "seats", "Cluster", "Access", "SQL"]);
  await tab.shoot("service-modules");

  const pages = "modules modules/logs module/seats cluster sql lake access access/roles";
  for (const page of `${pages} access/groups access/tokens access/roles/public`.split(" ")) {
    await tab.go(...page.split("/"));
    await tab.settle();
    assert.deepEqual(await tab.page.getByRole("alert").allInnerTexts(), [], page);
    assert.doesNotMatch(await tab.page.locator("body").innerText(), LAKE_WORDS, page);
  }
  await tab.press("Grant a privilege");
  await tab.dialog.getByLabel("On", { exact: true }).selectOption("The cluster");
  await tab.sees("GRANT OPERATE ON SYSTEM", tab.dialog);
  assert.doesNotMatch((await tab.dialog.textContent()) ?? "", LAKE_WORDS);
  await tab.press("Cancel");

  await tab.go("sql");
  await tab.settle();
  const examples = await tab.card("Examples").getByRole("button").allInnerTexts();
  assert.equal(examples[0], "SELECT * FROM `seats`.`seats` LIMIT 20");
  await cluster.sql(...examples);
  assert(files.includes("pages/module.js"));
  assert.deepEqual(files.filter(isLakeFile), []);
});

test("a call shows its result or its error, its row, and the figures of all frontends", async () => {
  await tab.go("module", "seats");
  await tab.card("Calls").getByRole("link", { name: "reserve" }).click();
  await tab.sees("Reserves a free seat.");
  await tab.type("seat", "4294967296");
  await tab.page.keyboard.press("Enter");
  await tab.sees("Enter a whole number from 0 to 4294967295.");
  await tab.call({ show: "aida", seat: "7", guest: "ann" }, '"guest": "ann"');
  await tab.call({ guest: "bob" }, "seat 7 is taken");
  await tab.sees(/^DUPLICATE$/, tab.card("Answer"));
  tab.assertQuiet(/status of 409/);
  await tab.showsFigure("Calls", "2");

  for (const index of [1, 2])
    await callAt(index, "reserve", { show: "aida", seat: index, guest: "eve" });
  await tab.showsFigure("Calls", "4");
  await tab.showsFigure("Errors", "1");
  await tab.showsFigure("p95 latency", /^[\d.]+K? ms$/);
  await tab.showsFigure("Fuel per command", /^[\d.]+[KM]$/);
  await tab.sees("Calls that 3 frontends got", tab.card("Figures"));
  await tab.sees(/^Fuel per command [\d.]+[KM]$/, tab.card("Activity"));
  await tab.sees(/^Mean latency [\d.]+K? ms$/, tab.card("Activity"));

  await tab.call({ seat: "8" }, '"guest": "bob"');
  await tab.shoot("service-call");
  if (process.env.QUORATE_WRITE_DOCS) {
    const picture = new URL("../../../docs/use/console-call.png", import.meta.url);
    copyFileSync(join(setting("PICTURES"), "service-call-wide-light.png"), picture);
  }
  await tab.page.getByRole("navigation", { name: "Tables and calls" }).getByTitle("seats").click();
  await tab.sees("ann", tab.row("aida"));
  await tab.sees("Rows 1 to 4");
  await tab.sees("The name of the guest.", tab.card("Columns"));
  await tab.sees("u32", tab.card("Columns"));
});

test("rows come in pages, and a filter on the key leads to any of them", async () => {
  await callAt(1, "fill", { show: "carmen", first: 1, count: 120 });
  await tab.sees("Rows 1 to 50");
  await tab.press("Next");
  await tab.sees("Rows 51 to 100");
  await tab.sees("guest 47", tab.card("Rows").getByRole("row").nth(1));
  await tab.type("Filter by show", "carmen");
  await tab.page.getByLabel("Comparison for seat").selectOption(">=");
  await tab.type("Filter by seat", "111");
  await tab.sees("Rows 1 to 10");
  await tab.sees("guest 111", tab.card("Rows").getByRole("row").nth(1));
  await tab.shoot("service-rows");
  await tab.type("Filter by seat", "1 OR 1");
  await tab.sees("Enter a whole number for seat.");
  await tab.go("module", "seats");
  await tab.shoot("service");
});

test("a query's result and a table's rows stay current, and a hidden tab has no stream", async () => {
  const streams = new Set();
  tab.page.on("request", (sent) => sent.url().includes("/watch.json") && streams.add(sent));
  tab.page.on("requestfailed", (sent) => streams.delete(sent));
  const reserve = (/** @type {number} */ seat) =>
    callAt(1, "reserve", { show: "fidelio", seat, guest: `guest ${seat}` });
  const setHidden = (/** @type {boolean} */ value) =>
    tab.page.evaluate((value) => {
      Object.defineProperty(document, "hidden", { value, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }, value);

  await openCall("taken");
  await tab.call({ show: "fidelio" }, /^live$/);
  await reserve(1);
  await tab.sees("[1]", tab.card("Answer"));
  assert.equal(streams.size, 1);
  await setHidden(true);
  await eventually(() => assert.equal(streams.size, 0));
  await reserve(2);
  await setHidden(false);
  await tab.sees("[1, 2]", tab.card("Answer"));

  // Without its long timers, the page cannot get the row by asking again and again.
  await tab.page.evaluate(() => {
    const usual = window.setTimeout;
    const short = (/** @type {() => void} */ act, ms = 0) => usual(ms < 2500 ? act : () => {}, ms);
    Object.assign(window, { setTimeout: short });
  });
  await openTable("seats");
  await tab.type("Filter by show", "fidelio");
  await tab.sees("Rows 1 to 2");
  for (const seat of [3, 4]) {
    await reserve(seat);
    await tab.sees(`Rows 1 to ${seat}`);
  }
  await tab.sees(/^live$/, tab.card("Rows"));
  await eventually(() => assert.equal(streams.size, 1));
  await tab.page.reload();
});

test("the SELECT of a table's page runs again without a write, because time passes", async () => {
  const runs = async () => {
    const metrics = await (await fetch(`${tab.url}api/v1/console/metrics`)).text();
    return Number(/^quorate_live_query_runs_total\{module="seats"\} (\d+)/m.exec(metrics)?.[1]);
  };
  await openTable("seats");
  await tab.sees(/^live$/, tab.card("Rows"));

  const before = await runs();
  await eventually(async () => assert((await runs()) >= before + 3));
});

test("structs, options and wide integers arrive whole, and hostile text stays text", async () => {
  await openCall("announce");
  const example = await tab.page.getByLabel("show", { exact: true }).inputValue();
  const show = example.replace('"cents": {}', '"cents": {"box": 9007199254740993}');
  await tab.page.getByLabel("show", { exact: true }).fill(show);
  await tab.call({ name: HOSTILE }, /^null$/);
  await tab.call({}, '"box": "9007199254740993"');
  await tab.shoot("service-struct");
  await openTable("shows");
  await tab.type("Filter by name", HOSTILE);
  await tab.sees("9007199254740993", tab.row(HOSTILE));
  assert.equal(await tab.page.locator("main img").count(), 0);

  await openCall("notify");
  await tab.sees(HOSTILE_DOC);
  const bodyOf = async (/** @type {Record<string, string>} */ values) => {
    const sent = tab.page.waitForRequest("**/seats/notify");
    await tab.call(values, /^null$/);
    return (await sent).postData();
  };
  assert.equal(await bodyOf({ text: "a" }), '{"text":"a"}');
  assert.equal(await bodyOf({ role: "public" }), '{"text":"a","role":"public"}');
  assert.equal(await tab.page.locator("main img").count(), 0);
});

test("a full disk is told by its name, and a command that frees space still runs", async () => {
  const setLimit = (/** @type {number} */ bytes) =>
    cluster.sql(`ADMIN SET FRONTEND CONFIG ('min_free_disk_bytes' = '${bytes}')`);
  const allAnswer = (/** @type {number | undefined} */ code) =>
    eventually(async () => {
      for (const index of [0, 1, 2])
        assert.equal((await callAt(index, "notify", { text: "any room?" }))?.code, code);
    });
  await setLimit(2 ** 50);
  await allAnswer(1021);

  await openCall("reserve");
  await tab.call({ show: "aida", seat: "99", guest: "ann" }, "nearly full");
  await tab.sees(/^DISK_FULL$/, tab.card("Answer"));
  await openCall("clear");
  await tab.call({ show: "carmen" }, "Status 200");

  await setLimit(2 ** 20);
  await allAnswer(undefined);
  tab.assertQuiet(/status of 503/);
});

test("a user sees and calls a module only with USE MODULE, and the audit log has it", async () => {
  await cluster.sql("CREATE USER clerk IDENTIFIED BY 'c'");
  const clerk = await Tab.open(browser, cluster.urls[1]);
  await clerk.go("module", "seats", "calls", "taken");
  await clerk.call({ show: "aida" }, "[1, 2, 7, 8]");
  await clerk.go();
  await clerk.press("Log out");
  await clerk.logIn("clerk", "c");
  await clerk.sees("No active module is open to you");
  const headers = { Authorization: `Basic ${btoa("clerk:c")}`, "Content-Type": "application/json" };
  const routes = `${cluster.urls[1]}api/v1/console`;
  const described = await fetch(`${routes}/description?module=seats`, { headers });
  assert.equal((await described.json()).code, 5203);
  const called = await fetch(`${routes}/modules/seats/taken`, { method: "POST", headers });
  assert.equal(called.status, 403);

  await tab.go("access", "users", "clerk");
  await tab.press("Grant a privilege");
  await tab.answer({ Module: "seats" }, "Grant", "The privilege was granted");
  await clerk.card("Active").getByRole("link", { name: "seats" }).click();
  await clerk.card("Calls").getByRole("link", { name: "taken" }).click();
  // The client of root's session, which had no token, must not serve the next user.
  const sent = clerk.page.waitForRequest("**/seats/taken");
  await clerk.call({ show: "aida" }, "[1, 2, 7, 8]");
  assert.match((await sent).headers().authorization, /^Bearer /);
  await clerk.go("module", "seats", "tables", "seats", "shows");
  await clerk.sees("The table has no row that you may see.");
  await clerk.go("module", "seats", "tables", "seats", "seats");
  await clerk.sees("ann", clerk.row("aida"));
  clerk.assertQuiet();
  await clerk.page.context().close();
  await eventually(() => {
    const log = readFileSync(join(cluster.folder, "fe2/fe.audit.log"), "utf8");
    assert.match(log, /User=clerk.*POST \/modules\/seats\/taken/);
    assert.match(log, /User=clerk.*DescribeModule/);
  });
});

test("the form follows a swap, and keeps what was typed", async () => {
  await cluster.sql(`INSTALL MODULE FROM '${moduleFile("seats@2.0.0")}'`);
  await openCall("reserve");
  await tab.type("show", "tosca");
  const other = await Tab.open(browser, cluster.urls[2]);
  await other.go("modules");
  await other.press("Activate…", other.row("seats@2.0.0"));
  await other.card("Loss").getByRole("checkbox").check();
  await other.sees("FROM 'seats@1.0.0' BREAKING", other.dialog);
  assert.doesNotMatch(await other.dialog.innerText(), /ACTIVATES|From module/);
  await other.answer({}, "Activate", "seats@2.0.0 is active");
  await other.page.context().close();

  await tab.sees("seats@2.0.0");
  await tab.call({ seat: "1", cents: "-9007199254740993" }, '"-9007199254740993"');
  assert.deepEqual(await callAt(0, "taken", { show: "tosca" }), [1]);
  await openCall("announce");
  await tab.sees("There is no such table or call");
});

test("a command runs once although its frontend, the leader, dies before it answers", async () => {
  // Only the first version refuses a second reservation of a seat.
  const plan = await cluster.sql("EXPLAIN ROLLBACK MODULE");
  const token = plan.find(([property]) => property === "Token")?.[1];
  await cluster.sql(`ACTIVATE MODULE 'seats@1.0.0' BREAKING '${token}'`);
  const leader = await cluster.leader();
  const address = new URL(cluster.urls[leader]).host;
  tab.url = cluster.urls[leader];
  await openCall("reserve");
  await tab.sees("Calls that 3 frontends got");

  const loseAnswer = async (/** @type {import("playwright-core").Route} */ route) => {
    await route.fetch();
    cluster.kill(leader);
    await route.abort();
  };
  await tab.page.route("**/seats/reserve", loseAnswer, { times: 1 });
  await tab.call({ show: "norma", seat: "3", guest: "zoe" }, '"guest": "zoe"');
  await tab.sees(`Calls that 2 frontends got since their starts. Not counted: ${address}.`);
  await tab.call({}, "seat 3 is taken");
  await openTable("seats");
  await tab.type("Filter by show", "norma");
  await tab.sees("zoe", tab.row("norma"));
  await tab.page.goto("about:blank");
  tab.assertQuiet(/Failed to load resource: net::ERR_|status of (409|503)/);
});
