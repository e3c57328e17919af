//! The steps of a table merge for all but snapshots: the layout, the properties, statistics, and
//! the query of a view.
//!
//! The *shape* of a table is its current schema, partition spec and format version. Its *layout* is
//! the shape and the sort order.
//!
//! Files carry the ids of columns, partition fields, specs and orders. So a merge never gives one
//! of these another id, and refuses an id with two meanings.

use std::collections::{BTreeMap, BTreeSet};

use super::{MergeDocuments, conflict, either};
use crate::metadata::properties::{governs_encryption, is_guard};
use crate::metadata::schema::{Index, Narrower, Schema};
use crate::metadata::{Numbered, Result, SnapshotFacts, Table, View};

type Properties = BTreeMap<String, String>;

/// The names of the parts of a [`shape`].
const SHAPE: [&str; 3] = ["the columns", "the partitioning", "the format version"];

/// Returns the parts of a table on which the validity of new files depends.
fn shape(table: &Table<'_>) -> [i32; 3] {
    [table.current_schema_id, table.default_spec_id, table.format_version.into()]
}

/// Returns the shape and the sort order.
pub(super) fn layout(table: &Table<'_>) -> ([i32; 3], i32) {
    (shape(table), table.default_sort_order_id)
}

/// Returns the statistics files and the encryption keys, for a comparison.
pub(super) fn files<'t>(table: &'t Table<'t>) -> impl PartialEq + 't {
    (&table.statistics, &table.partition_statistics, &table.encryption_keys)
}

impl<'a> MergeDocuments<'_, 'a> {
    /// Fails if both sides have changed the shape, or if the rows of one side may not fit the shape
    /// of the other side.
    pub(super) fn check_layout(&self, has_branch_written: bool) -> Result<()> {
        let Self { lake, base, fork, .. } = *self;
        let changed = |side| (0..SHAPE.len()).find(|at| shape(side)[*at] != shape(base)[*at]);
        let misfit = match [lake, fork].map(|side| changed(side).map(|at| SHAPE[at])) {
            [Some(ours), Some(theirs)] if ours == theirs => {
                return conflict(format!("main and the branch have both changed {ours}"));
            }
            [Some(ours), Some(theirs)] => {
                return conflict(format!("main has changed {ours}, and the branch {theirs}"));
            }
            [Some(_), None] if has_branch_written => {
                // The branch has written its rows for the shape of the base.
                let (old, new) = (base.schema()?, lake.schema()?);
                let (before, after) = (Index::new(&old)?, Index::new(&new)?);
                let drops = before.names().any(|(id, _)| after.get(id).is_none());
                let upgrades = lake.format_version != base.format_version;
                let why = tightening(&old, &new).or(drops.then_some("dropped a column"));
                why.or(upgrades.then_some("changed the format version"))
                    .zip(Some(["main", "the branch"]))
            }
            [None, Some(_)] if self.has_lake_written => {
                // The lake has written its rows for the shape of the base.
                tightening(&base.schema()?, &fork.schema()?).zip(Some(["the branch", "main"]))
            }
            _ => None,
        };

        match misfit {
            Some((why, [changer, writer])) => {
                conflict(format!("{changer} has {why}, and {writer} has changed rows"))
            }
            None => Ok(()),
        }
    }

    /// Gives `new` the layout of the side that has changed the layout, and all that `added` needs.
    pub(super) fn take_layout(&self, new: &mut Table<'a>, added: &[SnapshotFacts]) -> Result<()> {
        let Self { base, fork, .. } = *self;
        if added.is_empty() && layout(base) == layout(fork) {
            return Ok(());
        }

        // Compare the counters, and not the schemas: a column that was added and dropped again has
        // left values under its id in files.
        let last = |[lake, base, fork]: [i32; 3], what: &str| match lake.min(fork) > base {
            true => conflict(format!("main and the branch have given the same ids to {what}")),
            false => Ok(lake.max(fork)),
        };
        new.last_column_id = last(self.each(|it| it.last_column_id), "new columns")?;
        new.last_partition_id = last(self.each(|it| it.last_partition_id), "partition fields")?;

        new.current_schema_id = either(self.each(|it| it.current_schema_id), SHAPE[0])?;
        new.default_spec_id = either(self.each(|it| it.default_spec_id), SHAPE[1])?;
        new.format_version = either(self.each(|it| it.format_version), SHAPE[2])?;
        new.default_sort_order_id =
            either(self.each(|it| it.default_sort_order_id), "the sort order")?;

        // The fork also has the schemas that an expiry has removed from the lake.
        let mut used: BTreeSet<_> = added.iter().filter_map(|one| one.schema_id).collect();
        used.insert(fork.current_schema_id);
        let inherited = base.schemas.iter().map(|one| one.id).max();
        let is_needed = |one: &&Numbered<'_>| Some(one.id) > inherited || used.contains(&one.id);
        unite(&mut new.schemas, fork.schemas.iter().filter(is_needed), "schemas")?;

        // Only manifests tell which of these a snapshot needs.
        unite(&mut new.partition_specs, &fork.partition_specs, "partition specs")?;
        unite(&mut new.sort_orders, &fork.sort_orders, "sort orders")
    }
}

/// Names a change of a schema after which rows that fit `old` may be invalid.
fn tightening(old: &Schema, new: &Schema) -> Option<&'static str> {
    let mut narrower = Narrower::default();
    new.clone().widen(old, &mut narrower);
    let changes = [
        (!narrower.optional.is_empty(), "made a column required"),
        (!narrower.widened.is_empty() || !narrower.incompatible.is_empty(), "replaced a type"),
        (old.identifier_field_ids != new.identifier_field_ids, "changed the identifier fields"),
    ];
    changes.into_iter().find_map(|(is_made, name)| is_made.then_some(name))
}

/// Adds the items that `all` lacks. Two different items with one id are a conflict.
fn unite<'i, 'a: 'i>(
    all: &mut Vec<Numbered<'a>>,
    items: impl IntoIterator<Item = &'i Numbered<'a>>,
    what: &str,
) -> Result<()> {
    let positions: BTreeMap<_, _> = all.iter().map(|one| one.id).zip(0_usize..).collect();
    for item in items {
        match positions.get(&item.id) {
            None => all.push(item.clone()),
            Some(at) if all[*at] == *item => {}
            Some(_) => {
                let id = item.id;
                return conflict(format!("main and the branch have two {what} with the id {id}"));
            }
        }
    }

    if all.len() > positions.len() {
        all.sort_by_key(|one| one.id);
    }
    Ok(())
}

/// Gives `new` the encryption keys of the fork, and the fork's statistics of the snapshots that
/// `new` has.
pub(super) fn take_files<'a>(fork: &Table<'a>, new: &mut Table<'a>) {
    let ids = new.snapshot_ids();
    for (all, further) in [
        (&mut new.statistics, &fork.statistics),
        (&mut new.partition_statistics, &fork.partition_statistics),
    ] {
        let further: BTreeMap<_, _> = further.iter().cloned().collect();
        all.retain(|(id, _)| !further.contains_key(id));
        all.extend(further.into_iter().filter(|(id, _)| ids.contains(id)));
    }

    for key in &fork.encryption_keys {
        if new.encryption_keys.iter().all(|(id, _)| *id != key.0) {
            new.encryption_keys.push(key.clone());
        }
    }
}

/// Merges properties by name. [Guards](is_guard) stay as they are in the lake.
pub(super) fn properties(
    sides: [&Properties; 3],
    warnings: &mut Vec<String>,
) -> Result<Properties> {
    let [lake, base, fork] = sides;
    let mut merged = lake.clone();
    let mut guards = Vec::new();

    let differs = |name: &&String| [lake, base].iter().all(|it| it.get(*name) != fork.get(*name));
    for name in base.keys().chain(fork.keys()).filter(differs).collect::<BTreeSet<_>>() {
        if governs_encryption(name, lake) {
            return conflict("the branch has changed the encryption");
        }
        if is_guard(name) {
            guards.push(name.as_str());
            continue;
        }
        match either(sides.map(|it| it.get(name)), &format!("the property {name}"))? {
            Some(value) => merged.insert(name.clone(), value.clone()),
            None => merged.remove(name),
        };
    }

    warnings.extend(kept_guards(guards));
    Ok(merged)
}

/// Returns the warning for guards whose values on the branch do not reach the lake.
pub fn kept_guards<'n>(names: impl IntoIterator<Item = &'n str>) -> Option<String> {
    let names = super::super::restore::later::listed(names.into_iter())?;
    Some(format!("a merge does not change the property {names}. Set the value in main"))
}

impl View<'_> {
    /// Returns a view with the query and the properties that this view gets by a merge.
    ///
    /// # Errors
    /// Fails with the reason of a conflict.
    pub fn merged(&self, [base, fork]: [&Self; 2], warnings: &mut Vec<String>) -> Result<Self> {
        // Two views have the same query if restoring one to the other needs no other version.
        let differ = |one: &View<'_>, other: &View<'_>| -> Result<bool> {
            let changed = one.restored(other, 0)?.document;
            Ok(changed.is_some_and(|new| new.current_version_id != one.current_version_id))
        };

        let is_replaced = differ(base, fork)? && differ(self, fork)?;
        if is_replaced && differ(base, self)? {
            return conflict("main and the branch have both changed the query");
        }
        let properties = properties([self, base, fork].map(|it| &it.properties), warnings)?;
        Ok(Self { properties, ..if is_replaced { fork } else { self }.clone() })
    }
}
