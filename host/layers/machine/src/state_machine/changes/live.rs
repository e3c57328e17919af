//! Reads the live events of one module from the recorded changes.
//!
//! An event is live if the version that emitted it had declared its topic. The record says so, and
//! hence a later version cannot make the private events of an earlier one public.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_wire::api::Audience;

use super::{ChangeBody, ChangeCursor, ChangesError};
use crate::state_machine::{Activation, MachineView};
use crate::types::{EventPosition, Lsn, ViewError};

/// An event for applications.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedEvent {
    /// The position after the event.
    pub position: EventPosition,
    /// The module's live topic. Clients get it as the name of the event.
    pub topic: String,
    /// The accounts that may receive the event.
    pub audience: Audience,
    /// The data of the event, as the module has written it. It may contain line ends.
    pub json: Bytes,
}

/// The place of a live event in its entry.
struct EventPlace {
    /// The index of the command that has emitted it.
    command: u32,
    ordinal: u32,
}

/// The events of the entry that was asked for last. Each of its commands needs them for its answer.
#[derive(Default)]
pub(in crate::state_machine) struct LastEvents(Mutex<Option<(Lsn, Arc<[EventPlace]>)>>);

impl MachineView {
    /// Returns the LSN since which an active module has its rows, or a later one if the history is
    /// cut. Earlier events may be those of a purged module with the same name. Blocks.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn rows_since(&self, module: &str) -> Result<Option<Lsn>, ViewError> {
        let Some(active) = self.module(Some(module)) else { return Ok(None) };
        let attempts = Activation::load_all(self.store(), active.place())?;
        let new = attempts.iter().rfind(|it| it.has_switched() && it.schema_from.is_none());
        Ok(new.or(attempts.first()).map(|attempt| attempt.lsn.min(active.since)))
    }

    /// Returns the position after the command at `index` in the entry `lsn`. If this view lacks the
    /// changes of the entry, returns the position before the entry, which skips no event. Blocks.
    pub fn position_after_command(&self, lsn: Lsn, index: impl FnOnce() -> u32) -> EventPosition {
        let history = self.cluster().unwrap_or_default();
        let before = EventPosition::after_entry(history, Lsn(lsn.0.saturating_sub(1)));
        let Some(events) = self.events_of_entry(lsn) else { return before };

        let index = if events.is_empty() { 0 } else { index() };
        match events.iter().find(|event| event.command > index) {
            Some(EventPlace { ordinal: 0, .. }) => before,
            Some(next) => EventPosition::after_change(history, lsn, next.ordinal - 1),
            None => EventPosition::after_entry(history, lsn),
        }
    }

    /// Returns the places of the live events in an entry, if this view has its changes.
    fn events_of_entry(&self, lsn: Lsn) -> Option<Arc<[EventPlace]>> {
        if let Some((known, events)) = &*self.last_events().0.lock()
            && *known == lsn
        {
            return Some(Arc::clone(events));
        }

        let (mut cursor, mut places) = (ChangeCursor::at(lsn), Vec::new());
        while cursor.complete() < Some(lsn) {
            let (part, events) = self.parts(&mut cursor, 1, usize::MAX).ok()?.into_iter().next()?;
            places.extend(events.iter().map(|(at, _)| EventPlace {
                command: part.changes[*at].index,
                ordinal: part.ordinal + *at as u32,
            }));
        }
        let events = Arc::<[EventPlace]>::from(places);
        *self.last_events().0.lock() = Some((lsn, Arc::clone(&events)));
        Some(events)
    }

    /// Works as [`changes`](Self::changes), and returns only the live events of a module.
    ///
    /// # Errors
    /// As [`changes`](Self::changes).
    pub fn live_events(
        &self,
        wanted: &str,
        cursor: &mut ChangeCursor,
        rows_max: usize,
        bytes_max: usize,
    ) -> Result<Vec<RecordedEvent>, ChangesError> {
        let (history, mut events) = (self.cluster().unwrap_or_default(), Vec::new());
        for (part, audiences) in self.parts(cursor, rows_max, bytes_max)? {
            for (at, audience) in audiences {
                let what = match &part.changes[at].what {
                    ChangeBody::Beside(inner) => inner,
                    plain => plain,
                };
                if let ChangeBody::Event { module, topic, body, .. } = what
                    && module == wanted
                {
                    let ordinal = part.ordinal + at as u32;
                    let position = EventPosition::after_change(history, part.lsn, ordinal);
                    let (topic, json) = (topic.clone(), body.clone());
                    events.push(RecordedEvent { position, topic, audience, json });
                }
            }
        }
        Ok(events)
    }
}
