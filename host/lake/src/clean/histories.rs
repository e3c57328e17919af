//! Random histories of two catalogs, with clean-ups in between.

#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate_wire::Rows;
use serde_json::json;

use super::*;
use crate::parts::fake::Indexes;
use crate::parts::index::Index;
use crate::parts::{Part, Parts, TABLES_MAX};
use crate::statements::{Reading, Statements};
use crate::testing::{Looks, Memory, at, manifest_list_of, manifest_of, run};
use crate::{Folder, Inventory, Role, State, Table};

const SEEDS: u64 = 40;
const ROUNDS: usize = 5;
/// Number of changes before each clean-up.
const CHANGES: usize = 20;
const WAREHOUSES: [&str; 2] = ["s3://b/one", "file:///two"];

/// The generator SplitMix64.
struct Dice(u64);

impl Dice {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) % end as u64).unwrap()
    }

    fn pick<T: Clone>(&mut self, from: &[T]) -> Option<T> {
        (!from.is_empty()).then(|| from[self.below(from.len())].clone())
    }

    /// Returns one of the ways in which engines write a place.
    fn spelled(&mut self, place: &Place) -> String {
        let ways =
            [("", ""), ("s3:", "s3a:"), ("file://", ""), ("file://", "file:"), ("/t", "//t")];
        let (from, to) = self.pick(&ways).unwrap();
        let is_possible = from != "/t" || place.is_on_disk() && place.as_str().contains("/two/t");
        let (head, rest) = place.as_str().split_at(if from == "/t" { 10 } else { 0 });
        if is_possible { head.to_owned() + &rest.replacen(from, to, 1) } else { place.to_string() }
    }
}

#[derive(Clone)]
struct Snapshot {
    list: Place,
    /// The manifests with their lengths and files.
    manifests: Vec<(Place, usize, Vec<Place>)>,
}

#[derive(Clone)]
struct Model {
    uuid: String,
    name: String,
    /// `None` if the catalog has forgotten the table.
    state: Option<State>,
    purges: bool,
    has_adopted: bool,
    folder: Place,
    data: Place,
    snapshots: Vec<Snapshot>,
    /// The manifest lists of `main`, and of other branches and tags.
    refs: Vec<Place>,
    /// The current document, after the one in its log.
    documents: Vec<Place>,
}

impl Model {
    fn files(&self) -> Vec<Place> {
        let manifests = self.snapshots.iter().flat_map(|snapshot| &snapshot.manifests);
        let below = manifests.flat_map(|(manifest, _, files)| files.iter().chain([manifest]));
        let lists = self.snapshots.iter().map(|snapshot| &snapshot.list);
        below.chain(lists).chain(&self.documents).cloned().collect()
    }
}

struct World<'a> {
    store: &'a Memory,
    dice: Dice,
    tables: Vec<Model>,
    /// Files of other programs.
    foreign: Vec<Place>,
    /// The last number in a name, and the time of documents.
    clock: u64,
    /// The knowledge of the catalog, if the warehouses are cleaned in parts.
    indexes: Option<Indexes>,
}

impl World<'_> {
    fn file(&mut self, folder: &Place, ending: &str, content: impl Into<bytes::Bytes>) -> Place {
        self.clock += 1;
        let place = at(&format!("{folder}/{:05}-{ending}", self.clock));
        self.store.put(&place, content);
        place
    }

    fn change(&mut self) {
        self.change_table();
        let inventory = self.inventory();
        if let Some(indexes) = &mut self.indexes {
            indexes.follow(inventory);
        }
    }

    fn change_table(&mut self) {
        let known: Vec<_> =
            (0..self.tables.len()).filter(|at| self.tables[*at].state.is_some()).collect();
        let choice = self.dice.below(20);
        let Some(at) = self.dice.pick(&known).filter(|_| choice > 1) else { return self.create() };
        let mut table = self.tables[at].clone();
        match (table.state, choice) {
            (Some(State::Recoverable), ..10) => table.state = Some(State::Live),
            (Some(State::Recoverable), _) => table.state = table.purges.then_some(State::Purged),
            (Some(State::Purged), _) => {}
            (_, 2) => {
                (table.state, table.purges) = (Some(State::Recoverable), self.dice.below(3) > 0)
            }
            (_, 3) => table.name = format!("renamed {at} {}", self.clock),
            // A transaction that is never committed.
            (_, 4) => self.append(&mut table.clone(), None, false),
            (_, 5) => {
                let folder = self.dice.pick(&["_temporary", "data/.cache"]).unwrap();
                let outside = table.folder.parent().unwrap();
                for folder in [format!("{}/{folder}", table.folder), format!("{outside}/hive")] {
                    let file = self.file(&crate::testing::at(&folder), "x.parquet", "");
                    self.foreign.push(file);
                }
            }
            _ => {
                self.update(&mut table, choice);
                self.commit(&mut table);
            }
        }
        self.tables[at] = table;
    }

    fn create(&mut self) {
        let uuid = format!("t{}", self.tables.len());
        let folder = at(&format!("{}/{uuid}", self.dice.pick(&WAREHOUSES).unwrap()));
        let shared = format!("{}/shared", self.dice.pick(&WAREHOUSES).unwrap());
        let data = at(&self.dice.pick(&[format!("{folder}/data"), shared]).unwrap());
        let (name, state, (snapshots, refs, documents)) =
            (uuid.clone(), Some(State::Live), Default::default());
        let mut table = Model {
            uuid,
            name,
            state,
            purges: false,
            has_adopted: false,
            folder,
            data,
            snapshots,
            refs,
            documents,
        };
        self.append(&mut table, None, false);
        self.commit(&mut table);
        self.tables.push(table);
    }

    fn update(&mut self, table: &mut Model, choice: usize) {
        let any = self.dice.pick(&table.snapshots).unwrap().list;
        match choice {
            6 => table.refs.push(any),
            7 => table.refs[0] = any,
            8 => table.refs.truncate(1),
            9..=11 => {
                table.snapshots.retain(|one| table.refs.contains(&one.list) || one.list == any)
            }
            // `add_files`, with any file that has rows, also an old one that nobody needs.
            12 | 13 => {
                let all: Vec<_> = self.store.lock().files.keys().cloned().collect();
                let rows: Vec<_> =
                    all.into_iter().filter(|file| file.name().ends_with("parquet")).collect();
                table.has_adopted = true;
                let unused = self.garbage().filter(|file| rows.contains(file));
                let adopted = unused.or_else(|| self.dice.pick(&rows));
                self.append(table, adopted, false);
            }
            _ => self.append(table, None, choice > 16),
        }
    }

    /// Adds a snapshot with one more file to a branch, or with only that file.
    fn append(&mut self, table: &mut Model, adopted: Option<Place>, overwrites: bool) {
        let metadata = at(&format!("{}/metadata", table.folder));
        let file = adopted.unwrap_or_else(|| self.file(&table.data, "d.parquet", "rows"));
        let branch = self.dice.below(table.refs.len().max(1));
        let parent = table.snapshots.iter().find(|one| Some(&one.list) == table.refs.get(branch));
        let mut manifests = parent.map(|parent| parent.manifests.clone()).unwrap_or_default();
        let mut entries = vec![(1, self.dice.spelled(&file))];
        if overwrites {
            let removed = manifests.drain(..).flat_map(|(.., files)| files);
            entries.extend(removed.map(|file| (2, file.to_string())));
        }
        let content = manifest_of(&entries);
        let length = content.len();
        manifests.push((self.file(&metadata, "m.avro", content), length, vec![file]));
        let named = manifests.iter().map(|(place, length, _)| (self.dice.spelled(place), *length));
        let content = manifest_list_of(&named.collect::<Vec<_>>());
        let list = self.file(&metadata, "snap.avro", content);
        table.refs.resize(table.refs.len().max(1), list.clone());
        table.refs[branch] = list.clone();
        table.snapshots.push(Snapshot { list, manifests });
    }

    fn commit(&mut self, table: &mut Model) {
        table.documents = table.documents.pop().into_iter().collect();
        let log =
            table.documents.iter().map(|earlier| json!({ "metadata-file": earlier.as_str() }));
        let lists = table
            .snapshots
            .iter()
            .map(|one| json!({ "manifest-list": self.dice.spelled(&one.list) }));
        let mut document = json!({
            "format-version": 2,
            "table-uuid": table.uuid,
            "location": table.folder.as_str(),
            "last-updated-ms": self.clock,
            "metadata-log": log.collect::<Vec<_>>(),
            "snapshots": lists.collect::<Vec<_>>(),
            "properties": { "write.data.path": table.data.as_str() },
        });
        if table.has_adopted {
            document["properties"]["schema.name-mapping.default"] = "[]".into();
        }
        let metadata = at(&format!("{}/metadata", table.folder));
        table.documents.push(self.file(&metadata, "a.metadata.json", document.to_string()));
    }

    fn inventory(&self) -> Inventory {
        let mut inventory =
            Inventory { warehouses: WAREHOUSES.map(at).into(), ..Inventory::default() };
        for Model { name, state, folder, data, documents, .. } in self.tables.iter().cloned() {
            let (Some(state), Some(document)) = (state, documents.last().cloned()) else {
                continue;
            };
            inventory.folders.push(Folder {
                owner: name.clone(),
                state,
                role: Role::Further,
                place: data,
            });
            inventory.tables.push(Table { name, state, is_view: false, folder, document });
        }
        inventory
    }

    /// Cleans a warehouse. With `is_wild`, the store fails now and then, and clients go on.
    fn clean(&mut self, warehouse: &str, is_wild: bool) -> Summary {
        let (store, mut dice) = (self.store, Dice(self.dice.below(1 << 30) as u64));
        let before_us = {
            let mut content = store.lock();
            content.fails = Some(Box::new(move |_| is_wild && dice.below(25) == 0));
            content.now_us += 1;
            content.now_us
        };
        let warehouse = at(warehouse);
        let wanted = Wanted {
            warehouse,
            before_us,
            unknown_tables: false,
            other_files: false,
            delete: true,
        };
        if let Some(indexes) = &mut self.indexes {
            indexes.visits_all = !is_wild;
            let (world, part) = (Mutex::new(self), Mutex::default());
            return run(InParts { world, wanted: &wanted, is_wild, part }.clean(store));
        }
        let look = || {
            (0..self.dice.below(4)).filter(|_| is_wild).for_each(|_| self.change());
            Ok(self.inventory())
        };
        let observer = Observer { progress: &mut |_| {}, garbage: &mut |_| Ok(()) };
        run(clean(store, &mut Looks(look), &wanted, observer)).unwrap()
    }

    /// Returns a file that is gone although it is needed.
    fn lost(&self) -> Option<Place> {
        let mut needed = self.foreign.clone();
        for table in self.tables.iter().filter(|table| table.state != Some(State::Purged)) {
            let is_seen = |file: &Place| table.state.is_some() || file.is_in(&table.folder);
            needed.extend(table.files().into_iter().filter(is_seen));
        }
        needed.into_iter().find(|file| !self.store.has(file))
    }

    /// Returns a file in a folder of a known table that nobody needs.
    fn garbage(&self) -> Option<Place> {
        let kept = self.tables.iter().filter(|table| table.state != Some(State::Purged));
        let needed: BTreeSet<_> = kept.flat_map(Model::files).chain(self.foreign.clone()).collect();
        let known = || self.tables.iter().filter(|table| table.state.is_some());
        let is_known =
            |file: &Place| known().any(|one| file.is_in(&one.folder) || file.is_in(&one.data));
        self.store
            .lock()
            .files
            .keys()
            .find(|file| !needed.contains(*file) && is_known(file))
            .cloned()
    }
}

/// A clean as a worker runs it.
struct InParts<'a, 'b> {
    world: Mutex<&'a mut World<'b>>,
    wanted: &'a Wanted,
    is_wild: bool,
    part: Mutex<Option<Part>>,
}

impl InParts<'_, '_> {
    fn index(&self) -> Index<'_> {
        Index { client: self, numbers: (1, 1) }
    }

    fn let_clients_work(&self) {
        let mut world = self.world.lock();
        (0..world.dice.below(2)).filter(|_| self.is_wild).for_each(|_| world.change());
    }

    async fn clean(&self, store: &Memory) -> Summary {
        let mut parts = Parts::begin(self.index(), store, &self.wanted.warehouse).await.unwrap();
        let mut all = Summary::default();
        while let Some(part) = parts.next().await.unwrap() {
            *self.part.lock() = Some(part.clone());
            let observer = Observer { progress: &mut |_| {}, garbage: &mut |_| Ok(()) };
            let one = clean_within(self, store, &mut &*self, self.wanted, observer).await.unwrap();
            parts.end(&part, one.doubts.is_empty()).await.unwrap();
            all.garbage.files += one.garbage.files;
            all.doubts.extend(one.doubts);
        }
        all
    }
}

impl Statements for InParts<'_, '_> {
    fn run<'a>(&'a self, sql: &'a str, _: Reading) -> BoxFuture<'a, anyhow::Result<Rows>> {
        if sql.contains(" CONFINED") {
            self.let_clients_work();
        }
        let rows = self.world.lock().indexes.as_mut().unwrap().answer(&self.wanted.warehouse, sql);
        Box::pin(std::future::ready(Ok(rows.unwrap())))
    }
}

impl Catalog for &InParts<'_, '_> {
    async fn look(&mut self) -> anyhow::Result<Inventory> {
        self.let_clients_work();
        let mut part = self.part.lock().take().unwrap();
        let view = part.look(self.index(), TABLES_MAX).await?;
        *self.part.lock() = Some(part);
        Ok(view.inventory)
    }
}

impl Scope for InParts<'_, '_> {
    fn allows(&self, file: &Place) -> bool {
        self.part.lock().as_ref().unwrap().covers(file)
    }

    fn listed(&self) -> Option<Vec<(Place, bool)>> {
        self.part.lock().as_ref().map(Part::listed)
    }
}

#[test]
fn in_random_histories_all_needed_files_stay_and_garbage_goes() {
    play(false);
}

#[test]
fn in_random_histories_a_clean_in_parts_keeps_all_needed_files_and_garbage_goes() {
    play(true);
}

fn play(in_parts: bool) {
    let (mut deleted, mut doubts) = (0, 0);
    for seed in 0..SEEDS {
        let store = &Memory::default();
        let indexes = in_parts.then(Indexes::default);
        let mut world = World {
            store,
            dice: Dice(seed),
            tables: Vec::new(),
            foreign: Vec::new(),
            clock: 0,
            indexes,
        };
        for round in 0..ROUNDS {
            (0..CHANGES).for_each(|_| world.change());
            let is_wild = round % 3 != 1;
            for warehouse in WAREHOUSES {
                let summary = world.clean(warehouse, is_wild);
                assert_eq!(world.lost(), None, "seed {seed}, round {round}: {summary:?}");
                assert!(is_wild || summary.doubts.is_empty(), "seed {seed}: {summary:?}");
                deleted += summary.garbage.files;
                doubts += summary.doubts.len();
            }
            assert_eq!(world.garbage().filter(|_| !is_wild), None, "seed {seed}, round {round}");
        }
    }
    assert!(deleted > 20 * SEEDS && doubts > 50, "{deleted} files deleted, {doubts} doubts");
}
