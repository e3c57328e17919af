//! The properties that StarRocks knows, and their values.

use quorate_guest::{Failure, Warning, errors};
use quorate_sql::Property;

use crate::shared::refusal;

/// The kind of object that has properties.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Owner {
    /// A database.
    Database,
    /// A table.
    Table,
    /// A partition.
    #[allow(dead_code)]
    Partition,
    /// A materialized view.
    #[allow(dead_code)]
    MaterializedView,
}

/// Checks the properties that a statement gives. Returns a warning for each unknown one.
///
/// # Errors
/// Fails if a known property has a wrong value.
pub fn check(owner: Owner, given: &[Property]) -> Result<Vec<Warning>, Failure> {
    let mut warnings = Vec::new();
    for Property { key, value } in given {
        if key != "replication_num" {
            let message = format!("Unknown property '{key}' of a {owner:?}");
            warnings.push(Warning { code: errors::SYNTAX.number, message });
        } else if !value.parse::<u16>().is_ok_and(|number| number > 0) {
            return Err(refusal::invalid("Replication num should be larger than 0 and a number"));
        }
    }
    Ok(warnings)
}
