//! Tests of the commands that pause deletion by age and set the time back.

use quorate_wire::Codec;

use super::cluster::*;
use super::support::*;
use crate::types::timekeeping::{ClockCommand, PAUSE_US, Timekeeping};
use crate::types::{
    Action, ActivationRequest, ActivationTime, HostCommand, Level, Levels, ModuleCommand, NodeId,
    Outcome,
};

const DAY_US: u64 = 86_400_000_000;

impl Cluster {
    /// Returns a cluster at the newest level, on its tenth day.
    fn timed(disk: &Disk) -> Self {
        Self::timed_at(disk, Level::NEWEST)
    }

    pub(super) fn timed_at(disk: &Disk, level: Level) -> Self {
        let mut cluster = Self::on(disk, &runtime(), &Guest::first());
        cluster.host(HostCommand::AnnounceEpochs { node: NodeId(1), epochs: Levels::KNOWN });
        for from in 1..level.0 {
            let change = HostCommand::ChangeEpoch { from: Level(from), to: Level(from + 1) };
            assert_eq!(affected(&cluster.host(change)), 1);
        }
        cluster.log.time_us = 10 * DAY_US;
        cluster
    }

    fn clock(&mut self, command: ClockCommand) -> Outcome {
        let command = self.client.command(Action::Clock(command));
        self.node.outcomes(self.log.packed(&[command.pack().into()])).remove(0).1
    }

    fn timekeeping(&self) -> Timekeeping {
        self.node.machine.view().timekeeping().clone()
    }
}

#[test]
fn an_earlier_level_refuses_the_commands() {
    let refused = Cluster::started().clock(ClockCommand::Confirm);
    assert!(refusal(&refused).contains("run `quorate upgrade`"), "{refused:?}");
}

#[test]
fn a_pause_outlasts_a_restart_and_keeps_the_time_before_its_first_leap() {
    for disk in Disk::kinds() {
        let mut cluster = Cluster::timed(&disk);
        cluster.clock(ClockCommand::Pause { age_us: 10 * DAY_US, is_leap: true });
        let first = cluster.log.lsn();
        cluster.clock(ClockCommand::CountDown { since: first, left_us: 5 });
        assert_eq!(cluster.timekeeping().pause.unwrap().left_us, 5);
        cluster.log.time_us = 20 * DAY_US;
        cluster.clock(ClockCommand::Pause { age_us: 20 * DAY_US, is_leap: true });
        // A deposed leader may still count the first one down.
        assert_eq!(
            affected(&cluster.clock(ClockCommand::CountDown { since: first, left_us: 0 })),
            0
        );

        let mut cluster = cluster.restart(&disk, &runtime());
        let pause = cluster.timekeeping().pause.unwrap();
        assert_eq!((pause.age_us, pause.left_us), (10 * DAY_US, PAUSE_US));
        cluster.clock(ClockCommand::CountDown { since: pause.since, left_us: 0 });
        assert_eq!(cluster.timekeeping().pause, None);
    }
}

#[test]
fn from_level_10_on_a_job_that_only_the_leap_has_made_due_waits_for_the_end_of_the_pause() {
    for (level, waits) in [(Level::NINTH, false), (Level::TENTH, true)] {
        let mut cluster = Cluster::timed_at(&Disk::memory(), level);
        let run_first_job = |cluster: &mut Cluster| {
            let first = cluster.node.machine.view().first_job().cloned();
            if let Some(id) = first {
                cluster.host(HostCommand::RunJob(id));
            }
        };
        cluster.send(&["qjpav"]);
        cluster.log.time_us = 400 * DAY_US;
        cluster.clock(ClockCommand::Pause { age_us: 9 * DAY_US, is_leap: true });
        run_first_job(&mut cluster);
        assert_eq!(cluster.node.value("a").is_none(), waits);

        cluster.send(&["qkpbv"]);
        run_first_job(&mut cluster);
        assert_eq!(cluster.node.value("b"), Some("v".into()), "it was planned by the new time");

        cluster.clock(ClockCommand::Confirm);
        cluster.clock(ClockCommand::ReviewJobs);
        run_first_job(&mut cluster);
        assert_eq!(cluster.node.value("a"), Some("v".into()));
    }
}

#[test]
fn from_level_10_on_a_scheduled_activation_waits_after_a_leap_too() {
    for (level, waits) in [(Level::NINTH, false), (Level::TENTH, true)] {
        let mut cluster = Cluster::timed_at(&Disk::memory(), level);
        let second = Guest::written("m", "2.0.0", 1, &[]);
        cluster.ready(&second);
        let order = ActivationRequest::new(second.digest(), Some(Guest::first().digest()));
        let order = ActivationRequest { when: ActivationTime::After(30 * DAY_US), ..order };
        cluster.host(HostCommand::ModuleCommand(ModuleCommand::Activate(order)));
        let since = cluster.log.lsn();
        let run = HostCommand::ModuleCommand(ModuleCommand::RunScheduled { since });

        cluster.clock(ClockCommand::Pause { age_us: 10 * DAY_US, is_leap: true });
        cluster.log.time_us = 400 * DAY_US;
        cluster.host(run.clone());
        assert_eq!(cluster.active().0 != second.digest(), waits);

        cluster.clock(ClockCommand::Confirm);
        cluster.host(run);
        assert_eq!(cluster.active().0, second.digest());
    }
}

#[test]
fn a_reset_sets_the_time_back_and_with_it_the_jobs_of_the_wrong_time() {
    let disk = Disk::memory();
    let mut cluster = Cluster::timed(&disk);
    assert_eq!(affected(&cluster.clock(ClockCommand::Reset)), 0, "the time is right");
    cluster.send(&["qjpav"]);
    cluster.clock(ClockCommand::Pause { age_us: 10 * DAY_US, is_leap: true });
    cluster.log.time_us = 400 * DAY_US;
    cluster.send(&["qkpbv"]);
    cluster.log.time_us = 11 * DAY_US;
    assert!(refusal(&cluster.clock(ClockCommand::Confirm)).ends_with("ALTER SYSTEM RESET CLOCK"));
    assert_eq!(cluster.node.machine.view().time_us() / DAY_US, 400);

    assert_eq!(affected(&cluster.clock(ClockCommand::Reset)), 1);
    let mut cluster = cluster.restart(&disk, &runtime());
    assert_eq!(cluster.node.machine.view().time_us(), cluster.log.time_us);
    while cluster.timekeeping().review.is_some() {
        cluster.clock(ClockCommand::ReviewJobs);
    }
    let view = cluster.node.machine.view();
    let jobs = view.jobs(view.active().unwrap(), 9).unwrap();
    assert_eq!(jobs.iter().map(|job| job.id.due_us / DAY_US).collect::<Vec<_>>(), [10, 11]);
    assert_eq!(cluster.timekeeping().pause, None);

    let mut replayed = Node::open(Disk::memory().open(), &runtime());
    replayed.apply(&cluster.log.entries);
    assert_eq!(replayed.machine.applied(), cluster.node.machine.applied());
}
