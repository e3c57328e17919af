//! The change feed: the changes of each entry, recorded for subscribers. A change is a key with its
//! values before and after, an event, or a command of the host.
//!
//! The log does not contain the changes. They are recorded while an entry is applied, and committed
//! together with its writes. The record is local to this frontend: no digest covers it, applying
//! never reads it, and each frontend removes the changes of an entry when it purges the entry from
//! its own log. Snapshots contain it.
//!
//! ```text
//! 0c 01 lsn part   version:1 more:1 time ordinal change…    every entry has at least part 0
//! ```
//!
//! Even an entry that changed nothing has a row. So a missing row shows that changes are lost, and
//! a reader that finds a row for every entry has all changes.

mod capture;
mod describe;
mod edit;
mod live;
mod read;

use bytes::Bytes;
pub(super) use capture::Recorder;
pub use capture::{BEFORE_BYTES_MAX, BEFORE_KEYS_MAX, BEFORE_READS_MAX};
pub(super) use describe::{
    CommandDescription, describe_clock, describe_command, membership as describe_membership,
};
pub(super) use live::LastEvents;
pub use live::RecordedEvent;
use quorate_wire::api::Audience;
use quorate_wire::{Codec, DecodeError, Reader, Writer, codec, versioned};
pub(super) use read::is_recorded;
pub use read::{ChangeCursor, ChangesError};

use super::registry::Registry;
use crate::types::Lsn;

/// The setting that controls the recording of changes. They are recorded unless it is [`OFF`].
pub const CHANGE_FEED: &str = "change_feed";

/// The value of [`CHANGE_FEED`] that turns recording off.
pub const OFF: &str = "false";

/// Returns whether the changes of the next entry are recorded.
pub(super) fn is_on(registry: &Registry) -> bool {
    registry.settings.get(CHANGE_FEED).is_none_or(|value| value != OFF)
}

/// One change in an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The position of the command in its entry.
    pub index: u32,
    /// The content of the change.
    pub what: ChangeBody,
}
codec!(struct Change { index, what });

/// The content of a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeBody {
    /// A key of a module was written or removed.
    Key {
        /// The name of the module.
        module: String,
        /// The key as the module stores it.
        key: Bytes,
        /// The value before the change.
        before: Before,
        /// The value after the change. `None` if the key was removed.
        after: Option<Bytes>,
    },
    /// A module emitted an event.
    Event {
        /// The name of the module.
        module: String,
        /// The topic of the event.
        topic: String,
        /// The key of the event. The module chooses it, for example the name of a changed table.
        key: Bytes,
        /// The content of the event, in a format of the module.
        body: Bytes,
    },
    /// A command of the host changed something, or an entry changed the membership.
    Cluster {
        /// The name of the command, in lower case with underscores.
        command: String,
        /// The name of the caller. Empty for the membership.
        caller: String,
        /// The details of the change as a JSON object, for people and tools.
        details: String,
    },
    /// A key or an event of a module that is or was active beside the default one.
    Beside(Box<Self>),
}

/// The tag before the encoding of a change of a module beside the default one.
const BESIDE: u8 = 3;
/// The tag before the audience and the change of a live event. It needs level 7.
const LIVE: u8 = 4;

impl Codec for ChangeBody {
    fn encode(&self, out: &mut Writer) {
        match self {
            Self::Key { module, key, before, after } => {
                encode_key(module, key, before, after.as_ref(), out);
            }
            Self::Event { module, topic, key, body } => {
                out.byte(1);
                module.encode(out);
                topic.encode(out);
                key.encode(out);
                body.encode(out);
            }
            Self::Cluster { command, caller, details } => {
                out.byte(2);
                command.encode(out);
                caller.encode(out);
                details.encode(out);
            }
            Self::Beside(change) => {
                out.byte(BESIDE);
                Self::encode(change, out);
            }
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match input.byte()? {
            BESIDE => Ok(Self::Beside(Box::new(Self::decode_plain(input.byte()?, input)?))),
            tag => Self::decode_plain(tag, input),
        }
    }
}

impl ChangeBody {
    fn decode_plain(tag: u8, input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match tag {
            0 => {
                let (module, key, before) = Codec::decode(input)?;
                let after = edit::decode_after(&before, input)?;
                Ok(Self::Key { module, key, before, after })
            }
            1 => {
                let (module, topic, key) = Codec::decode(input)?;
                Ok(Self::Event { module, topic, key, body: Codec::decode(input)? })
            }
            2 => {
                let (command, caller, details) = Codec::decode(input)?;
                Ok(Self::Cluster { command, caller, details })
            }
            unknown => Err(DecodeError::Unknown(unknown)),
        }
    }
}

/// Appends the encoding of a [`ChangeBody::Key`].
fn encode_key(module: &str, key: &[u8], before: &Before, after: Option<&Bytes>, out: &mut Writer) {
    out.byte(0);
    out.text(module);
    out.bytes(key);
    before.encode(out);
    edit::encode_after(before, after, out);
}

/// The value of a key before a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Before {
    /// The key did not exist.
    Absent,
    /// The previous value.
    Value(Bytes),
    /// The value was not recorded, because the entry changed too much ([`BEFORE_BYTES_MAX`],
    /// [`BEFORE_READS_MAX`]) or the command did ([`BEFORE_KEYS_MAX`]).
    Omitted,
}
codec!(enum Before { 0 = Absent, 1 = Value(value), 2 = Omitted });

/// All changes of an entry, or a part of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EntryChanges {
    /// The LSN of the entry.
    pub lsn: Lsn,
    /// The time of the entry, in microseconds since 1970.
    pub time_us: u64,
    /// The number of changes in the earlier parts of the same entry.
    pub ordinal: u32,
    /// The changes in the order of the commands. Within a command, a command of the host comes
    /// first, then the changed keys in key order, then the events.
    pub changes: Vec<Change>,
    /// True if more parts of the entry follow.
    pub more: bool,
}

/// The start of a row. The changes follow, without a count, until the row ends.
struct PartHeader {
    /// True if more parts of the entry follow.
    more: bool,
    time_us: u64,
    /// The number of changes in the earlier parts of the same entry.
    ordinal: u32,
}
versioned!(struct PartHeader { 2 = { more, time_us, ordinal } });

pub(super) fn decode(lsn: Lsn, row: &Bytes) -> Result<EntryChanges, DecodeError> {
    Ok(decode_with_audiences(lsn, row)?.0)
}

/// The audience of each live event in a part of an entry, with its position among the changes.
type Audiences = Vec<(usize, Audience)>;

fn decode_with_audiences(lsn: Lsn, row: &Bytes) -> Result<(EntryChanges, Audiences), DecodeError> {
    let mut input = Reader::shared(row);
    let PartHeader { more, time_us, ordinal } = Codec::decode(&mut input)?;
    let (mut changes, mut audiences) = (Vec::new(), Vec::new());
    while !input.is_done() {
        let index = u32::decode(&mut input)?;
        if input.rest().first() == Some(&LIVE) {
            audiences.push((changes.len(), <(u8, Audience)>::decode(&mut input)?.1));
        }
        changes.push(Change { index, what: ChangeBody::decode(&mut input)? });
    }
    Ok((EntryChanges { lsn, time_us, ordinal, changes, more }, audiences))
}
