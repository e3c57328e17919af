//! Proposes commands on the leader when they are due.
//!
//! `modules::migration`, `modules::jobs`, `modules::purge` and `modules::schedule` each derive such
//! a command from the replicated state alone, so a new leader continues where the old one stopped.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use crate::cluster::Cluster;
use crate::cluster::changes::Changes;
use crate::state_machine::MachineView;
use crate::types::HostCommand;

/// Maximum pause between two readings of the clock. A command can be late by this time if the clock
/// is set forward.
const CLOCK_INTERVAL: Duration = Duration::from_secs(1);
/// Pause between a change of the state and the next reading. Also the pause before a failed command
/// is proposed again.
const LOOK_INTERVAL: Duration = Duration::from_millis(10);
/// Pause after a command, as a multiple of the time that the command took. During the pause, only
/// commands of clients run. Stepped work thus takes at most a quarter of the time, which leaves
/// processors free for the compactions that it causes.
const REST: u32 = 3;
/// Longest such pause. A command also takes long if it waits for a majority, which costs no
/// processor time.
const REST_MAX: Duration = Duration::from_secs(1);

/// A command, and the time from which the leader may propose it.
pub(in crate::cluster) struct Due {
    pub command: HostCommand,
    /// Due time in microseconds since 1970; 0 means now.
    pub at_us: u64,
}

/// Proposes the commands that `next` returns, one at a time, while this frontend leads. Calls
/// `applied` with the state after each command that succeeded. Never returns.
pub(in crate::cluster) async fn propose_due(
    cluster: &Cluster,
    next: impl Fn(&MachineView) -> Option<Due>,
    applied: impl Fn(&MachineView),
) {
    let mut changes = Changes::of(cluster);
    loop {
        // Only the leader proposes, so the others need not read the state after each entry.
        changes.leading().await;
        changes.seen();
        let pause = match remaining(cluster, &next) {
            None => {
                changes.wait().await;
                LOOK_INTERVAL
            }
            Some((command, Duration::ZERO)) => {
                let began = Instant::now();
                match cluster.propose(command).await {
                    Ok(_) => {
                        applied(&cluster.machine().view());
                        REST_MAX.min(began.elapsed() * REST)
                    }
                    Err(failure) => {
                        tracing::debug!("a due command failed, proposing it again: {failure}");
                        LOOK_INTERVAL
                    }
                }
            }
            Some((_, left)) => {
                // The state may change meanwhile and contain a command that is due earlier.
                let _ = timeout(left.min(CLOCK_INTERVAL), changes.wait()).await;
                LOOK_INTERVAL
            }
        };
        sleep(pause).await;
    }
}

/// Returns the next command and the time until it is due. Returns `None` if there is no command, or
/// if this frontend does not lead.
fn remaining(
    cluster: &Cluster,
    next: impl Fn(&MachineView) -> Option<Due>,
) -> Option<(HostCommand, Duration)> {
    let view = cluster.machine().view();
    let Due { command, at_us } = next(&view)?;
    if !cluster.node().status().is_leader {
        return None;
    }
    // The clock of the state never runs backwards, but the clock of this machine may.
    let now_us = cluster.environment().now_us().max(view.time_us());
    Some((command, Duration::from_micros(at_us.saturating_sub(now_us))))
}
