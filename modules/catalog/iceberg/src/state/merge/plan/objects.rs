//! Plans the merge of one table or view, for `MergeSides::step`.
//!
//! The object is compared by its id in the *base* (where the branch began), the *lake* (the main
//! catalog now) and the *fork* (the branch now). This file finds the conflicts of names, drops and
//! rules. Conflicts of rows need the metadata files, and are left to the table merge.
//!
//! An object *arrives* if it takes a name in the lake, and *leaves* if it gives up its name there.
//! If the branch drops `t` and creates a new `t`, the old table is the *predecessor*, and the new
//! one is the *successor* that *replaces* it.
//!
//! A *document* is a metadata file. A *guard* is a property that says what may be changed or
//! deleted, or where files go. *Switches* are the properties that turn on built-in commit rules,
//! and *bindings* attach other rules. A `Placed` is a record with the names of its database.

use quorate_guest::ReadStore;

use super::MergeSides;
use crate::format::metadata::properties::is_guard;
use crate::state::history::notes::have_same_rows;
use crate::state::keys::{self, DEFINITIONS, OWNERS, RECENT, WAREHOUSES};
use crate::state::model::{Kind, Object};
use crate::state::moments::{Past, refs_at};
use crate::state::removal;
use crate::state::restore::plan::Placed;
use crate::state::restore::plan::parts::RestorePass;
use crate::state::rules::{self, bindings};

/// A table or view that the branch has changed.
#[derive(Default)]
pub struct ChangedObject {
    /// The object at the base, in the lake now, and on the branch.
    pub base: Option<Placed>,
    pub lake: Option<Placed>,
    pub fork: Option<Placed>,
    /// True if the branch has its own document.
    pub is_written: bool,
    /// True if the object takes a name in the lake: the object is new or renamed.
    pub arrives: bool,
    /// The object that has this name in the lake now.
    pub predecessor: Option<Placed>,
    /// True if the object is new, and the branch has dropped the predecessor.
    pub replaces: bool,
    /// The new object that takes the name of this dropped one.
    pub successor: Option<u64>,
    /// True if the drop on the branch has asked to delete the files.
    pub purge: bool,
    /// The folders that the table must own in the lake.
    pub folders: Vec<String>,
    /// The number of snapshots on the branch.
    pub snapshots: u64,
}

impl ChangedObject {
    /// Returns the object under the name that it has after the merge, or else under its last name.
    pub fn placed(&self) -> &Placed {
        let moved = if self.arrives { self.fork.as_ref() } else { None };
        moved.or(self.lake.as_ref()).or(self.base.as_ref()).expect("a new object arrives")
    }

    /// Returns whether the object gives up its name in the lake.
    pub fn leaves(&self) -> bool {
        self.arrives || self.fork.is_none()
    }
}

/// Returns whether the lake has at most maintained an object since the base, for example compacted
/// it: rows, branches, tags and definition are the same.
pub fn is_only_maintained(past: &Past<'_>, base: &Object, lake: &Object) -> bool {
    let defined = |store| {
        let mut definition = DEFINITIONS.get(store, &lake.id)?;

        // A changed guard is no conflict: the lake's guards judge a drop, and pass to a successor.
        definition.properties.retain(|name, _| !is_guard(name));
        Some((definition.columns, definition.properties))
    };
    // `past` reads the base, and `past.present` the lake. `history.0` is the id of the table's list
    // of snapshots. `refs_at` is `None` if no branch or tag has changed.
    base.metadata == lake.metadata
        || base.history.0 == lake.history.0
            && have_same_rows(past.present, lake.history.0, base.current, lake.current)
            && refs_at(past, base).is_none()
            && defined(past.present) == defined(past)
}

impl MergeSides<'_> {
    /// Returns the change of an object's name and document, without regard to other objects.
    pub(super) fn outline(&self, id: u64) -> Option<ChangedObject> {
        let live = |store: &dyn ReadStore| Placed::live(store, self.branch.warehouse, id);
        let (base, lake, fork) = (live(self.base), live(self.lake), live(self.fork));
        if base.is_none() && lake.is_some() {
            // The table was erased from the base, or the lake has created the table since.
            return None;
        }

        let is_written = fork.as_ref().is_some_and(|at| self.branch.has_written(&at.object));
        let is_new_name = |new: &Placed| base.iter().chain(&lake).all(|old| !old.is_at(new));
        let arrives = fork.as_ref().is_some_and(is_new_name);
        let is_changed = is_written || arrives || fork.is_none() && lake.is_some();
        is_changed.then(|| ChangedObject {
            base,
            lake,
            fork,
            is_written,
            arrives,
            ..ChangedObject::default()
        })
    }

    /// Returns the change of an object and its conflict, if a pass has work for the object.
    pub(super) fn object(
        &self,
        pass: RestorePass,
        id: u64,
    ) -> Option<(ChangedObject, Option<String>)> {
        let Some(mut item) = self.outline(id) else { return self.overtaken(pass, id) };
        let has_work = match pass {
            RestorePass::InPlace => item.base.is_some(),
            RestorePass::Arrivals => item.arrives,
            _ => true,
        };
        if !has_work {
            return None;
        }

        let mut conflict = self.conflict(&item);
        if item.fork.is_none() {
            // The branch has dropped the object. A new object with its name is its successor.
            let holder = self.holder(self.fork, item.placed());
            item.successor = holder.filter(|id| self.fork.origin(*id).is_none());
            item.purge = removal::dropped(self.fork, id).is_some_and(|(_, it)| it.purge);
        } else if item.arrives {
            conflict = conflict.or(self.take_name(&mut item).err());
        }
        let conflict = conflict.or_else(|| self.review_conflict(&item));

        if item.is_written {
            item.snapshots = RECENT.get(self.fork, &id).unwrap_or_default().snapshots;
            item.folders = self.folders(&item);
        }
        Some((item, conflict))
    }

    /// Returns the id of the table or view that has the name of `at` in a store.
    pub(super) fn holder(&self, store: &dyn ReadStore, at: &Placed) -> Option<u64> {
        let namespace = keys::namespace_id(store, self.branch.warehouse, &at.levels)?;
        keys::entry(store, namespace, &at.object.name).map(|entry| entry.id)
    }

    /// Returns the folders with the branch's files. An inherited table has one folder for all its
    /// branches, so that merges add no further ones.
    fn folders(&self, item: &ChangedObject) -> Vec<String> {
        let table = item.fork.as_ref().map(|at| &at.object).filter(|it| it.kind == Kind::Table);
        let Some(table) = table else { return Vec::new() };
        if item.base.is_some() {
            // The location is `<table>/<incarnation>`, so its parent contains those of all
            // incarnations.
            return Vec::from_iter(
                table.location.rsplit_once('/').map(|(parent, _)| parent.to_owned()),
            );
        }
        let owned = OWNERS.get(self.fork, &table.id).into_iter().flat_map(|owner| owner.folders);
        // A path is a folder that a property names. The others are present and earlier locations.
        let others = owned.filter(|folder| !folder.is_path() && folder.url != table.location);
        others.map(|folder| folder.url).chain([table.location.clone()]).collect()
    }

    /// Returns the reason why the lake's change of an object excludes that of the branch.
    fn conflict(&self, item: &ChangedObject) -> Option<String> {
        // A new object has no state in the lake that could conflict.
        let base = item.base.as_ref()?;
        let Some(lake) = &item.lake else {
            let why = "the branch has changed it, and main has dropped it. Drop it on the branch, \
                       or recover it in main";
            return Some(why.to_owned());
        };

        if item.leaves() && !lake.is_at(base) {
            let (old, new) = (base.name(), lake.name());
            let deed = if item.arrives { "given it another name" } else { "dropped it" };
            return Some(format!(
                "main has renamed {old} to {new}, and the branch has {deed}. Undo one of the two"
            ));
        }

        // The merge must not discard the lake's work, hide the branch's work under another name, or
        // move a commit past the rules of its new database.
        let is_displaced = |at: &Placed| !at.is_at(lake) && self.holder(self.lake, at).is_some();
        let why = if item.fork.is_none()
            && !is_only_maintained(&self.fork.past, &base.object, &lake.object)
        {
            "the branch has dropped or replaced it, and main has changed it. Repeat the work on a \
             new branch"
        } else if !item.arrives && item.fork.as_ref().is_some_and(is_displaced) {
            "the branch has changed it, and main has given its name to another table or view. \
             Repeat the work on a new branch"
        } else if item.is_written && item.arrives && self.meets_rules(lake, item.placed()) {
            "the branch has changed it, and moved it to a database with further commit rules. \
             Merge the move and the change one after the other"
        } else {
            return None;
        };
        Some(why.to_owned())
    }

    /// Returns whether the database of `to` has rules that do not judge a commit in that of `from`.
    fn meets_rules(&self, from: &Placed, to: &Placed) -> bool {
        let Some(warehouse) = WAREHOUSES.get(self.lake, &self.branch.warehouse) else {
            return false;
        };
        let [old, new] = [from, to].map(|at| self.switches(&warehouse, &at.levels));
        let further = new.ids().filter(|id| !old.ids().any(|known| known == *id));
        new.is_stricter_than(&old) || !bindings::of(self.lake, warehouse.id, further).is_empty()
    }

    /// Finds the predecessor of an object that arrives. Fails if the object cannot have the name.
    fn take_name(&self, item: &mut ChangedObject) -> Result<(), String> {
        self.check_parent_database(&item.placed().levels)?;
        let Some(id) = self.holder(self.lake, item.placed()) else { return Ok(()) };

        // The name is taken, so the branch must have dropped or renamed its holder.
        let taken = "another table or view has this name in main. Rename or drop one of the two";
        let holder = self.outline(id).filter(ChangedObject::leaves).ok_or(taken)?;
        item.replaces = item.base.is_none() && holder.fork.is_none();
        item.predecessor.clone_from(&holder.lake);

        // A replaced table counts as its successor, so the successor reports its conflict.
        if let Some(why) = self.conflict(&holder)
            && item.replaces
        {
            return Err(why);
        }

        // The holder was only renamed, but readers of the name would lose the lake's later changes.
        if let (Some(base), Some(lake), Some(_)) = (&holder.base, &holder.lake, &holder.fork)
            && !is_only_maintained(&self.fork.past, &base.object, &lake.object)
        {
            let why = "the branch has given this name to another table or view, which lacks the \
                       later changes of main. Repeat the work on a new branch, or rename in main";
            return Err(why.to_owned());
        }

        // A rename must not leave the name with weaker rules than it has now.
        let properties = |id| DEFINITIONS.get(self.lake, &id).unwrap_or_default().properties;
        let lacks_rule = |own: &Placed| {
            let (own, other) = (properties(own.object.id), properties(id));
            rules::properties().any(|rule| {
                let [own, other] = [&own, &other].map(|all| all.get(rule).map(String::as_str));
                rules::is_weaker(rule, own, other)
            })
        };
        let is_bound =
            || !bindings::of(self.lake, self.branch.warehouse, [id].into_iter()).is_empty();
        if item.lake.as_ref().is_some_and(lacks_rule) || !item.replaces && is_bound() {
            let why = "it would take the name of a table or view without taking its commit rules. \
                       On the branch, drop that one and create a new one; or rename in main";
            return Err(why.to_owned());
        }
        Ok(())
    }
}
