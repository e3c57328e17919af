//! The one exception to log matching: a log may add committed aborts to an entry.

use bytes::Bytes;
use quorate::storage::log::unseal_entry;
use quorate::types::abort::Abort;
use quorate::types::{Entry, EntryPayload};

use super::Oracle;

/// Returns whether `held` is the record `original`, with or without aborts.
pub(super) fn is_same_entry(index: u64, held: Option<Bytes>, original: &Bytes) -> bool {
    let Some(held) = held else { return false };
    if held == *original {
        return true;
    }

    let (Ok(held), Ok(original)) = (unseal_entry(index, &held), unseal_entry(index, original))
    else {
        return false;
    };
    let amend = |entry: Entry, abort: &Abort| abort.amend(&entry);
    match (Abort::amendments_of(&held).iter().try_fold(original, amend), held) {
        (
            Some(Entry { log_id, payload: EntryPayload::Normal(expected) }),
            Entry { log_id: held_id, payload: EntryPayload::Normal(batch) },
        ) => log_id == held_id && expected == batch,
        _ => false,
    }
}

impl Oracle {
    /// Returns whether an entry that decides each abort of `amended` is durable on a majority.
    pub(super) fn are_aborts_committed(&self, amended: &Entry) -> bool {
        Abort::amendments_of(amended).into_iter().all(|abort| {
            let mut later = self.records.iter().rev();
            later.any(|((index, _), record)| {
                *index > amended.log_id.index
                    && unseal_entry(*index, record)
                        .is_ok_and(|entry| Abort::decided_by(&entry).as_ref() == Some(&abort))
                    && self.is_on_majority(*index, record)
            })
        })
    }
}
