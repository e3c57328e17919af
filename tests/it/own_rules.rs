//! Commit rules of users, with the real catalog on a cluster.

use std::fs;

use quorate_tests::{Cluster, Frontend, Mariadb, author, eventually, modules, run_program};

const OWNED: &str = "(id BIGINT) PROPERTIES ('owner' = 'ann')";

#[test]
fn a_rule_is_installed_bound_and_enforced_alike_on_every_frontend() {
    let dir = crate::folder();
    let mut cluster = Cluster::start(3);
    let client = cluster.frontends[0].mariadb();
    let warehouse = dir.path().join("warehouse");
    fs::create_dir(&warehouse).expect("a test may create folders");
    client.ok(&format!(
        "CREATE EXTERNAL CATALOG lake PROPERTIES ('type' = 'iceberg', \
         'iceberg.catalog.warehouse' = 'file://{}'); CREATE DATABASE lake.shop",
        warehouse.display()
    ));
    install(&cluster.frontends[0]);

    client.ok("CREATE COMMIT RULE owner USING 'needs-owner@1.0.0' ON CATALOG lake");
    for frontend in &cluster.frontends {
        refuses_a_table_without_owner(frontend);
    }
    client.ok(&format!("CREATE TABLE lake.shop.orders {OWNED}"));
    eventually("each frontend counts the refusals at all", || {
        let metric = r#"quorate_lake_rule_refusals_total{catalog="lake",rule="owner"}"#;
        cluster.frontends.iter().all(|one| one.metric(metric) == Some(3.0)).then_some(())
    });
    client.error("RETIRE MODULE 'needs-owner@1.0.0'", "is used by module 'catalog'");
    misbehave(&client);
    cluster.assert_agreement(0);

    // A shadow run finds the rules, although they were installed after its state.
    client.ok(&format!("INSTALL MODULE FROM '{}'", modules::CATALOG_2));
    let checked = client.ok("CHECK MODULE 'catalog@2.0.0'");
    let finding = checked.cell(("Subject", "outcomes"), "Finding");
    assert!(finding.is_some_and(|finding| finding.starts_with("0 of ")), "{}", checked.text);

    // So do a replay, a restart, and a cluster that is restored.
    let backup = dir.path().join("backup").display().to_string();
    let rpc = cluster.frontends[0].rpc();
    run_program(["snapshot", "save", &backup, "--endpoints", &rpc]).expect(0, &[]);
    let last = &mut cluster.frontends[2];
    last.stop();
    let meta_dir = last.meta_dir().display().to_string();
    run_program(["verify", "--meta-dir", &meta_dir]).expect(0, &[]);
    last.start_and_wait();
    refuses_a_table_without_owner(last);

    client.ok("DROP COMMIT RULE owner; RETIRE MODULE 'needs-owner@1.0.0'");
    client.ok("CREATE TABLE lake.shop.free (id BIGINT)");
    cluster.assert_agreement(0);
    drop(cluster);

    let mut restored = Frontend::new(&dir.path().join("restored"), None, None);
    let (meta_dir, port) =
        (restored.meta_dir().display().to_string(), restored.edit_log_port().to_string());
    let place = ["--host", "127.0.0.1", "--meta-dir", &meta_dir, "--edit-log-port", &port];
    run_program(["snapshot", "restore", &backup].into_iter().chain(place)).expect(0, &[]);
    restored.start_and_wait();
    let client = restored.mariadb();
    client.error("RETIRE MODULE 'needs-owner@1.0.0'", "is used by module 'catalog'");
    let checked = client.ok(
        "CHECK COMMIT RULE USING 'needs-owner@1.0.0' ON CATALOG lake PROPERTIES ('property' = 'x')",
    );
    assert!(checked.text.contains("table 'orders' needs the property 'x'"), "{}", checked.text);
}

/// Installs both rules: one as a plain `cargo component build` makes it, and one that was packed.
fn install(frontend: &Frontend) {
    let folder = xtask::workspace().join("modules/needs-owner");
    let built = xtask::build_with_cargo_component(&folder, "needs_owner", &author::target("rules"));
    let built = built.expect("the rule can be built").display().to_string();
    let shown = ["needs-owner", "rule", "release 0.2.2 and cluster version 4"];
    run_program(["module", "inspect", &built]).expect(0, &shown);
    frontend.module(&["install", &built]).expect(0, &["installed needs-owner@1.0.0"]);
    let client = frontend.mariadb();
    client.ok(&format!("INSTALL MODULE FROM '{}'", modules::FAULTY_RULE));
    assert_eq!(client.ok("SHOW MODULES").column("Kind"), ["default", "rule", "rule"]);
    for statement in
        ["ACTIVATE MODULE 'faulty-rule@1.0.0'", "ACTIVATE MODULE 'faulty-rule@1.0.0' BESIDE"]
    {
        client.error(statement, "is a rule, not a module");
    }
    client.ok(&format!("INSTALL MODULE FROM '{}'", modules::KV));
    client.error("CREATE COMMIT RULE r USING 'kv@1.0.0' ON CATALOG lake", "a module, not a rule");
    client.error("CREATE COMMIT RULE r USING 'none@1.0.0' ON CATALOG lake", "is not installed");
}

fn refuses_a_table_without_owner(frontend: &Frontend) {
    let reason = "table 'loose' needs the property 'owner'";
    frontend.mariadb().error("CREATE TABLE lake.shop.loose (id BIGINT)", reason);
}

/// Checks that a rule which gives no verdict fails its trial. If the trial misses the fault, the
/// rule refuses the change, and can be dropped.
fn misbehave(client: &Mariadb) {
    client.ok("CREATE COMMIT RULE bad USING 'faulty-rule@1.0.0' ON DATABASE lake.shop");
    client.error("ALTER COMMIT RULE bad PROPERTIES ('fualt' = 'trap')", "no setting 'fualt'");
    client.error("ALTER COMMIT RULE bad PROPERTIES ('fault' = 'trap')", "no verdict on 'orders'");
    client.error("ALTER COMMIT RULE bad PROPERTIES ('fault' = 'loop')", "used up its fuel");
    client.ok("ALTER COMMIT RULE bad PROPERTIES ('table' = 'items')");
    for (fault, reason) in [
        ("trap", "no verdict on 'items'"),
        ("loop", "used up its fuel"),
        ("recurse", "or its stack"),
        ("grow", "32 MiB of memory"),
        ("ramble", "bad"),
    ] {
        client.ok(&format!("ALTER COMMIT RULE bad PROPERTIES ('fault' = '{fault}')"));
        client.error(&format!("CREATE TABLE lake.shop.items {OWNED}"), reason);
    }
    eventually("the failures are counted", || {
        let bindings = client.ok("SHOW COMMIT RULES");
        (bindings.column("Failures") == ["4", "0"]).then_some(())
    });
    client.ok("DROP COMMIT RULE bad; RETIRE MODULE 'faulty-rule@1.0.0'");
    client.ok(&format!("CREATE TABLE lake.shop.items {OWNED}"));
}
