//! The live events of modules, for the subscribers of this frontend.
//!
//! One task for each module reads the change feed into a [window](window) of recent events, which
//! all its subscribers share. A subscriber that is further behind reads the feed itself. Both read
//! the same record, so a position is valid on every frontend.

mod window;

use std::sync::Arc;

use futures_util::{StreamExt, stream};
use quorate_wire::{Failure, errors};
use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;

use self::window::{Window, Windows};
use super::blocking;
use super::stream_places::StreamPlace;
use crate::cluster::{Cluster, Outage};
use crate::query::Memory;
use crate::session::{LiveBatch, LiveEvent, Messages};
use crate::state_machine::{CHANGE_FEED, ChangeCursor, ChangesError, Machine, MachineView};
use crate::types::{EventPosition, LogPosition};

/// Maximum bytes of events in memory. Beyond it, the streams that need the disk end.
const MEMORY_BYTES_MAX: usize = 256 << 20;
/// The bytes that a subscriber gets at once. One event, or one row of the feed, may be larger.
const BATCH_BYTES: usize = 32 << 10;
/// Maximum number of rows in one read of the feed.
const READ_ROWS: usize = 512;
/// Maximum number of subscribers that read the feed at the same time. Others wait for their turn.
const READERS_MAX: usize = 2;

/// Starts the streams of live events.
pub struct LiveEvents(Arc<Shared>);

struct Shared {
    machine: Machine,
    outage: Outage,
    stop: CancellationToken,
    memory: Arc<Memory>,
    readers: Semaphore,
    windows: Windows,
}

impl LiveEvents {
    pub fn of(cluster: &Cluster, clients: &Arc<Memory>, stop: CancellationToken) -> Self {
        Self(Arc::new(Shared {
            machine: cluster.machine().clone(),
            outage: cluster.outage().clone(),
            stop,
            memory: clients.part("memory for live events", MEMORY_BYTES_MAX, 0),
            readers: Semaphore::new(READERS_MAX),
            windows: Windows::default(),
        }))
    }

    /// Starts a stream for a user. This frontend must have applied all acknowledged entries.
    pub async fn follow(
        &self,
        module: String,
        place: StreamPlace,
        after: Option<EventPosition>,
    ) -> Result<Messages<LiveBatch>, Failure> {
        let shared = &self.0;
        shared.machine.usable()?;
        let (view, name) = (shared.machine.view(), module.clone());
        let position = shared.in_turn(move || start(&view, &name, after)).await?;
        let mut window = Windows::watch(shared, &module);
        window.mark_changed();
        let beats = window.borrow().beats;
        let greeting = LiveBatch {
            events: Vec::new(),
            heartbeat: Some(position),
            memory: shared.memory.clone(),
        };
        let shared = Arc::clone(shared);
        let subscriber =
            Subscriber { shared, _place: place, module, position, cursor: None, window, beats };
        let batches = stream::unfold(subscriber, async |mut it| Some((it.next().await, it)));
        Ok(stream::iter([Ok(greeting)]).chain(batches).boxed())
    }
}

impl Shared {
    /// Runs a subscriber's read of the disk.
    async fn in_turn<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let _turn = self.readers.acquire().await;
        blocking(read).await
    }

    /// Returns the work that reads the next events of a module, and the cursor after them.
    fn reader(
        &self,
        module: &str,
        mut cursor: ChangeCursor,
        bytes_max: usize,
    ) -> impl FnOnce() -> Result<(Vec<Arc<LiveEvent>>, ChangeCursor), Failure> + use<> {
        let (machine, module, memory) =
            (self.machine.clone(), module.to_owned(), self.memory.clone());
        move || {
            let read = machine.view().live_events(&module, &mut cursor, READ_ROWS, bytes_max);
            let events = read.map_err(unread)?.into_iter();
            Ok((events.map(|event| Arc::new(LiveEvent::new(event, &memory))).collect(), cursor))
        }
    }
}

/// Returns the position at which a stream begins, if this frontend has all events after it.
fn start(
    view: &MachineView,
    module: &str,
    after: Option<EventPosition>,
) -> Result<EventPosition, Failure> {
    if !view.records_changes() {
        return Err(unread(ChangesError::Off));
    }
    let history @ (cluster, generation) = view.cluster().unwrap_or_default();
    let Some(after) = after else { return Ok(EventPosition::after_entry(history, view.lsn())) };
    let recoveries = view.recoveries().map_err(|error| unread(error.into()))?;
    let entry = LogPosition { generation: after.generation, lsn: after.lsn };
    if after.cluster != cluster || after.generation > generation {
        return Err(gap("the position is from another cluster"));
    }
    if after.lsn > view.lsn() || recoveries.iter().any(|recovery| recovery.has_removed(&entry)) {
        return Err(gap("the position is not in the history of this cluster, as after a restore"));
    }
    check_same_rows(view, module, after)?;
    let (wanted, first) = (after.next_lsn(), view.first_changes());
    match first.map_err(|error| unread(error.into()))? {
        first if wanted < first => Err(unread(ChangesError::Gone { wanted, first })),
        _ => Ok(after.in_generation(generation)),
    }
}

/// Refuses a position that an earlier module with this name has given out.
fn check_same_rows(view: &MachineView, module: &str, at: EventPosition) -> Result<(), Failure> {
    match view.rows_since(module).map_err(|error| unread(error.into()))? {
        Some(since) if at.lsn < since => Err(gap("the position is older than the module's rows")),
        _ => Ok(()),
    }
}

fn gap(reason: &str) -> Failure {
    let message = format!(
        "events are missing: {reason}. Read the state again with a query, and follow from the \
         Quorate-Position of its answer"
    );
    Failure::of(errors::CHANGES_GONE, message)
}

fn unread(error: ChangesError) -> Failure {
    match error {
        ChangesError::Gone { .. } => gap(&error.to_string()),
        ChangesError::Off => {
            let cure = format!("ADMIN SET FRONTEND CONFIG (\"{CHANGE_FEED}\" = \"true\")");
            Failure::of(errors::UNSUPPORTED, format!("{error}; live events need {cure}"))
        }
        ChangesError::View(error) => {
            Failure::of(errors::BUSY, format!("{error}; use another frontend"))
        }
    }
}

/// The progress of one stream.
struct Subscriber {
    shared: Arc<Shared>,
    _place: StreamPlace,
    module: String,
    /// The client has got all events up to here.
    position: EventPosition,
    /// The next row of the feed, while the subscriber is behind the window.
    cursor: Option<ChangeCursor>,
    window: watch::Receiver<Window>,
    /// The number of the last heartbeat that the client has got.
    beats: u64,
}

impl Subscriber {
    /// Waits until there are events, a heartbeat, or a reason to check the client's privileges.
    async fn next(&mut self) -> Result<LiveBatch, Failure> {
        // The task of a window leaves a failure in it before it ends.
        let _ = self.window.changed().await;
        let (recent, beats) = {
            let window = self.window.borrow_and_update();
            (window.after(self.position, BATCH_BYTES)?, window.beats)
        };
        let (events, reached, has_more) = match recent {
            Some(recent) => {
                self.cursor = None;
                recent
            }
            None => self.read().await?,
        };
        if has_more {
            self.window.mark_changed();
        }
        self.position = self.position.max(reached);
        let is_beat = std::mem::replace(&mut self.beats, beats) != beats;
        let heartbeat = is_beat.then_some(self.position);
        Ok(LiveBatch { events, heartbeat, memory: Arc::clone(&self.shared.memory) })
    }

    async fn read(&mut self) -> Result<window::Taken, Failure> {
        let (shared, from) = (&self.shared, self.position);
        let cursor = self.cursor.unwrap_or(ChangeCursor::at(from.next_lsn()));
        let (memory, read) =
            (shared.memory.clone(), shared.reader(&self.module, cursor, BATCH_BYTES));
        let full = |_| Failure::of(errors::BUSY, "slow subscribers fill the memory; connect again");
        let read = move || memory.check().map_err(full).and_then(|()| read());
        let (mut events, cursor) = shared.in_turn(read).await?;
        self.cursor = Some(cursor);
        let reached = window::reached(from, &events, cursor);
        events.retain(|event| event.position > from);
        Ok((events, reached, true))
    }
}
