//! The loops of the script over ranges of tables and indexes.
//!
//! A script can write while it loops, which Rust forbids. A loop sees these writes, as a loop over
//! a `Map` does, wherever a page of rows happens to end. But a loop over an index leaves out a row
//! that it has met and then moved ahead of itself, which it would otherwise change twice.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::Bound::{Excluded, Included, Unbounded};

use quorate_guest::service::{KeyBytes, ValueBytes};
use quorate_guest::store::stored_ends;
use quorate_guest::{Entries, Indexing, Table};

use super::rows::{entry, table_at};
use crate::engine::{Caught, Value};
use crate::service::scope::{ScopeStore, may_write};
use crate::service::tables::{ScriptIndex, ScriptTable};
use crate::service::values::{Converted, Unfit};

struct Cursor {
    table: &'static ScriptTable,
    index: Option<&'static ScriptIndex>,
    /// The stored keys that the loop has not reached yet.
    low: Vec<u8>,
    high: Vec<u8>,
    is_reverse: bool,
    has_rows: bool,
    /// The entries from `low` to `high`, some of them read already. A write among them drops this.
    rest: Option<Entries<'static, KeyBytes, ValueBytes>>,
    /// The keys of the rows so far, in a loop over an index that can write.
    met_keys: Option<BTreeSet<Vec<u8>>>,
}

thread_local! {
    /// The open cursors. The script knows each by its position.
    static CURSORS: RefCell<Vec<Option<Cursor>>> = const { RefCell::new(Vec::new()) };
}

pub fn close_all() {
    CURSORS.take();
}

/// Notes that a key is written or deleted, or any number of keys.
pub fn note_write(key: Option<&[u8]>) {
    CURSORS.with_borrow_mut(|all| {
        for cursor in all.iter_mut().flatten() {
            if key.is_none_or(|key| *cursor.low <= *key && *key < *cursor.high) {
                cursor.rest = None;
            }
        }
    });
}

/// Takes a table, the position of an index or `null`, a range, and whether the loop wants rows.
pub(super) fn open(arguments: &[Value]) -> Converted<Value> {
    let [table, index, range, has_rows] = arguments else { unreachable!() };
    let table = table_at(table);
    let index = index.number().map(|position| &table.indexes[position as usize]);
    let (tag, key) = match index {
        Some(index) => (index.declared.tag, index.value),
        None => (table.declared.tag, table.types.key),
    };
    let wrong = || Unfit::expected("an object with eq, gt, gte, lt, lte or reverse", range);
    if !range.is_object() {
        return Err(wrong().within("a range"));
    }

    let (mut low, mut high) = stored_ends::<KeyBytes>(tag, &..);
    let mut is_reverse = false;
    for (name, value) in range.entries()? {
        let name = name.shown()?;
        let parts = || key.prefix_of_script(&value, &name);
        let bounds = match name.as_str() {
            "reverse" => {
                is_reverse = value.bool() == Some(true);
                continue;
            }
            "gt" | "gte" | "lt" | "lte" if value.is_nothing() => continue,
            "eq" => parts().map(|parts| (Included(parts.clone()), Included(parts)))?,
            "gt" => (Excluded(parts()?), Unbounded),
            "gte" => (Included(parts()?), Unbounded),
            "lt" => (Unbounded, Excluded(parts()?)),
            "lte" => (Unbounded, Included(parts()?)),
            _ => return Err(wrong().within(&format!("a range has no '{name}': it"))),
        };
        let (own_low, own_high) = stored_ends(tag, &bounds);
        (low, high) = (low.max(own_low), high.min(own_high));
    }

    let has_rows = has_rows.bool() == Some(true);
    let met_keys = (index.is_some() && may_write()).then(BTreeSet::new);
    let cursor = Cursor { table, index, low, high, is_reverse, has_rows, rest: None, met_keys };
    Ok(CURSORS.with_borrow_mut(|all| {
        all.push(Some(cursor));
        Value::of_number((all.len() - 1) as f64)
    }))
}

fn position_of(cursor: &Value) -> usize {
    cursor.number().expect("the SDK passes a position") as usize
}

/// Returns the next key or `[key, row]`, or `undefined` at the end.
pub(super) fn next(arguments: &[Value]) -> Converted<Value> {
    let position = position_of(&arguments[0]);
    // The cursor is out of the list meanwhile, because an incomplete index runs the script.
    let mut cursor = CURSORS.with_borrow_mut(|all| all[position].take()).expect("it is open");
    let found = cursor.advance();
    CURSORS.with_borrow_mut(|all| all[position] = Some(cursor));
    found
}

pub(super) fn close(arguments: &[Value]) -> Caught<Value> {
    CURSORS.with_borrow_mut(|all| {
        all[position_of(&arguments[0])] = None;
        // Each write looks at the whole list.
        while all.pop_if(|last| last.is_none()).is_some() {}
    });
    Ok(Value::UNDEFINED)
}

impl Cursor {
    fn advance(&mut self) -> Converted<Value> {
        let table = self.table;
        while let Some((mut key, row)) = self.next_stored() {
            if let Some(index) = self.index {
                key.0.insert(0, index.declared.tag);
                key = index.key(&key.0).expect("an index has the indexed value first");
            }
            if self.met_keys.as_mut().is_some_and(|met| !met.insert(key.0.clone())) {
                continue;
            }
            return match (self.has_rows, self.index) {
                (false, _) => table.types.key.to_script(&key.0),
                (true, None) => entry(table, &key, &row),
                (true, Some(_)) => {
                    let row = table.indexed.get(&table.store, &key).expect("an index names a row");
                    entry(table, &key, &row)
                }
            };
        }
        Ok(Value::UNDEFINED)
    }

    /// Returns the next stored key, without its tag, and its value.
    fn next_stored(&mut self) -> Option<(KeyBytes, ValueBytes)> {
        let (tag, store) = match self.index {
            Some(index) => (index.declared.tag, &ScopeStore::UNTYPED),
            None => (self.table.declared.tag, &self.table.store),
        };
        let rest = self
            .rest
            .get_or_insert_with(|| Table::new(tag).scan_stored(store, &self.low, &self.high));
        let (key, value) = if self.is_reverse { rest.next_back() } else { rest.next() }?;

        // The range shrinks to the keys beyond this one. Its low end is inclusive.
        let end = if self.is_reverse { &mut self.high } else { &mut self.low };
        end.clear();
        end.push(tag);
        end.extend_from_slice(&key.0);
        if !self.is_reverse {
            end.push(0);
        }
        Some((key, value))
    }
}
