//! The progress of imports: the number and the digest of the rows that have run.
//!
//! The progress changes with the writes of a batch, so it follows failovers, swaps and restores. It
//! never expires, because a forgotten import would run again. All users of a module share it, so
//! that a colleague can go on with an import. All of this belongs to level 10.

use bytes::Bytes;
use quorate_wire::{Codec, Failure, errors, versioned};

use super::{MachineView, keys, rows};
use crate::types::{ImportStep, ViewError};
use crate::wasm::Overlay;

/// The number of keys from which on a user can begin no import. An import has two, so these are
/// 100,000 imports in one module. This limit changes outcomes.
const USER_KEYS_MAX: u64 = 200_000;

// The rows lie among those of idempotency keys, so the purge of a module removes them too.
const PROGRESS: u8 = 0x20;
const USED_KEYS: u8 = 0x21;

/// The rows of an import that have run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ImportProgress {
    /// The number of the rows.
    pub rows: u64,
    /// The digest that the client has made of them.
    pub digest: [u8; 32],
}
versioned!(struct ImportProgress { 1 = { rows, digest } });

/// The rows of the state that one step of an import reads and writes.
pub(super) struct ImportRows<'a> {
    pub module: &'a str,
    pub step: &'a ImportStep,
}

impl ImportRows<'_> {
    fn row(&self, kind: u8, key: &[u8]) -> Bytes {
        [&keys::idempotency(self.module)[..], &[kind], key].concat().into()
    }

    fn progress_rows(&self) -> [Bytes; 2] {
        let (first, second) = &self.step.keys;
        [self.row(PROGRESS, first), self.row(PROGRESS, second)]
    }

    fn progress(&self, state: &Overlay) -> Result<ImportProgress, ViewError> {
        for row in self.progress_rows() {
            if let Some(value) = state.get(&row)? {
                return rows::unpack(&row, &value);
            }
        }
        Ok(ImportProgress::default())
    }

    fn used_keys(&self, state: &Overlay, user: u64) -> Result<(Bytes, u64), ViewError> {
        let row = self.row(USED_KEYS, &user.to_be_bytes());
        let count = state.get(&row)?.map_or(Ok(0), |value| rows::unpack(&row, &value))?;
        Ok((row, count))
    }

    fn new_keys(&self, state: &Overlay) -> Result<u64, ViewError> {
        let count = |row: &Bytes| state.get(row).map(|value| u64::from(value.is_none()));
        self.progress_rows().iter().map(count).sum()
    }

    /// Returns the refusal if the batch of the step must not run. Digests cover only its code.
    pub fn refusal(&self, state: &Overlay, user: u64) -> Result<Option<Failure>, ViewError> {
        if self.progress(state)?.digest != self.step.before {
            let message = "another batch has moved this import; nothing was changed. Try again";
            return Ok(Some(Failure::of(errors::BUSY, message)));
        }
        if self.new_keys(state)? > 0 && self.used_keys(state, user)?.1 >= USER_KEYS_MAX {
            let message = format!(
                "a user can make {} imports into one module; import as another user",
                USER_KEYS_MAX / 2
            );
            return Ok(Some(Failure::of(errors::UNSUPPORTED, message)));
        }
        Ok(None)
    }

    /// Notes that the batch of the step has run, with this number of calls.
    pub fn advance(&self, state: &mut Overlay, user: u64, calls: u64) -> Result<(), ViewError> {
        let new_keys = self.new_keys(state)?;
        if new_keys > 0 {
            let (row, used) = self.used_keys(state, user)?;
            state.put(row, (used + new_keys).pack().into());
        }

        let rows = self.progress(state)?.rows + calls;
        let progress = Bytes::from(ImportProgress { rows, digest: self.step.after }.pack());
        for row in self.progress_rows() {
            state.put(row, progress.clone());
        }
        Ok(())
    }
}

impl MachineView {
    /// Returns the progress of the import to which a step belongs. Blocks.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn import_progress(
        &self,
        module: &str,
        step: &ImportStep,
    ) -> Result<ImportProgress, ViewError> {
        ImportRows { module, step }.progress(&self.overlay())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_user_without_room_can_go_on_with_an_import_but_begins_none() {
        let mut state = Overlay::default();
        let first = ImportStep { keys: ([1; 32], [2; 32]), before: [0; 32], after: [7; 32] };
        let begun = ImportRows { module: "m", step: &first };
        begun.advance(&mut state, 5, 10).unwrap();
        let (row, used) = begun.used_keys(&state, 5).unwrap();
        assert_eq!(used, 2);
        state.put(row, USER_KEYS_MAX.pack().into());

        let refusal = |step: ImportStep, user| {
            let rows = ImportRows { module: "m", step: &step };
            rows.refusal(&state, user).unwrap().map(|failure| failure.code)
        };
        let other = ImportStep { keys: ([3; 32], [4; 32]), ..first };
        assert_eq!(refusal(ImportStep { before: [7; 32], ..first }, 5), None);
        assert_eq!(refusal(other.clone(), 5), Some(errors::UNSUPPORTED.number));
        assert_eq!(refusal(other, 6), None);
    }
}
