// Tests of the outboxes on a module's page. No file lists a receiver, so all requests wait.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { Cluster, eventually, moduleFile, setting } from "./cluster.js";
import { visit } from "./visit.js";

const SHOP = moduleFile("shop@1.0.0");
const cluster = new Cluster();
/** @type {import("./browser.js").Tab} */
let tab;

/** @param {...string} words */
const quorate = (...words) => promisify(execFile)(setting("PROGRAM"), words, { env: {} });

/** Starts the cluster from a backup with two orders, so that its outboxes are held. */
async function prepare() {
  const [original, backup] = [new Cluster(), join(cluster.folder, "shop.qbk")];
  try {
    await original.startWithoutRest(SHOP);
    await original.sql("CALL buy(7001, 500)", "CALL buy(7002, 500)");
    await quorate("backup", "save", backup, `--endpoints=127.0.0.1:${original.port + 1}`);
  } finally {
    await original.stop();
  }
  await cluster.startWithoutRest(SHOP, (folder, port) => {
    const place = [`--meta-dir=${folder}`, "--host=127.0.0.1", `--edit-log-port=${port}`];
    return quorate("backup", "restore", backup, ...place);
  });
}

visit(cluster, prepare, (opened) => {
  tab = opened;
});

test("an operator sees why requests wait, resumes the outboxes, and ends a request", async () => {
  await tab.go("module", "shop");
  await tab.sees("held", tab.row("7001"));
  await tab.shoot("outboxes");
  await tab.press("Resume", tab.card("Outboxes"));
  await tab.answer({}, "Resume outboxes", "The outboxes were resumed");
  await tab.sees("add [payments] to receivers_file", tab.row("7001"));

  await tab.press("End", tab.row("7001"));
  await tab.answer({}, "End request", "The request was ended");
  await tab.row("7001").waitFor({ state: "detached" });
  assert.deepEqual(await cluster.sql("SELECT `Key` FROM quorate.outbox"), [["7002"]]);
  await eventually(async () => {
    assert((await cluster.sql("CALL status(7001)")).flat().includes("AskThePayer"));
  });
});
