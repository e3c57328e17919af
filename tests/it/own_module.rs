//! A cluster that was founded on a user's own service. These tests also run on the program without
//! the lake: `make test-host-only`.

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_tests::application::Application;
use quorate_tests::guide::SecondTerminal;
use quorate_tests::{
    Cluster, Daemon, Ended, Frontend, binary, eventually, free_dev_ports, modules, run_program,
};
use serde_json::{Value, json};

/// The words that the user of such a cluster never meets.
const LAKE_WORDS: [&str; 4] = ["lake", "catalog", "iceberg", "warehouse"];

#[track_caller]
fn assert_no_lake(text: &str) {
    let has_word = |line: &&str| LAKE_WORDS.iter().any(|word| line.to_lowercase().contains(word));
    let lines: Vec<_> = text.lines().filter(has_word).collect();
    assert!(lines.is_empty(), "{lines:#?}");
}

/// Works like [`Ended::expect`], and checks that the command does not speak of a lake.
#[track_caller]
fn expect(ended: Ended, code: i32, texts: &[&str]) -> String {
    assert_no_lake(&format!("{}{}", ended.out, ended.err));
    ended.expect(code, texts)
}

/// Runs a command of the program against a frontend.
fn quorate(frontend: &Frontend, arguments: &[&str]) -> Ended {
    Ended::of(Command::new(binary()).args(arguments).env("QUORATE_ENDPOINTS", frontend.rpc()))
}

/// Runs `quorate doctor` with the settings of a frontend. Its exit code depends on the machine.
fn doctor(frontend: &Frontend, more: &[&str]) -> String {
    let mut command = Command::new(binary());
    let ended = Ended::of(command.arg("doctor").args(frontend.setting_arguments()).args(more));
    assert_no_lake(&format!("{}{}", ended.out, ended.err));
    ended.out
}

fn is_host_only() -> bool {
    run_program(["--version"]).out.contains("(host only)")
}

fn reserve(frontend: &Frontend, seat: u32) {
    let ticket = json!({"show": "aida", "seat": seat, "guest": "ann"});
    let key = format!("seat {seat}");
    let client = Application::new(frontend, "seats").with("Idempotency-Key", &key);
    eventually("the seat is reserved", || {
        (client.call("reserve", &ticket).status == 200).then_some(())
    });
}

fn taken(frontend: &Frontend) -> Value {
    let client = Application::new(frontend, "seats");
    eventually("the query is answered", || {
        let answer = client.call("taken", &json!({"show": "aida"}));
        (answer.status == 200).then_some(answer.body)
    })
}

fn text(path: &Path) -> &str {
    path.to_str().expect("temporary paths are text")
}

#[test]
fn a_service_survives_a_failover_and_a_swap() {
    let mut cluster = Cluster::start_with(3, Some(modules::SEATS));
    let [leader, survivor, other] = cluster.leader_and_followers();
    reserve(&cluster.frontends[leader], 1);

    // The leader dies with the new version still unknown to it.
    cluster.frontends[leader].kill();
    let frontend = &cluster.frontends[survivor];
    reserve(frontend, 2);
    expect(frontend.module(&["install", modules::SEATS_2]), 0, &["has not answered yet"]);
    let plan = eventually("both survivors can run the new version", || {
        let plan = frontend.mariadb().ok("EXPLAIN ACTIVATE MODULE 'seats@2.0.0'");
        let missing = plan.column("Property").into_iter().filter(|name| *name == "MissingVoter");
        (missing.count() == 1).then_some(plan)
    });
    let fact = |name| plan.cell(("Property", name), "Value");
    let facts = ["FromModule", "ToName", "Voters", "VerdictCode"].map(fact);
    assert_eq!(facts, ["seats@1.0.0", "seats", "3", "REFUSED"].map(Some));

    // The hints name the options that get the swap through.
    let token = fact("Token").expect("the new version lacks calls");
    let hints = ["add --quorum", &format!("add --breaking {token}")];
    let shown = expect(frontend.module(&["activate", "seats@2.0.0"]), 1, &hints);
    assert!(!shown.contains("FromModule"), "people get no rows for programs: {shown}");
    let swap = ["activate", "seats@2.0.0", "--quorum", "--breaking", token];
    expect(frontend.module(&swap), 0, &["activated at LSN"]);
    let history = frontend.mariadb().ok("SHOW MODULE HISTORY");
    assert_eq!(history.column("OutcomeCode"), ["ACTIVATED", "REFUSED", "ACTIVATED"]);

    // Only the new version has this query. The old leader catches up with it.
    cluster.frontends[leader].start_and_wait();
    let agreed = cluster.assert_agreement(other);
    assert_eq!(agreed.column("Module"), ["seats@2.0.0"; 3]);
    for frontend in &cluster.frontends {
        let later = json!({"show": "aida", "from": 2});
        assert_eq!(Application::new(frontend, "seats").call("taken", &later).body, json!([2]));
        assert_eq!(taken(frontend), json!([1, 2]));
        assert_no_lake(&frontend.log());
    }
}

#[test]
fn the_commands_of_an_operator_work_and_name_no_lake() {
    let cluster = Cluster::start_with(3, Some(modules::SEATS));
    let frontend = &cluster.frontends[1];
    reserve(frontend, 7);

    let status = eventually("the cluster is healthy", || {
        Some(quorate(frontend, &["status"])).filter(|ended| ended.code == Some(0))
    });
    expect(status, 0, &["healthy", "seats@1.0.0"]);
    assert!(doctor(frontend, &[]).contains("held by this frontend"));
    expect(quorate(frontend, &["upgrade", "--yes"]), 0, &["seats@1.0.0 stays", "nothing to do"]);
    expect(quorate(frontend, &["sql", "SELECT guest FROM seats.seats"]), 0, &["ann"]);
    expect(quorate(frontend, &["backup", "create"]), 0, &["snapshot at LSN"]);
    expect(quorate(frontend, &["token", "list"]), 0, &[]);
    for verb in [&["list"][..], &["history"], &["show", "seats@1.0.0"]] {
        expect(frontend.module(verb), 0, &["seats"]);
    }
    expect(frontend.module(&["logs"]), 0, &[]);

    // Only a user who asks for the lake hears of it.
    for command in [&["branch", "list"][..], &["lake", "check", "lake"]] {
        let (code, reason) =
            if is_host_only() { (2, "has no lake") } else { (1, "needs the Iceberg catalog") };
        quorate(frontend, command).expect(code, &[reason]);
    }

    let shown = frontend.mariadb().ok("SHOW MODULES");
    let facts = ["IsService", "MigratesFrom", "MigrationState"].map(|name| shown.column(name));
    assert_eq!(facts, [["true"], ["[]"], ["NULL"]]);
    assert_eq!(frontend.mariadb().ok("SHOW FRONTENDS").column("Confirmation"), ["CONFIRMED"; 3]);
    // Alerts of earlier releases name this series, which is about any module of a release.
    let released = r#"quorate_upgrade_waiting{part="catalog"} 0"#;
    assert_no_lake(&frontend.get("/metrics").replace(released, ""));
    cluster.frontends.iter().for_each(|frontend| assert_no_lake(&frontend.log()));
}

#[test]
fn a_service_is_restored_from_its_backups_and_recovered_without_its_file() {
    let dir = crate::folder();
    let (file, scheduled) = (dir.path().join("saved.qbk"), dir.path().join("scheduled"));
    fs::create_dir(&scheduled).expect("a test may create folders");
    let mut first = Frontend::new(&dir.path().join("first"), None, Some(modules::SEATS));
    first.start_and_wait();
    reserve(&first, 1);
    let location =
        crate::backup_schedule::set("backup_location", format!("file://{}", text(&scheduled)));
    first.mariadb().ok(&location);
    eventually("a backup is taken", || crate::backup_schedule::saved(&first).pop());
    reserve(&first, 2);
    expect(quorate(&first, &["backup", "save", text(&file)]), 0, &["can be restored"]);
    first.stop();
    assert_no_lake(&first.log());
    assert!(doctor(&first, &[]).contains("has the data of a frontend"));
    expect(run_program(["verify", "--meta-dir", text(&first.meta_dir())]), 0, &[]);

    for (name, backup, seats) in [("a", &scheduled, json!([1])), ("b", &file, json!([1, 2]))] {
        expect(run_program(["backup", "verify", text(backup)]), 0, &["is intact"]);
        expect(run_program(["backup", "inspect", text(backup)]), 0, &["seats@1.0.0"]);
        let mut restored = Frontend::new(&dir.path().join(name), None, None);
        let (meta_dir, port) = (restored.meta_dir(), restored.edit_log_port().to_string());
        let target =
            ["--meta-dir", text(&meta_dir), "--host", "127.0.0.1", "--edit-log-port", &port];
        let restore = run_program([&["backup", "restore", text(backup)][..], &target].concat());
        expect(restore, 0, &["continues as epoch 2", "set backup_location"]);

        restored.start_and_wait();
        assert_eq!(taken(&restored), seats);
        expect(quorate(&restored, &["status"]), 0, &["backup_location"]);
        assert_no_lake(&restored.log());
    }

    let recover = run_program(["recover", "--yes", "--meta-dir", text(&first.meta_dir())]);
    expect(recover, 0, &["continues as epoch 2"]);
    first.start_and_wait();
    assert_eq!(taken(&first), json!([1, 2]));
}

#[test]
fn a_first_start_checks_its_module_before_it_writes_and_a_restart_needs_none() {
    let dir = crate::folder();
    let (daemon, file) = (Daemon::new(&dir.path().join("fe")), dir.path().join("first.wasm"));
    let start = || Ended::of(daemon.command("start", &["--daemon"]).env("QUORATE_MODULE", &file));
    expect(start(), 2, &["first.wasm cannot be read"]);
    fs::write(&file, b"\0asm\x01\0\0\0").expect("a test may write files");
    expect(start(), 2, &["this is a core module; `quorate module pack`"]);
    assert!(doctor(&daemon, &["--module", text(&file)]).contains("this is a core module"));
    if is_host_only() {
        expect(daemon.start(&[]), 2, &["a new cluster needs a module", "--module FILE"]);
    }
    assert_eq!(fs::read_dir(dir.path().join("fe")).expect("it exists").count(), 0);

    fs::copy(modules::SEATS, &file).expect("a test may write files");
    let started = start();
    assert!(!started.err.contains("warning: QUORATE_MODULE"), "{}", started.err);
    expect(started, 0, &["founded the NEW"]);
    reserve(&daemon, 3);
    expect(daemon.stop(&[]), 0, &[]);

    // A service manager goes on naming the file.
    fs::remove_file(&file).expect("the file exists");
    expect(start(), 0, &["serves"]);
    assert_eq!(taken(&daemon), json!([3]));
}

#[test]
fn an_initial_member_that_has_lost_its_disk_joins_again_without_the_file() {
    let dir = crate::folder();
    let new = |at| Frontend::new(&dir.path().join(format!("fe{at}")), None, Some(modules::SEATS));
    let mut members = [0, 1, 2].map(new);
    let list = members.each_ref().map(Frontend::address).join(",");
    for member in &mut members {
        member.configure("initial_members", &list);
        member.start();
    }
    members.iter_mut().for_each(Frontend::wait_ready);
    reserve(&members[0], 1);
    assert_eq!(taken(&members[2]), json!([1]));

    let emptied = &mut members[2];
    emptied.stop();
    fs::remove_dir_all(emptied.meta_dir()).expect("the frontend has had data");
    emptied.forget_module();
    emptied.start_and_wait();
    assert_eq!(taken(emptied), json!([1]));
}

#[test]
fn a_development_cluster_prints_the_url_of_its_service() {
    let (dir, base_port) = (crate::folder(), free_dev_ports());
    let dev = |more: &[&str]| {
        let mut command = Command::new(binary());
        command.args(["dev", "--frontends", "1", "--base-port", &base_port.to_string(), "--dir"]);
        command.arg(dir.path()).args(more);
        command
    };
    let url = format!("http://127.0.0.1:{}/modules/seats", base_port + 4);
    let (cluster, printed) = SecondTerminal::start(&mut dev(&["--module", modules::SEATS]));
    assert!(printed.contains(&format!("takes calls at {url}\n")), "{printed}");
    assert_no_lake(&printed);
    let answer = Ended::of(Command::new("curl").args(["--fail", &format!("{url}/openapi.json")]));
    answer.expect(0, &["/reserve"]);
    drop(cluster);
    let audit = fs::read_to_string(dir.path().join("fe1/fe.audit.log"));
    let audit = audit.expect("the frontend has an audit log");
    assert!(audit.contains("SHOW MODULES") && !audit.contains("SHOW CATALOGS"), "{audit}");

    // A wrong file does not cost the data, and the cluster starts again without any file.
    expect(Ended::of(&mut dev(&["--reset", "--module", "/nowhere/m.wasm"])), 2, &["m.wasm"]);
    let (_cluster, printed) = SecondTerminal::start(&mut dev(&[]));
    assert!(printed.contains(&url), "{printed}");
    assert_no_lake(&printed);
}

#[test]
fn only_the_full_program_offers_the_commands_of_the_lake() {
    let commands = [&["lake", "check", "lake"][..], &["branch", "list"], &["diff", "--help"]];
    if !is_host_only() {
        for command in commands {
            run_program([command[0], "--help"]).expect(0, &["Usage:"]);
        }
        return;
    }

    let options = [&["dev", "--sample"][..], &["upgrade", "--replace-catalog"]];
    for arguments in commands.into_iter().chain(options) {
        run_program(arguments).expect(2, &["this build has no lake"]);
    }
    let dir = crate::folder();
    let daemon = Daemon::new(dir.path());
    let examined = Ended::of(&mut daemon.command("doctor", &["--set", "lake_worker=true"]));
    examined.expect(1, &["lake_worker is ignored, because this build has no lake"]);

    // The help of each command that the help lists.
    let mut waiting = vec![Vec::<String>::new()];
    while let Some(command) = waiting.pop() {
        let help = expect(run_program([&command[..], &["--help".to_owned()]].concat()), 0, &[]);
        let listed = help.lines().skip_while(|line| *line != "Commands:").skip(1);
        let listed = listed.take_while(|line| !line.is_empty());
        let names = listed.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
        for name in names.filter(|name| !["", "help"].contains(name)) {
            waiting.push([&command[..], &[name.to_owned()]].concat());
        }
    }
}
