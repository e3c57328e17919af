//! `quorate module import`. The service refuses a seat that is taken, so a row that ran twice would
//! stop the import.

use std::fs;
use std::io::Write;
use std::ops::Range;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use quorate_tests::{Cluster, Ended, Frontend, binary, eventually, modules, run_program};
use serde_json::json;

use crate::applications::{ROOT_PASSWORD, publish, seat, seats, user};
use crate::backup::restore;

const HEADER: &str = "show,seat,guest\n";

fn rows(numbers: Range<u32>) -> String {
    numbers.map(|number| format!("aida,{number},ann\n")).collect()
}

fn command(endpoints: &str, call: &str, file: &Path) -> Command {
    let mut command = Command::new(binary());
    command.args(["module", "--endpoints", endpoints, "import", "seats", call]).arg(file);
    command
}

/// Saves a file, and returns the command that reserves its seats.
fn saved(frontend: &Frontend, file: &Path, text: &str) -> Command {
    fs::write(file, text).expect("the file is written");
    command(&frontend.rpc(), "reserve", file)
}

/// Starts an import from a pipe, which waits for more after `text`.
fn piped(endpoints: &str, text: &str) -> Child {
    let mut command = command(endpoints, "reserve", Path::new("-"));
    command.stdin(Stdio::piped()).stdout(Stdio::null());
    let mut child = command.spawn().expect("the program starts");
    feed(&mut child, text);
    child
}

fn feed(child: &mut Child, text: &str) {
    let input = child.stdin.as_mut().expect("the pipe is open");
    input.write_all(text.as_bytes()).expect("the import reads");
}

fn count(frontend: &Frontend) -> u32 {
    let counted = frontend.mariadb().ok("SELECT COUNT(*) AS n FROM seats.seats");
    counted.column("n")[0].parse().expect("a count is a number")
}

#[test]
fn a_mended_file_goes_on_and_a_known_or_changed_one_runs_no_row() {
    let (cluster, dir) = (Cluster::start(1), crate::folder());
    let frontend = &cluster.frontends[0];
    publish(frontend, modules::SEATS, "1.0.0");
    let import =
        |name: &str, text: &str| Ended::of(&mut saved(frontend, &dir.path().join(name), text));
    let with_line = |line: &str| format!("{HEADER}{}{line}\n{}", rows(0..1200), rows(1201..1500));

    import("a.csv", &with_line("aida,1.200,ann"))
        .expect(1, &["line 1202, column 2 (seat)", "the 1200 rows before it are imported"]);
    import("a.csv", &with_line("aida,7,ann")).expect(1, &["line 1202: seat 7 is taken"]);
    assert_eq!(count(frontend), 1200);

    let whole = with_line("aida,1200,ann");
    let from_spreadsheet = format!("\u{feff}{}", whole.replace(',', ";").replace('\n', "\r\n"));
    import("a.csv", &from_spreadsheet).expect(0, &["imported 300 rows", "after the 1200"]);
    import("a.csv", &whole).expect(0, &["was imported before, with 1500 rows"]);
    import("copy.csv", &whole).expect(0, &["was imported before"]);

    let changed = ["took 1500 rows from a file with this name, or from a file with this first row"];
    import("a.csv", &whole.replace(",9,ann", ",9,bob")).expect(1, &changed);
    import("a.csv", &format!("{HEADER}{}", rows(1..1600))).expect(1, &changed);
    import("short.csv", &format!("{HEADER}{}", rows(0..10))).expect(1, &changed);
    assert_eq!(count(frontend), 1500);

    let mut next = saved(frontend, &dir.path().join("a.csv"), &seat(2000).to_string());
    Ended::of(next.args(["--again", "may"])).expect(0, &["imported 1 row of"]);
    Ended::of(&mut next).expect(0, &["was imported before"]);
    assert_eq!(count(frontend), 1501);
}

#[test]
fn an_import_that_cannot_begin_names_the_cause() {
    let (cluster, dir) = (Cluster::start(1), crate::folder());
    let (frontend, file) = (&cluster.frontends[0], dir.path().join("a.csv"));
    let mut import = saved(frontend, &file, &format!("{HEADER}aida,x,ann\n"));
    Ended::of(&mut import).expect(1, &["'seats': no active", "name an active service"]);

    publish(frontend, modules::SEATS, "1.0.0");
    Ended::of(&mut import).expect(1, &["line 2", "has imported nothing"]);
    Ended::of(&mut command(&frontend.rpc(), "absent", &file)).expect(2, &["USE MODULE"]);

    let from_input = |numbers: Range<u32>| {
        fs::write(&file, format!("{HEADER}{}", rows(numbers))).expect("the file is written");
        let mut import = command(&frontend.rpc(), "reserve", Path::new("-"));
        import.stdin(fs::File::open(&file).expect("the file exists"));
        String::from_utf8(import.output().expect("the program runs").stderr).expect("it is text")
    };
    from_input(0..1);
    let errors = from_input(1..2);
    assert!(errors.contains("took 1 row from standard input"), "{errors}");
}

#[test]
fn an_import_passes_a_first_endpoint_without_a_leader() {
    // A frontend of another cluster stands for one that is cut off.
    let (mut broken, healthy, dir) = (Cluster::start(3), Cluster::start(1), crate::folder());
    let [leader, other, left] = broken.leader_and_followers();
    publish(&healthy.frontends[0], modules::SEATS, "1.0.0");
    publish(&broken.frontends[leader], modules::SEATS, "1.0.0");
    broken.frontends[leader].kill();
    broken.frontends[other].kill();
    eventually("the frontend knows that it has no leader", || {
        let answer = seats(&broken.frontends[left]).try_call("taken", &json!({"show": "aida"}))?;
        (answer.status == 503).then_some(())
    });

    let endpoints = format!("{},{}", broken.frontends[left].rpc(), healthy.frontends[0].rpc());
    let file = dir.path().join("a.csv");
    fs::write(&file, format!("{HEADER}{}", rows(0..3))).expect("the file is written");
    Ended::of(&mut command(&endpoints, "reserve", &file)).expect(0, &["imported 3 rows"]);
}

#[test]
fn the_service_refuses_a_row_in_the_middle_of_a_batch_and_costly_rows_get_smaller_batches() {
    let (cluster, dir) = (Cluster::start(1), crate::folder());
    let (frontend, file) = (&cluster.frontends[0], dir.path().join("a.csv"));
    publish(frontend, modules::SEATS, "1.0.0");
    let text = format!("{HEADER}{}{}", rows(0..500), rows(3..600));
    Ended::of(&mut saved(frontend, &file, &text)).expect(1, &["line 502: seat 3 is taken"]);
    assert_eq!(count(frontend), 500);

    // These calls need more fuel than one batch has.
    let fills: Vec<_> =
        (0..150).map(|show| json!({"show": show.to_string(), "first": 0, "count": 100})).collect();
    let calls: Vec<_> =
        fills.iter().map(|fill| json!({"call": "fill", "arguments": fill})).collect();
    let by_hand = seats(frontend).call("batch.json", &json!({"atomic": true, "calls": calls}));
    assert_eq!(by_hand.error(), (413, "TOO_LARGE"));
    let lines: Vec<_> = fills.iter().map(ToString::to_string).collect();
    fs::write(&file, lines.join("\n")).expect("the file is written");
    Ended::of(&mut command(&frontend.rpc(), "fill", &file)).expect(0, &["imported 150 rows"]);
    assert_eq!(count(frontend), 15_500);
}

#[test]
fn two_imports_of_one_input_outlast_a_killed_leader_and_run_each_row_once() {
    let mut cluster = Cluster::start(3);
    let [leader, one, other] = cluster.leader_and_followers();
    publish(&cluster.frontends[leader], modules::SEATS, "1.0.0");
    let mut imports = [[leader, one], [other, one]].map(|order| {
        let endpoints = order.map(|at| cluster.frontends[at].rpc()).join(",");
        piped(&endpoints, &format!("{HEADER}{}", rows(0..2500)))
    });
    eventually("a batch has run", || (count(&cluster.frontends[leader]) > 0).then_some(()));
    cluster.frontends[leader].kill();

    for import in &mut imports {
        feed(import, &rows(2500..4000));
        drop(import.stdin.take());
    }
    for import in &mut imports {
        assert!(import.wait().expect("the import ends").success());
    }
    eventually("all rows have run", || (count(&cluster.frontends[one]) == 4000).then_some(()));
}

#[test]
fn a_colleague_goes_on_with_a_killed_import_after_a_swap_and_the_end_of_all_keys() {
    let dir = crate::folder();
    let cluster = Cluster::start_prepared(dir.path(), 1, Some(modules::SEATS), |_, frontend| {
        frontend.allow_clock_changes();
        frontend.set_clock(0);
    });
    let (frontend, text) = (&cluster.frontends[0], format!("{HEADER}{}", rows(0..2500)));
    let mut killed = piped(&frontend.rpc(), &text);
    eventually("a batch has run", || (count(frontend) > 0).then_some(()));
    killed.kill().expect("the import runs");
    killed.wait().expect("the import ends");

    let reserve = |key: &str, number| {
        seats(frontend).with("Idempotency-Key", key).call("reserve", &seat(number))
    };
    assert_eq!(reserve("old", 9000).status, 200);
    frontend
        .module(&["publish", "--stamp", "--limit", "0", modules::SEATS])
        .expect(0, &["activated"]);
    frontend.set_clock(48);
    let mut number = 9000;
    eventually("a later command has removed the key", || {
        let _ = frontend.mariadb().run("ALTER SYSTEM CONFIRM CLOCK");
        number += 1;
        reserve(&number.to_string(), 9000);
        (reserve("old", 9000).status == 409).then_some(())
    });

    user(&frontend.mariadb(), "ann");
    frontend.mariadb().ok(&format!("CREATE USER eve IDENTIFIED BY '{ROOT_PASSWORD}'"));
    let import_as = |name: &str| {
        let mut command = saved(frontend, &dir.path().join("a.csv"), &text);
        Ended::of(command.args(["--user", name]).env("QUORATE_PASSWORD", ROOT_PASSWORD))
    };
    import_as("eve").expect(1, &["cannot get the types of 'seats'"]);
    import_as("ann").expect(0, &["from before"]);
    assert_eq!(count(frontend), 2501);
}

#[test]
fn an_import_goes_on_after_the_rows_that_a_restored_backup_has() {
    let (cluster, dir) = (Cluster::start(1), crate::folder());
    let (frontend, backup) = (&cluster.frontends[0], dir.path().join("backup"));
    publish(frontend, modules::SEATS, "1.0.0");
    let import = |frontend: &Frontend, end: u32| {
        let text = format!("{HEADER}{}", rows(0..end));
        Ended::of(&mut saved(frontend, &dir.path().join("a.csv"), &text))
    };

    import(frontend, 10).expect(0, &["imported 10 rows"]);
    let path = backup.to_str().expect("temporary paths are text");
    run_program(["backup", "save", path, "--endpoints", &frontend.rpc()]).expect(0, &[]);
    import(frontend, 30).expect(0, &["imported 20 rows"]);

    let mut restored = Frontend::new(&dir.path().join("restored"), None, None);
    restore(&backup, &restored, &[]);
    restored.start_and_wait();
    eventually("the service answers", || {
        let answer = seats(&restored).try_call("taken", &json!({"show": "aida"}))?;
        (answer.status == 200).then_some(())
    });
    import(&restored, 30).expect(0, &["imported 20 rows", "after the 10"]);
    assert_eq!(count(&restored), 30);
}
