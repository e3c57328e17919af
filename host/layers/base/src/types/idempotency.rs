//! Idempotency keys, and the commands of modules that have one.

use bytes::Bytes;
use quorate_wire::codec;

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
    use quorate_wire::Codec;

    use super::*;
    use crate::types::Action;

    /// A log can be read only as long as these bytes stay the same.
    #[test]
    fn the_bytes_of_a_command_with_a_key_are_fixed() {
        let key = IdempotencyKey { text: "k".into(), request: [5; 32], floor: None };
        let (digest, payload) = (ModuleDigest([7; 32]), Bytes::from_static(b"p"));
        let action = Action::Keyed(KeyedCommand { key, may_repeat: true, digest, payload });
        let bytes = [&b"\x03\x01k"[..], &[5; 32], &[1], &[7; 32], b"\x01p"].concat();
        assert_eq!(action.pack(), bytes);
        assert_eq!(Action::unpack(&bytes), Ok(action));
    }

    #[test]
    fn the_bytes_of_a_command_with_a_floor_are_fixed() {
        let key = IdempotencyKey { text: "c.9".into(), request: [5; 32], floor: Some(8) };
        let (digest, payload) = (ModuleDigest([7; 32]), Bytes::from_static(b"p"));
        let action = Action::Keyed(KeyedCommand { key, may_repeat: false, digest, payload });
        let bytes = [&b"\x04\x08\x03c.9"[..], &[5; 32], &[0], &[7; 32], b"\x01p"].concat();
        assert_eq!(action.pack(), bytes);
        assert_eq!(Action::unpack(&bytes), Ok(action));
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
}
