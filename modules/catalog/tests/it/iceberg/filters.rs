//! Filters on catalog, database, table and column, in all relations.

use std::sync::Arc;

use catalog::Catalog;
use catalog_format::names::encode_levels;
use catalog_shared::keys::tag;
use catalog_shared::sql::page::Row;
use quorate_guest::testing::{EvaluationStore, NativeAccounts};
use quorate_guest::{Constraint, Context, Machine, Operator, Relation, Value, WriteStore};
use serde_json::json;

use super::client::{Client, DAY_US, JACK, NAMESPACES, append, new_table, snapshot};
use crate::counting::Counting;

/// The columns with a catalog, a database, a table, and another text that narrows a scan.
const COLUMNS: [&[&str]; 4] = [
    &["Catalog", "catalog"],
    &["Database", "database_name", "TABLE_SCHEMA", "SCHEMA_NAME", "DB_NAME"],
    &["Table", "object_name", "TABLE_NAME"],
    &["COLUMN_NAME", "Scope", "Object", "Name"],
];
/// The beginning of the names of the relations for workers, which have full names of tables.
const INVENTORY: &str = "warehouse";
/// The number of tables above which a search for a column reads the definitions as one range.
const WALKED_MAX: usize = 1000;

/// The texts for [`COLUMNS`], with `*` for any.
type Filter<'a> = [&'a str; 4];

/// Creates a table with a hold, a task, and a privilege of `ann`.
fn create(client: &mut Client, levels: &[&str], name: &str) {
    let levels: Vec<_> = levels.iter().map(|level| (*level).to_owned()).collect();
    client.ask("POST", NAMESPACES, &json!({ "namespace": levels }));
    let (path, mut table) = (format!("{NAMESPACES}/{}", encode_levels(&levels)), new_table(name));
    table["properties"] = json!({ "gc.enabled": "false" });
    client.done("POST", &format!("{path}/tables"), &table);
    let mut commit = append(None, snapshot(1));
    commit["updates"][0]["snapshot"]["summary"] =
        json!({ "operation": "append", "total-data-files": "99", "total-files-size": "99" });
    client.done("POST", &format!("{path}/tables/{}", encode_levels(&[name.into()])), &commit);
    client.run_as_root(&[&format!("GRANT SELECT ON lake.`{}`.`{name}` TO ann", levels.join("."))]);
}

/// Adds live and dropped tables, databases and catalogs that no filter names.
fn grow(client: &mut Client, numbers: std::ops::Range<usize>) {
    for number in numbers {
        let name = format!("more{number}");
        create(client, &["shop"], &name);
        create(client, &[&name], "other");
        client.create(&format!("{name}_gone"));
        client.create_warehouse(&name, &format!("s3://bucket/{name}"), &[]);
        client.run_as_root(&[
            &format!("DROP TABLE lake.shop.{name}_gone"),
            &format!("ALTER CATALOG {name} SET ('history.retention' = '1d', 'maintenance' = 'on')"),
            &format!("CREATE COMMIT RULE {name} USING 'any@1' ON CATALOG {name}"),
            &format!("CREATE BRANCH {name} ON CATALOG {name}"),
            &format!("CREATE TABLE shop.{name} (id INT)"),
        ]);
    }
}

/// Returns a lake with similar names, which has changed since the tag `early`.
fn lake() -> Client {
    let mut client = Client::new();
    client.harness.accounts.add_user(JACK + 1, "ann");
    client.harness.install_rule("any@1", |_, _| None);
    client.run_as_root(&[
        "ALTER CATALOG lake SET ('maintenance' = 'on')",
        "CREATE DATABASE shop",
        "CREATE TABLE shop.orders (id INT)",
    ]);
    for levels in [&["shop"][..], &["sHop"], &["shop", "eu"], &["Shop.EU"], &["shops"], &["é%"]] {
        for name in ["orders", "Orders", "a.b é"] {
            create(&mut client, levels, name);
        }
    }
    grow(&mut client, 0..17);
    client.run_as_root(&[
        "GRANT SELECT ON shop.orders TO jack",
        "GRANT SELECT ON lake.shop.orders TO jack",
        "GRANT SELECT ON ALL TABLES IN DATABASE lake.`shop.eu` TO jack",
        "CREATE TAG early ON CATALOG lake",
        "CREATE BRANCH dev ON CATALOG lake",
        "ALTER TABLE `lake@dev`.shops.Orders RENAME ORDERS",
        "ALTER TABLE lake.shop.Orders EXECUTE rewrite_data_files()",
        "ALTER TABLE lake.`shop.eu`.Orders EXECUTE rewrite_data_files()",
        "CLAIM TASK PROPERTIES ('worker' = 'w', 'kinds' = 'merge')",
        "ALTER TABLE lake.shop.Orders RENAME renamed",
        "DROP TABLE lake.`shop.eu`.Orders",
        "DROP DATABASE lake.sHop FORCE",
        "CREATE COMMIT RULE own USING 'any@1' ON TABLE lake.shop.orders",
    ]);
    create(&mut client, &["SHOP"], "ORDERS");
    client.pass(0);
    client
}

/// Returns the relations with names, those of information_schema also for lake, moment and branch.
fn relations(client: &Client) -> Vec<Relation> {
    let mut all = Catalog::describe().relations;
    for mut relation in all.clone() {
        if ["schemata", "tables", "columns", "views"].contains(&&*relation.name.name) {
            for catalog in ["lake", "lake@early", "lake@dev"] {
                relation.name.catalog = Some(catalog.to_owned());
                all.push(relation.clone());
            }
        }
    }
    let is_weak = client.harness.caller.id == JACK;
    all.retain(|relation| !is_weak || !relation.name.name.starts_with(INVENTORY));
    all.retain(|relation| !constraints(relation, [""; 4]).is_empty());
    all
}

fn constraints(relation: &Relation, filter: Filter<'_>) -> Vec<Constraint> {
    let constraint = |(names, text): (&[&str], &str)| {
        let position = |name: &&str| relation.columns.iter().position(|it| it.name == *name);
        let at = names.iter().find_map(position).filter(|_| text != "*")?;
        Some(Constraint { column: at as u32, operator: Operator::Eq, value: text.into() })
    };
    COLUMNS.into_iter().zip(filter).filter_map(constraint).collect()
}

fn fits(row: &Row, constraints: &[Constraint]) -> bool {
    constraints.iter().all(|it| match (&row[it.column as usize], &it.value) {
        (Value::Text(cell), Value::Text(wanted)) => cell.eq_ignore_ascii_case(wanted),
        _ => false,
    })
}

/// Reads a relation as the host does. Returns its rows, and the number of stored rows for that.
fn select(client: &Client, relation: &Relation, all: &[Constraint]) -> (Vec<Row>, usize) {
    let Client { harness } = client;
    let (lsn, time_us, caller) = (harness.lsn, harness.time_us, harness.caller.clone());
    let native_accounts = NativeAccounts(Some(Arc::new(harness.accounts.clone())));
    let context =
        Context { lsn, time_us, caller, schema: 6, native_accounts, ..Context::default() };
    let mut given = all.to_vec();
    given.retain(|it| relation.columns[it.column as usize].constrainable);
    let (counting, mut rows, mut cursor) = (Counting::new(&harness.store), Vec::new(), None);
    let store = EvaluationStore::new(&counting);
    loop {
        let page = Catalog::scan(&context, &store, &relation.name, &given, cursor.as_deref());
        let page = page.unwrap();
        rows.extend(page.rows.into_iter().filter(|row| fits(row, all)));
        cursor = page.next;
        if cursor.is_none() {
            return (rows, counting.rows());
        }
    }
}

/// Checks that each filter gives the rows that fit among all rows.
fn compare(client: &Client) {
    compare_in(client, relations(client));
}

fn compare_in(client: &Client, relations: Vec<Relation>) {
    let (long, dots) = ("x".repeat(10_000), ".".repeat(1500));
    let mut filters = vec![[&long, "*", "*", "*"], ["*", &dots, "*", "*"], ["*", "*", &long, "*"]];
    for database in ["*", "Shop", "SHOP.eu", "é%", "É%", "shop.", "", "shop\0"] {
        for table in ["*", "orDers", "A.B é", "renamed"] {
            filters.push(["*", database, table, "*"]);
        }
    }
    for catalog in ["LAKE", "default_catalog", "more1"] {
        filters.extend([[catalog, "*", "*", "*"], [catalog, "shop", "orders", "*"]]);
    }
    for other in [
        "NAME",
        "Lake",
        "catalog",
        "table",
        "LAKE.shop.orders",
        "lake.shop.eu",
        "lake.shop.eu.a.b é",
    ] {
        filters.extend([["*", "*", "*", other], ["lake", "shop", "*", other]]);
    }
    for relation in relations {
        let all = select(client, &relation, &[]).0;
        let mut sets: Vec<_> = filters.iter().map(|it| constraints(&relation, *it)).collect();
        sets.retain(|set| set.iter().any(|it| relation.columns[it.column as usize].constrainable));
        sets.dedup();
        for set in sets {
            let mut wanted: Vec<_> = all.iter().filter(|row| fits(row, &set)).cloned().collect();
            let mut given = select(client, &relation, &set).0;
            // These have another order with a filter.
            if ["columns", "warehouse_tables"].contains(&&*relation.name.name) {
                for rows in [&mut wanted, &mut given] {
                    rows.sort_by_cached_key(|row| format!("{:?}", &row[..6]));
                }
            }
            assert_eq!(given, wanted, "{} {set:?}", relation.name);
        }
    }
}

#[test]
fn a_filter_gives_the_rows_that_fit_in_each_relation() {
    let mut client = lake();
    compare(&client);
    client.log_in(JACK);
    compare(&client);
    let catalog = Constraint { column: 0, operator: Operator::Eq, value: "lake".into() };
    assert_eq!(client.harness.rows("quorate.warehouse_tables", &[catalog]).unwrap_err().code, 5203);
    // The orders end, and `jack` sees all databases, but no further table.
    client.pass(DAY_US / 2);
    client.run_for_jack(&["SET CATALOG lake", "GRANT CREATE VIEW ON ALL DATABASES TO jack"]);
    compare(&client);
    // A drop leaves all but its first tables to a job.
    client.run_as_root(&[]);
    (0..64).for_each(|number| drop(client.create(&format!("a{number}"))));
    client.run_as_root(&["DROP DATABASE lake.shop FORCE"]);
    compare(&client);
    assert_eq!(client.harness.check().unwrap(), []);
}

#[test]
fn a_search_for_a_column_in_a_large_lake_gives_the_rows_that_fit() {
    let mut client = lake();
    (0..WALKED_MAX).for_each(|number| drop(client.create(&format!("t{number}"))));
    let is_columns = |relation: &Relation| relation.name.name == "columns";
    let columns = |client: &Client| relations(client).into_iter().filter(is_columns).collect();
    compare_in(&client, columns(&client));
    // `jack` sees all databases, but only some tables.
    client.run_for_jack(&["SET CATALOG lake", "GRANT CREATE VIEW ON ALL DATABASES TO jack"]);
    compare_in(&client, columns(&client));
}

#[test]
fn one_table_costs_the_same_in_a_larger_lake_in_each_relation() {
    let costs = |client: &mut Client| {
        let mut costs = Vec::new();
        for is_weak in [true, false] {
            if is_weak {
                client.log_in(JACK)
            } else {
                client.run_as_root(&[])
            }
            for relation in relations(client) {
                let name = relation.name.to_string();
                let mut sets = vec![constraints(&relation, ["Lake", "Shop", "Orders", "*"])];
                if name == "quorate.holds" {
                    sets.push(constraints(&relation, ["lake", "*", "*", "catalog"]));
                }
                if ["quorate.warehouse_tables", "quorate.warehouse_folders"].contains(&&*name) {
                    sets = vec![constraints(&relation, ["lake", "*", "*", "lake.shop.orders"])];
                    sets[0].push(Constraint {
                        column: 3,
                        operator: Operator::Eq,
                        value: "LIVE".into(),
                    });
                }
                // The counts pass the due tasks of their catalog, up to a limit.
                if name == "quorate.maintenance_counts" {
                    sets = vec![constraints(&relation, ["more1", "*", "*", "*"])];
                }
                for set in sets.iter().filter(|set| !set.is_empty()) {
                    let (rows, read) = select(client, &relation, set);
                    let is_empty = ["quorate.restores", "quorate.rule_refusals"].contains(&&*name);
                    let has_rows = name.starts_with("quorate") && !is_empty;
                    assert!(is_weak || !has_rows || !rows.is_empty(), "{name}");
                    costs.push((name.clone(), is_weak, rows.len(), read));
                }
            }
        }
        costs
    };
    let mut client = lake();
    let small = costs(&mut client);
    grow(&mut client, 17..40);
    for (small, large) in small.into_iter().zip(costs(&mut client)) {
        assert_eq!(small, large);
    }
}

/// Returns the number of rows that a search reads.
fn reads(client: &Client, name: &str, filter: Filter<'_>) -> usize {
    let relation = relations(client).into_iter().find(|it| it.name.to_string() == name).unwrap();
    select(client, &relation, &constraints(&relation, filter)).1
}

#[test]
fn a_search_for_a_table_reads_at_most_one_row_for_each_table() {
    let mut client = Client::with_table();
    let searches = [
        ("quorate.table_health", ["*", "*", "orders", "*"]),
        ("quorate.warehouse_holds", ["*", "*", "*", "lake.shop.orders"]),
        ("quorate.table_names", ["*"; 4]),
    ];
    let [small, large] = [0..120, 120..150].map(|numbers| {
        numbers.for_each(|number| drop(client.create(&format!("t{number}"))));
        searches.map(|(name, filter)| reads(&client, name, filter))
    });
    assert_eq!([0, 1, 2].map(|at| large[at] - small[at]), [0, 0, 30]);
}

#[test]
fn a_search_for_a_column_in_a_large_lake_reads_about_one_row_for_each_table() {
    let mut client = Client::with_table();
    let [small, large] = [0..WALKED_MAX, WALKED_MAX..2 * WALKED_MAX].map(|numbers| {
        numbers.for_each(|number| drop(client.create(&format!("t{number}"))));
        reads(&client, "lake.information_schema.columns", ["*", "*", "*", "absent"])
    });
    // Each page reads a few rows ahead. A walk would read three rows for each table.
    assert!((WALKED_MAX..WALKED_MAX * 5 / 4).contains(&(large - small)), "{small} {large}");
}

#[test]
fn the_migration_indexes_the_open_orders() {
    let mut client = Client::with_table();
    client.run_as_root(&["ALTER TABLE lake.shop.orders EXECUTE rewrite_data_files()"]);
    let mut store = client.harness.store.clone();
    assert_eq!(store.delete_range(&[tag::TASK_ORDERS], &[tag::TASK_ORDERS + 1]), 1);
    assert_eq!(Catalog::migrate(&mut store, 5, None), Ok(None));
    assert!(store.pairs().eq(client.harness.store.pairs()));
}
