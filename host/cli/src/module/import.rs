//! `quorate module import`: calls a command of a service once for each row of a file.
//!
//! The cluster keeps the number and the digest of the rows that have run, and takes only a batch
//! that continues them. So this side stores nothing, and any batch may be sent again.

mod columns;
mod lines;
mod rows;
mod sender;
#[cfg(test)]
mod tests;

use std::fmt::Write;
use std::fs::File;
use std::io::{Read, stdin};
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail, ensure};
use clap::Args;
use indicatif::ProgressBar;
use quorate::session::BATCH_CALLS_MAX;
use serde_json::json;
use tokio::task::spawn_blocking;

use self::rows::{Progress, Row, Rows};
use self::sender::{BatchAnswer, BatchSender};
use crate::client::Endpoints;
use crate::{Exit, table};

/// The advice for a file that the cluster knows already.
const AGAIN: &str = "to run all its rows as a new import, add --again NAME with any new name";

#[derive(Args)]
pub(super) struct Arguments {
    /// Name of an active service
    module: String,
    /// Command of the service that gets each row as its arguments
    command: String,
    /// CSV file with a header, or JSON Lines; - is standard input
    file: PathBuf,
    /// Run all rows as a new import with this name, even if they were imported before; the same
    /// name goes on after an interruption
    #[arg(long, value_name = "NAME")]
    again: Option<String>,
}

pub(super) async fn run(endpoints: &Endpoints, arguments: &Arguments) -> Result<(), Exit> {
    let Arguments { module, command, file, .. } = arguments;
    let (source, bar) = open(file).map_err(Exit::usage)?;
    let connector = endpoints.connector().await?;
    let (call, types) = super::client::command_of(endpoints, &connector, module, command).await?;
    let rows = Rows::new(source, &call.arguments, &types);
    let rows = rows.with_context(|| format!("cannot import {}", file.display()))?;

    let sender = BatchSender::new(connector, endpoints.listed()?, module);
    let mut import = Import { arguments, sender, bar, done: Progress::default(), earlier: 0 };
    let ended = import.send_all(rows).await;
    import.bar.finish_and_clear();

    let (file, total, earlier) = (file.display(), import.done.rows, import.earlier);
    ended.with_context(|| format!("the import of {file} has stopped"))?;
    table::print(&if total == 0 {
        format!("{file} has no rows")
    } else if earlier == total {
        format!("{file} was imported before, with {}; {AGAIN}", counted(total))
    } else if earlier > 0 {
        format!("imported {} of {file}, after the {earlier} from before", counted(total - earlier))
    } else {
        format!("imported {} of {file}", counted(total))
    })?;
    Ok(())
}

fn counted(rows: u64) -> String {
    if rows == 1 { "1 row".to_owned() } else { format!("{rows} rows") }
}

/// Returns the bytes of the input, and a bar that follows them.
fn open(path: &Path) -> anyhow::Result<(Box<dyn Read + Send>, ProgressBar)> {
    if path == Path::new("-") {
        return Ok((Box::new(stdin()), table::progress_bar("{spinner} {msg}")));
    }
    let file = File::open(path).with_context(|| format!("cannot read {}", path.display()))?;
    let bar = table::progress_bar("{bar:30} {msg}, {eta} left");
    bar.set_length(file.metadata()?.len());
    Ok((Box::new(bar.wrap_read(file)), bar))
}

/// One run of the command.
struct Import<'a> {
    arguments: &'a Arguments,
    sender: BatchSender,
    bar: ProgressBar,
    /// The rows that are known to have run.
    done: Progress,
    /// The number of those that had run before this command began.
    earlier: u64,
}

impl Import<'_> {
    async fn send_all(&mut self, mut rows: Rows) -> anyhow::Result<()> {
        let Some(first) = rows.batch(1).first().map(|row| row.progress) else {
            return self.end(rows);
        };
        let names = self.names(first);

        let mut size = BATCH_CALLS_MAX;
        loop {
            let batch = rows.batch(size);
            let (Some(first), Some(last)) = (batch.first(), batch.last()) else { break };
            let (count, line, after) = (batch.len(), first.line, last.progress);
            let json = self.batch_json(&names, batch, after);

            let reading = spawn_blocking(move || {
                rows.read_ahead();
                rows
            });
            let answer = self.sender.send(json, count).await?;
            rows = reading.await?;

            match answer {
                BatchAnswer::Applied => {
                    self.pass(&mut rows, after)?;
                    size = (size + 1).min(BATCH_CALLS_MAX);
                }
                BatchAnswer::Elsewhere(progress) => {
                    if self.done.rows == 0 && !self.sender.has_repeated() {
                        self.earlier = progress.rows;
                    }
                    self.pass(&mut rows, progress)?;
                }
                BatchAnswer::Undone { position: 0, reason } => {
                    bail!("line {line}: {reason}\n{}", self.way_on())
                }
                // The rows before the failed one go first. If that one has only found the fuel of
                // its batch used up, the margin lets the next batches fit.
                BatchAnswer::Undone { position, .. } => size = position - position / 10,
            }
        }
        self.end(rows)
    }

    /// Fails if a bad row has ended the rows before the end of the file.
    fn end(&self, mut rows: Rows) -> anyhow::Result<()> {
        rows.end().map_err(|error| anyhow!("{error:#}\n{}", self.way_on()))
    }

    /// Returns the names of the import. The first row finds it for a renamed file, and the name of
    /// the file finds it if the first row has changed.
    fn names(&self, first_row: Progress) -> [String; 2] {
        let again = self.arguments.again.as_deref().unwrap_or_default();
        let file = self.arguments.file.file_name().unwrap_or_default().display();
        [format!("row {}/{again}", hex::encode(first_row.digest)), format!("file {file}/{again}")]
    }

    fn batch_json(&self, names: &[String; 2], batch: &[Row], after: Progress) -> String {
        let (before, after) = (hex::encode(self.done.digest), hex::encode(after.digest));
        let import = json!({"names": names, "before": before, "after": after});
        let call = json!(self.arguments.command).to_string();

        let mut json = format!(r#"{{"import":{import},"calls":["#);
        for row in batch {
            let _ = write!(json, r#"{{"call":{call},"arguments":{}}},"#, row.arguments);
        }
        json.pop();
        json + "]}"
    }

    /// Passes the rows that have run, and checks that the file has the same ones.
    fn pass(&mut self, rows: &mut Rows, progress: Progress) -> anyhow::Result<()> {
        let count = progress.rows;
        ensure!(
            count > self.done.rows,
            "the cluster no longer has the rows of this run, as after a restore; run the same \
             command again"
        );
        let is_piped = self.arguments.file == Path::new("-");
        let source = if is_piped { "standard input" } else { "a file with this name" };
        let imported = counted(count);
        ensure!(
            rows.skip_to(count)? == Some(progress),
            "an earlier import took {imported} from {source}, or from a file with this first row, \
             and this input does not begin with the same rows\n\
             hint: to go on, undo the changes of those rows, or move the rows that are left to a \
             file with a new name\n\
             hint: if the input has other data, {AGAIN}"
        );
        self.done = progress;
        self.bar.set_message(imported);
        Ok(())
    }

    fn way_on(&self) -> String {
        let imported = match self.done.rows {
            0 => "this run has imported nothing".to_owned(),
            1 => "the row before it is imported".to_owned(),
            count => format!("the {count} rows before it are imported"),
        };
        format!("hint: {imported}. Mend or remove that row, and run the same command again")
    }
}
