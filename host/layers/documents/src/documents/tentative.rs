//! Writes documents before it is known whether a command will name them.

use bytes::Bytes;
use quorate_wire::{Failure, errors};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout_at};

use super::{Documents, Location};

/// A write in the background. Its documents are deleted again unless it is [kept](Self::keep), also
/// if it is dropped. So their locations must never be written again.
pub struct Tentative {
    /// Locations and contents.
    pub documents: Vec<(String, Bytes)>,
    keep: oneshot::Sender<()>,
    task: JoinHandle<Result<Vec<String>, Failure>>,
}

impl Documents {
    /// Begins a [`write`](Self::write).
    pub fn write_tentatively(
        &self,
        documents: Vec<(String, Bytes)>,
        deadline: Instant,
    ) -> Tentative {
        let ((keep, kept), this, all) = (oneshot::channel(), self.clone(), documents.clone());
        let task = tokio::spawn(async move {
            let own = this.write(all, deadline).await?;
            if kept.await.is_err() {
                this.discard(own.clone());
                for location in &own {
                    this.wait_discarded(&Location::parse(location)?, deadline).await;
                }
            }
            Ok(own)
        });
        Tentative { documents, keep, task }
    }
}

impl Tentative {
    /// Waits until the documents are durable. The result is that of [`Documents::write`].
    pub async fn keep(self) -> Result<Vec<String>, Failure> {
        // Nobody listens if the write has failed.
        let _ = self.keep.send(());
        let message =
            "the write of an external file was interrupted; nothing was changed. Try again";
        self.task.await.unwrap_or_else(|_| Err(Failure::of(errors::STORAGE_UNREACHABLE, message)))
    }

    /// Waits until the documents are deleted, so that a client cannot cause them faster than they
    /// go. The deletion continues after the deadline.
    pub async fn abandon(self, deadline: Instant) {
        drop(self.keep);
        let _ = timeout_at(deadline, self.task).await;
    }
}
