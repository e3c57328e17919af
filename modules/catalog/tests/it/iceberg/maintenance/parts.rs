//! The knowledge by which a worker reads only a part of the lake.

use std::sync::Arc;

use catalog_format::names::encode_levels;
use catalog_iceberg::front::maintenance::parts;
use catalog_iceberg::state::publication::layer;
use catalog_shared::sql::Scope;
use quorate_guest::testing::NativeAccounts;
use quorate_guest::{Context, Evaluation};

use super::*;
use crate::counting::Counting;
use crate::iceberg::client::{JACK, NAMESPACES, new_table, placed, set};

const NONE: [&str; 0] = [];

/// A worker with a scheduled clean.
struct Cleaner {
    client: Client,
    lease: String,
}

impl Cleaner {
    fn new() -> Self {
        let mut client = maintained();
        Self { lease: client.claim("clean").unwrap(), client }
    }

    /// Ends the clean, and claims the next one.
    fn wait(&mut self, time_us: u64) {
        self.client.finish(&self.lease, "done", ", 'again_after' = '1s'");
        self.client.pass(time_us);
        self.lease = self.client.claim("clean").unwrap();
        self.client.check();
    }

    /// Returns the rows of an answer, and the number of stored rows that it has read.
    fn counted(&self, what: &str) -> (Vec<Vec<String>>, usize) {
        let harness = &self.client.harness;
        let (time_us, caller) = (harness.time_us, harness.caller.clone());
        let native_accounts = NativeAccounts(Some(Arc::new(harness.accounts.clone())));
        let context = &Context { time_us, caller, native_accounts, ..Context::default() };
        let store = &Counting::new(&harness.store);
        let answer = layer::read(store, |store| {
            let namer = catalog_iceberg::state::sql_names::in_grant;
            let scope = Scope::new(&harness.session, context, store, &[], namer);
            parts::evaluate(&scope, &format!("READ {} {what}", self.lease)).unwrap()
        });
        let Some(Evaluation::Reply(reply)) = answer else { panic!("{what} is no read") };
        let Body::Rows(found) = reply.body else { panic!("{what} has no rows") };
        let mut rows: Vec<_> = found.rows.iter().map(|row| cell_texts(row)).collect();
        assert_eq!(rows.pop().unwrap()[0], "END");
        (rows, store.rows())
    }

    fn cells(&self, what: &str, part: &str, column: usize) -> Vec<String> {
        let rows = self.counted(what).0.into_iter().filter(|row| row[0] == part);
        rows.map(|row| row[column].clone()).collect()
    }

    fn ids(&self, what: &str) -> Vec<String> {
        self.cells(what, "ID", 6)
    }

    fn tables(&self, what: &str) -> Vec<String> {
        let names = |id: &String| self.cells(&format!("OWNERS {id}"), "TABLE", 1);
        self.ids(what).iter().flat_map(names).map(|name| name.replace("lake.shop.", "")).collect()
    }

    fn note(&mut self, what: &str) {
        self.client.sql(&format!("NOTE {} {what}", self.lease));
    }

    /// Returns the note that all tables are confined as they are now.
    fn proof(&self) -> String {
        let item = |id| format!("{id} AT {}", self.cells(&format!("OWNERS {id}"), "OWNER", 5)[0]);
        let items: Vec<_> = self.ids("UNCONFINED FROM 0").into_iter().map(item).collect();
        format!("CONFINED {}", items.join(", "))
    }

    fn create(&mut self, name: &str) {
        self.client.done("POST", TABLES, &placed(name, &format!("{LAKE}/{name}")));
    }

    fn set_path(&mut self, name: &str) {
        let path = set(json!({ "write.data.path": format!("{LAKE}/shared") }));
        self.client.done("POST", &format!("{TABLES}/{name}"), &path);
    }
}

#[test]
fn a_table_is_confined_only_at_the_version_that_a_worker_has_read() {
    let mut it = Cleaner::new();
    // The table is first beyond the frontier, and then below it.
    for count in 1..3 {
        let late = it.proof();
        it.client.commit(files(count));
        it.note(&late);
        assert_eq!(it.tables("UNCONFINED FROM 0"), ["orders"]);
    }
    it.note(&it.proof());
    assert_eq!(it.ids("UNCONFINED FROM 0"), NONE);
    it.client.commit(files(3));
    it.create("skipped");
    it.note(&format!("CONFINED {} AT 0", u64::MAX));
    it.create("new");
    assert_eq!(it.tables("UNCONFINED FROM 0"), ["orders", "skipped", "new"]);
    it.client.check();
}

#[test]
fn a_scheduled_clean_visits_the_changed_tables_and_all_after_seven_intervals() {
    let mut it = Cleaner::new();
    it.create("idle");
    it.create("young");
    it.wait(DAY);
    assert_eq!(it.cells("PLAN", "VISIT", 5), ["0"]);
    it.client.commit(files(1));
    it.note(&format!("CLEANED {} AGAIN", it.ids("ALL FROM 0").join(", ")));
    it.note("VISITED");
    it.wait(DAY);
    assert_eq!(it.tables("LITTERED FROM 0"), ["orders", "young"]);
    assert_ne!(it.cells("PLAN", "VISIT", 5), ["0"]);
    it.wait(6 * DAY);
    assert_eq!(it.cells("PLAN", "VISIT", 5), ["0"]);
    it.client.sql("ALTER CATALOG lake SET ('maintenance.min-file-age' = '2d')");
    it.note("VISITED");
    assert_eq!(it.cells("PLAN", "VISIT", 5), ["0"], "the visit has used the earlier age");
}

#[test]
fn a_forgotten_table_is_a_stray_unless_its_files_were_in_its_location() {
    let (mut it, names) = (Cleaner::new(), ["plain", "sharing", "unread"]);
    names[..2].iter().for_each(|name| it.create(name));
    it.set_path("sharing");
    it.note(&it.proof());
    it.create("unread");
    names.iter().for_each(|name| drop(it.client.sql(&format!("DROP TABLE lake.shop.{name}"))));
    it.wait(2 * DAY);
    let [_, sharing, unread] = names.map(|name| format!("{LAKE}/{name}/metadata"));
    assert_eq!(it.cells("PLAN", "STRAY", 5), [&*sharing, &unread]);
    let around = format!("{LAKE}/metadata");
    it.note(&format!("STRAYS '{sharing}' AGAIN, '{unread}', '{around}'"));
    assert_eq!(it.cells("PLAN", "STRAY", 5), [around, sharing]);
}

#[test]
fn a_search_is_trusted_only_for_the_interval_that_the_catalog_names() {
    let mut it = Cleaner::new();
    let is_trusted = |it: &Cleaner| !it.cells("PLAN", "TRUSTED", 0).is_empty();
    it.note("SEARCHED");
    assert!(!is_trusted(&it));
    it.client.sql("ALTER CATALOG lake SET ('maintenance.search-interval' = '12h')");
    assert!(is_trusted(&it));
    it.wait(DAY);
    assert!(!is_trusted(&it));
}

#[test]
fn a_search_does_not_count_after_a_week_a_take_over_or_too_many_strays() {
    let mut it = Cleaner::new();
    let searches = |it: &Cleaner| it.cells("PLAN", "SEARCHED", 0).len();
    let many: Vec<_> = (0..40).map(|number| format!("'{LAKE}/{number:0900}' AGAIN")).collect();
    for event in 0..3 {
        it.wait(DAY);
        it.note("SEARCHED");
        assert_eq!(searches(&it), 1);
        match event {
            0 => it.wait(7 * DAY),
            1 => drop(it.client.sql(&format!("HOLD WAREHOUSE '{LAKE}'"))),
            _ => it.note(&format!("STRAYS {}", many.join(", "))),
        }
        assert_eq!(searches(&it), 0, "{event}");
    }
    it.note("SEARCHED");
    assert_eq!(searches(&it), 0);
    assert_eq!(it.cells("PLAN", "HOLD", 2), ["PAUSE", "TAKE-OVER"]);
}

#[test]
fn owners_have_the_rows_of_the_relations_and_are_found_by_their_folders() {
    let mut it = Cleaner::new();
    it.create("gone");
    ["orders", "gone"].iter().for_each(|name| it.set_path(name));
    let earlier = it.client.pointer();
    it.client.sql("HOLD BACKUP");
    it.client.commit(files(1));
    it.client.sql("DROP TABLE lake.shop.gone");
    assert_eq!(it.tables(&format!("NEAR '{LAKE}/shared/x'")), ["orders", "gone"]);
    assert_eq!(it.tables(&format!("NEAR '{LAKE}/gone'")), ["gone"]);
    let rows = it.counted(&format!("OWNERS {}", it.ids("ALL FROM 0").join(", "))).0;
    for (part, relation, columns) in [
        ("TABLE", "warehouse_tables", [1, 2, 3, 4, 5]),
        ("CLEANED", "warehouse_folders", [1, 2, 3, 5, 4]),
        ("HOLD", "warehouse_holds", [2, 1, 5, 3, 4]),
    ] {
        let found = rows.iter().filter(|row| row[0] == part).map(|row| row[1..6].join(" "));
        assert_eq!(found.collect::<Vec<_>>(), it.client.shown(relation, &columns));
    }
    assert!(rows.iter().any(|row| row[2] == "DOCUMENT" && row[4] == earlier));
    it.client.sql("ALTER TABLE lake.shop.orders EXECUTE share_folders()");
    let orders = format!("OWNERS {}", it.ids("NAMESAKES 'shop.orders'")[0]);
    assert_eq!(it.cells(&orders, "CLEANED", 8), ["SHARED"; 2]);
}

#[test]
fn namesakes_are_found_in_each_spelling_that_an_engine_ignores() {
    let mut it = Cleaner::new();
    let same = ["a/b.maß x$y", "a/b/maß x", "A.B/MASS+X$Y", "a/b/maſs x$y"];
    for path in same.into_iter().chain(["a/b/maß", "a/b/maß x$yz", "a/c/maß x$y", "a/b/mars"]) {
        let mut levels: Vec<_> = path.split('/').map(str::to_owned).collect();
        let table = new_table(&levels.pop().unwrap());
        it.client.ask("POST", NAMESPACES, &json!({ "namespace": levels }));
        it.client.done("POST", &format!("{NAMESPACES}/{}/tables", encode_levels(&levels)), &table);
    }
    let mut found = it.tables("NAMESAKES 'a.b.maß x$y'");
    let mut wanted = same.map(|path| format!("lake.{}", path.replace('/', ".")));
    found.sort();
    wanted.sort();
    assert_eq!(found, wanted);
}

#[test]
fn the_reads_for_one_table_are_the_same_in_a_small_and_a_large_lake() {
    let mut it = Cleaner::new();
    let [small, large] = [0..20, 20..200].map(|numbers| {
        numbers.for_each(|number| drop(it.client.create(&format!("order{number}"))));
        it.wait(DAY);
        it.note(&it.proof());
        it.note(&format!("CLEANED {}", it.ids("LITTERED FROM 0").join(", ")));
        it.client.commit(files(1));
        let owners = format!("OWNERS {}", it.ids("LITTERED FROM 0").join(", "));
        let near = format!("NEAR '{}'", it.cells(&owners, "TABLE", 4)[0]);
        ["PLAN", "LITTERED FROM 0", "UNCONFINED FROM 0", "NAMESAKES 'shop.orders'", &owners, &near]
            .map(|what| (it.counted(what).0.len(), it.counted(what).1))
    });
    assert_eq!(small, large);
}

#[test]
fn only_a_worker_with_a_running_attempt_reads_and_notes() {
    let mut it = Cleaner::new();
    let both = [format!("READ {} PLAN", it.lease), format!("NOTE {} SEARCHED", it.lease)];
    let refused = |client: &mut Client, why: &str| {
        both.iter().for_each(|sql| assert!(client.sql_refused(sql).contains(why), "{sql}: {why}"));
    };
    let long = format!("READ {} NEAR '{LAKE}/{}'", it.lease, "x".repeat(100_000));
    assert_eq!(it.client.sql(&long)[0], "CUT");
    it.note(&format!("STRAYS '{LAKE}/{}'", "x".repeat(100_000)));
    it.client.log_in(JACK);
    refused(&mut it.client, "MAINTAIN");
    it.client.run_as_root(&["PAUSE MAINTENANCE"]);
    refused(&mut it.client, "paused");
    it.client.sql("RESUME MAINTENANCE");
    it.wait(DAY);
    refused(&mut it.client, "has ended");
}

#[test]
fn a_running_clean_knows_the_files_of_a_large_restore_which_leaves_its_tables_unconfined() {
    let mut it = Cleaner::new();
    it.create("other");
    it.client.sql("ALTER CATALOG lake SET ('restore.step-size' = '1')");
    it.client.sql("CREATE TAG m ON CATALOG lake");
    for table in ["orders", "other"] {
        it.client.append(table, None, 1);
    }
    let owners = format!("OWNERS {}", it.ids("ALL FROM 0").join(", "));
    let (proof, old) = (it.proof(), it.client.harness.documents.clone());
    let mut next = Some("RESTORE CATALOG lake TO 'm'".to_owned());
    while let Some(statement) = next {
        it.client.sql(&statement);
        next = it.client.harness.follow_up();
        it.note(&proof);
        let mut known = it.cells(&owners, "TABLE", 5);
        known.extend(old.iter().map(|(url, _)| url.to_owned()));
        assert!(it.client.harness.documents.iter().all(|(url, _)| known.contains(&url.into())));
    }
    assert_eq!(it.client.shown("restores", &[4, 6]), ["DONE 2"]);
    assert_eq!(it.tables("UNCONFINED FROM 0"), ["orders", "other"]);
}
