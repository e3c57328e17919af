//! Refuses a merge after which no engine could read a table, because the store has lost a manifest
//! list or a manifest of the branch.
//!
//! Benchmarks and scripts commit lists that they never write. Their tables were never readable, so
//! their merges only get a warning.
//!
//! `check_files` in `files.rs` calls this check once it has read the new lists and manifests.

use quorate_guest::folders::{is_empty, survey};

use super::{MergeInterruption, Onto, TableMerge};
use crate::format::folders;
use crate::format::refusal::{Reason, Refusal};
use crate::format::rows::short;
use crate::prepare::appends::{Halt, is_plain};
use crate::prepare::rows::RowChange;
use crate::prepare::rows::manifest_reader::{ManifestReader, file_name};
use crate::prepare::{Probe, Scope};
use crate::state::appends::COUNTS;
use crate::state::branches::Branched;

impl Scope<'_> {
    /// Fails if one of the `needed` files is missing or cut short. `manifest_reader` has read them
    /// all.
    pub(super) fn refuse_lost<'f>(
        &self,
        table_merge: &TableMerge<'_>,
        change: &RowChange<'_>,
        manifest_reader: &ManifestReader<'_>,
        needed: impl Iterator<Item = &'f str>,
    ) -> Result<(), MergeInterruption> {
        let Some(location) = manifest_reader.find_lost(needed.filter(|it| is_plain(it)))? else {
            return Ok(());
        };

        // Without any sign of a real file, the table was never readable.
        if !manifest_reader.has_decoded && !self.has_real_files(table_merge)? {
            return Ok(());
        }

        let mut file = file_name(location);
        if self.shows_folders(table_merge, change, manifest_reader) {
            file = format!("{}/{file}", short(folders::parent(location)));
        }
        let message = format!(
            "the table would become unreadable, because its file {file} is missing or cut short. \
             Put the file back from a copy, or repeat the work on a new branch"
        );
        Err(Refusal::new(Reason::NoFile, message).into())
    }

    /// Returns whether an engine has written files of the table, or of the table that it replaces.
    fn has_real_files(&self, table_merge: &TableMerge<'_>) -> Result<bool, MergeInterruption> {
        // A commit on the branch has read a list.
        let counts =
            COUNTS.get(&Branched::new(self.store, table_merge.branch), &table_merge.fork.id);
        if counts.is_some_and(|counts| counts.last.is_some()) {
            return Ok(true);
        }

        // The catalog does not read the list of `CREATE TABLE AS`.
        let data = format!("{}/data", table_merge.fork.location);
        match is_empty(self.documents, &data) {
            None => return Err(Halt::Read(vec![survey(self.store, &data)]).into()),
            Some(false) => return Ok(true),
            Some(true) => {}
        }

        // A table that replaces a readable one must be readable too.
        let Onto::New { replaced: Some(source), .. } = table_merge.onto else { return Ok(false) };
        let probe = Probe { source, snapshot: source.current, was_away: false };
        match probe.next_read(self) {
            Ok(Some(location)) => Err(Halt::Read(vec![location]).into()),
            Ok(None) => Ok(source.current.is_some()),
            Err(why) if why.reason == Reason::NoFile => Ok(false),
            Err(why) => Err(why.into()),
        }
    }
}
