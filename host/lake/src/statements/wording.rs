//! The one place where this crate reads the words of a message.

use quorate_wire::{Failure, errors};

/// Returns the failure in an error that has only the text of a [refusal](super::refusal), as other
/// programs' [`Statements`](super::Statements) may make it.
pub(super) fn failure(text: &str) -> Option<Failure> {
    let (number, rest) = text.strip_prefix("ERROR ")?.split_once(" (")?;
    let (sqlstate, message) = rest.split_once("): ")?;
    Some(Failure::new(number.parse().ok()?, sqlstate, message))
}

/// Returns whether the unknown table of a query is the list of folders, which early catalogs lack.
pub(crate) fn lacks_folders(failure: &Failure) -> bool {
    errors::UNKNOWN_TABLE.is(failure) && failure.message.contains("warehouse_folders")
}
