//! Reads a metadata document.

use std::borrow::Cow;

use serde_json::value::RawValue;

use super::{BTreeMap, Json, Numbered, Result, Snapshot, SnapshotRef, Table};
use crate::iceberg::metadata::error::{Error, ensure, invalid};
use crate::iceberg::metadata::json::{Object, find_number, find_numbers, text_of};
use crate::iceberg::metadata::partition::{FIRST_FIELD_ID, PartitionSpec};
use crate::iceberg::metadata::snapshot::MAIN;

/// The highest format version that this program knows.
pub(in super::super) const FORMAT_VERSION_MAX: u8 = 3;

/// The fields that [`Table`] has. All others are kept as they are.
const KNOWN: [&str; 25] = [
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
    if let Some(schemas) = numbered(object, "schemas", "schema-id")? {
        let current = object.need("current-schema-id")?;
        ensure(schemas.iter().any(|schema| schema.id == current), || {
            format!("Cannot find schema with current-schema-id={current} from schemas")
        })?;
        return Ok((current, schemas));
    }
    if version > 1 {
        return must_exist("schemas", version);
    }
    let schema = object.need_raw("schema")?;
    let parts = Object::parse(schema)?;
    let id = parts.get("schema-id")?.unwrap_or(0);
    let json = Cow::Owned(parts.with_numbers(&[("schema-id", id)]));
    Ok((id, vec![Numbered { id, json }]))
}

fn partition_specs<'a>(object: &Object<'a>, version: u8) -> Result<(i32, Vec<Numbered<'a>>)> {
    if let Some(specs) = numbered(object, "partition-specs", "spec-id")? {
        return Ok((object.need("default-spec-id")?, specs));
    }
    if version > 1 {
        return must_exist("partition-specs", version);
    }
    let fields = PartitionSpec::parse_fields(object.need_raw("partition-spec")?)?;
    let mut spec = PartitionSpec { id: 0, fields };
    spec.number_fields(1, &BTreeMap::new(), 0)?;
    Ok((0, vec![Numbered { id: 0, json: Cow::Owned(spec.to_json()) }]))
}

fn sort_orders<'a>(object: &Object<'a>, version: u8) -> Result<(i32, Vec<Numbered<'a>>)> {
    if let Some(orders) = numbered(object, "sort-orders", "order-id")? {
        return Ok((object.need("default-sort-order-id")?, orders));
    }
    if version > 1 {
        return must_exist("sort-orders", version);
    }
    Ok((0, vec![Numbered { id: 0, json: Cow::Borrowed(r#"{"order-id":0,"fields":[]}"#) }]))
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

/// Returns the references. Old documents have only the current snapshot.
fn refs(object: &Object<'_>, current: Option<i64>) -> Result<BTreeMap<String, SnapshotRef>> {
    let Some(refs) = object.get::<BTreeMap<String, &RawValue>>("refs")? else {
        return Ok(current
            .map(|id| (MAIN.to_owned(), SnapshotRef::branch(id)))
            .into_iter()
            .collect());
    };
    let read = |(name, json): (String, &RawValue)| {
        Ok((name, SnapshotRef::parse(&Object::parse(json.get())?)?))
    };
    refs.into_iter().map(read).collect()
}
