//! Removes the rows of a module that is no longer installed. The leader proposes one step after the
//! other.

use crate::cluster::Cluster;
use crate::cluster::due::{Due, propose_due};
use crate::state_machine::MachineView;
use crate::types::{HostCommand, ModuleCommand};

/// Proposes the steps of a removal while this frontend leads. Never returns.
pub async fn purge(cluster: Cluster) {
    propose_due(&cluster, next_step, |_| {}).await;
}

fn next_step(view: &MachineView) -> Option<Due> {
    let since = view.purge()?.since;
    Some(Due { command: HostCommand::ModuleCommand(ModuleCommand::PurgeStep { since }), at_us: 0 })
}
