//! Tests that engines read the right rows after `ALTER TABLE`, and that the `mariadb` client makes
//! one table from the answer of `SHOW CREATE TABLE`.

use quorate_tests::Cluster;
use quorate_tests::lake::{self, Python};

/// Python that loads `shop.t`. `add` adds a Parquet file without field ids and with one row.
const TABLE: &str = "
from clients import *
import pyarrow.parquet as parquet
from pyiceberg.transforms import IdentityTransform
table = pyiceberg(0).load_table('shop.t')
def add(**row):
    path = f\"{table.location()}/data/added-{row['id']}.parquet\"
    parquet.write_table(pa.Table.from_pylist([row]), path)
    table.add_files([path])
def append(**row):
    table.append(pa.Table.from_pylist([row], table.schema().as_arrow()))
";
/// Python that prints the rows as PyIceberg and as DuckDB read them.
const READ: &str = "
print(sorted(tuple(row.values()) for row in table.scan().to_arrow().to_pylist()))
print(duck(0).sql('SELECT * FROM lake.shop.t ORDER BY id').fetchall())
";

fn engine(python: &Python, code: &str) -> String {
    python.run("-c", &[&format!("{TABLE}{code}")])
}

#[track_caller]
fn assert_rows(python: &Python, rows: &str) {
    assert_eq!(engine(python, READ), format!("{rows}\n{rows}\n"));
}

#[test]
fn files_without_field_ids_are_read_into_the_right_columns_after_each_change() {
    let warehouse = crate::folder();
    let cluster = Cluster::start(1);
    lake::create(&cluster, warehouse.path());
    let (python, client) = (Python::of(&cluster), cluster.frontends[0].mariadb());
    client.ok("CREATE DATABASE lake.shop; CREATE TABLE lake.shop.t (id BIGINT, n BIGINT)");
    engine(&python, "add(id=1, n=10)");
    client.ok("ALTER TABLE lake.shop.t RENAME COLUMN n TO amount, ADD COLUMN extra STRING");
    engine(&python, "add(id=2, amount=20, extra='x')");
    client.error("ALTER TABLE lake.shop.t ADD COLUMN n BIGINT", "files without field ids");
    assert_rows(&python, "[(1, 10, None), (2, 20, 'x')]");

    client.ok("ALTER TABLE lake.shop.t DROP COLUMN amount, RENAME COLUMN extra TO Extra");
    client.error("ALTER TABLE lake.shop.t ADD COLUMN amount BIGINT", "files without field ids");
    assert_rows(&python, "[(1, None), (2, 'x')]");
}

#[test]
fn rows_of_older_schemas_specs_and_orders_stay_readable() {
    let warehouse = crate::folder();
    let cluster = Cluster::start(1);
    lake::create(&cluster, warehouse.path());
    let (python, client) = (Python::of(&cluster), cluster.frontends[0].mariadb());
    client.ok("CREATE DATABASE lake.shop; \
               CREATE TABLE lake.shop.t (id BIGINT, p INT, o INT) PARTITION BY p ORDER BY (o)");
    let evolve = "append(id=1, p=5, o=7)\n\
                  table.update_spec().remove_field('p').commit()\n\
                  table.update_sort_order().asc('id', IdentityTransform()).commit()";
    engine(&python, evolve);
    client.error("ALTER TABLE lake.shop.t DROP COLUMN p", "an earlier partition spec");
    client.ok("ALTER TABLE lake.shop.t MODIFY COLUMN p BIGINT, RENAME COLUMN p TO q, \
               DROP COLUMN o, ADD COLUMN o STRING");
    client.error("ALTER TABLE lake.shop.t ADD COLUMN p INT", "partition field");
    engine(&python, "append(id=2, q=5_000_000_000, o='x')");
    assert_rows(&python, "[(1, 5, None), (2, 5000000000, 'x')]");
}

#[test]
fn the_client_makes_nothing_but_the_object_from_a_shown_statement() {
    let warehouse = crate::folder();
    let cluster = Cluster::start(1);
    lake::create(&cluster, warehouse.path());
    let client = cluster.frontends[0].mariadb();
    let name = "`id; CREATE DATABASE default_catalog.planted; #\ndelimiter \\`";
    client.ok(&format!(
        "CREATE DATABASE lake.shop; USE lake.shop; \
         CREATE TABLE t ({name} INT, s STRUCT<{name} TIME>) PARTITION BY ({name}) ORDER BY ({name})"
    ));
    let shown = |table: &str| {
        let output = client.ok(&format!("SHOW CREATE TABLE lake.shop.{table}")).text;
        output[output.find("CREATE TABLE `").expect("the row has the statement")..].to_owned()
    };
    // The copy needs a name and a folder of its own.
    let copy = shown("t").replacen("`t`", "`u`", 1).replace("/shop/t-", "/shop/u-");
    client.ok(&format!("USE lake.shop; {copy}"));
    assert_eq!(shown("u"), copy);
    assert!(client.databases("planted").is_empty());
}
