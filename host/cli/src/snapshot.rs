//! `quorate snapshot`: snapshots and backups.

use std::fs::{File, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::{Args, Subcommand};
use quorate::maintenance::backup::{ArchiveManifest, read_archive};
use quorate::maintenance::restore;
use quorate::maintenance::{RestoreOptions, verify_directory};
use quorate::proto::client::SaveSnapshotRequest;

use super::client::{Client, execute, message};
use super::login::LoginArguments;
use super::recover::{print, refusal, tell};
use super::{Exit, table};

/// Time limit for taking a snapshot.
const TIMEOUT: Duration = Duration::from_secs(300);
/// Maximum time between two messages of a backup. After it, the command fails.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    verb: Verb,
}

/// The frontend that a command connects to.
#[derive(Args)]
struct Server {
    /// gRPC address (host:rpc_port) of the frontend
    #[arg(long, default_value = "127.0.0.1:9020")]
    server: String,
    #[command(flatten)]
    login: LoginArguments,
}

impl Server {
    async fn connect(&self) -> Result<Client, Exit> {
        self.login.connector().await?.connect(&self.server).await
    }
}

#[derive(Subcommand)]
enum Verb {
    /// Take a snapshot on a frontend, so that it can purge older log entries
    Create(Server),
    /// Save a backup of a running frontend to a file
    Save {
        /// Backup file to write; it must not exist
        file: PathBuf,
        #[command(flatten)]
        server: Server,
        /// Save even if no leader can confirm that all acknowledged writes are included
        #[arg(long)]
        stale: bool,
    },
    /// Check a backup file, or the data directory of a stopped frontend
    Verify {
        /// Backup file or data directory
        path: PathBuf,
    },
    /// Check a backup file or data directory and print a summary
    Inspect {
        /// Backup file or data directory
        path: PathBuf,
    },
    /// Restore a backup into a new data directory, as a new generation of the cluster
    Restore {
        /// Backup file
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
    },
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    match arguments.verb {
        Verb::Create(server) => create(&server).await,
        Verb::Save { file, server, stale } => save(&file, &server, stale).await,
        Verb::Verify { path } => blocking(move || verify(&path)).await,
        Verb::Inspect { path } => blocking(move || inspect(&path)).await,
        Verb::Restore { file, meta_dir, host, edit_log_port, lsn } => {
            let options = RestoreOptions { file, meta_dir, host, edit_log_port, lsn };
            blocking(move || restored(&options)).await
        }
    }
}

async fn blocking(work: impl FnOnce() -> Result<(), Exit> + Send + 'static) -> Result<(), Exit> {
    tokio::task::spawn_blocking(work).await?
}

async fn create(server: &Server) -> Result<(), Exit> {
    let mut client = server.connect().await?;
    let response = execute(&mut client, "ALTER SYSTEM CREATE IMAGE", TIMEOUT).await?;
    table::print(&format!("snapshot at LSN {}", response.lsn))?;
    Ok(())
}

async fn save(path: &Path, server: &Server, stale: bool) -> Result<(), Exit> {
    if path.exists() {
        return Err(Exit::usage(anyhow!("{} exists; choose a new file name", path.display())));
    }
    let mut client = server.connect().await?;
    let mut name = path.as_os_str().to_owned();
    name.push(".part");
    let part = PathBuf::from(name);
    let writing = || format!("cannot write {}", part.display());
    let mut file = create_private(&part).with_context(writing).map_err(Exit::usage)?;
    let done = receive(&mut client, &mut file, stale).await;
    let synced = done.and_then(|lsns| {
        file.sync_all().with_context(writing)?;
        Ok(lsns)
    });
    let (snapshot, last) = match synced {
        Ok(lsns) => lsns,
        Err(error) => {
            // Ignore an error of the removal, because the first error is more useful.
            let _ = std::fs::remove_file(&part);
            return Err(error.into());
        }
    };
    // Read the file back from disk and check it before it gets its final name.
    let (checked, target) = (part.clone(), path.to_owned());
    blocking(move || {
        read_archive(&checked).map_err(refusal)?;
        std::fs::rename(&checked, &target)
            .with_context(|| format!("cannot create {}", target.display()))?;
        let folder = target.parent().filter(|parent| !parent.as_os_str().is_empty());
        let synced = File::open(folder.unwrap_or(Path::new("."))).and_then(|dir| dir.sync_all());
        synced.with_context(|| format!("cannot sync the folder of {}", target.display()))?;
        Ok(())
    })
    .await?;
    table::print(&format!("saved {}: LSN {snapshot} to {last} can be restored", path.display()))?;
    Ok(())
}

/// Creates a file that only its owner can read. A backup has data with which others could test
/// passwords. Replaces the rest of an interrupted backup.
fn create_private(path: &Path) -> std::io::Result<File> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)
}

/// Writes the backup to `file`. Returns the first and the last LSN that can be restored from it.
async fn receive(client: &mut Client, file: &mut File, stale: bool) -> anyhow::Result<(u64, u64)> {
    let stream = client.save_snapshot(SaveSnapshotRequest { stale }).await;
    let mut stream = stream.map_err(|status| anyhow!(message(&status)))?.into_inner();
    let progress = table::progress_bar("{bar:40} {bytes}/{total_bytes} {eta}");
    let mut lsns = (0, 0);
    loop {
        let next = tokio::time::timeout(IDLE_TIMEOUT, stream.message()).await;
        let next = next.map_err(|_| anyhow!("the frontend has stopped sending data"))?;
        let next = next.map_err(|status| anyhow!(message(&status)))?;
        let Some(response) = next else { break };
        file.write_all(&response.part).context("cannot write the file")?;
        progress.inc(response.part.len() as u64);
        progress.set_length(response.size_estimate.max(progress.position()));
        lsns = (response.snapshot_lsn, response.last_lsn);
    }
    progress.finish_and_clear();
    Ok(lsns)
}

fn verify(path: &Path) -> Result<(), Exit> {
    if path.is_dir() {
        print(&[verify_directory(path).map_err(refusal)?])?;
    } else {
        read_archive(path).map_err(refusal)?;
    }
    table::print(&format!("{} is intact", path.display()))?;
    Ok(())
}

fn inspect(path: &Path) -> Result<(), Exit> {
    if path.is_dir() {
        return print(&[verify_directory(path).map_err(refusal)?]);
    }
    let manifest = read_archive(path).map_err(refusal)?;
    let size = std::fs::metadata(path).map_or(0, |data| data.len());
    for (name, value) in facts(&manifest, size) {
        table::print(&format!("{name:<14} {value}"))?;
    }
    Ok(())
}

fn facts(manifest: &ArchiveManifest, size: u64) -> Vec<(&'static str, String)> {
    let snapshot = &manifest.snapshot;
    let (cluster, generation) = snapshot.cluster.unwrap_or_default();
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
        ("version", manifest.version.clone()),
        ("taken", quorate::types::format_time(snapshot.created_us.cast_signed())),
        ("files", snapshot.files.len().to_string()),
        ("state bytes", snapshot.size().to_string()),
        ("file bytes", size.to_string()),
    ]
}

fn restored(options: &RestoreOptions) -> Result<(), Exit> {
    let (_, begun) = restore(options).map_err(refusal)?;
    tell(&begun)?;
    if let Some(digest) = begun.kept_digest {
        table::print(&format!("the state at LSN {} has digest {digest}", begun.kept))?;
    }
    table::print_error(&format!(
        "next: start a frontend with meta_dir={} and edit_log_port={}, and add other frontends with \
         ALTER SYSTEM ADD FOLLOWER; frontends of the old generation cannot join",
        options.meta_dir.display(),
        options.edit_log_port
    ));
    Ok(())
}
