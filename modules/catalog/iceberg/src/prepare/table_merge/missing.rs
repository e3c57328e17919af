//! Refuses a merge after which engines would read no rows of a table, or wrong ones, because a
//! manifest list or a manifest of the branch is missing, cut short or damaged.
//!
//! Benchmarks and scripts commit lists that they never write. Their tables were never readable, so
//! their merges only get a warning.
//!
//! `read_whole` in `files.rs` calls this check once it has read the new lists and manifests.
//!
//! A file is *cut* if it decodes, but has lost its end. `ListedFiles` has the sums over one list.
//! The *fork* is the table on the branch.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::folders::{is_empty, survey};

use super::counts::{ListedFiles, is_list_cut};
use super::files::ManifestSource;
use super::{MergeInterruption, Onto, TableMerge};
use crate::format::folders;
use crate::format::metadata::{Error, Snapshot};
use crate::format::refusal::{Reason, Refusal};
use crate::format::rows::short;
use crate::prepare::appends::{Halt, is_plain};
use crate::prepare::rows::RowChange;
use crate::prepare::rows::manifest_reader::{ManifestReader, file_name};
use crate::prepare::{Probe, Scope};
use crate::state::appends::COUNTS;
use crate::state::branches::Branched;

/// Returns the paths of the lists of new heads that decode, but are cut. `sums` has the lists that
/// were read.
pub(super) fn cut_lists(
    &RowChange { old, new, .. }: &RowChange<'_>,
    sums: &BTreeMap<String, ListedFiles>,
) -> Result<Vec<String>, Error> {
    let known = BTreeSet::from_iter(old.iter().flat_map(|old| &old.snapshots).map(|one| one.id));
    let all = BTreeMap::from_iter(new.snapshots.iter().map(|one| (one.id, one)));
    let sums_of = |snapshot: &Snapshot<'_>| sums.get(&snapshot.list()?).copied();

    let mut cut = Vec::new();
    for head in BTreeSet::from_iter(new.refs.values().map(|one| one.snapshot_id)) {
        let Some(&snapshot) = all.get(&head) else { continue };
        if known.contains(&head) {
            continue;
        }
        let Some(listed) = sums_of(snapshot) else { continue };

        // Follow the parents to the snapshot on which the new ones build. The limit ends a cycle.
        let (mut line, mut next) = (Vec::new(), Some(snapshot));
        while let Some(one) = next
            && !known.contains(&one.id)
            && line.len() < all.len()
        {
            let facts = one.facts()?;
            next = facts.parent().and_then(|id| all.get(&id).copied());
            line.push(facts);
        }

        let is_cut = match next.map(|base| (base.facts(), sums_of(base))) {
            None => is_list_cut(&line, listed, None),
            Some((base, Some(before))) => is_list_cut(&line, listed, Some((&base?, before))),
            // Without the list of the base, the errors in the inherited totals are unknown.
            Some((_, None)) => listed.is_empty && is_list_cut(&line, listed, None),
        };
        if is_cut {
            cut.extend(snapshot.list());
        }
    }
    Ok(cut)
}

impl Scope<'_> {
    /// Fails if one of the `needed` files is missing, damaged, or among the `cut` ones.
    /// `manifest_reader` has read them all.
    pub(super) fn refuse_lost(
        &self,
        table_merge: &TableMerge<'_>,
        change: &RowChange<'_>,
        manifest_reader: &mut ManifestReader<'_>,
        needed: &[&ManifestSource],
        cut: &BTreeSet<String>,
    ) -> Result<(), MergeInterruption> {
        let damaged = needed.iter().find(|file| {
            cut.contains(&file.path)
                || manifest_reader.is_damaged(&file.path, file.stated.bytes, file.has_key)
        });
        let (location, fault) = if let Some(file) = damaged {
            (file.path.as_str(), "damaged or cut short")
        } else {
            // An engine may take a path that is not plain for another file than the catalog does. A
            // plain path has no `//` and no `%`.
            let plain = needed.iter().map(|file| file.path.as_str()).filter(|path| is_plain(path));
            let Some(location) = manifest_reader.find_lost(plain)? else { return Ok(()) };
            (location, "missing")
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
            "the table would become unreadable, because its file {file} is {fault}. Put the file \
             back from a copy and merge again, or repeat the work on a new branch"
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

        // Commits do not read each list. A data file shows that an engine has written the table.
        // A folder without even the catalog's own metadata file has been deleted.
        let folder = &table_merge.fork.location;
        let data = &format!("{folder}/data");
        // A *survey* is the host's listing of a folder. `is_empty` is `None` until the host has
        // made it.
        let surveys = is_empty(self.documents, data).zip(is_empty(self.documents, folder));
        let Some((lacks_data, is_deleted)) = surveys else {
            let wanted = vec![survey(self.store, data), survey(self.store, folder)];
            return Err(Halt::Read(wanted).into());
        };
        if !lacks_data || is_deleted {
            return Ok(true);
        }

        // A table that replaces a readable one must be readable too.
        let Onto::New { replaced: Some(source), .. } = table_merge.onto else { return Ok(false) };
        // The probe looks for the metadata file and the current manifest list of the replaced
        // table.
        let probe = Probe { source, snapshot: source.current, was_away: false };
        match probe.next_read(self) {
            Ok(Some(location)) => Err(Halt::Read(vec![location]).into()),
            Ok(None) => Ok(source.current.is_some()),
            Err(why) if why.reason == Reason::NoFile => Ok(false),
            Err(why) => Err(why.into()),
        }
    }
}
