//! The life cycle of a table or view: [`committed`], [`renamed`], [`dropped`], [`recovered`] and
//! [`forgotten`], whether a client, a restore, the drop of a database or a job causes the event.
//!
//! `apply` decides whether an event may happen. Only this file writes its records and informs the
//! index of locations (*owners*), the pins on files (*holds*), rules, counts and tasks. A feature
//! with rows for each table adds its calls here.
//!
//! A dropped table can be recovered for a day. Then it has [`lapsed`], and loses its definition. It
//! is forgotten at once, unless its files wait to be purged.
//!
//! A *document* is a metadata file, and a *folder* is a directory or a prefix. A *definition* has
//! the columns and properties. A *history* is the list of a table's snapshots in the state:
//! `history.0` is its id, and `history.1` the number of its next snapshot. A *moment* is a point in
//! time.

use std::borrow::Cow;

use quorate_guest::{Context, WriteStore};

use super::appends::{self, COUNTS};
use super::changes::Event;
use super::history::rows::NewCounts;
use super::holds::ledger::{CommitChange, Ledger};
use super::holds::{self, retired};
use super::keys::{self, DEFINITIONS, DROPPED, Levels, OBJECT_NAMES, OBJECTS, OWNERS, RECENT};
use super::maintenance::settings::Settings;
use super::maintenance::{due, reach};
use super::model::{Commit, Definition, Dropped, DroppedPlace, Entry, Kind, Object, Place};
use super::owners::{self, Holder, Owner, migration};
use super::removal::{self, DroppedKey, RECOVERABLE_US, Removal};
use super::rules::object_facts::DEPARTURES;
use super::rules::structures::{self, STRUCTURES};
use super::rules::{bindings, guards, inherited_bindings};
use super::{history, moments};
use crate::format::metadata::Effects;
use crate::format::refusal::Refusal;
use crate::shared::grants;
use crate::shared::model::Stamp;
use crate::state::client_settings;

pub mod content;
pub mod jobs;

/// The number of expired snapshots that a commit removes from the history at once. Jobs remove the
/// others.
const REMOVED_MAX: usize = 256;
/// The number of commits to a table or view whose repetition is recognised by its digest.
const REQUESTS_MAX: usize = 64;
/// The time for which the catalog knows that the files of a table were to be purged, in
/// microseconds: 90 days. `quorate lake clean` deletes them in this time.
pub(crate) const PURGED_US: u64 = 90 * RECOVERABLE_US;

/// A commit that privileges and rules allow.
pub struct AcceptedCommit<'a> {
    pub place: &'a Place,
    /// The old and the new record. The new one still has the history and the earlier locations of
    /// the old one.
    pub commit_change: CommitChange<'a>,
    pub before: Option<&'a Definition>,
    pub after: &'a Definition,
    pub counts: &'a NewCounts,
    /// True if the commit replaces the table, and so begins a new history.
    pub is_replaced: bool,
    pub upkeep: Upkeep,
}

/// Says whether [`committed`] runs its last steps, which remove expired snapshots from the history
/// and schedule maintenance. A trial on a draft can skip these steps, because they cannot change
/// its result: they refuse nothing, emit no event, and write no row that could be too large to
/// store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Upkeep {
    Done,
    Skipped,
}

/// Creates or changes a table or view, and returns its record. `take_folders` gives it its folders,
/// and returns its earlier locations.
///
/// # Errors
/// Fails if `take_folders` does, or if the moments have changed since the evaluation.
pub fn committed(
    context: &Context,
    store: &mut dyn WriteStore,
    commit: AcceptedCommit<'_>,
    take_folders: impl FnOnce(&mut dyn WriteStore) -> Result<Vec<String>, Refusal>,
) -> Result<Object, Refusal> {
    let AcceptedCommit { place, commit_change, before, after, counts, is_replaced, upkeep } =
        commit;
    let CommitChange { old, new, summary, .. } = commit_change;
    let (id, warehouse, now) = (new.id, place.warehouse.id, Stamp::of(context));

    if let Some(old) = old {
        assert!(old.id == id && old.version != new.version, "a commit outdates the version");
        // An object from schema 1 may not be in the index of locations yet.
        migration::adopt(store, warehouse, Holder::Live, old);
    } else {
        assert!(!DEFINITIONS.contains(store, &id), "an id is used once");
        take_name(store, new);
    }
    if before != Some(after) {
        DEFINITIONS.put(store, &id, after);

        // The index of guards lets the drop of a database find the tables that forbid drops.
        if before.into_iter().chain([after]).any(|side| guards::is_guarded(&side.properties)) {
            guards::note(store, (warehouse, &place.namespace.levels, id), Some(&after.properties));
        }
    }

    structures::record(store, id, summary);
    client_settings::record(store, id, summary, after);
    let none = Effects::default();
    let effects = summary.effects.as_ref().unwrap_or(&none);

    // The table's branches and tags are only in its metadata file, so time travel needs their
    // earlier values as undo rows.
    if old.is_some() && !is_replaced {
        moments::record_commit(store, now, (warehouse, new), effects.earlier.as_deref())?;
    }

    // `left` has the earlier locations.
    let mut object = Object { left: take_folders(store)?, ..new.clone() };
    remember(store, now, id, effects, is_replaced);
    if let Some(appended) = &effects.appended {
        appends::committed(store, id, appended);
    }

    // The snapshots of a replaced table are not those of the new file, so a new history begins.
    if is_replaced {
        removal::begin(store, &Removal::history_of(&object));
        object.history = (keys::new_id(store), 0);
    }

    for snapshot in summary.added.iter().cloned() {
        let commit = Commit { snapshot, user: context.caller.name.clone(), at: now };
        history::add(store, object.history.0, object.history.1, &commit);
        object.history.1 += 1;
    }
    history::notes::record(store, &object, summary, counts);

    // The holds read the expired snapshots before these leave the history.
    let inherited = Settings::of(store, &place.warehouse, &place.namespace);
    let settings = inherited.with(id, Cow::Borrowed(&after.properties));
    let commit_change = CommitChange { new: &object, ..commit_change };
    let ledger = Ledger::record(store, &settings, &commit_change);
    OBJECTS.put(store, &id, &object);

    if upkeep == Upkeep::Skipped {
        return Ok(object);
    }
    retired::record(store, &settings, &ledger, &commit_change);

    // One commit may expire more snapshots than a command can remove, so jobs take the rest.
    let (first, later) = summary.removed.split_at(summary.removed.len().min(REMOVED_MAX));
    history::remove(store, object.history.0, first, object.history.1);
    removal::expire(store, object.history, later);
    // The table may name other files now, and its maintenance may have become due.
    reach::changed(store, id);
    due::committed(store, place, (&object, &after.properties), summary);
    Ok(object)
}

/// Stores a table that a merge has given the folders of a branch.
pub fn adopted(store: &mut dyn WriteStore, object: &Object, owner: &Owner) {
    owners::save(store, object.id, Some(owner));
    OBJECTS.put(store, &object.id, object);
}

/// Records a commit among the recent ones of a table or view.
fn remember(store: &mut dyn WriteStore, now: Stamp, id: u64, effects: &Effects, is_replaced: bool) {
    if is_replaced {
        RECENT.delete(store, &id);
    }
    if effects.request.is_none() && effects.snapshots == 0 && effects.size.is_none() && !is_replaced
    {
        return;
    }
    let mut recent = RECENT.get(store, &id).unwrap_or_default();
    recent.snapshots = effects.snapshots;
    recent.size.clone_from(&effects.size);
    // The outline has the byte ranges of a large document that the next commit need not parse.
    recent.outline.clone_from(&effects.outline);

    // The digests let the catalog recognise a request that a client repeats.
    recent.requests.extend(effects.request);
    recent.requests.extend(effects.further().iter().map(|companion| companion.request));
    recent.requests.drain(..recent.requests.len().saturating_sub(REQUESTS_MAX));
    if effects.is_repartitioned || is_replaced {
        recent.partitioned_us = now.time_us;
    }
    RECENT.put(store, &id, &recent);
}

fn take_name(store: &mut dyn WriteStore, object: &Object) {
    let key = keys::name_key(object.namespace, &object.name);
    assert_eq!(keys::entry(store, object.namespace, &object.name), None, "the name is free");
    OBJECT_NAMES.put(store, &key, &Entry { id: object.id, kind: object.kind });
}

/// Gives a table or view another name or namespace.
pub fn renamed(
    store: &mut dyn WriteStore,
    from: &Place,
    old: &Object,
    to: &Place,
    new: &Object,
    definition: &Definition,
) {
    // In a restore, another object may have the old name already.
    let key = keys::name_key(old.namespace, &old.name);
    if OBJECT_NAMES.get(store, &key).is_some_and(|entry| entry.id == old.id) {
        OBJECT_NAMES.delete(store, &key);
    }
    guards::note(store, (to.warehouse.id, &from.namespace.levels, old.id), None);

    arrive(store, to, new, definition);
    grants::relocate(store, old.securable(from.warehouse.id), new.securable(to.warehouse.id));
}

/// Stores a renamed or recovered table or view under its new name.
fn arrive(store: &mut dyn WriteStore, at: &Place, object: &Object, definition: &Definition) {
    take_name(store, object);
    let key = (at.warehouse.id, &at.namespace.levels[..], object.id);
    guards::note(store, key, Some(&definition.properties));
    OBJECTS.put(store, &object.id, object);
    due::arrived_at(store, object.changed.time_us, at, (object, &definition.properties));
}

/// Drops a table or view whose name was removed. It can be recovered for a day after the drop of
/// `place`. `purge` also deletes its files then.
pub fn dropped(
    store: &mut dyn WriteStore,
    now: Stamp,
    place: &DroppedPlace,
    object: Object,
    purge: bool,
) {
    OBJECTS.delete(store, &object.id);
    guards::note(store, (place.warehouse, &place.levels, object.id), None);
    due::dropped(store, place.warehouse, &object, purge);
    migration::adopt(store, place.warehouse, Holder::Live, &object);
    let holder = Holder::Dropped { levels: place.levels.clone(), name: object.name.clone() };
    owners::set_holder(store, object.id, holder);

    let event = Event {
        action: match (object.kind, purge) {
            _ if holds::UNREGISTERED.contains(store, &object.id) => "unregister table",
            (Kind::Table, false) => "drop table",
            (Kind::Table, true) => "purge table",
            (Kind::View, _) => "drop view",
        },
        object: Some(&object),
        ..Event::default()
    };
    let on = object.securable(place.warehouse);
    content::tell(store, now, place, (on, Some(object.name.as_str())), &event);

    let DroppedPlace { warehouse, levels, user, at, .. } = place.clone();
    let (id, name) = (object.id, object.name.clone());
    let key = (warehouse, Levels(levels), name, id);
    DROPPED.put(store, &key, &Dropped { object, purge, user, at });
    let (warehouse, Levels(levels), name, id) = key;
    let forget = Removal::Dropped { warehouse, levels, name, id };
    removal::begin_at(store, at.time_us + RECOVERABLE_US, &forget);
}

/// Brings a dropped table or view back.
pub fn recovered(
    store: &mut dyn WriteStore,
    key: &DroppedKey,
    old: &Object,
    to: &Place,
    new: &Object,
    definition: &Definition,
) {
    owners::set_holder(store, old.id, Holder::Live);
    if holds::BACKUPS.iter(store).next().is_some()
        && let Some(dropped) = DROPPED.get(store, key)
    {
        holds::recovered(store, key.0, &dropped);
    }

    DROPPED.delete(store, key);
    removal::cancel(store, old.id);
    arrive(store, to, new, definition);
    // A merge may have passed its commit rules on to the table that replaced it.
    inherited_bindings::take_back(store, to.warehouse.id, old.id);
    grants::relocate(store, old.securable(to.warehouse.id), new.securable(to.warehouse.id));
}

/// Handles a client that registers the document of a dropped table again, as the new table `id`.
/// Adds the dropped table's folders to `owner`, which is the new table's record of folders. Then
/// forgets the dropped table and returns true, unless a point in time still has that table, so that
/// a restore may need it.
pub fn registered_again(
    store: &mut dyn WriteStore,
    key: &DroppedKey,
    dropped: &Dropped,
    id: u64,
    owner: &mut Owner,
) -> bool {
    let old = dropped.object.id;
    assert_ne!(old, id, "the holds pass to another table");
    holds::hand_on(store, key.0, dropped, id);
    reach::changed(store, id);

    // If a point in time still has the dropped table, both tables own the locations, so neither has
    // them for itself.
    let folders = OWNERS.get(store, &old).map(|it| it.folders).unwrap_or_default();
    let is_needed = DEFINITIONS.contains(store, &old)
        && moments::HELD.scan_prefix(store, &old).next().is_some();
    owner.folders.extend(folders.into_iter().map(|mut folder| {
        folder.is_checked &= !is_needed || folder.is_path();
        folder
    }));

    if is_needed {
        holds::UNREGISTERED.delete(store, &old);
        superseded(store, key, dropped.clone());
    } else {
        forgotten(store, key, dropped);
    }
    !is_needed
}

/// Lets a new table share the folders of a dropped one with the same name, as when a script runs
/// again. The dropped one keeps its files for its day, and is not purged then.
pub fn superseded(store: &mut dyn WriteStore, key: &DroppedKey, dropped: Dropped) {
    let id = dropped.object.id;
    DROPPED.put(store, key, &Dropped { purge: false, ..dropped });
    if let Some(mut owner) = OWNERS.get(store, &id) {
        for folder in &mut owner.folders {
            folder.is_checked = false;
        }
        OWNERS.put(store, &id, &owner);
    }
}

/// Ends the time for recovery at once. `dropped` has the new decision on the purge.
pub fn erased(store: &mut dyn WriteStore, now: Stamp, key: DroppedKey, dropped: &Dropped) {
    DROPPED.put(store, &key, dropped);
    lapsed(store, now, key, dropped);
}

/// Ends the time in which a dropped table or view can be recovered, and forgets the object. If its
/// files are to be purged, the object stays known for the cleanup instead, and a job calls this
/// function a second time to forget it.
pub fn lapsed(store: &mut dyn WriteStore, now: Stamp, key: DroppedKey, dropped: &Dropped) {
    let (.., id) = key;
    if !dropped.purge || !DEFINITIONS.contains(store, &id) {
        return forgotten(store, &key, dropped);
    }
    let (warehouse, Levels(levels), name, id) = key;

    // A moment may have kept the table beyond `PURGED_US`. The cleanup still needs time to purge.
    let due_us = (dropped.at.time_us + PURGED_US).max(now.time_us + PURGED_US / 3);
    removal::begin_at(store, due_us, &Removal::Dropped { warehouse, levels, name, id });
    end_recovery(store, warehouse, dropped);
    // Schedule the cleanup that deletes the files.
    due::table_littered(store, now.time_us, warehouse, id);
}

/// Forgets a dropped table or view and frees its folders. Its files are not purged.
pub fn forgotten(store: &mut dyn WriteStore, key: &(u64, Levels, String, u64), dropped: &Dropped) {
    let (warehouse, .., id) = *key;
    end_recovery(store, warehouse, dropped);
    DROPPED.delete(store, key);
    reach::forgotten(store, warehouse, &dropped.object);
    // The holds end with the owner.
    forget_owner(store, id);
    due::forgotten(store, warehouse, id);
    removal::cancel(store, id);
}

/// Removes the rows that only the recovery of a table or view needs.
fn end_recovery(store: &mut dyn WriteStore, warehouse: u64, Dropped { object, .. }: &Dropped) {
    assert!(!OBJECTS.contains(store, &object.id), "a dropped table does not exist");
    DEFINITIONS.delete(store, &object.id);
    STRUCTURES.delete(store, &object.id);
    // `DEPARTURES` has the states in which the object has left databases with commit rules.
    DEPARTURES.delete_prefix(store, &object.id);
    client_settings::CHECKED.delete(store, &object.id);
    RECENT.delete(store, &object.id);
    inherited_bindings::INHERITED_BINDINGS.delete(store, &object.id);
    COUNTS.delete(store, &object.id);
    bindings::forget(store, warehouse, object.id);
    grants::removal::begin(store, &object.securable(warehouse).content());
    removal::begin(store, &Removal::history_of(object));
}

/// Frees the folders of a database, table or view, and removes its holds.
pub fn forget_owner(store: &mut dyn WriteStore, id: u64) {
    owners::save(store, id, None);
    holds::forget(store, id);
}
