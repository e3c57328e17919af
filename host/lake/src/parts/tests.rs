//! Tests of the folders of a part, and of what a look at a part finds.

#![allow(clippy::unwrap_used)]

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use parking_lot::Mutex;
use quorate_wire::Rows;

use super::fake::Indexes;
use super::index::Row;
use super::*;
use crate::State::Live;
use crate::statements::{Reading, Statements};
use crate::testing::{Lake, at, run};

struct Client(Mutex<Indexes>);

impl Statements for Client {
    fn run<'a>(&'a self, sql: &'a str, _: Reading) -> BoxFuture<'a, anyhow::Result<Rows>> {
        ready(Ok(self.0.lock().answer(&at(""), sql).unwrap())).boxed()
    }
}

fn row(part: &str, kind: &str, path: &str) -> Row {
    let (id, part, kind, location) = (0, part.into(), kind.into(), at(path).to_string());
    let (catalog, name, state, detail, sharing) = Default::default();
    Row { id, part, catalog, name, kind, state, location, detail, sharing }
}

#[test]
fn a_part_covers_only_the_folders_of_the_tables_that_its_task_cleans() {
    let owners = Owners::from([
        (1, vec![row("CLEANED", "TABLE", "t"), row("HOLD", "DOCUMENT", "held")]),
        (2, vec![row("FOLDER", "TABLE", "other")]),
        (3, vec![row("CLEANED", "DATABASE", "database")]),
        (4, vec![row("CLEANED", "TABLE", "/second/v")]),
    ]);
    let mut part = Part::new(at(""), true);
    part.add(&owners);
    let files = ["t/x", "held/x", "other/x", "database/x", "/second/v/x"];
    assert_eq!(files.map(|file| part.covers(&at(file))), [true, false, false, false, false]);
}

/// Returns the tables that a look at the folder of `t` finds, with a stray in the folder of `u`.
fn look(tables_max: usize, change: impl FnOnce(&mut Indexes)) -> anyhow::Result<Vec<String>> {
    let (mut lake, mut indexes) = (Lake::new(), Indexes::default());
    ["t", "u", "v"].iter().for_each(|name| drop(lake.add(name, Live, &[])));
    indexes.follow(lake.inventory);
    indexes.unconfined.clear();
    indexes.strays.insert(at("u/metadata").to_string());
    change(&mut indexes);
    let client = &Client(Mutex::new(indexes));
    let (index, mut part) = (Index { client, numbers: (1, 1) }, Part::new(at(""), true));
    run(index.note("SEARCHED")).unwrap();
    part.folders.insert(at("t"), false);
    let view = run(part.look(index, tables_max))?;
    Ok(view.inventory.tables.into_iter().map(|table| table.name).collect())
}

#[test]
fn a_look_finds_the_tables_around_strays_and_the_unconfined_ones() {
    assert_eq!(look(2, |_| {}).unwrap(), ["t", "u"]);
    assert_eq!(look(3, |it| it.unconfined = [2].into()).unwrap(), ["t", "u", "v"]);
    assert_eq!(look(2, |it| it.unconfined = [2].into()).unwrap_err().to_string(), TOO_MANY);
}
