//! The login of a shared query engine acts for the users whom the engine names.

use std::path::Path;

use quorate_tests::lake::{self, Python};
use quorate_tests::{Cluster, Frontend};

use crate::lake::run;

const SHOP: &str = "CREATE DATABASE lake.shop;
    CREATE TABLE lake.shop.orders (id BIGINT);
    CREATE TABLE lake.shop.wages (id BIGINT);
    CREATE TABLE lake.shop.own (id BIGINT);
    CREATE ROLE analysts;
    GRANT SELECT ON TABLE lake.shop.orders TO ROLE analysts;
    CREATE USER ada IDENTIFIED BY 'secret' DEFAULT ROLE analysts;
    CREATE USER boss IDENTIFIED BY 'secret' DEFAULT ROLE root;
    CREATE USER bob IDENTIFIED BY 'secret';
    GRANT SELECT, INSERT ON TABLE lake.shop.orders TO USER bob;
    GRANT SELECT, ALTER ON TABLE lake.shop.wages TO USER bob";

/// Starts three frontends for `test_shared.py`. The last one writes an audit log.
pub fn start(dir: &Path) -> (Cluster, Python) {
    let logs = dir.join("logs");
    let mut cluster = Cluster::start_prepared(dir, 3, None, |at, frontend: &mut Frontend| {
        if at == 2 {
            frontend.configure("sys_log_dir", logs.display());
        }
    });
    lake::create(&cluster, &dir.join("lake"));
    cluster.close("secret");
    cluster.frontends[0].mariadb().ok(SHOP);
    let environment = vec![
        ("AUDIT_LOG".to_owned(), logs.join("fe.audit.log").display().to_string()),
        ("MYSQL_PWD".to_owned(), "secret".to_owned()),
    ];
    let python = Python::of(&cluster).with(lake::tools(&cluster)).with(environment);
    (cluster, python)
}

#[test]
fn an_engine_acts_only_for_the_users_of_its_grant() {
    let dir = crate::folder();
    let (cluster, python) = start(dir.path());
    run(&python, &["test_shared.Requests"]);
    cluster.assert_agreement(0);
}
