//! The cluster that release 0.4.0 has founded, at level 7.

use quorate_tests::application::{Answered, Application};
use serde_json::json;

use super::Release;
use super::level_six::{ROW_CHECK_OF_ORDERS, assert_lake_and_merge, rows, verify_and_upgrade};
use crate::applications::seat;

#[test]
fn refusals_names_with_signs_and_idempotency_keys_outlast_the_release() {
    let release = verify_and_upgrade("0.4.0/data.tar.xz", &[ROW_CHECK_OF_ORDERS]);
    assert_refusals_names_and_keys(&release);
    assert_lake_and_merge(release);
}

/// Checks the parts that the fixtures since 0.4.0 fill by the same steps.
pub(super) fn assert_refusals_names_and_keys(release: &Release) {
    let root = release.frontend.mariadb();
    let refusals = root.ok("SELECT * FROM quorate.rule_refusals WHERE `Catalog` = 'lake'");
    assert_eq!(refusals.column("Object"), ["lake.shop.report"]);
    assert_eq!(refusals.column("Reason"), ["columns stay. Values: dropped_columns = ['total']"]);

    let branches =
        "SELECT Name FROM quorate.branches WHERE `Catalog` IN ('early', 'lake') ORDER BY 1";
    assert_eq!(release.sql("root", branches), ["ahead", "dev", "feature/abc-1"]);
    assert_eq!(rows(release, "lake@v1.2.0"), ["events\t3", "orders\t4", "report\t1"]);
    assert_eq!(rows(release, "lake@feature/abc-1"), ["events\t3", "orders\t4", "report\t2"]);
    assert_eq!(root.ok("DESC `early@ahead`.shop.dated").column("Field"), ["id", "note"]);

    // Keys do not age here: after a day in which a cluster was off, it pauses deletion.
    assert_eq!(reserve(release, "first", 7).body, json!({"guest": "ann", "user": 1}));
    assert_eq!(reserve(release, "second", 8).error(), (422, "KEY_REUSED"));
    assert_eq!(reserve(release, "third", 7).error(), (409, "DUPLICATE"));
}

/// Reserves a seat as `root`, under an idempotency key.
pub(super) fn reserve(release: &Release, key: &str, number: u32) -> Answered {
    let login = format!("Bearer {}", release.login_token("root"));
    let client = Application::new(&release.frontend, "seats").with("Authorization", &login);
    client.with("Idempotency-Key", key).call("reserve", &seat(number))
}
