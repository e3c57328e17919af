//! Commands that take effect together, with the warnings that their evaluation has found.

use quorate_guest::{Context, Failure, Reply, WriteStore, codec, errors};

use super::Command;

/// The commands of one statement. None of them answers with rows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batch {
    pub commands: Vec<Command>,
    pub warnings: Vec<String>,
}
codec!(struct Batch { commands, warnings });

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
