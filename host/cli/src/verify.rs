//! `quorate verify`: replays the log of a stopped frontend and compares the state digests.

use std::path::PathBuf;
use std::sync::atomic::Ordering;

use anyhow::anyhow;
use clap::Args;
use quorate::config::ModuleEngine;
use quorate::maintenance::replay::verify;
use quorate::maintenance::{
    Base, Disagreement, MaintenanceError, Progress, ReplayOptions, Verified, key_name,
};
use quorate::types::{Lsn, Outcome};

use super::recover::refusal;
use super::replay::text;
use super::{Exit, exit, table};

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    source: Source,
    /// First LSN to verify (default: the first one after the newest snapshot)
    #[arg(long, value_name = "LSN")]
    from: Option<u64>,
    /// Last LSN to verify (default: the last applied one)
    #[arg(long, value_name = "LSN")]
    to: Option<u64>,
}

/// The data directory whose log is replayed, and the options of the replay.
#[derive(Args)]
pub(super) struct Source {
    /// Data directory of the stopped frontend; it is not changed
    #[arg(long)]
    meta_dir: PathBuf,
    /// Directory for a temporary copy (default: on the disk of the data directory, to share files
    /// by hard links)
    #[arg(long, value_name = "DIR")]
    work_dir: Option<PathBuf>,
    /// Engine that runs the modules; the result must be the same with each
    #[arg(long, value_enum, default_value_t)]
    engine: ModuleEngine,
}

impl Source {
    /// Returns the options for a replay that Ctrl-C interrupts.
    pub fn options(self) -> ReplayOptions {
        let Self { meta_dir, work_dir, engine } = self;
        let options = ReplayOptions {
            meta_dir,
            work_dir,
            codegen: engine.into(),
            ..ReplayOptions::default()
        };
        let stop = options.stop.clone();
        tokio::spawn(async move {
            // If the signal handler cannot be installed, Ctrl-C kills the process instead.
            if tokio::signal::ctrl_c().await.is_ok() {
                stop.store(true, Ordering::Relaxed);
            }
        });
        options
    }
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { source, from, to } = arguments;
    let options = source.options();
    tokio::task::spawn_blocking(move || {
        let bar = table::progress_bar("{bar:40} {pos}/{len} {msg} {eta}");
        let progress = |at| match at {
            Progress::Replayed(done, total) => {
                bar.set_length(total);
                bar.set_position(done);
                bar.set_message("entries replayed");
            }
            Progress::Compared(rows) => {
                bar.set_length(rows);
                bar.set_position(rows);
                bar.set_message("rows compared");
            }
        };
        let verified = verify(&options, (from.map(Lsn), to.map(Lsn)), &progress);
        bar.finish_and_clear();
        let verified = verified.map_err(failure)?;
        let left_out = left_out(&verified, to);
        tell(&verified, left_out.is_none())?;
        if verified.is_equal() {
            return left_out.map_or(Ok(()), |what| Err(Exit::new(exit::LEFT_OUT, anyhow!(what))));
        }
        let error = anyhow!("the stored data is damaged or differs from the replayed state");
        Err(Exit::new(exit::DAMAGE, error))
    })
    .await?
}

/// Describes the part of the requested entries that was compared with nothing, if there is one. An
/// equal digest proves all entries before it.
fn left_out(verified: &Verified, to: Option<u64>) -> Option<String> {
    let Verified { entries, digests, traces, last, rows, .. } = verified;
    if let Some(to) = to.filter(|to| *to < last.0) {
        return Some(format!("LSN {to} was left out, because it lies before the base; add --from"));
    }
    let is_proven = *digests > 0 || rows.is_some() || (*entries > 0 && traces == entries);
    (!is_proven).then(|| {
        format!(
            "entries up to LSN {last} were left out, because the state no longer has their \
             results; repeat the command without --to"
        )
    })
}

fn tell(verified: &Verified, is_whole: bool) -> Result<(), Exit> {
    for damaged in &verified.damaged {
        table::print_error(&format!("damaged: {damaged}"));
    }
    table::print(&base(&verified.base))?;
    let Verified { entries, digests, traces, last, digest, .. } = verified;
    let compared = match traces {
        0 => format!("{digests} digests compared"),
        _ => format!(
            "{digests} digests compared; for {traces} older entries without a stored digest, \
             outcomes and changes compared"
        ),
    };
    match verified.base.next() + entries {
        next if *entries > 0 => {
            let first = next - entries;
            table::print(&format!(
                "replayed LSN {first} to {last}: {entries} entries, {compared}"
            ))?;
        }
        _ => table::print(&format!("no entries to replay after the base: {compared}"))?,
    }
    if let Some(disagreement) = &verified.disagreement {
        return differs(disagreement);
    }
    if let Some(rows) = &verified.rows {
        table::print(&format!("compared {} rows of the state", rows.equal + rows.different))?;
        for row in &rows.first {
            let show = |value: &Option<bytes::Bytes>| match value {
                Some(value) => text::row(&row.key, value),
                None => "nothing".to_owned(),
            };
            let (name, stored, replayed) = (key_name(&row.key), show(&row.one), show(&row.other));
            table::print(&format!("row {name} differs: stored {stored}, replayed {replayed}"))?;
        }
        if rows.different > 0 {
            table::print(&format!("{} rows differ", rows.different))?;
            return Ok(());
        }
    }
    if is_whole {
        table::print(&format!("equal up to LSN {last}, digest {digest}"))?;
    }
    Ok(())
}

/// Adds the exit code to an error of a replay.
pub(super) fn failure(error: MaintenanceError) -> Exit {
    match error {
        // These errors do not depend on the arguments of the command, so they are no usage errors.
        MaintenanceError::Interrupted
        | MaintenanceError::Apply(_)
        | MaintenanceError::Runtime(_)
        | MaintenanceError::Thread(_) => Exit::new(exit::FAILED, error),
        other => refusal(other),
    }
}

/// Describes the state from which a replay started.
pub(super) fn base(base: &Base) -> String {
    match base {
        Base::Empty => "base: the empty state before the first entry".to_owned(),
        Base::Snapshot(last, digest) => {
            format!("base: the snapshot at LSN {}, digest {digest}", last.index)
        }
    }
}

/// Prints the first entry whose replay has another result than its first run.
fn differs(disagreement: &Disagreement) -> Result<(), Exit> {
    let Disagreement { lsn, stored, replayed, commands, changes } = disagreement;
    let stored = stored.map_or_else(|| "not kept".to_owned(), |digest| digest.to_string());
    table::print(&format!("LSN {lsn} is the first entry that differs"))?;
    table::print(&format!("  digest stored    {stored}"))?;
    table::print(&format!("  digest replayed  {replayed}"))?;
    for both in commands {
        let request = both.request.map_or_else(String::new, |request| format!(", {request}"));
        let then = both.stored.as_ref().map_or_else(|| "not kept".to_owned(), Outcome::to_string);
        table::print(&format!("  command {}{request}", both.index))?;
        table::print(&format!("    outcome stored    {then}"))?;
        table::print(&format!("    outcome replayed  {}", both.replayed))?;
    }
    for change in changes {
        table::print(&format!("  {change}"))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_left_out_unless_a_later_digest_or_their_own_results_were_compared() {
        let is_left_out = |(digests, traces)| {
            let done =
                Verified { entries: 9, digests, traces, last: Lsn(9), ..Verified::default() };
            left_out(&done, Some(9)).is_some()
        };
        assert_eq!([(1, 0), (0, 9), (0, 8)].map(is_left_out), [false, false, true]);
    }
}
