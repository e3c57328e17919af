//! The fence file: a second record of the last durable log entry and the vote, outside of the log
//! database.
//!
//! RocksDB's recovery stops at the first bad record of the WAL, without an error. That is right if
//! a crash interrupted the last write. But a log can also end too early because a record in the
//! middle is damaged, a WAL file is missing, or an older copy of the log was restored. Acknowledged
//! entries or a vote would then be lost, and this frontend could vote for a candidate that lacks
//! committed entries. A log that is behind the fence file is therefore refused.
//!
//! If the whole data directory is an older copy, the fence file is older too. Only other frontends
//! can detect that. So the file also contains the last entry that each member is known to have
//! acknowledged. A member asks the others for its entry when it starts (`raft/fence.rs`).
//!
//! Rules:
//! - The fence is never ahead of the log. It is lowered before a truncation is written.
//! - The fence may lag behind by [`FENCE_INTERVAL`] and its own fsyncs. It is exact once the log is
//!   idle or closed.
//! - Two slots are written in turn, each with a sequence number and a checksum. If a crash
//!   interrupts a write, the other slot is intact.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate_wire::{Codec, codec};

use super::Log;
use super::device::LogDevice;
use super::error::LogError;
use crate::storage::DiskError;
use crate::storage::record::{seal, unseal};
use crate::types::{LogId, NodeId, RaftType, Vote};

/// Shortest time between two writes that advance the fence. Each write costs one more fsync.
pub const FENCE_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum number of members in [`Acknowledged`]. A cluster has far fewer, and a record for so many
/// fits into a slot.
const MEMBERS_MAX: usize = 64;

/// Distance between the slots. They are in different sectors, so writing one cannot tear the other.
const SLOT_BYTES: usize = 4096;
const SLOTS: u64 = 2;

/// The durable part of the log, as far as Raft's safety depends on it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Durable {
    /// The log's last entry.
    pub last: Option<LogId>,
    /// The vote.
    pub vote: Option<Vote>,
}
codec!(struct Durable { last as RaftType, vote as RaftType });

/// By member, the last committed log entry that it is known to have made durable.
pub type Acknowledged = BTreeMap<NodeId, LogId>;

/// The content of a slot.
#[derive(Debug, Clone, Default)]
struct Record {
    /// Number of the write. The slot with the higher number is in force. 0 before the first write.
    sequence: u64,
    durable: Durable,
    acknowledged: Acknowledged,
}
codec!(struct Record { sequence, durable, acknowledged as RaftType });

/// Returns the last durable entry according to a device's fence file, if the file can be read.
pub fn fenced(device: &dyn LogDevice) -> Option<LogId> {
    newest(&device.read_fence().ok()?).ok()?.durable.last
}

impl Log {
    /// Returns the committed entries that the members are known to have made durable.
    pub fn acknowledged(&self) -> Acknowledged {
        self.state().acknowledged.clone()
    }

    /// Records committed entries that members have made durable. Ignores an entry before the known
    /// one. The fence file contains the change after [`FENCE_INTERVAL`] at the latest.
    pub fn note_acknowledged(&self, entries: Acknowledged) {
        let mut state = self.state();
        let known = &mut state.acknowledged;
        let mut has_changed = false;
        for (member, last) in entries {
            let has_room = known.len() < MEMBERS_MAX || known.contains_key(&member);
            if has_room && known.get(&member) < Some(&last) {
                known.insert(member, last);
                has_changed = true;
            }
        }
        drop(state);
        if has_changed {
            // An idle writer waits without a time limit until something changes.
            self.hold.shared.work.notify_one();
        }
    }

    /// Forgets the entries of all members for which `keeps` returns false.
    pub fn retain_acknowledged(&self, keeps: impl Fn(&NodeId) -> bool) {
        self.state().acknowledged.retain(|member, _| keeps(member));
    }
}

/// Reads and writes the fence file.
#[derive(Debug)]
pub(super) struct Fence {
    kept: Record,
    written: Option<Instant>,
    /// The write of `kept`, if it has a thread of its own. It ends before the next write begins.
    beside: Option<JoinHandle<Result<(), DiskError>>>,
}

impl Drop for Fence {
    fn drop(&mut self) {
        // After a failed write, the other slot is in force.
        let _ = self.join();
    }
}

impl Fence {
    /// Reads the fence. Refuses a log that is behind it.
    ///
    /// # Errors
    /// [`LogError::Behind`], [`LogError::DamagedFence`], or an error of the device.
    pub fn open(device: &dyn LogDevice, found: &Durable) -> Result<Self, LogError> {
        let kept = newest(&device.read_fence()?).map_err(|Torn| LogError::DamagedFence {
            location: device.location(),
            fence: device.fence_location(),
        })?;
        let fenced = kept.durable;
        let behind = |what, found: String, fence: String| LogError::Behind {
            location: device.location(),
            what,
            found,
            fence,
        };
        if found.last < fenced.last {
            return Err(behind(
                "last entry",
                show(found.last.as_ref()),
                show(fenced.last.as_ref()),
            ));
        }
        if found.vote < fenced.vote {
            return Err(behind("vote", show(found.vote.as_ref()), show(fenced.vote.as_ref())));
        }
        Ok(Self { kept, written: None, beside: None })
    }

    /// Returns the last entries of the members, as the file has them.
    pub fn acknowledged(&self) -> &Acknowledged {
        &self.kept.acknowledged
    }

    /// Lowers the fence to `last`. Must be called before an operation is written that leaves `last`
    /// as the last entry.
    pub fn lower(&mut self, device: &dyn LogDevice, last: Option<LogId>) -> Result<(), DiskError> {
        if last < self.kept.durable.last {
            let durable = Durable { last, ..self.kept.durable };
            self.write(device, durable, self.kept.acknowledged.clone())?;
        }
        Ok(())
    }

    /// Returns whether the fence differs from what is durable here and known of the members.
    pub fn lags(&self, durable: &Durable, acknowledged: &Acknowledged) -> bool {
        self.kept.durable != *durable || self.kept.acknowledged != *acknowledged
    }

    /// Returns whether the fence was not advanced during the last `pause`.
    pub fn is_due(&self, now: Instant, pause: Duration) -> bool {
        self.written.is_none_or(|written| now.duration_since(written) >= pause)
    }

    /// Updates the fence if it lags. The next update is due [`FENCE_INTERVAL`] after `now`.
    pub fn advance(
        &mut self,
        device: &dyn LogDevice,
        durable: &Durable,
        acknowledged: Acknowledged,
        now: Instant,
    ) -> Result<(), DiskError> {
        if self.lags(durable, &acknowledged) {
            self.write(device, *durable, acknowledged)?;
            self.written = Some(now);
        }
        Ok(())
    }

    /// Works as [`advance`](Self::advance), but only waits for the previous update.
    pub fn advance_beside(
        &mut self,
        device: &Arc<dyn LogDevice>,
        durable: &Durable,
        acknowledged: Acknowledged,
        now: Instant,
    ) -> Result<(), DiskError> {
        if !self.lags(durable, &acknowledged) {
            return Ok(());
        }
        let record = self.next(*durable, acknowledged)?;
        let target = Arc::clone(device);
        self.kept = record.clone();
        self.written = Some(now);
        let thread = thread::Builder::new().name("fence".to_owned());
        match thread.spawn(move || record.store(&*target)) {
            Ok(beside) => self.beside = Some(beside),
            Err(_no_thread) => self.kept.store(&**device)?,
        }
        Ok(())
    }

    /// Returns whether an update has a thread whose result was not taken yet.
    pub fn is_pending(&self) -> bool {
        self.beside.is_some()
    }

    /// Takes that result if it is there.
    pub fn look(&mut self) -> Result<(), DiskError> {
        if self.beside.as_ref().is_some_and(JoinHandle::is_finished) { self.join() } else { Ok(()) }
    }

    /// Waits until the last update is durable.
    pub fn join(&mut self) -> Result<(), DiskError> {
        let ended = self.beside.take().map(JoinHandle::join);
        ended.map_or(Ok(()), |ended| ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    }

    fn next(&mut self, durable: Durable, acknowledged: Acknowledged) -> Result<Record, DiskError> {
        self.join()?;
        Ok(Record { sequence: self.kept.sequence + 1, durable, acknowledged })
    }

    fn write(
        &mut self,
        device: &dyn LogDevice,
        durable: Durable,
        acknowledged: Acknowledged,
    ) -> Result<(), DiskError> {
        let kept = self.next(durable, acknowledged)?;
        kept.store(device)?;
        self.kept = kept;
        Ok(())
    }
}

impl Record {
    fn store(&self, device: &dyn LogDevice) -> Result<(), DiskError> {
        let slot = self.sequence % SLOTS;
        let record = seal(&key(slot), &self.pack());
        let length = u32::try_from(record.len()).expect("a fence record fits into its slot");
        let bytes = [&length.to_le_bytes()[..], &record].concat();
        device.write_fence(slot * SLOT_BYTES as u64, &bytes)
    }
}

fn key(slot: u64) -> [u8; 6] {
    let mut key = *b"fence0";
    key[5] += slot as u8;
    key
}

fn show(found: Option<&impl ToString>) -> String {
    found.map_or_else(|| "none".to_owned(), ToString::to_string)
}

/// Both slots were written, but neither can be read.
struct Torn;

/// Returns the newest readable slot, or the default if no slot was ever completely written.
fn newest(file: &[u8]) -> Result<Record, Torn> {
    let mut best = Record::default();
    let mut torn = 0;
    for slot in 0..SLOTS {
        let start = usize::try_from(slot).expect("it is below 2") * SLOT_BYTES;
        let bytes = file.get(start..).unwrap_or_default();
        let bytes = &bytes[..bytes.len().min(SLOT_BYTES)];
        match read_slot(slot, bytes) {
            Some(found) if found.sequence > best.sequence => best = found,
            Some(_) => {}
            None => torn += u64::from(bytes.iter().any(|byte| *byte != 0)),
        }
    }
    if torn == SLOTS { Err(Torn) } else { Ok(best) }
}

fn read_slot(slot: u64, bytes: &[u8]) -> Option<Record> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    let record = rest.get(..usize::try_from(u32::from_le_bytes(*length)).ok()?)?;
    let payload = unseal(&key(slot), &Bytes::copy_from_slice(record)).ok()?;
    Codec::unpack(&payload).ok()
}
