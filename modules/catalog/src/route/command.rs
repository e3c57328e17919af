//! The commands that the module logs.
//!
//! All commands share one range of tags, in their first byte. Two tags announce a command of the
//! Iceberg catalog or a change of privileges. Each other tag is a command of the internal catalog.
//!
//! Never change or reuse a tag. The golden tests fix the bytes.

use catalog_iceberg as iceberg;
use quorate_guest::{Codec, DecodeError, Evaluation, Reader, Then, Writer, Writing};

use super::grants;
use crate::starrocks;

/// The tag before a command of the Iceberg catalog.
pub const ICEBERG: u8 = 12;
/// The tag before a change of privileges.
pub const GRANT: u8 = 13;

/// A change of the state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// A change of the internal catalog.
    StarRocks(starrocks::Command),
    /// A change of the Iceberg catalog.
    Iceberg(Box<iceberg::Command>),
    /// `GRANT` or `REVOKE` of privileges on objects of any catalog.
    Grant(grants::Change),
}

impl Codec for Command {
    fn encode(&self, out: &mut Writer) {
        match self {
            Self::StarRocks(command) => command.encode(out),
            Self::Iceberg(command) => {
                out.byte(ICEBERG);
                command.encode(out);
            }
            Self::Grant(change) => {
                out.byte(GRANT);
                change.encode(out);
            }
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match input.rest().first() {
            Some(&ICEBERG) => input.byte().and_then(|_| Codec::decode(input)).map(Self::Iceberg),
            Some(&GRANT) => input.byte().and_then(|_| Codec::decode(input)).map(Self::Grant),
            _ => Codec::decode(input).map(Self::StarRocks),
        }
    }
}

impl From<starrocks::Command> for Command {
    fn from(command: starrocks::Command) -> Self {
        Self::StarRocks(command)
    }
}

impl From<iceberg::Command> for Command {
    fn from(command: iceberg::Command) -> Self {
        Self::Iceberg(Box::new(command))
    }
}

/// Returns the evaluation of one catalog as that of the module.
pub fn wrap(evaluation: Evaluation<impl Into<Command>>) -> Evaluation<Command> {
    converted(evaluation, Into::into)
}

/// Returns an evaluation with its command in another type.
pub fn converted<A, B>(evaluation: Evaluation<A>, convert: impl FnOnce(A) -> B) -> Evaluation<B> {
    match evaluation {
        Evaluation::Reply(reply) => Evaluation::Reply(reply),
        Evaluation::Command(command) => Evaluation::Command(convert(command)),
        Evaluation::Listing(listing) => Evaluation::Listing(listing),
        Evaluation::Read(locations) => Evaluation::Read(locations),
        Evaluation::Write(Writing { claims, owned, documents, then }) => {
            let then = match then {
                Then::Reply(reply) => Then::Reply(reply),
                Then::Command(command) => Then::Command(convert(command)),
            };
            Evaluation::Write(Writing { claims, owned, documents, then })
        }
    }
}

#[cfg(test)]
mod tests;
