//! Small warehouses in memory.

#![allow(clippy::unwrap_used)]

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::pin::pin;
use std::sync::{Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};

use anyhow::{anyhow, ensure};
use bytes::Bytes;
use flate2::Compression;
use flate2::write::DeflateEncoder;
use futures_util::future::{BoxFuture, ready};
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt};
use serde_json::{Value, json};

use crate::{Catalog, Entry, Folder, Inventory, Listed, Place, Role, State, Store, Table};

/// The mark between the blocks of Avro files.
const SYNC: [u8; 16] = *b"a mark of 16 byt";

/// Runs a future that never waits. It must be one that a frontend could spawn.
pub fn run<T>(future: impl Future<Output = T> + Send) -> T {
    let mut future = pin!(future);
    loop {
        if let Poll::Ready(done) = future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            return done;
        }
    }
}

/// A store in memory.
#[derive(Default)]
pub struct Memory(Mutex<Content>);

#[derive(Default)]
pub struct Content {
    /// Contents and times of creation.
    pub files: BTreeMap<Place, (Bytes, i64)>,
    pub now_us: i64,
    /// Symbolic links and their targets.
    pub links: Vec<(Place, Place)>,
    /// Folders that listings leave out.
    pub unlisted: Vec<Place>,
    /// A folder whose listing fails, and a link whose target cannot be found.
    pub unlistable: Option<Place>,
    pub unresolved: Option<Place>,
    /// The places that were asked for by reads.
    pub reads: BTreeSet<Place>,
    /// The number of entries that listings have returned.
    pub listed: usize,
    /// Returns true for a call that fails.
    pub fails: Option<Fails>,
}

type Fails = Box<dyn FnMut(&Place) -> bool + Send>;

impl Content {
    fn call(&mut self, place: &Place) -> anyhow::Result<Place> {
        ensure!(!self.fails.as_mut().is_some_and(|fails| fails(place)), "503 SlowDown");
        Ok(self.real(place))
    }

    fn real(&self, place: &Place) -> Place {
        let follow = |place: Place, (link, target): &_| place.moved(link, target).unwrap_or(place);
        self.links.iter().fold(place.clone(), follow)
    }
}

impl Memory {
    pub fn lock(&self) -> MutexGuard<'_, Content> {
        self.0.lock().unwrap()
    }

    pub fn put(&self, place: &Place, content: impl Into<Bytes>) {
        let mut own = self.lock();
        let file = (content.into(), own.now_us);
        own.files.insert(place.clone(), file);
    }

    pub fn has(&self, place: &Place) -> bool {
        self.lock().files.contains_key(place)
    }
}

impl Store for Memory {
    fn read<'a>(&'a self, file: &'a Place) -> BoxFuture<'a, anyhow::Result<Option<Bytes>>> {
        let mut own = self.lock();
        own.reads.insert(file.clone());
        let found = own.call(file).map(|real| own.files.get(&real).map(|file| file.0.clone()));
        ready(found).boxed()
    }

    fn size<'a>(&'a self, file: &'a Place) -> BoxFuture<'a, anyhow::Result<Option<u64>>> {
        let own = self.lock();
        ready(Ok(own.files.get(&own.real(file)).map(|file| file.0.len() as u64))).boxed()
    }

    fn list<'a>(&'a self, folder: &'a Place) -> BoxStream<'a, anyhow::Result<Entry>> {
        let mut own = self.lock();
        if own.unlistable.as_ref() == Some(folder) {
            return stream::iter([Err(anyhow!("503 SlowDown"))]).boxed();
        }
        let unlisted = own.unlisted.iter().map(|one| Entry::Unlisted(one.clone(), "odd".into()));
        let mut entries: Vec<_> = unlisted.collect();
        for (real, (content, created_us)) in &own.files {
            let linked = own.links.iter().filter_map(|(link, target)| real.moved(target, link));
            for place in linked.chain([real.clone()]).filter(|place| place.is_in(folder)) {
                if !own.unlisted.iter().any(|folder| place.is_in(folder)) {
                    let (bytes, created_us) = (content.len() as u64, *created_us);
                    entries.push(Entry::File(Listed { place, bytes, created_us }));
                }
            }
        }
        own.listed += entries.len();
        stream::iter(entries).map(Ok).boxed()
    }

    fn delete<'a>(&'a self, file: &'a Place) -> BoxFuture<'a, anyhow::Result<()>> {
        let mut own = self.lock();
        ready(own.call(file).map(|real| drop(own.files.remove(&real)))).boxed()
    }

    fn resolve<'a>(&'a self, place: &'a Place) -> BoxFuture<'a, anyhow::Result<Place>> {
        let own = self.lock();
        let real = (own.unresolved.as_ref() != Some(place)).then(|| own.real(place));
        ready(real.ok_or_else(|| anyhow!("too many links"))).boxed()
    }
}

/// A catalog that calls a function for each look.
pub struct Looks<F>(pub F);

impl<F: FnMut() -> anyhow::Result<Inventory> + Send> Catalog for Looks<F> {
    async fn look(&mut self) -> anyhow::Result<Inventory> {
        (self.0)()
    }
}

/// A cluster with the warehouses `/lake` and `/second`.
pub struct Lake {
    pub store: Memory,
    pub inventory: Inventory,
}

/// Returns the place of a path. A relative one begins at `/lake`.
pub fn at(path: &str) -> Place {
    Place::parse(&url(path)).unwrap()
}

fn url(path: &str) -> String {
    if path.starts_with('/') || path.contains(':') {
        path.into()
    } else {
        format!("file:///lake/{path}")
    }
}

impl Lake {
    pub fn new() -> Self {
        let warehouses = vec![at(""), at("/second")];
        let lake = Self {
            store: Memory::default(),
            inventory: Inventory { warehouses, ..Inventory::default() },
        };
        lake.put(".quorate.json", "{}");
        lake
    }

    pub fn put(&self, path: &str, content: impl Into<Bytes>) {
        self.store.put(&at(path), content);
    }

    pub fn has(&self, path: &str) -> bool {
        self.store.has(&at(path))
    }

    /// Deletes a file, and returns its content.
    pub fn delete(&self, path: &str) -> Bytes {
        self.store.lock().files.remove(&at(path)).unwrap().0
    }

    /// Lets this many calls for a file fail.
    pub fn fail(&self, path: &str, mut times: u32) {
        let failing = at(path);
        self.store.lock().fails = Some(Box::new(move |place| {
            let fails = *place == failing && times > 0;
            times -= u32::from(fails);
            fails
        }));
    }

    /// Writes version `number` of the table `uuid` into a folder, and returns its document. It has
    /// one snapshot with one manifest. Files have the status 1 or 2, for added or deleted.
    pub fn write(&self, (folder, uuid): (&str, &str), number: u32, files: &[(&str, i64)]) -> Place {
        for (file, _) in files.iter().filter(|(_, status)| *status == 1) {
            self.put(file, "rows");
        }
        let own = |name: &str| format!("{folder}/metadata/{name}");
        let (manifest, list) =
            (own(&format!("{uuid}-{number}-m.avro")), own(&format!("snap-{uuid}-{number}.avro")));
        let entries: Vec<_> = files.iter().map(|(file, status)| (*status, url(file))).collect();
        let content = manifest_of(&entries);
        self.put(&list, manifest_list_of(&[(url(&manifest), content.len())]));
        self.put(&manifest, content);
        let earlier = own(&format!("{:05}-{uuid}.metadata.json", number - 1));
        let document = json!({
            "format-version": 2,
            "table-uuid": uuid,
            "location": url(folder),
            "last-updated-ms": number,
            "metadata-log": [{ "timestamp-ms": number - 1, "metadata-file": url(&earlier) }],
            "snapshots": [{ "manifest-list": url(&list), "summary": { "total-data-files": "1" } }],
            "statistics": [{ "statistics-path": url(&own(&format!("{uuid}.puffin"))) }],
        });
        let path = own(&format!("{number:05}-{uuid}.metadata.json"));
        self.put(&path, document.to_string());
        at(&path)
    }

    /// Writes version 3 of a table, adds it to the catalog, and returns its document. Its name and
    /// UUID are the name of the folder.
    pub fn add(&mut self, folder: &str, state: State, files: &[(&str, i64)]) -> Place {
        let name = at(folder).name().to_owned();
        let document = self.write((folder, &name), 3, files);
        let table = Table { name, state, is_view: false, folder: at(folder), document };
        self.inventory.tables.push(table.clone());
        table.document
    }

    /// Adds the table `t` with the snapshots 1, 2 and 3. Each appends a file in a new manifest, and
    /// their names end with its id.
    pub fn add_history(&mut self) {
        let document = self.add("t", State::Live, &[]);
        let (mut manifests, mut snapshots) = (Vec::new(), Vec::new());
        for id in 1..=3 {
            let starts = ["t/data/", "t/metadata/manifest", "t/metadata/list"];
            let [file, manifest, list] = starts.map(|start| url(&format!("{start}{id}")));
            self.put(&file, "rows");
            let content = manifest_of(&[(1, file)]);
            manifests.push((manifest.clone(), content.len()));
            self.put(&manifest, content);
            self.put(&list, manifest_list_of(&manifests));
            snapshots.push(json!({ "snapshot-id": id, "manifest-list": list }));
        }

        let fields =
            json!({ "current-snapshot-id": 3, "snapshots": snapshots, "snapshot-log": snapshots });
        self.edit(&document, &document, &fields);
    }

    /// Adds a folder to the index.
    pub fn own(&mut self, owner: &str, state: State, role: Role, path: &str) {
        self.inventory.folders.push(Folder { owner: owner.into(), state, role, place: at(path) });
    }

    /// Writes a copy of a document with other values of some fields.
    pub fn edit(&self, from: &Place, to: &Place, fields: &Value) {
        let mut document: Value = serde_json::from_slice(&self.store.lock().files[from].0).unwrap();
        document.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        self.store.put(to, document.to_string());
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
    avro(&schema.to_string(), "null", &entries)
}

/// Returns a manifest list with these paths and lengths.
pub fn manifest_list_of(manifests: &[(String, usize)]) -> Vec<u8> {
    let schema = r#"{"type": "record", "name": "manifest_file", "fields": [
        {"name": "manifest_length", "type": "long", "field-id": 501},
        {"name": "manifest_path", "type": "string", "field-id": 500}]}"#;
    let entry = |(path, bytes): &(String, usize)| {
        [long(i64::try_from(*bytes).unwrap()), text(path)].concat()
    };
    avro(schema, "null", &manifests.iter().map(entry).collect::<Vec<_>>())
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
