//! Streams a backup archive to a client.
//!
//! A blocking thread reads the archive, one part at a time and only a few parts ahead of the
//! client. The stream is aborted if the client reads nothing for [`IDLE_TIMEOUT`].

use std::time::Duration;

use futures_util::StreamExt;
use quorate_wire::{Failure, errors};
use tokio::sync::mpsc::{Sender, channel};
use tokio::time::{Instant, timeout};
use tokio_stream::wrappers::ReceiverStream;

use super::blocking;
use crate::cluster::Cluster;
use crate::maintenance::MaintenanceError;
use crate::maintenance::backup::{Backups, Saving};
use crate::proto::client::SaveSnapshotResponse;
use crate::server::backups::Holds;
use crate::session::{BackupHold, Messages};

/// The maximum number of parts that are read ahead of the client.
const PARTS_MAX: usize = 4;
/// The stream is aborted if the client accepts no part for this time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum time until the leader has confirmed the LSN of the latest acknowledged write, and
/// this frontend has applied that LSN.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(10);

/// Streams the archive that [`begin_saving`] starts. With a time, holds its files for so long.
pub(super) async fn begin(
    holds: &Holds,
    stale: bool,
    time: Option<Duration>,
) -> Result<(Messages<SaveSnapshotResponse>, BackupHold), Failure> {
    let mut saving = begin_saving(&holds.cluster, &holds.backups, stale).await?;
    let hold = match time {
        Some(_) => holds.hold(&mut saving, time).await,
        None => holds.lacking("no pin was asked for").await,
    };
    let (parts, stream) = channel(PARTS_MAX);
    tokio::spawn(send(saving, parts));
    Ok((ReceiverStream::new(stream).boxed(), hold))
}

/// Starts an archive of the applied state. Takes a snapshot first if there is none. Unless `stale`
/// is set, the archive includes everything that was acknowledged before the call.
pub async fn begin_saving(
    cluster: &Cluster,
    backups: &Backups,
    stale: bool,
) -> Result<Saving, Failure> {
    cluster.machine().usable()?;
    if !stale {
        let deadline = Instant::now() + CONFIRM_TIMEOUT;
        let confirmed = cluster.node().read_index().get(deadline).await;
        let lsn = confirmed.map_err(|error| {
            let mut failure = error.failure();
            failure.message.push_str("; use --stale to save the state of this frontend anyway");
            failure
        })?;
        cluster.wait_applied(lsn, deadline).await?;
    }
    if !backups.can_begin() {
        let taken = cluster.node().take_snapshot().await;
        taken.map_err(|error| Failure::of(errors::OTHER, error.to_string()))?;
    }
    let (backups, now_us) = (backups.clone(), cluster.now_us().cast_signed());
    blocking(move || backups.begin(now_us).map_err(failed)).await
}

async fn send(mut saving: Saving, parts: Sender<Result<SaveSnapshotResponse, Failure>>) {
    loop {
        let read = blocking(move || {
            let part = saving.next_part().map_err(failed)?;
            Ok((saving, part))
        });
        let part = match read.await {
            Ok((rest, Some(part))) => {
                saving = rest;
                Ok(SaveSnapshotResponse {
                    part,
                    size_estimate: saving.size_estimate(),
                    snapshot_lsn: saving.manifest().snapshot.last.index,
                    last_lsn: saving.manifest().last.index,
                })
            }
            Ok((_, None)) => return,
            Err(failure) => {
                // A send error means that the client has disconnected.
                let _ = parts.send(Err(failure)).await;
                return;
            }
        };
        if !matches!(timeout(IDLE_TIMEOUT, parts.send(part)).await, Ok(Ok(()))) {
            tracing::warn!("backup aborted: the client disconnected or stopped reading");
            return;
        }
    }
}

fn failed(error: MaintenanceError) -> Failure {
    Failure::of(errors::OTHER, error.to_string())
}
