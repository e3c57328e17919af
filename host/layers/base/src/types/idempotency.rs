//! Idempotency keys, and the commands of modules that have one.

use bytes::Bytes;
use quorate_wire::{Codec, DecodeError, Failure, Reader, Writer, codec, errors};

use super::ids::ModuleDigest;

/// The `Idempotency-Key` of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdempotencyKey {
    /// The key as the client has chosen it. Each user has keys of their own.
    pub text: String,
    /// The hash of the request's method, path, query and body.
    pub request: [u8; 32],
    /// The `Idempotency-Floor` of the request: the client has the answers of all its numbered keys
    /// below this number.
    pub floor: Option<u64>,
    /// The place of the command among those of its client. It belongs to level 10.
    pub order: Option<CallOrder>,
}

/// Leaves out the order, which precedes the whole [`Action`](super::Action).
impl Codec for IdempotencyKey {
    fn encode(&self, out: &mut Writer) {
        self.text.encode(out);
        self.request.encode(out);
        self.floor.encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (text, request, floor) = Codec::decode(input)?;
        Ok(Self { text, request, floor, order: None })
    }
}

/// The place of a command among those of its client, by the header `Quorate-Order`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallOrder {
    /// The name that the client has chosen for itself.
    pub client: String,
    /// The number of the request, which rises with each attempt.
    pub request: u64,
    /// The index of the call in its request.
    pub position: u32,
    /// The condition under which the command runs.
    pub role: OrderRole,
}
codec!(struct CallOrder { client, request, position, role });

/// The relation of a command to the earlier calls of its request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OrderRole {
    /// All earlier calls had their final answers when this one began.
    Leads,
    /// The command before this one was still under way, and must have left an answer.
    Follows,
    /// The command does not run. It keeps its request and all earlier ones from running.
    Closes,
}
codec!(enum OrderRole { 0 = Leads, 1 = Follows, 2 = Closes });

impl CallOrder {
    /// Maximum length of the name of a client, in bytes.
    pub const CLIENT_BYTES_MAX: usize = 64;

    /// Reads a header such as `f81d4fae.17`, for the first call of its request.
    pub fn parse(text: &str) -> Option<Self> {
        let (client, digits) = text.split_once('.')?;
        let is_name = client.bytes().all(|byte| byte.is_ascii_graphic());
        if !is_name || !(1..=Self::CLIENT_BYTES_MAX).contains(&client.len()) {
            return None;
        }
        let (client, request) = (client.to_owned(), digits.parse().ok()?);
        Some(Self { client, request, position: 0, role: OrderRole::Leads })
    }

    /// Returns the refusal of a command whose turn has not come, or has passed.
    pub fn refusal() -> Failure {
        let message = "the call is not the next one in the Quorate-Order of its client; nothing was \
                       changed. Send it again in a request with a higher number";
        Failure::of(errors::BUSY, message)
    }
}

impl IdempotencyKey {
    /// Returns whether the command comes after another one in a shared request.
    pub fn follows_another(&self) -> bool {
        self.order.as_ref().is_some_and(|order| order.role == OrderRole::Follows)
    }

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
    /// The key under which the first answer is kept for repeated requests.
    pub key: IdempotencyKey,
    /// True if the frontend evaluates the request again after a conflict, which is no answer then.
    pub may_repeat: bool,
    /// The module that has made the command.
    pub digest: ModuleDigest,
    /// The command in the module's own encoding.
    pub payload: Bytes,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{Action, BatchCommand, CallBatch};

    /// A log can be read only as long as these bytes stay the same.
    #[test]
    fn the_bytes_of_a_command_with_a_key_are_fixed() {
        let key = IdempotencyKey { text: "k".into(), request: [5; 32], floor: None, order: None };
        let (digest, payload) = (ModuleDigest([7; 32]), Bytes::from_static(b"p"));
        let action = Action::Keyed(KeyedCommand { key, may_repeat: true, digest, payload });
        let bytes = [&b"\x03\x01k"[..], &[5; 32], &[1], &[7; 32], b"\x01p"].concat();
        assert_eq!(action.pack(), bytes);
        assert_eq!(Action::unpack(&bytes), Ok(action));
    }

    #[test]
    fn the_bytes_of_a_command_with_a_floor_are_fixed() {
        let key =
            IdempotencyKey { text: "c.9".into(), request: [5; 32], floor: Some(8), order: None };
        let (digest, payload) = (ModuleDigest([7; 32]), Bytes::from_static(b"p"));
        let action = Action::Keyed(KeyedCommand { key, may_repeat: false, digest, payload });
        let bytes = [&b"\x04\x08\x03c.9"[..], &[5; 32], &[0], &[7; 32], b"\x01p"].concat();
        assert_eq!(action.pack(), bytes);
        assert_eq!(Action::unpack(&bytes), Ok(action));
    }

    #[test]
    fn the_bytes_of_a_command_with_an_order_are_fixed() {
        let first = CallOrder::parse("c.9").expect("this is an order");
        let order = Some(CallOrder { position: 2, role: OrderRole::Follows, ..first });
        let key = IdempotencyKey { text: "k".into(), request: [5; 32], floor: None, order };
        let (digest, payload) = (ModuleDigest([7; 32]), Bytes::from_static(b"p"));
        let command = KeyedCommand { key: key.clone(), may_repeat: true, digest, payload };
        let head = b"\x06\x01c\x09\x02\x01\x03\x01k";
        let bytes = [&head[..], &[5; 32], &[1], &[7; 32], b"\x01p"].concat();
        assert_eq!(Action::Keyed(command.clone()).pack(), bytes);
        assert_eq!(Action::unpack(&bytes), Ok(Action::Keyed(command)));

        let batch = CallBatch { is_atomic: true, calls: Vec::new(), import: None };
        let action = Action::Batch(BatchCommand { key: Some(key), digest, batch });
        assert_eq!(Action::unpack(&action.pack()), Ok(action));
    }

    #[test]
    fn the_number_of_a_key_has_one_spelling() {
        let number = |text: &str| {
            let key =
                IdempotencyKey { text: text.into(), request: [0; 32], floor: None, order: None };
            key.client_and_number().map(|(client, number)| format!("{client} {number}"))
        };
        assert_eq!(["a.b.17", "a.0"].map(number), ["a.b 17", "a 0"].map(|it| Some(it.into())));
        for text in ["17", ".17", "a.", "a.017", "a.+17", "a.1x", "a.18446744073709551616"] {
            assert_eq!(number(text), None, "{text}");
        }
    }
}
