// Tests of the console in Chromium. They share one cluster, and each builds on those before it.

import assert from "node:assert/strict";
import { once } from "node:events";
import { copyFileSync, mkdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { launch, Tab } from "./browser.js";
import { hasMenu, readsChanges } from "./changes.js";
import { Cluster, duckdbRows, eventually, python, setting } from "./cluster.js";
import { showsHolds } from "./holds.js";
import { fill, HOSTILE, HOSTILE_NAME, HOSTILE_TEXT } from "./lake.js";
import { showsLogs } from "./logs.js";
import { listsRefusals, listsRowChecks, triesRules } from "./rules.js";
import { findsColumns } from "./search.js";
import { keepsEachMessage } from "./toasts.js";
import { showsWebhooks } from "./webhooks.js";

const cluster = new Cluster();
/** @type {import("playwright-core").Browser} */
let browser;
/** @type {Tab} root's tab */
let tab;
let hasFailed = false;

before(async () => {
  mkdirSync(setting("PICTURES"), { recursive: true });
  await cluster.start();
  browser = await launch();
  tab = await Tab.open(browser, cluster.urls[0]);
});

after(async () => {
  await browser?.close();
  await cluster.stop();
});

/**
 * Defines a test. After a failure, the later ones fail at once instead of waiting in vain.
 * @param {string} name
 * @param {() => Promise<void>} steps
 */
function step(name, steps) {
  test(name, async () => {
    assert(!hasFailed, "an earlier test has failed");
    try {
      await steps();
      tab.assertQuiet();
    } catch (error) {
      hasFailed = true;
      const pages = browser.contexts().flatMap((one) => one.pages());
      for (const [at, page] of pages.entries()) {
        await page.screenshot({ path: join(setting("PICTURES"), `failure-${at}.png`) });
      }
      console.error(tab.errors);
      throw error;
    }
  });
}

step("a message stays for its whole time, also just after another one", () =>
  keepsEachMessage(browser, cluster.urls[0]),
);

step("an empty cluster shows the first steps", async () => {
  await tab.go();
  await tab.sees("Welcome to Quorate");
  await tab.sees("root has no password");
  await tab.shoot("empty");
  await tab.press("New database");
  await tab.answer({ Name: "shop" }, "Create database", "The database was created");
  await tab.page.getByRole("link", { name: "Open in SQL" }).click();
  await eventually(async () =>
    assert.match(await tab.page.getByLabel("Statements").inputValue(), /^CREATE TABLE/),
  );
  assert.deepEqual(await cluster.sql("SHOW TABLES FROM lake.shop"), [], "an address runs nothing");
});

step("a page of another site can neither frame the console nor send a statement", async () => {
  const site = createServer((_, answer) =>
    answer.end(`<!doctype html><iframe src="${cluster.urls[0]}"></iframe>`),
  );
  await once(site.listen(0, "127.0.0.1"), "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (site.address());
  const other = await Tab.open(browser, `http://127.0.0.1:${port}/`);
  await other.go();
  await other.page.evaluate(async (url) => {
    const body = JSON.stringify({ statement: "CREATE DATABASE lake.forged" });
    const sent = { method: "POST", body, headers: { "Content-Type": "application/json" } };
    await Promise.allSettled([fetch(url, sent), fetch(url, { ...sent, mode: "no-cors" })]);
  }, `${cluster.urls[0]}api/v1/console/statement`);
  await other.page.context().close();
  site.close();
  assert.match(other.errors.join("\n"), /frame-ancestors 'none'/);
  assert.deepEqual(await cluster.sql("SHOW DATABASES FROM lake"), [
    ["information_schema"],
    ["shop"],
  ]);
  const policy = (await fetch(cluster.urls[0])).headers.get("Content-Security-Policy") ?? "";
  assert.match(policy, /^default-src 'none'; script-src 'self'; style-src 'self';/);
});

step("root gets a password and stays logged in", async () => {
  await fill(cluster);
  await tab.go("sql");
  await tab.press("Set a password");
  const values = { "New password": "it's secret", "The same again": "it's secret" };
  await tab.answer(values, "Set password", "The password was set");
  cluster.password = "it's secret";
  await tab.page.reload();
  await tab.page.getByLabel("Statements").waitFor();
  assert.equal(await tab.page.getByText("root has no password").count(), 0);
  // A look at the metrics can fall between the change and the new login.
  tab.assertQuiet(/status of 401/);
});

step("a table shows all about itself, and gives the picture of the README", async () => {
  await tab.go("lake");
  await tab.sees("Latest changes");
  await tab.shoot("lake");
  await tab.go("lake", "lake", "shop", "orders");
  const [[total]] = await cluster.sql(
    "SELECT TABLE_ROWS FROM lake.information_schema.tables WHERE TABLE_NAME = 'orders'",
  );
  await tab.sees(
    `Rows ${Number(total).toLocaleString("en-US")}`,
    tab.card("Rows and files over time"),
  );
  await tab.sees("timestamptz", tab.card("Columns"));
  await tab.sees("Nothing needs attention", tab.card("Health"));
  await tab.shoot("table");
  const picture = new URL("../../../docs/use/console.png", import.meta.url);
  if (process.env.QUORATE_WRITE_DOCS)
    copyFileSync(join(setting("PICTURES"), "table-wide-light.png"), picture);
  assert.equal(readFileSync(picture).toString("latin1", 1, 4), "PNG");
  for (const [section, text] of [
    ["History", "renamed customer to buyer"],
    ["Snapshots", "overwrite"],
    ["Partitions", "country"],
    ["Properties", "data-team"],
    ["Rules", "snake_case"],
    ["Privileges", "analysts"],
    ["Connect", `uri="http://127.0.0.1:${cluster.port + 4}"`],
  ]) {
    await tab.page.locator(".tabs").getByRole("link", { name: section, exact: true }).click();
    await tab.sees(text);
    if (section === "History" || section === "Connect")
      await tab.shoot(`table-${section.toLowerCase()}`);
  }
  await tab.go("lake", "lake");
  await tab.sees("history.retention");
  await tab.go("lake", "lake", "shop");
  await tab.sees("shipments", tab.card("Tables"));
});

step("the keyboard finds one of 100,000 tables, of which only a screenful is drawn", async () => {
  // So many real tables would take minutes to create, so the lists get more names on their way.
  const names = Array.from({ length: 100_000 }, (_, at) => `events_${String(at).padStart(6, "0")}`);
  await tab.page.route("**/statement", async (route) => {
    const { statement } = route.request().postDataJSON();
    const isBranch = statement === "SHOW FULL TABLES FROM `lake`.`web`";
    if (!isBranch && !statement.endsWith("FROM quorate.table_names")) return route.continue();
    const json = await (await route.fetch()).json();
    json.rows = json.rows.concat(
      names.map((name) => (isBranch ? [name, "BASE TABLE"] : ["lake", "web", name])),
    );
    await route.fulfill({ json });
  });
  const [items, { keyboard }] = [tab.page.getByRole("treeitem"), tab.page];
  await tab.go("lake", "lake", "web");
  await tab.sees("events_000001", items);
  await tab.page.getByRole("tree").focus();
  await keyboard.press("End");
  await tab.sees("events_099999", items);
  assert((await items.count()) < 60);
  await keyboard.press("/");
  await keyboard.type("web events_0777");
  await tab.sees("100 tables");
  await tab.type("Search tables", "invoices");
  await tab.sees(/^1 table$/);
  await keyboard.press("ArrowDown");
  await keyboard.press("Enter");
  await tab.page.getByRole("heading", { name: "invoices" }).waitFor();
  await tab.page.unrouteAll({ behavior: "wait" });
});

step("a change shows up by itself with its difference, and a restore takes it back", async () => {
  await tab.go("changes", "tags");
  await tab.press("New tag");
  await tab.answer({ Name: "last_night" }, "Create tag", "The tag was created");
  await tab.go("changes");
  await tab.sees("lake@last_night");
  await cluster.sql(
    "ALTER TABLE lake.books.invoices DROP COLUMN amount",
    "DROP TABLE lake.web.searches",
  );
  await tab.sees("dropped amount");
  await tab.shoot("changes");
  await tab.row("dropped amount").getByRole("link").click();
  await tab.sees("`amount`", tab.page.locator("del"));
  await tab.shoot("change");
  await tab.go("changes", "tags");
  await tab.press("Restore…", tab.row("last_night"));
  await tab.sees("web.searches", tab.dialog);
  await tab.type("Only this database", "books");
  await tab.dialog.getByText("web.searches").waitFor({ state: "detached" });
  await tab.sees("brings back amount", tab.dialog);
  await tab.shoot("restore");
  assert.equal((await cluster.sql("DESC lake.books.invoices")).length, 1, "a plan changes nothing");
  await tab.answer({}, "Restore", "1 object changed");
  await tab.press("Close");
  assert.equal((await cluster.sql("DESC lake.books.invoices")).length, 2);
  await tab.go("changes", "bin");
  await tab.press("Recover…", tab.row("searches"));
  await tab.answer({}, "Recover", "searches was recovered");
  const tables = await cluster.sql("SHOW TABLES FROM lake.web");
  assert.deepEqual(tables.flat(), ["clicks", "searches", "sessions"]);
});

step("a task runs, and Maintenance lists its result", async () => {
  await tab.go("lake", "lake", "books", "payments");
  await tab.press("Run a task");
  await tab.answer({ "Snapshots to keep": "1" }, "Run task", "The task is done");
  await tab.go("maintenance");
  await tab.sees("lake.books.payments", tab.card("Results"));
  await tab.sees("Space freed");
  await tab.shoot("maintenance");
  await tab.press("Pause");
  await tab.answer({}, "Pause", "Maintenance is paused.");
  await tab.press("Resume");
  await tab.answer({}, "Resume", "Maintenance goes on");
});

step("Maintenance and a table say why files are kept", () => showsHolds(cluster, tab));
step("Changes says why a webhook waits", () => showsWebhooks(cluster, tab));
step("the menu has Branches and Rules", () => hasMenu(tab));
step("a compaction, a rule and a tag are named in Changes", () => readsChanges(cluster, tab));
step("the search finds columns, and says when it reads a part", () => findsColumns(tab));

step("a module is uploaded, checked, activated and rolled back", async () => {
  const active = async () =>
    (await cluster.sql("SHOW MODULES")).find((row) => row[2] === "ACTIVE")?.[1];
  const shipped = await active();
  await tab.go("modules");
  for (const file of ["catalog-2.0.0", "needs-owner-1.0.0"]) {
    await tab.press("Upload");
    await tab.dialog
      .getByLabel("Component")
      .setInputFiles(join(setting("MODULES"), `${file}.wasm`));
    await tab.answer({}, "Upload", "is installed.");
    await tab.press("Close");
  }
  await eventually(async () => {
    assert.deepEqual((await cluster.sql("EXPLAIN ACTIVATE MODULE 'catalog@2.0.0'")).at(-1), [
      "Verdict",
      "it would be activated",
    ]);
  });
  await tab.press("Check", tab.row("catalog@2.0.0"));
  await tab.sees("Finding", tab.dialog);
  await tab.shoot("module-check");
  await tab.press("Close");
  await tab.press("Activate…", tab.row("catalog@2.0.0"));
  await tab.sees("Takes effect", tab.dialog);
  await tab.shoot("module-plan");
  await tab.answer({}, "Activate", "catalog@2.0.0 is active");
  assert.equal(await active(), "2.0.0");
  await tab.press("Roll back…", tab.row("catalog@2.0.0"));
  await tab.answer({}, "Roll back", "The previous module is active");
  assert.equal(await active(), shipped);
  await tab.sees("after catalog@2.0.0", tab.card("Time line"));
  await tab.shoot("modules");
});

step("a rule is tried, bound, counted and changed", () => triesRules(cluster, tab));
step("Rules lists, adds and changes checks of rows", () => listsRowChecks(cluster, tab));
step("Modules shows why a rule has crashed, and on which frontend", () => showsLogs(cluster, tab));
step("Rules lists refused commits with their reasons", () => listsRefusals(cluster, tab));

step("hostile names stay text, and are quoted in each statement", async () => {
  const table = `lake.${HOSTILE_NAME}.${HOSTILE_NAME}`;
  await tab.go("lake", "lake");
  await tab.press("New database");
  await tab.answer({ Name: HOSTILE }, "Create database", "The database was created");
  await cluster.sql(
    `CREATE TABLE ${table} (${HOSTILE_NAME} INT COMMENT '<script>alert(2)</script>') COMMENT ${HOSTILE_TEXT}`,
    "CREATE TAG before_property ON CATALOG lake",
  );
  await tab.go("lake", "lake", HOSTILE, HOSTILE);
  await tab.sees("<script>alert(2)</script>", tab.card("Columns"));
  await tab.sees(HOSTILE, tab.card("Columns"));
  assert.equal(await tab.page.locator("h1").textContent(), HOSTILE);
  await tab.shoot("hostile");
  await tab.go("lake", "lake", HOSTILE, HOSTILE, "properties");
  await tab.press("Add");
  await tab.answer(
    { Property: HOSTILE, Value: `=1+1\\${HOSTILE}` },
    "Set property",
    "The property was set",
  );
  await tab.sees(`=1+1\\${HOSTILE}`, tab.card("Properties"));
  await tab.go("lake", "lake", HOSTILE, HOSTILE, "privileges");
  await tab.press("Grant");
  await tab.answer({ Role: "analysts" }, "Grant", "The privilege was granted");
  await tab.sees("this table", tab.card("Privileges"));
  await tab.go("access", "roles", "analysts");
  await tab.press("Revoke", tab.row("<img"));
  await tab.answer({}, "Revoke", "Done");
  assert.equal((await cluster.sql("SHOW GRANTS FOR ROLE analysts")).length, 1);
  await tab.go("changes");
  // The list may also load for a part of the text, and would then be replaced during the click.
  const whole = tab.page.waitForRequest((sent) => /LIKE .*; --%/.test(sent.postData() ?? ""));
  await Promise.all([whole, tab.type("Filter by object", HOSTILE)]);
  await tab.row("lake.shop").first().waitFor({ state: "detached" });
  await tab.row(`set ${HOSTILE}`).getByRole("link").click();
  await tab.sees("=1+1", tab.page.locator("ins"));
  await tab.press("Restore to before this…");
  await tab.answer({}, "Restore", "1 object changed");
  await tab.press("Close");
  assert.equal(await tab.page.locator("main img, main script").count(), 0);
});

step(
  "the editor keeps the database, asks before a drop, and saves no formula or password",
  async () => {
    await tab.run("USE lake.books; SHOW TABLES");
    await tab.sees("payments", tab.page.getByRole("table"));
    await tab.run("DROP TABLE payments");
    await tab.sees("This takes something away");
    await tab.press("Cancel");
    assert.equal((await cluster.sql("SHOW TABLES FROM lake.books")).length, 2);
    await tab.run(
      "CREATE USER etl IDENTIFIED BY 'not for the history'; SELECT '=1+1' AS sum, -2 AS n",
    );
    const saved = tab.page.waitForEvent("download");
    await tab.press("Download CSV");
    assert.equal(
      readFileSync(await (await saved).path(), "utf8"),
      `\ufeff"sum","n"\r\n"'=1+1",-2\r\n`,
    );
    assert.doesNotMatch(
      await tab.page.evaluate(() => JSON.stringify(localStorage)),
      /not for the history/,
    );
    await tab.run("SELEKT 1");
    await tab.sees("Error 1064");
    await tab.run(
      "SELECT committed_at, operation, added_rows, total_rows, snapshot_id\nFROM lake.shop.`orders$snapshots`\nWHERE operation = 'append' ORDER BY committed_at DESC LIMIT 8",
    );
    await tab.sees("8 rows in");
    await tab.shoot("sql");
    await tab.page.reload();
    await tab.sees("USE lake.books; SHOW TABLES", tab.card("History"));
  },
);

step(
  "a user who may see one table sees nothing else, and a revoked token ends its session",
  async () => {
    await tab.go("access");
    await tab.press("New user");
    await tab.answer(
      { Name: "grace", Password: "grüß dich" },
      "Create user",
      "The user was created",
    );
    await tab.sees("grace", tab.card("Users"));
    await tab.shoot("access");
    await tab.page.getByRole("link", { name: "grace" }).click();
    await tab.press("Grant a privilege");
    await tab.answer(
      { Catalog: "lake", Database: "books", Name: "invoices" },
      "Grant",
      "The privilege was granted",
    );

    const grace = await Tab.open(browser, cluster.urls[1]);
    await grace.go("lake", "lake", "books", "invoices");
    await grace.logIn("Grace", "grüß dich");
    await grace.sees("Access denied for user 'Grace'");
    grace.assertQuiet(/status of 401/);
    // Both texts stay in their fields, so she corrects only her name.
    assert.equal(await grace.page.getByLabel("User", { exact: true }).inputValue(), "Grace");
    await grace.type("User", "grace");
    await grace.page.keyboard.press("Enter");
    await grace.sees("amount", grace.card("Columns"));
    await grace.settle();
    const tree = await grace.page.getByRole("treeitem").allTextContents();
    assert.deepEqual(
      tree.filter((name) => name !== "default_catalog"),
      ["lake", "books", "invoices"],
    );
    await grace.go("changes");
    await grace.sees("lake.books.invoices");
    assert.doesNotMatch((await grace.page.locator("main").textContent()) ?? "", /payments|orders/);
    await grace.go("rules");
    await grace.sees("rule.unknown-rows", grace.card("Checks of rows"));
    await grace.sees("needs-owner@1.0.0", grace.card("Rules of your own"));
    assert.doesNotMatch(await grace.page.locator("main").innerText(), /orders|Change|Drop/);
    for (const page of ["modules", "cluster"]) {
      await grace.go(page);
      await grace.page.getByRole("heading", { name: page, level: 1 }).waitFor();
      await grace.sees("Your privileges do not include this");
    }
    await grace.shoot("denied");
    await grace.go("access", "you");
    await grace.sees("SELECT ON TABLE", grace.card("Your grants"));
    await grace.run("DROP TABLE lake.books.invoices");
    await grace.press("Run", grace.dialog);
    await grace.sees("Error 5203");
    grace.assertQuiet();
    await grace.go("access", "you");
    await grace.press("Change password");
    const [own, twice] = ["Your present password", { "New password": "b", "The same again": "b" }];
    await grace.answer({ [own]: "grüß dich", ...twice }, "Set password", "The password was set");
    await grace.go("access", "tokens");
    await grace.press("New token");
    await grace.answer({ [own]: "b" }, "Create token", "It is not shown again");
    const token = (await grace.dialog.locator("pre").textContent()) ?? "";
    await grace.press("Close");
    await tab.go("access", "tokens");
    await grace.press("Log out");
    await grace.logIn("", token);
    await grace.page.getByRole("link", { name: "grace" }).waitFor();
    await tab.press("Revoke", tab.row("grace"));
    await tab.answer({}, "Revoke", "Done");
    await grace.sees("Your session has ended");
    grace.assertQuiet(/status of 401/);
    await grace.page.context().close();
  },
);

step("the lines for PyIceberg and DuckDB read the table", async () => {
  const [[, , token]] = await cluster.sql("CREATE TOKEN FOR grace");
  await tab.go("lake", "lake", "books", "invoices", "connect");
  const lines = async (/** @type {string} */ engine) =>
    (await tab.lines(engine)).replace(/(?<=["'])TOKEN/, `${token}`);
  assert.equal(await python("-c", `${await lines("PyIceberg")}\nprint(table.scan().count())`), "3");
  assert.equal((await duckdbRows(await lines("DuckDB"))).length, 3);
});

step("a person logs in through the identity provider, with the roles of her group", async () => {
  const issuer = await cluster.startProvider();
  await cluster.sql(
    `CREATE SECURITY INTEGRATION company PROPERTIES ("type" = "oauth2", "required_issuer" = "${issuer}",
     "required_audience" = "quorate", "client_id" = "console", "comment" = "Company login")`,
  );
  await tab.go("access", "groups");
  await tab.press("Map a group");
  await tab.answer({ Group: "data-team", Role: "analysts" }, "Grant", "The role was granted");
  await tab.sees("analysts", tab.row("data-team"));
  await tab.shoot("groups");

  const ada = await Tab.open(browser, cluster.urls[0]);
  await ada.go("lake", "lake", "shop", "orders");
  await ada.sees(/^Continue with/);
  await ada.shoot("login");
  await ada.logInAtProvider("ada");
  await ada.sees("Number of the order", ada.card("Columns"));
  await ada.sees("company:ada");
  assert.equal(ada.page.url(), `${cluster.urls[0]}#/lake/lake/shop/orders`);
  assert.equal(await ada.page.getByRole("treeitem", { name: "books" }).count(), 0);
  // The provider's page has no icon.
  ada.assertQuiet(/status of 404/);
  await ada.page.goto(`${cluster.urls[0]}?code=stolen&state=other`);
  await ada.sees("company:ada");
  await ada.press("Log out");
  await ada.page.evaluate(() => sessionStorage.setItem("quorate.flow", '{"state":"own"}'));
  await ada.page.goto(`${cluster.urls[0]}?code=misled&state=own&iss=other`);
  await ada.sees("The answer is from another provider");
  await ada.page.context().close();
});

step("leadership moves by a click, and the page outlives the leader that served it", async () => {
  const address = (/** @type {number} */ index) => `127.0.0.1:${cluster.port + 5 * index}`;
  const next = ((await cluster.leader()) + 1) % 3;
  await tab.go("cluster");
  await tab.press("Make leader", tab.row(address(next)));
  await tab.answer({}, "Transfer leadership", "The leadership was transferred");
  await tab.sees(`${address(next)} was elected`, tab.card("Elections"));
  await tab.sees(".qbk", tab.card("Backups"));
  await tab.shoot("cluster");
  tab.assertQuiet();
  await tab.page.context().close();

  const leader = await cluster.leader();
  tab = await Tab.open(browser, cluster.urls[leader]);
  await tab.go("cluster");
  await tab.logIn("root", cluster.password);
  await tab.sees("leads in term");
  cluster.kill(leader);
  await tab.sees(`${address(leader)} does not answer`);
  await tab.sees("was elected", tab.card("Elections"));
  await tab.sees("2 of 3");
  await tab.shoot("failover");
  await tab.run("CREATE DATABASE lake.afterwards");
  await tab.sees("Done in");
  assert((await cluster.sql("SHOW DATABASES FROM lake")).flat().includes("afterwards"));
  await tab.go("lake", "lake");
  assert(!(await tab.lines("DuckDB")).includes(`:${cluster.port + 5 * leader + 4}'`));
  tab.assertQuiet(/Failed to load resource: net::ERR_/);
});
