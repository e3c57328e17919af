//! The phases of a connection: authentication and commands.

mod login;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use mysql_common::constants::{CapabilityFlags, StatusFlags};
use quorate_sql::AuthMethod;
use quorate_wire::{Failure, errors};
use tokio_util::sync::CancellationToken;

use crate::access::Scramble;
use crate::config::{Port, TlsMode};
use crate::mysql::channel::{Broken, Channel, Interrupts};
use crate::mysql::command::Command;
use crate::mysql::handshake::{self, Credentials};
use crate::mysql::packet::Violation;
use crate::mysql::reply::{self, Tail};
use crate::mysql::statement::Binding;
use crate::security::{Stream, Tls};
use crate::session::{Changes, PACKET_BYTES_MAX, Session};

/// The maximum duration of the authentication, as in `@@connect_timeout`. It is also the time in
/// which the client must answer if the server requests another authentication method after
/// COM_CHANGE_USER.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// A client connection.
pub(super) struct Connection {
    pub channel: Channel,
    pub session: Session,
    pub capabilities: CapabilityFlags,
    pub bindings: BTreeMap<u32, Binding>,
    pub peer: IpAddr,
    /// The last scramble for `mysql_native_password`. Some clients also answer it when they change
    /// the user.
    scramble: Scramble,
    /// The method that the client prefers.
    method: AuthMethod,
}

/// The reason why a connection ends.
#[derive(Debug)]
pub(super) enum End {
    /// The connection ends without an error packet.
    Silent,
    /// The connection ends with this error packet.
    Farewell(Failure),
}

impl From<Broken> for End {
    fn from(broken: Broken) -> Self {
        let (code, message) = match &broken {
            Broken::Violation(Violation::TooLarge(max)) => (
                errors::TOO_LARGE,
                format!("Got a packet bigger than 'max_allowed_packet': at most {max} bytes"),
            ),
            Broken::Violation(violation @ Violation::OutOfOrder { .. }) => {
                (errors::PACKETS_OUT_OF_ORDER, violation.to_string())
            }
            Broken::Idle(_) => (
                errors::IDLE_TOO_LONG,
                "The client was disconnected by the server because of inactivity. See wait_timeout \
                 and interactive_timeout"
                    .to_owned(),
            ),
            Broken::Unfinished(_) => (
                errors::UNFINISHED_PACKET,
                format!("Got timeout reading communication packets: {broken}"),
            ),
            Broken::Killed => (errors::SESSION_KILLED, "Session was killed".to_owned()),
            Broken::ShuttingDown => {
                (errors::SHUTTING_DOWN, "Server shutdown in progress".to_owned())
            }
            Broken::Closed => return Self::Silent,
            Broken::Memory(failure) => return Self::Farewell(failure.clone()),
            Broken::SlowReader(_) | Broken::KilledReader | Broken::Socket(_) => {
                crate::logging::debug!(error = %broken, "a client connection failed");
                return Self::Silent;
            }
        };
        Self::Farewell(Failure::of(code, message))
    }
}

/// Serves one client until it disconnects, is killed, or the server shuts down.
pub(super) async fn run(
    stream: Stream,
    peer: IpAddr,
    session: Session,
    tls: Arc<Tls>,
    shutdown: CancellationToken,
) {
    let interrupts = Interrupts { killed: session.killed(), shutdown };
    let (bytes_max, timeout) = (handshake::PAYLOAD_BYTES_MAX, HANDSHAKE_TIMEOUT);
    let channel = Channel::new(stream, interrupts, bytes_max, timeout, session.memory());
    let mut connection = Connection {
        channel,
        session,
        capabilities: CapabilityFlags::empty(),
        bindings: BTreeMap::new(),
        peer,
        scramble: Scramble::random(),
        method: AuthMethod::MysqlNativePassword,
    };
    let end = match tokio::time::timeout(HANDSHAKE_TIMEOUT, connection.enter(&tls)).await {
        Ok(Ok(())) => connection.serve().await,
        Ok(Err(end)) => end,
        Err(_elapsed) => End::Silent,
    };
    connection.close(end).await;
}

impl Connection {
    /// Sends the greeting and authenticates the client.
    async fn enter(&mut self, tls: &Tls) -> Result<(), End> {
        let mode = tls.mode(Port::Query);
        let payload = self.greet(tls, mode != TlsMode::Off).await?;
        let (capabilities, credentials) = handshake::response(&payload).map_err(End::Farewell)?;
        self.capabilities = capabilities;
        if !self.channel.is_encrypted() {
            if !tls.admits_plain(Port::Query, self.peer) {
                let message = "Connections using insecure transport are prohibited: this frontend \
                               requires TLS. Switch it on in the client, for example with --ssl";
                return Err(End::Farewell(Failure::of(errors::TLS_REQUIRED, message)));
            }
            tls.note_plain(Port::Query);
        }
        self.session.set_cipher(self.channel.cipher());
        self.method = credentials.method.unwrap_or(AuthMethod::MysqlNativePassword);
        self.authenticate(credentials).await?;
        if self.capabilities.contains(CapabilityFlags::CLIENT_INTERACTIVE) {
            self.session.make_interactive();
        }
        self.channel.allow(PACKET_BYTES_MAX);
        self.put_ok();
        Ok(self.channel.flush().await?)
    }

    /// Sends the greeting. Returns the response of the client, after the TLS handshake if the
    /// client asks for TLS.
    async fn greet(&mut self, tls: &Tls, has_tls: bool) -> Result<BytesMut, End> {
        let Self { channel, session, scramble, peer, .. } = self;
        let version = &session.sessions().settings().version;
        channel.put(|out| handshake::greeting(out, version, session.id(), scramble, has_tls));
        channel.flush().await?;
        let payload = channel.read(HANDSHAKE_TIMEOUT).await?;
        if !has_tls || !handshake::asks_for_tls(&payload) {
            return Ok(payload);
        }
        if let Err(broken) = channel.start_tls(tls).await {
            if let Broken::Socket(error) = &broken {
                tls.note_refused(Port::Query, *peer, error);
            }
            return Err(broken.into());
        }
        Ok(channel.read(HANDSHAKE_TIMEOUT).await?)
    }

    /// Checks the credentials of a client. If they are accepted, resets the session and selects the
    /// database and the character set that the client has named.
    pub async fn authenticate(&mut self, credentials: Credentials) -> Result<(), End> {
        let Credentials { user, database, answer, collation, .. } = credentials;
        let login = self.log_in(&user, answer).await.and_then(|login| {
            self.session.count_for(&login).map(|()| login).map_err(End::Farewell)
        });
        let audit = self.session.sessions().audit();
        match &login {
            Ok(login) => audit.login(self.peer, &user, Ok(login)),
            Err(End::Farewell(failure)) => audit.login(self.peer, &user, Err(failure)),
            Err(End::Silent) => {}
        }
        self.session.admit(login?);
        self.channel.charge_to(self.session.memory(), self.session.user_memory());
        self.bindings.clear();
        if let Some(database) = database {
            self.session.use_database(&database).await.map_err(End::Farewell)?;
        }
        self.session.set_collation(collation);
        Ok(())
    }

    /// Executes commands until the connection ends.
    async fn serve(&mut self) -> End {
        // Ends when the client disconnects, on KILL, after the idle timeout, or when the server
        // shuts down.
        loop {
            let payload = match self.next().await {
                Ok(payload) => payload,
                Err(end) => return end,
            };
            let done = match Command::decode(&payload) {
                Ok(command) => self.handle(command).await,
                Err(failure) => {
                    self.put_error(&failure);
                    Ok(())
                }
            };
            if let Err(end) = done {
                return end;
            }
            if let Err(broken) = self.channel.flush().await {
                return broken.into();
            }
            self.session.forget_answer();
            if self.session.is_released() {
                return End::Silent;
            }
        }
    }

    /// Waits for the next command.
    async fn next(&mut self) -> Result<BytesMut, End> {
        let Self { channel, session, .. } = self;
        channel.expect_progress(session.read_timeout(), session.write_timeout());
        channel.restart();
        channel.read(session.idle_timeout()).await.map_err(|broken| {
            if !matches!(broken, Broken::Violation(_)) {
                // A partly received command is discarded, together with its sequence numbers.
                channel.restart();
            }
            broken.into()
        })
    }

    async fn close(mut self, end: End) {
        if let End::Farewell(failure) = end {
            self.put_error(&failure);
        }
        let Self { channel, session, .. } = self;
        // Frees the session's slot before waiting for the client to read the last data.
        drop(session);
        channel.close().await;
    }

    pub fn put_ok(&mut self) {
        let tail = self.tail(true);
        self.channel.put(|out| tail.ok(out, 0));
    }

    pub fn put_error(&mut self, failure: &Failure) {
        self.channel.put(|out| reply::error(out, failure, self.capabilities));
    }

    /// Returns the trailer of the next reply. If the reply ends with an OK packet, the trailer has
    /// the changes of the session. Other packets cannot carry them, so they wait for the next OK
    /// packet.
    pub fn tail(&mut self, ends_with_ok: bool) -> Tail {
        let mut status = StatusFlags::empty();
        status.set(StatusFlags::SERVER_STATUS_AUTOCOMMIT, self.session.autocommit());
        status.set(StatusFlags::SERVER_STATUS_IN_TRANS, self.session.in_transaction());
        Tail {
            capabilities: self.capabilities,
            status,
            warnings: u16::try_from(self.session.warning_count()).unwrap_or(u16::MAX),
            changes: if ends_with_ok { self.session.take_changes() } else { Changes::default() },
            info: String::new(),
        }
    }
}
