//! Tells HTTP clients that a request has surely changed nothing.
//!
//! A module turns failures into answers by their codes, and must take the general code 1105 for a
//! change that may have happened. So HTTP requests get a code that says more, one that all modules
//! know. Clients of other protocols read the message. A limit has the same code by each way.

use std::time::Instant;

use quorate_wire::api::failure_json;
use quorate_wire::{ErrorCode, Failure, HttpAnswer, errors};

use crate::backend::lifecycle::reasons::sees_panics;
use crate::session::Request;
use crate::state_machine::{Active, MachineView};
use crate::types::{Caller, Cancel, Rejection};
use crate::wasm::{ReadError, command_limits};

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
        Rejection::OutOfFuel | Rejection::Limit => {
            return Failure::of(errors::TOO_LARGE, rejection.failure().message);
        }
        Rejection::Aborted | Rejection::Malformed => errors::INVALID_ARGUMENT,
        Rejection::ModuleChanged | Rejection::NoModule | Rejection::EntryFull => errors::BUSY,
        Rejection::Stale => errors::OUTCOME_UNKNOWN,
    };
    with_code(request, code, rejection.failure())
}

/// Adds the numbers of the limits that a rejection stands for. Its own words have none, because
/// digests cover them. `fuel` is that of a command, unless the message has it already.
pub fn with_limits(mut failure: Failure, rejection: Rejection, fuel: Option<u64>) -> Failure {
    if rejection == Rejection::Limit {
        failure.message += &format!(". {}", command_limits());
    } else if let (Rejection::OutOfFuel, Some(fuel)) = (rejection, fuel) {
        failure.message += &format!(". A command of this module has {fuel} units of fuel");
    }
    failure
}

/// Returns the failure for a command that has exceeded a limit in its trial.
pub fn exceeded(rejection: Rejection, reason: &str, fuel: u64) -> Failure {
    let words = rejection.failure().message;
    let message = format!("{words} ({reason}). Split it into smaller changes");
    with_limits(Failure::of(errors::TOO_LARGE, message), rejection, Some(fuel))
}

/// Returns the failure of an evaluation that has trapped. Only some callers get a panic's text.
pub fn trapped(view: &MachineView, caller: &Caller, trap: &ReadError) -> Failure {
    trap.failure_for(sees_panics(view, caller))
}

/// Gives the failure of a trapped call a code of its own, for an HTTP client of a service.
pub fn aborted(active: Option<&Active>, request: &Request, failure: Failure) -> Failure {
    let api = active.and_then(|active| active.module.api());
    if request.is_http() && api.is_some_and(|api| !api.calls.is_empty()) {
        return Failure::of(errors::MODULE_ABORTED, failure.message);
    }
    failure
}

/// Lets a module turn a failure into an HTTP answer. Blocks.
pub fn rendered(
    view: &MachineView,
    active: &Active,
    failure: &Failure,
    deadline: Instant,
) -> Result<HttpAnswer, ReadError> {
    // Installed modules of the SDK of release 0.4.0 do not know this code.
    if errors::MODULE_ABORTED.is(failure) && active.module.api().is_some() {
        return Ok(HttpAnswer::json(500, failure_json(failure)));
    }
    let call = view.read_call_of(active, Caller::root(), deadline, &Cancel::default());
    let mut answer = active.module.http_failure(call, failure)?;

    // The SDK takes this limit for a malformed request. Every other limit has status 413.
    if errors::MEMORY_LIMIT.is(failure) && answer.status == 400 {
        answer.status = 413;
    }
    Ok(answer)
}

fn with_code(request: &Request, code: ErrorCode, failure: Failure) -> Failure {
    match request.is_http() && errors::OTHER.is(&failure) {
        true => Failure::of(code, failure.message),
        false => failure,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trap_is_final_for_an_http_client_and_keeps_its_code_for_others() {
        let http = Request::of_http(quorate_wire::HttpRequest::default());
        let text = Request::of_text(String::new());
        let trap = || ReadError::Trap("unreachable".to_owned()).failure();
        assert!(errors::INVALID_ARGUMENT.is(&lasting(&http, trap())));
        assert!(errors::TOO_LARGE.is(&rejected(&http, Rejection::OutOfFuel)));
        assert!(errors::BUSY.is(&rejected(&http, Rejection::ModuleChanged)));
        assert_eq!(lasting(&text, trap()), trap());
        let no_leader = Failure::of(errors::NO_LEADER, "");
        assert_eq!(passing(&http, no_leader.clone()), no_leader);
    }
}
