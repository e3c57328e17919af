//! Events for applications.

use std::marker::PhantomData;

use quorate_wire::api::{Audience, LiveBody};
use quorate_wire::{Api, Codec};

use super::data::{Data, Types, field};
use crate::store::WriteStore;

/// A kind of event that users of the module can follow, as JSON over Server-Sent Events.
///
/// The attribute `service` declares each constant of this type in its `mod`. A machine that is
/// written by hand calls [`declare`](Self::declare). If a command fails, its events are dropped. A
/// command that emits more than 1024 events or 1 MiB traps.
pub struct LiveTopic<T> {
    name: &'static str,
    body: PhantomData<fn() -> T>,
}

impl<T: Data> LiveTopic<T> {
    /// Creates a topic. Its name has letters, digits, `_` and `-`.
    pub const fn new(name: &'static str) -> Self {
        Self { name, body: PhantomData }
    }

    /// Returns the name of the topic.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Sends an event to all users with the privilege `USE MODULE`, also in a guarded service.
    pub fn publish(&self, store: &mut dyn WriteStore, event: &T) {
        self.emit(store, Audience::All, event);
    }

    /// Sends an event only to some users. `accounts` has numbers of users, such as
    /// `context.caller.id`, and numbers of roles, which count while they are active. Every user
    /// has the role [`PUBLIC`](crate::roles::PUBLIC).
    pub fn publish_to(&self, store: &mut dyn WriteStore, accounts: &[u64], event: &T) {
        self.emit(store, Audience::Only(accounts.to_vec()), event);
    }

    /// Adds the topic to the result of [`Machine::api`](crate::Machine::api).
    pub fn declare(&self, api: &mut Api) {
        let mut types = Types::default();
        api.topics.push(field(self.name, "", T::shape(&mut types)));
        types.named.retain(|named| !api.types.contains(named));
        api.types.append(&mut types.named);
    }

    fn emit(&self, store: &mut dyn WriteStore, audience: Audience, event: &T) {
        emit_live(store, self.name, audience, event.to_json());
    }

    #[doc(hidden)]
    pub fn shape(&self, types: &mut Types) -> quorate_wire::api::Shape {
        T::shape(types)
    }
}

/// Sends the JSON of a live event.
pub fn emit_live(store: &mut dyn WriteStore, topic: &str, audience: Audience, json: String) {
    store.emit(topic, &[], &LiveBody { audience, json }.pack());
}
