//! Splits an answer that is too much work for one evaluation, such as that of
//! `SHOW CHANGED OBJECTS`.
//!
//! Each evaluation returns some rows, and names a *follow-up*: the same statement with
//! `RESUME '1-0-42'`, where the numbers are the bytes of its progress. The host runs the follow-up,
//! and joins the rows and warnings of all parts.
//!
//! The *progress* `P` is any value by which the calling statement knows where to go on.

use quorate_guest::requests::continue_with;
use quorate_guest::{Codec, Failure, ReadStore, Reply, Tokens, errors};

use crate::shared::refusal::invalid;

/// Reads `[RESUME 'progress']`, with which a follow-up ends.
pub fn resumed<P: Codec>(tokens: &mut Tokens<'_>) -> Result<Option<P>, Failure> {
    if !tokens.accept("RESUME") {
        return Ok(None);
    }

    let bytes: Option<Vec<u8>> =
        tokens.string()?.split('-').map(|byte| byte.parse().ok()).collect();
    let progress = bytes.and_then(|bytes| P::unpack(&bytes).ok());
    progress.map(Some).ok_or_else(|| invalid("Unknown step. Run the statement without RESUME"))
}

/// Completes the reply of one part. If there is a `next` progress, names the follow-up that resumes
/// `statement` there.
pub fn part(
    store: &dyn ReadStore,
    reply: Reply,
    is_first: bool,
    statement: &str,
    next: Option<impl Codec>,
) -> Reply {
    match next {
        None if is_first => return reply,
        None => {}
        Some(next) => {
            let bytes: Vec<_> = next.pack().iter().map(u8::to_string).collect();
            continue_with(store, &format!("{statement} RESUME '{}'", bytes.join("-")));
        }
    }

    // The code of this warning tells the host to join the parts. A user sees the text only if the
    // host is too old to do that.
    let message = "These rows are only a part of the answer. Upgrade this frontend to get all rows";
    reply.with_warning(errors::PARTIAL_ANSWER.number, message)
}
