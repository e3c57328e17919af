//! Operators see the requests that wait, the holds after a restore, and missing receivers.

use std::fs;

use quorate_tests::{Cluster, Frontend, eventually, modules, run_program};

const LABELS: &str = "{module=\"shop\",receiver=\"payments\"}";

fn status(frontend: &Frontend) -> String {
    run_program(["status", "--endpoints", &frontend.rpc()]).out
}

#[test]
fn the_status_tells_what_the_file_of_each_frontend_lacks() {
    const URL: &str = "url = http://127.0.0.1:1";
    let dir = crate::folder();
    let files = [
        format!("[payments]\n{URL}\nmodules = shop\n[mail]\n{URL}\nmodules = shop\n"),
        format!("[payments]\n{URL}\nmodules = other\n"),
    ];
    let cluster = Cluster::start_prepared(dir.path(), 2, Some(modules::SHOP), |at, frontend| {
        let file = dir.path().join(format!("receivers-{at}.conf"));
        fs::write(&file, &files[at]).expect("a test may write files");
        frontend.configure("receivers_file", file.display());
    });

    let notes = [
        (0, "add signature to [payments]"),
        (1, "add modules = shop to [payments]"),
        (1, "add [mail] to receivers_file"),
    ];
    eventually("each note names its frontend", || {
        // A long note goes on in indented lines.
        let status = status(&cluster.frontends[0]).replace("\n          ", " ");
        let is_shown = |(at, remedy): &(usize, &str)| {
            let address = cluster.frontends[*at].address();
            status.lines().any(|line| line.contains(&address) && line.contains(remedy))
        };
        notes.iter().all(is_shown).then_some(())
    });
}

#[test]
fn a_restored_shop_shows_its_held_requests_and_the_statements_that_resume_them() {
    let (dir, cluster) = (crate::folder(), Cluster::start_with(1, Some(modules::SHOP)));
    let original = &cluster.frontends[0];
    original.mariadb().ok("CALL buy(7, 500); CALL buy(8, 500)");
    assert_eq!(original.metric(&format!("quorate_outbox_held{LABELS}")), Some(0.0));
    assert!(!status(original).contains("RESUME"));

    let backup = dir.path().join("shop.qbk").display().to_string();
    run_program(["backup", "save", &backup, "--endpoints", &original.rpc()]).expect(0, &[]);
    let mut restored = Frontend::new(&dir.path().join("restored"), None, None);
    let meta_dir = format!("--meta-dir={}", restored.meta_dir().display());
    let port = format!("--edit-log-port={}", restored.edit_log_port());
    run_program([
        "backup",
        "restore",
        &backup,
        &meta_dir,
        "--host=127.0.0.1",
        &port,
        "--hold-jobs",
    ])
    .expect(0, &[]);
    restored.start_and_wait();

    let client = restored.mariadb();
    let table = client.ok("SELECT * FROM quorate.outbox");
    assert_eq!(table.column("Key"), ["7", "8"]);
    assert_eq!(table.column("State"), ["HELD", "HELD"]);
    assert_eq!(restored.metric(&format!("quorate_outbox_requests{LABELS}")), Some(2.0));
    assert_eq!(restored.metric(&format!("quorate_outbox_held{LABELS}")), Some(1.0));
    assert!(restored.metric(&format!("quorate_outbox_age_seconds{LABELS}")) > Some(0.0));
    eventually("the status names both statements", || {
        let status = status(&restored);
        (status.contains("RESUME OUTBOXES") && status.contains("RESUME JOBS")).then_some(())
    });

    client.ok(&format!("ALTER SYSTEM END REQUEST '{}'", table.column("Id")[0]));
    client.ok("ALTER SYSTEM RESUME JOBS");
    assert_eq!(client.ok("SELECT * FROM quorate.outbox").column("Key"), ["8"]);
    assert!(!status(&restored).contains("RESUME JOBS"));
}
