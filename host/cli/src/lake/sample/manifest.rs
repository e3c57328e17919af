//! Writes a manifest of format 2 with added data files: section "Manifests" of Iceberg's
//! specification.

use quorate_avro::output::{block, bytes, header, length, long, optional};
use serde_json::{Value, json};

use super::columns::Row;
use super::shop::{PARTITION_ID, REGION, Table};

/// The status of an entry, and the content of its file.
const ADDED: i64 = 1;
const DATA: i64 = 0;

pub struct DataFile {
    pub location: String,
    /// The value of the partition field, if the table has one.
    pub region: Option<Vec<u8>>,
    pub rows: Vec<Row>,
    pub bytes: usize,
    pub column_bytes: Vec<i64>,
}

pub fn encode(table: &Table, snapshot: i64, files: &[DataFile]) -> anyhow::Result<Vec<u8>> {
    let properties = [
        ("schema", table.schema().to_string()),
        ("schema-id", "0".to_owned()),
        ("partition-spec", table.partition_fields().to_string()),
        ("partition-spec-id", "0".to_owned()),
        ("format-version", "2".to_owned()),
        ("content", "data".to_owned()),
    ];
    let mut entries = Vec::new();
    for file in files {
        entry(&mut entries, table, snapshot, file);
    }
    let sync = rand::random();
    let header = header(&schema(table).to_string(), &properties, &sync);
    Ok([header, block(files.len(), &entries, &sync)?].concat())
}

/// Writes the fields of [`schema`], in its order.
fn entry(out: &mut Vec<u8>, table: &Table, snapshot: i64, file: &DataFile) {
    long(out, ADDED);
    // The two sequence numbers are inherited from the manifest list.
    for number in [Some(snapshot), None, None] {
        optional(out, number, long);
    }
    long(out, DATA);
    bytes(out, file.location.as_bytes());
    bytes(out, b"PARQUET");
    if file.region.is_some() {
        optional(out, file.region.as_deref(), bytes);
    }
    length(out, file.rows.len());
    length(out, file.bytes);
    let mut by_column = |value: &dyn Fn(&mut Vec<u8>, usize)| {
        optional(out, Some(table.columns.len()), |out, columns| {
            length(out, columns);
            for at in 0..columns {
                length(out, at + 1);
                value(out, at);
            }
            length(out, 0);
        });
    };
    by_column(&|out, at| long(out, file.column_bytes[at]));
    by_column(&|out, _| length(out, file.rows.len()));
    by_column(&|out, _| long(out, 0));
    for extreme in [Ord::min, Ord::max] {
        by_column(&|out, at| {
            let cell = file.rows.iter().map(|row| &row[at]).reduce(extreme);
            bytes(out, &cell.map(|cell| table.columns[at].1.bound(cell)).unwrap_or_default());
        });
    }
}

fn schema(table: &Table) -> Value {
    let region = table.partition().map(|_| nullable(PARTITION_ID, REGION, "string"));
    let file = [
        field(134, "content", "int"),
        field(100, "file_path", "string"),
        field(101, "file_format", "string"),
        field(102, "partition", record("r102", region.as_slice())),
        field(103, "record_count", "long"),
        field(104, "file_size_in_bytes", "long"),
        nullable(108, "column_sizes", map(117, "long")),
        nullable(109, "value_counts", map(119, "long")),
        nullable(110, "null_value_counts", map(121, "long")),
        nullable(125, "lower_bounds", map(126, "bytes")),
        nullable(128, "upper_bounds", map(129, "bytes")),
    ];
    let entry = [
        field(0, "status", "int"),
        nullable(1, "snapshot_id", "long"),
        nullable(3, "sequence_number", "long"),
        nullable(4, "file_sequence_number", "long"),
        field(2, "data_file", record("r2", &file)),
    ];
    record("manifest_entry", &entry)
}

fn field(id: i64, name: &str, of: impl Into<Value>) -> Value {
    json!({"name": name, "type": of.into(), "field-id": id})
}

fn nullable(id: i64, name: &str, of: impl Into<Value>) -> Value {
    json!({"name": name, "type": ["null", of.into()], "default": null, "field-id": id})
}

fn record(name: &str, fields: &[Value]) -> Value {
    json!({"type": "record", "name": name, "fields": fields})
}

/// Returns the type of a map from field ids. The id of its value follows that of its key.
fn map(key: i64, of: &str) -> Value {
    let pair = [field(key, "key", "int"), field(key + 1, "value", of)];
    let items = record(&format!("k{key}_v{}", key + 1), &pair);
    json!({"type": "array", "logicalType": "map", "items": items})
}
