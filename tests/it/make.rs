//! The targets of the Makefile, and the groups of tests that they run.

use std::process::Command;

use quorate_tests::Ended;

/// Runs a program in the workspace, without the variables of the make that runs this test.
fn run(program: &str, arguments: &[&str]) -> Ended {
    let mut command = Command::new(program);
    command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
    Ended::of(command.current_dir(xtask::workspace()).args(arguments))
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
