//! The program runs on every x86-64 processor. QEMU ends it at an instruction that its model lacks.
#![cfg(target_arch = "x86_64")]

use quorate_tests::{Frontend, modules};

/// The baseline of x86-64, the default of many hypervisors, and a model with SSE 4.2 but without
/// carry-less multiplication and AES.
const MODELS: [&str; 3] = ["qemu64,-sse3,-cx16,-lahf-lm", "qemu64", "Nehalem"];

#[test]
fn old_processors_serve_the_catalog_and_share_data_with_this_one() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(&dir.path().join("fe"), None, None);
    frontend.configure("election_profile", "wan");
    frontend.start_and_wait();
    let warehouse = dir.path().join("warehouse").display().to_string();
    std::fs::create_dir(&warehouse).expect("a test may create folders");
    frontend.mariadb().ok(&format!(
        "CREATE EXTERNAL CATALOG lake PROPERTIES ('type' = 'iceberg', \
         'iceberg.catalog.warehouse' = 'file://{warehouse}'); CREATE DATABASE lake.d"
    ));
    frontend.module(&["install", modules::LEASE]).expect(0, &[]);
    frontend.mariadb().ok("ACTIVATE MODULE 'lease@0.1.0' BESIDE");

    // After a kill, the next processor checks the checksums of RocksDB's log.
    for (tables, model) in (1..).zip(MODELS.map(Some).into_iter().chain([None])) {
        frontend.kill();
        let qemu = model.map(|model| ["qemu-x86_64", "-cpu", model].map(str::to_owned));
        frontend.wrapper = qemu.into_iter().flatten().collect();
        frontend.start_and_wait();
        let client = frontend.mariadb();
        client.ok(&format!(
            "CREATE TABLE lake.d.t{tables} (a DOUBLE); CREATE USER u{tables} IDENTIFIED BY 'secret'; \
             ALTER SYSTEM CREATE IMAGE; SET module = 'lease'; ACQUIRE l{tables} 'me' 600"
        ));
        frontend.mariadb().login(&format!("u{tables}"), "secret").ok("SELECT sqrt(2), floor(1.5)");
        assert_eq!(client.ok("SHOW TABLES FROM lake.d").text.lines().skip(1).count(), tables);
    }
}
