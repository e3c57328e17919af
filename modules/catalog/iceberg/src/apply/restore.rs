//! Applies `RESTORE`, which gives a table, database or catalog the content of a point in time (a
//! *moment*). `state::restore` has the overview, and `run_in` calls this file.
//!
//! The evaluation writes a new metadata file for each table that must go back. If that takes
//! several requests, each earlier *step* only stores the pointers to its files, as *drafts*. The
//! last step makes the plan again and runs all changes at one LSN. A restore that does not fit into
//! that one command continues in [`large`].
//!
//! A restore owns up to two tags. `running_restore_<number>` keeps the moment between the steps.
//! `before_restore_<lsn>` keeps the state before the restore for seven days, so that the restore
//! can be undone. Merges get their tags from this file too.
//!
//! A draft is a `Rewound`, stored in `DRAFTS`: the *swap* that will point one table at its new
//! file. An `Ending` is the job that drops one of the two tags. The *reach* of a restore is its
//! table, database or catalog.

use std::collections::BTreeMap;

use quorate_guest::roles::ROOT_ROLE;
use quorate_guest::{Codec, Context, Reply, WriteStore};

use super::moments::TAGS_MAX;
use super::publication::edits::Mode;
use super::{Change, Event};
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::Securable;
use crate::shared::model::Stamp;
use crate::state::branches::reverted::ChangeSource;
use crate::state::command::{Action, Client, Command};
use crate::state::keys::{self, OBJECTS};
use crate::state::model::Warehouse;
use crate::state::moments::JOURNALS;
use crate::state::publication::PUBLICATIONS;
use crate::state::restore::answer::After;
use crate::state::restore::covers::UndoLimit;
use crate::state::restore::ending::{Ending, IDLE_US, RESTORE_TAGS, UNDO_US};
use crate::state::restore::footprints::CommandId;
use crate::state::restore::model::{DRAFTS, End, RESTORES, Reach, Restore, Rewound, Step, Stored};
use crate::state::restore::plan::{Database, Plan};
use crate::state::restore::{CHANGED_MAX, answer, draft, edits, running, too_large};
use crate::state::webhooks::parts;

pub mod large;

/// The maximum number of unfinished restores of one user.
const RUNNING_MAX: usize = 16;
/// The maximum number of undo tags in one catalog for a user who may not create ordinary tags.
const UNDO_TAGS_MAX: u64 = 200;

impl Change<'_> {
    /// Runs a step of a restore. Only the last step changes tables, views and databases. With a
    /// `limit`, the restore is an undo: it restores only the objects that have changed up to one
    /// LSN, or that one command has changed.
    pub(super) fn restore(
        &mut self,
        step: Step,
        limit: Option<UndoLimit>,
    ) -> Result<Reply, Refusal> {
        // Only the first step has `first`, and only the last one has `last`. One step can be both.
        let Step { number, first, rewound, last } = step;
        let is_first = first.is_some();
        let mut restore = match first {
            Some(restore) => restore,
            None => running(self.context, self.store, number)?,
        };
        let warehouse = self.warehouse(restore.warehouse)?;
        let ending = Ending::Restore { number };

        if let Some(end) = last {
            // A restore in a single step has stored no drafts, and has nothing to clean up.
            let stored = if is_first { None } else { Some(number) };
            let reply = self.end_restore(&warehouse, &restore, (stored, rewound), &end, limit)?;
            if !is_first {
                self.forget_restore(number)?;
            }
            return Ok(reply);
        }

        // Without a tag, the moment could pass out of the catalog's retention while the steps run.
        if is_first {
            self.check_room(number)?;
            self.check_kept(warehouse.id, restore.at)?;
            self.put_own_tag(warehouse.id, &ending, restore.at)?;
        }

        // A second draft for a table means that a writer has outdated the first draft. Count such
        // steps, so that the evaluation can give up if the tables keep changing.
        let is_known = |table: &Rewound| DRAFTS.contains(self.store, &(number, table.id));
        restore.repeats += u64::from(rewound.iter().any(is_known));
        RESTORES.put(self.store, &number, &restore);
        let time_us = self.stamp.time_us;
        for rewound in rewound {
            DRAFTS.put(self.store, &(number, rewound.id), &Stored { time_us, rewound });
        }

        // If the client never comes back, a job removes the drafts and the tag.
        ending.plan(self.store, time_us + IDLE_US);
        Ok(Reply::done())
    }

    /// Removes the record, the drafts and the tag of a restore in steps.
    fn forget_restore(&mut self, number: u64) -> Result<(), Refusal> {
        let ending = Ending::Restore { number };
        self.store.delete_job(&ending.key());
        match ending.finish(self.store) {
            Some((warehouse, name)) => self.drop_tag(warehouse, name),
            None => Ok(()),
        }
    }

    /// Checks that the caller can begin a restore in steps.
    fn check_room(&self, number: u64) -> Result<(), Refusal> {
        if RESTORES.contains(self.store, &number) || PUBLICATIONS.contains(self.store, &number) {
            return Err(Refusal::new(Reason::Conflict, "another restore has begun meanwhile"));
        }

        let caller = self.context.caller.id;
        let mut own = RESTORES.iter(self.store).filter(|(_, restore)| restore.user == caller);
        let Some((number, _)) = own.nth(RUNNING_MAX - 1) else { return Ok(()) };
        let message = format!(
            "You have {RUNNING_MAX} unfinished restores. End one, for example with RESUME \
             RESTORE {number}, or wait an hour"
        );
        Err(Refusal::new(Reason::TooLarge, message))
    }

    /// Makes all changes. `stored` is the number under which earlier steps have left drafts.
    fn end_restore(
        &mut self,
        warehouse: &Warehouse,
        restore: &Restore,
        (stored, fresh): (Option<u64>, Vec<Rewound>),
        end: &End,
        limit: Option<UndoLimit>,
    ) -> Result<Reply, Refusal> {
        // The new files were made from the tables as the evaluation saw them. If the plan has
        // another digest now, a table has changed since, so the request must be evaluated again.
        let outdated = || Refusal::new(Reason::Conflict, "a table has changed meanwhile");
        let mut plan = Plan::of(self.store, restore, limit)?;
        if plan.digest() != end.plan {
            return Err(outdated());
        }
        plan.check(&self.access())?;

        // Each table whose content goes back needs a file: from this step, or from an earlier one.
        let mut drafts: BTreeMap<_, _> =
            fresh.into_iter().map(|rewound| (rewound.id, rewound)).collect();
        for item in plan.items.iter().filter(|item| item.rewinds) {
            let stored = || draft(self.context, self.store, warehouse, stored?, item);
            let draft = drafts.remove(&item.id()).or_else(stored).ok_or_else(outdated)?;
            drafts.insert(item.id(), draft);
        }
        let warnings = plan.all_warnings(&drafts);

        // The plan lists every object that may differ from the moment. Keep only those that do. A
        // draft without a swap says that its table has the content of the moment already, so that
        // table changes only if its name does.
        let swaps: BTreeMap<_, _> =
            drafts.into_iter().filter_map(|(id, rewound)| Some((id, rewound.swap?))).collect();
        plan.items.retain(|item| item.changes_name() || swaps.contains_key(&item.id()));
        plan.databases.retain(Database::differs);
        let changed = plan.items.len() + plan.databases.len();
        if changed > CHANGED_MAX {
            return Err(too_large(CHANGED_MAX, "have changed"));
        }
        if changed == 0 {
            return Ok(answer::unchanged(warnings));
        }

        // Keep the present state first, so that the user can undo the restore.
        let tag = self.keep_before(warehouse.id)?;
        self.verdicts.get_mut().judge.moment = Some(restore.at.lsn);
        // One log entry can have several restores and merges. This id tells an undo which of them
        // to take back.
        let command = CommandId::next(self.store, self.stamp.lsn);
        let source = &ChangeSource::Restore { moment: restore.at.lsn };
        self.edit_undoably(warehouse.id, edits::all(&plan, swaps), Mode::Whole, command, source)?;

        let [moment, before] =
            [restore.at.lsn, self.stamp.lsn - 1].map(|lsn| format!("{}:{lsn}", end.generation));
        let undo = answer::undo_for_event(&warehouse.name, end.generation, command);
        self.tell_restore(warehouse, restore, &plan, [&moment, &before], &undo);
        let after = After { store: self.store, catalog: warehouse, command: command.number };
        Ok(answer::restored((after, &restore.reach, &plan), before, tag, warnings))
    }

    /// Keeps the moment before this log entry for [`UNDO_US`]. Returns the name of the tag that
    /// keeps the moment, or `None` if the catalog's retention is long enough.
    pub(super) fn keep_before(&mut self, warehouse: u64) -> Result<Option<String>, Refusal> {
        let Stamp { lsn: now, time_us } = self.stamp;
        let lsn = now - 1;
        let ending = Ending::Undo { warehouse, lsn };
        if self.retains_undo(warehouse) {
            return Ok(None);
        }

        // Commands of one log entry share an LSN, so an earlier one may have made this tag.
        if let Some(name) = ending.find_tag(self.store, warehouse, lsn) {
            return Ok(Some(name));
        }

        self.check_undo_room(warehouse)?;
        ending.plan(self.store, time_us + UNDO_US);
        self.put_own_tag(warehouse, &ending, Stamp { lsn, time_us }).map(Some)
    }

    /// Returns whether the retention keeps the moment before this log entry for [`UNDO_US`].
    pub(super) fn retains_undo(&self, warehouse: u64) -> bool {
        // The journal's floor is the oldest moment that the retention keeps.
        let journal = JOURNALS.get(self.store, &warehouse);
        journal.is_some_and(|journal| {
            journal.retention_us >= UNDO_US && journal.floor.lsn < self.stamp.lsn
        })
    }

    /// Checks that the caller can have one more tag for undo. No older tag is dropped to make room,
    /// because that tag may be the only thing that keeps some table data.
    pub(super) fn check_undo_room(&self, warehouse: u64) -> Result<(), Refusal> {
        let caller = &self.context.caller;
        if caller.roles.contains(&ROOT_ROLE) {
            return Ok(());
        }

        let may_tag = self.access().may_branch(warehouse);
        let max = if may_tag { TAGS_MAX } else { UNDO_TAGS_MAX };
        let own = RESTORE_TAGS.scan_prefix(self.store, &(warehouse, caller.name.clone()));
        if own.filter(|(_, is_undo)| *is_undo).nth(max as usize - 1).is_none() {
            return Ok(());
        }

        let message = format!(
            "You have {max} tags for undo in this catalog; nothing was changed. Each ends \
             after seven days. An administrator can drop some (see SHOW TAGS), or restore for you"
        );
        Err(Refusal::new(Reason::TooLarge, message))
    }

    /// Creates the tag of a restore or merge, without regard to the catalog's limit on tags.
    /// Returns its name.
    fn put_own_tag(&mut self, warehouse: u64, of: &Ending, at: Stamp) -> Result<String, Refusal> {
        let noun = if self.verdicts.get_mut().is_merge { "merge" } else { "restore" };
        let name = of.free_tag(self.store, warehouse, noun);

        // The user has not asked for this tag, so no webhook sends the event `create tag`.
        // `parts::end` with `None` marks the event in that way.
        let first = parts::begin(self.store);
        self.put_tag(warehouse, name.clone(), at)?;
        parts::end(self.store, first, None);

        let key = (warehouse, self.context.caller.name.clone(), name);
        // Count the tag for its user. The value says whether it is a tag for undo.
        RESTORE_TAGS.put(self.store, &key, &matches!(of, Ending::Undo { .. }));
        let (_, _, name) = key;
        Ok(name)
    }

    /// Records the event of the restore as a whole, after the events of its objects. `positions`
    /// are the catalog versions of the moment and of the state before the restore.
    fn tell_restore(
        &mut self,
        warehouse: &Warehouse,
        restore: &Restore,
        plan: &Plan,
        positions: [&str; 2],
        undo: &str,
    ) {
        let (action, on, levels, name) = match &restore.reach {
            Reach::Table { levels, name } => {
                let object = plan.items.first().map(|item| {
                    OBJECTS.get(self.store, &item.id()).unwrap_or_else(|| item.now.object.clone())
                });
                let on = object.map(|object| object.securable(warehouse.id));
                ("restore table", on, levels, Some(name.as_str()))
            }
            Reach::Below(levels) if levels.is_empty() => ("restore catalog", None, levels, None),
            Reach::Below(levels) => {
                let id = keys::namespace_id(self.store, warehouse.id, levels);
                let on = id.map(|id| Securable::database(warehouse.id, id));
                ("restore database", on.or(plan.databases.first().map(|one| one.on)), levels, None)
            }
        };

        let event =
            Event { action, restored: Some(positions), undo: Some(undo), ..Event::default() };
        self.tell(on.unwrap_or(Securable::catalog(warehouse.id)), warehouse, levels, name, &event);
    }
}

/// Runs the job that ends an idle restore or drops an undo tag. Returns false for any other job.
pub fn run_job(context: &Context, store: &mut dyn WriteStore, payload: &[u8]) -> bool {
    let Ok(ending) = Ending::unpack(payload) else { return false };
    if let Some((warehouse, name)) = ending.finish(store) {
        let action = Action::DropTag { warehouse, name };
        // The host may drop any tag, and this one exists.
        let _ = super::run(context, store, Command { action, client: Client::Sql });
    }
    true
}
