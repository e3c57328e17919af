//! A TLS handshake in memory, between two configurations of one frontend.

use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, Connection, Error, ServerConfig, ServerConnection};

/// Maximum number of round trips. A handshake has two, or three if the server asks for another key.
const TRIPS_MAX: usize = 8;

/// Lets a client call a server under a name, until each side has accepted the other.
///
/// # Errors
/// The reason of the side that refuses the other.
pub(super) fn shake_hands(
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
    name: ServerName<'static>,
) -> Result<(), Error> {
    let mut client = Connection::from(ClientConnection::new(client, name)?);
    let mut server = Connection::from(ServerConnection::new(server)?);
    for _ in 0..TRIPS_MAX {
        deliver(&mut client, &mut server)?;
        deliver(&mut server, &mut client)?;

        // With TLS 1.3 the client is done before the server has judged its certificate.
        if !client.is_handshaking() && !server.is_handshaking() {
            return Ok(());
        }
    }
    Err(Error::HandshakeNotComplete)
}

/// Passes on all that one side wants to send.
fn deliver(sender: &mut Connection, receiver: &mut Connection) -> Result<(), Error> {
    let general = |error: std::io::Error| Error::General(error.to_string());
    let mut sent = Vec::new();
    while sender.wants_write() {
        sender.write_tls(&mut sent).map_err(general)?;
    }

    let mut unread = sent.as_slice();
    while !unread.is_empty() {
        if receiver.read_tls(&mut unread).map_err(general)? == 0 {
            return Err(Error::HandshakeNotComplete);
        }
        receiver.process_new_packets()?;
    }
    Ok(())
}
