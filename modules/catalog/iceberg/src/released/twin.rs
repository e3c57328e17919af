//! Converts between a frozen type and its twin. The other files of `released` call it.
//!
//! A type that a release has published is *frozen*: a new field or variant would break programs
//! that use it. So the catalog works with a private *twin*, which may grow. For example,
//! `released::command::Command` is frozen, and `state::command::Command` is its twin.
//!
//! A value is converted by encoding it, and decoding the bytes as the other type. Stored data must
//! stay readable, so both types keep the same bytes, and no mapping of fields can go stale.

use quorate_guest::{Codec, Evaluation, Then, Writing};

use crate::format::refusal::{Reason, Refusal};

/// Returns the value of another type that has the same bytes.
///
/// # Errors
/// Fails if the other type cannot say the same.
pub fn twin<T: Codec>(value: &impl Codec) -> Result<T, Refusal> {
    let refused = |why| Refusal::new(Reason::Argument, format!("Cannot convert a change: {why}"));
    T::unpack(&value.pack()).map_err(refused)
}

/// Returns an evaluation with the twin of its command.
///
/// # Errors
/// Fails if the other type cannot say the same.
pub fn evaluation<T: Codec>(of: Evaluation<impl Codec>) -> Result<Evaluation<T>, Refusal> {
    Ok(match of {
        Evaluation::Reply(reply) => Evaluation::Reply(reply),
        Evaluation::Command(command) => Evaluation::Command(twin(&command)?),
        Evaluation::Listing(listing) => Evaluation::Listing(listing),
        Evaluation::Read(locations) => Evaluation::Read(locations),
        Evaluation::Write(Writing { claims, owned, documents, then }) => {
            let then = match then {
                Then::Reply(reply) => Then::Reply(reply),
                Then::Command(command) => Then::Command(twin(&command)?),
            };
            Evaluation::Write(Writing { claims, owned, documents, then })
        }
    })
}
