//! The document with which a table begins on a branch of its catalog.

use std::collections::BTreeMap;

use super::append::{MERGED_FROM, mark};
use super::error::Result;
use super::holds::is_reserved;
use super::streaming::progress;
use super::table::Table;
use crate::branches::fence;

/// The number of snapshots of `main` in which a base seeks the progress of streaming writers.
const SEARCHED_MAX: usize = 1000;

impl Table<'_> {
    /// Returns the table in another folder, and without all files that the lake may delete while a
    /// tag holds this state: older snapshots, statistics, and earlier documents.
    pub fn into_base(mut self, location: String) -> Result<Self> {
        self.keep_progress()?;
        self.refs.retain(|name, _| !is_reserved(name));
        let mut base = Self { location, ..self.without_history() };
        let ids = base.snapshots.iter().map(|snapshot| snapshot.id).collect();
        base.close_log(&ids);
        base.statistics.clear();
        base.partition_statistics.clear();
        base.clear_metadata_log();
        fence(&mut base.properties);
        Ok(base)
    }

    /// Copies the progress of streaming writers into the head of `main`. After a restart, a writer
    /// seeks its progress among the ancestors, and else commits its last rows again.
    fn keep_progress(&mut self) -> Result<()> {
        let places: BTreeMap<_, _> =
            self.snapshots.iter().map(|one| one.id).zip(0_usize..).collect();
        let line = self.lineage(self.current_snapshot_id).take(SEARCHED_MAX);
        let line: Vec<_> = line.map_while(|id| places.get(&id).copied()).collect();
        let mut summary = progress(line.iter().map(|at| &*self.snapshots[*at].json))?;
        let Some(at) = line.first().filter(|_| !summary.is_empty()) else { return Ok(()) };
        let head = &mut self.snapshots[*at];
        summary.extend(head.facts()?.summary);
        *head = head.restated(summary, &[], |_| {})?;
        Ok(())
    }

    /// Gives new snapshots other manifest lists, and the mark that tells a repeated commit.
    pub fn replace_lists(&mut self, lists: &BTreeMap<i64, String>) -> Result<()> {
        const LIST: &str = "manifest-list";
        for one in &mut self.snapshots {
            let Some(list) = lists.get(&one.id) else { continue };
            let mut summary = one.facts()?.summary;
            summary.insert(MERGED_FROM.to_owned(), mark(&one.json));
            *one = one.restated(summary, &[LIST], |out| out.field(LIST).string(list))?;
        }
        Ok(())
    }

    /// Adds a document to the metadata log.
    pub fn remember_document(&mut self, location: &str) {
        self.metadata_log.push(super::table::log_entry(self.last_updated_ms, location).into());
    }

    /// Empties the metadata log.
    pub fn clear_metadata_log(&mut self) {
        self.metadata_log.clear();
    }
}
