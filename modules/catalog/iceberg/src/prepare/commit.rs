//! Prepares a commit: turns a client's updates to an existing table or view into the next metadata
//! file (*document*), and the *swap* that points the catalog at that file.
//!
//! The REST routes and SQL's `ALTER TABLE` call [`Scope::prepare_commit`]. The call changes
//! nothing. If it lacks a file, it returns [`Prepared::Read`], and the host calls it again.
//!
//! Each stage is a method of [`Committing`]. A stage either passes the commit on, or returns a
//! [`CommitStop`] with the reason for stopping.
//!
//! - `admit` decides what needs no metadata: privileges, repeated requests, lost races, and the
//!   table's *turn* (its advisory lock).
//! - `on_thin`, or else `on_whole`, reads the [`SourceMetadata`]. A *thin* table is parsed without
//!   its *cold* items, such as old snapshots, which is faster for a long history.
//! - `rebase` may replace the commit by one that stands for several appends.
//! - `change` checks the requirements and applies the updates.
//! - `check` looks at the manifest lists of new snapshots, and `check_rows` at their manifests. On
//!   a branch, `copy_deletes` takes delete files out of the main catalog's locations.
//! - `keep` puts back the removed snapshots that points in time and backups need.
//! - `write` makes the document and the swap. Only a `write` that succeeds asks the host to splice
//!   or delete a file, so the stages from `rebase` on can run again.
//!
//! A commit has *lost a race* if another commit has changed the table since the writer loaded it.
//! The *company* of a commit is the other commits of its transaction, or the requests that wait for
//! the same turn. A *fingerprint* is a digest of a commit and its user. `RECENT` stores the
//! fingerprints of a table's last commits, by which a repeated request is recognised. A `Need` is a
//! privilege that an update needs. `Merged` is the result of a rebase.

use std::collections::BTreeSet;

use quorate_guest::documents::delete_after_command;
use quorate_sql::ObjectPrivilege::{self, Alter, Delete, Insert, Select, Update};

use super::appends::{self, Appends, CheckedLists, Company, Halt, Merged};
use super::branches::{deletes, fence, no_removal};
use super::evidence::Cause;
use super::expiry::retained_snapshots;
use super::finish::{Finished, Results};
use super::metadata::Metadata;
use super::rows::RowChange;
use super::source::SourceMetadata;
use super::{
    Documents, Place, Prepared, Scope, meaning, obsolete_documents, stray_deletes, vectors,
};
use crate::format::folders;
use crate::format::metadata::outline::Wanted;
use crate::format::metadata::properties::deletes_old_documents;
use crate::format::metadata::{
    Cleanup, Commit, Earlier, Effects, Error, Need, PropertyChange, Table,
};
use crate::format::random::Random;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::Securable;
use crate::state::branches::{self, Branch};
use crate::state::client_settings;
use crate::state::command::Action;
use crate::state::holds::former::pinned;
use crate::state::holds::list::Hold;
use crate::state::keys::RECENT;
use crate::state::maintenance::settings::{self, SWITCH};
use crate::state::model::{Kind, Object, Properties, Warehouse};
use crate::state::{holds, keys, moments, owners};

/// The privileges of which a caller needs one for any update.
const WRITES: [ObjectPrivilege; 4] = [Insert, Update, Delete, Alter];

/// The reason for which a stage stops.
pub(super) enum CommitStop {
    /// These documents must be read first.
    Read(Vec<String>),
    /// The source is thin, and lacks something that the commit needs.
    Cold,
    /// Another request has the turn of the table.
    Wait,
    /// The commit changes nothing.
    Unchanged,
    /// The commit was applied before. A proxy, or a client without an `Idempotency-Key`, sends a
    /// commit again if the answer was lost. The repetition must succeed: after a 409, the client
    /// would delete the files of the commit, which the table now needs.
    Repeated,
    /// The commit has lost a race. It is refused through a command that counts the conflict, so
    /// that users can find the tables that would gain by rebasing.
    Lost(Refusal),
    Refused(Refusal),
}

impl From<Halt> for CommitStop {
    fn from(halt: Halt) -> Self {
        match halt {
            Halt::Read(locations) => Self::Read(locations),
            Halt::Cold => Self::Cold,
            Halt::Refused(why) => Self::Refused(why),
        }
    }
}

impl<E: Into<Refusal>> From<E> for CommitStop {
    fn from(why: E) -> Self {
        Self::Refused(why.into())
    }
}

/// The result of a stage.
pub(super) type Passed<T> = Result<T, CommitStop>;

/// A commit to an existing table or view, on its way through the stages.
#[derive(Clone, Copy)]
struct Committing<'r> {
    scope: &'r Scope<'r>,
    warehouse: &'r Warehouse,
    branch: Option<&'r Branch>,
    object: &'r Object,
    /// The commit of the client, or the one that a rebase has made.
    commit: &'r Commit<'r>,
    /// The fingerprint of the client's commit.
    request: u64,
    company: &'r Company<'r>,
    /// The checks and the rebase of appends. `None` for a view, and after a rebase, which has
    /// already read the manifest lists.
    appends: Option<&'r Appends<'r>>,
}

impl Scope<'_> {
    /// Prepares a commit to a table or view. A table that the commit creates need not exist.
    ///
    /// # Errors
    /// Fails if the object does not exist, if a requirement does not hold, or if an update is
    /// impossible.
    pub(crate) fn prepare_commit(
        &self,
        kind: Kind,
        name: (&str, &[String], &str),
        commit: &Commit<'_>,
        company: &Company<'_>,
    ) -> Result<Prepared, Refusal> {
        self.commit_with(kind, name, commit, &mut self.random(), company)
    }

    /// Works as [`prepare_commit`](Self::prepare_commit). The commits of a transaction share
    /// `random`, so that each draws other values.
    pub(super) fn commit_with(
        &self,
        kind: Kind,
        (warehouse, levels, name): (&str, &[String], &str),
        commit: &Commit<'_>,
        random: &mut Random,
        company: &Company<'_>,
    ) -> Result<Prepared, Refusal> {
        if kind == Kind::Table && commit.creates() {
            let place = self.place_for(Some(kind.creation()), warehouse, levels)?;
            return self.end_staging(&place, name, commit, random, company);
        }

        let object = &self.object(kind, warehouse, levels, name)?;
        let mut warehouse = self.warehouse(warehouse)?;
        let branch = branches::of(self.store, &warehouse);
        // A branch shows a folder of its own as its warehouse, but the files of a fork lie outside
        // of that folder. So the commit works with the location of the main catalog's warehouse.
        if let Some(branch) = &branch {
            warehouse.location.clone_from(&branch.warehouse_location);
        }
        let (warehouse, branch) = (&warehouse, branch.as_ref());

        let table = (kind == Kind::Table).then(|| Appends::of(self, (warehouse, object), company));
        let appends = table.as_ref();
        let scope = self;
        let request = commit.fingerprint(self.context.caller.id);
        let committing =
            Committing { scope, warehouse, branch, object, commit, request, company, appends };

        committing.run(random).or_else(|stop| match stop {
            CommitStop::Read(locations) => Ok(Prepared::Read(locations)),
            CommitStop::Cold => unreachable!("whole metadata decides each commit"),
            CommitStop::Wait => Err(appends::waits()),
            CommitStop::Unchanged => Ok(Prepared::Unchanged(Box::new(object.clone()))),
            CommitStop::Repeated => Ok(Prepared::Repeated(Box::new(object.clone()))),
            CommitStop::Lost(refusal) => {
                Ok(Prepared::Write(Vec::new(), Action::CountConflict { table: object.id, refusal }))
            }
            CommitStop::Refused(why) => Err(why),
        })
    }

    /// Returns whether the caller has any privilege with which a table or view can be changed.
    pub fn may_write(&self, on: Securable) -> bool {
        let access = self.access();
        WRITES.into_iter().any(|privilege| access.may(privilege, on))
    }

    /// Lets the host delete up to `count` documents that a commit to a table makes obsolete.
    pub(super) fn delete_obsolete(
        &self,
        warehouse: &Warehouse,
        object: &Object,
        old: &Table<'_>,
        new: &Table<'_>,
        count: usize,
    ) {
        if !deletes_old_documents(&new.properties) {
            return;
        }

        // A metadata log may name any file, so only files in the table's own locations may go.
        let mut own = owners::own_paths(self.store, object.id, &warehouse.location);
        own.push(object.location.clone());
        let mut obsolete = obsolete_documents((old, &object.metadata.location), new, &own);

        // Spare the files that a hold keeps.
        let mut holds = holds::list::of_object(self.store, self.context.time_us, warehouse, object);
        // `pinned` returns the documents that backups and points in time still read. The metadata
        // log of a registered table may spell their URLs differently, such as `file:/x` for
        // `file:///x`. So they are compared as holds, and not as texts.
        holds.extend(pinned(self.store, warehouse, object).into_iter().map(Hold::Document));
        obsolete.retain(|url| !holds.iter().any(|hold| hold.keeps(url)));

        assert!(!obsolete.contains(&object.metadata.normal()), "the replaced document stays");
        for url in obsolete.iter().take(count) {
            delete_after_command(self.store, url);
        }
    }

    /// Returns whether one of the last commits to a table or view was the same request of the same
    /// user.
    pub(super) fn is_recent(&self, object: &Object, commit: &Commit<'_>) -> bool {
        let recent = RECENT.get(self.store, &object.id).unwrap_or_default();
        recent.requests.contains(&commit.fingerprint(self.context.caller.id))
    }

    /// Fails if a table or view has this name.
    pub(super) fn check_free(&self, place: &Place, name: &str) -> Result<(), Refusal> {
        match keys::entry(self.store, place.namespace.id, name) {
            None => Ok(()),
            Some(entry) => Err(Refusal::taken(Kind::Table, entry.kind, &place.full_name(name))),
        }
    }
}

impl<'r> Committing<'r> {
    /// Runs all stages: on the thin table if that suffices, else on the whole metadata.
    fn run(self, random: &mut Random) -> Passed<Prepared> {
        self.admit()?;
        match self.on_thin(random) {
            Err(CommitStop::Cold) => self.on_whole(random),
            decided => decided,
        }
    }

    /// Stops a commit whose result is known without the table's metadata.
    fn admit(self) -> Passed<()> {
        let Self { scope, object, commit, .. } = self;
        let (access, on) = (scope.access(), object.securable(self.warehouse.id));

        // Refuse a caller without privileges before any file is read. `change` checks the exact
        // privileges later.
        if object.kind == Kind::Table {
            Need::check(&commit.needs_of_snapshots()?, &access, on, &object.name)?;
        }
        if commit.is_empty() || !scope.may_write(on) {
            access.check(if commit.is_empty() { Select } else { Alter }, on, &object.name)?;
        }

        // Writers choose snapshot ids at random, so two different commits with snapshots never have
        // the same text. A known request with snapshots is therefore a retry, even if it could be
        // applied again. On a branch, a merge may have taken the first attempt into the main
        // catalog.
        let is_recent = self.is_recent();
        let was_merged = self.branch.is_some_and(|branch| scope.was_merged(branch, object, commit));
        if (commit.adds_snapshots() && is_recent) || was_merged {
            return Err(CommitStop::Repeated);
        }

        // A commit on a branch must not remove snapshots. If the commit succeeded, the engine would
        // go on to delete the snapshots' files, which the main catalog needs. A client that deletes
        // no files after its expiry gets a success, but nothing is removed.
        if self.branch.is_some() && commit.removes_snapshots() {
            // `cleanup` says which files this kind of client deletes after its expiry.
            let is_harmless = commit.cleanup == Cleanup::Nothing && commit.only_expires();
            return Err(if is_harmless {
                CommitStop::Unchanged
            } else {
                no_removal(object).into()
            });
        }

        let Some(appends) = self.appends else { return Ok(()) };
        // The host evaluates a request again after each round of reads, and a request can have only
        // one turn. Taking the turn before any read makes a transaction ask for the same table's
        // turn in each round. A commit that has already lost its race needs no turn.
        let lost = if is_recent { None } else { appends.lost(commit) };
        if lost.is_none() && !appends.gets_turn() {
            return Err(CommitStop::Wait);
        }

        // A manifest list that a cleanup has deleted must be reported before a conflict. After a
        // conflict, the writer would retry with a new list, but with data files that are gone too.
        appends.check_old_lists(commit)?;
        let Some(why) = lost else { return Ok(()) };
        Err(if appends.counts_conflict(commit) { CommitStop::Lost(why) } else { why.into() })
    }

    /// Tries the commit on the thin table: first without cold items, then with the recent
    /// snapshots. Stops with [`CommitStop::Cold`] if only the whole metadata can decide.
    fn on_thin(self, random: &mut Random) -> Passed<Prepared> {
        // The *outline* has the byte ranges of the cold items. `held` reads ranges of the file,
        // which stays with the host.
        let Some((outline, held)) = self.scope.outlined(self.object) else {
            return Err(CommitStop::Cold);
        };
        if self.is_recent() {
            return Err(CommitStop::Cold);
        }

        let wanted = outline.wanted_by(self.commit);
        for recent in [false, true] {
            let thin = outline.thin(&held, Wanted { recent, ..wanted }).ok_or(CommitStop::Cold)?;
            let table = thin.table().ok_or(CommitStop::Cold)?;
            let is_outdated = self.commit.check_requirements(&table).is_err();
            let metadata = &Metadata::Table(table);
            let thin = Some((&thin, &held));
            let source = SourceMetadata { metadata, outline: Some(&outline), thin };
            // Stops with `Cold` if the result could depend on a cold item.
            source.decides(self.commit)?;

            match self.rebase(&source, random) {
                Err(CommitStop::Cold) => {}

                // A failed requirement is certain. Any other refusal may only be due to a cold item
                // that the thin table lacks, so the whole metadata must decide.
                Err(CommitStop::Refused(_)) if !is_outdated => break,
                decided => return decided,
            }
        }
        Err(CommitStop::Cold)
    }

    /// Runs the commit on the whole metadata.
    fn on_whole(self, random: &mut Random) -> Passed<Prepared> {
        let Self { scope, object, commit, appends, .. } = self;
        let Some(json) = scope.shown_metadata(self.warehouse, object)? else {
            // Ask for the manifest lists at once, which saves a trip to the store.
            let mut wanted = vec![scope.to_read(object)];
            wanted.extend(appends.into_iter().flat_map(|appends| appends.first_reads(commit)));
            return Err(CommitStop::Read(wanted));
        };

        let metadata = &Metadata::parse(object.kind, &json).map_err(|why| damaged(object, &why))?;
        let outline = scope.outlined(object).map(|(outline, _)| outline);
        self.rebase(&SourceMetadata { metadata, outline: outline.as_ref(), thin: None }, random)
    }

    /// Goes on with the commit that stands for rebased appends, or else with that of the client.
    fn rebase(self, source: &SourceMetadata<'_, 'r>, random: &mut Random) -> Passed<Prepared> {
        let merged = match (self.appends, source.metadata) {
            (Some(appends), Metadata::Table(table)) => appends.merge(self.commit, table, random)?,
            _ => None,
        };
        let Some(mut merged) = merged else { return self.finish(source, None, random) };

        let request = std::mem::take(&mut merged.request);
        let commit = &Commit::parse(request.as_bytes())?;
        source.decides(commit)?;

        // `own` is the client's commit. Both it and the rebased commit skip the check of appends,
        // because the rebase has read the lists.
        let own = Self { appends: None, ..self };
        let rebased = Committing { commit, ..own };
        rebased.finish(source, Some(merged), random).or_else(|stop| match stop {
            CommitStop::Read(_) => Err(stop),
            _ if source.thin.is_some() => Err(CommitStop::Cold),
            CommitStop::Refused(why) if why.reason != Reason::Argument => Err(why.into()),
            // The rebased commit can be invalid, because the rebase has relied on the history in
            // the state. That history may lack an old snapshot, for example one with the same id as
            // the new snapshot. The client's own commit is then tried without a rebase.
            _ => own.finish(source, None, random),
        })
    }

    /// Runs the stages after the rebase.
    fn finish(
        self,
        source: &SourceMetadata<'_, 'r>,
        merged: Option<Merged>,
        random: &mut Random,
    ) -> Passed<Prepared> {
        // `change` fails for a repeated request, because the first attempt has already changed the
        // table. The client must get a success all the same.
        let (mut new, needs) = self.change(source.metadata).map_err(|stop| {
            if self.is_repetition(source.metadata, &stop) { CommitStop::Repeated } else { stop }
        })?;

        // Engines take some table properties for settings of their own, so a writer could use a
        // property to reconfigure the clients of other users. On a branch, `fence` also refuses any
        // change after which an engine could delete the main catalog's files.
        client_settings::check(
            self.warehouse,
            Some(source.metadata.properties()),
            new.properties(),
        )?;
        if let Some(branch) = self.branch {
            fence((branch, self.object), source.metadata, &mut new)?;
        }

        // A view has no files to check.
        let needs = needs.into_iter().collect();
        let request = Some(self.request);
        let common = Effects { needs, request, ..Effects::default() };
        let (Metadata::Table(old), Metadata::Table(table)) = (source.metadata, &mut new) else {
            let results = Results { effects: common, ..Results::default() };
            return Ok(self.write(source, &new, results, random)?.into());
        };

        // Refuse snapshots that provably lose rows. A rebase brings its own lists and counts.
        let checked = self.check(old, table)?;
        let (mut lists, appended) = match merged {
            None => (Vec::new(), checked.appended),
            Some(merged) => {
                let count = old.snapshot_count() + merged.lists.len() as u64;
                assert_eq!(table.snapshot_count(), count, "each merged append becomes a snapshot");
                (merged.lists, Some(merged.appended))
            }
        };

        // Refuse changes that would silently alter stored rows: another initial default of a
        // column, or a lost deletion vector (these exist from format 3 on). `check_rows` only
        // collects findings, which the commit rules judge when the command is applied.
        meaning::check_defaults(old, table)?;
        let change = self.row_change(old, table, &lists);
        let mut warnings = match table.format_version {
            ..3 => Vec::new(),
            _ => vectors::check(self.scope, &change, self.commit)?,
        };
        warnings.extend(stray_deletes::check(self.scope, &change, self.commit)?);
        let findings = self.scope.check_rows(&change)?;

        // `copy_deletes` protects new delete files from the main catalog's removal of orphans.
        // `keep` protects the snapshots that points in time need from an expiry in this commit.
        lists.extend(self.copy_deletes(old, table, random)?);
        let earlier = self.keep(old, table)?;
        let retained_snapshots = retained_snapshots(self.object, self.commit, table)?;

        let effects = Effects { appended, earlier, warnings, ..common };
        let results = Results { effects, findings, deletes: checked.deletes, documents: lists };
        let mut finished = self.write(source, &new, results, random)?;
        if let Some(retained) = &retained_snapshots {
            finished.swap.summary.carry(retained);
        }
        Ok(finished.into())
    }

    /// Applies the updates. Returns the new metadata and the privileges that the change needs, and
    /// fails if the caller lacks one.
    fn change(self, old: &Metadata<'r>) -> Passed<(Metadata<'r>, BTreeSet<Need>)> {
        let Self { scope, object, commit, .. } = self;
        let table = match old {
            Metadata::Table(table) => table,
            Metadata::View(view) => {
                let new = commit.change_view(view, scope.now_ms())?.ok_or(CommitStop::Unchanged)?;
                return Ok((Metadata::View(new), [Need::Alter].into()));
            }
        };

        // Check the requirements before the privileges. The commit of a writer that has lost a race
        // looks like a rollback, for which the writer may lack the privilege. That writer must get
        // a conflict, and not a denial.
        commit.check_requirements(table)?;
        let mut needs = commit.needs(table)?;

        let recent = RECENT.get(scope.store, &object.id).unwrap_or_default();
        // The time of the last change of the partitioning, or else of the table's creation.
        let since_ms = recent.partitioned_us.max(object.created.time_us) / 1000;
        let since_ms = since_ms.cast_signed();
        let location = &object.metadata.location;
        let changed = commit.change_since(table, location, scope.now_ms(), since_ms);

        // A lost race may also show only in the parent of the new snapshot. That writer, too, must
        // get the conflict, so its privileges are not checked.
        let has_lost_race = commit.adds_snapshots() && matches!(changed, Err(Error::Conflict(_)));
        if !has_lost_race {
            let on = object.securable(self.warehouse.id);
            Need::check(&needs, &scope.access(), on, &object.name)?;
        }

        let new = changed?.ok_or(CommitStop::Unchanged)?;
        assert!(new.last_sequence_number >= table.last_sequence_number, "no number is used twice");
        // A new document is a change even if only its time differs, so it needs some privilege.
        if needs.is_empty() {
            needs.insert(Need::Alter);
        }
        Ok((Metadata::Table(new), needs))
    }

    /// Checks the manifest lists of the new snapshots: that they are no other table's, and that no
    /// compaction or append loses rows.
    fn check(self, old: &Table<'_>, new: &Table<'_>) -> Passed<CheckedLists> {
        self.scope.check_lists(Some(self.object.id), new, self.commit)?;
        let Some(appends) = self.appends else { return Ok(CheckedLists::default()) };
        appends.check_replaces(self.commit, new)?;
        Ok(appends.check_and_count(self.commit, old, new)?)
    }

    /// Describes the commit for the checks that read manifests.
    fn row_change<'c>(
        &'c self,
        old: &'c Table<'c>,
        new: &'c Table<'c>,
        lists: &'c Documents,
    ) -> RowChange<'c> {
        let (warehouse, namespace) = (self.warehouse, self.object.namespace);
        let (object, old, tables) = (Some(self.object), Some(old), self.company.tables);
        RowChange { warehouse, namespace, object, old, new, lists, tables }
    }

    /// Points `new` at copies of misplaced or misnamed delete files. Returns the files to write.
    fn copy_deletes(
        self,
        old: &Table<'_>,
        new: &mut Table<'_>,
        random: &mut Random,
    ) -> Passed<Documents> {
        let none = Documents::new();
        let change = (self.commit, &self.row_change(old, new, &none));
        let copies = deletes::copy(self.scope, (self.branch, self.object), change, random)?;
        new.replace_lists(&copies.lists)?;
        Ok(copies.files)
    }

    /// Puts back into `new` the snapshots and metadata files that points in time and pins need.
    /// Returns the values that the commit replaces, if the catalog keeps points in time.
    fn keep(self, old: &Table<'r>, new: &mut Table<'r>) -> Passed<Option<Box<Earlier>>> {
        let (store, table) = (self.scope.store, (self.warehouse.id, self.object));
        if old.is_thin() && moments::may_remove(store, table, old, new) {
            return Err(CommitStop::Cold);
        }
        let earlier = moments::keep(store, table, old, new)?;
        new.keep_documents(old, || pinned(store, self.warehouse, self.object));
        Ok(earlier)
    }

    /// Makes the next document, and the swap that leads to it.
    fn write(
        self,
        source: &SourceMetadata<'_, 'r>,
        new: &Metadata<'r>,
        results: Results,
        random: &mut Random,
    ) -> Passed<Finished> {
        let Self { scope, warehouse, object, commit, .. } = self;
        // `next` is the new document with its swap.
        let mut next = scope.exchange((warehouse, object), source, new, random)?;
        if let (Metadata::Table(old), Metadata::Table(new)) = (source.metadata, new) {
            scope.delete_obsolete(warehouse, object, old, new, self.company.deletions_max);
        }

        // The catalog 1.0.0 accepted paths without a check. A path that the commit sets again
        // counts as new, so that it is checked now.
        for url in commit.paths().iter().filter_map(|value| folders::resolve(value).ok()) {
            for path in &mut next.paths {
                path.is_new |= path.url == url;
            }
        }

        self.switch_again(new.properties(), &mut next.swap.summary.properties);
        Ok(scope.finish(warehouse, [source.metadata, new], Cause::Commit(commit), next, results))
    }

    /// Adds the property `maintenance` to `changes` if the commit sets it to `on` again, and the
    /// stored value has no effect yet. Earlier releases let anybody store `on`, so that value takes
    /// effect only once a command has recorded it as a change. Commits with snapshots do not count,
    /// because a writer may repeat all properties with each snapshot.
    fn switch_again(self, all: &Properties, changes: &mut Vec<PropertyChange>) {
        let Self { scope, warehouse, object, commit, .. } = self;
        // `SWITCH` is the property `maintenance`.
        if all.contains_key(SWITCH)
            && !commit.adds_snapshots()
            && settings::switch(scope.store, (warehouse.id, object.id), all).is_none()
            && let Some(value) =
                commit.value_of(SWITCH).filter(|one| one.eq_ignore_ascii_case("on"))
            && let Err(at) = changes.binary_search_by(|change| change.name.as_str().cmp(SWITCH))
        {
            changes.insert(at, PropertyChange { name: SWITCH.to_owned(), value: Some(value) });
        }
    }

    /// Returns whether `change` has stopped only because the commit was applied before.
    ///
    /// A known fingerprint alone does not prove that. A user may send the same text twice on
    /// purpose, such as the same rollback, and must then get the refusal of the second request. So
    /// this also asks whether the table shows the effect of the commit.
    fn is_repetition(self, old: &Metadata<'r>, stop: &CommitStop) -> bool {
        let CommitStop::Refused(why) = stop else { return self.is_recent() };
        let commit = self.commit;
        let is_conflict = why.reason == Reason::Conflict;
        let Metadata::Table(table) = old else { return is_conflict && self.is_recent() };
        if self.is_recent() {
            (is_conflict && !commit.misses_branch(table)) || commit.is_in_effect(table)
        } else {
            commit.was_applied(table)
        }
    }

    fn is_recent(self) -> bool {
        self.scope.is_recent(self.object, self.commit)
    }
}

/// Returns the refusal for a stored document that cannot be read.
pub(super) fn damaged(object: &Object, why: &Refusal) -> Refusal {
    let message =
        format!("The metadata file is damaged: {}: {}", object.metadata.location, why.message);
    Refusal::new(Reason::Damaged, message)
}
