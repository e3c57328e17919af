//! The interface between the check of credentials and the replicated state.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate_wire::Failure;

use crate::state_machine::Accounts;
use crate::types::{ExternalCommand, Level};

/// The default of [`AccountSource::age_max`].
pub const ACCOUNTS_AGE_MAX: Duration = Duration::from_secs(20);

/// The replicated accounts, as a frontend has them.
pub trait AccountSource: Send + Sync + 'static {
    /// Returns the accounts in the applied state.
    fn accounts(&self) -> Arc<Accounts>;

    /// Applies everything that was acknowledged before the call, if a leader answers within a few
    /// seconds.
    fn refresh(&self) -> BoxFuture<'_, ()>;

    /// Returns whether a refresh that began at or after this time has succeeded.
    fn is_refreshed_since(&self, _time: tokio::time::Instant) -> bool {
        true
    }

    /// Returns the time since a leader with a majority could last have changed the accounts here.
    /// `None` if there was no such leader since the start.
    fn age(&self) -> Option<Duration> {
        Some(Duration::ZERO)
    }

    /// Returns the [`age`](Self::age) up to which users without the privilege `OPERATE` can log
    /// in. `None` if there is no limit.
    fn age_max(&self) -> Option<Duration> {
        Some(ACCOUNTS_AGE_MAX)
    }

    /// Returns the time in microseconds since 1970, for the expiry of tokens: that of this
    /// frontend's clock, but not before the time of the last applied entry.
    fn now_us(&self) -> u64;

    /// Returns the level in force.
    fn level(&self) -> Level {
        Level::NEWEST
    }

    /// Runs a command as the host itself.
    fn run(&self, command: ExternalCommand) -> BoxFuture<'_, Result<(), Failure>>;
}
