//! Checks that tables, names and partitions refer to each other, without look-ups.
//!
//! To look up the name of each table reads the state in random order, which takes minutes for a
//! million tables. So the check first reads these rows once in their order and adds up what they
//! expect of each other: the record of a table adds the hash of its name and of its partitions, and
//! their own rows subtract it. If the sum is zero and each row is sound, all belong together.
//! Otherwise the check reads the same rows again and looks up what each refers to, which finds the
//! wrong ones.

use quorate_guest::{Codec, Key, codec};

use super::Check;
use crate::keys::{OBJECT_NAMES, PARTITIONS};
use crate::model::{Entry, Extent, Object, Partition};
use crate::shared::check::{Verdict, decoded, decoded_key, ensure};
use crate::shared::digest::digest;
use crate::shared::keys::tag;
use crate::shared::names::fold;

/// The progress of the first reading of [`OBJECTS`](super::OBJECTS), [`OBJECT_NAMES`] and
/// [`PARTITIONS`].
#[derive(Default)]
pub(super) struct Balance {
    /// The sum of the hashes, a 128-bit number.
    sum: [u8; 16],
    /// True if a row is wrong, whatever others say.
    is_wrong: bool,
    /// True after the first reading.
    is_over: bool,
}
codec!(struct Balance { sum, is_wrong, is_over });

impl Balance {
    /// Returns whether rows with this tag are only weighed, because the first reading is under way.
    pub fn weighs(&self, tag: u8) -> bool {
        !self.is_over && (tag::OBJECTS..=tag::PARTITIONS).contains(&tag)
    }

    /// Ends the first reading at `key`, or at the end of the state, if no row is left to weigh.
    /// Returns whether the rows must be looked up.
    pub fn ends_in_doubt(&mut self, key: Option<&[u8]>) -> bool {
        let tag = key.map(|key| key.first().copied().unwrap_or_default());
        if self.is_over || tag.is_some_and(|tag| tag <= tag::PARTITIONS) {
            return false;
        }
        self.is_over = true;
        self.is_wrong || self.sum != [0; 16]
    }

    fn add(&mut self, expected: &[&[u8]], times: u32) {
        self.change(expected, u128::from(times));
    }

    fn subtract(&mut self, found: &[&[u8]]) {
        self.change(found, u128::MAX);
    }

    /// Adds a hash `times` times. All numbers wrap, so the highest one subtracts it once.
    fn change(&mut self, parts: &[&[u8]], times: u128) {
        let hash = u128::from_le_bytes(digest(&parts.concat()));
        let sum = u128::from_le_bytes(self.sum).wrapping_add(hash.wrapping_mul(times));
        self.sum = sum.to_le_bytes();
    }
}

impl Check<'_> {
    /// Weighs a row during the first reading.
    pub(super) fn weigh(&mut self, stored: &[u8], value: &[u8]) {
        let verdict = self.weighed(stored, value);
        self.balance.is_wrong |= verdict.is_err();
    }

    fn weighed(&mut self, stored: &[u8], value: &[u8]) -> Verdict {
        let (tag, key) = (stored.first().copied().unwrap_or_default(), &stored[1..]);
        let mut rest = key;
        let database = u64::decode_key(&mut rest).map_err(|error| error.to_string())?;
        if !self.has_database(database)? {
            // Other rows of a dropped database may be removed already.
            let is_dropped = self.is_being_removed(stored);
            return ensure(is_dropped, || format!("there is no database {database}"));
        }
        match tag {
            tag::OBJECTS => self.weigh_object(decoded_key(key)?, &decoded(value)?),
            tag::OBJECT_NAMES => {
                let entry: Entry = decoded(value)?;
                self.balance.subtract(&[stored, &entry.pack()]);
                Ok(())
            }
            _ => self.weigh_partition(stored, decoded_key(key)?, value),
        }
    }

    fn weigh_object(&mut self, (database, id): (u64, u64), object: &Object) -> Verdict {
        self.object_alone((database, id), object)?;
        let name = object.name();
        let key = OBJECT_NAMES.stored_key(&(database, fold(name), name.to_owned()));
        self.balance.add(&[&key, &Entry::of(object).pack()], 1);
        if let Object::Table(table) = object {
            match table.partitioning {
                None => {
                    let key = PARTITIONS.stored_key(&(database, id, 0, fold(name)));
                    self.balance.add(&[&key, name.as_bytes()], 1);
                }
                Some(_) => {
                    self.balance.add(&[&PARTITIONS.prefix(&(database, id))], table.partitions);
                }
            }
        }
        Ok(())
    }

    /// Weighs a partition. One with a range or values is also looked up: these look-ups cost less,
    /// because they are near each other in the state.
    fn weigh_partition(
        &mut self,
        stored: &[u8],
        key: (u64, u64, u8, String),
        value: &[u8],
    ) -> Verdict {
        // The record of a table in the recycle bin is not among the weighed rows.
        if self.is_kept((key.0, key.1))? {
            self.count((key.0, key.1));
            return self.partition(key, value);
        }
        let partition: Partition = decoded(value)?;
        if partition.extent == Extent::All {
            self.balance.subtract(&[stored, partition.name.as_bytes()]);
            return self.audit.id(partition.id);
        }
        self.balance.subtract(&[&PARTITIONS.prefix(&(key.0, key.1))]);
        self.partition(key, value)
    }
}
