//! The content of a log entry: a header written by the leader, and a batch of commands.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use quorate_wire::{Codec, DecodeError, codec, versioned};

use super::ids::Lsn;
use super::outcome::Outcome;
use super::time::wall_clock_us;

/// The maximum number of commands in one log entry. The proposer starts another entry for further
/// commands.
///
/// Other frontends forward commands to the leader in groups with the same limits. A leader of an
/// older release refuses a group above the limits of that release (`raft/forward.rs`). So a release
/// with higher limits must not send larger groups until all frontends run it.
///
/// The commands of an entry also share its memory (`state_machine/apply/room.rs`), and the limits
/// for recorded previous values (`state_machine/changes/capture.rs`). A command that finds its
/// entry full is proposed again, and previous values above the limits are not recorded.
pub const ENTRY_COMMANDS_MAX: usize = 1024;

/// The maximum size of the commands in one log entry, in bytes. The proposer starts another entry
/// for further commands, and refuses a single command above this size.
///
/// To raise this limit, follow the rule at [`ENTRY_COMMANDS_MAX`]. The maximum sizes of messages in
/// `raft/network/peers.rs` and `grpc.rs` depend on it.
pub const ENTRY_BYTES_MAX: usize = 1 << 20;

/// The packed header and commands of one log entry. The same bytes are proposed, stored and sent;
/// they are never decoded and encoded again on the way.
#[derive(Clone, PartialEq, Eq)]
pub struct Batch(pub Bytes);

/// The time and randomness of a log entry, chosen by the leader. Because they are in the log, no
/// frontend needs its own clock or random numbers to apply the entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchHeader {
    /// The time at which the leader proposed the entry, in microseconds since 1970. When the entry
    /// is applied, the value is raised if necessary so that time does not run backwards.
    pub time_us: u64,
    /// Random bytes, from which the random seed of each command is derived.
    pub entropy: [u8; 16],
}
codec!(struct BatchHeader { time_us, entropy });

impl BatchHeader {
    /// Returns this machine's time and random bytes. A clock that shows a time before 1970 counts
    /// as 0, which does no harm, because apply never moves time backwards.
    pub fn now() -> Self {
        Self { time_us: wall_clock_us().cast_unsigned(), entropy: rand::random() }
    }
}

/// The content of a [`Batch`].
struct BatchContent {
    header: BatchHeader,
    commands: Vec<Bytes>,
}
versioned!(struct BatchContent { 1 = { header, commands } });

impl Batch {
    /// Packs a header and commands. Each command must already be packed.
    pub fn pack<'a>(header: BatchHeader, commands: impl Iterator<Item = &'a Bytes>) -> Self {
        /// The maximum size of the version, the header and the number of commands.
        const HEAD_BYTES: usize = 48;
        /// The maximum size of the length of a command.
        const LENGTH_BYTES: usize = 5;
        let commands: Vec<_> = commands.cloned().collect();
        let bytes: usize = commands.iter().map(|command| LENGTH_BYTES + command.len()).sum();
        let content = BatchContent { header, commands };
        Self(content.pack_with_capacity(HEAD_BYTES + bytes).into())
    }

    /// Returns the header and the packed commands. The commands share memory with the batch.
    ///
    /// # Errors
    /// If the bytes are cut short, have trailing bytes, or have an unknown version.
    pub fn unpack(&self) -> Result<(BatchHeader, Vec<Bytes>), DecodeError> {
        BatchContent::unpack_shared(&self.0).map(|content| (content.header, content.commands))
    }
}

impl fmt::Debug for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Batch({} bytes)", self.0.len())
    }
}

impl fmt::Display for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The outcomes of the commands of a log entry, in their order. A repeated command has the LSN of
/// its first execution.
#[derive(Debug, Clone, Default)]
pub struct BatchReply {
    /// The LSN and outcome of each command.
    pub outcomes: Arc<[(Lsn, Outcome)]>,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_cut_batch_is_refused_and_a_whole_one_comes_back() {
        let header = BatchHeader { time_us: 5, entropy: [9; 16] };
        let commands = [Bytes::from_static(b"one"), Bytes::from_static(b"")];
        let batch = Batch::pack(header, commands.iter());
        for length in 0..batch.0.len() {
            assert!(Batch(batch.0.slice(..length)).unpack().is_err());
        }
        assert_eq!(batch.unpack().unwrap(), (header, commands.to_vec()));
    }
}
