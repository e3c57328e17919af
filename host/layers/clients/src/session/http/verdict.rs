//! The one table of what an answer means for a client that may repeat its request.
//!
//! Installed modules contain older tables of statuses, and a proxy can send any status. So the host
//! states its verdict in a header of its own, and clients decide by that.

use parking_lot::Mutex;
use quorate_wire::Failure;
use quorate_wire::errors::{self, ErrorCode};
use tokio::sync::Notify;

/// The errors after which the request has changed nothing, and may succeed later or elsewhere.
const PASSING: [ErrorCode; 11] = [
    errors::BUSY,
    errors::DISK_FULL,
    errors::INTERRUPTED,
    errors::LAGGING,
    errors::NO_LEADER,
    errors::NO_THREAD,
    errors::OUT_OF_MEMORY,
    errors::SHUTTING_DOWN,
    errors::STORAGE_UNREACHABLE,
    errors::TIMEOUT,
    errors::UNREADABLE_STATE,
];

/// The meaning of an answer for the call, all of whose attempts have the same idempotency key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The answer is the outcome of the call. No other attempt has had another, or can still have.
    Final,
    /// This attempt has changed nothing, and a further one would be refused too. An earlier one may
    /// have run.
    Refused,
    /// This attempt has changed nothing, and a further one may succeed.
    Retry,
    /// This attempt may have run, or an earlier one has.
    Unknown,
}

impl Verdict {
    /// The name of the header.
    pub const HEADER: &str = "quorate-outcome";

    /// Returns the verdict on a failure. Only the state can show that it is final.
    pub fn of_failure(failure: &Failure) -> Self {
        if PASSING.iter().any(|code| code.is(failure)) {
            Self::Retry
        } else if errors::OUTCOME_UNKNOWN.is(failure) || errors::OTHER.is(failure) {
            Self::Unknown
        } else {
            Self::Refused
        }
    }

    /// Returns the verdict on an answer that no command has made.
    pub fn of_status(status: u16) -> Self {
        match status {
            ..400 => Self::Final,
            400..=499 | 501 => Self::Refused,
            503 => Self::Retry,
            _ => Self::Unknown,
        }
    }

    /// Returns the value of the header.
    pub fn name(self) -> &'static str {
        match self {
            Self::Final => "final",
            Self::Refused => "refused",
            Self::Retry => "retry",
            Self::Unknown => "unknown",
        }
    }
}

/// The facts that the backend reports about a request, besides its answer or failure.
#[derive(Debug, Default)]
pub struct Receipt {
    /// Is notified when a command with an order goes to the log, so that the next one may follow.
    pub proposed: Notify,
    /// `None` if the failure or the status says all.
    pub verdict: Mutex<Option<Verdict>>,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::session::fake::Fake;

    #[tokio::test]
    async fn lack_of_memory_gets_status_503_also_from_a_module_that_does_not_know_that_error() {
        let (_fake, sessions) = Fake::sessions(1);
        let failure = Failure::of(errors::OUT_OF_MEMORY, "full");
        let reply = sessions.http_failure("/modules/seats/reserve", failure).await;
        let verdict = reply.headers.iter().find(|header| header.name == Verdict::HEADER).unwrap();
        assert_eq!((reply.status, verdict.value.as_str()), (503, "retry"));
    }

    /// The clients judge the answers of release 0.6.0 by the same cases.
    #[test]
    fn the_clients_know_the_verdict_on_each_error_of_the_host() {
        let cases = include_str!("../../../../../../tests/clients/call_cases.json");
        let cases: serde_json::Value = serde_json::from_str(cases).unwrap();
        let errors = cases["errors"].as_array().unwrap();
        for case in errors {
            let entry = errors::TABLE.iter().find(|entry| case["error"] == entry.name).unwrap();
            let verdict = Verdict::of_failure(&Failure::of(entry.code, ""));
            assert_eq!(case["verdict"], verdict.name(), "{}", entry.name);
        }

        // The host sends the two others as `BUSY`.
        let retried = errors.iter().filter(|case| case["verdict"] == "retry").count();
        assert_eq!(retried + 2, PASSING.len());
    }
}
