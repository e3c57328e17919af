//! The rules for names of namespaces, tables and views.

use quorate_guest::percent_encode;

use super::refusal::{Reason, Refusal};
use crate::shared::names::is_system;

/// The maximum length of a name, in bytes, and of all levels of a namespace together.
const NAME_BYTES_MAX: usize = 1000;
/// The maximum number of levels of a namespace.
const LEVELS_MAX: usize = 32;
/// The end of the name under which SQL shows the history of a table.
const HISTORY: &str = "$snapshots";
/// The separator of the levels of a namespace in a URL.
const SEPARATOR: char = '\u{1f}';

/// Checks the name of a new table or view.
///
/// # Errors
/// Fails if it is empty or too long, or has control characters, which no client shows. Fails
/// if SQL would take it for the history of another table.
pub fn check_name(name: &str) -> Result<(), Refusal> {
    check_text(name)?;
    if !name.to_ascii_lowercase().ends_with(HISTORY) {
        return Ok(());
    }
    let message = format!("Invalid name '{name}': {HISTORY} stands for the history of a table");
    Err(Refusal::new(Reason::Invalid, message))
}

fn check_text(name: &str) -> Result<(), Refusal> {
    let refused = |why: &str| {
        let shown: String = name.chars().take(100).collect();
        let message = format!("Invalid name '{}': {why}", shown.escape_debug());
        Err(Refusal::new(Reason::Invalid, message))
    };
    if name.is_empty() {
        refused("it is empty")
    } else if name.len() > NAME_BYTES_MAX {
        refused(&format!("it has more than {NAME_BYTES_MAX} bytes"))
    } else if name.contains(char::is_control) {
        refused("it has control characters")
    } else {
        Ok(())
    }
}

/// Checks the levels of a new namespace.
///
/// # Errors
/// Fails for a name that no client shows, that of a system database, and no or too many levels.
pub fn check_levels(levels: &[String]) -> Result<(), Refusal> {
    levels.iter().try_for_each(|level| check_text(level))?;
    let refused = |message: String| Err(Refusal::new(Reason::Invalid, message));
    if levels.is_empty() {
        refused("Invalid namespace: it has no levels".to_owned())
    } else if levels.len() == 1 && is_system(&levels[0]) {
        refused(format!("Invalid namespace: {} is the name of a system database", levels[0]))
    } else if levels.len() > LEVELS_MAX {
        refused(format!("Invalid namespace: it has more than {LEVELS_MAX} levels"))
    } else if levels.iter().map(String::len).sum::<usize>() > NAME_BYTES_MAX {
        refused(format!("Invalid namespace: it has more than {NAME_BYTES_MAX} bytes"))
    } else {
        Ok(())
    }
}

/// Returns whether an object may have such a name. A key with a longer name cannot be looked up.
pub fn is_possible(levels: &[String], name: &str) -> bool {
    let bytes: usize = levels.iter().map(String::len).sum();
    levels.len() <= LEVELS_MAX && bytes.max(name.len()) <= NAME_BYTES_MAX
}

/// Returns the levels of a namespace, and a name in it, joined with dots, as clients show them.
pub fn dotted(levels: &[String], name: Option<&str>) -> String {
    let parts: Vec<_> = levels.iter().map(String::as_str).chain(name).collect();
    parts.join(".")
}

/// Returns the number at the beginning of a metadata document's name, for example 7 for
/// `s3://b/t/metadata/00007-c1a9.metadata.json` and for `v7.metadata.json`.
pub fn document_number(location: &str) -> Option<u64> {
    let name = location.rsplit('/').next()?;
    let name = name.strip_prefix('v').unwrap_or(name);
    let digits = name.find(|c: char| !c.is_ascii_digit()).unwrap_or(name.len());
    name[..digits].parse::<u32>().ok().map(u64::from)
}

/// Returns whether a name has only small letters, digits and `_`, and begins with no digit.
pub fn is_snake_case(name: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
    name.chars().all(is_plain) && !name.starts_with(|c: char| c.is_ascii_digit())
}

/// Returns the levels of a decoded namespace.
pub fn levels(namespace: &str) -> Vec<String> {
    namespace.split(SEPARATOR).map(str::to_owned).collect()
}

/// Encodes the levels of a namespace as a part of a path.
pub fn encode_levels(levels: &[String]) -> String {
    percent_encode(levels.join(&SEPARATOR.to_string()).as_bytes())
}
