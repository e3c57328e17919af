//! Calls a store with time limits and repetitions. A slow or hung store blocks nothing else.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout_at};

use super::{Claim, DocumentStore, Location, Scheme, StoreError, StoreErrorKind};

/// Maximum number of calls that run at once for one folder. Each call to a folder on a disk needs a
/// thread until the disk answers.
const CALLS_MAX: usize = 32;
/// Time limit for one call.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of attempts of one call.
const ATTEMPTS_MAX: u32 = 4;
/// Pause after the first failed attempt. Each further pause is four times as long.
const FIRST_PAUSE: Duration = Duration::from_millis(50);

/// The calls for one folder. Clones share the limit.
#[derive(Clone)]
pub struct Calls(Arc<Semaphore>);

impl Default for Calls {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(CALLS_MAX)))
    }
}

impl Calls {
    /// Makes one call. A call that is not answered in time continues in the background and counts
    /// towards the limit until it ends.
    async fn once<T: Send + 'static>(
        &self,
        deadline: Instant,
        call: impl FnOnce() -> BoxFuture<'static, Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let deadline = deadline.min(Instant::now() + CALL_TIMEOUT);
        let permit = timeout_at(deadline, Arc::clone(&self.0).acquire_owned()).await;
        let Ok(Ok(permit)) = permit else {
            let reason = format!("{CALLS_MAX} earlier calls still wait for an answer");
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

    /// Makes a call that changes nothing, or has the same effect when it is repeated.
    pub async fn make<T: Send + 'static>(
        &self,
        deadline: Instant,
        call: impl Fn() -> BoxFuture<'static, Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let mut attempts = Attempts::new(deadline);
        loop {
            match self.once(deadline, &call).await {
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
        let mut attempts = Attempts::new(deadline);
        // True if an earlier attempt may have written the document, although no answer said so.
        let mut is_unclear = false;
        let create = || match claim {
            Some(claim) => store.create_in(claim, location, content.clone()),
            None => store.create(location, content.clone()),
        };
        loop {
            let error = match self.once(deadline, create).await {
                Ok(()) => return Ok(true),
                Err(error) => error,
            };
            is_unclear |= error.kind == StoreErrorKind::Unknown;
            // On a disk, a document can exist before it is durable. Finding it would prove nothing.
            if is_unclear && location.scheme() == Scheme::File {
                return Err(error);
            }
            let error = match error.kind {
                StoreErrorKind::Exists => match self.once(deadline, || store.get(location)).await {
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
struct Attempts {
    deadline: Instant,
    left: u32,
    pause: Duration,
}

impl Attempts {
    fn new(deadline: Instant) -> Self {
        Self { deadline, left: ATTEMPTS_MAX - 1, pause: FIRST_PAUSE }
    }

    /// Waits before the next attempt. Returns the error if there is none.
    async fn after(&mut self, error: StoreError) -> Result<(), StoreError> {
        let may_pass = matches!(error.kind, StoreErrorKind::Unavailable | StoreErrorKind::Unknown);
        if !may_pass || self.left == 0 || Instant::now() + self.pause >= self.deadline {
            return Err(error);
        }
        sleep(self.pause).await;
        self.left -= 1;
        self.pause *= 4;
        Ok(())
    }
}
