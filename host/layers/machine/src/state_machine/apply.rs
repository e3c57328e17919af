//! The write side of the state machine: applies committed entries and commits the result
//! atomically.
//!
//! A run of entries is applied to an overlay and committed as a whole, with its position, digests
//! and outcomes. Nothing is visible elsewhere before the commit. A fault drops the overlay and the
//! tables in memory, and the next attempt starts from the stored state. The length of a run has no
//! effect on the state, so a run ends when it holds too much memory ([`RUN_BYTES_MAX`]).

mod abort;
mod accounts;
mod activation;
mod calls;
mod clock;
mod conversion;
mod copy;
mod crash_points;
mod entry;
mod explain;
mod frontends;
mod host;
mod imports;
mod indexes;
mod jobs;
mod join_token;
mod level;
mod membership;
mod migration;
mod module_command;
mod modules;
mod observer;
mod outbox;
mod permission;
mod purge;
mod room;
mod schedules;
mod settings;
mod shadow;
mod succession;

use std::sync::Arc;

pub use accounts::{
    ACCOUNT_NAME_BYTES_MAX, COMMENT_BYTES_MAX, GRANTS_MAX, ROLES_MAX, TOKEN_SECONDS_MAX,
    TOKENS_MAX, TOKENS_PER_USER_MAX, USERS_MAX,
};
pub use activation::HISTORY_MAX;
use calls::CallIndexes;
use crash_points::CrashPoints;
use entry::entry_run;
pub use explain::{Explained, ExplainedCommand};
pub use frontends::{FRONTENDS_MAX, is_address};
pub use membership::{FOLLOWERS_MAX, may_be_repeated};
pub use migration::{
    CHECK_PAGES_MAX, MIGRATION_BYTES_MAX, MIGRATION_FUEL_MAX, MIGRATION_STEPS_MAX,
};
pub use modules::{CHUNK_BYTES_MAX, FILE_BYTES_MAX, INSTALLED_MAX, RETIRED_MAX, UPLOADS_MAX};
pub use observer::{CommandResult, Observer};
pub use purge::PURGE_STEP_ROWS;
use quorate_wire::Codec;
pub use settings::{ALLOW_COLOCATED, SETTINGS_MAX};
pub use shadow::{ComparedOutcome, Migrated, Shadow, ShadowEnd, ShouldContinue, Written};

use super::changes::Recorder;
use super::digest_barriers::DigestBarrier;
use super::gate::RunGate;
use super::position::Position;
use super::registry::{Registry, Wait};
use super::requests::Requests;
use super::write_watch::WatchedWrites;
use super::{Machine, Published, keys};
use crate::storage::state::StateStore;
use crate::types::abort::Abort;
use crate::types::{BatchReply, Entry, LogId, Lsn};
use crate::wasm::{EntryRun, Fault, Gaps, Overlay, Tracer};

/// A run ends after the entry with which its writes, outcomes and events exceed this many bytes.
/// They are held in memory until the commit.
const RUN_BYTES_MAX: u64 = 32 << 20;

/// The write side of the state machine. One thread owns it. Its calls block that thread while
/// modules run and storage is written.
pub struct Applier {
    machine: Machine,
    state: Arc<dyn StateStore>,
    /// The table of requests that belongs to the published state. `None` after a fault, until it is
    /// read again.
    requests: Option<Requests>,
    /// Ranges in which the published state has no rows. They save reads.
    gaps: Gaps,
    guests: Guests,
    /// True after a failed commit. The content of the state is then unknown until it is opened
    /// again.
    is_broken: bool,
}

/// Instances of the default module that can be made or freed while no entry waits.
#[derive(Default)]
struct Guests {
    /// Has a new instance for the next entry.
    next: Option<EntryRun>,
    /// Has the instance of the last entry, which is not needed any more.
    last: Option<EntryRun>,
}

/// A run of entries that is being applied.
struct Run<'a> {
    machine: &'a Machine,
    overlay: Overlay,
    registry: Arc<Registry>,
    requests: Requests,
    position: Position,
    /// The time of the state before the entry that is being applied.
    time_before_us: u64,
    /// The memory that the writes, outcomes and events of the present entry hold, in bytes.
    entry_bytes: u64,
    /// The LSN of the first digest barrier in the run, and the last barrier.
    digest_barriers: Option<(Lsn, DigestBarrier)>,
    /// The caller's observer, the crash points and the recorder of changes.
    observers: [&'a mut dyn Observer; 3],
    /// Records the calls of module functions, if an observer needs them.
    tracer: Option<Tracer>,
    guests: &'a mut Guests,
    gate: RunGate,
    /// The aborts with which the entry that is being applied was amended.
    aborts: Vec<Abort>,
    /// The indexes that called code sees in the entry that is being applied.
    call_indexes: CallIndexes,
}

impl Applier {
    pub(super) fn new(machine: Machine, state: Arc<dyn StateStore>, requests: Requests) -> Self {
        Self {
            machine,
            state,
            requests: Some(requests),
            gaps: Gaps::default(),
            guests: Guests::default(),
            is_broken: false,
        }
    }

    /// Frees the instance of the module that the last entry used, and makes one for the next entry.
    /// Applying does this too, but then the entry has to wait for it.
    pub fn prepare(&mut self) {
        drop(self.guests.last.take());
        let published = self.machine.shared.published.load_full();
        let active = published.registry.default.active.as_ref().map(|active| &active.module);
        let next = self.guests.next.take().filter(|next| active.is_some_and(|it| next.is_of(it)));
        self.guests.next = next.or_else(|| Some(entry_run(active?, None).started()));
    }

    /// Applies committed entries and returns one reply per entry. The entries must come in LSN
    /// order and without a gap after those applied before. The reply is empty for an entry without
    /// commands and for an entry that was applied before.
    ///
    /// Calls `durable` with the last log id before each commit. `durable` must return only when the
    /// log is durable on this frontend up to that entry, so that the state is never ahead of the
    /// log. Readers see the entries when this function returns.
    ///
    /// # Errors
    /// Fails on a fault of this frontend. If the entries need several commits, some of them may be
    /// applied already. The caller can retry with the same entries, unless
    /// [`is_broken`](Self::is_broken) returns true. Also fails, at each call, while the state is in
    /// quarantine.
    pub fn apply(
        &mut self,
        entries: &[Entry],
        durable: &dyn Fn(&LogId) -> Result<(), Fault>,
    ) -> Result<Vec<BatchReply>, Fault> {
        self.runs(entries, durable, &mut ())
    }

    /// Applies the first of these entries in one commit: at least one, and no more than fit into
    /// memory. Returns one reply for each entry that was applied. Otherwise works as
    /// [`apply`](Self::apply).
    ///
    /// # Errors
    /// Fails on a fault of this frontend. Nothing was applied then, and the caller can retry with
    /// all or some of the same entries, unless [`is_broken`](Self::is_broken) returns true. Also
    /// fails, at each call, while the state is in quarantine.
    pub fn apply_run(
        &mut self,
        entries: &[Entry],
        durable: &dyn Fn(&LogId) -> Result<(), Fault>,
    ) -> Result<Vec<BatchReply>, Fault> {
        self.run(entries, durable, &mut ())
    }

    /// Applies entries as [`apply`](Self::apply) does, for a log that is durable already, and
    /// reports to an observer.
    ///
    /// # Errors
    /// See [`apply`](Self::apply).
    pub fn apply_observed(
        &mut self,
        entries: &[Entry],
        observer: &mut dyn Observer,
    ) -> Result<Vec<BatchReply>, Fault> {
        self.runs(entries, &|_| Ok(()), observer)
    }

    /// Applies entries as [`apply`](Self::apply) does, and keeps no replies, which for a part of a
    /// log can be larger than the memory.
    ///
    /// # Errors
    /// See [`apply`](Self::apply). The fault names its entry, and all before that are applied.
    pub fn replay(
        &mut self,
        mut entries: &[Entry],
        durable: &dyn Fn(&LogId) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        let mut has_failed = false;
        while let Some(first) = entries.first() {
            // After a fault, runs of one entry show which entry has it.
            let run = if has_failed { &entries[..1] } else { entries };
            match self.apply_run(run, durable) {
                Ok(replies) => entries = &entries[replies.len()..],
                Err(fault) if self.is_broken => return Err(fault),
                Err(_) if run.len() > 1 => has_failed = true,
                Err(fault) => return Err(fault.at_entry(Lsn(first.log_id.index))),
            }
        }
        Ok(())
    }

    fn runs(
        &mut self,
        entries: &[Entry],
        durable: &dyn Fn(&LogId) -> Result<(), Fault>,
        observer: &mut dyn Observer,
    ) -> Result<Vec<BatchReply>, Fault> {
        let mut replies = self.run(entries, durable, observer)?;
        while replies.len() < entries.len() {
            replies.append(&mut self.run(&entries[replies.len()..], durable, observer)?);
        }
        Ok(replies)
    }

    fn run(
        &mut self,
        entries: &[Entry],
        durable: &dyn Fn(&LogId) -> Result<(), Fault>,
        observer: &mut dyn Observer,
    ) -> Result<Vec<BatchReply>, Fault> {
        if let Some(reason) = self.machine.quarantine() {
            return Err(Fault(reason));
        }
        // If anything fails from here on, the next run reads the tables again.
        let requests = match self.requests.take() {
            Some(requests) => requests,
            None => self.read()?,
        };
        let published = self.machine.shared.published.load_full();
        let mut recorder = Recorder::new(published.recorded);
        let mut crash_points = CrashPoints::default();
        let mut run = Run {
            machine: &self.machine,
            overlay: Overlay::with_gaps(
                Arc::clone(&published.view),
                std::mem::take(&mut self.gaps),
            ),
            registry: Arc::clone(&published.registry),
            requests,
            position: published.position,
            time_before_us: 0,
            entry_bytes: 0,
            digest_barriers: None,
            tracer: observer.tracer(),
            guests: &mut self.guests,
            gate: self.machine.shared.gate.begin_run(),
            aborts: Vec::new(),
            call_indexes: CallIndexes::default(),
            // The recorder is the last, because it adds rows at the end of an entry.
            observers: [observer, &mut crash_points, &mut recorder],
        };
        let mut replies = Vec::with_capacity(entries.len());
        let mut held_bytes = 0;
        for entry in entries {
            let reply = run.entry(entry);
            if reply.is_err() {
                run.gate.note_fault(self.machine.shared.modules.is_compiling());
            }
            replies.push(reply?);
            held_bytes += run.entry_bytes;

            // Only the overlay knows of the change feed.
            let is_full = held_bytes.max(run.overlay.written_bytes()) > RUN_BYTES_MAX;
            if is_full || run.gate.is_suspected(Lsn(entry.log_id.index)) {
                break;
            }
        }
        let Run { mut overlay, registry, requests, position, digest_barriers, mut gate, .. } = run;
        if position != published.position
            && let Some(last) = &position.log_id
        {
            // The state must never be ahead of the log, so the log must be durable up to the last
            // entry that is committed here.
            let newest = entries[..replies.len()].last().map(|entry| &entry.log_id);
            assert_eq!(newest, Some(last), "not the last entry");
            durable(last)?;
            let _committing = self.machine.shared.gate.begin_commit(&gate)?;
            let (slot, digest) = position.ring_row();
            assert_eq!(overlay.get(&slot), Ok(Some(digest)), "the digest ring is behind");
            overlay.put(keys::POSITION, position.pack().into());
            let gaps = overlay.take_gaps();
            let writes = overlay.into_writes();
            let written = self.machine.shared.write_watches.select(&writes);
            crash_points.before_commit();
            if let Err(error) = self.state.commit(writes) {
                self.is_broken = true;
                gate.keep_mark();
                return Err(Fault(error.to_string()));
            }
            crash_points.after_commit();
            self.gaps = gaps;
            let view = self.state.view();
            if let Some((first, newest)) = digest_barriers {
                self.machine.shared.digest_barriers.note(first, newest);
            }
            let recorded = recorder.recorded;
            let published =
                Published { view, registry, position, recorded, last_events: Arc::default() };
            self.machine.publish(published, written);
        }
        self.requests = Some(requests);
        Ok(replies)
    }

    /// Returns whether a commit has failed. A retry cannot help then, and the frontend must stop.
    pub fn is_broken(&self) -> bool {
        self.is_broken
    }

    /// Loads the state that a snapshot installed in place of the old one.
    ///
    /// # Errors
    /// Fails if the state cannot be read or its active module cannot be loaded. Readers still see
    /// the old state then, and the next [`apply`](Self::apply) tries again.
    pub fn reload(&mut self) -> Result<(), Fault> {
        self.requests = None;
        self.gaps = Gaps::default();
        let quarantine = super::quarantine(&*self.state.view());
        let quarantine = quarantine.map_err(|error| Fault(error.to_string()))?;
        self.machine.shared.quarantine.send_replace(quarantine);
        self.machine.shared.digest_barriers.clear();
        self.requests = Some(self.read()?);
        Ok(())
    }

    /// Publishes the stored state and returns its table of requests.
    fn read(&self) -> Result<Requests, Fault> {
        // A frontend without an active module serves nothing that waiting for the compiler could
        // delay.
        let serves = self.machine.view().active().is_some();
        let wait = if serves { Wait::Not } else { Wait::ForCompiler };
        let (published, requests) =
            Published::load(self.state.view(), &self.machine.shared.modules, wait)
                .map_err(|error| Fault(error.to_string()))?;
        self.machine.publish(published, WatchedWrites::unknown());
        Ok(requests)
    }
}
