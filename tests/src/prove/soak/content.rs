//! The tables of a large lake. Each has eight columns and a snapshot with one row, whose manifest
//! list, manifest and Parquet file lie in its own folder.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use quorate::types::wall_clock_us;
use serde_json::{Value, json};

use crate::lake::{Python, Rows};

pub const TABLES_PER_DATABASE: usize = 1000;
const COMMON_COLUMNS: [&str; 7] = ["id", "customer", "product", "day", "amount", "price", "tax"];

/// The files of a table as PyIceberg writes them, from which those of all tables are copied.
pub struct Content {
    warehouse: String,
    rows: Rows,
    parquet: Vec<u8>,
    /// The place of the Parquet file's path in the manifest, which is not compressed.
    path_at: std::ops::Range<usize>,
}

impl Content {
    /// Prepares the files for a warehouse that does not exist yet.
    pub fn prepare(warehouse: &Path) -> Result<Self> {
        let warehouse = warehouse.display().to_string();
        // The path of this Parquet file is as long as those of the tables.
        let folder = format!("{}/data/000000", folder(&warehouse, 0));
        let rows = Rows::prepare(&Python::new(), Path::new(&folder), 1);
        let path = format!("{folder}/0.parquet");
        let at = rows.manifest().windows(path.len()).position(|part| part == path.as_bytes());
        let at = at.context("choose a folder whose path needs no escapes in a URL")?;
        let parquet = fs::read(&path)?;
        fs::remove_dir_all(&warehouse)?;
        Ok(Self { warehouse, rows, parquet, path_at: at..at + path.len() })
    }

    /// Returns the part of a transaction that creates a table with its snapshot.
    pub fn creation(&self, table: usize) -> Value {
        let location = format!("file://{}", folder(&self.warehouse, table));
        let (id, random) = (snapshot_id(table), rand::random::<u32>());
        let snapshot = json!({
            "snapshot-id": id,
            "sequence-number": 1,
            "timestamp-ms": wall_clock_us() / 1000,
            "manifest-list": list(&location, table),
            "schema-id": 0,
            "summary": {
                "operation": "append", "added-data-files": "1", "added-records": "1",
                "total-data-files": "1", "total-records": "1",
            },
        });
        let updates = json!([
            { "action": "assign-uuid", "uuid": format!("{random:08x}-0000-4000-8000-{table:012}") },
            { "action": "upgrade-format-version", "format-version": 2 },
            { "action": "add-schema", "schema": schema(&own_column(table)) },
            { "action": "set-current-schema", "schema-id": -1 },
            { "action": "add-spec", "spec": { "spec-id": 0, "fields": [] } },
            { "action": "set-default-spec", "spec-id": -1 },
            { "action": "add-sort-order", "sort-order": { "order-id": 0, "fields": [] } },
            { "action": "set-default-sort-order", "sort-order-id": -1 },
            { "action": "set-location", "location": location },
            { "action": "add-snapshot", "snapshot": snapshot },
            { "action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": id },
        ]);
        change(table, &json!([{ "type": "assert-create" }]), &updates)
    }

    /// Writes the files of a table's snapshot. Call it after the creation: the folder of a table
    /// that was not staged is its own only if it was empty.
    pub fn write(&self, table: usize) -> Result<()> {
        let folder = folder(&self.warehouse, table);
        let data = format!("{folder}/data/{table:08}.parquet");
        ensure!(data.len() == self.path_at.len(), "the lake has too many tables for their names");
        fs::create_dir(format!("{folder}/data"))?;
        fs::write(&data, &self.parquet)?;
        let path = format!("{folder}/metadata/{table}-m0.avro");
        let mut manifest = self.rows.manifest().to_vec();
        manifest[self.path_at.clone()].copy_from_slice(data.as_bytes());
        fs::write(&path, &manifest)?;
        let manifest = (format!("file://{path}"), i64::try_from(manifest.len())?);
        let content = self.rows.list_with(None, &manifest, 1, (snapshot_id(table), 1))?;
        Ok(fs::write(list(&folder, table), content)?)
    }
}

fn change(table: usize, requirements: &Value, updates: &Value) -> Value {
    let (database, name) = names(table);
    let identifier = json!({ "namespace": [database], "name": name });
    json!({ "identifier": identifier, "requirements": requirements, "updates": updates })
}

/// Returns the names of a table's database and of the table.
pub fn names(table: usize) -> (String, String) {
    (format!("d{:04}", table / TABLES_PER_DATABASE), format!("t{table:07}"))
}

/// Returns the name of the column that only this table has.
fn own_column(table: usize) -> String {
    format!("only_{table}")
}

fn snapshot_id(table: usize) -> i64 {
    table as i64 + 1
}

/// Returns a schema with the common columns and one more.
fn schema(last: &str) -> Value {
    let field = |(id, name)| json!({ "id": id, "name": name, "type": "long", "required": false });
    let fields: Vec<_> = (1..).zip(COMMON_COLUMNS.into_iter().chain([last])).map(field).collect();
    json!({ "type": "struct", "schema-id": 0, "fields": fields })
}

fn folder(warehouse: &str, table: usize) -> String {
    let (database, name) = names(table);
    format!("{warehouse}/{database}/{name}")
}

fn list(folder: &str, table: usize) -> String {
    format!("{folder}/metadata/snap-{}.avro", snapshot_id(table))
}
