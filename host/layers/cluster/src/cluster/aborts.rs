//! The way past a committed command that no frontend can apply.
//!
//! `decide` logs an operator's [abort](crate::types::abort). On each frontend, [`Amender`] then
//! adds it to the entry with the command. `docs/internals/aborts.md` says why this is safe.

mod amend;
mod decide;
mod service;

use std::ops::Range;
use std::sync::Arc;

pub use amend::Amender;
pub use service::service;

use super::{Cluster, Health};
use crate::storage::Log;
use crate::storage::log::READ_BYTES_MAX;
use crate::types::{Entry, Lsn};

/// Decides on aborts, and answers the calls of other frontends about them. Cheap to clone.
#[derive(Clone)]
pub struct Aborts {
    health: Health,
    log: Log,
    /// Held while this frontend, as the leader, decides on an abort.
    deciding: Arc<tokio::sync::Mutex<()>>,
}

impl Aborts {
    /// Creates a handle that reads entries from `log`. Only its clones wait for its decisions.
    pub fn new(health: Health, log: Log) -> Self {
        Self { health, log, deciding: Arc::default() }
    }

    fn cluster(&self) -> &Cluster {
        self.health.cluster()
    }

    /// Returns the entry at an LSN, if this frontend's log has it.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub async fn entry(&self, lsn: Lsn) -> Result<Option<Entry>, String> {
        Ok(self.read(lsn.0..lsn.0 + 1).await?.pop())
    }

    /// Returns the first entries of a range.
    async fn read(&self, range: Range<u64>) -> Result<Vec<Entry>, String> {
        let log = self.log.clone();
        let read = self.cluster().blocking(move || log.read(range, READ_BYTES_MAX)).await;
        read.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
    }
}
