//! Requests about branches, and the way of a request on a branch into the log.

use quorate_guest::{Evaluation, Then, Writing};

use crate::apply::branches::run::admit;
use crate::format::refusal::Refusal;
use crate::state::branches::command::BranchCommand;
use crate::state::branches::{Branch, Branched};
use crate::state::command::Command;
use crate::state::delegation::Ways;

pub(crate) mod condition;
pub mod relation;
pub mod statements;

/// Turns an evaluation on the store of a branch into an evaluation for the host.
pub fn confined(
    branched: &Branched<'_>,
    evaluation: Evaluation<Command>,
    asked: Option<Ways>,
) -> Result<Evaluation<BranchCommand>, Refusal> {
    let Branch { id, number, ref warehouse_location, .. } = branched.branch;
    let wrap = |command: Command| {
        admit(branched, &command.action)?;
        let command = Box::new(command);
        Ok::<_, Refusal>(match asked.filter(|ways| ways.signatures) {
            Some(asked) => BranchCommand::RunSigned { id, number, command, asked },
            None => BranchCommand::Run { id, number, command },
        })
    };
    Ok(match evaluation {
        Evaluation::Reply(reply) => Evaluation::Reply(reply),
        Evaluation::Listing(listing) => Evaluation::Listing(listing),
        Evaluation::Read(locations) => Evaluation::Read(locations),
        Evaluation::Command(command) => Evaluation::Command(wrap(command)?),
        Evaluation::Write(Writing { claims, mut owned, documents, then }) => {
            let then = match then {
                Then::Reply(reply) => Then::Reply(reply),
                Then::Command(command) => Then::Command(wrap(command)?),
            };
            // The host knows only the folder of the lake.
            owned.fill(warehouse_location.clone());
            Evaluation::Write(Writing { claims, owned, documents, then })
        }
    })
}
