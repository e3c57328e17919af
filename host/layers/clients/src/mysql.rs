//! The MySQL server: MySQL and MariaDB clients use it to talk to a [`Session`].
//!
//! A connection has two phases, implemented in `connection`:
//!
//! 1. Authentication: the server sends a greeting, the client may begin TLS and responds, and the
//!    server may ask for another authentication method (`connection/login.rs`). The client has ten
//!    seconds, and packets are limited to 128 KiB. A client that gets no session receives the error
//!    instead of the greeting.
//! 2. Commands, one at a time. The client must begin a command within `wait_timeout`, and send each
//!    piece of 64 KiB within `net_read_timeout`. While a statement runs, the server watches the
//!    socket and cancels the statement if the client disconnects. Results are sent in pieces of 64
//!    KiB. The client must accept each piece within `net_write_timeout`.
//!
//! `KILL` ends a connection in both phases, also while the server waits for the client.
//!
//! `packet` implements the framing without I/O, `channel` sends and receives packets without
//! interpreting them, `command` decodes commands, `reply` and `resultset` encode replies, `column`
//! and `statement` convert values. The `mysql_common` crate encodes and decodes the packets and
//! values that it supports. An invalid command gets an error packet and the connection stays open,
//! unless a packet is too large or out of order. `client` is no part of the server.
//!
//! Commands: QUIT, INIT_DB, QUERY, FIELD_LIST, STATISTICS, PROCESS_KILL, PING,
//! CHANGE_USER, STMT_PREPARE, STMT_EXECUTE, STMT_SEND_LONG_DATA, STMT_CLOSE, STMT_RESET,
//! SET_OPTION, RESET_CONNECTION. Any other command gets error 1047. Not supported: compression,
//! `LOCAL INFILE`, query attributes, and cursors (a request for a cursor gets all rows at once,
//! which the protocol allows).
//!
//! [`Session`]: crate::session::Session

mod channel;
pub mod client;
mod column;
mod command;
mod commands;
mod connection;
mod handshake;
mod packet;
mod reply;
mod resultset;
mod statement;
#[cfg(test)]
mod tests;

use std::io::Write as _;
use std::sync::Arc;

use bytes::BytesMut;
use futures_util::{FutureExt, StreamExt};
use mysql_common::constants::CapabilityFlags;
use quorate_wire::Failure;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::config::Port;
use crate::security::Stream;
use crate::session::{FrontendServices, incoming};

/// Serves MySQL clients until `shutdown` is cancelled.
///
/// Then it accepts no new connections, idle clients get error 1053, and running statements are
/// completed. Returns when the last connection is closed. Dropping the future closes all
/// connections at once.
pub async fn serve(
    listener: TcpListener,
    services: Arc<dyn FrontendServices>,
    shutdown: CancellationToken,
) {
    let mut incoming = incoming(listener, &services, Port::Query).boxed();
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            biased;
            () = shutdown.cancelled() => break,
            Some(ended) = connections.join_next() => report(ended),
            Some(accepted) = incoming.next() => match accepted {
                Ok(connection) => {
                    let address = connection.peer().ip();
                    let (stream, place) = connection.into_parts();
                    match services.sessions().open(address) {
                        Ok(session) => {
                            let (tls, shutdown) = (services.tls(), shutdown.clone());
                            let serving = async move {
                                connection::run(stream, address, session, tls, shutdown).await;
                                drop(place);
                            };
                            connections.spawn(serving.boxed());
                        }
                        Err(failure) => refuse(stream, &failure),
                    }
                }
                Err(error) => crate::logging::warn!(%error, "cannot accept a connection"),
            },
        }
    }
    drop(incoming);
    while let Some(ended) = connections.join_next().await {
        report(ended);
    }
}

fn report(ended: Result<(), tokio::task::JoinError>) {
    if let Err(error) = ended {
        crate::logging::error!(%error, "the task of a MySQL connection panicked");
    }
}

/// Sends an error without waiting for the client. The message fits into the empty send buffer of
/// the socket.
fn refuse(stream: Stream, failure: &Failure) {
    let Stream::Plain(stream) = stream else { return };
    let mut out = BytesMut::new();
    packet::encode(&mut out, &mut 0, |out| reply::error(out, failure, CapabilityFlags::empty()));
    if let Err(error) = stream.into_std().and_then(|mut stream| stream.write_all(&out)) {
        crate::logging::debug!(%error, "cannot send an error to a refused client");
    }
}
