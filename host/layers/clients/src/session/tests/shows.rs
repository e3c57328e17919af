//! `SHOW` statements that the session answers.

use super::*;

#[tokio::test]
async fn shows_of_the_session_filter_their_rows() {
    let (_, _, mut session) = session();
    assert_eq!(
        rows(&mut session, "SHOW VARIABLES LIKE 'AUTOCOMMIT'").await,
        [["autocommit", "ON"]]
    );
    let sql = "SHOW VARIABLES WHERE Variable_name IN ('version', 'socket') AND Value <> ''";
    assert_eq!(rows(&mut session, sql).await, [["version", "8.0.33"]]);
    assert!(rows(&mut session, "SHOW GLOBAL VARIABLES LIKE 'wait_lsn'").await.is_empty());
    let sql = "SHOW COLLATION WHERE `Default` = 'Yes' AND Charset = 'utf8mb4'";
    assert_eq!(rows(&mut session, sql).await[0][0], "utf8mb4_0900_ai_ci");
    assert_eq!(rows(&mut session, "SHOW CHARACTER SET LIKE 'utf8mb4'").await[0][3], "4");
    assert_eq!(rows(&mut session, "SHOW STATUS LIKE 'threads_running'").await[0][1], "1");
    assert_eq!(rows(&mut session, "SHOW ENGINES").await[0][1], "DEFAULT");
    assert_eq!(rows(&mut session, "SHOW PROCESSLIST").await[0][1], "root");
}

#[tokio::test]
async fn tables_can_be_locked() {
    let (_, _, mut session) = session();
    session.execute("LOCK TABLES t READ, u AS v WRITE").await.unwrap();
    session.execute("UNLOCK TABLES").await.unwrap();
}
