//! `quorate recover`: recovers a cluster from one survivor after a majority was lost.

use std::path::{Path, PathBuf};

use anyhow::anyhow;
use clap::Args;
use quorate::maintenance::{
    MaintenanceError, Recovery, RecoveryOptions, StartedGeneration, Survey,
};
use quorate::server::stored_modules;
use quorate_wire::contract::offers_lake;

use super::{Exit, exit, table};

#[derive(Args)]
pub struct Arguments {
    /// Data directory of the surviving frontend, which must be stopped
    #[arg(long)]
    meta_dir: PathBuf,
    /// Data directory of another remaining frontend, to check that its log is not more up to date;
    /// may be repeated
    #[arg(long)]
    compare: Vec<PathBuf>,
    /// New host name or IP address of the survivor, if it changes
    #[arg(long)]
    host: Option<String>,
    /// New edit_log_port of the survivor, if it changes
    #[arg(long)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..))]
    edit_log_port: Option<u16>,
    /// Discard log entries that are not known to be committed; this may lose acknowledged writes
    #[arg(long)]
    drop_uncommitted: bool,
    /// Carry out the recovery; without this option, the directories are only checked
    #[arg(long)]
    yes: bool,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    tokio::task::spawn_blocking(move || recover(arguments)).await?
}

fn recover(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { meta_dir, compare, host, edit_log_port, drop_uncommitted, yes } = arguments;
    let recovered = meta_dir.clone();
    let options = RecoveryOptions { meta_dir, compare, host, edit_log_port, drop_uncommitted };
    let recovery = match Recovery::plan(options) {
        Ok(recovery) => recovery,
        Err(refused) => {
            let (error, surveys) = *refused;
            print(&surveys)?;
            return Err(refusal(error));
        }
    };
    print(&recovery.surveys())?;
    if let Some(last) = recovery.observed() {
        table::print_error(&format!(
            "the directory given with --meta-dir belongs to an observer, whose log ends with LSN \
             {last}. Later writes that followers acknowledged are lost. If the data directory of a \
             follower exists, pass it with --compare, and recover from it if it is more up to date"
        ));
    }
    if let Some((first, last)) = recovery.uncommitted() {
        let what = if drop_uncommitted {
            "will be discarded, although clients may have seen them acknowledged"
        } else {
            "will be kept, although they may never have been acknowledged"
        };
        table::print_error(&format!(
            "LSN {first} to {last} are not known to be committed and {what}"
        ));
    }
    if !yes {
        table::print_error(&format!(
            "with --yes, this command begins a new epoch of the cluster. Its only frontend is at \
             {} and uses the directory given with --meta-dir; all other frontends must stay \
             stopped",
            recovery.address()
        ));
        return Err(anyhow!(
            "nothing was changed; to recover the cluster, run the command again with --yes"
        )
        .into());
    }
    let begun = recovery.execute().map_err(refusal)?;
    tell(&begun, has_lake(&recovered))?;
    table::print_error(&format!(
        "next: start this frontend as before, at {}. Do not start any other frontend with its old \
         data directory: empty the directory first, then add the frontend again with ALTER SYSTEM \
         ADD FOLLOWER, and start it with a helper and the join token of that statement. With \
         initial_members, an empty frontend joins by itself",
        begun.address
    ));
    Ok(())
}

/// Describes the new generation of the cluster, after a recovery or a restore.
pub(super) fn tell(begun: &StartedGeneration, has_lake: bool) -> Result<(), Exit> {
    let StartedGeneration { identity, address, lsn, kept, users, .. } = begun;
    table::print(&format!(
        "cluster {} continues as epoch {} with frontend {} at {address}, from LSN {lsn} on; all \
         entries up to LSN {kept} were kept",
        identity.cluster, identity.generation, identity.node
    ))?;
    table::print_error(&format!(
        "warning: users, passwords and privileges are those of LSN {kept}. Users that were dropped \
         later exist again, and so do old passwords. Compare this list, and drop who must not log \
         in. All tokens were removed; create them again with CREATE TOKEN. Users: {}",
        users.join(", ")
    ));
    table::print_error(if has_lake {
        "note: scheduled backups wait until you run ALTER SYSTEM TAKE OVER WAREHOUSE, or set \
         backup_location with ADMIN SET FRONTEND CONFIG. Do neither on a copy for a test"
    } else {
        "note: scheduled backups wait until you set backup_location with ADMIN SET FRONTEND \
         CONFIG. Do not do that on a copy for a test"
    });
    if begun.are_jobs_held {
        table::print_error("note: no job runs until you run ALTER SYSTEM RESUME JOBS");
    }
    if begun.are_outboxes_held {
        table::print_error(
            "note: modules send no request to other services until you run ALTER SYSTEM RESUME \
             OUTBOXES. Do not do that on a copy for a test",
        );
    }
    Ok(())
}

/// Returns whether a data directory has the module of a lake. In doubt it has one, because the
/// advice for a lake keeps files from being lost.
pub(super) fn has_lake(meta_dir: &Path) -> bool {
    stored_modules(meta_dir).is_none_or(|modules| modules.iter().any(offers_lake))
}

/// Adds the exit code to an error of the `maintenance` module.
pub(super) fn refusal(error: MaintenanceError) -> Exit {
    Exit::new(error.trouble().map_or(exit::USAGE, |trouble| exit::code(trouble.into())), error)
}

/// Prints a table of data directories.
pub(super) fn print(surveys: &[Survey]) -> Result<(), Exit> {
    if surveys.is_empty() {
        return Ok(());
    }
    let header = "Directory, Cluster, Generation, Node, Role, Term, LastTerm, FirstLsn, LastLsn, \
                  CommittedLsn, AppliedLsn, StateDigest";
    let rows = surveys.iter().map(|survey| {
        let index = |id: Option<_>| id.map_or("NULL".to_owned(), |index: u64| index.to_string());
        [
            survey.path.display().to_string(),
            survey.identity.cluster.to_string(),
            survey.identity.generation.to_string(),
            survey.identity.node.to_string(),
            survey.kind.name().to_owned(),
            survey.term().to_string(),
            index(survey.last.map(|last| last.leader_id.term)),
            survey.first.to_string(),
            index(survey.last.map(|last| last.index)),
            index(survey.committed.map(|committed| committed.index)),
            index(survey.applied.map(|applied| applied.index)),
            survey.digest.short(),
        ]
    });
    table::print_table(header.split(", "), rows)?;
    Ok(())
}
