//! Numbers for schemas, partition specs, sort orders and view versions that a commit adds.

use std::collections::{BTreeMap, BTreeSet};

use super::error::{Result, invalid};
use super::table::Numbered;
use crate::shared::digest::digest;

/// The id by which updates refer to the object that was added last.
pub(super) const LAST_ADDED: i32 = -1;

/// The objects of one kind. A client that adds an equal one gets the old id.
#[derive(Debug, Default)]
pub(super) struct Additions {
    /// The ids by the digest of the content. Empty until the first object is added.
    ids: BTreeMap<[u8; 16], i32>,
    /// The highest id, if `ids` is filled.
    highest: Option<i32>,
    /// The id that [`LAST_ADDED`] stands for.
    last: Option<i32>,
    /// The ids of the objects that did not exist before.
    pub(super) new: Vec<i32>,
    /// The ids of the objects to remove. They are removed together, because a client may send an
    /// update for each of thousands.
    leaving: BTreeSet<i32>,
}

impl Additions {
    /// Returns the id for a new object: `wanted`, or the next free one if that is higher. Returns
    /// `None` if an equal object exists. `fingerprint` returns a text that is equal for equal
    /// objects; `added` is the one of the new object.
    pub(super) fn add(
        &mut self,
        items: &[Numbered<'_>],
        wanted: i32,
        added: String,
        fingerprint: impl Fn(&str) -> Result<String>,
    ) -> Result<Option<i32>> {
        if self.highest.is_none() {
            for item in items.iter().rev() {
                self.ids.insert(digest(fingerprint(&item.json)?.as_bytes()), item.id);
            }
            self.highest = Some(items.iter().map(|item| item.id).fold(-1, i32::max));
        }
        let added = digest(added.as_bytes());
        if let Some(id) = self.ids.get(&added).filter(|id| !self.leaving.contains(id)) {
            self.last = Some(*id);
            return Ok(None);
        }
        let id = next_id(self.highest.unwrap_or(-1))?.max(wanted);
        self.ids.insert(added, id);
        self.leaving.remove(&id);
        self.new.push(id);
        (self.highest, self.last) = (Some(id), Some(id));
        Ok(Some(id))
    }

    /// Notes that an object was added that has a fixed id.
    pub(super) fn set_last(&mut self, id: i32) {
        self.last = Some(id);
    }

    /// Marks objects to remove. Their ids are not used again in this commit.
    pub(super) fn remove(&mut self, ids: &BTreeSet<i32>) {
        self.leaving.extend(ids);
    }

    /// Returns the ids of the marked objects.
    pub(super) fn leaving(&self) -> &BTreeSet<i32> {
        &self.leaving
    }

    /// Removes the marked objects from the list. Returns whether it had any.
    pub(super) fn finish(&self, items: &mut Vec<Numbered<'_>>) -> bool {
        let before = items.len();
        items.retain(|item| !self.leaving.contains(&item.id));
        items.len() < before
    }

    /// Returns whether an object exists.
    pub(super) fn has(&self, items: &[Numbered<'_>], id: i32) -> bool {
        !self.leaving.contains(&id) && items.iter().any(|item| item.id == id)
    }

    /// Returns the id in an update, or the one of the object that was added last, if there is one.
    pub(super) fn resolve(&self, id: i32) -> Option<i32> {
        if id == LAST_ADDED { self.last } else { Some(id) }
    }
}

/// Returns the number after this one.
pub(super) fn next_id(last: i32) -> Result<i32> {
    match last.checked_add(1) {
        Some(next) => Ok(next),
        None => invalid("Cannot assign an id: the table has used all ids up to 2147483647"),
    }
}
