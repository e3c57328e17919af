//! Recognises a repeated REST request by its header `Idempotency-Key`.
//!
//! A client that got no answer sends the same request again with the same key, and must get the
//! recorded answer (*outcome*) instead of a second change. `http.rs` looks the key up before it
//! runs an operation.
//!
//! An answer is recorded under a pair of digests: that of the key, and that of the request with its
//! user. So no other request can find the answer, and the first digest alone shows that the key is
//! taken.
//!
//! A *schema* is a version of the layout of the catalog's stored rows.

use quorate_guest::{Codec, HttpRequest, clock};
use serde_json::Value;

use super::batch::SHORT_BYTES_MAX;
use crate::format::random::parse_uuid;
use crate::format::refusal::{Reason, Refusal};
use crate::prepare::Scope;
use crate::shared::digest::digest;
use crate::state::keys::OUTCOMES;
use crate::state::outcome::{LIFETIME_US, Outcome};

/// The key of a request.
#[derive(Clone, Copy)]
pub(super) struct Key {
    /// The UUID that the client sent. Schemas before 6 have recorded answers under it.
    sent: (u64, u64),
    /// The digest of the UUID, and that of the request with its user.
    pub stored: (u64, u64),
}

impl Key {
    /// Returns the key of a request, if it has one. The key of a `GET` or `HEAD` is ignored,
    /// because repeating a read does no harm.
    pub fn of(scope: &Scope<'_>, request: &HttpRequest) -> Result<Option<Self>, Refusal> {
        let HttpRequest { method, path, query, body, .. } = request;
        let reads = ["GET", "HEAD"].contains(&method.as_str());
        if reads {
            return Ok(None);
        }
        let Some(text) = request.header("idempotency-key") else { return Ok(None) };

        let invalid =
            || Refusal::new(Reason::Invalid, "Invalid Idempotency-Key: it must be a UUID");
        let sent = parse_uuid(text).ok_or_else(invalid)?;

        let user = scope.context.caller.id;
        let body = body_digest(body);
        let whole = [user.pack(), method.pack(), path.pack(), query.pack(), body.pack()].concat();
        Ok(Some(Self { sent, stored: (short_digest(&sent.pack()), short_digest(&whole)) }))
    }

    /// Returns the recorded answer to the same request. Fails if another request has the key.
    pub fn outcome(self, scope: &Scope<'_>) -> Result<Option<Outcome>, Refusal> {
        let Scope { context, store, .. } = *scope;
        if let Some(outcome) = OUTCOMES.get(store, &self.stored) {
            return Ok(Some(outcome));
        }

        // This request has no answer under its pair of digests. But the UUID may still be in use: a
        // schema before 6 may have recorded an answer under the UUID itself, or a different request
        // may have sent the same UUID. Expired answers do not count. `age_us` is the time against
        // which expiry is measured. It is the present, except that it stands still while deletion
        // is paused after a leap of the clocks.
        let age_us = clock::age_us(store, context.time_us);
        let is_unexpired =
            |outcome: &Outcome| outcome.time_us.saturating_add(LIFETIME_US) >= age_us;
        // `OUTCOMES` has the recorded answers. These are the ones with the same digest of the UUID.
        let mut others = OUTCOMES.scan_prefix(store, &self.stored.0);
        match OUTCOMES.get(store, &self.sent).filter(is_unexpired) {
            Some(outcome) if outcome.caller == context.caller.id => Ok(Some(outcome)),
            None if !others.any(|(_, outcome)| is_unexpired(&outcome)) => Ok(None),
            _ => {
                let message = "The Idempotency-Key belongs to a request with another method, path, \
                               body or user. Send a new key with each new request";
                Err(Refusal::new(Reason::Invalid, message))
            }
        }
    }
}

/// Returns the digest of a body. In a short JSON body, the members are sorted first, because a
/// client that repeats a request may write them in another order. Without the sorting, the
/// repetition would be refused as a different request, and the client would then delete the files
/// of a commit that has succeeded.
fn body_digest(body: &[u8]) -> u64 {
    if body.len() <= SHORT_BYTES_MAX
        && let Ok(mut json) = serde_json::from_slice::<Value>(body)
    {
        json.sort_all_objects();
        return short_digest(json.to_string().as_bytes());
    }
    short_digest(body)
}

/// Returns the first 64 bits of the digest of some bytes.
fn short_digest(bytes: &[u8]) -> u64 {
    digest(bytes).first_chunk().map_or(0, |first| u64::from_be_bytes(*first))
}
