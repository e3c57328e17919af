//! `MERGE BRANCH` and `EXPLAIN MERGE BRANCH`, which run and are undone as restores are.

mod dry_run;
mod entries;
mod format;
mod gate;
mod large;
mod later;
mod names;
mod pairs;
mod protection;
mod replacements;
mod reviewed;
mod undo;
mod versions;

use catalog_iceberg::state::keys::{self, OWNERS};
use quorate_guest::{ErrorCode, errors};
use serde_json::{Value, json};

use super::{path, texts, warnings};
use crate::iceberg::client::{Client, DAY_US, append, request};

const DEV: &str = "lake@dev";
const CREATE: &str = "CREATE BRANCH dev ON CATALOG lake";
const MERGE: &str = "MERGE BRANCH dev INTO lake";
const EXPLAIN: &str = "EXPLAIN MERGE BRANCH dev INTO lake";
const SINGLY: &str = "ALTER CATALOG lake SET ('restore.step-size' = '1')";
/// The way in which dbt builds a table again.
const REBUILD: &str = "CREATE TABLE @.shop.tmp (id BIGINT); ALTER TABLE @.shop.orders RENAME old; \
                       ALTER TABLE @.shop.tmp RENAME orders; DROP TABLE @.shop.old";

/// Returns a client with the tables `orders`, which has rows, and `items`, and with a branch.
fn branched() -> Client {
    let mut client = Client::with_table();
    client.create("items");
    insert(&mut client, "lake", "shop.orders");
    client.sql(CREATE);
    client
}

/// Runs statements, in which `@.` stands for the branch.
fn run(client: &mut Client, script: &str) {
    let script = script.replace("@.", "`lake@dev`.");
    script.split_terminator("; ").for_each(|statement| _ = client.sql(statement));
}

/// Returns the commit of a writer that loads a table now. Each commit adds 10 rows.
fn insertion(client: &mut Client, url: &str) -> Value {
    let table = client.done("GET", url, &Value::Null).body["metadata"].take();
    let number = table["last-sequence-number"].as_i64().unwrap() + 1;
    let id = client.harness.lsn.cast_signed() * 1000 + number;
    let mut commit = append(table["refs"]["main"]["snapshot-id"].as_i64(), id);
    commit["updates"][0]["snapshot"]["schema-id"] = table["current-schema-id"].clone();
    commit
}

fn insert(client: &mut Client, catalog: &str, name: &str) {
    let url = path(catalog, "tables", name);
    let commit = insertion(client, &url);
    client.done("POST", &url, &commit);
}

fn explained(client: &mut Client) -> Vec<String> {
    texts(&client.sql(EXPLAIN)).iter().map(|row| row[..9].join("|")).collect()
}

/// Merges, and checks that the lake and the renewed branch are as the branch was.
#[track_caller]
fn merge_all(client: &mut Client) -> quorate_guest::Reply {
    let wanted = client.content(DEV);
    let reply = client.sql(MERGE);
    assert_eq!(client.content("lake"), wanted);
    assert_eq!(client.content(DEV), wanted);
    reply
}

/// Checks that the merge changes nothing, and fails as `EXPLAIN` says.
#[track_caller]
fn assert_refused(client: &mut Client, code: ErrorCode, part: &str) {
    let (before, told) = (["lake", DEV].map(|it| client.content(it)), client.sql(EXPLAIN));
    let failure = client.harness.text_to_end(MERGE).expect_err(part);
    assert!(code.is(&failure) && failure.message.contains(part), "{part}: {failure}");
    assert_eq!(warnings(&told)[0], format!("MERGE would fail. {}", failure.message));
    assert_eq!(["lake", DEV].map(|it| client.content(it)), before);
}

/// Returns the bodies of the events of whole merges.
fn merges(client: &Client) -> Vec<Value> {
    let all = client.harness.events.iter().filter(|event| event.key == DEV.as_bytes());
    let all = all.map(|event| serde_json::from_slice::<Value>(&event.body).unwrap());
    all.filter(|body| body["action"] == "merge branch").collect()
}

#[test]
fn the_undo_in_the_event_of_a_merge_takes_back_only_that_merge() {
    for size in ["0", "1"] {
        let mut client = branched();
        client.sql(&format!("ALTER CATALOG lake SET ('restore.step-size' = '{size}')"));
        run(&mut client, "CREATE TABLE @.shop.daily (a INT); DROP TABLE @.shop.items");
        client.sql(MERGE);
        client.create("later");
        let undo = merges(&client)[0]["undo"].as_str().unwrap().to_owned();
        client.sql(&undo);
        let names = Vec::from_iter(client.content("lake").into_keys());
        let tables = Vec::from_iter(names.iter().filter_map(|name| name.strip_prefix("shop.")));
        assert_eq!(tables, ["items", "later", "orders"]);
    }
}

#[test]
fn one_command_publishes_the_branch_and_a_tag_keeps_the_way_back_for_seven_days() {
    let mut client = branched();
    insert(&mut client, DEV, "shop.orders");
    run(&mut client, "CREATE TABLE @.shop.daily (a INT); DROP TABLE @.shop.items");
    let (before, lsn) = (client.content("lake"), client.harness.lsn);
    let reply = merge_all(&mut client);
    assert_eq!(client.harness.lsn, lsn + 1);
    let tag = format!("before_merge_{lsn}");
    let row = texts(&reply)[0].join("|").replace('"', "'");
    let limit = format!("ONLY CHANGES UNTIL '1:{0}' OF COMMAND '{0}'", lsn + 1);
    let undo = format!("RESTORE DATABASE `lake`.`shop` TO '{tag}' {limit}");
    assert_eq!(row, format!("3|1:{lsn}|{tag}|{undo}"));
    assert_eq!(texts(&client.sql(MERGE)), [["0", "NULL", "NULL", "NULL"]]);
    let [base, last] = [lsn - 3, lsn].map(|lsn| format!("1:{lsn}"));
    let mut events = merges(&client);
    let undo = events[0].as_object_mut().unwrap().remove("undo").unwrap();
    let undo = undo.as_str().unwrap().replace('"', "'");
    assert_eq!(undo, format!("RESTORE CATALOG `lake` TO '{last}' {limit}"));
    let event = json!({ "action": "merge branch", "user": "root", "moment": base, "before": last });
    assert_eq!(events, [event]);

    client.sql("DROP BRANCH dev ON CATALOG lake");
    client.pass(6 * DAY_US);
    client.undo(&reply);
    assert_eq!(client.content("lake"), before);
    client.pass(7 * DAY_US);
    assert!(texts(&client.sql("SHOW TAGS FROM lake")).is_empty());
    client.check();
}

#[test]
fn the_dry_run_tells_a_renamed_column_from_a_dropped_one() {
    let mut client = branched();
    run(&mut client, "ALTER TABLE @.shop.orders RENAME COLUMN name TO title");
    let details = texts(&client.sql(EXPLAIN)).remove(0).remove(8);
    assert!(
        details.ends_with("renames column name to title") && !details.contains("drops"),
        "{details}"
    );
}

#[test]
fn the_dry_run_names_a_dropped_column_whose_name_another_one_takes() {
    let mut client = branched();
    run(&mut client, "ALTER TABLE @.shop.orders DROP COLUMN name");
    run(&mut client, "ALTER TABLE @.shop.orders RENAME COLUMN id TO name");
    let details = texts(&client.sql(EXPLAIN)).remove(0).remove(8);
    assert!(details.ends_with("drops column name; renames column id to name"), "{details}");
}

#[test]
fn a_wrong_statement_changes_nothing() {
    let mut client = branched();
    client.sql("CREATE TAG m ON CATALOG lake");
    for (statement, part) in [
        ("MERGE BRANCH x INTO lake", "Unknown branch 'x'"),
        ("EXPLAIN MERGE BRANCH m INTO lake", "Unknown branch 'm'"),
        ("MERGE BRANCH dev INTO sea", "Unknown catalog"),
        ("MERGE BRANCH dev INTO default_catalog", "default_catalog"),
        ("MERGE BRANCH dev INTO `lake@m`", "can only be read"),
        ("MERGE BRANCH dev INTO `lake@dev`", "is a branch"),
        ("MERGE BRANCH dev", "INTO"),
        ("MERGE BRANCH dev INTO lake WITH ROWS", "APPENDS"),
        ("RESUME MERGE 7", "no merge 7"),
        ("CANCEL MERGE 7", "no merge 7"),
    ] {
        let message = client.sql_refused(statement);
        assert!(message.contains(part), "{statement}: {message}");
    }
}

#[test]
fn explain_lists_the_changes_of_both_sides_and_makes_none() {
    let mut client = Client::with_table();
    ["items", "gone", "input", "same"].iter().for_each(|name| _ = client.create(name));
    client.sql(CREATE);
    insert(&mut client, DEV, "shop.items");
    run(&mut client, REBUILD);
    run(&mut client, "CREATE DATABASE @.mart; CREATE TABLE @.mart.t (a INT)");
    run(&mut client, "ALTER TABLE @.shop.items RENAME parts; DROP TABLE @.shop.gone");
    insert(&mut client, "lake", "shop.input");
    let before = (client.harness.store.clone(), client.harness.documents.clone());
    assert_eq!(
        explained(&mut client),
        [
            "mart|NULL|database|create|NULL|NULL|NULL|passed|",
            "shop|gone|table|drop|0|NULL|NULL|passed|",
            "shop|parts|table|rename|0|10|NULL|passed|rows; is shop.items in main",
            "shop|orders|table|replace|0|0|NULL|passed|drops column name; redefines column id",
            "mart|t|table|create|NULL|0|NULL|passed|",
            "shop|input|table|none|10|0|NULL|NULL|changed in main",
        ]
    );
    assert!(before == (client.harness.store.clone(), client.harness.documents.clone()));
    assert_eq!(texts(&client.sql(MERGE))[0][0], "5");
}

#[test]
fn a_merge_loses_no_change_that_comes_between_its_evaluation_and_its_command() {
    for (meanwhile, is_outdated) in [
        ("ALTER TABLE lake.shop.orders SET ('a' = 'b')", true),
        ("ALTER TABLE lake.shop.items ADD COLUMN c INT", true),
        ("CREATE TABLE lake.shop.t (a INT)", true),
        ("CREATE TABLE @.shop.late (a INT)", true),
        ("DROP BRANCH dev ON CATALOG lake", true),
        ("DROP CATALOG lake FORCE", true),
        (MERGE, true),
        ("CREATE TABLE lake.shop.other (a INT); CREATE TAG m ON CATALOG lake", false),
    ] {
        let mut client = branched();
        insert(&mut client, DEV, "shop.orders");
        run(&mut client, "DROP TABLE @.shop.items; CREATE TABLE @.shop.t (a INT)");
        let writing = client.prepared(MERGE);
        run(&mut client, meanwhile);
        let code = client.harness.write(&writing).err().map(|failure| failure.code);
        assert_eq!(code, is_outdated.then_some(errors::CONFLICT.number), "{meanwhile}");
        client.check();
    }
}

#[test]
fn a_writer_of_the_branch_goes_on_across_a_merge() {
    let (mut client, url) = (branched(), path(DEV, "tables", "shop.orders"));
    let first = insertion(&mut client, &url);
    client.done("POST", &url, &first);
    let second = request("POST", &url, &insertion(&mut client, &url), &[]);
    let writing = client.evaluate(&second);
    merge_all(&mut client);
    assert!(errors::CONFLICT.is(&client.harness.write(&writing).unwrap_err()));
    assert_eq!(client.ask("POST", &url, &first).status, 200);
    assert_eq!(client.send(&second).status, 200);
    merge_all(&mut client);
    assert_eq!(client.table("shop.orders")["snapshots"].as_array().unwrap().len(), 3);
}

#[test]
fn daily_merges_leave_each_table_with_one_folder_of_branches() {
    let (mut client, mut tags) = (branched(), Vec::new());
    for _ in 0..12 {
        run(&mut client, REBUILD);
        let written = ["items", "orders"].map(|name| {
            insert(&mut client, DEV, &format!("shop.{name}"));
            let loaded = client.get(&path(DEV, "tables", &format!("shop.{name}")));
            (name, loaded.text("/metadata/location").to_owned())
        });
        run(&mut client, &format!("{MERGE}; DROP BRANCH dev ON CATALOG lake; {CREATE}"));
        client.pass(DAY_US);
        tags.push(texts(&client.sql("SHOW TAGS FROM lake")).len());
        let store = &client.harness.store;
        let lake = keys::warehouse_id(store, "lake").unwrap();
        let shop = keys::namespace_id(store, lake, &["shop".to_owned()]).unwrap();
        for (name, folder) in written {
            let table = keys::object(store, shop, name).unwrap();
            let owner = OWNERS.get(store, &table.id).unwrap();
            assert_eq!((owner.folders.len(), table.left.len()), (2, 1));
            assert!(owner.contains(&folder) && !table.location.contains("quorate.branches"));
        }
    }
    assert_eq!(tags[7..], [6; 5]);
    client.check();
}
