//! Keeps out the commands that could change the result of a publication's batches.
//!
//! These are all changes within its lock, and those of the catalog's databases, folders, rules and
//! properties, on which the batches depend.

use quorate_guest::{Context, ReadStore, WriteStore};

use super::given_up;
use crate::iceberg::apply::Change;
use crate::iceberg::format::folders::is_in;
use crate::iceberg::format::metadata::Origin;
use crate::iceberg::format::refusal::Refusal;
use crate::iceberg::state::branches;
use crate::iceberg::state::command::{Action, Swap, Target};
use crate::iceberg::state::holds::Observed;
use crate::iceberg::state::keys::{NAMESPACES, OBJECTS, WAREHOUSES};
use crate::iceberg::state::maintenance::model::Step;
use crate::iceberg::state::merge::MERGES;
use crate::iceberg::state::publication::{Lock, layer};
use crate::iceberg::state::restore::model::RESTORES;
use crate::iceberg::state::rules::bindings::{BINDINGS, Edit};
use crate::shared::grants::{ALL, Access, Securable};

/// Checks that no lock stops a command.
///
/// # Errors
/// Fails with the advice to wait.
pub fn check(store: &dyn ReadStore, action: &Action) -> Result<(), Refusal> {
    let found = Lock::all(store).into_iter().find(|lock| Gate { store, lock }.stops(action));
    // A command on a branch changes nothing that a publication reads.
    let found = found.filter(|_| branches::current(store).is_none());
    found.map_or(Ok(()), |lock| Err(lock.refusal()))
}

/// Checks that a warehouse has no lock.
///
/// # Errors
/// Fails with the advice to wait.
pub fn check_unlocked(store: &dyn ReadStore, warehouse: u64) -> Result<(), Refusal> {
    Lock::within(store, warehouse).map_or(Ok(()), |lock| Err(lock.refusal()))
}

/// Takes in that the privileges on an object change. `loser` is the user or role of a `REVOKE`,
/// which ends the publications that may have relied on the privilege.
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
        let owner = Context { caller: lock.publication(store).caller(), ..context.clone() };
        let access = Access::new(&owner, store);
        if !access.is_full() && access.grantees().any(|one| Some(one) == loser) {
            let why = given_up("its user has lost a privilege");
            Change::new(context, store, &Observed::default()).give_up(lock, why)?;
        } else if layer::prepared(store, lock, on.object)
            .is_some_and(|new| lock.visible.is_some() || new.namespace != on.database)
            || MERGES.contains(store, &lock.number) && layer::has_changed(store, lock, on.object)
        {
            return Err(lock.refusal());
        }
    }
    Ok(())
}

struct Gate<'a> {
    store: &'a dyn ReadStore,
    lock: &'a Lock,
}

impl Gate<'_> {
    fn stops(&self, action: &Action) -> bool {
        let (store, own) = (self.store, self.lock.warehouse);
        match action {
            Action::CreateWarehouse { .. }
            | Action::CreateTag { .. }
            | Action::Refuse(_)
            | Action::CountConflict { .. } => false,
            Action::DropTag { warehouse, name } => {
                *warehouse == own && *name == self.lock.publication(store).tag
            }
            Action::DropWarehouse { warehouse }
            | Action::ForceDropWarehouse { warehouse }
            | Action::AlterWarehouse { warehouse, .. }
            | Action::AmendWarehouse { warehouse, .. } => warehouse.id == own,
            Action::CreateNamespace { warehouse, .. }
            | Action::Recover { warehouse, .. }
            | Action::Erase { warehouse, .. } => *warehouse == own,
            Action::SetProperties { namespace, .. }
            | Action::DropNamespace { namespace }
            | Action::ForceDropNamespace { namespace } => self.is_below(*namespace, &[]),
            Action::Commit(swap) | Action::Stage { swap, .. } => self.stops_swap(swap),
            Action::CommitAll(swaps) => swaps.iter().any(|swap| self.stops_swap(swap)),
            Action::Transaction { swaps, unchanged } => {
                swaps.iter().any(|swap| self.stops_swap(swap))
                    || unchanged.iter().any(|(id, _)| self.is_object_below(*id, &self.lock.levels))
            }
            Action::Rename { object, namespace, .. } => {
                self.is_locked(object.namespace) || self.is_locked(*namespace)
            }
            Action::Drop { object, .. } => self.is_locked(object.namespace),
            Action::Restore(step) => {
                let restore = step.first.clone().or_else(|| RESTORES.get(store, &step.number));
                restore.is_some_and(|restore| restore.warehouse == own)
            }
            Action::Maintain(step) => match &**step {
                Step::Order { table, .. } => self.is_object_below(*table, &[]),
                Step::Expire(_, round) => round.swap.iter().any(|swap| self.stops_swap(swap)),
                Step::Pause(_) | Step::Claim(_) | Step::Renew(_) | Step::Finish(..) => false,
            },
            Action::Bind { name, edit } => match **edit {
                Edit::Create { warehouse, .. } => warehouse == own,
                _ => BINDINGS.get(store, name).is_some_and(|old| old.warehouse == own),
            },
        }
    }

    /// Returns whether a commit is within the lock, or chooses a folder in its warehouse.
    fn stops_swap(&self, Swap { target, location, summary, .. }: &Swap) -> bool {
        let (namespace, old) = match *target {
            Target::New { namespace, .. } => (namespace, None),
            Target::Existing { id, .. } | Target::Replaced { id, .. } => {
                let Some(object) = OBJECTS.get(self.store, &id) else { return false };
                (object.namespace, Some(object.location))
            }
        };
        let effects = summary.effects.as_ref();
        let is_chosen = old.as_ref() != Some(location)
            && effects.is_none_or(|effects| effects.origin != Origin::Assigned);
        let paths = effects.iter().flat_map(|effects| &effects.paths).filter(|path| path.is_new);
        let mut chosen = paths.map(|path| &path.url).chain(is_chosen.then_some(location));
        let home = || WAREHOUSES.get(self.store, &self.lock.warehouse);
        self.is_locked(namespace)
            || chosen.any(|url| home().is_some_and(|home| is_in(url, &home.location)))
    }

    fn is_locked(&self, namespace: u64) -> bool {
        self.is_below(namespace, &self.lock.levels)
    }

    fn is_object_below(&self, id: u64, top: &[String]) -> bool {
        OBJECTS.get(self.store, &id).is_some_and(|object| self.is_below(object.namespace, top))
    }

    fn is_below(&self, namespace: u64, top: &[String]) -> bool {
        let found = NAMESPACES.get(self.store, &namespace);
        found.is_some_and(|it| it.warehouse == self.lock.warehouse && it.levels.starts_with(top))
    }
}
