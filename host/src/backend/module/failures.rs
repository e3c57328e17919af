//! Tells HTTP clients that a request has surely changed nothing.
//!
//! A module turns failures into answers by their codes, and must take the general code 1105 for a
//! change that may have happened. So HTTP requests get a code that says more, one that all modules
//! know. Clients of other protocols read the message.

use quorate_wire::{ErrorCode, Failure, errors};

use crate::session::Request;
use crate::types::Rejection;

/// Returns a failure of the host that may be gone at the next attempt, or on another frontend.
pub fn passing(request: &Request, failure: Failure) -> Failure {
    with_code(request, errors::BUSY, failure)
}

/// Returns a failure that the same request would cause again.
pub fn lasting(request: &Request, failure: Failure) -> Failure {
    with_code(request, errors::INVALID_ARGUMENT, failure)
}

/// Returns the failure for a command that has reached the log, and was rejected there.
pub fn rejected(request: &Request, rejection: Rejection) -> Failure {
    let code = match rejection {
        Rejection::Aborted | Rejection::Malformed => errors::INVALID_ARGUMENT,
        Rejection::OutOfFuel | Rejection::Limit => errors::TOO_LARGE,
        Rejection::ModuleChanged | Rejection::NoModule => errors::BUSY,
        Rejection::Stale => errors::OUTCOME_UNKNOWN,
    };
    with_code(request, code, rejection.failure())
}

/// Returns the failure for a command that has exceeded a limit in its trial.
pub fn exceeded(request: &Request, rejection: Rejection, reason: &str) -> Failure {
    let failure = rejected(request, rejection);
    let message = format!("{} ({reason}). Split it into smaller changes", failure.message);
    Failure { message, ..failure }
}

fn with_code(request: &Request, code: ErrorCode, failure: Failure) -> Failure {
    match matches!(request, Request::Http(_)) && errors::OTHER.is(&failure) {
        true => Failure::of(code, failure.message),
        false => failure,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wasm::ReadError;

    #[test]
    fn a_trap_is_final_for_an_http_client_and_keeps_its_code_for_others() {
        let (http, text) = (Request::Http(Vec::new()), Request::Text(String::new()));
        let trap = || ReadError::Trap("unreachable".to_owned()).failure();
        assert!(errors::INVALID_ARGUMENT.is(&lasting(&http, trap())));
        assert!(errors::TOO_LARGE.is(&rejected(&http, Rejection::OutOfFuel)));
        assert!(errors::BUSY.is(&rejected(&http, Rejection::ModuleChanged)));
        assert_eq!(lasting(&text, trap()), trap());
        let no_leader = Failure::of(errors::NO_LEADER, "");
        assert_eq!(passing(&http, no_leader.clone()), no_leader);
    }
}
