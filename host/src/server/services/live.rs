//! The live events of modules, for the subscribers of this frontend.
//!
//! One task for each module reads the change feed into a [window](window) of recent events, which
//! all its subscribers share. A subscriber that is further behind reads the feed itself. Both read
//! the same record, so a position is valid on every frontend.

mod window;

use std::sync::Arc;

use futures_util::{StreamExt, stream};
use quorate_wire::{Failure, errors};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use self::window::{Window, Windows};
use super::blocking;
use super::stream_places::StreamPlace;
use crate::cluster::{Cluster, Outage};
use crate::incoming::{FairSemaphore, PerUser};
use crate::query::Memory;
use crate::session::{LiveBatch, LiveEvent, Messages};
use crate::state_machine::{CHANGE_FEED, ChangeCursor, ChangesError, Machine, MachineView};
use crate::types::{EventPosition, LogPosition};

/// Maximum bytes of events in memory. Beyond it, the streams that need the disk end. Those of one
/// user end at three quarters.
const MEMORY_BYTES_MAX: usize = 256 << 20;
/// The bytes that a subscriber gets at once. One event, or one row of the feed, may be larger.
const BATCH_BYTES: usize = 32 << 10;
/// Maximum number of rows in one read of the feed.
const READ_ROWS: usize = 512;
/// Maximum number of subscribers that read the feed at the same time. Others wait for their turn.
/// One user leaves a turn to the others.
const READERS_MAX: usize = 3;

/// Starts the streams of live events.
pub struct LiveEvents(Arc<Shared>);

struct Shared {
    machine: Machine,
    outage: Outage,
    stop: CancellationToken,
    memory: Arc<Memory>,
    /// The part of `memory` that each user with a stream has.
    user_memory: PerUser<Memory>,
    readers: FairSemaphore,
    windows: Windows,
}

impl LiveEvents {
    pub fn of(cluster: &Cluster, clients: &Arc<Memory>, stop: CancellationToken) -> Self {
        Self(Arc::new(Shared {
            machine: cluster.machine().clone(),
            outage: cluster.outage().clone(),
            stop,
            memory: clients.part("memory for live events", MEMORY_BYTES_MAX, 0),
            user_memory: PerUser::default(),
            readers: FairSemaphore::new(READERS_MAX, READERS_MAX - 1),
            windows: Windows::default(),
        }))
    }

    /// Starts a stream for a user. This frontend must have applied all acknowledged entries.
    pub async fn follow(
        &self,
        module: String,
        user: u64,
        place: StreamPlace,
        after: Option<EventPosition>,
    ) -> Result<Messages<LiveBatch>, Failure> {
        let shared = &self.0;
        shared.machine.usable()?;
        let (view, name) = (shared.machine.view(), module.clone());
        let position = shared.in_turn(user, move || start(&view, &name, after)).await?;
        let mut window = Windows::watch(shared, &module);
        window.mark_changed();
        let beats = window.borrow().beats;

        let limit = "memory for the live events of one user";
        let own_part = || shared.memory.part(limit, MEMORY_BYTES_MAX / 4 * 3, 0);
        let memory = shared.user_memory.get(user, own_part);
        let greeting =
            LiveBatch { events: Vec::new(), heartbeat: Some(position), memory: memory.clone() };
        let subscriber = Subscriber {
            shared: Arc::clone(shared),
            _place: place,
            user,
            memory,
            module,
            position,
            cursor: None,
            window,
            beats,
        };
        let batches = stream::unfold(subscriber, async |mut it| Some((it.next().await, it)));
        Ok(stream::iter([Ok(greeting)]).chain(batches).boxed())
    }
}

impl Shared {
    /// Runs a subscriber's read of the disk.
    async fn in_turn<T: Send + 'static>(
        &self,
        user: u64,
        read: impl FnOnce() -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let _turn = self.readers.acquire(user).await;
        blocking(read).await
    }

    /// Returns the work that reads the next events of a module, and the cursor after them. `memory`
    /// is charged with the events.
    fn reader(
        &self,
        module: &str,
        mut cursor: ChangeCursor,
        bytes_max: usize,
        memory: &Arc<Memory>,
    ) -> impl FnOnce() -> Result<(Vec<Arc<LiveEvent>>, ChangeCursor), Failure> + use<> {
        let (machine, module, memory) = (self.machine.clone(), module.to_owned(), memory.clone());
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
    user: u64,
    /// The user's part of the memory, for the events that are not in the window.
    memory: Arc<Memory>,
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
        Ok(LiveBatch { events, heartbeat, memory: Arc::clone(&self.memory) })
    }

    async fn read(&mut self) -> Result<window::Taken, Failure> {
        let (shared, from) = (&self.shared, self.position);
        let cursor = self.cursor.unwrap_or(ChangeCursor::at(from.next_lsn()));
        let read = shared.reader(&self.module, cursor, BATCH_BYTES, &self.memory);

        // The part of a user that holds nothing does not look at the whole.
        let (all, own) = (shared.memory.clone(), self.memory.clone());
        let full = |_| Failure::of(errors::BUSY, "slow subscribers fill the memory; connect again");
        let read = move || all.check().and(own.check()).map_err(full).and_then(|()| read());
        let (mut events, cursor) = shared.in_turn(self.user, read).await?;
        self.cursor = Some(cursor);
        let reached = window::reached(from, &events, cursor);
        events.retain(|event| event.position > from);
        Ok((events, reached, true))
    }
}
