//! Files as people save them, the checks of a start, and `quorate doctor`, on real processes.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use quorate_tests::{Daemon, Ended, binary, modules};

fn write(dir: &Path, name: &str, content: impl AsRef<[u8]>) -> String {
    fs::write(dir.join(name), content).expect("a test may write files");
    dir.join(name).display().to_string()
}

#[test]
fn a_file_from_windows_counts_and_its_warnings_reach_who_starts_a_daemon() {
    let dir = crate::folder();
    let text = "\u{feff}QE_MAX_CONNECTION = '77' # few\r\nquery_mem_limt = 2G\r\n";
    let wide: Vec<_> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let conf = write(dir.path(), "fe.conf", wide);
    let daemon = Daemon::new(dir.path());
    daemon.start(&["--conf", &conf]).expect(0, &["fe.conf:2", "did you mean query_mem_limit?"]);
    let client = daemon.mariadb();
    client.ok("ADMIN SET FRONTEND CONFIG ('QUERY_MEM_LIMIT' = '64M')");
    for (key, value) in [("qe_max_connection", "77"), ("query_mem_limit", "67108864")] {
        let shown = client.ok(&format!("ADMIN SHOW FRONTEND CONFIG LIKE '{key}'"));
        assert_eq!(shown.column("Value"), [value]);
    }
}

#[test]
fn a_start_checks_each_file_before_it_creates_anything() {
    let dir = crate::folder();
    let home = dir.path().join("fe");
    let daemon = Daemon::new(&home);
    for (key, content, reason) in [
        ("root_password_file", "", "line 1 is empty"),
        ("root_password_file", "secret \n", "blank"),
        ("storage_keys_file", "\nAWS_ENDPOINT_URL=127.0.0.1:1", "line 2"),
        ("engine_keys_file", "[write s3://b]\ns3.assume-role = arn:x", "lasting keys"),
        ("engine_keys_file", "[read gs://b]\ngcs.oauth2.token = x", "vending.static = true"),
    ] {
        let set = format!("{key}={}", write(dir.path(), "file", content));
        daemon.start(&["--set", &set]).expect(2, &[key, reason]);
        daemon.start(&["--set", &format!("{set}.absent")]).expect(2, &[key, "No such file"]);
        assert!(!daemon.meta_dir().exists() && !home.join("fe.out").exists());
    }
}

#[test]
fn keys_may_come_after_a_later_start_but_the_first_password_may_not() {
    let dir = crate::folder();
    let daemon = Daemon::new(dir.path());
    daemon.started(&[]);
    daemon.stop(&[]).expect(0, &[]);
    let text = "engine_keys_file = /no/such/file\nstorage_keys_file = /no/such/file";
    let conf = write(dir.path(), "fe.conf", text);
    daemon.start(&["--conf", &conf]).expect(0, &["fe.conf:1", "fe.conf:2", "does not exist"]);
    daemon.stop(&[]).expect(0, &[]);
    let unusable = ["--set", "root_password_file=/no/such/file"];
    daemon.start(&unusable).expect(2, &["root has no password", "No such file"]);
}

#[test]
fn a_line_may_use_the_folders_of_the_start_scripts() {
    let dir = crate::folder();
    let text = "LOG_DIR = logs\nPID_DIR = ${NOT_SET}/run\nmeta_dir = ${LOG_DIR}/data";
    let conf = write(dir.path(), "fe.conf", text);
    let mut doctor = Command::new(binary());
    doctor.args(["doctor", "--conf", &conf, "--set", "JAVA_OPTS=-Xmx8g"]).current_dir(dir.path());
    let found = Ended::of(&mut doctor).out;
    assert!(found.contains("logs/data has no data"), "{found}");
}

#[test]
fn data_under_a_misread_name_gets_no_empty_cluster_beside_it() {
    for (line, misread) in [
        ("meta_dir = data  # on the fast disk", "data  # on the fast disk"),
        ("meta_dir = data", "data # a remark that is gone"),
        ("meta_dir = 'data'", "'data'"),
        ("META_DIR = data", "meta"),
        ("meta_dir = data", "da\u{200b}ta"),
        ("meta_dir = ~/data", "~/data"),
    ] {
        let dir = crate::folder();
        fs::create_dir_all(dir.path().join(misread)).expect("a test may create folders");
        write(&dir.path().join(misread), "identity", "");
        let conf = write(dir.path(), "fe.conf", line);
        // The address ends the start if the check is ever lost.
        let mut start = Command::new(binary());
        start.args(["start", "--conf", &conf, "--set", "priority_networks=192.0.2.255/32"]);
        Ended::of(start.current_dir(dir.path()))
            .expect(2, &["fe.conf:", "earlier release", "move"]);
        assert!(!dir.path().join("data").exists());
    }
}

#[test]
fn a_file_that_could_lose_its_meta_dir_is_refused_with_its_cause() {
    let dir = crate::folder();
    let refusal = |content: &[u8]| {
        let conf = write(dir.path(), "fe.conf", content);
        let mut doctor = Command::new(binary());
        Ended::of(doctor.args(["doctor", "--conf", &conf]).current_dir(dir.path()))
    };
    let unmarked: Vec<_> = "meta_dir = data".encode_utf16().flat_map(u16::to_le_bytes).collect();
    refusal(&unmarked).expect(2, &["fe.conf: line 1", "UTF-16 without a byte order mark"]);
    refusal("meta_dir = “data”".as_bytes()).expect(2, &["fe.conf: line 1", "curly quotes"]);
    refusal("\nmeta_dir = data\u{200b}".as_bytes()).expect(2, &["fe.conf: line 2", "U+200B"]);

    fs::create_dir(dir.path().join("meta")).expect("a test may create folders");
    write(&dir.path().join("meta"), "identity", "");
    refusal(b"# ours\rmeta_dir = data\r")
        .expect(2, &["line 1 has a CR", "earlier release", "move"]);
}

#[test]
fn the_doctor_works_before_and_beside_a_frontend_and_leaves_nothing() {
    let dir = crate::folder();
    let lake = dir.path().join("lake");
    fs::create_dir(&lake).expect("a test may create folders");
    let url = format!("file://{}", lake.display());
    let daemon = Daemon::new(&dir.path().join("fe"));
    let doctor = |more: &[&str]| Ended::of(&mut daemon.command("doctor", more));
    // A busy machine may fail the check of fsyncs, so the exit code is not asserted here.
    let before = doctor(&["--warehouse", &url]).out;
    assert!(before.contains("is free") && before.contains("can be written, read"), "{before}");
    assert!(!daemon.meta_dir().exists());
    assert_eq!(fs::read_dir(&lake).expect("the folder exists").count(), 0);

    let taken = TcpListener::bind(("127.0.0.1", daemon.http_port())).expect("the port is free");
    doctor(&["--json"]).expect(1, &[r#""ok":false"#, "choose another port"]);
    drop(taken);
    doctor(&["--set", "tsl=require"]).expect(2, &["did you mean tls?"]);

    for option in ["--module", "--reset-root-password-from"] {
        doctor(&[option, "/no/such/file"]).expect(1, &[option, "No such file"]);
    }

    daemon.started(&[]);
    daemon.mariadb().ok(&format!(
        "CREATE EXTERNAL CATALOG lake PROPERTIES \
         ('type' = 'iceberg', 'iceberg.catalog.warehouse' = '{url}')"
    ));
    let beside = doctor(&[]).out;
    for text in ["held by this frontend", "it agrees with", "can be written, read"] {
        assert!(beside.contains(text), "{beside}");
    }
}

#[test]
fn the_doctor_does_not_succeed_without_a_check_that_applies() {
    let dir = crate::folder();
    let daemon = Daemon::new(&dir.path().join("fe"));
    let left_out = |more: &[&str]| {
        let ended = Ended::of(daemon.command("doctor", more).arg("--json"));
        let all: serde_json::Value = serde_json::from_str(&ended.out).expect("it prints JSON");
        // A busy machine may fail the check of fsyncs, and a container may hide its clock.
        let has_failed = ended.out.contains(r#""status":"failed""#);
        let mut names: Vec<String> =
            serde_json::from_value(all["left_out"].clone()).expect("a list");
        let code = if names.is_empty() { 0 } else { 4 };
        assert_eq!(ended.code, Some(if has_failed { 1 } else { code }), "{}", ended.out);
        assert_eq!(all["ok"], ended.code == Some(0));
        names.retain(|name| name != "clock");
        names.join(" ")
    };
    assert_eq!(left_out(&[]), "");
    assert_eq!(left_out(&["--endpoints", &daemon.rpc()]), "cluster warehouse");
    // This module has no warehouses.
    daemon.started(&["--module", modules::KV]);
    assert_eq!(left_out(&[]), "");
}

#[test]
fn the_doctor_lists_what_is_unsafe_for_production_by_the_state_of_the_cluster() {
    let dir = crate::folder();
    let daemon = Daemon::new(&dir.path().join("fe"));
    let verdicts = |more: &[&str]| {
        let out = Ended::of(daemon.command("doctor", more).arg("--json")).out;
        let all: serde_json::Value = serde_json::from_str(&out).expect("it prints JSON");
        ["password", "backups"].map(|check| {
            assert!(!all["left_out"].to_string().contains(check), "{out}");
            let mut findings = all["findings"].as_array().into_iter().flatten();
            findings.find(|one| one["check"] == check).expect("it is listed")["status"].clone()
        })
    };
    let file = write(dir.path(), "password", "secret\n");
    assert_eq!(verdicts(&[]), ["warning", "warning"]);
    assert_eq!(verdicts(&["--set", &format!("root_password_file={file}")]), ["ok", "warning"]);
    daemon.started(&["--module", modules::KV]);
    assert_eq!(verdicts(&[]), ["warning", "warning"]);
    let backups = dir.path().join("backups");
    fs::create_dir(&backups).expect("a test may create folders");
    daemon.mariadb().ok(&format!(
        "ADMIN SET FRONTEND CONFIG ('backup_location' = 'file://{}'); \
         SET PASSWORD = PASSWORD('secret')",
        backups.display()
    ));
    assert_eq!(verdicts(&["--password-file", &file]), ["ok", "ok"]);
    daemon.stop(&[]).expect(0, &[]);
    assert_eq!(verdicts(&[]), ["skipped", "skipped"]);
}
