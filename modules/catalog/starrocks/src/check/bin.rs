//! Checks the rows of the recycle bin. The parent of an entry may be gone.

use quorate_guest::store::prefix_end;

use super::{Check, sound};
use crate::bin::{AWAITED, Dropped, ENTRIES, KEPT, Kept, NAMES, Slot, TIMES, TOP};
use crate::keys::{DATABASES, OBJECTS, PARTITIONS};
use crate::model::{Database, Object};
use crate::shared::check::{Verdict, decoded, decoded_key, ensure, unknown_tag};
use crate::shared::keys::tag;

/// The first dropped table of a database from some id on.
#[derive(Clone, Copy)]
pub(super) struct NextKept {
    database: u64,
    from: u64,
    /// The id of the table, or the highest number if there is none.
    table: u64,
}

impl Check<'_> {
    /// Checks a row of the recycle bin. `stored` is its key, which begins with `tag`.
    pub fn bin_row(&mut self, tag: u8, stored: &[u8], value: &[u8]) -> Verdict {
        let key = &stored[1..];
        match tag {
            tag::BIN => self.dropped(decoded_key(key)?, &decoded(value)?),
            tag::BIN_NAMES => self.audit.index_key(&NAMES, &ENTRIES, stored),
            tag::BIN_TIMES => self.audit.index_key(&TIMES, &ENTRIES, stored),
            tag::KEPT => self.kept_record(decoded_key(key)?, &decoded(value)?),
            tag::BIN_JOB => decoded::<u64>(value).map(drop),
            _ => unknown_tag(tag),
        }
    }

    fn dropped(&self, slot: Slot, dropped: &Dropped) -> Verdict {
        let name = &dropped.name;
        self.audit.id(slot.1)?;
        self.audit.indexed(&NAMES, &slot, dropped)?;
        self.audit.indexed(&TIMES, &slot, dropped)?;
        let awaited: Option<u64> = self.audit.read(&AWAITED.stored_key(&0))?;
        let ends = awaited.is_some_and(|awaited| awaited <= dropped.at.time_us);
        ensure(ends, || format!("'{name}' would stay in the recycle bin for ever"))?;
        let exists = self.kept(slot)?.is_some();
        ensure(exists, || format!("the recycle bin lacks the record of '{name}'"))
    }

    fn kept_record(&mut self, slot @ (parent, id): Slot, kept: &Kept) -> Verdict {
        let (own, name) = kept.identity();
        let dropped: Option<Dropped> = self.audit.read(&ENTRIES.stored_key(&slot))?;
        let is_listed = own == id && dropped.is_some_and(|dropped| dropped.name == name);
        ensure(is_listed, || format!("the recycle bin lacks the entry of '{name}'"))?;
        let twice = || format!("'{name}' exists and is in the recycle bin");
        match (kept, parent) {
            (Kept::Database(_), TOP) => {
                let live: Option<Database> = self.audit.read(&DATABASES.stored_key(&id))?;
                ensure(live.is_none(), twice)
            }
            (Kept::Object(object), (database @ 1.., 0)) => {
                let live: Option<Object> = self.audit.read(&OBJECTS.stored_key(&(database, id)))?;
                ensure(live.is_none(), twice)?;
                let Object::Table(table) = object else { return Ok(()) };
                let (low, count) = (PARTITIONS.prefix(&(database, id)), table.partitions);
                let is_whole = count == 0
                    || self.audit.first(&low, &prefix_end(&low)).is_some()
                    || !self.has_database(database)?;
                ensure(is_whole, || format!("table '{name}' lacks its {count} partitions"))?;
                sound(table)
            }
            (Kept::Partition(_), (1.., 1..)) => Ok(()),
            _ => Err(format!("'{name}' is at a wrong level of the recycle bin")),
        }
    }

    /// Returns a record in the recycle bin.
    pub(super) fn kept(&self, slot: Slot) -> Result<Option<Kept>, String> {
        self.audit.read(&KEPT.stored_key(&slot))
    }

    /// Returns whether a table is in the recycle bin. For ascending ids, one search answers for all
    /// tables up to the next dropped one.
    pub(super) fn is_kept(&mut self, (database, table): (u64, u64)) -> Result<bool, String> {
        if let Some(next) = self.next_kept
            && next.database == database
            && (next.from..=next.table).contains(&table)
        {
            return Ok(next.table == table);
        }
        let parent = (database, 0u64);
        let (low, high) = (KEPT.stored_key(&(parent, table)), prefix_end(&KEPT.prefix(&parent)));
        let found = self.audit.first(&low, &high).map(|value| decoded::<Kept>(&value));
        let next = found.transpose()?.map_or(u64::MAX, |kept| kept.identity().0);
        self.next_kept = Some(NextKept { database, from: table, table: next });
        Ok(next == table)
    }
}
