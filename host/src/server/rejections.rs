//! Logs a summary of the commands that were rejected because of a defect of the module, at most
//! once a minute. Each rejection also has a log line of its own.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::sleep;

use crate::state_machine::{Machine, MachineView};
use crate::types::Rejection;

/// Minimum time between two summaries.
const WARN_INTERVAL: Duration = Duration::from_secs(60);

/// Logs a summary whenever commands were rejected. Never returns while the state machine exists.
pub(super) async fn log_rejections(machine: Machine) {
    let mut rejected = machine.rejected();
    let mut told = BTreeMap::new();
    while rejected.changed().await.is_ok() {
        let counts = rejected.borrow_and_update().clone();
        let module = names(&machine.view());
        tracing::warn!(
            %module,
            "commands were rejected since the last such line: {}. Unless an operator has aborted \
             them, the cause is a defect of the module: ROLLBACK MODULE activates the previous \
             one. /metrics counts such commands in quorate_module_rejected_total",
            since(&told, &counts)
        );
        told = counts;
        sleep(WARN_INTERVAL).await;
    }
}

/// Names the active modules. The line of each rejection names the one that has the defect.
fn names(view: &MachineView) -> String {
    let all = view.active_modules().map(|active| active.module.description());
    all.map(|one| format!("{}@{}", one.name, one.version)).collect::<Vec<_>>().join(" or ")
}

/// Returns the increase of each count, such as `3 aborted, 1 limit`.
fn since(told: &BTreeMap<Rejection, u64>, counts: &BTreeMap<Rejection, u64>) -> String {
    let before = |why| told.get(why).copied().unwrap_or_default();
    let added = counts.iter().map(|(why, count)| (count - before(why), why.name()));
    let added = added.filter(|(count, _)| *count > 0);
    added.map(|(count, name)| format!("{count} {name}")).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_was_added_is_told() {
        let told = BTreeMap::from([(Rejection::Aborted, 2), (Rejection::Limit, 1)]);
        let counts = BTreeMap::from([
            (Rejection::Aborted, 5),
            (Rejection::OutOfFuel, 1),
            (Rejection::Limit, 1),
        ]);
        assert_eq!(since(&told, &counts), "3 aborted, 1 out-of-fuel");
    }
}
