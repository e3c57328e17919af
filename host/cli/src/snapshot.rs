//! `quorate snapshot`: snapshots and backups.

mod room;
mod save;

use std::fs::File;
use std::io::{IsTerminal, Write};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::{Args, Subcommand};
use quorate::documents::Stores;
use quorate::maintenance::backup::{
    Checked, Place, TransferError, Transfers, check_stream, is_data_directory,
};
use quorate::maintenance::restore;
use quorate::maintenance::{RestoreOptions, verify_directory};
use quorate::types::format_time;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::client::{Endpoints, execute};
use super::edition::HAS_LAKE;
use super::recover::{has_lake, print, refusal, tell};
use super::{Exit, table};

/// Time limit for taking a snapshot.
const TIMEOUT: Duration = Duration::from_secs(300);
/// The names of standard input.
const STANDARD_INPUT: [&str; 2] = ["-", "/dev/stdin"];

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    verb: Verb,
}

/// The keys of the object store with the backup.
#[derive(Args)]
struct Keys {
    /// File with keys of the object store, as in the configuration key storage_keys_file; the
    /// default are the variables AWS_.., GOOGLE_.. and AZURE_..
    #[arg(long, value_name = "FILE")]
    keys_file: Option<PathBuf>,
}

impl Keys {
    fn transfers(self) -> Transfers {
        let stores = Stores::of_process(self.keys_file);
        Transfers { stores, runtime: Handle::current(), stop: CancellationToken::new() }
    }
}

#[derive(Subcommand)]
enum Verb {
    /// Take a snapshot on a frontend, so that it can purge older log entries
    Create(Endpoints),
    /// Save a backup of a running frontend to a file, a pipe or an object store
    Save {
        /// File or URL (s3://, gs://, az://, abfss://, file://) that does not exist yet, a named
        /// pipe, or - for standard output
        file: PathBuf,
        #[command(flatten)]
        frontends: Endpoints,
        /// Save even if no leader can confirm that all acknowledged writes are included
        #[arg(long)]
        stale: bool,
        /// Let maintenance keep the files of Iceberg tables that the backup names for this time,
        /// or 0s for none (default: 30d, and none with --stale)
        #[arg(long, value_name = "TIME", conflicts_with = "stale", value_parser = save::hold_time)]
        #[arg(hide = !HAS_LAKE)]
        hold: Option<Duration>,
        #[command(flatten)]
        keys: Keys,
    },
    /// Check a backup file, or the data directory of a stopped frontend
    Verify {
        /// Backup (file, URL, or - for standard input), directory with backups, or data directory
        path: PathBuf,
        #[command(flatten)]
        keys: Keys,
    },
    /// Check a backup file or data directory and print a summary
    Inspect {
        /// Backup (file, URL, or - for standard input), directory with backups, or data directory
        path: PathBuf,
        #[command(flatten)]
        keys: Keys,
    },
    /// Restore a backup into a new data directory on one machine, as a new epoch of the cluster
    Restore {
        /// Backup (file, URL, or - for standard input), or a directory for its newest backup
        file: PathBuf,
        /// Data directory to create; it must be absent or empty
        #[arg(long)]
        meta_dir: PathBuf,
        /// Host name or IP address at which other frontends will reach the restored one
        #[arg(long)]
        host: String,
        /// Port at which other frontends will reach the restored one
        #[arg(long, default_value_t = 9010)]
        #[arg(value_parser = clap::value_parser!(u16).range(1..))]
        edit_log_port: u16,
        /// Last LSN to restore (default: the last one in the backup)
        #[arg(long)]
        lsn: Option<u64>,
        /// Run no jobs until ALTER SYSTEM RESUME JOBS, for a staging copy or an inquiry
        #[arg(long)]
        hold_jobs: bool,
        #[command(flatten)]
        keys: Keys,
    },
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    match arguments.verb {
        Verb::Create(frontends) => create(&frontends).await,
        Verb::Save { file, frontends, stale, hold, keys } => {
            save::save(&file, &frontends, save::Wishes { stale, hold }, keys.transfers()).await
        }
        Verb::Verify { path, keys } => {
            let transfers = keys.transfers();
            blocking(move || verify(&path, &transfers)).await
        }
        Verb::Inspect { path, keys } => {
            let transfers = keys.transfers();
            blocking(move || inspect(&path, &transfers)).await
        }
        Verb::Restore { file, meta_dir, host, edit_log_port, lsn, hold_jobs, keys } => {
            let mut options =
                RestoreOptions { file, meta_dir, host, edit_log_port, lsn, hold_jobs };
            let transfers = keys.transfers();
            blocking(move || {
                let _copy = fetch(&mut options, &transfers)?;
                restored(&options)
            })
            .await
        }
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Exit> + Send + 'static,
) -> Result<T, Exit> {
    tokio::task::spawn_blocking(work).await?
}

fn failure(error: TransferError) -> Exit {
    match error {
        TransferError::Failed(_) => error.into(),
        TransferError::Archive(_) | TransferError::Unsuitable(_) => Exit::usage(error),
    }
}

async fn create(frontends: &Endpoints) -> Result<(), Exit> {
    let mut client = frontends.connect().await?;
    let response = execute(&mut client, "ALTER SYSTEM CREATE IMAGE", TIMEOUT).await?;
    table::print(&format!("snapshot at LSN {}", response.lsn))?;
    Ok(())
}

/// The thing that an argument names.
enum Source {
    Input,
    Backup(Place),
    /// A folder on a disk that is no folder with backups.
    Directory(PathBuf),
}

impl Source {
    /// Finds the source. Tells the user which backup of a folder it has chosen.
    fn find(path: &Path, transfers: &Transfers) -> Result<Self, Exit> {
        if STANDARD_INPUT.iter().any(|name| path.as_os_str() == *name) {
            if std::io::stdin().is_terminal() {
                return Err(Exit::usage(anyhow!("standard input is a terminal, not a backup")));
            }
            return Ok(Self::Input);
        }
        let place = Place::parse(path).map_err(failure)?;
        let found = match &place {
            Place::Disk(path) if is_data_directory(path) => None,
            _ => transfers.find(&place).map_err(failure)?,
        };
        match (found, place) {
            (Some(found), place) => {
                if found != place {
                    table::print_error(&format!("the newest backup in {place} is {found}"));
                }
                Ok(Self::Backup(found))
            }
            (None, Place::Disk(path)) => Ok(Self::Directory(path)),
            (None, place) => Err(no_backup(&place.to_string())),
        }
    }

    /// Returns the backup if the user has named only its folder.
    fn chosen_in(&self, named: &Place) -> Option<&Place> {
        match self {
            Self::Backup(found) if found != named => Some(found),
            _ => None,
        }
    }

    fn name(&self) -> String {
        match self {
            Self::Input => "standard input".to_owned(),
            Self::Backup(place) => place.to_string(),
            Self::Directory(path) => path.display().to_string(),
        }
    }

    /// Checks the backup, and passes its bytes to `copy`. With `scratch`, reads its rows too.
    fn check(
        &self,
        transfers: &Transfers,
        copy: &mut dyn Write,
        scratch: Option<&Path>,
    ) -> Result<Checked, Exit> {
        let checked = match self {
            Self::Input => check_stream(&self.name(), std::io::stdin(), copy, scratch),
            Self::Backup(place) => transfers.check(place, copy, scratch),
            Self::Directory(_) => return Err(no_backup(&self.name())),
        };
        checked.map_err(failure)
    }
}

fn no_backup(name: &str) -> Exit {
    Exit::usage(anyhow!("{name} is neither a backup nor a location with backups (*.qbk)"))
}

/// Makes `options` name a file, because a restore reads the backup several times. Copies a backup
/// from a pipe or a store to a file without a name, which exists as long as the result.
fn fetch(options: &mut RestoreOptions, transfers: &Transfers) -> Result<Option<File>, Exit> {
    let source = Source::find(&options.file, transfers)?;
    let named = Place::parse(&options.file).map_err(failure)?;
    let check = |copy: &mut dyn Write| {
        // The restore reads the rows.
        let Checked { manifest, .. } = source.check(transfers, copy, None)?;
        match source.chosen_in(&named) {
            Some(newest) => transfers.check_succession(&named, newest, &manifest).map_err(failure),
            None => Ok(()),
        }
    };
    if let Source::Backup(Place::Disk(path)) = &source
        && (path.is_file() || !path.exists())
    {
        if source.chosen_in(&named).is_some() {
            check(&mut std::io::sink())?;
        }
        options.file.clone_from(path);
        return Ok(None);
    }
    // In a container, the volume of the data directory may be the only place that can be written.
    let near = options.meta_dir.ancestors().find(|folder| folder.is_dir());
    let near = near.unwrap_or(Path::new("."));
    let copy = tempfile::tempfile_in(near);
    let copy = copy.or_else(|_| tempfile::tempfile());
    let mut copy = copy.context("cannot create a temporary file in --meta-dir or TMPDIR")?;
    check(&mut copy)?;
    let copy = room::make_for_restore(copy, near)?;
    options.file = format!("/proc/self/fd/{}", copy.as_raw_fd()).into();
    Ok(Some(copy))
}

fn verify(path: &Path, transfers: &Transfers) -> Result<(), Exit> {
    let source = Source::find(path, transfers)?;
    if let Source::Directory(path) = &source {
        print(&[verify_directory(path).map_err(refusal)?])?;
    } else {
        source.check(transfers, &mut std::io::sink(), Some(&std::env::temp_dir()))?;
    }
    table::print(&format!("{} is intact", source.name()))?;
    if source.chosen_in(&Place::parse(path).map_err(failure)?).is_some() {
        table::print_error(
            "note: a directory or prefix means its newest backup; name an older one to check it",
        );
    }
    Ok(())
}

fn inspect(path: &Path, transfers: &Transfers) -> Result<(), Exit> {
    let source = Source::find(path, transfers)?;
    if let Source::Directory(path) = &source {
        return print(&[verify_directory(path).map_err(refusal)?]);
    }
    let checked = source.check(transfers, &mut std::io::sink(), Some(&std::env::temp_dir()))?;
    for (name, value) in facts(&checked) {
        table::print(&format!("{name:<14} {value}"))?;
    }
    Ok(())
}

fn facts(Checked { manifest, bytes }: &Checked) -> Vec<(&'static str, String)> {
    let snapshot = &manifest.snapshot;
    let (cluster, generation) = snapshot.cluster.unwrap_or_default();
    let built = format_time(snapshot.created_us.cast_signed());
    let taken = manifest.taken_us().map_or_else(|| format!("{built} or later"), format_time);
    vec![
        ("cluster", cluster.to_string()),
        ("generation", generation.to_string()),
        ("first lsn", snapshot.last.index.to_string()),
        ("last lsn", manifest.last.index.to_string()),
        ("last term", manifest.last.leader_id.term.to_string()),
        ("first digest", snapshot.digest.to_string()),
        ("last digest", manifest.digest.to_string()),
        ("module", manifest.module.clone()),
        ("frontend", manifest.frontend.clone()),
        ("version", manifest.release().to_owned()),
        ("taken", taken),
        ("snapshot built", built),
        ("files", snapshot.files.len().to_string()),
        ("state bytes", snapshot.size().to_string()),
        ("file bytes", bytes.to_string()),
    ]
}

fn restored(options: &RestoreOptions) -> Result<(), Exit> {
    let (manifest, begun) = restore(options).map_err(refusal)?;
    let has_lake = has_lake(&options.meta_dir);
    tell(&begun, has_lake)?;
    if has_lake && begun.kept.0 < manifest.last.index {
        table::print_error(&format!(
            "warning: maintenance keeps no files for LSN {}, only for the last LSN of a backup. If \
             the cluster has a warehouse, run `quorate lake check`",
            begun.kept
        ));
    }
    if let Some(digest) = begun.kept_digest {
        table::print(&format!("the state at LSN {} has digest {digest}", begun.kept))?;
    }
    table::print_error(
        "note: restore on this one machine only. Each further restore becomes a cluster of its \
         own; the other frontends start with an empty meta_dir",
    );
    table::print_error(&format!(
        "next: start a frontend with meta_dir={} and edit_log_port={}, and add other frontends \
         with ALTER SYSTEM ADD FOLLOWER; frontends of the old epoch cannot join. With \
         initial_members, empty frontends join by themselves",
        options.meta_dir.display(),
        options.edit_log_port
    ));
    Ok(())
}
