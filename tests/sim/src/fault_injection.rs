//! Defects that act on a running frontend: in changes of the membership, and in activations that
//! the frontend cannot run.

use std::sync::Arc;
use std::time::Duration;

use quorate::cluster::Cluster;
use quorate::types::{Action, Command, Entry, EntryPayload, HostCommand, ModuleCommand};
use quorate_wire::Codec;
use tokio::time::sleep;

use super::context::Context;
use super::mutation::Mutation;

/// Interval of [`keep`].
const LOOK_INTERVAL: Duration = Duration::from_millis(50);
/// Probability that [`Mutation::UnaskedRemoval`] removes a voter at an interval, in millionths.
const UNASKED_RATE: u64 = 20_000;

/// Returns whether [`keep`] has a defect to inject.
pub(super) fn is_wanted(context: &Context) -> bool {
    context.has(Mutation::PromotedAtOnce) || context.has(Mutation::UnaskedRemoval)
}

/// Injects the defects [`Mutation::PromotedAtOnce`] and [`Mutation::UnaskedRemoval`] for as long as
/// the frontend runs.
pub(super) async fn keep(cluster: Cluster, context: Arc<Context>) {
    loop {
        sleep(LOOK_INTERVAL).await;
        spoil(&cluster, &context).await;
    }
}

async fn spoil(cluster: &Cluster, context: &Context) {
    let node = cluster.node();
    let status = node.status();
    if !status.is_leader {
        return;
    }
    if context.has(Mutation::PromotedAtOnce)
        && let Some(learner) = status.learners.first()
    {
        let _ = node.promote(*learner).await;
    }
    if context.has(Mutation::UnaskedRemoval) && context.dice.chance(UNASKED_RATE) {
        let other = status.voters.iter().find(|voter| **voter != node.id());
        if let Some(other) = other {
            let _ = node.remove(*other).await;
        }
    }
}

/// Injects the defect [`Mutation::SkippedActivation`]: replaces entries that activate a module or
/// change the level by blank ones.
pub(super) fn without_activations(entries: &[Entry]) -> Vec<Entry> {
    let mut entries = entries.to_vec();
    for entry in &mut entries {
        let EntryPayload::Normal(batch) = &entry.payload else { continue };
        let Ok((_, commands)) = batch.unpack() else { continue };
        let activates = commands.iter().any(|packed| {
            matches!(
                Command::unpack(packed).map(|command| command.action),
                Ok(Action::Host(
                    HostCommand::ModuleCommand(
                        ModuleCommand::Activate(_) | ModuleCommand::RunScheduled { .. }
                    ) | HostCommand::ChangeEpoch { .. }
                ))
            )
        });
        if activates {
            entry.payload = EntryPayload::Blank;
        }
    }
    entries
}
