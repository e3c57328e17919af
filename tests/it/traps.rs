//! After a trap in a module, the log and the answer show its place in the module.

use quorate_tests::{Cluster, eventually, modules};

#[test]
fn the_log_names_the_functions_of_a_trap_and_its_statement() {
    let cluster = Cluster::start_with(1, Some(modules::FAULTY));
    let frontend = &cluster.frontends[0];
    // A trap in `apply`, then one in `evaluate`.
    for (statement, shown) in [("TRAP", "TRAP"), ("EVALUATE TRAP", "EVALUATE ..")] {
        let before = frontend.log().len();
        frontend.mariadb().error(statement, "1105");
        let field = format!("statement=\"{shown}\"");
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

/// The beginning and the end of the panic of the statement `TRAP`.
const PANIC: [&str; 2] = ["panicked at modules/faulty/src/script.rs:", ": asked to trap"];

fn assert_panic(text: &str) {
    assert!(PANIC.iter().all(|part| text.contains(part)) && !text.contains("panicking"), "{text}");
}

#[test]
fn only_users_who_may_install_modules_get_a_panic_and_all_get_the_name_of_a_limit() {
    let cluster = Cluster::start_with(1, Some(modules::FAULTY));
    let root = cluster.frontends[0].mariadb();
    root.ok("CREATE USER jack IDENTIFIED BY 'a long secret'");
    root.ok("CREATE ROLE users; GRANT USE MODULE ON SYSTEM TO ROLE users; GRANT users TO jack");
    root.ok("SET DEFAULT ROLE ALL TO jack; PUT scan TRAP");
    let jack = root.login("jack", "a long secret");
    // The client sends what is before the delimiter as one statement.
    let after_many_lines = "DELIMITER //\nLOG 100; TRAP//";
    for statement in ["TRAP", after_many_lines, "EVALUATE TRAP", "SELECT * FROM faulty.pairs"] {
        assert_panic(&root.error(statement, "the module aborted"));
        let error = jack.error(statement, "the module aborted");
        assert!(!error.contains("script") && !error.contains("asked to"), "{error}");
    }
    jack.error("OVERSIZE", "size limit; nothing was changed (limit exceeded by a value)");
    jack.error("REPLY 2000000", "size limit; nothing was changed (limit exceeded by a reply)");
    let long_key = format!("PUT {} 1", "k".repeat(4097));
    let long_job = format!("JOB {} 0", "k".repeat(1025));
    let long_lookup = format!("EVALUATE GET {}", "k".repeat(4097));
    for (statement, number) in [
        (long_lookup.as_str(), "at most 4096 bytes"),
        ("LOOP", "fuel"),
        (long_key.as_str(), "keys of 4 KiB"),
        ("OVERSIZE", "values of 1 MiB"),
        ("REPLY 1048577", "reply with 1 MiB"),
        ("FILL 65", "write 64 MiB in 1000000 rows"),
        ("EMIT topic 1025", "1024 events with 1 MiB"),
        (long_job.as_str(), "jobs, with keys of 1 KiB and payloads of 64 KiB"),
    ] {
        let error = jack.error(statement, number);
        assert!(error.contains("ERROR 1153"), "{error}");
    }
}

#[test]
fn the_panic_of_a_migration_is_told_where_its_failure_is_shown() {
    let cluster = Cluster::start_with(1, Some(modules::FAULTY));
    let frontend = &cluster.frontends[0];
    let client = frontend.mariadb();
    for file in [modules::FAULTY_2, modules::FAULTY_STEPPED] {
        frontend.module(&["install", file]).expect(0, &[]);
    }
    client.ok("PUT a 1; PUT b 2; PUT migrate@b TRAP");
    assert_panic(&client.error("ACTIVATE MODULE 'faulty@2.0.0'", "(migrate: panicked at "));
    assert_panic(&client.ok("SHOW MODULE HISTORY").text);
    frontend.module(&["activate", "faulty@2.0.1"]).expect(1, &["stopped after 1 steps", PANIC[0]]);
    assert_panic(&client.ok("SHOW MODULE 'faulty@2.0.1'").text);
    assert_panic(&client.ok("CHECK MODULE 'faulty@2.0.1'").text);
}
