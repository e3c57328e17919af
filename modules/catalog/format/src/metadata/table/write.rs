//! Writes a metadata document.

use std::ops::Range;

use super::{Result, Table, check};
use crate::metadata::json::Output;
use crate::metadata::outline::List;
use crate::metadata::partition::PartitionSpec;

/// Room for the fields of a document beside those that are copied, in bytes.
const FIELDS_BYTES: usize = 2048;

/// The offsets of the items of each [`List`] in a document.
pub(in super::super) type Items = [Vec<Range<usize>>; 5];

impl Table<'_> {
    /// Returns the document as JSON. Parts that were not changed are copied as they were read.
    ///
    /// # Errors
    /// Fails in format version 1 if the partition spec that is in use is invalid.
    pub fn to_json(&self) -> Result<Vec<u8>> {
        self.written().map(|(json, _)| json)
    }

    /// Returns the document and the places of its items.
    pub(in super::super) fn written(&self) -> Result<(Vec<u8>, Items)> {
        let (mut out, mut items) = (Output::with_capacity(self.size()), Items::default());
        out.open('{');
        out.field("format-version").number(self.format_version);
        if let Some(uuid) = &self.uuid {
            out.field("table-uuid").string(uuid);
        }
        out.field("location").string(&self.location);
        if self.format_version > 1 {
            out.field("last-sequence-number").number(self.last_sequence_number);
        }
        out.field("last-updated-ms").number(self.last_updated_ms);
        out.field("last-column-id").number(self.last_column_id);
        self.write_layout(&mut out, &mut items)?;
        out.field("properties").map(&self.properties);
        self.write_snapshots(&mut out, &mut items);
        for (name, json) in &self.others {
            out.field(name).raw(json);
        }
        out.close('}');
        Ok((out.into_bytes(), items))
    }

    /// Estimates the length of the document, so that the output rarely grows.
    fn size(&self) -> usize {
        let numbered = [&self.schemas, &self.partition_specs, &self.sort_orders];
        let numbered = numbered.into_iter().flatten().map(|item| item.json.len() + 1);
        let snapshots = self.snapshots.iter().map(|snapshot| snapshot.json.len() + 1);
        let files = self.statistics.iter().chain(&self.partition_statistics);
        let files = files.map(|(_, json)| json.len() + 1);
        let properties =
            self.properties.iter().map(|(key, value)| key.len() + value.len() * 5 / 4 + 8);
        let entries = self.metadata_log.iter().map(|entry| entry.len() + 1);
        let lists: usize =
            numbered.chain(snapshots).chain(files).chain(properties).chain(entries).sum();
        let others = self.others.iter().chain(&self.encryption_keys);
        let others: usize = others.map(|(name, json)| name.len() + json.len() + 4).sum();
        let refs: usize = self.refs.keys().map(|name| name.len() + 200).sum();
        let schema = check::find(&self.schemas, self.current_schema_id, "schema");
        let copy = schema.ok().filter(|_| self.format_version == 1).map_or(0, str::len);
        lists + others + refs + copy + 70 * self.snapshot_log.len() + FIELDS_BYTES
    }

    /// Writes schemas, partition specs and sort orders. Readers of format version 1 also want the
    /// ones that are in use in fields of their own.
    fn write_layout(&self, out: &mut Output, items: &mut Items) -> Result<()> {
        if self.format_version == 1 {
            out.field("schema").raw(check::find(&self.schemas, self.current_schema_id, "schema")?);
        }
        out.field("current-schema-id").number(self.current_schema_id);
        let schemas = self.schemas.iter().map(|schema| &*schema.json);
        items[List::Schemas as usize] = listed(out.field("schemas"), schemas);
        if self.format_version == 1 {
            let spec = check::find(&self.partition_specs, self.default_spec_id, "partition spec")?;
            out.field("partition-spec").raw(&PartitionSpec::parse(spec)?.fields_to_json());
        }
        out.field("default-spec-id").number(self.default_spec_id);
        out.field("partition-specs").list(self.partition_specs.iter().map(|spec| &*spec.json));
        out.field("last-partition-id").number(self.last_partition_id);
        out.field("default-sort-order-id").number(self.default_sort_order_id);
        out.field("sort-orders").list(self.sort_orders.iter().map(|order| &*order.json));
        Ok(())
    }

    fn write_snapshots(&self, out: &mut Output, items: &mut Items) {
        match self.current_snapshot_id {
            Some(id) => out.field("current-snapshot-id").number(id),
            None if self.format_version < 3 => out.field("current-snapshot-id").number(-1),
            None => out.field("current-snapshot-id").raw("null"),
        }
        if self.format_version >= 3 {
            out.field("next-row-id").number(self.next_row_id);
        }
        if !self.encryption_keys.is_empty() {
            out.field("encryption-keys").list(self.encryption_keys.iter().map(|(_, key)| &**key));
        }
        out.field("refs").open('{');
        for (name, reference) in &self.refs {
            out.field(name);
            reference.write(out);
        }
        out.close('}');
        let snapshots = self.snapshots.iter().map(|snapshot| &*snapshot.json);
        items[List::Snapshots as usize] = listed(out.field("snapshots"), snapshots);
        let files = self.statistics.iter().map(|(_, file)| &**file);
        items[List::Statistics as usize] = listed(out.field("statistics"), files);
        let files = self.partition_statistics.iter().map(|(_, file)| &**file);
        items[List::PartitionStatistics as usize] =
            listed(out.field("partition-statistics"), files);
        out.field("snapshot-log").open('[');
        for (time, snapshot) in &self.snapshot_log {
            out.open('{');
            let start = out.len() - 1;
            out.field("timestamp-ms").number(*time);
            out.field("snapshot-id").number(*snapshot);
            out.close('}');
            items[List::SnapshotLog as usize].push(start..out.len());
        }
        out.close(']');
        out.field("metadata-log").list(self.metadata_log.iter().map(|entry| &**entry));
    }
}

/// Writes an array of values that are JSON already. Returns their offsets.
fn listed<'t>(out: &mut Output, texts: impl Iterator<Item = &'t str>) -> Vec<Range<usize>> {
    out.open('[');
    let write = |text: &str| {
        out.raw(text);
        out.len() - text.len()..out.len()
    };
    let items = texts.map(write).collect();
    out.close(']');
    items
}
