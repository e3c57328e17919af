#![allow(clippy::unwrap_used)]

mod client;
mod login;
mod secure_login;

use std::net::SocketAddr;
use std::sync::Arc;

use client::{Answer, CAPABILITIES, Client, PATIENCE};
use mysql_common::constants::{CapabilityFlags, ColumnType, StatusFlags};
use mysql_common::packets::session_state_change::SessionStateChange;
use mysql_common::packets::{AuthPlugin, ComStmtExecuteRequestBuilder};
use mysql_common::proto::MySerialize;
use mysql_common::value::Value;
use quorate_sql::KillTarget;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::mysql::serve;
use crate::session::fake::{Fake, FakeServices, use_up_memory_of_root};
use crate::session::{PACKET_BYTES_MAX, RESERVED_SESSIONS, Sessions};

const SESSIONS_MAX: usize = 3;

/// A MySQL server with a fake backend.
struct Server {
    address: SocketAddr,
    fake: Arc<Fake>,
    sessions: Arc<Sessions>,
    shutdown: CancellationToken,
    served: JoinHandle<()>,
}

impl Server {
    async fn open() -> Self {
        let (fake, sessions) = Fake::sessions(SESSIONS_MAX);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let shutdown = CancellationToken::new();
        let services = Arc::new(FakeServices(Arc::clone(&sessions)));
        let served = tokio::spawn(serve(listener, services, shutdown.clone()));
        Self { address, fake, sessions, shutdown, served }
    }

    /// Waits until a condition holds.
    async fn until(&self, what: &str, holds: impl Fn(&Self) -> bool) {
        let mut looks = tokio::time::interval(std::time::Duration::from_millis(1));
        let waiting = async {
            while !holds(self) {
                looks.tick().await;
            }
        };
        tokio::time::timeout(PATIENCE, waiting).await.expect(what);
    }
}

async fn connected() -> (Server, Client) {
    let server = Server::open().await;
    let client = Client::enter(server.address).await;
    (server, client)
}

#[tokio::test]
async fn strangers_are_refused() {
    let server = Server::open().await;
    for (user, response, code) in
        [("root", &b"01234567890123456789"[..], "YES"), ("jack", b"", "NO"), ("", b"", "NO")]
    {
        let (mut client, _) = Client::greet(server.address).await;
        client.introduce(user, response, AuthPlugin::MysqlNativePassword, None).await;
        let Answer::Failed(1045, message) = client.answer(false).await else { panic!() };
        let expected =
            format!("Access denied for user '{user}'@'127.0.0.1' (using password: {code})");
        assert_eq!(message, expected);
        assert_eq!(client.receive().await, None);
    }
}

#[tokio::test]
async fn a_user_name_as_long_as_a_line_of_the_log_is_refused() {
    let server = Server::open().await;
    let (mut client, _) = Client::greet(server.address).await;
    let name =
        "x\n2026-12-17T00:00:00.000000Z  INFO quorate::cluster: frontend 3 was dropped by root";
    client.introduce(name, b"", AuthPlugin::MysqlNativePassword, None).await;
    let payload = client.receive().await.unwrap();
    assert_eq!((payload[0], u16::from_le_bytes([payload[1], payload[2]])), (0xff, 1043));
    assert_eq!(client.receive().await, None);
}

#[tokio::test]
async fn nonsense_instead_of_an_answer_to_the_greeting_is_refused() {
    let server = Server::open().await;
    let (mut client, _) = Client::greet(server.address).await;
    client.send(&[0; 40]).await;
    let payload = client.receive().await.unwrap();
    assert_eq!((payload[0], u16::from_le_bytes([payload[1], payload[2]])), (0xff, 1043));
    assert_eq!(client.receive().await, None);
}

#[tokio::test]
async fn one_client_too_many_is_refused_before_the_greeting() {
    let server = Server::open().await;
    let mut clients = Vec::new();
    for _ in 0..SESSIONS_MAX + RESERVED_SESSIONS {
        clients.push(Client::enter(server.address).await);
    }
    let (mut refused, greeting) = Client::greet(server.address).await;
    assert_eq!(greeting, b"\xff\x10\x04Too many connections");
    assert_eq!(refused.receive().await, None);
    clients.pop();
    let all = SESSIONS_MAX + RESERVED_SESSIONS;
    server.until("a place is free", |server| server.sessions.count() < all).await;
    Client::enter(server.address).await;
}

#[tokio::test]
async fn the_database_of_the_greeting_is_used_or_refused() {
    let server = Server::open().await;
    let mut client = Client::enter_with(server.address, CAPABILITIES, Some("d1")).await;
    client.query("WRITE").await;
    assert_eq!(server.fake.last().database.as_deref(), Some("d1"));
    let (mut client, _) = Client::greet(server.address).await;
    client.introduce("root", b"", AuthPlugin::MysqlNativePassword, Some("missing")).await;
    assert!(matches!(client.answer(false).await, Answer::Failed(1049, _)));
}

#[tokio::test]
async fn errors_leave_the_connection_alive() {
    let (_, mut client) = connected().await;
    assert_eq!(client.error("gibberish").await.0, 1064);
    assert_eq!(client.error("load data\nLOCAL infile 'x'").await.0, 3948);
    client.command(3, b"SELECT \xff").await;
    assert!(matches!(client.answer(false).await, Answer::Failed(1300, _)));
    for unknown in [0, 5, 7, 18, 28, 30, 99] {
        client.command(unknown, b"1234").await;
        assert!(matches!(client.answer(false).await, Answer::Failed(1047, _)), "{unknown}");
    }
    let id = 99_u32.to_le_bytes();
    for (command, body, code) in
        [(23, &id[..], 1243), (26, &id, 1243), (12, &id, 1094), (2, b"missing", 1049)]
    {
        client.command(command, body).await;
        let Answer::Failed(found, _) = client.answer(false).await else { panic!("{command}") };
        assert_eq!(found, code, "{command}");
    }
    assert_eq!(client.texts("SELECT 1").await, [[Some("SELECT 1".to_owned())]]);
}

#[tokio::test]
async fn a_user_without_memory_can_send_only_short_packets() {
    let (server, mut client) = connected().await;
    let _unread = use_up_memory_of_root(&server.sessions);
    assert_eq!(client.texts("SELECT 1").await, [[Some("SELECT 1".to_owned())]]);
    client.command(3, &vec![b' '; 1 << 20]).await;
    assert_eq!(client.farewell().await.0, 1037);
}

#[tokio::test]
async fn packets_too_large_or_out_of_order_end_the_connection_with_a_reason() {
    let (server, mut client) = connected().await;
    client.command(3, &vec![b' '; PACKET_BYTES_MAX]).await;
    let Answer::Failed(1153, _) = client.answer(false).await else { panic!() };
    assert_eq!(client.receive().await, None);
    let mut client = Client::enter(server.address).await;
    client.sequence = 3;
    client.send(b"\x0e").await;
    client.sequence = 0;
    let Answer::Failed(1156, _) = client.answer(false).await else { panic!() };
}

#[tokio::test]
async fn a_client_that_goes_away_cancels_its_statement() {
    let (server, mut client) = connected().await;
    client.command(3, b"HANG").await;
    server.until("it runs", |server| server.fake.hangs()).await;
    drop(client);
    server.until("it is cancelled", |server| !server.fake.hangs()).await;
    server.until("its place is free", |server| server.sessions.count() == 0).await;
}

#[tokio::test]
async fn killed_connections_are_told_whether_idle_or_not() {
    let server = Server::open().await;
    let mut killer = Client::enter(server.address).await;
    let mut idle = Client::enter(server.address).await;
    let mut busy = Client::enter(server.address).await;
    busy.command(3, b"HANG").await;
    server.until("it runs", |server| server.fake.hangs()).await;
    assert!(matches!(killer.query("KILL QUERY 3").await, Answer::Done(_)));
    assert!(matches!(busy.answer(false).await, Answer::Failed(1317, _)));
    assert_eq!(busy.texts("SELECT 1").await.len(), 1);
    busy.command(3, b"HANG").await;
    server.until("it runs", |server| server.fake.hangs()).await;
    for id in [2_u32, 3] {
        killer.command(12, &id.to_le_bytes()).await;
        assert!(matches!(killer.answer(false).await, Answer::Done(_)));
    }
    assert_eq!(idle.farewell().await.0, 3169);
    assert!(matches!(busy.answer(false).await, Answer::Failed(1317, _)));
    assert_eq!(busy.farewell().await.0, 3169);
}

/// The content of COM_CHANGE_USER after the command byte. It names an authentication method that
/// the server does not support.
const CHANGE_USER: &[u8] = b"root\0\0\0\x2d\0dialog\0";

#[tokio::test]
async fn kill_reaches_clients_that_stop_in_the_middle_of_something() {
    let server = Server::open().await;
    let (mut greeted, _) = Client::greet(server.address).await;
    let mut changing = Client::enter(server.address).await;
    changing.command(17, CHANGE_USER).await;
    assert_eq!(changing.receive().await.unwrap()[0], 0xfe);
    let mut half = Client::enter(server.address).await;
    half.stream.write_all(b"\x06\0\0\0\x03WR").await.unwrap();
    for (id, client) in [(1, &mut greeted), (2, &mut changing), (3, &mut half)] {
        assert!(server.sessions.kill(None, id, KillTarget::Connection));
        let last = client.receive_any().await;
        assert_eq!((last[0], u16::from_le_bytes([last[1], last[2]])), (0xff, 3169), "{id}");
    }
    server.until("their places are free", |server| server.sessions.count() == 0).await;
}

#[tokio::test]
async fn kill_reaches_a_client_that_does_not_read_its_result() {
    let (server, mut client) = connected().await;
    client.command(3, b"SELECT rows 20000").await;
    client.receive().await.expect("the result begins");
    assert!(server.sessions.kill(None, 1, KillTarget::Connection));
    server.until("its place is free", |server| server.sessions.count() == 0).await;
}

#[tokio::test]
async fn a_client_that_does_not_finish_what_it_began_is_sent_away() {
    let (_, mut client) = connected().await;
    client.query("SET net_read_timeout = 1").await;
    client.stream.write_all(b"\x06\0\0\0\x03WR").await.unwrap();
    assert_eq!(client.farewell().await.0, 1159);
}

#[tokio::test]
async fn a_client_that_does_not_answer_when_it_changes_its_user_is_sent_away() {
    let (server, mut client) = connected().await;
    client.command(17, CHANGE_USER).await;
    assert_eq!(client.receive().await.unwrap()[0], 0xfe);
    // The clock now jumps to the next timeout whenever all tasks wait.
    tokio::time::pause();
    let last = client.receive_any().await;
    assert_eq!((last[0], u16::from_le_bytes([last[1], last[2]])), (0xff, 4031));
    assert_eq!(server.sessions.count(), 0);
}

#[tokio::test]
async fn idle_clients_are_sent_away() {
    let (_, mut client) = connected().await;
    client.query("SET wait_timeout = 1").await;
    assert_eq!(client.farewell().await.0, 4031);
}

#[tokio::test]
async fn shutdown_lets_statements_finish_and_sends_idle_clients_away() {
    let server = Server::open().await;
    let mut idle = Client::enter(server.address).await;
    let mut busy = Client::enter(server.address).await;
    busy.command(3, b"HANG").await;
    server.until("it runs", |server| server.fake.hangs()).await;
    server.shutdown.cancel();
    assert_eq!(idle.farewell().await.0, 1053);
    assert!(!server.served.is_finished());
    assert!(server.sessions.kill(None, 2, KillTarget::Query));
    assert!(matches!(busy.answer(false).await, Answer::Failed(1317, _)));
    assert_eq!(busy.farewell().await.0, 1053);
    tokio::time::timeout(PATIENCE, server.served).await.expect("it ends").unwrap();
    assert!(tokio::net::TcpStream::connect(server.address).await.is_err());
}

#[tokio::test]
async fn statements_of_one_text_are_answered_up_to_the_first_that_fails() {
    let (_, mut client) = connected().await;
    client.command(3, b"WRITE; SELECT ';' ; bad; WRITE").await;
    let Answer::Done(ok) = client.answer(false).await else { panic!() };
    assert!(ok.status_flags().contains(StatusFlags::SERVER_MORE_RESULTS_EXISTS));
    assert!(matches!(client.answer(false).await, Answer::Rows(..)));
    assert!(matches!(client.answer(false).await, Answer::Failed(1064, _)));
    client.command(27, &[1, 0]).await;
    assert_eq!(client.receive().await.unwrap()[0], 0xfe);
    assert_eq!(client.error("WRITE; WRITE").await.0, 1064);
}

#[tokio::test]
async fn the_session_tells_its_lsn_and_database() {
    let (_, mut client) = connected().await;
    let Answer::Done(ok) = client.query("WRITE").await else { panic!() };
    assert_eq!(ok.affected_rows(), 1);
    let state = ok.session_state_info().unwrap();
    let Ok(SessionStateChange::SystemVariables(variables)) = state[0].decode() else { panic!() };
    assert_eq!(
        (variables[0].name_str(), variables[0].value_str()),
        ("last_lsn".into(), "2:1".into())
    );
    client.command(2, b"d1").await;
    let Answer::Done(ok) = client.answer(false).await else { panic!() };
    let state = ok.session_state_info().unwrap();
    assert!(matches!(state[0].decode(), Ok(SessionStateChange::Schema(_))));
    let Answer::Done(ok) = client.query("BEGIN").await else { panic!() };
    assert!(ok.status_flags().contains(StatusFlags::SERVER_STATUS_IN_TRANS));
}

#[tokio::test]
async fn the_bytes_of_an_answer_never_change() {
    let (_, mut client) = connected().await;
    client.command(3, b"SELECT 1").await;
    let column = b"\x03def\0\0\0\x04echo\x04echo\x0c\x2d\0\xfc\xff\x03\0\xfd\0\0\x1f\0\0";
    for expected in [&b"\x01"[..], column, b"\x08SELECT 1", b"\xfe\0\0\x02\0\0\0"] {
        assert_eq!(client.receive().await.unwrap(), expected);
    }
}

#[tokio::test]
async fn values_of_every_type_arrive_in_text_and_in_binary() {
    let server = Server::open().await;
    let without_eof = CAPABILITIES;
    let with_eof = CAPABILITIES - CapabilityFlags::CLIENT_DEPRECATE_EOF;
    for capabilities in [without_eof, with_eof] {
        let mut client = Client::enter_with(server.address, capabilities, None).await;
        let Answer::Rows(columns, rows) = client.query("SELECT types").await else { panic!() };
        let kinds: Vec<ColumnType> = columns.iter().map(|column| column.column_type()).collect();
        assert_eq!(
            kinds,
            [
                ColumnType::MYSQL_TYPE_LONGLONG,
                ColumnType::MYSQL_TYPE_LONGLONG,
                ColumnType::MYSQL_TYPE_DOUBLE,
                ColumnType::MYSQL_TYPE_NEWDECIMAL,
                ColumnType::MYSQL_TYPE_VAR_STRING,
                ColumnType::MYSQL_TYPE_BLOB,
                ColumnType::MYSQL_TYPE_DATE,
                ColumnType::MYSQL_TYPE_DATETIME,
                ColumnType::MYSQL_TYPE_JSON,
                ColumnType::MYSQL_TYPE_LONGLONG,
            ]
        );
        let text = |text: &str| Value::Bytes(text.into());
        let same = [text("12.50"), text("größe"), Value::Bytes(vec![0, 255])];
        assert_eq!(rows[0][..3], [text("-7"), text("18446744073709551615"), text("1.5")]);
        assert_eq!(rows[0][3..6], same);
        let dates = [text("2024-02-29"), text("2024-02-29 01:02:03.5"), text("{\"a\":1}")];
        assert_eq!(rows[0][6..9], dates);
        assert_eq!(rows[0][9], Value::NULL);

        let (id, _, _) = client.prepare("SELECT types").await.unwrap();
        let mut payload = Vec::new();
        ComStmtExecuteRequestBuilder::new(id).build(&[]).0.serialize(&mut payload);
        client.command(payload[0], &payload[1..]).await;
        let Answer::Rows(_, rows) = client.answer(true).await else { panic!() };
        assert_eq!(rows[0][..3], [Value::Int(-7), Value::UInt(u64::MAX), Value::Double(1.5)]);
        assert_eq!(rows[0][3..6], same);
        assert_eq!(rows[0][6], Value::Date(2024, 2, 29, 0, 0, 0, 0));
        assert_eq!(rows[0][7], Value::Date(2024, 2, 29, 1, 2, 3, 500_000));
        assert_eq!(rows[0][9], Value::NULL);
    }
}

#[tokio::test]
async fn prepared_statements_take_values_and_pieces_of_values() {
    let (_, mut client) = connected().await;
    assert_eq!(client.prepare("SELECT missing").await, Err(1054));
    let (id, columns, parameters) = client.prepare("SELECT ?, ?").await.unwrap();
    assert_eq!((columns, parameters), (1, 2));
    let mut payload = Vec::new();
    let values = [Value::Int(-7), Value::NULL];
    ComStmtExecuteRequestBuilder::new(id).build(&values).0.serialize(&mut payload);
    for (piece, echo) in [(Some(b"it's"), "SELECT  -7, 'it\\'s'"), (None, "SELECT  -7, NULL")] {
        if let Some(piece) = piece {
            let head = [&id.to_le_bytes()[..], &[1, 0]].concat();
            client.command(24, &[&head[..], &piece[..2]].concat()).await;
            client.command(24, &[&head[..], &piece[2..]].concat()).await;
        }
        client.command(payload[0], &payload[1..]).await;
        let Answer::Rows(_, rows) = client.answer(true).await else { panic!() };
        assert_eq!(rows[0][0], Value::Bytes(echo.into()));
    }
    client.command(25, &id.to_le_bytes()).await;
    client.command(payload[0], &payload[1..]).await;
    assert!(matches!(client.answer(true).await, Answer::Failed(1243, _)));
}

#[tokio::test]
async fn session_state_that_no_packet_could_carry_comes_with_the_next_one() {
    let server = Server::open().await;
    let mut writer = Client::enter(server.address).await;
    writer.query("WRITE").await;
    let capabilities = CAPABILITIES - CapabilityFlags::CLIENT_DEPRECATE_EOF;
    let mut client = Client::enter_with(server.address, capabilities, None).await;
    assert!(matches!(client.query("SELECT 1").await, Answer::Rows(..)));
    let Answer::Done(ok) = client.query("BEGIN").await else { panic!() };
    let state = ok.session_state_info().unwrap();
    assert!(matches!(state[0].decode(), Ok(SessionStateChange::SystemVariables(_))));
}

#[tokio::test]
async fn connections_are_reset_and_change_hands() {
    let server = Server::open().await;
    let mut client = Client::enter_with(server.address, CAPABILITIES, Some("d1")).await;
    let (id, ..) = client.prepare("SELECT ?").await.unwrap();
    client.query("SET autocommit = 0").await;
    client.command(31, b"").await;
    let Answer::Done(ok) = client.answer(false).await else { panic!() };
    assert!(ok.status_flags().contains(StatusFlags::SERVER_STATUS_AUTOCOMMIT));
    client.command(26, &id.to_le_bytes()).await;
    assert!(matches!(client.answer(false).await, Answer::Failed(1243, _)));
    assert!(matches!(client.change_user("root", "", "d2").await, Answer::Done(_)));
    client.query("WRITE").await;
    assert_eq!(server.fake.last().database.as_deref(), Some("d2"));
    assert!(matches!(client.change_user("jack", "", "").await, Answer::Failed(1045, _)));
    assert_eq!(client.receive().await, None);
}

#[tokio::test]
async fn small_commands_are_answered() {
    let (_, mut client) = connected().await;
    client.command(14, b"").await;
    assert!(matches!(client.answer(false).await, Answer::Done(_)));
    client.command(9, b"").await;
    assert!(client.receive().await.unwrap().starts_with(b"Uptime: "));
    client.command(4, b"t\0").await;
    assert!(client.receive().await.unwrap().starts_with(b"\x03def"));
    assert_eq!(client.receive().await.unwrap()[0], 0xfe);
    client.command(1, b"").await;
    assert_eq!(client.receive().await, None);
}

#[tokio::test]
async fn many_rows_reach_a_client_that_starts_reading_late() {
    let (_, mut client) = connected().await;
    client.command(3, b"SELECT rows 20000").await;
    let Answer::Rows(_, rows) = client.answer(false).await else { panic!() };
    assert_eq!(rows.len(), 20000);
    assert_eq!(rows[19999][0], Value::Bytes(b"19999".to_vec()));
}

#[tokio::test]
async fn a_client_that_never_reads_is_given_up() {
    let (server, mut client) = connected().await;
    client.query("SET net_write_timeout = 1").await;
    client.command(3, b"SELECT rows 20000").await;
    server.until("it is given up", |server| server.sessions.count() == 0).await;
}

#[tokio::test]
async fn commands_sent_before_the_answer_are_not_lost() {
    let (_, mut client) = connected().await;
    client.stream.write_all(b"\x06\0\0\0\x03WRITE\x01\0\0\0\x0e").await.unwrap();
    for _ in 0..2 {
        client.sequence = 1;
        assert!(matches!(client.answer(false).await, Answer::Done(_)));
    }
}

/// Needs the `mariadb` command-line client, which `make setup` installs.
#[tokio::test]
async fn the_mariadb_client_connects_and_reads_every_type() {
    let server = Server::open().await;
    let run = tokio::process::Command::new("mariadb")
        .args(["--no-defaults", "-h", "127.0.0.1", "-u", "root", "--batch", "--show-warnings"])
        .args(["-P", &server.address.port().to_string(), "-D", "d1"])
        .args(["-e", "SELECT types; WARN; SHOW WARNINGS"])
        .kill_on_drop(true)
        .output();
    let output = tokio::time::timeout(PATIENCE, run).await.expect("the client ends in time");
    let output = output.expect("the mariadb client is installed: `make setup` does it");
    assert!(output.status.success(), "{output:?}");
    let shown = String::from_utf8_lossy(&output.stdout);
    assert!(shown.starts_with("i\tu\td\tn\tt\tb\tday\tat\tj\tnothing\n"), "{shown}");
    assert!(shown.contains("-7\t18446744073709551615\t1.5\t12.50\tgröße\t"), "{shown}");
    assert!(shown.contains("2024-02-29 01:02:03.5\t{\"a\":1}\tNULL"), "{shown}");
    assert!(shown.contains("odd"), "{shown}");
    assert_eq!(server.fake.last().database.as_deref(), Some("d1"));
}
