//! Lets a long reader of the log, such as a backup, say which entries it still needs.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::Log;
use crate::types::Lsn;

#[derive(Default)]
pub(super) struct Pins(Mutex<Vec<Weak<Lsn>>>);

/// A reader's wish to keep entries, until this is dropped. Whoever purges the log decides on it.
#[must_use]
pub struct LogPin {
    _after: Arc<Lsn>,
}

impl Log {
    /// Asks to keep the entries after this one.
    pub fn pin(&self, after: Lsn) -> LogPin {
        let after = Arc::new(after);
        let mut pins = self.hold.shared.pins.0.lock();
        pins.retain(|pin| pin.strong_count() > 0);
        pins.push(Arc::downgrade(&after));
        LogPin { _after: after }
    }

    /// Returns, for each reader, the entry after which it needs the log.
    pub fn pins(&self) -> Vec<Lsn> {
        self.hold.shared.pins.0.lock().iter().filter_map(|pin| Some(*pin.upgrade()?)).collect()
    }
}
