//! Counts the acknowledged writes of a client, and measures the pauses between them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use parking_lot::Mutex;

use crate::prove::{Finding, Row};

/// After this time without an acknowledgement, writes have not returned. Each fault is shorter.
pub(super) const PAUSE_MAX: Duration = Duration::from_secs(120);

/// The acknowledgements of one client. Clones share them.
#[derive(Clone)]
pub(super) struct Pulse {
    /// The name of the writes, in the plural.
    pub what: &'static str,
    seen: Arc<Mutex<Seen>>,
}

struct Seen {
    count: usize,
    last: Instant,
    longest_pause: Duration,
}

impl Pulse {
    pub fn new(what: &'static str) -> Self {
        let seen = Seen { count: 0, last: Instant::now(), longest_pause: Duration::ZERO };
        Self { what, seen: Arc::new(Mutex::new(seen)) }
    }

    pub fn note(&self) {
        let mut seen = self.seen.lock();
        if seen.count > 0 {
            seen.longest_pause = seen.longest_pause.max(seen.last.elapsed());
        }
        seen.count += 1;
        seen.last = Instant::now();
    }

    pub fn count(&self) -> usize {
        self.seen.lock().count
    }

    /// Fails if the present pause is too long.
    pub fn check(&self) -> Result<()> {
        let pause = self.seen.lock().last.elapsed();
        ensure!(pause <= PAUSE_MAX, "no {} were acknowledged for {pause:.0?}", self.what);
        Ok(())
    }

    pub fn row(&self) -> Row {
        let seen = self.seen.lock();
        let measured = format!("{}, longest pause {:.1?}", seen.count, seen.longest_pause);
        let has_failed = seen.count == 0 || seen.longest_pause > PAUSE_MAX;
        let finding = Finding::Violations(usize::from(has_failed));
        Row::new(format!("acknowledged {}", self.what), measured, finding)
    }
}
