//! Random changes against a model that remembers everything that clients could read.

use std::collections::{BTreeMap, BTreeSet};

use catalog_format::random::Random;

use super::super::client::{new_table, reference};
use super::super::views::view;
use super::*;

const SEEDS: u8 = 12;
const STEPS: i64 = 120;

/// The tables and views of a catalog by path, with the parts of their metadata that never expire.
type Content = BTreeMap<String, Value>;

/// Reads a catalog, with pages of one name.
fn content(client: &mut Client, prefix: &str) -> Content {
    let list = |client: &mut Client, path: &str, field: &str| {
        let (mut all, mut token) = (Vec::new(), Some(String::new()));
        while let Some(after) = token {
            let path = format!("/v1/{prefix}/{path}?pageSize=1&pageToken={after}");
            let body = client.done("GET", &path, &Value::Null).body;
            all.extend(body[field].as_array().unwrap().clone());
            token = body["next-page-token"].as_str().map(str::to_owned);
        }
        all
    };
    let mut content = Content::new();
    for levels in list(client, "namespaces", "namespaces") {
        let namespace = format!("namespaces/{}", levels[0].as_str().unwrap());
        content.insert(namespace.clone(), Value::Null);
        for kind in ["tables", "views"] {
            for one in list(client, &format!("{namespace}/{kind}"), "identifiers") {
                let path = format!("{namespace}/{kind}/{}", one["name"].as_str().unwrap());
                let mut found = metadata(client, &format!("/v1/{prefix}/{path}"));
                if (prefix, kind) == ("lake", "tables") {
                    found = fenced(found);
                }
                let fields = found.as_object_mut().unwrap();
                if let Some(Value::Object(refs)) = fields.get_mut("refs") {
                    refs.retain(|name, _| !name.starts_with("quorate-moment-"));
                    let heads: Vec<_> = refs.values().map(|it| it["snapshot-id"].clone()).collect();
                    let all = fields["snapshots"].as_array_mut().unwrap();
                    all.retain(|snapshot| heads.contains(&snapshot["snapshot-id"]));
                }
                fields.retain(|name, _| !name.ends_with("-log"));
                content.insert(path, found);
            }
        }
    }
    content
}

/// Deletes the documents that the inventory does not name.
fn clean(client: &mut Client) {
    let rows = client.harness.rows("quorate.warehouse_tables", &[]).unwrap();
    let alive: Vec<_> = rows.iter().filter(|row| row[3] != "PURGED".into()).collect();
    let all: Vec<_> = client.harness.documents.iter().map(|(url, _)| url.to_owned()).collect();
    for url in all.iter().filter(|url| alive.iter().all(|row| row[5] != url.as_str().into())) {
        client.harness.documents.remove(url);
    }
}

/// Makes one change, which may be refused.
fn change(client: &mut Client, dice: [u8; 16], number: i64) {
    let pick = |at: usize, names: &[&'static str]| names[usize::from(dice[at]) % names.len()];
    let (database, name) = (pick(1, &["shop", "shop", "shop", "b"]), pick(2, &["orders", "x"]));
    let (namespace, full) =
        (format!("/v1/lake/namespaces/{database}"), format!("lake.{database}.{name}"));
    let path = format!("{namespace}/tables/{name}");
    let table = client.get(&path).body["metadata"].take();
    let (current, tag) = (table["current-snapshot-id"].as_i64(), pick(3, &["t", "u", "v"]));
    let all = if table.is_null() { Vec::new() } else { snapshots(&table) };
    let any = all.get(usize::from(dice[4]) % all.len().max(1));
    let refer = |name, kind| update(reference(kind, name, any));
    let mut post = |path: &str, body: Value| {
        assert!(client.ask("POST", path, &body).status < 500);
        String::new()
    };
    let statement = match dice[0] % 32 {
        0..=7 => post(&path, append(current.filter(|id| *id > 0), number)),
        8..=11 => {
            let refs = table["refs"].as_object().into_iter().flatten();
            let heads: BTreeSet<_> =
                refs.filter_map(|(_, it)| it["snapshot-id"].as_i64()).collect();
            let ids: Vec<_> = all.iter().filter(|id| !heads.contains(id)).collect();
            post(&path, update(json!({ "action": "remove-snapshots", "snapshot-ids": ids })))
        }
        12 => post(&path, refer("main", "branch")),
        13 => post(&path, refer("side", "tag")),
        14 => post(&path, update(json!({ "action": "remove-snapshot-ref", "ref-name": "side" }))),
        15 => post(&path, set(json!({ tag: number.to_string() }))),
        16..=18 => post(&format!("{namespace}/tables"), new_table(name)),
        19 => post(&format!("{namespace}/views"), view("w")),
        20 => post(&format!("{namespace}/views/w"), set(json!({ tag: number.to_string() }))),
        21 => format!("ALTER TABLE {full} ADD COLUMN c{number} INT"),
        22 => format!("ALTER TABLE {full} RENAME {}", pick(5, &["orders", "x"])),
        23 => format!("DROP TABLE {full} {}", pick(5, &["", "FORCE"])),
        24 => format!("RECOVER TABLE {full}"),
        25 => pick(5, &["CREATE DATABASE lake.b", "DROP DATABASE lake.b FORCE"]).to_owned(),
        26..=28 => format!("CREATE TAG {tag} ON CATALOG lake"),
        29 => format!("DROP TAG {tag} ON CATALOG lake"),
        _ => {
            let time = pick(5, &["off", "1d", "3d"]);
            format!("ALTER CATALOG lake SET ('history.retention' = '{time}')")
        }
    };
    if !statement.is_empty() {
        _ = client.harness.text(&statement);
    }
}

#[test]
fn each_kept_moment_reads_as_it_was_and_nothing_is_left_in_the_end() {
    let mut compared = 0;
    for seed in 0..SEEDS {
        let (mut random, mut client) = (Random::new(&[seed; 32]), Client::with_table());
        let mut model = BTreeMap::new();
        for number in 1..=STEPS {
            let dice = random.bytes();
            change(&mut client, dice, number);
            model.insert(client.harness.lsn, content(&mut client, "lake"));
            client.harness.time_us += u64::from(dice[6]) * DAY_US / 1000;
            if dice[7] % 2 == 0 {
                client.pass(0);
            }
            if number % 15 != 0 {
                continue;
            }
            clean(&mut client);
            let tags = catalog_iceberg::state::moments::TAGS.iter(&client.harness.store);
            let tagged: BTreeSet<_> = tags.map(|(_, tag)| tag.at.lsn).collect();
            for (lsn, wanted) in &model {
                let prefix = format!("lake@1:{lsn}");
                if tagged.contains(lsn)
                    || client.get(&format!("/v1/{prefix}/namespaces")).status == 200
                {
                    assert_eq!(&content(&mut client, &prefix), wanted, "seed {seed}, LSN {lsn}");
                    compared += 1;
                }
            }
            assert_eq!(client.harness.check().unwrap(), [], "seed {seed}");
        }
        for tag in ["t", "u", "v"] {
            client.run_as_root(&[&format!("DROP TAG IF EXISTS {tag} ON CATALOG lake")]);
        }
        client.run_as_root(&["ALTER CATALOG lake SET ('history.retention' = '')"]);
        for days in [2, 91] {
            client.pass(days * DAY_US);
        }
        let jobs = client.harness.store.jobs().count();
        let dropped = catalog_iceberg::state::keys::DROPPED.iter(&client.harness.store).count();
        assert_eq!((rows_of_moments(&client), jobs, dropped), (0, 0, 0), "seed {seed}");
        client.check();
    }
    assert!(compared > 500, "{compared}");
}

#[test]
fn a_large_database_is_dropped_listed_and_pruned_in_steps() {
    let mut client = Client::with_table();
    (0..150).for_each(|number| _ = client.create(&format!("t{number}")));
    client.run_as_root(&[TAG]);
    let (lsn, wanted) = (client.harness.lsn, client.get(TABLES).body);
    let names = |store: &dyn ReadStore, reverse: bool| {
        let (mut low, mut high) = (vec![tag::LAKE_OBJECT_NAMES], vec![tag::DEFINITIONS]);
        let mut all = BTreeMap::new();
        loop {
            let page = store.scan(&low, &high, reverse, 7);
            assert!(page.pairs.into_iter().all(|(key, value)| all.insert(key, value).is_none()));
            let Some(next) = page.next else { return all };
            *(if reverse { &mut high } else { &mut low }) = next;
        }
    };
    let rows = names(&client.harness.store, false);
    client.run_as_root(&["DROP DATABASE lake.shop FORCE", "CREATE DATABASE lake.shop"]);
    client.create("t7");
    for days in [0, 2] {
        assert_eq!(client.get("/v1/lake@t/namespaces/shop/tables").body, wanted);
        let store = &client.harness.store;
        let lake = catalog_iceberg::state::keys::warehouse_id(store, "lake").unwrap();
        let past = catalog_iceberg::state::moments::Past::new(store, lake, lsn);
        assert!(names(&past, false) == rows && names(&past, true) == rows);
        client.pass(days * DAY_US);
    }
    client.run_as_root(&[UNTAG]);
    client.pass(0);
    assert_eq!(rows_of_moments(&client), 0);
    client.check();
}
