//! The one place where this crate reads the words of a message.

use quorate_wire::Failure;

/// Returns the failure in an error that has only the text of a [refusal](super::refusal). Other
/// programs that implement `Statements` of `quorate_lake` may make such errors.
pub(super) fn failure(text: &str) -> Option<Failure> {
    let (number, rest) = text.strip_prefix("ERROR ")?.split_once(" (")?;
    let (sqlstate, message) = rest.split_once("): ")?;
    Some(Failure::new(number.parse().ok()?, sqlstate, message))
}
