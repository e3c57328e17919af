//! Packets of the authentication: the greeting, the client's response, and requests to switch to
//! another method.
//!
//! The greeting offers `mysql_native_password`, which all drivers know. Clients respond with this
//! method if they can, and otherwise with one of their own, such as `caching_sha2_password`. The
//! `login` module then decides by the account.

use mysql_common::constants::{CapabilityFlags, StatusFlags};
use mysql_common::io::ParseBuf;
use mysql_common::packets::{AuthPlugin, AuthSwitchRequest, HandshakePacket, HandshakeResponse};
use mysql_common::proto::MySerialize;
use quorate_sql::AuthMethod;
use quorate_wire::{Failure, errors};

use crate::access::{Scramble, USER_BYTES_MAX};

/// The maximum payload size before authentication, in bytes. Leaves room for 64 KiB of connection
/// attributes.
pub(super) const PAYLOAD_BYTES_MAX: usize = 128 << 10;

const PROTOCOL_VERSION: u8 = 10;
/// The collation `utf8mb4_general_ci`, which old clients know too.
const COLLATION: u8 = 45;
/// The size of a request for TLS, in bytes. It is a response that ends before the user name.
const TLS_REQUEST_BYTES: usize = 32;

/// The capabilities that the server offers to clients.
const OFFERED: CapabilityFlags = CapabilityFlags::CLIENT_LONG_PASSWORD
    .union(CapabilityFlags::CLIENT_FOUND_ROWS)
    .union(CapabilityFlags::CLIENT_LONG_FLAG)
    .union(CapabilityFlags::CLIENT_CONNECT_WITH_DB)
    .union(CapabilityFlags::CLIENT_IGNORE_SPACE)
    .union(CapabilityFlags::CLIENT_PROTOCOL_41)
    .union(CapabilityFlags::CLIENT_INTERACTIVE)
    .union(CapabilityFlags::CLIENT_TRANSACTIONS)
    .union(CapabilityFlags::CLIENT_SECURE_CONNECTION)
    .union(CapabilityFlags::CLIENT_MULTI_STATEMENTS)
    .union(CapabilityFlags::CLIENT_MULTI_RESULTS)
    .union(CapabilityFlags::CLIENT_PS_MULTI_RESULTS)
    .union(CapabilityFlags::CLIENT_PLUGIN_AUTH)
    .union(CapabilityFlags::CLIENT_CONNECT_ATTRS)
    .union(CapabilityFlags::CLIENT_PLUGIN_AUTH_LENENC_CLIENT_DATA)
    .union(CapabilityFlags::CLIENT_SESSION_TRACK)
    .union(CapabilityFlags::CLIENT_DEPRECATE_EOF);

/// The credentials in a client's response.
#[derive(PartialEq, Eq)]
pub(super) struct Credentials {
    pub user: String,
    pub database: Option<String>,
    /// The method of the client, if the server supports it.
    pub method: Option<AuthMethod>,
    /// The answer to the last scramble for `mysql_native_password`. `None` if the client has not
    /// answered with this method.
    pub answer: Option<Vec<u8>>,
    /// The number of the client's collation, which also stands for a character set. 0 if the client
    /// has named none.
    pub collation: u16,
}

/// Writes the greeting, which is the first packet of a connection.
pub(super) fn greeting(
    out: &mut Vec<u8>,
    version: &str,
    connection_id: u64,
    scramble: &Scramble,
    has_tls: bool,
) {
    let mut offered = OFFERED;
    offered.set(CapabilityFlags::CLIENT_SSL, has_tls);
    let mut head = [0; 8];
    head.copy_from_slice(&scramble.0[..8]);
    HandshakePacket::new(
        PROTOCOL_VERSION,
        version.as_bytes(),
        // Connection ids have 32 bits.
        connection_id as u32,
        head,
        Some(terminated(&scramble.0[8..])),
        offered,
        COLLATION,
        StatusFlags::SERVER_STATUS_AUTOCOMMIT,
        Some(AuthMethod::MysqlNativePassword.keyword().as_bytes()),
    )
    .serialize(out);
}

/// Writes a request to answer another scramble, with this method.
pub(super) fn switch(out: &mut Vec<u8>, method: AuthMethod, scramble: &Scramble) {
    let name = method.keyword().as_bytes();
    AuthSwitchRequest::new(name, terminated(&scramble.0)).serialize(out);
}

/// Returns whether the client's response to the greeting asks for TLS. The response itself then
/// follows the TLS handshake.
pub(super) fn asks_for_tls(payload: &[u8]) -> bool {
    payload.len() == TLS_REQUEST_BYTES
        && capabilities(payload).contains(CapabilityFlags::CLIENT_SSL)
}

/// Decodes the client's response to the greeting. Returns the capabilities that client and server
/// share, and the credentials.
///
/// # Errors
/// 1043 if the response is malformed, or if the client is older than MySQL 4.1.
pub(super) fn response(payload: &[u8]) -> Result<(CapabilityFlags, Credentials), Failure> {
    let flags = capabilities(payload);
    if !flags.contains(CapabilityFlags::CLIENT_PROTOCOL_41) {
        return Err(bad_handshake("the client must support the protocol of MySQL 4.1 or later"));
    }
    if asks_for_tls(payload) {
        return Err(bad_handshake("this frontend has no certificate for TLS"));
    }
    let response: HandshakeResponse<'_> =
        ParseBuf(payload).parse(()).map_err(|_| bad_handshake("malformed response"))?;
    let method = response.auth_plugin().map_or(Some(AuthMethod::MysqlNativePassword), method);
    let answer = method == Some(AuthMethod::MysqlNativePassword);
    let credentials = Credentials {
        user: user_name(response.user())?,
        database: response.db_name().filter(|name| !name.is_empty()).map(text).transpose()?,
        method,
        answer: answer.then(|| response.scramble_buf().to_vec()),
        collation: response.collation().into(),
    };
    Ok((flags & OFFERED, credentials))
}

/// Decodes COM_CHANGE_USER. The payload includes the command byte.
///
/// # Errors
/// 1043 if the payload is malformed.
pub(super) fn change_user(
    payload: &[u8],
    capabilities: CapabilityFlags,
) -> Result<Credentials, Failure> {
    // `mysql_common` only has this packet for clients, without access to its fields.
    let mut rest = ParseBuf(payload.get(1..).unwrap_or_default());
    let user = user_name(rest.eat_null_str())?;
    let Some(answer) = rest.checked_eat_u8_str() else {
        return Err(bad_handshake("malformed COM_CHANGE_USER"));
    };
    let database = rest.eat_null_str();
    let database = (!database.is_empty()).then(|| text(database)).transpose()?;
    let collation = rest.checked_eat_u16_le().unwrap_or_default();
    // Clients that can switch to another method are always asked to, as MySQL does: drivers differ
    // in the scramble that they answer here.
    let can_switch = capabilities.contains(CapabilityFlags::CLIENT_PLUGIN_AUTH);
    let answer = (!can_switch).then(|| answer.to_vec());
    Ok(Credentials { user, database, method: None, answer, collation })
}

/// Returns the method that a client names, if the server supports it.
fn method(plugin: &AuthPlugin<'_>) -> Option<AuthMethod> {
    match plugin {
        AuthPlugin::MysqlNativePassword => Some(AuthMethod::MysqlNativePassword),
        AuthPlugin::CachingSha2Password => Some(AuthMethod::CachingSha2Password),
        // Some clients leave the name out when they follow the greeting.
        plugin if plugin.as_bytes().is_empty() => Some(AuthMethod::MysqlNativePassword),
        _ => None,
    }
}

fn capabilities(payload: &[u8]) -> CapabilityFlags {
    let flags = payload.first_chunk().map(|bytes| u32::from_le_bytes(*bytes)).unwrap_or_default();
    CapabilityFlags::from_bits_truncate(flags)
}

fn terminated(scramble: &[u8]) -> Vec<u8> {
    scramble.iter().copied().chain([0]).collect()
}

fn user_name(bytes: &[u8]) -> Result<String, Failure> {
    match bytes.len() > USER_BYTES_MAX {
        true => Err(bad_handshake("the user name is too long")),
        false => text(bytes),
    }
}

fn text(bytes: &[u8]) -> Result<String, Failure> {
    String::from_utf8(bytes.to_vec()).map_err(|_| bad_handshake("a name is not UTF-8"))
}

fn bad_handshake(reason: &str) -> Failure {
    Failure::of(errors::BAD_HANDSHAKE, format!("Bad handshake: {reason}"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn old_clients_are_refused_and_tls_without_a_certificate() {
        let code = |payload: &[u8]| response(payload).err().map(|failure| failure.code);
        assert_eq!(code(&[0; 32]), Some(1043));
        let flags = CapabilityFlags::CLIENT_PROTOCOL_41 | CapabilityFlags::CLIENT_SSL;
        let mut request = flags.bits().to_le_bytes().to_vec();
        request.resize(TLS_REQUEST_BYTES, 0);
        assert!(asks_for_tls(&request));
        assert_eq!(code(&request), Some(1043));
        // After the TLS handshake, the response has the same capabilities.
        request.extend_from_slice(b"jack\0\0");
        assert!(!asks_for_tls(&request));
        assert_eq!(code(&request), None);
    }

    proptest! {
        #[test]
        fn hostile_answers_never_panic(
            flags in any::<u32>(),
            rest in prop::collection::vec(any::<u8>(), 0..200),
        ) {
            let mut payload = (flags | 0x200).to_le_bytes().to_vec();
            payload.extend(rest);
            let _answer = response(&payload);
            payload.insert(0, 0x11);
            let _change = change_user(&payload, CapabilityFlags::from_bits_truncate(flags));
        }
    }
}
