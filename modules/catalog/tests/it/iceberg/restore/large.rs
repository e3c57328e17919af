//! Restores that are publications. A small step size makes few tables take that way.

use std::collections::BTreeSet;

use catalog::Catalog;
use catalog_format::random::Random;
use catalog_iceberg::state::publication::layer::{self, LAYERS};
use catalog_shared::keys::CHANGES;
use catalog_shared::keys::{Tail, tag};
use quorate_guest::roles::DB_ADMIN;
use quorate_guest::{Machine, ReadStore, errors, store};
use serde_json::json;

use super::random::try_change;
use super::steps::{MINUTE_US, many};
use super::{CATALOG, DAY_US, path, take_in, texts, warnings};
use crate::iceberg::client::{Client, JACK, LAKE, append, cell_texts, request, set};

mod leases;

const SINGLY: &str = "ALTER CATALOG lake SET ('restore.step-size' = '1')";
const DATABASE: &str = "RESTORE DATABASE lake.shop TO 'm'";
const LOCKED: &str = "is changing this catalog";

/// Returns a client with three tables that have got rows since the tag `m`.
fn damaged() -> Client {
    let mut client = many(3);
    client.sql(SINGLY);
    client
}

impl Client {
    fn listed(&self, relation: &str) -> Vec<Vec<String>> {
        let rows = self.harness.rows(&format!("quorate.{relation}"), &[]).unwrap();
        rows.iter().map(|row| cell_texts(row)).collect()
    }

    /// Returns state, objects and prepared objects of the last large restore.
    fn progress(&self) -> String {
        self.listed("restores").last().map_or(String::new(), |row| row[4..7].join(" "))
    }

    /// Runs steps until the progress begins so. Returns the statement for the next one.
    fn run_until(&mut self, statement: &str, progress: &str) -> String {
        let resume = self.step(statement);
        while !self.progress().starts_with(progress) {
            self.step(&resume);
        }
        resume
    }

    /// Deletes the documents that the inventory does not name, whatever their age.
    fn delete_unlisted(&mut self) {
        let listed = self.listed("warehouse_tables");
        let all: Vec<_> = self.harness.documents.iter().map(|(url, _)| url.to_owned()).collect();
        let unlisted = all.iter().filter(|url| listed.iter().all(|row| row[5] != **url));
        unlisted.for_each(|url| self.harness.documents.remove(url));
    }

    fn assert_nothing_is_left(&mut self) {
        self.pass(DAY_US);
        let left = store::range(&self.harness.store, &[tag::LOCKS], &[tag::LAYERS + 1]);
        assert_eq!(left.count(), 0);
        assert!(!format!("{:?}", self.sql("SHOW TAGS FROM lake")).contains("running_restore"));
        assert!(CHANGES.iter(&self.harness.store).is_sorted_by_key(|(_, change)| change.at.lsn));
        self.check();
    }
}

fn change_at_random(client: &mut Client, random: &mut Random, kinds: &[u8]) {
    let [kind, one, other, ..] = random.bytes().map(usize::from);
    let number = client.harness.lsn as usize;
    try_change(client, number, (kinds[kind % kinds.len()], one % 6, other % 6));
}

#[test]
fn readers_and_moments_see_all_of_a_restore_or_nothing_whatever_runs_between_its_steps() {
    let (mut layered, mut beside) = (0, 0);
    for seed in 0..8 {
        let (random, mut client) = (&mut Random::new(&[seed; 32]), Client::with_table());
        let all = Vec::from_iter(0..19);
        (0..12).for_each(|_| change_at_random(&mut client, random, &[0, 1, 1, 11, 15]));
        client.sql(&format!(
            "ALTER CATALOG lake SET ('restore.step-size' = '{}', 'history.retention' = '{}', \
             'maintenance' = 'on')",
            1 + seed % 3 / 2,
            ["0", "9d"][usize::from(seed % 2)]
        ));
        client.sql("CREATE TAG m ON CATALOG lake");
        let mut then = client.content("lake");
        if seed % 4 == 0 {
            client.sql("DROP DATABASE lake.shop FORCE");
        }
        (0..40).for_each(|_| change_at_random(&mut client, random, &all));
        let mut before = client.content("lake");
        let changed = texts(&client.sql(&format!("EXPLAIN {CATALOG}"))).len();
        let (mut moments, mut inventories) =
            (vec![("lake@m".to_owned(), then.clone())], Vec::new());
        let mut reply = client.harness.text(CATALOG).unwrap();
        while let Some(resume) = client.harness.follow_up() {
            let (progress, [dice, chosen, ..]) = (client.progress(), random.bytes());
            let is_visible = progress.starts_with(['V', 'D']);
            if !progress.starts_with("DONE") {
                change_at_random(&mut client, random, &all[..12]);
                let now = client.content("lake");
                if now != *if is_visible { &then } else { &before } {
                    inventories.clear();
                    beside += take_in(&now, is_visible, [&mut before, &mut then]);
                }
            }
            let wanted = if is_visible { &then } else { &before };
            inventories.extend(is_visible.then(|| client.folders()));
            match dice % 8 {
                0 => client.pass(if is_visible { MINUTE_US } else { MINUTE_US / 60 }),
                1 => _ = client.sql("HOLD BACKUP"),
                2 | 3 => client.delete_unlisted(),
                _ => {
                    client.sql(&format!("CREATE TAG t{} ON CATALOG lake", moments.len()));
                    moments.push((format!("lake@t{}", moments.len()), wanted.clone()));
                }
            }
            assert_eq!(&client.content("lake"), wanted, "seed {seed}: {progress}");
            if progress.starts_with("VISIBLE") {
                layered += 1;
                let (moment, wanted) = &moments[usize::from(chosen) % moments.len()];
                assert_eq!(&client.content(moment), wanted, "seed {seed}: {moment}");
                assert_eq!(client.harness.check().unwrap(), [], "seed {seed}");
            }
            reply = client.harness.text(&resume).unwrap();
        }
        assert_eq!(texts(&reply)[0][0], changed.to_string(), "seed {seed}");
        assert!(inventories.windows(2).all(|two| two[0] == two[1]), "seed {seed}");
        client.pass(DAY_US);
        for (moment, wanted) in moments {
            assert_eq!(client.content(&moment), wanted, "seed {seed}: {moment}");
        }
        client.undo(&reply);
        assert_eq!(client.content("lake"), before, "seed {seed}");
        client.assert_nothing_is_left();
    }
    assert!(layered > 15 && beside > 0, "{layered} {beside}");
}

#[test]
fn each_position_has_one_of_the_two_states_while_jobs_end_the_restore_and_afterwards() {
    let mut client = damaged();
    client.sql("ALTER CATALOG lake SET ('history.retention' = '7d')");
    for (from, to) in [("t1", "x"), ("t2", "t1"), ("x", "t2")] {
        client.sql(&format!("ALTER TABLE lake.shop.{from} RENAME {to}"));
    }
    let (first, states) = (client.harness.lsn, ["lake", "lake@m"].map(|it| client.content(it)));
    let resume = client.run_until(CATALOG, "VISIBLE");
    let position = client.harness.lsn;
    assert!(client.sql_refused(&resume.replace("RESUME", "CANCEL")).contains("visible already"));
    assert!(client.sql_refused(&format!("HOLD WAREHOUSE '{LAKE}'")).contains(LOCKED));
    for progress in ["VISIBLE 3 3", "DONE 3 3"] {
        assert_eq!(client.progress(), progress);
        for lsn in first..=client.harness.lsn {
            let wanted = &states[usize::from(lsn >= position)];
            assert_eq!(&client.content(&format!("lake@1:{lsn}")), wanted, "{progress} at {lsn}");
        }
        client.pass(MINUTE_US);
    }
    assert_eq!(texts(&client.sql(&resume))[0][..3], ["3", &format!("1:{}", position - 1), "NULL"]);
}

#[test]
fn a_restored_database_refuses_its_writers_while_the_others_go_on() {
    let mut client = damaged();
    client.sql("CREATE DATABASE lake.attic");
    let late = request("POST", &path("lake", "tables", "shop.t0"), &append(Some(1), 2), &[]);
    let (writing, mut resume) = (client.evaluate(&late), DATABASE.to_owned());
    for (table, progress) in [("attic.a", "PREPARING 3 1"), ("attic.b", "VISIBLE")] {
        resume = client.run_until(&resume, progress);
        assert!(errors::CONFLICT.is(&client.harness.write(&writing).unwrap_err()));
        assert_eq!(
            client
                .ask("POST", &path("lake", "tables", "shop.t1"), &set(json!({ "a": "b" })))
                .status,
            503
        );
        client.sql(&format!("CREATE TABLE lake.{table} (a INT)"));
        client.write_rows(table);
        assert_eq!(client.rename("shop.t1", "shop.x"), 503);
        for statement in [
            "DROP CATALOG lake FORCE",
            "ERASE TABLE lake.shop.t2 FROM HISTORY",
            "RESTORE TABLE lake.shop.t2 TO 'm'",
            &format!("ALTER TABLE lake.{table} SET ('write.data.path' = '{LAKE}/free')"),
            &(resume.replace("RESUME RESTORE ", "DROP TAG running_restore_") + " ON CATALOG lake"),
        ] {
            assert!(client.sql_refused(statement).contains(LOCKED), "{statement}");
        }
    }
    assert_eq!(texts(&client.sql(DATABASE))[0][0], "3");
    assert_eq!(client.table("attic.a")["current-snapshot-id"], 10);
    client.write_rows("shop.t0");
    client.assert_nothing_is_left();
}

#[test]
fn a_restore_that_is_cancelled_idle_or_taken_over_changes_nothing_and_frees_the_writers() {
    for reason in ["has cancelled it", "no step for 15 minutes", "taken over"] {
        let mut client = damaged();
        let before = client.content("lake");
        let resume = client.run_until(CATALOG, "PREPARING 3 2");
        let (late, cancel) = (client.prepared(&resume), resume.replace("RESUME", "CANCEL"));
        client.run_for_jack(&[]);
        assert!(client.sql_refused(&cancel).starts_with("You have no restore"));
        assert_eq!(client.progress(), "");
        client.run_as_root(&[]);
        match reason {
            "has cancelled it" => _ = client.sql(&cancel),
            "taken over" => _ = client.sql(&format!("HOLD WAREHOUSE '{LAKE}'")),
            _ => client.pass(15 * MINUTE_US),
        }
        assert!(errors::CONFLICT.is(&client.harness.write(&late).unwrap_err()));
        assert!(client.sql_refused(&resume).contains(reason), "{reason}");
        assert_eq!((client.progress(), client.content("lake")), ("FAILED 3 2".into(), before));
        client.write_rows("shop.t0");
        client.assert_nothing_is_left();
    }
}

#[test]
fn an_obstacle_in_a_late_step_refuses_a_large_restore_as_it_does_a_small_one() {
    for statements in [
        &[
            "ALTER TABLE lake.shop.t2 ADD COLUMN a INT",
            "ALTER TABLE lake.shop.t2 SET ('rule.columns' = 'keep')",
        ][..],
        &[
            "CREATE DATABASE lake.a",
            "CREATE TABLE lake.a.b (c INT)",
            "ERASE TABLE lake.a.b FROM HISTORY",
        ],
    ] {
        let mut client = many(3);
        client.run_as_root(statements);
        let (before, small) = (client.content("lake"), client.harness.text(CATALOG).unwrap_err());
        client.sql(SINGLY);
        assert_eq!(client.harness.text_to_end(CATALOG).unwrap_err(), small);
        assert_eq!(client.content("lake"), before);
        client.write_rows("shop.t0");
        client.assert_nothing_is_left();
    }
}

#[test]
fn a_large_restore_has_the_warnings_of_a_small_one() {
    let [small, large] = [many(3), damaged()].map(|mut client| {
        client.sql("ALTER TABLE lake.shop.t2 ADD COLUMN a INT");
        client.sql("ALTER TABLE lake.shop.t2 SET ('rule.columns' = 'warn')");
        client.sql("ERASE TABLE lake.shop.t0 FROM HISTORY");
        let reply = client.sql(CATALOG);
        let changes = CHANGES.iter(&client.harness.store);
        assert_eq!(changes.filter(|(_, change)| change.action == "rule warning").count(), 1);
        reply
    });
    assert_eq!((warnings(&large), large.warnings.len()), (warnings(&small), 3));
}

#[test]
fn a_large_restore_needs_alter_and_the_privileges_of_its_changes_until_it_is_visible() {
    let mut client = damaged();
    let grant = |table| format!("GRANT UPDATE, ALTER ON TABLE lake.shop.{table} TO jack");
    let revoke = "REVOKE UPDATE ON TABLE lake.shop.t0 FROM jack";
    client.run_for_jack(&[&grant("t0"), &grant("t1"), &grant("t2").replace("ALTER", "SELECT")]);
    assert!(client.sql_refused(DATABASE).contains("stops other writers"));
    client.run_for_jack(&["GRANT ALTER ON DATABASE lake.shop TO jack"]);
    let message = client.harness.text_to_end(DATABASE).unwrap_err().message;
    assert!(message.contains("shop.t2") && message.contains("the ALTER privilege"), "{message}");

    client.run_for_jack(&[&grant("t2")]);
    let resume = client.run_until(DATABASE, "PREPARING 3 3");
    client.run_for_jack(&[&revoke.replace("UPDATE", "DROP")]);
    assert_eq!(client.progress(), "PREPARING 3 3");
    client.run_for_jack(&[revoke]);
    assert!(client.sql_refused(&resume).contains("has lost a privilege"));

    client.run_for_jack(&[&grant("t0")]);
    client.run_until(DATABASE, "VISIBLE");
    client.run_as_root(&[]);
    assert!(client.sql_refused(revoke).contains(LOCKED));
    client.assert_nothing_is_left();
    assert_eq!(client.content("lake"), client.content("lake@m"));
}

#[test]
fn a_nested_database_comes_back_with_its_parent_and_the_ids_that_readers_saw() {
    let mut client = damaged();
    client.sql("CREATE DATABASE lake.`shop.eu`");
    client.rename("shop.t0", "shop.eu.t0");
    client.run_as_root(&["CREATE TAG n ON CATALOG lake", "DROP DATABASE lake.shop FORCE"]);
    let resume = client.run_until("RESTORE DATABASE lake.`shop.eu` TO 'n'", "VISIBLE");
    client.sql("CREATE DATABASE default_catalog.other");
    let seen = client.content("lake");
    assert_eq!(Vec::from_iter(seen.keys()), ["shop", "shop.eu", "shop.eu.t0"]);
    client.step(&resume);
    assert_eq!(client.content("lake"), seen);
    assert_eq!(texts(&client.sql(&resume))[0][0], "3");
    client.assert_nothing_is_left();
}

#[test]
fn a_small_restore_in_steps_can_be_cancelled_or_grow_into_a_large_one() {
    let mut client = many(130);
    let cancel = client.step(CATALOG).replace("RESUME", "CANCEL");
    client.sql(&cancel);
    assert!(!client.has_restore_rows());
    let resume = client.step(CATALOG);
    client.run_as_root(&[&SINGLY.replace('1', "100"), "DROP TAG m ON CATALOG lake"]);
    assert_eq!(texts(&client.sql(&resume))[0][0], "130");
    assert_eq!((client.progress(), client.has_restore_rows()), ("DONE 130 130".into(), false));
    assert_eq!(texts(&client.sql("SHOW TAGS FROM lake")).len(), 1);
}

#[test]
fn more_objects_than_a_command_compares_are_explained_and_restored() {
    let mut client = many(1);
    (0..2001).for_each(|number| _ = client.sql(&format!("CREATE DATABASE lake.d{number}")));
    let explained = texts(&client.sql(&format!("EXPLAIN {CATALOG}")));
    assert_eq!(explained[0][..7], ["shop.t0", "table", "change", "10", "0", "", "NULL"]);
    assert_eq!(explained[2001][7], format!("1:{}", client.harness.lsn));
    assert_eq!(
        (explained.len(), explained[2001][..3].join(" ")),
        (2002, "d0 database drop".into())
    );
    client.run_for_jack(&["GRANT SELECT ON TABLE lake.shop.t0 TO jack"]);
    let seen = texts(&client.sql(&format!("EXPLAIN {CATALOG}")));
    assert_eq!((seen.len(), &seen[0][..7]), (1, &explained[0][..7]));
    client.run_as_root(&[]);
    assert_eq!(texts(&client.sql(CATALOG))[0][0], "2002");
    assert_eq!(client.content("lake"), client.content("lake@m"));
}

#[test]
fn old_files_are_not_published_by_a_statement_that_comes_before_the_job() {
    let mut client = damaged();
    let (before, resume) = (client.content("lake"), client.run_until(CATALOG, "PREPARING 3 3"));
    client.harness.time_us += DAY_US;
    assert!(client.harness.text_to_end(&resume).unwrap_err().message.contains("12 hours"));
    assert_eq!((client.progress(), client.content("lake")), ("FAILED 3 3".into(), before));
    client.assert_nothing_is_left();
}

#[test]
fn the_removal_of_a_layer_passes_no_key_twice() {
    let mut client = damaged();
    client.sql(CATALOG);
    let number = client.listed("restores")[0][0].parse().unwrap();
    let (context, store) = (client.context(), &mut client.harness.store);
    let key = |at: u16| (number, Tail([&[tag::UNDO][..], &at.to_be_bytes()].concat()));
    (0..5000).for_each(|at| LAYERS.put(store, &key(at), &None));
    for round in 0..3 {
        let job = store.jobs().find(|job| job.key[0] == tag::PUBLICATIONS).unwrap().clone();
        Catalog::run_job(&context, store, &job.key, &job.payload).unwrap();
        LAYERS.put(store, &key(round), &None);
    }
    assert_eq!(Vec::from_iter(LAYERS.iter(store).map(|row| row.0)), [0, 1, 2].map(key));
}

/// Fails for a new kind of row whose `Behaviour` lacks `is_published`.
#[test]
fn settling_adds_and_removes_no_row_that_readers_need() {
    let keys = |store: &dyn ReadStore| {
        let keys = store::range(store, &[tag::WAREHOUSES], &[u8::MAX]).map(|row| row.0[0]);
        let kinds = BTreeSet::from_iter(keys).into_iter().filter(|kind| {
            !matches!(*kind, tag::CHANGES | tag::TAGS..=tag::UNDO_ORDER | tag::RESTORE_TAGS
                | tag::PLANS..=tag::ROUNDS | tag::LOCKS..=tag::LAYERS | tag::LOCK_LEASES
                | tag::FOOTPRINTS)
        });
        let rows = kinds.flat_map(|kind| store::prefix(store, &[kind]));
        BTreeSet::from_iter(rows.map(|row| row.0))
    };
    let mut client = damaged();
    let first = client.pointer();
    client.write_rows("shop.orders");
    client.run_as_root(&[
        "ALTER CATALOG lake SET ('maintenance' = 'on')",
        "CREATE DATABASE lake.first",
        "CREATE DATABASE lake.second",
        "CREATE TAG n ON CATALOG lake",
        "DROP DATABASE lake.first",
        "DROP DATABASE lake.second",
        "CREATE DATABASE lake.attic",
        "CREATE TABLE lake.attic.new (a INT)",
        "GRANT SELECT ON TABLE lake.shop.t0 TO jack",
        "ALTER TABLE lake.shop.t1 ADD COLUMN a INT",
        "DROP TABLE lake.shop.t2 FORCE",
    ]);
    assert_eq!(client.rename("shop.t0", "attic.t0"), 204);
    client.overwrite(&first);
    let resume = client.run_until("RESTORE CATALOG lake TO 'n'", "VISIBLE");
    let seen = layer::read(&client.harness.store, keys);
    assert_eq!(texts(&client.sql(&resume))[0][0], "8");
    assert_eq!(Vec::from_iter(&seen ^ &keys(&client.harness.store)), [[0; 0]; 0]);
    assert_eq!(client.content("lake"), client.content("lake@n"));
    client.assert_nothing_is_left();
}

#[test]
fn a_restore_does_not_go_on_with_a_role_that_its_user_has_lost() {
    let mut client = damaged();
    client.harness.caller = client.harness.accounts.caller(JACK, &[DB_ADMIN]);
    let resume = client.run_until(CATALOG, "PREPARING 3 3");
    client.log_in(JACK);
    assert!(client.sql_refused(&resume).contains("a role that is not active"));
    client.run_as_root(&[]);
    assert!(client.sql_refused(&resume).starts_with("You have no restore"));
}

#[test]
fn a_restore_that_is_too_much_for_its_rules_takes_smaller_steps() {
    let mut client = many(8);
    // The rule takes half a million steps for each table.
    let costly = format!("size(['a']{}) == 1", ".map(x, x + x)".repeat(20));
    let check = |rest: &str| format!("CHECK (operation != 'restore' || {costly} && {rest})");
    client.sql(&format!("CREATE COMMIT RULE r ON CATALOG lake {}", check("name != 't7'")));
    let refusal = client.harness.text_to_end(DATABASE).unwrap_err().to_string();
    assert!(refusal.contains("forbids this change of shop.t7"), "{refusal}");
    client.sql(&format!("ALTER COMMIT RULE r {}", check("true")));
    let plan = format!("{:?}", client.sql(&format!("EXPLAIN {DATABASE}")));
    assert!(plan.contains("is large") && !plan.contains("would fail"), "{plan}");
    assert_eq!(texts(&client.sql(DATABASE))[0][0], "8");
    assert!(client.progress().starts_with("DONE"), "{}", client.progress());
    client.assert_nothing_is_left();
}
