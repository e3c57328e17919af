//! Engines get temporary keys for Azure, which Microsoft's emulator checks.

use std::path::Path;

use quorate_tests::lake::{self, Azure, BUCKET, Python};
use quorate_tests::{Ca, Cluster, Frontend};

use crate::lake::run;

const SHOP: &str = "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true');
    CREATE DATABASE lake.shop;
    CREATE DATABASE lake.closed;
    CREATE TABLE lake.shop.orders (id BIGINT, total DOUBLE);
    CREATE TABLE lake.closed.wages (id BIGINT);
    CREATE USER reader IDENTIFIED BY 'secret';
    CREATE USER writer IDENTIFIED BY 'secret';
    GRANT READER ON CATALOG lake TO USER reader;
    GRANT WRITER ON CATALOG lake TO USER writer";

fn run_on(dir: &Path, server: &Azure, tests: &str) {
    let (warehouse, keys) = (format!("abfss://{BUCKET}/lake"), dir.join("engine.keys"));
    let section = |folder: &str, extent: &str| {
        format!("[write {warehouse}{folder}]\ntemporary = {extent}\n{}", server.for_arrow())
    };
    let sections = section("", "table") + &section("/shop", "container");
    std::fs::write(&keys, sections).expect("a test may write files");
    let cluster = Cluster::start_prepared(dir, 1, None, |_, frontend: &mut Frontend| {
        server.serve(frontend);
        frontend.set_environment("QUORATE_ENGINE_KEYS_FILE", &keys.to_string_lossy());
    });
    lake::create_at(&cluster, &warehouse);
    cluster.frontends[0].mariadb().ok(SHOP);
    run(&Python::of(&cluster).with(server.for_requests()), &[tests]);
}

#[test]
fn the_key_of_the_account_signs_for_engines() {
    run_on(crate::folder().path(), &Azure::start(&Python::new()), "test_azure");
}

#[test]
fn a_user_delegation_key_signs_for_engines() {
    let dir = crate::folder();
    run_on(dir.path(), &Azure::start_for_tokens(&Ca::new(dir.path())), "test_azure.Signatures");
}
