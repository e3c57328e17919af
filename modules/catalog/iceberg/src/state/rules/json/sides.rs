//! Finds the structures before and after a change, and the parts in which the two sides differ.
//!
//! A *structure* is a table's schema, partitioning and order. A *side* is the table before or after
//! the change. The [JSON for rules](super) gets the structures and its member `changed` from here.
//!
//! A *case* is the change as a rule sees it, and its `summary` describes the new metadata file, if
//! any. `is_replaced` says that this file does not continue the old one. A part of a structure is
//! `None` if it is unknown.

use super::structure::StructureMembers;
use super::{FullCase, Operation};
use crate::format::metadata::structure::Structure;
use crate::state::rules::structures::{self, STRUCTURES};

/// The words of the member `changed`.
const PARTS: [&str; 8] = [
    "database",
    "name",
    "location",
    "format-version",
    "properties",
    "schema",
    "partition",
    "order",
];

/// The structures of the two sides of a change.
pub struct ChangeSides<'a> {
    case: &'a FullCase<'a>,
    old: Structure,
    /// `None` if the old structure stays.
    new: Option<Structure>,
}

impl<'a> ChangeSides<'a> {
    /// `old` is the structure before the change, if the command has it.
    pub fn of(case: &'a FullCase<'a>, old: Option<Structure>) -> Self {
        let old = old.or_else(|| STRUCTURES.get(case.store, &case.object.id)).unwrap_or_default();
        Self { case, old, new: case.summary.and_then(structures::after) }
    }

    /// Returns the members of the sides that exist and are shown.
    pub fn members(&self, shown: super::ShownMembers) -> [Option<StructureMembers>; 2] {
        let [shows_before, shows_after] = shown;
        let has_before = shows_before && self.case.before.is_some();
        let has_after = shows_after && self.case.after.is_some();

        let before = has_before.then(|| StructureMembers::of(&self.old));
        let after = has_after.then(|| match (&self.new, &before) {
            (None, Some(same)) => same.clone(),
            (new, _) => StructureMembers::of(new.as_ref().unwrap_or(&self.old)),
        });
        [before, after]
    }

    /// Names the parts that change. A part that may have changed counts.
    pub fn changed(&self) -> impl Iterator<Item = &'static str> {
        let FullCase { operation, before, after, summary, is_replaced, .. } = *self.case;
        let differs = |part: fn(&Structure) -> &Option<String>| {
            self.new.as_ref().is_some_and(|new| part(new).is_none() || part(new) != part(&self.old))
        };

        // The flags are in the order of `PARTS`.
        let flags = match (before, after) {
            (Some(old), Some(new)) => [
                old.levels != new.levels,
                old.name != new.name,
                old.location != new.location,
                old.format != new.format,
                old.definition.properties != new.definition.properties
                    || summary.is_some_and(|it| !is_replaced && !it.properties.is_empty()),
                match is_replaced {
                    true => differs(|it| &it.schema),
                    false => summary.is_some_and(|it| it.columns.is_some()),
                },
                differs(|it| &it.spec),
                differs(|it| &it.order),
            ],
            // All parts of a new object count as changed, and none of a dropped or recovered one.
            _ => [after.is_some() && operation != Operation::Recover; 8],
        };
        PARTS.into_iter().zip(flags).filter_map(|(name, is_changed)| is_changed.then_some(name))
    }
}
