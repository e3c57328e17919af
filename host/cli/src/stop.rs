//! `quorate stop`: stops the frontend that runs on a data directory of this machine.

use std::os::fd::OwnedFd;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Args;
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use tokio::time::{Instant, timeout};

use super::settings::Source;
use super::{Exit, table};

/// Time limit for a killed process to end. It takes longer only if a thread hangs in the kernel.
const KILL_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause between two checks whether the process has ended.
const LOOK_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    source: Source,
    /// Serve on for stop_delay_seconds, and give running statements up to 60 seconds, instead of 2
    #[arg(short, long)]
    graceful: bool,
    /// Kill the process if it has not stopped after this number of seconds
    #[arg(long, default_value_t = 70, value_name = "SECONDS")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=86_400))]
    timeout: u64,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let meta_dir = arguments.source.meta_dir_in_use().map_err(Exit::usage)?;
    let Some((process, handle)) = find(&meta_dir)? else {
        table::print_error(&format!("no frontend runs on data directory {}", meta_dir.display()));
        return Ok(());
    };
    let signal = if arguments.graceful { Signal::USR1 } else { Signal::INT };
    pidfd_send_signal(&handle, signal)
        .with_context(|| format!("cannot send a signal to process {process}"))?;
    let asked = Instant::now();
    let limit = Duration::from_secs(arguments.timeout);
    if timeout(limit, end_of(process)).await.is_ok() {
        let took = asked.elapsed().as_secs_f64();
        table::print(&format!("the frontend, process {process}, stopped after {took:.1} s"))?;
        return Ok(());
    }
    pidfd_send_signal(&handle, Signal::KILL)
        .with_context(|| format!("cannot kill process {process}"))?;
    let killed = match timeout(KILL_TIMEOUT, end_of(process)).await {
        Ok(_) => "was killed; all acknowledged writes are on its disk",
        Err(_) => "was killed, but has not ended yet: its disk may not respond",
    };
    let seconds = arguments.timeout;
    Err(anyhow!("process {process} had not stopped after {seconds} s and {killed}").into())
}

/// Waits until a process has ended and all its files are closed.
async fn end_of(process: u32) {
    let stat = format!("/proc/{process}/stat");
    let threads = format!("/proc/{process}/task");
    let mut looks = tokio::time::interval(LOOK_INTERVAL);
    loop {
        looks.tick().await;
        // The format is `id (name) state ..`, and the name may contain brackets. A zombie counts as
        // ended, because its parent may never wait for it. Its files are closed once only one
        // thread is left.
        let Ok(stat) = std::fs::read_to_string(&stat) else { return };
        let zombie = stat.rsplit_once(") ").is_none_or(|(_, rest)| rest.starts_with(['Z', 'X']));
        let last = std::fs::read_dir(&threads).map_or(0, Iterator::count);
        if zombie && last <= 1 {
            return;
        }
    }
}

/// Returns the process that has the data directory open, with a pidfd. The pidfd never refers to a
/// later process with the same id.
fn find(meta_dir: &Path) -> Result<Option<(u32, OwnedFd)>, Exit> {
    if !meta_dir.is_dir() {
        return Err(Exit::usage(anyhow!(
            "there is no data directory {}; name it with --conf FILE or --set meta_dir=DIR",
            meta_dir.display()
        )));
    }
    let user = || quorate::server::user(meta_dir).map_err(Exit::usage);
    let Some(process) = user()? else { return Ok(None) };
    let pid = i32::try_from(process).ok().and_then(Pid::from_raw);
    let Some(pid) = pid else { return Ok(None) };
    let handle = match pidfd_open(pid, PidfdFlags::empty()) {
        Ok(handle) => handle,
        Err(rustix::io::Errno::SRCH) => return Ok(None),
        Err(error) => return Err(anyhow!("cannot open process {process}: {error}").into()),
    };
    Ok((user()? == Some(process)).then_some((process, handle)))
}
