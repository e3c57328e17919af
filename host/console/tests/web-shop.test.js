// The application of the template `web` in a browser, on real clusters.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { json } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { launch, Tab } from "./browser.js";
import { Cluster, eventually, freePorts } from "./cluster.js";
import { WebProject } from "./web-project.js";

const SIGNING_KEY = Buffer.from("signing-key-of-the-test-01234567");
const project = new WebProject();
/** @type {import("playwright-core").Browser} */
let browser;

before(async () => {
  await project.create("shop");
  browser = await launch();
});
after(async () => {
  await browser?.close();
  project.remove();
});

/** A payment provider that charges once for each key, and answers only when the test says so. */
class Payments {
  /** @type {Map<unknown, unknown>} by their idempotency keys */
  charges = new Map();
  requests = 0;
  #gate = new EventTarget();
  #opened = once(this.#gate, "open");
  server = createServer(async (request, response) => {
    this.charges.set(request.headers["idempotency-key"], await json(request));
    this.requests++;
    await this.#opened;
    response.writeHead(202).end();
  });

  /**
   * Answers all requests, and sends the webhook of an order.
   * @param {string} frontend
   * @param {string} order
   */
  async confirm(frontend, order) {
    this.#gate.dispatchEvent(new Event("open"));
    const body = JSON.stringify({ type: "charge.succeeded", order });
    const seconds = Math.floor(Date.now() / 1000);
    const signature = createHmac("sha256", SIGNING_KEY).update(`first.${seconds}.${body}`);
    const headers = {
      "webhook-id": "first",
      "webhook-timestamp": `${seconds}`,
      "webhook-signature": `v1,${signature.digest("base64")}`,
    };
    const url = `${frontend}/modules/shop/hooks/payments`;
    assert.equal((await fetch(url, { method: "POST", headers, body })).status, 200);
  }
}

/** @param {string} url */
async function openShop(url) {
  const tab = await Tab.open(browser, url);
  await tab.page.goto(url);
  await tab.sees("60 of 60 seats are free");
  return tab;
}

/**
 * @param {Tab} tab
 * @param {string} name such as `C5, taken`
 */
const seesSeat = (tab, name) => tab.page.getByRole("button", { name, exact: true }).waitFor();

/**
 * Starts a cluster with the shop, and a server of the built page. Returns the address of that page.
 * @param {Cluster} cluster
 * @param {Payments} payments
 */
async function deploy(cluster, payments) {
  const port = await freePorts();
  const origin = `http://127.0.0.1:${port}`;
  await once(payments.server.listen(port + 1, "127.0.0.1"), "listening");
  const receivers = join(project.folder, "target/test.conf");
  await project.run("npm run client");
  writeFileSync(
    receivers,
    `[payments]\nurl = http://127.0.0.1:${port + 1}\nmodules = shop\nsignature = standard\n` +
      `signature_secret = whsec_${SIGNING_KEY.toString("base64")}\n`,
  );
  const first = join(project.folder, "target/first.wasm");
  copyFileSync(join(project.folder, "target/module.wasm"), first);
  const flags = ["--module", first, "--receivers", receivers];
  await cluster.start(3, () => [`receivers_file = ${receivers}`], flags);

  const issuer = await cluster.startProvider([`${origin}/`]);
  await cluster.sql(
    `CREATE SECURITY INTEGRATION customers PROPERTIES ("type" = "jwt", "required_audience" = "shop",
      "required_issuer" = "${issuer}", "group_prefix" = "customers/")`,
    `ADMIN SET FRONTEND CONFIG ("allowed_origins" = "${origin}")`,
    "SET PASSWORD FOR root = PASSWORD('of-the-test')",
  );
  cluster.password = "of-the-test";

  // Both pages begin at the leader, so both lose their frontend with it.
  const frontends = cluster.restUrls(await cluster.leader()).join(",");
  await project.run("npm run page", { VITE_FRONTENDS: frontends, VITE_ISSUER: issuer });
  const vite = join(project.folder, "node_modules/vite/bin/vite.js");
  const place = [join(project.folder, "page"), "--host=127.0.0.1", `--port=${port}`];
  cluster.run(process.execPath, [vite, "preview", ...place]);
  await eventually(() => fetch(origin));
  return `${origin}/`;
}

test("`npm run dev` lets a new user sign up and buy a seat, with no account anywhere", async (t) => {
  const [port, basePort] = [await freePorts(), await freePorts()];
  const options = project.options({ PORT: `${port}`, BASE_PORT: `${basePort}` });
  const dev = spawn("npm", ["run", "dev"], {
    ...options,
    detached: true,
    stdio: ["ignore", "pipe", "inherit"],
  });
  t.after(async () => {
    if (dev.exitCode !== null) return;
    // Ctrl-C reaches the whole group of processes.
    process.kill(-Number(dev.pid), "SIGINT");
    await eventually(() => assert.rejects(fetch(`http://127.0.0.1:${basePort + 3}/readyz`)));
  });
  for await (const line of createInterface(dev.stdout)) if (line.includes("Ctrl-C")) break;
  dev.stdout.resume();

  const tab = await openShop(`http://127.0.0.1:${port}/`);
  const asVisitor = `http://127.0.0.1:${basePort + 4}/modules/shop/mySeats`;
  assert.equal((await fetch(asVisitor, { method: "POST" })).status, 401);
  for (const [way, email, seat, outcome] of [
    ["Sign up", "ann@example.com", "A1", /^Paid$/],
    ["Sign in", "declined@example.com", "A2", /The payment has failed/],
  ]) {
    await tab.press(`${way}`);
    await tab.type("E-mail", `${email}`);
    await tab.press("Continue");
    await tab.sees("Choose a free seat");
    await tab.press(`${seat}, free`);
    await tab.press("Pay");
    await tab.sees(outcome);
    await tab.press("Sign out");
  }
  await tab.sees("Take your seat");
  await tab.sees("59 of 60 seats are free");
  tab.assertQuiet();
});

test("a payment outlives the leader and a swap, with one charge and two right pages", async (t) => {
  const [cluster, payments] = [new Cluster(), new Payments()];
  t.after(() => {
    payments.server.close().closeAllConnections();
    return cluster.stop();
  });
  const url = await deploy(cluster, payments);
  project.edit("src/service.ts", "F: 3000", "F: 3000, G: 2000");
  project.edit("package.json", '"version": "0.1.0"', '"version": "0.2.0"');
  await project.run("npm run client");

  const [visitor, customer] = [await openShop(url), await openShop(url)];
  await customer.press("Sign up");
  await customer.type("E-mail", "ann@example.com");
  await customer.type("Password", "of-ann");
  await customer.press("Sign up");
  await customer.sees("Choose a free seat");
  await customer.press("C5, free");
  await seesSeat(visitor, "C5, taken");
  await customer.sees("Held until");
  await customer.shoot("web-held");
  await customer.press("Pay");

  // The provider has charged, and the leader dies before it hears of that.
  await eventually(() => assert.equal(payments.requests, 1));
  const leader = await cluster.leader();
  cluster.kill(leader);
  await eventually(() => assert(payments.requests > 1));
  await cluster.restart(leader);
  await cluster.activate("shop@0.2.0", "", join(project.folder, "target/module.wasm"));
  for (const tab of [visitor, customer]) await tab.sees("69 of 70 seats are free");
  await customer.sees("Waiting for the payment");

  const [{ order }] = /** @type {{order: string}[]} */ ([...payments.charges.values()]);
  await eventually(() => payments.confirm(cluster.restUrls()[0], order));
  await customer.sees(/^Paid$/);
  await eventually(async () => {
    assert.deepEqual(await cluster.sql("SELECT `Key` FROM quorate.outbox"), []);
  });
  const charge = { order, cents: 4500, email: "ann@example.com" };
  assert.deepEqual([...payments.charges.values()], [charge]);
  assert.equal(await customer.card("Your orders").getByRole("listitem").count(), 1);
  await seesSeat(customer, "C5, yours");
  await seesSeat(visitor, "C5, taken");
  await visitor.sees("69 of 70 seats are free");

  await visitor.shoot("web-visitor");
  await customer.shoot("web-paid");
  for (const tab of [visitor, customer]) {
    assert.equal(await tab.page.getByRole("alert").count(), 0);
    tab.assertQuiet(/Failed to load resource/);
  }
});
