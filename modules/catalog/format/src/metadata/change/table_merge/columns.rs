//! The step of a table merge that keeps properties in line with the merged columns.
//!
//! Some properties name columns. If the branch renames the column `a` to `b` while the main catalog
//! sets `write.metadata.metrics.column.a`, the merged table must get
//! `write.metadata.metrics.column.b`. Lists of columns and the name mapping are adapted too.
//!
//! [`ColumnChanges`] tells what such a change means for the rows of the other side.

use std::collections::BTreeMap;

use super::{MergeDocuments, conflict};
use crate::metadata::mapping::{MAPPING, Mapping};
use crate::metadata::properties::{COLUMN_LISTS, OF_COLUMN};
use crate::metadata::schema::Index;
use crate::metadata::{Result, Table};

/// The effect of one side's change of the columns on the rows that the other side writes.
#[derive(Default)]
pub struct ColumnChanges {
    /// True if such rows get other values: by a default, or because a name means another column.
    pub changes_values: bool,
    /// True if a column is renamed or dropped.
    pub changes_names: bool,
}

impl ColumnChanges {
    /// Compares the current schemas of the base and of one side.
    ///
    /// # Errors
    /// Fails if a schema is invalid.
    pub fn between(base: &Table<'_>, side: &Table<'_>) -> Result<Self> {
        let mut changes = Self::default();
        if base.current_schema_id == side.current_schema_id {
            return Ok(changes);
        }

        let (old, new) = (base.schema()?, side.schema()?);
        let (before, after) = (Index::new(&old)?, Index::new(&new)?);
        for (id, name) in after.names() {
            let is_filled =
                before.get(id).is_none() && after.get(id).is_some_and(|field| field.has_default);
            let takes_name = before.find(name).is_some_and(|earlier| earlier != id);
            changes.changes_values |= is_filled || takes_name;
        }
        changes.changes_names = before.names().any(|(id, name)| after.find(name) != Some(id));
        Ok(changes)
    }
}

impl MergeDocuments<'_, '_> {
    /// Changes the properties of `new` as if the change of the columns had come last.
    pub(super) fn follow_columns(&self, new: &mut Table<'_>) -> Result<()> {
        let Self { lake, base, fork, .. } = *self;
        if lake.current_schema_id == fork.current_schema_id {
            return Ok(());
        }

        let changer = if lake.current_schema_id == new.current_schema_id { lake } else { fork };
        let (old, now) = (base.schema()?, new.schema()?);
        let (before, after) = (Index::new(&old)?, Index::new(&now)?);

        // Returns the name that a column of the base has now, or `None` for a dropped column.
        let renamed = |name: &str| {
            let Some(id) = before.find(name).filter(|id| after.find(name) != Some(*id)) else {
                return Some(name.to_owned());
            };
            Some(after.get(id)?.name.clone())
        };

        // The side that has changed the columns has set its properties for the new names. Only the
        // values of the other side need to be adapted.
        let (kept, to_adapt): (BTreeMap<_, _>, BTreeMap<_, _>) =
            std::mem::take(&mut new.properties)
                .into_iter()
                .partition(|(name, value)| changer.properties.get(name) == Some(value));
        new.properties = kept;
        for (mut name, mut value) in to_adapt {
            if name == MAPPING {
                let mut mapping = Mapping::parse(&value)?;
                let has_files = !(lake.snapshots.is_empty() && fork.snapshots.is_empty());
                mapping.follow([&old.fields, &now.fields], has_files)?;
                value = mapping.to_json();
            } else if COLUMN_LISTS.contains(&&*name) {
                value =
                    Vec::from_iter(value.split(',').filter_map(|it| renamed(it.trim()))).join(",");
            } else if let Some(start) = OF_COLUMN.iter().find(|start| name.starts_with(*start)) {
                let Some(column) = renamed(&name[start.len()..]) else { continue };
                name = format!("{start}{column}");
            }

            if new.properties.insert(name.clone(), value.clone()).is_some_and(|it| it != value) {
                return conflict(format!("main and the branch have both changed {name}"));
            }
        }
        Ok(())
    }
}
