//! The module's ordered key/value store.
//!
//! Keys are compared byte by byte. Reads see the writes made earlier in the same call. A module
//! that uses [`Table`](crate::Table) seldom needs these methods. [`range`] and [`prefix`] read
//! ranges of any length, page by page.

use std::collections::VecDeque;
use std::ops::{Bound, RangeBounds};

#[cfg(not(target_family = "wasm"))]
use quorate_wire::outbound;

use crate::key::Key;
use crate::row_access::RowAccess;

/// The maximum length of a key in bytes. A call with a longer key traps. The ends of a range may be
/// one byte longer.
pub const KEY_BYTES_MAX: usize = 4 << 10;
/// The maximum length of a value in bytes. A call with a longer value traps.
pub const VALUE_BYTES_MAX: usize = 1 << 20;
/// The maximum number of rows that a scan can request. A call that requests more traps.
pub const PAGE_ROWS_MAX: u32 = 1024;
/// The approximate maximum of bytes of keys and values in a page.
pub const PAGE_BYTES: usize = 256 << 10;
/// The maximum length of a job's key, in bytes.
pub const JOB_KEY_BYTES_MAX: usize = 1 << 10;
/// The maximum length of a job's payload, in bytes.
pub const JOB_PAYLOAD_BYTES_MAX: usize = 64 << 10;
/// The maximum number of jobs that one command can add, replace and delete together.
pub const JOB_CHANGES_MAX: usize = 1024;
/// The number of rows in the first page of a [`Range`]. It doubles with each page, up to
/// [`PAGE_ROWS_MAX`].
const FIRST_PAGE_ROWS: u32 = 16;

/// A key and its value.
pub type Pair = (Vec<u8>, Vec<u8>);

/// One page of a scan.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Page {
    /// The pairs, in the order of the scan.
    pub pairs: Vec<Pair>,
    /// The position of the next page; `None` at the end of the range. Pass it as `low` in a forward
    /// scan and as `high` in a reverse scan.
    pub next: Option<Vec<u8>>,
}

/// The result of a range deletion.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Deletion {
    /// The number of removed keys.
    pub rows: u64,
    /// The `low` for the next call, which removes the rest; `None` if no key is left in the range.
    pub next: Option<Vec<u8>>,
}

/// Work that the module does later, in a separate log entry. Once the cluster's time has reached
/// [`due_us`](Self::due_us), the host calls [`Machine::run_job`](crate::Machine::run_job) on every
/// frontend. A change of leader does not affect jobs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Job {
    /// Identifies the job in the module. At most [`JOB_KEY_BYTES_MAX`].
    pub key: Vec<u8>,
    /// The due time in microseconds since 1970. A job whose time has passed, including 0, runs as
    /// soon as the waiting commands have run.
    pub due_us: u64,
    /// Data that the host passes to `run_job`. At most [`JOB_PAYLOAD_BYTES_MAX`]. Later versions of
    /// the module must be able to read it.
    pub payload: Vec<u8>,
}
quorate_wire::codec!(struct Job { key, due_us, payload });

/// Read access to the store, available in every call.
pub trait ReadStore {
    /// Returns the value of a key.
    fn get(&self, key: &[u8]) -> Option<Vec<u8>>;

    /// Returns the values of several keys, in the same order, with a single call of the host.
    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>>;

    /// Returns the pairs in `low <= key < high`, at most `max_rows` (1 to [`PAGE_ROWS_MAX`]) and
    /// about [`PAGE_BYTES`] per page. With `reverse`, the highest key comes first.
    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page;

    /// Returns whether the host is still building the index of a service that has this tag.
    #[doc(hidden)]
    fn is_incomplete_index(&self, _tag: u8) -> bool {
        false
    }

    /// Tells a service's store the types with which a table makes the next call.
    #[doc(hidden)]
    fn announce(&self, _access: RowAccess) {}

    /// Stands for the host in [`delete_after_command`](crate::documents::delete_after_command).
    #[cfg(not(target_family = "wasm"))]
    #[doc(hidden)]
    fn native_delete_after_command(&self, _location: &str) {
        panic!("only `evaluate` can name documents to delete, on a `testing::EvaluationStore`");
    }

    /// Stands for the host in [`judge`](crate::rules::judge).
    #[cfg(not(target_family = "wasm"))]
    #[doc(hidden)]
    fn native_judge(
        &self,
        _rule: &str,
        _change: &str,
        _: &[(String, String)],
    ) -> crate::rules::Verdict {
        panic!("only a `testing::MemoryStore` has rules");
    }

    /// Stands for the host in [`clock`](crate::clock): returns the pause and the last reset.
    #[cfg(not(target_family = "wasm"))]
    #[doc(hidden)]
    fn native_clock(&self) -> (Option<u64>, Option<crate::clock::Reset>) {
        (None, None)
    }

    /// Stands for the host in [`parts`](crate::parts) and [`turns`](crate::turns).
    #[cfg(not(target_family = "wasm"))]
    #[doc(hidden)]
    fn native_round(&self) -> &crate::testing::Round<'_> {
        panic!("only `evaluate` can use parts, turns and surveys, on a `testing::EvaluationStore`");
    }

    /// Stands for the host in [`continue_with`](crate::requests::continue_with).
    #[cfg(not(target_family = "wasm"))]
    #[doc(hidden)]
    fn native_continue_with(&self, _statement: &str) {
        panic!("only `evaluate` can name a follow-up, on a `testing::EvaluationStore`");
    }

    /// Implements [`end_with`](crate::requests::end_with) on a `testing::EvaluationStore`.
    #[cfg(not(target_family = "wasm"))]
    #[doc(hidden)]
    fn native_end_with(&self, _statement: &str) {}

    /// Implements [`declare`](crate::space::declare) on a `testing::EvaluationStore`.
    #[cfg(not(target_family = "wasm"))]
    #[doc(hidden)]
    fn native_declare_space(&self, _effect: crate::space::SpaceEffect) {}

    /// Stands for the host in the other functions of [`requests`](crate::requests).
    #[cfg(not(target_family = "wasm"))]
    #[doc(hidden)]
    fn native_history(&self) -> &crate::testing::History {
        panic!("only `evaluate`, `relation` and `scan` know positions, on an `EvaluationStore`");
    }
}

/// Write access to the store, available in `apply`, `run_job` and `migrate`.
pub trait WriteStore: ReadStore {
    /// Sets the value of a key.
    fn put(&mut self, key: &[u8], value: &[u8]);

    /// Removes a key, whether it exists or not.
    fn delete(&mut self, key: &[u8]);

    /// Removes the first keys in `low <= key < high`, at most `rows_max`. Use it to remove long
    /// ranges in several steps, and [`delete_range`](Self::delete_range) for short ones.
    fn delete_some(&mut self, low: &[u8], high: &[u8], rows_max: u32) -> Deletion;

    /// Removes all keys in `low <= key < high` and returns their number. This takes some
    /// microseconds per key, while other commands wait.
    fn delete_range(&mut self, low: &[u8], high: &[u8]) -> u64 {
        let (mut rows, mut low) = (0, low.to_vec());
        loop {
            let deletion = self.delete_some(&low, high, u32::MAX);
            rows += deletion.rows;
            match deletion.next {
                Some(next) => low = next,
                None => return rows,
            }
        }
    }

    /// Emits an event to subscribers of the change feed. If the command fails, its events are
    /// dropped. Traps in `migrate`, and if a command emits more than 1024 events or 1 MiB.
    fn emit(&mut self, topic: &str, key: &[u8], body: &[u8]);

    /// Adds a job, or replaces the job with the same key. If the call fails, the change is dropped.
    /// Traps in `migrate`, and if a command changes more than [`JOB_CHANGES_MAX`] jobs.
    fn put_job(&mut self, job: &Job);

    /// Removes a job, whether it exists or not.
    fn delete_job(&mut self, key: &[u8]);

    /// Stands for the host when an `Outbox` sends a request.
    #[cfg(not(target_family = "wasm"))]
    fn native_send(&mut self, _entry: &outbound::OutboxEntry) -> outbound::Admission {
        panic!("only a `testing::MemoryStore` has outboxes");
    }

    /// Stands for the host in [`retain`](crate::rules::retain).
    #[cfg(not(target_family = "wasm"))]
    #[doc(hidden)]
    fn native_retain(&mut self, _rule: &str) -> Result<(), String> {
        panic!("only a `testing::MemoryStore` has rules");
    }

    /// Stands for the host in [`release`](crate::rules::release).
    #[cfg(not(target_family = "wasm"))]
    #[doc(hidden)]
    fn native_release(&mut self, _rule: &str) {
        panic!("only a `testing::MemoryStore` has rules");
    }
}

/// Returns the pairs in `low <= key < high`, lowest key first, fetched page by page.
pub fn range<'s>(store: &'s dyn ReadStore, low: &[u8], high: &[u8]) -> Range<'s> {
    Range {
        store,
        next: Some(low.to_vec()),
        high: high.to_vec(),
        rows: FIRST_PAGE_ROWS,
        pairs: VecDeque::new(),
        last_pairs: VecDeque::new(),
        access: None,
    }
}

/// Returns the pairs of the table or index `tag` whose first parts are within bounds.
pub(crate) fn within<'s, P: Key>(
    store: &'s dyn ReadStore,
    tag: u8,
    bounds: &impl RangeBounds<P>,
) -> Range<'s> {
    let (low, high) = stored_ends(tag, bounds);
    between(store, &low, &high)
}

/// Works as [`range`], but reads nothing if the range is empty.
pub(crate) fn between<'s>(store: &'s dyn ReadStore, low: &[u8], high: &[u8]) -> Range<'s> {
    Range { next: (low < high).then(|| low.to_vec()), ..range(store, low, high) }
}

/// Returns the first stored key and the end for bounds on the first parts of the keys of `tag`.
#[doc(hidden)]
pub fn stored_ends<P: Key>(tag: u8, bounds: &impl RangeBounds<P>) -> (Vec<u8>, Vec<u8>) {
    let stored = |parts: &P| {
        let mut bytes = vec![tag];
        parts.encode_key(&mut bytes);
        bytes
    };
    let low = match bounds.start_bound() {
        Bound::Included(parts) => stored(parts),
        Bound::Excluded(parts) => prefix_end(&stored(parts)),
        Bound::Unbounded => vec![tag],
    };
    let high = match bounds.end_bound() {
        Bound::Included(parts) => prefix_end(&stored(parts)),
        Bound::Excluded(parts) => stored(parts),
        Bound::Unbounded => prefix_end(&[tag]),
    };
    (low, high)
}

/// Returns the pairs whose key begins with `prefix`, lowest key first, fetched page by page.
pub fn prefix<'s>(store: &'s dyn ReadStore, prefix: &[u8]) -> Range<'s> {
    range(store, prefix, &prefix_end(prefix))
}

/// Returns the end of the range of keys that begin with `prefix`: the lowest key above them. If the
/// prefix consists of 0xff bytes, returns an end that is longer than any key.
pub fn prefix_end(prefix: &[u8]) -> Vec<u8> {
    let mut end = prefix.to_vec();
    while let Some(last) = end.pop() {
        if last < u8::MAX {
            end.push(last + 1);
            return end;
        }
    }
    vec![u8::MAX; KEY_BYTES_MAX + 1]
}

/// An iterator over a range, created by [`range`] or [`prefix`].
pub struct Range<'s> {
    store: &'s dyn ReadStore,
    /// The low end of the next page; `None` after the last page.
    next: Option<Vec<u8>>,
    high: Vec<u8>,
    /// The number of rows to ask for in the next page. It starts small so that short ranges cost
    /// little, and grows so that long ranges need few calls.
    rows: u32,
    pairs: VecDeque<Pair>,
    /// The pairs from `high` on that were fetched from the end, the highest first.
    last_pairs: VecDeque<Pair>,
    /// The types of the table that decodes the pairs.
    pub(crate) access: Option<RowAccess>,
}

impl Iterator for Range<'_> {
    type Item = Pair;

    fn next(&mut self) -> Option<Pair> {
        while self.pairs.is_empty() {
            let Some(low) = self.next.take() else { return self.last_pairs.pop_back() };
            RowAccess::announce(self.access, self.store);
            let page = self.store.scan(&low, &self.high, false, self.rows);
            self.rows = (self.rows * 2).min(PAGE_ROWS_MAX);
            self.pairs = page.pairs.into();
            self.next = page.next;
        }
        self.pairs.pop_front()
    }
}

impl DoubleEndedIterator for Range<'_> {
    fn next_back(&mut self) -> Option<Pair> {
        while self.last_pairs.is_empty() {
            let Some(low) = &self.next else { return self.pairs.pop_back() };
            RowAccess::announce(self.access, self.store);
            let page = self.store.scan(low, &self.high, true, self.rows);
            self.rows = (self.rows * 2).min(PAGE_ROWS_MAX);
            self.last_pairs = page.pairs.into();
            match page.next {
                Some(high) => self.high = high,
                None => self.next = None,
            }
        }
        self.last_pairs.pop_front()
    }
}
