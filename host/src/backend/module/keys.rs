//! Checks the idempotency key of a request, and finds the answer that the state keeps for it.

use quorate_wire::api::failure_json;
use quorate_wire::roles::VISITOR;
use quorate_wire::{Codec, Failure, HttpAnswer, Reply, errors};

use super::application::add_command_position;
use super::resolve::{RequestKind, ResolvedRequest};
use crate::session::Request;
use crate::state_machine::{KeptAnswer, UsedKey};
use crate::types::{CallOrder, Feature, IdempotencyKey, Lsn, Outcome};

/// Maximum length of a key, in bytes.
const KEY_BYTES_MAX: usize = 255;

/// The number of hexadecimal digits in a UUID.
const UUID_DIGITS: usize = 32;
/// The examples of Swagger UI, of the IETF's draft on this header, and of many manuals. They have
/// the form of random UUIDs.
const EXAMPLE_UUIDS: [&str; 3] = [
    "3fa85f6457174562b3fc2c963f66afa6",
    "8e03978e40d543e8bc936894a57f9324",
    "550e8400e29b41d4a716446655440000",
];

/// The status of the answer to a key that may be forgotten, as of each unknown outcome.
pub(super) const EXPIRED_STATUS: u16 = 500;

/// Returns the answer to a dated key that may be forgotten. A client that has never sent the key
/// before can send its request again, with a date after the member `horizon`.
fn expired(horizon: u64) -> Reply {
    let message = "the cluster no longer knows whether a request with this Idempotency-Key has \
                   run, so it has not run it now. Look for its effect before you use a new key";
    let members = failure_json(&Failure::of(errors::OUTCOME_UNKNOWN, message)).split_off(1);
    Reply::http(HttpAnswer::json(EXPIRED_STATUS, format!("{{\"horizon\":{horizon},{members}")))
}

fn unreadable(reason: impl ToString) -> Failure {
    Failure::of(errors::OUTCOME_UNKNOWN, reason.to_string())
}

/// Returns whether a name has a UUID of version 4 or 7, or the 32 digits without dashes and without
/// a version that the client for TypeScript makes.
fn is_random(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let groups: Vec<&str> = name.split(|letter: char| !letter.is_ascii_hexdigit()).collect();
    let uuids = groups.windows(5).filter(|uuid| {
        uuid.iter().map(|group| group.len()).eq([8, 4, 4, 4, 12]) && uuid[2].starts_with(['4', '7'])
    });
    let undashed = groups.windows(1).filter(|group| group[0].len() == UUID_DIGITS);

    // A padded counter has one digit in most places, which chance all but never gives.
    uuids.chain(undashed).map(|groups| groups.concat()).any(|digits: String| {
        let is_padded = digits.chars().any(|digit| digits.matches(digit).count() > UUID_DIGITS / 2);
        !is_padded && !EXAMPLE_UUIDS.contains(&digits.as_str())
    })
}

/// Checks that the key of a visitor, and the client in its order, have the form of a secret.
///
/// All visitors are one user, so only these names keep their answers and their orders apart. An
/// address could not: an office shares one, and a repetition may come from another.
fn check_secrecy(key: &str, order: Option<&CallOrder>) -> Result<(), Failure> {
    if is_random(key) && order.is_none_or(|order| is_random(&order.client)) {
        return Ok(());
    }
    let message = "without a login, an Idempotency-Key and a Quorate-Order must each contain a \
                   new UUID of version 4 or 7, so that no other visitor can guess them";
    Err(Failure::of(errors::INVALID_ARGUMENT, message))
}

impl ResolvedRequest {
    /// Returns the key of a request that may change something, if the module asks the host to
    /// honour it.
    pub(super) fn idempotency_key(
        &self,
        user: u64,
        request: &Request,
    ) -> Result<Option<IdempotencyKey>, Failure> {
        let may_change = match (self.kind, request.method()) {
            (RequestKind::Query, _) | (_, None | Some("GET" | "HEAD" | "OPTIONS")) => false,
            (RequestKind::Command, Some(method)) => method == "POST",
            (RequestKind::Batch | RequestKind::Undeclared, Some(_)) => true,
        };
        if !may_change || !self.active.module.api().is_some_and(|api| api.has_idempotency_keys) {
            return Ok(None);
        }
        let sent = request.sent_key();
        let Some(text) = &sent.text else { return Ok(None) };

        let is_plain = text.bytes().all(|byte| byte.is_ascii_graphic() || byte == b' ');
        if !(1..=KEY_BYTES_MAX).contains(&text.len()) || !is_plain || sent.is_ambiguous {
            let message = format!(
                "send one Idempotency-Key with 1 to {KEY_BYTES_MAX} printable characters of ASCII, \
                 such as a UUID"
            );
            return Err(Failure::of(errors::INVALID_ARGUMENT, message));
        }

        if user == VISITOR {
            check_secrecy(text, request.order())?;
        }

        let Some(hash) = request.hash_for_key() else { return Ok(None) };
        // Below level 10 a client keeps its order as far as it can, by waiting for each answer.
        let has_orders = self.view.level().has(Feature::CallOrder);
        let order = if has_orders { request.order().cloned() } else { None };
        let key = IdempotencyKey { text: text.clone(), request: hash, floor: None, order };
        let key = self.without_quotes(user, key)?;
        match &sent.floor {
            Some(floor) => self.with_floor(key, floor).map(Some),
            None => Ok(Some(key)),
        }
    }

    /// Adds a floor to its key. Below level 9 the answers stay, as without a floor.
    fn with_floor(&self, key: IdempotencyKey, floor: &str) -> Result<IdempotencyKey, Failure> {
        match (floor.parse::<u64>(), key.client_and_number()) {
            (Ok(floor), Some((_, number))) if floor <= number => {
                let floor = self.view.level().has(Feature::KeyFloors).then_some(floor);
                Ok(IdempotencyKey { floor, ..key })
            }
            _ => {
                let message = "with an Idempotency-Floor, the Idempotency-Key must end in a dot \
                               and a number that is at least the floor, as in f81d4fae.17 with the \
                               floor 15";
                Err(Failure::of(errors::INVALID_ARGUMENT, message))
            }
        }
    }

    /// Reads a key in quotes, as the IETF's draft writes it, as the text within. A key that was
    /// stored with its quotes keeps them, and below level 8 any frontend may store it so.
    fn without_quotes(&self, user: u64, key: IdempotencyKey) -> Result<IdempotencyKey, Failure> {
        let inner = key.text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
        let Some(inner) = inner else { return Ok(key) };
        if !self.view.level().has(Feature::UnquotedKeys) || self.used_key(user, &key)?.is_some() {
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

    fn used_key(&self, user: u64, key: &IdempotencyKey) -> Result<Option<UsedKey>, Failure> {
        self.view.used_key(self.active.name(), user, key).map_err(unreadable)
    }

    /// Returns the reply that a user has got for a key, with its LSN, or the reply that says that
    /// this is no longer known.
    ///
    /// # Errors
    /// The refusal that the user has got, or 1210 if the key was for another request.
    pub(super) fn first_answer(
        &self,
        user: u64,
        key: &IdempotencyKey,
    ) -> Result<Option<(Reply, Lsn)>, Failure> {
        let KeptAnswer { request, lsn, outcome } = match self.used_key(user, key)? {
            Some(UsedKey::Answered(answer)) => answer,
            Some(UsedKey::Released) => {
                let message = "an Idempotency-Floor has released this Idempotency-Key, so this \
                               request changed nothing. Give each new request a higher number";
                return Err(Failure::of(errors::KEY_REUSED, message));
            }
            Some(UsedKey::Expired { horizon }) => {
                return Ok(Some((expired(horizon), self.view.lsn())));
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
                    let Self { view, active, .. } = self;
                    let index = |_: &Reply| view.index_of_key(active.name(), user, key, lsn);
                    add_command_position(view, active, &mut reply, lsn, index);
                    Ok(Some((reply, lsn)))
                }
                Err(error) => Err(unreadable(format!("the first answer cannot be read: {error}"))),
            },
            Outcome::Refused(failure) => Err(failure),
            // No other rejection than a panic is kept.
            Outcome::Rejected(rejection) => {
                Err(Failure::of(errors::MODULE_ABORTED, rejection.failure().message))
            }
        }
    }
}
