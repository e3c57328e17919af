// The console with a real bucket: a catalog with vended credentials, and scheduled backups.
//
// QUORATE_ENGINES names the folder with MinIO, which checks signatures and the policies of keys.

import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Tab } from "./browser.js";
import { Cluster, eventually, python, setting } from "./cluster.js";
import { LAPTOP } from "./shown.js";
import { visit } from "./visit.js";

const [KEY, SECRET] = ["quorate", "quorate-secret"];
const cluster = new Cluster();
const file = (/** @type {string} */ name) => join(cluster.folder, name);
const store = () => `http://127.0.0.1:${cluster.port + 5}`;
/** @type {import("playwright-core").Browser} */
let browser;

/** Writes the files with keys, and returns the lines of fe.conf that name them. */
function keyFiles() {
  const files = {
    storage_keys_file: [
      `AWS_ENDPOINT_URL=${store()}`,
      "AWS_ALLOW_HTTP=true",
      "AWS_REGION=us-east-1",
      `AWS_ACCESS_KEY_ID=${KEY}`,
      `AWS_SECRET_ACCESS_KEY=${SECRET}`,
    ],
    engine_keys_file: [
      "[write s3://bucket]",
      "assume-role = arn:aws:iam::123456789012:role/engines",
      `s3.access-key-id = ${KEY}`,
      `s3.secret-access-key = ${SECRET}`,
      "client.region = us-east-1",
      `s3.endpoint = ${store()}`,
      `sts.endpoint = ${store()}`,
      "s3.path-style-access = true",
    ],
  };
  return Object.entries(files).map(([key, lines]) => {
    writeFileSync(file(key), `${lines.join("\n")}\n`, { mode: 0o600 });
    return `${key} = ${file(key)}`;
  });
}

/** @param {string} script has MinIO's administrator as the client `s3` */
function administer(script) {
  const client = `import boto3
s3 = boto3.client("s3", endpoint_url="${store()}", region_name="us-east-1",
                  aws_access_key_id="${KEY}", aws_secret_access_key="${SECRET}")`;
  return python("-c", `${client}\n${script}`);
}

async function prepare() {
  // No program gets keys from the environment, so an engine has only those that the catalog vends.
  for (const name of Object.keys(process.env)) {
    if (name.startsWith("AWS_")) delete process.env[name];
  }
  Object.assign(process.env, {
    AWS_EC2_METADATA_DISABLED: "true",
    NO_PROXY: "127.0.0.1",
    no_proxy: "127.0.0.1",
    MINIO_ROOT_USER: KEY,
    MINIO_ROOT_PASSWORD: SECRET,
    MINIO_UPDATE: "off",
    MINIO_BROWSER: "off",
  });
  await cluster.start(1, () => [...keyFiles(), "lake_worker = false"]);
  const words = ["server", "--quiet", "--address", new URL(store()).host];
  const folders = ["--certs-dir", file("minio-certs"), file("minio")];
  cluster.run(join(setting("ENGINES"), "bin/minio"), [...words, ...folders]);
  await eventually(async () => assert((await fetch(`${store()}/minio/health/cluster`)).ok));
  await administer('for name in ("bucket", "backups"): s3.create_bucket(Bucket=name)');
  await cluster.sql(
    "CREATE USER etl IDENTIFIED BY 'secret'",
    "SET PASSWORD FOR root = PASSWORD('secret')",
  );
  cluster.password = "secret";
}

visit(cluster, prepare, (_, launched) => {
  browser = launched;
});

/**
 * Opens a page as a user, in a tab that ends with the test.
 * @param {import("node:test").TestContext} context
 * @param {string} user
 * @param {...string} path
 */
async function openAs(context, user, ...path) {
  const tab = await Tab.open(browser, cluster.urls[0]);
  context.after(() => tab.page.context().close());
  await tab.page.setViewportSize(LAPTOP);
  await tab.go(...path);
  await tab.logIn(user, "secret");
  return tab;
}

const APPEND = `import sys, pyarrow as pa
from pyiceberg.catalog import load_catalog
store = {"s3.endpoint": sys.argv[3], "s3.region": "us-east-1"}
far = load_catalog("far", uri=sys.argv[1], warehouse="far", token=sys.argv[2], **store)
far.load_table("shop.guests").append(pa.table({"id": [1, 2], "name": ["Ada", "Grace"]}))`;

test("a catalog from the form vends credentials, and only then does a user get rows", async (t) => {
  const root = await openAs(t, "root", "lake");
  await root.press("New catalog");
  const values = {
    Name: "far",
    Warehouse: "s3://bucket/far",
    "Region for engines": "us-east-1",
    "Endpoint for engines": store(),
    Engines: "Get keys from the catalog (credential vending)",
  };
  await root.answer(values, "Create catalog", "The catalog was created");
  const [[, , token]] = await cluster.sql(
    "CREATE DATABASE far.shop",
    "CREATE TABLE far.shop.guests (id BIGINT, name STRING)",
    "GRANT SELECT, INSERT ON TABLE far.shop.guests TO etl",
    "CREATE TOKEN FOR etl",
  );
  await python("-c", APPEND, cluster.restUrls()[0], `${token}`, store());
  root.assertQuiet();

  const etl = await openAs(t, "etl", "lake", "far", "shop", "guests", "rows");
  await etl.sees("All 2 rows");
  const cells = etl.card("Rows").locator("tbody td");
  assert.deepEqual(await cells.allTextContents(), ["1", "Ada", "2", "Grace"]);
  await etl.shoot("bucket-rows");
  await etl.go("lake", "far", "shop", "guests", "files");
  await etl.sees(".parquet");
  etl.assertQuiet();

  await cluster.sql(
    "ALTER CATALOG far SET ('iceberg.catalog.vended-credentials-enabled' = 'false')",
  );
  await etl.go("lake", "far", "shop", "guests", "rows");
  await etl.sees("vended-credentials-enabled", etl.card("Rows"));
  assert.equal(await cells.count(), 0);
  etl.assertQuiet(/status of 403/);
});

test("a backup that is scheduled in the console arrives whole in the bucket, and is listed", async (t) => {
  const root = await openAs(t, "root", "cluster");
  const card = root.card("Backups");
  await root.press("Schedule", card);
  await root.answer({ Location: "s3://backups/quorate" }, "Save", "The schedule was saved");
  const listed = await card
    .getByText(/\.qbk$/)
    .first()
    .innerText();
  await root.shoot("bucket-backups");

  const keys = await administer(
    'for one in s3.list_objects_v2(Bucket="backups")["Contents"]: print(one["Key"])',
  );
  const key = keys.split("\n").find((one) => one.endsWith(`/${listed}`));
  assert.match(`${key}`, /^quorate\//, keys);
  const words = [
    "backup",
    "verify",
    `s3://backups/${key}`,
    "--keys-file",
    file("storage_keys_file"),
  ];
  const [code] = await once(cluster.run(setting("PROGRAM"), words), "exit");
  assert.equal(code, 0);
  root.assertQuiet();
});
