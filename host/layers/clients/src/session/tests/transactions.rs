//! Tests of what a session makes of transactions, and of the hint at odd spaces.

use super::*;

#[tokio::test]
async fn the_backend_learns_what_a_transaction_relies_on() {
    let (open, read_only, snapshot) = (1, 2, 4);
    for (statements, expected) in [
        (&[][..], 0),
        (&["BEGIN"], open),
        (&["BEGIN", "ROLLBACK"], 0),
        (&["SET autocommit = 0", "COMMIT"], open),
        (&["START TRANSACTION READ ONLY", "COMMIT AND CHAIN"], open | read_only),
        (&["SET TRANSACTION READ ONLY", "BEGIN"], open | read_only),
        (&["SET TRANSACTION READ ONLY", "SELECT 1"], 0),
        (&["SET tx_read_only = 1"], read_only),
        (&["SET tx_read_only = 1", "START TRANSACTION READ WRITE"], open),
        (&["START TRANSACTION WITH CONSISTENT SNAPSHOT"], open | snapshot),
        (&["SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE"], 0),
        (&["SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE", "BEGIN"], open | snapshot),
        (&["LOCK TABLES t WRITE", "COMMIT"], open | snapshot),
        (&["LOCK TABLES t WRITE", "UNLOCK TABLES"], 0),
    ] {
        let (fake, _, mut session) = session();
        for sql in statements.iter().chain(&["SELECT 1"]) {
            session.execute(sql).await.unwrap();
        }
        let expected = TransactionDemands {
            is_open: expected & open != 0,
            is_read_only: expected & read_only != 0,
            needs_snapshot: expected & snapshot != 0,
        };
        assert_eq!(fake.last().demands, expected, "{statements:?}");
    }
}

#[tokio::test]
async fn a_rollback_to_a_savepoint_fails_if_a_write_has_followed_it() {
    let (_, _, mut session) = session();
    for sql in ["BEGIN", "SAVEPOINT a", "ROLLBACK TO a", "WRITE", "SAVEPOINT `B`"] {
        session.execute(sql).await.unwrap();
    }
    session.execute("ROLLBACK TO SAVEPOINT b;").await.unwrap();
    assert_eq!(code(&mut session, "ROLLBACK TO SAVEPOINT a").await, 1196);
}

#[tokio::test]
async fn an_error_names_an_invisible_character_outside_of_quotes() {
    let (_, _, mut session) = session();
    let failure = session.execute("SHOW\nFULL\u{200b} TABLES").await.unwrap_err();
    assert!(failure.message.contains("Line 2 has the invisible character U+200B"), "{failure}");
    let failure = session.execute("WRONG 'a\u{200b}b'").await.unwrap_err();
    assert!(!failure.message.contains("U+200B"), "{failure}");
}
