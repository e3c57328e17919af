//! Test helpers of this layer: views of the state, and a module written in WebAssembly text.
#![allow(clippy::unwrap_used)]

pub(crate) mod hostile;
pub(crate) mod rules;

use std::collections::BTreeMap;
use std::ops::Bound;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate_wire::{ColumnType, Description, Limits, Relation, RelationColumn, RelationName};

mod guest;

pub(crate) use guest::guest_with;

use super::{EntryContext, Module, ReadCall, Runtime, RuntimeOptions};
use crate::compile_cache;
use crate::types::{Caller, Cancel, Lsn, Pairs, Range, Scan, View, ViewError};

/// A view of a map that returns pages of at most `page_rows`.
#[derive(Default)]
pub(super) struct MapView {
    pub pairs: BTreeMap<Bytes, Bytes>,
    pub page_rows: usize,
}

impl MapView {
    pub fn of<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>, page_rows: usize) -> Self {
        let own = |text: &str| Bytes::copy_from_slice(text.as_bytes());
        let pairs = pairs.into_iter().map(|(key, value)| (own(key), own(value))).collect();
        Self { pairs, page_rows }
    }
}

impl View for MapView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        Ok(self.pairs.get(key).cloned())
    }

    fn scan(&self, range: Range<'_>, rows_max: usize, _: usize) -> Result<Scan, ViewError> {
        let bounds = (Bound::Included(range.low), Bound::Excluded(range.high));
        let mut rest = self.pairs.range::<[u8], _>(bounds);
        let mut pairs = Pairs::new();
        while pairs.len() < rows_max.min(self.page_rows) {
            let next = if range.reverse { rest.next_back() } else { rest.next() };
            let Some((key, value)) = next else { return Ok(Scan { pairs, done: true }) };
            pairs.push((key.clone(), value.clone()));
        }
        Ok(Scan { pairs, done: false })
    }
}

/// A view whose reads all fail.
pub(super) struct BrokenView;

impl View for BrokenView {
    fn get(&self, _: &[u8]) -> Result<Option<Bytes>, ViewError> {
        Err(ViewError("no disk".into()))
    }

    fn scan(&self, _: Range<'_>, _: usize, _: usize) -> Result<Scan, ViewError> {
        Err(ViewError("no disk".into()))
    }
}

/// Returns the description of the test module.
pub(super) fn description() -> Description {
    let names = Relation {
        name: RelationName::new("test", "names"),
        columns: vec![RelationColumn::new("name", ColumnType::Text)],
    };
    Description {
        name: "guest".into(),
        version: "1.0.0".into(),
        schema: 5,
        migrates_from: vec![1, 2, 3, 4],
        serves: Vec::new(),
        relations: vec![names],
        statements: Vec::new(),
        limits: Limits { fuel: 100_000_000, memory_bytes: 16 << 20 },
        guarded: false,
    }
}

/// Returns the test module.
pub(super) fn guest() -> Vec<u8> {
    guest_with(&description(), |text| text)
}

pub(super) fn runtime() -> Runtime {
    Runtime::new(RuntimeOptions { read_slots: 2 }).unwrap()
}

/// Returns the folder in which tests and their frontends share compiled modules.
pub(crate) fn compiled_modules() -> PathBuf {
    let test = std::env::current_exe().unwrap();
    // Tests are in `build/PACKAGE/HASH/out` beside the program.
    let folder = test.ancestors().nth(5).unwrap().join(compile_cache::COMPILED_FOLDER);
    std::fs::create_dir_all(&folder).unwrap();
    folder
}

/// Returns the loaded test module. It is loaded once per test process.
pub(super) fn module() -> Arc<Module> {
    static MODULE: OnceLock<Arc<Module>> = OnceLock::new();
    Arc::clone(MODULE.get_or_init(|| runtime().load(&guest()).unwrap()))
}

/// The prefix of the module's keys in a view.
pub(super) const PREFIX: &str = "m/";

pub(super) fn context() -> EntryContext {
    EntryContext {
        lsn: Lsn(7),
        index: 2,
        time_us: 3,
        schema: 5,
        caller: Caller::root(),
        seed: [9; 32],
        ..EntryContext::default()
    }
}

pub(super) fn read_call(view: Arc<dyn View>) -> ReadCall {
    let deadline = Instant::now() + Duration::from_secs(30);
    let cancel = Cancel::default();
    let (prefix, context) = (PREFIX.into(), context());
    ReadCall { view, prefix, context, deadline, cancel, processor_time: None }
}
