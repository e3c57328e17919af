//! `CHECK MODULE` tries a module on copies of the state, while the cluster continues.

use quorate_tests::files::falsify;
use quorate_tests::writes::write_during;
use quorate_tests::{Cluster, Frontend, Output, eventually, modules};

fn install(frontend: &Frontend, file: &str) {
    frontend.mariadb().ok(&format!("INSTALL MODULE FROM '{file}'"));
}

fn check(frontend: &Frontend, module: &str) -> Output {
    frontend.mariadb().ok(&format!("CHECK MODULE '{module}'"))
}

/// Returns the findings about a subject with their severities.
fn about<'a>(shown: &'a Output, subject: &str) -> Vec<(&'a str, &'a str)> {
    let subjects = shown.column("Subject");
    let rows = shown.column("Severity").into_iter().zip(shown.column("Finding"));
    let rows = rows.zip(subjects).filter(|(_, found)| *found == subject);
    rows.map(|(row, _)| row).collect()
}

/// Returns the only finding about a subject, with its severity.
fn one<'a>(shown: &'a Output, subject: &str) -> (&'a str, &'a str) {
    let found = about(shown, subject);
    assert_eq!(found.len(), 1, "about {subject}:\n{}", shown.text);
    found[0]
}

fn errors(shown: &Output) -> usize {
    shown.column("Severity").iter().filter(|severity| **severity == "ERROR").count()
}

#[test]
fn the_same_behaviour_shows_no_difference_and_the_frontend_goes_on_applying_meanwhile() {
    let cluster = Cluster::start_with(1, Some(modules::KV));
    let frontend = &cluster.frontends[0];
    let client = frontend.mariadb();
    install(frontend, modules::KV_TWIN);
    client.error("CHECK MODULE 'kv@9.0.0'", "not installed");
    let puts: String =
        (0..200).map(|n| format!("PUT k{n} v; CAS k{n} x y; DELETE k{n};")).collect();
    client.ok(&puts);

    let written = write_during(&client, "PUT w{} 1", |writes| {
        let before = writes.count();
        let shown = check(frontend, "kv@1.0.1");
        assert!(writes.count() > before, "no statement was answered during the check");
        assert_eq!(errors(&shown), 0, "{}", shown.text);
        let (severity, finding) = one(&shown, "outcomes");
        assert_eq!(severity, "INFO");
        assert!(finding.starts_with("0 of 6"), "{finding}");
        assert_eq!(one(&shown, "replies").0, "INFO");
        assert_eq!(one(&shown, "migration"), ("INFO", "none: the state has schema 1"));
        let (severity, digests) = one(&shown, "digests");
        let agree: u64 = digests.split(' ').next().expect("a word").parse().expect("a number");
        assert!(severity == "INFO" && agree > 300, "{digests}");
        // The finding shows the fuel that each version needs for the commands of the log. Both
        // versions need the same.
        let words: Vec<&str> = one(&shown, "fuel").1.split([' ', ',', ';']).collect();
        let figures: Vec<u64> = words.iter().filter_map(|word| word.parse().ok()).collect();
        assert!(figures.len() == 4 && figures[0] > 100, "{}", shown.text);
        assert_eq!(figures[..2], figures[2..], "{}", shown.text);
        for subject in ["fuel", "time", "check before", "check after"] {
            assert_eq!(one(&shown, subject).0, "INFO", "{}", shown.text);
        }
    });
    assert!(written.iter().all(Result::is_ok), "a statement has failed: {written:?}");

    // `LIMIT` and `--limit` restrict a check to the newest entries of the log.
    let shown = client.ok("CHECK MODULE 'kv@1.0.1' LIMIT 7");
    assert!(one(&shown, "replay").1.contains(": 7 entries, "), "{}", shown.text);
    let checked = frontend.module(&["check", "kv@1.0.1", "--limit", "9"]);
    checked.expect(0, &["INFO   outcomes: 0 of 9 commands"]);
    let shown = client.ok("CHECK MODULE 'kv@1.0.1' LIMIT 0");
    assert_eq!(one(&shown, "replay").1, "none: the limit is 0");
    assert!(!frontend.meta_dir().join("shadow").exists(), "copies were left behind");
}

#[test]
fn a_migration_is_counted_on_any_frontend_and_replayed_from_its_snapshot() {
    const KEYS: usize = 600;
    let mut cluster = Cluster::start_with(1, Some(modules::KV));
    cluster.add_observer();
    cluster.wait_whole();
    let client = cluster.frontends[0].mariadb();
    let puts = |from: usize| (from..from + KEYS / 2).map(|n| format!("PUT k{n} v;"));
    client.ok(&puts(0).collect::<String>());
    let observer = &cluster.frontends[1];
    observer.mariadb().ok("SET read_consistency = 'linearizable'; GET k0");
    observer.mariadb().ok("ALTER SYSTEM CREATE IMAGE");
    client.ok(&puts(KEYS / 2).collect::<String>());
    install(&cluster.frontends[0], modules::KV_2);
    let linearizable = "SET read_consistency = 'linearizable';";
    let shown = observer.mariadb().ok(&format!("{linearizable} CHECK MODULE 'kv@2.0.0'"));
    assert_eq!(errors(&shown), 0, "{}", shown.text);
    let replay = one(&shown, "replay").1;
    assert!(replay.contains("from the snapshot at LSN "), "{replay}");
    assert!(replay.ends_with(&format!(" with {} commands", KEYS / 2)), "{replay}");
    // All keys of the present state are migrated, in steps of 256.
    let (severity, migration) = one(&shown, "migration");
    assert_eq!(severity, "INFO");
    let has_steps = migration.starts_with("step by step from schema 1 to 2: 3 steps in ");
    assert!(has_steps && migration.contains(&format!(", {KEYS} keys")), "{migration}");
    assert_eq!(one(&shown, "idempotency"), ("INFO", "a second migration writes nothing"));
    assert_eq!(one(&shown, "outcomes"), ("INFO", "0 of 300 commands end differently"));
    // The check has changed nothing.
    let modules = client.ok("SHOW MODULES");
    assert_eq!(modules.column("State"), ["ACTIVE", "INSTALLED"]);
    cluster.assert_agreement(0);
}

#[test]
fn a_trap_is_shown_with_its_functions_and_command_and_ends_the_program_with_an_error() {
    let cluster = Cluster::start_with(1, Some(modules::FAULTY));
    let frontend = &cluster.frontends[0];
    let client = frontend.mariadb();
    client.ok("PUT a 1; PUT b 2");
    client.ok("ALTER SYSTEM CREATE IMAGE");
    client.error("TRAP", "aborted");
    client.ok("GET a");
    client.ok("PUT c 3; TRAP 2");
    install(frontend, modules::FAULTY_2);
    let shown = check(frontend, "faulty@2.0.0");
    assert_eq!(one(&shown, "outcomes"), ("ERROR", "1 of 4 commands end differently"));
    let at = shown.column("Subject").iter().position(|subject| subject.starts_with("LSN "));
    let findings = shown.column("Finding");
    let different: Vec<&&str> =
        findings.iter().filter(|finding| finding.starts_with("was applied")).collect();
    assert!(at.is_some() && different.len() == 1, "{}", shown.text);
    // The payload is `TRAP 2` in the packed form of the module.
    let payload = r"; its payload: '\x01\x12\x02'";
    for part in ["now rejected: aborted (panicked at ", "faulty::script::run", payload] {
        assert!(different[0].contains(part), "'{part}' is not in: {}", different[0]);
    }
    // With the other schema, values end in '+'.
    assert_eq!(one(&shown, "replies"), ("NOTICE", "1 of 4 replies differ"), "{}", shown.text);
    assert_eq!(one(&shown, "idempotency"), ("NOTICE", "a second migration changes 3 keys"));

    // With these rows, the migration traps, and the function `check` of the module reports an
    // inconsistency.
    client.ok("PUT migrate@b TRAP");
    client.ok("PUT wrong entirely");
    client.ok("ALTER SYSTEM CREATE IMAGE");
    let texts = [
        "ERROR  check before: key 'wrong': entirely",
        "2 findings speak against activating faulty@2.0.0",
    ];
    let printed = frontend.module(&["check", "faulty@2.0.0"]).expect(1, &texts);
    let migration = printed.lines().find(|line| line.starts_with("ERROR  migration: "));
    assert!(migration.is_some_and(|line| line.contains("faulty::script::run")), "{printed}");
}

#[test]
fn a_migration_that_fails_on_the_newest_rows_is_an_error_whole_and_in_steps() {
    let cluster = Cluster::start_with(1, Some(modules::FAULTY));
    let frontend = &cluster.frontends[0];
    let client = frontend.mariadb();
    install(frontend, modules::FAULTY_2);
    install(frontend, modules::FAULTY_STEPPED);
    client.ok("PUT a 1; PUT b 2; PUT migrate@b TRAP");
    for (module, end) in [("faulty@2.0.0", "; the module aborted"), ("faulty@2.0.1", "at step 2: ")]
    {
        let first = "ERROR  migration: migrate: panicked at modules/faulty/src/script.rs:";
        let texts = [first, ": asked to trap in faulty::script::run", end, "1 finding speaks"];
        let printed = frontend.module(&["check", module]).expect(1, &texts);
        assert!(!printed.contains("panicking"), "{printed}");
    }

    // The activation would succeed now, but not before the newest entry, so nothing is compared.
    client.ok("DELETE migrate@b");
    let shown = client.ok("CHECK MODULE 'faulty@2.0.0' LIMIT 1");
    assert_eq!(errors(&shown), 1, "{}", shown.text);
    assert!(one(&shown, "commands").1.contains("on the earlier state"), "{}", shown.text);
    assert_eq!(errors(&client.ok("CHECK MODULE 'faulty@2.0.0' LIMIT 0")), 0);

    // Only the new module finds this in the present state.
    client.ok("PUT check TRAP 2");
    let shown = check(frontend, "faulty@2.0.0");
    let (severity, finding) = one(&shown, "migration");
    assert!(severity == "ERROR" && finding.starts_with("check: panicked at "), "{}", shown.text);
    client.error("ACTIVATE MODULE 'faulty@2.0.0'", "aborted");
}

#[test]
fn a_state_that_is_not_what_the_log_says_is_a_digest_mismatch() {
    let mut cluster = Cluster::start_with(1, Some(modules::KV));
    let client = cluster.frontends[0].mariadb();
    install(&cluster.frontends[0], modules::KV_TWIN);
    client.ok("PUT a 1; PUT b 2");
    cluster.frontends[0].stop();
    falsify(&cluster.frontends[0].meta_dir());
    // This folder stands for the copies that a check leaves if the process is killed.
    let left = cluster.frontends[0].meta_dir().join("shadow/active");
    std::fs::create_dir_all(&left).expect("a test may create folders");
    cluster.frontends[0].start_and_wait();
    assert!(!left.exists(), "a copy of an earlier process was not removed");
    client.ok("PUT c 3");
    let shown = check(&cluster.frontends[0], "kv@1.0.1");
    let (severity, finding) = one(&shown, "digests");
    assert_eq!(severity, "ERROR", "{}", shown.text);
    assert!(finding.starts_with("digest mismatch: at LSN "), "{finding}");
    assert_eq!(one(&shown, "outcomes").0, "INFO", "{}", shown.text);
}

#[test]
fn one_check_runs_at_a_time_and_ends_with_its_statement() {
    let cluster = Cluster::start_with(1, Some(modules::FAULTY));
    let frontend = &cluster.frontends[0];
    let client = frontend.mariadb();
    // These requests let the check run until it is interrupted.
    client.ok("PUT check LOG 20000");
    client.ok("PUT check-endless 1");
    install(frontend, modules::FAULTY_2);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            client.error("CHECK MODULE 'faulty@1.0.0'", "interrupted");
        });
        let running = || {
            let shown = client.run("SHOW FULL PROCESSLIST").ok()?;
            let at =
                shown.column("Info").iter().position(|text| text.starts_with("CHECK MODULE"))?;
            let copies = frontend.meta_dir().join("shadow").exists();
            copies.then(|| shown.column("Id")[at].to_owned())
        };
        let id = eventually("the check runs", running);
        client.error("CHECK MODULE 'faulty@2.0.0'", "one at a time");
        client.ok(&format!("KILL QUERY {id}"));
    });
    eventually("the copies of the check are removed", || {
        (!frontend.meta_dir().join("shadow").exists()).then_some(())
    });
    // The thread of the check has a low priority, and ends a moment after its copies.
    let error = eventually("another check may begin", || {
        let error = client.error("SET query_timeout = 2; CHECK MODULE 'faulty@1.0.0'", "ERROR");
        (!error.contains("one at a time")).then_some(error)
    });
    assert!(error.contains("3024") && error.contains("query_timeout"), "{error}");
}
