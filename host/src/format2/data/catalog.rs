//! Rewrites the rows of the old catalog into schema 1 as release 49c0d13 stored it. That layout
//! never changes: each later catalog migrates from it.
//!
//! | tag | row | change |
//! |---|---|---|
//! | 1, 2, 3 | next id, database, name of a database | none |
//! | 4 | table or view | kind and version change places; a table counts its partitions |
//! | 5 | name of a table or view | gains the times and the comment of its object |
//! | 6 | partition | none |
//! | 7, 8 | range, row of values of a partition | new |

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_sql::{
    DataType, DefaultValue, Distribution, IndexDef, Literal, PartitionTerm, PartitionValue,
    Property, Rollup, ViewColumn,
};
use quorate_wire::{Codec, codec, versioned};

use super::bounds;
use super::rows::{self, Portions, SCHEDULED};
use super::{ConvertError, Progress, Report};
use crate::format2::modules::CATALOG_SCHEMAS;
use crate::state_machine::{MachineView, key_name};
use crate::storage::StateStore;
use crate::types::{ModuleDigest, View};
use crate::wasm::KEY_BYTES_MAX;

/// The name of the module.
pub const NAME: &str = "catalog";
/// The beginning of the keys in its store, and the first key after them.
const STORE: &[u8] = b"\x10\x07catalog";
const STORE_END: &[u8] = b"\x10\x07cataloh";
/// The key of the schema version of that store.
pub const SCHEMA: &[u8] = b"\x03\x02catalog";

/// An LSN and a time in microseconds.
type Stamp = (u64, u64);

struct Database {
    id: u64,
    name: String,
    properties: Vec<Property>,
    created: Stamp,
}
versioned!(struct Database { 1 = { id, name, properties, created } });

/// The fields with which both tables and views begin.
struct Head {
    id: u64,
    name: String,
    created: Stamp,
    changed: Stamp,
}
codec!(struct Head { id, name, created, changed });

struct Table {
    key: u8,
    columns: Vec<Column>,
    indexes: Vec<IndexDef>,
    comment: String,
    partitioning: Option<(u8, Vec<PartitionTerm>)>,
    distribution: Distribution,
    order_by: Vec<String>,
    rollups: Vec<Rollup>,
    properties: Vec<Property>,
}
codec!(struct Table {
    key, columns, indexes, comment, partitioning, distribution, order_by, rollups, properties,
});

struct Column {
    name: String,
    data_type: DataType,
    key: bool,
    aggregate: Option<u8>,
    nullable: bool,
    auto_increment: bool,
    default: Option<DefaultValue>,
    generated: Option<String>,
    comment: String,
}
codec!(struct Column {
    name, data_type, key, aggregate, nullable, auto_increment, default, generated, comment,
});

enum Object {
    Table(Head, Box<Table>),
    View(Head, Vec<ViewColumn>, String, String),
}
codec!(enum Object { 0 = Table(head, table), 1 = View(head, columns, comment, query) });

struct Partition {
    id: u64,
    name: String,
    extent: Extent,
    buckets: Option<u32>,
    properties: Vec<Property>,
    created: Stamp,
}
versioned!(struct Partition { 1 = { id, name, extent, buckets, properties, created } });

enum Extent {
    All,
    Range(Vec<PartitionValue>, Vec<PartitionValue>),
    In(Vec<Vec<Literal>>),
}
codec!(enum Extent { 0 = All, 1 = Range(lower, upper), 2 = In(rows) });

/// Returns whether a module is a version of the catalog.
pub fn is_catalog(view: &MachineView, digest: ModuleDigest) -> bool {
    view.description(digest).is_some_and(|description| description.name == NAME)
}

/// Rewrites the store of the catalog, if there is one, and cancels a scheduled activation from or
/// to the old catalog. `tables` is a view of `state`.
pub fn rewrite(
    tables: &MachineView,
    state: &dyn StateStore,
    report: Report<'_>,
) -> Result<(), ConvertError> {
    if let Some(order) = tables.scheduled().map(|scheduled| &scheduled.order)
        && order.expected.iter().chain([&order.to]).any(|digest| is_catalog(tables, *digest))
    {
        state.commit(BTreeMap::from([(Bytes::from_static(SCHEDULED), None)]))?;
        report(Progress::Note("the scheduled activation is cancelled: it names the old catalog"));
    }
    let old = state.view();
    let Some(schema) = old.get(SCHEMA)? else { return Ok(()) };
    let is_active = tables.active().is_some_and(|active| is_catalog(tables, active.digest));
    if schema != (CATALOG_SCHEMAS + 1).pack() || is_active && tables.migration().is_some() {
        return Err(foreign(SCHEMA));
    }
    let mut out = Portions::new(state, report);
    // Both numbers end at 0 if each name and each partition belongs to an object.
    let (mut names, mut partitions) = (0_i64, 0_i64);
    for pair in rows::between(&*old, STORE, STORE_END) {
        let (key, row) = pair?;
        match key.get(STORE.len()) {
            Some(1 | 3) => read::<u64>(&key, &row).map(|_| ())?,
            Some(2) => read::<Database>(&key, &row).map(|_| ())?,
            Some(4) => {
                partitions += i64::from(object(&*old, &key, &row, &mut out)?);
                names += 1;
            }
            Some(5) => names -= 1,
            Some(6) => partitions -= 1,
            _ => return Err(foreign(&key)),
        }
    }
    if (names, partitions) != (0, 0) {
        return Err(ConvertError::damaged("the catalog has names or partitions of no table"));
    }
    out.put(SCHEMA, 1_u32.pack())?;
    out.commit()
}

/// Rewrites a table or view with its name, and files its partitions. Returns their number.
fn object(
    old: &dyn View,
    key: &Bytes,
    row: &[u8],
    out: &mut Portions<'_>,
) -> Result<u32, ConvertError> {
    // The ids of the database and of the object.
    let ids = &key[STORE.len() + 1..];
    let ([1, kind, fields @ ..], 16) = (row, ids.len()) else { return Err(foreign(key)) };
    let mut new = [&[*kind, 1][..], fields].concat();
    let (head, comment, partitions) = match read(key, &row[1..])? {
        Object::View(head, _, comment, _) => (head, comment, 0),
        Object::Table(head, table) => {
            let partitions = file_partitions(old, ids, (&head.name, &table), out)?;
            new.extend(partitions.pack());
            (head, table.comment, partitions)
        }
    };
    out.put(key.clone(), new)?;
    let mut name = stored(5, &ids[..8]);
    bounds::push_text(&head.name.to_ascii_lowercase(), &mut name);
    bounds::push_text(&head.name, &mut name);
    let mut entry = (1_u8, head.id, *kind).pack();
    if old.get(&name)?.is_none_or(|found| found != entry) {
        return Err(foreign(&name));
    }
    entry.extend((head.created.1, head.changed.1, comment).pack());
    out.put(name, entry)?;
    Ok(partitions)
}

/// Writes the ranges and values of a table's partitions. Returns the number of partitions.
fn file_partitions(
    old: &dyn View,
    ids: &[u8],
    (table_name, table): (&str, &Table),
    out: &mut Portions<'_>,
) -> Result<u32, ConvertError> {
    let column = |name: &str| {
        let found = table.columns.iter().find(|column| column.name.eq_ignore_ascii_case(name));
        found.map(|column| column.data_type.clone())
    };
    let keys = table.partitioning.iter().flat_map(|(_, keys)| keys);
    let types: Vec<_> = keys.map(|key| bounds::key_type(key, column)).collect();
    let (low, mut count) = (stored(6, ids), 0);
    // The next byte of the key is 1 for a temporary partition, and else 0.
    for pair in rows::between(old, &low, &[&low[..], &[2]].concat()) {
        let (key, row) = pair?;
        let partition: Partition = read(&key, &row)?;
        let place = key.get(STORE.len() + 1..=low.len()).ok_or_else(|| foreign(&key))?;
        let name = partition.name.to_ascii_lowercase();
        let fitting = |value: Vec<u8>| match 1 + place.len() + value.len() <= KEY_BYTES_MAX {
            true => Ok(value),
            false => Err(ConvertError::new(format!(
                "a value of partition '{name}' of table '{table_name}' is longer than this release \
                 can store, about {KEY_BYTES_MAX} bytes; drop the partition with the old release"
            ))),
        };
        match partition.extent {
            Extent::All => {}
            Extent::Range(lower, upper) => {
                let ends = bounds::bound(&lower, &types).zip(bounds::bound(&upper, &types));
                let (lower, upper) = ends.ok_or_else(|| foreign(&key))?;
                let row = (1_u8, fitting(upper)?, name.clone()).pack();
                out.put([stored(7, place), fitting(lower)?].concat(), row)?;
            }
            Extent::In(lists) => {
                for values in lists {
                    let values = bounds::row(&values, &types).ok_or_else(|| foreign(&key))?;
                    out.put([stored(8, place), fitting(values)?].concat(), name.pack())?;
                }
            }
        }
        count += 1;
    }
    Ok(count)
}

fn stored(tag: u8, rest: &[u8]) -> Vec<u8> {
    [STORE, &[tag], rest].concat()
}

fn read<T: Codec>(key: &[u8], row: &[u8]) -> Result<T, ConvertError> {
    T::unpack(row).map_err(|_| foreign(key))
}

fn foreign(key: &[u8]) -> ConvertError {
    ConvertError::new(format!(
        "the row '{}' is not one that the catalog of the old release writes, so a changed catalog \
         wrote it. Its rows cannot be converted: copy the definitions with SHOW CREATE on the old \
         release",
        key_name(key)
    ))
}
