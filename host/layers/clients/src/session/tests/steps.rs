//! Tests of statements with follow-ups.

use std::time::Duration;

use quorate_sql::KillTarget;
use quorate_wire::Reply;
use tokio::time::sleep;

use super::session;
use crate::session::Consistency;

#[tokio::test(start_paused = true)]
async fn each_step_sees_the_one_before_and_the_client_gets_the_last_answer() {
    let (fake, sessions, mut session) = session();
    session.execute("SET read_consistency = 'any'").await.unwrap();
    let counted = sessions.statements();
    assert_eq!(session.execute("THEN THEN WRITE").await, Ok(Reply::affected(1)));
    let last = fake.last();
    assert_eq!((last.consistency, last.token + 1), (Consistency::Session, session.last_lsn()));
    assert_eq!(sessions.statements(), counted + 1);
}

#[tokio::test(start_paused = true)]
async fn a_follow_up_goes_to_the_module_and_its_failure_keeps_the_earlier_lsn() {
    let (fake, _, mut session) = session();
    let failure = session.execute("THEN SHOW VARIABLES").await.unwrap_err();
    assert_eq!(failure.message, "cannot read 'SHOW VARIABLES' (in the step `SHOW VARIABLES`)");
    assert!(session.last_lsn() > 0 && session.last_lsn() == fake.last().token);
}

#[tokio::test(start_paused = true)]
async fn a_wait_slows_down_and_names_its_follow_up_when_it_is_ended() {
    for (end, code) in [("timeout", 3024), ("kill", 1317), ("stop", 1317)] {
        let (fake, sessions, mut session) = session();
        session.execute("SET query_timeout = 20").await.unwrap();
        let id = session.id();
        let ending = async {
            sleep(Duration::from_secs(10)).await;
            match end {
                "kill" => assert!(sessions.kill(None, id, KillTarget::Query)),
                "stop" => sessions.last_steps().cancel(),
                _ => {}
            }
        };
        let (ended, ()) = tokio::join!(session.execute("THEN AGAIN"), ending);
        let failure = ended.unwrap_err();
        assert!(failure.code == code && failure.message.contains("run `AGAIN` to"), "{failure}");
        assert!((20..50).contains(&fake.contexts.lock().len()), "{end}");
    }
}

#[tokio::test]
async fn a_savepoint_is_accepted_unless_the_module_has_its_own() {
    let (_, _, mut session) = session();
    for (sql, expected) in [
        ("SAVEPOINT sp", Reply::done()),
        ("RELEASE SAVEPOINT sp", Reply::done()),
        ("SAVEPOINT own", Reply::affected(7)),
        ("SAVEPOINT own AT 3", Reply::affected(7)),
        ("/* job */ SAVEPOINT own AT 3", Reply::affected(7)),
    ] {
        assert_eq!(session.execute(sql).await.unwrap(), expected, "{sql}");
    }
}
