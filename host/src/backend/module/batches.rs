//! Turns the request for a batch into one command, and the results of that command into JSON.
//!
//! The module evaluates each call as if it had come alone. `state_machine/apply/calls.rs` runs the
//! calls.

use std::fmt;
use std::sync::Arc;

use quorate_wire::api::failure_json;
use quorate_wire::{
    Api, Body, BodyPart, Codec, Failure, HttpAnswer, HttpRequest, Reply, errors, method_and_path,
};
use serde::de::{self, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use tokio::task::coop::consume_budget;

use super::Services;
use super::application::index_is_missing;
use super::decide::Evaluated;
use super::failures::rejected;
use crate::backend::choice::chosen;
use crate::session::{BATCH_CALLS_MAX, BATCH_PATH, Request, StatementContext, shortened};
use crate::types::{
    BatchResults, BatchedCall, CallBatch, ENTRY_BYTES_MAX, Feature, Lsn, Outcome, Rejection,
};

/// Maximum number of characters of an unknown name in an error.
const NAME_CHARACTERS_MAX: usize = 100;

/// The body of a request for a batch.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BatchBody<'a> {
    #[serde(default)]
    atomic: bool,
    #[serde(borrow, deserialize_with = "limited_calls")]
    calls: Vec<CallBody<'a>>,
}

/// Reads a list of calls, and stops at the first one too many. A body of many short calls would
/// otherwise take several times its own memory.
fn limited_calls<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<CallBody<'de>>, D::Error> {
    struct CallList;

    impl<'de> Visitor<'de> for CallList {
        type Value = Vec<CallBody<'de>>;

        fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(out, "a list of 1 to {BATCH_CALLS_MAX} calls")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self::Value, A::Error> {
            let mut calls = Vec::new();
            while calls.len() <= BATCH_CALLS_MAX
                && let Some(call) = items.next_element()?
            {
                calls.push(call);
            }
            if !(1..=BATCH_CALLS_MAX).contains(&calls.len()) {
                return Err(de::Error::custom(format!("send 1 to {BATCH_CALLS_MAX} calls")));
            }
            Ok(calls)
        }
    }

    input.deserialize_seq(CallList)
}

/// The arguments stay text, so that the module reads large numbers as exactly as in a single call.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CallBody<'a> {
    call: String,
    #[serde(borrow)]
    arguments: Option<&'a RawValue>,
}

/// Returns the method of a request for the route of batches, if a module with this interface has
/// that route.
fn batch_method<'r>(api: &Api, request: &'r Request) -> Option<&'r str> {
    let Request::Http(packed) = request else { return None };
    let (method, path) = method_and_path(packed)?;
    (api.has_idempotency_keys && !api.calls.is_empty() && path == BATCH_PATH).then_some(method)
}

/// Returns whether a request to a module with this interface is a batch.
pub(super) fn is_batch(api: &Api, request: &Request) -> bool {
    batch_method(api, request) == Some("POST")
}

fn invalid(message: String) -> Failure {
    Failure::of(errors::INVALID_ARGUMENT, message)
}

fn parse(body: &[u8]) -> Result<BatchBody<'_>, Failure> {
    // Editors on Windows begin a file with a byte order mark.
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    serde_json::from_slice(body).map_err(|error| {
        let form = r#"{"atomic": false, "calls": [{"call": NAME, "arguments": {..}}, ..]}"#;
        invalid(format!("a batch has the form {form}: {error}"))
    })
}

/// Returns one call of a batch as a request of its own, with the headers of the batch.
fn request_of(api: &Api, of_batch: &HttpRequest, call: &CallBody<'_>) -> Result<Request, Failure> {
    match api.call(&call.call) {
        Some(declared) if declared.is_command => {}
        Some(query) => {
            let name = &query.name;
            return Err(invalid(format!("'{name}' is a query; a batch has only commands")));
        }
        None => {
            // The log gets this message, so a long name must not make it long.
            let name: String = call.call.chars().take(NAME_CHARACTERS_MAX).collect();
            return Err(Failure::of(errors::NOT_FOUND, format!("there is no command '{name}'")));
        }
    }
    let request = HttpRequest {
        method: of_batch.method.clone(),
        path: format!("/{}", call.call),
        query: of_batch.query.clone(),
        headers: of_batch.headers.clone(),
        body: call.arguments.map_or("", RawValue::get).into(),
    };
    Ok(Request::Http(request.pack()))
}

/// The relation of a request to the route of batches.
pub(super) enum BatchRoute {
    /// The request is for the module.
    Other,
    Batch,
    /// The request has another method than POST, and gets this answer from the state with this LSN.
    WrongMethod(Reply, Lsn),
}

impl Services {
    /// Returns whether a request goes to the route of batches of the chosen module.
    pub(super) async fn batch_route(
        &self,
        context: &StatementContext,
        request: &Request,
    ) -> Result<BatchRoute, Failure> {
        let view = self.cluster.machine().view();
        let api = view.module(context.module.as_deref()).and_then(|active| active.module.api());
        let Some(method) = api.and_then(|api| batch_method(api, request)) else {
            return Ok(BatchRoute::Other);
        };

        // This also refuses a user who may not use the module, before the answer 405.
        if self.module_has_route(context, method, BATCH_PATH).await? {
            return Ok(BatchRoute::Other);
        }
        if method == "POST" {
            return Ok(BatchRoute::Batch);
        }
        let failure = Failure::of(errors::INVALID_REQUEST, "send a batch with POST");
        let answer = HttpAnswer::json(405, failure_json(&failure)).with_header("allow", "POST");
        Ok(BatchRoute::WrongMethod(Reply::http(answer), view.lsn()))
    }

    /// Evaluates all calls of a batch on one state, so that one version of the module makes all
    /// commands. The command of the result has the packed batch.
    pub(super) async fn evaluate_batch(
        &self,
        context: &StatementContext,
        request: &Request,
    ) -> Result<(Evaluated, CallBatch), Failure> {
        let view = self.cluster.machine().view();
        let active = chosen(&view, &context.caller, context.module.as_deref())?;
        let (Request::Http(packed), Some(api)) = (request, active.module.api()) else {
            return Err(rejected(request, Rejection::ModuleChanged));
        };
        if !view.level().has(Feature::Batches) {
            let level = Feature::Batches.level();
            let message = format!("batches need cluster version {level}; run `quorate upgrade`");
            return Err(Failure::of(errors::UNSUPPORTED, message));
        }
        let http = HttpRequest::unpack(packed)
            .map_err(|error| Failure::of(errors::MALFORMED, error.to_string()))?;
        let body = parse(&http.body)?;

        let mut whole = Evaluated::of_no_calls(view.clone(), active.digest);
        let (mut calls, mut bytes) = (Vec::with_capacity(body.calls.len()), 0);
        for call in &body.calls {
            let command = match request_of(api, &http, call) {
                Ok(request) => self.evaluate_call(context, Arc::new(request), &mut whole).await?,
                Err(refusal) => Err(refusal),
            };
            let call =
                command.map_err(shortened).map_or_else(BatchedCall::Refused, BatchedCall::Command);
            bytes += match &call {
                BatchedCall::Command(payload) => payload.len(),
                BatchedCall::Refused(failure) => failure.message.len(),
            };
            if bytes > ENTRY_BYTES_MAX {
                let message = format!(
                    "the commands of a batch have at most {ENTRY_BYTES_MAX} bytes; send fewer at once"
                );
                return Err(Failure::of(errors::TOO_LARGE, message));
            }
            calls.push(call);

            // A short evaluation never waits, so a long batch would keep its thread from others.
            consume_budget().await;
        }

        let batch = CallBatch { is_atomic: body.atomic, calls };
        Ok((whole.with_command(batch.pack().into()), batch))
    }

    /// Replaces the packed results in the reply to a batch by their JSON.
    pub(super) async fn show_results(
        &self,
        context: &StatementContext,
        request: &Request,
        reply: &mut Reply,
    ) -> Result<(), Failure> {
        let unreadable = || {
            let message = "the batch has run, but its results were lost, for example in a failover. \
                           Only a batch with an Idempotency-Key can be repeated for its results";
            Failure::of(errors::OUTCOME_UNKNOWN, message)
        };
        let Body::Http(answer) = &mut reply.body else { return Err(unreadable()) };
        let shown = match BatchResults::of_answer(answer).ok_or_else(unreadable)? {
            BatchResults::Each(outcomes) => {
                let item = |outcome| match self.result_of(context, request, outcome) {
                    Ok(json) => format!("{{\"result\":{json}}}"),
                    Err(failure) => failure_json(&failure),
                };
                let items: Vec<_> = outcomes.into_iter().map(item).collect();
                HttpAnswer::json(200, format!("{{\"results\":[{}]}}", items.join(",")))
            }
            BatchResults::Undone { position, outcome } => {
                let failure =
                    self.result_of(context, request, outcome).err().ok_or_else(unreadable)?;
                let members = failure_json(&failure).split_off(1);
                let json = format!("{{\"position\":{position},{members}");

                // The module knows the status that the same call would have got alone.
                let alone = self.render_failure(context.module.clone(), failure).await;
                let alone = alone.ok_or_else(unreadable)?;
                HttpAnswer { body: vec![BodyPart::Bytes(json.into())], ..alone }
            }
        };

        // The answer has its position among the headers already.
        answer.headers.extend(shown.headers);
        (answer.status, answer.body) = (shown.status, shown.body);
        Ok(())
    }

    /// Returns the JSON that a call has returned, or its error.
    fn result_of(
        &self,
        context: &StatementContext,
        request: &Request,
        outcome: Outcome,
    ) -> Result<String, Failure> {
        match outcome {
            Outcome::Applied(reply) => Ok(json_of(&reply).unwrap_or_else(|| "null".to_owned())),
            Outcome::Refused(failure) => Err(shortened(failure)),
            Outcome::Rejected(Rejection::Aborted) => {
                Err(self.aborted(context, request, Rejection::Aborted.failure()))
            }
            // The call may have scanned a table in place of the index.
            Outcome::Rejected(Rejection::OutOfFuel) if self.builds_index(context) => {
                Err(index_is_missing())
            }
            Outcome::Rejected(rejection) => Err(rejected(request, rejection)),
        }
    }
}

/// Returns the body of a reply if that is JSON. A module that is written by hand may return
/// anything, which must not break the results of the other calls.
fn json_of(reply: &[u8]) -> Option<String> {
    let Body::Http(answer) = Reply::unpack(reply).ok()?.body else { return None };
    let [BodyPart::Bytes(body)] = &answer.body[..] else { return None };
    serde_json::from_slice::<&RawValue>(body).ok().map(|json| json.get().to_owned())
}
