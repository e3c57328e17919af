//! The one place where host and program read the words of Quorate's own messages.
//!
//! These messages come from the log, or in a format that has no room for a kind. So their words
//! must stay. Each function looks only where no user's name or path can stand. A new message gets a
//! code or a kind instead.

use quorate_wire::Failure;

use super::FrontendProblemKind;

/// The end of a warning about rows that may be old.
pub const OUTDATED: &str = "it may be out of date";
/// The beginning of the reason that a quarantined state stores.
pub const STATE_DIFFERS: &str = "its state differs from that of other frontends";

/// Returns whether a warning says that rows may be old. Its number is that of the cause.
pub fn is_outdated(warning: &str) -> bool {
    warning.ends_with(OUTDATED)
}

/// Returns whether an activation was refused because the module cannot migrate the stored rows.
pub fn cannot_migrate(refusal: &Failure) -> bool {
    refusal.message.starts_with("the stored rows have schema ")
        && refusal.message.ends_with("cannot migrate")
}

/// Returns whether an activation was refused because it would replace a module of another name.
pub fn replaces_another_module(refusal: &Failure) -> bool {
    refusal.message.starts_with("clients will notice: it is another module")
}

/// Returns the kind of the reason that a frontend's status gives for applying no entries.
pub fn kind_of_stall(reason: &str) -> FrontendProblemKind {
    if reason.starts_with(STATE_DIFFERS) {
        FrontendProblemKind::Quarantined
    } else if reason.starts_with("module ") || reason.starts_with("the description in module ") {
        FrontendProblemKind::ModuleNotLoaded
    } else {
        FrontendProblemKind::Stalled
    }
}

#[cfg(test)]
mod tests {
    use super::FrontendProblemKind::{Quarantined, Stalled};
    use super::*;

    #[test]
    fn words_count_only_in_their_place() {
        let stored = "its state differs from that of other frontends: at LSN 7, its digest is 1";
        assert_eq!(kind_of_stall(stored), Quarantined);
        assert_eq!(kind_of_stall("the log in /quarantine/module 1 has stopped"), Stalled);
    }
}
