//! Tests of jobs: work that a module does later, in separate commands.

use super::cluster::*;
use super::support::*;
use crate::state_machine::Job;
use crate::types::{HostCommand, JobId, Level, Outcome};

impl Cluster {
    fn jobs(&self) -> Vec<Job> {
        let view = self.node.machine.view();
        let jobs = view.jobs(view.active().unwrap(), 100).unwrap();
        assert_eq!(view.first_job(), jobs.first().map(|job| &job.id), "the table follows the rows");
        jobs
    }

    /// Runs the first job as the leader would propose it, and returns whether it ran.
    fn run_first(&mut self) -> bool {
        let id = self.jobs()[0].id.clone();
        affected(&self.host(HostCommand::RunJob(id))) == 1
    }

    fn job_ids(&self) -> Vec<JobId> {
        self.node.machine.view().due_jobs(None, self.log.time_us, 100).unwrap()
    }

    /// Proposes jobs in one entry, and returns 1 for each that ran.
    fn run_together(&mut self, ids: &[JobId]) -> Vec<u64> {
        let commands = ids.iter().map(|id| host(HostCommand::RunJob(id.clone())));
        self.run_all(commands).iter().map(affected).collect()
    }
}

#[test]
fn a_job_runs_once_and_survives_a_restart() {
    for disk in Disk::kinds() {
        let runtime = runtime();
        let mut cluster = Cluster::on(&disk, &runtime, &Guest::first());
        cluster.send(&["qjpav"]);
        assert_eq!(cluster.node.value("a"), None, "the command only puts the job");
        let mut cluster = cluster.restart(&disk, &runtime);
        let id = cluster.jobs()[0].id.clone();
        assert_eq!((id.since, &id.key[..]), (cluster.log.lsn(), &b"j"[..]));
        assert!(cluster.run_first());
        assert_eq!(cluster.node.value("a"), Some("v".into()));
        assert_eq!(cluster.jobs(), []);
        // A deposed leader may have proposed the same job.
        assert_eq!(affected(&cluster.host(HostCommand::RunJob(id))), 0);
    }
}

#[test]
fn a_job_that_puts_itself_again_leaves_room_for_commands_between_its_steps() {
    let mut cluster = Cluster::started();
    cluster.send(&["qjqkpav"]);
    let step = cluster.jobs()[0].id.clone();
    assert!(cluster.run_first());
    cluster.send(&["pbbetween"]);
    assert_eq!(affected(&cluster.host(HostCommand::RunJob(step))), 0, "that step was taken");
    assert_eq!(cluster.node.value("a"), None);
    assert!(cluster.run_first());
    assert_eq!(cluster.node.value("a"), Some("v".into()));
}

#[test]
fn a_job_replaces_the_one_with_its_key() {
    let mut cluster = Cluster::started();
    cluster.send(&["qjpa1", "qkpb1", "qjpa2"]);
    let payloads: Vec<_> = cluster.jobs().into_iter().map(|job| job.payload).collect();
    assert_eq!(payloads, ["pa2", "pb1"], "equal times, equal entry: by key");
}

#[test]
fn a_refused_command_puts_no_job() {
    let mut cluster = Cluster::started();
    let outcomes = cluster.send(&["Q"]);
    assert!(matches!(outcomes[0], Outcome::Rejected(_)), "{outcomes:?}");
    assert_eq!(cluster.jobs(), []);
}

#[test]
fn a_job_that_fails_writes_nothing_and_waits_for_its_next_try() {
    let mut cluster = Cluster::started();
    for (payload, error) in [("qjFa", "refused"), ("qjPa", "aborted")] {
        cluster.send(&[payload]);
        let mut pause_us = 1_000_000;
        for failures in 1..4 {
            cluster.log.time_us = cluster.jobs()[0].id.due_us;
            assert!(cluster.run_first());
            let job = cluster.jobs().remove(0);
            assert_eq!(job.failures, failures);
            assert!(job.error.as_ref().unwrap().contains(error), "{job:?}");
            assert_eq!(job.id.due_us, cluster.log.time_us + pause_us);
            assert_eq!(cluster.node.value("a"), None);
            pause_us *= 2;
            assert!(!cluster.run_first(), "it is not due");
        }
    }
}

#[test]
fn only_the_active_modules_jobs_run() {
    let (first, other) = (Guest::first(), Guest::written("other", "1.0.0", 1, &[]));
    let mut cluster = Cluster::started();
    cluster.ready(&other);
    cluster.send(&["qjpav"]);
    let id = cluster.jobs()[0].id.clone();
    cluster.host(other.activate(Some(&first)));
    assert_eq!(cluster.jobs(), []);
    assert_eq!(affected(&cluster.host(HostCommand::RunJob(id))), 0);
    cluster.host(first.activate(Some(&other)));
    assert!(cluster.run_first());
    assert_eq!(cluster.node.value("a"), Some("v".into()));
}

#[test]
fn from_level_10_on_an_activation_ends_the_pause_of_a_failed_job() {
    let (first, other) = (Guest::first(), Guest::written("other", "1.0.0", 1, &[]));
    for (level, is_due) in [(Level::NINTH, false), (Level::TENTH, true)] {
        let mut cluster = Cluster::timed_at(&Disk::memory(), level);
        cluster.ready(&other);
        cluster.send(&["qjFa"]);
        assert!(cluster.run_first() && !cluster.run_first());

        assert_eq!(affected(&cluster.host(other.activate(Some(&first)))), 1);
        cluster.host(first.acknowledge(1));
        assert_eq!(affected(&cluster.host(first.activate(Some(&other)))), 1);
        assert_eq!(cluster.run_first(), is_due);
    }
}

#[test]
fn from_level_10_on_jobs_of_one_entry_share_an_instance() {
    for (level, counted) in [(Level::NINTH, 1), (Level::TENTH, 3)] {
        let mut cluster = Cluster::timed_at(&Disk::memory(), level);
        cluster.send(&["qan", "qbn", "qcn"]);
        assert_eq!(cluster.run_together(&cluster.job_ids()), [1, 1, 1]);
        assert_eq!(cluster.node.value("counter").unwrap().len(), counted);
    }
}

#[test]
fn a_job_fails_alone_among_those_of_its_entry() {
    let mut cluster = Cluster::timed_at(&Disk::memory(), Level::TENTH);
    cluster.send(&["qapav", "qbFbv", "qcpcv", "qdpdv"]);
    assert_eq!(cluster.run_together(&cluster.job_ids()), [1, 1, 1, 1]);
    let is_stored = ["a", "b", "c", "d"].map(|key| cluster.node.value(key).is_some());
    assert_eq!(is_stored, [true, false, true, true]);
    assert_eq!(Vec::from_iter(cluster.jobs().iter().map(|job| job.failures)), [1]);
    assert!(cluster.job_ids().is_empty(), "the failed job is not due yet");
}

#[test]
fn from_level_10_on_no_job_overtakes_an_earlier_one() {
    for (level, ran) in [(Level::NINTH, [1, 1, 0]), (Level::TENTH, [0, 1, 1])] {
        let mut cluster = Cluster::timed_at(&Disk::memory(), level);
        cluster.send(&["qapav", "qbpbv"]);
        let ids = cluster.job_ids();
        assert_eq!(cluster.run_together(&[1, 0, 1].map(|at: usize| ids[at].clone())), ran);
    }
}

#[test]
fn jobs_behind_a_costly_one_are_left_for_a_later_entry() {
    let mut cluster = Cluster::timed_at(&Disk::memory(), Level::TENTH);
    cluster.send(&["qal", "qbpbv"]);
    assert_eq!(cluster.run_together(&cluster.job_ids()), [1, 0]);
    assert_eq!(cluster.run_together(&cluster.job_ids()), [1]);
    assert_eq!(cluster.node.value("b"), Some("v".into()));
}

#[test]
fn the_backlog_shows_a_late_job_and_one_that_keeps_failing_until_it_is_replaced() {
    let mut cluster = Cluster::started();
    let backlog = |cluster: &Cluster| {
        let backlog = cluster.node.machine.view().job_backlogs().remove(0);
        (backlog.delay.as_secs(), backlog.failures)
    };
    cluster.send(&["qjFa"]);
    cluster.log.time_us = cluster.jobs()[0].id.due_us + 70_000_000;
    cluster.send(&["pbv"]);
    assert_eq!(backlog(&cluster), (70, 0));

    for shown in [0, 0, 3, 4] {
        assert!(cluster.run_first());
        assert_eq!(backlog(&cluster), (0, shown));
        cluster.log.time_us = cluster.jobs()[0].id.due_us;
    }
    cluster.send(&["qjpav"]);
    assert_eq!(backlog(&cluster), (0, 0));
}
