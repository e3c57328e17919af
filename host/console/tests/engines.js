// Lets DuckDB and PyIceberg write the tables of a test.

import { python } from "./cluster.js";

const PRELUDE = `
import base64, json, os, sys, urllib.request
import duckdb, pyarrow as pa
from pyiceberg.catalog import load_catalog
console, uri, warehouse = sys.argv[1:]
lake = load_catalog("lake", uri=uri, warehouse=warehouse)
table = lambda name: lake.load_table(("shop", name))
sql = duckdb.execute
sql("SET enable_progress_bar = false; SET TimeZone = 'UTC'")
sql(f"ATTACH '{warehouse}' AS lake (TYPE iceberg, ENDPOINT '{uri}', AUTHORIZATION_TYPE 'none')")
sql("USE lake.shop")
def tag(name):
    body = json.dumps({"statement": f"CREATE TAG \`{name}\` ON CATALOG lake"}).encode()
    login = "Basic " + base64.b64encode(b"root:").decode()
    headers = {"Content-Type": "application/json", "Authorization": login}
    request = urllib.request.Request(f"{console}api/v1/console/statement", body, headers)
    assert "error" not in json.load(urllib.request.urlopen(request))
`;

/**
 * Returns a function that runs Python in the database `shop`. The script has `sql` for DuckDB,
 * `lake` and `table` for PyIceberg, and `tag`, which creates a catalog tag.
 * @param {import("./cluster.js").Cluster} cluster
 */
export function engines(cluster) {
  return (/** @type {string} */ script, warehouse = "lake") =>
    python(
      "-c",
      PRELUDE + script,
      cluster.urls[0],
      `http://127.0.0.1:${cluster.port + 4}`,
      warehouse,
    );
}
