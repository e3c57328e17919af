//! Looks at the rows and the jobs that a module has stored.

use bytes::Bytes;
use quorate_wire::Codec;
use quorate_wire::layout::{Node, NodeId, QUEUED_JOBS, queue_prefix};
use quorate_wire::migration::{Relocation, Segment};
use quorate_wire::outbound::{AnswerPayload, OUTBOX_QUEUES};
use quorate_wire::schedule::{SCHEDULE_QUEUES, ScheduleProgress};

use super::copy_progress::CopyProgress;
use super::fit::{Decoder, Unfit};
use crate::state_machine::{jobs, keys, rows};
use crate::types::{Range, Scan, ViewError};
use crate::wasm::{OutboxRows, Overlay, WaitingRequest};

/// The rows of one table that an activation reads to prove that they are readable: some seconds of
/// work, for which all commands wait.
pub(super) const PROOF_ROWS_MAX: usize = 1_000_000;
/// The same in bytes.
const PROOF_BYTES_MAX: usize = 256 << 20;
/// The rows that an activation reads to prove that no value is dropped. Beyond that, it asks for
/// the token instead of letting all commands wait.
const NO_LOSS_ROWS_MAX: usize = 100_000;
/// The rows in one read.
const PAGE_ROWS: usize = 1024;
/// The same in bytes.
const PAGE_BYTES: usize = 4 << 20;

/// The values that have one layout.
#[derive(Clone, Copy)]
pub(super) enum Values<'a> {
    /// The rows with a tag.
    Table(u8),
    /// The payloads of the jobs in a queue, or of the requests and answers of an outbox, or the
    /// cursor of a schedule's unfinished run.
    Queue(&'a str),
}

/// Returns the part of a job's payload that has the layout of its queue.
fn typed_part(queue: &str, payload: Bytes) -> Option<Bytes> {
    if !queue.starts_with(SCHEDULE_QUEUES) {
        return Some(payload);
    }
    let (_, cursor) = ScheduleProgress::unpack(&payload).ok()?.unfinished?;
    Some(cursor.into())
}

pub struct StoredRows<'a> {
    state: &'a Overlay,
    module: &'a str,
    /// The prefix of the module's keys.
    space: Bytes,
    /// It has no tags unless converted tables are being moved.
    relocation: Relocation,
}

impl<'a> StoredRows<'a> {
    pub fn new(state: &'a Overlay, module: &'a str) -> Result<Self, ViewError> {
        let relocation = match CopyProgress::find(state, module)? {
            Some(CopyProgress::Moving(relocation)) => relocation,
            _ => Relocation::default(),
        };
        Ok(Self { state, module, space: keys::space(module), relocation })
    }

    /// Returns rows with a tag, with their keys in the state. `after` is such a key. The size of
    /// the result depends on nothing but the rows.
    pub fn page(&self, tag: u8, after: Option<&[u8]>, rows_max: usize) -> Result<Scan, ViewError> {
        let first = [&self.space[..], &[tag]].concat();
        let high = keys::end(&first);
        let low = after.map_or(first, |key| [key, &[0]].concat());
        self.state.scan(Range { low: &low, high: &high, reverse: false }, rows_max, PAGE_BYTES)
    }

    /// Returns the first value.
    pub(super) fn first(&self, values: Values<'_>) -> Result<Option<Bytes>, ViewError> {
        self.find(values, 1, |_, value| Some(value.clone()))
    }

    /// Returns the lowest key of a job that is in no queue.
    pub(super) fn first_plain_job(&self) -> Result<Option<Bytes>, ViewError> {
        let all = keys::job_by_key(self.module, &[]);
        let queued = keys::job_by_key(self.module, QUEUED_JOBS);
        let key = |key: &Bytes, _: &Bytes| Ok(Some(key.slice(all.len()..)));
        match self.find_between(&all, &queued, 1, key)? {
            None => self.find_between(&keys::end(&queued), &keys::end(&all), 1, key),
            found => Ok(found),
        }
    }

    /// Returns the key of the job that is due first.
    pub(super) fn first_due_job(&self) -> Result<Option<Bytes>, ViewError> {
        let first =
            jobs::first(self.module, None, |range, rows| self.state.scan(range, rows, usize::MAX));
        Ok(first?.map(|job| job.key))
    }

    /// Returns whether the newest savepoint has written every row of a table. It ends at the first
    /// other row, so the limits of a migration bound its work.
    pub(super) fn are_rewritten(&self, tag: u8) -> Result<bool, ViewError> {
        let is_other = |key: &Bytes, _: &Bytes| (!self.state.top().contains_key(key)).then_some(());
        Ok(self.find(Values::Table(tag), PAGE_ROWS, is_other)?.is_none())
    }

    /// Decodes all values, and returns the first reason why one does not fit.
    pub(super) fn prove(
        &self,
        values: Values<'_>,
        nodes: &[Node],
        row: NodeId,
    ) -> Result<Option<Unfit>, ViewError> {
        self.decode(values, Decoder::new(nodes), row, PROOF_ROWS_MAX)
    }

    /// Returns whether it is proven that no value has a field which a layout lacks.
    pub(super) fn fit_exactly(
        &self,
        values: Values<'_>,
        nodes: &[Node],
        row: NodeId,
    ) -> Result<bool, ViewError> {
        Ok(self.decode(values, Decoder::exact(nodes), row, NO_LOSS_ROWS_MAX)?.is_none())
    }

    /// Returns whether one of the first values cannot be decoded.
    pub(super) fn contradict(
        &self,
        values: Values<'_>,
        nodes: &[Node],
        row: NodeId,
    ) -> Result<bool, ViewError> {
        Ok(self.decode(values, Decoder::new(nodes), row, PAGE_ROWS)? == Some(Unfit::Undecodable))
    }

    fn decode(
        &self,
        values: Values<'_>,
        mut decoder: Decoder<'_>,
        row: NodeId,
        rows_max: usize,
    ) -> Result<Option<Unfit>, ViewError> {
        let mut rows = 0;
        let mut bytes = 0;
        self.find(values, PAGE_ROWS, |key, value| {
            rows += 1;
            bytes += key.len() + value.len();
            if rows > rows_max || bytes > PROOF_BYTES_MAX {
                return Some(Unfit::Undecided);
            }
            decoder.check(row, value).err()
        })
    }

    /// Returns the first result of `look`, which gets each key in the state with its value.
    fn find<T>(
        &self,
        values: Values<'_>,
        page_rows: usize,
        mut look: impl FnMut(&Bytes, &Bytes) -> Option<T>,
    ) -> Result<Option<T>, ViewError> {
        let tag = match values {
            Values::Table(tag) => tag,
            Values::Queue(name) if name.starts_with(OUTBOX_QUEUES) => {
                return self.find_in_outbox(&queue_prefix(name), page_rows, look);
            }
            Values::Queue(name) => {
                let low = keys::job_by_key(self.module, &queue_prefix(name));
                return self.find_between(&low, &keys::end(&low), page_rows, |key, id| {
                    let job = jobs::find(self.state, self.module, key, id)?;
                    let value = job.and_then(|job| typed_part(name, job.payload));
                    Ok(value.and_then(|value| look(key, &value)))
                });
            }
        };

        // Only a module that is written by hand has the last tag, whose end lies outside its store.
        let stored = |prefix: &[u8], key: &[u8]| Bytes::from([&self.space, prefix, key].concat());
        let ranges = match tag.checked_add(1) {
            None => vec![(stored(&[], &[tag]), keys::end(&self.space))],
            Some(next_tag) => {
                Vec::from_iter((self.relocation.segments(&[tag], &[next_tag]).into_iter()).map(
                    |Segment { prefix, low, high }| (stored(prefix, &low), stored(prefix, &high)),
                ))
            }
        };
        for (low, high) in ranges {
            let found = self.find_between(&low, &high, page_rows, |key, row| Ok(look(key, row)))?;
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }

    /// Looks at the payloads of the waiting requests whose ids have a prefix, and then at those of
    /// the answers that wait as jobs.
    fn find_in_outbox<T>(
        &self,
        prefix: &[u8],
        page_rows: usize,
        mut look: impl FnMut(&Bytes, &Bytes) -> Option<T>,
    ) -> Result<Option<T>, ViewError> {
        let low = OutboxRows::new(&self.space).key(OutboxRows::REQUESTS, prefix);
        let found = self.find_between(&low, &keys::end(&low), page_rows, |key, row| {
            Ok(look(key, &rows::unpack::<WaitingRequest>(key, row)?.payload))
        })?;
        if found.is_some() {
            return Ok(found);
        }

        let low = keys::job_by_key(self.module, prefix);
        self.find_between(&low, &keys::end(&low), page_rows, |key, id| {
            let job = jobs::find(self.state, self.module, key, id)?;
            let answered = job.and_then(|job| AnswerPayload::unpack(&job.payload).ok());
            Ok(answered.and_then(|answered| look(key, &Bytes::from(answered.payload))))
        })
    }

    fn find_between<T>(
        &self,
        low: &[u8],
        high: &[u8],
        page_rows: usize,
        mut look: impl FnMut(&Bytes, &Bytes) -> Result<Option<T>, ViewError>,
    ) -> Result<Option<T>, ViewError> {
        let mut low = low.to_vec();
        loop {
            let range = Range { low: &low, high, reverse: false };
            let Scan { pairs, done } = self.state.scan(range, page_rows, PAGE_BYTES)?;
            for (key, value) in &pairs {
                if let Some(found) = look(key, value)? {
                    return Ok(Some(found));
                }
            }
            match pairs.last() {
                Some((last, _)) if !done => low = [last, &[0][..]].concat(),
                _ => return Ok(None),
            }
        }
    }
}
