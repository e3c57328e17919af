// Catalog and console with TLS, and behind the nginx of docs/operate/network.md.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:http2";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";
import { launch, Tab } from "./browser.js";
import { Cluster, duckdbRows, eventually, python, setting } from "./cluster.js";
import { manualBlock, startNginx } from "./nginx.js";

const cluster = new Cluster();
const file = (/** @type {string} */ name) => join(cluster.folder, name);
const port = () => cluster.port + 5;
const site = () => `https://localhost:${port()}`;
/** @type {import("playwright-core").Browser} */
let browser;

/**
 * Calls nginx. From 127.0.0.1, the test counts as one more proxy, which may name any `client`.
 * @param {string} path
 * @param {{client?: string, from?: string, login?: string, body?: string}} options
 */
async function call(path, { client, from = "127.0.0.1", login, body }) {
  const sent = request(`https://127.0.0.1:${port()}${path}`, {
    method: body ? "POST" : "GET",
    headers: client ? { "X-Forwarded-For": client } : {},
    auth: login,
    localAddress: from,
    ca: readFileSync(file("lake.crt")),
    agent: false,
  });
  const [answer] = await once(sent.end(body), "response");
  return `${answer.statusCode} ${await text(answer)}`;
}

before(async () => {
  await cluster.start(1, () => [
    ...manualBlock(cluster, "properties", port()).split("\n"),
    `sys_log_dir = ${file("log")}`,
  ]);
  const issuer = await cluster.startProvider([`${site()}/quorate/`]);
  await cluster.sql(
    "CREATE DATABASE lake.shop",
    "CREATE TABLE lake.shop.`a+b` (id BIGINT)",
    "CREATE USER etl IDENTIFIED BY 'new' DEFAULT ROLE db_admin",
    "CREATE USER 'grace'@'10.1.7.%' IDENTIFIED BY 'right' DEFAULT ROLE db_admin",
    `CREATE SECURITY INTEGRATION company PROPERTIES ("type" = "oauth2", "required_issuer" = "${issuer}",
     "required_audience" = "quorate", "client_id" = "console")`,
    "SET PASSWORD FOR root = PASSWORD('secret')",
  );
  cluster.password = "secret";
  startNginx(cluster, manualBlock(cluster, "nginx", port()));
  process.env.REQUESTS_CA_BUNDLE = file("lake.crt");
  assert.equal(await eventually(() => call("/quorate/livez", {})), "200 ok\n");
  browser = await launch();
});

after(async () => {
  await browser?.close();
  await cluster.stop();
});

test("a person logs in by password, and the lines of the console connect both engines", async () => {
  const tab = await Tab.open(browser, `${site()}/quorate`);
  await tab.go("lake", "lake", "shop", "a+b", "connect");
  await tab.logIn("etl", "new");
  await tab.sees(`uri="${site()}/catalog"`);
  const lines = (await tab.lines("PyIceberg")).replace('token="TOKEN"', 'credential="etl:new"');
  await python("-c", `${lines}\nimport pyarrow\ntable.append(pyarrow.table({"id": [1, 2, 3]}))`);
  const [[, , token]] = await cluster.sql("CREATE TOKEN FOR etl");
  const script = `INSTALL httpfs; LOAD httpfs; SET ca_cert_file = '${file("lake.crt")}';
    ${(await tab.lines("DuckDB")).replace("'TOKEN'", `'${token}'`)}`;
  assert.deepEqual(await duckdbRows(script), [[1], [2], [3]]);
  tab.assertQuiet();
  await tab.page.context().close();
});

test("a user of a service beside the catalog makes a call, and sees its row", async () => {
  await cluster.activate("seats@1.0.0", "BESIDE");
  await cluster.sql(
    "CREATE USER clerk IDENTIFIED BY 'c'",
    "GRANT USE MODULE ON MODULE seats TO clerk",
  );
  const tab = await Tab.open(browser, `${site()}/quorate/`);
  await tab.go("module", "seats", "calls", "reserve");
  await tab.logIn("clerk", "c");
  await tab.call({ show: "aida", seat: "7", guest: "ann" }, '"guest": "ann"');
  await tab.sees("Calls that the answering frontend got", tab.card("Figures"));
  await tab.showsFigure("Calls", "1");
  assert.deepEqual((await tab.menu()).slice(0, 2), ["Lake", "Changes"]);
  await tab.go("module", "seats", "tables", "seats", "seats");
  await tab.sees("ann", tab.row("aida"));
  tab.assertQuiet();
  await tab.page.context().close();
});

test("a browser holds ten streams that no proxy may compress, and still calls", async () => {
  const tab = await Tab.open(browser, `${site()}/quorate/`);
  await tab.go("sql");
  // A browser counts the connections of all its tabs together, so one tab stands for many.
  const answers = await tab.page.evaluate(async () => {
    const options = {
      headers: { Authorization: `Basic ${btoa("etl:new")}`, "Content-Type": "application/json" },
      signal: AbortSignal.timeout(60_000),
    };
    const follow = () => fetch("/modules/seats/events", { ...options, cache: "no-store" });
    const streams = await Promise.all(Array.from({ length: 10 }, follow));
    const body = JSON.stringify({ show: "none" });
    const taken = await fetch("/modules/seats/taken", { ...options, method: "POST", body });
    return [...streams.map((stream) => stream.headers.get("Cache-Control")), await taken.json()];
  });
  assert.deepEqual(answers, [...Array(10).fill("no-store, no-transform"), []]);
  await tab.page.context().close();
});

test("the identity provider sends a person back to the console's path", async () => {
  const tab = await Tab.open(browser, `${site()}/quorate/`);
  await tab.go("sql");
  await tab.logInAtProvider("ada");
  await tab.sees("company:ada");
  assert.equal(tab.page.url(), `${site()}/quorate/#/sql`);
  await tab.page.context().close();
});

test("a page with TLS offers no line without it, and knows a proxy's error from a refusal", async () => {
  const tab = await Tab.open(browser, `${site()}/quorate/`);
  const about = await (await fetch(`${cluster.urls[0]}api/v1/console`)).json();
  const json = { ...about, catalog_url: null };
  await tab.page.route("**/api/v1/console", (route) => route.fulfill({ json }));
  await tab.go("lake", "lake", "shop", "a+b", "connect");
  await tab.logIn("etl", "new");
  await tab.sees("public_catalog_url");
  assert.doesNotMatch(await tab.card("Connect an engine").innerText(), /http:/);
  await tab.page.route("**/statement", (route) => route.fulfill({ status: 504, body: "<html>" }));
  const reload = tab.page.waitForResponse((it) =>
    /CURRENT_USER/.test(`${it.request().postData()}`),
  );
  await tab.run("CREATE DATABASE lake.late");
  await (await reload).finished();
  await tab.settle();
  const draft = await tab.page.getByLabel("Statements", { exact: true }).inputValue();
  assert.equal(draft, "CREATE DATABASE lake.late");
  await tab.sees("The request may have taken effect");
  // The page has tried no inner address, which its policy would have refused with another error.
  tab.assertQuiet(/status of 504/);
  await tab.page.context().close();
});

test("networks, hosts of users and the audit log go by the address of the client", async () => {
  const login = "grace:right";
  for (const path of ["/catalog/v1/lake/namespaces", "/quorate/api/v1/console/metrics"]) {
    assert.match(await call(path, { login, client: "10.1.7.1" }), /^200/);
    assert.match(await call(path, { login, client: "10.1.8.1" }), /^401 .*'grace'@'10.1.8.1'/);
    assert.match(await call(path, { login, client: "10.2.0.1" }), /^403 .*10.2.0.1 is neither/);
    assert.match(await call(path, { login, client: "unknown" }), /^403 .*X-Forwarded-For/);
    const claimed = await call(path, { login, client: "10.1.7.1", from: "127.0.0.9" });
    assert.match(claimed, /^401 .*'grace'@'127.0.0.9'/);
  }
  await eventually(() =>
    assert.match(readFileSync(file("log/fe.audit.log"), "utf8"), /Client=10.1.8.1\b.*User=grace/),
  );
  const grpc = connect(`http://127.0.0.1:${cluster.port + 1}`);
  const sent = grpc.request({
    ":method": "POST",
    ":path": "/quorate.v1.Client/Execute",
    "content-type": "application/grpc",
    "x-forwarded-for": "10.2.0.1",
  });
  const [answer] = await once(sent.end(), "response");
  grpc.destroy();
  assert.match(decodeURIComponent(answer["grpc-message"]), /10.2.0.1 is neither/);
});

test("a job with an old password keeps nobody out, not even on its own machine", async () => {
  const token = (/** @type {string} */ login, /** @type {string} */ client) =>
    call("/catalog/v1/oauth/tokens", { login, client, body: "grant_type=client_credentials" });
  const tasks = Array.from({ length: 100 }, () => token("etl:old", "10.1.7.2"));
  await Promise.race(tasks);
  const others = [token("grace:right", "10.1.7.2"), token("etl:new", "10.1.7.3")];
  for (const answer of await Promise.all(others)) assert.match(answer, /^200/);
  for (const answer of await Promise.all(tasks)) {
    assert.match(answer, /^401 .*using password|^503 .*was not checked/);
  }
});

describe("three frontends with certificates", () => {
  const secure = new Cluster();
  const own = (/** @type {string} */ name) => join(secure.folder, name);
  const balancerPort = () => secure.port + 15;

  before(async () => {
    for (const words of [["create-ca"], ["create-node", "127.0.0.1", "localhost", "--out=node"]]) {
      const env = { PATH: process.env.PATH };
      execFileSync(setting("PROGRAM"), ["cert", ...words], { cwd: secure.folder, env });
    }
    await secure.start(3, () => [
      ...manualBlock(secure, "properties", balancerPort()).split("\n"),
      `tls_dir = ${own("node")}`,
      "lake_worker = false",
    ]);
    await secure.sql("SET PASSWORD FOR root = PASSWORD('secret')");
    secure.password = "secret";
  });
  after(() => secure.stop());

  /**
   * Logs in at an address, kills the leader, and changes something on the same page.
   * @param {Tab} tab
   * @param {number} leader
   * @param {string} database
   */
  async function outlives(tab, leader, database) {
    await tab.go("cluster");
    await tab.logIn("root", secure.password);
    await tab.sees("3 of 3");
    secure.kill(leader);
    try {
      await tab.sees("2 of 3");
      await eventually(() => secure.sql("CREATE DATABASE IF NOT EXISTS lake.elected"));
      await tab.go("lake", "lake");
      await tab.press("New database");
      await tab.answer({ Name: database }, "Create database", "The database was created");
      await tab.sees(database, tab.card("Databases"));
      assert((await secure.sql("SHOW DATABASES FROM lake")).flat().includes(database));
    } finally {
      await tab.page.context().close();
      await secure.restart(leader);
    }
  }

  test("a page from a frontend with TLS goes on at another one, and never without TLS", async () => {
    const leader = await eventually(() => secure.leader());
    const tab = await Tab.open(browser, secure.urls[leader].replace("http:", "https:"));
    const origins = new Set();
    tab.page.on("request", (sent) => {
      if (sent.method() === "POST") origins.add(new URL(sent.url()).origin);
    });
    const encrypted = secure.urls.map((url) => `https://${new URL(url).host}`);
    await outlives(tab, leader, "encrypted");
    assert(origins.size > 1, "the page has called another frontend");
    for (const origin of origins) assert(encrypted.includes(origin), origin);
    tab.assertQuiet(/Failed to load resource: net::ERR_/);
  });

  test("a load balancer spreads one login over all frontends, and hides the loss of one", async () => {
    const hosts = secure.urls.map((url) => new URL(url).host);
    const servers = hosts.map((host) => `server ${host};`);
    const conf = manualBlock(secure, "nginx", balancerPort())
      .replace(servers[0], servers.join(" "))
      .replaceAll("proxy_pass http://", "proxy_pass https://")
      .replace(/(?<=proxy_ssl_trusted_certificate ).*;/, `${own("certs/ca.crt")};`)
      .replace(" http2;", ` http2; access_log ${own("nginx.log")} upstreams;`);
    startNginx(secure, `log_format upstreams '$request_method $status $upstream_addr';\n${conf}`);
    const tab = await Tab.open(browser, `https://localhost:${balancerPort()}/quorate/`);
    const probe = `https://127.0.0.1:${balancerPort()}/quorate/livez`;
    await eventually(async () => assert((await tab.page.request.get(probe)).ok()));

    await outlives(tab, await eventually(() => secure.leader()), "balanced");
    const answered = readFileSync(own("nginx.log"), "utf8").split("\n");
    for (const host of hosts) assert(answered.includes(`POST 200 ${host}`), host);
    tab.assertQuiet(/status of 502/);
  });
});
