//! Reads a metadata document.

use std::borrow::Cow;

use serde_json::value::RawValue;

use super::{BTreeMap, Json, Numbered, Result, Snapshot, SnapshotRef, Table};
use crate::metadata::error::{Error, ensure, invalid};
use crate::metadata::json::{Object, find_number, find_numbers, text_of};
use crate::metadata::partition::{FIRST_FIELD_ID, PartitionSpec};
use crate::metadata::snapshot::MAIN;

/// The highest format version that this program knows.
pub(in super::super) const FORMAT_VERSION_MAX: u8 = 3;

/// The partition spec and the sort order without fields.
pub(in super::super) const UNPARTITIONED: &str = r#"{"spec-id":0,"fields":[]}"#;
pub(in super::super) const UNSORTED: &str = r#"{"order-id":0,"fields":[]}"#;

/// The fields that [`Table`] has. All others are kept as they are.
pub(super) const KNOWN: [&str; 25] = [
    "format-version",
    "table-uuid",
    "location",
    "last-sequence-number",
    "last-updated-ms",
    "last-column-id",
    "schema",
    "schemas",
    "current-schema-id",
    "partition-spec",
    "partition-specs",
    "default-spec-id",
    "last-partition-id",
    "sort-orders",
    "default-sort-order-id",
    "properties",
    "current-snapshot-id",
    "next-row-id",
    "snapshots",
    "refs",
    "encryption-keys",
    "statistics",
    "partition-statistics",
    "snapshot-log",
    "metadata-log",
];

impl<'a> Table<'a> {
    /// Reads a metadata document. [`plain`](super::super::plain) decompresses it if necessary. The
    /// time is linear in its length, and the memory is about 50 bytes for each snapshot.
    ///
    /// # Errors
    /// Fails if the text is no metadata document of version 1 to 3.
    pub fn parse(document: &'a [u8]) -> Result<Self> {
        let history = ["snapshots", "snapshot-log", "metadata-log"];
        let (object, [snapshots, snapshot_log, metadata_log]) =
            Object::parse_with(text_of(document)?, history)?;
        let logged = |entry| find_numbers(entry, ["timestamp-ms", "snapshot-id"]).map(Into::into);
        let format_version = object.need::<i32>("format-version")?;
        let format_version = u8::try_from(format_version).unwrap_or(u8::MAX);
        ensure((1..=FORMAT_VERSION_MAX).contains(&format_version), || {
            format!("Cannot read unsupported version {format_version}")
        })?;
        let (current_schema_id, schemas) = schemas(&object, format_version)?;
        let (default_spec_id, partition_specs) = partition_specs(&object, format_version)?;
        let (default_sort_order_id, sort_orders) = sort_orders(&object, format_version)?;
        let current_snapshot_id = object.get::<i64>("current-snapshot-id")?.filter(|id| *id != -1);
        let snapshots = snapshots.into_iter().map(Snapshot::parse).collect::<Result<_>>()?;
        let location: String = object.need("location")?;
        Ok(Self {
            format_version,
            uuid: object.get("table-uuid")?,
            location: without_slash(&location),
            last_sequence_number: match format_version {
                1 => 0,
                _ => object.need("last-sequence-number")?,
            },
            last_updated_ms: object.need("last-updated-ms")?,
            last_column_id: object.need("last-column-id")?,
            current_schema_id,
            schemas,
            default_spec_id,
            last_partition_id: match object.get("last-partition-id")? {
                Some(id) => id,
                None => last_partition_id(&partition_specs, format_version)?,
            },
            partition_specs,
            default_sort_order_id,
            sort_orders,
            properties: object.get("properties")?.unwrap_or_default(),
            current_snapshot_id,
            next_row_id: if format_version < 3 { 0 } else { object.need("next-row-id")? },
            snapshots,
            refs: refs(&object, current_snapshot_id)?,
            encryption_keys: keyed(&object, "encryption-keys", |key| {
                Object::parse(key)?.need("key-id")
            })?,
            statistics: keyed(&object, "statistics", |file| find_number(file, "snapshot-id"))?,
            partition_statistics: keyed(&object, "partition-statistics", |file| {
                find_number(file, "snapshot-id")
            })?,
            snapshot_log: snapshot_log.into_iter().map(logged).collect::<Result<_>>()?,
            metadata_log: metadata_log.into_iter().map(Cow::Borrowed).collect(),
            others: object.others(&KNOWN),
            cold_snapshots: None,
        })
    }
}

/// Returns a location without the slashes at its end, unless it is the root of a store.
pub(in super::super) fn without_slash(location: &str) -> String {
    let mut short = location;
    while let Some(shorter) = short.strip_suffix('/').filter(|_| !short.ends_with("://")) {
        short = shorter;
    }
    short.to_owned()
}

/// Returns the items of a list, or nothing if it is missing.
fn items<'a>(object: &Object<'a>, name: &str) -> Result<Option<Vec<&'a str>>> {
    let items = object.get::<Vec<&'a RawValue>>(name)?;
    Ok(items.map(|items| items.into_iter().map(RawValue::get).collect()))
}

/// Returns the items of a list with the keys that the function finds in them.
fn keyed<'a, K>(
    object: &Object<'a>,
    name: &str,
    key: impl Fn(&'a str) -> Result<K>,
) -> Result<Vec<(K, Json<'a>)>> {
    let items = items(object, name)?.unwrap_or_default().into_iter();
    items.map(|item| Ok((key(item)?, Cow::Borrowed(item)))).collect()
}

/// Returns the numbered objects of a list.
fn numbered<'a>(object: &Object<'a>, list: &str, id: &str) -> Result<Option<Vec<Numbered<'a>>>> {
    let Some(items) = items(object, list)? else { return Ok(None) };
    let read = |item| {
        let number = find_number(item, id)?;
        let id = i32::try_from(number);
        let id = id.map_err(|_| Error::Invalid(format!("Invalid id in {list}: {number}")))?;
        Ok(Numbered { id, json: Cow::Borrowed(item) })
    };
    items.into_iter().map(read).collect::<Result<_>>().map(Some)
}

/// Returns the error for a field that only version 1 may lack.
fn must_exist<T>(name: &str, format_version: u8) -> Result<T> {
    invalid(format!("{name} must exist in format v{format_version}"))
}

fn schemas<'a>(object: &Object<'a>, version: u8) -> Result<(i32, Vec<Numbered<'a>>)> {
    let listed = items(object, "schemas")?;
    let (current, schemas) = match (listed, object.get("current-schema-id")?) {
        (None, _) if version > 1 => return must_exist("schemas", version),
        (Some(_), None) if version > 1 => return must_exist("current-schema-id", version),
        (Some(listed), Some(current)) if !listed.is_empty() => {
            (current, listed.into_iter().map(schema).collect::<Result<Vec<_>>>()?)
        }
        // In version 1, only the field `schema` is required.
        (listed, _) => {
            let current = schema(object.need_raw("schema")?)?;
            let others = listed.into_iter().flatten().map(schema);
            let mut schemas = others.collect::<Result<Vec<_>>>()?;
            schemas.retain(|other| other.id != current.id);
            let id = current.id;
            schemas.push(current);
            (id, schemas)
        }
    };
    ensure(schemas.iter().any(|schema| schema.id == current), || {
        format!("Cannot find schema with current-schema-id={current} from schemas")
    })?;
    Ok((current, schemas))
}

/// Returns a schema with its id, which is 0 if it has none.
fn schema(json: &str) -> Result<Numbered<'_>> {
    if let Ok(Ok(id)) = find_number(json, "schema-id").map(i32::try_from) {
        return Ok(Numbered { id, json: Cow::Borrowed(json) });
    }
    let parts = Object::parse(json)?;
    let id = parts.get("schema-id")?.unwrap_or(0);
    Ok(Numbered { id, json: Cow::Owned(parts.with_numbers(&[("schema-id", id)])) })
}

fn partition_specs<'a>(object: &Object<'a>, version: u8) -> Result<(i32, Vec<Numbered<'a>>)> {
    let listed = numbered(object, "partition-specs", "spec-id")?;
    if version > 1 {
        let Some(mut specs) = listed else { return must_exist("partition-specs", version) };
        if specs.is_empty() {
            specs.push(Numbered { id: 0, json: Cow::Borrowed(UNPARTITIONED) });
        }
        return Ok((object.need("default-spec-id")?, specs));
    }
    // In version 1, only the field `partition-spec` is required, and fields need no ids.
    let mut specs = listed.unwrap_or_default();
    for Numbered { json, .. } in &mut specs {
        let mut spec = PartitionSpec::parse(json)?;
        if spec.fields.iter().any(|field| field.field_id.is_none()) {
            spec.number_fields(1, &BTreeMap::new(), 0)?;
            *json = Cow::Owned(spec.to_json());
        }
    }
    if let Some(default) = object.get("default-spec-id")?.filter(|_| !specs.is_empty()) {
        return Ok((default, specs));
    }
    let fields = PartitionSpec::parse_fields(object.need_raw("partition-spec")?)?;
    let id = specs.iter().map(|spec| spec.id.saturating_add(1)).max().unwrap_or(0);
    let mut spec = PartitionSpec { id, fields };
    spec.number_fields(1, &BTreeMap::new(), 0)?;
    for known in &specs {
        if PartitionSpec::parse(&known.json)?.fields == spec.fields {
            return Ok((known.id, specs));
        }
    }
    specs.push(Numbered { id, json: Cow::Owned(spec.to_json()) });
    Ok((id, specs))
}

fn sort_orders<'a>(object: &Object<'a>, version: u8) -> Result<(i32, Vec<Numbered<'a>>)> {
    let (mut orders, default) = match numbered(object, "sort-orders", "order-id")? {
        Some(orders) if version > 1 => (orders, object.need("default-sort-order-id")?),
        None if version > 1 => return must_exist("sort-orders", version),
        Some(orders) => (orders, object.get("default-sort-order-id")?.unwrap_or(0)),
        None => (Vec::new(), 0),
    };
    // The id 0 is reserved for the order without fields, so a list need not have it.
    if default == 0 && orders.iter().all(|order| order.id != 0) {
        orders.push(Numbered { id: 0, json: Cow::Borrowed(UNSORTED) });
    }
    Ok((default, orders))
}

fn last_partition_id(specs: &[Numbered<'_>], version: u8) -> Result<i32> {
    if version > 1 {
        return must_exist("last-partition-id", version);
    }
    let mut last = FIRST_FIELD_ID - 1;
    for spec in specs {
        last = last.max(PartitionSpec::parse(&spec.json)?.last_field_id());
    }
    Ok(last)
}

/// Returns the references. A current snapshot implies the branch `main`.
fn refs(object: &Object<'_>, current: Option<i64>) -> Result<BTreeMap<String, SnapshotRef>> {
    let read = |(name, json): (String, &RawValue)| {
        Ok((name, SnapshotRef::parse(&Object::parse(json.get())?)?))
    };
    let refs = object.get::<BTreeMap<String, &RawValue>>("refs")?.unwrap_or_default();
    let mut refs: BTreeMap<_, _> = refs.into_iter().map(read).collect::<Result<_>>()?;
    if let Some(id) = current {
        refs.entry(MAIN.to_owned()).or_insert_with(|| SnapshotRef::branch(id));
    }
    Ok(refs)
}
