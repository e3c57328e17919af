//! Sends the results of one client's live queries.
//!
//! A stream has no queue. It asks for results when the server has sent the last ones. So a slow
//! client skips to the newest results, causes no runs meanwhile, and holds no view of the state.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use quorate_wire::{Failure, errors};
use tokio::time::{Instant, sleep_until};

use super::chunks::Event;
use super::open_streams::{Registration, WantedQueries};
use super::{Delivery, LiveResult, LiveResults, Subscription};
use crate::session::ERROR_EVENT;
use crate::session::identity::Identity;

const STREAM_EVENT: &str = "quorate.stream";
const RESULTS_EVENT: &str = "quorate.results";

/// The longest silence. Proxies close a silent connection after 30 or 60 seconds.
const HEARTBEAT: Duration = Duration::from_secs(10);

pub(super) struct ResultStream {
    registration: Registration,
    identity: Identity,
    subscription: Box<dyn Subscription>,
    delivery: Delivery,
    /// The revision in the last event, or `None` before the first one.
    sent_revision: Option<u64>,
    /// The digests of the query and of the result that the client has under each name.
    sent: BTreeMap<String, (blake3::Hash, blake3::Hash)>,
}

impl ResultStream {
    pub fn new(
        registration: Registration,
        identity: Identity,
        subscription: Box<dyn Subscription>,
        delivery: Delivery,
    ) -> Self {
        Self {
            registration,
            identity,
            subscription,
            delivery,
            sent_revision: None,
            sent: BTreeMap::new(),
        }
    }

    /// Returns the events. The last one is the error that has ended the stream.
    pub fn into_events(self) -> impl Stream<Item = Event> + Send {
        let id = &self.registration.id;
        let greeting = format!("event: {STREAM_EVENT}\ndata: {{\"stream\":\"{id}\"}}\n\n");
        let events = stream::unfold(Some(self), |stream| async {
            let mut stream = stream?;
            Some(match stream.next_event().await {
                Ok(event) => (event, Some(stream)),
                Err(failure) => (error_event(failure), None),
            })
        });
        stream::iter([Event::of_text(greeting)]).chain(events)
    }

    /// Waits until a result differs, the client has made a change, or a heartbeat is due. A run
    /// with the same result sends nothing: its timing could show a write to a hidden row.
    async fn next_event(&mut self) -> Result<Event, Failure> {
        let heartbeat = Instant::now() + HEARTBEAT;
        loop {
            if self.sent_revision.is_some() {
                tokio::select! {
                    () = self.subscription.outdated() => {}
                    () = self.registration.stream.changed.notified() => {}
                    () = sleep_until(heartbeat) => {}
                }
            }
            let wanted = self.registration.stream.wanted();
            let is_changed = self.sent_revision != Some(wanted.revision);
            let LiveResults { position, results, is_burden } =
                self.refresh(&wanted, is_changed).await?;
            let differing = self.take_differing(&wanted, results);

            if is_changed || !differing.is_empty() || Instant::now() >= heartbeat {
                let revision = *self.sent_revision.insert(wanted.revision);
                let head = format!(
                    "id: {position}\nevent: {RESULTS_EVENT}\ndata: {{\"revision\":{revision},"
                );
                let parts = match self.delivery {
                    Delivery::Whole => as_members(head, differing),
                    Delivery::Patches => as_lines(head, differing),
                };
                return Ok(Event { parts, is_burden: Some(is_burden) });
            }
        }
    }

    /// Returns results that the user may still see.
    async fn refresh(
        &mut self,
        wanted: &WantedQueries,
        mut needs_newest: bool,
    ) -> Result<LiveResults, Failure> {
        let queries: Vec<_> = wanted.by_name.values().map(Arc::clone).collect();
        self.confirm()?;
        loop {
            let caller = self.identity.caller().clone();
            let results =
                self.subscription.refresh(&caller, &queries, needs_newest, self.delivery).await?;
            // The check follows the read, so no result after a REVOKE passes it.
            self.confirm()?;
            if *self.identity.caller() == caller {
                return Ok(results);
            }
            needs_newest = true;
        }
    }

    /// Checks the login and the privilege in the state that this frontend has now.
    fn confirm(&mut self) -> Result<(), Failure> {
        let Registration { sessions, stream, .. } = &self.registration;
        self.identity.confirm(sessions.logins())?;
        if sessions.backend().application(self.identity.caller(), Some(&stream.module))?.is_none() {
            let message = "the version of the module that is active now has no queries";
            return Err(Failure::of(errors::NOT_FOUND, message));
        }
        Ok(())
    }

    /// Returns the results that the client lacks, or their patches, and notes them as sent.
    fn take_differing<'a>(
        &mut self,
        wanted: &'a WantedQueries,
        results: Vec<LiveResult>,
    ) -> Vec<(&'a str, Bytes)> {
        assert_eq!(results.len(), wanted.by_name.len(), "each query has a result");
        self.sent.retain(|name, _| wanted.by_name.contains_key(name));

        let mut differing = Vec::new();
        for ((name, query), result) in wanted.by_name.iter().zip(results) {
            let digests = (query.digest, result.digest);
            if self.sent.get(name) != Some(&digests) {
                let patch = match self.sent.insert(name.clone(), digests) {
                    // A name that has passed to another query begins with a whole result.
                    Some((last_query, base))
                        if self.delivery == Delivery::Patches && last_query == query.digest =>
                    {
                        result.patch_from(base)
                    }
                    _ => None,
                };
                differing.push((name.as_str(), patch.unwrap_or(result.json)));
            }
        }
        differing
    }
}

/// Completes the text of an event, without a copy of its results.
fn as_members(head: String, results: Vec<(&str, Bytes)>) -> VecDeque<Bytes> {
    let mut parts = VecDeque::from([Bytes::from(head + "\"results\":{")]);
    for (index, (name, json)) in results.into_iter().enumerate() {
        let comma = if index == 0 { "" } else { "," };
        parts.extend([format!("{comma}{}:", serde_json::Value::from(name)).into(), json]);
    }
    parts.push_back("}}\n\n".into());
    parts
}

/// Completes the text of an event with a line for each result or patch. So the client sees the
/// exact text to which the next patch refers.
fn as_lines(head: String, results: Vec<(&str, Bytes)>) -> VecDeque<Bytes> {
    let names: serde_json::Value = results.iter().map(|(name, _)| *name).collect();
    let mut parts = VecDeque::from([Bytes::from(format!("{head}\"names\":{names}}}"))]);
    for (_, json) in results {
        parts.extend(["\ndata: ".into(), json]);
    }
    parts.push_back("\n\n".into());
    parts
}

/// Returns the last event of a stream. Its status tells a client whether another frontend can help.
fn error_event(failure: Failure) -> Event {
    let lasting = [(errors::ACCESS_DENIED, 401), (errors::DENIED, 403), (errors::NOT_FOUND, 404)];
    let status = lasting.iter().find(|(code, _)| code.is(&failure)).map_or(503, |it| it.1);
    let json = LiveResult::of_failure(status, failure).json;
    Event::of_text([format!("event: {ERROR_EVENT}\ndata: ").as_bytes(), &json, b"\n\n"].concat())
}
