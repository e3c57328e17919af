//! Seeds with branches. Each commit is a transaction that adds one *mark* to two tables, in the
//! lake or on a branch, and sometimes to a table that the branch has created for the mark.
//! Operators create, merge and drop branches, and workers expire, compact and clean beside them.
//!
//! These seeds have no model of the log. Clients read the marks from manifests as an engine would,
//! and [`record`] compares the marks with the answers that all clients have got.

mod reading;
mod record;
mod removals;
mod undoing;

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use quorate::wasm::Request;
use quorate_wire::{Body, Reply, Value as Cell, errors};
use serde_json::{Value, json};
use tokio::time::sleep;

pub(super) use self::reading::stored_files;
use self::record::Mark;
pub(super) use self::record::Record;
use super::cleaning::DAY_MS;
use super::maintenance::{ATTEMPTS, insist};
use super::world::World;
use super::writer::{Outcome, Writer, append};

/// The tables that all commits change.
const PAIR: [&str; 2] = ["orders", "lines"];
/// The number of tables in a step. So a merge of more than the pair is a large one.
const STEP_SIZE: i64 = 2;
/// Numbers of operators, who have one branch at a time, and of writers.
const OPERATORS: u64 = 2;
const WRITERS: u64 = 3;
/// Pauses between two actions of a writer and of an operator, in milliseconds. Some lives of a
/// branch last longer than the minimum age of files.
const WRITER_MS: RangeInclusive<u64> = 10..=500;
const OPERATOR_MS: RangeInclusive<u64> = 100..=3_500;
/// Pause before an operator repeats a request.
const PAUSE: Duration = Duration::from_millis(200);
/// Probability that an operator drops a branch instead of merging it, in millionths.
const DROP_RATE: u64 = 250_000;
/// Time after which the tags of merges and restores are gone, in milliseconds.
const UNDO_MS: u64 = 8 * DAY_MS;

/// The events that the scenario must reach.
pub(super) const EVENTS: [&str; 20] = [
    "branches: commits acknowledged",
    "branches: small merges",
    "branches: large merges",
    "branches: merges that were interrupted or had to wait",
    "branches: dropped",
    "branches: read",
    "branches: merged marks read in the lake",
    "branches: merged new tables read",
    "branches: unmerged files gone",
    "branches: merged renames read",
    "branches: merged purges read",
    "branches: renames and purges in the lake read",
    "branches: purges that are never merged",
    "branches: restored tables read",
    "branches: whole merges undone",
    "branches: maintained by an engine",
    "engines: files of expired snapshots deleted",
    "engines: orphans deleted",
    "workers: merges",
    "workers: files deleted",
];

/// The name of a branch, or `None` for the lake.
type Side<'a> = Option<&'a str>;

fn prefix(side: Side<'_>) -> String {
    side.map_or("/v1/lake".to_owned(), |branch| format!("/v1/lake-branch-{branch}"))
}

fn tables(side: Side<'_>) -> String {
    format!("{}/namespaces/shop/tables", prefix(side))
}

/// Returns the name of the table that a branch creates for a mark.
fn table_of(mark: u64) -> String {
    format!("new{mark}")
}

fn renamed_table_of(mark: u64) -> String {
    format!("renamed{mark}")
}

impl World {
    /// Starts the clients.
    pub(super) fn begin_branches(&mut self) {
        self.oracle.lock().model.tables.is_off = true;
        let alter = format!("ALTER CATALOG lake SET ('restore.step-size' = '{STEP_SIZE}')");
        self.demand("merges get small steps", |it| async move { insist(&it, &alter).await });
        (0..OPERATORS).for_each(|_| self.start_client(self.writer().run_operator()));
        (0..WRITERS).for_each(|_| self.start_client(self.writer().run_on_branches()));
        self.start_client(self.writer().run_removals());
        self.start_client(self.writer().run_restores());
    }

    /// Checks that branches outlast a day of maintenance, and that their garbage goes after them.
    pub(super) fn check_branches(&mut self) {
        let is_idle = self.pass(DAY_MS)
            && self.demand("all branches are read and dropped", end_all)
            && self.pass(UNDO_MS)
            && self.pass_until_idle(DAY_MS)
            && self
                .demand("the lake is read", |it| async move { it.insist_on_reading(None).await });
        if is_idle {
            self.writer().check_garbage_of_branches();
        }
    }
}

async fn end_all(client: Writer) -> bool {
    let (open, all) = client.record(|record| (record.open.clone(), record.names.clone()));
    for branch in &open {
        if !client.insist_on_reading(Some(branch)).await
            || client.merge_and_undo(branch).await.is_none()
        {
            return false;
        }
    }
    for branch in all {
        if !insist(&client, &format!("DROP BRANCH IF EXISTS {branch} ON CATALOG lake")).await {
            return false;
        }
    }
    true
}

impl Writer {
    fn record<T>(&self, visit: impl FnOnce(&mut Record) -> T) -> T {
        visit(&mut self.history.lock().branches)
    }

    /// Creates a branch, merges it some times and drops it, until `stop` is set. Each branch has a
    /// new name, so that a delayed drop cannot meet the next one.
    async fn run_operator(self) {
        let dice = &self.context.dice;
        while !self.is_stopped() {
            sleep(PAUSE).await;
            let branch = format!("b{}", self.context.moment());
            if !self.create_branch(&branch).await {
                continue;
            }
            loop {
                self.rest(dice.within(&OPERATOR_MS)).await;
                if self.is_stopped() || dice.chance(DROP_RATE) || !self.merge_fully(&branch).await {
                    break;
                }
            }
            if self.is_stopped() {
                return;
            }
            self.record(|record| record.open.retain(|other| *other != branch));
            if !self.record(|record| record.may_be_merged(&branch, u64::MAX))
                && self.purge(Some(&branch), PAIR[0]).await == Outcome::Done
            {
                self.context.count("branches: purges that are never merged");
            }
            if self.execute(&format!("DROP BRANCH {branch} ON CATALOG lake")).await {
                self.context.count("branches: dropped");
            }
        }
    }

    /// Creates a branch, or else a table that the lake lacks.
    async fn create_branch(&self, branch: &str) -> bool {
        for name in PAIR {
            if self.load(None, name).await.is_none() {
                self.change("POST", "/v1/lake/namespaces", &json!({ "namespace": ["shop"] })).await;
                self.create_table(None, name).await;
                return false;
            }
        }
        let is_done = self.begin_branch(branch).await;
        self.record(|record| record.open.extend(is_done.then(|| branch.to_owned())));
        is_done
    }

    async fn begin_branch(&self, branch: &str) -> bool {
        self.record(|record| record.names.push(branch.to_owned()));
        self.execute(&format!("CREATE BRANCH {branch} ON CATALOG lake")).await
    }

    fn is_open(&self, side: Side<'_>) -> bool {
        side.is_none_or(|branch| self.record(|record| record.open.iter().any(|it| it == branch)))
    }

    async fn create_table(&self, side: Side<'_>, name: &str) -> Outcome {
        let column = json!({ "id": 1, "name": "id", "type": "long", "required": true });
        let table = json!({ "name": name, "schema": { "type": "struct", "fields": [column] } });
        self.change("POST", &tables(side), &table).await
    }

    /// Repeats a merge until it has a result, which also resumes a large one. Returns false after a
    /// conflict.
    async fn merge_fully(&self, branch: &str) -> bool {
        while !self.is_stopped() {
            match self.merge(branch).await {
                Outcome::Unknown => sleep(PAUSE).await,
                outcome => return outcome == Outcome::Done,
            }
        }
        true
    }

    async fn merge(&self, branch: &str) -> Outcome {
        let statement = format!("MERGE BRANCH {branch} INTO lake WITH APPENDS");
        let began = self.context.moment();
        self.record(|record| record.begin_merge(branch));
        let answer = self.ask(Request::Text(statement.clone()), true).await;
        self.context.say(&format!("{statement}: {answer:?}"));
        let (event, outcome) = match answer {
            Some(Ok(Reply { body: Body::Rows(found), .. })) => {
                self.record(|record| record.end_merge(branch, began, self.context.moment()));
                if let [_, Cell::Text(before), _, Cell::Text(undo)] = &found.rows[0][..] {
                    let undo = (before.clone(), undo.clone());
                    self.record(|record| record.undos.insert(branch.to_owned(), undo));
                }
                let event = match found.rows[0][0] {
                    Cell::Int(0) => "branches: merges without a change",
                    Cell::Int(1..=STEP_SIZE) => "branches: small merges",
                    _ => "branches: large merges",
                };
                (event, Outcome::Done)
            }
            Some(Err(failure)) if errors::CONFLICT.is(&failure) => {
                ("branches: merges with a conflict", Outcome::Refused)
            }
            _ => ("branches: merges that were interrupted or had to wait", Outcome::Unknown),
        };
        self.context.count(event);
        outcome
    }

    /// Writes and reads in the lake and on random branches until `stop` is set.
    async fn run_on_branches(self) {
        let dice = &self.context.dice;
        while !self.is_stopped() {
            sleep(Duration::from_millis(dice.within(&WRITER_MS))).await;
            let open = self.record(|record| record.open.clone());
            let side = (!open.is_empty()).then(|| dice.pick(&open).as_str());
            match dice.below(24) {
                0..=1 => self.add_mark(None, false).await,
                2..=11 => self.add_mark(side, false).await,
                12..=13 => self.add_mark(side, side.is_some()).await,
                14 => _ = self.compact(side, PAIR[dice.index(PAIR.len())]).await,
                15..=17 => _ = self.read_marks(side).await,
                _ => _ = self.read_marks(None).await,
            }
        }
    }

    async fn add_mark(&self, side: Side<'_>, has_table: bool) {
        let (number, mut names) = (self.context.moment(), PAIR.map(str::to_owned).to_vec());
        names.extend(has_table.then(|| table_of(number)));
        if has_table && self.create_table(side, &table_of(number)).await != Outcome::Done {
            return;
        }
        let mark = Mark { branch: side.map(str::to_owned), has_table, acknowledged: None };
        self.record(|record| record.marks.insert(number, mark));
        match self.transact(side, &names, Some(number)).await {
            Outcome::Done => {
                self.record(|record| record.acknowledge(number, self.context.moment()));
                side.iter().for_each(|_| self.context.count("branches: commits acknowledged"));
            }
            Outcome::Refused => _ = self.record(|record| record.marks.remove(&number)),
            Outcome::Unknown => {}
        }
    }

    /// Rewrites all marks of a table into one file.
    pub(super) async fn compact(&self, side: Side<'_>, name: &str) -> Outcome {
        self.transact(side, &[name.to_owned()], None).await
    }

    /// Adds a mark to each of some tables, or else compacts the tables.
    async fn transact(&self, side: Side<'_>, names: &[String], mark: Option<u64>) -> Outcome {
        let (mut changes, mut snapshots) = (Vec::new(), Vec::new());
        for name in names {
            let Some((table, old)) = self.load(side, name).await else { return Outcome::Refused };
            let (operation, marks) = mark.map_or(("replace", old), |it| ("append", vec![it]));
            if marks.is_empty() {
                return Outcome::Refused;
            }
            let snapshot = self.context.moment().cast_signed() + 1;
            let mut change = append(&table["metadata"], snapshot, self.context.wall_ms());
            self.record(|record| record.write(&table, snapshot, marks));
            self.write_files(&mut change, &table["metadata"], operation).await;
            change["identifier"] = json!({ "namespace": ["shop"], "name": name });
            changes.push(change);
            snapshots.push(snapshot);
        }
        let (path, body) = match &changes[..] {
            [change] => (format!("{}/{}", tables(side), names[0]), change.clone()),
            _ => (
                format!("{}/transactions/commit", prefix(side)),
                json!({ "table-changes": changes }),
            ),
        };
        let outcome = self.change("POST", &path, &body).await;
        // A dropped branch also refuses the repetition of a commit that was made and merged.
        if outcome == Outcome::Unknown || outcome == Outcome::Refused && !self.is_open(side) {
            return Outcome::Unknown;
        }
        let written = &mut self.oracle.lock().model.tables.moments.written;
        snapshots.into_iter().for_each(|snapshot| written.decide(snapshot));
        outcome
    }

    async fn insist_on_reading(&self, side: Side<'_>) -> bool {
        for _ in 0..ATTEMPTS {
            if self.read_marks(side).await {
                return true;
            }
            sleep(PAUSE).await;
        }
        false
    }

    /// Checks that the files of branches are gone, unless a metadata file of the lake names them.
    fn check_garbage_of_branches(&self) {
        let (stored, mut named) = (self.context.documents.all(), BTreeSet::new());
        let of_lake = stored.iter().filter(|(file, _)| !record::is_of_branch(file.as_str()));
        for metadata in of_lake.filter_map(|(_, it)| serde_json::from_slice::<Value>(it).ok()) {
            for snapshot in metadata["snapshots"].as_array().into_iter().flatten() {
                let parts = reading::parts(&stored, snapshot).unwrap_or_default();
                named.extend(parts.into_iter().map(|part| part.data));
            }
        }
        for file in self.record(|record| record.mortal.clone()).difference(&named) {
            self.context.count("branches: unmerged files gone");
            if stored.keys().any(|other| other.as_str() == file) {
                self.context.violate(format!("maintenance leaves {file} of a dropped branch"));
            }
        }
    }
}
