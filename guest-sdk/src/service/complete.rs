//! The store as the functions of a service see it: each index is complete, and each table is in its
//! place.
//!
//! While the host builds an index, a scan of that index is answered from the rows of its table.
//! While the host moves a converted table, each key is looked up where it is at the moment.

use std::borrow::Cow;
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, Deref, DerefMut};

use quorate_wire::Codec;
use quorate_wire::layout::{INCOMPLETE_INDEXES, IndexStep};
use quorate_wire::migration::{AccessKind, RELOCATION, Relocation};

use super::access_log::AccessLog;
use super::declared::{Declarations, Declared};
use super::relocated;
use crate::row_access::RowAccess;
use crate::store::{Deletion, Job, PAGE_ROWS_MAX, Page, ReadStore, WriteStore};

/// A store for the time of one call.
pub struct CompleteStore<'d, S> {
    store: S,
    declarations: &'d Declarations,
    tables: OnceCell<Vec<Declared>>,
    incomplete: OnceCell<Vec<u8>>,
    /// All keys of the incomplete indexes that this call has read, by tag.
    computed: RefCell<BTreeMap<u8, BTreeSet<Vec<u8>>>>,
    relocation: OnceCell<Option<Relocation>>,
    announced: Cell<Option<RowAccess>>,
    /// Only a migration has a log.
    pub(super) log: Option<RefCell<AccessLog>>,
}

impl Declarations {
    pub fn store<S>(&self, store: S) -> CompleteStore<'_, S> {
        CompleteStore {
            store,
            declarations: self,
            tables: OnceCell::new(),
            incomplete: OnceCell::new(),
            computed: RefCell::default(),
            relocation: OnceCell::new(),
            announced: Cell::new(None),
            log: None,
        }
    }
}

impl<S: Deref<Target: ReadStore>> CompleteStore<'_, S> {
    /// Only a version that converts in steps pays for the call of the host.
    fn relocation(&self) -> Option<&Relocation> {
        if !self.declarations.converts_in_steps {
            return None;
        }
        let unpacked = |row: Vec<u8>| Relocation::unpack(&row).expect("the host has packed it");
        self.relocation.get_or_init(|| self.store.get(RELOCATION).map(unpacked)).as_ref()
    }

    fn stored_key<'k>(&self, key: &'k [u8]) -> Cow<'k, [u8]> {
        match self.relocation() {
            Some(relocation) => [relocation.prefix_of(key), key].concat().into(),
            None => key.into(),
        }
    }

    fn scan_stored(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        match self.relocation() {
            Some(moved) => relocated::scan(&*self.store, moved, (low, high), reverse, max_rows),
            None => self.store.scan(low, high, reverse, max_rows),
        }
    }

    /// Adds a call to the log, if there is one, with the types that its table has announced.
    fn note(&self, note: impl FnOnce(&mut AccessLog, Option<RowAccess>)) {
        if let Some(log) = &self.log {
            note(&mut log.borrow_mut(), self.announced.take());
        }
    }

    /// Returns the table of an index that is incomplete. Other tags cost no call of the host.
    fn table_of_incomplete(&self, tag: u8) -> Option<&Declared> {
        let tables = self.tables.get_or_init(self.declarations.tables);
        let table = tables.iter().find(|declared| declared.table.has_index(tag))?;
        let read = || self.store.get(INCOMPLETE_INDEXES).unwrap_or_default();
        self.incomplete.get_or_init(read).contains(&tag).then_some(table)
    }

    fn compute(&self, declared: &Declared, tag: u8) -> BTreeSet<Vec<u8>> {
        let mut keys = BTreeSet::new();
        let mut step = IndexStep { tag, from: None, rows_max: PAGE_ROWS_MAX };
        loop {
            let page = declared.table.index_page(self, &step);
            keys.extend(page.keys);
            step.from = page.next;
            if step.from.is_none() {
                return keys;
            }
        }
    }

    /// Returns the computed keys of the index to which a key belongs.
    fn computed_with(&mut self, key: &[u8]) -> Option<&mut BTreeSet<Vec<u8>>> {
        self.computed.get_mut().get_mut(key.first()?)
    }
}

impl<S: Deref<Target: ReadStore>> ReadStore for CompleteStore<'_, S> {
    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        let value = self.store.get(&self.stored_key(key));
        self.note(|log, access| log.note_read(access, key, value.as_deref().map(|it| (key, it))));
        value
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        let values = if self.relocation().is_some() {
            self.store.get_many(&Vec::from_iter(keys.iter().map(|key| self.stored_key(key).into())))
        } else {
            self.store.get_many(keys)
        };
        self.note(|log, access| {
            for (key, value) in keys.iter().zip(&values) {
                log.note_read(access, key, value.as_deref().map(|value| (&key[..], value)));
            }
        });
        values
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        let tag = low.first().copied().filter(|_| low < high);
        let Some((tag, table)) = tag.and_then(|tag| Some((tag, self.table_of_incomplete(tag)?)))
        else {
            let page = self.scan_stored(low, high, reverse, max_rows);
            let found = page.pairs.iter().map(|(key, value)| (&key[..], &value[..]));
            self.note(|log, access| log.note_read(access, low, found));
            return page;
        };
        let mut computed = self.computed.borrow_mut();
        let keys = computed.entry(tag).or_insert_with(|| self.compute(table, tag));
        let mut rest = keys.range::<[u8], _>((Bound::Included(low), Bound::Excluded(high)));
        let mut next = || if reverse { rest.next_back() } else { rest.next() };
        let found = std::iter::from_fn(&mut next).take(max_rows as usize);
        let pairs: Vec<_> = found.map(|key| (key.clone(), Vec::new())).collect();
        // The end of a reverse scan is not a part of it.
        let next = next().map(|key| if reverse { [key, &[0][..]].concat() } else { key.clone() });
        Page { pairs, next }
    }

    fn is_incomplete_index(&self, tag: u8) -> bool {
        self.table_of_incomplete(tag).is_some()
    }

    fn announce(&self, access: RowAccess) {
        self.announced.set(Some(access));
    }

    #[cfg(not(target_family = "wasm"))]
    fn native_delete_after_command(&self, location: &str) {
        self.store.native_delete_after_command(location);
    }

    #[cfg(not(target_family = "wasm"))]
    fn native_judge(
        &self,
        rule: &str,
        change: &str,
        settings: &[(String, String)],
    ) -> crate::rules::Verdict {
        self.store.native_judge(rule, change, settings)
    }

    #[cfg(not(target_family = "wasm"))]
    fn native_clock(&self) -> (Option<u64>, Option<crate::clock::Reset>) {
        self.store.native_clock()
    }

    #[cfg(not(target_family = "wasm"))]
    fn native_round(&self) -> &crate::testing::Round<'_> {
        self.store.native_round()
    }

    #[cfg(not(target_family = "wasm"))]
    fn native_continue_with(&self, statement: &str) {
        self.store.native_continue_with(statement);
    }

    #[cfg(not(target_family = "wasm"))]
    fn native_end_with(&self, statement: &str) {
        self.store.native_end_with(statement);
    }

    #[cfg(not(target_family = "wasm"))]
    fn native_declare_space(&self, effect: crate::space::SpaceEffect) {
        self.store.native_declare_space(effect);
    }

    #[cfg(not(target_family = "wasm"))]
    fn native_history(&self) -> &crate::testing::History {
        self.store.native_history()
    }
}

impl<S: DerefMut<Target: WriteStore>> WriteStore for CompleteStore<'_, S> {
    fn put(&mut self, key: &[u8], value: &[u8]) {
        if let Some(keys) = self.computed_with(key) {
            keys.insert(key.to_vec());
        }
        self.note(|log, access| log.note_row(AccessKind::Write, access, key, value));
        let stored = self.stored_key(key);
        self.store.put(&stored, value);
    }

    fn delete(&mut self, key: &[u8]) {
        if let Some(keys) = self.computed_with(key) {
            keys.remove(key);
        }
        self.note(|log, access| log.note_deletion(access, key));
        let stored = self.stored_key(key);
        self.store.delete(&stored);
    }

    fn delete_some(&mut self, low: &[u8], high: &[u8], rows_max: u32) -> Deletion {
        self.computed.get_mut().clear();
        self.note(|log, access| log.note_deletion(access, low));
        match self.relocation().cloned() {
            Some(moved) => relocated::delete_some(&mut *self.store, &moved, (low, high), rows_max),
            None => self.store.delete_some(low, high, rows_max),
        }
    }

    fn emit(&mut self, topic: &str, key: &[u8], body: &[u8]) {
        self.store.emit(topic, key, body);
    }

    fn put_job(&mut self, job: &Job) {
        self.store.put_job(job);
    }

    fn delete_job(&mut self, key: &[u8]) {
        self.store.delete_job(key);
    }

    #[cfg(not(target_family = "wasm"))]
    fn native_send(&mut self, entry: &crate::outbound::OutboxEntry) -> crate::outbound::Admission {
        self.store.native_send(entry)
    }

    #[cfg(not(target_family = "wasm"))]
    fn native_retain(&mut self, rule: &str) -> Result<(), String> {
        self.store.native_retain(rule)
    }

    #[cfg(not(target_family = "wasm"))]
    fn native_release(&mut self, rule: &str) {
        self.store.native_release(rule);
    }
}
