// The SQL editor and Access give what a MySQL client gives.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { beforeEach, test } from "node:test";
import { Tab } from "./browser.js";
import { Cluster, eventually } from "./cluster.js";
import { dialogButton, LAPTOP, picture, timedClicks } from "./shown.js";
import { visit } from "./visit.js";

const cluster = new Cluster();
/** @type {Tab} */
let tab;
/** @type {import("playwright-core").Browser} */
let browser;

async function prepare() {
  await cluster.start(1);
  await cluster.activate("seats@1.0.0", "BESIDE");
  await cluster.sql("CREATE ROLE clerks", "CREATE ROLE guards", "CREATE ROLE judges");
}

visit(cluster, prepare, (opened, launched) => {
  [tab, browser] = [opened, launched];
});

// A new page has a new session, and no results of the test before.
beforeEach(async () => {
  await tab.page.setViewportSize(LAPTOP);
  await tab.page.goto("about:blank");
});

/**
 * Waits until the last result has these cells.
 * @param {string[]} cells
 */
function endsWith(cells) {
  const last = tab.page.getByRole("table").last().getByRole("cell");
  return eventually(async () => assert.deepEqual(await last.allTextContents(), cells));
}

/**
 * Runs a script that is too long to type.
 * @param {string[]} statements
 */
async function paste(statements) {
  await tab.go("sql");
  await tab.page.getByLabel("Statements", { exact: true }).fill(statements.join(";\n"));
  await tab.page.keyboard.press("Control+Enter");
}

/**
 * Returns the roles that are active after a login with the password `secret`.
 * @param {string} user
 */
async function activeRoles(user) {
  const answer = await fetch(`${cluster.urls[0]}api/v1/console/statement`, {
    method: "POST",
    headers: {
      "Content-Type": "application/json",
      Authorization: `Basic ${btoa(`${user}:secret`)}`,
    },
    body: JSON.stringify({ statement: "SELECT CURRENT_ROLE()" }),
  });
  return (await answer.json()).rows[0][0];
}

/**
 * Waits until a button is disabled for a reason.
 * @param {string} name
 * @param {RegExp} reason
 * @param {import("playwright-core").Page | import("playwright-core").Locator} within
 */
function isBarred(name, reason, within = tab.page) {
  const button = within.getByRole("button", { name, exact: true }).first();
  return eventually(async () => {
    assert(await button.isDisabled(), name);
    assert.match((await button.getAttribute("title")) ?? "", reason);
  });
}

test("a variable keeps the value that it got before a call", async () => {
  const count = "(SELECT COUNT(*) FROM seats.seats WHERE `show` = 'aida')";
  await paste([
    "SET module = 'seats'",
    `SET @n = ${count}`,
    "CALL reserve('aida', 1, 'ann')",
    `SELECT @n AS earlier, ${count} AS later`,
  ]);
  await endsWith(["0", "1"]);
  await tab.sees(/In force:.* SET module = 'seats'; SET @n$/);

  await tab.press("Reset");
  await tab.run("SELECT @n, @@module");
  await endsWith(["NULL", ""]);
});

test("any number of SETs run, and the page says which results it leaves out", async () => {
  const additions = Array.from({ length: 105 }, () => "SET @n = @n + 1");
  await paste(["SET @n = 0", ...additions, "SELECT @n"]);
  await endsWith(["105"]);
  await tab.sees("The results of the first 7 statements are not shown");
});

test("the session outlasts the module that it has chosen", async () => {
  await cluster.activate("kv@1.0.0", "BESIDE");
  await tab.run("SET @kept = 7; SET module = 'kv'");
  await tab.sees(/In force:.* SET module = 'kv'/);
  await cluster.sql("DEACTIVATE MODULE 'kv'");
  await tab.run("GET colour");
  await tab.sees("the module 'kv' is not active");
  await tab.run("SET module = DEFAULT; SELECT @kept");
  await endsWith(["7"]);
});

test("a transaction refuses a call, and its rollback warns only of a change", async () => {
  await tab.run("SET module = 'seats'; BEGIN; CALL reserve('tosca', 1, 'ann'); ROLLBACK");
  await tab.sees("cannot run in a transaction", tab.card("Error 1179"));
  await tab.sees(/In force:.* BEGIN$/);
  assert.deepEqual(await cluster.sql("SELECT * FROM seats.seats WHERE `show` = 'tosca'"), []);

  await tab.run("ROLLBACK; SELECT @@warning_count");
  await endsWith(["0"]);
  await tab.run("BEGIN; CREATE ROLE lasting; ROLLBACK; SHOW WARNINGS");
  await tab.sees("1196", tab.page.getByRole("table"));
  await tab.sees("could not be rolled back", tab.page.getByRole("status"));
});

test("the first error of a long script is in sight, with what was skipped", async () => {
  const queries = Array.from({ length: 40 }, (_, at) => `SELECT ${at} AS n`);
  await paste([...queries, "SELEC 1", "CREATE ROLE skipped", "SELECT 'last'"]);
  const error = tab.card("Error 1064");
  await tab.sees("Statement 41 of 43 failed. Skipped: 2 statements", error);
  const named = await error.locator(".statement").allTextContents();
  assert.deepEqual(named, ["SELEC 1", "CREATE ROLE skipped", "SELECT 'last'"]);
  await eventually(async () => {
    const box = await error.boundingBox();
    assert(box && box.y >= 0 && box.y + box.height <= LAPTOP.height + 1, JSON.stringify(box));
  });
  assert.equal(await tab.page.getByRole("table").count(), 40);
  assert(!(await cluster.sql("SHOW ROLES")).flat().includes("skipped"));

  await tab.run("SELECT 1; SELEC 2; SELECT 3");
  await tab.sees("Statement 2 of 3 failed");
  await picture(tab, "sql-error");
  await tab.shoot("sql-error");
});

test("two minus signs begin a comment only before a blank", async () => {
  await tab.run("SELECT 5--1; SELECT 7--1 AS n -- 1; SELECT 0");
  await endsWith(["8"]);
  assert.deepEqual(await tab.page.getByRole("cell").allTextContents(), ["6", "8"]);
});

test("a CSV file has the texts as they are, but for the start of a formula", async () => {
  await tab.run("SELECT 'Shopping:\\n- milk' AS a, 'cc: ann; @bob' AS b, '@bob' AS c");
  const saved = tab.page.waitForEvent("download");
  await tab.press("Download CSV");
  assert.equal(
    readFileSync(await (await saved).path(), "utf8"),
    `\ufeff"a","b","c"\r\n"Shopping:\n- milk","cc: ann; @bob","'@bob"\r\n`,
  );
});

test("a double click on Run, and a held Enter, run a script once", async () => {
  await tab.run("SET @runs = 0");
  await tab.sees(/In force:.* SET @runs/);
  await tab.type("Statements", "SET @runs = @runs + 1; SELECT @runs");
  const box = await tab.page.getByRole("button", { name: "Run", exact: true }).boundingBox();
  assert(box);
  const click = await timedClicks(tab, box);
  await click(0, 1);
  await endsWith(["1"]);
  await click(0.18, 2);

  await tab.page.getByLabel("Statements", { exact: true }).focus();
  await tab.page.keyboard.down("Control");
  await tab.page.keyboard.down("Enter");
  await endsWith(["2"]);
  await tab.page.keyboard.down("Enter");
  await tab.page.keyboard.up("Enter");
  await tab.page.keyboard.up("Control");
  await tab.page.getByRole("button", { name: "Run", exact: true }).waitFor();
  await tab.run("SELECT 'runs', @runs");
  await endsWith(["runs", "2"]);
});

test("two tabs share the history, and a cleared one stays cleared", async (t) => {
  const other = new Tab(await tab.page.context().newPage(), tab.url);
  t.after(() => other.page.close());
  await other.go("sql");
  await other.settle();
  await tab.run("SELECT 'first'");
  await endsWith(["first"]);
  await other.run("SELECT 'second'");
  await other.sees("SELECT 'first'", other.card("History"));

  await tab.press("Clear");
  await tab.press("Clear");
  await tab.sees("This browser keeps what you run");
  await other.run("SELECT 'third'");
  await other.sees("SELECT 'third'", other.card("History"));
  assert.equal(await other.card("History").getByRole("listitem").count(), 1);
});

test("each role of a new user is active, and is revoked alone", async () => {
  await tab.go("access");
  await tab.press("New user");
  const values = { Name: "ada", Password: "secret", Role: "clerks" };
  await tab.answer(values, "Create user", "The user was created");
  await cluster.sql("GRANT guards TO ada");
  assert.equal(await activeRoles("ada"), "clerks, guards");

  await tab.go("access", "users", "ada");
  await tab.press("Revoke", tab.row("clerks"));
  await tab.answer({}, "Revoke", "Done");
  assert.equal(await activeRoles("ada"), "guards");
});

test("default roles are shown and changed, and a granted role joins them", async () => {
  await cluster.sql(
    "CREATE USER bob IDENTIFIED BY 'secret' DEFAULT ROLE clerks",
    "GRANT guards TO bob",
  );
  await tab.go("access", "users", "bob");
  await tab.sees("not active after a login", tab.row("guards"));
  await tab.press("Grant a role");
  await tab.answer({ Role: "judges" }, "Grant", "The role was granted");
  assert.equal(await activeRoles("bob"), "clerks, judges");
  await tab.page.reload();
  await tab.sees("judges", tab.card("Grants"));
  await picture(tab, "access-user");
  await tab.shoot("access-user");
  await tab.page.setViewportSize(LAPTOP);

  await tab.press("Default roles…");
  await tab.dialog.getByLabel("clerks").uncheck();
  await tab.dialog.getByLabel("guards").check();
  await picture(tab, "default-roles");
  await tab.answer({}, "Set default roles", "The default roles were set");
  assert.equal(await activeRoles("bob"), "guards, judges");
  await tab.sees("not active after a login", tab.row("clerks"));

  await tab.press("Default roles…");
  const all = { "Active after a login": "All roles, also later ones" };
  await tab.answer(all, "Set default roles", "The default roles were set");
  assert.equal(await activeRoles("bob"), "clerks, guards, judges");
});

test("a grant does not undo the default roles that another admin has just set", async () => {
  await cluster.sql("CREATE USER cyd IDENTIFIED BY 'secret' DEFAULT ROLE clerks");
  await tab.go("access", "users", "cyd");
  await tab.press("Grant a role");
  await tab.type("Role", "guards", tab.dialog);
  await tab.sees("SET DEFAULT ROLE 'clerks', 'guards'", tab.dialog);
  await cluster.sql("SET DEFAULT ROLE NONE TO cyd");
  await tab.press("Grant");
  await tab.sees("This has changed since it was shown", tab.dialog);
  assert.equal(await activeRoles("cyd"), "NONE");
});

test("a choice of default roles does not replace one that the page has not shown", async () => {
  await cluster.sql("CREATE USER fay IDENTIFIED BY 'secret' DEFAULT ROLE clerks, guards");
  await tab.go("access", "users", "fay");
  await tab.press("Default roles…");
  await tab.dialog.getByLabel("clerks").uncheck();
  await eventually(async () => assert(await dialogButton(tab, "Set default roles").isEnabled()));
  await cluster.sql("SET DEFAULT ROLE NONE TO fay");
  await tab.press("Set default roles");
  await tab.sees("This has changed since it was shown", tab.dialog);
  assert.equal(await activeRoles("fay"), "NONE");
});

test("a button of Access that cannot work says why", async () => {
  await tab.go("access", "users", "root");
  await isBarred("Drop", /root cannot be dropped/);
  await isBarred("Revoke", /keeps this role/, tab.card("Grants"));
  await tab.go("access", "roles", "db_admin");
  await isBarred("Drop", /built-in role cannot be dropped/);
  for (const name of ["Grant a role", "Grant a privilege", "Revoke"]) {
    await isBarred(name, /built-in role cannot be changed/);
  }
});

// Only the last test can follow this one, because it closes the cluster.
test("an admin of users cannot press what only root may do", async () => {
  await cluster.sql(
    "CREATE USER dan IDENTIFIED BY 'secret' DEFAULT ROLE user_admin",
    "CREATE USER eve DEFAULT ROLE cluster_admin",
    "SET PASSWORD FOR root = PASSWORD('secret')",
  );
  const dan = await Tab.open(browser, cluster.urls[0]);
  await dan.go("access", "users", "eve");
  await dan.logIn("dan", "secret");
  for (const name of ["Set password", "Drop", "Revoke"]) {
    await isBarred(name, /Only the role root/, dan.page);
  }
  dan.assertQuiet(/status of 401/);
});

test("a user without privileges is told why no catalog or rule can be added", async () => {
  cluster.password = "secret";
  await cluster.sql("CREATE USER ivy IDENTIFIED BY 'secret'");
  const ivy = await Tab.open(browser, cluster.urls[0]);
  await ivy.go("lake");
  await ivy.logIn("ivy", "secret");
  await isBarred("New catalog", /CREATE EXTERNAL CATALOG/, ivy.page);
  await ivy.go("rules");
  await isBarred("Add a rule", /ALTER/, ivy.page);
  ivy.assertQuiet(/status of 401/);
});
