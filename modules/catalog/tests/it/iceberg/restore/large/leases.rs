//! The lock of a large restore ends with its client, and covers only what the restore changes.

use super::*;

const SECOND_US: u64 = 1_000_000;

#[test]
fn a_writer_goes_on_seconds_after_the_last_step_and_resume_begins_again() {
    let mut client = damaged();
    let resume = client.run_until(CATALOG, "PREPARING 3 2");
    let (late, cancel) = (client.prepared(&resume), resume.replace("RESUME", "CANCEL"));
    client.pass(4 * SECOND_US);
    let message = client.sql_refused("ALTER TABLE lake.shop.t0 SET ('a' = 'b')");
    assert!(message.contains(&resume) && message.contains(&cancel), "{message}");
    client.pass(SECOND_US);
    client.write_rows("shop.t0");
    assert_eq!(client.progress(), "FAILED 3 2");
    assert_eq!(client.table("shop.t1")["current-snapshot-id"], 1);
    assert!(errors::CONFLICT.is(&client.harness.write(&late).unwrap_err()));

    let answer = texts(&client.sql(&resume));
    assert_eq!((&*answer[0][0], client.content("lake")), ("3", client.content("lake@m")));
    client.write_rows("shop.t1");
    let written = client.content("lake");
    assert_eq!(texts(&client.sql(&resume)), answer, "a lost answer is repeated");
    assert_eq!(client.content("lake"), written);
    client.assert_nothing_is_left();
}

#[test]
fn each_statement_that_a_lock_refuses_passes_once_the_client_is_gone() {
    for statement in [
        "RESTORE TABLE lake.shop.t0 TO 'm'",
        DATABASE,
        "CREATE COMMIT RULE r ON CATALOG lake CHECK (true)",
        "ALTER DATABASE lake.shop SET ('a' = 'b')",
        "ALTER CATALOG lake SET ('a' = 'b')",
        "ALTER TABLE lake.shop.t0 EXECUTE own_folders()",
        "DROP TABLE lake.shop.t0",
        "DROP CATALOG lake FORCE",
    ] {
        let mut client = damaged();
        client.run_until(CATALOG, "PREPARING 3 2");
        let failure = client.harness.text_to_end(statement).expect_err(statement);
        assert!(failure.message.contains(LOCKED), "{statement}: {failure}");
        client.pass(5 * SECOND_US);
        client.sql(statement);
        client.pass(DAY_US);
        client.check();
    }
}

#[test]
fn a_restore_that_no_writer_has_waited_for_keeps_its_progress() {
    let mut client = damaged();
    let resume = client.run_until(CATALOG, "PREPARING 3 2");
    client.pass(10 * MINUTE_US);
    client.write_rows("shop.orders");
    client.step(&resume);
    assert_eq!((client.progress(), client.listed("restores").len()), ("PREPARING 3 3".into(), 1));
    assert!(client.sql_refused("DROP TABLE lake.shop.t0").contains(LOCKED));
}

#[test]
fn a_busy_writer_cannot_prevent_a_restore_whose_steps_are_slow() {
    let mut client = damaged();
    let mut next = Some(CATALOG.to_owned());
    for step in 0..40 {
        let Some(statement) = next else { break };
        client.harness.text(&statement).unwrap();
        next = client.harness.follow_up();
        if client.progress().starts_with(['C', 'P']) {
            client.pass(30 * SECOND_US);
            _ = client.harness.text(&format!("ALTER TABLE lake.shop.t0 SET ('a' = '{step}')"));
        }
    }
    assert_eq!((client.progress(), client.listed("restores").len()), ("DONE 3 3".into(), 4));
    assert_eq!(client.content("lake"), client.content("lake@m"));
}

#[test]
fn an_interrupted_restore_does_not_begin_again_after_a_cancel_or_a_long_time() {
    for reason in ["has cancelled it", "a writer had to go on"] {
        let mut client = damaged();
        let resume = client.run_until(CATALOG, "PREPARING 3 2");
        client.pass(MINUTE_US);
        client.write_rows("shop.t0");
        match reason {
            "has cancelled it" => _ = client.sql(&resume.replace("RESUME", "CANCEL")),
            _ => client.pass(15 * MINUTE_US),
        }
        assert!(client.sql_refused(&resume).contains(reason), "{reason}");
        client.assert_nothing_is_left();
    }
}

#[test]
fn tables_and_names_that_a_restore_does_not_change_take_writes_and_keep_them() {
    let mut client = damaged();
    client.sql("DROP TABLE lake.shop.t2");
    let mut resume = CATALOG.to_owned();
    for (at, progress) in ["COMPARING", "PREPARING 3 1", "VISIBLE"].into_iter().enumerate() {
        resume = client.run_until(&resume, progress);
        client.write_rows("shop.orders");
        client.run_as_root(&[
            &format!("CREATE DATABASE lake.d{at}"),
            "CREATE TABLE lake.shop.tmp (a INT)",
            &format!("ALTER TABLE lake.shop.tmp RENAME n{at}"),
        ]);
        assert_eq!(client.rename(&format!("shop.n{at}"), "shop.t2"), 503);
        assert!(client.sql_refused("ALTER TABLE lake.shop.t1 RENAME u").contains(LOCKED));
    }
    let written = client.table("shop.orders");
    assert_eq!(texts(&client.sql(&resume))[0][0], "3");
    let names = "d0 d1 d2 shop shop.n0 shop.n1 shop.n2 shop.orders shop.t0 shop.t1 shop.t2";
    assert_eq!(Vec::from_iter(client.content("lake").into_keys()).join(" "), names);
    assert_eq!(client.table("shop.orders"), written);
    client.assert_nothing_is_left();
}

#[test]
fn a_table_outside_of_a_running_restore_can_be_restored() {
    let mut client = damaged();
    let resume = client.run_until(CATALOG, "PREPARING 3 1");
    client.write_rows("shop.orders");
    assert_eq!(texts(&client.sql("RESTORE TABLE lake.shop.orders TO 'm'"))[0][0], "1");
    assert_eq!(texts(&client.sql(&resume))[0][0], "3");
    assert_eq!(client.content("lake"), client.content("lake@m"));
}
