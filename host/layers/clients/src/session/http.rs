//! HTTP requests that a module answers: the one in a path `/modules/NAME/..`, or the default one.

mod shared;
mod verdict;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, FusedFuture};
use parking_lot::Mutex;
use quorate_wire::api::failure_json;
use quorate_wire::roles::VISITOR;
use quorate_wire::{Body, BodyPart, Failure, Header, HttpAnswer, HttpRequest, Reply, errors};

use self::shared::SHARED_PATH;
pub use self::verdict::{Receipt, Verdict};
use crate::session::diagnostics::shortened;
use crate::session::execute::Ended;
use crate::session::running::{Effect, Running};
use crate::session::{
    Answer, AuditEvent, Call, Consistency, Request, Session, Sessions, Statement, StatementContext,
    visitor_login,
};
use crate::types::CallOrder;

/// The beginning of a path that names a module.
const MODULES: &str = "/modules/";
/// The header by which a client numbers its requests.
const ORDER_HEADER: &str = "quorate-order";

/// The status if the client must log in.
const UNAUTHORIZED: u16 = 401;
/// The status if the user lacks a privilege.
const FORBIDDEN: u16 = 403;
/// The status if the path names a module that is not active.
const NOT_FOUND: u16 = 404;
/// The status if a visitor has reached a limit.
const TOO_MANY_REQUESTS: u16 = 429;
/// The status if no module can answer and nothing was changed. Clients repeat the request later.
const UNAVAILABLE: u16 = 503;
/// The status if no module can answer and the request may have taken effect.
const UNKNOWN: u16 = 500;
/// The lowest status of an answer that refuses a request.
const REFUSED_MIN: u16 = 400;

/// The answer of a module with the LSN on which it is based, or the reason why there is none.
type Answered = Result<(HttpReply, u64), Failure>;

/// The answer to an HTTP request, with the contents of its documents.
#[derive(Clone, PartialEq, Eq)]
pub struct HttpReply {
    /// The status code, from 200 to 599.
    pub status: u16,
    /// The headers, without `Content-Length`.
    pub headers: Vec<Header>,
    /// The parts of the body. A document may share its memory with other answers, and is charged
    /// already.
    pub body: Vec<Bytes>,
}

/// Omits the body, which may contain a token or keys.
impl fmt::Debug for HttpReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { status, headers, body: _ } = self;
        let mut shown = f.debug_struct("HttpReply");
        shown.field("status", status).field("headers", headers).finish_non_exhaustive()
    }
}

/// Counters of answered HTTP requests since the start.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct HttpCounted {
    /// The number of answers by status code.
    pub by_status: BTreeMap<u16, u64>,
    /// The total time from the first byte of a request to the first byte of its answer.
    pub time: Duration,
}

/// Counts answered HTTP requests.
#[derive(Debug, Default)]
pub struct HttpTally(Mutex<HttpCounted>);

impl HttpTally {
    /// Counts an answer.
    pub fn note(&self, status: u16, took: Duration) {
        let mut counted = self.0.lock();
        *counted.by_status.entry(status).or_default() += 1;
        counted.time += took;
    }

    /// Returns the counters.
    pub fn counted(&self) -> HttpCounted {
        self.0.lock().clone()
    }
}

impl HttpReply {
    /// Puts the contents of documents and keys into an answer. `documents` are in the order of its
    /// parts.
    fn new(answer: HttpAnswer, documents: Vec<Bytes>) -> Self {
        let mut documents = documents.into_iter();
        let body = answer.body.into_iter().filter_map(|part| match part {
            BodyPart::Bytes(bytes) => Some(bytes.into()),
            BodyPart::Document(_) | BodyPart::Keys { .. } => documents.next(),
        });
        Self { status: answer.status, headers: answer.headers, body: body.collect() }
    }

    /// Returns a text as the answer of the host itself.
    pub fn text(status: u16, text: &str) -> Self {
        let header = Header {
            name: "content-type".to_owned(),
            value: "text/plain; charset=utf-8".to_owned(),
        };
        Self { status, headers: vec![header], body: vec![format!("{text}\n").into()] }
    }

    /// Returns the answer to a visitor who has reached a limit. It takes no work of a module.
    pub(crate) fn too_many_requests(failure: &Failure) -> Self {
        let answer = HttpAnswer::json(TOO_MANY_REQUESTS, failure_json(failure));
        Self::new(answer.with_header("retry-after", "1"), Vec::new())
    }

    fn set_header(&mut self, name: &str, value: &str) {
        self.headers.retain(|header| !header.name.eq_ignore_ascii_case(name));
        self.headers.push(Header { name: name.to_owned(), value: value.to_owned() });
    }

    /// Adds the verdict if the path names a module. Other paths belong to protocols of their own.
    pub(crate) fn judged(mut self, path: &str, verdict: Verdict) -> Self {
        if named(path).is_some() {
            self.set_header(Verdict::HEADER, verdict.name());
        }
        self
    }
}

impl Receipt {
    fn verdict_on(&self, answered: &Answered) -> Verdict {
        self.verdict.lock().unwrap_or_else(|| match answered {
            Ok((reply, _)) => Verdict::of_status(reply.status),
            Err(failure) => Verdict::of_failure(failure),
        })
    }
}

impl Session {
    /// Lets the module answer an HTTP request. The answer reflects all writes that any frontend
    /// acknowledged before the call. Requests wait while no leader is known, for at most
    /// `query_timeout`. Errors become answers too: see [`Sessions::http_failure`].
    ///
    /// If the future is dropped, the request is cancelled. A command that was already proposed may
    /// still take effect.
    pub async fn execute_http(&mut self, request: HttpRequest) -> HttpReply {
        self.forget_answer();
        let began = Instant::now();
        let statement = &format!("{} {}", request.method, request.path);
        let path = &statement[request.method.len() + 1..];

        let mut receipt = Arc::<Receipt>::default();
        let answered = self.ask_module(request, statement, &mut receipt).await;
        self.sessions.note(began, answered.is_err());
        let ended = Ended { began, error: 0, rows: 0, is_query: false, statement };
        let user = self.identity.caller().id;
        self.sessions.note_answer(user, &answered, || self.audit_event(&ended));
        let verdict = receipt.verdict_on(&answered);
        let reply = match answered {
            Ok((reply, _)) => reply,
            Err(failure) if is_full_share(user, &failure) => HttpReply::too_many_requests(&failure),
            Err(failure) => self.sessions.http_failure(path, failure).await,
        };
        reply.judged(path, verdict)
    }

    /// Replaces `receipt` by that of the request, if the backend gets it as a whole.
    async fn ask_module(
        &mut self,
        mut request: HttpRequest,
        statement: &str,
        receipt: &mut Arc<Receipt>,
    ) -> Answered {
        self.refresh_user()?;
        let running = self.begin(statement, false);
        // Clients may write through one frontend and read through the next, without a session that
        // would pass on what they have seen.
        let (consistency, effect) = match request.method.as_str() {
            "GET" | "HEAD" | "OPTIONS" => (Consistency::Linearizable, Effect::None),
            _ => (Consistency::LinearizableChange, Effect::Possible),
        };
        let mut order = None;
        if let Some(path) = self.route(&request.path, &running).await? {
            request.path = path.to_owned();
            order = request.header(ORDER_HEADER).map(order_in).transpose()?;
        }
        let context = StatementContext { consistency, ..self.context(&running) };

        let request = match order {
            Some(order) if request.method == "POST" && request.path == SHARED_PATH => {
                let shared = Box::pin(self.run_shared(&context, &request, &order)).map(Ok);
                // The calls answer for themselves, so only `KILL` or the time limit ends this wait.
                let ended = running.wait(Effect::Possible, shared).await;
                let unknown = |why: Failure| Failure::of(errors::OUTCOME_UNKNOWN, why.message);
                return ended.map_err(unknown)?.map(|reply| (reply, 0));
            }
            Some(order) => Request::of_http(request).with_order(order),
            None => Request::of_http(request),
        };
        *receipt = Arc::clone(request.receipt());
        let backend = self.sessions.backend();
        let answer = backend.execute(context, Statement::Module(request));
        let answer = wait(&running, effect, statement, answer).await?;
        self.take_over(answer.lsn, &answer.reply.session);
        http_reply(answer, effect)
    }

    /// Waits until this frontend has applied all writes that any frontend has acknowledged. An HTTP
    /// client can turn to another frontend, so it does not wait at one that is cut off.
    pub(super) async fn wait_for_acknowledged(&mut self, running: &Running) -> Result<(), Failure> {
        let backend = self.sessions.backend();
        let context =
            StatementContext { consistency: Consistency::Linearizable, ..self.context(running) };
        tokio::select! {
            biased;
            waited = running.wait(Effect::None, backend.execute(context, Statement::Wait)) => {
                waited.map(drop)
            }
            failure = backend.until_cut_off() => Err(failure),
        }
    }

    /// Chooses the module that a path names, and returns the path within that module. Returns
    /// `None` if the default module gets the whole path.
    pub(super) async fn route<'p>(
        &mut self,
        path: &'p str,
        running: &Running,
    ) -> Result<Option<&'p str>, Failure> {
        self.store("module", "".into());
        let Some((name, within)) = named(path) else { return Ok(None) };
        if !self.sessions.backend().has_path(name) {
            // Another frontend may have acknowledged the activation of the module.
            self.wait_for_acknowledged(running).await?;
            if !self.sessions.backend().has_path(name) {
                return Ok(None);
            }
        }
        self.store("module", name.into());
        Ok(Some(within))
    }
}

/// Returns whether the backend has had no room for the request of a visitor.
fn is_full_share(user: u64, failure: &Failure) -> bool {
    user == VISITOR && errors::BUSY.is(failure)
}

fn order_in(header: &str) -> Result<CallOrder, Failure> {
    CallOrder::parse(header).ok_or_else(|| {
        let message = format!(
            "a Quorate-Order has a name of at most {} characters, a dot and a number, as in \
             f81d4fae.17",
            CallOrder::CLIENT_BYTES_MAX
        );
        Failure::of(errors::INVALID_ARGUMENT, message)
    })
}

fn http_reply(answer: Answer, effect: Effect) -> Answered {
    let Answer { reply, lsn, documents, has_written, .. } = answer;
    let Reply { body: Body::Http(answer), .. } = reply else {
        if has_written {
            let message = format!(
                "the command has run, at LSN {lsn}, but this frontend has no HTTP answer for it. \
                 Send it again only if it had an Idempotency-Key"
            );
            return Err(Failure::of(errors::OUTCOME_UNKNOWN, message));
        }
        let code = match effect {
            Effect::None => errors::OTHER,
            Effect::Possible => errors::OUTCOME_UNKNOWN,
        };
        return Err(Failure::of(code, "the module gave no HTTP answer"));
    };
    Ok((HttpReply::new(answer, documents), lsn))
}

/// Splits `/modules/NAME/path` into the name and the path.
pub(super) fn named(path: &str) -> Option<(&str, &str)> {
    let rest = path.strip_prefix(MODULES)?;
    let (name, path) = rest.find('/').map_or((rest, "/"), |at| rest.split_at(at));
    (!name.is_empty()).then_some((name, path))
}

/// Waits for the answer of the backend. A time limit or `KILL` can end the wait for an outcome, and
/// then a client must not take the error for a "no". A backend that has proposed nothing says so at
/// once when it is cancelled.
async fn wait(
    running: &Running,
    effect: Effect,
    statement: &str,
    answer: BoxFuture<'_, Result<Answer, Failure>>,
) -> Result<Answer, Failure> {
    let mut answer = answer.fuse();
    let stopped = match running.wait(Effect::None, &mut answer).await {
        Err(stopped) if effect == Effect::Possible && !answer.is_terminated() => stopped,
        answered => return answered,
    };
    running.cancel.cancel();
    match answer.now_or_never() {
        Some(Err(failure)) if errors::INTERRUPTED.is(&failure) => Err(stopped),
        Some(answered) => answered,
        None => {
            let message = format!("{}; whether it took effect is unknown", stopped.message);
            crate::logging::warn!(statement, "a statement has an unknown outcome: {message}");
            Err(Failure::of(errors::OUTCOME_UNKNOWN, message))
        }
    }
}

/// Returns the error for a request that was ended before it changed anything. Modules cannot know
/// that from the codes of a time limit and of `KILL`.
fn repeatable(failure: Failure) -> Failure {
    if !errors::TIMEOUT.is(&failure) && !errors::INTERRUPTED.is(&failure) {
        return failure;
    }
    Failure::of(errors::BUSY, format!("{}; nothing was changed. Try again later", failure.message))
}

impl Sessions {
    /// Returns whether a path leads to a module with public calls.
    pub(crate) fn has_public_calls(&self, path: &str) -> bool {
        let (visitor, module) = (visitor_login().caller, named(path).map(|(name, _)| name));
        matches!(self.backend().application(&visitor, module), Ok(Some(_)))
    }

    /// Lets a module answer a call outside of a session, and records the call in the audit log.
    /// `call` is an error if the client has sent no valid one. `event` names client and call.
    pub(crate) async fn execute_call(
        &self,
        context: StatementContext,
        call: Result<Call, Failure>,
        event: impl FnOnce() -> AuditEvent,
    ) -> Result<HttpReply, Failure> {
        let user = context.caller.id;
        let answer = match call {
            Ok(call) => self.backend().execute(context, Statement::Module(call.into())).await,
            Err(failure) => Err(failure),
        };
        let answered = answer.and_then(|answer| http_reply(answer, Effect::Possible));
        self.note_answer(user, &answered, event);
        answered.map(|(reply, _)| reply)
    }

    /// Records the end of a request in the visitors' metric, and with its event in the audit log.
    fn note_answer(&self, user: u64, answered: &Answered, event: impl FnOnce() -> AuditEvent) {
        if answered.as_ref().is_err_and(|failure| is_full_share(user, failure)) {
            self.visitors.note_full_share();
        }

        if !self.audit().is_on() || !self.visitors.is_audited(user) {
            return;
        }
        let (error, lsn) = match answered {
            Ok((reply, lsn)) if reply.status >= REFUSED_MIN => (reply.status, *lsn),
            Ok((_, lsn)) => (0, *lsn),
            Err(failure) => (failure.code, 0),
        };
        let event = event();
        self.audit().record(AuditEvent { error, lsn: lsn.max(event.lsn), ..event });
    }

    /// Returns the answer to an HTTP request that failed. The module that its path chooses decides
    /// the form. If the path names a module that is not active, the status is 404. Without a module
    /// the answer is a text, with status 500 if the outcome is unknown, else 503. Clients without a
    /// valid login always get status 401, and those without a privilege 403.
    pub async fn http_failure(&self, path: &str, failure: Failure) -> HttpReply {
        let backend = self.backend();
        let module = named(path).map(|(name, _)| name).filter(|name| backend.has_path(name));
        let verdict = Verdict::of_failure(&failure);
        self.failure_of(module, failure).await.judged(path, verdict)
    }

    /// Returns the answer to a call over gRPC that failed. Its body is always the JSON of a
    /// service's error, also if the module is not active or is no service.
    pub(crate) async fn call_failure(&self, module: Option<&str>, failure: Failure) -> HttpReply {
        let failure = shortened(repeatable(failure));
        let body = vec![failure_json(&failure).into()];
        HttpReply { body, ..self.failure_of(module, failure).await }
    }

    /// Lets a module, or the default one, turn a failure into an answer.
    async fn failure_of(&self, module: Option<&str>, failure: Failure) -> HttpReply {
        let backend = self.backend();
        let failure = shortened(repeatable(failure));
        let message = failure.message.clone();
        let status = match module {
            Some(_) if errors::NOT_FOUND.is(&failure) => NOT_FOUND,
            _ if errors::OUTCOME_UNKNOWN.is(&failure) => UNKNOWN,
            _ => UNAVAILABLE,
        };
        // Older modules give these errors another status.
        let refusals = [(errors::ACCESS_DENIED, UNAUTHORIZED), (errors::DENIED, FORBIDDEN)];
        let refusal = refusals.iter().find(|(error, _)| error.is(&failure));
        let refusal = refusal.map(|(_, status)| *status);
        let may_pass = Verdict::of_failure(&failure) == Verdict::Retry;
        let mut reply = match backend.http_failure(module, failure).await {
            Some(answer) => HttpReply::new(answer, Vec::new()),
            None => HttpReply::text(status, &message),
        };
        // A module gives one of these statuses to an error that its table lacks.
        if may_pass && [REFUSED_MIN, UNKNOWN].contains(&reply.status) {
            reply.status = UNAVAILABLE;
            reply.set_header("retry-after", "1");
        }
        HttpReply { status: refusal.unwrap_or(reply.status), ..reply }
    }
}
