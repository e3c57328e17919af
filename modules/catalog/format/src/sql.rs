//! Converts the parts of a table between statements and Iceberg's metadata.

use quorate_guest::{Failure, errors};

use crate::metadata;
use crate::shared::refusal;

pub mod defaults;
pub mod layout;
pub mod paths;
pub mod types;

/// Returns a value as JSON.
pub fn json_text(value: &impl serde_core::Serialize) -> String {
    serde_json::to_string(value).expect("texts, and lists and maps of them, can be written")
}

/// Returns the refusal for a document or a part of one that is invalid.
pub fn broken(error: metadata::Error) -> Failure {
    refusal::invalid(error.message())
}

/// Returns the refusal for a part of a statement that Iceberg tables do not have.
pub fn unsupported(what: &str) -> Failure {
    let message = format!("{what} is not supported for Iceberg tables");
    Failure::of(errors::UNSUPPORTED, message)
}

/// Returns the refusal for something that Iceberg tables have in another form.
pub fn unsupported_but(what: &str, instead: &str) -> Failure {
    let message = format!("{what} is not supported for Iceberg tables: {instead}");
    Failure::of(errors::UNSUPPORTED, message)
}
