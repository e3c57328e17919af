//! Answers `READ TASK` and `NOTE TASK` for an inventory, as the catalog does for its state.

#![allow(clippy::unwrap_used)]

use std::collections::{BTreeMap, BTreeSet};

use quorate_wire::{Column, Rows, Value};

use crate::testing::at;
use crate::{Inventory, Place, State, Table};

/// The number of ids in a page. It is small, so that lists have several.
const PAGE_IDS: usize = 4;

/// A catalog in which the location of a table stands for its id, and its document for its version.
#[derive(Default)]
pub struct Indexes {
    inventory: Inventory,
    ids: BTreeMap<Place, usize>,
    tables: BTreeMap<usize, (Table, usize)>,
    pub unconfined: BTreeSet<usize>,
    pub littered: BTreeSet<usize>,
    pub strays: BTreeSet<String>,
    /// The warehouses that were searched.
    searched: BTreeSet<Place>,
    /// The time up to which each search covers files.
    pub covered_us: i64,
    pub trusts_search: bool,
    /// The table of an ordered task.
    pub ordered: Option<usize>,
    pub visits_all: bool,
    /// The holds: id, kind and place.
    pub holds: Vec<(usize, &'static str, Place)>,
    /// The time of these holds, in milliseconds.
    pub held_ms: i64,
    /// True if the rows of folders lack the scheme of their URLs.
    pub is_respelled: bool,
    /// The kind, detail and milliseconds of each hold of a branch, by number.
    pub incarnations: BTreeMap<usize, (&'static str, &'static str, i64)>,
    /// The number of rows that were sent.
    pub rows: usize,
}

impl Indexes {
    /// Takes in the changes since the last call.
    pub fn follow(&mut self, inventory: Inventory) {
        let mut old = std::mem::take(&mut self.tables);
        for table in &inventory.tables {
            let next = self.ids.len();
            let id = *self.ids.entry(table.folder.clone()).or_insert(next);
            let (before, version) = old.remove(&id).unzip();
            let is_new = before.as_ref().is_none_or(|before| before.document != table.document);
            self.unconfined.extend(is_new.then_some(id));
            self.littered.extend((before.as_ref() != Some(table)).then_some(id));
            self.tables.insert(id, (table.clone(), version.unwrap_or(0) + usize::from(is_new)));
        }
        self.strays.extend(old.values().map(|(it, _)| it.document.parent().unwrap().to_string()));
        self.inventory = inventory;
    }

    fn folders<'a>(&'a self, table: &'a Table) -> impl Iterator<Item = (&'a Place, &'static str)> {
        let further = self.inventory.folders.iter().filter(|folder| folder.owner == table.name);
        further.map(|folder| (&folder.place, "DATA")).chain([(&table.folder, "LOCATION")])
    }

    fn version(&self, id: usize) -> usize {
        self.tables.get(&id).map_or(0, |(_, version)| *version)
    }

    fn owner(&self, id: usize) -> Vec<String> {
        let mut rows = vec![format!("OWNER|{id}|{}", self.version(id))];
        let Some((table, _)) = self.tables.get(&id) else { return rows };
        let Table { name, folder, document, .. } = table;
        let state = match table.state {
            State::Live => "LIVE",
            State::Purged => "PURGED",
            _ => "DROPPED",
        };
        let rest = format!("{name}|TABLE|{state}|lake");
        rows.push(format!("TABLE|{id}|{document}|{folder}|{rest}"));
        let part = if self.ordered.is_none_or(|it| it == id) { "CLEANED" } else { "FOLDER" };
        for (at, role) in self.folders(table) {
            let at = at.as_str().replacen("file://", "", usize::from(self.is_respelled));
            rows.push(format!("{part}|{id}|{role}|{at}|{rest}"));
        }
        let ms = self.held_ms;
        let holds = self.holds.iter().filter(|hold| hold.0 == id);
        rows.extend(holds.map(|(_, kind, at)| format!("HOLD|{id}||{at}|{name}|{kind}|{ms}")));
        rows
    }

    fn branches(&self, warehouse: &Place) -> Vec<String> {
        let root = format!("{warehouse}/quorate.branches");
        let part = if self.ordered.is_none() { "CLEANED" } else { "FOLDER" };
        let folder = format!("{part}|0|BRANCHES|{root}|lake|TABLE|STAGED|lake");
        let hold =
            |(kind, incarnation, ms): &_| format!("HOLD|0|{incarnation}|{root}|lake|{kind}|{ms}");
        self.incarnations
            .values()
            .map(hold)
            .chain((!self.incarnations.is_empty()).then_some(folder))
            .collect()
    }

    fn read(&self, warehouse: &Place, what: &str, items: &[Vec<&str>]) -> Vec<String> {
        let page = |ids: BTreeSet<usize>| {
            let from: usize = items[0][1].parse().unwrap();
            ids.range(from..).take(PAGE_IDS).map(|id| format!("ID|{id}")).collect()
        };
        let those = |fits: &dyn Fn(&Table) -> bool| {
            let found = self.tables.iter().filter(|(_, (table, _))| fits(table));
            found.map(|(id, _)| format!("ID|{id}")).collect()
        };
        match what {
            "PLAN" => {
                let all = self.inventory.warehouses.iter().map(|at| format!("WAREHOUSE|0||{at}"));
                let strays = self.strays.iter().filter(|url| at(url).is_in(warehouse));
                let searched = self.searched.get(warehouse);
                let searched = searched.map(|_| format!("SEARCHED|0|{}", self.covered_us));
                let visit = format!("VISIT|0|{}", if self.visits_all { 0 } else { 7000 });
                let work = self.ordered.map_or(visit, |id| format!("ID|{id}"));
                let all = all.chain(strays.map(|url| format!("STRAY|0|{url}")));
                let trusted = self.trusts_search.then(|| "TRUSTED|0".to_owned());
                all.chain(searched)
                    .chain(trusted)
                    .chain([work])
                    .chain(self.branches(warehouse))
                    .collect()
            }
            "OWNERS" => items.iter().flat_map(|it| self.owner(it[0].parse().unwrap())).collect(),
            "NEAR" => {
                let asked: Vec<_> = items.iter().map(|item| at(item[0])).collect();
                let overlaps = |own: &Place| asked.iter().any(|it| it.is_in(own) || own.is_in(it));
                those(&|table| self.folders(table).any(|(own, _)| overlaps(own)))
            }
            "NAMESAKES" => those(&|table| table.name.to_lowercase().ends_with(items[0][0])),
            "UNCONFINED" => page(self.unconfined.clone()),
            "LITTERED" => page(self.littered.clone()),
            _ => page(self.tables.keys().copied().collect()),
        }
    }

    fn note(&mut self, warehouse: &Place, what: &str, item: &[&str]) -> bool {
        let id = || item[0].parse().unwrap();
        match (what, item) {
            ("CONFINED", [_, "AT", version]) => {
                version.parse() == Ok(self.version(id())) && self.unconfined.remove(&id())
            }
            ("CLEANED", [_]) => self.littered.remove(&id()),
            ("CLEANED", _) => self.littered.insert(id()),
            ("STRAYS", [url]) => self.strays.remove(*url),
            ("STRAYS", _) => self.strays.insert(item[0].to_owned()),
            ("SWEPT", _) => self.incarnations.remove(&id()).is_some(),
            ("SEARCHED", _) => self.searched.insert(warehouse.clone()),
            _ => false,
        }
    }

    /// Answers a statement of a task in a warehouse. Returns `None` for other statements.
    pub fn answer(&mut self, warehouse: &Place, sql: &str) -> Option<Rows> {
        let sql = sql.replace('\'', "") + " ";
        let [verb @ ("READ" | "NOTE"), .., what, rest] = sql.splitn(7, ' ').collect::<Vec<_>>()[..]
        else {
            return None;
        };
        let items: Vec<Vec<_>> =
            rest.split(',').map(|it| it.split_whitespace().collect()).collect();
        if verb == "NOTE" {
            for item in items {
                self.note(warehouse, what, &item);
            }
            return Some(Rows::default());
        }
        let rows = [self.read(warehouse, what, &items), vec!["END|0".to_owned()]].concat();
        self.rows += rows.len();
        let columns = "Part Id Detail Location Name Type State Catalog".split(' ');
        let rows = rows.iter().map(|row| row.split('|').map(Value::from).collect());
        Some(Rows { columns: columns.map(Column::text).collect(), rows: rows.collect() })
    }
}
