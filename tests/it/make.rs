//! The targets of the Makefile, and the groups of tests that they run.

use std::process::Command;

use quorate_tests::Ended;

/// The targets that the README, the manual and the other pages of release 0.5.0 name.
const TARGETS_OF_0_5_0: &str = "\
    arm bench bench-lake bindings build client-wheel demo dist docs endurance fuzz help-all image \
    lint package production prove-distance prove-ha prove-kubernetes prove-lake prove-maintenance \
    prove-modules prove-pauses prove-security prove-writers run setup setup-component sim sim-long \
    t test test-all test-arm test-build test-chart test-component test-console test-dagster \
    test-defects test-engines test-install test-long test-releases test-slow test-streaming \
    test-team test-upgrade test-wheel trial wheel";

/// Runs a program in the workspace, without the variables of the make that runs this test.
fn run(program: &str, arguments: &[&str]) -> Ended {
    let mut command = Command::new(program);
    command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
    Ended::of(command.current_dir(xtask::workspace()).args(arguments))
}

#[test]
fn each_target_that_a_release_has_named_still_works() {
    let help = run("make", &["help"]).expect(0, &[]);
    let proofs = run("make", &["prove"]).expect(0, &[]);
    for target in TARGETS_OF_0_5_0.split_whitespace() {
        if help.contains(&format!("  make {target} ")) {
            continue;
        }

        // A dry run follows the old name to the present target, which checks its part.
        let plan = run("make", &["--dry-run", target]).expect(0, &["is now `make "]);
        if let Some((_, rest)) = plan.split_once("--no-print-directory prove name=") {
            let proof = rest.lines().next().unwrap_or_default();
            assert!(proofs.contains(&format!("\n  {proof} ")), "{target} names no proof: {plan}");
        }
    }
}

#[test]
fn an_old_name_passes_its_variables_on() {
    let arguments = ["--dry-run", "sim-long", "MINUTES=7", "args=--scenario 'a b'"];
    run("make", &arguments).expect(0, &["sim --minutes 7 --from 10000 --scenario 'a b'"]);
}

#[test]
fn a_misspelt_part_or_proof_fails_instead_of_running_nothing() {
    run("make", &["--dry-run", "test-deploy", "ONLY=chard"]).expect(2, &["packages chart"]);
    run("make", &["prove", "name=pause"]).expect(2, &["no proof 'pause'", "pauses"]);
}

/// Gives three tests their groups by these lines of `.config/test-groups.txt`.
fn assign(lines: &str) -> Ended {
    let script = "import sys; sys.path.append('xtask'); from choose_tests import *
tests = [Test(DEFAULT_BINARY, 'a::x'), Test(DEFAULT_BINARY, 'a::y'), Test('other', 'a::x')]
print(*assign(read_lines(sys.argv[1]), tests).values())";
    run("python3", &["-B", "-c", script, lines])
}

#[test]
fn the_most_exact_line_gives_a_test_its_group_and_a_stale_line_fails() {
    assert_eq!(assign("[wide]\na::*\n[exact]\na::x").expect(0, &[]), "exact wide features\n");
    assert_eq!(assign("[wide]\nother a::*").expect(0, &[]), "features features wide\n");
    assign("[wide]\na::*\na::renamed").expect(1, &["choose no test", "a::renamed"]);
    assign("[one]\na::x\n[two]\na::x").expect(1, &["an earlier line has a::x"]);
}
