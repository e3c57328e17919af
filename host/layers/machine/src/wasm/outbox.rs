//! The rows of the requests that wait in a module's outboxes.
//!
//! The import `send` writes them under the savepoint of its call. So they are undone with the other
//! writes, count as its bytes, and are seen by the later calls of a batch. `state_machine::keys`
//! lists the keys.

use bytes::Bytes;
use quorate_wire::outbound::{
    Admission, OutboundRequest, OutboxDeclaration, OutboxEntry, WAITING_BYTES_MAX,
    WAITING_REQUESTS_MAX,
};
use quorate_wire::{Codec, codec};

use super::call::EntryContext;
use super::overlay::Overlay;
use crate::types::{ClaimId, JobId, Lsn, Range, ViewError};

/// A time in microseconds since 1970, and the entry that has chosen it. A reset of the clock needs
/// both.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Stamp {
    /// The entry.
    pub lsn: Lsn,
    /// The time.
    pub time_us: u64,
}
codec!(struct Stamp { lsn, time_us });

/// The furthest that any attempt of a request may have got.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RequestProgress {
    /// No attempt has left.
    Unsent,
    /// The receiver has asked for a later attempt, without acting.
    TurnedAway,
    /// The receiver may have acted.
    InDoubt,
}
codec!(enum RequestProgress { 0 = Unsent, 1 = TurnedAway, 2 = InDoubt });

/// A request that has no final answer yet, without its path, headers and body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WaitingRequest {
    /// The outbox as it was declared when the request was made. A swap does not change it.
    pub outbox: OutboxDeclaration,
    /// The encoded key.
    pub key: Bytes,
    /// The value for the handler.
    pub payload: Bytes,
    /// The bytes that count towards [`WAITING_BYTES_MAX`].
    pub size_bytes: u64,
    /// The command that has made the request.
    pub created: Stamp,
    /// The time of the next attempt, or the expiry of the claim.
    pub due: Stamp,
    /// The claim of the attempt that is under way.
    pub claim: Option<ClaimId>,
    /// The number of claims so far.
    pub attempts: u32,
    /// The first claim.
    pub first_attempt: Option<Stamp>,
    /// The furthest that a finished attempt may have got.
    pub progress: RequestProgress,
    /// The time of a backup, if the history that was lost after it may have sent the request.
    pub lost_since_us: Option<u64>,
    /// The reason why the last attempt has failed, for people.
    pub error: Option<String>,
}
codec!(struct WaitingRequest {
    outbox, key, payload, size_bytes, created, due, claim, attempts, first_attempt, progress,
    lost_since_us, error,
});

impl WaitingRequest {
    /// Returns the id by which commands name the request.
    pub fn id(&self) -> Bytes {
        self.outbox.request_id(&self.key).into()
    }
}

/// The call that makes a request.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RequestOrigin {
    created: Stamp,
    lost_since_us: Option<u64>,
}

impl From<&EntryContext> for RequestOrigin {
    fn from(context: &EntryContext) -> Self {
        let created = Stamp { lsn: context.lsn, time_us: context.time_us };
        Self { created, lost_since_us: context.lost_since_us }
    }
}

/// The kinds of a module's rows in the area [`OutboxRows::BY_RECEIVER`].
#[derive(Debug, Clone, Copy)]
pub(crate) enum ReceiverRows {
    /// The number and the size of the waiting requests.
    Totals = 0,
    /// The unclaimed requests, by due time.
    Due = 1,
    /// The claimed ones, by expiry. They are apart, so that no search for due requests has to pass
    /// the deleted rows of finished claims.
    Claimed = 2,
    /// The paths, headers and bodies, by age. A claim does not write them again.
    Contents = 3,
    /// The webhooks that were taken, by their ids.
    Deliveries = 4,
    /// The same by time, for all receivers together.
    DeliveriesByAge = 5,
}

/// The keys of one module's rows.
pub(crate) struct OutboxRows {
    /// The name of the module, after its length.
    module: Bytes,
}

impl OutboxRows {
    /// The area with each [`WaitingRequest`], by module and id.
    pub const REQUESTS: &'static [u8] = &[0x0a, 3];
    /// The area with all other rows.
    pub const BY_RECEIVER: &'static [u8] = &[0x0a, 4];

    /// `space` is the prefix of the module's store: one byte, and its name after the length.
    pub fn new(space: &[u8]) -> Self {
        Self { module: Bytes::copy_from_slice(&space[1..]) }
    }

    /// Returns the key or the prefix `rest` of this module in an area.
    pub fn key(&self, area: &[u8], rest: &[u8]) -> Bytes {
        [area, &self.module[..], rest].concat().into()
    }

    /// Returns the prefix of one kind of rows, for all receivers.
    pub fn kind(&self, kind: ReceiverRows) -> Bytes {
        self.key(Self::BY_RECEIVER, &[kind as u8])
    }

    /// Returns the key or the prefix `rest` of a receiver. No name of a receiver has a zero.
    pub fn receiver_key(&self, kind: ReceiverRows, receiver: &str, rest: &[u8]) -> Bytes {
        [&self.kind(kind)[..], receiver.as_bytes(), &[0], rest].concat().into()
    }

    fn sorted_key(&self, kind: ReceiverRows, number: u64, request: &WaitingRequest) -> Bytes {
        let rest = [&number.to_be_bytes()[..], &request.id()[..]].concat();
        self.receiver_key(kind, &request.outbox.receiver, &rest)
    }

    fn time_key(&self, request: &WaitingRequest) -> Bytes {
        let kind = if request.claim.is_some() { ReceiverRows::Claimed } else { ReceiverRows::Due };
        self.sorted_key(kind, request.due.time_us, request)
    }

    fn content_key(&self, request: &WaitingRequest) -> Bytes {
        self.sorted_key(ReceiverRows::Contents, request.created.lsn.0, request)
    }

    /// Stores a new request, unless its key is in use or its receiver has too many.
    pub(super) fn add(
        &self,
        state: &mut Overlay,
        entry: OutboxEntry,
        RequestOrigin { created, lost_since_us }: RequestOrigin,
    ) -> Result<Admission, ViewError> {
        // A second answer would replace the job of the first one.
        let id = entry.outbox.request_id(&entry.key);
        for area in [Self::REQUESTS, JobId::BY_KEY] {
            if state.get(&self.key(area, &id))?.is_some() {
                return Ok(Admission::KeyInUse);
            }
        }

        let content = entry.request.pack();
        let size_bytes = (entry.key.len() + entry.payload.len() + content.len()) as u64;
        let totals_key = self.receiver_key(ReceiverRows::Totals, &entry.outbox.receiver, &[]);
        let (count, bytes): (u64, u64) = read(state, &totals_key)?.unwrap_or_default();
        if count >= WAITING_REQUESTS_MAX || bytes + size_bytes > WAITING_BYTES_MAX {
            return Ok(Admission::Full);
        }

        let request = WaitingRequest {
            outbox: entry.outbox,
            key: entry.key.into(),
            payload: entry.payload.into(),
            size_bytes,
            created,
            due: created,
            claim: None,
            attempts: 0,
            first_attempt: None,
            progress: RequestProgress::Unsent,
            lost_since_us,
            error: None,
        };
        state.put(totals_key, (count + 1, bytes + size_bytes).pack().into());
        state.put(self.content_key(&request), content.into());
        self.write(state, &request);
        Ok(Admission::Stored)
    }

    fn write(&self, state: &mut Overlay, request: &WaitingRequest) {
        state.put(self.time_key(request), Bytes::new());
        state.put(self.key(Self::REQUESTS, &request.id()), request.pack().into());
    }

    /// Stores a change of a request.
    pub fn replace(&self, state: &mut Overlay, old: &WaitingRequest, new: &WaitingRequest) {
        state.delete(self.time_key(old));
        self.write(state, new);
    }

    /// Removes a request, which must be as it is stored.
    pub fn remove(&self, state: &mut Overlay, request: &WaitingRequest) -> Result<(), ViewError> {
        state.delete(self.time_key(request));
        state.delete(self.content_key(request));
        state.delete(self.key(Self::REQUESTS, &request.id()));

        let key = self.receiver_key(ReceiverRows::Totals, &request.outbox.receiver, &[]);
        match read::<(u64, u64)>(state, &key)? {
            Some((count @ 2.., bytes)) => {
                state.put(key, (count - 1, bytes - request.size_bytes).pack().into());
            }
            _ => state.delete(key),
        }
        Ok(())
    }

    pub fn find(&self, state: &Overlay, id: &[u8]) -> Result<Option<WaitingRequest>, ViewError> {
        read(state, &self.key(Self::REQUESTS, id))
    }

    pub fn content(
        &self,
        state: &Overlay,
        request: &WaitingRequest,
    ) -> Result<Option<OutboundRequest>, ViewError> {
        read(state, &self.content_key(request))
    }

    /// Returns the number and the id of the first requests in one of the three sorted kinds, whose
    /// numbers are in a range.
    pub fn sorted(
        &self,
        state: &Overlay,
        (kind, receiver): (ReceiverRows, &str),
        numbers: std::ops::Range<u64>,
        rows_max: usize,
    ) -> Result<Vec<(u64, Bytes)>, ViewError> {
        let [low, high] = [numbers.start, numbers.end]
            .map(|number| self.receiver_key(kind, receiver, &number.to_be_bytes()));
        let range = Range { low: &low, high: &high, reverse: false };
        let split = |(key, _): (Bytes, Bytes)| {
            let (head, _) = key.split_at_checked(low.len())?;
            Some((u64::from_be_bytes(*head.last_chunk()?), key.slice(low.len()..)))
        };
        Ok(state.scan(range, rows_max, usize::MAX)?.pairs.into_iter().filter_map(split).collect())
    }
}

fn read<T: Codec>(state: &Overlay, key: &[u8]) -> Result<Option<T>, ViewError> {
    let Some(row) = state.get(key)? else { return Ok(None) };
    let damaged = |error| ViewError(format!("row {} is damaged: {error}", hex::encode(key)));
    T::unpack(&row).map(Some).map_err(damaged)
}
