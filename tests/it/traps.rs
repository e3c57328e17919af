//! After a trap in a module, the log shows its place in the module and the statement.

use quorate_tests::{Cluster, eventually, modules};

#[test]
fn the_log_names_the_functions_of_a_trap_and_its_statement() {
    let cluster = Cluster::start_with(1, Some(modules::FAULTY));
    let frontend = &cluster.frontends[0];
    // A trap in `apply`, then one in `evaluate`.
    for statement in ["TRAP", "EVALUATE TRAP"] {
        let before = frontend.log().len();
        frontend.mariadb().error(statement, "1105");
        let field = format!("statement=\"{statement}\"");
        eventually("the log has the statement and a function of the module", || {
            let log = frontend.log().split_off(before);
            (log.contains(&field) && log.contains("faulty::script::run")).then_some(())
        });
    }
}

#[test]
fn commands_that_are_rejected_are_counted_by_reason_and_told_in_one_line() {
    let cluster = Cluster::start_with(1, Some(modules::FAULTY));
    let (frontend, client) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    let counted = || {
        ["aborted", "out-of-fuel", "limit", "malformed"].map(|reason| {
            let name = format!("quorate_module_rejected_total{{reason=\"{reason}\"}}");
            frontend.metric(&name).unwrap_or_else(|| panic!("no {name}"))
        })
    };
    assert_eq!(counted(), [0.0, 0.0, 0.0, 0.0]);
    for statement in ["TRAP", "TRAP", "ALLOCATE", "LOOP", "OVERSIZE"] {
        client.error(statement, "");
    }
    // The metrics count neither a failure that the module returns nor a trap in `evaluate`, which
    // applies nothing.
    client.error("FAIL 1050 it exists", "1050");
    client.error("EVALUATE TRAP", "aborted");
    client.ok("PUT a 1");
    assert_eq!(counted(), [3.0, 1.0, 1.0, 0.0]);
    let line = eventually("the log has the number of rejected commands", || {
        let log = frontend.log();
        let counts = |line: &&str| line.contains("commands were rejected since the last such line");
        log.lines().find(counts).map(str::to_owned)
    });
    assert!(line.contains("faulty@1.0.0") && line.contains(" aborted"), "{line}");
}
