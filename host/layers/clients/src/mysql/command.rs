//! Decoding of the commands that a client sends after authentication.

use mysql_common::constants::Command as Code;
use mysql_common::io::ParseBuf;
use quorate_wire::{Failure, errors};

/// A command of a client.
#[derive(Debug, PartialEq)]
pub(super) enum Command<'a> {
    Quit,
    InitDb(&'a str),
    Query(&'a str),
    /// The name of a table, and a pattern for its columns. An empty pattern means all.
    FieldList(&'a str, &'a str),
    Statistics,
    ProcessKill(u64),
    Ping,
    /// The payload with the command byte. It is decoded later, because that needs the client's
    /// capabilities.
    ChangeUser(&'a [u8]),
    ResetConnection,
    SetMultiStatements(bool),
    Prepare(&'a str),
    /// The statement id, and the payload after it.
    Execute(u32, &'a [u8]),
    /// Statement id, parameter index, and a part of the value. Has no reply.
    SendLongData(u32, u16, &'a [u8]),
    /// The statement id. Has no reply.
    Close(u32),
    ResetStatement(u32),
}

impl<'a> Command<'a> {
    /// Decodes a payload.
    ///
    /// # Errors
    /// 1047 for an unsupported command, 1300 for text that is not UTF-8, 1835 for a truncated
    /// payload.
    pub fn decode(payload: &'a [u8]) -> Result<Self, Failure> {
        let Some((&code, body)) = payload.split_first() else {
            return Err(malformed());
        };
        let mut rest = ParseBuf(body);
        let is = |command: Code| code == command as u8;
        Ok(if is(Code::COM_QUERY) {
            Self::Query(text(body)?)
        } else if is(Code::COM_STMT_EXECUTE) {
            Self::Execute(rest.checked_eat_u32_le().ok_or_else(malformed)?, rest.0)
        } else if is(Code::COM_STMT_PREPARE) {
            Self::Prepare(text(body)?)
        } else if is(Code::COM_STMT_CLOSE) {
            Self::Close(rest.checked_eat_u32_le().ok_or_else(malformed)?)
        } else if is(Code::COM_STMT_RESET) {
            Self::ResetStatement(rest.checked_eat_u32_le().ok_or_else(malformed)?)
        } else if is(Code::COM_STMT_SEND_LONG_DATA) {
            let statement = rest.checked_eat_u32_le().ok_or_else(malformed)?;
            let parameter = rest.checked_eat_u16_le().ok_or_else(malformed)?;
            Self::SendLongData(statement, parameter, rest.0)
        } else if is(Code::COM_PING) {
            Self::Ping
        } else if is(Code::COM_QUIT) {
            Self::Quit
        } else if is(Code::COM_INIT_DB) {
            Self::InitDb(text(body)?)
        } else if is(Code::COM_FIELD_LIST) {
            let (table, pattern) = text(body)?.split_once('\0').ok_or_else(malformed)?;
            Self::FieldList(table, pattern)
        } else if is(Code::COM_STATISTICS) {
            Self::Statistics
        } else if is(Code::COM_PROCESS_KILL) {
            Self::ProcessKill(rest.checked_eat_u32_le().ok_or_else(malformed)?.into())
        } else if is(Code::COM_CHANGE_USER) {
            Self::ChangeUser(payload)
        } else if is(Code::COM_RESET_CONNECTION) {
            Self::ResetConnection
        } else if is(Code::COM_SET_OPTION) {
            match rest.checked_eat_u16_le().ok_or_else(malformed)? {
                // MYSQL_OPTION_MULTI_STATEMENTS_ON and _OFF.
                0 => Self::SetMultiStatements(true),
                1 => Self::SetMultiStatements(false),
                _ => return Err(unknown()),
            }
        } else {
            return Err(unknown());
        })
    }
}

/// Returns the error for a payload that is truncated or contains invalid data.
pub(super) fn malformed() -> Failure {
    Failure::of(errors::MALFORMED, "Malformed communication packet")
}

fn unknown() -> Failure {
    Failure::of(errors::UNKNOWN_COMMAND, "Unknown command")
}

/// The number of invalid bytes that the error for non-UTF-8 text shows, as in MySQL.
const INVALID_BYTES_QUOTED: usize = 6;

fn text(bytes: &[u8]) -> Result<&str, Failure> {
    std::str::from_utf8(bytes).map_err(|error| {
        let invalid = bytes[error.valid_up_to()..].iter().take(INVALID_BYTES_QUOTED);
        let quoted: String = invalid.map(|byte| format!("\\x{byte:02X}")).collect();
        Failure::of(errors::INVALID_UTF8, format!("Invalid utf8mb4 character string: '{quoted}'"))
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn commands_not_offered_are_never_taken_for_others() {
        // COM_SLEEP, _CREATE_DB, _BINLOG_DUMP, _STMT_FETCH, _STMT_BULK_EXECUTE, and an unassigned
        // code.
        for code in [0, 5, 18, 28, 0xfa, 0xff] {
            assert_eq!(Command::decode(&[code, 0, 0, 0, 0]).unwrap_err().code, 1047);
        }
        assert_eq!(Command::decode(&[27, 9, 0]).unwrap_err().code, 1047);
    }

    #[test]
    fn short_payloads_and_texts_that_are_not_utf8_are_refused() {
        for payload in [&[][..], &[23, 1, 0], &[24, 1, 0, 0, 0, 7], &[25], &[12, 1]] {
            assert_eq!(Command::decode(payload).unwrap_err().code, 1835);
        }
        let failure = Command::decode(b"\x03SELECT \xff\xfe").unwrap_err();
        assert_eq!(failure.code, 1300);
        assert!(failure.message.ends_with("'\\xFF\\xFE'"), "{failure}");
    }

    proptest! {
        #[test]
        fn hostile_payloads_never_panic(payload in prop::collection::vec(any::<u8>(), 0..50)) {
            let _command = Command::decode(&payload);
        }
    }
}
