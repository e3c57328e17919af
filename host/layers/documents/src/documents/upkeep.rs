//! Reads the markers of a bucket that is in use ahead of time, so that no write waits for them.
//!
//! A write still demands markers that are at most [`OWNER_FRESH`] old, and reads them itself if
//! this task is late.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::folders::OWNER_FRESH;
use super::{Documents, Location, Scheme};

/// Pause between two reads. It leaves the store a second to answer.
const PAUSE: Duration = OWNER_FRESH.saturating_sub(Duration::from_secs(1));
/// Time after the last new document of any frontend at which the reads end.
const IN_USE: Duration = Duration::from_secs(15 * 60);

impl Documents {
    /// Notes that a document was written, and that more will probably follow in its claimed folder.
    /// Does nothing on a disk, and if this frontend does not know the folder.
    pub fn expect_writes(&self, document: &Location) {
        let folder = self.inner.folders.known(document);
        let Some(folder) = folder.filter(|_| document.scheme() != Scheme::File) else { return };
        if folder.in_use_until.lock().replace(Instant::now() + IN_USE).is_some() {
            return;
        }
        let (inner, folder) = (Arc::downgrade(&self.inner), Arc::downgrade(&folder));
        tokio::spawn(async move {
            while let Some((inner, folder)) = inner.upgrade().zip(folder.upgrade()) {
                if folder.in_use_until.lock().take_if(|end| *end <= Instant::now()).is_some() {
                    return;
                }
                let next = sleep(PAUSE);
                inner.folders.look_ahead(&folder, Instant::now() + PAUSE).await;
                drop((inner, folder));
                next.await;
            }
        });
    }
}
