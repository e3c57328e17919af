#![allow(clippy::unwrap_used)]

mod accounts;
mod shows;
mod steps;
mod streaming;
mod transactions;

use std::net::{IpAddr, Ipv4Addr};
use std::sync::atomic::Ordering;

use futures_util::FutureExt;
use quorate_sql::KillTarget;
use quorate_wire::{Body, Reply};

use super::fake::{ELSEWHERE, Fake, root};
use super::*;
use crate::types::Generation;

const CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
/// A client on another machine, in a trusted network.
const REMOTE: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 7));
/// A client that is not trusted.
const STRANGER: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 9));

fn session() -> (Arc<Fake>, Arc<Sessions>, Session) {
    let (fake, sessions) = Fake::sessions(10);
    let mut session = sessions.open(CLIENT).unwrap();
    session.admit(root());
    (fake, sessions, session)
}

fn cells(reply: Reply) -> Vec<Vec<String>> {
    match reply.body {
        Body::Rows(rows) => {
            let text = |row: Vec<Value>| row.iter().map(variables::string).collect();
            rows.rows.into_iter().map(text).collect()
        }
        other => panic!("no rows: {other:?}"),
    }
}

async fn rows(session: &mut Session, sql: &str) -> Vec<Vec<String>> {
    cells(session.execute(sql).await.unwrap_or_else(|failure| panic!("{sql}: {failure}")))
}

async fn code(session: &mut Session, sql: &str) -> u16 {
    match session.execute(sql).await {
        Err(Failure { code, .. }) => code,
        Ok(reply) => panic!("{sql}: {reply:?}"),
    }
}

/// Returns a variable as `SHOW VARIABLES` shows it.
async fn shown(session: &mut Session, name: &str) -> String {
    rows(session, &format!("SHOW VARIABLES LIKE '{name}'")).await[0][1].clone()
}

#[tokio::test]
async fn statements_that_cannot_be_answered_say_why() {
    let (_, _, mut session) = session();
    for (sql, expected) in [
        ("", 1065),
        (" ; ", 1065),
        ("SET", 1064),
        ("gibberish", 1064),
        ("SET PERSIST_ONLY autocommit = 1", 1235),
        ("SET last_lsn = 1", 1238),
        ("SET version = 'x'", 1238),
        ("SET GLOBAL wait_lsn = '1:1'", 1228),
        ("SET PERSIST wait_lsn = '1:1'", 1228),
        ("SET GLOBAL version = 'x'", 1238),
        ("SET time_zone = 'Mars/Base'", 1298),
        ("SET GLOBAL time_zone = '+15:00'", 1298),
        ("SET wait_lsn = 'now'", 1231),
        ("SET init_connect = ''", 1229),
        ("SET autocommit = maybe", 1231),
        ("SET autocommit = 2", 1231),
        ("SET read_consistency = strict", 1231),
        ("SET read_consistency = 9", 1231),
        ("SET wait_timeout = 'long'", 1232),
        ("SET sql_mode = NULL", 1231),
        ("SET collation_connection = 'klingon_ci'", 1273),
        ("SET sql_mode = 'NO_BACKSLASH_ESCAPES'", 1235),
        ("SET GLOBAL sql_mode = 'ANSI_QUOTES'", 1235),
        ("SET @@session.sql_mode = 'sloppy'", 1231),
        ("SET NAMES klingon", 1115),
        ("SET NAMES utf8mb4 COLLATE latin1_bin", 1253),
        ("SHOW VARIABLES WHERE nothing = 1", 1054),
        ("KILL 99", 1094),
        ("USE missing", 1049),
    ] {
        assert_eq!(code(&mut session, sql).await, expected, "{sql}");
        let errors = rows(&mut session, "SHOW ERRORS").await;
        assert_eq!(errors[0][..2], ["Error".to_owned(), expected.to_string()], "{sql}");
    }
}

#[tokio::test]
async fn an_address_that_is_not_trusted_gets_no_session() {
    let (_, sessions) = Fake::sessions(1);
    let refusal = sessions.open(STRANGER).err().unwrap();
    assert_eq!(refusal.code, 1045);
    assert!(refusal.message.contains("203.0.113.9"), "{refusal}");
    assert!(sessions.open(REMOTE).is_ok());
}

#[tokio::test]
async fn one_session_too_many_is_refused_until_another_ends() {
    let (_, sessions) = Fake::sessions(1);
    let first = sessions.open(REMOTE).unwrap();
    assert_eq!(sessions.open(REMOTE).err().unwrap().code, 1040);
    let operators: Vec<_> = (0..RESERVED_SESSIONS).map(|_| sessions.open(CLIENT)).collect();
    assert!(operators.iter().all(Result::is_ok), "an operator on this machine can still look");
    assert_eq!(sessions.open(CLIENT).err().unwrap().code, 1040);
    drop((first, operators));
    assert!(sessions.open(REMOTE).is_ok());
    sessions.drain();
    assert_eq!(sessions.open(CLIENT).err().unwrap().code, 1053);
}

#[tokio::test]
async fn a_set_that_fails_changes_nothing() {
    let (_, sessions, mut session) = session();
    let sql = "SET @a = 1, sql_mode = '', GLOBAL wait_timeout = 7, autocommit = maybe";
    assert_eq!(code(&mut session, sql).await, 1231);
    assert_eq!(shown(&mut session, "sql_mode").await, "ONLY_FULL_GROUP_BY");
    assert!(session.user_values.is_empty());
    assert_eq!(sessions.globals()["wait_timeout"], Value::Int(28800));
}

#[tokio::test(start_paused = true)]
async fn a_statement_past_its_time_is_given_up_and_cancelled() {
    let (fake, _, mut session) = session();
    session.execute("SET query_timeout = 1, max_execution_time = 10").await.unwrap();
    for (sql, doubtful) in [
        ("SELECT hang", false),
        ("SHOW PROC 'hang'", false),
        ("ALTER SYSTEM TRANSFER LEADER TO 'hang'", true),
        ("HANG", true),
    ] {
        let failure = session.execute(sql).await.unwrap_err();
        assert_eq!(failure.code, 3024);
        assert_eq!(failure.message.contains("unknown"), doubtful, "{failure}");
        assert!(fake.last().cancel.is_cancelled());
    }
}

#[tokio::test]
async fn kill_ends_a_statement_and_kill_connection_the_session() {
    let (fake, sessions, mut session) = session();
    let id = session.id();
    for target in [KillTarget::Query, KillTarget::Connection] {
        let killer = async {
            while !fake.hangs() {
                tokio::task::yield_now().await;
            }
            assert_eq!(rows_of(&sessions), [["executing", "HANG"]]);
            assert!(sessions.kill(None, id, target));
        };
        let (result, ()) = tokio::join!(session.execute("HANG"), killer);
        assert_eq!(result.unwrap_err().code, 1317);
        assert_eq!(session.killed().is_cancelled(), target == KillTarget::Connection);
    }
    assert_eq!(code(&mut session, "HANG").await, 1317);
}

fn rows_of(sessions: &Sessions) -> Vec<[String; 2]> {
    let rows = sessions.processlist(true, None).rows;
    rows.iter().map(|row| [6, 7].map(|at| variables::string(&row[at]))).collect()
}

#[tokio::test]
async fn a_dropped_statement_is_cancelled() {
    let (fake, sessions, mut session) = session();
    let mut running = Box::pin(session.execute("HANG"));
    assert!((&mut running).now_or_never().is_none());
    assert!(fake.hangs());
    drop(running);
    assert!(!fake.hangs());
    assert_eq!(rows_of(&sessions), [["", ""]]);
}

#[tokio::test]
async fn the_session_sees_what_it_wrote_and_what_it_was_told_of() {
    let (fake, _, mut session) = session();
    session.execute("WRITE").await.unwrap();
    let position = LogPosition { generation: Generation(2), lsn: Lsn(1) };
    assert_eq!(session.take_changes().last_lsn, Some(position));
    assert_eq!(shown(&mut session, "last_lsn").await, "2:1");
    session.execute("SELECT 1").await.unwrap();
    assert_eq!(session.take_changes(), Changes::default());
    assert_eq!(fake.last().token, 1);
    session.execute("SET wait_lsn = '2:9'").await.unwrap();
    session.execute("SELECT 1").await.unwrap();
    assert_eq!((fake.last().token, fake.last().foreign_position), (9, None));
    session.execute("SET wait_lsn = 40").await.unwrap();
    session.execute("SELECT 1").await.unwrap();
    assert_eq!((fake.last().token, fake.last().foreign_position), (40, None));
    // An LSN of another generation may stand for another entry, so it is not compared.
    session.execute("SET wait_lsn = '1:99'").await.unwrap();
    session.execute("SELECT 1").await.unwrap();
    let foreign = LogPosition { generation: Generation(1), lsn: Lsn(99) };
    assert_eq!((fake.last().token, fake.last().foreign_position), (1, Some(foreign)));
    session.reset();
    session.execute("SELECT 1").await.unwrap();
    assert_eq!(fake.last().token, 1);
}

#[tokio::test]
async fn the_wanted_consistency_reaches_the_backend() {
    let (fake, _, mut session) = session();
    let max_staleness = Duration::from_millis(250);
    for (value, expected) in [
        ("linearizable", Consistency::Linearizable),
        ("ANY", Consistency::Any),
        ("bounded", Consistency::Bounded { max_staleness }),
        ("session", Consistency::Session),
        ("auto", Consistency::Auto),
    ] {
        let set = format!("SET read_consistency = '{value}', max_staleness_ms = 250");
        session.execute(&set).await.unwrap();
        session.execute("SHOW FRONTENDS").await.unwrap();
        assert_eq!(fake.last().consistency, expected);
        session.execute("SET read_consistency = DEFAULT, max_staleness_ms = 1").await.unwrap();
        let position = LogPosition { generation: Generation(2), lsn: Lsn(7) };
        session.set_options(expected, Duration::from_millis(1), position);
        session.execute("SHOW FRONTENDS").await.unwrap();
        assert_eq!((fake.last().consistency, fake.last().token), (expected, 7));
        assert_eq!(shown(&mut session, "query_timeout").await, "1");
    }
}

#[tokio::test]
async fn a_request_with_options_and_a_module_does_not_copy_the_variables() {
    let (_, sessions, mut session) = session();
    session.set_options(Consistency::Any, Duration::from_secs(7), LogPosition::default());
    session.choose_module("Bank").await.unwrap();
    session.execute("SHOW FRONTENDS").await.unwrap();
    assert!(session.values.shares(&sessions.globals()));
    assert_eq!(shown(&mut session, "module").await, "bank");
    assert_eq!(shown(&mut session, "query_timeout").await, "7");
}

#[tokio::test]
async fn set_takes_values_from_variables_and_expressions() {
    let (fake, _, mut session) = session();
    session
        .execute("SET @old = @@lc_messages, lc_messages = CONCAT(@@lc_messages, 'X')")
        .await
        .unwrap();
    assert_eq!(shown(&mut session, "lc_messages").await, "SELECT CONCAT(@@lc_messages, 'X')");
    session.execute("SET lc_messages = @OLD, @n = -1.5, @t = TRUE, @x = NULL").await.unwrap();
    session.execute("SELECT 1").await.unwrap();
    let scope = fake.scopes.lock().last().cloned().unwrap();
    assert_eq!(scope.system_variables["lc_messages"], "en_US".into());
    let user = |name: &str| scope.user_variables[name].clone();
    assert_eq!(
        [user("n"), user("t"), user("x")],
        [Value::Double(-1.5), Value::Int(1), Value::Null]
    );
    assert_eq!((scope.user.as_str(), scope.host.as_str()), ("root", "127.0.0.1"));
}

#[tokio::test]
async fn set_in_the_forms_of_drivers() {
    let (_, _, mut session) = session();
    for (sql, warnings) in [
        ("SET NAMES 'utf8mb4' COLLATE 'utf8mb4_0900_ai_ci'", 0),
        ("SET NAMES utf8", 0),
        ("SET NAMES latin1", 1),
        ("SET NAMES DEFAULT", 0),
        ("SET character_set_results = NULL", 0),
        ("SET CHARACTER SET utf8mb4", 0),
        ("/*!40101 SET NAMES utf8mb3 */", 0),
        ("SET AUTOCOMMIT = 0", 0),
        ("SET @@session.autocommit = OFF", 0),
        ("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", 0),
        ("SET SESSION TRANSACTION READ ONLY", 0),
        ("SET nobody_knows = 1, @@session.nor_this = 'x'", 2),
        ("SET time_zone = '+08:00'", 0),
        ("SET time_zone = 'Europe/Berlin'", 0),
        ("SET @@group_concat_max_len = 18446744073709551615", 0),
        ("SET wait_timeout = 99999999999", 1),
        ("SET sql_mode = DEFAULT", 0),
        ("/*!40101 SET @OLD_SQL_MODE=@@SQL_MODE, SQL_MODE='NO_AUTO_VALUE_ON_ZERO' */", 0),
        ("/*!40101 SET SQL_MODE=@OLD_SQL_MODE */", 0),
    ] {
        let reply = session.execute(sql).await.unwrap_or_else(|failure| panic!("{sql}: {failure}"));
        assert_eq!(reply.warnings.len(), warnings, "{sql}: {:?}", reply.warnings);
    }
    assert!(!session.autocommit());
    assert_eq!(shown(&mut session, "tx_isolation").await, "READ-COMMITTED");
    assert_eq!(shown(&mut session, "character_set_connection").await, "utf8mb3");
}

#[tokio::test]
async fn global_variables_reach_the_new_sessions_of_all_frontends() {
    let (fake, sessions, mut session) = session();
    session.execute("SET GLOBAL query_timeout = 7, GLOBAL sql_mode = 'TRADITIONAL'").await.unwrap();
    session.execute("SET PERSIST wait_timeout = 8").await.unwrap();
    assert_eq!(session.last_lsn(), 2);
    assert_eq!(shown(&mut session, "query_timeout").await, "300");
    // A frontend that was restarted is also a new one.
    for frontend in [sessions, fake.frontend(9)] {
        let mut other = frontend.open(CLIENT).unwrap();
        other.admit(root());
        for (name, value) in [("query_timeout", "7"), ("wait_timeout", "8")] {
            assert_eq!(shown(&mut other, name).await, value);
            let global = format!("SHOW GLOBAL VARIABLES LIKE '{name}'");
            assert_eq!(rows(&mut other, &global).await[0][1], value);
        }
    }
    session.reset();
    assert!(shown(&mut session, "sql_mode").await.contains("TRADITIONAL"));
    session.execute("SET GLOBAL query_timeout = DEFAULT").await.unwrap();
    session.reset();
    assert_eq!(shown(&mut session, "query_timeout").await, "300");
}

#[tokio::test]
async fn a_global_variable_that_the_cluster_does_not_accept_changes_nothing() {
    let (fake, _, mut session) = session();
    fake.is_alone.store(true, Ordering::Relaxed);
    assert_eq!(code(&mut session, "SET @a = 1, GLOBAL wait_timeout = 7").await, 1105);
    assert!(session.user_values.is_empty());
    assert_eq!(session.memory.used(), 0);
    session.reset();
    assert_eq!(shown(&mut session, "wait_timeout").await, "28800");
}

#[tokio::test]
async fn kill_reaches_the_connections_of_other_frontends() {
    let (fake, _, mut session) = session();
    session.execute(&format!("KILL QUERY {ELSEWHERE}")).await.unwrap();
    session.execute(&format!("KILL {ELSEWHERE}")).await.unwrap();
    assert_eq!(*fake.killed.lock(), [KillTarget::Query, KillTarget::Connection]);
}

#[tokio::test]
async fn points_in_time_are_shown_in_the_time_zone_of_the_session() {
    let (_, _, mut session) = session();
    for (zone, expected) in [
        ("SYSTEM", "2026-07-15 12:00:00.5"),
        ("Europe/Berlin", "2026-07-15 14:00:00.5"),
        ("-03:30", "2026-07-15 08:30:00.5"),
    ] {
        session.execute(&format!("SET time_zone = '{zone}'")).await.unwrap();
        assert_eq!(rows(&mut session, "TIME").await, [[expected]]);
    }
}

#[tokio::test]
async fn a_reset_keeps_the_idle_timeout_of_interactive_clients() {
    let (_, _, mut session) = session();
    session.execute("SET GLOBAL interactive_timeout = 5").await.unwrap();
    session.reset();
    session.make_interactive();
    session.reset();
    assert_eq!(session.idle_timeout(), Duration::from_secs(5));
}

#[tokio::test]
async fn rollback_warns_only_when_there_was_something_to_undo() {
    let (_, _, mut session) = session();
    for (statements, warnings) in [
        (&["WRITE"][..], 0),
        (&["BEGIN", "SELECT 1"], 0),
        (&["BEGIN", "USE d"], 0),
        (&["BEGIN", "WRITE"], 1),
        (&["START TRANSACTION", "WRITE", "COMMIT"], 0),
        (&["SET autocommit = 0", "WRITE"], 1),
    ] {
        for sql in statements {
            session.execute(sql).await.unwrap();
        }
        let reply = session.execute("ROLLBACK").await.unwrap();
        assert_eq!(reply.warnings.len(), warnings, "{statements:?}");
        assert!(!session.in_transaction());
    }
    session.execute("COMMIT AND CHAIN").await.unwrap();
    assert!(session.in_transaction());
    session.execute("ROLLBACK RELEASE").await.unwrap();
    assert!(session.is_released());
}

#[tokio::test]
async fn warnings_last_until_the_next_statement() {
    let (fake, _, mut session) = session();
    session.execute("WARN").await.unwrap();
    assert_eq!(session.warning_count(), 1);
    assert_eq!(rows(&mut session, "SHOW COUNT(*) WARNINGS").await, [["1"]]);
    assert_eq!(rows(&mut session, "SHOW WARNINGS").await, [["Warning", "1287", "odd"]]);
    assert_eq!(session.warning_count(), 0, "or Connector/Python would ask again without end");
    assert!(rows(&mut session, "SHOW WARNINGS LIMIT 1, 5").await.is_empty());
    session.execute("SELECT @@warning_count").await.unwrap();
    assert_eq!(fake.scopes.lock()[0].system_variables["warning_count"], Value::Int(1));
    assert!(rows(&mut session, "SHOW WARNINGS").await.is_empty());
}

#[tokio::test]
async fn prepared_statements_are_bounded_and_bound() {
    let (_, _, mut session) = session();
    assert_eq!(session.prepare("SELECT missing").await.unwrap_err().code, 1054);
    assert_eq!(session.prepare("SELECT '").await.unwrap_err().code, 1064);
    assert_eq!(session.execute_prepared(1, &[]).await.unwrap_err().code, 1243);
    let description = session.prepare("SELECT ?, '?' -- ?").await.unwrap();
    assert_eq!((description.parameters, description.columns.len()), (1, 1));
    let id = description.id;
    assert_eq!(session.execute_prepared(id, &[]).await.unwrap_err().code, 1064);
    let reply = session.execute_prepared(id, &["it's".into()]).await.unwrap();
    assert_eq!(cells(reply), [["SELECT 'it\\'s', '?' -- ?"]]);
    for _ in 1..prepared::STATEMENTS_MAX {
        session.prepare("WRITE").await.unwrap();
    }
    assert_eq!(session.prepare("WRITE").await.unwrap_err().code, 1461);
    session.close_prepared(id);
    assert_ne!(session.prepare("WRITE").await.unwrap().id, id);
    session.reset();
    let long = format!("SELECT '{}'", "x".repeat(900_000));
    for _ in 0..18 {
        session.prepare(&long).await.unwrap();
    }
    assert_eq!(session.prepare(&long).await.unwrap_err().code, 1461);
}

#[tokio::test]
async fn texts_of_any_length_are_answered_at_once() {
    let (_, _, mut session) = session();
    assert_eq!(code(&mut session, &"(".repeat(64 << 20)).await, 1153);
    assert_eq!(session.prepare(&"(".repeat(2 << 20)).await.unwrap_err().code, 1153);
    let failure = session.execute(&"x".repeat(1 << 20)).await.unwrap_err();
    assert!(failure.message.len() < 5000, "a message has {} bytes", failure.message.len());
    let id = session.prepare("SELECT ?").await.unwrap().id;
    let blob = Value::Bytes(vec![0xff; 60 << 20]);
    assert_eq!(session.execute_prepared(id, &[blob]).await.unwrap_err().code, 1153);
    let pattern = format!("SHOW VARIABLES LIKE '{}'", "%a".repeat(10_000));
    assert_eq!(code(&mut session, &pattern).await, 1064);
    let message = format!("SET lc_messages = '{}'", "x".repeat(2000));
    assert_eq!(code(&mut session, &message).await, 1231);
}

#[tokio::test]
async fn the_memory_of_a_session_is_limited_and_released() {
    let (_, sessions, mut session) = session();
    let set = |number: usize| format!("SET @v{number} = '{}'", "x".repeat(60_000));
    for number in 0..17 {
        session.execute(&set(number)).await.unwrap();
    }
    assert_eq!(code(&mut session, &set(17)).await, 1041);
    assert_eq!(session.user_values.len(), 17);
    session.execute(&set(0)).await.unwrap();

    let clients = Arc::clone(&sessions.settings().memory);
    let kept = clients.used();
    assert!(kept > 0);
    session.execute("SELECT rows 1000").await.unwrap();
    assert!(clients.used() > kept + 1_000_000, "an answer counts until the client has it");
    assert_eq!(session.user_memory().account.used(), clients.used());
    session.forget_answer();
    assert_eq!(clients.used(), kept);
    session.reset();
    assert_eq!(clients.used(), 0);
}

#[tokio::test]
async fn the_row_limit_of_the_session_is_kept() {
    let (_, _, mut session) = session();
    session.execute("SET SQL_SELECT_LIMIT = 3").await.unwrap();
    assert_eq!(rows(&mut session, "SELECT rows 9").await.len(), 3);
    session.execute("SET SQL_SELECT_LIMIT = DEFAULT").await.unwrap();
    assert_eq!(rows(&mut session, "SELECT rows 9").await.len(), 9);
}

#[tokio::test]
async fn the_current_database_is_the_modules_word() {
    let (fake, _, mut session) = session();
    assert_eq!(session.use_database("missing").await.unwrap_err().code, 1049);
    assert_eq!(session.database, None);
    session.use_database("default_catalog.d1").await.unwrap();
    assert_eq!(session.take_changes().database.as_deref(), Some("default_catalog.d1"));
    session.execute("WRITE").await.unwrap();
    assert_eq!(fake.last().database.as_deref(), Some("default_catalog.d1"));
    session.admit(root());
    assert_eq!(session.database, None);
}

#[tokio::test]
async fn the_current_catalog_is_that_of_the_current_database() {
    let (_, _, mut session) = session();
    assert_eq!(shown(&mut session, "catalog").await, "default_catalog");
    session.use_database("lake.a.b").await.unwrap();
    assert_eq!(session.database.as_deref(), Some("lake.a.b"));
    session.reset();
    assert_eq!(shown(&mut session, "catalog").await, "lake");
    for (sql, catalog) in [
        ("SET CATALOG x", "x"),
        ("SET catalog = 'y'", "y"),
        ("set session CATALOG = z", "z"),
        ("SET CATALOG `lake=lake@dev`", "lake@dev"),
        ("SET catalog = DEFAULT", "default_catalog"),
    ] {
        session.execute(sql).await.unwrap();
        assert_eq!(shown(&mut session, "catalog").await, catalog, "{sql}");
    }
    session.use_database("lake.d").await.unwrap();
    session.admit(root());
    assert_eq!(shown(&mut session, "catalog").await, "default_catalog");
}
