#![allow(clippy::unwrap_used)]
use std::future::{pending, ready};

use anyhow::anyhow;
use futures_util::FutureExt;
use quorate_wire::{Column, Rows, Value};

use super::*;
use crate::State::Live;
use crate::parts::fake::Indexes;
use crate::testing::{Lake, Memory, at};

mod compactions;
mod expiries;
mod faults;
mod parts;

const HOUR_US: i64 = 3_600_000_000;

/// A cluster with the tables `t` and `u`, of which only `t` is cleaned, and an engine.
#[derive(Default)]
struct Fake(Mutex<Script>);

#[derive(Default)]
struct Script {
    due: Vec<Kind>,
    /// The time at which an expiry becomes due, in milliseconds. No entry of the log follows.
    next_ms: Option<i64>,
    /// True if the log grows all the time.
    is_changing: bool,
    position: u64,
    statements: Vec<String>,
    events: Vec<String>,
    /// The error of all statements.
    error: Option<Failure>,
    /// A part of some statements, and the number of these that get no answer.
    unanswered: (&'static str, usize),
    /// The number of renewals after which maintenance is paused.
    renewals: Option<usize>,
    /// The number of renewals after which the machine is suspended for an hour.
    suspended_after: Option<usize>,
    /// The number of questions after which another cluster owns the warehouse.
    taken_after: Option<usize>,
    /// True if `u` has its location in another catalog.
    is_elsewhere: bool,
    /// True if a user of `t` has ordered the task.
    is_ordered: bool,
    wall_clock_us: i64,
    merging: compactions::Merging,
    offer: Option<Offer>,
    /// `None` for a catalog that refuses to read its indexes.
    indexes: Option<Indexes>,
    is_catalog_too_old: bool,
    /// A system table that the catalog does not have.
    lacking: Option<&'static str>,
}

fn rows(columns: &str, rows: &[String]) -> Rows {
    let row = |row: &String| row.split(' ').map(Value::from).collect();
    Rows {
        columns: columns.split(' ').map(Column::text).collect(),
        rows: rows.iter().map(row).collect(),
    }
}

impl Script {
    fn answer(&mut self, sql: &str) -> anyhow::Result<Rows> {
        self.statements.push(sql.to_owned());
        if let Some(failure) = &self.error {
            return Err(refusal(failure));
        }
        if self.lacking.is_some_and(|table| sql.contains(table)) {
            return Err(refusal(&Failure::of(errors::UNKNOWN_TABLE, "no such table")));
        }
        if sql.contains(self.unanswered.0) && self.unanswered.1 > 0 {
            self.unanswered.1 -= 1;
            return Err(anyhow!("connection reset"));
        }
        if sql.contains("quorate.holds") {
            return Ok(rows("Kind Seconds Total", &["RETENTION 0 1".to_owned()]));
        }
        if let Some(next_ms) = self.next_ms.filter(|_| sql == COUNTS) {
            return Ok(rows("Catalog Kind Due NextMs", &[format!("lake expire 0 {next_ms}")]));
        }
        if sql == COUNTS {
            let due: Vec<_> =
                self.due.iter().map(|kind| format!("lake {} 1", kind.name())).collect();
            return Ok(rows("Catalog Kind Due", &due));
        }
        if let Some(rows) = self.indexes.as_mut().and_then(|it| it.answer(&at(""), sql)) {
            return Ok(rows);
        } else if sql.starts_with("READ") {
            return Err(refusal(&Failure::of(errors::OTHER, "unknown statement")));
        }
        if let Some(rows) = self.merging.answer(sql) {
            return Ok(rows);
        }
        if sql.contains("warehouse_holds") {
            let pause = ["1 PAUSE lake /lake - 0 1".to_owned()];
            return Ok(rows("Id Kind Name Location Detail TimeMs Total", &pause));
        }
        if sql.starts_with("SELECT") {
            let folder = if self.is_elsewhere { "/second/u" } else { "/lake/u" };
            let found = [
                "WAREHOUSE lake - - /lake -",
                "WAREHOUSE second - - /second -",
                "TABLE t TABLE LIVE /lake/t /lake/t/metadata/00003-t.metadata.json",
                &format!("TABLE u TABLE LIVE {folder} {folder}/metadata/00003-u.metadata.json"),
                "CLEANED t TABLE LIVE /lake/t LOCATION",
                &format!("FOLDER u TABLE LIVE {folder} LOCATION"),
                "CLEANED t TABLE LIVE /lake/all DATA",
                "FOLDER off TABLE LIVE /lake/all DATA",
            ];
            let found = found.map(|row| format!("{row} {}", found.len()));
            return Ok(rows("Part Name Type State Location Detail Total", &found));
        }
        let is_claimed = |kind: &Kind| sql.starts_with("CLAIM") && sql.contains(kind.name());
        if let Some(at) = self.due.iter().position(is_claimed) {
            if self.due[at] == Kind::Merge {
                self.due.remove(at);
                return Ok(self.merging.task());
            }
            let (number, table) =
                (self.due.remove(at) as u8, if self.is_ordered { " t" } else { "" });
            let task = format!("{number} 1 lake /lake {{\"min_age_ms\":3600000}}{table}");
            return Ok(rows("Task Lease Catalog Warehouse Arguments Table", &[task]));
        }
        let renewals = self.sent("RENEW").len();
        if sql.starts_with("RENEW") && self.renewals.is_some_and(|most| renewals > most) {
            return Err(refusal(&Failure::of(errors::INVALID_ARGUMENT, "paused")));
        }
        if self.suspended_after == Some(renewals) {
            self.wall_clock_us += HOUR_US;
        }
        Ok(Rows::default())
    }

    fn sent(&self, verb: &str) -> Vec<String> {
        self.statements.iter().filter(|sql| sql.starts_with(verb)).cloned().collect()
    }
}

impl Statements for Fake {
    fn run<'a>(&'a self, sql: &'a str, _: Reading) -> BoxFuture<'a, anyhow::Result<Rows>> {
        ready(self.0.lock().answer(sql)).boxed()
    }
}

impl Cluster for Fake {
    fn position(&self) -> Option<u64> {
        let mut script = self.0.lock();
        script.position += u64::from(script.is_changing);
        Some(script.position)
    }

    fn check_catalog(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        let too_old = refusal(&Failure::of(errors::OTHER, "too old"));
        ready(if self.0.lock().is_catalog_too_old { Err(too_old) } else { Ok(()) }).boxed()
    }

    fn other_owner<'a>(&'a self, _: &'a Place) -> BoxFuture<'a, anyhow::Result<Option<String>>> {
        let taken_after = &mut self.0.lock().taken_after;
        let owner = (*taken_after == Some(0)).then(|| "theirs".to_owned());
        *taken_after = taken_after.map(|left| left.saturating_sub(1));
        ready(Ok(owner)).boxed()
    }

    fn store_time_us<'a>(&'a self, _: &'a Place) -> BoxFuture<'a, anyhow::Result<i64>> {
        ready(Ok(2 * HOUR_US)).boxed()
    }

    fn wall_clock_us(&self) -> i64 {
        // The clock of the worker is days ahead.
        self.0.lock().wall_clock_us + 100 * HOUR_US
    }
}

impl Engines for Fake {
    fn offer(&self) -> Option<Offer> {
        self.0.lock().offer.clone()
    }

    fn serves(&self, catalog: &str) -> bool {
        catalog == "lake"
    }

    fn merge<'a>(
        &'a self,
        _: &'a Task,
        _: TableAccess<'a>,
    ) -> BoxFuture<'a, anyhow::Result<Outcome>> {
        let merging = &mut self.0.lock().merging;
        merging.merges += 1;
        if merging.hangs {
            pending().boxed()
        } else {
            ready(Ok(Outcome::of(Ending::Done, ""))).boxed()
        }
    }

    fn open_folders(&self, _: &Task) -> Vec<Place> {
        self.0.lock().merging.open.clone()
    }
}

fn lake() -> Lake {
    let mut lake = Lake::new();
    lake.add("t", Live, &[("t/data/t1", 1)]);
    lake.add("u", Live, &[("u/data/u1", 1)]);
    for file in ["t/data/lost", "u/data/lost", "t/_checkpoint", "other/file"] {
        lake.put(file, "12345");
    }
    lake
}

/// Lets a worker run for ten minutes. Returns the script, and the files that it has deleted.
async fn run(lake: Lake, script: Script) -> (Script, Vec<Place>) {
    run_on(Arc::new(lake.store), script).await
}

async fn run_on(store: Arc<Memory>, script: Script) -> (Script, Vec<Place>) {
    let fake = Arc::new(Fake(Mutex::new(script)));
    let mut files: Vec<_> = store.lock().files.keys().cloned().collect();
    let told = Arc::clone(&fake);
    let tell = Box::new(move |event: Event<'_>| {
        if !matches!(event, Event::Counts(_)) {
            told.0.lock().events.push(format!("{event:?}"));
        }
    });
    let parts = Parts { cluster: fake.clone(), store: store.clone(), engines: fake.clone(), tell };
    let (name, kinds, memory_bytes) = ("w".to_owned(), Kind::ALL.to_vec(), Some(MEMORY_BYTES_MIN));
    let worker = Worker::new(parts, Settings { name, kinds, lease: LEASE, memory_bytes });
    tokio::time::timeout(Duration::from_secs(600), worker.run()).await.unwrap_err();
    worker.release().await;
    files.retain(|file| !store.has(file));
    (std::mem::take(&mut *fake.0.lock()), files)
}

fn cleaning() -> Script {
    Script { due: vec![Kind::Clean], ..Script::default() }
}

fn assert_finished(script: &Script, parts: &[&str]) {
    let [finish] = &script.sent("FINISH")[..] else { panic!("{:?}", script.statements) };
    assert!(parts.iter().all(|part| finish.contains(part)), "{finish}");
}

#[tokio::test(start_paused = true)]
async fn garbage_goes_where_the_catalog_allows_it_when_it_is_old_by_the_clock_of_the_store() {
    let lake = lake();
    lake.store.lock().now_us = 3 * HOUR_US / 2;
    lake.put("t/data/young", "");
    let (script, deleted) = run(lake, cleaning()).await;
    assert_eq!(deleted, [at("t/data/lost")]);
    let again = "'again_after' = '1801000ms'";
    assert_finished(&script, &["'done'", "'files' = '1'", "'bytes' = '5'", again]);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_deleted_after_a_pause_or_a_freeze_that_follows_the_last_look() {
    let looks = run(lake(), cleaning()).await.0.sent("RENEW").len();
    let paused = Script { renewals: Some(looks - 1), ..cleaning() };
    for script in [paused, Script { suspended_after: Some(looks), ..cleaning() }] {
        let (script, deleted) = run(lake(), script).await;
        assert_eq!(deleted, []);
        assert_finished(&script, &["'yielded'"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_catalog_that_is_too_old_gets_its_expiries_but_no_cleanup_and_no_compaction() {
    let script = Script { due: Kind::ALL.to_vec(), is_catalog_too_old: true, ..cleaning() };
    let (script, deleted) = run(lake(), script).await;
    assert_eq!(deleted, []);
    let claims = script.sent("CLAIM");
    assert!(claims.iter().all(|claim| claim.contains(Kind::Expire.name())), "{claims:?}");
    assert_eq!(script.sent("RUN"), ["RUN TASK 0 LEASE 1"]);

    let refusals = script.events.iter().filter(|event| event.starts_with("Refused"));
    assert_eq!(refusals.count(), 2, "one for each kind: {:?}", script.events);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_deleted_if_the_catalog_lacks_its_list_of_holds_or_of_folders() {
    for lacking in ["warehouse_holds", "warehouse_folders"] {
        let (script, deleted) = run(lake(), Script { lacking: Some(lacking), ..cleaning() }).await;
        assert_eq!(deleted, []);
        assert_finished(&script, &["'failed'"]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_warehouse_of_another_cluster_is_left_alone() {
    // The take-over comes before the task, or while the task runs.
    for taken_after in [Some(0), Some(1)] {
        let (script, deleted) = run(lake(), Script { taken_after, ..cleaning() }).await;
        assert_eq!(deleted, []);
        assert_finished(&script, &["'skipped'", "theirs"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_file_that_cannot_be_read_keeps_the_garbage_and_is_named() {
    let lake = lake();
    lake.fail("t/metadata/t-3-m.avro", u32::MAX);
    let (script, deleted) = run(lake, cleaning()).await;
    assert_eq!(deleted, []);
    assert_finished(&script, &["'failed'", "t-3-m.avro", "SlowDown"]);
}

#[tokio::test(start_paused = true)]
async fn a_doubt_about_another_table_is_named_only_to_the_administrators_of_its_catalog() {
    for is_ordered in [false, true] {
        let lake = lake();
        lake.delete("u/metadata/u-3-m.avro");
        let (script, deleted) = run(lake, Script { is_ordered, ..cleaning() }).await;
        assert_eq!(deleted, [at("t/data/lost")]);
        assert_finished(&script, &["'failed'"]);
        assert_eq!(script.sent("FINISH")[0].contains("u-3-m.avro"), !is_ordered);
    }
}

#[tokio::test(start_paused = true)]
async fn garbage_that_stays_in_a_path_of_several_tables_is_no_success() {
    let lake = lake();
    lake.put("all/old.parquet", "");
    lake.put("all/older.parquet", "");
    let (script, deleted) = run(lake, cleaning()).await;
    assert_eq!(deleted, [at("t/data/lost")]);
    assert_finished(&script, &["'failed'", "'2 unused files", "/lake/all"]);
}

#[tokio::test(start_paused = true)]
async fn a_file_beyond_the_memory_is_a_doubt_about_its_table_alone() {
    for file in ["u-3-m.avro", "snap-u-3.avro", "00003-u.metadata.json"] {
        let lake = lake();
        lake.write(("/second/u", "u"), 3, &[]);
        lake.put(&format!("/second/u/metadata/{file}"), vec![0; 20 << 20]);
        let (script, deleted) = run(lake, Script { is_elsewhere: true, ..cleaning() }).await;
        assert_eq!(deleted, [at("t/data/lost")], "{file}");
        assert_finished(&script, &["'done'"]);
    }
    let lake = lake();
    lake.put("t/metadata/t-3-m.avro", vec![0; 20 << 20]);
    let (script, deleted) = run(lake, cleaning()).await;
    assert_eq!(deleted, []);
    assert_finished(&script, &["'failed'", "t-3-m.avro", "lake_worker_mem_limit"]);
}

#[tokio::test(start_paused = true)]
async fn a_flood_of_unknown_documents_is_a_doubt_about_the_folder_that_has_them() {
    let lake = lake();
    for number in 0..400 {
        let document = format!(r#"{{"format-version": 2, "table-uuid": "{number:04000}"}}"#);
        lake.put(&format!("u/{number}/v1.metadata.json"), document);
    }
    let (script, deleted) = run(lake, cleaning()).await;
    assert_eq!(deleted, [at("t/data/lost")]);
    assert_finished(&script, &["'failed'", "1 tables", "too many metadata files"]);
}

#[tokio::test(start_paused = true)]
async fn a_long_merge_keeps_its_lease_delays_no_expiry_and_is_given_back_at_a_stop() {
    let mut script = Script { due: vec![Kind::Merge, Kind::Expire], ..cleaning() };
    script.merging.hangs = true;
    let (script, _) = run(lake(), script).await;
    assert_eq!(script.sent("RUN"), ["RUN TASK 0 LEASE 1"]);
    assert!(script.sent("RENEW TASK 2").len() > 50);
    assert_finished(&script, &["TASK 2", "'yielded'", "has stopped"]);
}

#[tokio::test(start_paused = true)]
async fn a_worker_without_work_only_reads_seldom_and_complains_at_most_once() {
    let failure = |code| Some(Failure::of(code, "no"));
    for (error, events, most) in [
        (None, 0, 45),
        (failure(errors::UNKNOWN_TABLE), 0, 45),
        (failure(errors::NO_LEADER), 1, 155),
        (failure(errors::DENIED), 1, 155),
    ] {
        let (script, _) = run(lake(), Script { error, ..Script::default() }).await;
        assert!(script.statements.iter().all(|sql| sql == COUNTS));
        assert!(script.statements.len() < most, "{}", script.statements.len());
        assert_eq!(script.events.len(), events);
    }
    assert!(is_transient(&anyhow!("connection reset")));
}

#[tokio::test(start_paused = true)]
async fn a_task_whose_time_has_come_since_the_last_entry_of_the_log_is_claimed() {
    let now_ms = 100 * HOUR_US / 1000;
    for (next_ms, is_claimed) in [(now_ms, true), (now_ms + 1, false)] {
        let (script, _) = run(lake(), Script { next_ms: Some(next_ms), ..Script::default() }).await;
        assert_eq!(script.sent("CLAIM").is_empty(), !is_claimed);
    }
}

#[tokio::test(start_paused = true)]
async fn a_busy_cluster_without_maintenance_is_seldom_asked() {
    let (script, _) = run(lake(), Script { is_changing: true, ..Script::default() }).await;
    assert!(script.statements.len() < 155, "{}", script.statements.len());
}

#[tokio::test(start_paused = true)]
async fn an_engine_is_offered_seldom_and_taken_back_only_where_merges_are_wanted() {
    for (offer, due, wanted) in [
        (
            Offer::AllExcept(vec!["a".into()]),
            vec![],
            vec!["OFFER ENGINE 'w' FOR ALL EXCEPT 'a'"; 2],
        ),
        (Offer::Only(vec![]), vec![], vec![]),
        (Offer::Only(vec![]), vec![Kind::Merge], vec!["OFFER ENGINE 'w' FOR NONE"]),
    ] {
        let (script, _) =
            run(lake(), Script { offer: Some(offer), due, ..Script::default() }).await;
        assert_eq!(script.sent("OFFER"), wanted);
    }
}

#[tokio::test(start_paused = true)]
async fn the_metadata_file_of_a_moment_stays_for_the_retention() {
    let (lake, uuid) = (lake(), "00000000-0000-8000-8000-000000000000");
    lake.put(&format!("t/quorate-moment/metadata/00009-{uuid}.metadata.json"), "{}");
    assert_eq!(run(lake, cleaning()).await.1, [at("t/data/lost")]);
}
