//! Calls and watches the functions of a service, and reads its live events, as an application does.

use quorate_wire::api::LiveBody;
use quorate_wire::{Body, Codec, Failure, HttpRequest, Reply};
use serde_json::Value as Json;

use super::Harness;
use super::watches::WatchedQuery;
use crate::machine::{Machine, Request};

/// A query that a test [watches](Harness::watch).
#[derive(Debug)]
pub struct Watch {
    /// The position among the watched queries of the harness.
    position: usize,
    /// The number of results that the test has taken.
    taken: usize,
}

impl Watch {
    /// Returns the next result that a subscriber would get, or `None` if it has got all. The first
    /// is that at the time of [`Harness::watch`], and each other differs from the one before it.
    /// `harness` may also be one that [`Harness::activate`] or [`Harness::serve`] has returned
    /// since.
    ///
    /// # Panics
    /// Panics if the harness does not watch the query.
    pub fn next<M: Machine>(&mut self, harness: &mut Harness<M>) -> Option<Result<Json, Failure>> {
        harness.refresh_watched();
        let query = harness.watched.get(self.position).expect("another harness has this watch");
        let result = query.results.get(self.taken)?.clone();
        self.taken += 1;
        Some(result.map(|reply| harness.json_of(reply)))
    }
}

impl<M: Machine> Harness<M> {
    /// Calls a command or a query with an object of arguments, and returns its result.
    ///
    /// # Errors
    /// Returns the refusal of the module.
    ///
    /// # Panics
    /// Also panics if the module does not answer with JSON.
    pub fn call(&mut self, name: &str, arguments: Json) -> Result<Json, Failure> {
        let reply = self.request(Request::Http(&request_of(name, &arguments)))?;
        Ok(self.json_of(reply))
    }

    /// Watches a query as the present [`caller`](Self::caller). [`Watch::next`] returns its
    /// results.
    ///
    /// As on a cluster, the query runs again only if a row that it has read changes, if the
    /// accounts or the version change, or if the time has come that it has named with
    /// [`valid_until`](crate::Context::valid_until). Without that call, a query that may read the
    /// clock runs again after a second.
    ///
    /// # Panics
    /// A panic of the query, which a cluster would send as an error, ends the test.
    pub fn watch(&mut self, name: &str, arguments: Json) -> Watch {
        self.watched.push(WatchedQuery::new(request_of(name, &arguments), self.caller.clone()));
        self.refresh_watched();
        Watch { position: self.watched.len() - 1, taken: 0 }
    }

    fn json_of(&self, reply: Reply) -> Json {
        let Body::Http(answer) = reply.body else { panic!("the call has given no HTTP answer") };
        serde_json::from_slice(&self.body(&answer)).expect("a call answers with JSON")
    }

    /// Returns the events of a live topic that the [`caller`](Self::caller) can see.
    ///
    /// # Panics
    /// Panics if the module does not declare the topic, because a cluster would send no event.
    pub fn live_events(&self, topic: &str) -> Vec<Json> {
        let is_declared = M::api().is_some_and(|api| api.topic(topic).is_some());
        assert!(is_declared, "the module declares no live topic '{topic}'");
        if self.caller.is_visitor() {
            return Vec::new();
        }

        let events = self.events.iter().filter(|event| event.topic == topic);
        let bodies = events.filter_map(|event| LiveBody::unpack(&event.body).ok());
        let seen = bodies.filter(|body| body.audience.includes(self.caller.id, &self.caller.roles));
        seen.map(|body| serde_json::from_str(&body.json).expect("an event is JSON")).collect()
    }
}

fn request_of(name: &str, arguments: &Json) -> HttpRequest {
    HttpRequest {
        method: "POST".to_owned(),
        path: format!("/{name}"),
        body: arguments.to_string().into_bytes(),
        ..HttpRequest::default()
    }
}
