//! Checks the rows of the internal catalog: names without records, records without names, and
//! tables that break the rules of `CREATE TABLE`.
//!
//! The cost of a page depends neither on the number of tables nor on the number of partitions of
//! one table. [`balance`] saves most look-ups if the state is sound.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use quorate_guest::store::prefix_end;
use quorate_guest::{Key, codec};

use self::balance::Balance;
use self::bin::NextKept;
use self::partitions::Counted;
use super::bin::TOP;
use super::define::{self, Places};
use super::keys::{DATABASE_NAMES, DATABASES, OBJECT_NAMES, OBJECTS, PARTITIONS, REMOVALS};
use super::model::{Database, Entry, Object, Table};
use super::removal::{ALL_TABLES, Removal};
use crate::shared::check::{Audit, Verdict, decoded, decoded_key, ensure, unknown_tag};
use crate::shared::keys::tag;
use crate::shared::names::fold;

mod balance;
mod bin;
mod colocation;
mod partitions;
mod views;

/// The knowledge that the check keeps from one page to the next.
#[derive(Default)]
pub struct Progress {
    /// The partitions that were counted so far, if the page ended between those of one table.
    counted: Option<Counted>,
    balance: Balance,
}
codec!(struct Progress { counted, balance });

/// The check of one page. It keeps some rows that it has looked up, because neighbours usually
/// refer to the same ones.
pub struct Check<'a> {
    audit: &'a Audit<'a>,
    counted: Option<Counted>,
    balance: Balance,
    /// The last search for a table in the recycle bin.
    next_kept: Option<NextKept>,
    /// The id of the database that was looked up most recently, and whether it exists or is in the
    /// recycle bin.
    database: Option<(u64, bool)>,
    /// The table that was looked up most recently, after the ids of its database and itself. `None`
    /// if there is no such table.
    table: Option<LookedUp<(u64, u64), Table>>,
    /// The ranges and values of partitions, by their stored keys. `None` if there is no such
    /// partition.
    places: BTreeMap<Vec<u8>, Option<Rc<Places>>>,
}

/// A key with its value, if it has one.
type LookedUp<K, V> = (K, Option<Rc<V>>);

impl<'a> Check<'a> {
    /// Begins a page.
    pub fn new(audit: &'a Audit<'a>, Progress { counted, balance }: Progress) -> Self {
        Self {
            audit,
            counted,
            balance,
            next_kept: None,
            database: None,
            table: None,
            places: BTreeMap::new(),
        }
    }

    /// Ends the page.
    pub fn progress(self) -> Progress {
        Progress { counted: self.counted, balance: self.balance }
    }

    /// Ends the sums and counts to which no more rows belong. `key` is the next key of any catalog,
    /// or `None` at the end of the state. Returns an earlier key if the rows from there on must be
    /// read again.
    pub fn reach(&mut self, key: Option<&[u8]>) -> Option<Vec<u8>> {
        if key.and_then(<[u8]>::first) != Some(&tag::PARTITIONS) {
            self.end_count();
        }
        self.balance.ends_in_doubt(key).then(|| vec![tag::OBJECTS])
    }

    /// Checks a row. `stored` is its key, which begins with `tag`.
    pub fn row(&mut self, tag: u8, stored: &[u8], value: &[u8]) -> Verdict {
        if self.balance.weighs(tag) {
            self.weigh(stored, value);
            return Ok(());
        }
        let verdict = self.pair(tag, &stored[1..], value);
        self.unless_removed(stored, verdict)
    }

    /// Returns the verdict, unless the row belongs to a dropped object. Such a row may refer to
    /// rows that were already removed.
    fn unless_removed(&mut self, key: &[u8], verdict: Verdict) -> Verdict {
        verdict.or_else(|note| ensure(self.is_being_removed(key), || note))
    }

    fn is_being_removed(&mut self, key: &[u8]) -> bool {
        let Some((&tag, mut rest)) = key.split_first() else { return false };
        if !matches!(tag, tag::OBJECTS..=tag::ROWS | tag::SCHEDULES | tag::SYNCHRONOUS) {
            return false;
        }
        let Ok(database) = u64::decode_key(&mut rest) else { return false };
        let table = if tag >= tag::PARTITIONS { u64::decode_key(&mut rest).ok() } else { None };
        [Some(ALL_TABLES), table].into_iter().flatten().any(|table| {
            let removal = self.audit.read::<Removal>(&REMOVALS.stored_key(&(database, table)));
            removal.is_ok_and(|removal| removal.is_some())
        })
    }

    fn pair(&mut self, tag: u8, rest: &[u8], value: &[u8]) -> Verdict {
        match tag {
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
            tag::SCHEDULES => self.schedule(decoded_key(rest)?, &decoded(value)?),
            tag::ROWS => self.values(decoded_key(rest)?, decoded(value)?),
            tag::SYNCHRONOUS => self.synchronous(decoded_key(rest)?, &decoded(value)?),
            tag::REMOVALS => decoded(value).map(|Removal { .. }| ()),
            _ => unknown_tag(tag),
        }
    }

    fn database(&mut self, id: u64, database: Database) -> Verdict {
        self.audit.id(id)?;
        let name = &database.name;
        ensure(database.id == id, || {
            format!("database '{name}' has id {}, but is stored under id {id}", database.id)
        })?;
        let named: Option<u64> =
            self.audit.read(&DATABASE_NAMES.stored_key(&(fold(name), name.clone())))?;
        ensure(named == Some(id), || format!("the index of names lacks database '{name}'"))
    }

    fn database_name(&mut self, (folded, name): (String, String), id: u64) -> Verdict {
        ensure(folded == fold(&name), || format!("name '{name}' is indexed as '{folded}'"))?;
        let database: Option<Database> = self.audit.read(&DATABASES.stored_key(&id))?;
        let matches = database.is_some_and(|database| database.name == name);
        ensure(matches, || format!("the index has '{name}', but there is no such database"))
    }

    fn object(&mut self, (database, id): (u64, u64), object: &Object) -> Verdict {
        self.object_alone((database, id), object)?;
        let name = object.name();
        let key = OBJECT_NAMES.stored_key(&(database, fold(name), name.to_owned()));
        let entry: Option<Entry> = self.audit.read(&key)?;
        ensure(entry == Some(Entry::of(object)), || {
            format!("the index of names lacks object '{name}'")
        })?;
        let Object::Table(table) = object else { return Ok(()) };
        // The partitions are counted when their own rows are checked, unless there are none.
        let partitions = PARTITIONS.prefix(&(database, id));
        let exists = self.audit.first(&partitions, &prefix_end(&partitions)).is_some();
        let count = table.partitions;
        ensure(exists || count == 0, || format!("table '{name}' lacks its {count} partitions"))
    }

    /// Checks the record of an object, apart from its name and its partitions.
    fn object_alone(&mut self, (database, id): (u64, u64), object: &Object) -> Verdict {
        self.audit.id(id)?;
        ensure(self.has_database(database)?, || format!("there is no database {database}"))?;
        ensure(object.id() == id, || {
            let name = object.name();
            format!("object '{name}' has id {}, but is stored under id {id}", object.id())
        })?;
        match object {
            Object::Table(table) => sound(table),
            Object::View(view) => views::sound(view, false),
        }
    }

    fn object_name(
        &mut self,
        (database, folded, name): (u64, String, String),
        entry: Entry,
    ) -> Verdict {
        ensure(folded == fold(&name), || format!("name '{name}' is indexed as '{folded}'"))?;
        let object: Option<Object> = self.audit.read(&OBJECTS.stored_key(&(database, entry.id)))?;
        let matches = object.is_some_and(|o| o.name() == name && Entry::of(&o) == entry);
        ensure(matches, || format!("the index has '{name}', but there is no such object"))
    }

    fn has_database(&mut self, id: u64) -> Result<bool, String> {
        if let Some((known, exists)) = self.database
            && known == id
        {
            return Ok(exists);
        }
        let database: Option<Database> = self.audit.read(&DATABASES.stored_key(&id))?;
        let exists = database.is_some() || self.kept((TOP, id))?.is_some();
        self.database = Some((id, exists));
        Ok(exists)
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
