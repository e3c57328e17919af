//! Lets expressions judge a plain commit once, in its evaluation, and not on each frontend again.
//!
//! The *consent* is the proof that all bound expressions have accepted the commit.
//!
//! The command carries a digest of the bindings and of the names that the expressions have seen.
//! `apply` makes the same digest from its own state, and judges anew if the two differ. So no other
//! command has to know that a verdict depends on it. All else that an expression can read is in the
//! command, or belongs to the version of the table, which `apply` has compared before.
//!
//! A *binding* attaches a rule, here a CEL expression, to a catalog, database or table. A *case* is
//! the change as a rule sees it.

use quorate_guest::{Codec, Context};

use super::bindings::Binding;
use super::{FullCase, Operation, append_only, expression, json};
use crate::format::metadata::accepted::Accepted;
use crate::shared::digest::digest;

/// Returns the fact that stands for the consent of these bindings. Returns `None` if `apply` must
/// judge in any case: the change is no plain commit, or a rule may read the time.
pub(super) fn consent(
    context: &Context,
    case: &FullCase<'_>,
    bound: &[(String, Binding)],
) -> Option<Accepted> {
    let summary = case.summary?;
    if bound.is_empty() {
        return None;
    }

    // A branch jumps if it moves to a snapshot that is not its new child.
    let is_plain = case.operation == Operation::Commit
        && !case.is_replaced
        && summary.operation != "rollback"
        && !append_only::jumps(summary);
    let is_timeless = |(_, binding): &(String, Binding)| {
        binding.rule == expression::RULE && !expression::reads_time(&binding.settings)
    };
    if !is_plain || !bound.iter().all(is_timeless) {
        return None;
    }

    let side = case.named();
    // `via` is the login that acts for the user.
    let names = vec![
        vec![context.caller.name.clone(), json::via(context)],
        json::roles(context),
        vec![case.warehouse.name.clone(), side.name.to_owned()],
        side.levels.to_vec(),
    ];
    let mut grounds = names.pack();
    for (name, binding) in bound {
        grounds.extend(name.pack());
        grounds.extend(binding.pack());
    }
    Some(Accepted { grounds: digest(&grounds) })
}
