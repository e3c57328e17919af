//! The logs of a frontend: where they go, and what they tell about a request.

use std::fs::{self, File};
use std::io::{Write, pipe};
use std::process::Command;

use quorate_tests::daemon::Daemon;
use quorate_tests::{Cluster, Ended, Frontend, binary, eventually, lake, run_program};
use rustix::fs::{OFlags, fcntl_setfl};
use rustix::process::Signal;
use serde_json::Value;

#[test]
fn renamed_logs_are_opened_again_at_a_hangup_and_no_event_is_lost() {
    let dir = crate::folder();
    let frontend = Daemon::new(dir.path());
    frontend.started(&[]);
    let (client, path) = (frontend.mariadb(), |name: &str| dir.path().join(name));
    let text = |name: &str| fs::read_to_string(path(name)).unwrap_or_default();
    client.ok("CREATE DATABASE early");
    fs::rename(path("fe.log"), path("old.log")).expect("the log exists");
    fs::rename(path("fe.audit.log"), path("old.audit.log")).expect("the audit log exists");
    frontend.signal(Signal::HUP);
    client.ok("CREATE DATABASE meanwhile");
    eventually("both logs exist again", || {
        (path("fe.log").exists() && path("fe.audit.log").exists()).then_some(())
    });
    client.ok("CREATE DATABASE late");
    frontend.stop(&[]).expect(0, &[]);
    let both = text("old.audit.log") + &text("fe.audit.log");
    for name in ["early", "meanwhile", "late"] {
        assert_eq!(both.matches(&format!("CREATE DATABASE {name}")).count(), 1, "{both}");
    }
    assert!(text("fe.audit.log").contains("CREATE DATABASE late"));
    assert!(text("fe.log").contains("stopped") && !text("old.log").contains("stopped"));
}

#[test]
fn a_setting_brings_the_arguments_of_calls_back() {
    let dir = crate::folder();
    let (mut frontend, logs) = (Frontend::new(dir.path(), None, None), dir.path().join("log"));
    frontend.configure("sys_log_dir", logs.display());
    frontend.configure("log_arguments", true);
    frontend.start_and_wait();
    frontend.mariadb().ok("CREATE USER bob IDENTIFIED BY 'hunter2'");
    frontend.mariadb().error("CALL deposit('bob', 100)", "ERROR");
    frontend.stop();

    let audit = fs::read_to_string(logs.join("fe.audit.log")).expect("there is an audit log");
    assert!(audit.contains("CALL deposit('bob', 100)") && !audit.contains("hunter2"), "{audit}");
}

#[test]
fn the_command_escapes_a_text_in_a_pipe_too_and_only_csv_has_it_as_it_is() {
    let cluster = Cluster::start(1);
    let rpc = cluster.frontends[0].rpc();
    let select = "SELECT 'a\\r\u{202e}b' AS t";
    let printed = |format: &str| {
        run_program(["sql", "--endpoints", &rpc, "--format", format, select]).expect(0, &[])
    };

    for format in ["table", "vertical", "json"] {
        let text = printed(format);
        assert!(text.contains(r"a\r\u202eb"), "{format}: {text:?}");
    }
    assert_eq!(printed("csv"), "t\r\n\"a\r\u{202e}b\"\r\n");
}

/// Runs a frontend with `--logconsole`, lets it answer a statement, and stops it.
fn serve_on_console(frontend: &Frontend, console: impl Into<std::process::Stdio>) {
    let started = frontend.command().arg("--logconsole").stdout(console).spawn();
    let mut child = started.expect("the program starts");
    eventually("it answers", || frontend.mariadb().run("CREATE DATABASE IF NOT EXISTS d").ok());
    drop(child.stdin.take());
    let ended = eventually("it ends", || child.try_wait().expect("a child can be waited for"));
    assert_eq!(ended.code(), Some(0));
    child.wait().expect("it has ended");
}

#[test]
fn both_logs_can_go_to_standard_output() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, None);
    let (console, folder) = (dir.path().join("console"), dir.path().join("log"));
    frontend.configure("sys_log_dir", folder.display());
    serve_on_console(&frontend, File::create(&console).expect("a test may write files"));
    let text = fs::read_to_string(console).expect("the output is text");
    let is_audit = |line: &&str| line.split(' ').nth(2) == Some("[query]");
    let (audit, program): (Vec<_>, Vec<_>) = text.lines().partition(is_audit);
    assert!(audit.iter().any(|line| line.contains("|Stmt=CREATE DATABASE")), "{text}");
    assert!(program.iter().any(|line| line.contains("serves clients")), "{text}");
    assert!(!folder.exists());
    Daemon::new(&dir.path().join("other")).start(&["--logconsole"]).expect(2, &["no console"]);
}

#[test]
fn a_frontend_serves_and_stops_while_nobody_reads_its_console() {
    let dir = crate::folder();
    let (_unread, mut console) = pipe().expect("a test may create pipes");
    fcntl_setfl(&console, OFlags::NONBLOCK).expect("a pipe has flags");
    while console.write(&[b'\n'; 4096]).is_ok() {}
    fcntl_setfl(&console, OFlags::empty()).expect("a pipe has flags");
    serve_on_console(&Frontend::new(dir.path(), None, None), console);
}

#[test]
fn the_start_script_tells_the_version() {
    let dir = crate::folder();
    std::os::unix::fs::symlink(binary(), dir.path().join("quorate")).expect("a test may link");
    let mut script = Command::new(xtask::workspace().join("bin/start_fe.sh"));
    let told = Ended::of(script.arg("--version").env("QUORATE_HOME", dir.path())).expect(0, &[]);
    assert_eq!(told, Ended::of(Command::new(binary()).arg("--version")).out);
}

#[test]
fn the_id_of_a_slow_request_leads_to_its_stages_and_to_the_audit_log() {
    let dir = crate::folder();
    let warehouse = crate::folder();
    let logs = dir.path().join("logs");
    let mut first = Frontend::new(dir.path(), None, None);
    first.configure("sys_log_dir", logs.display());
    first.configure("sys_log_format", "JSON");
    first.configure("qe_slow_log_ms", 0);
    first.start_and_wait();
    let cluster = Cluster::grow(dir.path(), first);
    lake::create(&cluster, warehouse.path());
    let frontend = &cluster.frontends[0];
    assert_eq!(frontend.ask("POST", "/v1/lake/namespaces", r#"{"namespace": ["shop"]}"#).0, 200);
    let table = r#"{"name": "orders", "schema": {"type": "struct", "fields": []}}"#;
    let path = "/v1/lake/namespaces/shop/tables";
    assert_eq!(frontend.ask_with("POST", path, "X-Request-ID: job-7\r\n", table).0, 200);
    let line = |name: &str| {
        eventually(&format!("{name} has the id"), || {
            let text = fs::read_to_string(logs.join(name)).ok()?;
            let mut whole = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
            whole.find(|line| line.contains("job-7")).map(str::to_owned)
        })
    };
    assert!(line("fe.audit.log").contains("|QueryId=job-7|"));
    let slow: Value = serde_json::from_str(&line("fe.log")).expect("the line is JSON");
    assert_eq!(slow["fields"]["operation"], "create_table");
    for stage in ["total_ms", "evaluate_ms", "write_files_ms", "propose_ms"] {
        assert!(slow["fields"][stage].is_f64(), "{stage}: {slow}");
    }
}
