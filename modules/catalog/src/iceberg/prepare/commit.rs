//! Commits: changes of existing tables and views.

use quorate_guest::documents::delete_after_command;
use quorate_sql::ObjectPrivilege::{self, Alter, Delete, Insert, Select, Update};

use super::appends::{Appends, Company, Halt, Merged};
use super::metadata::{Metadata, effects};
use super::source::Source;
use super::{Found, Place, Prepared, Scope, obsolete_documents};
use crate::iceberg::format::folders;
use crate::iceberg::format::metadata::outline::Wanted;
use crate::iceberg::format::metadata::properties::deletes_old_documents;
use crate::iceberg::format::metadata::{Commit, Error, Need, PropertyChange, Table};
use crate::iceberg::format::random::Random;
use crate::iceberg::format::refusal::{Reason, Refusal};
use crate::iceberg::state::command::{Action, Swap};
use crate::iceberg::state::keys::RECENT;
use crate::iceberg::state::maintenance::settings::{self, SWITCH};
use crate::iceberg::state::model::{Kind, Object, Properties, Warehouse};
use crate::iceberg::state::{holds, keys, moments, owners};
use crate::shared::grants::Securable;

/// The privileges of which a caller needs one for any update.
const WRITES: [ObjectPrivilege; 4] = [Insert, Update, Delete, Alter];

/// The result of one commit.
pub(super) enum Step {
    /// These documents must be read first.
    Read(Vec<String>),
    /// The pointer changes to this document, which is empty if the host splices it. A merge also
    /// has the locations and contents of manifest lists.
    Swap(Box<Swap>, Vec<u8>, Vec<(String, Vec<u8>)>),
    /// The commit has lost a race, and this action counts that.
    Lost(Box<Action>),
    /// The commit changes nothing.
    Unchanged(Box<Object>),
    /// The commit was applied before. A client without an `Idempotency-Key`, or a proxy, sends it
    /// again if the answer was lost. After a 409 the client would delete files that the table
    /// needs.
    Repeated(Box<Object>),
}

/// A commit to an existing table or view.
#[derive(Clone, Copy)]
struct Asked<'r, 'm> {
    warehouse: &'r Warehouse,
    object: &'r Object,
    commit: &'r Commit<'m>,
    /// The number of old documents that the host may delete after it.
    deletions_max: usize,
    /// `None` for a view, and for the commit that a merge has made.
    appends: Option<&'r Appends<'r>>,
}

impl Scope<'_> {
    /// Prepares a commit to a table or view. A table that the commit creates need not exist.
    ///
    /// # Errors
    /// Fails if the object does not exist, if a requirement does not hold, or if an update is
    /// impossible.
    pub fn commit(
        &self,
        kind: Kind,
        (warehouse, levels, name): (&str, &[String], &str),
        commit: &Commit<'_>,
        company: &Company<'_>,
    ) -> Result<Prepared, Refusal> {
        let object = (warehouse, levels, name);
        let step = self.step(kind, object, commit, &mut self.random(), company)?;
        Ok(match step {
            Step::Read(locations) => Prepared::Read(locations),
            Step::Lost(action) => Prepared::Write(Vec::new(), *action),
            Step::Unchanged(object) => Prepared::Unchanged(object),
            Step::Repeated(object) => Prepared::Repeated(object),
            Step::Swap(swap, document, mut documents) => {
                documents.push((swap.metadata.location.clone(), document));
                Prepared::Write(documents, Action::Commit(swap))
            }
        })
    }

    /// Returns whether the caller has any privilege with which a table or view can be changed.
    pub fn may_write(&self, on: Securable) -> bool {
        let access = self.access();
        WRITES.into_iter().any(|privilege| access.may(privilege, on))
    }

    /// Prepares one commit.
    pub(super) fn step(
        &self,
        kind: Kind,
        (warehouse, levels, name): (&str, &[String], &str),
        commit: &Commit<'_>,
        random: &mut Random,
        company: &Company<'_>,
    ) -> Result<Step, Refusal> {
        if kind == Kind::Table && commit.creates() {
            let place = self.place_for(Some(kind.creation()), warehouse, levels)?;
            return self.end_staging(&place, name, commit, random);
        }
        let object = self.object(kind, warehouse, levels, name)?;
        let warehouse = self.warehouse(warehouse)?;
        let (access, on) = (self.access(), object.securable(warehouse.id));
        if kind == Kind::Table {
            Need::check(&commit.needs_of_snapshots()?, &access, on, name)?;
        }
        if commit.is_empty() || !self.may_write(on) {
            access.check(if commit.is_empty() { Select } else { Alter }, on, name)?;
        }
        // Ids of snapshots are random, so this is no new wish, even if it could be applied again.
        let is_recent = self.is_recent(&object, commit);
        if commit.adds_snapshots() && is_recent {
            return Ok(Step::Repeated(Box::new(object)));
        }
        let appends =
            (kind == Kind::Table).then(|| Appends::of(self, (&warehouse, &object), company));
        let (appends, deletions_max) = (appends.as_ref(), company.deletions_max);
        if let Some(appends) = appends {
            if let Some(step) =
                appends.check_old_lists(commit).map_or_else(halted, |()| Ok(None))?
            {
                return Ok(step);
            }
            match appends.lost(commit).filter(|_| !is_recent) {
                Some(refusal) if appends.counts_conflict(commit) => {
                    let action = Action::CountConflict { table: object.id, refusal };
                    return Ok(Step::Lost(Box::new(action)));
                }
                Some(refusal) => return Err(refusal),
                None => appends.take_turn()?,
            }
        }
        let asked =
            Asked { warehouse: &warehouse, object: &object, commit, deletions_max, appends };
        if let Some(step) = self.thinly(asked, random)? {
            return Ok(step);
        }
        let document = match self.metadata(&object.metadata)? {
            Found::Content(document) => document,
            Found::Missing => {
                let mut wanted = vec![self.to_read(&object)];
                wanted.extend(appends.into_iter().flat_map(|appends| appends.first_reads(commit)));
                return Ok(Step::Read(wanted));
            }
        };
        let metadata = &Metadata::parse(kind, &document).map_err(|why| damaged(&object, &why))?;
        let outline = self.outlined(&object).map(|(outline, _)| outline);
        let source = Source { metadata, outline: outline.as_ref(), thin: None };
        Ok(self.attempt(asked, &source, random)?.expect("whole metadata decides each commit"))
    }

    /// Prepares a commit without the cold items of the table, and if need be with its recent
    /// snapshots. Returns `None` if only the whole document can decide it.
    fn thinly(&self, asked: Asked<'_, '_>, random: &mut Random) -> Result<Option<Step>, Refusal> {
        let Asked { object, commit, .. } = asked;
        let outlined = self.outlined(object).filter(|_| !self.is_recent(object, commit));
        let Some((outline, held)) = outlined else { return Ok(None) };
        let wanted = outline.wanted_by(commit);
        for recent in [false, true] {
            let Some(thin) = outline.thin(&held, Wanted { recent, ..wanted }) else { break };
            let Some(table) = thin.table() else { break };
            let is_outdated = commit.check_requirements(&table).is_err();
            let (metadata, thin) = (&Metadata::Table(table), Some((&thin, &held)));
            let source = Source { metadata, outline: Some(&outline), thin };
            if !source.decides(commit) {
                break;
            }
            match self.attempt(asked, &source, random) {
                Ok(None) => {}
                Err(_) if !is_outdated => break,
                decided => return decided,
            }
        }
        Ok(None)
    }

    /// Applies a commit. Returns `None` if the source is thin and lacks something that it needs.
    /// Only an attempt that succeeds may ask anything of the host.
    fn attempt<'m>(
        &self,
        asked: Asked<'_, 'm>,
        source: &Source<'_, 'm>,
        random: &mut Random,
    ) -> Result<Option<Step>, Refusal> {
        let Asked { warehouse, object, commit, deletions_max, appends } = asked;
        let (old, on) = (source.metadata, object.securable(warehouse.id));
        if let (Some(appends), Metadata::Table(table)) = (appends, old) {
            match appends.merge(commit, table, random) {
                Ok(None) => {}
                Ok(Some(merged)) => return self.attempt_merged(asked, source, merged, random),
                Err(halt) => return halted(halt),
            }
        }
        let (mut new, needs) = match self.change(object, on, old, commit) {
            Ok(Some(changed)) => changed,
            Ok(None) if !self.is_recent(object, commit) => {
                return Ok(Some(Step::Unchanged(Box::new(object.clone()))));
            }
            Err(why) if !self.is_repetition(object, old, commit, &why) => return Err(why),
            _ => return Ok(Some(Step::Repeated(Box::new(object.clone())))),
        };
        let (mut is_repartitioned, mut earlier, mut obsolete) = (false, None, Vec::new());
        let mut appended = None;
        if let (Metadata::Table(old), Metadata::Table(new)) = (old, &mut new) {
            self.check_lists(Some(object.id), new, commit)?;
            match appends.map_or(Ok(None), |appends| appends.check(commit, old, new)) {
                Ok(checked) => appended = checked,
                Err(halt) => return halted(halt),
            }
            let table = (warehouse.id, object);
            if old.is_thin() && moments::may_remove(self.store, table, old, new) {
                return Ok(None);
            }
            earlier = moments::keep(self.store, table, old, new)?;
            let last = |table: &Table<'_>| table.partition_specs.iter().map(|spec| spec.id).max();
            is_repartitioned = old.default_spec_id != new.default_spec_id || last(old) < last(new);
            new.keep_documents(old, || holds::list::saved(self.store, warehouse, object.id));
            obsolete = self.obsolete(warehouse, object, old, new);
        }
        let exchanged = self.exchange((warehouse, object), source, &new, random)?;
        let Some((mut swap, document)) = exchanged else { return Ok(None) };
        obsolete.iter().take(deletions_max).for_each(|url| delete_after_command(self.store, url));
        // Setting a path again has it checked, if the catalog 1.0.0 has accepted it.
        for url in commit.paths().iter().filter_map(|value| folders::resolve(value).ok()) {
            let paths = effects(&mut swap).paths.iter_mut();
            paths.for_each(|path| path.is_new |= path.url == url);
        }
        self.switch_again((warehouse.id, object.id), commit, new.properties(), &mut swap);
        effects(&mut swap).needs = needs;
        effects(&mut swap).earlier = earlier;
        effects(&mut swap).is_repartitioned = is_repartitioned;
        effects(&mut swap).request = Some(commit.fingerprint(self.context.caller.id));
        effects(&mut swap).appended = appended;
        Ok(Some(Step::Swap(Box::new(swap), document, Vec::new())))
    }

    /// Works as [`attempt`](Self::attempt) with the commit that stands for merged appends.
    fn attempt_merged(
        &self,
        asked: Asked<'_, '_>,
        source: &Source<'_, '_>,
        Merged { request, lists, appended }: Merged,
        random: &mut Random,
    ) -> Result<Option<Step>, Refusal> {
        let commit = &Commit::parse(request.as_bytes())?;
        if !source.decides(commit) {
            return Ok(None);
        }
        match self.attempt(Asked { commit, appends: None, ..asked }, source, random) {
            Ok(Some(Step::Swap(mut swap, document, _))) => {
                effects(&mut swap).request = Some(asked.commit.fingerprint(self.context.caller.id));
                effects(&mut swap).appended = Some(appended);
                Ok(Some(Step::Swap(swap, document, lists)))
            }
            _ if source.thin.is_some() => Ok(None),
            Err(why) if why.reason != Reason::Argument => Err(why),
            // The history in the state may lack old snapshots, such as one with the same id.
            _ => self.attempt(Asked { appends: None, ..asked }, source, random),
        }
    }

    /// Lists the switch of maintenance as changed if a commit sets a stored value that has no
    /// effect yet. A writer that repeats all properties with a snapshot does not mean that.
    fn switch_again(
        &self,
        key: (u64, u64),
        commit: &Commit<'_>,
        all: &Properties,
        swap: &mut Swap,
    ) {
        let changes = &mut swap.summary.properties;
        if all.contains_key(SWITCH)
            && !commit.adds_snapshots()
            && settings::switch(self.store, key, all).is_none()
            && let Some(value) =
                commit.value_of(SWITCH).filter(|one| one.eq_ignore_ascii_case("on"))
            && let Err(at) = changes.binary_search_by(|change| change.name.as_str().cmp(SWITCH))
        {
            changes.insert(at, PropertyChange { name: SWITCH.to_owned(), value: Some(value) });
        }
    }

    /// Returns the documents of a table that a commit makes obsolete.
    pub(super) fn obsolete(
        &self,
        warehouse: &Warehouse,
        object: &Object,
        old: &Table<'_>,
        new: &Table<'_>,
    ) -> Vec<String> {
        if !deletes_old_documents(&new.properties) {
            return Vec::new();
        }
        let mut own = owners::own_paths(self.store, object.id, &warehouse.location);
        own.push(object.location.clone());
        let mut obsolete = obsolete_documents((old, &object.metadata.location), new, &own);
        let holds = holds::list::of_object(self.store, self.context.time_us, warehouse, object);
        obsolete.retain(|url| !holds.iter().any(|hold| hold.keeps(url)));
        obsolete
    }

    /// Returns the metadata after a commit and the privileges that it needs, which the caller has.
    /// Returns `None` if the commit changes nothing.
    fn change<'m>(
        &self,
        object: &Object,
        on: Securable,
        old: &Metadata<'m>,
        commit: &Commit<'m>,
    ) -> Result<Option<(Metadata<'m>, Vec<Need>)>, Refusal> {
        let table = match old {
            Metadata::Table(table) => table,
            Metadata::View(view) => {
                let new = commit.change_view(view, self.now_ms())?;
                return Ok(new.map(|view| (Metadata::View(view), vec![Need::Alter])));
            }
        };
        // A writer that lost a race must learn that, and not that it may not go back.
        commit.check_requirements(table)?;
        let mut needs = commit.needs(table)?;
        let recent = RECENT.get(self.store, &object.id).unwrap_or_default();
        let since_ms = recent.partitioned_us.max(object.created.time_us) / 1000;
        let (location, since_ms) = (&object.metadata.location, since_ms.cast_signed());
        let changed = commit.change_since(table, location, self.now_ms(), since_ms);
        // The race may also show only in the parent of its snapshot.
        if !(commit.adds_snapshots() && matches!(changed, Err(Error::Conflict(_)))) {
            Need::check(&needs, &self.access(), on, &object.name)?;
        }
        let Some(new) = changed? else { return Ok(None) };
        // Even a document that differs only in its time is a change.
        if needs.is_empty() {
            needs.insert(Need::Alter);
        }
        Ok(Some((Metadata::Table(new), needs.into_iter().collect())))
    }

    /// Returns whether a commit is refused only because it was applied before. One without
    /// snapshots may also be a new wish with the same text, whose refusal the client must learn.
    fn is_repetition<'m>(
        &self,
        object: &Object,
        old: &Metadata<'m>,
        commit: &Commit<'m>,
        why: &Refusal,
    ) -> bool {
        let is_conflict = matches!(why.reason, Reason::Conflict);
        let Metadata::Table(table) = old else {
            return is_conflict && self.is_recent(object, commit);
        };
        match self.is_recent(object, commit) {
            true => is_conflict && !commit.misses_branch(table) || commit.is_in_effect(table),
            false => commit.was_applied(table),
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

/// Returns the result of an attempt that cannot go on.
fn halted(halt: Halt) -> Result<Option<Step>, Refusal> {
    match halt {
        Halt::Read(locations) => Ok(Some(Step::Read(locations))),
        Halt::Cold => Ok(None),
        Halt::Refused(why) => Err(why),
    }
}

/// Returns the refusal for a stored document that cannot be read.
pub(super) fn damaged(object: &Object, why: &Refusal) -> Refusal {
    let message =
        format!("The metadata file is damaged: {}: {}", object.metadata.location, why.message);
    Refusal::new(Reason::Damaged, message)
}
