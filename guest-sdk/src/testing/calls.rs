//! Calls the functions of a service, and reads its live events, as an application does.

use quorate_wire::api::LiveBody;
use quorate_wire::{Body, Codec, Failure, HttpRequest};
use serde_json::Value as Json;

use super::Harness;
use crate::machine::{Machine, Request};

impl<M: Machine> Harness<M> {
    /// Calls a command or a query with an object of arguments, and returns its result.
    ///
    /// # Errors
    /// Returns the refusal of the module.
    ///
    /// # Panics
    /// Also panics if the module does not answer with JSON.
    pub fn call(&mut self, name: &str, arguments: Json) -> Result<Json, Failure> {
        let request = HttpRequest {
            method: "POST".to_owned(),
            path: format!("/{name}"),
            body: arguments.to_string().into_bytes(),
            ..HttpRequest::default()
        };
        let Body::Http(answer) = self.request(Request::Http(&request))?.body else {
            panic!("'{name}' has given no HTTP answer");
        };
        Ok(serde_json::from_slice(&self.body(&answer)).expect("a call answers with JSON"))
    }

    /// Returns the events of a live topic that the [`caller`](Self::caller) can see.
    ///
    /// # Panics
    /// Panics if the module does not declare the topic, because a cluster would send no event.
    pub fn live_events(&self, topic: &str) -> Vec<Json> {
        let is_declared = M::api().is_some_and(|api| api.topic(topic).is_some());
        assert!(is_declared, "the module declares no live topic '{topic}'");
        let events = self.events.iter().filter(|event| event.topic == topic);
        let bodies = events.filter_map(|event| LiveBody::unpack(&event.body).ok());
        let seen = bodies.filter(|body| body.audience.includes(self.caller.id, &self.caller.roles));
        seen.map(|body| serde_json::from_str(&body.json).expect("an event is JSON")).collect()
    }
}
