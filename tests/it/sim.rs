//! Runs the simulation for a limited number of seeds, and checks that it finds injected defects.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::process::Command;

use clap::ValueEnum;
use quorate_tests::Ended;
use quorate_tests::sim::batch::{Batch, Tally, Variant};
use quorate_tests::sim::{Mutation, Scenario};

/// The simulation gets the lowest priority, because the tests that run meanwhile depend on real
/// time.
const SIM: [&str; 5] = ["nice", "-n", "19", env!("CARGO_BIN_EXE_proof"), "sim"];
/// Number of seeds within which a defect must be found.
const DEFECT_SEEDS: u64 = 80;
/// Number of seeds within which a scenario must reach all its events.
const SCENARIO_SEEDS: u64 = 20;

fn batch(variant: Variant, jobs: usize) -> Batch {
    Batch { command: SIM.map(OsString::from).into(), variant, jobs }
}

/// Checks that no seed has failed, and that each of these events has happened. An invariant is only
/// tested by the events that it is about.
#[track_caller]
fn assert_reached(tally: &Tally, events: &[&str]) {
    assert_eq!(tally.failed, [0_u64; 0], "seeds have failed");
    assert_eq!(tally.missing(events), [""; 0], "events are missing in {} seeds", tally.seeds);
}

/// Runs seeds of a scenario until all its events have happened. They run one after the other, so
/// that each run of the test has the same ones.
#[track_caller]
fn reach(scenario: Scenario) {
    let batch = batch(Variant { scenario: Some(scenario), mutate: None }, 1);
    let tally = batch.run(1..=SCENARIO_SEEDS, |tally| tally.missing(scenario.events()).is_empty());
    assert_reached(&tally, scenario.events());
}

#[test]
fn a_defect_put_in_on_purpose_is_found() {
    let mut finders = BTreeSet::new();
    for mutation in Mutation::value_variants().iter().filter(|mutation| mutation.is_found_soon()) {
        println!("injecting {mutation:?}");
        let batch = batch(Variant { mutate: Some(*mutation), scenario: None }, 2);
        let tally = batch.run(1..=DEFECT_SEEDS, |tally| !tally.failed.is_empty());
        assert_eq!(tally.failed.len(), 1, "no seed has found {mutation:?}");
        finders.extend(tally.failed);
    }
    // A seed that also fails without a defect has found none.
    assert_reached(&batch(Variant::default(), 2).run(finders.into_iter(), |_| false), &[]);
}

#[test]
fn a_seed_is_one_history() {
    // Seed 32 runs the module as WebAssembly.
    for options in [
        "--seed=7",
        "--seed=32",
        "--seed=1 --scenario=maintenance",
        "--seed=1 --scenario=crowd",
        "--seed=1 --scenario=beside",
        "--seed=1 --scenario=shop",
        "--seed=1 --scenario=chained-observers",
    ] {
        let trace = || {
            Ended::of(Command::new(SIM[0]).args(&SIM[1..]).args(options.split(' '))).expect(0, &[])
        };
        assert!(trace() == trace(), "{options} had two histories");
    }
}

#[test]
fn invariants_hold_through_rollbacks_scheduled_activations_and_a_stopped_migration() {
    reach(Scenario::ModuleChanges);
}

#[test]
fn invariants_hold_when_a_new_level_is_put_in_force() {
    reach(Scenario::NewLevel);
}

#[test]
fn a_leader_whose_disk_hangs_is_replaced() {
    reach(Scenario::HangingDisk);
}

#[test]
fn an_observer_that_reaches_no_follower_gets_the_log_from_another_observer() {
    reach(Scenario::ChainedObservers);
}

#[test]
fn a_frontend_is_found_at_a_new_address_even_if_it_moved_before_its_first_entry() {
    reach(Scenario::Moves);
}

#[test]
fn the_rest_goes_on_if_a_frontend_is_killed_as_soon_as_its_drop_is_answered() {
    reach(Scenario::ScaleDown);
}

#[test]
fn initial_members_form_one_cluster_whatever_disks_they_lose() {
    reach(Scenario::InitialMembers);
}

#[test]
fn merged_appends_are_there_once_although_answers_are_lost_and_requests_repeated() {
    reach(Scenario::Crowd);
}

#[test]
fn all_frontends_agree_on_expressions_and_checks_of_rows_although_the_store_fails() {
    reach(Scenario::Checks);
}

#[test]
fn leases_and_rules_hold_while_their_versions_change_beside_the_catalog() {
    reach(Scenario::Beside);
}

#[test]
fn jobs_that_share_entries_run_once_although_leaders_are_killed() {
    reach(Scenario::Jobs);
}

#[test]
fn each_answer_of_a_bad_receiver_is_handled_once_through_kills_cuts_swaps_and_restores() {
    reach(Scenario::Shop);
}

#[test]
fn the_shop_keeps_its_promises_over_many_seeds_and_each_check_finds_its_defect() {
    let variant = Variant { scenario: Some(Scenario::Shop), mutate: None };
    assert_reached(&batch(variant, 2).run(1..=SCENARIO_SEEDS, |_| false), &[]);

    for (mutation, violation) in [
        (Mutation::KeptAnswer, "a handler has not run once"),
        (Mutation::UndoubtedAttempt, "a request that is not repeatable arrives twice"),
        (Mutation::ChangingKey, "an effect has two keys"),
        (Mutation::UnheldRestore, "arrives before the operator resumes"),
        (Mutation::UndoubtedRestore, "not repeatable arrives twice"),
    ] {
        let is_found = (1..=SCENARIO_SEEDS).any(|seed| {
            let arguments = Variant { mutate: Some(mutation), ..variant }.arguments(seed);
            Ended::of(Command::new(SIM[0]).args(&SIM[1..]).args(arguments)).out.contains(violation)
        });
        assert!(is_found, "no seed with {mutation:?} has reported that {violation}");
    }
}

#[test]
fn maintenance_deletes_all_garbage_and_no_file_of_a_table_or_moment() {
    reach(Scenario::Maintenance);
}

#[test]
fn a_merge_publishes_all_commits_of_a_branch_at_once_and_only_unmerged_files_go() {
    reach(Scenario::Branches);
}

#[test]
fn a_connected_majority_serves_and_so_does_each_frontend_that_says_ready() {
    reach(Scenario::Availability);
}

#[test]
fn a_majority_leads_although_cuts_dead_voters_distance_full_disks_and_transfers_combine() {
    reach(Scenario::Liveness);
}

#[test]
fn a_crash_is_followed_by_an_election_at_once_and_requests_wait_only_for_the_network() {
    reach(Scenario::Promptness);
}

#[test]
fn slow_disks_and_links_cause_no_needless_election_and_no_second_snapshot() {
    reach(Scenario::Slowness);
}

#[test]
fn an_abort_costs_only_its_command_whatever_happens_meanwhile() {
    reach(Scenario::Poison);
}

#[test]
fn all_invariants_hold_over_many_seeds() {
    // These seeds change modules, roles and addresses more often than most others. In the next two,
    // a voter takes its disk for slow, and could wait for an election that cannot succeed. In the
    // last one, a leader whose entries do not commit could be elected again.
    let seeds = (140_517..).take(70).chain([800_116, 810_413, 840_577]);
    let tally = batch(Variant::default(), 2).run(seeds, |_| false);
    // Rarer events have scenarios.
    let events = [
        "deaf leaders",
        "dropped frontends that ended by themselves",
        "disks found empty",
        "feeds asked for",
        "upstreams that ended",
        "feeds that continued after a snapshot",
        "leaders that hand over to an unreachable frontend",
        "frontends asked to change their role",
        "modules: installed",
        "modules: activated",
        "modules: refused",
        "modules: migrations in steps",
        "modules: migrations at once",
        "modules: retired",
        "levels: refused",
        "stalls that ended",
        "leaders that stall",
        "leaders whose disk is nearly full",
        "states that differ",
        "observers that reach only the leader",
        "disks replaced by older copies",
        "older copies that start alone",
        "commits to tables acknowledged",
        "commits to tables with unknown outcome",
        "transactions with two tables acknowledged",
        "tables renamed",
        "tables dropped",
        "tables recovered",
        "lists of tables read",
        "clean-ups of the warehouse",
        "tables purged",
        "maintenance: warehouses without garbage",
        "warehouse: calls without an answer",
    ];
    assert_reached(&tally, &events);
}

#[test]
fn the_host_sees_that_each_version_can_run_rules() {
    let releases = quorate_tests::sim::release::Release::ALL;
    assert!(releases.iter().all(|release| quorate::wasm::imports_rules(&release.file())));
}
