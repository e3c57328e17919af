//! Repeats a write of the log or of the state that the disk has refused for lack of room.

use std::sync::OnceLock;
use std::time::{Duration, Instant};

use super::{DiskError, StorageErrorKind};

/// The time for which a write is repeated while the disk lacks room, and the pause in between.
const ROOM_PATIENCE: Duration = Duration::from_secs(20);
const ROOM_PAUSE: Duration = Duration::from_millis(500);

/// The function with which a frontend makes room. Offline tools set none, and repeat nothing.
#[derive(Default)]
pub(super) struct RoomMaker(OnceLock<Box<dyn Fn() + Send + Sync>>);

impl RoomMaker {
    pub fn set(&self, make_room: impl Fn() + Send + Sync + 'static) {
        self.0.get_or_init(|| Box::new(make_room));
    }

    pub fn is_set(&self) -> bool {
        self.0.get().is_some()
    }

    /// Makes room if `error` is a lack of room. Returns whether the write should be repeated.
    pub fn answer(&self, error: &DiskError) -> bool {
        let Some(make_room) = self.0.get() else { return false };
        if error.kind != StorageErrorKind::Full {
            return false;
        }

        crate::logging::warn!("a write to {} waits for room: {}", error.path, error.reason);
        make_room();
        std::thread::sleep(ROOM_PAUSE);
        true
    }

    /// Calls `attempt` while the last write has failed for lack of room, but not for ever.
    pub fn repeat(
        &self,
        mut result: Result<(), DiskError>,
        mut attempt: impl FnMut() -> Result<(), DiskError>,
    ) -> Result<(), DiskError> {
        let began = Instant::now();
        while let Err(error) = &result
            && began.elapsed() < ROOM_PATIENCE
            && self.answer(error)
        {
            result = attempt();
        }
        result
    }
}
