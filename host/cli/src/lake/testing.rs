//! Small warehouses in memory.

#![allow(clippy::unwrap_used)]

use std::io::Write;
use std::sync::Arc;

use bytes::Bytes;
use flate2::Compression;
use flate2::write::DeflateEncoder;
use quorate::documents::{DocumentStore, Location, MemoryDocuments};
use serde_json::json;

use super::files::Files;
use super::inventory::{Inventory, State, Table};

/// The folder of the warehouse.
const FOLDER: &str = "s3://b/lake";
/// The mark between the blocks of Avro files.
const SYNC: [u8; 16] = *b"a mark of 16 byt";

/// A warehouse and its catalog.
pub struct Lake {
    store: MemoryDocuments,
    pub tables: Vec<Table>,
}

/// Returns a location in the warehouse.
pub fn at(path: &str) -> Location {
    Location::parse(&format!("{FOLDER}/{path}")).unwrap()
}

impl Lake {
    pub async fn new() -> Self {
        let lake = Self { store: MemoryDocuments::default(), tables: Vec::new() };
        lake.put(".quorate.json", "{}").await;
        lake
    }

    pub fn files(&self) -> Files {
        Files::new(Arc::new(self.store.clone()))
    }

    pub fn inventory(&self) -> Inventory {
        Inventory { warehouse: Location::parse(FOLDER).unwrap(), tables: self.tables.clone() }
    }

    pub async fn put(&self, path: &str, content: impl Into<Bytes>) {
        self.store.create(&at(path), content.into()).await.unwrap();
    }

    pub async fn delete(&self, path: &str) {
        self.store.delete(&at(path)).await.unwrap();
    }

    /// Returns the files of the warehouse.
    pub fn paths(&self) -> Vec<String> {
        let all = self.store.all().into_keys();
        all.map(|file| file.as_str()[FOLDER.len() + 1..].to_owned()).collect()
    }

    /// Writes version `number` of a table, with one snapshot that has a manifest with these files,
    /// and returns its document. The files have the state that the snapshot gives them, 1 or 2 for
    /// added or deleted.
    pub async fn write(&self, table: &str, number: u32, files: &[(&str, i64)]) -> Location {
        for (file, _) in files.iter().filter(|(_, state)| *state == 1) {
            self.put(file, "rows").await;
        }
        let own = |name: &str| format!("{table}/metadata/{name}");
        let manifest = own(&format!("{table}-{number}-m.avro"));
        let list = own(&format!("snap-{table}-{number}.avro"));
        let entries = files.iter().map(|(file, state)| (*state, at(file).to_string()));
        self.put(&manifest, manifest_of(&entries.collect::<Vec<_>>())).await;
        self.put(&list, manifest_list_of(&[at(&manifest).to_string()])).await;
        let earlier = own(&format!("{:05}-{table}.metadata.json", number - 1));
        let document = json!({
            "format-version": 2,
            "table-uuid": table,
            "location": at(table).as_str(),
            "metadata-log": [{ "timestamp-ms": 1, "metadata-file": at(&earlier).as_str() }],
            "snapshots": [{ "snapshot-id": number, "manifest-list": at(&list).as_str() }],
            "statistics": [{ "statistics-path": at(&own("s.puffin")).as_str() }],
        });
        let path = own(&format!("{number:05}-{table}.metadata.json"));
        self.put(&path, document.to_string()).await;
        at(&path)
    }

    /// Writes a table and adds it to the catalog.
    pub async fn add(&mut self, name: &str, state: State, number: u32, files: &[(&str, i64)]) {
        let document = self.write(name, number, files).await;
        self.tables.push(Table { name: name.to_owned(), state, folder: at(name), document });
    }
}

/// Returns a manifest. Its entries have a few of the fields that real ones have.
pub fn manifest_of(entries: &[(i64, String)]) -> Vec<u8> {
    let schema = json!({ "type": "record", "name": "manifest_entry", "fields": [
        { "name": "status", "type": "int", "field-id": 0 },
        { "name": "snapshot_id", "type": ["null", "long"], "field-id": 1 },
        { "name": "data_file", "field-id": 2, "type": { "type": "record", "name": "r2", "fields": [
            { "name": "partition", "field-id": 102,
              "type": { "type": "record", "name": "r102", "fields": [
                { "name": "file_path", "type": ["null", "string"], "field-id": 1000 },
                { "name": "id", "type": { "type": "fixed", "name": "uuid", "size": 2 }, "field-id": 1001 },
            ] } },
            { "name": "file_path", "type": "string", "field-id": 100 },
            { "name": "column_sizes", "field-id": 108, "type": ["null",
                { "type": "array", "logicalType": "map", "items": { "type": "record", "name": "k117_v118",
                  "fields": [{ "name": "key", "type": "int" }, { "name": "value", "type": "long" }] } }] },
            { "name": "key_metadata", "type": ["null", "bytes"], "field-id": 131 },
            { "name": "ratio", "type": "double", "field-id": 999 },
        ] } },
    ] });
    let entry = |(state, path): &(i64, String)| {
        let mut entry = long(*state);
        entry.extend([long(1), long(i64::MIN)].concat());
        entry.extend([long(1), text("a partition"), b"id".to_vec(), text(path)].concat());
        // Two parts of an array: one with its size in bytes, and one without.
        entry.extend(
            [long(1), long(-2), long(4), vec![2; 4], long(1), vec![2; 2], long(0)].concat(),
        );
        entry.extend([long(1), text("key"), vec![0; 8]].concat());
        entry
    };
    let entries: Vec<_> = entries.iter().map(entry).collect();
    avro(&schema.to_string(), "deflate", &entries)
}

/// Returns a manifest list.
pub fn manifest_list_of(manifests: &[String]) -> Vec<u8> {
    let schema = r#"{"type": "record", "name": "manifest_file", "fields": [
        {"name": "manifest_length", "type": "long", "field-id": 501},
        {"name": "manifest_path", "type": "string", "field-id": 500}]}"#;
    let entries: Vec<_> = manifests.iter().map(|path| [long(7), text(path)].concat()).collect();
    avro(schema, "null", &entries)
}

/// Returns an Avro file with a block for each record.
pub fn avro(schema: &str, codec: &str, records: &[Vec<u8>]) -> Vec<u8> {
    let header = [
        b"Obj\x01".to_vec(),
        long(2),
        text("avro.codec"),
        text(codec),
        text("avro.schema"),
        text(schema),
        long(0),
        SYNC.to_vec(),
    ];
    let mut file = header.concat();
    for record in records {
        let block = compress(codec, record);
        let length = long(i64::try_from(block.len()).unwrap());
        file.extend([long(1), length, block, SYNC.to_vec()].concat());
    }
    file
}

fn compress(codec: &str, plain: &[u8]) -> Vec<u8> {
    match codec {
        "deflate" => {
            let mut encoder = DeflateEncoder::new(Vec::new(), Compression::default());
            encoder.write_all(plain).unwrap();
            encoder.finish().unwrap()
        }
        "snappy" => {
            let block = snap::raw::Encoder::new().compress_vec(plain).unwrap();
            [block, crc32fast::hash(plain).to_be_bytes().to_vec()].concat()
        }
        "zstandard" => {
            use ruzstd::encoding::{CompressionLevel, compress_to_vec};
            compress_to_vec(plain, CompressionLevel::Fastest)
        }
        _ => plain.to_vec(),
    }
}

/// Encodes a number as Avro's `long`.
pub fn long(value: i64) -> Vec<u8> {
    let mut rest = ((value << 1) ^ (value >> 63)).cast_unsigned();
    let mut bytes = Vec::new();
    while rest >= 0x80 {
        bytes.push(u8::try_from(rest & 0x7f).unwrap() | 0x80);
        rest >>= 7;
    }
    bytes.push(u8::try_from(rest).unwrap());
    bytes
}

pub fn text(text: &str) -> Vec<u8> {
    [long(i64::try_from(text.len()).unwrap()), text.as_bytes().to_vec()].concat()
}
