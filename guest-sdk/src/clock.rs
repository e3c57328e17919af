//! Tells whether the cluster's time can be trusted. A module that calls one of these functions
//! needs release 0.4.0 and level 7; other modules do not import them.
//!
//! If all clocks of a cluster leap ahead, nothing can tell whether they are right. The host then
//! *pauses* deletion for a day, and a job waits if only the leap has made it due. Other code that
//! deletes by age, such as a command, should wait too:
//!
//! ```
//! # use quorate_guest::{Failure, WriteStore, clock};
//! fn remove_old_session(store: &mut dyn WriteStore, key: &[u8]) -> Result<(), Failure> {
//!     clock::check_deletion(store)?;
//!     store.delete(key);
//!     Ok(())
//! }
//! ```

use quorate_wire::{Failure, errors};

#[cfg(target_family = "wasm")]
use crate::glue::bindings::quorate::clock::clock as host;
use crate::store::ReadStore;

/// A step of the cluster's time backwards, by `ALTER SYSTEM RESET CLOCK`. There is no other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reset {
    /// The LSN of the entry.
    pub lsn: u64,
    /// The time before it, in microseconds since 1970.
    pub from_us: u64,
    /// The time after it.
    pub to_us: u64,
}

/// Returns the last time that can be trusted, in microseconds since 1970, while deletion is paused.
pub fn paused_at(store: &dyn ReadStore) -> Option<u64> {
    #[cfg(target_family = "wasm")]
    {
        // A method of the store would make every module import the function.
        let _ = store;
        host::paused_at()
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_clock().0
}

/// Returns the time up to which ages count at `now_us`. It stands still while deletion is paused.
pub fn age_us(store: &dyn ReadStore, now_us: u64) -> u64 {
    paused_at(store).map_or(now_us, |paused_us| paused_us.min(now_us))
}

/// Checks that things may be deleted because of their age.
///
/// # Errors
/// Fails while deletion is paused. The host keeps a job with this failure until the pause ends.
pub fn check_deletion(store: &dyn ReadStore) -> Result<(), Failure> {
    let message = "the cluster's time has leapt, so nothing is deleted by age. SHOW FRONTENDS says \
                   how to end this pause";
    paused_at(store).map_or(Ok(()), |_| Err(Failure::of(errors::DELETION_PAUSED, message)))
}

/// Returns the last reset. The host shifts the due times of jobs, but rows may have times in the
/// future. If the description of the default module lists the statement `MEND TIMES`, the reset
/// continues with that statement.
pub fn last_reset(store: &dyn ReadStore) -> Option<Reset> {
    #[cfg(target_family = "wasm")]
    {
        let _ = store;
        host::last_reset().map(|it| Reset { lsn: it.lsn, from_us: it.from_us, to_us: it.to_us })
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_clock().1
}
