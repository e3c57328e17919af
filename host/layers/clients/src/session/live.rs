//! Sends one user the live events of a module, as Server-Sent Events.
//!
//! A follower has no queue. It asks for the next events when the server has sent the last ones, so
//! a slow client holds one chunk and delays nobody.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use quorate_wire::api::{Audience, failure_json};
use quorate_wire::{Failure, errors};
use tokio::sync::oneshot;

use super::identity::Identity;
use super::{Application, Messages, Sessions, keep_with};
use crate::query::{Held, Memory};
use crate::state_machine::RecordedEvent;
use crate::types::EventPosition;

/// The names of the host's own events. No topic has a dot in its name.
pub(crate) const POSITION_EVENT: &str = "quorate.position";
pub(crate) const ERROR_EVENT: &str = "quorate.error";

/// An event, ready to be sent to any number of followers.
pub struct LiveEvent {
    /// The position after the event, which clients get as its id.
    pub position: EventPosition,
    topic: String,
    audience: Audience,
    /// The lines of the event. They are charged until the last follower has sent them.
    lines: Bytes,
}

impl LiveEvent {
    /// Writes the lines of an event, and charges `memory` with them.
    pub fn new(event: RecordedEvent, memory: &Arc<Memory>) -> Self {
        let RecordedEvent { position, topic, audience, json } = event;
        let mut lines = format!("id: {position}\nevent: {topic}\ndata: ").into_bytes();
        // JSON has line ends only as white space. Here they would end the field.
        lines.extend(json.iter().map(|byte| if b"\r\n".contains(byte) { b' ' } else { *byte }));
        lines.extend(b"\n\n");
        let mut event = Self { position, topic, audience, lines: lines.into() };
        let held = Held::existing(memory, event.size());
        event.lines = keep_with(event.lines, held);
        event
    }

    /// Returns the approximate bytes of memory that the event takes.
    pub fn size(&self) -> usize {
        let accounts = match &self.audience {
            Audience::All => 0,
            Audience::Only(accounts) => size_of_val(&accounts[..]),
        };
        2 * size_of::<Self>() + self.topic.len() + accounts + self.lines.len()
    }
}

/// The next events of a module, for any user. It may be empty.
pub struct LiveBatch {
    /// In the order of the log. Each follower still filters them by topic and audience.
    pub events: Vec<Arc<LiveEvent>>,
    /// The position after the batch, if the client should get it as a sign of life.
    pub heartbeat: Option<EventPosition>,
    /// The account of the memory for live events.
    pub memory: Arc<Memory>,
}

/// A client that follows events.
pub(crate) struct Follower {
    pub(super) sessions: Arc<Sessions>,
    pub(super) identity: Identity,
    pub(super) module: String,
    /// The topics that the client wants. Empty for all.
    pub(super) topics: Vec<String>,
    pub(super) batches: Messages<LiveBatch>,
}

impl Follower {
    pub(super) fn check_topics(of: &Application, topics: &[String]) -> Result<(), Failure> {
        let Some(unknown) = topics.iter().find(|name| of.api.topic(name).is_none()) else {
            return Ok(());
        };
        let known: Vec<_> = of.api.topics.iter().map(|topic| topic.name.as_str()).collect();
        let message =
            format!("there is no live topic '{unknown}'; there are: {}", known.join(", "));
        Err(Failure::of(errors::NOT_FOUND, message))
    }

    /// Returns the body of the answer. Its last event is the error that has ended it.
    pub fn into_chunks(self) -> impl Stream<Item = Bytes> + Send {
        stream::unfold(Some((self, None::<oneshot::Receiver<()>>)), |state| async {
            let (mut follower, sent) = state?;
            if let Some(sent) = sent {
                // The server drops the chunk, and with it the sender.
                let _ = sent.await;
            }
            Some(match follower.next_chunk().await {
                Ok(chunk) => {
                    let (sender, sent) = oneshot::channel();
                    (keep_with(chunk, sender), Some((follower, Some(sent))))
                }
                Err(failure) => {
                    let json = failure_json(&failure);
                    (format!("event: {ERROR_EVENT}\ndata: {json}\n\n").into(), None)
                }
            })
        })
    }

    async fn next_chunk(&mut self) -> Result<Bytes, Failure> {
        loop {
            let aborted = || Failure::of(errors::SHUTTING_DOWN, "the stream was aborted");
            let LiveBatch { events, heartbeat, memory } =
                self.batches.next().await.ok_or_else(aborted)??;
            // The check follows the read, so no event after a REVOKE passes it.
            let has_grant = self.confirm()?.has_grant;
            let caller = self.identity.caller();
            let is_wanted = |topic| self.topics.is_empty() || self.topics.contains(topic);
            let seen = events.iter().filter(|event| {
                let is_addressed = match &event.audience {
                    Audience::All => has_grant,
                    chosen => chosen.includes(caller.id, &caller.roles),
                };
                is_wanted(&event.topic) && is_addressed
            });
            let mut parts: Vec<_> = seen.map(|event| event.lines.clone()).collect();
            // Events show life too, and a large one is sent without a copy only if it is alone.
            if let Some(at) = heartbeat.filter(|_| parts.len() != 1) {
                parts.push(format!("id: {at}\nevent: {POSITION_EVENT}\ndata: {{}}\n\n").into());
            }
            if parts.len() > 1 {
                let joined = parts.concat();
                let held = Held::existing(&memory, joined.len());
                return Ok(keep_with(joined.into(), held));
            }
            if let Some(only) = parts.pop() {
                return Ok(only);
            }
        }
    }

    /// Checks the login, the privilege and the topics in the state that this frontend has now.
    fn confirm(&mut self) -> Result<Application, Failure> {
        self.identity.confirm(self.sessions.logins())?;
        match self.sessions.backend().application(self.identity.caller(), Some(&self.module))? {
            Some(application) => {
                application.check_events()?;
                Self::check_topics(&application, &self.topics).map(|()| application)
            }
            None => {
                let message = "the version of the module that is active now has no live events";
                Err(Failure::of(errors::NOT_FOUND, message))
            }
        }
    }
}
