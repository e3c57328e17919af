//! Converts between a frozen type and its twin in the product.
//!
//! The promise about data keeps the bytes of both equal, so no mapping of fields can go stale.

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
