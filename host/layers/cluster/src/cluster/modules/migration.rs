//! Converts the rows of a module's store from an older schema to the present one. The leader
//! proposes one step after the other.

use crate::cluster::Cluster;
use crate::cluster::due::propose_in_places;
use crate::state_machine::Place;
use crate::types::PlaceCommand;

/// Proposes the steps of a migration while this frontend leads. Never returns.
pub async fn migrate(cluster: Cluster) {
    propose_in_places(&cluster, next_step, log_end).await;
}

fn next_step(place: &Place) -> Option<(PlaceCommand, u64)> {
    let migration = place.migration.as_ref()?;
    let step = PlaceCommand::MigrateStep { since: migration.since, step: migration.steps };
    (place.active.is_some() && migration.stopped.is_none()).then_some((step, 0))
}

/// Logs that the migration has ended, if it has.
fn log_end(place: &Place) {
    let Some(module) = place.active.as_ref().map(|active| active.name()) else { return };
    match &place.migration {
        None => crate::logging::info!(module, "the migration of the module's rows is complete"),
        Some(migration) => {
            if let Some(reason) = &migration.stopped {
                crate::logging::error!(
                    module,
                    "the migration of the module's rows stopped after {} steps: {reason}",
                    migration.steps
                );
            }
        }
    }
}
