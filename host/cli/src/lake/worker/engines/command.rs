//! Runs a compaction as a command, without a shell and without the environment of the worker.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, ensure};
use quorate_lake::worker::{Ending, Outcome, Task};
use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::json;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::Command;
use tokio::time::sleep;

use super::ending;
use super::file::Engine;

/// The arguments that are replaced, each with the variable that has the same value.
pub const PLACEHOLDERS: [(&str, &str); 5] = [
    ("{catalog}", "QUORATE_TASK_CATALOG"),
    ("{namespace}", "QUORATE_TASK_NAMESPACE"),
    ("{levels}", "QUORATE_TASK_LEVELS"),
    ("{table}", "QUORATE_TASK_TABLE"),
    (ARGUMENTS, "QUORATE_TASK_ARGUMENTS"),
];
const ARGUMENTS: &str = "{arguments}";
/// The `PATH` of a command, unless its section has another one.
const PATH: &str = "/usr/local/bin:/usr/bin:/bin";
/// The exit code of a command that has lost against a writer: `EX_TEMPFAIL`.
const YIELDED: i32 = 75;
/// Number of bytes that are kept of the end of each output.
const TAIL_BYTES: usize = 16 << 10;
/// Time for the rest of the output after the end of the command.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(1);

/// The processes of a command. They are killed when this is dropped.
struct Group(Pid);

impl Drop for Group {
    fn drop(&mut self) {
        // Fails if all have ended.
        let _ = kill_process_group(self.0, Signal::KILL);
    }
}

pub async fn merge(engine: &Engine, task: &Task) -> anyhow::Result<Outcome> {
    let mut child = command(engine, task)?
        .spawn()
        .context("cannot start the command; check its path in the file of engines")?;
    child.id().into_iter().for_each(offer_to_oom_killer);
    let id = child.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?));
    let group = id.map(Group);
    let pipes = (child.stdout.take(), child.stderr.take());
    let (mut out, mut err) = (Vec::new(), Vec::new());
    let status = {
        let reads = async { tokio::join!(tail(pipes.0, &mut out), tail(pipes.1, &mut err)) };
        tokio::pin!(reads);
        let (status, is_read) = tokio::select! {
            status = child.wait() => (Some(status), false),
            _ = &mut reads => (None, true),
        };
        let status = match status {
            Some(status) => status,
            None => child.wait().await,
        };
        drop(group);
        tokio::select! {
            _ = &mut reads, if !is_read => {}
            () = sleep(OUTPUT_TIMEOUT), if !is_read => {}
            else => {}
        }
        status?
    };
    if status.success() {
        return Ok(Outcome::of(Ending::Done, "compacted by the command"));
    }
    // The output may contain secrets, so it stays out of the replicated message.
    let output = engine.without_secrets(&String::from_utf8_lossy(&[out, err].concat()));
    tracing::warn!(task = task.id, ?output, "the command of a compaction has ended with {status}");
    let ending = if status.code() == Some(YIELDED) { Ending::Yielded } else { ending(&output) };
    let message = format!("the command has ended with {status}; the worker's log has its output");
    Ok(Outcome::of(ending, message))
}

fn command(engine: &Engine, task: &Task) -> anyhow::Result<Command> {
    ensure!(
        task.arguments.is_empty() || engine.arguments.iter().any(|one| one == ARGUMENTS),
        "the command that compacts takes no arguments and no WHERE; leave them out"
    );
    let values = [
        engine.catalog(task).to_owned(),
        task.namespace.join("."),
        json!(task.namespace).to_string(),
        task.table.clone().context("the task has no table")?,
        json!(task.arguments).to_string(),
    ];
    let mut command = Command::new(&engine.command);
    for argument in &engine.arguments {
        let at = PLACEHOLDERS.iter().position(|(name, _)| *name == argument.as_str());
        let value = at.map(|at| &values[at]);
        ensure!(
            !value.is_some_and(|value| value.starts_with('-')),
            "the command would take a name that begins with - for an option; let it read the \
             variables QUORATE_TASK_.. instead"
        );
        command.arg(value.unwrap_or(argument));
    }
    command.env_clear().env("PATH", PATH).envs(engine.variables.iter().cloned());
    command.envs(PLACEHOLDERS.iter().map(|(_, variable)| variable).zip(&values));
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command.current_dir(std::env::temp_dir()).process_group(0).kill_on_drop(true);
    end_with_worker(&mut command);
    Ok(command)
}

/// Lets the system kill the command when the worker is killed.
#[cfg(target_os = "linux")]
#[allow(unsafe_code, reason = "the closure makes one system call, which is safe after a fork")]
pub fn end_with_worker(command: &mut Command) {
    use rustix::process::set_parent_process_death_signal;
    let ask = || set_parent_process_death_signal(Some(Signal::KILL)).map_err(std::io::Error::from);
    unsafe { command.pre_exec(ask) };
}

#[cfg(not(target_os = "linux"))]
pub fn end_with_worker(_command: &mut Command) {}

/// Makes a process the first that the kernel kills for lack of memory, before the frontend.
pub fn offer_to_oom_killer(process: u32) {
    // The process may have ended, or have become another user's.
    let _ = std::fs::write(format!("/proc/{process}/oom_score_adj"), "1000");
}

/// Reads an output to its end, and keeps the last bytes.
pub async fn tail(pipe: Option<impl AsyncRead + Unpin>, kept: &mut Vec<u8>) {
    let Some(mut pipe) = pipe else { return };
    let mut part = vec![0; TAIL_BYTES];
    while let Ok(length @ 1..) = pipe.read(&mut part).await {
        kept.extend_from_slice(&part[..length]);
        kept.drain(..kept.len().saturating_sub(TAIL_BYTES));
    }
}
