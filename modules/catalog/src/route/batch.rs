//! Commands that take effect together, with the warnings that their evaluation has found.

use quorate_guest::{Context, Evaluation, Failure, Reply, WriteStore, codec, errors};
use quorate_sql::{branch_grant, place_grants};

use super::sql::unparsed;
use super::{Command, grants, hints};
use crate::shared::draft::Draft;
use crate::shared::sql::Scope;

/// The commands of one statement. None of them answers with rows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batch {
    pub commands: Vec<Command>,
    pub warnings: Vec<String>,
}
codec!(struct Batch { commands, warnings });

/// Evaluates a statement that stands for several commands. Returns `None` for any other.
///
/// # Errors
/// Fails if the statement is invalid, or if one of its commands would be refused.
pub fn evaluate(scope: &Scope<'_>, text: &str) -> Result<Option<Evaluation<Batch>>, Failure> {
    let mut batch = if let Some(parts) = place_grants(text).map_err(unparsed)? {
        grants::evaluate_all(scope, parts).map_err(|why| hints::explained(scope, text, why))?
    } else if let Some(grant) = branch_grant(text).map_err(unparsed)? {
        grants::evaluate_branching(scope, grant)?
    } else {
        return Ok(None);
    };
    batch.warnings.extend(hints::warnings(scope, text, &batch.commands));
    let mut draft = Draft::new(scope.store);
    let reply = apply(scope.context, &mut draft, batch.clone())?;
    Ok(Some(match draft.is_unchanged() {
        true => Evaluation::Reply(reply),
        false => Evaluation::Command(batch),
    }))
}

/// Runs all commands of a batch.
///
/// # Errors
/// Fails if one command does. The host then discards the changes of the others.
pub fn apply(
    context: &Context,
    store: &mut dyn WriteStore,
    batch: Batch,
) -> Result<Reply, Failure> {
    let mut reply = Reply::done();
    for command in batch.commands {
        reply.warnings.extend(super::apply(context, store, command)?.warnings);
    }
    let warn = |reply: Reply, text| reply.with_warning(errors::OTHER.number, text);
    Ok(batch.warnings.into_iter().fold(reply, warn))
}
