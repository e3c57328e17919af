//! Tests of jobs: work that a module does later, in separate entries.

use super::cluster::*;
use super::support::*;
use crate::state_machine::Job;
use crate::types::{HostCommand, Outcome};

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
