//! `RESTORE` and `EXPLAIN RESTORE`.

mod content;
mod format;
mod large;
mod later;
mod merge;
mod names;
mod random;
mod reviewed;
mod steps;
mod tags;
mod writers;

use std::collections::BTreeMap;

use catalog_format::metadata::Table;
use quorate_guest::{Body, Reply};
use serde_json::{Value, json};

use super::client::{Client, DAY_US, JACK, append, cell_texts, update};

const CATALOG: &str = "RESTORE CATALOG lake TO 'm'";
const TABLE: &str = "RESTORE TABLE lake.shop.orders TO 'm'";

/// Returns a client with the table `shop.orders`, which has the snapshot 10, and the tag `m`.
fn tagged() -> Client {
    let mut client = Client::with_table();
    client.write_rows("shop.orders");
    client.sql("CREATE TAG m ON CATALOG lake");
    client
}

fn path(catalog: &str, kind: &str, name: &str) -> String {
    let (database, name) = name.rsplit_once('.').unwrap();
    format!("/v1/{catalog}/namespaces/{}/{kind}/{name}", database.replace('.', "%1F"))
}

fn texts(reply: &Reply) -> Vec<Vec<String>> {
    let Body::Rows(rows) = &reply.body else { return Vec::new() };
    rows.rows.iter().map(|row| cell_texts(row)).collect()
}

fn warnings(reply: &Reply) -> Vec<&str> {
    reply.warnings.iter().map(|warning| warning.message.as_str()).collect()
}

impl Client {
    fn sql(&mut self, statement: &str) -> Reply {
        self.harness.text_to_end(statement).unwrap_or_else(|why| panic!("{statement}: {why}"))
    }

    /// Runs the statements that the answer to a restore names.
    fn undo(&mut self, restored: &Reply) {
        let statements = texts(restored)[0][3].clone();
        statements.split("; ").filter(|text| *text != "NULL").for_each(|text| _ = self.sql(text));
    }

    fn table(&mut self, name: &str) -> Value {
        self.done("GET", &path("lake", "tables", name), &Value::Null).body["metadata"].take()
    }

    /// Returns the commit of a writer that loads a table now. Its snapshots are 10, 20 and so on.
    fn next_snapshot(&mut self, name: &str) -> Value {
        let table = self.table(name);
        let ids = table["snapshots"].as_array().into_iter().flatten();
        let id = ids.filter_map(|one| one["snapshot-id"].as_i64()).max().unwrap_or(0) + 10;
        let mut commit = append(table["refs"]["main"]["snapshot-id"].as_i64(), id);
        let snapshot = &mut commit["updates"][0]["snapshot"];
        snapshot["sequence-number"] = (table["last-sequence-number"].as_i64().unwrap() + 1).into();
        snapshot["schema-id"] = table["current-schema-id"].clone();
        commit
    }

    fn write_rows(&mut self, name: &str) {
        let commit = self.next_snapshot(name);
        self.done("POST", &path("lake", "tables", name), &commit);
    }

    fn change(&mut self, name: &str, change: Value) {
        self.done("POST", &path("lake", "tables", name), &update(change));
    }

    fn rename(&mut self, from: &str, to: &str) -> u16 {
        let [source, destination] = [from, to].map(|name| {
            let (database, name) = name.rsplit_once('.').unwrap();
            json!({ "namespace": Vec::from_iter(database.split('.')), "name": name })
        });
        let body = json!({ "source": source, "destination": destination });
        self.ask("POST", "/v1/lake/tables/rename", &body).status
    }

    /// Returns what readers find in a catalog or a moment, by name.
    fn content(&mut self, catalog: &str) -> BTreeMap<String, Value> {
        let mut all = BTreeMap::new();
        for row in texts(&self.sql(&format!("SHOW DATABASES FROM `{catalog}`"))) {
            let database = &row[0];
            let own = format!("/v1/{catalog}/namespaces/{}", database.replace('.', "%1F"));
            let answer = self.get(&own);
            if answer.status != 200 {
                continue;
            }
            all.insert(database.clone(), answer.body["properties"]["note"].clone());
            for kind in ["tables", "views"] {
                let list = self.done("GET", &format!("{own}/{kind}"), &Value::Null).body;
                for found in list["identifiers"].as_array().unwrap() {
                    let name = format!("{database}.{}", found["name"].as_str().unwrap());
                    let loaded = self.done("GET", &path(catalog, kind, &name), &Value::Null).body;
                    all.insert(name, essence(&loaded["metadata"]));
                }
            }
        }
        all
    }
}

/// Returns the parts of a document that a restore brings back.
fn essence(document: &Value) -> Value {
    let chosen = |list: &str, id: &str, current: &str| {
        let mut items = document[list].as_array().into_iter().flatten();
        items.find(|item| item[id] == document[current]).cloned().unwrap_or_default()
    };
    if document["table-uuid"].is_string() {
        Table::parse(document.to_string().as_bytes()).and_then(|table| table.check()).unwrap();
    }
    let mut refs = document["refs"].as_object().cloned().unwrap_or_default();
    refs.retain(|name, _| !name.starts_with("quorate-"));
    // A moment always has this property, and a restore makes no column required.
    let mut properties = document["properties"].as_object().cloned().unwrap_or_default();
    properties.remove("gc.enabled");
    let mut columns = chosen("schemas", "schema-id", "current-schema-id")["fields"].take();
    columns.as_array_mut().into_iter().flatten().for_each(|column| _ = column["required"].take());
    json!({
        "uuid": [document["table-uuid"], document["view-uuid"]],
        "refs": refs,
        "columns": columns,
        "spec": chosen("partition-specs", "spec-id", "default-spec-id"),
        "order": chosen("sort-orders", "order-id", "default-sort-order-id"),
        "query": chosen("versions", "version-id", "current-version-id")["representations"],
        "properties": properties,
    })
}

/// Returns the commit that gives a view another query.
/// Adds the effects of a writer beside a publication to the states before and after it, and returns
/// their number. `now` is the present content. The publication must not change the same objects.
fn take_in(
    now: &BTreeMap<String, Value>,
    is_visible: bool,
    [before, after]: [&mut BTreeMap<String, Value>; 2],
) -> usize {
    let shown = if is_visible { after.clone() } else { before.clone() };
    let names = now.keys().chain(shown.keys().filter(|name| !now.contains_key(*name)));
    let changed: Vec<_> = names.filter(|name| now.get(*name) != shown.get(*name)).collect();
    for name in &changed {
        assert!(is_visible || before.get(*name) == after.get(*name), "{name} was not locked");
        for state in [&mut *after, &mut *before] {
            match now.get(*name) {
                Some(value) => state.insert((*name).clone(), value.clone()),
                None => state.remove(*name),
            };
        }
    }
    changed.len()
}

fn new_query(sql: &str) -> Value {
    let mut version = super::views::view("v")["view-version"].take();
    version["representations"][0]["sql"] = sql.into();
    json!({ "updates": [
        { "action": "add-view-version", "view-version": version },
        { "action": "set-current-view-version", "view-version-id": -1 },
    ] })
}

#[test]
fn a_wrong_name_or_moment_changes_nothing() {
    let mut client = tagged();
    for (statement, part) in [
        ("RESTORE CATALOG lake TO 'x'", "there is no such tag"),
        ("RESTORE CATALOG lake TO '2999-01-01'", "in the future"),
        ("RESTORE CATALOG lake TO '1:1'", "keeps only tagged points in time"),
        ("RESTORE CATALOG sea TO 'm'", "Unknown catalog"),
        ("RESTORE CATALOG `lake@m` TO 'm'", "can only be read"),
        ("RESTORE CATALOG default_catalog TO 'm'", "keeps no history"),
        ("RESTORE DATABASE lake.x TO 'm'", "Unknown database"),
        ("RESTORE TABLE lake.shop.x TO 'm'", "neither now nor at that point in time"),
        ("RESUME RESTORE 7", "You have no restore 7"),
    ] {
        let message = client.sql_refused(statement);
        assert!(message.contains(part), "{statement}: {message}");
    }
    let lsn = client.harness.lsn;
    assert_eq!(texts(&client.sql(CATALOG)), [["0", "NULL", "NULL", "NULL"]]);
    assert_eq!(client.harness.lsn, lsn);
}

#[test]
fn the_answer_names_the_way_back_which_a_tag_keeps_for_seven_days() {
    let mut client = tagged();
    client.write_rows("shop.orders");
    let (before, lsn) = (client.content("lake"), client.harness.lsn);
    let restored = client.sql(CATALOG);
    let tag = format!("before_restore_{lsn}");
    let limit = format!("ONLY CHANGES UNTIL '1:{0}' OF COMMAND '{0}'", lsn + 1);
    let undo = format!("RESTORE CATALOG `lake` TO '{tag}' {limit}");
    let row = &texts(&restored)[0];
    assert_eq!(row[..3], ["1".to_owned(), format!("1:{lsn}"), tag]);
    assert_eq!(row[3].replace('"', "'"), undo);
    let told = client.harness.events.last().unwrap();
    let told: Value = serde_json::from_slice(&told.body).unwrap();
    assert_eq!((&told["action"], &told["before"]), (&json!("restore catalog"), &json!(row[1])));

    client.sql("DROP TAG m ON CATALOG lake");
    client.change("shop.orders", json!({ "action": "remove-snapshots", "snapshot-ids": [20] }));
    client.pass(6 * DAY_US);
    client.undo(&restored);
    assert_eq!(client.content("lake"), before);
    client.pass(7 * DAY_US);
    assert!(texts(&client.sql("SHOW TAGS FROM lake")).is_empty());
    assert_eq!(client.harness.store.jobs().count(), 0);
    client.check();
}

#[test]
fn a_long_retention_needs_no_tag() {
    let mut client = Client::with_table();
    client.sql("ALTER CATALOG lake SET ('history.retention' = '7d')");
    let position = client.harness.lsn;
    client.write_rows("shop.orders");
    let restored = client.sql(&format!("RESTORE DATABASE lake.shop TO '1:{position}'"));
    assert_eq!(texts(&restored)[0][2], "NULL");
    assert_eq!(client.table("shop.orders")["refs"], json!({}));
    client.undo(&restored);
    assert_eq!(client.table("shop.orders")["current-snapshot-id"], 10);
}

#[test]
fn explain_lists_the_changes_and_makes_none() {
    let mut client = tagged();
    client.create("gone");
    client.create("same");
    client.create("moved");
    client.sql("CREATE TAG n ON CATALOG lake");
    client.write_rows("shop.orders");
    client.sql("ALTER TABLE lake.shop.orders DROP COLUMN name");
    client.sql("DROP TABLE lake.shop.gone");
    client.sql("ALTER TABLE lake.shop.moved RENAME other");
    client.sql("CREATE DATABASE lake.new");
    client.create("young");
    let before = (client.harness.store.clone(), client.harness.documents.clone());
    let explained = client.sql("EXPLAIN RESTORE CATALOG lake TO 'n'");
    assert!(before == (client.harness.store.clone(), client.harness.documents.clone()));
    let version = format!("1:{}", client.harness.lsn);
    let mut rows = texts(&explained);
    for row in &mut rows {
        assert_eq!(row.pop().as_ref(), Some(&version));
    }
    assert_eq!(
        rows,
        [
            ["new", "database", "drop", "NULL", "NULL", "", "passed"],
            [
                "shop.orders",
                "table",
                "change",
                "200",
                "100",
                "rows, columns; brings back name",
                "passed"
            ],
            ["shop.gone", "table", "bring back", "NULL", "0", "", "passed"],
            ["shop.moved", "table", "rename", "0", "0", "is shop.other now", "passed"],
            ["shop.young", "table", "drop", "0", "NULL", "", "passed"],
        ]
    );
    assert!(warnings(&explained).is_empty());
}

#[test]
fn a_restore_needs_the_privileges_of_its_changes_and_shows_no_other_objects() {
    let mut client = tagged();
    client.write_rows("shop.orders");
    client.create("secret");
    client.run_for_jack(&["GRANT INSERT ON TABLE lake.shop.orders TO jack"]);
    let explained = client.sql(&format!("EXPLAIN {CATALOG}"));
    let version = format!("1:{}", client.harness.lsn);
    assert_eq!(
        texts(&explained),
        [["shop.orders", "table", "change", "NULL", "NULL", "rows", "NULL", version.as_str()]]
    );
    assert!(!format!("{explained:?}").contains("secret"));
    assert!(client.sql_refused(CATALOG).contains("objects on which you have no privilege"));
    assert!(client.sql_refused(TABLE).contains("the UPDATE privilege"));

    client.run_for_jack(&["GRANT UPDATE ON TABLE lake.shop.orders TO jack"]);
    let writing = client.prepared(TABLE);
    client.run_for_jack(&["REVOKE UPDATE ON TABLE lake.shop.orders FROM jack"]);
    assert!(client.harness.write(&writing).unwrap_err().message.contains("the UPDATE privilege"));
    client.run_for_jack(&["GRANT UPDATE ON TABLE lake.shop.orders TO jack"]);
    assert_eq!(texts(&client.sql(TABLE))[0][0], "1");
}

#[test]
fn a_commit_rule_refuses_the_whole_restore() {
    let mut client = tagged();
    client.create("young");
    client.sql("ALTER TABLE lake.shop.orders ADD COLUMN note STRING");
    client.sql("ALTER TABLE lake.shop.orders SET ('rule.columns' = 'keep')");
    let message = client.sql_refused(CATALOG);
    assert!(message.starts_with("Cannot restore table shop.orders: Commit rule"), "{message}");
    let explained = client.sql(&format!("EXPLAIN {CATALOG}"));
    assert_eq!(warnings(&explained)[0], format!("RESTORE would fail. {message}"));
    assert_eq!(explained.warnings[0].code, quorate_guest::errors::CONFLICT.number);
}
