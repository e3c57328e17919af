//! The outcomes of commands. Outcomes are replicated: they are stored to detect repeated commands,
//! and they are part of the state digest.

use std::fmt;

use bytes::Bytes;
use quorate_wire::{Failure, codec, errors};

/// The replicated outcome of one command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The writes of the command are in the state. Contains the packed
    /// [`Reply`](quorate_wire::Reply).
    Applied(Bytes),
    /// The module or the host refused the command by its rules. Nothing was written.
    Refused(Failure),
    /// The host did not run the command, or stopped it. This run wrote nothing. After
    /// [`Rejection::Stale`], it is unknown whether an earlier run did.
    Rejected(Rejection),
}
codec!(enum Outcome { 0 = Applied(reply), 1 = Refused(failure), 2 = Rejected(rejection) });

/// The reason why the host did not run or stopped a command. It only contains facts that are the
/// same on every frontend, so it has no trap message, memory address or amount of fuel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rejection {
    /// The module trapped.
    Aborted,
    /// The command used up the fuel that the module's description allows for one command.
    OutOfFuel,
    /// The command exceeded a size limit of the store, of events or of its reply.
    Limit,
    /// The command was made by a module that is no longer active. The statement must be evaluated
    /// again.
    ModuleChanged,
    /// No module is active.
    NoModule,
    /// It is no longer known whether the command has run before, and with which outcome. The
    /// outcomes of its proposer were deleted up to this command or a later one: the proposer has
    /// received them, or too many newer outcomes are stored. Also the answer of an older release to
    /// a repeated command that only a newer one knows.
    Stale,
    /// The bytes of the command cannot be decoded.
    Malformed,
    /// Earlier commands have filled the entry, so the command has not begun. This outcome is not
    /// stored: the proposer sends the command again, with the same request id.
    EntryFull,
}
codec!(enum Rejection {
    0 = Aborted, 1 = OutOfFuel, 2 = Limit, 3 = ModuleChanged, 4 = NoModule, 5 = Stale,
    6 = Malformed, 7 = EntryFull,
});

impl Rejection {
    /// The rejections that a repetition of the command cannot avoid. They indicate a defect of the
    /// module, or limits that are too low for it.
    pub const DEFECTS: [Self; 4] = [Self::Aborted, Self::OutOfFuel, Self::Limit, Self::Malformed];

    /// Returns the name of the rejection, for logs and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Aborted => "aborted",
            Self::OutOfFuel => "out-of-fuel",
            Self::Limit => "limit",
            Self::ModuleChanged => "module-changed",
            Self::NoModule => "no-module",
            Self::Stale => "stale",
            Self::Malformed => "malformed",
            Self::EntryFull => "entry-full",
        }
    }

    /// Returns the error that the client gets.
    pub fn failure(self) -> Failure {
        let message = match self {
            Self::Aborted => "the module aborted the command; nothing was changed",
            Self::OutOfFuel => "the command used up the fuel granted to it; nothing was changed",
            Self::Limit => "the command went over a size limit; nothing was changed",
            Self::ModuleChanged => {
                "the active module changed while the statement ran; run it again"
            }
            Self::NoModule => "no module is active; install and activate one",
            Self::Stale => "the request is older than its client's acknowledged requests",
            Self::Malformed => "the command could not be read; nothing was changed",
            Self::EntryFull => "the log entry was full; nothing was changed. Run the command again",
        };
        Failure::of(errors::OTHER, message)
    }
}

/// Writes the outcome for people, without the reply.
impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Applied(_) => f.write_str("applied"),
            Self::Refused(Failure { code, sqlstate, message }) => {
                write!(f, "refused with {code} ({sqlstate}): {message}")
            }
            Self::Rejected(rejection) => write!(f, "rejected: {}", rejection.name()),
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_wire::Codec;

    use super::*;

    #[test]
    fn the_bytes_of_outcomes_never_change() {
        for (outcome, bytes) in [
            (Outcome::Applied(Bytes::from_static(b"r")), &b"\x00\x01r"[..]),
            (Outcome::Refused(Failure::new(300, "s", "m")), b"\x01\xac\x02\x01s\x01m"),
            (Outcome::Rejected(Rejection::Aborted), b"\x02\x00"),
            (Outcome::Rejected(Rejection::Malformed), b"\x02\x06"),
            (Outcome::Rejected(Rejection::EntryFull), b"\x02\x07"),
        ] {
            assert_eq!(outcome.pack(), bytes);
            assert_eq!(Outcome::unpack(bytes), Ok(outcome));
        }
    }
}
