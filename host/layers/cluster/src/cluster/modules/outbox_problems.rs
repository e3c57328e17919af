//! Finds the problems of outboxes and receivers, for `SHOW FRONTENDS`.
//!
//! Both need level 10, so no tool of an older release meets these kinds in a rolling upgrade.

use std::time::Duration;

use crate::cluster::Cluster;
use crate::receivers::Receivers;
use crate::state_machine::{MachineView, OutboxBacklog};
use crate::types::{FrontendProblem, FrontendProblemKind as Kind};

/// The age from which a waiting request is reported.
const REPORTED_AGE: Duration = Duration::from_secs(60);
/// Time limit for reading the backlogs. The status is needed most when a disk hangs.
const READ_TIMEOUT: Duration = Duration::from_secs(1);

impl Cluster {
    /// Returns the problems of outboxes that are held, or whose requests wait long.
    pub(in crate::cluster) async fn outbox_problems(&self) -> Vec<FrontendProblem> {
        let (view, now_us) = (self.machine().view(), self.now_us());
        let is_held = view.are_outboxes_held();
        let read = self.blocking(move || view.outbox_backlogs(now_us));
        match tokio::time::timeout(READ_TIMEOUT, read).await {
            Ok(Ok(Ok(backlogs))) => backlog_problems(&backlogs, is_held),
            // The trouble of a disk has problems of its own.
            _ => Vec::new(),
        }
    }
}

fn backlog_problems(backlogs: &[OutboxBacklog], is_held: bool) -> Vec<FrontendProblem> {
    // A restore holds the outboxes even if there are none.
    if is_held && !backlogs.is_empty() {
        let requests: u64 = backlogs.iter().map(|backlog| backlog.requests).sum();
        return vec![Kind::OutboxesHeld.of(format!(
            "all outboxes are held since a restore or recovery (waiting requests: {requests}). \
             Unless this cluster is a copy, run ALTER SYSTEM RESUME OUTBOXES"
        ))];
    }

    let problem = |OutboxBacklog { module, receiver, requests, age }: &OutboxBacklog| {
        Kind::RequestsWaiting.of(format!(
            "module '{module}' has waited {} s for receiver '{receiver}' (waiting requests: \
             {requests}); SELECT * FROM quorate.outbox shows why",
            age.as_secs()
        ))
    };
    backlogs.iter().filter(|backlog| backlog.age >= REPORTED_AGE).map(problem).collect()
}

/// Returns what a frontend's file of receivers lacks for the active modules.
pub(in crate::cluster) fn receiver_problem(
    view: &MachineView,
    receivers: &Receivers,
) -> Option<FrontendProblem> {
    let mut texts = Vec::new();
    for active in view.active_modules() {
        let (module, Some(api)) = (active.name(), active.module.api()) else { continue };
        for name in api.receivers() {
            let has_outbox = api.outboxes.iter().any(|outbox| outbox.receiver == name);
            let remedy = match receivers.for_module(name, module) {
                Err(error) => error.to_string(),
                Ok(receiver) if has_outbox && !receiver.takes_requests() => {
                    format!("add url to [{name}] in receivers_file")
                }
                Ok(receiver) if api.hook(name).is_some() && receiver.scheme.is_none() => {
                    format!("add signature to [{name}] in receivers_file")
                }
                Ok(_) => continue,
            };
            texts.push(format!("module '{module}' needs receiver '{name}': {remedy}"));
        }
    }

    // They form one problem, because a status has room for few.
    if texts.is_empty() { None } else { Some(Kind::ReceiverMissing.of(texts.join("; "))) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hold_counts_only_with_an_outbox_and_a_request_after_a_minute() {
        let kinds = |ages: &[u64], is_held| {
            let backlog = |seconds: &u64| OutboxBacklog {
                module: "shop".to_owned(),
                receiver: "payments".to_owned(),
                requests: 1,
                age: Duration::from_secs(*seconds),
            };
            let problems = backlog_problems(&Vec::from_iter(ages.iter().map(backlog)), is_held);
            Vec::from_iter(problems.into_iter().map(|problem| problem.kind))
        };
        assert!(kinds(&[], true).is_empty() && kinds(&[59], false).is_empty());
        assert_eq!(kinds(&[59, 60], false), [Kind::RequestsWaiting]);
        assert_eq!(kinds(&[0, 60], true), [Kind::OutboxesHeld]);
    }
}
