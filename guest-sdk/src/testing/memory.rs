//! A store in memory, with the host's limits and savepoints.

use std::collections::BTreeMap;

use quorate_wire::layout::QUEUED_JOBS;
use quorate_wire::outbound::{Admission, OUTBOX_QUEUES, OutboxEntry};
use quorate_wire::{Codec, codec};

use super::rules::MemoryRules;
use crate::clock::Reset;
use crate::rules::Verdict;
use crate::store::{
    Deletion, JOB_CHANGES_MAX, JOB_KEY_BYTES_MAX, JOB_PAYLOAD_BYTES_MAX, Job, KEY_BYTES_MAX,
    PAGE_BYTES, PAGE_ROWS_MAX, Page, Pair, ReadStore, VALUE_BYTES_MAX, WriteStore,
};

/// The maximum number of events of one command.
const EVENTS_MAX: usize = 1024;
/// The maximum bytes of the events of one command.
const EVENT_BYTES_MAX: usize = 1 << 20;

/// An event that a command emitted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// The kind of event.
    pub topic: String,
    /// The key of the object that changed.
    pub key: Vec<u8>,
    /// The content.
    pub body: Vec<u8>,
}
codec!(struct Event { topic, key, body });

/// An ordered store in memory.
///
/// # Panics
/// Panics where the host traps: if a key, value or page size exceeds its limit, or if there are too
/// many events.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemoryStore {
    pairs: BTreeMap<Vec<u8>, Vec<u8>>,
    jobs: BTreeMap<Vec<u8>, Job>,
    /// The events since the last savepoint.
    events: Vec<Event>,
    /// The previous values of the keys written since the last savepoint, oldest first.
    undo: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    /// The previous values of the jobs changed since the last savepoint, oldest first.
    jobs_undo: Vec<(Vec<u8>, Option<Job>)>,
    pub(super) rules: MemoryRules,
    paused_at: Option<u64>,
    /// The jobs as they were when the pause began.
    jobs_before_leap: BTreeMap<Vec<u8>, Job>,
    last_reset: Option<Reset>,
}

/// The effects of one call on a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Effects {
    /// The final value of each key that the call wrote; `None` for a deleted key.
    pub writes: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    /// The final state of each job that the call changed; `None` for a deleted job.
    pub jobs: BTreeMap<Vec<u8>, Option<Job>>,
    /// The emitted events.
    pub events: Vec<Event>,
}

impl MemoryStore {
    /// Returns all pairs, lowest key first.
    pub fn pairs(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.pairs.iter().map(|(key, value)| (&key[..], &value[..]))
    }

    /// Returns the waiting jobs, ordered by key.
    pub fn jobs(&self) -> impl Iterator<Item = &Job> {
        self.jobs.values().filter(|job| !is_request(job))
    }

    /// Returns the requests that wait for an answer, by outbox and key.
    pub(super) fn requests(&self) -> Vec<OutboxEntry> {
        let entry = |job: &Job| OutboxEntry::unpack(&job.payload).expect("the store has packed it");
        self.jobs.values().filter(|job| is_request(job)).map(entry).collect()
    }

    /// Stores a job outside of any call, as the host does with an answer whose handler has failed.
    pub(super) fn keep_job(&mut self, job: Job) {
        self.jobs.insert(job.key.clone(), job);
    }

    /// Begins a [pause of deletion](crate::clock::paused_at), or ends it with `None`.
    pub fn pause_deletion(&mut self, at_us: Option<u64>) {
        self.paused_at = at_us;
        self.jobs_before_leap = at_us.map(|_| self.jobs.clone()).unwrap_or_default();
    }

    /// Returns whether a job was planned before the pause, for a time after the last trusted one.
    pub(super) fn is_due_by_leap(&self, job: &Job) -> bool {
        self.paused_at.is_some_and(|paused_us| job.due_us > paused_us)
            && self.jobs_before_leap.get(&job.key) == Some(job)
    }

    /// Ends a pause with a [reset](crate::clock::last_reset). The test itself sets the time of its
    /// harness back. Jobs keep their due times, as on a cluster that cannot tell their age.
    pub fn note_reset(&mut self, lsn: u64, from_us: u64, to_us: u64) {
        (self.paused_at, self.last_reset) = (None, Some(Reset { lsn, from_us, to_us }));
    }

    /// Removes and returns a job, as the host does before it runs the job.
    pub(super) fn take_job(&mut self, key: &[u8]) -> Option<Job> {
        let job = self.jobs.get(key).cloned()?;
        self.set_job(key, None);
        Some(job)
    }

    /// Keeps all writes since the last savepoint and sets the next one. Returns the events since
    /// the last savepoint.
    pub(super) fn savepoint(&mut self) -> Vec<Event> {
        self.undo.clear();
        self.jobs_undo.clear();
        self.rules.savepoint();
        std::mem::take(&mut self.events)
    }

    /// Drops all writes, job changes and events since the last savepoint.
    pub(super) fn roll_back(&mut self) {
        self.events.clear();
        self.rules.roll_back();
        for (key, old) in std::mem::take(&mut self.undo).into_iter().rev() {
            match old {
                Some(value) => self.pairs.insert(key, value),
                None => self.pairs.remove(&key),
            };
        }
        for (key, old) in std::mem::take(&mut self.jobs_undo).into_iter().rev() {
            match old {
                Some(job) => self.jobs.insert(key, job),
                None => self.jobs.remove(&key),
            };
        }
    }

    /// Returns the effects since the last savepoint.
    pub(super) fn effects(&self) -> Effects {
        let written = |(key, _): &(Vec<u8>, _)| (key.clone(), self.pairs.get(key).cloned());
        let job = |(key, _): &(Vec<u8>, _)| (key.clone(), self.jobs.get(key).cloned());
        Effects {
            writes: self.undo.iter().map(written).collect(),
            jobs: self.jobs_undo.iter().map(job).collect(),
            events: self.events.clone(),
        }
    }

    fn check_job_changes(&self) {
        let changes = self.jobs_undo.len();
        assert!(
            changes <= JOB_CHANGES_MAX,
            "{changes} job changes in one command exceed the limit: the host would trap"
        );
    }

    fn set_job(&mut self, key: &[u8], job: Option<Job>) {
        let old = match job {
            Some(job) => self.jobs.insert(key.to_vec(), job),
            None => self.jobs.remove(key),
        };
        self.jobs_undo.push((key.to_vec(), old));
    }

    fn set(&mut self, key: &[u8], value: Option<&[u8]>) {
        check_key(key);
        let old = match value {
            Some(value) => self.pairs.insert(key.to_vec(), value.to_vec()),
            None => self.pairs.remove(key),
        };
        self.undo.push((key.to_vec(), old));
    }
}

/// A request is kept as a job that is never due, under the key that its answer will have.
fn is_request(job: &Job) -> bool {
    let queue = job.key.strip_prefix(QUEUED_JOBS).unwrap_or_default();
    job.due_us == u64::MAX && queue.starts_with(OUTBOX_QUEUES.as_bytes())
}

fn check_key(key: &[u8]) {
    assert!(
        key.len() <= KEY_BYTES_MAX,
        "a key of {} bytes exceeds the limit: the host would trap",
        key.len()
    );
}

fn check_ends(low: &[u8], high: &[u8]) {
    let length = low.len().max(high.len());
    assert!(
        length <= KEY_BYTES_MAX + 1,
        "the end of a range has {length} bytes, which exceeds the limit: the host would trap"
    );
}

impl ReadStore for MemoryStore {
    fn native_clock(&self) -> (Option<u64>, Option<Reset>) {
        (self.paused_at, self.last_reset)
    }

    fn native_judge(&self, rule: &str, change: &str, settings: &[(String, String)]) -> Verdict {
        self.rules.judge(rule, change, settings)
    }

    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        check_key(key);
        self.pairs.get(key).cloned()
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        keys.iter().map(|key| self.get(key)).collect()
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        check_ends(low, high);
        assert!(
            (1..=PAGE_ROWS_MAX).contains(&max_rows),
            "a page of {max_rows} rows is not between 1 and {PAGE_ROWS_MAX}: the host would trap"
        );
        if low >= high {
            return Page::default();
        }
        let mut range = self.pairs.range(low.to_vec()..high.to_vec());
        let mut step = || if reverse { range.next_back() } else { range.next() };
        let mut pairs: Vec<Pair> = Vec::new();
        let mut bytes = 0;
        while let Some((key, value)) = step() {
            if pairs.len() == max_rows as usize || bytes >= PAGE_BYTES {
                let next = pairs.last().map(|(last, _)| match reverse {
                    true => last.clone(),
                    // The lowest key above the last one: the last key with a zero appended.
                    false => [&last[..], &[0]].concat(),
                });
                return Page { pairs, next };
            }
            bytes += key.len() + value.len();
            pairs.push((key.clone(), value.clone()));
        }
        Page { pairs, next: None }
    }
}

impl WriteStore for MemoryStore {
    fn native_send(&mut self, entry: &OutboxEntry) -> Admission {
        let key = entry.outbox.request_id(&entry.key);
        if self.jobs.contains_key(&key) {
            return Admission::KeyInUse;
        }
        let job = Job { key: key.clone(), due_us: u64::MAX, payload: entry.pack() };
        self.set_job(&key, Some(job));
        Admission::Stored
    }

    fn native_retain(&mut self, rule: &str) -> Result<(), String> {
        self.rules.retain(rule)
    }

    fn native_release(&mut self, rule: &str) {
        self.rules.release(rule);
    }

    fn put(&mut self, key: &[u8], value: &[u8]) {
        assert!(
            value.len() <= VALUE_BYTES_MAX,
            "a value of {} bytes exceeds the limit: the host would trap",
            value.len()
        );
        self.set(key, Some(value));
    }

    fn delete(&mut self, key: &[u8]) {
        self.set(key, None);
    }

    fn delete_some(&mut self, low: &[u8], high: &[u8], rows_max: u32) -> Deletion {
        check_ends(low, high);
        if low >= high {
            return Deletion::default();
        }
        let mut range = self.pairs.range(low.to_vec()..high.to_vec()).map(|(key, _)| key.clone());
        let keys: Vec<_> = range.by_ref().take(rows_max as usize).collect();
        let next = range.next();
        for key in &keys {
            self.set(key, None);
        }
        Deletion { rows: keys.len() as u64, next }
    }

    fn emit(&mut self, topic: &str, key: &[u8], body: &[u8]) {
        let event = Event { topic: topic.to_owned(), key: key.to_vec(), body: body.to_vec() };
        self.events.push(event);
        let size = |event: &Event| event.topic.len() + event.key.len() + event.body.len();
        let bytes: usize = self.events.iter().map(size).sum();
        assert!(
            self.events.len() <= EVENTS_MAX && bytes <= EVENT_BYTES_MAX,
            "{} events of {bytes} bytes in one command exceed a limit: the host would trap",
            self.events.len()
        );
    }

    fn put_job(&mut self, job: &Job) {
        let (key_bytes, payload_bytes) = (job.key.len(), job.payload.len());
        assert!(
            key_bytes <= JOB_KEY_BYTES_MAX,
            "a job key of {key_bytes} bytes exceeds the limit: the host would trap"
        );
        assert!(
            payload_bytes <= JOB_PAYLOAD_BYTES_MAX,
            "a job payload of {payload_bytes} bytes exceeds the limit: the host would trap"
        );
        self.set_job(&job.key, Some(job.clone()));
        self.check_job_changes();
    }

    fn delete_job(&mut self, key: &[u8]) {
        self.set_job(key, None);
        self.check_job_changes();
    }
}
