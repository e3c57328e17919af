//! Modules that commit df14fc4 has built install and run.

use std::path::Path;
use std::process::Command;

use quorate_tests::{Cluster, Frontend, eventually, modules, run_program};
use serde_json::{Value, json};

use crate::subscribe::Subscriber;

fn fixture(name: &str) -> String {
    xtask::workspace().join("tests/fixtures/df14fc4").join(name).display().to_string()
}

/// Unpacks one of the other modules of that commit, and returns its path.
fn unpack(name: &str, folder: &Path) -> String {
    let mut tar = Command::new("tar");
    let ended = tar.args(["-xf", &fixture("modules.tar.xz"), name]).current_dir(folder).status();
    assert!(ended.expect("tar starts").success());
    folder.join(name).display().to_string()
}

/// Installs and activates a module. Returns the refusal.
fn activate(frontend: &Frontend, file: &str, name: &str) -> Result<(), String> {
    frontend.module(&["install", file]).expect(0, &[]);
    eventually("every frontend has acknowledged the module", || {
        match frontend.mariadb().run(&format!("ACTIVATE MODULE '{name}'")) {
            Err(error) if error.contains("is not acknowledged") => None,
            ended => Some(ended.map(drop)),
        }
    })
}

fn inspect(file: &str) -> Value {
    let ended = run_program(["module", "inspect", "--json", file]);
    assert_eq!(ended.code, Some(0), "{ended:?}");
    serde_json::from_str(&ended.out).expect("the output is JSON")
}

#[test]
fn only_an_old_module_needs_the_release_that_converts_its_interface() {
    let interface = "the interface of commit df14fc4";
    let old = inspect(&fixture("kv-1.0.0.wasm"));
    assert_eq!(old["needs"], json!({ "release": "0.2.0", "level": 2, "interface": interface }));
    assert_eq!((&old["schema"], &old["relations"][0]["name"]), (&json!(1), &json!("kv.pairs")));
    // A module has only those interfaces of the SDK that it calls.
    assert_eq!(inspect(modules::KV)["needs"]["release"], "0.1.0");
}

#[test]
fn the_old_kv_serves_a_cluster_and_migrates_its_rows() {
    let (dir, mut cluster) =
        (crate::folder(), Cluster::start_with(3, Some(&fixture("kv-1.0.0.wasm"))));
    let client = cluster.frontends[cluster.follower()].mariadb();
    client.ok("PUT a one; PUT b two; PUT c three; CAS a one first; DELETE c");
    assert_eq!(client.ok("GET a").column("value"), ["first"]);
    assert_eq!(client.ok("SELECT value FROM kv.pairs WHERE `key` >= 'b'").rows(), [["two"]]);
    client.error("PUT a", "ERROR 1064");
    client.error("SELECT * FROM kv.others", "others");
    let (status, body) = cluster.frontends[0].ask("GET", "/v1/config", "");
    assert!(status == 501 && body.contains("no HTTP requests"), "{status} {body}");

    let second = unpack("kv-2.0.0.wasm", dir.path());
    activate(&cluster.frontends[0], &second, "kv@2.0.0").expect("the module is activated");
    eventually("the migration has ended", || {
        let shown = client.run("SHOW MODULES").ok()?;
        let of_new = |column| shown.cell(("Version", "2.0.0"), column);
        ((of_new("State")?, of_new("Migration")?) == ("ACTIVE", "NULL")).then_some(())
    });
    assert_eq!(client.ok("SELECT count(created) FROM kv.pairs").rows(), [["2"]]);
    cluster.frontends[2].stop();
    cluster.frontends[2].start();
    cluster.wait_whole();
    cluster.assert_agreement(0);
}

#[test]
fn the_old_catalog_runs_and_never_shares_rows_with_todays() {
    let dir = crate::folder();
    let old = unpack("catalog-1.0.0.wasm", dir.path());
    let cluster = Cluster::start_with(1, Some(&old));
    let (frontend, client) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    client
        .ok("CREATE DATABASE shop; USE shop; CREATE TABLE orders (id INT) DISTRIBUTED BY HASH(id)");
    assert_eq!(client.ok("USE shop; SHOW TABLES").rows(), [["orders"]]);
    let columns = "SELECT column_name FROM information_schema.columns WHERE table_schema = 'shop'";
    assert_eq!(client.ok(columns).rows(), [["id"]]);
    client.error("DROP DATABASE information_schema", "user 'root'");
    let mut subscriber = Subscriber::start(&[frontend], &["--from-oldest"]);
    subscriber.until(|line| line.to_string().contains(r#""topic":"catalog""#));
    frontend.module(&["check", "catalog@1.0.0"]).expect(0, &[]);

    let refusal = activate(frontend, modules::CATALOG_2, "catalog@2.0.0").expect_err("other rows");
    assert!(refusal.contains("the stored rows have schema 2000001"), "{refusal}");
    let todays = Cluster::start_with(1, Some(modules::CATALOG_2));
    let refusal = activate(&todays.frontends[0], &old, "catalog@1.0.0").expect_err("other rows");
    assert!(refusal.contains("which the module cannot migrate"), "{refusal}");
}
