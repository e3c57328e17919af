//! Implements the log storage traits of openraft.
//!
//! openraft awaits these calls in the single task that runs its protocol. A call that waits for the
//! disk would also delay heartbeats. Of the calls that write, therefore only `save_vote` waits for
//! the disk, and `append` while the log's queue is full.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};

use futures_util::stream::{self, Stream, TryStreamExt};
use openraft::errors::LeaderChanged;
use openraft::storage::{
    IOFlushed, LeaderBoundedStreamError, LeaderBoundedStreamResult, LogState, RaftLogStorage,
};
use openraft::type_config::TypeConfigExt;
use openraft::{OptionalSend, RaftLogReader};

use super::{Log, READ_BYTES_MAX};
use crate::faults::crash_point;
use crate::types::{Entry, EntryPayload, LeaderId, LogId, TypeConfig, Vote};

/// The number of entries that openraft gets of each commit. A leader has far fewer in flight, so
/// no proposer waits for an earlier one.
const ANNOUNCED_ENTRIES_MAX: u64 = 1024;

impl Log {
    /// Calls [`read`](Self::read), on a blocking thread if it must access a disk.
    async fn fetch(&self, range: Range<u64>, bytes_max: usize) -> Result<Vec<Entry>, io::Error> {
        if self.hold.shared.device.blocks() {
            let plan = self.state().plan(range.clone(), bytes_max);
            if !plan.disk.is_empty() {
                let log = self.clone();
                return Ok(TypeConfig::spawn_blocking(move || log.read(range, bytes_max)).await??);
            }
            return Ok(plan.cached);
        }
        Ok(self.read(range, bytes_max)?)
    }

    fn check_leader(&self, leader: LeaderId) -> Result<(), LeaderChanged<TypeConfig>> {
        match self.state().vote {
            Some(vote) if vote.committed && vote.leader_id == leader => Ok(()),
            vote => Err(LeaderChanged::new(leader, vote)),
        }
    }
}

fn indexes(range: &impl RangeBounds<u64>) -> Range<u64> {
    let start = match range.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(before) => before.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(last) => last.saturating_add(1),
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    start..end
}

/// Streams the entries of a range, read in portions of [`READ_BYTES_MAX`]. Ends early where the log
/// ends. Calls `check` before and after each portion is read.
fn portions<E: From<io::Error> + Send + 'static>(
    log: Log,
    range: Range<u64>,
    check: impl Fn(&Log) -> Result<(), E> + Send + Sync + 'static,
) -> impl Stream<Item = Result<Entry, E>> + Send + 'static {
    let entries = stream::try_unfold((log, range, check), |(log, range, check)| async move {
        if range.is_empty() {
            return Ok::<_, E>(None);
        }
        check(&log)?;
        let portion = log.fetch(range.clone(), READ_BYTES_MAX).await?;
        // With `leader_bounded_stream`, the entries are valid only if this frontend still follows
        // the same leader after the read.
        check(&log)?;
        let next = portion.last().map(|entry| entry.log_id.index + 1);
        Ok(next.map(|next| {
            let portion = stream::iter(portion.into_iter().map(Ok::<_, E>));
            (portion, (log, next..range.end, check))
        }))
    });
    Box::pin(entries.try_flatten())
}

impl RaftLogReader<TypeConfig> for Log {
    async fn leader_bounded_stream<RB>(
        &mut self,
        leader: LeaderId,
        range: RB,
    ) -> impl Stream<Item = LeaderBoundedStreamResult<TypeConfig>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        portions(self.clone(), indexes(&range), move |log| {
            log.check_leader(leader).map_err(LeaderBoundedStreamError::from)
        })
    }

    /// Returns only the last entries of the range, and without their commands. openraft collects
    /// this stream in memory, at a start with the whole unapplied log, and hands it to the state
    /// machine. That takes just the ids, and reads the commands itself.
    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = Result<Entry, io::Error>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let Range { start, end } = indexes(&range);
        let last_entries = start.max(end.saturating_sub(ANNOUNCED_ENTRIES_MAX))..end;
        let without_commands = |entry: Entry| match entry.payload {
            EntryPayload::Normal(_) => Entry { log_id: entry.log_id, payload: EntryPayload::Blank },
            _ => entry,
        };
        portions::<io::Error>(self.clone(), last_entries, |_| Ok(())).map_ok(without_commands)
    }

    async fn try_get_log_entries<RB>(&mut self, range: RB) -> Result<Vec<Entry>, io::Error>
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        self.fetch(indexes(&range), usize::MAX).await
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.state().vote)
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, io::Error> {
        self.fetch(start..end, READ_BYTES_MAX).await
    }
}

impl RaftLogStorage<TypeConfig> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let state = self.state();
        Ok(LogState { last_purged_log_id: state.purged, last_log_id: state.last })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        Ok(self.save(*vote).await?)
    }

    /// Stores the commit position for tools, and for the start after a crash. `read_committed`,
    /// which this type does not implement, would return it to openraft. The start would then wait
    /// until all entries up to that position are applied: long if the state was rebuilt, and
    /// forever if this frontend cannot run one of them. Without it, openraft takes only the applied
    /// entries as committed, and learns from a leader which others are.
    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        Ok(self.ask(|state| state.save_committed(committed))?)
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: IOFlushed<TypeConfig>,
    ) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let completion = Box::new(move |result: Result<(), super::LogError>| {
            callback.io_completed(result.map_err(io::Error::from));
        });
        Ok(self.add(entries.into_iter().collect(), completion).await?)
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<(), io::Error> {
        Ok(self.ask(|state| state.truncate(last))?)
    }

    async fn purge(&mut self, upto: LogId) -> Result<(), io::Error> {
        self.ask(|state| state.purge(upto))?;
        crash_point("purge-asked");
        Ok(())
    }
}
