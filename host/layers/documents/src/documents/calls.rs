//! Calls a store with time limits and repetitions. A slow or hung store blocks nothing else.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout_at};

use super::{Claim, DocumentStore, Location, Scheme, StoreError, StoreErrorKind};
use crate::types::Backoff;

/// Maximum number of calls that run at once for one folder. Each call to a folder on a disk needs a
/// thread until the disk answers.
const CALLS_MAX: usize = 32;
/// The same for a claimed folder in a bucket, where a call needs only a connection.
const BUCKET_CALLS_MAX: usize = 128;
/// Time limit for the first attempt of a call. It doubles after each attempt that has reached it,
/// because the size of a document is unknown before it is read.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// A write has one more second for each this many bytes.
const BYTES_PER_SECOND: usize = 3 << 20;
/// Maximum pause after the first failed attempt. It doubles up to [`PAUSE_MAX`].
const FIRST_PAUSE: Duration = Duration::from_millis(50);
/// Maximum pause between two attempts.
const PAUSE_MAX: Duration = Duration::from_secs(4);

/// The calls for one folder. Clones share the limit.
#[derive(Clone)]
pub struct Calls {
    running: Arc<Semaphore>,
    /// Shortens pauses at random, so that calls that have failed together do not return together.
    jitter: Arc<Mutex<StdRng>>,
}

impl Default for Calls {
    fn default() -> Self {
        Self::seeded(rand::random())
    }
}

impl Calls {
    /// Creates calls whose pauses depend on `seed` alone, as the simulation needs it.
    pub fn seeded(seed: u64) -> Self {
        let jitter = Arc::new(Mutex::new(StdRng::seed_from_u64(seed)));
        Self { running: Arc::new(Semaphore::new(CALLS_MAX)), jitter }
    }

    /// Creates calls with a limit of their own.
    pub(super) fn sibling(&self, scheme: Scheme) -> Self {
        let count = if scheme == Scheme::File { CALLS_MAX } else { BUCKET_CALLS_MAX };
        Self { running: Arc::new(Semaphore::new(count)), jitter: Arc::clone(&self.jitter) }
    }

    fn attempts(&self, deadline: Instant, bytes: usize) -> Attempts<'_> {
        let timeout = CALL_TIMEOUT + Duration::from_secs((bytes / BYTES_PER_SECOND) as u64);
        Attempts {
            jitter: &self.jitter,
            deadline,
            timeout,
            backoff: Backoff::new(FIRST_PAUSE, PAUSE_MAX),
            previous: None,
        }
    }

    /// Makes one call. A call that is not answered in time continues in the background and counts
    /// towards the limit until it ends.
    async fn once<T: Send + 'static>(
        &self,
        deadline: Instant,
        call: impl FnOnce() -> BoxFuture<'static, Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let permit = timeout_at(deadline, Arc::clone(&self.running).acquire_owned()).await;
        let Ok(Ok(permit)) = permit else {
            let reason = "too many earlier calls still wait for an answer";
            return Err(StoreError::new(StoreErrorKind::Unavailable, reason));
        };
        let call = call();
        let answer = tokio::spawn(async move {
            let answer = call.await;
            drop(permit);
            answer
        });
        match timeout_at(deadline, answer).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(_ended)) => {
                Err(StoreError::new(StoreErrorKind::Unknown, "the call was interrupted"))
            }
            Err(_elapsed) => Err(StoreError::late()),
        }
    }

    /// Makes a call that changes nothing, or has the same effect when it is repeated. Repeats it
    /// until the deadline, as long as its errors may pass.
    pub async fn make<T: Send + 'static>(
        &self,
        deadline: Instant,
        call: impl Fn() -> BoxFuture<'static, Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let mut attempts = self.attempts(deadline, 0);
        loop {
            match self.once(attempts.end(), &call).await {
                Err(error) => attempts.after(error).await?,
                done => return done,
            }
        }
    }

    /// Creates a document. Returns true if this call has surely written it, and false if it existed
    /// with the same content. Fails with [`StoreErrorKind::Exists`] if it has another content.
    /// Markers are created without a `claim`.
    pub async fn create(
        &self,
        store: &dyn DocumentStore,
        claim: Option<&Claim>,
        location: &Location,
        content: &Bytes,
        deadline: Instant,
    ) -> Result<bool, StoreError> {
        let mut attempts = self.attempts(deadline, content.len());
        // True if an earlier attempt may have written the document, although no answer said so.
        let mut is_unclear = false;
        let create = || match claim {
            Some(claim) => store.create_in(claim, location, content.clone()),
            None => store.create(location, content.clone()),
        };
        let read = || store.get(location);
        loop {
            let error = match self.once(attempts.end(), create).await {
                Ok(()) => return Ok(true),
                Err(error) => error,
            };
            is_unclear |= error.kind == StoreErrorKind::Unknown;
            // On a disk, a document can exist before it is durable. Finding it would prove nothing.
            if is_unclear && location.scheme() == Scheme::File {
                return Err(error);
            }
            let error = match error.kind {
                StoreErrorKind::Exists => match self.once(attempts.end(), read).await {
                    Ok(Some(found)) if found == *content => return Ok(is_unclear),
                    Ok(Some(_other)) => return Err(error),
                    // Some stores answer that a document exists while another call writes it.
                    Ok(None) => StoreError::new(StoreErrorKind::Unavailable, error.reason),
                    Err(unread) => unread,
                },
                _ => error,
            };
            attempts.after(error).await?;
        }
    }
}

/// The attempts of one call.
struct Attempts<'a> {
    jitter: &'a Mutex<StdRng>,
    deadline: Instant,
    /// The time limit of the next attempt.
    timeout: Duration,
    /// The maximum of the next pause.
    backoff: Backoff,
    /// The error of the previous attempt, unless it has only reached its time limit.
    previous: Option<StoreError>,
}

impl Attempts<'_> {
    /// Returns the end of an attempt that begins now.
    fn end(&self) -> Instant {
        self.deadline.min(Instant::now() + self.timeout)
    }

    /// Waits before the next attempt. Returns the error if there is none.
    async fn after(&mut self, error: StoreError) -> Result<(), StoreError> {
        use StoreErrorKind::{Throttled, Unavailable, Unknown};
        if !matches!(error.kind, Unavailable | Throttled | Unknown) {
            return Err(error);
        }
        let is_late = error == StoreError::late();
        let longest = self.backoff.pause();
        let pause = self.jitter.lock().random_range(longest / 2..=longest);
        if Instant::now() + pause >= self.deadline {
            // The deadline has cut the last attempt short, so the one before tells the cause.
            return Err(match self.previous.take().filter(|_| is_late) {
                Some(previous) if previous.kind == Throttled => previous,
                Some(previous) => StoreError::new(Unknown, format!("{error}; before: {previous}")),
                None => error,
            });
        }
        sleep(pause).await;
        self.backoff.advance();
        self.timeout *= if is_late { 2 } else { 1 };
        self.previous = (!is_late).then_some(error);
        Ok(())
    }
}
