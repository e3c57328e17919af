//! Carries the failure that a frontend has sent inside an error, so that a client decides by its
//! code. The program and the library `quorate_lake` pass such errors to each other.

use std::fmt;

use quorate_wire::{ErrorCode, Failure, errors};

/// A failure that a frontend has sent, and the text that is shown for it.
#[derive(Debug)]
struct SentFailure {
    failure: Failure,
    text: String,
}

impl fmt::Display for SentFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl std::error::Error for SentFailure {}

/// Returns the error for a failure that a frontend has sent, with the text of MySQL's client.
pub fn refusal(failure: &Failure) -> anyhow::Error {
    let text = format!("ERROR {} ({}): {}", failure.code, failure.sqlstate, failure.message);
    SentFailure { failure: failure.clone(), text }.into()
}

/// Returns the failure inside an error, below any context. `None` if no frontend has sent one.
pub fn failure_in(error: &anyhow::Error) -> Option<Failure> {
    let sent = error.chain().find_map(|cause| cause.downcast_ref::<SentFailure>());
    sent.map(|sent| sent.failure.clone())
}

/// Returns an error with a changed text and the same failure.
pub fn retold(error: &anyhow::Error, change: impl FnOnce(&str) -> String) -> anyhow::Error {
    let text = change(&format!("{error:#}"));
    match failure_in(error) {
        Some(failure) => SentFailure { failure, text }.into(),
        None => anyhow::Error::msg(text),
    }
}

/// Returns whether a frontend has sent this error.
pub fn is_error(error: &anyhow::Error, code: ErrorCode) -> bool {
    failure_in(error).is_some_and(|failure| code.is(&failure))
}

/// Returns whether an error tells only that the cluster did not answer.
pub fn is_transient(error: &anyhow::Error) -> bool {
    failure_in(error).is_none_or(|failure| errors::TRANSIENT.iter().any(|code| code.is(&failure)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_keeps_its_kind_below_a_context_and_in_other_words() {
        for (code, passes) in [(errors::OTHER, false), (errors::NO_LEADER, true)] {
            let wrapped = refusal(&Failure::of(code, "no")).context("a").context("b");
            assert_eq!(format!("{wrapped:#}"), format!("b: a: ERROR 1105 ({}): no", code.sqlstate));
            let other = retold(&wrapped, |text| text[..4].to_owned());
            assert_eq!(format!("{other:#}"), "b: a");
            for error in [wrapped, other] {
                assert_eq!(failure_in(&error), Some(Failure::of(code, "no")));
                assert_eq!(is_transient(&error), passes);
            }
        }
    }
}
