//! Random changes on a branch beside a changing lake. A second lake is the model of the branch.

use std::collections::BTreeMap;

use catalog_format::random::Random;
use catalog_shared::keys::{ID_COUNTER, tag};
use serde_json::{Value, json};

use super::{CREATE, DAY_US};
use crate::iceberg::client::{Client, append, new_table, renaming, set};
use crate::iceberg::staging::{creation, staged};
use crate::iceberg::views::view;

const DATABASES: [&str; 2] = ["shop", "more"];
const NAMES: [&str; 3] = ["orders", "a", "b"];
const KINDS: u8 = 16;

/// Tries the change that some dice choose. Returns whether the catalog has taken the change.
fn change(client: &mut Client, catalog: &str, dice: [u8; 16], step: i64) -> bool {
    let pick = |at: usize| [DATABASES[dice[at] as usize % 2], NAMES[dice[at + 1] as usize % 3]];
    let ([database, name], root) = (pick(1), format!("/v1/{catalog}"));
    let [tables, views] =
        ["tables", "views"].map(|it| format!("{root}/namespaces/{database}/{it}"));
    let (path, place) = (format!("{tables}/{name}"), format!("`{catalog}`.{database}"));
    let head = client.get(&path).body["metadata"]["refs"]["main"]["snapshot-id"].as_i64();
    let mut commit = append(head, i64::from(dice[5]) * 1000 + step);
    let mut sql = |text: String| client.harness.text(&text).is_ok();
    let (path, body) = match dice[0] % KINDS {
        0 => return sql(format!("CREATE DATABASE {place}")),
        1 => return sql(format!("ALTER DATABASE {place} SET ('step' = '{step}')")),
        2 if dice[6] < 128 => return sql(format!("DROP DATABASE {place}")),
        2 => {
            return sql(format!("DROP DATABASE {place} FORCE"))
                && sql(format!("CREATE DATABASE {place}"));
        }
        3 => return sql(format!("ALTER TABLE {place}.{name} ADD COLUMN c{step} INT")),
        4 => return sql(format!("DROP TABLE {place}.{name} FORCE")),
        5 => return sql(format!("DROP VIEW {place}.{name}")),
        6 => (tables, new_table(name)),
        7 => (path, creation(&client.ask("POST", &tables, &staged(name)).body["metadata"])),
        8 => (views, view(name)),
        9 => (format!("{views}/{name}"), set(json!({ "step": step.to_string() }))),
        10 => (format!("{root}/tables/rename"), renaming(pick(1), pick(3))),
        11 => (format!("{root}/views/rename"), renaming(pick(1), pick(3))),
        12 => (path, set(json!({ "step": step.to_string(), "maintenance": "on" }))),
        13 => {
            commit["identifier"] = json!({ "namespace": [database], "name": name });
            (format!("{root}/transactions/commit"), json!({ "table-changes": [commit] }))
        }
        _ => (path, commit),
    };
    client.ask("POST", &path, &body).status < 300
}

/// Returns what engines and SQL read of a catalog, without folders and history.
fn content(client: &mut Client, catalog: &str) -> BTreeMap<String, Value> {
    let mut all = BTreeMap::new();
    for database in DATABASES {
        let place = format!("/v1/{catalog}/namespaces/{database}");
        all.insert(database.to_owned(), client.get(&place).body["properties"]["step"].clone());
        for kind in ["tables", "views"] {
            let list = client.get(&format!("{place}/{kind}")).body;
            for one in list["identifiers"].as_array().into_iter().flatten() {
                let path = format!("{place}/{kind}/{}", one["name"].as_str().unwrap());
                let found = super::metadata(client, &path);
                let parts = ["/refs/main", "/schemas", "/last-sequence-number", "/properties/step"];
                all.insert(format!("{kind} {one}"), json!(parts.map(|part| found.pointer(part))));
            }
        }
    }
    let relation = format!("{catalog}.information_schema.iceberg_tables");
    for row in client.harness.rows(&relation, &[]).unwrap() {
        all.insert(format!("{:?}", &row[..3]), format!("{:?}", &row[5..]).into());
    }
    all
}

/// Returns the rows, jobs, events and documents of the lake.
fn lake(Client { harness }: &Client) -> impl PartialEq + use<> {
    let is_lake = |key: &[u8]| {
        ![tag::LAKE_BRANCHES, tag::BRANCH_LAYERS].contains(&key[0])
            && key != [tag::NEXT_ID, ID_COUNTER]
    };
    let rows = harness.store.pairs().filter(|(key, _)| is_lake(key));
    let rows = Vec::from_iter(rows.map(|(key, value)| [key.to_vec(), value.to_vec()]));
    let documents = harness.documents.iter().map(|(url, _)| url.to_owned());
    let documents = Vec::from_iter(documents.filter(|url| !url.contains("/quorate.branches/")));
    (rows, Vec::from_iter(harness.store.jobs().cloned()), harness.events.len(), documents)
}

#[test]
fn a_branch_behaves_as_a_copy_and_changes_no_row_of_the_lake() {
    let mut taken = [0; KINDS as usize];
    for seed in 0..8 {
        let random = &mut Random::new(&std::array::from_fn(|at| if at == 0 { seed } else { 0 }));
        let [client, model] = &mut [Client::with_table(), Client::with_table()];
        for step in 1..40 {
            let dice = random.bytes();
            assert_eq!(change(client, "lake", dice, step), change(model, "lake", dice, step));
        }
        let settings = "ALTER CATALOG lake SET ('history.retention' = '7d', 'maintenance' = 'on')";
        client.run_as_root(&[settings, CREATE][usize::from(seed % 2)..]);
        for step in 40..100 {
            change(client, "lake", random.bytes(), step);
            client.pass(DAY_US / 20);
            let (before, dice) = (lake(client), random.bytes());
            let is_taken = change(client, "lake@dev", dice, step);
            assert!(before == lake(client), "seed {seed}, step {step}");
            assert_eq!(is_taken, change(model, "lake", dice, step), "seed {seed}: {dice:?}");
            assert_eq!(content(client, "lake@dev"), content(model, "lake"), "seed {seed}");
            taken[usize::from(dice[0] % KINDS)] += u32::from(is_taken);
        }
        client.check();
    }
    assert!(!taken.contains(&0), "{taken:?}");
}
