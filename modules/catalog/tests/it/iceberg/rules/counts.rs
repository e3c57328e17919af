//! The counts of a binding's objections.

use super::trial::{client, rows};
use crate::iceberg::client::{Client, ORDERS, append};

/// Ends the last request as the host does. Returns the refusals, warnings and failures.
fn counts(client: &mut Client) -> String {
    client.harness.run_epilogue().transpose().unwrap();
    rows(client, "SHOW COMMIT RULES")[0][10..13].join(" ")
}

#[test]
fn each_objection_counts_once_until_the_binding_goes() {
    let mut client = client();
    let create = "CREATE COMMIT RULE r USING 'owner@1' ON CATALOG lake";
    client.run_as_root(&[create]);
    assert_eq!(counts(&mut client), "0 0 0");
    assert_eq!(client.ask("POST", ORDERS, &append(None, 1)).status, 403);
    assert_eq!(counts(&mut client), "1 0 0");
    client.harness.text("CREATE TABLE lake.shop.t (a INT)").unwrap_err();
    assert_eq!(counts(&mut client), "2 0 0");
    client.run_as_root(&["ALTER COMMIT RULE r WARN", "CREATE TABLE lake.shop.t (a INT)"]);
    assert_eq!(counts(&mut client), "2 1 0");
    client.run_as_root(&["ALTER COMMIT RULE r USING 'trap@1' PROPERTIES ('at' = 'Drop') REFUSE"]);
    client.harness.text("DROP TABLE lake.shop.t").unwrap_err();
    assert_eq!(counts(&mut client), "2 1 1");
    client.run_as_root(&["ALTER COMMIT RULE r WARN", "DROP TABLE lake.shop.t"]);
    assert_eq!(counts(&mut client), "2 1 2");
    client.check();
    client.run_as_root(&["DROP COMMIT RULE r", &format!("{create} WARN")]);
    assert_eq!(counts(&mut client), "0 0 0");
    client.run_as_root(&["CREATE TABLE lake.shop.u (a INT)", "DROP CATALOG lake FORCE"]);
    client.harness.run_jobs().unwrap();
    client.check();
    client.harness.assert_replays();
}

#[test]
fn neither_the_plan_of_a_restore_nor_a_user_counts_a_refusal() {
    let mut client = client();
    client.run_as_root(&[
        "CREATE TAG before ON CATALOG lake",
        "CREATE TABLE lake.shop.t (a INT)",
        "CREATE COMMIT RULE r USING 'trap@1' ON CATALOG lake PROPERTIES ('at' = 'Drop')",
        "EXPLAIN RESTORE CATALOG lake TO 'before'",
    ]);
    assert_eq!(counts(&mut client), "0 0 0");
    client.harness.text("COUNT REFUSAL BY 'r'").unwrap_err();
    client.harness.text_to_end("RESTORE CATALOG lake TO 'before'").unwrap_err();
    assert_eq!(counts(&mut client), "0 0 1");
}
