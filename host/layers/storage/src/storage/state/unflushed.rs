//! Lists the keys that commits have changed since the last flush.
//!
//! The state has no WAL, so these changes exist only in the memory of its database. A database that
//! has run out of room takes no more writes, but can still be read. The list says what its
//! successor must copy from it.

use std::collections::BTreeSet;

use bytes::Bytes;

/// The number of changes that the list keeps. A frontend flushes every two seconds.
const CHANGES_MAX: usize = 1 << 20;

pub(super) enum KeyChange {
    /// The key got a value, or was deleted.
    Written(Bytes),
    /// All keys from the first one up to the second one were removed.
    Removed(Box<[Bytes; 2]>),
}

/// The changes are numbered in the order of their commits.
#[derive(Default)]
pub(super) struct UnflushedChanges {
    changes: Vec<KeyChange>,
    /// The number of the first change in `changes`.
    first: u64,
    /// All changes with a lower number are durable.
    durable: u64,
}

/// The ranges that a successor must remove, and the keys that it must copy afterwards.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct CatchUp {
    pub removed: Vec<[Bytes; 2]>,
    pub written: BTreeSet<Bytes>,
}

impl UnflushedChanges {
    /// Adds the changes of a commit that has succeeded.
    pub fn extend(&mut self, changes: impl IntoIterator<Item = KeyChange>) {
        self.changes.extend(changes);
        if self.changes.len() > CHANGES_MAX {
            self.first = self.next_number();
            self.changes = Vec::new();
        }
    }

    /// Returns the number that the next change gets.
    pub fn next_number(&self) -> u64 {
        self.first + self.changes.len() as u64
    }

    /// Forgets the changes below a number, which a flush has made durable.
    pub fn mark_durable(&mut self, below: u64) {
        self.durable = self.durable.max(below);
        if below > self.first {
            self.changes = self.changes.split_off((below - self.first) as usize);
            self.first = below;
        }
    }

    /// Returns `None` if the list has overflowed since the last flush.
    pub fn catch_up(&self) -> Option<CatchUp> {
        if self.durable < self.first {
            return None;
        }

        let mut catch_up = CatchUp::default();
        for change in &self.changes {
            match change {
                KeyChange::Written(key) => drop(catch_up.written.insert(key.clone())),
                KeyChange::Removed(range) => catch_up.removed.push((**range).clone()),
            }
        }
        Some(catch_up)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(key: &'static str) -> KeyChange {
        KeyChange::Written(Bytes::from(key))
    }

    fn keys(list: &UnflushedChanges) -> Option<Vec<Bytes>> {
        list.catch_up().map(|catch_up| catch_up.written.into_iter().collect())
    }

    #[test]
    fn a_flush_covers_only_the_changes_before_its_beginning() {
        let mut list = UnflushedChanges::default();
        list.extend([written("before")]);
        let earlier_flush = list.next_number();
        list.extend([written("between")]);
        let later_flush = list.next_number();
        list.extend([written("during")]);

        list.mark_durable(later_flush);
        list.mark_durable(earlier_flush);
        assert_eq!(keys(&list), Some(vec![Bytes::from("during")]));
    }

    #[test]
    fn a_list_that_has_overflowed_is_complete_again_after_the_next_whole_flush() {
        let mut list = UnflushedChanges::default();
        let flush_under_way = list.next_number();
        list.extend((0..=CHANGES_MAX).map(|_| written("key")));
        list.mark_durable(flush_under_way);
        assert_eq!(keys(&list), None);

        list.mark_durable(list.next_number());
        assert_eq!(keys(&list), Some(Vec::new()));
    }
}
