//! Reserved names, and conditions on the names of databases, tables and views.

use quorate_guest::Key;

/// The name of the internal catalog.
pub const CATALOG: &str = quorate_guest::DEFAULT_CATALOG;

/// The database that contains the relations.
pub const INFORMATION_SCHEMA: &str = "information_schema";

/// The reserved databases of StarRocks. Only the first one exists here. Clients cannot use the
/// names of the others.
const SYSTEM_DATABASES: [&str; 3] = [INFORMATION_SCHEMA, "sys", "_statistics_"];

/// Returns a name in lower case.
pub fn fold(name: &str) -> String {
    name.to_ascii_lowercase()
}

/// Returns whether a name is that of a system database. Case does not matter.
pub fn is_system(name: &str) -> bool {
    SYSTEM_DATABASES.iter().any(|system| system.eq_ignore_ascii_case(name))
}

/// Returns whether a name is `information_schema`. Case does not matter.
pub fn is_information_schema(name: &str) -> bool {
    name.eq_ignore_ascii_case(INFORMATION_SCHEMA)
}

/// A condition on the name of a database, table or view.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Name {
    /// Any name.
    #[default]
    Any,
    /// Exactly this name.
    Exact(String),
    /// The name that is equal to this lower-case text, regardless of case.
    Folded(String),
    /// The names that begin with this lower-case text, regardless of case. The text contains no
    /// zero byte.
    Prefix(String),
}

impl Name {
    /// Extends `index`, the key prefix of an index, by the prefix that all wanted names have there.
    /// The index sorts by lower-case name, then by name.
    pub fn narrow(&self, mut index: Vec<u8>) -> Vec<u8> {
        match self {
            Name::Any => {}
            Name::Exact(name) => (fold(name), name.clone()).encode_key(&mut index),
            Name::Folded(name) => name.encode_key(&mut index),
            Name::Prefix(start) => index.extend_from_slice(start.as_bytes()),
        }
        index
    }

    /// Returns whether the condition holds for a name.
    pub fn admits(&self, name: &str) -> bool {
        match self {
            Name::Any => true,
            Name::Exact(exact) => name == exact,
            Name::Folded(folded) => name.eq_ignore_ascii_case(folded),
            Name::Prefix(start) => fold(name).starts_with(start),
        }
    }
}
