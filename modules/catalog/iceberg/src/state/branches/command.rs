//! The commands for branches, as the log has them. Never change or reuse the number that `codec!`
//! gives a variant, because logs contain those numbers.
//!
//! A *moment* is a point in time, and an *incarnation* is a branch up to its next merge or drop.
//!
//! A `Stamp` is an LSN with its time. `expiry_us` is the time without a command after which the
//! branch is dropped. *Signatures* are an alternative to credentials: the catalog signs each
//! request to S3.

use quorate_guest::codec;

use crate::format::versions::BranchVersion;
use crate::shared::model::Stamp;
use crate::state::command::Command;
use crate::state::command::Ways;

/// A command for a branch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BranchCommand {
    /// Creates a branch at a kept moment, or at the moment of this command.
    Create { warehouse: u64, name: String, at: Option<Stamp>, expiry_us: Option<u64> },
    /// Works as `Create`, and first drops the branch that has this name.
    Replace { warehouse: u64, name: String, at: Option<Stamp>, expiry_us: Option<u64> },
    /// Sets the expiry.
    Alter { id: u64, expiry_us: Option<u64> },
    /// Drops a branch with all its changes.
    Drop { id: u64 },
    /// Works as `Drop`, unless the branch has changed.
    DropAt(BranchVersion),
    /// Runs `Create` or `Replace`, and answers with the version of the new branch.
    Returning(Box<BranchCommand>),
    /// Runs an ordinary command on a branch, which must still be in the incarnation `number`.
    Run { id: u64, number: u64, command: Box<Command> },
    /// Works as `Run`, for a client that asks for signatures.
    RunSigned { id: u64, number: u64, command: Box<Command>, asked: Ways },
}
codec!(enum BranchCommand {
    0 = Create { warehouse, name, at, expiry_us },
    1 = Alter { id, expiry_us },
    2 = Drop { id },
    3 = Run { id, number, command },
    8 = RunSigned { id, number, command, asked },
    9 = Replace { warehouse, name, at, expiry_us },
    10 = DropAt(version),
    11 = Returning(command),
});
