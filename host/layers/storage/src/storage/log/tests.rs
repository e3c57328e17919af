//! Tests of the log, mostly with the device in memory and without a thread.
#![allow(clippy::unwrap_used)]

mod crash;
mod fences;
mod reads;
mod rocks;
mod suite;

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::FutureExt;
use openraft::storage::RaftLogStorage;
use parking_lot::Mutex;

use super::*;
use crate::types::{Batch, EntryPayload, LeaderId, NodeId};

fn id(term: u64, index: u64) -> LogId {
    LogId { leader_id: LeaderId { term, node_id: NodeId(1) }, index }
}

fn vote(term: u64) -> Vote {
    Vote { leader_id: LeaderId { term, node_id: NodeId(1) }, committed: false }
}

fn sized(term: u64, index: u64, bytes: usize) -> Entry {
    let content = Bytes::from(vec![index as u8; bytes]);
    Entry { log_id: id(term, index), payload: EntryPayload::Normal(Batch(content)) }
}

fn entries(term: u64, range: Range<u64>) -> Vec<Entry> {
    range.map(|index| sized(term, index, 10)).collect()
}

fn ids(entries: &[Entry]) -> Vec<LogId> {
    entries.iter().map(|entry| entry.log_id).collect()
}

/// Returns the result of a future that must be ready at once.
fn now<F: Future>(future: F) -> F::Output {
    future.now_or_never().expect("it must not wait")
}

fn ignore() -> Completion {
    Box::new(|_| {})
}

/// A log on a device in memory. It has no thread: only [`step`](Self::step) writes to the device.
struct Stepped {
    device: Arc<SimLogDevice>,
    log: Log,
    writer: LogWriter,
}

impl Stepped {
    fn new() -> Self {
        Self::open(&Arc::default()).unwrap()
    }

    fn open(device: &Arc<SimLogDevice>) -> Result<Self, LogError> {
        Self::open_with(device, LogOptions::default())
    }

    fn open_with(device: &Arc<SimLogDevice>, options: LogOptions) -> Result<Self, LogError> {
        let device = Arc::clone(device);
        let (log, writer) = Log::open_stepped(device.clone(), options)?;
        Ok(Self { device, log, writer })
    }

    /// Opens the log again, as after a restart.
    fn reopened(&self) -> Self {
        Self::open(&self.device).unwrap()
    }

    fn add(&self, entries: Vec<Entry>) {
        now(self.log.add(entries, ignore())).unwrap();
    }

    fn step(&mut self) -> Step {
        self.writer.step(Instant::now())
    }
}

type Called = Vec<(u64, Result<(), LogError>)>;

/// The results that completions were called with, in the order of the calls.
#[derive(Clone, Default)]
struct Calls(Arc<Mutex<Called>>);

impl Calls {
    fn completion(&self, name: u64) -> Completion {
        let calls = self.clone();
        Box::new(move |result| calls.0.lock().push((name, result)))
    }

    fn names(&self) -> Vec<u64> {
        self.0.lock().iter().map(|(name, _)| *name).collect()
    }

    fn failed(&self) -> bool {
        self.0.lock().iter().all(|(_, result)| matches!(result, Err(LogError::Stopped { .. })))
    }
}

#[test]
fn one_fsync_serves_a_group_and_the_newest_completion_is_called_first() {
    let mut test = Stepped::new();
    let calls = Calls::default();
    for index in 1..=100 {
        now(test.log.add(entries(1, index..index + 1), calls.completion(index))).unwrap();
    }
    assert!(calls.names().is_empty());
    assert_eq!(test.device.writes_and_syncs(), (0, 0));
    assert_eq!(test.step(), Step::Wrote);
    assert_eq!(test.device.writes_and_syncs(), (1, 1));
    assert_eq!(calls.names(), (1..=100).rev().collect::<Vec<_>>());
    assert!(!calls.failed());
    assert_eq!(test.step(), Step::Idle);
}

#[test]
fn only_operations_that_somebody_waits_for_are_synced() {
    let mut test = Stepped::new();
    test.add(entries(1, 0..9));
    test.step();
    now(test.log.save_committed(Some(id(1, 3)))).unwrap();
    now(test.log.purge(id(1, 1))).unwrap();
    now(test.log.truncate_after(Some(id(1, 7)))).unwrap();
    test.step();
    assert_eq!(test.device.writes_and_syncs(), (2, 1));
    let log = test.log.clone();
    let mut barrier = Box::pin(log.barrier());
    assert!(barrier.as_mut().now_or_never().is_none());
    test.step();
    now(barrier).unwrap();
    assert_eq!(test.device.writes_and_syncs(), (3, 2));
    assert_eq!(test.device.unsynced(), 0);
}

#[test]
fn a_vote_waits_for_the_disk_and_nothing_else_does() {
    let mut test = Stepped::new();
    let mut voter = test.log.clone();
    let (first, second) = (vote(1), vote(2));
    {
        let mut saving = Box::pin(voter.save_vote(&first));
        assert!(saving.as_mut().now_or_never().is_none());
        test.add(entries(1, 0..3));
        now(test.log.truncate_after(Some(id(1, 0)))).unwrap();
        test.step();
        now(saving).unwrap();
    }
    assert!(voter.save_vote(&second).now_or_never().is_none());
    test.device.crash(usize::MAX);
    let expected = super::fence::Durable { last: Some(id(1, 0)), vote: Some(first) };
    assert_eq!(test.reopened().log.state().loaded(), expected);
}

#[test]
fn the_mark_that_a_vote_has_a_majority_is_written_with_the_next_entry() {
    let mut test = Stepped::new();
    let mut voter = test.log.clone();
    let (asked, granted) = (vote(1), Vote { committed: true, ..vote(1) });
    {
        let mut saving = Box::pin(voter.save_vote(&asked));
        assert!(saving.as_mut().now_or_never().is_none());
        test.step();
        now(saving).unwrap();
    }
    now(voter.save_vote(&granted)).unwrap();
    assert_eq!(test.log.state().vote, Some(granted));
    assert_eq!(test.device.voted(), Some(vote(1)));
    test.add(entries(1, 0..1));
    test.step();
    assert_eq!(test.device.voted(), Some(granted));
    assert_eq!(test.device.writes_and_syncs(), (2, 2));
    // openraft takes a stored vote as proof that all earlier entries are durable.
    test.add(entries(1, 1..2));
    assert!(voter.save_vote(&granted).now_or_never().is_none());
}

#[test]
fn groups_end_at_their_limits() {
    let mut test = Stepped::new();
    for index in 0..3 {
        test.add(vec![sized(1, index, 3 << 19)]);
    }
    test.step();
    assert_eq!(test.log.durable(), Some(id(1, 1)));
    test.step();
    assert_eq!(test.log.durable(), Some(id(1, 2)));
    // A single operation may exceed the limits.
    test.add(vec![sized(1, 3, GROUP_BYTES_MAX * 2)]);
    test.step();
    assert_eq!(test.log.durable(), Some(id(1, 3)));
}

#[test]
fn appends_wait_for_room_once_the_queue_is_full() {
    let mut test = Stepped::new();
    test.add(vec![sized(1, 0, QUEUE_BYTES_MAX)]);
    let log = test.log.clone();
    let mut waiting = Box::pin(log.add(entries(1, 1..2), ignore()));
    assert!(waiting.as_mut().now_or_never().is_none());
    test.step();
    now(waiting).unwrap();
    test.step();
    assert_eq!(log.durable(), Some(id(1, 1)));
}

#[test]
fn an_index_written_again_is_not_taken_for_the_durable_entry_before() {
    let mut test = Stepped::new();
    test.add(entries(1, 0..6));
    test.step();
    test.log.wait_durable(&id(1, 5)).unwrap();
    now(test.log.truncate_after(Some(id(1, 3)))).unwrap();
    test.add(entries(2, 4..6));

    // The old entry 5 is durable. The new entry with the same index is not.
    let log = test.log.clone();
    assert_eq!(log.durable(), Some(id(1, 5)));
    assert_eq!(log.state().is_durable(&id(2, 5)), Ok(false));
    let target = id(2, 5);
    let mut waiting = Box::pin(log.until_durable(&target));
    assert!(waiting.as_mut().now_or_never().is_none());
    assert_eq!(log.wait_durable(&id(1, 5)), Err(LogError::NoSuchEntry(id(1, 5))));
    assert_eq!(log.wait_durable(&id(2, 6)), Err(LogError::NoSuchEntry(id(2, 6))));

    test.step();
    now(waiting).unwrap();
    log.wait_durable(&id(2, 5)).unwrap();
    assert_eq!(log.durable(), Some(id(2, 5)));
}

#[test]
fn the_apply_thread_sleeps_until_its_entry_is_durable() {
    let mut test = Stepped::new();
    test.add(entries(1, 0..2));
    let (log, device) = (test.log.clone(), Arc::clone(&test.device));
    let apply = std::thread::spawn(move || {
        log.wait_durable(&id(1, 1)).unwrap();
        device.writes_and_syncs()
    });
    test.step();
    assert_eq!(apply.join().unwrap(), (1, 1));
}

#[test]
fn a_failed_write_stops_the_log_for_good() {
    for fault in [SimFault::Write, SimFault::Sync, SimFault::Full] {
        let mut test = Stepped::new();
        test.add(entries(1, 0..2));
        test.step();
        let calls = Calls::default();
        let mut log = test.log.clone();
        now(log.add(vec![sized(1, 2, GROUP_BYTES_MAX)], calls.completion(1))).unwrap();
        now(log.add(entries(1, 3..4), calls.completion(2))).unwrap();
        let target = id(1, 2);
        let mut waiting = Box::pin(log.until_durable(&target));
        assert!(waiting.as_mut().now_or_never().is_none());
        test.device.fail(fault);
        test.step();

        assert!(calls.failed());
        assert_eq!(calls.names(), [2, 1], "queued operations fail too");
        assert!(matches!(now(waiting), Err(LogError::Stopped { .. })));
        assert!(log.wait_durable(&id(1, 3)).is_err());
        log.wait_durable(&id(1, 1)).unwrap();
        let stopped = |result: io::Result<()>| {
            let error = result.unwrap_err();
            assert!(error.to_string().contains("has stopped"), "{error}");
            let full = error.kind() == io::ErrorKind::StorageFull;
            assert_eq!(full, fault == SimFault::Full);
        };
        stopped(now(log.add(entries(1, 4..5), ignore())).map_err(Into::into));
        stopped(now(log.save_vote(&vote(9))));
        stopped(now(log.save_committed(None)));
        stopped(now(log.truncate_after(None)));
        stopped(now(log.purge(id(1, 0))));
        stopped(now(log.barrier()).map_err(Into::into));
        test.step();
        assert_eq!(test.device.writes_and_syncs().1, 1, "nothing is synced after a failure");
        stopped(log.close().map_err(Into::into));
    }
}

/// Waits until a condition holds.
fn eventually(holds: impl Fn() -> bool) {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed() < Duration::from_secs(60), "it never happens");
        std::thread::yield_now();
    }
}

/// A killed frontend must know which entries were committed, even if no append came after them.
#[test]
fn a_commit_position_is_written_soon_and_without_an_fsync() {
    let device = Arc::new(SimLogDevice::new());
    let mut log = Log::open(device.clone(), LogOptions::default()).unwrap();
    let written = || Stepped::open(&device).unwrap().log.positions().committed;
    now(log.add(entries(1, 0..2), ignore())).unwrap();
    log.wait_durable(&id(1, 1)).unwrap();
    // The writer is awake at the first position, and idle at the second.
    for committed in [id(1, 0), id(1, 1)] {
        now(log.save_committed(Some(committed))).unwrap();
        eventually(|| written() == Some(committed));
        eventually(|| log.state().is_idle);
    }
    assert_eq!(device.writes_and_syncs(), (3, 1));
}

#[test]
fn the_time_of_an_fsync_is_measured_without_a_change_of_the_log() {
    let device = Arc::new(SimLogDevice::new());
    let log = Log::open(device.clone(), LogOptions::default()).unwrap();
    let (before, sync_time) = (log.positions(), Duration::from_millis(20));
    device.slow_down(sync_time);
    assert!(log.measure_sync_time().unwrap() >= sync_time);
    assert_eq!(log.positions(), before);
}

#[test]
fn a_gap_is_refused() {
    let mut test = Stepped::new();
    let gap = |test: &Stepped, found: u64| now(test.log.add(entries(1, found..11), ignore()));
    test.add(entries(1, 0..3));
    assert_eq!(gap(&test, 4), Err(LogError::Gap { expected: 3, found: 4 }));
    assert_eq!(gap(&test, 2), Err(LogError::Gap { expected: 3, found: 2 }));
    now(test.log.purge(id(1, 9))).unwrap();
    assert_eq!(gap(&test, 3), Err(LogError::Gap { expected: 10, found: 3 }));
    test.add(entries(1, 10..11));
}

#[test]
fn a_closed_log_has_written_everything_and_takes_no_more() {
    let device = Arc::new(SimLogDevice::new());
    let log = Log::open(device.clone(), LogOptions::default()).unwrap();
    let mut other = log.clone();
    now(log.add(entries(1, 0..50), ignore())).unwrap();
    now(other.save_committed(Some(id(1, 7)))).unwrap();
    // The fsync for this append also covers the operations before it.
    now(log.add(entries(1, 50..51), ignore())).unwrap();
    log.close().unwrap();
    assert!(now(other.purge(id(1, 1))).unwrap_err().to_string().contains("closed"));
    device.crash(0);
    let log = Stepped::open(&device).unwrap().log;
    assert_eq!(log.durable(), Some(id(1, 50)));
    assert_eq!(log.state().committed, Some(id(1, 7)));
}

#[test]
fn a_damaged_record_is_named_and_never_served() {
    let mut test = Stepped::new();
    test.add(entries(1, 0..6));
    test.step();
    test.device.damage(3);
    let log = test.reopened().log;
    assert_eq!(ids(&log.read(0..3, usize::MAX).unwrap()), [id(1, 0), id(1, 1), id(1, 2)]);
    let error = log.read(0..6, usize::MAX).unwrap_err();
    assert!(matches!(error, LogError::Damaged { index: 3, damage: Damage::Checksum, .. }));
    assert!(error.to_string().contains("entry 3"), "{error}");
    test.device.damage(5);
    let refused = Stepped::open(&test.device).err().unwrap();
    assert!(matches!(refused, LogError::Damaged { index: 5, .. }), "the last is read at open");
}
