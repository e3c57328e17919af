//! The fuel that calls of the host cost, for the host and for the SDK's test harness. Fuel decides
//! outcomes, so these numbers never change.

use crate::layout::QUEUED_JOBS;
use crate::outbound::{HOOK_QUEUES, OUTBOX_QUEUES};

/// Each call of an imported function.
pub const CALL: u64 = 400;
/// Finding a key, or the first row of a range.
pub const SEEK: u64 = 6_000;
/// Each row that a scan reads.
pub const ROW: u64 = 600;
/// Each row that is written or deleted, and each event.
pub const WRITE: u64 = 4_000;
/// Each change of a job.
pub const JOB: u64 = 22_000;
/// Each request in an outbox, for which the host reads three rows and writes four.
pub const REQUEST: u64 = 3 * SEEK + 4 * WRITE;
/// Each byte that is read or written.
pub const BYTE: u64 = 1;
/// The maximum for a command or job of a module beside the default one, unless an operator raises
/// it with the setting `module_fuel`.
pub const BESIDE_MAX: u64 = 10_000_000;
/// The highest value of that setting: about 50 milliseconds, for which all other modules wait.
pub const RAISED_MAX: u64 = 100_000_000;

/// The fuel that a large command has for each of its bytes, from level 10 on.
const PER_COMMAND_BYTE: u64 = 100;
/// The factor by which an answer or a webhook has more, because a script parses its JSON itself.
const MESSAGE_WEIGHT: usize = 10;

/// Returns the fuel of a command with this size, if its module has `limit` and has asked for
/// `requested`. The usual limit would not pay for checking and storing a command's largest text.
pub fn of_command(limit: u64, requested: u64, bytes: usize) -> u64 {
    let by_size = PER_COMMAND_BYTE.saturating_mul(bytes as u64);
    limit.max(by_size.min(RAISED_MAX).min(requested))
}

/// Returns the size with which a job counts in [`of_command`]. Only those count whose size another
/// service chooses: answers and webhooks.
pub fn job_bytes(key: &[u8], payload: &[u8]) -> usize {
    let queue = key.strip_prefix(QUEUED_JOBS).unwrap_or_default();
    let is_message = [OUTBOX_QUEUES, HOOK_QUEUES].iter().any(|it| queue.starts_with(it.as_bytes()));
    if is_message { MESSAGE_WEIGHT * payload.len() } else { 0 }
}

/// Returns the words that follow the error of a command which has used up `limit`.
pub fn advice(limit: u64, is_beside: bool) -> String {
    let is_capped = is_beside && limit >= BESIDE_MAX;
    let place = if is_capped { " beside the default module" } else { "" };
    let mut advice = format!(
        "A command{place} has {limit} units of fuel, and each written row costs over {}. Change \
         fewer rows in one command, and leave the rest to a job. In Rust, a command also pays \
         for building statics, such as a Regex in a LazyLock, because each log entry gets a new \
         instance",
        CALL + WRITE
    );
    if is_capped && limit < RAISED_MAX {
        advice += &format!(
            ". An operator can allow up to {RAISED_MAX} units: ADMIN SET FRONTEND CONFIG \
             ('module_fuel' = 'NAME=UNITS')"
        );
    }
    advice
}
