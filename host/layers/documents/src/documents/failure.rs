//! Turns the errors of the library of stores into those of this program. The library quotes its
//! settings and the answers of stores, so its text leaves this layer only through this file.

use std::error::Error as _;
use std::io;

use object_store::Error;
use object_store::client::{HttpError, HttpErrorKind};

use super::buckets::{NO_KEYS, OWN, Variables};
use super::{StoreError, StoreErrorKind};
use crate::config::secrets::Secrets;
use crate::outside::CallError;

/// Maximum length of the reason that a store gives, in bytes.
const REASON_BYTES_MAX: usize = 500;
/// Maximum length of the part of a reason that is searched for secrets and then cut, in bytes.
const SEARCHED_BYTES_MAX: usize = 64 << 10;

impl Variables {
    /// Returns the error for settings of which the library makes no client.
    pub fn unusable(&self, error: Error) -> StoreError {
        let reason = match error {
            Error::Generic { store: OWN, source } => self.secrets().hide(&source.to_string()),
            error => self.secrets_and_values().hide(&error.to_string()),
        };
        StoreError::new(StoreErrorKind::Refused, reason)
    }

    /// Works as [`translated`] with the secrets of these variables.
    pub fn failed(&self, error: Error) -> StoreError {
        translated(error, &self.secrets())
    }
}

/// Returns whether the store lacks the whole bucket, which says nothing about a file: the bucket
/// may be in another store. The codes are those of S3 and Google Cloud, and that of Azure.
pub(super) fn lacks_bucket(error: &Error) -> bool {
    let text = error.to_string();
    ["<Code>NoSuchBucket<", "<Code>ContainerNotFound<"].iter().any(|code| text.contains(code))
}

/// Translates an error, so that it tells if the call may have taken effect, and quotes no secret.
pub(super) fn translated(error: Error, secrets: &Secrets) -> StoreError {
    if let Some(call) = CallError::within(&error) {
        let kind = if call.is_lasting() { StoreErrorKind::Refused } else { kind_of(&error) };
        return StoreError::new(kind, secrets.hide(&call.to_string()));
    }
    let mut reason = error.to_string();
    if reason.contains(NO_KEYS) {
        return StoreError::new(StoreErrorKind::Refused, NO_KEYS);
    }
    let kind = match &error {
        Error::AlreadyExists { .. } | Error::Precondition { .. } => StoreErrorKind::Exists,
        Error::NotFound { .. }
        | Error::PermissionDenied { .. }
        | Error::Unauthenticated { .. }
        | Error::NotSupported { .. }
        | Error::NotImplemented { .. }
        | Error::InvalidPath { .. }
        | Error::UnknownConfigurationKey { .. } => StoreErrorKind::Refused,
        _ => kind_of_answer(&reason).unwrap_or_else(|| kind_of(&error)),
    };
    if kind == StoreErrorKind::Throttled {
        reason.insert_str(0, "the store throttles requests or is overloaded: ");
    }
    // S3 adds the keys of the request, even a session token.
    let end = reason.find("</Message>").unwrap_or(SEARCHED_BYTES_MAX).min(SEARCHED_BYTES_MAX);
    let mut reason = secrets.hide(&reason[..reason.floor_char_boundary(end)]);
    reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
    StoreError::new(kind, reason)
}

/// Returns the kind of an error by the store's answer, if there was one. The library keeps the type
/// with the status to itself, so this reads its text.
fn kind_of_answer(text: &str) -> Option<StoreErrorKind> {
    if text.contains("Received redirect without LOCATION") {
        return Some(StoreErrorKind::Refused);
    }
    let (_, answer) = text.split_once("non-2xx status code: ")?;
    Some(match answer.get(..3)?.parse::<u16>().ok()? {
        429 | 503 => StoreErrorKind::Throttled,
        // S3 and its KMS give these the status 400.
        400 if answer.contains("Throttling") => StoreErrorKind::Throttled,
        400 if answer.contains("RequestTimeout") => StoreErrorKind::Unknown,
        408 | 499 => StoreErrorKind::Unknown,
        300..=498 | 501 | 507 => StoreErrorKind::Refused,
        _ => StoreErrorKind::Unknown,
    })
}

/// Returns the kind of an error by its causes: a request over HTTP, or a system call.
fn kind_of(error: &Error) -> StoreErrorKind {
    let mut cause = error.source();
    while let Some(error) = cause {
        if let Some(error) = error.downcast_ref::<HttpError>() {
            return match error.kind() {
                HttpErrorKind::Connect => StoreErrorKind::Unavailable,
                _ => StoreErrorKind::Unknown,
            };
        }
        if error.is::<io::Error>() {
            return StoreErrorKind::Refused;
        }
        cause = error.source();
    }
    StoreErrorKind::Unknown
}

#[cfg(test)]
mod tests {
    use super::*;

    fn translated(error: Error) -> StoreError {
        super::translated(error, &Secrets::default())
    }

    #[test]
    fn a_full_disk_and_a_missing_key_are_not_tried_again_and_a_lost_connection_is() {
        let caused = |source| translated(Error::Generic { store: "test", source });
        let full = caused(Box::new(io::Error::from(io::ErrorKind::StorageFull)));
        assert_eq!(full.kind, StoreErrorKind::Refused);
        assert!(full.reason.contains("no storage space"), "{full}");
        let http = |kind| caused(Box::new(HttpError::new(kind, io::Error::other("x")))).kind;
        assert_eq!(http(HttpErrorKind::Connect), StoreErrorKind::Unavailable);
        assert_eq!(http(HttpErrorKind::Timeout), StoreErrorKind::Unknown);
        let denied = Error::Unauthenticated { path: "x".to_owned(), source: "y".into() };
        assert_eq!(translated(denied).kind, StoreErrorKind::Refused);
    }

    #[test]
    fn an_error_does_not_repeat_the_keys_that_a_store_returns() {
        let body = "<Code>ExpiredToken</Code><Message>Expired.</Message><Token-0>secret</Token-0>";
        let expired = Error::Unauthenticated { path: "x".to_owned(), source: body.into() };
        let reason = translated(expired).reason;
        assert!(reason.ends_with("Expired.") && !reason.contains("secret"), "{reason}");
    }
}
