//! Tests of schedules through activations. The SDK's harness must show the same runs.

use std::sync::Arc;

use quorate_guest::testing::Harness;
use quorate_wire::{Body, Value};

use super::cluster::*;
use super::layout::service::{Sdk, Service};
use super::support::*;
use crate::types::{ActivationRequest, HostCommand, Level, Levels, ModuleCommand, NodeId, Outcome};
use crate::wasm::Runtime;

const HOUR_US: u64 = 3_600_000_000;
/// Noon on 1 January 2026, at which the harness begins. The tests count hours from here.
const NOON_US: u64 = 1_767_268_800_000_000;

macro_rules! version {
    ($name:ident, $($function:tt)*) => {
        #[quorate_guest::service]
        pub mod $name {
            use quorate_guest::*;

            const NOTES: Table<u8, String> = Table::new(1);

            #[query]
            fn notes(store: &dyn ReadStore) -> String {
                NOTES.get(store, &0).unwrap_or_default()
            }

            /// Adds the hour of a run, with a mark of its step.
            #[allow(dead_code)]
            fn note(store: &mut dyn WriteStore, time_us: u64, mark: &str) {
                let hour = (time_us - super::NOON_US) / super::HOUR_US;
                let all = format!("{} {hour}{mark}", notes(store));
                NOTES.put(store, &0, &all.trim().to_owned());
            }

            $($function)*
        }
    };
}

version!(plain,);
version!(
    hourly,
    #[cron("@hourly")]
    fn report(_: &Context, store: &mut dyn WriteStore, time_us: u64) -> Result<(), Failure> {
        if time_us == super::NOON_US + 7 * super::HOUR_US {
            return Err(Failure::of(errors::OTHER, "not at this time"));
        }
        note(store, time_us, "");
        Ok(())
    }
);
version!(
    stepped,
    #[cron("@hourly")]
    fn report(
        _: &Context,
        store: &mut dyn WriteStore,
        time_us: u64,
        cursor: Option<u64>,
    ) -> Result<Option<u64>, Failure> {
        note(store, time_us, if cursor.is_none() { "a" } else { "b" });
        Ok(if cursor.is_none() { Some(1) } else { None })
    }
);
version!(
    nightly,
    #[cron("0 4 * * *", time_zone = "Europe/Berlin")]
    fn report(
        _: &Context,
        store: &mut dyn WriteStore,
        time_us: u64,
        cursor: Option<u64>,
    ) -> Result<Option<u64>, Failure> {
        note(store, time_us, if cursor.is_none() { "n" } else { "m" });
        Ok(None)
    }
);

struct Office {
    cluster: Cluster,
    runtime: Runtime,
}

impl Office {
    fn with(version: &str) -> Self {
        fn add<M: quorate_guest::Machine + 'static>(
            runtime: Runtime,
            name: &'static str,
            file: &str,
        ) -> Runtime {
            let service = Service::<M>::new(name, file, Sdk::Present);
            runtime.with_native(file.as_bytes(), Arc::new(service))
        }
        let runtime = add::<plain::Module>(Runtime::without_engine(), "office", "plain");
        let runtime = add::<hourly::Module>(runtime, "office", "hourly");
        let runtime = add::<stepped::Module>(runtime, "office", "stepped");
        let runtime = add::<nightly::Module>(runtime, "office", "nightly");
        let runtime = add::<plain::Module>(runtime, "other", "other");

        let mut cluster = Cluster::empty_on(&Disk::memory(), &runtime);
        cluster.log.time_us = NOON_US;
        cluster.push(voters(&[1]));
        cluster.host(found());
        cluster.host(HostCommand::AnnounceEpochs { node: NodeId(1), epochs: Levels::KNOWN });
        cluster.host(HostCommand::ChangeEpoch { from: Level::FIRST, to: Level::NEWEST });
        let mut office = Self { cluster, runtime };
        for file in ["plain", "hourly", "stepped", "nightly", "other"] {
            let guest = office.guest(file);
            office.cluster.ready(&guest);
        }
        assert!(office.activate(version));
        office
    }

    fn guest(&self, file: &str) -> Guest {
        let description = self.runtime.load(file.as_bytes()).unwrap().packed_description().clone();
        Guest::described(file.as_bytes().to_vec().into(), description)
    }

    /// Returns whether a version becomes active without an approval.
    fn activate(&mut self, version: &str) -> bool {
        let active = self.cluster.node.machine.view().active().map(|active| active.digest);
        let order = ActivationRequest::new(self.guest(version).digest(), active);
        let outcome = self.cluster.host(HostCommand::ModuleCommand(ModuleCommand::Activate(order)));
        matches!(outcome, Outcome::Applied(_))
    }

    fn set_hour(&mut self, hour: u64) {
        self.cluster.log.time_us = NOON_US + hour * HOUR_US + HOUR_US / 2;
    }

    /// Runs the first job, and returns whether one was due.
    fn step(&mut self) -> bool {
        let first = self.cluster.node.machine.view().first_job().cloned();
        first.is_some_and(|id| affected(&self.cluster.host(HostCommand::RunJob(id))) == 1)
    }

    /// Runs the jobs that are due half an hour after this hour, and returns all notes.
    fn notes_at(&mut self, hour: u64) -> String {
        self.set_hour(hour);
        while self.step() {}
        text(answer(&self.cluster.node.machine.view(), "CALL notes()"))
    }

    /// Returns the number of failures of each job.
    fn failures(&self) -> Vec<u32> {
        let view = self.cluster.node.machine.view();
        view.jobs(view.active().unwrap(), 9).unwrap().iter().map(|job| job.failures).collect()
    }
}

fn text(body: Body) -> String {
    let Body::Rows(rows) = body else { panic!("a query returns rows") };
    let Value::Text(text) = &rows.rows[0][0] else { panic!("the notes are a text") };
    text.clone()
}

#[test]
fn a_schedule_begins_with_its_activation_and_runs_once_after_an_outage() {
    let mut office = Office::with("plain");
    office.set_hour(1);
    assert!(office.activate("hourly"));
    assert_eq!([1, 2, 2, 5].map(|hour| office.notes_at(hour)), ["", "2", "2", "2 5"]);
}

#[test]
fn a_run_that_fails_is_shown_and_the_next_time_runs() {
    let mut office = Office::with("hourly");
    assert_eq!((office.notes_at(7), office.failures()), (String::new(), vec![1]));
    assert_eq!((office.notes_at(8), office.failures()), ("8".to_owned(), vec![0]));
}

#[test]
fn a_swap_ends_the_pause_of_a_schedule_that_has_failed() {
    let mut office = Office::with("hourly");
    assert_eq!((office.notes_at(7), office.failures()), (String::new(), vec![1]));
    assert!(office.activate("stepped"));
    assert_eq!((office.notes_at(7), office.failures()), ("7a 7b".to_owned(), vec![0]));
}

#[test]
fn a_swap_keeps_a_time_that_is_due_and_repeats_none() {
    let mut office = Office::with("hourly");
    office.set_hour(1);
    assert!(office.activate("stepped"));
    assert_eq!(office.notes_at(1), "1a 1b");
    assert!(office.activate("hourly"));
    assert_eq!(office.notes_at(1), "1a 1b");
}

#[test]
fn a_run_in_steps_ends_before_the_next_one_and_keeps_the_type_of_its_cursor() {
    let mut office = Office::with("stepped");
    office.set_hour(1);
    assert!(office.step());
    assert!(!office.activate("hourly"));
    assert_eq!(office.notes_at(3), "1a 1b 3a 3b");
}

#[test]
fn other_times_count_from_their_swap_and_let_a_run_finish() {
    let mut office = Office::with("stepped");
    office.set_hour(1);
    assert!(office.step());
    office.set_hour(16);
    assert!(office.activate("nightly"));
    assert_eq!([38, 39].map(|hour| office.notes_at(hour)), ["1a 1m", "1a 1m 39n"]);
}

#[test]
fn a_schedule_that_is_dropped_within_a_run_leaves_no_job() {
    let mut office = Office::with("stepped");
    office.set_hour(1);
    assert!(office.step() && office.activate("plain"));
    assert!(office.failures().is_empty());

    office.set_hour(2);
    assert!(office.activate("stepped"));
    assert_eq!(office.notes_at(3), "1a 3a 3b");
}

#[test]
fn no_run_is_for_a_time_at_which_the_module_was_not_active() {
    let mut office = Office::with("hourly");
    let [hourly, other] = ["hourly", "other"].map(|file| office.guest(file));
    assert_eq!(affected(&office.cluster.host(other.activate(Some(&hourly)))), 1);
    office.set_hour(2);
    assert_eq!(affected(&office.cluster.host(hourly.activate(Some(&other)))), 1);
    assert_eq!([2, 3].map(|hour| office.notes_at(hour)), ["", "3"]);
}

#[test]
fn the_harness_runs_schedules_and_follows_swaps() {
    let mut first = Harness::<stepped::Module>::new();
    for hour in [0, 1, 1, 4] {
        first.time_us = NOON_US + hour * HOUR_US;
        first.run_jobs().unwrap();
    }
    first.assert_replays();

    let mut second = first.activate::<nightly::Module>().unwrap();
    second.time_us = NOON_US + 15 * HOUR_US;
    second.run_jobs().unwrap();
    assert_eq!(text(second.text("CALL notes()").unwrap().body), "1a 1b 4a 4b 15n");
    assert_eq!(second.activate::<plain::Module>().unwrap().store.jobs().count(), 0);
}
