//! A model of the Iceberg tables, computed from the committed log independently of the catalog.
//!
//! Without maintenance, nothing deletes files before `cleaning.rs` does at the end. So until then,
//! every metadata file that was ever committed must stay as it was. With maintenance, `moments`
//! tells which files must exist.

mod moments;
mod rows;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use catalog_format::metadata::outline::has_digest;
use catalog_iceberg::state::command::{Action, Named, Swap, Target};
use catalog_iceberg::state::maintenance::model::Step;
use moments::Moments;
use quorate::documents::{Location, MemoryDocuments};
use quorate::types::Lsn;
use quorate_wire::Codec;
use rows::Numbers;
use serde_json::Value;

use super::context::Context;
use super::history::History;
use super::writer::{MANIFEST_LIST, Outcome, manifest_list};

/// All tables of one state, by the locations of their metadata files.
pub(super) type Listing = BTreeMap<String, Listed>;

/// A table as the catalog lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Listed {
    /// The name with catalog and namespace.
    pub name: String,
    /// `LIVE`, `DROPPED` or `PURGED`.
    pub state: String,
    /// The URL of its folder.
    pub folder: String,
}

/// A table that exists or was dropped.
#[derive(Debug, Default)]
struct Table {
    name: String,
    /// The id in the catalog, once a command has named it.
    id: Option<u64>,
    /// The LSN of its creation.
    created: u64,
    dropped: Option<Dropped>,
    /// The LSN before which no moment has the table.
    erased_before: u64,
    /// True if it was erased while it was dropped.
    is_purged: bool,
    folder: String,
    /// The location of the metadata file.
    document: String,
    /// The ids of the snapshots that have not expired, oldest first.
    snapshots: Vec<i64>,
    current: Option<i64>,
}

/// The drop of a table.
#[derive(Debug, Clone, Copy)]
struct Dropped {
    lsn: u64,
    time_us: u64,
    /// True if its files must go in the end.
    purge: bool,
}

/// The state of the model.
#[derive(Default)]
pub(super) struct Tables {
    /// The content of the warehouse.
    stored: MemoryDocuments,
    /// All metadata files that were committed, and the manifest lists of their snapshots.
    files: BTreeMap<Location, Bytes>,
    /// The tables by UUID.
    tables: BTreeMap<String, Table>,
    /// By LSN, the tables after each change.
    listings: BTreeMap<Lsn, Listing>,
    /// The ids of all snapshots that were committed.
    committed: BTreeSet<i64>,
    /// The numbers that the snapshots of each table have taken, by its UUID.
    numbers: BTreeMap<String, Numbers>,
    /// The events of merged appends, for the report.
    events: Vec<&'static str>,
    pub moments: Moments,
    /// True in seeds with branches, whose clients check the tables. Commands are only counted.
    pub is_off: bool,
}

impl Tables {
    /// Creates a model without tables. `stored` is the content of the warehouse.
    pub fn new(stored: MemoryDocuments) -> Self {
        Self { stored, ..Self::default() }
    }

    /// Runs a command that the catalog has accepted at this LSN.
    ///
    /// # Errors
    /// A message if the new metadata file is not in the warehouse, if a new snapshot does not
    /// follow the last one, if an earlier file has disappeared, or if there is no such table.
    pub fn apply(&mut self, lsn: Lsn, command: &[u8]) -> Result<(), String> {
        let command = catalog::Command::unpack(command).map_err(|error| error.to_string())?;
        let Some(command) = command.into_iceberg() else { return Ok(()) };
        self.moments.commands += 1;
        match command.action {
            _ if self.is_off => return Ok(()),
            Action::Commit(swap) => self.swap(lsn, *swap)?,
            Action::Transaction { swaps, .. } => {
                swaps.into_iter().try_for_each(|swap| self.swap(lsn, swap))?;
            }
            Action::Maintain(step) => {
                let Step::Expire(_, round) = *step else { return Ok(()) };
                let Some(swap) = round.swap else { return Ok(()) };
                self.swap(lsn, *swap)?;
            }
            Action::Rename { object, name, .. } => self.live(&object)?.name = name,
            Action::Drop { object, purge } => {
                let dropped = Dropped { lsn: lsn.0, time_us: self.moments.time_us, purge };
                self.live(&object)?.dropped = Some(dropped);
            }
            Action::Recover { id, from: (_, from), to: (_, name), .. } => {
                let table = self.identify(id, &from, |table| Some(table.dropped?.lsn))?;
                table.dropped.take().ok_or_else(|| format!("table {id} is back without a drop"))?;
                table.name = name;
            }
            Action::Restore(step) => self.restore(lsn, *step)?,
            Action::Erase { name, tables, .. } => {
                tables.into_iter().try_for_each(|id| self.erase(lsn, id, &name))?;
            }
            Action::CreateTag { name, at, .. } => {
                self.moments.tags.insert(name, at.map_or(lsn.0, |at| at.lsn));
                return self.check_files();
            }
            Action::DropTag { name, .. } => {
                self.moments.tags.remove(&name);
                return Ok(());
            }
            _ => return Ok(()),
        }
        self.listings.insert(lsn, self.list());
        self.record(lsn);
        self.check_files()
    }

    /// Replaces the metadata file of a table, or creates the table.
    fn swap(&mut self, lsn: Lsn, swap: Swap) -> Result<(), String> {
        let Swap { target, metadata, uuid, location: folder, summary } = swap;
        let (location, mut stored) = (parse(&metadata.location)?, self.stored.all());
        let content = stored.remove(&location).unwrap_or_default();
        if !has_digest(&content, &metadata.digest) {
            return Err(format!("the file {location} was committed, but is missing or another"));
        }
        self.check_rows(&uuid, &summary, &content, &stored)?;
        self.files.insert(location, content);
        let written = &mut self.moments.written;
        written.decide_document(&metadata.location);
        let table = self.tables.entry(uuid).or_default();
        match target {
            Target::New { name, .. } => (table.name, table.created) = (name, lsn.0),
            Target::Existing { id, .. } | Target::Replaced { id, .. } => table.id = Some(id),
        }
        (table.folder, table.document) = (folder, metadata.location);
        for snapshot in summary.added {
            if snapshot.parent_id != table.current || !self.committed.insert(snapshot.id) {
                return Err(format!("{snapshot:?} was committed to {table:?}"));
            }
            table.snapshots.push(snapshot.id);
            table.current = Some(snapshot.id);
            written.decide(snapshot.id);
            let (list, content) = match written.files(snapshot.id).next() {
                Some(list) => (parse(list)?, stored.remove(&parse(list)?).unwrap_or_default()),
                None => (parse(&manifest_list(snapshot.id))?, Bytes::from_static(MANIFEST_LIST)),
            };
            self.files.insert(list, content);
        }
        if self.moments.is_on {
            table.snapshots.retain(|id| !summary.removed.contains(id));
        }
        let is_there = table.current.is_none_or(|id| table.snapshots.contains(&id));
        if summary.current != table.current || !is_there {
            return Err(format!("{table:?} was committed with the snapshot {:?}", summary.current));
        }
        Ok(())
    }

    /// Returns the table that has this name, and notes its id.
    fn live(&mut self, Named { id, name, .. }: &Named) -> Result<&mut Table, String> {
        let mut tables = self.tables.values_mut();
        let found = tables.find(|table| table.dropped.is_none() && table.name == *name);
        let table =
            found.ok_or_else(|| format!("the table {name} was changed, but does not exist"))?;
        table.id = Some(*id);
        Ok(table)
    }

    /// Returns the table with an id. No command has named the id of a table that a restore has
    /// dropped as it was created. Of such tables with this name, it is that with the highest `rank`.
    fn identify(
        &mut self,
        id: u64,
        name: &str,
        rank: impl Fn(&Table) -> Option<u64>,
    ) -> Result<&mut Table, String> {
        let may_be = |table: &Table| table.id.map_or(table.name == name, |own| own == id);
        let all = self.tables.values_mut().filter(|table| may_be(table));
        let found = all.max_by_key(|table| (table.id, rank(table), table.created));
        let table = found.ok_or_else(|| format!("there is no table {name} with the id {id}"))?;
        table.id = Some(id);
        Ok(table)
    }

    fn list(&self) -> Listing {
        let listed = |table: &Table| {
            let state = match table.dropped {
                None => "LIVE",
                Some(_) if table.is_purged => "PURGED",
                Some(_) => "DROPPED",
            };
            let name = format!("lake.shop.{}", table.name);
            let listed = Listed { name, state: state.to_owned(), folder: table.folder.clone() };
            (table.document.clone(), listed)
        };
        self.tables.values().map(listed).collect()
    }

    fn check_files(&self) -> Result<(), String> {
        let stored = self.stored.all();
        if self.moments.is_on {
            let names: BTreeSet<_> = stored.keys().map(Location::as_str).collect();
            let missing = self.find_needed(|file| !names.contains(file));
            return missing.map_or(Ok(()), |needed| Err(format!("the warehouse lacks {needed}")));
        }
        let mut files = self.files.iter();
        match files.find(|(location, content)| stored.get(*location) != Some(*content)) {
            None => Ok(()),
            Some((location, _)) => Err(format!("the file {location} of a table has disappeared")),
        }
    }

    /// Counts the commits of all writers, and checks their outcomes, the files, and the lists of
    /// tables that writers have seen.
    ///
    /// # Errors
    /// A message if an acknowledged commit is not in the log, if a refused one is there, if a file
    /// has disappeared, or if a frontend has listed other tables than the log had at that LSN, such
    /// as a part of a transaction.
    pub fn check(&self, history: &History, context: &Context) -> Result<(), String> {
        for commit in &history.commits {
            let (event, wanted) = match commit.outcome {
                Outcome::Done => ("commits to tables acknowledged", Some(true)),
                Outcome::Refused => ("commits to tables refused", Some(false)),
                Outcome::Unknown => ("commits to tables with unknown outcome", None),
            };
            context.count(event);
            let is_there = self.committed.contains(&commit.snapshot);
            if wanted.is_some_and(|wanted| wanted != is_there) {
                return Err(format!("{commit:?}, but the log has it: {is_there}"));
            }
        }
        self.events.iter().for_each(|event| context.count(event));
        let none = Listing::new();
        for (lsn, seen) in &history.listings {
            context.count("lists of tables read");
            let wanted = self.listings.range(..=*lsn).next_back().map_or(&none, |(_, all)| all);
            if seen != wanted {
                return Err(format!("at LSN {lsn}, a frontend had {seen:?} instead of {wanted:?}"));
            }
        }
        self.check_files()
    }

    /// Checks the answers of one frontend to the requests for all tables.
    ///
    /// # Errors
    /// A message if they differ from the model.
    pub fn check_served(&self, answers: &[Value]) -> Result<(), String> {
        let served: BTreeMap<_, _> = answers.iter().map(table).collect();
        let live = self.tables.iter().filter(|(_, table)| table.dropped.is_none());
        let content = |table: &Table| (table.document.clone(), table.snapshots.clone());
        let live = live.map(|(uuid, table)| (uuid.clone(), content(table)));
        let live: BTreeMap<_, _> = live.collect();
        match served == live {
            true => answers.iter().try_for_each(|answer| self.check_readable(answer)),
            false => Err(format!("serves the tables {served:?} instead of {live:?}")),
        }
    }

    /// Checks the warehouse after a clean-up. `listing` has the tables that the catalog knew then.
    ///
    /// # Errors
    /// A message if a file is gone that belongs to an existing or recoverable table, or if a file
    /// of a purged one is left.
    pub fn check_cleaned(&self, listing: &Listing) -> Result<(), String> {
        let stored = self.stored.all();
        for (document, table) in listing {
            for file in self.tree(document)? {
                let found = stored.get(&file);
                let is_right = match table.state.as_str() {
                    "PURGED" => found.is_none(),
                    _ => found.is_some() && found == self.files.get(&file),
                };
                if !is_right {
                    let what = if found.is_some() { "has" } else { "lacks" };
                    return Err(format!("after a clean-up, {table:?} {what} the file {file}"));
                }
            }
        }
        Ok(())
    }

    /// Returns the locations of a metadata file, of the earlier ones in its log, and of the
    /// manifest lists of its snapshots.
    fn tree(&self, document: &str) -> Result<Vec<Location>, String> {
        let content = self.files.get(&parse(document)?);
        let content = content.ok_or_else(|| format!("{document} is listed, but not committed"))?;
        let metadata: Value = serde_json::from_slice(content).map_err(|error| error.to_string())?;
        let earlier = texts(&metadata["metadata-log"], "metadata-file");
        let lists = texts(&metadata["snapshots"], "manifest-list");
        [document].into_iter().chain(earlier).chain(lists).map(parse).collect()
    }
}

fn parse(url: &str) -> Result<Location, String> {
    Location::parse(url).map_err(|failure| failure.message)
}

/// Returns the texts that the elements of an array have in one field.
fn texts<'a>(array: &'a Value, field: &'a str) -> impl Iterator<Item = &'a str> {
    array.as_array().into_iter().flatten().filter_map(move |item| item[field].as_str())
}

/// Returns the UUID of a table, the location of its metadata file, and its snapshots, as the
/// catalog answers them.
fn table(answer: &Value) -> (String, (String, Vec<i64>)) {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let metadata = &answer["metadata"];
    let snapshots = metadata["snapshots"].as_array().into_iter().flatten();
    let snapshots = snapshots.filter_map(|snapshot| snapshot["snapshot-id"].as_i64());
    let content = (text(&answer["metadata-location"]), snapshots.collect());
    (text(&metadata["table-uuid"]), content)
}
