//! The recent live events of one module, and the task that reads them once for all subscribers.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_wire::{Failure, errors};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::{Shared, blocking, check_same_rows};
use crate::session::LiveEvent;
use crate::state_machine::ChangeCursor;
use crate::types::EventPosition;

/// The bytes of events that a window keeps.
const WINDOW_BYTES: usize = 4 << 20;
/// Maximum bytes in one read of the feed.
const READ_BYTES: usize = 1 << 20;
/// The time between two heartbeats. Proxies close a silent connection after 30 or 60 seconds.
const HEARTBEAT: Duration = Duration::from_secs(10);
/// The time after which the task checks whether it has subscribers, and a heartbeat is due.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The least pause between two reads, so that a busy cluster sends several events at once.
const PAUSE_MIN: Duration = Duration::from_millis(5);
/// The pause for each subscriber that was woken: more than it takes to send to one. So sending
/// leaves processor time to the log and to other clients.
const PAUSE_PER_SUBSCRIBER: Duration = Duration::from_micros(40);

/// Events, the position after them, and whether more can be taken at once.
pub(super) type Taken = (Vec<Arc<LiveEvent>>, EventPosition, bool);

/// All events between two positions.
pub(super) struct Window {
    start: EventPosition,
    end: EventPosition,
    events: VecDeque<Arc<LiveEvent>>,
    bytes: usize,
    /// The number of heartbeats so far.
    pub beats: u64,
    /// The reason why no further events come.
    failure: Option<Failure>,
}

impl Window {
    fn at(position: EventPosition) -> Self {
        let (events, failure) = (VecDeque::new(), None);
        Self { start: position, end: position, events, bytes: 0, beats: 0, failure }
    }

    /// Returns the next events: at most `bytes_max`, or a single one. Returns `None` if the window
    /// begins after `position`.
    pub fn after(
        &self,
        position: EventPosition,
        bytes_max: usize,
    ) -> Result<Option<Taken>, Failure> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        if position < self.start {
            return Ok(None);
        }
        let (mut taken, mut bytes) = (Vec::<Arc<LiveEvent>>::new(), 0);
        for event in self.events.range(self.events.partition_point(|it| it.position <= position)..)
        {
            bytes += event.size();
            if let Some(last) = taken.last().filter(|_| bytes > bytes_max) {
                let reached = last.position;
                return Ok(Some((taken, reached, true)));
            }
            taken.push(Arc::clone(event));
        }
        Ok(Some((taken, self.end, false)))
    }

    fn extend(&mut self, events: Vec<Arc<LiveEvent>>, cursor: ChangeCursor) {
        self.end = reached(self.end, &events, cursor);
        self.bytes += events.iter().map(|event| event.size()).sum::<usize>();
        self.events.extend(events);
        while self.bytes > WINDOW_BYTES
            && let Some(oldest) = self.events.pop_front()
        {
            (self.start, self.bytes) = (oldest.position, self.bytes - oldest.size());
        }
    }
}

/// Returns the position of a reader after a read. The read may have ended within an entry.
pub(super) fn reached(
    before: EventPosition,
    events: &[Arc<LiveEvent>],
    cursor: ChangeCursor,
) -> EventPosition {
    let history = (before.cluster, before.generation);
    let whole = cursor.complete().map(|lsn| EventPosition::after_entry(history, lsn));
    events.last().map(|last| last.position).into_iter().chain(whole).fold(before, Ord::max)
}

/// The windows of the modules that have subscribers.
#[derive(Default)]
pub(super) struct Windows(Mutex<BTreeMap<String, watch::Sender<Window>>>);

impl Windows {
    /// Returns the window of a module. The first subscriber starts its task.
    pub fn watch(shared: &Arc<Shared>, module: &str) -> watch::Receiver<Window> {
        let mut windows = shared.windows.0.lock();
        if let Some(window) = windows.get(module) {
            return window.subscribe();
        }
        let view = shared.machine.view();
        let now = EventPosition::after_entry(view.cluster().unwrap_or_default(), view.lsn());
        let (window, receiver) = watch::channel(Window::at(now));
        windows.insert(module.to_owned(), window.clone());
        let (shared, module) = (Arc::clone(shared), module.to_owned());
        tokio::spawn(async move {
            let ended = tokio::select! {
                ended = fill(&shared, &module, &window, now) => ended,
                failure = shared.outage.end_of_streams(&shared.stop) => Err(failure),
            };
            if let Err(failure) = ended {
                shared.windows.0.lock().remove(&module);
                window.send_modify(|window| window.failure = Some(failure));
            }
        });
        receiver
    }

    /// Removes a window if it has no subscriber. Returns whether it has done so.
    fn close_unused(&self, module: &str) -> bool {
        let mut windows = self.0.lock();
        let is_unused = windows.get(module).is_some_and(|window| window.is_closed());
        is_unused && windows.remove(module).is_some()
    }
}

/// Fills a window until it has no subscriber.
async fn fill(
    shared: &Shared,
    module: &str,
    window: &watch::Sender<Window>,
    begun: EventPosition,
) -> Result<(), Failure> {
    let mut cursor = ChangeCursor::at(begun.next_lsn());
    let (machine, mut next_beat) = (&shared.machine, Instant::now() + HEARTBEAT);
    let (mut applied, mut checked) = (machine.subscribe(), None);
    while !shared.windows.close_unused(module) {
        machine.usable()?;
        let (lsn, mut events) = (*applied.borrow_and_update(), Vec::new());
        if cursor.lsn <= lsn {
            let read = shared.reader(module, cursor, READ_BYTES, &shared.memory);
            (events, cursor) = blocking(read).await?;
        }
        // After a change of the accounts or of the module, subscribers check their privileges.
        let view = machine.view();
        let accounts = Arc::clone(view.accounts());
        let since = view.module(Some(module)).map(|active| active.since);
        let before = checked.replace((Arc::clone(&accounts), since));
        let is_same = before.is_some_and(|it| Arc::ptr_eq(&it.0, &accounts) && it.1 == since);
        if is_same {
            drop(view);
        } else {
            let module = module.to_owned();
            blocking(move || check_same_rows(&view, &module, begun)).await?;
        }
        let is_beat = Instant::now() >= next_beat;
        if is_beat {
            next_beat = Instant::now() + HEARTBEAT;
        }
        let wakes = !events.is_empty() || is_beat || !is_same;
        window.send_if_modified(|window| {
            window.extend(events, cursor);
            window.beats += u64::from(is_beat);
            wakes
        });
        if cursor.lsn > lsn {
            let woken = if wakes { window.receiver_count() as u32 } else { 0 };
            sleep(PAUSE_MIN.max(PAUSE_PER_SUBSCRIBER * woken)).await;
            if let Ok(Err(_)) = timeout(CHECK_INTERVAL, applied.changed()).await {
                return Err(Failure::of(errors::SHUTTING_DOWN, "this frontend has stopped"));
            }
        }
    }
    Ok(())
}
