//! Runs the jobs of active modules on the leader when they are due, and reports a backlog.

use std::time::Duration;

use crate::cluster::Cluster;
use crate::cluster::due::propose_in_places;
use crate::state_machine::{JobBacklog, Place, WorkKind};
use crate::types::{Feature, FrontendProblem, FrontendProblemKind, HostCommand, PlaceCommand};

/// Maximum number of jobs that are proposed together.
const TOGETHER_MAX: u64 = 256;
/// The work to expect of them, in units of fuel: about 10 ms of the thread `apply`. A module's
/// commands may have as much in flight.
const TOGETHER_WORK_MAX: u64 = 20_000_000;
/// The delay from which the jobs of a module are a problem.
const LATE_AFTER: Duration = Duration::from_secs(60);

/// Proposes the jobs of active modules while this frontend leads. A job is work that a module
/// has scheduled for a later time. Never returns.
pub async fn run_jobs(cluster: Cluster) {
    propose_in_places(&cluster, first_job, |_| {}).await;
}

fn first_job(place: &Place) -> Option<(PlaceCommand, u64)> {
    let job = place.first_job.as_ref()?;
    Some((PlaceCommand::RunJob(job.clone()), job.due_us))
}

impl Cluster {
    /// Returns the commands to propose together for one that is due. Each job stays a command of
    /// its own, so it fails and can be aborted alone; the proposer packs them into one entry.
    pub(in crate::cluster) async fn with_further_jobs(
        &self,
        first: HostCommand,
        now_us: u64,
    ) -> Vec<HostCommand> {
        let view = self.machine().view();
        let is_disk_full = self.node().proposer().is_full();
        if !first.runs_job() || !view.level().has(Feature::JobSeries) || is_disk_full {
            return vec![first];
        }

        let place = match &first {
            HostCommand::Beside { name, .. } => Some(name.clone()),
            _ => None,
        };
        let active = view.place(place.as_deref()).active.as_ref();
        let expected =
            active.and_then(|it| self.machine().spent(it.name(), WorkKind::Job).expected);
        let count = expected.map_or(1, |work| TOGETHER_MAX.min(TOGETHER_WORK_MAX / work.max(1)));
        let read = move || -> Vec<HostCommand> {
            let ids = view.due_jobs(place.as_deref(), now_us, count.max(1) as usize);
            let ids = ids.unwrap_or_default().into_iter();
            ids.map(|id| PlaceCommand::RunJob(id).at(place.as_deref())).collect()
        };

        // If the state cannot be read, applying the first job reports that.
        let commands = self.blocking(read).await.unwrap_or_default();
        if commands.is_empty() { vec![first] } else { commands }
    }

    /// Returns the problems of jobs that are held, late or keep failing.
    pub(in crate::cluster) fn job_problems(&self) -> Vec<FrontendProblem> {
        // The tools of an older release take an unknown kind for a fault of the leader, and would
        // hold up a rolling upgrade.
        let view = self.machine().view();
        if !view.level().has(Feature::JobSeries) {
            return Vec::new();
        }
        if view.are_jobs_held() {
            return vec![FrontendProblemKind::JobsHeld.of(
                "all jobs are held since a restore. To let them run, use ALTER SYSTEM RESUME JOBS",
            )];
        }
        view.job_backlogs().into_iter().flat_map(problems_of).collect()
    }
}

fn problems_of(JobBacklog { module, delay, failures }: JobBacklog) -> Vec<FrontendProblem> {
    let mut problems = Vec::new();
    if delay >= LATE_AFTER {
        problems.push(FrontendProblemKind::JobsLate.of(format!(
            "the jobs of module '{module}' are {} s late; SELECT * FROM quorate.jobs lists them. \
             If the delay grows, let the module add fewer or cheaper jobs",
            delay.as_secs()
        )));
    }
    if failures > 0 {
        problems.push(FrontendProblemKind::JobFailing.of(format!(
            "a job of module '{module}' has failed {failures} times in a row; SELECT * FROM \
             quorate.jobs shows its error"
        )));
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jobs_are_a_problem_if_they_are_a_minute_late_or_keep_failing() {
        let kinds = |seconds, failures| {
            let delay = Duration::from_secs(seconds);
            let problems = problems_of(JobBacklog { module: "shop".to_owned(), delay, failures });
            Vec::from_iter(problems.into_iter().map(|problem| problem.kind))
        };
        assert!(kinds(59, 0).is_empty());
        assert_eq!(kinds(60, 0), [FrontendProblemKind::JobsLate]);
        assert_eq!(kinds(0, 3), [FrontendProblemKind::JobFailing]);
    }
}
