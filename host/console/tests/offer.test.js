// Tests of a frontend without `rest_port` whose modules change while the page is open.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster, eventually, moduleFile } from "./cluster.js";
import { visit } from "./visit.js";

const HOST_PAGES = ["Cluster", "Access", "SQL"];
const cluster = new Cluster();
/** @type {import("./browser.js").Tab} */
let tab;

visit(
  cluster,
  () => cluster.startWithoutRest(moduleFile("kv@1.0.0")),
  (opened) => {
    tab = opened;
  },
);

/** @param {string[]} entries */
const showsMenu = (entries) => eventually(async () => assert.deepEqual(await tab.menu(), entries));

test("a module that is written by hand shows its statements, rows and figures", async () => {
  await cluster.sql("PUT colour blue");
  await tab.go("module", "kv");
  await tab.sees("writes", tab.row("PUT key value"));
  await tab.showsFigure("Fuel per command", /^[\d.]+[KM]$/);
  await tab.shoot("by-hand");
  await tab.card("Tables").getByRole("link", { name: "pairs" }).click();
  await tab.type("Filter by key", "colour");
  await tab.sees("blue", tab.row("colour"));

  const sent = { method: "POST", headers: { "Content-Type": "application/json" }, body: "{}" };
  for (const module of ["kv", "gone"]) {
    const answer = await fetch(`${tab.url}api/v1/console/modules/${module}/pairs`, sent);
    assert.equal(answer.status, 404);
    assert.match(await answer.text(), /is no active service/);
  }
});

test("a service that is activated beside it enters the menu, and takes calls", async () => {
  assert.equal((await (await fetch(`${tab.url}api/v1/console`)).json()).rest_port, null);
  await cluster.activate("seats@1.0.0", "BESIDE");
  await showsMenu(["Modules", "kv", "seats", ...HOST_PAGES]);
  await tab.go("module", "seats", "calls", "reserve");
  await tab.call({ show: "aida", seat: "7", guest: "ann" }, '"guest": "ann"');
});

test("a command whose answers all get lost says so, and is sent again with its key", async () => {
  await tab.page.route("**/seats/reserve", (route) => route.fetch().then(() => route.abort()));
  await tab.call({ seat: "8" }, "The command may have taken effect");
  await tab.page.unrouteAll({ behavior: "wait" });
  await tab.press("Send again");
  await tab.sees('"guest": "ann"', tab.card("Answer"));
  tab.assertQuiet(/Failed to load resource: net::ERR_/);
});

test("the pages of the lake come and go with the catalog", async () => {
  await cluster.activate("catalog@2.0.0");
  const first = ["Lake", "Changes", "Branches", "Rules", "Cluster", "Maintenance"];
  await showsMenu([...first, "Modules", "seats", "Access", "SQL"]);
  await tab.go();
  await tab.sees("Welcome to Quorate");

  // This is the answer of a build without the feature `lake`.
  await tab.page.route("**/console/modules", async (route) => {
    const json = { ...(await (await route.fetch()).json()), has_catalog_pages: false };
    await route.fulfill({ json });
  });
  await tab.page.reload();
  await tab.sees("The Iceberg catalog is active, but this build of Quorate has no pages for it.");
  await showsMenu(["Modules", "seats", ...HOST_PAGES]);
  await tab.page.unrouteAll({ behavior: "wait" });

  // This is the answer after a skipped release, until `quorate upgrade`.
  await tab.page.route("**/console/modules", async (route) => {
    const json = { ...(await (await route.fetch()).json()), catalog_too_old: "it is too old" };
    await route.fulfill({ json });
  });
  await tab.page.reload();
  await tab.sees("The pages for the Iceberg catalog are missing: it is too old.");
  await showsMenu(["Modules", "seats", ...HOST_PAGES]);
  await tab.page.unrouteAll({ behavior: "wait" });

  await tab.run("CREATE DATABASE shop; USE shop");
  await tab.sees("In force: USE");
  await cluster.activate("kv@1.0.0");
  await showsMenu(["Modules", "kv", "seats", ...HOST_PAGES]);
  await tab.run("GET colour");
  await tab.sees("blue", tab.page.getByRole("table"));
});
