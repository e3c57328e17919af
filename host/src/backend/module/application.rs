//! The host's part in the requests of a module for applications: idempotency keys, the position
//! that each answer carries, and the errors for which the client is not to blame.

use std::time::Duration;

use quorate_wire::{Body, Codec, Failure, HttpAnswer, HttpRequest, Reply, errors};
use tokio::time::{Instant, sleep};

use super::Services;
use super::batches::is_batch;
use super::counted::called;
use super::stages::PendingCommand;
use crate::backend::choice::chosen;
use crate::session::{Answer, Request, StatementContext};
use crate::state_machine::{AnsweredCommand, KeptAnswer, MachineView, UsedKey};
use crate::types::{EventPosition, Feature, IdempotencyKey, Lsn, Outcome};

const HEADER: &str = "idempotency-key";
const FLOOR_HEADER: &str = "idempotency-floor";
/// Maximum length of a key, in bytes.
const KEY_BYTES_MAX: usize = 255;
/// Pause between two looks at an index that a command waits for.
const INDEX_LOOK_INTERVAL: Duration = Duration::from_millis(50);

/// Returns the key of a request that may change something.
fn key_of(request: &HttpRequest) -> Result<Option<IdempotencyKey>, Failure> {
    let is_safe = matches!(request.method.as_str(), "GET" | "HEAD" | "OPTIONS");
    let Some(text) = request.header(HEADER).filter(|_| !is_safe) else { return Ok(None) };
    let has_another = request.headers.iter().any(|it| it.name == HEADER && it.value != text);
    let is_plain = |byte: u8| byte.is_ascii_graphic() || byte == b' ';
    if text.is_empty() || text.len() > KEY_BYTES_MAX || !text.bytes().all(is_plain) || has_another {
        let message = format!(
            "send one Idempotency-Key with 1 to {KEY_BYTES_MAX} printable characters of ASCII, such \
             as a UUID"
        );
        return Err(Failure::of(errors::INVALID_ARGUMENT, message));
    }
    let target = (request.method.clone(), request.path.clone(), request.query.clone()).pack();
    let hash = blake3::Hasher::new().update(&target).update(&request.body).finalize();
    Ok(Some(IdempotencyKey { text: text.to_owned(), request: hash.into(), floor: None }))
}

/// Adds the floor of a request to its key. Below level 9 the answers stay, as without a floor.
fn with_floor(
    view: &MachineView,
    request: &HttpRequest,
    key: IdempotencyKey,
) -> Result<IdempotencyKey, Failure> {
    let Some(text) = request.header(FLOOR_HEADER) else { return Ok(key) };
    match (text.parse::<u64>(), key.client_and_number()) {
        (Ok(floor), Some((_, number))) if floor <= number => Ok(IdempotencyKey {
            floor: view.level().has(Feature::KeyFloors).then_some(floor),
            ..key
        }),
        _ => {
            let message = "with an Idempotency-Floor, the Idempotency-Key must end in a dot and a \
                           number that is at least the floor, as in f81d4fae.17 with the floor 15";
            Err(Failure::of(errors::INVALID_ARGUMENT, message))
        }
    }
}

/// Reads a key in quotes, as the IETF's draft writes it, as the text within. A key that was stored
/// with its quotes keeps them, and below level 8 a frontend of an earlier release may store it so.
fn without_quotes(
    view: &MachineView,
    context: &StatementContext,
    key: IdempotencyKey,
) -> Result<IdempotencyKey, Failure> {
    let inner = key.text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    let Some(inner) = inner.filter(|_| view.level().has(Feature::UnquotedKeys)) else {
        return Ok(key);
    };
    let active = chosen(view, &context.caller, context.module.as_deref())?;
    let kept = view.used_key(active.name(), context.caller.id, &key);
    if kept.map_err(|error| Failure::of(errors::OUTCOME_UNKNOWN, error.to_string()))?.is_some() {
        return Ok(key);
    }
    if inner.is_empty() {
        let message =
            "the Idempotency-Key is empty; send a new one for each request, such as a UUID";
        return Err(Failure::of(errors::INVALID_ARGUMENT, message));
    }
    let parts = inner.split(r"\\").map(|part| part.replace(r#"\""#, "\""));
    Ok(IdempotencyKey { text: parts.collect::<Vec<_>>().join(r"\"), ..key })
}

impl Services {
    /// Returns whether the chosen module has an interface for applications.
    fn has_api(&self, context: &StatementContext) -> bool {
        let view = self.cluster.machine().view();
        view.module(context.module.as_deref()).is_some_and(|active| active.module.api().is_some())
    }

    /// Returns whether a request names a command, or goes to a module that declares no calls.
    pub(super) fn may_be_command(&self, context: &StatementContext, request: &Request) -> bool {
        let view = self.cluster.machine().view();
        let api = view.module(context.module.as_deref()).and_then(|active| active.module.api());
        api.is_none_or(|api| {
            is_batch(api, request) || called(api, request).is_some_and(|call| call.is_command)
        })
    }

    /// Returns the key of a request, if the chosen module asks the host to honour it.
    pub(super) fn idempotency_key(
        &self,
        context: &StatementContext,
        request: &Request,
    ) -> Result<Option<IdempotencyKey>, Failure> {
        let Request::Http(packed) = request else { return Ok(None) };
        let view = self.cluster.machine().view();
        let api = view.module(context.module.as_deref()).and_then(|active| active.module.api());
        let Some(api) = api.filter(|api| api.has_idempotency_keys) else { return Ok(None) };
        let request = HttpRequest::unpack(packed)
            .map_err(|error| Failure::of(errors::MALFORMED, error.to_string()))?;
        let call = request.path.strip_prefix('/').and_then(|name| api.call(name));
        if call.is_some_and(|call| !call.is_command || request.method != "POST") {
            return Ok(None);
        }
        let Some(key) = key_of(&request)? else { return Ok(None) };
        with_floor(&view, &request, without_quotes(&view, context, key)?).map(Some)
    }

    /// Returns the reply that the caller has got for a key, with its LSN.
    ///
    /// # Errors
    /// The refusal that the caller has got, or 1210 if the key was for another request.
    pub(super) fn first_answer(
        &self,
        context: &StatementContext,
        key: &IdempotencyKey,
    ) -> Result<Option<(Reply, Lsn)>, Failure> {
        let view = self.cluster.machine().view();
        let active = chosen(&view, &context.caller, context.module.as_deref())?;
        let unreadable = |reason: String| Failure::of(errors::OUTCOME_UNKNOWN, reason);
        let used = view.used_key(active.name(), context.caller.id, key);
        let used = used.map_err(|error| unreadable(error.to_string()))?;
        let KeptAnswer { request, lsn, outcome } = match used {
            Some(UsedKey::Answered(answer)) => answer,
            Some(UsedKey::Released) => {
                let message = "an Idempotency-Floor has released this Idempotency-Key, so this \
                               request changed nothing. Give each new request a higher number";
                return Err(Failure::of(errors::KEY_REUSED, message));
            }
            None => return Ok(None),
        };
        if request != key.request {
            let message = "this Idempotency-Key was used for a request with another path or body; \
                           nothing was changed. Make a new key for each request";
            return Err(Failure::of(errors::KEY_REUSED, message));
        }
        match outcome {
            Outcome::Applied(packed) => match Reply::unpack(&packed) {
                Ok(mut reply) => {
                    let index = view.index_of_key(active.name(), context.caller.id, key, lsn);
                    self.add_command_position(context, &mut reply, lsn, |_| index);
                    Ok(Some((reply, lsn)))
                }
                Err(error) => Err(unreadable(format!("the first answer cannot be read: {error}"))),
            },
            Outcome::Refused(failure) => Err(failure),
            Outcome::Rejected(rejection) => Err(rejection.failure()),
        }
    }

    /// Adds the position from which a client can follow the events that its answer lacks, unless
    /// the answer has that of its command.
    pub(super) fn add_position(&self, context: &StatementContext, answer: &mut Answer) {
        if let Body::Http(http) = &mut answer.reply.body
            && self.has_api(context)
            && http.headers.iter().all(|header| header.name != EventPosition::HEADER)
            && let Some(history) = self.cluster.machine().view().cluster()
        {
            set_position(http, EventPosition::after_entry(history, Lsn(answer.lsn)));
        }
    }

    /// Adds the position of a command that has just run.
    pub(super) fn add_position_of(
        &self,
        context: &StatementContext,
        command: &PendingCommand,
        reply: &mut Reply,
        lsn: Lsn,
    ) {
        let machine = self.cluster.machine();
        let user = context.caller.id;
        self.add_command_position(context, reply, lsn, |reply| match &command.key {
            // A repetition gets the same position in this way.
            Some(key) => {
                let view = machine.view();
                view.index_of_key(&view.description(command.digest)?.name, user, key, lsn)
            }
            None => machine.command_index(&AnsweredCommand::new(
                lsn,
                user,
                &command.payload,
                &reply.pack(),
            )),
        });
    }

    /// Later commands of the same entry can have events. `index` finds the command in its entry.
    fn add_command_position(
        &self,
        context: &StatementContext,
        reply: &mut Reply,
        lsn: Lsn,
        index: impl FnOnce(&Reply) -> Option<u32>,
    ) {
        let view = self.cluster.machine().view();
        let api = view.module(context.module.as_deref()).and_then(|active| active.module.api());
        if api.is_none_or(|api| api.topics.is_empty()) {
            return;
        }
        let index = index(reply).unwrap_or(0);
        if let Body::Http(http) = &mut reply.body {
            set_position(http, view.position_after_command(lsn, index));
        }
    }

    /// Gives the failure of a trapped call a code of its own, for an HTTP client of a service.
    pub(super) fn aborted(
        &self,
        context: &StatementContext,
        request: &Request,
        failure: Failure,
    ) -> Failure {
        let view = self.cluster.machine().view();
        let api = view.module(context.module.as_deref()).and_then(|active| active.module.api());
        match matches!(request, Request::Http(_)) && api.is_some_and(|api| !api.calls.is_empty()) {
            true => Failure::of(errors::MODULE_ABORTED, failure.message),
            false => failure,
        }
    }

    /// Returns whether an index of the chosen module is being built. A read of that index scans its
    /// table meanwhile.
    pub(super) fn builds_index(&self, context: &StatementContext) -> bool {
        self.cluster.machine().view().builds_index(context.module.as_deref())
    }

    /// Waits until the indexes of the chosen module are complete.
    pub(super) async fn wait_for_indexes(&self, context: &StatementContext) -> Result<(), Failure> {
        // The answer must reach the client before its deadline, which says less.
        let now = Instant::now();
        let end = now + context.deadline.saturating_duration_since(now) / 2;
        while self.builds_index(context) {
            if Instant::now() >= end {
                return Err(index_is_missing());
            }
            sleep(INDEX_LOOK_INTERVAL).await;
        }
        Ok(())
    }
}

/// Returns the error for a command that lacks the fuel to scan a table in place of its index.
pub(super) fn index_is_missing() -> Failure {
    let message = "the command needs an index that is still being built; nothing was changed. Try again later";
    Failure::of(errors::BUSY, message)
}

fn set_position(answer: &mut HttpAnswer, position: EventPosition) {
    let name = EventPosition::HEADER.to_owned();
    answer.headers.push(quorate_wire::Header { name, value: position.to_string() });
}
