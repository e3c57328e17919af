//! Gives a table the content that it had at an earlier moment.
//!
//! The new document is the present one with the branches, tags, schema, partitioning, order and
//! properties of the moment. It keeps all snapshots, and none of its counters goes back.

use std::collections::BTreeSet;

use super::{Change, Json, Numbered, Requirement, Result, Table, ensure};
use crate::iceberg::metadata::additions::LAST_ADDED;
use crate::iceberg::metadata::properties::restored;
use crate::iceberg::metadata::schema::{Index, Schema};
use crate::iceberg::metadata::snapshot::MAIN;
use crate::iceberg::metadata::{Field, Need, Type, sources};

/// A document with the content of a moment.
#[derive(Debug)]
pub struct Restored<T> {
    /// The new document, or `None` if the present one has that content.
    pub document: Option<T>,
    /// The privileges that a commit with the same updates needs.
    pub needs: Vec<Need>,
    /// The differences from the moment that remain.
    pub warnings: Vec<String>,
}

impl<'a> Table<'a> {
    /// Returns the successor of this document, which is at `location`, with the content of `then`.
    ///
    /// # Errors
    /// Fails if the table has lost something of that content, or if engines could not read it.
    pub fn restored(&self, then: &Table<'_>, location: &str, now_ms: i64) -> Result<Restored<Self>> {
        // The schema of the moment has old numbers of columns on purpose.
        let known = [Requirement::LastColumn(self.last_column_id)];
        let mut change = Change::of(self.clone(), &known, now_ms, i64::MIN);
        let mut warnings = Vec::new();
        change.restore_layout(then, &mut warnings)?;
        change.restore_refs(then)?;
        // No requirement of a writer names the schema with which it wrote. With a number left out,
        // each snapshot that was made for the replaced content gets a conflict.
        if change.is_changed && self.format_version > 1 {
            change.table.last_sequence_number = self.last_sequence_number.saturating_add(1);
        }
        change.table.properties = restored(&self.properties, &then.properties, &mut warnings);
        change.is_changed |= change.table.properties != self.properties;
        let document = change.finish(self.last_updated_ms, location)?;
        let needs = document.as_ref().map(|new| self.needs_for(new)).unwrap_or_default();
        Ok(Restored { document, needs, warnings })
    }

    /// Returns the needs of the updates that lead to a restored document.
    fn needs_for(&self, new: &Self) -> Vec<Need> {
        let layout = |of: &Self| (of.current_schema_id, of.default_spec_id, of.default_sort_order_id);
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
    fn restore_layout(&mut self, then: &Table<'_>, warnings: &mut Vec<String>) -> Result<()> {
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
        let wanted = then.schema()?;
        let is_kept = |item: &Numbered<'_>| {
            item.id == then.current_schema_id && Schema::parse(&item.json).is_ok_and(|own| own == wanted)
        };
        if !(table.current_schema_id == then.current_schema_id && table.schemas.iter().any(is_kept)) {
            let schema = with_sources(wanted.clone(), table, warnings)?;
            self.table.current_schema_id = match schema == wanted && table.schemas.iter().any(is_kept) {
                true => then.current_schema_id,
                false => self.number_of(schema)?,
            };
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
        if let Some(id) = self.schemas.add(&self.table.schemas, 0, schema.fingerprint(), fingerprint)? {
            schema.id = id;
            self.table.schemas.push(Numbered { id, json: Json::Owned(schema.to_json()) });
        }
        Ok(self.schemas.resolve(LAST_ADDED).unwrap_or(schema.id))
    }

    fn restore_refs(&mut self, then: &Table<'_>) -> Result<()> {
        let table = &mut self.table;
        let ids: BTreeSet<_> = table.snapshots.iter().map(|snapshot| snapshot.id).collect();
        let heads = then.refs.values().map(|found| found.snapshot_id);
        for id in heads.chain(then.current_snapshot_id) {
            ensure(ids.contains(&id), || format!("it no longer has the snapshot {id}"))?;
        }
        let is_moved = table.current_snapshot_id != then.current_snapshot_id;
        self.is_changed |= is_moved || table.refs != then.refs;
        table.refs.clone_from(&then.refs);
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

/// Adds the columns that later partition specs use. Later snapshots need those specs, and engines
/// cannot read a table that has a spec without its columns.
fn with_sources(mut schema: Schema, table: &Table<'_>, warnings: &mut Vec<String>) -> Result<Schema> {
    let mut used = BTreeSet::new();
    for spec in &table.partition_specs {
        used.extend(sources(&spec.json)?.concat());
    }
    let index = Index::new(&schema)?;
    used.retain(|id| index.get(*id).is_none());
    if used.is_empty() {
        return Ok(schema);
    }
    let present = table.schema()?;
    let index = Index::new(&present)?;
    for name in used.iter().filter_map(|id| Some(&index.get(*id)?.name)) {
        warnings.push(format!("column {name} stays, because a later partition spec uses it"));
    }
    graft(&mut schema.fields, &present.fields, &used)?;
    Ok(schema)
}

/// Copies the fields with the wanted ids, and the structs around them, as optional fields.
fn graft(fields: &mut Vec<Field>, from: &[Field], wanted: &BTreeSet<i32>) -> Result<()> {
    for field in from {
        let mut kind = field.kind.clone();
        if let Type::Struct(inner) = &field.kind {
            let own = fields.iter_mut().find(|own| own.id == field.id);
            if let Some(Field { kind: Type::Struct(own), .. }) = own {
                graft(own, inner, wanted)?;
                continue;
            }
            let mut own = Vec::new();
            graft(&mut own, inner, wanted)?;
            if own.is_empty() {
                continue;
            }
            kind = Type::Struct(own);
        } else if !wanted.contains(&field.id) {
            continue;
        }
        let name = &field.name;
        ensure(fields.iter().all(|own| !own.name.eq_ignore_ascii_case(name)), || {
            format!("a later partition spec uses another column with the name {name}")
        })?;
        fields.push(Field::new(field.id, name, false, kind));
    }
    Ok(())
}
