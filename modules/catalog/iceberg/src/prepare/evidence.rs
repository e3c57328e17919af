//! Adds to a *swap*, the command's change of one table or view, the facts that commit rules need.
//!
//! Rules run when the command is applied, and can read no file then. So each new metadata file
//! passes through [`Scope::add_rule_facts`], which copies the facts into the swap's summary: the
//! *structure* (schema, partitioning and order), and the [`Evidence`] of what has changed. A
//! *binding* attaches a user's rule to a catalog, database or table.
//!
//! `summary.carry` adds one such fact to the summary. *Switches* are the rule properties of the
//! catalog and the databases around a table.

use quorate_guest::Codec;

use super::metadata::Metadata;
use super::{COMMAND_BYTES_MAX, Scope};
use crate::format::metadata::Commit;
use crate::format::metadata::evidence::Evidence;
use crate::state::command::{Action, Swap, Target};
use crate::state::keys::{NAMESPACES, OBJECTS};
use crate::state::model::Warehouse;
use crate::state::rules::structures::STRUCTURES;
use crate::state::rules::{Switches, bindings, merge_only};

/// The size of the swaps of one command, in bytes, above which they leave out facts for rules.
const SWAPS_BYTES_MAX: usize = COMMAND_BYTES_MAX - (16 << 10);

/// The reason for a new document.
#[derive(Clone, Copy)]
pub(super) enum Cause<'c> {
    Commit(&'c Commit<'c>),
    /// A creation or a registration.
    Document,
    /// A restore or a merge, which may also move the table to the rules of another database.
    Restore,
}

impl Scope<'_> {
    /// Completes a swap for the rules. `old` is `None` for a new object or a lost document.
    pub(super) fn add_rule_facts(
        &self,
        warehouse: &Warehouse,
        (old, new): (Option<&Metadata<'_>>, &Metadata<'_>),
        cause: Cause<'_>,
        swap: &mut Swap,
    ) {
        let Swap { target, summary, .. } = swap;
        let existing = match *target {
            Target::New { .. } => None,
            Target::Existing { id, .. } | Target::Replaced { id, .. } => Some(id),
        };

        // The state keeps the structure, so the swap carries it only if it is new.
        let is_stored = existing.is_some_and(|id| STRUCTURES.contains(self.store, &id));
        let is_changed = !is_stored || old.map(Metadata::parts) != Some(new.parts());
        if is_changed {
            summary.carry(&new.parts().structure());
        }

        // Evidence makes the command larger, so it is added only if a rule will read it. A restore
        // or merge may move the table to another database, so any binding in the catalog counts
        // then.
        let is_bound = match cause {
            Cause::Restore => bindings::exist(self.store, warehouse.id),
            _ => self.is_bound(warehouse, target),
        };
        // `rule.merge-only` needs the evidence for the names of the commit's updates. It needs none
        // for an append, which it never lets pass.
        let is_protected = || {
            if summary.operation == "append" {
                return false;
            }
            let Some(object) = existing.and_then(|id| OBJECTS.get(self.store, &id)) else {
                return false;
            };
            let namespace = NAMESPACES.get(self.store, &object.namespace);
            let switches = Switches::of(self.store, warehouse, namespace);
            merge_only::to_direct(&switches, old.unwrap_or(new).properties()).is_some()
        };

        if is_bound || is_protected() {
            let mut evidence = match (old, new) {
                (Some(Metadata::Table(old)), Metadata::Table(new)) => {
                    Evidence::of_table(Some(old), new, summary)
                }
                (_, Metadata::Table(new)) => {
                    let found = Evidence::of_table(None, new, summary);
                    // `moves` are the branches and tags that change. For a new table, those are all
                    // that it has. For an existing table whose old document is lost, they are
                    // unknown.
                    let moves = if existing.is_none() { found.moves } else { None };
                    Evidence { moves, ..found }
                }
                (_, Metadata::View(_)) => Evidence { moves: Some(vec![]), ..Evidence::default() },
            };

            if let Cause::Commit(commit) = cause {
                evidence.name_updates(commit);
            }
            evidence.before = if is_stored { None } else { old.map(|old| old.parts().structure()) };
            summary.carry(&evidence);
            summary.carry_values(old.map(Metadata::properties), new.properties());
        }
    }

    /// Returns whether a binding judges the changes of a table or view.
    pub(super) fn is_bound(&self, warehouse: &Warehouse, target: &Target) -> bool {
        if !bindings::exist(self.store, warehouse.id) {
            return false;
        }

        let (namespace, object) = match *target {
            Target::New { namespace, .. } => (Some(namespace), None),
            Target::Existing { id, .. } | Target::Replaced { id, .. } => {
                (OBJECTS.get(self.store, &id).map(|object| object.namespace), Some(id))
            }
        };
        let namespace = namespace.and_then(|id| NAMESPACES.get(self.store, &id));
        let switches = Switches::of(self.store, warehouse, namespace);
        let has_binding = |id| bindings::BY_PLACE.first(self.store, &(warehouse.id, id)).is_some();
        // Look at the catalog, each database around the object, and the object itself.
        switches.ids().chain(object).any(has_binding)
    }
}

/// Leaves out facts for rules until the swaps fit into a command.
pub(super) fn fit(action: &mut Action) {
    let swaps = match action {
        Action::Commit(swap) => std::slice::from_mut(&mut **swap),
        Action::Transaction { swaps, .. } => swaps,
        _ => return,
    };
    let mut bytes: usize = swaps.iter().map(|swap| swap.pack().len()).sum();
    for swap in swaps {
        if bytes > SWAPS_BYTES_MAX {
            bytes -= swap.pack().len();
            // Rules then lack the large facts, and the next commit brings the structure again.
            swap.summary.lighten();
            bytes += swap.pack().len();
        }
    }
}
