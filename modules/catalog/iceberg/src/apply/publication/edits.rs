//! Runs the *edits* of a restore or merge: ordinary changes that take effect together.
//!
//! Each edit runs as the command that a client would send, so privileges, commit rules and events
//! need no second implementation. An edit is *portable*: it names a database by its levels, because
//! an earlier edit may create that database. This file resolves such names, and runs the checks
//! that the [`Mode`] asks for.
//!
//! The *gate* stops a change that a publication's lock covers. *Footprints* are the rows that say
//! which objects a command has changed.

use crate::apply::Change;
use crate::format::refusal::Refusal;
use crate::state::branches::reverted::ChangeSource;
use crate::state::command::{Action, Target};
use crate::state::keys::{self, DROPPED_PLACES, OBJECT_NAMES, OBJECTS, name_key};
use crate::state::lifecycle::content;
use crate::state::model::Place;
use crate::state::publication::{PortableChange, PublicationEdit};
use crate::state::restore::footprints::{CommandId, Recording};
use crate::state::webhooks::{next_change, parts};

/// The stage in which edits run, which decides their checks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// One command runs all edits with all checks. Right after the edits, the caller must record
    /// the event of the whole restore or merge.
    Whole,
    /// A publication tries a batch, with privileges and rules. It holds the lock, and so skips the
    /// gate.
    Checked,
    /// A publication settles a batch, which was checked when it was tried.
    Unchecked,
}

impl Change<'_> {
    /// Runs edits in a warehouse. The caller knows that nothing else has changed their objects.
    pub(in crate::apply) fn edit(
        &mut self,
        warehouse: u64,
        edits: Vec<PublicationEdit>,
        mode: Mode,
    ) -> Result<(), Refusal> {
        let verdicts = self.verdicts.get_mut();
        verdicts.is_restore = !verdicts.is_merge;
        verdicts.is_exempt = mode == Mode::Unchecked;

        let first = parts::begin(self.store);
        // The heading names the object in an error.
        for PublicationEdit { heading, portable } in edits {
            self.run_change(warehouse, portable, mode)
                .map_err(|why| Refusal::new(why.reason, format!("{heading}: {}", why.message)))?;
        }

        // Mark the events as parts, so that a webhook which sends the whole can skip them.
        if mode == Mode::Whole {
            let whole = next_change(self.store);
            parts::end(self.store, first, Some(whole));
        }
        Ok(())
    }

    /// Works as [`edit`](Self::edit), and leaves the footprints that the undo of `command` needs.
    pub(in crate::apply) fn edit_undoably(
        &mut self,
        warehouse: u64,
        edits: Vec<PublicationEdit>,
        mode: Mode,
        command: CommandId,
        source: &ChangeSource,
    ) -> Result<(), Refusal> {
        let recording = Recording::begin(self.store, command, &edits);
        self.edit(warehouse, edits, mode)?;
        recording.finish(self.store, warehouse, source);
        Ok(())
    }

    /// Turns a portable change into an action, checks the action, and runs it.
    fn run_change(
        &mut self,
        warehouse: u64,
        portable: PortableChange,
        mode: Mode,
    ) -> Result<(), Refusal> {
        let action = match portable {
            PortableChange::Run(action) => action,
            PortableChange::Merge(merged) => return self.commit_merged(warehouse, *merged, mode),
            // `predecessor` is the record of a table or view from before the merge. The rules
            // compare it with the object that has the same name now.
            PortableChange::Compare(predecessor) => return self.hear_of_successor(&predecessor),
            // The results of the row checks, for the rename in the next edit.
            PortableChange::Inspected(findings) => {
                self.verdicts.get_mut().inspected = Some(*findings);
                return Ok(());
            }
            PortableChange::Commit(mut swap) => {
                // An earlier edit, such as a recovery, may have raised the version.
                if let Target::Existing { id, version } | Target::Replaced { id, version } =
                    &mut swap.target
                {
                    *version = OBJECTS.get(self.store, id).map_or(*version, |now| now.version);
                }
                Action::Commit(swap)
            }
            // Free the name of an object that is renamed later, so that objects can exchange names.
            PortableChange::Vacate(object) => {
                OBJECT_NAMES.delete(self.store, &name_key(object.namespace, &object.name));
                return Ok(());
            }
            // Rename or recover an object into the database that has these levels by now.
            PortableChange::Enter { levels, mut action } => {
                if let Action::Rename { namespace, .. }
                | Action::Recover { to: (namespace, _), .. } = &mut action
                {
                    let found = keys::namespace_id(self.store, warehouse, &levels);
                    *namespace = found.ok_or_else(|| Refusal::no_namespace(&levels))?;
                }
                action
            }
        };

        if mode != Mode::Unchecked {
            self.check_privileges(&action)?;
            self.check_unprotected(&action)?;
        }
        if mode == Mode::Whole {
            self.pass_gate(&action)?;
        }

        match action {
            Action::DropNamespace { namespace } => self.detach(namespace, mode),
            action => self.run(action, false).map(drop),
        }
    }

    /// Drops an empty namespace. An ordinary drop also removes some content of namespaces that were
    /// dropped earlier. This one leaves that work to jobs, because webhooks would take its events
    /// for parts of the restore or merge.
    fn detach(&mut self, id: u64, mode: Mode) -> Result<(), Refusal> {
        let Place { warehouse, namespace } = self.place(id)?;

        // A publication skips this check, and relies on its evaluation. Its earlier batches may
        // have deleted more names from the namespace than one command can scan past.
        if mode == Mode::Whole {
            self.check_empty(&namespace)?;
        }

        let dropped = self.dropped(warehouse, namespace.levels);
        content::detach(self.store, self.stamp, id, &dropped);
        // This table lists the places whose content jobs must still drop. This one has none.
        DROPPED_PLACES.delete(self.store, &id);
        Ok(())
    }
}
