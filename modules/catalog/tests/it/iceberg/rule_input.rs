//! The JSON that bound rules get.

use std::sync::{Arc, Mutex};

use catalog_iceberg::state::rules::structures::STRUCTURES;
use quorate_guest::{Codec, Then, errors};
use quorate_rule::{Change, RefAction};
use serde_json::{Value, json};

use super::client::{
    Client, DAY_US, ORDERS, TABLES, TRANSACTION, append, new_table, reference, request, set,
    to_schema, update,
};
use super::history::{accident, back_to, filled, write};

/// The inputs of a rule that accepts everything.
#[derive(Clone, Default)]
pub(super) struct Seen(Arc<Mutex<Vec<String>>>);

impl Seen {
    pub(super) fn bind(client: &mut Client, on: &str) -> Self {
        let seen = Self::default();
        let log = seen.clone();
        client.harness.install_rule("watch@1", move |change, _| {
            log.0.lock().unwrap().push(change.to_owned());
            None
        });
        client.run_as_root(&[&format!("CREATE COMMIT RULE watch USING 'watch@1' ON {on}")]);
        seen.take();
        seen
    }

    pub(super) fn take(&self) -> Vec<Change> {
        self.0.lock().unwrap().drain(..).map(|text| Change::parse(&text).unwrap()).collect()
    }

    pub(super) fn last(&self) -> Change {
        self.take().pop().unwrap()
    }

    fn json(&self) -> Value {
        serde_json::from_str(self.0.lock().unwrap().last().unwrap()).unwrap()
    }
}

/// Returns the lost rows, and the branches and tags with their rows.
pub(super) fn moves(change: &Change) -> String {
    let rows = |rows: Option<u64>| rows.map_or("?".to_owned(), |rows| rows.to_string());
    let refs = change.refs().unwrap().iter().map(|it| {
        format!(", {:?} {} {}>{}", it.action, it.name, rows(it.rows_before), rows(it.rows_after))
    });
    format!("lost {}{}", change.lost_rows(), refs.collect::<String>())
}

fn removal(name: &str) -> Value {
    update(json!({ "action": "remove-snapshot-ref", "ref-name": name }))
}

fn wide(columns: usize) -> Value {
    let field =
        |id| json!({ "id": id, "name": format!("c{id}"), "type": "int", "required": false });
    json!({ "type": "struct", "fields": Vec::from_iter((3..3 + columns).map(field)) })
}

#[test]
fn the_manual_shows_the_input_of_a_delete() {
    let page = include_str!("../../../../../docs/reference/rules.md");
    let shown = page.split("```json").nth(1).unwrap().split("```").next().unwrap();
    let mut shown: Value = serde_json::from_str(shown).unwrap();
    let (mut client, mut commit) = (filled(), accident());
    let seen = Seen::bind(&mut client, "CATALOG lake");
    commit["updates"][0]["snapshot"]["summary"]["engine-name"] = "spark".into();
    client.done("POST", ORDERS, &commit);
    let found = seen.json();
    shown["before"]["location"] = found["before"]["location"].clone();
    shown["after"] = shown["before"].clone();
    assert!(found == shown, "{found}");
}

#[test]
fn a_rule_sees_the_login_that_acts_for_the_user_and_no_further_role() {
    let mut client = Client::with_table();
    let seen = Seen::bind(&mut client, "CATALOG lake");
    client.harness.accounts.add_user(700, "trino");
    client.harness.caller.roles.push(quorate_guest::roles::actor_mark(700));
    client.done("POST", ORDERS, &set(json!({ "a": "b" })));
    let change = seen.last();
    assert_eq!([change.user, change.via, change.roles.join(" ")], ["root", "trino", "root public"]);
}

#[test]
fn a_rule_sees_nested_fields_partitioning_and_order_through_the_life_of_a_table() {
    let mut client = Client::with_table();
    client.run_as_root(&["CREATE TABLE lake.shop.t (at TIMESTAMPTZ, buyers \
         ARRAY<STRUCT<born DATETIME>> COMMENT 'pii', m MAP<STRING, UUID>) \
         PARTITION BY (day(at)) ORDER BY (at)"]);
    let seen = Seen::bind(&mut client, "DATABASE lake.shop");
    for (statement, changed) in [
        ("ALTER TABLE lake.shop.t SET ('a' = 'b')", "properties"),
        ("ALTER TABLE lake.shop.t RENAME u", "name"),
        ("DROP TABLE lake.shop.u", ""),
        ("RECOVER TABLE lake.shop.u", ""),
    ] {
        client.run_as_root(&[statement]);
        let change = seen.last();
        assert_eq!((&*change.changed.join(" "), change.partial), (changed, false), "{statement}");
        let side = change.after.or(change.before).unwrap();
        let fields = side.fields().unwrap();
        let typed =
            Vec::from_iter(fields.iter().map(|it| format!("{} {}", it.path, it.field_type)));
        let expected = "at timestamptz, buyers list, buyers.element struct, \
                        buyers.element.born timestamp, m map, m.key string, m.value uuid";
        assert_eq!((&*typed.join(", "), &*fields[1].doc), (expected, "pii"));
        let (part, order) = (&side.partition().unwrap()[0], &side.order().unwrap()[0]);
        assert_eq!([&part.source, &part.transform, &order.direction], ["at", "day", "asc"]);
    }
    let unpartition = json!({ "updates": [
        { "action": "add-spec", "spec": { "fields": [] } },
        { "action": "set-default-spec", "spec-id": -1 },
    ] });
    client.done("POST", &format!("{TABLES}/u"), &unpartition);
    let change = seen.last();
    assert_eq!(change.changed, ["partition"]);
    let sizes = [change.before, change.after].map(|it| it.unwrap().partition().unwrap().len());
    assert_eq!(sizes, [1, 0]);
    client.run_as_root(&["DROP DATABASE lake.shop FORCE"]);
    client.pass(2 * DAY_US);
    assert_eq!(STRUCTURES.iter(&client.harness.store).count(), 0);
    client.check();
}

#[test]
fn each_way_to_lose_rows_is_counted() {
    let mut client = filled();
    let (seen, first) = (Seen::bind(&mut client, "CATALOG lake"), client.pointer());
    let mut hidden = write(4, "delete", [0, 60, 40], [0; 3]);
    let mut aside = write(5, "append", [60, 0, 100], [0; 3]);
    hidden["updates"][0]["snapshot"]["summary"]["deleted-rows"] = "0".into();
    hidden["updates"].as_array_mut().unwrap().push(aside["updates"][0].take());
    for (commit, expected) in [
        (write(2, "delete", [0, 0, 800], [700, 0, 700]), "lost 700, Advance main 800>100"),
        (write(3, "replace", [100, 800, 100], [0, 700, 0]), "lost 0, Advance main 100>100"),
        (hidden, "lost 60, Advance main 100>40"),
        (update(reference("tag", "v1", 1)), "lost 0, Create v1 0>800"),
        (update(reference("tag", "v1", 2)), "lost 0, Move v1 800>100"),
        (removal("main"), "lost 40, Drop main 40>0"),
        (update(reference("branch", "main", 5)), "lost 0, Create main 0>100"),
        (write(6, "append", [900, 0, 1000], [0; 3]), "lost 0, Advance main 100>1000"),
    ] {
        client.done("POST", ORDERS, &commit);
        assert_eq!(moves(&seen.last()), expected);
    }
    let full = client.pointer();
    client.run_as_root(&[&back_to(2)]);
    assert_eq!(moves(&seen.last()), "lost 900, Move main 1000>100");
    client.run_as_root(&["RESTORE TABLE lake.shop.orders TO 'good'"]);
    assert!(moves(&seen.last()).starts_with("lost 0, Move main 100>800"));
    client.overwrite(&full);
    client.overwrite(&first);
    assert_eq!(moves(&seen.last()), "lost 200, Move main 1000>800, Drop v1 100>0");
    client.overwrite(&full);
    client.run_as_root(&["RESTORE TABLE lake.shop.orders TO 'good'"]);
    assert_eq!(seen.last().lost_rows(), 200);
    client.check();
}

#[test]
fn a_rollback_from_an_unknown_total_exceeds_each_limit_of_lost_rows() {
    let mut client = filled();
    client.run_as_root(&["CREATE COMMIT RULE few ON CATALOG lake CHECK (lost_rows <= 1000)"]);
    let mut commit = append(Some(1), 2);
    commit["updates"][0]["snapshot"]["summary"] = json!({ "operation": "append" });
    client.done("POST", ORDERS, &commit);

    let failure = client.harness.text(&back_to(1)).unwrap_err();
    assert!(errors::RULE_VIOLATED.is(&failure), "{failure}");
}

#[test]
fn a_module_gets_a_changed_value_whole_or_learns_that_the_value_is_cut() {
    let mut client = Client::with_table();
    let seen = Seen::bind(&mut client, "CATALOG lake");
    for (length, shown, omitted) in [(300, 300, 0), (40_000, 256, 1)] {
        client.done("POST", ORDERS, &set(json!({ "note": "x".repeat(length) })));
        let after = seen.last().after.unwrap();
        assert_eq!((after.properties["note"].len(), after.omitted_properties), (shown, omitted));
    }
}

#[test]
fn a_limit_for_the_age_of_a_tag_is_a_change_of_the_tag() {
    let (mut client, mut tag) = (filled(), reference("tag", "v1", 1));
    client.done("POST", ORDERS, &update(tag.clone()));
    let seen = Seen::bind(&mut client, "CATALOG lake");
    tag["max-ref-age-ms"] = 1.into();
    client.done("POST", ORDERS, &update(tag));
    assert_eq!(seen.last().refs().unwrap()[0].action, RefAction::Alter);
}

#[test]
fn only_a_bound_table_logs_more_and_a_commit_from_before_the_binding_is_prepared_again() {
    let mut client = Client::with_table();
    client.create("other");
    let commit = request("POST", ORDERS, &append(None, 1), &[]);
    let bytes = |client: &Client| match client.evaluate(&commit).then {
        Then::Command(command) => command.pack().len(),
        other => panic!("{other:?}"),
    };
    let (early, unbound) = (client.evaluate(&commit), bytes(&client));
    let seen = Seen::bind(&mut client, "TABLE lake.shop.other");
    assert_eq!(bytes(&client), unbound);
    client.run_as_root(&["CREATE COMMIT RULE late USING 'watch@1' ON DATABASE lake.shop WARN"]);
    assert!((unbound + 1..unbound + 200).contains(&bytes(&client)));
    seen.take();
    assert!(errors::CONFLICT.is(&client.harness.write(&early).unwrap_err()));
    assert_eq!(seen.take(), []);
    assert_eq!(client.send(&commit).status, 200);
    assert_eq!(moves(&seen.last()), "lost 0, Create main 0>10");
}

#[test]
fn the_first_commit_to_a_table_of_an_earlier_release_is_whole() {
    let mut client = Client::with_table();
    let seen = Seen::bind(&mut client, "CATALOG lake");
    let (id, _) = STRUCTURES.iter(&client.harness.store).next().unwrap();
    STRUCTURES.delete(&mut client.harness.store, &id);
    client.run_as_root(&["ALTER TABLE lake.shop.orders RENAME t"]);
    let change = seen.last();
    assert!(change.partial && change.after.unwrap().fields().is_err());
    client.run_as_root(&["ALTER TABLE lake.shop.t ADD COLUMN c INT"]);
    let change = seen.last();
    assert_eq!(change.changed, ["schema"]);
    assert_eq!([change.before, change.after].map(|it| it.unwrap().fields().unwrap().len()), [2, 3]);
    client.run_as_root(&["DROP TABLE lake.shop.t"]);
    assert!(!seen.last().partial);
}

#[test]
fn facts_that_do_not_fit_are_absent_and_refuse_no_command() {
    let mut client = Client::with_table();
    let seen = Seen::bind(&mut client, "CATALOG lake");
    let mut table = new_table("wide");
    table["schema"] = wide(3000);
    client.done("POST", TABLES, &table);
    let after = seen.last().after.unwrap();
    assert!(after.fields().is_err() && after.partition().is_ok());

    let mut change = |number| {
        let name = format!("t{number}");
        table = json!({ "name": name, "schema": wide(0) });
        client.done("POST", TABLES, &table);
        let identifier = json!({ "namespace": ["shop"], "name": name });
        json!({ "identifier": identifier, "updates": to_schema(&wide(1500)) })
    };
    let changes = Vec::from_iter((0..10).map(&mut change));
    seen.take();
    client.done("POST", TRANSACTION, &json!({ "table-changes": changes }));
    let all = seen.take();
    assert!(all[0].partial && all[0].changes("schema") && !all[9].partial);
    for number in 0..10 {
        client.done("POST", &format!("{TABLES}/t{number}"), &set(json!({ "a": "b" })));
        assert_eq!(seen.last().after.unwrap().fields().unwrap().len(), 1500);
    }
    for name in ["second", "third"] {
        client
            .run_as_root(&[&format!("CREATE COMMIT RULE {name} USING 'watch@1' ON CATALOG lake")]);
    }
    seen.take();
    client.run_as_root(&["DROP DATABASE lake.shop FORCE"]);
    let all = seen.take();
    let is_partial = |name| all.iter().find(|one| one.name == name).unwrap().partial;
    assert_eq!(["t0", "t9"].map(is_partial), [false, true]);
}

#[test]
fn a_check_of_the_past_has_the_time_the_refs_and_the_lost_rows() {
    let mut client = filled();
    client.done("POST", ORDERS, &write(2, "append", [5, 0, 805], [0; 3]));
    client.done("POST", ORDERS, &update(reference("tag", "v1", 1)));
    client.run_as_root(&[&back_to(1), "ALTER TABLE lake.shop.orders ADD COLUMN c INT"]);
    client.pass(DAY_US);
    let seen = Seen::bind(&mut client, "CATALOG lake");
    client.run_as_root(&["CHECK COMMIT RULE watch"]);
    let all = seen.take();
    assert!(all[0].time > all[1].time && all[0].after.as_ref().unwrap().fields().is_ok());
    assert_eq!(all[1].changed, ["schema"]);
    let expected =
        ["lost 5, Move main 805>800", "lost 0, Create v1 0>?", "lost 0, Advance main 800>805"];
    assert_eq!(Vec::from_iter(all[2..5].iter().map(moves)), expected);
}
