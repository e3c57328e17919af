//! Runs the simulation for a limited number of seeds, and checks that it finds injected defects.

use std::process::Command;

use quorate_tests::Ended;
use quorate_tests::sim::Mutation;

/// Runs the simulation, which must succeed, and returns what it has printed. It gets the lowest
/// priority, because the tests that run meanwhile depend on real time.
fn sim(arguments: &[&str]) -> String {
    let program = ["-n", "19", env!("CARGO_BIN_EXE_proof"), "sim"];
    Ended::of(Command::new("nice").args(program).args(arguments)).expect(0, &[])
}

#[test]
fn a_defect_put_in_on_purpose_is_found() {
    use clap::ValueEnum;
    for mutation in Mutation::value_variants().iter().filter(|mutation| mutation.is_found_soon()) {
        let name = mutation.to_possible_value().expect("it has a name").get_name().to_owned();
        println!("injecting {name}");
        sim(&["--mutate", &name, "--seeds", "80"]);
    }
}

#[test]
fn a_seed_is_one_history() {
    // Seed 32 runs the module as WebAssembly, and seed 1000008 has observers.
    for seed in ["7", "32", "1000008"] {
        let (first, second) = (sim(&["--seed", seed]), sim(&["--seed", seed]));
        assert!(first == second, "seed {seed} had two histories");
    }
}

#[test]
fn seeds_that_once_failed_hold() {
    // Each of these seeds has found a defect, in the system or in the simulation.
    for seed in [
        "13", "15", "19", "21", "31", "61", "71", "87", "88", "138", "139", "147", "154", "516",
        "558", "5194", "10613", "11441", "20318", "1000008", "1000016", "1000022", "1000028",
        "1000058", "2000068", "10001354",
    ] {
        sim(&["--seed", seed]);
    }
}

#[test]
fn all_invariants_hold_over_many_seeds() {
    // These seeds change modules, roles and addresses more often than most others.
    let report = sim(&["--from", "140517", "--seeds", "70"]);
    // The invariants are only tested if these events have happened. `make sim` runs more seeds and
    // also shows rarer events.
    for what in [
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
        "epochs: refused",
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
        "warehouse: calls without an answer",
    ] {
        let happened = report.contains(&format!("  {what}\n"));
        assert!(happened, "no event of the kind '{what}':\n{report}");
    }
}
