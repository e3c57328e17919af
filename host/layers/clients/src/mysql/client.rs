//! A small MySQL client for loads: it reads answers to their end and forgets them. So it needs far
//! less processor time than a driver.

use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use mysql_common::auth::plugins::caching_sha2_password::scramble_sha256;
use mysql_common::auth::plugins::mysql_native_password::scramble_native;
use mysql_common::constants::CapabilityFlags;
use mysql_common::crypto::encrypt;
use mysql_common::io::ParseBuf;
use mysql_common::packets::{AuthPlugin, AuthSwitchRequest, HandshakePacket, HandshakeResponse};
use mysql_common::proto::MySerialize;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufStream};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::security::Stream;

const CAPABILITIES: CapabilityFlags = CapabilityFlags::CLIENT_PROTOCOL_41
    .union(CapabilityFlags::CLIENT_SECURE_CONNECTION)
    .union(CapabilityFlags::CLIENT_PLUGIN_AUTH);
/// Length of a scramble, in bytes.
const NONCE_BYTES: usize = 20;
/// Length of the packet that asks for TLS, in bytes.
const TLS_REQUEST_BYTES: usize = 32;
/// Maximum size of a statement, in bytes.
const PAYLOAD_BYTES_MAX: u32 = (1 << 24) - 2;
/// The command that runs a statement.
const QUERY: u8 = 3;
/// The first bytes of packets from the server.
const OK: u8 = 0;
const MORE_DATA: u8 = 1;
const END: u8 = 0xfe;
const ERROR: u8 = 0xff;
/// Requests of `caching_sha2_password`: nothing more, or the password itself. Without TLS, the
/// client asks for a key and encrypts the password with it.
const ACCEPTED: u8 = 3;
const PASSWORD_REQUEST: u8 = 4;
const KEY_REQUEST: u8 = 2;
/// Length above which a packet that begins with [`END`] is a row, in bytes.
const END_BYTES_MAX: usize = 8;

/// The login of a client. There is no `Debug`, so that the password cannot be logged.
#[derive(Clone)]
pub struct Login {
    /// The name of the user.
    pub user: String,
    /// The password. May be empty.
    pub password: String,
    /// The TLS settings. `None` for a connection without TLS.
    pub tls: Option<Arc<ClientConfig>>,
}

/// An open connection.
pub struct Connection {
    stream: BufStream<Stream>,
    /// The sequence number of the next packet.
    sequence: u8,
}

impl Connection {
    /// Connects to a MySQL port of this machine and logs in.
    ///
    /// # Errors
    /// If the port does not answer or refuses the login.
    pub async fn open(port: u16, login: &Login) -> Result<Self> {
        Self::connect(("127.0.0.1", port), login).await
    }

    /// Connects to the MySQL port of a host and logs in. Uses `mysql_native_password`, unless the
    /// user needs `caching_sha2_password`.
    ///
    /// # Errors
    /// If the port does not answer or refuses the login.
    pub async fn connect((host, port): (&str, u16), login: &Login) -> Result<Self> {
        let stream = TcpStream::connect((host, port)).await?;
        stream.set_nodelay(true)?;
        let mut connection = Self { stream: BufStream::new(stream.into()), sequence: 0 };
        let greeting = connection.receive().await?;
        let mut capabilities = CAPABILITIES;
        if let Some(config) = &login.tls {
            capabilities |= CapabilityFlags::CLIENT_SSL;
            let server = ServerName::try_from(host.to_owned())?;
            connection = connection.start_tls(capabilities, Arc::clone(config), server).await?;
        }
        let (password, mut nonce) = (login.password.as_bytes(), [0; NONCE_BYTES]);
        let (method, answer) = (AuthPlugin::MysqlNativePassword, native(&greeting, password)?);
        connection.send(&response(&login.user, method, &answer, None, capabilities)).await?;
        loop {
            let request = connection.receive().await?;
            match request[..] {
                [OK, ..] => return Ok(connection),
                [END, ..] => {
                    nonce = scramble(&request)?;
                    let answer = scramble_sha256(&nonce, password);
                    connection.send(&answer.map_or_else(Vec::new, Vec::from)).await?;
                }
                [MORE_DATA, ACCEPTED] => {}
                [MORE_DATA, PASSWORD_REQUEST] => {
                    connection.send_password(password, &nonce).await?;
                }
                _ => bail!("the server sent an unknown request during the login"),
            }
        }
    }

    /// Sends the password for `caching_sha2_password`.
    async fn send_password(&mut self, password: &[u8], nonce: &[u8]) -> Result<()> {
        if self.stream.get_ref().is_encrypted() {
            return self.send(&[password, &[0]].concat()).await;
        }
        self.send(&[KEY_REQUEST]).await?;
        let key = self.receive().await?;
        self.send(&encrypted(password, nonce, &key)?).await
    }

    /// Asks for TLS and begins it.
    async fn start_tls(
        mut self,
        capabilities: CapabilityFlags,
        config: Arc<ClientConfig>,
        server: ServerName<'static>,
    ) -> Result<Self> {
        self.send(&tls_request(capabilities)).await?;
        let Stream::Plain(stream) = self.stream.into_inner() else {
            bail!("TLS has begun already")
        };
        let stream = TlsConnector::from(config).connect(server, stream).await?;
        let stream = Stream::Tls(Box::new(stream.into()));
        Ok(Self { stream: BufStream::new(stream), sequence: self.sequence })
    }

    /// Runs a statement and reads its answer to the end.
    ///
    /// # Errors
    /// If the statement or the connection fails.
    pub async fn run(&mut self, statement: &str) -> Result<()> {
        self.sequence = 0;
        self.send(&[&[QUERY][..], statement.as_bytes()].concat()).await?;
        if self.receive().await?.first() == Some(&OK) {
            return Ok(());
        }
        // Columns and rows follow, and a packet at the end of each.
        let mut ends = 0;
        while ends < 2 {
            let packet = self.receive().await?;
            ends += u8::from(packet.first() == Some(&END) && packet.len() <= END_BYTES_MAX);
        }
        Ok(())
    }

    async fn send(&mut self, payload: &[u8]) -> Result<()> {
        let length = u32::try_from(payload.len())?;
        ensure!(length <= PAYLOAD_BYTES_MAX, "the statement is too long");
        self.stream.write_u32_le(length | (u32::from(self.sequence) << 24)).await?;
        self.stream.write_all(payload).await?;
        self.stream.flush().await?;
        self.sequence = self.sequence.wrapping_add(1);
        Ok(())
    }

    /// Receives the next packet. Fails if it is an error of the server.
    async fn receive(&mut self) -> Result<Vec<u8>> {
        let [a, b, c, sequence] = self.stream.read_u32_le().await?.to_le_bytes();
        self.sequence = sequence.wrapping_add(1);
        let mut payload = vec![0; u32::from_le_bytes([a, b, c, 0]) as usize];
        self.stream.read_exact(&mut payload).await?;
        if let [ERROR, low, high, message @ ..] = &payload[..] {
            let number = u16::from_le_bytes([*low, *high]);
            bail!("ERROR {number}: {}", String::from_utf8_lossy(message));
        }
        Ok(payload)
    }
}

/// Returns the request for TLS, which a client sends before its response to the greeting.
pub(super) fn tls_request(capabilities: CapabilityFlags) -> Vec<u8> {
    let mut request = capabilities.bits().to_le_bytes().to_vec();
    request.resize(TLS_REQUEST_BYTES, 0);
    request
}

/// Returns the response to the greeting of the server. `answer` is that of `method` to the scramble
/// in the greeting.
pub(super) fn response(
    user: &str,
    method: AuthPlugin<'_>,
    answer: &[u8],
    database: Option<&str>,
    capabilities: CapabilityFlags,
) -> Vec<u8> {
    let response = HandshakeResponse::new(
        Some(answer),
        (8, 0, 33),
        Some(user.as_bytes()),
        database.map(str::as_bytes),
        Some(method),
        capabilities,
        None,
        PAYLOAD_BYTES_MAX,
    );
    let mut payload = Vec::new();
    response.serialize(&mut payload);
    payload
}

/// Returns a password that is encrypted with the key in a packet of the server.
///
/// # Errors
/// If the packet has no valid key.
pub(super) fn encrypted(password: &[u8], nonce: &[u8], key: &[u8]) -> Result<Vec<u8>> {
    let [MORE_DATA, key @ ..] = key else { bail!("the server sent no key") };
    let terminated = password.iter().chain(&[0]);
    let mixed = terminated.zip(nonce.iter().cycle()).map(|(byte, mask)| byte ^ mask);
    let encrypted = encrypt(&mixed.collect::<Vec<_>>(), key);
    encrypted.context("the server sent a key that cannot be used")
}

/// Returns the answer of `mysql_native_password` to a greeting.
fn native(greeting: &[u8], password: &[u8]) -> Result<Vec<u8>> {
    let greeting: HandshakePacket<'_> = ParseBuf(greeting).parse(())?;
    let answer = scramble_native(&greeting.nonce(), password);
    Ok(answer.map_or_else(Vec::new, Vec::from))
}

/// Returns the scramble in a request to use `caching_sha2_password`.
fn scramble(request: &[u8]) -> Result<[u8; NONCE_BYTES]> {
    let request: AuthSwitchRequest<'_> = ParseBuf(request).parse(())?;
    let method = request.auth_plugin();
    ensure!(method == AuthPlugin::CachingSha2Password, "this client does not know {method:?}");
    Ok(request.plugin_data().try_into()?)
}
