//! Documents that leave out what the specification allows, but engines need.

use serde_json::value::RawValue;

use super::read::KNOWN;
use super::{MAIN, Numbered, Object, Result, Snapshot, Table};
use crate::metadata::json::{Output, text_of};
use crate::metadata::partition::PartitionSpec;

impl Table<'_> {
    /// Completes the snapshots. Returns whether the document from which the table was read has all
    /// that the table has now. If not, engines need a new one.
    ///
    /// # Errors
    /// Fails if the document is invalid.
    pub fn complete(&mut self, document: &[u8]) -> Result<bool> {
        let mut is_complete = self.is_stated_in(&Object::parse(text_of(document)?)?)?;
        for snapshot in &mut self.snapshots {
            if let Some(json) = completed(snapshot)? {
                (snapshot.json, is_complete) = (json.into(), false);
            }
        }
        Ok(is_complete)
    }

    /// Returns whether the parser has filled in nothing but empty lists and maps.
    fn is_stated_in(&self, document: &Object<'_>) -> Result<bool> {
        let states = |list: &str, chosen: &str, parsed: &[Numbered<'_>]| -> Result<bool> {
            let items = document.get::<Vec<&RawValue>>(list)?.unwrap_or_default();
            let is_equal =
                items.into_iter().map(RawValue::get).eq(parsed.iter().map(|one| &*one.json));
            Ok(is_equal && document.raw(chosen).is_some())
        };
        let old_spec = document.raw("partition-spec").map(PartitionSpec::parse_fields);
        let has_old_fields = document.raw("schema").is_some()
            && old_spec.is_some_and(|fields| {
                fields.is_ok_and(|fields| fields.iter().all(|field| field.field_id.is_some()))
            });
        let refs = document.get::<super::BTreeMap<String, &RawValue>>("refs")?;
        Ok(states("schemas", "current-schema-id", &self.schemas)?
            && states("partition-specs", "default-spec-id", &self.partition_specs)?
            && states("sort-orders", "default-sort-order-id", &self.sort_orders)?
            && document.raw("last-partition-id").is_some()
            && (self.format_version > 1 || has_old_fields)
            && refs.is_some_and(|refs| refs.contains_key(MAIN)) == self.refs.contains_key(MAIN)
            && document.nulls().all(|name| name == "current-snapshot-id" || !KNOWN.contains(&name)))
    }
}

/// Returns a snapshot with an operation and without nulls, unless it is so already.
fn completed(snapshot: &Snapshot<'_>) -> Result<Option<String>> {
    let (fields, facts) = (Object::parse(&snapshot.json)?, snapshot.facts()?);
    // Engines write a null for the parent of the first snapshot.
    let has_nulls = fields.nulls().any(|name| name != "parent-snapshot-id");
    if !has_nulls && facts.summary.contains_key("operation") {
        return Ok(None);
    }
    let mut summary = facts.summary.clone();
    summary.insert("operation".to_owned(), facts.operation().to_owned());
    let mut out = Output::default();
    out.open('{');
    for (name, json) in fields.others(&["summary"]).iter().filter(|(_, json)| json != "null") {
        out.field(name).raw(json);
    }
    out.field("summary").map(&summary);
    out.close('}');
    Ok(Some(out.finish()))
}
