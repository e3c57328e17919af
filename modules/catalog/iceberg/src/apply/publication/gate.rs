//! Refuses the commands that could change the result of a running atomic publish.
//!
//! A publication runs each batch twice: once to try it, and once to store it after readers have
//! seen the result. Both runs must give the same rows. So each ordinary command passes this *gate*
//! first, and must wait if it changes
//!
//! - a table, view, database or name that the lock *covers*, which means that a batch may change
//!   it;
//! - the catalog's locations, rules or properties, on which the batches depend.
//!
//! For example, during the merge of a branch that has changed only `orders`, a commit to `orders`
//! waits, and a commit to `customers` passes.
//!
//! `lock.levels` names the database around all changes, and is empty for the whole catalog.
//! `lock.visible` is set once readers see the publication. A *swap* points one table or view at a
//! new metadata file.

use quorate_guest::{Context, ReadStore, WriteStore};

use super::given_up;
use crate::apply::Change;
use crate::format::folders::is_in;
use crate::format::metadata::Origin;
use crate::format::names::is_possible;
use crate::format::refusal::Refusal;
use crate::shared::grants::{ALL, Securable};
use crate::state::access_of;
use crate::state::branches;
use crate::state::command::{Action, Named, Swap, Target};
use crate::state::holds::Observed;
use crate::state::keys::{
    self, NAMESPACE_NAMES, NAMESPACES, OBJECT_NAMES, OBJECTS, OWNERS, WAREHOUSES,
};
use crate::state::maintenance::model::Step;
use crate::state::merge::MERGES;
use crate::state::model::{Namespace, Properties};
use crate::state::owners::databases::{self, LOCATION};
use crate::state::owners::{self, Holder, Part};
use crate::state::publication::Lock;
use crate::state::publication::layer::{self, Layered};
use crate::state::publication::lease::PublicationLease;
use crate::state::restore::model::RESTORES;
use crate::state::rules::bindings::{BINDINGS, Edit};

impl Change<'_> {
    /// Fails with the advice to wait if a lock stops a command.
    pub(in crate::apply) fn pass_gate(&mut self, action: &Action) -> Result<(), Refusal> {
        // A command on a branch changes nothing that a publication reads.
        self.pass_locks(|lock, store| {
            branches::current(store).is_none() && Gate { store, lock }.stops(action)
        })
    }

    /// Fails with the advice to wait if a warehouse has a lock.
    pub(in crate::apply) fn pass_lock_of(&mut self, warehouse: u64) -> Result<(), Refusal> {
        self.pass_locks(|lock, _| lock.warehouse == warehouse)
    }
}

/// Checks a `GRANT` or `REVOKE` against the running publications. `loser` is the user or role of a
/// `REVOKE`. A publication that may have relied on the privileges of `loser` is given up.
///
/// # Errors
/// Fails if such a publication is visible, or if a layer may have a copy of the object's grants.
pub fn granted(
    context: &Context,
    store: &mut dyn WriteStore,
    on: Securable,
    loser: Option<u64>,
) -> Result<(), Refusal> {
    for lock in Lock::all(store).iter().filter(|lock| [lock.warehouse, ALL].contains(&on.catalog)) {
        // The batches run with the privileges of the user who began the publication.
        let owner = Context { caller: lock.publication(store).caller(), ..context.clone() };
        let access = access_of(&owner, store);
        if !access.is_full() && access.grantees().any(|grantee| Some(grantee) == loser) {
            let why = given_up("its user has lost a privilege");
            Change::new(context, store, &Observed::default()).give_up(lock, why)?;
        } else if layer::prepared(store, lock, on.object)
            .is_some_and(|new| lock.visible.is_some() || new.namespace != on.database)
            || MERGES.contains(store, &lock.number) && layer::has_changed(store, lock, on.object)
        {
            // The layer moves or shows the object, or a merge has changed it. The grant must wait.
            Change::new(context, store, &Observed::default()).pass_lock_of(lock.warehouse)?;
        }
    }
    Ok(())
}

/// The decision of one lock on commands.
struct Gate<'a> {
    store: &'a dyn ReadStore,
    lock: &'a Lock,
}

impl Gate<'_> {
    /// Returns whether the action must wait for the end of the lock.
    fn stops(&self, action: &Action) -> bool {
        let (store, locked) = (self.store, self.lock.warehouse);
        match action {
            Action::CreateWarehouse { .. }
            | Action::CreateTag { .. }
            | Action::Refuse(_)
            | Action::CountConflict { .. } => false,
            // The publication's own tag keeps the moment from which it works.
            Action::DropTag { warehouse, name } => {
                *warehouse == locked && *name == self.lock.publication(store).tag
            }
            Action::DropWarehouse { warehouse }
            | Action::ForceDropWarehouse { warehouse }
            | Action::AlterWarehouse { warehouse, .. }
            | Action::AmendWarehouse { warehouse, .. } => warehouse.id == locked,
            Action::CreateNamespace { warehouse, levels, properties } => {
                *warehouse == locked
                    && (properties.contains_key(LOCATION) || self.stops_database(levels))
            }
            Action::Recover { warehouse, .. } | Action::Erase { warehouse, .. } => {
                *warehouse == locked
            }
            Action::SetProperties { namespace, .. }
            | Action::DropNamespace { namespace }
            | Action::ForceDropNamespace { namespace } => self.is_below(*namespace, &[]),
            Action::Commit(swap) | Action::Stage { swap, .. } => self.stops_swap(swap),
            Action::Transaction { swaps, unchanged } => {
                swaps.iter().any(|swap| self.stops_swap(swap))
                    || unchanged.iter().any(|(id, _)| self.covers_object(*id))
            }
            Action::Rename { object, namespace, name } => {
                self.covers_named(object) || self.covers_name(*namespace, name)
            }
            Action::Drop { object, .. } => self.covers_named(object),
            // A small restore waits here only for a publication that is visible. Any other lock is
            // checked later, when each edit of the restore passes the gate.
            Action::Restore(step)
            | Action::Undo { step, .. }
            | Action::UndoCommand { step, .. } => {
                // Only the first step carries the restore. Later steps find it by its number.
                let restore = step.first.clone().or_else(|| RESTORES.get(store, &step.number));
                self.lock.visible.is_some() && restore.is_some_and(|it| it.warehouse == locked)
            }
            Action::Maintain(step) => match &**step {
                Step::Order { table, .. } => self.is_object_below(*table, &[]),
                Step::Expire(_, round) => round.swap.iter().any(|swap| self.stops_swap(swap)),
                Step::Pause(_) | Step::Claim(_) | Step::Renew(_) | Step::Finish(..) => false,
            },
            Action::Bind { name, edit } => match **edit {
                Edit::Create { warehouse, .. } => warehouse == locked,
                _ => BINDINGS.get(store, name).is_some_and(|old| old.warehouse == locked),
            },
        }
    }

    /// Returns whether a commit changes what the lock covers, or chooses a folder in its warehouse.
    fn stops_swap(&self, Swap { target, location, summary, .. }: &Swap) -> bool {
        let (is_covered, old) = match target {
            Target::New { namespace, name, .. } => (self.covers_name(*namespace, name), None),
            Target::Existing { id, .. } | Target::Replaced { id, .. } => {
                let Some(object) = OBJECTS.get(self.store, id) else { return false };
                (self.covers_object(*id), Some(object.location))
            }
        };

        // A location that a client chooses could be one that a batch takes. One that the catalog
        // has assigned has a random name.
        let effects = summary.effects.as_ref();
        let is_chosen = old.as_ref() != Some(location)
            && effects.is_none_or(|effects| effects.origin != Origin::Assigned)
            && !self.was_assigned(location);
        let paths = effects.iter().flat_map(|effects| &effects.paths).filter(|path| path.is_new);
        let mut chosen = paths.map(|path| &path.url).chain(is_chosen.then_some(location));

        let locked_warehouse = || WAREHOUSES.get(self.store, &self.lock.warehouse);
        is_covered
            || chosen.any(|url| {
                locked_warehouse()
                    .is_some_and(|locked_warehouse| is_in(url, &locked_warehouse.location))
            })
    }

    /// Returns whether the catalog has made up a folder for a staged table. The commit that creates
    /// the table names this folder.
    fn was_assigned(&self, url: &str) -> bool {
        // A folder has no `chosen_us` if no client has chosen it.
        let ids = owners::at(self.store, Part::Locations, url);
        ids.filter_map(|id| OWNERS.get(self.store, &id)).any(|owner| {
            matches!(owner.holder, Holder::Staged { .. })
                && owner
                    .folders
                    .iter()
                    .any(|folder| folder.url == url && folder.chosen_us.is_none())
        })
    }

    /// Returns whether a new database would take a name or a folder that the publication needs.
    fn stops_database(&self, levels: &[String]) -> bool {
        let Some((warehouse, (_, parents))) =
            WAREHOUSES.get(self.store, &self.lock.warehouse).zip(levels.split_last())
        else {
            return false;
        };
        let id = warehouse.id;
        let Some(parent) = keys::below(self.store, (id, id), parents) else { return false };

        let (levels, properties, created) = (levels.to_vec(), Properties::new(), warehouse.created);
        let new = Namespace { id: 0, warehouse: id, parent, levels, properties, created };

        // Choose the default location twice: without and with the rows that the publication has
        // prepared (its *layer*). If the results differ, the new database and a batch want the same
        // folder.
        let folder = |store: &dyn ReadStore| databases::choose(store, &warehouse, &new);
        self.covers_path(&new.levels)
            || folder(self.store) != folder(&Layered::new(self.store, vec![self.lock.number]))
    }

    /// Returns whether the publication may change the row with this stored key.
    fn covers(&self, key: &[u8]) -> bool {
        PublicationLease::of(self.store, self.lock.number).covers.row(self.store, key)
    }

    fn covers_object(&self, id: u64) -> bool {
        self.is_object_below(id, &self.lock.levels) && self.covers(&OBJECTS.stored_key(&id))
    }

    fn covers_named(&self, object: &Named) -> bool {
        self.covers_object(object.id) || self.covers_name(object.namespace, &object.name)
    }

    /// Returns whether the publication may change a name, or a database around the name.
    fn covers_name(&self, namespace: u64, name: &str) -> bool {
        // `is_possible` is false for a name that is too long to be looked up.
        let database = NAMESPACES.get(self.store, &namespace);
        self.is_below(namespace, &self.lock.levels)
            && database.is_some_and(|it| {
                is_possible(&[], name)
                    && self.covers(&OBJECT_NAMES.stored_key(&keys::name_key(namespace, name)))
                    || self.covers_path(&it.levels)
            })
    }

    /// Returns whether the publication may change a database with these levels, or one around it.
    fn covers_path(&self, levels: &[String]) -> bool {
        if !is_possible(levels, "") {
            return false;
        }

        let mut parent = self.lock.warehouse;
        for name in levels {
            let key = (self.lock.warehouse, parent, name.clone());
            if self.covers(&NAMESPACE_NAMES.stored_key(&key)) {
                return true;
            }
            let Some(id) = NAMESPACE_NAMES.get(self.store, &key) else { return false };
            if self.covers(&NAMESPACES.stored_key(&id)) {
                return true;
            }
            parent = id;
        }
        false
    }

    fn is_object_below(&self, id: u64, top: &[String]) -> bool {
        OBJECTS.get(self.store, &id).is_some_and(|object| self.is_below(object.namespace, top))
    }

    /// Returns whether a namespace of the locked warehouse is at or below the levels `top`.
    fn is_below(&self, namespace: u64, top: &[String]) -> bool {
        let found = NAMESPACES.get(self.store, &namespace);
        found.is_some_and(|it| it.warehouse == self.lock.warehouse && it.levels.starts_with(top))
    }
}
