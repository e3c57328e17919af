//! Branches of a catalog: their statements, their system table, and the commands that run on them.
//!
//! A request on a branch, such as a commit to a table of `lake@dev`, is evaluated by the same code
//! as one on the main catalog, but with the store of the branch. `http::branches` and
//! `sql::branches` then pass the result to [`confined`], so that its command changes only the
//! branch.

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

/// Wraps the command of an evaluation so that it runs on the branch. Fails if the branch does not
/// take that change from the caller. `asked` tells whether an HTTP client wants keys of the storage
/// or signatures.
pub fn confined(
    branched: &Branched<'_>,
    evaluation: Evaluation<Command>,
    asked: Option<Ways>,
) -> Result<Evaluation<BranchCommand>, Refusal> {
    let Branch { id, number, ref warehouse_location, .. } = branched.branch;
    let wrap = |command: Command| {
        // `id` stays the same through merges. `number` is that of the incarnation: the branch from
        // its creation or last merge until its next merge or its drop.
        admit(branched, &command.action)?;
        let command = Box::new(command);
        Ok::<_, Refusal>(match asked {
            Some(asked) if asked.signatures => {
                BranchCommand::RunSigned { id, number, command, asked }
            }
            _ => BranchCommand::Run { id, number, command },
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
            // The host knows only the warehouse of the main catalog, and no branch location.
            // `owned` lists the locations that must not belong to another cluster.
            owned.fill(warehouse_location.clone());
            Evaluation::Write(Writing { claims, owned, documents, then })
        }
    })
}
