//! The cluster that release 0.4.0 has founded, at level 7.

use quorate_tests::application::Application;
use serde_json::json;

use super::level_six::{assert_lake_and_merge, rows, verify_and_upgrade};
use crate::applications::seat;

#[test]
fn refusals_names_with_signs_and_idempotency_keys_outlast_the_release() {
    let release = verify_and_upgrade("0.4.0/data.tar.xz");
    let root = release.frontend.mariadb();
    let refusals = root.ok("SELECT Object, Reason FROM quorate.rule_refusals");
    assert_eq!(refusals.column("Object"), ["lake.shop.report"]);
    assert_eq!(refusals.column("Reason"), ["columns stay. Values: dropped_columns = ['total']"]);

    let branches = root.ok("SELECT Name FROM quorate.branches ORDER BY 1");
    assert_eq!(branches.column("Name"), ["ahead", "dev", "feature/abc-1"]);
    assert_eq!(rows(&release, "lake@v1.2.0"), ["events\t3", "orders\t4", "report\t1"]);
    assert_eq!(rows(&release, "lake@feature/abc-1"), ["events\t3", "orders\t4", "report\t2"]);
    assert_eq!(root.ok("DESC `early@ahead`.shop.dated").column("Field"), ["id", "note"]);

    // Keys do not age here: after a day in which a cluster was off, it pauses deletion.
    let login = format!("Bearer {}", release.login_token("root"));
    let client = Application::new(&release.frontend, "seats").with("Authorization", &login);
    let reserve = |key, number| client.with("Idempotency-Key", key).call("reserve", &seat(number));
    assert_eq!(reserve("first", 7).body, json!({"guest": "ann", "user": 1}));
    assert_eq!(reserve("second", 8).error(), (422, "KEY_REUSED"));
    assert_eq!(reserve("third", 7).error(), (409, "DUPLICATE"));

    assert_lake_and_merge(release);
}
