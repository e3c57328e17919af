//! Runs a compaction with `quorate-compact`, the script of the wheel's extra `compaction`.
//!
//! The script gets no key and no login. It asks the worker for each file and each commit, and
//! cannot ask to delete or overwrite a file. Requests and answers are frames: a length in four
//! bytes, big-endian, and the content. `python/quorate/_compact/pipe.py` is the other end.

use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail, ensure};
use bytes::Bytes;
use quorate::server::child_exceeds_memory;
use quorate_lake::Store;
use quorate_lake::statements::is_error;
use quorate_lake::worker::{Ending, Outcome, TableAccess, Task};
use quorate_wire::errors;
use serde::Deserialize;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{ChildStdin, ChildStdout, Command};

use super::command::{end_with_worker, offer_to_oom_killer, tail};
use crate::lake::files::Files;
use crate::lake::script::candidates;

const SCRIPT: &str = "quorate-compact";
/// The version of the requests. A script of another release refuses one that it does not know.
const PROTOCOL: &str = "--protocol=1";
/// The variables by which Python finds its packages. The script gets no others of the worker.
const VARIABLES: [&str; 6] =
    ["HOME", "LD_LIBRARY_PATH", "PATH", "PYTHONDONTWRITEBYTECODE", "PYTHONPATH", "PYTHONUSERBASE"];
/// Time limit for the check of a script, and the time between two looks for its end.
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);
const CHECK_PAUSE: Duration = Duration::from_millis(10);
/// Maximum size in bytes of a request, and of a file. The worker holds one file at a time.
const REQUEST_BYTES_MAX: u32 = 512 << 10;
const FILE_BYTES_MAX: u32 = 256 << 20;

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Request {
    /// Asks for the arguments of `EXECUTE`.
    Arguments,
    /// Asks for the latest metadata.
    Metadata,
    /// Asks for the content of a file.
    Read(String),
    /// Creates a file with the content of the next frame.
    Create(String),
    /// Sends a commit. The answer is `true`, or `false` after a conflict.
    Commit(String),
    /// Ends the compaction, with the number and size of the files that were replaced.
    Done { message: String, files: u64, bytes: u64 },
    /// Ends a compaction that has lost against a writer.
    Yielded(String),
    /// Ends the compaction of a kind of table that the script does not take.
    Declined(String),
    /// Ends the compaction with a reason.
    Failed(String),
}

/// A script whose packages are installed.
pub struct Compactor {
    script: PathBuf,
    files: Files,
}

impl Compactor {
    /// Looks for the first script that can work.
    pub fn find(files: Files) -> Option<Self> {
        let script = candidates(SCRIPT).into_iter().find(|script| {
            let checked = check(script);
            checked.inspect_err(|why| tracing::info!(?script, "no compactor: {why:#}")).is_ok()
        })?;
        tracing::info!(?script, "the lake worker has a compactor");
        Some(Self { script, files })
    }

    /// Compacts the table of a task. Dropping the future kills the script.
    pub async fn merge(&self, task: &Task, table: TableAccess<'_>) -> anyhow::Result<Outcome> {
        let folder = tempfile::tempdir().context("cannot create a directory in TMPDIR")?;
        let mut command = Command::new(&self.script);
        command.arg(PROTOCOL).env_clear().envs(variables()).env("TMPDIR", folder.path());
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.current_dir(folder.path()).process_group(0).kill_on_drop(true);
        end_with_worker(&mut command);
        let mut child = command.spawn().with_context(|| format!("cannot start {SCRIPT}"))?;
        let process = child.id().with_context(gone)?;
        offer_to_oom_killer(process);
        let pipes = child.stdout.take().zip(child.stdin.take()).context("a pipe is missing")?;
        let (stderr, mut output) = (child.stderr.take(), Vec::new());
        let serve = async {
            let ended = tokio::select! {
                ended = self.serve(task, table, pipes) => ended,
                limit = child_exceeds_memory(process) => Err(anyhow!(
                    "{SCRIPT} needs more memory: {limit}; raise that limit, or use Trino or Spark"
                )),
            };
            // Fails if the script has ended.
            let _ = child.kill().await;
            ended
        };
        let (ended, ()) = tokio::join!(serve, tail(stderr, &mut output));
        let outcome = ended.unwrap_or_else(|error| {
            let is_lost = is_error(&error, errors::CONFLICT);
            Outcome::of(
                if is_lost { Ending::Yielded } else { Ending::Failed },
                format!("{error:#}"),
            )
        });
        if outcome.ending == Ending::Failed && !output.is_empty() {
            let output = String::from_utf8_lossy(&output);
            tracing::warn!(task = task.id, ?output, "{SCRIPT} has failed");
        }
        Ok(outcome)
    }

    /// Answers the requests of the script. The first request that fails ends the compaction.
    async fn serve(
        &self,
        task: &Task,
        mut table: TableAccess<'_>,
        (mut from, mut to): (ChildStdout, ChildStdin),
    ) -> anyhow::Result<Outcome> {
        loop {
            let request = serde_json::from_slice(&frame(&mut from, REQUEST_BYTES_MAX).await?);
            let answer: Bytes = match request.context("the compactor sent an unknown request")? {
                Request::Arguments => serde_json::to_vec(&task.arguments)?.into(),
                Request::Metadata => table.metadata().await?.into(),
                Request::Read(path) => {
                    let file = table.file(&path).await?;
                    ensure!(
                        self.files.size(&file).await? <= Some(FILE_BYTES_MAX.into()),
                        "{file} has more than {FILE_BYTES_MAX} bytes; use Trino or Spark"
                    );
                    self.files.read(&file).await?.with_context(|| format!("{file} is missing"))?
                }
                Request::Create(path) => {
                    let content = frame(&mut from, FILE_BYTES_MAX).await?;
                    self.files.create(&table.new_file(&path).await?, content.into()).await?;
                    Bytes::new()
                }
                Request::Commit(json) => table.commit(&json).await?.to_string().into(),
                Request::Done { message, files, bytes } => {
                    let mut outcome = Outcome::of(Ending::Done, message);
                    (outcome.amount.files, outcome.amount.bytes) = (files, bytes);
                    return Ok(outcome);
                }
                Request::Yielded(reason) => return Ok(Outcome::of(Ending::Yielded, reason)),
                Request::Declined(reason) => {
                    table.note_decline().await;
                    return Ok(table.declined(reason));
                }
                Request::Failed(reason) => return Ok(Outcome::of(Ending::Failed, reason)),
            };
            to.write_u32(u32::try_from(answer.len())?).await.with_context(gone)?;
            to.write_all(&answer).await.with_context(gone)?;
        }
    }
}

fn variables() -> impl Iterator<Item = (&'static str, OsString)> {
    VARIABLES.into_iter().filter_map(|name| Some((name, env::var_os(name)?)))
}

/// Asks a script whether it can work. The wheel has the script also without the extra.
fn check(script: &Path) -> anyhow::Result<()> {
    let mut command = std::process::Command::new(script);
    command.args([PROTOCOL, "--check"]).env_clear().envs(variables()).current_dir("/");
    let mut child =
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    let began = Instant::now();
    while began.elapsed() < CHECK_TIMEOUT {
        if let Some(status) = child.try_wait()? {
            ensure!(status.success(), "`{SCRIPT} --check` tells what to install");
            return Ok(());
        }
        std::thread::sleep(CHECK_PAUSE);
    }
    child.kill().and_then(|()| child.wait())?;
    bail!("`{SCRIPT} --check` does not end")
}

async fn frame(from: &mut ChildStdout, bytes_max: u32) -> anyhow::Result<Vec<u8>> {
    let length = from.read_u32().await.with_context(gone)?;
    ensure!(length <= bytes_max, "{SCRIPT} sent more than {bytes_max} bytes; use Trino or Spark");
    let mut content = vec![0; usize::try_from(length)?];
    from.read_exact(&mut content).await.with_context(gone)?;
    Ok(content)
}

fn gone() -> String {
    format!("{SCRIPT} has ended early, perhaps for lack of memory; see the worker's log")
}
