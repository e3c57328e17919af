//! All commands that the log can hold. [`Action`] and its parts are public and cannot grow, so each
//! later family of commands gets a tag here.

use bytes::Bytes;
use quorate_wire::{Codec, DecodeError, Reader, Writer, codec, versioned};

use super::call_batch::BatchCommand;
use super::caller::Caller;
use super::command::Action;
use super::ids::{ModuleDigest, RequestId};
use super::timekeeping::ClockCommand;

/// The tag before a [`ClockCommand`]. An [`Action`] has lower ones.
const CLOCK: u8 = 2;
/// The tag before a [`KeyedCommand`].
const KEYED: u8 = 3;
/// The tag before a [`KeyedCommand`] whose key has a floor. The floor comes first.
const KEYED_WITH_FLOOR: u8 = 4;
/// The tag before a [`BatchCommand`].
const BATCH: u8 = 5;

/// The twin of [`Command`](super::Command), with the same bytes for an [`Action`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AnyCommand {
    pub request: RequestId,
    pub floor: u64,
    pub caller: Caller,
    pub action: AnyAction,
}
versioned!(struct AnyCommand { 1 = { request, floor, caller, action } });

/// The operation of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AnyAction {
    /// One of those that release 0.3.0 has.
    Plain(Action),
    /// It needs level 7.
    Clock(ClockCommand),
    /// It needs level 7, as every module does that asks for keys. A floor needs level 9.
    Keyed(KeyedCommand),
    /// It needs level 9.
    Batch(BatchCommand),
}

/// The `Idempotency-Key` of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdempotencyKey {
    pub text: String,
    /// The hash of the request's method, path, query and body.
    pub request: [u8; 32],
    /// The `Idempotency-Floor` of the request: the client has the answers of all its numbered keys
    /// below this number.
    pub floor: Option<u64>,
}
codec!(struct IdempotencyKey { text, request, floor });

impl IdempotencyKey {
    /// Returns the client and the number of a key such as `f81d4fae.17`. Each number has one
    /// spelling, so that two keys never share an answer.
    pub fn client_and_number(&self) -> Option<(&str, u64)> {
        let (client, digits) = self.text.rsplit_once('.')?;
        let is_plain = digits == "0" || digits.starts_with(|first| matches!(first, '1'..='9'));
        // `parse` alone would also take `+17` and `017`.
        if !is_plain || client.is_empty() {
            return None;
        }
        Some((client, digits.parse().ok()?))
    }
}

/// A command of a module that runs only if its user has not used the key before.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyedCommand {
    pub key: IdempotencyKey,
    /// True if the frontend evaluates the request again after a conflict, which is no answer then.
    pub may_repeat: bool,
    pub digest: ModuleDigest,
    pub payload: Bytes,
}

impl KeyedCommand {
    /// Returns the command without its key.
    pub fn action(&self) -> Action {
        Action::Module { digest: self.digest, payload: self.payload.clone() }
    }

    /// Writes the tag and the command. Without a floor, these are the bytes of level 7.
    fn encode_with_tag(&self, out: &mut Writer) {
        let Self { key: IdempotencyKey { text, request, floor }, may_repeat, digest, payload } =
            self;
        out.byte(if floor.is_some() { KEYED_WITH_FLOOR } else { KEYED });
        if let Some(floor) = floor {
            floor.encode(out);
        }
        text.encode(out);
        request.encode(out);
        may_repeat.encode(out);
        digest.encode(out);
        payload.encode(out);
    }

    fn decode_with_tag(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let floor =
            if input.byte()? == KEYED_WITH_FLOOR { Some(u64::decode(input)?) } else { None };
        let (text, request) = Codec::decode(input)?;
        let (may_repeat, digest, payload) = Codec::decode(input)?;
        Ok(Self { key: IdempotencyKey { text, request, floor }, may_repeat, digest, payload })
    }
}

impl Codec for AnyAction {
    fn encode(&self, out: &mut Writer) {
        match self {
            Self::Plain(action) => action.encode(out),
            Self::Clock(command) => {
                out.byte(CLOCK);
                command.encode(out);
            }
            Self::Keyed(command) => command.encode_with_tag(out),
            Self::Batch(command) => {
                out.byte(BATCH);
                command.encode(out);
            }
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match input.rest().first() {
            Some(&CLOCK) => input.byte().and_then(|_| Codec::decode(input)).map(Self::Clock),
            Some(&(KEYED | KEYED_WITH_FLOOR)) => {
                KeyedCommand::decode_with_tag(input).map(Self::Keyed)
            }
            Some(&BATCH) => input.byte().and_then(|_| Codec::decode(input)).map(Self::Batch),
            _ => Action::decode(input).map(Self::Plain),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{Command, HostCommand, Lsn};

    /// A log can be read only as long as these bytes stay the same.
    #[test]
    fn the_bytes_of_the_commands_for_the_clock_are_fixed() {
        for (command, bytes) in [
            (ClockCommand::Pause { age_us: 5, is_leap: true }, &[2, 0, 5, 1][..]),
            (ClockCommand::CountDown { since: Lsn(9), left_us: 7 }, &[2, 1, 9, 7]),
            (ClockCommand::Confirm, &[2, 2]),
            (ClockCommand::Reset, &[2, 3]),
            (ClockCommand::ReviewJobs, &[2, 4]),
        ] {
            assert_eq!(AnyAction::Clock(command).pack(), bytes);
            assert_eq!(AnyAction::unpack(bytes), Ok(AnyAction::Clock(command)));
        }
    }

    #[test]
    fn the_bytes_of_a_command_with_a_key_are_fixed() {
        let key = IdempotencyKey { text: "k".into(), request: [5; 32], floor: None };
        let (digest, payload) = (ModuleDigest([7; 32]), Bytes::from_static(b"p"));
        let action = AnyAction::Keyed(KeyedCommand { key, may_repeat: true, digest, payload });
        let bytes = [&b"\x03\x01k"[..], &[5; 32], &[1], &[7; 32], b"\x01p"].concat();
        assert_eq!(action.pack(), bytes);
        assert_eq!(AnyAction::unpack(&bytes), Ok(action));
    }

    #[test]
    fn the_bytes_of_a_command_with_a_floor_are_fixed() {
        let key = IdempotencyKey { text: "c.9".into(), request: [5; 32], floor: Some(8) };
        let (digest, payload) = (ModuleDigest([7; 32]), Bytes::from_static(b"p"));
        let action = AnyAction::Keyed(KeyedCommand { key, may_repeat: false, digest, payload });
        let bytes = [&b"\x04\x08\x03c.9"[..], &[5; 32], &[0], &[7; 32], b"\x01p"].concat();
        assert_eq!(action.pack(), bytes);
        assert_eq!(AnyAction::unpack(&bytes), Ok(action));
    }

    #[test]
    fn the_number_of_a_key_has_one_spelling() {
        let number = |text: &str| {
            let key = IdempotencyKey { text: text.into(), request: [0; 32], floor: None };
            key.client_and_number().map(|(client, number)| format!("{client} {number}"))
        };
        assert_eq!(["a.b.17", "a.0"].map(number), ["a.b 17", "a 0"].map(|it| Some(it.into())));
        for text in ["17", ".17", "a.", "a.017", "a.+17", "a.1x", "a.18446744073709551616"] {
            assert_eq!(number(text), None, "{text}");
        }
    }

    #[test]
    fn a_released_command_has_the_same_bytes_in_both_types() {
        let (request, floor) = (RequestId { client: 1, sequence: 2 }, 3);
        let (caller, action) = (Caller::root(), Action::Host(HostCommand::Set(Vec::new())));
        let plain = AnyAction::Plain(action.clone());
        let any = AnyCommand { request, floor, caller: caller.clone(), action: plain };
        assert_eq!(any.pack(), Command { request, floor, caller, action }.pack());
    }
}
