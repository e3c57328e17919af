//! Proposes commands on the leader when they are due.
//!
//! `modules::migration`, `modules::jobs`, `modules::purge` and `modules::schedule` each derive such
//! a command from the replicated state alone, so a new leader continues where the old one stopped.

use std::time::Duration;

use futures_util::future::try_join_all;
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use crate::cluster::Cluster;
use crate::cluster::changes::Changes;
use crate::state_machine::{MachineView, Place};
use crate::types::{HostCommand, PlaceCommand};

/// Maximum pause between two readings of the clock. A command can be late by this time if the clock
/// is set forward.
const CLOCK_INTERVAL: Duration = Duration::from_secs(1);
/// Pause between a change of the state and the next reading. Also the pause before a failed command
/// is proposed again.
const LOOK_INTERVAL: Duration = Duration::from_millis(10);
/// Pause after a command while clients have commands too, as a multiple of the time of applying.
/// Jobs and steps thus leave three quarters of the thread `apply` to clients.
const REST: u32 = 3;
/// Longest such pause.
const REST_MAX: Duration = Duration::from_secs(1);

/// A command, and the time from which the leader may propose it.
pub(in crate::cluster) struct Due {
    pub command: HostCommand,
    /// Due time in microseconds since 1970; 0 means now.
    pub at_us: u64,
}

/// Works as [`propose_due`] for each place of a module. `next` returns the command of a place and
/// its due time. The default module has a loop of its own. Those beside it take turns in a second
/// one, so that none holds up another, and together they rest as one does.
pub(in crate::cluster) async fn propose_in_places(
    cluster: &Cluster,
    next: impl Fn(&Place) -> Option<(PlaceCommand, u64)>,
    applied: fn(&Place),
) {
    let of_default = |view: &MachineView| {
        let (command, at_us) = next(view.place(None))?;
        Some(Due { command: command.at(None), at_us })
    };
    let turns = Mutex::new(Turns::default());
    let of_beside = |view: &MachineView| {
        let waiting = view.places().filter_map(|(at, place)| {
            let (name, (command, mut at_us)) = (at?, next(place)?);
            if matches!(command, PlaceCommand::RunJob(_))
                && let Some(pause) = cluster.job_pause(name, now_us(cluster, view))
            {
                let pause_us = u64::try_from(pause.as_micros()).unwrap_or(u64::MAX);
                at_us = at_us.max(now_us(cluster, view).saturating_add(pause_us));
            }
            Some((name, (command, at_us)))
        });
        turns.lock().choose(waiting.collect(), || now_us(cluster, view))
    };
    let served = |view: &MachineView| {
        let mut turns = turns.lock();
        turns.served = std::mem::take(&mut turns.chosen);
        applied(view.place(Some(turns.served.as_str())));
    };
    tokio::join!(
        propose_due(cluster, of_default, |view| applied(view.place(None))),
        propose_due(cluster, of_beside, served),
    );
}

/// The names of the module whose command ran last, and of the one whose command was chosen since.
#[derive(Default)]
struct Turns {
    served: String,
    chosen: String,
}

impl Turns {
    /// Chooses among commands in the order of their modules' names. Of those that are due, it takes
    /// the one after the module that was served last. If none is due, it takes the earliest.
    fn choose(
        &mut self,
        waiting: Vec<(&str, (PlaceCommand, u64))>,
        now_us: impl Fn() -> u64,
    ) -> Option<Due> {
        let now_us = waiting.first().map(|_| now_us())?;
        let (name, (command, at_us)) = waiting
            .into_iter()
            .min_by_key(|(name, (_, at_us))| (now_us.max(*at_us), *name <= self.served.as_str()))?;
        name.clone_into(&mut self.chosen);
        Some(Due { command: command.at(Some(name)), at_us })
    }
}

/// Proposes the commands that `next` returns while this frontend leads: one at a time, except that
/// a job takes further due jobs along. Calls `applied` with the state after each success. Never
/// returns.
pub(in crate::cluster) async fn propose_due(
    cluster: &Cluster,
    next: impl Fn(&MachineView) -> Option<Due>,
    applied: impl Fn(&MachineView),
) {
    let mut changes = Changes::of(cluster);
    let proposer = cluster.node().proposer();
    loop {
        // Only the leader proposes, so the others need not read the state after each entry.
        changes.leading().await;
        changes.seen();
        let pause = match remaining(cluster, &next) {
            None => {
                changes.wait().await;
                LOOK_INTERVAL
            }
            // Steps take room on the disk, also those that remove rows.
            Some(_) if proposer.removal_pause().is_none() => CLOCK_INTERVAL,
            Some((command, Duration::ZERO)) => {
                let began_us = now_us(cluster, &cluster.machine().view());
                let commands = cluster.with_further_jobs(command, began_us).await;
                let applying_before = proposer.stages().apply.counts().sum;
                let proposals = commands.into_iter().map(|command| cluster.propose(command));
                match try_join_all(proposals).await {
                    Ok(_) => {
                        let view = cluster.machine().view();
                        applied(&view);
                        let sum = proposer.stages().apply.counts().sum;
                        let work = cluster.machine().contested_work();
                        let has_clients = work.has_recent_command(now_us(cluster, &view));
                        match proposer.is_full() {
                            true => REST_MAX.max(proposer.removal_pause().unwrap_or_default()),
                            false => rest_after(sum.saturating_sub(applying_before), has_clients),
                        }
                    }
                    Err(failure) => {
                        crate::logging::debug!(
                            "a due command failed, proposing it again: {failure}"
                        );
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

        // Even an empty sleep lasts until the timer's next millisecond.
        if !pause.is_zero() {
            sleep(pause).await;
        }
    }
}

fn rest_after(applying: Duration, has_clients: bool) -> Duration {
    if has_clients { REST_MAX.min(applying * REST) } else { Duration::ZERO }
}

/// Returns the next command and the time until it is due. Returns `None` if there is no command, if
/// it is a held job, or if this frontend does not lead.
fn remaining(
    cluster: &Cluster,
    next: impl Fn(&MachineView) -> Option<Due>,
) -> Option<(HostCommand, Duration)> {
    let view = cluster.machine().view();
    let Due { command, at_us } = next(&view)?;
    if !cluster.node().status().is_leader || (command.runs_job() && view.are_jobs_held()) {
        return None;
    }
    Some((command, Duration::from_micros(at_us.saturating_sub(now_us(cluster, &view)))))
}

/// Returns the time that a command would get.
pub(in crate::cluster) fn now_us(cluster: &Cluster, view: &MachineView) -> u64 {
    cluster.node().clock().checked_us().unwrap_or(0).max(view.time_us())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modules_whose_work_is_due_take_turns_however_old_it_is() {
        let waiting = [("a", 1), ("b", 500), ("c", 90), ("d", 2)]
            .map(|(name, at_us)| (name, (PlaceCommand::CancelScheduled, at_us)));
        let (mut turns, mut order) = (Turns::default(), String::new());
        for _ in 0..5 {
            assert!(turns.choose(waiting.to_vec(), || 100).is_some());
            turns.served = turns.chosen.clone();
            order += &turns.served;
        }
        assert_eq!(order, "acdac");
        assert_eq!(turns.choose(waiting[1..3].to_vec(), || 0).map(|due| due.at_us), Some(90));
    }

    #[test]
    fn a_step_is_followed_by_a_short_rest_and_only_beside_clients() {
        let rests = [(10, true), (60_000, true), (10, false)].map(|(ms, has_clients)| {
            rest_after(Duration::from_millis(ms), has_clients).as_millis()
        });
        assert_eq!(rests, [30, 1000, 0]);
    }
}
