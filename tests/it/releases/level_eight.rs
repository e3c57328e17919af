//! The cluster that release 0.5.0 has founded, at level 8. Only the replay compares the steps on
//! indexes, the locks of an undo and the renewed acknowledgements of a module.

use std::fs;
use std::path::Path;

use serde_json::json;

use super::level_seven::{assert_refusals_names_and_keys, reserve};
use super::level_six::{assert_lake_and_merge, rows, verify_and_upgrade};
use super::{FIRST, Release, password};

/// The lines in the plan of an upgrade about the tables that only a merge may change.
pub(super) const PROTECTED_TABLES: [&str; 2] = [
    "refused: gated.shop.orders: commit rule rule.merge-only=on",
    "refused: gated.shop.stock: commit rule rule.merge-only=on",
];

#[test]
fn versions_protected_main_proven_compactions_and_layouts_outlast_the_release() {
    assert_all_parts(verify_and_upgrade("0.5.0/data.tar.xz", &PROTECTED_TABLES));
}

/// Checks the parts that the fixtures since 0.5.0 fill by the same steps.
pub(super) fn assert_all_parts(release: Release) {
    assert_main_is_protected(&release);
    assert_the_job_merges_its_version(&release);
    assert_undos_and_compactions(&release);
    assert_layout_and_roll_back(&release);
    // The first request had this key in quotes.
    assert_eq!(reserve(&release, "quoted", 9).body, json!({"guest": "ann", "user": 1}));
    assert_refusals_names_and_keys(&release);
    assert_lake_and_merge(release);
}

fn assert_main_is_protected(release: &Release) {
    let root = release.frontend.mariadb();
    let refusals = root.ok("SELECT * FROM quorate.rule_refusals WHERE `Catalog` = 'gated'");
    let of = |object, column| refusals.cell(("Object", object), column);
    assert_eq!(of("gated.shop.orders", "Rule"), Some("rule.merge-only=on"));
    assert_eq!(of("gated.shop", "Rule"), Some("rule.merge-only=on"));
    assert_eq!(of("gated.open.prices", "Count"), Some("2"));
    let reason = "merge of branch scrap: no merge changes prices. Values: merge = true";
    assert_eq!(of("gated.open.prices", "Reason"), Some(reason));

    root.error("ALTER TABLE gated.shop.orders DROP COLUMN note", "only by merge");
    root.ok("ALTER TABLE gated.open.prices ADD COLUMN direct INT");
    root.ok("CREATE BRANCH again ON CATALOG gated");
    root.ok("ALTER TABLE `gated@again`.open.prices ADD COLUMN merged INT");
    root.error("MERGE BRANCH again INTO gated", "no merge changes prices");
}

fn assert_the_job_merges_its_version(release: &Release) {
    let answers = fs::read_to_string(Path::new(FIRST.home).join("versions"));
    let answers = answers.expect("the archive has the file");
    let [replaced, pinned, earlier, version] = Vec::from_iter(answers.lines())[..] else {
        panic!("the file has two names and two versions: {answers}");
    };
    let versions = "SELECT Version FROM quorate.branches WHERE Name = 'job'";
    assert_eq!(release.sql("root", versions), [version]);
    assert_eq!(rows(release, "gated@published"), ["orders\t1"]);
    assert_eq!(rows(release, &format!("gated@{pinned}")), ["orders\t2"]);

    let job = release.frontend.mariadb().login("etl", &password("etl"));
    job.error(&format!("MERGE BRANCH `{replaced}` INTO gated"), "was replaced");
    job.error(&format!("MERGE BRANCH job INTO gated IF VERSION '{earlier}'"), "was changed");
    job.ok(&format!("MERGE BRANCH `{pinned}` INTO gated IF VERSION '{version}'"));
    assert_eq!(rows(release, "gated@main"), ["orders\t2"]);

    job.ok("CREATE OR REPLACE BRANCH job ON CATALOG gated; DROP TAG published ON CATALOG gated");
    job.ok("GRANT CREATE BRANCH ON CATALOG gated TO USER analyst");
    job.error("DROP BRANCH again ON CATALOG gated", "belongs to root");
    job.error("ALTER DATABASE gated.shop SET ('rule.merge-only' = 'off')", "Access denied");
}

fn assert_undos_and_compactions(release: &Release) {
    let tables = release.sql("root", "SHOW TABLES FROM undone.shop");
    assert_eq!(tables, ["a0", "a1", "b0", "b1", "later0", "later1"]);

    let root = release.frontend.mariadb();
    root.ok("ALTER TABLE tidy.shop.packed ADD COLUMN later INT");
    let definition = root.ok("SHOW CREATE TABLE tidy.shop.packed").text;
    assert!(definition.contains("EMEA"), "{definition}");
    let changed = root.ok("SHOW CHANGED OBJECTS FROM `tidy@loose` TO tidy");
    assert_eq!(changed.cell(("Name", "packed"), "OnlyCompacted"), Some("1"));
    let health = root.ok("SELECT * FROM quorate.table_health WHERE `Catalog` = 'tidy'");
    assert_eq!(health.cell(("Table", "packed"), "DataFiles"), Some("1"));
    let advice = health.cell(("Table", "declined"), "Advice").expect("the table exists");
    assert!(advice.contains("each file is in another partition"), "{advice}");
    let task =
        "SELECT Message FROM quorate.maintenance WHERE `Table` = 'awaited' AND Kind = 'merge'";
    assert_eq!(release.sql("root", task), ["It waits for the merge of branch young"]);
    release.quorate(&["lake", "check", "tidy"]).expect(0, &[]);
}

fn assert_layout_and_roll_back(release: &Release) {
    let root = release.frontend.mariadb();
    let values = |call| release.sql("root", &format!("SET module = 'seats'; CALL {call}"));
    assert_eq!(values("seats_of(1, 'aida')"), ["7", "9"]);
    assert_eq!(values("seats_of(0, 'tosca')").len(), 2000);

    // Only the stored layout knows the table `shows`, which the active version lacks.
    let plan = root.ok("EXPLAIN ACTIVATE MODULE 'seats@1.0.0'").text;
    assert!(plan.contains("index 2 is built") && plan.contains("index 4 is gone"), "{plan}");
    assert!(!plan.contains("not checked"), "{plan}");
    root.error("ROLLBACK MODULE 'seats'", "wider access: table shows");
    release.activate("seats@1.0.0");
    assert_eq!(release.sql("root", "SELECT name, genre FROM seats.shows"), ["aida\tOpera"]);
    let seats = "SELECT seat FROM seats.seats WHERE guest = 'ann' ORDER BY 1";
    assert_eq!(release.sql("root", seats), ["7", "9"]);
}
