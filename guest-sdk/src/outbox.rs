//! Calls to other services, and their webhooks. A service that uses either needs release 0.7.0.
//!
//! A request is stored with the other writes of its command. The cluster sends it, and the function
//! with the attribute `answer` takes effect exactly once.
//!
//! ```
//! # use quorate_guest::{*, outbox::Answer, testing::Harness};
//! #[service]
//! mod shop {
//!     use quorate_guest::outbox::{Answer, Outbox, Request};
//!     use quorate_guest::*;
//!
//!     const PAID: Table<u64, bool> = Table::new(1);
//!     const CHARGES: Outbox<u64, ()> = Outbox::new("charges", "payments").repeat_for_hours(23);
//!
//!     #[command]
//!     fn buy(store: &mut dyn WriteStore, order: u64, cents: u32) -> Result<(), Failure> {
//!         CHARGES.send(store, &order, &(), Request::post("/charges").json(&cents))
//!     }
//!
//!     #[answer(CHARGES)]
//!     fn charged(store: &mut dyn WriteStore, order: u64, _: (), answer: Answer) {
//!         PAID.put(store, &order, &matches!(answer, Answer::Status(200..300, _)));
//!     }
//! }
//!
//! # fn main() -> Result<(), Failure> {
//! let mut shop = Harness::<shop::Module>::new();
//! shop.text("CALL buy(7, 1200)")?;
//! let charge = shop.requests().remove(0);
//! assert_eq!(charge.request.body, b"1200");
//! shop.answer(&charge, Answer::Status(201, Default::default()))?;
//! # Ok(()) }
//! ```

use std::marker::PhantomData;

use quorate_wire::outbound::{
    Admission, OutboundRequest, OutboxDeclaration, OutboxEntry, REPEAT_HOURS_MAX,
};
pub use quorate_wire::outbound::{Answer, Response, Webhook};
use quorate_wire::{Codec, Failure, Header, errors};

use crate::key::Key;
use crate::service::Data;
use crate::store::WriteStore;

/// Requests to one receiver, with keys of the type `K`. A payload of the type `P` waits with each
/// request, for its handler.
pub struct Outbox<K, P> {
    name: &'static str,
    receiver: &'static str,
    repeat_hours: u32,
    types: PhantomData<fn() -> (K, P)>,
}

impl<K: Key, P: Codec> Outbox<K, P> {
    /// Creates an outbox whose requests leave at most once. They wait under `name`. `receiver` is a
    /// section in the operator's file of receivers. Both have letters, digits, `_` and `-`.
    pub const fn new(name: &'static str, receiver: &'static str) -> Self {
        Self { name, receiver, repeat_hours: 0, types: PhantomData }
    }

    /// Repeats a request after a lost answer and after the statuses 408, 429 and 5xx. The receiver
    /// must honour `Idempotency-Key` for longer than this time. After it, the answer is
    /// [`Answer::Unknown`].
    ///
    /// # Panics
    /// Panics if the time exceeds 30 days.
    #[must_use]
    pub const fn repeat_for_hours(self, hours: u32) -> Self {
        assert!(hours <= REPEAT_HOURS_MAX, "a request can be repeated for at most 720 hours");
        Self { name: self.name, receiver: self.receiver, repeat_hours: hours, types: PhantomData }
    }

    /// Stores a request. Requests have no order; to get one, send the next from the handler.
    ///
    /// The key names one effect, and the header `Idempotency-Key` is a hash of it. So a job must
    /// not take it from its context: after a restore, the job runs again with another seed.
    ///
    /// # Errors
    /// Fails if a request with this key has not been handled yet, if too many wait for the
    /// receiver, or if a part exceeds its [limit](quorate_wire::outbound).
    pub fn send(
        &self,
        store: &mut dyn WriteStore,
        key: &K,
        payload: &P,
        Request(request): Request,
    ) -> Result<(), Failure> {
        let (outbox, payload) = (self.declaration(), payload.pack());
        let mut entry = OutboxEntry { outbox, key: Vec::new(), payload, request };
        key.encode_key(&mut entry.key);
        if let Some((part, bytes_max)) = entry.oversized_part() {
            let message = format!("{part} may have {bytes_max} bytes; send a smaller one");
            return Err(Failure::of(errors::TOO_LARGE, message));
        }

        let Self { name, receiver, .. } = self;
        match store_entry(store, &entry) {
            Admission::Stored => Ok(()),
            Admission::KeyInUse => {
                let message = format!("outbox '{name}' still has a request with this key");
                Err(Failure::of(errors::DUPLICATE, message))
            }
            Admission::Full => {
                let message = format!("too many requests wait for '{receiver}'; try again later");
                Err(Failure::of(errors::BUSY, message))
            }
        }
    }

    pub(crate) fn declaration(&self) -> OutboxDeclaration {
        let (name, receiver) = (self.name.to_owned(), self.receiver.to_owned());
        OutboxDeclaration { name, receiver, repeat_hours: self.repeat_hours }
    }
}

/// A method of the store would make every module import the function.
#[cfg(target_family = "wasm")]
fn store_entry(_: &mut dyn WriteStore, entry: &OutboxEntry) -> Admission {
    use crate::glue::bindings::quorate::outbox::outbox as host;

    match host::send(&entry.pack()) {
        host::Admission::Stored => Admission::Stored,
        host::Admission::KeyInUse => Admission::KeyInUse,
        host::Admission::Full => Admission::Full,
    }
}

#[cfg(not(target_family = "wasm"))]
fn store_entry(store: &mut dyn WriteStore, entry: &OutboxEntry) -> Admission {
    store.native_send(entry)
}

/// An HTTP request. Its path lies below the URL of the receiver, which adds its own secrets. If the
/// path or a header is not allowed, the answer is [`Answer::NotSent`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Request(OutboundRequest);

impl Request {
    /// Creates a request without headers and body. The path may have a query.
    pub fn new(method: &str, path: impl Into<String>) -> Self {
        let (method, path) = (method.to_owned(), path.into());
        Self(OutboundRequest { method, path, headers: Vec::new(), body: Vec::new() })
    }

    /// Creates a request with the method `GET`.
    pub fn get(path: impl Into<String>) -> Self {
        Self::new("GET", path)
    }

    /// Creates a request with the method `POST`.
    pub fn post(path: impl Into<String>) -> Self {
        Self::new("POST", path)
    }

    /// Sets a header, in place of an earlier one with this name.
    pub fn header(mut self, name: &str, value: impl Into<String>) -> Self {
        let name = name.to_ascii_lowercase();
        self.0.headers.retain(|header| header.name != name);
        self.0.headers.push(Header { name, value: value.into() });
        self
    }

    /// Sets the body.
    pub fn body(mut self, body: impl Into<Vec<u8>>) -> Self {
        self.0.body = body.into();
        self
    }

    /// Sets the body to a value as JSON, and the header `Content-Type`.
    pub fn json(self, value: &impl Data) -> Self {
        self.header("content-type", "application/json").body(value.to_json())
    }
}
