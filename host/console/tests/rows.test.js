// The rows that the console shows, compared with those of the engines, and the guards of its files.
//
// SPARK_FOLDER names the folder with Spark.

import assert from "node:assert/strict";
import { mkdirSync, readdirSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { launch, Tab } from "./browser.js";
import { Cluster, eventually, python, pythonWithDuckdb1, setting } from "./cluster.js";

const WRITERS = fileURLToPath(new URL("rows.py", import.meta.url));

const cluster = new Cluster();
const store = () => `http://127.0.0.1:${cluster.port + 5}`;
/** @type {import("playwright-core").Browser} */
let browser;
/** @type {Tab} */
let tab;

before(async () => {
  await cluster.start(1, () => {
    for (const name of Object.keys(process.env)) {
      if (name.startsWith("AWS_")) delete process.env[name];
    }
    Object.assign(process.env, {
      AWS_ENDPOINT_URL: store(),
      AWS_ACCESS_KEY_ID: "key",
      AWS_SECRET_ACCESS_KEY: "secret",
      AWS_REGION: "us-east-1",
      AWS_ALLOW_HTTP: "true",
      AWS_EC2_METADATA_DISABLED: "true",
      NO_PROXY: "127.0.0.1",
      no_proxy: "127.0.0.1",
    });
    return ["lake_worker = false"];
  });
  await cluster.sql("CREATE DATABASE lake.shop");
  browser = await launch();
  tab = await Tab.open(browser, cluster.urls[0]);
});

after(async () => {
  await browser?.close();
  await cluster.stop();
});

/**
 * Opens the rows of a table, and returns what the page shows.
 * @param {string} table
 */
async function shown(table, query = "", catalog = "lake") {
  const view = tab.page.locator(".rows");
  await tab.go("sql");
  await view.waitFor({ state: "detached" });
  await tab.page.goto(`${tab.url}#/lake/${catalog}/shop/${table}/rows?${query}`);
  await view.locator("table, .notice, .empty").first().waitFor();
  const rows = await view
    .locator("tbody tr")
    .evaluateAll((all) =>
      all.map((row) =>
        [...row.children].map((one) => (one.querySelector(".null") ? null : one.textContent)),
      ),
    );
  const note = (await view.locator(".notice, .empty").allInnerTexts()).join();
  return { note, columns: await view.locator("th").allTextContents(), rows: rows.sort() };
}

/** @param {string} engine */
async function compare(engine, catalog = "lake") {
  const printed = await python(WRITERS, engine, `http://127.0.0.1:${cluster.port + 4}`);
  const cases = JSON.parse(printed.slice(printed.lastIndexOf("\n") + 1));
  assert.notEqual(cases.length, 0);
  for (const { table, query, columns, rows } of cases) {
    const found = await shown(table, query, catalog);
    assert.deepEqual({ table, ...found }, { table, note: "", columns, rows: rows.sort() });
  }
  tab.assertQuiet();
}

/**
 * Calls a route of the console. All users have the password of root.
 * @param {string} user
 * @param {string} path
 * @param {object} [body]
 */
function call(user, path, body) {
  const login = `Basic ${btoa(`${user}:${cluster.password}`)}`;
  const headers = { Authorization: login, "Content-Type": "application/json" };
  const sent = body && { method: "POST", body: JSON.stringify(body) };
  return fetch(`${cluster.urls[0]}api/v1/console/${path}`, { headers, ...sent });
}

/** @param {string} table */
async function folderOf(table) {
  const answer = await call("root", `table?catalog=lake&namespace=shop&table=${table}`);
  return fileURLToPath((await answer.json()).metadata.location);
}

test("PyIceberg's rows have exact values, also after changes of the columns", async () => {
  await compare("pyiceberg");
  await shown("zstd");
  await tab.shoot("rows");
  await shown("evolved");
  await tab.page.getByLabel("Branch or tag").selectOption("twice");
  await tab.sees("All 4 rows");
});

test("the first rows of a large file need only its first pages", async () => {
  await tab.page.evaluate(() => performance.clearResourceTimings());
  assert.equal((await shown("large")).rows.length, 100);
  const sizes = await tab.page.evaluate(() =>
    performance.getEntriesByType("resource").map((one) => one.toJSON().decodedBodySize),
  );
  const bytes = sizes.reduce((sum, size) => sum + size, 0);
  // The first page is a dictionary of 4 MB.
  assert.ok(bytes > 10_000 && bytes < 6_000_000, `${bytes} bytes of 10 MB`);
});

test("rows that DuckDB has deleted or updated are gone", () => compare("duckdb"));

test("a delete that DuckDB 1.5 lists in another partition gives a reason and no row", async () => {
  await pythonWithDuckdb1(WRITERS, "stray", `http://127.0.0.1:${cluster.port + 4}`);
  const { note, rows } = await shown("stray");
  assert.deepEqual(rows, []);
  assert.match(note, /deletes rows of another partition/);
});

test("old rows get the defaults of new columns, and a variant is left out", async () => {
  const { note, rows } = await shown("newer");
  assert.match(note, /leaves out: anything$/);
  assert.deepEqual(rows, [
    ["0.1", "2024-01-02 03:04:05.123456789", "9007199254740993", "2020-01-01 00:00:00.500000"],
  ]);
});

test("Spark's position deletes, deletion vectors and equality deletes apply", async () => {
  await compare("spark");
  assert.equal((await shown("equal")).rows.length, 3);
  assert.match((await shown("orc")).note, /has the format ORC, not Parquet/);
});

test("a point in time has the rows of a table that was dropped since", async () => {
  const then = await shown("gzip");
  await cluster.sql(
    "CREATE TAG earlier ON CATALOG lake",
    "DROP TABLE lake.shop.gzip",
    "CREATE TABLE lake.shop.gzip (id INT)",
  );
  assert.equal((await shown("gzip")).note, "There are no rows.");
  assert.deepEqual(await shown("gzip", "", "lake@earlier"), then);
});

test("a damaged delete file or an unknown snapshot gives a reason and no row", async () => {
  assert.match((await shown("duck2", "snapshot=5")).note, /has no snapshot 5/);
  const folder = await folderOf("duck3");
  for (const name of readdirSync(folder, { recursive: true, encoding: "utf8" })) {
    if (name.endsWith(".puffin")) truncateSync(join(folder, name), 20);
  }
  const { note, rows } = await shown("duck3");
  assert.match(note, /puffin is shorter than it should be/);
  assert.deepEqual(rows, []);
});

test("the form tests a bucket and creates a catalog there, whose rows can be read", async () => {
  const server = join(setting("CLIENTS"), "bin/moto_server");
  cluster.run("sh", [
    "-c",
    'exec "$0" -H 127.0.0.1 -p "$1" 2>/dev/null',
    server,
    `${cluster.port + 5}`,
  ]);
  await eventually(() => fetch(`${store()}/bucket`, { method: "PUT" }));
  await tab.go("lake");
  await tab.press("New catalog");
  await tab.type("Name", "far", tab.dialog);
  for (const [url, result] of [
    ["s3://missing/far", "NoSuchBucket"],
    ["s3://bucket/far", "can write, read and delete"],
  ]) {
    await tab.type("Warehouse", url, tab.dialog);
    await tab.sees(url, tab.dialog);
    await tab.press("Test the access");
    await tab.sees(result, tab.dialog);
  }
  assert.doesNotMatch(await (await fetch(`${store()}/bucket`)).text(), /<Key>/);
  await tab.shoot("new-catalog");
  await tab.answer(
    { "Endpoint for engines": store() },
    "Create catalog",
    "The catalog was created",
  );
  assert.match(`${await cluster.sql("SHOW CREATE CATALOG far")}`, /history.retention. = .7d/);
  await compare("bucket", "far");
});

test("an operator can switch the rows off", async () => {
  await cluster.sql("ADMIN SET FRONTEND CONFIG ('console_rows' = 'false')");
  await eventually(async () => assert.match((await shown("zstd")).note, /console_rows is false/));
  await cluster.sql("ADMIN SET FRONTEND CONFIG ('console_rows' = 'true')");
  await eventually(async () => assert.equal((await shown("zstd")).rows.length, 3));
});

test("a user gets ranges of the files of own tables as downloads, and no other file", async () => {
  await cluster.sql("ALTER USER root IDENTIFIED BY 'a long secret'");
  cluster.password = "a long secret";
  await cluster.sql(
    `CREATE USER jack IDENTIFIED BY '${cluster.password}'`,
    "CREATE TABLE lake.shop.own (id INT)",
    "CREATE TABLE lake.shop.wages (id INT)",
    "GRANT SELECT ON TABLE lake.shop.own TO USER jack",
    "GRANT INSERT ON TABLE lake.shop.wages TO USER jack",
    "GRANT CREATE TABLE ON DATABASE lake.shop TO USER jack",
  );
  const [own, wages] = [await folderOf("own"), await folderOf("wages")];
  const [page, secret] = [`${own}/page.avro`, `${wages}/secret.avro`];
  writeFileSync(page, "<h1>own</h1>");
  writeFileSync(secret, "secret");
  symlinkSync(secret, `${own}/file.avro`);
  symlinkSync(wages, `${own}/folder`);
  mkdirSync(`${own}/empty.avro`);
  const get = (/** @type {string} */ location, more = {}, user = "jack") => {
    const asked = { catalog: "lake", namespace: "shop", table: "own", location, ...more };
    return call(user, `file?${new URLSearchParams(asked)}`);
  };
  assert.match(await (await get(page)).text(), /gives its users no access to files/);
  const vend = (/** @type {boolean} */ isOn) =>
    cluster.sql(
      `ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = '${isOn}')`,
    );
  await vend(true);
  const part = await get(page, { offset: 4, length: 3 });
  assert.equal(await part.text(), "own");
  const headers = [
    "content-type",
    "content-disposition",
    "x-content-type-options",
    "cache-control",
  ];
  assert.deepEqual(
    headers.map((name) => part.headers.get(name)),
    ["application/octet-stream", "attachment", "nosniff", "no-store"],
  );
  assert.equal((await get(page, {}, "nobody")).status, 401);
  /** @type {[number, string, object?][]} */
  const refused = [
    [403, secret],
    [403, `${own}/page.html`],
    [403, secret, { table: "wages" }],
    [403, join(cluster.folder, "fe1/state.avro")],
    [400, `${own}/../${basename(wages)}/secret.avro`],
    [404, `${own}/%2e%2e/${basename(wages)}/secret.avro`],
    [400, `${own}/file.avro`],
    [400, `${own}/folder/secret.avro`],
    [404, `${own}/empty.avro`],
    [400, page, { length: (8 << 20) + 1 }],
    [400, page, { offset: 2n ** 64n - 1n }],
  ];
  for (const [status, location, more] of refused) {
    assert.equal((await get(location, more)).status, status, location);
  }

  // With vending, jack could not choose the location of the dropped table.
  await vend(false);
  await cluster.sql("DROP TABLE lake.shop.wages");
  const placed = `PROPERTIES ('location' = 'file://${wages}')`;
  const statement = `CREATE TABLE lake.shop.wages (id INT) ${placed}`;
  assert.equal((await (await call("jack", "statement", { statement })).json()).error, undefined);
  await cluster.sql("GRANT SELECT ON TABLE lake.shop.wages TO USER jack");
  assert.match(await (await get(secret, { table: "wages" })).text(), /files of other tables/);
});

test("only a creator of catalogs may test a store, and only a permitted one", async () => {
  const tested = async (/** @type {string} */ user, /** @type {object} */ body) =>
    (await call(user, "store", body)).json();
  const location = `file://${cluster.folder}/new`;
  assert.equal((await tested("jack", { location })).code, 5203);
  await cluster.sql("GRANT CREATE EXTERNAL CATALOG ON SYSTEM TO USER jack");
  assert.match((await tested("jack", { location })).error, /the FILE privilege/);
  assert.deepEqual(await tested("root", { location }), {});
  assert.deepEqual(readdirSync(join(cluster.folder, "new")), []);
  assert.match(
    (await tested("root", { location: `file://${cluster.folder}/fe1` })).error,
    /overlaps/,
  );
  assert.match((await tested("root", { location: "http://127.0.0.1" })).error, /must begin with/);
  assert.match((await tested("root", { location: store() })).error, /put the endpoint into/);
  assert.match((await tested("root", { location, endpoint: store() })).error, /unknown field/);
});
