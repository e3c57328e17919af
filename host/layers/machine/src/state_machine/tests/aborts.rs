//! Tests of commands that no frontend can apply, and of their aborts.

use bytes::Bytes;
use quorate_wire::Codec;

use super::cluster::*;
use super::support::*;
use crate::faults::poison_entry;
use crate::types::abort::{Abort, CommandPosition};
use crate::types::{Action, Caller, Entry, HostCommand, Lsn, Outcome, Rejection};

const ABORTED: Outcome = Outcome::Rejected(Rejection::Aborted);

impl Cluster {
    /// Logs an entry, and does not apply it.
    fn logged(&mut self, actions: impl IntoIterator<Item = Action>) -> Entry {
        let commands: Vec<_> = actions.into_iter().map(|it| self.client.command(it)).collect();
        self.log.commands(&commands).clone()
    }

    fn logged_decision(&mut self, abort: &Abort) -> Entry {
        self.log.packed(&[Bytes::from(abort.pack())]).clone()
    }

    fn fault_of(&mut self, entries: &[Entry]) -> String {
        self.node.applier.apply_run(entries, &|_| Ok(())).unwrap_err().to_string()
    }

    fn apply_aborted(&mut self, entry: &Entry, abort: &Abort) -> Vec<Outcome> {
        let outcomes = self.node.outcomes(&abort.amend(entry).unwrap());
        outcomes.into_iter().map(|(_, outcome)| outcome).collect()
    }
}

fn abort_of(entry: &Entry, index: u32) -> Abort {
    let command = CommandPosition { lsn: Lsn(entry.log_id.index), index };
    Abort { command, earlier_aborts: 0, operator: Caller::root(), replacement: None }
}

fn puts(keys: &str) -> Vec<Action> {
    keys.chars().map(|key| module(&Guest::first(), put(key, "v"))).collect()
}

#[test]
fn an_abort_costs_only_its_command_and_a_repetition_has_the_same_outcome() {
    let mut cluster = Cluster::started();
    let commands: Vec<_> = puts("abc").into_iter().map(|it| cluster.client.command(it)).collect();
    let entry = cluster.log.commands(&commands).clone();
    let abort = abort_of(&entry, 1);

    assert_eq!(cluster.apply_aborted(&entry, &abort)[1], ABORTED);
    let stored = ["a", "b", "c"].map(|key| cluster.node.value(key).is_some());
    assert_eq!(stored, [true, false, true]);

    let repeated = cluster.log.commands(&commands[1..2]).clone();
    assert_eq!(cluster.node.outcomes(&repeated), [(abort.command.lsn, ABORTED)]);
    let decision = cluster.logged_decision(&abort);
    assert_eq!(affected(&cluster.node.outcomes(&decision)[0].1), 1);
}

#[test]
fn a_rollback_takes_the_place_of_the_command_so_later_poison_does_not_run() {
    let (first, second) = (Guest::first(), Guest::written("m", "2.0.0", 1, &[]));
    let mut cluster = Cluster::started();
    cluster.ready(&second);
    cluster.host(second.activate(Some(&first)));
    let entry = cluster.logged(['a', 'b'].map(|key| module(&second, put(key, "v"))));

    let culprit = cluster.node.machine.view().culprit(&entry, 0);
    assert!(culprit.description.ends_with("a call of module 'm@2.0.0'"), "{}", culprit.description);

    let replacement = Some(first.activate(Some(&second)));
    let outcomes = cluster.apply_aborted(&entry, &Abort { replacement, ..abort_of(&entry, 0) });
    assert_eq!(outcomes, [ABORTED, Outcome::Rejected(Rejection::ModuleChanged)]);
    assert_eq!(cluster.active().0, first.digest());
}

#[test]
fn an_aborted_job_stays_and_is_not_due_for_an_hour() {
    let mut cluster = Cluster::started();
    cluster.send(&["qjpav"]);
    let id = cluster.node.machine.view().first_job().cloned().unwrap();
    let entry = cluster.logged([host(HostCommand::RunJob(id))]);

    assert_eq!(cluster.apply_aborted(&entry, &abort_of(&entry, 0)), [ABORTED]);
    let view = cluster.node.machine.view();
    let [job] = &view.jobs(view.active().unwrap(), 9).unwrap()[..] else {
        panic!("the job is lost")
    };
    assert_eq!((job.id.due_us - view.time_us(), job.failures), (3_600_000_000, 1));
    assert_eq!((view.first_job(), cluster.node.value("a")), (Some(&job.id), None));
}

#[test]
fn a_hold_outlasts_the_fault_and_a_restart_until_its_leader_can_decide_no_more() {
    for disk in Disk::kinds() {
        let runtime = runtime();
        let mut cluster = Cluster::on(&disk, &runtime, &Guest::first());
        let entry = [cluster.logged(puts("a"))];
        let abort = abort_of(&entry[0], 0);
        assert!(!cluster.node.machine.hold(&abort, 3).unwrap(), "it is not blocked");

        poison_entry(Some(abort.command.lsn.0));
        cluster.fault_of(&entry);
        poison_entry(None);
        assert_eq!(cluster.node.machine.blocked().map(|it| it.command), Some(abort.command));
        assert!(cluster.node.machine.hold(&abort, 3).unwrap());

        let mut cluster = cluster.restart(&disk, &runtime);
        cluster.node.machine.close_gate(None).unwrap();
        cluster.node.machine.release_hold(3).unwrap();
        assert!(cluster.fault_of(&entry).contains("waits for the decision"));

        cluster.node.machine.release_hold(4).unwrap();
        cluster.node.apply(&entry);
        assert_eq!(cluster.node.value("a"), Some("v".into()));
    }
}

#[test]
fn a_state_that_has_run_an_aborted_command_stops_at_the_decision() {
    let mut cluster = Cluster::started();
    let entry = cluster.logged(puts("a"));
    let decision = cluster.logged_decision(&abort_of(&entry, 0));

    cluster.node.apply(&[entry]);
    let fault = cluster.fault_of(&[decision]);
    assert!(fault.contains("which an operator has aborted"), "{fault}");
    assert_eq!(cluster.node.machine.quarantine(), Some(fault));
}

#[test]
fn a_run_that_meets_the_decision_before_its_commit_waits_for_the_amended_entry() {
    let mut cluster = Cluster::started();
    let entry = cluster.logged(puts("a"));
    let abort = abort_of(&entry, 0);
    let run = [entry, cluster.logged_decision(&abort)];

    cluster.fault_of(&run);
    cluster.fault_of(&run[..1]);
    assert_eq!(cluster.node.machine.quarantine(), None);
    assert_eq!(cluster.apply_aborted(&run[0], &abort), [ABORTED]);
    cluster.node.apply(&run[1..]);
}
