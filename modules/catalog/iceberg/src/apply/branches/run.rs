//! Runs an ordinary command, such as a commit or a rename, on a branch.
//!
//! The command runs through the same code as in the main catalog (the *lake*), but on a *draft*
//! above the branch, which only collects its writes. Then the rows that belong to a branch go into
//! the branch's *layer*. So the command cannot change the lake's tables, and gives the lake no job
//! and no event.
//!
//! `Branched` is the store as the branch sees it: the layer above the lake at the branch's moment.
//! Its `past.present` is the lake as it is now.

use quorate_guest::{Context, Reply, WriteStore};

use crate::apply::{Change, creators, run_in};
use crate::format::metadata::properties::{GC, METADATA_PATH, PATHS, may_delete_files};
use crate::format::refusal::{Reason, Refusal};
use crate::format::versions::BranchVersion;
use crate::shared::draft::{Draft, Writes};
use crate::state::branches::{self, BRANCHES, Branch, Branched, layer};
use crate::state::command::{Action, Command};
use crate::state::delegation::Ways;
use crate::state::keys::{DROPPED_PLACES, NAMESPACES, OWNERS};
use crate::state::lifecycle::content::{self, STEP_OBJECTS};
use crate::state::maintenance::settings::is_registered;
use crate::state::model::{Kind, Properties, Warehouse};
use crate::state::moments::undo::is_recorded;
use crate::state::owners::databases;
use crate::state::publication;

/// The number of steps in which one command drops the content of a database.
const DROP_STEPS_MAX: usize = 4;

/// Runs a command at its position in the log.
pub(super) fn logged(
    context: &Context,
    store: &mut dyn WriteStore,
    mut branch: Branch,
    command: Command,
    asked: Option<Ways>,
) -> Result<Reply, Refusal> {
    let mut seen = creators::presumed(&command.action);
    // `seen` has the facts that only an evaluation can find. `asked` is the client's wish for
    // signed requests to the storage.
    seen.asked = asked;
    // No other program has files in the folders of a branch.
    if let Action::Stage { swap, .. } = &command.action {
        seen.empty.extend([swap.location.clone()]);
    }

    branch.used_us = context.time_us;
    on_layer(store, branch, |branched| {
        let branched = branched.for_caller(context);
        admit(&branched, &command.action)?;
        let mut draft = Draft::new(&branched);
        let reply = run_in(&mut Change::new(context, &mut draft, &seen), command)?;
        Ok((reply, draft.into_writes()))
    })
}

/// Writes the rows that `change` returns into the layer of a branch.
pub(super) fn on_layer<T>(
    store: &mut dyn WriteStore,
    mut branch: Branch,
    change: impl FnOnce(Branched<'_>) -> Result<(T, Writes), Refusal>,
) -> Result<T, Refusal> {
    // The branch's moment may include a publication whose rows are visible, but not yet stored in
    // the state. So read the lake through the layer of that publication.
    let (result, writes) =
        publication::layer::read(store, |lake| change(Branched::new(lake, &branch)))?;

    // Raise the version if the command has changed a row that time travel covers (`is_recorded`). A
    // merge compares the version, so that it cannot lose a change made after its evaluation. The
    // salt, which comes from the clock, makes it unlikely that a cluster which was restored from a
    // backup uses the same version for other content.
    if writes.keys().any(|key| is_recorded(key)) {
        branch.version += 1 + BranchVersion::salt(branch.used_us);
    }
    layer::write(store, &branch, writes)?;
    BRANCHES.put(store, &branch.key(), &branch);
    Ok(result)
}

/// Checks that a branch supports the action, and accepts changes from the caller now.
pub fn admit(branched: &Branched<'_>, action: &Action) -> Result<(), Refusal> {
    let is_possible = match action {
        Action::Commit(swap) => !is_registered(&swap.summary),
        Action::CreateNamespace { .. }
        | Action::SetProperties { .. }
        | Action::DropNamespace { .. }
        | Action::ForceDropNamespace { .. }
        | Action::Stage { .. }
        | Action::Transaction { .. }
        | Action::Rename { .. }
        | Action::Drop { .. }
        | Action::Recover { .. }
        | Action::Refuse(_)
        | Action::CountConflict { .. } => true,
        _ => false,
    };

    if !is_possible {
        return Err(branches::only_in_lake(&branched.warehouse.name));
    }

    // The caller must have the right to write, the layer must have room, and no large merge may be
    // running.
    branched.check_open()?;
    layer::check_room(branched.past.present, &branched.branch)?;
    branched.check_unfrozen()
}

/// Refuses the properties with which an engine on a branch could write or delete the lake's files.
pub fn check_properties(kind: Kind, properties: &Properties) -> Result<(), Refusal> {
    // `PATHS` are the properties `write.*.path`, and `GC` is `gc.enabled`.
    let paths = if kind == Kind::Table { &PATHS[..] } else { &[METADATA_PATH] };
    let path = paths.iter().copied().find(|name| properties.contains_key(*name));
    let deletes = kind == Kind::Table && may_delete_files(properties);
    let Some(name) = path.or(deletes.then_some(GC)) else { return Ok(()) };

    let message = format!(
        "Cannot change {name} on a branch: engines could then write or delete files of main. \
         Change the property in main, after the merge"
    );
    Err(Refusal::new(Reason::Argument, message))
}

impl Change<'_> {
    /// Returns whether the command runs on a branch of this warehouse.
    pub(in crate::apply) fn is_on_branch(&self, warehouse: &Warehouse) -> bool {
        branches::of(self.store, warehouse).is_some()
    }

    /// On a branch, a database that comes from the lake has another default folder than in the
    /// lake. Records the database as the owner of that folder, unless it has a folder on the branch
    /// already.
    pub(in crate::apply) fn inherit_database(&mut self, warehouse: &Warehouse, id: u64) {
        if self.is_on_branch(warehouse)
            && !OWNERS.contains(self.store, &id)
            && let Some(namespace) = NAMESPACES.get(self.store, &id)
        {
            let url = databases::folder(self.store, warehouse, &namespace);
            databases::assign(self.store, &namespace, &url, true);
        }
    }

    /// Drops the rest of a dropped database at once, because a branch has no jobs.
    pub(in crate::apply) fn drop_content(&mut self) -> Result<(), Refusal> {
        for _ in 1..DROP_STEPS_MAX {
            content::remove(self.store, self.stamp, None);
        }
        if DROPPED_PLACES.iter(self.store).next().is_none() {
            return Ok(());
        }
        let message = format!(
            "On a branch, one statement drops about {} tables, views and databases at most. Drop a \
             part of them first",
            DROP_STEPS_MAX * (STEP_OBJECTS - 1)
        );
        Err(Refusal::new(Reason::TooLarge, message))
    }
}
