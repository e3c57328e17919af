//! Reads the recorded changes of entries, in LSN order and without gaps.

use super::{Audiences, EntryChanges, decode_with_audiences, is_on};
use crate::state_machine::position::Position;
use crate::state_machine::view::MachineView;
use crate::state_machine::{keys, rows};
use crate::types::{Lsn, Range, Scan, View, ViewError};

/// The position of a subscriber in the change feed: the next row to read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ChangeCursor {
    /// The LSN of the entry whose changes are read next.
    pub lsn: Lsn,
    /// The next part of the entry.
    part: u32,
}

impl ChangeCursor {
    /// Returns a cursor at the first part of an entry.
    pub fn at(lsn: Lsn) -> Self {
        Self { lsn, part: 0 }
    }

    /// Returns the LSN up to which everything was read. `None` before the first entry.
    pub fn complete(self) -> Option<Lsn> {
        self.lsn.0.checked_sub(1).map(Lsn)
    }
}

/// The reason why changes cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChangesError {
    /// The changes were removed, or were never recorded on this frontend.
    #[error("changes of LSN {wanted} are not kept here, only those from LSN {first} on")]
    Gone {
        /// The LSN that the caller asked for.
        wanted: Lsn,
        /// The first LSN from which on changes are available, or will be.
        first: Lsn,
    },
    /// The setting `change_feed` is off.
    #[error("changes are not recorded: the setting change_feed is false")]
    Off,
    /// Storage could not be read.
    #[error(transparent)]
    View(#[from] ViewError),
}

impl MachineView {
    /// Returns the LSN of the first entry from which on all changes are available, without a gap.
    /// If there are none, returns the LSN of the next entry to apply. Blocks.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn first_changes(&self) -> Result<Lsn, ViewError> {
        let (view, position) = (self.store(), self.position());
        if !is_recorded(view, position)? {
            return Ok(position.next());
        }
        let (begin, high) = (self.begin()?, keys::end(keys::CHANGES));
        let range = Range { low: keys::CHANGES, high: &high, reverse: false };
        let oldest =
            view.scan(range, 1, 1)?.pairs.first().map(|(key, _)| row_of(key)).transpose()?;
        Ok(oldest.map_or_else(|| position.next(), |oldest| begin.max(oldest.lsn)))
    }

    /// Returns the entry up to which changes must go so that at most `bytes_max` of them stay, if
    /// there are more. Reads that many bytes, and blocks.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn changes_beyond(&self, bytes_max: usize) -> Result<Option<Lsn>, ViewError> {
        let range = Range { low: keys::CHANGES, high: &keys::end(keys::CHANGES), reverse: true };
        let newest = self.store().scan(range, usize::MAX, bytes_max)?;
        let oldest = newest.pairs.last().filter(|_| !newest.done);
        oldest.map(|(key, _)| Ok(row_of(key)?.lsn)).transpose()
    }

    /// Returns whether changes are being recorded.
    pub fn records_changes(&self) -> bool {
        is_on(self.registry())
    }

    /// Returns the changes of entries from `cursor` on, and advances the cursor. Reads at most
    /// `rows_max` parts of entries, and at most `bytes_max` bytes unless the first part alone is
    /// larger. Returns nothing if everything in this view was read. Blocks.
    ///
    /// # Errors
    /// Fails if the changes are not available or storage cannot be read. The cursor does not move
    /// then.
    pub fn changes(
        &self,
        cursor: &mut ChangeCursor,
        rows_max: usize,
        bytes_max: usize,
    ) -> Result<Vec<EntryChanges>, ChangesError> {
        Ok(self.parts(cursor, rows_max, bytes_max)?.into_iter().map(|(part, _)| part).collect())
    }

    pub(super) fn parts(
        &self,
        cursor: &mut ChangeCursor,
        rows_max: usize,
        bytes_max: usize,
    ) -> Result<Vec<(EntryChanges, Audiences)>, ChangesError> {
        // `lsn()` does not work here: it is also 0 if no entry was applied.
        if cursor.lsn >= self.position().next() {
            return Ok(Vec::new());
        }
        let high = keys::end(keys::CHANGES);
        let low = keys::changes(cursor.lsn, cursor.part);
        let range = Range { low: &low, high: &high, reverse: false };
        let Scan { pairs, .. } = self.store().scan(range, rows_max, bytes_max)?;
        let mut next = *cursor;
        let mut read = Vec::with_capacity(pairs.len());
        for (key, row) in &pairs {
            if row_of(key)? != next {
                break;
            }
            let part = decode_with_audiences(next.lsn, row);
            let part = part.map_err(|error| rows::damaged(key, error))?;
            next = if part.0.more {
                ChangeCursor { lsn: next.lsn, part: next.part + 1 }
            } else {
                ChangeCursor::at(Lsn(next.lsn.0 + 1))
            };
            read.push(part);
        }
        if read.is_empty() || cursor.lsn < self.begin()? {
            return Err(self.gone(cursor.lsn)?);
        }
        *cursor = next;
        Ok(read)
    }

    fn begin(&self) -> Result<Lsn, ViewError> {
        Ok(rows::find(self.store(), &keys::CHANGES_BEGIN)?.unwrap_or_default())
    }

    fn gone(&self, wanted: Lsn) -> Result<ChangesError, ViewError> {
        if !self.records_changes() {
            return Ok(ChangesError::Off);
        }
        Ok(ChangesError::Gone { wanted, first: self.first_changes()? })
    }
}

/// Returns whether the changes of the last applied entry were recorded. If they were not, there is
/// a gap between older rows and those of the next entry. The causes are the setting, or a state
/// without any applied entry.
pub fn is_recorded(view: &dyn View, position: &Position) -> Result<bool, ViewError> {
    let Some(last) = position.log_id else { return Ok(false) };
    Ok(view.get(&keys::changes(Lsn(last.index), 0))?.is_some())
}

fn row_of(key: &[u8]) -> Result<ChangeCursor, ViewError> {
    let mut rest = quorate_wire::Reader::new(&key[keys::CHANGES.len()..]);
    let parts = rows::number(&mut rest).and_then(|lsn| Ok((lsn, rest.array()?)));
    let (lsn, part) = parts.map_err(|error| rows::damaged(key, error))?;
    Ok(ChangeCursor { lsn: Lsn(lsn), part: u32::from_be_bytes(part) })
}
