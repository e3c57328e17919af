//! The exchange by which a client shows that it knows its password.
//!
//! The client's response to the greeting may already contain its answer for
//! `mysql_native_password`. If the account needs the other method, or the client prefers it, the
//! server asks the client once to switch. Clients refuse a second request.
//!
//! With `caching_sha2_password`, a frontend that has seen the password accepts the answer to a
//! scramble. Otherwise the client sends the password: in clear text over TLS, or else encrypted
//! with the frontend's RSA key, which the client can request. The user of an identity provider
//! sends its token in the same way, over TLS only.

use std::sync::Arc;

use bytes::BytesMut;
use mysql_common::constants::CapabilityFlags;
use quorate_sql::AuthMethod;
use quorate_wire::{Failure, errors};

use super::{Connection, End, HANDSHAKE_TIMEOUT};
use crate::access::{Attempt, Login, Logins, Scramble, is_external_name};
use crate::mysql::handshake;

/// The first byte of a packet with further data of `caching_sha2_password`.
const MORE_DATA: u8 = 1;
/// The client's request for the RSA key.
const KEY_REQUEST: u8 = 2;
/// The answer to a scramble was accepted. An OK packet follows.
const ACCEPTED: u8 = 3;
/// The client must send the password.
const PASSWORD_REQUEST: u8 = 4;

impl Connection {
    /// Lets a client log in. `answer` is its answer to the last scramble for
    /// `mysql_native_password`, if it has given one.
    pub(super) async fn log_in(
        &mut self,
        user: &str,
        mut answer: Option<Vec<u8>>,
    ) -> Result<Login, End> {
        let logins = Arc::clone(self.session.sessions().logins());
        if is_external_name(user) {
            return self.log_in_external(&logins, user).await;
        }
        let begun = self.channel.while_open(logins.begin(user, self.peer)).await?;
        let attempt = begun.map_err(End::Farewell)?;
        // A client with neither name nor secret has no token to ask for.
        if user.is_empty() && answer.as_ref().is_some_and(Vec::is_empty) {
            return attempt.with_password(b"").await.map_err(End::Farewell);
        }
        let mut can_switch = self.capabilities.contains(CapabilityFlags::CLIENT_PLUGIN_AUTH);
        loop {
            let method = attempt.method(self.method);
            let login = match (method, answer.take()) {
                (AuthMethod::MysqlNativePassword, Some(answer)) => {
                    self.check_answer(&logins, &attempt, &answer).await
                }
                _ if !can_switch => Err(too_old(method)),
                (AuthMethod::MysqlNativePassword, None) => {
                    can_switch = false;
                    // An answer to an earlier scramble may have been recorded.
                    self.scramble = Scramble::random();
                    let answer = self.switch(method, self.scramble).await?;
                    self.check_answer(&logins, &attempt, &answer).await
                }
                (AuthMethod::CachingSha2Password, _) => {
                    can_switch = false;
                    self.exchange(&logins, &attempt).await?
                }
            };
            // A refusal is decided on a refreshed state, in which the account may need the other
            // method.
            if login.is_ok() || !can_switch || attempt.method(self.method) == method {
                return login.map_err(End::Farewell);
            }
        }
    }

    /// Lets the user of an identity provider log in, with its token as the password.
    async fn log_in_external(&mut self, logins: &Logins, user: &str) -> Result<Login, End> {
        let method = AuthMethod::CachingSha2Password;
        if !self.channel.is_encrypted() {
            let message = "The token of an identity provider is accepted over TLS only. Switch it \
                           on in the client, for example with --ssl";
            return Err(End::Farewell(Failure::of(errors::TLS_REQUIRED, message)));
        }
        if !self.capabilities.contains(CapabilityFlags::CLIENT_PLUGIN_AUTH) {
            return Err(End::Farewell(too_old(method)));
        }
        let mut data = self.switch(method, Scramble::random()).await?;
        // A client without a password expects no further request.
        if !matches!(data[..], [] | [0]) {
            self.channel.put(|out| out.extend([MORE_DATA, PASSWORD_REQUEST]));
            data = self.ask().await?;
        }
        let token = data[..].split(|byte| *byte == 0).next().unwrap_or_default();
        let token = String::from_utf8_lossy(token);
        logins.with_named_token(user, &token, self.peer).await.map_err(End::Farewell)
    }

    async fn check_answer(
        &mut self,
        logins: &Logins,
        attempt: &Attempt<'_>,
        answer: &[u8],
    ) -> Result<Login, Failure> {
        match answer {
            [] => self.without_password(logins, attempt).await,
            answer => attempt.with_answer(self.scramble, answer).await,
        }
    }

    /// Lets a client log in that has sent no password. A certificate with its name is enough.
    async fn without_password(
        &mut self,
        logins: &Logins,
        attempt: &Attempt<'_>,
    ) -> Result<Login, Failure> {
        let user = attempt.user();
        let certificate = self.channel.certificate();
        match certificate.is_some_and(|certificate| certificate.user() == Some(user)) {
            true => logins.with_certificate(user, self.peer).await,
            false => attempt.with_password(b"").await,
        }
    }

    /// Runs the method `caching_sha2_password`.
    async fn exchange(
        &mut self,
        logins: &Logins,
        attempt: &Attempt<'_>,
    ) -> Result<Result<Login, Failure>, End> {
        let scramble = Scramble::random();
        let answer = self.switch(AuthMethod::CachingSha2Password, scramble).await?;
        if matches!(answer[..], [] | [0]) {
            return Ok(self.without_password(logins, attempt).await);
        }
        if let Some(login) = attempt.with_known_password(&scramble, &answer) {
            self.channel.put(|out| out.extend([MORE_DATA, ACCEPTED]));
            return Ok(Ok(login));
        }
        self.channel.put(|out| out.extend([MORE_DATA, PASSWORD_REQUEST]));
        let mut data = self.ask().await?;
        if self.channel.is_encrypted() {
            let password = data[..].split(|byte| *byte == 0).next().unwrap_or_default();
            if attempt.user().is_empty() {
                return Ok(logins.with_token(&String::from_utf8_lossy(password), self.peer).await);
            }
            return Ok(attempt.with_password(password).await);
        }
        if data[..] == [KEY_REQUEST] {
            let key = logins.public_key().await.map_err(End::Farewell)?;
            self.channel.put(|out| {
                out.push(MORE_DATA);
                out.extend_from_slice(key.as_bytes());
            });
            data = self.ask().await?;
        }
        let decrypted = logins.decrypt(data.to_vec(), scramble).await.map_err(End::Farewell)?;
        // MariaDB's client sends the password itself if it has wanted TLS, even if it got none.
        // Other data that cannot be decrypted counts as a wrong password.
        let clear = data.strip_suffix(&[0]).unwrap_or(&data[..]);
        Ok(attempt.with_password(decrypted.as_deref().unwrap_or(clear)).await)
    }

    /// Asks the client to answer a scramble with this method, and returns the answer.
    async fn switch(&mut self, method: AuthMethod, scramble: Scramble) -> Result<BytesMut, End> {
        self.channel.put(|out| handshake::switch(out, method, &scramble));
        self.ask().await
    }

    /// Sends the output buffer and receives the client's answer.
    async fn ask(&mut self) -> Result<BytesMut, End> {
        self.channel.flush().await?;
        Ok(self.channel.read(HANDSHAKE_TIMEOUT).await?)
    }
}

/// Returns the error for a client that knows only `mysql_native_password`, with the text of MySQL.
fn too_old(method: AuthMethod) -> Failure {
    let message = format!(
        "Client does not support authentication protocol requested by server; consider upgrading \
         MySQL client. The user needs the method {}",
        method.keyword()
    );
    Failure::of(errors::OLD_CLIENT, message)
}
