//! The default answers to HTTP requests that failed.

use quorate_wire::errors::{self, ErrorCode};
use quorate_wire::{BodyPart, Failure, HttpAnswer};

/// The errors after which nothing was changed and the same request may succeed a little later.
const TEMPORARY: [ErrorCode; 6] = [
    errors::BUSY,
    errors::SHUTTING_DOWN,
    errors::NO_LEADER,
    errors::LAGGING,
    errors::DISK_FULL,
    errors::STORAGE_UNREACHABLE,
];

/// Returns the status code for a failure: 500 if the outcome is unknown, 503 if the same request
/// may succeed later.
pub(crate) fn status(failure: &Failure) -> u16 {
    let is = |codes: &[ErrorCode]| codes.iter().any(|code| code.is(failure));
    if is(&TEMPORARY) {
        503
    } else if is(&[errors::NOT_FOUND, errors::UNKNOWN_DATABASE, errors::NO_SUCH_TABLE]) {
        404
    } else if is(&[
        errors::DUPLICATE,
        errors::ALREADY_EXISTS,
        errors::TABLE_EXISTS,
        errors::CONFLICT,
    ]) {
        409
    } else if is(&[errors::ACCESS_DENIED]) {
        401
    } else if is(&[errors::DENIED]) {
        403
    } else if is(&[errors::TOO_LARGE]) {
        413
    } else if is(&[errors::KEY_REUSED]) {
        422
    } else if is(&[errors::UNSUPPORTED]) {
        501
    } else if is(&[errors::OUTCOME_UNKNOWN, errors::TIMEOUT, errors::INTERRUPTED, errors::OTHER]) {
        500
    } else {
        400
    }
}

/// Returns the message of a failure as text, with the status that fits the code.
pub(crate) fn failure(failure: &Failure) -> HttpAnswer {
    let status = status(failure);
    let text = vec![BodyPart::Bytes(failure.message.clone().into_bytes())];
    let answer = HttpAnswer { body: text, ..HttpAnswer::new(status) }
        .with_header("content-type", "text/plain; charset=utf-8");
    if status == 503 { answer.with_header("retry-after", "1") } else { answer }
}
