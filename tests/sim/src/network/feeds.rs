//! Checks the committed log feeds: each must send the committed log without gaps, duplicates or
//! uncommitted entries.

use bytes::{Buf, Bytes, BytesMut};
use parking_lot::Mutex;
use prost::Message;
use quorate::proto::peer::feed_part::Part;
use quorate::proto::peer::feed_request::Request;
use quorate::proto::peer::{FeedBatch, FeedPart, FeedRequest};
use quorate::types::{LogId, decode_entry};

/// Length of the header of a gRPC message: a flag and the length of the message.
const PREFIX_BYTES: usize = 5;
/// Minimum value of `hops` if the upstream is itself an observer.
const CHAINED_HOPS: u32 = 2;

/// The checks on one feed.
#[derive(Default)]
pub(super) struct Feed(Mutex<Overheard>);

#[derive(Default)]
struct Overheard {
    up: BytesMut,
    down: BytesMut,
    /// Index of the last entry that the subscriber had at the beginning or was sent.
    position: Option<u64>,
    /// Number of snapshot transfers to the subscriber that had been started when `position` was
    /// set.
    snapshots: u64,
    /// True if the report has counted this feed as one from another observer.
    chained: bool,
}

/// Facts about the rest of the simulation that the checks of a feed need.
pub(super) struct Known<'a> {
    /// Number of snapshot transfers from this sender to the subscriber that were started.
    pub snapshots: u64,
    /// Returns whether an entry is committed.
    pub is_committed: &'a dyn Fn(LogId) -> bool,
    /// Increments a counter of the report.
    pub count: &'a dyn Fn(&'static str),
}

impl Feed {
    /// Checks data on the feed. `up` is the direction from the subscriber to the sender.
    pub fn overhear(&self, up: bool, data: &Bytes, known: &Known<'_>) -> Result<(), String> {
        let mut feed = self.0.lock();
        let buffer = if up { &mut feed.up } else { &mut feed.down };
        buffer.extend_from_slice(data);
        while let Some(message) = message(if up { &mut feed.up } else { &mut feed.down }) {
            if up {
                feed.asked(message, known)?;
            } else {
                feed.said(message, known)?;
            }
        }
        Ok(())
    }
}

impl Overheard {
    fn asked(&mut self, message: Bytes, known: &Known<'_>) -> Result<(), String> {
        let asked = FeedRequest::decode(message).map_err(|error| error.to_string())?;
        if let Some(Request::Hello(hello)) = asked.request {
            (known.count)("feeds asked for");
            self.position = hello.committed.map(|last| last.index);
            self.snapshots = known.snapshots;
        }
        Ok(())
    }

    fn said(&mut self, message: Bytes, known: &Known<'_>) -> Result<(), String> {
        let part = FeedPart::decode(message).map_err(|error| error.to_string())?;
        match part.part {
            Some(Part::Pulse(pulse)) if pulse.hops >= CHAINED_HOPS && !self.chained => {
                self.chained = true;
                (known.count)("feeds from another observer");
                Ok(())
            }
            Some(Part::Batch(batch)) => self.batch(&batch, known),
            Some(Part::Pulse(_)) | None => Ok(()),
        }
    }

    fn batch(&mut self, batch: &FeedBatch, known: &Known<'_>) -> Result<(), String> {
        let previous = batch.previous.as_ref().map(|last| last.index);
        if previous != self.position {
            let behind_snapshot = previous > self.position && known.snapshots > self.snapshots;
            if !behind_snapshot {
                let position = self.position;
                return Err(format!(
                    "the batch continues after LSN {previous:?}, but the subscriber has LSN \
                     {position:?}"
                ));
            }
            (known.count)("feeds that continued after a snapshot");
        }
        self.snapshots = known.snapshots;
        let first = previous.map_or(0, |last| last + 1);
        for (next, entry) in (first..).zip(&batch.entries) {
            let entry = decode_entry(entry).map_err(|error| error.to_string())?;
            if entry.log_id.index != next {
                return Err(format!("entry {} was sent instead of entry {next}", entry.log_id));
            }
            if !(known.is_committed)(entry.log_id) {
                return Err(format!("entry {} was sent before it was committed", entry.log_id));
            }
            self.position = Some(next);
        }
        Ok(())
    }
}

/// Removes the next complete message from the buffer.
fn message(buffer: &mut BytesMut) -> Option<Bytes> {
    let length = buffer.get(1..PREFIX_BYTES)?.try_into().ok().map(u32::from_be_bytes)?;
    let length = usize::try_from(length).ok()?;
    if buffer.len() < PREFIX_BYTES + length {
        return None;
    }
    buffer.advance(PREFIX_BYTES);
    Some(buffer.split_to(length).freeze())
}
