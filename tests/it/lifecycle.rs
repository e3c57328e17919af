//! The life of modules as an operator sees it: plans, scheduled activations, consent to breaking
//! changes, signatures, a missing voter, and retirement.

use std::path::{Path, PathBuf};
use std::process::Command;

use quorate::compile_cache::COMPILED_MODULES;
use quorate_tests::files::files;
use quorate_tests::{Cluster, Ended, Frontend, Output, eventually, modules};

/// Returns a cell of `SHOW MODULES` on a frontend, or an empty text if the frontend does not know
/// the module yet.
fn cell(cluster: &Cluster, at: usize, version: &str, column: &str) -> String {
    let shown = cluster.frontends[at].mariadb().ok("SHOW MODULES");
    shown.cell(("Version", version), column).unwrap_or_default().to_owned()
}

/// Waits until a frontend shows a version of the module as active.
fn wait_active(cluster: &Cluster, at: usize, version: &str) {
    eventually(&format!("version {version} is active"), || {
        (cell(cluster, at, version, "State") == "ACTIVE").then_some(())
    });
}

/// Returns the value of a property from the output of `SHOW MODULE` or of a plan.
fn property<'a>(shown: &'a Output, name: &str) -> &'a str {
    let value = shown.cell(("Property", name), "Value");
    value.unwrap_or_else(|| panic!("no property {name}: {}", shown.text))
}

/// Returns the number of compiled files that a frontend has for a module.
fn compiled(frontend: &Frontend, digest: &str) -> usize {
    let kept = files(&frontend.meta_dir().join("modules"), ".module");
    kept.iter().filter(|file| file.to_string_lossy().contains(digest)).count()
}

fn last_lsn(cluster: &Cluster, at: usize) -> u64 {
    let shown = cluster.frontends[at].mariadb().ok("PUT lsn x; SELECT @@last_lsn AS lsn");
    let position = shown.text.lines().last().and_then(|line| line.trim().split_once(':'));
    position.and_then(|(_generation, lsn)| lsn.parse().ok()).expect("an LSN")
}

#[test]
fn an_activation_is_planned_waits_for_its_lsn_or_time_and_can_be_called_off() {
    let cluster = Cluster::start_with(3, Some(modules::KV));
    let at = cluster.follower();
    let client = cluster.frontends[at].mariadb();
    client.error("EXPLAIN ACTIVATE MODULE 'kv@9.0.0'", "is not installed");
    cluster.frontends[at].module(&["install", modules::KV_TWIN]).expect(0, &[]);
    let plan = client.ok("EXPLAIN ACTIVATE MODULE 'kv@1.0.1'");
    assert_eq!(property(&plan, "From"), "kv@1.0.0, schema 1");
    assert_eq!(property(&plan, "Migration"), "none: the rows have schema 1");
    assert_eq!(property(&plan, "Breaking"), "nothing");
    assert!(property(&plan, "NotChecked").starts_with("not checked: "), "{}", plan.text);
    assert_eq!(property(&plan, "Verdict"), "it would be activated");
    let plan = cluster.frontends[0].module(&["activate", "kv@1.0.1", "--plan"]);
    assert!(plan.out.contains("it would be activated"), "{}", plan.out);
    assert_eq!(cell(&cluster, at, "1.0.1", "State"), "INSTALLED");

    // `FROM` must name the active module, for which the plan was made.
    client.error(
        "ACTIVATE MODULE 'kv@1.0.1' FROM NONE",
        "FROM says no module, but 'kv@1.0.0' is active",
    );
    client.ok("ACTIVATE MODULE 'kv@1.0.1' FROM 'kv@1.0.0'");
    for statement in [
        "ACTIVATE MODULE 'kv@1.0.0'",
        "EXPLAIN ACTIVATE MODULE 'kv@1.0.0'",
        "ROLLBACK MODULE",
        "EXPLAIN ROLLBACK MODULE",
    ] {
        client.error(
            &format!("{statement} FROM 'kv@1.0.0'"),
            "FROM says 'kv@1.0.0', but 'kv@1.0.1' is active",
        );
    }
    client.error("ROLLBACK MODULE FROM 'kv@9.0.0'", "is not installed");
    let attempts = "SELECT COUNT(*) AS n FROM quorate.module_history";
    assert_ne!(client.ok(attempts).column("n"), ["0"]);
    client.error("ROLLBACK MODULE FROM 'kv@1.0.0'", "ERROR 1020");
    client.error("ROLLBACK MODULE FROM 'kv@1.0.1' TO 'kv@1.0.1'", "ERROR 1020");
    client.error("DEACTIVATE MODULE 'kv' FROM 'kv@1.0.0'", "ERROR 1020");
    client.ok("ROLLBACK MODULE FROM 'kv@1.0.1' TO 'kv@1.0.0'");

    // Schedules an activation at an LSN.
    client.error("ACTIVATE MODULE 'kv@1.0.1' AT LSN 1", "LSN 1 has passed");
    let due = last_lsn(&cluster, at) + 10;
    client.ok(&format!("ACTIVATE MODULE 'kv@1.0.1' AT LSN {due}"));
    assert_eq!(cell(&cluster, at, "1.0.1", "State"), "SCHEDULED");
    assert_eq!(cell(&cluster, at, "1.0.1", "Scheduled"), format!("at LSN {due}"));
    client.error("ACTIVATE MODULE 'kv@1.0.1' AFTER 1 HOUR", "is scheduled already");
    while last_lsn(&cluster, at) < due {}
    for at in 0..3 {
        wait_active(&cluster, at, "1.0.1");
        assert_eq!(cell(&cluster, at, "1.0.1", "ActiveSinceLsn"), due.to_string());
    }

    // Activates the module at a time. The cluster writes nothing else to the log meanwhile.
    cluster.frontends[at].module(&["activate", "kv@1.0.0", "--after", "1s"]).expect(0, &[]);
    wait_active(&cluster, 0, "1.0.0");

    // Schedules an activation and cancels it.
    client.error("CANCEL MODULE ACTIVATION", "no activation is scheduled");
    client.ok("ACTIVATE MODULE 'kv@1.0.1' AFTER 1 HOUR");
    assert_eq!(cell(&cluster, at, "1.0.1", "State"), "SCHEDULED");
    cluster.frontends[0].module(&["cancel"]).expect(0, &[]);
    assert_eq!(cell(&cluster, 0, "1.0.1", "State"), "INSTALLED");
    cluster.assert_agreement(at);
}

#[test]
fn what_clients_will_miss_needs_its_token_and_a_retired_module_can_come_back() {
    let cluster = Cluster::start_with(3, Some(modules::KV));
    let at = cluster.follower();
    let client = cluster.frontends[at].mariadb();
    cluster.frontends[0].module(&["install", modules::FAULTY]).expect(0, &[]);
    client.error("ACTIVATE MODULE 'faulty@1.0.0'", "clients will notice: it is another module");
    let plan = client.ok("EXPLAIN ACTIVATE MODULE 'faulty@1.0.0'");
    assert!(property(&plan, "Verdict").starts_with("it would be refused"), "{}", plan.text);
    let token = property(&plan, "Token");
    for (wrong, told) in
        [("xyz", "is not a token"), ("0123456789abcdef", "does not belong to this activation")]
    {
        client.error(&format!("ACTIVATE MODULE 'faulty@1.0.0' BREAKING '{wrong}'"), told);
    }
    cluster.frontends[0]
        .module(&["activate", "faulty@1.0.0", "--breaking", token])
        .expect(0, &["note: a rollback"]);
    let plan = client.ok("EXPLAIN ROLLBACK MODULE");
    assert_eq!(property(&plan, "Verdict"), "it would be activated");
    client.ok("ROLLBACK MODULE");
    assert_eq!(client.ok("PUT a 1; GET a").column("value"), ["1"]);
    let shown = client.ok("SHOW MODULE 'faulty@1.0.0'");
    let compiled = |digest: &str| {
        cluster.frontends.iter().map(|frontend| compiled(frontend, digest)).sum::<usize>()
    };
    // Each frontend compiles the module twice: to apply commands and to answer reads.
    let digest = property(&shown, "Digest");
    assert_eq!(compiled(digest), 2 * cluster.frontends.len());

    client.error("RETIRE MODULE 'kv@1.0.0'", "is active");
    cluster.frontends[at].module(&["retire", "faulty@1.0.0"]).expect(0, &["your own copy"]);
    let retired = client.ok("SHOW MODULE 'faulty@1.0.0'");
    assert_eq!(property(&retired, "State"), "RETIRED");
    eventually("the compiled files are removed", || (compiled(digest) == 0).then_some(()));
    client.error("PURGE MODULE 'kv'", "module 'kv@1.0.0' is installed");
    cluster.frontends[at].module(&["purge", "faulty"]).expect(0, &["for good"]);
    eventually("the rows of the module are removed", || {
        let told = client.run("PURGE MODULE 'faulty'").err()?;
        told.contains("there are no rows of a module 'faulty'").then_some(())
    });
    client.error("ACTIVATE MODULE 'faulty@1.0.0'", "was retired at LSN");
    cluster.frontends[at].module(&["install", modules::FAULTY]).expect(0, &[]);
    let shown = client.ok("SHOW MODULE 'faulty@1.0.0'");
    assert_eq!(property(&shown, "State"), "INSTALLED");
    assert!(shown.text.contains("can run it"), "{}", shown.text);
    cluster.assert_agreement(at);
}

#[test]
fn a_statement_waits_for_the_first_module_of_a_new_cluster() {
    let dir = crate::folder();
    let mut frontend = quorate_tests::Frontend::new(dir.path(), None, None);
    frontend.start();
    let client = frontend.mariadb();
    eventually("the port answers", || client.run("SELECT 1").ok());
    client.ok("CREATE DATABASE early");
}

#[test]
fn a_majority_can_go_ahead_without_a_voter_that_is_away_and_it_follows() {
    let mut cluster = Cluster::start_with(3, Some(modules::KV));
    let [at, away, _] = cluster.leader_and_followers();
    cluster.frontends[away].kill();
    cluster.frontends[at].module(&["install", modules::KV_TWIN]).expect(0, &[]);
    let client = cluster.frontends[at].mariadb();
    client.error("ACTIVATE MODULE 'kv@1.0.1'", "is not acknowledged by frontends");
    let down = format!("{} is down", cluster.frontends[away].address());
    cluster.frontends[at].module(&["activate", "kv@1.0.1"]).expect(1, &[&down, "add --quorum"]);
    cluster.frontends[at].module(&["activate", "kv@1.0.1", "--quorum"]).expect(0, &[]);
    client.ok("PUT a 1");
    cluster.frontends[away].start();
    cluster.wait_whole();
    wait_active(&cluster, away, "1.0.1");
    cluster.assert_agreement(away);
}

#[test]
fn a_module_is_installed_only_with_a_signature_that_the_cluster_trusts() {
    let cluster = Cluster::start_with(1, Some(modules::KV));
    let client = cluster.frontends[0].mariadb();
    let dir = crate::folder();
    let file = dir.path().join("kv.wasm");
    std::fs::copy(modules::KV_TWIN, &file).expect("a test may write files");
    let path = file.to_str().expect("temporary paths are text");
    let (key, stranger) = (Key::new(dir.path(), "ours"), Key::new(dir.path(), "theirs"));
    client.error(
        "ADMIN SET FRONTEND CONFIG (\"module_trusted_keys\" = \"nonsense\")",
        "cannot have this value",
    );
    let set = |key: &str, value: &str| {
        client.ok(&format!("ADMIN SET FRONTEND CONFIG (\"{key}\" = \"{value}\")"));
    };
    set("module_trusted_keys", &format!("{};{}", stranger.public, key.public));
    set("module_trusted_keys", &key.public);
    let signed_by = |module: &str| {
        let shown = client.ok(&format!("SHOW MODULE '{module}'"));
        property(&shown, "SignedBy").to_owned()
    };
    assert_eq!(signed_by("kv@1.0.0"), "nobody");
    set("require_module_signatures", "true");
    assert_eq!(signed_by("kv@1.0.0"), "nobody, and require_module_signatures is on");
    let refused = |told: &str| {
        let installed = cluster.frontends[0].module(&["install", path]);
        assert!(installed.code != Some(0) && installed.err.contains(told), "{installed:?}");
        client.error(&format!("INSTALL MODULE FROM '{path}'"), told);
    };
    refused("the module is not signed");
    stranger.sign(&file);
    refused("by a key that the cluster trusts");
    let signature = dir.path().join("kv.wasm.minisig");
    std::fs::write(&signature, "nonsense").expect("a test may write files");
    refused("not in the format of minisign");
    let other = dir.path().join("other");
    std::fs::write(&other, "another file").expect("a test may write files");
    key.sign(&other);
    std::fs::rename(dir.path().join("other.minisig"), &signature).expect("a test may rename files");
    refused("was not made for this file");
    key.sign(&file);
    client.ok(&format!("INSTALL MODULE FROM '{path}'"));
    assert_eq!(signed_by("kv@1.0.1"), key.public);
    set("module_trusted_keys", &stranger.public);
    assert_eq!(signed_by("kv@1.0.1"), format!("{}, which is not trusted any more", key.public));
    client.error("ACTIVATE MODULE 'kv@1.0.1'", "is not trusted any more");
    set("module_trusted_keys", &key.public);
    client.ok("ACTIVATE MODULE 'kv@1.0.1'");
    // A module without a signature can stay active, but cannot be activated.
    client.error("ROLLBACK MODULE", "the module is not signed");
    client.error("ALTER SYSTEM SET LEVEL 99", "do not know cluster version 99");
}

#[test]
fn a_frontend_without_a_leader_reports_once_that_it_can_run_a_module() {
    let mut cluster = Cluster::start_with(3, Some(modules::KV));
    cluster.frontends[0].module(&["install", modules::KV_TWIN]).expect(0, &[]);
    cluster.frontends.iter_mut().for_each(Frontend::stop);
    let seen = cluster.frontends[0].log().len();
    let reports = |cluster: &Cluster| {
        cluster.frontends[0].log()[seen..].matches("this frontend can run module kv@").count()
    };
    cluster.frontends[0].start();
    // The frontend tries the second module after it has found no leader for the first one.
    eventually("the frontend has tried both modules", || (reports(&cluster) >= 2).then_some(()));
    cluster.frontends[1..].iter_mut().for_each(Frontend::start);
    cluster.wait_whole();
    cluster.frontends[0].mariadb().ok("ACTIVATE MODULE 'kv@1.0.1'; PUT a 1");
    assert_eq!(reports(&cluster), 2, "{}", cluster.frontends[0].log());
}

#[test]
fn after_a_start_modules_are_compiled_before_they_are_activated_and_applying_waits_for_none() {
    let mut cluster = Cluster::start_with(3, Some(modules::KV));
    cluster.frontends[0].module(&["install", modules::KV_TWIN]).expect(0, &[]);
    let mut seen = Vec::new();
    for frontend in &mut cluster.frontends {
        frontend.stop();
        // Without compiled files, the frontend starts as after an upgrade of the engine.
        frontend.set_environment(COMPILED_MODULES, "");
        let compiled = files(&frontend.meta_dir().join("modules"), "");
        assert!(!compiled.is_empty());
        compiled.iter().for_each(|file| std::fs::remove_file(file).expect("the file exists"));
        seen.push(frontend.log().len());
    }
    cluster.frontends.iter_mut().for_each(Frontend::start);
    cluster.wait_whole();
    let log = |at: usize| cluster.frontends[at].log()[seen[at]..].to_owned();
    for at in 0..3 {
        eventually("the frontend has compiled the module", || {
            log(at).contains("this frontend can run module kv@1.0.1").then_some(())
        });
    }
    let client = cluster.frontends[0].mariadb();
    client.ok("ACTIVATE MODULE 'kv@1.0.1'; PUT a 1; ROLLBACK MODULE; PUT a 2");
    cluster.assert_agreement(0);
    for at in 0..3 {
        assert!(!log(at).contains("cannot apply committed entries"), "{}", log(at));
    }
}

/// A key of minisign without a password.
struct Key {
    secret: PathBuf,
    public: String,
}

impl Key {
    fn new(dir: &Path, name: &str) -> Self {
        let (secret, public) = (dir.join(format!("{name}.key")), dir.join(format!("{name}.pub")));
        let mut minisign = Command::new("minisign");
        minisign.args(["-G", "-W", "-s"]).arg(&secret).arg("-p").arg(&public);
        Ended::of(&mut minisign).expect(0, &[]);
        let text = std::fs::read_to_string(public).expect("minisign has written the key");
        let public = text.lines().last().expect("the file has a comment and a key").to_owned();
        Self { secret, public }
    }

    /// Writes the signature of a file beside it.
    fn sign(&self, file: &Path) {
        let mut minisign = Command::new("minisign");
        minisign.arg("-S").arg("-s").arg(&self.secret).arg("-m").arg(file);
        Ended::of(&mut minisign).expect(0, &[]);
    }
}
