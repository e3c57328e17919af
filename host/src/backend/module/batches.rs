//! Turns the request for a batch into one command, and the results of that command into JSON.
//!
//! The module evaluates each call as if it had come alone. `state_machine/apply/calls.rs` runs the
//! calls.

use std::fmt;

use bytes::Bytes;
use quorate_wire::api::failure_json;
use quorate_wire::{Body, BodyPart, Codec, Failure, HttpAnswer, Reply, errors};
use serde::de::{self, IgnoredAny, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use tokio::task::coop::consume_budget;

use super::Services;
use super::application::index_is_missing;
use super::decide::Evaluated;
use super::failures::{aborted, rejected, with_limits};
use super::imports::{ImportBody, progress_reply};
use super::keys::EXPIRED_STATUS;
use super::resolve::{RequestKind, ResolvedRequest};
use crate::session::{
    BATCH_CALLS_MAX, Call, Request, StatementContext, Verdict, json_text, shortened,
};
use crate::state_machine::MachineView;
use crate::types::{
    BatchResults, BatchedCall, CallBatch, ENTRY_BYTES_MAX, Feature, Outcome, Rejection,
};
use crate::wasm::Evaluation;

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
    import: Option<ImportBody>,
}

/// Reads a list of calls, and keeps only the first one too many. A body of many short calls would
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
            if calls.is_empty() {
                return Err(de::Error::custom(format!("send 1 to {BATCH_CALLS_MAX} calls")));
            }
            while calls.len() > BATCH_CALLS_MAX && items.next_element::<IgnoredAny>()?.is_some() {}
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

fn invalid(message: String) -> Failure {
    Failure::of(errors::INVALID_ARGUMENT, message)
}

fn parse(body: &[u8]) -> Result<BatchBody<'_>, Failure> {
    let read = |text| serde_json::from_str(text).map_err(|error| error.to_string());
    let batch: BatchBody<'_> = json_text(body).and_then(read).map_err(|reason| {
        let form = r#"{"atomic": false, "calls": [{"call": NAME, "arguments": {..}}, ..]}"#;
        invalid(format!("a batch has the form {form}: {reason}"))
    })?;
    if batch.calls.len() > BATCH_CALLS_MAX {
        let message = format!("a batch has at most {BATCH_CALLS_MAX} calls; send fewer at once");
        return Err(Failure::of(errors::TOO_LARGE, message));
    }
    Ok(batch)
}

/// Resolves one call of a batch as a request of its own, in the state of the batch.
fn resolve_call(
    context: &StatementContext,
    view: &MachineView,
    request: &Request,
) -> Result<ResolvedRequest, Failure> {
    let module = context.module.as_deref();
    let resolved = ResolvedRequest::new(view.clone(), &context.caller, module, request)?;
    let name = request.call().map_or("", Call::name);
    match resolved.kind {
        RequestKind::Command => Ok(resolved),
        RequestKind::Query => {
            Err(invalid(format!("'{name}' is a query; a batch has only commands")))
        }
        RequestKind::Batch | RequestKind::Undeclared => {
            // The log gets this message, so a long name must not make it long.
            let name: String = name.chars().take(NAME_CHARACTERS_MAX).collect();
            Err(Failure::of(errors::NOT_FOUND, format!("there is no command '{name}'")))
        }
    }
}

/// Returns the answer to a request for the path of batches with another method than POST.
pub(super) fn wrong_method() -> Reply {
    let failure = Failure::of(errors::INVALID_REQUEST, "send a batch with POST");
    Reply::http(HttpAnswer::json(405, failure_json(&failure)).with_header("allow", "POST"))
}

impl Services {
    /// Evaluates all calls of a batch on one state, so that one version of the module makes all
    /// commands. The command of the result has the packed batch.
    pub(super) async fn evaluate_batch(
        &self,
        context: &StatementContext,
        batch: &Call,
        resolved: &ResolvedRequest,
    ) -> Result<Evaluated, Failure> {
        let view = &resolved.view;
        if !view.level().has(Feature::Batches) {
            let level = Feature::Batches.level();
            let message = format!("batches need cluster version {level}; run `quorate upgrade`");
            return Err(Failure::of(errors::UNSUPPORTED, message));
        }
        batch.check_head_of_batch()?;
        let body = parse(batch.json().unwrap_or_default())?;

        let mut whole = Evaluated::of_no_calls(resolved.clone());
        let first_call = &body.calls[0].call;
        let import = body.import.map(|import| import.step(first_call)).transpose()?;
        if let Some(step) = &import
            && let Some(reply) = progress_reply(&context.caller, resolved, first_call, step)?
        {
            whole.result = Ok(Evaluation::Reply(reply));
            return Ok(whole);
        }

        let (mut calls, mut bytes) = (Vec::with_capacity(body.calls.len()), 0);
        for CallBody { call, arguments } in body.calls {
            let arguments = Bytes::copy_from_slice(arguments.map_or("", RawValue::get).as_bytes());
            let request = Request::from(batch.part_of_batch(call, arguments));
            let command = match resolve_call(context, view, &request) {
                Ok(part) => self.evaluate_call(context, &request, &part, &mut whole).await?,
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

        let is_atomic = body.atomic || import.is_some();
        Ok(whole.with_batch(CallBatch { is_atomic, calls, import }))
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
        // The host has refused the key, so there are no results.
        if answer.status == EXPIRED_STATUS {
            return Ok(());
        }

        let view = self.cluster.machine().view();
        let result_of = |outcome| result_of(&view, context, request, outcome);
        let shown = match BatchResults::of_answer(answer).ok_or_else(unreadable)? {
            BatchResults::Each(outcomes) => {
                let item = |outcome| match result_of(outcome) {
                    Ok(json) => format!("{{\"result\":{json}}}"),
                    Err(failure) => failure_json(&failure),
                };
                let items: Vec<_> = outcomes.into_iter().map(item).collect();
                HttpAnswer::json(200, format!("{{\"results\":[{}]}}", items.join(",")))
            }
            BatchResults::Undone { position, outcome } => {
                let failure = result_of(outcome).err().ok_or_else(unreadable)?;
                *request.receipt().verdict.lock() = Some(Verdict::of_failure(&failure));
                let members = failure_json(&failure).split_off(1);
                let json = format!("{{\"position\":{position},{members}");

                // The module knows the status that the same call would have got alone.
                let alone = self.render_failure(context.module.as_deref(), failure).await;
                let alone = alone.ok_or_else(unreadable)?;
                HttpAnswer { body: vec![BodyPart::Bytes(json.into())], ..alone }
            }
        };

        // The answer has its position among the headers already.
        answer.headers.extend(shown.headers);
        (answer.status, answer.body) = (shown.status, shown.body);
        Ok(())
    }
}

/// Returns the JSON that a call has returned, or its error.
fn result_of(
    view: &MachineView,
    context: &StatementContext,
    request: &Request,
    outcome: Outcome,
) -> Result<String, Failure> {
    let module = context.module.as_deref();
    match outcome {
        Outcome::Applied(reply) => Ok(json_of(&reply).unwrap_or_else(|| "null".to_owned())),
        Outcome::Refused(failure) => Err(shortened(failure)),
        Outcome::Rejected(Rejection::Aborted) => {
            Err(aborted(view.module(module), request, Rejection::Aborted.failure()))
        }
        // The call may have scanned a table in place of the index.
        Outcome::Rejected(Rejection::OutOfFuel) if view.builds_index(module) => {
            Err(index_is_missing())
        }
        Outcome::Rejected(rejection) => {
            let fuel = view.module(module).map(|active| view.limits_of(active).fuel);
            Err(with_limits(rejected(request, rejection), rejection, fuel))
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
