//! The one place where host and program read the words of Quorate's own messages.
//!
//! These messages come from earlier releases, from the log, or in a released format that has no
//! room for a kind. So their words must stay. Each function looks only where no user's name or path
//! can stand. A new message gets a code or a kind instead.

use quorate_wire::Failure;

use super::{FrontendProblem, FrontendProblemKind};

/// The end of a warning about rows that may be old.
pub const OUTDATED: &str = "it may be out of date";
/// The beginning of that warning if no leader has confirmed the rows.
pub const NO_MAJORITY: &str = "no majority of the followers answers";
/// The beginning of the reason that a quarantined state stores.
pub const STATE_DIFFERS: &str = "its state differs from that of other frontends";

/// Returns whether a warning says that rows may be old. Its number is that of the cause.
pub fn is_outdated(warning: &str) -> bool {
    warning.ends_with(OUTDATED)
}

/// Returns whether the cause in such a warning is the lack of a majority. A quarantine has the same
/// number, and a warning has no SQLSTATE.
pub fn lacks_majority(warning: &str) -> bool {
    warning.starts_with(NO_MAJORITY)
}

/// Returns whether the column `Migration` of `SHOW MODULES` shows one that has stopped.
pub fn has_migration_stopped(progress: &str) -> bool {
    progress.split_once(", ").is_some_and(|(_, steps)| steps.starts_with("stopped"))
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

/// Splits the `ErrMsg` of a frontend before 0.3.0, as far as needed to tell notes from the rest.
pub(super) fn problems(message: &str) -> Vec<FrontendProblem> {
    // Notes follow the sentence about a folder, whose path can contain anything.
    const AFTER_PATH: &str = ": mount it there";
    let end = message.rfind(AFTER_PATH).map_or(0, |at| at + AFTER_PATH.len());
    let (head, tail) = message.split_at(end);
    let problem = |part: &str| {
        if part.starts_with("on the same machine as ") {
            FrontendProblemKind::SharedMachine.of(part)
        } else if part.starts_with("http_port is ") {
            FrontendProblemKind::HttpPortDiffers.of(part)
        } else {
            FrontendProblemKind::Unknown.of(part)
        }
    };
    let parts = [head].into_iter().chain(tail.split("; "));
    parts.filter(|part| !part.is_empty()).map(problem).collect()
}

#[cfg(test)]
mod tests {
    use super::FrontendProblemKind::{HttpPortDiffers, Quarantined, Stalled, Unknown};
    use super::*;

    #[test]
    fn a_path_in_the_message_of_an_earlier_frontend_is_no_note() {
        let folder = "it does not see the folder of the documents in file:///a; http_port is 1: \
                      mount it there";
        let (port, clock) = ("http_port is 1, but a:1 uses 2", "its clock is 6.0 s behind");
        assert_eq!(
            problems(&format!("{folder}; {port}; {clock}")),
            [Unknown.of(folder), HttpPortDiffers.of(port), Unknown.of(clock)]
        );
    }

    #[test]
    fn words_count_only_in_their_place() {
        let stored = "its state differs from that of other frontends: at LSN 7, its digest is 1";
        assert_eq!(kind_of_stall(stored), Quarantined);
        assert_eq!(kind_of_stall("the log in /quarantine/module 1 has stopped"), Stalled);
        assert!(lacks_majority("no majority of the followers answers; this is what"));
        assert!(!lacks_majority("this frontend cannot serve: /no majority"));
        assert!(has_migration_stopped("from schema 1, stopped after 2 steps: a, b"));
        assert!(!has_migration_stopped("from schema 1, 2 steps done"));
    }
}
