// Tests that activations and rollbacks do what their dialogs have shown, while others swap modules.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, test } from "node:test";
import { Tab } from "./browser.js";
import { Cluster, eventually, moduleFile } from "./cluster.js";
import { acceptLoss, dialogButton, isInSight, isRefused, LAPTOP, picture } from "./shown.js";
import { visit } from "./visit.js";

const cluster = new Cluster();
/** @type {Tab} */
let tab;
/** @type {import("playwright-core").Browser} */
let browser;

/** @param {string} name */
const active = async (name) =>
  (await cluster.sql("SHOW MODULES")).find((row) => row[0] === name && row[2] === "ACTIVE")?.[1];

/**
 * Activates an installed version of `seats` as another operator.
 * @param {string} version
 */
async function swapTo(version) {
  if ((await active("seats")) === version) return;
  const statement = `ACTIVATE MODULE 'seats@${version}'`;
  const token = (await cluster.sql(`EXPLAIN ${statement}`)).find(([key]) => key === "Token")?.[1];
  await eventually(() => cluster.sql(token ? `${statement} BREAKING '${token}'` : statement));
}

/** @param {string} id */
const lineOf = (id) =>
  tab
    .card("Installed")
    .getByRole("row")
    .filter({ has: tab.page.getByRole("button", { name: id }) });

/**
 * Installs a copy of seats@1.0.0 with another version, and with another name for a stored field.
 * @param {string} version
 * @param {string} field
 */
async function installCopy(version, field) {
  const file = join(cluster.folder, `${version}.wasm`);
  const component = readFileSync(moduleFile("seats@1.0.0"), "latin1");
  writeFileSync(file, component.replace("1.0.0", version).replace("is_open", field), "latin1");
  await cluster.sql(`INSTALL MODULE FROM '${file}'`);
}

async function prepare() {
  await cluster.start(3, undefined, ["--module", moduleFile("kv@1.0.0")]);
  await cluster.activate("seats@1.0.0", "BESIDE");
  await installCopy("1.0.1", "is_open");
  await installCopy("1.0.2", "is_open");
  await installCopy("1.0.3", "is_sold");
}

visit(cluster, prepare, (opened, launched) => {
  [tab, browser] = [opened, launched];
});
beforeEach(async () => {
  await tab.page.setViewportSize(LAPTOP);
  await tab.page.goto("about:blank");
  await swapTo("1.0.0");
});

test("a module without an earlier version offers no rollback, and says so", async () => {
  await tab.go("modules");
  await tab.sees("There is no earlier version", lineOf("kv@1.0.0"));
  assert(await lineOf("kv@1.0.0").getByRole("button", { name: "Roll back…" }).isDisabled());
  await picture(tab, "modules");
});

test("a loss of stored values stands first, and only its confirmation adds the token", async () => {
  await tab.go("modules");
  for (const [field, verb, version] of [
    ["is_open", "Activate", "1.0.3"],
    ["is_sold", "Roll back", "1.0.0"],
  ]) {
    const show = { genre: "Opera", cents: {}, parts: [], [field]: true };
    const url = `${cluster.restUrls()[0]}/modules/seats/announce`;
    const body = JSON.stringify({ name: "aida", show });
    const headers = { "Content-Type": "application/json" };
    await eventually(async () => assert((await fetch(url, { method: "POST", headers, body })).ok));
    await tab.press(`${verb}…`, lineOf("seats@1.0.3"));
    await tab.sees("Migration", tab.card("Plan"));
    assert.doesNotMatch(await tab.dialog.locator("pre").innerText(), /BREAKING/);
    await picture(tab, `loss-of-${version}`);
    await acceptLoss(tab, RegExp(`^Stored values will be lost: .*${field}`), verb);
    await tab.sees(/BREAKING '\w+'/, tab.dialog);
    await tab.answer({}, verb, "is active");
    assert.equal(await active("seats"), version);
  }
});

test("an activation replaces no version that came after its plan", async () => {
  await tab.go("modules");
  await tab.press("Activate…", lineOf("seats@1.0.2"));
  await tab.sees("FROM 'seats@1.0.0'", tab.dialog);
  await swapTo("1.0.1");
  await isRefused(tab, "Activate");
  assert.equal(await active("seats"), "1.0.1");
  await tab.press("Review again");
  await tab.sees("FROM 'seats@1.0.1'", tab.dialog);
  assert.equal(await tab.card("Loss").count(), 0);
  await tab.answer({}, "Activate", "seats@1.0.2 is active");
});

test("a rollback goes only to the version that it has shown", async () => {
  await swapTo("1.0.2");
  await tab.go("modules");
  await tab.press("Roll back…", lineOf("seats@1.0.2"));
  await tab.sees("seats@1.0.0", tab.card("Plan"));
  await swapTo("1.0.1");
  await swapTo("1.0.2");
  await isRefused(tab, "Roll back");
  assert.equal(await active("seats"), "1.0.2");
  await tab.press("Review again");
  await tab.sees("seats@1.0.1", tab.card("Plan"));
  await tab.answer({}, "Roll back", "The previous module is active");
  assert.equal(await active("seats"), "1.0.1");
});

test("a deactivation stops no version that came after its dialog", async () => {
  await tab.go("modules");
  await tab.press("Deactivate", lineOf("seats@1.0.0"));
  await acceptLoss(tab, "Its clients fail", "Deactivate");
  await swapTo("1.0.1");
  await isRefused(tab, "Deactivate");
  assert.equal(await active("seats"), "1.0.1");
});

test("the schedule of backups can be ended, and keeps what another operator has set", async () => {
  const set = (/** @type {string} */ pair) => cluster.sql(`ADMIN SET FRONTEND CONFIG (${pair})`);
  await set(`'backup_location' = 'file://${cluster.folder}/backups'`);
  await tab.go("cluster");
  await tab.press("Schedule");
  await set("'backup_keep' = '99'");
  await tab.type("Location", "", tab.dialog);
  await picture(tab, "schedule");
  await tab.answer({}, "Save", "The schedule was saved");
  const settings = await cluster.sql(
    "SELECT `Key`, Value FROM quorate.settings WHERE `Key` IN ('backup_keep', 'backup_location') ORDER BY 1",
  );
  assert.deepEqual(
    settings.map(([, value]) => value),
    ["99", ""],
  );
});

test("a user without PLUGIN is told why nothing can be activated", async () => {
  await cluster.sql(
    "CREATE USER ops IDENTIFIED BY 'a password of ops'",
    "GRANT OPERATE ON SYSTEM TO USER ops",
  );
  const other = await Tab.open(browser, cluster.urls[0]);
  const [[, , token]] = await cluster.sql("CREATE TOKEN FOR ops");
  await other.page.addInitScript(
    (login) => sessionStorage.setItem("quorate.login", login),
    JSON.stringify({ token }),
  );
  await other.go("modules");
  await other.sees("need the privilege PLUGIN", other.card("Installed"));
  assert(await other.row("seats@1.0.2").getByRole("button", { name: "Activate…" }).isDisabled());
  await other.page.context().close();
});

// The frontend stays down, so this test comes last.
test("with a frontend down, an activation says why it waits, and offers a majority", async () => {
  cluster.kill((await cluster.leader()) === 2 ? 1 : 2);
  await installCopy("1.0.4", "is_open");
  await tab.go("modules");
  await tab.press("Activate…", lineOf("seats@1.0.4"));
  await isInSight(tab.dialog.getByRole("alert").getByText("Not all voters are ready"));
  assert(await dialogButton(tab, "Activate").isDisabled());
  await picture(tab, "activation-waits");
  await tab.dialog.getByLabel("Voters that must be ready").selectOption({ index: 1 });
  await tab.sees("FROM 'seats@1.0.0' QUORUM", tab.dialog);
  await tab.answer({}, "Activate", "seats@1.0.4 is active");
  tab.assertQuiet(/ERR_CONNECTION_REFUSED/);
});
