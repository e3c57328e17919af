//! `quorate snapshot save`: writes a backup to a file, a pipe or an object store.

use std::fs::{File, OpenOptions};
use std::io::{IsTerminal, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::FileTypeExt;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, anyhow};
use quorate::maintenance::backup::{
    Checked, NextPart, Place, TransferError, Transfers, check_parts,
};
use quorate::proto::client::SaveSnapshotRequest;
use quorate::session::BackupHold;

use super::{blocking, failure};
use crate::client::{Client, Endpoints, call_error, execute, too_old};
use crate::signals::StopSignals;
use crate::{Exit, table};

/// Maximum time between two messages of a backup. After it, the command fails.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// The names of standard output.
const STANDARD_OUTPUT: [&str; 4] = ["-", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"];

/// Time limit for ending the hold of a backup that has failed.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

/// The time for which the files of a backup are pinned without `--hold`.
const DEFAULT_PIN_TIME: Duration = Duration::from_hours(30 * 24);

/// The options that the frontend gets.
#[derive(Clone, Copy)]
pub struct Wishes {
    pub stale: bool,
    pub hold: Option<Duration>,
}

impl Wishes {
    /// Returns the time for which the backup's files are to be pinned. A stale backup gets no pin,
    /// because a pin is a write, which needs a leader.
    fn pin_time(self) -> Option<Duration> {
        Some(self.hold.unwrap_or(DEFAULT_PIN_TIME)).filter(|time| !self.stale && !time.is_zero())
    }
}

/// Parses the value of `--hold`.
pub fn hold_time(text: &str) -> Result<Duration, &'static str> {
    let time = humantime::parse_duration(text).ok();
    let time = time.filter(|time| time.is_zero() || time.as_secs() > 0);
    time.ok_or("write a time of at least a second, such as 30d or 12h, or 0s for no pin")
}

pub async fn save(
    target: &Path,
    frontends: &Endpoints,
    wishes: Wishes,
    transfers: Transfers,
) -> Result<(), Exit> {
    let place = Place::parse(target).map_err(failure)?;
    let path = match &place {
        Place::Disk(path) => Some(path.clone()),
        Place::Bucket(_) => None,
    };
    let pipe = blocking(move || path.map_or(Ok(None), |path| pipe(&path))).await?;
    if let Some(pipe) = pipe {
        let client = frontends.connect().await?;
        let write = move || receive(client, wishes, &transfers, |next| to_pipe(pipe, next));
        let (checked, hold) = blocking(write).await?;
        table::print_error(&saved("the backup", &checked));
        return tell_hold(wishes, hold);
    }
    let is_bucket = matches!(&place, Place::Bucket(location) if location.path().is_empty());
    if is_bucket || target.as_os_str().as_encoded_bytes().ends_with(b"/") {
        return Err(Exit::usage(anyhow!(
            "{place} is a directory; add a file name, such as first.qbk"
        )));
    }
    let (name, stop) = (place.to_string(), transfers.stop.clone());
    let (early, wanted) = (transfers.clone(), place.clone());
    blocking(move || early.check_vacant(&wanted).map_err(failure)).await?;
    let client = frontends.connect().await?;

    // After a signal, the transfer removes what it has written. A second signal does not wait.
    let mut signals = StopSignals::new()?;
    let signalled = async {
        signals.next().await;
        stop.cancel();
        signals.next().await;
    };
    let write = move || receive(client, wishes, &transfers, |next| transfers.save(&place, next));
    let (checked, hold) = tokio::select! {
        checked = blocking(write) => checked?,
        () = signalled => return Err(anyhow!("the backup was interrupted").into()),
    };
    table::print(&saved(&name, &checked))?;
    tell_hold(wishes, hold)
}

/// Says whether the files of a saved backup are kept. Fails if `--hold` has asked for that in vain.
/// Without that option a missing pin is no failure, as for a scheduled backup.
fn tell_hold(wishes: Wishes, hold: Option<BackupHold>) -> Result<(), Exit> {
    const UNHELD: &str = "maintenance keeps no files for this backup";
    let is_required = wishes.hold.is_some_and(|time| !time.is_zero());
    match (wishes.pin_time().map(humantime::format_duration), hold) {
        (Some(time), Some(BackupHold::Kept(lsn))) => table::print_error(&format!(
            "maintenance keeps the files of LSN {lsn} for {time}, or until RELEASE BACKUP {lsn}"
        )),
        (_, Some(BackupHold::Missing(why))) if is_required => {
            return Err(anyhow!("{UNHELD}: {why}").into());
        }
        (_, Some(BackupHold::Missing(why))) => {
            table::print_error(&format!("warning: {UNHELD}: {why}"));
        }
        (_, None) if is_required => return Err(too_old().context(UNHELD).into()),
        _ => {}
    }
    Ok(())
}

/// Passes the parts of a new backup to `write`. Ends its hold if they do not all get there. Blocks.
fn receive(
    mut client: Client,
    wishes: Wishes,
    transfers: &Transfers,
    write: impl FnOnce(&mut dyn FnMut() -> NextPart) -> Result<Checked, TransferError>,
) -> Result<(Checked, Option<BackupHold>), Exit> {
    let (mut next, hold) = parts(&mut client, wishes, transfers)?;
    let mut is_complete = false;
    let written = write(&mut || next().inspect(|part| is_complete = part.is_none()));
    // Unread parts would hold up the connection.
    drop(next);
    if let (Err(_), Some(BackupHold::Kept(lsn))) = (&written, &hold) {
        let statement = format!("RELEASE BACKUP {lsn}");
        let release = async {
            let sent = execute(&mut client, &statement, RELEASE_TIMEOUT);
            matches!(tokio::time::timeout(RELEASE_TIMEOUT, sent).await, Ok(Ok(_)))
        };
        if is_complete || !transfers.runtime.block_on(release) {
            table::print_error(&format!("note: if the backup does not exist, run {statement}"));
        }
    }
    Ok((written.map_err(failure)?, hold))
}

fn saved(name: &str, Checked { manifest, .. }: &Checked) -> String {
    let (first, last) = (manifest.snapshot.last.index, manifest.last.index);
    format!("saved {name}: LSN {first} to {last} can be restored, from {}", manifest.frontend)
}

/// Opens a path if it is standard output, a pipe or a device. Waits for the reader of a named pipe.
fn pipe(path: &Path) -> Result<Option<File>, Exit> {
    let kind = path.metadata().map(|data| data.file_type());
    let opened = if STANDARD_OUTPUT.iter().any(|name| path.as_os_str() == *name) {
        std::io::stdout().as_fd().try_clone_to_owned().map(File::from)
    } else if kind.is_ok_and(|kind| kind.is_fifo() || kind.is_char_device()) {
        OpenOptions::new().write(true).open(path)
    } else {
        return Ok(None);
    };
    let file = opened.with_context(|| format!("cannot write {}", path.display()));
    let file = file.map_err(Exit::usage)?;
    if file.is_terminal() {
        let error = anyhow!("a backup is not written to a terminal; use a pipe, or name a file");
        return Err(Exit::usage(error));
    }
    Ok(Some(file))
}

/// Writes a backup and checks it on the way. The error is no `io::Error`, because a closed pipe
/// would then count as success.
fn to_pipe(mut pipe: File, mut next: impl FnMut() -> NextPart) -> Result<Checked, TransferError> {
    let cut = |error: std::io::Error| {
        TransferError::Failed(format!("the backup is incomplete: cannot write it: {error}"))
    };
    let checked = check_parts("the backup", None, || {
        let part = next()?;
        pipe.write_all(part.as_deref().unwrap_or_default()).map_err(cut)?;
        Ok(part)
    })?;
    if pipe.metadata().is_ok_and(|data| data.is_file()) {
        pipe.sync_all().map_err(cut)?;
    }
    Ok(checked)
}

/// Asks the frontend for a backup. Returns a function that waits for the next part, and the hold.
/// Both functions block.
fn parts(
    client: &mut Client,
    wishes: Wishes,
    transfers: &Transfers,
) -> Result<(impl FnMut() -> NextPart + use<>, Option<BackupHold>), Exit> {
    let (runtime, stop) = (transfers.runtime.clone(), transfers.stop.clone());
    let mut request = tonic::Request::new(SaveSnapshotRequest { stale: wishes.stale });
    if let Some(time) = wishes.pin_time() {
        request.metadata_mut().insert(BackupHold::SECONDS, time.as_secs().into());
    }
    let answer = runtime.block_on(client.save_snapshot(request));
    let answer = answer.map_err(|status| call_error(&status))?;
    let hold = BackupHold::from_metadata(answer.metadata());
    let mut stream = answer.into_inner();
    let progress = table::progress_bar("{bar:40} {bytes}/{total_bytes} {eta}");
    let next = move || -> NextPart {
        let interrupted = || TransferError::Failed("the backup was interrupted".to_owned());
        // Each frontend has files of its own, so no other one can send the rest.
        let failed = |reason: &str| {
            TransferError::Failed(format!(
                "the backup is incomplete: {reason}. Run the command again, with a frontend that \
                 runs among --endpoints"
            ))
        };
        let next = async { tokio::time::timeout(IDLE_TIMEOUT, stream.message()).await };
        let next = runtime.block_on(stop.run_until_cancelled(next));
        let next = next.ok_or_else(interrupted)?;
        let next = next.map_err(|_| failed("the frontend has stopped sending data"))?;
        let Some(response) = next.map_err(|status| failed(&call_error(&status).to_string()))?
        else {
            progress.finish_and_clear();
            return Ok(None);
        };
        progress.inc(response.part.len() as u64);
        progress.set_length(response.size_estimate.max(progress.position()));
        Ok(Some(response.part))
    };
    Ok((next, hold))
}
