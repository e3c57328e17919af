//! Gives a table the content that it had at an earlier moment.
//!
//! The new document is the present one with the branches, tags, schema, partitioning, order and
//! properties of the moment. It keeps all snapshots, and none of its counters goes back. [`later`]
//! has the other exceptions.

use std::collections::BTreeSet;

use super::{Change, Json, Numbered, Requirement, Result, Table, ensure};
use crate::metadata::additions::LAST_ADDED;
use crate::metadata::holds::is_reserved;
use crate::metadata::mapping::MAPPING;
use crate::metadata::properties::restored;
use crate::metadata::schema::Schema;
use crate::metadata::snapshot::MAIN;
use crate::metadata::{Need, PartitionSpec};
use crate::shared::model::Kind;

pub(super) mod later;

/// A document with the content of a moment.
#[derive(Debug)]
pub struct Restored<T> {
    /// The new document, or `None` if the present one has that content.
    pub document: Option<T>,
    /// The privileges that a commit with the same updates needs.
    pub needs: Vec<Need>,
    /// The differences from the moment that remain.
    pub warnings: Vec<String>,
    /// The names of the parts that change.
    pub parts: Vec<&'static str>,
}

impl<T> Restored<T> {
    /// Replaces the document by what `write` makes of it and of the needs.
    ///
    /// # Errors
    /// Fails if `write` does.
    pub fn try_map<U, E>(
        self,
        write: impl FnOnce(T, &[Need]) -> std::result::Result<U, E>,
    ) -> std::result::Result<Restored<U>, E> {
        let Self { document, needs, warnings, parts } = self;
        let document = document.map(|document| write(document, &needs)).transpose()?;
        Ok(Restored { document, needs, warnings, parts })
    }
}

impl<'a> Table<'a> {
    /// Returns the successor of this document, which is at `location`, with the content of `then`.
    ///
    /// # Errors
    /// Fails if the table has lost something of that content, or if engines could not read it.
    pub fn restored(
        &self,
        then: &Table<'_>,
        location: &str,
        now_ms: i64,
    ) -> Result<Restored<Self>> {
        let mut restored = self.restored_beside(then, None, location, now_ms)?;
        if let Some(new) = &restored.document {
            restored.warnings.extend(later::streams(self, new)?);
        }
        Ok(restored)
    }

    /// Makes that successor. Running writers may also use the schema `other`.
    fn restored_beside(
        &self,
        then: &Table<'_>,
        other: Option<Schema>,
        location: &str,
        now_ms: i64,
    ) -> Result<Restored<Self>> {
        // The schema of the moment has old numbers of columns on purpose.
        let known = [Requirement::LastColumn(self.last_column_id)];
        let mut change = Change::of(self.clone(), &known, now_ms, i64::MIN);
        let mut warnings = Vec::new();
        change.restore_layout(then, other, &mut warnings)?;
        change.restore_refs(then)?;
        // With a number left out, a snapshot that was made for the replaced content gets a conflict
        // even if its branch has not moved.
        if change.is_changed && self.format_version > 1 {
            change.table.last_sequence_number = self.last_sequence_number.saturating_add(1);
        }
        change.table.properties = restored(&self.properties, &then.properties, &mut warnings);
        let mapping = later::mapping(self, then, &mut warnings)?;
        change.table.properties.extend(mapping.map(|text| (MAPPING.to_owned(), text)));
        change.is_changed |= change.table.properties != self.properties;
        let mut document = change.finish(self.last_updated_ms, location)?;
        let needs = document.as_ref().map(|new| self.needs_for(new)).unwrap_or_default();
        let parts = document.as_ref().map(|new| self.parts_for(new)).unwrap_or_default();
        document.iter_mut().for_each(Table::move_guard);
        Ok(Restored { document, needs, warnings, parts })
    }

    /// Works as [`restored`](Self::restored) for a table whose history was replaced since. `source`
    /// is the last document of the earlier history.
    ///
    /// # Errors
    /// As [`restored`](Self::restored).
    pub fn replaced(
        &self,
        mut source: Self,
        then: &Table<'_>,
        now_ms: i64,
    ) -> Result<Restored<Self>> {
        source.location.clone_from(&self.location);
        // A mapping has the field ids of its own history.
        let mapping = source.properties.remove_entry(MAPPING);
        source.properties.clone_from(&self.properties);
        source.properties.remove(MAPPING);
        source.properties.extend(mapping);
        source.format_version = source.format_version.max(self.format_version);
        source.last_updated_ms = source.last_updated_ms.max(self.last_updated_ms).max(now_ms);
        source.last_sequence_number = source.last_sequence_number.max(self.last_sequence_number);
        source.last_column_id = source.last_column_id.max(self.last_column_id);
        source.last_partition_id = source.last_partition_id.max(self.last_partition_id);
        source.next_row_id = source.next_row_id.max(self.next_row_id);
        // A writer of a table with another UUID cannot commit.
        let other = (self.uuid == source.uuid).then(|| self.schema()).transpose()?;
        let Restored { document, mut warnings, .. } =
            source.restored_beside(then, other, "", now_ms)?;
        let mut new = document.unwrap_or(source);
        warnings.extend(later::streams(self, &new)?);
        // A commit may delete the documents in this log, and moments still need that of `source`.
        new.metadata_log.clear();
        let needs = Need::of_replacement(Kind::Table).to_vec();
        Ok(Restored { document: Some(new), needs, warnings, parts: vec!["history of snapshots"] })
    }

    /// Names the parts in which a restored document differs.
    pub(super) fn parts_for(&self, new: &Self) -> Vec<&'static str> {
        let others = |of: &Self| of.own_refs().into_iter().filter(|(name, _)| name != MAIN);
        let is_set = self.refs.get(MAIN).zip(new.refs.get(MAIN));
        let is_set = is_set.is_some_and(|(old, new)| !new.has_settings_of(old));
        let parts = [
            ("rows", self.current_snapshot_id != new.current_snapshot_id),
            ("branches or tags", is_set || others(self).ne(others(new))),
            ("columns", self.current_schema_id != new.current_schema_id),
            ("partitioning", self.default_spec_id != new.default_spec_id),
            ("order", self.default_sort_order_id != new.default_sort_order_id),
            ("properties", self.properties != new.properties),
        ];
        parts.into_iter().filter_map(|(name, differs)| differs.then_some(name)).collect()
    }

    /// Returns the needs of the updates that lead to a restored document.
    fn needs_for(&self, new: &Self) -> Vec<Need> {
        let layout =
            |of: &Self| (of.current_schema_id, of.default_spec_id, of.default_sort_order_id);
        let mut needs = BTreeSet::new();
        if layout(self) != layout(new) || self.properties != new.properties {
            needs.insert(Need::Alter);
        }
        if self.current_snapshot_id != new.current_snapshot_id {
            needs.insert(Need::Update);
        }
        for name in self.refs.keys().chain(new.refs.keys()) {
            let (moves, alters) = match (self.refs.get(name), new.refs.get(name)) {
                (Some(old), Some(new)) if old.is_branch => {
                    (old.snapshot_id != new.snapshot_id, !new.has_settings_of(old))
                }
                (None, Some(_)) if name == MAIN => (true, false),
                (old, new) => (false, old != new),
            };
            needs.extend(moves.then_some(Need::Update));
            needs.extend(alters.then_some(Need::Alter));
        }
        needs.into_iter().collect()
    }
}

impl Change<'_> {
    fn restore_layout(
        &mut self,
        then: &Table<'_>,
        other: Option<Schema>,
        warnings: &mut Vec<String>,
    ) -> Result<()> {
        let table = &mut self.table;
        let old = (table.current_schema_id, table.default_spec_id, table.default_sort_order_id);
        let (spec, order) = then.layout()?;
        for (items, id, json, what) in [
            (&table.partition_specs, then.default_spec_id, spec, "partition spec"),
            (&table.sort_orders, then.default_sort_order_id, order, "sort order"),
        ] {
            let is_kept = items.iter().any(|item| item.id == id && item.json == json);
            ensure(is_kept, || format!("it no longer has the {what} {id}"))?;
        }
        table.default_spec_id = then.default_spec_id;
        table.default_sort_order_id = then.default_sort_order_id;
        let wanted = later::schema(table, then, other, warnings)?;
        later::free_partition_names(table, then, &wanted, warnings)?;
        let is_kept = table.schemas.iter().any(|item| {
            item.id == then.current_schema_id
                && Schema::parse(&item.json).is_ok_and(|own| own == wanted)
        });
        self.table.current_schema_id =
            if is_kept { then.current_schema_id } else { self.number_of(wanted)? };
        if let Some(padded) = later::padded_spec(&self.table, spec)? {
            self.table.default_spec_id = self.number_of_spec(padded)?;
        }
        let table = &self.table;
        let new = (table.current_schema_id, table.default_spec_id, table.default_sort_order_id);
        self.is_layout_changed = old != new;
        self.is_changed |= old != new;
        Ok(())
    }

    /// Returns the id of a schema. Adds it unless the table has an equal one.
    fn number_of(&mut self, mut schema: Schema) -> Result<i32> {
        let fingerprint = |old: &str| Ok(Schema::parse(old)?.fingerprint());
        if let Some(id) =
            self.schemas.add(&self.table.schemas, 0, schema.fingerprint(), fingerprint)?
        {
            schema.id = id;
            self.table.schemas.push(Numbered { id, json: Json::Owned(schema.to_json()) });
        }
        Ok(self.schemas.resolve(LAST_ADDED).unwrap_or(schema.id))
    }

    /// Works as [`number_of`](Self::number_of) for a partition spec.
    fn number_of_spec(&mut self, mut spec: PartitionSpec) -> Result<i32> {
        let fingerprint = |old: &str| Ok(PartitionSpec::parse(old)?.fingerprint());
        let specs = &mut self.table.partition_specs;
        if let Some(id) = self.specs.add(specs, 0, spec.fingerprint(), fingerprint)? {
            spec.id = id;
            specs.push(Numbered { id, json: Json::Owned(spec.to_json()) });
        }
        Ok(self.specs.resolve(LAST_ADDED).unwrap_or(spec.id))
    }

    fn restore_refs(&mut self, then: &Table<'_>) -> Result<()> {
        let table = &mut self.table;
        let ids: BTreeSet<_> = table.snapshots.iter().map(|snapshot| snapshot.id).collect();
        let heads = then.refs.values().map(|found| found.snapshot_id);
        for id in heads.chain(then.current_snapshot_id) {
            ensure(ids.contains(&id), || format!("it no longer has the snapshot {id}"))?;
        }
        let is_moved = table.current_snapshot_id != then.current_snapshot_id;
        let own = then.refs.iter().filter(|(name, _)| !is_reserved(name));
        let held = table.refs.iter().filter(|(name, _)| is_reserved(name));
        let refs = own.chain(held).map(|(name, found)| (name.clone(), found.clone())).collect();
        self.is_changed |= is_moved || table.refs != refs;
        table.refs = refs;
        table.current_snapshot_id = then.current_snapshot_id;
        if let Some(id) = then.current_snapshot_id.filter(|_| is_moved) {
            // The clock of the last writer may be ahead.
            let last = table.snapshot_log.last().map_or(i64::MIN, |(time, _)| *time);
            table.last_updated_ms = table.last_updated_ms.max(last);
            table.snapshot_log.push((table.last_updated_ms, id));
        }
        Ok(())
    }
}
