//! Applies the commands and jobs that create, renew and end the branches of a catalog.
//!
//! A branch is a record, a tag of the same name that keeps the point in time (*moment*) at which it
//! begins, and a *layer* with the rows that it has changed. The *lake* is its main catalog. Each
//! merge *renews* the branch: one *incarnation* ends and the next begins, with a new `number`, an
//! empty layer and new locations. The `id` stays.
//!
//! [`run`] runs an ordinary command, such as a commit, on a branch.
//!
//! A branch is *frozen* while a merge in several steps relies on it. `at` is the moment at which an
//! incarnation begins.

use quorate_guest::store::prefix_end;
use quorate_guest::{Context, Job, Key, ReadStore, Reply, WriteStore, errors};
use quorate_sql::ObjectPrivilege::Usage;

use super::Change;
use crate::format::branches::{incarnation, root};
use crate::format::random::Random;
use crate::format::refusal::{Reason, Refusal};
use crate::format::versions::check_name;
use crate::shared::draft::Draft;
use crate::shared::grants::{self, Grant};
use crate::shared::keys::{GRANTS, tag};
use crate::shared::model::Stamp;
use crate::shared::sql::answer::Columns;
use crate::state::branches::command::BranchCommand;
use crate::state::branches::layer::LAYERS;
use crate::state::branches::{self, BRANCHES, Branch};
use crate::state::command::Swap;
use crate::state::holds::Observed;
use crate::state::keys;
use crate::state::maintenance::settings::Settings;
use crate::state::merge::keys::REVOKED;
use crate::state::model::Warehouse;
use crate::state::moments::{TAGS, Tag};
use crate::state::outcome::LIFETIME_US;
use crate::state::owners::{self, Part, migration};

pub(crate) mod run;

/// The maximum number of branches of a catalog. `DROP CATALOG` must end them all in one command.
pub(super) const BRANCHES_MAX: usize = 256;
/// The number of rows that one job removes from a layer.
const STEP_ROWS: u32 = 1024;
/// The time by which a running merge puts off the drop of an unused branch: one hour.
const PUT_OFF_US: u64 = 3_600_000_000;

/// Runs a command for a branch.
pub fn apply(
    context: &Context,
    store: &mut dyn WriteStore,
    command: BranchCommand,
) -> Result<Reply, Refusal> {
    let seen = Observed::default();
    let mut change = Change::new(context, store, &seen);
    match command {
        BranchCommand::Create { warehouse, name, at, expiry_us } => {
            change.create_branch((warehouse, name), at, expiry_us, false)?;
        }
        BranchCommand::Replace { warehouse, name, at, expiry_us } => {
            change.create_branch((warehouse, name), at, expiry_us, true)?;
        }
        BranchCommand::Alter { id, expiry_us } => {
            let branch = Branch { expiry_us, used_us: context.time_us, ..change.own_branch(id)? };
            BRANCHES.put(change.store, &branch.key(), &branch);
            plan_expiry(change.store, &branch);
            change.tell_of_branch(&branch, "alter branch");
        }
        BranchCommand::Drop { id } => {
            change.drop_branch(&change.own_branch(id)?)?;
        }
        BranchCommand::DropAt(version) => {
            let branch = change.own_branch(version.branch())?;
            // `DropAt` names the version of the branch that the user has seen.
            if branch.state() != version {
                return Err(Refusal::new(Reason::Conflict, "the branch has changed meanwhile"));
            }
            change.drop_branch(&branch)?;
        }
        BranchCommand::Returning(creation) => return returning(context, store, *creation),
        BranchCommand::Run { id, number, command } => {
            let branch = in_incarnation(store, id, number)?;
            return run::logged(context, store, branch, *command, None);
        }
        // The same, for a client that asks the catalog to sign its requests to the storage.
        BranchCommand::RunSigned { id, number, command, asked } => {
            let branch = in_incarnation(store, id, number)?;
            return run::logged(context, store, branch, *command, Some(asked));
        }
    }
    let warn = |reply: Reply, text| reply.with_warning(errors::UNSUPPORTED.number, text);
    Ok(change.notes.into_iter().fold(Reply::done(), warn))
}

/// Creates a branch, and answers with its pinned name and its version.
fn returning(
    context: &Context,
    store: &mut dyn WriteStore,
    creation: BranchCommand,
) -> Result<Reply, Refusal> {
    let (BranchCommand::Create { warehouse, name, .. }
    | BranchCommand::Replace { warehouse, name, .. }) = creation.clone()
    else {
        return Err(Refusal::new(Reason::Invalid, "only a new branch returns its version"));
    };
    let warnings = apply(context, store, creation)?.warnings;
    let branch = branches::find(store, warehouse, &name).expect("the command has created it");
    // A pinned name includes the id, and so finds no later branch with the same name.
    let row = vec![branch.pinned(&name).into(), branch.state().to_string().into()];
    Ok(Reply { warnings, ..Reply::rows(Columns::new(["PinnedName", "Version"]).0, vec![row]) })
}

/// Commits a metadata file whose times were corrected after a leap of the clock, on the branch with
/// this id and number. The commit needs no privilege on the branch, and does not put off the expiry
/// of the branch.
pub fn redate(
    context: &Context,
    store: &mut dyn WriteStore,
    (id, number): (u64, u64),
    swap: Swap,
) -> Result<(), Refusal> {
    let (branch, seen) = (in_incarnation(store, id, number)?, Observed::default());
    run::on_layer(store, branch, |branched| {
        // `past.present` is the lake's store as it is now.
        branched.branch.check_unfrozen(branched.past.present, context.time_us)?;
        let mut draft = Draft::new(&branched);
        Change::new(context, &mut draft, &seen).commit(swap)?;
        Ok(((), draft.into_writes()))
    })
}

/// Returns the branch, unless it was merged or dropped since the evaluation saw this incarnation.
fn in_incarnation(store: &dyn ReadStore, id: u64, number: u64) -> Result<Branch, Refusal> {
    branches::by_id(store, id).filter(|branch| branch.number == number).ok_or_else(ended)
}

fn ended() -> Refusal {
    Refusal::new(Reason::Conflict, "the branch was merged or dropped meanwhile")
}

/// Runs the expiry of a branch, or removes a part of a layer. Returns false for any other job.
pub fn run_job(context: &Context, store: &mut dyn WriteStore, mut key: &[u8]) -> bool {
    let decoded = <(u8, u64)>::decode_key(&mut key).ok();
    if !key.is_empty() {
        return false;
    }

    match decoded {
        Some((tag::LAKE_BRANCHES, id)) => {
            Change::new(context, store, &Observed::default()).expire_branch(id);
        }
        Some((tag::BRANCH_LAYERS, number)) => {
            let layer = LAYERS.prefix(&number);
            if store.delete_some(&layer, &prefix_end(&layer), STEP_ROWS).next.is_some() {
                store.put_job(&job(tag::BRANCH_LAYERS, number, 0));
            }
        }
        _ => return false,
    }
    true
}

fn job(tag: u8, number: u64, due_us: u64) -> Job {
    Job { key: [&[tag][..], &number.to_be_bytes()].concat(), due_us, payload: Vec::new() }
}

/// Plans the job that drops an unused branch. A use of the branch does not move the job, so the job
/// checks the time of the last use again.
pub(super) fn plan_expiry(store: &mut dyn WriteStore, branch: &Branch) {
    if let Some(due_us) = branch.expires_us() {
        store.put_job(&job(tag::LAKE_BRANCHES, branch.id, due_us));
    }
}

impl Change<'_> {
    fn create_branch(
        &mut self,
        (warehouse, name): (u64, String),
        at: Option<Stamp>,
        expiry_us: Option<u64>,
        replaces: bool,
    ) -> Result<(), Refusal> {
        let lake = self.warehouse(warehouse)?;
        self.check_naming(&lake, &name)?;
        check_name("branch", &name)?;

        // Check the moment before a replaced branch is dropped: that branch may be all that keeps
        // the moment. Its undo rows outlast the drop, because only a later job would remove them.
        if let Some(at) = at {
            self.check_kept(warehouse, at)?;
        }
        if replaces && let Some(old) = branches::find(self.store, warehouse, &name) {
            self.drop_branch(&self.own_branch(old.id)?)?;
        }

        self.check_untagged(warehouse, &name)?;
        self.check_branchable(&lake)?;
        self.check_branch_share(&lake)?;
        self.note_name(&lake, &name);

        // `begin_incarnation` fills in the id, the number and the values that depend on them.
        let (caller, now) = (&self.context.caller, self.stamp);
        let branch = self.begin_incarnation(Branch {
            id: 0,
            number: 0,
            previous: None,
            warehouse,
            name,
            warehouse_location: lake.location,
            incarnation: String::new(),
            at: at.unwrap_or(now),
            user: caller.name.clone(),
            creator: caller.id,
            created: now,
            began: now,
            file_age_us: 0,
            used_us: now.time_us,
            expiry_us,
            version: 0,
            merging: None,
        });

        // An administrator can use every branch, and needs no grant.
        if !self.access().is_full() {
            let grant = Grant { privileges: Usage.into(), grantable: Usage.into() };
            GRANTS.put(self.store, &(branch.securable(), caller.id), &grant);
        }

        plan_expiry(self.store, &branch);
        self.tell_of_branch(&branch, "create branch");
        Ok(())
    }

    fn drop_branch(&mut self, branch: &Branch) -> Result<(), Refusal> {
        branch.check_unfrozen(self.store, self.context.time_us)?;
        self.end_branch(branch);
        self.tell_of_branch(branch, "drop branch");
        Ok(())
    }

    /// Checks that a warehouse can have one more branch.
    fn check_branchable(&mut self, lake: &Warehouse) -> Result<(), Refusal> {
        if branches::all(self.store, lake.id).count() >= BRANCHES_MAX {
            let message = format!("A catalog can have {BRANCHES_MAX} branches. Drop one first");
            return Err(Refusal::new(Reason::TooLarge, message));
        }
        // The search below needs the complete index of folders.
        migration::finish(self.store)?;

        // All branches keep their files below one folder of the warehouse. Earlier releases let a
        // client give that folder to a database or table.
        let folder = root(&lake.location);
        let parts = [Part::Databases, Part::Locations, Part::Paths];
        if parts.into_iter().any(|part| owners::exactly(self.store, part, &folder).is_some()) {
            let message = format!(
                "Branches need the location {folder}, which a database or table has. Find the \
                 owner in quorate.warehouse_folders, copy its content elsewhere, and drop the owner"
            );
            return Err(Refusal::new(Reason::Argument, message));
        }
        Ok(())
    }

    /// Returns a branch that the caller may change or drop.
    fn own_branch(&self, id: u64) -> Result<Branch, Refusal> {
        let branch = branches::by_id(self.store, id).ok_or_else(ended)?;
        if branch.creator != self.context.caller.id {
            let lake = branch.lake(self.store);
            self.check_foreign(&lake, &format!("branch {}", branch.name), &branch.user)?;
        }
        Ok(branch)
    }

    /// Stores a branch with an empty layer and new folders, and keeps its moment. The number of the
    /// first incarnation is the id of the branch.
    fn begin_incarnation(&mut self, branch: Branch) -> Branch {
        let (number, now) = (keys::new_id(self.store), self.stamp);
        let incarnation =
            incarnation(&branch.name, number, &Random::new(&self.context.seed()).id());
        let id = if branch.previous.is_some() { branch.id } else { number };
        let file_age_us = Settings::of_catalog(&branch.lake(self.store)).file_age_us();
        let branch = Branch {
            id,
            number,
            incarnation,
            began: now,
            file_age_us,
            used_us: now.time_us,
            ..branch
        };

        BRANCHES.put(self.store, &branch.key(), &branch);
        let tag = Tag { at: branch.at, user: branch.user.clone(), created: now };
        TAGS.put(self.store, &branch.key(), &tag);
        self.keep_moment(branch.warehouse, &branch.name, branch.at);
        branch
    }

    /// Gives up the moment of an incarnation. A job removes the layer at `due_us`.
    fn end_incarnation(&mut self, branch: &Branch, due_us: u64) {
        // Keep the incarnation's files for a backup, or hand them to the cleanup.
        self.outlive(branch);
        TAGS.delete(self.store, &branch.key());
        self.give_up_moment(branch.warehouse, &branch.name, branch.at.lsn);
        self.store.put_job(&job(tag::BRANCH_LAYERS, branch.number, due_us));
    }

    /// Lets a branch begin again at the moment `at`, which the catalog must still keep. The old
    /// layer stays for `LIFETIME_US`, the time in which a client may repeat a request from before
    /// the merge.
    pub(super) fn renew_branch(&mut self, branch: &Branch, at: Stamp) -> Branch {
        self.end_incarnation(branch, self.stamp.time_us + LIFETIME_US);
        let (previous, version) = (Some(branch.number), branch.version + 1);
        self.begin_incarnation(Branch { at, previous, version, merging: None, ..branch.clone() })
    }

    /// Removes a branch. The job for its expiry stays planned, and does nothing when it finds no
    /// branch.
    pub(super) fn end_branch(&mut self, branch: &Branch) {
        self.end_incarnation(branch, 0);
        BRANCHES.delete(self.store, &branch.key());
        // `REVOKED` has the time at which a user last lost the right on the branch.
        REVOKED.delete(self.store, &branch.id);
        grants::removal::begin(self.store, &branch.securable().content());
    }

    /// Ends the branches of a warehouse that is dropped, which needs `force`.
    pub(super) fn end_branches(&mut self, lake: &Warehouse, force: bool) -> Result<(), Refusal> {
        let all: Vec<_> = branches::all(self.store, lake.id).collect();
        if !all.is_empty() && !force {
            let message = format!("Catalog {} has branches. Drop them, or use FORCE", lake.name);
            return Err(Refusal::new(Reason::NotEmpty, message));
        }

        for branch in &all {
            self.end_branch(branch);
        }
        Ok(())
    }

    /// Drops a branch that was unused for its time of expiry, unless a merge is running.
    fn expire_branch(&mut self, id: u64) {
        let Some(branch) = branches::by_id(self.store, id) else { return };
        let now_us = self.stamp.time_us;
        if branch.expires_us().is_none_or(|due_us| now_us < due_us) {
            plan_expiry(self.store, &branch);
        } else if branch.check_unfrozen(self.store, now_us).is_err() {
            self.store.put_job(&job(tag::LAKE_BRANCHES, id, now_us + PUT_OFF_US));
        } else {
            self.end_branch(&branch);
            self.tell_of_branch(&branch, "drop branch");
        }
    }

    fn tell_of_branch(&mut self, branch: &Branch, action: &str) {
        self.tell_of_tag(branch.lake(self.store), &branch.name, action);
    }
}
