//! The access to one table for an engine that has neither keys nor a login.

use anyhow::{bail, ensure};
use quorate_sql::quote_string;
use quorate_wire::{Failure, errors};
use tokio::time::sleep;

use super::folders::Bounds;
use super::{Merge, SHOWN_CHARS, Verdict, unread};
use crate::Place;
use crate::reader::Reader;
use crate::statements::{Reading, is_error, is_transient, refusal};
use crate::worker::{Ending, Outcome, RETRY_PAUSE, Task};

/// Maximum number of attempts at a commit that the cluster does not answer.
const COMMITS_MAX: usize = 20;

/// The table of a running compaction.
pub struct TableAccess<'a> {
    pub(super) merge: &'a Merge<'a>,
    pub(super) reader: Reader<'a>,
    pub(super) bounds: Bounds,
    /// The time before the first new file since the last commit, in microseconds since 1970.
    pub(super) writing_us: Option<i64>,
}

impl TableAccess<'_> {
    /// Returns the latest metadata of the table, as JSON.
    ///
    /// # Errors
    /// If the metadata cannot be read. A conflict means that the task can be repeated later.
    pub async fn metadata(&self) -> anyhow::Result<Vec<u8>> {
        let document = match self.merge.locate().await? {
            Verdict::Fine((document, _)) => document,
            Verdict::Refused(reason) => bail!(reason),
            Verdict::Later(reason) => return Err(refusal(&Failure::of(errors::CONFLICT, reason))),
        };
        let failed = |fault| unread(&document, &fault);
        let content = self.reader.content(&document).await.map_err(failed)?;
        let (json, _held) = self.reader.unpack(&content).map_err(failed)?;
        Ok(json.into_owned())
    }

    /// Returns the place of a file that the engine may read.
    ///
    /// # Errors
    /// If the path leads out of the table's folders.
    pub async fn file(&self, path: &str) -> anyhow::Result<Place> {
        ensure!(
            self.bounds.has(path) && !self.bounds.is_left_by_link(&self.reader, path).await?,
            "{path:.SHOWN_CHARS$} is not in a location that the table has for itself"
        );
        Place::parse(path)
    }

    /// Returns the place of a file that the engine may create for its next commit.
    ///
    /// # Errors
    /// If the path leads out of the table's folders.
    pub async fn new_file(&mut self, path: &str) -> anyhow::Result<Place> {
        self.writing_us.get_or_insert(self.merge.worker.now().1);
        self.file(path).await
    }

    /// Returns the end of a compaction whose engine does not take this kind of table. Another
    /// attempt would not help, so a scheduled task ends like a compaction that has gained nothing.
    pub fn declined(&self, reason: String) -> Outcome {
        let is_scheduled = self.merge.details.is_scheduled;
        Outcome::of(if is_scheduled { Ending::Done } else { Ending::Failed }, reason)
    }

    /// Tells the catalog that the engine does not take this kind of table, so that an alert can
    /// fire when its files pile up.
    pub async fn note_decline(&self) {
        let Task { id, lease, .. } = self.merge.task;
        let sql = format!("NOTE TASK {id} LEASE {lease} DECLINED");
        let _ = self.merge.worker.parts.cluster.run(&sql, Reading::Latest).await;
    }

    /// Commits a `replace`, in the JSON of the REST protocol. Returns false if a writer was faster.
    ///
    /// # Errors
    /// If the catalog refuses the commit, or does not answer. An unanswered commit may be applied.
    pub async fn commit(&mut self, json: &str) -> anyhow::Result<bool> {
        let (worker, Task { id, lease, .. }) = (self.merge.worker, self.merge.task);
        for _ in 0..COMMITS_MAX {
            let age_ms = self.writing_us.map_or(0, |us| (worker.now().1 - us).max(0) / 1000);
            let sql = format!("APPLY TASK {id} LEASE {lease} AGE {age_ms} {}", quote_string(json));
            match worker.parts.cluster.run(&sql, Reading::Latest).await {
                Ok(_) => {
                    self.writing_us = None;
                    return Ok(true);
                }
                Err(error) if is_error(&error, errors::CONFLICT) => return Ok(false),
                // The catalog recognises a repeated commit.
                Err(error) if is_transient(&error) => sleep(RETRY_PAUSE).await,
                Err(error) => return Err(error),
            }
        }
        bail!("the cluster has not answered the commit of the compaction")
    }
}
