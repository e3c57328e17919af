//! The one place where this crate reads the words of a message.

use quorate_wire::{Failure, errors};

/// Returns whether the unknown table of a query is the list of folders, which early catalogs lack.
pub(crate) fn lacks_folders(failure: &Failure) -> bool {
    errors::UNKNOWN_TABLE.is(failure) && failure.message.contains("warehouse_folders")
}
