// The lines with which each engine opens a catalog or a table.

import { about, frontend } from "../../core/server.js";
import { name } from "../../core/sql.js";
import { html, useShared, useState } from "../../core/view.js";
import { card, mono, notice } from "../../parts/basics.js";
import { code } from "../../parts/code.js";

/**
 * @typedef {object} Target
 * @property {string} uri
 * @property {string} catalog has only letters, digits and `_`
 * @property {string} warehouse the catalog, perhaps with a branch or a point in time
 * @property {string[]} table database and name, or nothing
 * @property {boolean} needsLogin
 */

/** @param {...string} parts */
const standard = (...parts) => parts.map((part) => `"${part.replaceAll('"', '""')}"`).join(".");

/** @param {string[]} table */
const levels = ([database, table]) => [...database.split("."), table];

/** @type {Record<string, (target: Target) => (string | false)[][]>} */
const ENGINES = {
  PyIceberg: ({ uri, catalog, warehouse, table, needsLogin }) => [
    [
      "from pyiceberg.catalog import load_catalog",
      "",
      `catalog = load_catalog("${catalog}", uri="${uri}", warehouse="${warehouse}"${needsLogin ? ', token="TOKEN"' : ""})`,
      table.length > 0 &&
        `table = catalog.load_table((${levels(table)
          .map((part) => JSON.stringify(part))
          .join(", ")}))`,
    ],
  ],
  DuckDB: ({ uri, catalog, warehouse, table, needsLogin }) => [
    [
      "INSTALL iceberg; LOAD iceberg;",
      needsLogin && "CREATE SECRET quorate (TYPE iceberg, TOKEN 'TOKEN');",
      `ATTACH '${warehouse}'${warehouse === catalog ? "" : ` AS ${catalog}`} (TYPE iceberg, ENDPOINT '${uri}', ${needsLogin ? "SECRET quorate" : "AUTHORIZATION_TYPE 'none'"}, REMOVE_FILES_ON_DELETE false);`,
      table.length > 0 && `SELECT * FROM ${standard(catalog, ...table)} LIMIT 10;`,
    ],
  ],
  Trino: ({ uri, catalog, warehouse, table, needsLogin }) => [
    [
      `# etc/catalog/${catalog}.properties`,
      "connector.name=iceberg",
      "iceberg.catalog.type=rest",
      `iceberg.rest-catalog.uri=${uri}`,
      `iceberg.rest-catalog.warehouse=${warehouse}`,
      needsLogin && "iceberg.rest-catalog.security=OAUTH2",
      needsLogin && "iceberg.rest-catalog.oauth2.credential=USER:TOKEN",
    ],
    [table.length > 0 && `SELECT * FROM ${standard(catalog, ...table)} LIMIT 10;`],
  ],
  Spark: ({ uri, catalog, warehouse, table, needsLogin }) => [
    [
      "# conf/spark-defaults.conf",
      `spark.sql.catalog.${catalog}=org.apache.iceberg.spark.SparkCatalog`,
      `spark.sql.catalog.${catalog}.type=rest`,
      `spark.sql.catalog.${catalog}.uri=${uri}`,
      `spark.sql.catalog.${catalog}.warehouse=${warehouse}`,
      `spark.sql.catalog.${catalog}.rest-catalog-purge=true`,
      needsLogin && `spark.sql.catalog.${catalog}.credential=USER:TOKEN`,
    ],
    [table.length > 0 && `SELECT * FROM ${name(catalog, ...levels(table))} LIMIT 10;`],
  ],
  StarRocks: ({ uri, catalog, warehouse, table, needsLogin }) => [
    [
      `CREATE EXTERNAL CATALOG ${name(catalog)} PROPERTIES (`,
      '  "type" = "iceberg",',
      '  "iceberg.catalog.type" = "rest",',
      needsLogin && '  "iceberg.catalog.security" = "oauth2",',
      needsLogin && '  "iceberg.catalog.oauth2.credential" = "USER:TOKEN",',
      `  "iceberg.catalog.uri" = "${uri}",`,
      `  "iceberg.catalog.warehouse" = "${warehouse}"`,
      ");",
      table.length > 0 && `SELECT * FROM ${name(catalog, ...table)} LIMIT 10;`,
    ],
  ],
};

/**
 * @param {string} problem
 * @param {string} setting
 */
function advice(problem, setting) {
  const text = [`${problem} Set `, mono(setting), " in fe.conf."];
  return card({ title: "Connect an engine" }, notice("warn", text));
}

/** @param {{names: string[]}} props */
export function Engines({ names: [warehouse, ...table] }) {
  // Engines such as Trino turn the names in a query into small letters.
  const catalog = warehouse.replace(/@.*/s, (rest) => rest.replace(/\W/g, "_").toLowerCase());
  const [engine, setEngine] = useState("PyIceberg");
  const [cluster, { address }] = [useShared(about), useShared(frontend)];
  if (!cluster?.catalog_url && !cluster?.rest_port) {
    return advice("This frontend has no port for engines.", "rest_port = 8181");
  }
  if (!cluster.catalog_url && !cluster.rest_tls && location.protocol === "https:") {
    const problem = "The port for engines has no TLS, and their public address is unknown.";
    return advice(problem, "public_catalog_url");
  }
  const { hostname } = new URL(`http://${address}`);
  const own = `${cluster.rest_tls ? "https" : "http"}://${hostname}:${cluster.rest_port}`;
  const uri = cluster.catalog_url ?? own;
  const isGuess = !cluster.catalog_url && !cluster.frontends.includes(location.host);
  const doubt = isGuess ? " If engines need another address, set public_catalog_url." : "";
  const blocks = ENGINES[engine]({ uri, catalog, warehouse, table, needsLogin: !cluster.open })
    .map((lines) => lines.filter((line) => line !== false).join("\n"))
    .filter(Boolean);
  const choices = Object.keys(ENGINES).map(
    (one) =>
      html`<button type="button" aria-pressed=${one === engine} onClick=${() => setEngine(one)}>${one}</button>`,
  );
  const token = cluster.open ? "" : " A TOKEN comes from the page Access, or from your provider.";
  return card(
    {
      title: "Connect an engine",
      note: `For a bucket, the engine also needs its keys.${token}${doubt}`,
    },
    html`<div class="inner"><div class="choices">${choices}</div>${blocks.map(code)}</div>`,
  );
}
