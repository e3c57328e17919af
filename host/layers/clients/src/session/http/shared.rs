//! Runs the calls that share one request, each as if it had come alone.
//!
//! Unlike those of a batch, these calls have keys, limits, positions and lines in the audit log of
//! their own, and each becomes a command of its own. They save the round trips: a call begins as
//! soon as the command before it is on its way to the log, where `apply` enforces their order. The
//! client sends again all that has no final answer.

use std::sync::Arc;
use std::time::Instant;

use futures_util::StreamExt;
use futures_util::stream::FuturesOrdered;
use quorate_wire::api::failure_json;
use quorate_wire::{Failure, Header, HttpAnswer, HttpRequest, errors};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use tokio::task::coop::consume_budget;

use super::verdict::Verdict;
use super::{HttpReply, UNKNOWN, http_reply, is_full_share};
use crate::session::execute::Ended;
use crate::session::running::Effect;
use crate::session::{
    BATCH_CALLS_MAX, Request, SentKey, Session, Statement, StatementContext, check_repeated_head,
};
use crate::types::{CallOrder, EventPosition, OrderRole};

/// The path of shared requests, within a service. Without an order, the module gets this path.
pub(super) const SHARED_PATH: &str = "/calls.json";
/// Maximum size of the body, in bytes. It is read without a charge for the calls that it holds.
const BODY_BYTES_MAX: usize = 1 << 20;
/// The size of the answers from which on further ones are left to the next request, in bytes.
const ANSWERS_BYTES_MAX: usize = 4 << 20;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SharedCall<'a> {
    call: String,
    /// The body of the same call alone, byte for byte, so that its key fits both.
    #[serde(borrow)]
    arguments: &'a RawValue,
    key: String,
    floor: Option<u64>,
}

/// The answer that a call would have got alone.
#[derive(Serialize)]
struct CallAnswer {
    status: u16,
    outcome: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    position: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    lsn: Option<String>,
    body: String,
}

/// The answers to the first calls of a request. The calls after them have not run.
#[derive(Default)]
struct CallAnswers {
    all: Vec<CallAnswer>,
    bytes: usize,
    /// True once an answer is not final, so that no further call may begin.
    has_stopped: bool,
}

impl CallAnswers {
    fn add(&mut self, (reply, mut verdict): (HttpReply, Verdict)) {
        let HttpReply { mut status, headers, body } = reply;
        let mut body = String::from_utf8_lossy(&body.concat()).into_owned();
        if self.bytes >= ANSWERS_BYTES_MAX && verdict == Verdict::Final {
            let message = "the answer has no room in this request; repeat the call with its key";
            body = failure_json(&Failure::of(errors::OUTCOME_UNKNOWN, message));
            (status, verdict) = (UNKNOWN, Verdict::Unknown);
        }

        self.bytes += body.len();
        self.has_stopped |= verdict != Verdict::Final;
        let value_of = |name: &str| Some(headers.iter().find(|it| it.name == name)?.value.clone());
        let [position, lsn] = [EventPosition::HEADER, EventPosition::LSN_HEADER].map(value_of);
        self.all.push(CallAnswer { status, outcome: verdict.name(), position, lsn, body });
    }
}

fn calls_in(body: &[u8]) -> Result<Vec<SharedCall<'_>>, Failure> {
    let limits = format!("at most {BATCH_CALLS_MAX} calls and {BODY_BYTES_MAX} bytes");
    let too_large = || Failure::of(errors::TOO_LARGE, format!("a shared request has {limits}"));
    if body.len() > BODY_BYTES_MAX {
        return Err(too_large());
    }
    let calls: Vec<SharedCall<'_>> = serde_json::from_slice(body).map_err(|reason| {
        let form = r#"[{"call": NAME, "arguments": {..}, "key": KEY, "floor": NUMBER}, ..]"#;
        let message = format!("a shared request has the form {form}: {reason}");
        Failure::of(errors::INVALID_ARGUMENT, message)
    })?;
    if calls.len() > BATCH_CALLS_MAX {
        return Err(too_large());
    }

    // A name becomes a path, and the logs show that.
    if !calls.iter().all(|call| call.call.bytes().all(|byte| byte.is_ascii_graphic())) {
        let message = "write the name of each call as in its URL";
        return Err(Failure::of(errors::INVALID_ARGUMENT, message));
    }
    Ok(calls)
}

impl SharedCall<'_> {
    /// Returns the request that the call would have been alone.
    fn into_request(self, headers: &[Header]) -> HttpRequest {
        let floor = self.floor.map(|floor| floor.to_string());
        let key = SentKey { text: Some(self.key), floor, is_ambiguous: false };
        HttpRequest {
            method: "POST".to_owned(),
            path: format!("/{}", self.call),
            query: String::new(),
            headers: headers.iter().cloned().chain(key.to_headers()).collect(),
            body: self.arguments.get().as_bytes().to_vec(),
        }
    }
}

impl Session {
    /// Runs the calls of a shared request. After a failure, none has run.
    pub(super) async fn run_shared(
        &self,
        context: &StatementContext,
        request: &HttpRequest,
        order: &CallOrder,
    ) -> Result<HttpReply, Failure> {
        check_repeated_head(&request.query, &request.headers)?;
        let calls = calls_in(&request.body)?;

        let (mut running, mut answers) = (FuturesOrdered::new(), CallAnswers::default());
        for (position, call) in (0u32..).zip(calls) {
            let role = if running.is_empty() { OrderRole::Leads } else { OrderRole::Follows };
            let order = CallOrder { position, role, ..order.clone() };
            let call = Request::of_http(call.into_request(&request.headers)).with_order(order);
            let receipt = Arc::clone(call.receipt());
            running.push_back(self.run_shared_call(context.clone(), call));

            // All calls run in this task, so the notice is seen only after the command is queued.
            while !running.is_empty() {
                tokio::select! {
                    biased;
                    Some(answer) = running.next() => answers.add(answer),
                    () = receipt.proposed.notified() => break,
                }
            }
            if answers.has_stopped {
                break;
            }

            // A short evaluation never waits, so many would keep this thread from other tasks.
            consume_budget().await;
        }
        while let Some(answer) = running.next().await {
            answers.add(answer);
        }

        let json = serde_json::to_string(&answers.all).expect("texts and numbers are JSON");
        Ok(HttpReply::new(HttpAnswer::json(200, json), Vec::new()))
    }

    async fn run_shared_call(
        &self,
        context: StatementContext,
        call: Request,
    ) -> (HttpReply, Verdict) {
        let (began, receipt) = (Instant::now(), Arc::clone(call.receipt()));
        let module = self.module();
        let statement =
            format!("POST /modules/{}/{}", module.unwrap_or(""), call.route().unwrap_or(""));

        let answer = self.sessions.backend().execute(context, Statement::Module(call)).await;
        let answered = answer.and_then(|answer| http_reply(answer, Effect::Possible));
        let ended = Ended { began, error: 0, rows: 0, is_query: false, statement: &statement };
        let user = self.identity.caller().id;
        self.sessions.note_answer(user, &answered, || self.audit_event(&ended));
        let verdict = receipt.verdict_on(&answered);
        match answered {
            Ok((reply, _)) => (reply, verdict),
            Err(failure) if is_full_share(user, &failure) => {
                (HttpReply::too_many_requests(&failure), verdict)
            }
            Err(failure) => (Box::pin(self.sessions.failure_of(module, failure)).await, verdict),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_without_room_are_left_to_the_next_request_but_the_first_never_is() {
        let mut answers = CallAnswers::default();
        for _ in 0..2 {
            assert!(!answers.has_stopped);
            answers.add((HttpReply::text(200, &"x".repeat(ANSWERS_BYTES_MAX)), Verdict::Final));
        }
        let shown = answers.all.iter().map(|answer| (answer.status, answer.outcome));
        assert_eq!(shown.collect::<Vec<_>>(), [(200, "final"), (500, "unknown")]);
        assert!(answers.has_stopped);
    }
}
