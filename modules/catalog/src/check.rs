//! Finds contradictions in the stored state: names without records, records without names,
//! unassigned ids, impossible privileges, tables that break the rules of `CREATE TABLE`, and bytes
//! that cannot be decoded.
//!
//! Each row is checked on its own, with the rows to which it refers. So the cost of a page depends
//! neither on the number of tables nor on the number of partitions of one table. [`balance`] saves
//! most look-ups if the state is sound.
//!
//! The check decodes the stored keys and values itself, because the functions of the SDK's `Table`
//! panic on damaged data.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use quorate_guest::store::{PAGE_ROWS_MAX, prefix_end};
use quorate_guest::{CheckPage, Codec, Failure, Finding, Key, ReadStore, Severity, codec, errors};

use self::balance::Balance;
use self::partitions::Counted;
use crate::starrocks::define::{self, Places};
use crate::starrocks::keys::{
    CHANGE_COUNTER, DATABASE_NAMES, DATABASES, FIRST_ID, ID_COUNTER, NEXT_ID, OBJECT_NAMES,
    OBJECTS, PARTITIONS, REMOVALS, fold, tag,
};
use crate::starrocks::model::{Database, Entry, Object, Table};
use crate::starrocks::removal::{ALL_TABLES, Removal};

mod balance;
mod grants;
mod lake;
mod partitions;

/// The number of looked-up bytes after which a page ends. The rows that the page itself checks do
/// not count.
const PAGE_BYTES: usize = 2 << 20;
/// The number of bytes that each look-up counts, in addition to the value that it finds.
const LOOK_UP_BYTES: usize = 256;

/// The progress of a check after a page.
#[derive(Default)]
struct Progress {
    /// The lowest key that was not checked yet.
    next: Vec<u8>,
    /// The partitions that were counted so far, if the page ended between those of one table.
    counted: Option<Counted>,
    balance: Balance,
}
codec!(struct Progress { next, counted, balance });

/// Returns one page of findings.
///
/// # Errors
/// Fails if the cursor is invalid.
pub fn check(store: &dyn ReadStore, cursor: Option<&[u8]>) -> Result<CheckPage, Failure> {
    let progress = cursor.map_or(Ok(Progress::default()), Progress::unpack);
    let Progress { next, counted, balance } =
        progress.map_err(|error| Failure::of(errors::OTHER, format!("cursor: {error}")))?;
    let next_id = store.get(&NEXT_ID.stored_key(&ID_COUNTER));
    let next_id = next_id.map_or(Ok(FIRST_ID), |bytes| u64::unpack(&bytes));
    let mut check = Check {
        store,
        next_id: next_id.unwrap_or_default(),
        findings: Vec::new(),
        read_bytes: 0,
        counted,
        balance,
        database: None,
        table: None,
        places: BTreeMap::new(),
    };
    let page = store.scan(&next, &[u8::MAX], false, PAGE_ROWS_MAX);
    let mut next = page.next;
    // `None` stands for the end of the state.
    let end = next.is_none().then_some(None);
    let rows = page.pairs.into_iter().map(Some).chain(end);
    for row in rows {
        if check.balance.ends_in_doubt(row.as_ref().map(|(key, _)| key.as_slice())) {
            next = Some(vec![tag::OBJECTS]);
            break;
        }
        let Some((key, value)) = row else { break };
        if check.read_bytes > PAGE_BYTES {
            next = Some(key);
            break;
        }
        if key.first().is_some_and(|tag| check.balance.weighs(*tag)) {
            check.weigh(&key, &value);
            continue;
        }
        let verdict = check.pair(&key, &value);
        check.report(key, verdict);
    }
    if next.is_none() {
        check.end_count();
    }
    let Check { findings, counted, balance, .. } = check;
    let next = next.map(|next| Progress { next, counted, balance }.pack());
    Ok(CheckPage { findings, next })
}

/// The check of one page. It keeps some rows that it has looked up, because neighbours usually
/// refer to the same ones.
struct Check<'a> {
    store: &'a dyn ReadStore,
    next_id: u64,
    findings: Vec<Finding>,
    /// The number of bytes of all look-ups in this page: see [`PAGE_BYTES`].
    read_bytes: usize,
    counted: Option<Counted>,
    balance: Balance,
    /// The id of the database that was looked up most recently, and whether it exists.
    database: Option<(u64, bool)>,
    /// The table that was looked up most recently, after the ids of its database and itself. `None`
    /// if there is no such table.
    table: Option<LookedUp<(u64, u64), Table>>,
    /// The ranges and values of partitions, by their stored keys. `None` if there is no such
    /// partition.
    places: BTreeMap<Vec<u8>, Option<Rc<Places>>>,
}

type Verdict = Result<(), String>;
/// A key with its value, if it has one.
type LookedUp<K, V> = (K, Option<Rc<V>>);

impl Check<'_> {
    /// Adds a finding, unless the row belongs to a dropped object. Such a row may refer to rows
    /// that were already removed.
    fn report(&mut self, key: Vec<u8>, verdict: Verdict) {
        if let Err(note) = verdict
            && !self.is_being_removed(&key)
        {
            self.findings.push(Finding { severity: Severity::Error, key, note });
        }
    }

    fn is_being_removed(&mut self, key: &[u8]) -> bool {
        let Some((&tag, mut rest)) = key.split_first() else { return false };
        if !(tag::OBJECTS..=tag::ROWS).contains(&tag) {
            return false;
        }
        let Ok(database) = u64::decode_key(&mut rest) else { return false };
        let table = if tag >= tag::PARTITIONS { u64::decode_key(&mut rest).ok() } else { None };
        [Some(ALL_TABLES), table].into_iter().flatten().any(|table| {
            let removal = self.read::<Removal>(&REMOVALS.stored_key(&(database, table)));
            removal.is_ok_and(|removal| removal.is_some())
        })
    }

    fn pair(&mut self, key: &[u8], value: &[u8]) -> Verdict {
        let Some((tag, rest)) = key.split_first() else {
            return Err("an empty key".to_owned());
        };
        if *tag != tag::PARTITIONS {
            self.end_count();
        }
        match *tag {
            tag::NEXT_ID => self.counter(decoded_key(rest)?, decoded(value)?),
            tag::DATABASES => self.database(decoded_key(rest)?, decoded(value)?),
            tag::DATABASE_NAMES => self.database_name(decoded_key(rest)?, decoded(value)?),
            tag::OBJECTS => self.object(decoded_key(rest)?, &decoded(value)?),
            tag::OBJECT_NAMES => self.object_name(decoded_key(rest)?, decoded(value)?),
            tag::PARTITIONS => {
                let key: (u64, u64, u8, String) = decoded_key(rest)?;
                self.count((key.0, key.1));
                self.partition(key, value)
            }
            tag::SPANS => self.span(decoded_key(rest)?, decoded(value)?),
            tag::ROWS => self.row(decoded_key(rest)?, decoded(value)?),
            tag::REMOVALS => decoded(value).map(|Removal { .. }| ()),
            tag::GRANTS | tag::GRANTS_OF => self.grants(key, rest, value),
            _ => self.lake(key, rest, value),
        }
    }

    fn counter(&self, number: u8, next_id: u64) -> Verdict {
        if number == CHANGE_COUNTER {
            return Ok(());
        }
        ensure(number == ID_COUNTER, || format!("unknown counter {number}"))?;
        ensure(next_id >= FIRST_ID, || format!("the next id {next_id} is below {FIRST_ID}"))
    }

    fn id(&self, id: u64) -> Verdict {
        let given = (FIRST_ID..self.next_id).contains(&id);
        ensure(given, || format!("id {id} was never assigned; the next id is {}", self.next_id))
    }

    fn database(&mut self, id: u64, database: Database) -> Verdict {
        self.id(id)?;
        let name = &database.name;
        ensure(database.id == id, || {
            format!("database '{name}' has id {}, but is stored under id {id}", database.id)
        })?;
        let named: Option<u64> =
            self.read(&DATABASE_NAMES.stored_key(&(fold(name), name.clone())))?;
        ensure(named == Some(id), || format!("the index of names lacks database '{name}'"))
    }

    fn database_name(&mut self, (folded, name): (String, String), id: u64) -> Verdict {
        ensure(folded == fold(&name), || format!("name '{name}' is indexed as '{folded}'"))?;
        let database: Option<Database> = self.read(&DATABASES.stored_key(&id))?;
        let matches = database.is_some_and(|database| database.name == name);
        ensure(matches, || format!("the index has '{name}', but there is no such database"))
    }

    fn object(&mut self, (database, id): (u64, u64), object: &Object) -> Verdict {
        self.object_alone((database, id), object)?;
        let name = object.name();
        let key = OBJECT_NAMES.stored_key(&(database, fold(name), name.to_owned()));
        let entry: Option<Entry> = self.read(&key)?;
        ensure(entry == Some(Entry::of(object)), || {
            format!("the index of names lacks object '{name}'")
        })?;
        let Object::Table(table) = object else { return Ok(()) };
        // The partitions are counted when their own rows are checked, unless there are none.
        let partitions = PARTITIONS.prefix(&(database, id));
        let exists = self.first(&partitions, &prefix_end(&partitions)).is_some();
        let count = table.partitions;
        ensure(exists || count == 0, || format!("table '{name}' lacks its {count} partitions"))
    }

    /// Checks the record of an object, apart from its name and its partitions.
    fn object_alone(&mut self, (database, id): (u64, u64), object: &Object) -> Verdict {
        self.id(id)?;
        ensure(self.has_database(database)?, || format!("there is no database {database}"))?;
        ensure(object.id() == id, || {
            let name = object.name();
            format!("object '{name}' has id {}, but is stored under id {id}", object.id())
        })?;
        match object {
            Object::Table(table) => sound(table),
            Object::View(_) => Ok(()),
        }
    }

    fn object_name(
        &mut self,
        (database, folded, name): (u64, String, String),
        entry: Entry,
    ) -> Verdict {
        ensure(folded == fold(&name), || format!("name '{name}' is indexed as '{folded}'"))?;
        let object: Option<Object> = self.read(&OBJECTS.stored_key(&(database, entry.id)))?;
        let matches = object.is_some_and(|o| o.name() == name && Entry::of(&o) == entry);
        ensure(matches, || format!("the index has '{name}', but there is no such object"))
    }

    fn has_database(&mut self, id: u64) -> Result<bool, String> {
        if let Some((known, exists)) = self.database
            && known == id
        {
            return Ok(exists);
        }
        let database: Option<Database> = self.read(&DATABASES.stored_key(&id))?;
        self.database = Some((id, database.is_some()));
        Ok(database.is_some())
    }

    /// Returns the value of the first key in `low <= key < high`.
    fn first(&mut self, low: &[u8], high: &[u8]) -> Option<Vec<u8>> {
        let first = self.store.scan(low, high, false, 1).pairs.pop();
        self.read_bytes += LOOK_UP_BYTES + first.as_ref().map_or(0, |(_, value)| value.len());
        first.map(|(_, value)| value)
    }

    fn read<V: Codec>(&mut self, key: &[u8]) -> Result<Option<V>, String> {
        let found = self.store.get(key);
        self.read_bytes += LOOK_UP_BYTES + found.as_ref().map_or(0, Vec::len);
        found.map(|bytes| decoded(&bytes)).transpose()
    }
}

/// Checks the rules of `CREATE TABLE` that concern the record alone.
fn sound(table: &Table) -> Verdict {
    let name = &table.name;
    ensure(!table.columns.is_empty(), || format!("table '{name}' has no columns"))?;
    let sorted = table.columns.is_sorted_by_key(|column| !column.key);
    ensure(sorted, || format!("table '{name}' has a key column after a value column"))?;
    let mut names = BTreeSet::new();
    let distinct = table.columns.iter().all(|column| names.insert(fold(&column.name)));
    ensure(distinct, || format!("table '{name}' has two columns with one name"))?;
    let distribution = define::distribution(table, Some(&table.distribution)).is_ok();
    ensure(distribution, || format!("table '{name}' cannot be distributed by its columns"))?;
    let count = table.partitions;
    ensure(table.partitioning.is_some() || count == 1, || {
        format!("table '{name}' is not partitioned, but has {count} partitions")
    })
}

fn ensure(holds: bool, note: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(note()) }
}

fn decoded_key<K: Key>(mut bytes: &[u8]) -> Result<K, String> {
    let key = K::decode_key(&mut bytes).map_err(|error| format!("a corrupt key: {error}"))?;
    if bytes.is_empty() { Ok(key) } else { Err("a key with bytes left over".to_owned()) }
}

fn decoded<V: Codec>(bytes: &[u8]) -> Result<V, String> {
    V::unpack(bytes).map_err(|error| format!("a corrupt value: {error}"))
}

#[cfg(test)]
mod tests;
