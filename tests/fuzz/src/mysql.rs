//! The decoders of MySQL's packets. They are private to the host, and the host takes long to
//! compile for a fuzzer. So this crate compiles their files itself.
#![allow(dead_code)]

#[path = "../../../host/layers/clients/src/mysql/command.rs"]
pub(crate) mod command;
#[path = "../../../host/layers/clients/src/mysql/handshake.rs"]
mod handshake;
#[path = "../../../host/layers/clients/src/mysql/packet.rs"]
mod packet;
#[path = "../../../host/layers/clients/src/mysql/statement.rs"]
mod statement;

use std::sync::Arc;

use bytes::BytesMut;
use mysql_common::constants::CapabilityFlags;

/// The maximum size of a payload, in bytes.
const PAYLOAD_BYTES_MAX: usize = 256;

/// Stands for the items of the host's layer `access` that the decoders name.
pub mod access {
    pub const USER_BYTES_MAX: usize = 128;
    pub struct Scramble(pub [u8; 20]);
}

/// Stands for the host's limit of memory.
pub mod query {
    pub struct Memory;

    #[derive(Debug)]
    pub struct Held;

    impl Held {
        pub fn none(_: &std::sync::Arc<Memory>) -> Self {
            Self
        }

        pub fn grow(&mut self, _: usize) -> Result<(), quorate_wire::Failure> {
            Ok(())
        }
    }
}

/// Reads packets, a login, a command, and the parameters of a prepared statement. The first byte is
/// the number of parameters.
pub fn mysql(input: &[u8]) {
    let Some((&parameters, payload)) = input.split_first() else { return };
    let (mut decoder, mut received, mut sequence) =
        (packet::Decoder::default(), BytesMut::new(), 0);
    for part in payload.chunks(usize::from(parameters) + 1) {
        received.extend_from_slice(part);
        while let Ok(Some(_)) = decoder.decode(&mut received, &mut sequence, PAYLOAD_BYTES_MAX) {}
        decoder.missing(&received);
    }
    let _ = (handshake::asks_for_tls(payload), handshake::response(payload));
    for capabilities in [CapabilityFlags::empty(), CapabilityFlags::all()] {
        let _ = handshake::change_user(payload, capabilities);
    }
    let _ = command::Command::decode(payload);
    let mut binding = statement::Binding::new(parameters.into());
    let _ = binding.values(payload);
    binding.append(0, payload, &Arc::new(query::Memory));
    let _ = binding.values(payload.get(1..).unwrap_or_default());
}
