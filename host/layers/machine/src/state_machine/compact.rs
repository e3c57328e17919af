//! Frees the disk space of removed rows, without a new log entry.

use std::sync::Arc;

use super::position::Position;
use super::{Machine, Published};

impl Machine {
    /// Merges the slice of the state that begins at the key `from`. Returns the start of the next
    /// slice, if there is one. Blocks.
    pub fn compact(&self, from: &[u8]) -> Option<Vec<u8>> {
        self.renew_view();
        self.shared.state.compact(from)
    }

    /// Returns the free disk space that the state's backlog of flushes and merges needs. May block.
    pub fn backlog_room_bytes(&self) -> u64 {
        self.shared.state.backlog_room_bytes()
    }

    /// Returns a counter of the bytes that were written to the state. A snapshot resets it.
    pub fn written_bytes(&self) -> u64 {
        self.shared.state.written_bytes()
    }

    /// Replaces the published view, which keeps all changes that were forgotten after the last
    /// entry. If another entry is being applied, that entry brings a new view.
    fn renew_view(&self) {
        let published = self.shared.published.load_full();
        let view = self.shared.state.view();
        if Position::load(&*view).is_ok_and(|position| position == published.position) {
            let renewed = Published { view, ..Published::clone(&published) };
            self.shared.published.compare_and_swap(&published, Arc::new(renewed));
        }
    }
}
