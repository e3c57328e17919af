//! Variants of the test module and the test rule with further code.

use super::rules::{replaced, rule_with};
use super::{description, guest_with};

/// Returns the test module with further `items` in its main core module. Each command, job and
/// request runs `code` first, which finds the command at `$ptr` and `$len`.
pub(crate) fn guest_running(items: &str, code: &str) -> Vec<u8> {
    let (items, code) = (format!("{items} (func $endless"), format!("{code}\n;; t: trap."));
    let changes = [("(func $endless", items.as_str()), (";; t: trap.", code.as_str())];
    guest_with(&description(), |text| replaced(text, &changes))
}

/// Returns the test rule with further `items`. Each verdict runs `code` first.
pub(crate) fn rule_running(items: &str, code: &str) -> Vec<u8> {
    let (items, code) = (format!("{items} (func $recurse"), format!("{code}\n;; t: traps."));
    rule_with(&[("(func $recurse", &items), (";; t: traps.", &code)])
}

/// A cast that fails. Release 0.5.0 has installed such code.
pub(crate) const FAILING_CAST: &str = "(drop (ref.cast (ref func) (ref.null func)))";
