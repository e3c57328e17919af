//! A client that works with single packets, so that tests can send what no driver would send.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use mysql_common::auth::plugins::caching_sha2_password::scramble_sha256;
use mysql_common::auth::plugins::mysql_native_password::scramble_native;
use mysql_common::constants::CapabilityFlags;
use mysql_common::io::ParseBuf;
use mysql_common::packets::{
    AuthPlugin, AuthSwitchRequest, Column, CommonOkPacket, ErrPacket, HandshakePacket, OkPacket,
    OkPacketDeserializer, ResultSetTerminator,
};
use mysql_common::proto::Binary;
use mysql_common::row::{Row, RowDeserializer};
use mysql_common::value::{ServerSide, Value};
use rustls::ClientConfig;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::mysql::client::{encrypted, response, tls_request};
use crate::mysql::packet::{Decoder, encode};
use crate::security::Stream;

/// The maximum duration of each wait.
pub const PATIENCE: Duration = Duration::from_secs(20);

pub const CAPABILITIES: CapabilityFlags = CapabilityFlags::CLIENT_PROTOCOL_41
    .union(CapabilityFlags::CLIENT_SECURE_CONNECTION)
    .union(CapabilityFlags::CLIENT_PLUGIN_AUTH)
    .union(CapabilityFlags::CLIENT_MULTI_STATEMENTS)
    .union(CapabilityFlags::CLIENT_MULTI_RESULTS)
    .union(CapabilityFlags::CLIENT_SESSION_TRACK)
    .union(CapabilityFlags::CLIENT_DEPRECATE_EOF);

pub struct Client {
    pub stream: Stream,
    pub capabilities: CapabilityFlags,
    decoder: Decoder,
    input: BytesMut,
    pub sequence: u8,
}

/// The reply to one statement.
#[derive(Debug)]
pub enum Answer {
    Done(OkPacket<'static>),
    Rows(Vec<Column>, Vec<Vec<Value>>),
    Failed(u16, String),
}

impl Client {
    /// Connects and reads the greeting.
    pub async fn greet(address: SocketAddr) -> (Self, Vec<u8>) {
        let mut client = Self {
            stream: TcpStream::connect(address).await.unwrap().into(),
            capabilities: CAPABILITIES,
            decoder: Decoder::default(),
            input: BytesMut::new(),
            sequence: 0,
        };
        let greeting = client.receive().await.unwrap();
        (client, greeting)
    }

    /// Connects as root.
    pub async fn enter(address: SocketAddr) -> Self {
        Self::enter_with(address, CAPABILITIES, None).await
    }

    pub async fn enter_with(
        address: SocketAddr,
        capabilities: CapabilityFlags,
        database: Option<&str>,
    ) -> Self {
        let (mut client, _) = Self::greet(address).await;
        client.capabilities = capabilities;
        client.introduce("root", b"", AuthPlugin::MysqlNativePassword, database).await;
        let answer = client.receive().await.unwrap();
        assert_eq!(answer[0], 0, "{answer:?}");
        client
    }

    /// Responds to the greeting.
    pub async fn introduce(
        &mut self,
        user: &str,
        answer: &[u8],
        plugin: AuthPlugin<'_>,
        database: Option<&str>,
    ) {
        self.send(&response(user, plugin, answer, database, self.capabilities)).await;
    }

    /// Asks for TLS and begins it.
    pub async fn start_tls(&mut self, config: ClientConfig) {
        self.capabilities |= CapabilityFlags::CLIENT_SSL;
        self.send(&tls_request(self.capabilities)).await;
        let Stream::Plain(stream) = std::mem::take(&mut self.stream) else { panic!("TLS twice") };
        let server = "localhost".try_into().unwrap();
        let connector = TlsConnector::from(Arc::new(config));
        let stream = connector.connect(server, stream).await.unwrap();
        self.stream = Stream::Tls(Box::new(stream.into()));
    }

    /// Responds to a greeting with the method that the client prefers, and then to all requests of
    /// the server. Returns their names and the last answer.
    pub async fn log_in(
        &mut self,
        first: &[u8],
        (user, password): (&str, &str),
        plugin: AuthPlugin<'static>,
    ) -> (Vec<String>, Answer) {
        let nonce: [u8; 20] = greeting(first).nonce().try_into().unwrap();
        let response = match plugin {
            AuthPlugin::MysqlNativePassword => answer_to(&nonce, &plugin, password),
            // Drivers wait until the server asks for their own method.
            _ => Vec::new(),
        };
        self.introduce(user, &response, plugin, None).await;
        self.comply(password).await
    }

    /// Changes the user, as drivers do whose answer to the old scramble does not count.
    pub async fn change_user(&mut self, user: &str, password: &str, database: &str) -> Answer {
        let plugin = "caching_sha2_password";
        let body = format!("{user}\0\0{database}\0\x2d\0{plugin}\0");
        self.command(17, body.as_bytes()).await;
        self.comply(password).await.1
    }

    /// Does what the server asks for during authentication.
    async fn comply(&mut self, password: &str) -> (Vec<String>, Answer) {
        let (mut nonce, mut asked) = ([0_u8; 20], Vec::new());
        loop {
            let payload = self.receive().await.expect("an answer");
            match payload[..] {
                [0xfe, ..] => {
                    let request: AuthSwitchRequest<'_> = ParseBuf(&payload).parse(()).unwrap();
                    nonce = request.plugin_data().try_into().unwrap();
                    let plugin = request.auth_plugin();
                    asked.push(String::from_utf8_lossy(plugin.as_bytes()).into_owned());
                    self.send(&answer_to(&nonce, &plugin, password)).await;
                }
                [1, 3] => asked.push("nothing".to_owned()),
                [1, 4] => {
                    asked.push("password".to_owned());
                    if self.stream.is_encrypted() {
                        self.send(&[password.as_bytes(), &[0]].concat()).await;
                        continue;
                    }
                    self.send(&[2]).await;
                    let key = self.receive().await.expect("a key");
                    self.send(&encrypted(password.as_bytes(), &nonce, &key).unwrap()).await;
                }
                _ => return (asked, self.decode(&payload, false).await),
            }
        }
    }

    /// Sends a payload as part of the current exchange.
    pub async fn send(&mut self, payload: &[u8]) {
        let mut out = BytesMut::new();
        encode(&mut out, &mut self.sequence, |out| out.extend_from_slice(payload));
        self.stream.write_all(&out).await.unwrap();
        self.stream.flush().await.unwrap();
    }

    /// Sends a command.
    pub async fn command(&mut self, code: u8, body: &[u8]) {
        self.sequence = 0;
        self.send(&[&[code], body].concat()).await;
    }

    /// Receives the next payload. Returns `None` if the connection is closed.
    pub async fn receive(&mut self) -> Option<Vec<u8>> {
        tokio::time::timeout(PATIENCE, self.read()).await.expect("an answer in time")
    }

    async fn read(&mut self) -> Option<Vec<u8>> {
        loop {
            let decoded = self.decoder.decode(&mut self.input, &mut self.sequence, 1 << 30);
            if let Some(payload) = decoded.expect("packets in order") {
                return Some(payload.to_vec());
            }
            if self.stream.read_buf(&mut self.input).await.unwrap_or(0) == 0 {
                return None;
            }
        }
    }

    /// Receives the next payload, whatever sequence number it has.
    pub async fn receive_any(&mut self) -> Vec<u8> {
        let mut header = [0; 4];
        let reading = async {
            self.stream.read_exact(&mut header).await.unwrap();
            let [a, b, c, _] = header;
            let mut payload = vec![0; u32::from_le_bytes([a, b, c, 0]) as usize];
            self.stream.read_exact(&mut payload).await.unwrap();
            payload
        };
        tokio::time::timeout(PATIENCE, reading).await.expect("an answer in time")
    }

    /// Receives the error that the server sends before it closes the connection.
    pub async fn farewell(&mut self) -> (u16, String) {
        self.sequence = 0;
        let answer = self.answer(false).await;
        assert_eq!(self.receive().await, None);
        match answer {
            Answer::Failed(code, message) => (code, message),
            other => panic!("no farewell: {other:?}"),
        }
    }

    pub async fn query(&mut self, sql: &str) -> Answer {
        self.command(3, sql.as_bytes()).await;
        self.answer(false).await
    }

    /// Runs a query and returns the cells as text, with `None` for NULL.
    pub async fn texts(&mut self, sql: &str) -> Vec<Vec<Option<String>>> {
        let Answer::Rows(_, rows) = self.query(sql).await else { panic!("no rows: {sql}") };
        let text = |value| match value {
            Value::NULL => None,
            Value::Bytes(bytes) => Some(String::from_utf8_lossy(&bytes).into_owned()),
            other => panic!("not text: {other:?}"),
        };
        rows.into_iter().map(|row| row.into_iter().map(text).collect()).collect()
    }

    pub async fn error(&mut self, sql: &str) -> (u16, String) {
        match self.query(sql).await {
            Answer::Failed(code, message) => (code, message),
            other => panic!("{sql}: {other:?}"),
        }
    }

    /// Prepares a statement. Returns its id and the numbers of columns and parameters.
    pub async fn prepare(&mut self, sql: &str) -> Result<(u32, u16, u16), u16> {
        self.command(22, sql.as_bytes()).await;
        let payload = self.receive().await.unwrap();
        if payload[0] == 0xff {
            return Err(u16::from_le_bytes([payload[1], payload[2]]));
        }
        let mut rest = ParseBuf(&payload[1..]);
        let (id, columns, parameters) = (rest.eat_u32_le(), rest.eat_u16_le(), rest.eat_u16_le());
        for count in [parameters, columns] {
            for _ in 0..count {
                self.receive().await.unwrap();
            }
            if count > 0 && !self.ends_early() {
                assert_eq!(self.receive().await.unwrap()[0], 0xfe);
            }
        }
        Ok((id, columns, parameters))
    }

    fn ends_early(&self) -> bool {
        self.capabilities.contains(CapabilityFlags::CLIENT_DEPRECATE_EOF)
    }

    /// Receives a reply. `binary` is the encoding of its rows.
    pub async fn answer(&mut self, binary: bool) -> Answer {
        let payload = self.receive().await.expect("an answer");
        self.decode(&payload, binary).await
    }

    async fn decode(&mut self, payload: &[u8], binary: bool) -> Answer {
        match payload[0] {
            0x00 => {
                let ok: OkPacketDeserializer<'_, CommonOkPacket> =
                    ParseBuf(payload).parse(self.capabilities).unwrap();
                Answer::Done(ok.into_inner().into_owned())
            }
            0xff => match ParseBuf(payload).parse(self.capabilities).unwrap() {
                ErrPacket::Error(error) => {
                    Answer::Failed(error.error_code(), error.message_str().into_owned())
                }
                other => panic!("{other:?}"),
            },
            count => self.rows(count, binary).await,
        }
    }

    async fn rows(&mut self, count: u8, binary: bool) -> Answer {
        let mut columns = Vec::new();
        for _ in 0..count {
            let payload = self.receive().await.unwrap();
            columns.push(ParseBuf(&payload).parse::<Column>(()).unwrap());
        }
        if !self.ends_early() {
            assert_eq!(self.receive().await.unwrap()[0], 0xfe);
        }
        let shared: Arc<[Column]> = columns.clone().into();
        let mut rows = Vec::new();
        loop {
            let payload = self.receive().await.unwrap();
            if payload[0] == 0xfe && payload.len() < 200 {
                if self.ends_early() {
                    let ok: OkPacketDeserializer<'_, ResultSetTerminator> =
                        ParseBuf(&payload).parse(self.capabilities).unwrap();
                    drop(ok);
                }
                return Answer::Rows(columns, rows);
            }
            let row: Row = match binary {
                true => {
                    let row: RowDeserializer<ServerSide, Binary> =
                        ParseBuf(&payload).parse(shared.clone()).unwrap();
                    row.into()
                }
                false => {
                    let row: RowDeserializer<ServerSide, mysql_common::proto::Text> =
                        ParseBuf(&payload).parse(shared.clone()).unwrap();
                    row.into()
                }
            };
            rows.push(row.unwrap());
        }
    }
}

/// Returns the answer to a scramble.
fn answer_to(nonce: &[u8; 20], plugin: &AuthPlugin<'_>, password: &str) -> Vec<u8> {
    match plugin {
        AuthPlugin::MysqlNativePassword => {
            scramble_native(nonce, password.as_bytes()).map_or_else(Vec::new, Vec::from)
        }
        AuthPlugin::CachingSha2Password => {
            scramble_sha256(nonce, password.as_bytes()).map_or_else(|| vec![0], Vec::from)
        }
        other => panic!("{other:?}"),
    }
}

/// Decodes a greeting.
pub fn greeting(payload: &[u8]) -> HandshakePacket<'_> {
    ParseBuf(payload).parse(()).unwrap()
}
