//! Encoding of OK, error and EOF packets.
//!
//! `mysql_common` can decode OK packets but not encode them.

use mysql_common::constants::{CapabilityFlags, SessionStateType, StatusFlags};
use mysql_common::io::BufMutExt;
use mysql_common::packets::session_state_change::{Schema, SystemVariable};
use mysql_common::packets::{ErrPacket, ServerError, SqlState};
use mysql_common::proto::MySerialize;
use quorate_wire::Failure;

use crate::session::Changes;

/// The first byte of an OK packet.
pub(super) const OK: u8 = 0x00;
/// The first byte of a packet that ends columns or rows.
pub(super) const END: u8 = 0xfe;

/// The trailer of a reply: status, warnings and session changes.
#[derive(Debug, Clone)]
pub(super) struct Tail {
    pub capabilities: CapabilityFlags,
    pub status: StatusFlags,
    pub warnings: u16,
    pub changes: Changes,
    /// The line that a terminal shows below "Query OK". Usually empty.
    pub info: String,
}

impl Tail {
    /// Writes an OK packet.
    pub fn ok(&self, out: &mut Vec<u8>, affected: u64) {
        self.write(out, OK, affected);
    }

    /// Writes the packet that ends the rows: an OK packet with another first byte, or an EOF packet
    /// for clients that do not support this.
    pub fn end(&self, out: &mut Vec<u8>) {
        if self.capabilities.contains(CapabilityFlags::CLIENT_DEPRECATE_EOF) {
            self.write(out, END, 0);
        } else {
            self.eof(out);
        }
    }

    /// Writes an EOF packet, which ends the columns for clients that require it.
    pub fn eof(&self, out: &mut Vec<u8>) {
        out.push(END);
        out.extend_from_slice(&self.warnings.to_le_bytes());
        out.extend_from_slice(&self.status.bits().to_le_bytes());
    }

    fn write(&self, out: &mut Vec<u8>, kind: u8, affected: u64) {
        let tracked = self.capabilities.contains(CapabilityFlags::CLIENT_SESSION_TRACK);
        let state = if tracked { session_state(&self.changes) } else { Vec::new() };
        let mut status = self.status;
        status.set(StatusFlags::SERVER_SESSION_STATE_CHANGED, !state.is_empty());
        out.push(kind);
        out.put_lenenc_int(affected);
        // The last insert id is always 0: there are no generated ids.
        out.put_lenenc_int(0);
        out.extend_from_slice(&status.bits().to_le_bytes());
        out.extend_from_slice(&self.warnings.to_le_bytes());
        if !state.is_empty() || !self.info.is_empty() {
            // MySQL's server sends the length to all clients, although its manual says otherwise.
            out.put_lenenc_str(self.info.as_bytes());
        }
        if !state.is_empty() {
            out.put_lenenc_str(&state);
        }
    }
}

/// Writes an error packet. Its SQLSTATE is left out as long as no capabilities are negotiated.
pub(super) fn error(out: &mut Vec<u8>, failure: &Failure, capabilities: CapabilityFlags) {
    // An SQLSTATE has five characters. If a module returns another length, the general SQLSTATE is
    // sent.
    let state = failure.sqlstate.as_bytes().try_into().unwrap_or(*b"HY000");
    let state = (!capabilities.is_empty()).then(|| SqlState::new(state));
    let message = failure.message.as_bytes();
    ErrPacket::Error(ServerError::new(failure.code, state, message)).serialize(out);
}

/// Encodes session changes for an OK packet.
fn session_state(changes: &Changes) -> Vec<u8> {
    let mut out = Vec::new();
    if let Some(database) = &changes.database {
        let schema = Schema::new(database.as_bytes());
        put_state(&mut out, SessionStateType::SESSION_TRACK_SCHEMA, &schema);
    }
    if let Some(lsn) = changes.last_lsn {
        let variable = SystemVariable::new(&b"last_lsn"[..], lsn.to_string().into_bytes());
        put_state(&mut out, SessionStateType::SESSION_TRACK_SYSTEM_VARIABLES, &variable);
    }
    out
}

fn put_state(out: &mut Vec<u8>, kind: SessionStateType, state: &impl MySerialize) {
    let mut bytes = Vec::new();
    state.serialize(&mut bytes);
    out.push(kind.into());
    out.put_lenenc_str(&bytes);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tail(capabilities: CapabilityFlags) -> Tail {
        Tail {
            capabilities,
            status: StatusFlags::SERVER_STATUS_AUTOCOMMIT,
            warnings: 1,
            info: String::new(),
            changes: Changes { database: Some("d".to_owned()), last_lsn: "1:7".parse().ok() },
        }
    }

    fn written(write: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
        let mut out = Vec::new();
        write(&mut out);
        out
    }

    #[test]
    fn a_failure_with_an_odd_sqlstate_gets_the_general_one() {
        let failure = Failure::new(1064, "4", "no");
        let negotiated = CapabilityFlags::CLIENT_PROTOCOL_41;
        assert_eq!(written(|out| error(out, &failure, negotiated)), b"\xff\x28\x04#HY000no");
        let none = CapabilityFlags::empty();
        assert_eq!(written(|out| error(out, &failure, none)), b"\xff\x28\x04no");
    }

    #[test]
    fn session_state_is_told_to_clients_that_track_it() {
        let tail = tail(CapabilityFlags::CLIENT_SESSION_TRACK);
        let state = b"\x01\x02\x01d\x00\x0d\x08last_lsn\x031:7";
        let head = [0, 5, 0, 2, 0x40, 1, 0, 0, state.len() as u8];
        assert_eq!(written(|out| tail.ok(out, 5)), [&head[..], state].concat());
    }

    #[test]
    fn other_clients_get_the_short_form() {
        let tail = tail(CapabilityFlags::empty());
        assert_eq!(written(|out| tail.ok(out, 300)), [0, 0xfc, 0x2c, 1, 0, 2, 0, 1, 0]);
        assert_eq!(written(|out| tail.end(out)), [0xfe, 1, 0, 2, 0]);
    }
}
