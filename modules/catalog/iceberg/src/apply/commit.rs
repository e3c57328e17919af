//! Applies a commit: points a table or view to a new metadata file.
//!
//! Every creation, commit and registration ends here, also those of a restore, a merge or
//! maintenance. The evaluation has written the file (the *document*) already, and `apply` cannot
//! read it. So the command carries a [`Swap`]: the new pointer, the version that it replaces, and a
//! [`Summary`] of the change. From the summaries, the state keeps a [`Definition`] of each table: a
//! copy of its columns and properties for SQL and commit rules.
//!
//! This file decides whether the commit may happen; `state::lifecycle` writes its rows. To *stage*
//! a table is to reserve its locations before the commit that creates the table.
//!
//! *Switches* are the rule properties of the catalog and the databases around a table. A *client
//! setting*, such as `s3.endpoint`, is a property that steers the clients which load the table.

use std::borrow::Cow;

use super::folders::Claimant;
use super::{Change, Event, Place};
use crate::format::metadata::properties::is_essential;
use crate::format::metadata::{Effects, PropertyChange, SnapshotSummary, Summary};
use crate::format::names::{self, dotted};
use crate::format::refusal::{Reason, Refusal};
use crate::state::changes::Details;
use crate::state::client_settings;
use crate::state::command::{Swap, Target};
use crate::state::delegation::Keys;
use crate::state::holds::ledger::CommitChange;
use crate::state::keys::{self, OBJECTS, STAGED};
use crate::state::lifecycle::{self, AcceptedCommit};
use crate::state::maintenance::{registration, settings};
use crate::state::model::{Definition, Kind, Object, Pointer};
use crate::state::owners::Holder;
use crate::state::removal::{self, Removal, STAGED_US};
use crate::state::rules::object_facts::ObjectFacts;
use crate::state::rules::{self, FullCase, Operation, Side, Switches, provenance};

/// The size of a definition's properties, in bytes, above which only essential ones are added.
const PROPERTIES_BYTES_MAX: usize = 300_000;

impl Change<'_> {
    /// Sets the pointer of a table or view to a new document. Returns the object as it is then.
    pub(super) fn commit(&mut self, swap: Swap) -> Result<Object, Refusal> {
        // If this swap registers the metadata file of a dropped table, find that table.
        let returning = self.returning(&swap);
        let Swap { target, metadata, uuid, location, summary } = swap;
        let mut is_replaced = matches!(target, Target::Replaced { .. });

        // Fail first if another commit has come between the evaluation and this command.
        let (mut object, place, mut old) = self.resolve_target(target, metadata)?;
        let is_new = old.is_none();

        // A summary has only the changed properties. A file that replaces the table starts from an
        // empty definition, so that no property of the old table survives.
        let mut before = old.as_ref().map(|old| keys::definition(self.store, old));
        let base = match &before {
            Some(before) if !is_replaced => before.clone(),
            _ => Definition::default(),
        };
        let after = definition_after(base, &summary);
        self.judge(
            (&place, &object),
            (before.as_ref(), &after),
            (&summary, &location, is_replaced),
        )?;
        if settings::is_registered(&summary) {
            // A running cleanup may be deleting the files that a registered document names.
            let at = (self.stamp.time_us, place.warehouse.id);
            registration::check(self.store, at, &object.metadata, &location)?;
        }

        // The registered file of a dropped table brings that table back under its old id, so that
        // its rules judge the file and a restore still finds the table.
        let mut facts_at_drop = None;
        if let Some(dropped) = returning {
            let back = self.bring_back(dropped, &place, &object)?;
            let (version, metadata) = (object.version.max(back.version + 1), object.metadata);
            if metadata.digest != back.metadata.digest {
                facts_at_drop = Some(ObjectFacts::of(self.store, &back));
            }
            before = Some(keys::definition(self.store, &back));
            object = Object { version, metadata, ..back.clone() };
            old = Some(back);
            is_replaced = true;
        }

        let Self { context, seen, upkeep, .. } = *self;
        // *Effects* are further facts from the evaluation, such as the paths and the warnings.
        let effects = summary.effects.clone().unwrap_or_default();
        let is_registered = settings::is_registered(&summary) && !self.verdicts.borrow().is_restore;
        let (format, current) = (summary.format_version, summary.current);
        let new = Object { uuid, location, format, current, ..object };
        let commit_change =
            CommitChange { old: old.as_ref(), new: &new, summary: &summary, seen, is_registered };
        let (place, before) = (&place, before.as_ref());

        // A replaced table begins a new history, so its old record is no base for the details.
        let continued = if is_replaced { None } else { old.as_ref().zip(before) };
        let details = Details::of_commit(self.store, continued, &summary);
        let counts = &details.counts;
        let commit = AcceptedCommit {
            place,
            commit_change,
            before,
            after: &after,
            counts,
            is_replaced,
            upkeep,
        };

        // Write the rows. The closure claims the table's locations, and refuses the commit if they
        // overlap with those of another table.
        let object = lifecycle::committed(context, self.store, commit, |store| {
            let Object { id, kind, ref name, ref uuid, .. } = new;
            let is_empty = summary.effects.is_some() && effects.snapshots == 0;
            let who = Claimant { id, kind, place, name, uuid, effects: &effects, is_empty };
            Change::new(context, store, seen).hold(&who, Holder::Live, &new.location)
        })?;

        // A file that replaces the table brings earlier snapshots, which no commit rule on rows has
        // checked. Record the LSN at which they have arrived.
        if is_replaced {
            provenance::note_arrival(self.store, object.id, self.stamp.lsn);
        }

        // The rules have judged a returning table as a new one. They must also judge the difference
        // to the dropped table, or a drop and a registration would get around them.
        if let Some(facts_at_drop) = facts_at_drop {
            self.compare(Operation::Register, &facts_at_drop, &object)?;
        }

        let action = match (object.kind, summary.operation.as_str()) {
            (Kind::Table, "create") if is_new => "create table",
            (Kind::View, "create") if is_new => "create view",
            (_, "create") => "replace",
            (_, operation) => operation,
        };
        let on = object.securable(place.warehouse.id);
        let old_properties = before.map(|definition| &definition.properties);
        self.note_rules(&place.warehouse, on, (old_properties, &after.properties));
        self.check_weakening(place, &object, old_properties, &after, &summary)?;

        // An engine shows no warning, so its commit leaves the warning in `quorate.changes`.
        if !summary.added.is_empty() {
            for text in &effects.warnings {
                let rule = Some(["deletion vectors", text.as_str()]);
                let event = Event { action: "rule warning", rule, ..Event::default() };
                let levels = &place.namespace.levels;
                self.tell(on, &place.warehouse, levels, Some(&object.name), &event);
            }
        }

        // One command may carry the appends of several requests. Each gets an event of its own.
        for summary in &summaries_per_request(&summary, &effects) {
            let (table, summary) = (Some(&object), Some(&**summary));
            let event = Event { action, object: table, summary, ..Event::default() };
            let name = dotted(&place.namespace.levels, Some(&object.name));
            self.tell_details(on, &place.warehouse, &name, &event, &details);
        }
        Ok(object)
    }

    /// Checks a table as if it were created, and reserves its folders. Returns credentials for
    /// them.
    pub(super) fn stage(&mut self, swap: &Swap) -> Result<Option<Keys>, Refusal> {
        let Swap { target, metadata, uuid, location, summary } = swap;
        let (object, place, _) = self.resolve_target(target.clone(), metadata.clone())?;
        let after = definition_after(Definition::default(), summary);
        self.judge((&place, &object), (None, &after), (summary, location, false))?;

        // The commit that creates the table is judged again, and would repeat these warnings.
        self.verdicts.get_mut().withdraw();

        let Object { id, kind, namespace, name, .. } = object;
        let (user, effects) = (self.context.caller.id, summary.effects.clone().unwrap_or_default());
        let (place, effects) = (&place, &effects);
        let who = Claimant { id, kind, place, name: &name, uuid, effects, is_empty: true };
        let holder = Holder::Staged { namespace, name: name.clone(), uuid: uuid.clone(), user };
        self.hold(&who, holder, location)?;
        // `STAGED` finds the reservation by name and user.
        STAGED.put(self.store, &(namespace, name.clone(), user, id), &id);

        // The client may never create the table, so a job frees the folders later.
        removal::begin_at(self.store, self.stamp.time_us + STAGED_US, &Removal::Staged { id });
        Ok(Keys::of_stagings(&self.access(), place, &name, user))
    }

    /// Runs the commit rules on a new document, and checks that the caller may set its properties.
    /// `object` still has the old format and location.
    fn judge(
        &self,
        (Place { warehouse, namespace }, object): (&Place, &Object),
        (before, after): (Option<&Definition>, &Definition),
        (summary, location, is_replaced): (&Summary, &str, bool),
    ) -> Result<(), Refusal> {
        let switches = Switches::of(self.store, warehouse, Some(namespace.clone()));
        let old = before.map(|before| &before.properties);

        // Properties can set and end rules. Only new values are checked, so that a value which is
        // stored already stops no commit.
        let set = summary.properties.iter().filter_map(|it| Some((&it.name, it.value.as_ref()?)));
        match old {
            Some(old) => {
                rules::check_changes(old, set.filter(|(name, new)| old.get(*name) != Some(new)))?;
            }
            None => rules::check_properties(set)?,
        }
        settings::check_commit(&self.access(), warehouse, object, summary)?;
        switches.check_object(&self.access(), old, &after.properties)?;

        // No rule judges a commit on a branch. The rules judge the merge instead.
        if self.is_on_branch(warehouse) {
            return super::branches::run::check_properties(object.kind, &after.properties);
        }

        let operation = match before {
            _ if self.verdicts.borrow().is_restore => Operation::Restore,
            _ if settings::is_registered(summary) => Operation::Register,
            None => Operation::Create,
            Some(_) => Operation::Commit,
        };

        // The catalog may remove client settings in the same commit. The rules see only the
        // writer's part, because the writer is not responsible for the rest.
        let by_writer =
            before.and_then(|before| client_settings::writers_change(warehouse, before, summary));
        let (before, summary) = match &by_writer {
            Some(change) => (Some(&change.before), &change.summary),
            None => (before, summary),
        };

        if let Some(before) = before
            && operation == Operation::Commit
        {
            let properties = [&before.properties, &after.properties];
            self.hear_of_object_guards(
                (warehouse, namespace, object),
                &switches,
                properties,
                summary,
            )?;
        }

        let side = |definition| Side::of(&namespace.levels, object, definition);
        let after = Side { format: summary.format_version, location, ..side(after) };
        let case = FullCase::of(self.store, operation, (warehouse, object), after);
        let case =
            FullCase { before: before.map(side), summary: Some(summary), is_replaced, ..case };
        // The evaluation has checked the rows. Fail if the table has inherited other checks since.
        rules::rows::check_fresh(&case, &switches)?;
        self.hear(&case, (&switches, None))
    }

    /// Returns the object with its new pointer, its place, and its present record. Fails if the
    /// name of a new object is taken, or if an existing one has changed.
    fn resolve_target(
        &mut self,
        target: Target,
        metadata: Pointer,
    ) -> Result<(Object, Place, Option<Object>), Refusal> {
        let (id, old_version) = match target {
            Target::Existing { id, version } | Target::Replaced { id, version } => (id, version),
            Target::New { kind, namespace, name, version } => {
                let place = self.place(namespace)?;
                self.check_free(&place.namespace, &name, |taken, full| {
                    Refusal::taken(kind, taken, &full)
                })?;

                // `commit` fills in the UUID, the location and the format after the rules have run.
                // `left` are the earlier locations. The new history is stored under the table's id.
                let id = keys::new_id(self.store);
                let object = Object {
                    id,
                    kind,
                    namespace,
                    name,
                    version,
                    metadata,
                    uuid: String::new(),
                    location: String::new(),
                    left: Vec::new(),
                    format: 0,
                    current: None,
                    history: (id, 0),
                    created: self.stamp,
                    changed: self.stamp,
                };
                return Ok((object, place, None));
            }
        };

        let object = self.at_version(id, old_version)?;
        let place = self.place(object.namespace)?;
        // A registered document may have a higher number than the last one.
        let number = names::document_number(&metadata.location).unwrap_or(0);
        let version = number.max(old_version + 1);
        let new = Object { version, metadata, changed: self.stamp, ..object.clone() };
        Ok((new, place, Some(object)))
    }

    /// Returns a table or view. Fails if it has changed since the evaluation saw this version.
    pub(super) fn at_version(&self, id: u64, version: u64) -> Result<Object, Refusal> {
        let object = OBJECTS.get(self.store, &id).filter(|object| object.version == version);
        object.ok_or_else(|| Refusal::new(Reason::Conflict, "the table has changed meanwhile"))
    }
}

/// Returns the summary of each request that a commit serves.
fn summaries_per_request<'s>(summary: &'s Summary, effects: &Effects) -> Vec<Cow<'s, Summary>> {
    // The catalog can combine the concurrent appends of several requests into one commit. `further`
    // then lists the requests besides the caller's own.
    if effects.further().is_empty() {
        return vec![Cow::Borrowed(summary)];
    }
    let moves_main = summary.added.last().map(|last| last.id) == summary.current;
    let of_append = |snapshot: &SnapshotSummary| {
        let current = if moves_main { Some(snapshot.id) } else { summary.current };
        Cow::Owned(Summary { current, added: vec![snapshot.clone()], ..Summary::default() })
    };
    summary.added.iter().map(of_append).collect()
}

/// Returns `definition` with the columns and properties that a summary changes.
fn definition_after(mut definition: Definition, summary: &Summary) -> Definition {
    if let Some(columns) = &summary.columns {
        definition.columns.clone_from(columns);
        definition.extent = summary.extent;
    }

    let properties = &mut definition.properties;
    let mut bytes: usize = properties.iter().map(|(name, value)| name.len() + value.len()).sum();
    for PropertyChange { name, value } in &summary.properties {
        bytes -= properties.remove(name).map_or(0, |old| name.len() + old.len());
        let Some(value) = value else { continue };
        if bytes < PROPERTIES_BYTES_MAX || is_essential(name) {
            bytes += name.len() + value.len();
            properties.insert(name.clone(), value.clone());
        }
    }

    definition.dialects.clone_from(&summary.dialects);
    definition
}
