//! Joins the replies of a statement's steps into one answer.
//!
//! A client gets only the reply of the last step, unless each step marks its reply with the warning
//! [`PARTIAL_ANSWER`]. A host that cannot join replies passes that warning on, so no client takes
//! the last part for the whole.

use crate::errors::{PARTIAL_ANSWER, TOO_LARGE};
use crate::{Body, Codec, Failure, Reply, Value, Warning};

/// The size of all parts, in bytes: about 500,000 rows of a merge's dry run.
const BYTES_MAX: usize = 64 << 20;
/// The number of warnings in the whole answer, as in MySQL.
const WARNINGS_MAX: usize = 64;

/// The parts so far.
#[derive(Debug, Default)]
pub struct Joined {
    rows: Vec<Vec<Value>>,
    warnings: Vec<Warning>,
    bytes: usize,
}

impl Joined {
    /// Takes in the reply of a step that has a follow-up. Returns whether that reply is a part.
    ///
    /// # Errors
    /// Fails if the answer becomes too large.
    pub fn add(&mut self, reply: Reply) -> Result<bool, Failure> {
        if !reply.warnings.iter().any(is_mark) {
            return Ok(false);
        }
        self.bytes += reply.pack().len();
        if self.bytes > BYTES_MAX {
            let message = format!("the answer exceeds {} MiB; ask for less", BYTES_MAX >> 20);
            return Err(Failure::of(TOO_LARGE, message));
        }
        let Reply { body, warnings, .. } = self.finish(reply);
        self.warnings = warnings;
        if let Body::Rows(all) = body {
            self.rows = all.rows;
        }
        Ok(true)
    }

    /// Completes the last reply. Later rows come last. Later warnings come first, so that a step
    /// can put a grave one in front.
    pub fn finish(&mut self, mut last: Reply) -> Reply {
        if let Body::Rows(own) = &mut last.body
            && last.warnings.iter().any(is_mark)
        {
            self.rows.append(&mut own.rows);
            own.rows = std::mem::take(&mut self.rows);
            last.warnings.retain(|warning| !is_mark(warning));
            last.warnings.append(&mut self.warnings);
            last.warnings.truncate(WARNINGS_MAX);
        }
        last
    }
}

fn is_mark(warning: &Warning) -> bool {
    warning.code == PARTIAL_ANSWER.number
}
