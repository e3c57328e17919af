//! Many calls of a service in one command of the log. Batches belong to level 9.
//!
//! A client pays once for the request, the request id and the idempotency key. The module gets each
//! call as a command of its own, so it needs no code for batches.

use bytes::Bytes;
use quorate_wire::{
    Body, BodyPart, Codec, DecodeError, Failure, HttpAnswer, Reader, Reply, Writer, codec,
};
use sha2::{Digest, Sha256};

use super::idempotency::IdempotencyKey;
use super::ids::ModuleDigest;
use super::outcome::Outcome;

/// A batch, as the log has it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BatchCommand {
    /// One key for all calls. `None` if the request has no `Idempotency-Key`.
    pub key: Option<IdempotencyKey>,
    /// The module that has made the commands of the calls.
    pub digest: ModuleDigest,
    /// The calls, and the rule for one that fails.
    pub batch: CallBatch,
}
codec!(struct BatchCommand { key, digest, batch });

/// The calls of a batch, in the order in which they run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallBatch {
    /// True if the first call that fails undoes all others.
    pub is_atomic: bool,
    /// One for each call of the request, including the refused ones.
    pub calls: Vec<BatchedCall>,
    /// The import whose next rows the calls are. Such a batch is atomic, and belongs to level 10.
    pub import: Option<ImportStep>,
}

/// The first byte of a batch with an import. Level 9 has only `is_atomic` in its place.
const WITH_IMPORT: u8 = 2;

impl Codec for CallBatch {
    fn encode(&self, out: &mut Writer) {
        match &self.import {
            Some(step) => (WITH_IMPORT, step.clone()).encode(out),
            None => out.byte(self.is_atomic.into()),
        }
        self.calls.encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (is_atomic, import) = match input.byte()? {
            0 => (false, None),
            1 => (true, None),
            WITH_IMPORT => (true, Some(ImportStep::decode(input)?)),
            unknown => return Err(DecodeError::Unknown(unknown)),
        };
        Ok(Self { is_atomic, calls: Codec::decode(input)?, import })
    }
}

/// The place of a batch in an import. The batch runs only if the import stands at `before`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImportStep {
    /// The keys under which the state keeps the progress. The first one that has a row counts.
    pub keys: ([u8; 32], [u8; 32]),
    /// The client's digest of the rows before the batch. It has only zeros at the start.
    pub before: [u8; 32],
    /// The same, with the rows of the batch.
    pub after: [u8; 32],
}
codec!(struct ImportStep { keys, before, after });

impl ImportStep {
    /// Returns the key for a name that a client has given an import. It covers the command, so only
    /// a user who may run that command can move its imports.
    pub fn key_of(command: &str, name: &str) -> [u8; 32] {
        Sha256::digest((command.to_owned(), name.to_owned()).pack()).into()
    }
}

/// One call of a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BatchedCall {
    /// The command that the module has made of the call.
    Command(Bytes),
    /// The call has no command, for example because an argument is wrong. The refusal is logged, so
    /// that a repeated request gets the same results.
    Refused(Failure),
}
codec!(enum BatchedCall { 0 = Command(payload), 1 = Refused(failure) });

/// The outcomes of the calls of a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BatchResults {
    /// The outcome of each call.
    Each(Vec<Outcome>),
    /// The call at this position, counted from 0, has failed, and so an atomic batch has no effect.
    Undone {
        /// The index of the failed call in the batch.
        position: u32,
        /// The outcome of the failed call. Those of the others are dropped.
        outcome: Outcome,
    },
}
codec!(enum BatchResults { 0 = Each(outcomes), 1 = Undone { position, outcome } });

impl BatchResults {
    /// Returns the outcome of the whole batch. Its reply is an HTTP answer, as that of any call of
    /// a service, but the frontend of the client still has to turn the body into JSON.
    pub fn to_outcome(&self) -> Outcome {
        let answer =
            HttpAnswer { body: vec![BodyPart::Bytes(self.pack())], ..HttpAnswer::new(200) };
        Outcome::Applied(Reply::http(answer).pack().into())
    }

    /// Returns the results in the answer to a batch.
    pub fn of_answer(answer: &HttpAnswer) -> Option<Self> {
        let [BodyPart::Bytes(packed)] = &answer.body[..] else { return None };
        Self::unpack(packed).ok()
    }

    /// Returns the results in the outcome of a batch, unless the batch failed as a whole.
    pub fn of_outcome(outcome: &Outcome) -> Option<Self> {
        let Outcome::Applied(reply) = outcome else { return None };
        let Body::Http(answer) = Reply::unpack(reply).ok()?.body else { return None };
        Self::of_answer(&answer)
    }

    /// Returns the outcomes that are known, each with the position of its call.
    pub fn outcomes(&self) -> Vec<(usize, &Outcome)> {
        match self {
            Self::Each(outcomes) => outcomes.iter().enumerate().collect(),
            Self::Undone { position, outcome } => vec![(*position as usize, outcome)],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{Action, Rejection};

    /// A log can be read only as long as these bytes stay the same.
    #[test]
    fn the_bytes_of_a_batch_and_of_its_results_are_fixed() {
        let refused = BatchedCall::Refused(Failure::new(7, "s", "m"));
        let calls = vec![BatchedCall::Command(Bytes::from_static(b"p")), refused];
        let key = Some(IdempotencyKey {
            text: "k".into(),
            request: [5; 32],
            floor: Some(8),
            order: None,
        });
        let (digest, batch) =
            (ModuleDigest([7; 32]), CallBatch { is_atomic: true, calls, import: None });
        let action = Action::Batch(BatchCommand { key, digest, batch });
        let calls = b"\x01\x02\x00\x01p\x01\x07\x01s\x01m";
        let bytes = [&b"\x05\x01\x01k"[..], &[5; 32], &[1, 8], &[7; 32], calls].concat();
        assert_eq!(action.pack(), bytes);
        assert_eq!(Action::unpack(&bytes), Ok(action));

        let outcome = Outcome::Applied(Bytes::from_static(b"r"));
        assert_eq!(BatchResults::Each(vec![outcome]).pack(), b"\x00\x01\x00\x01r");
        let outcome = Outcome::Rejected(Rejection::Aborted);
        let undone = BatchResults::Undone { position: 3, outcome: outcome.clone() };
        assert_eq!(undone.pack(), [&[1, 3][..], &outcome.pack()].concat());
        assert_eq!(BatchResults::of_outcome(&undone.to_outcome()), Some(undone));
    }

    #[test]
    fn the_bytes_of_a_batch_of_an_import_are_fixed() {
        let step = ImportStep { keys: ([1; 32], [2; 32]), before: [3; 32], after: [4; 32] };
        let batch = CallBatch { is_atomic: true, calls: Vec::new(), import: Some(step) };
        let bytes = [&[2][..], &[1; 32], &[2; 32], &[3; 32], &[4; 32], &[0]].concat();
        assert_eq!(batch.pack(), bytes);
        assert_eq!(CallBatch::unpack(&bytes), Ok(batch));

        let texts = Sha256::digest(b"\x03add\x01n");
        assert_eq!(ImportStep::key_of("add", "n"), <[u8; 32]>::from(texts));
    }
}
