//! Live queries, as a client sees them: one stream of Server-Sent Events with the results of all
//! its queries, and requests that change these queries while the stream is open.
//!
//! This module knows the protocol and the login. A [`Subscription`] of the frontend decides when a
//! query runs. `docs/extend/live-queries.md` describes the protocol.

mod chunks;
mod open_streams;
mod patch;
mod request;
mod result;
mod stream;

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use quorate_wire::{Failure, HttpRequest};

pub(super) use self::open_streams::OpenStreams;
use self::request::WatchRequest;
pub use self::result::LiveResult;
use self::stream::ResultStream;
use super::identity::Identity;
use super::{Application, Call, FrontendServices, Session};
use crate::query::{Memory, Scope};
use crate::types::{Caller, EventPosition};

/// The path of live queries, within a service. No call can have this name.
pub(crate) const WATCH_PATH: &str = "/watch.json";

/// A query that a client watches.
pub struct LiveQuery {
    /// Equal for equal queries, however a client has formatted their arguments.
    pub digest: blake3::Hash,
    /// The call or statement that runs again when its result may have changed.
    pub kind: QueryKind,
}

/// The work that gives a live query its result.
pub enum QueryKind {
    /// A query of the service.
    Call(Call),
    /// A `SELECT` from the tables of the service. Its result is a digest of the rows, which tells
    /// the console when to read them again.
    Select {
        /// The scope of the client's session, in which the statement's names are resolved.
        scope: Box<Scope>,
        /// The text of the statement, as the console has sent it.
        sql: String,
    },
}

/// The results of all queries of a stream in one state.
pub struct LiveResults {
    /// The place in the history at which all these results hold.
    pub position: EventPosition,
    /// In the order of the queries.
    pub results: Vec<LiveResult>,
    /// Returns true once the results are outdated, and other streams need their memory.
    pub is_burden: Arc<dyn Fn() -> bool + Send + Sync>,
}

/// The form in which a client gets a result that differs from its last one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Delivery {
    /// The client gets the whole result, unless it has asked for patches.
    Whole,
    /// The client gets a patch if that is shorter.
    Patches,
}

impl Delivery {
    /// The wish is in the URL, because frontends of 0.6.0 refuse unknown members of the body.
    fn of(request: &HttpRequest) -> Self {
        let wants_patches = request.parameter("patches").is_some_and(|value| value == b"true");
        if wants_patches { Self::Patches } else { Self::Whole }
    }
}

/// The frontend's side of one stream.
pub trait Subscription: Send {
    /// Returns the account that pays for the memory of the stream.
    fn memory(&self) -> &Arc<Memory>;

    /// Returns the results at a position that is not before that of the last call. If
    /// `needs_newest`, the results show all that this frontend has applied by now. With
    /// [`Delivery::Patches`], they get patches from the results of the last call where that pays.
    ///
    /// # Errors
    /// Fails if the stream must end. The error of a query is its result.
    fn refresh<'a>(
        &'a mut self,
        caller: &'a Caller,
        queries: &'a [Arc<LiveQuery>],
        needs_newest: bool,
        delivery: Delivery,
    ) -> BoxFuture<'a, Result<LiveResults, Failure>>;

    /// Waits until a result of the last refresh, or a right of the caller, may have changed.
    fn outdated(&mut self) -> BoxFuture<'_, ()>;
}

/// The sender of a request for live queries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WatchClient {
    Application,
    /// May also watch a `SELECT`.
    Console,
}

/// The answer to a request for live queries.
pub(crate) enum WatchAnswer {
    /// The endless body of a new stream.
    Opened(BoxStream<'static, Bytes>),
    /// The JSON that confirms the change of an open stream.
    Changed(String),
}

impl Session {
    /// Opens a stream of live queries, or changes an open one. [`application`](Self::application)
    /// has waited for all acknowledged writes, so the stream's next results show them.
    pub(crate) fn watch(
        &mut self,
        services: &dyn FrontendServices,
        (application, client): (Application, WatchClient),
        request: &HttpRequest,
        began: Instant,
    ) -> Result<WatchAnswer, Failure> {
        let scope = (client == WatchClient::Console).then(|| self.own_scope());
        let (module, user) = (application.name, self.identity.caller().id);
        let sessions = Arc::clone(&self.sessions);

        let handled = WatchRequest::parse(&request.body, scope.as_ref()).and_then(|asked| {
            if let Some(id) = &asked.stream {
                let revision = sessions.watch_streams.find(id, &module, user)?.change(asked)?;
                return Ok(Handled::Changed(revision));
            }
            let subscription = services.subscription(&module, user)?;
            let wanted =
                OpenStreams::open(&sessions, (module, user), subscription.memory(), asked)?;
            Ok(Handled::Opened(wanted, subscription))
        });
        self.audit_route(request, began, handled.as_ref().err());

        Ok(match handled? {
            Handled::Changed(revision) => {
                WatchAnswer::Changed(format!("{{\"revision\":{revision}}}"))
            }
            Handled::Opened(wanted, subscription) => {
                // The stream takes the user along, and leaves the session to other clients.
                let identity = std::mem::replace(&mut self.identity, Identity::none());
                let memory = Arc::clone(subscription.memory());
                let stream =
                    ResultStream::new(wanted, identity, subscription, Delivery::of(request));
                WatchAnswer::Opened(chunks::of_events(stream.into_events(), memory).boxed())
            }
        })
    }
}

enum Handled {
    Opened(open_streams::Registration, Box<dyn Subscription>),
    Changed(u64),
}
