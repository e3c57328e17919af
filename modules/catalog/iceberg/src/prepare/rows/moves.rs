//! Checks the rows of a table that moves under the checks of another database.
//!
//! Rules about rows can be set on a database. Without this check, a rename into that database would
//! bring in rows that no check has seen. The router calls [`Scope::observe_move`] for a command,
//! and a merge calls `inspect` for each table that it renames.
//!
//! *Findings* are the verdicts of the row checks, made from the statistics in manifests. *Switches*
//! are the rule properties of a database and of all around it.

use super::RowChange;
use crate::apply;
use crate::format::metadata::Table;
use crate::format::refusal::Refusal;
use crate::prepare::Scope;
use crate::prepare::appends::Halt;
use crate::shared::draft::Draft;
use crate::state::command::{Action, Command};
use crate::state::holds::Observed;
use crate::state::keys::{self, NAMESPACES, OBJECTS, WAREHOUSES};
use crate::state::model::Object;
use crate::state::rules::Switches;
use crate::state::rules::rows::{Inspected, comes_under_new_checks};

impl Scope<'_> {
    /// Returns the findings on all rows of a table, if a move to a namespace needs any.
    pub(in crate::prepare) fn inspect(
        &self,
        table: &Object,
        namespace: u64,
    ) -> Result<Option<Inspected>, Halt> {
        let [from, to] = [table.namespace, namespace].map(|id| NAMESPACES.get(self.store, &id));
        let warehouse = to.as_ref().and_then(|to| WAREHOUSES.get(self.store, &to.warehouse));
        let Some(warehouse) = &warehouse else { return Ok(None) };
        let [left, switches] = [from, to].map(|at| Switches::of(self.store, warehouse, at));
        let own = keys::definition(self.store, table).properties;
        // Go on only if the new database brings a check of rows that the old one does not.
        if !comes_under_new_checks(table, &own, [&left, &switches]) {
            return Ok(None);
        }

        let Some(json) = self.metadata(&table.metadata).map_err(Halt::Refused)? else {
            // Ask for the metadata file, and let its content stay with the host.
            self.hold(&table.metadata.location);
            return Err(Halt::Read(vec![table.metadata.location.clone()]));
        };
        let new = &Table::parse(&json).map_err(|why| Halt::Refused(why.into()))?;

        // Without an old document, all rows count as new.
        let (object, old) = (Some(table), None);
        let change = RowChange { warehouse, namespace, object, old, new, lists: &[], tables: 1 };
        Ok(Some(Inspected { version: table.version, findings: self.check_rows(&change)? }))
    }

    /// Returns the facts for a command that moves a table under checks of rows, or the need to read
    /// files. Returns `None` for any other command.
    ///
    /// # Errors
    /// Fails if the rules refuse the move with these facts.
    pub fn observe_move(
        &self,
        command: &Command,
    ) -> Result<Option<Result<Observed, Vec<String>>>, Refusal> {
        let Action::Rename { object, namespace, .. } = &command.action else { return Ok(None) };
        let Some(table) = OBJECTS.get(self.store, &object.id) else { return Ok(None) };

        let seen = match self.inspect(&table, *namespace) {
            Ok(None) => return Ok(None),
            Ok(inspected) => Observed { inspected, ..Observed::default() },
            Err(Halt::Read(locations)) => return Ok(Some(Err(locations))),
            Err(Halt::Refused(why)) => return Err(why),
            Err(Halt::Cold) => unreachable!("whole metadata has no cold items"),
        };

        // Try the command with these facts, so that a refused move is not logged.
        let mut draft = Draft::new(self.store);
        let apply::Rehearsal { reply, refused, .. } =
            apply::rehearse_with(self.context, &mut draft, command.clone(), &seen);
        if let Err(why) = reply {
            if let Some(refused) = &refused {
                // Have the refusal of the commit rule recorded all the same.
                refused.announce(self.store);
            }
            return Err(why);
        }
        Ok(Some(Ok(seen)))
    }
}
