//! Runs a command with its fuel and memory before it is proposed, and drops what it has written.

use super::{bytes_of, of_call};
use crate::state_machine::Active;
use crate::types::{Lsn, Outcome, Rejection};
use crate::wasm::{EntryContext, EntryRun, Overlay, ReadCall};

/// The result of a trial.
pub struct Tried {
    /// The work that applying the command would take.
    pub work: u64,
    /// The rejection with its reason, if the command has exceeded a limit.
    pub exceeded: Option<(Rejection, String)>,
}

impl Tried {
    /// Tries a command as the next one after the state of `call`. Blocks. Returns `None` if this
    /// frontend cannot run it now.
    pub fn run(active: &Active, call: ReadCall, payload: &[u8]) -> Option<Self> {
        let lsn = Lsn(call.context.lsn.0 + 1);
        let context = EntryContext { lsn, history: None, ..call.context };
        let mut run = EntryRun::new(&active.module, active.limits(), call.prefix).on_trial();
        let (mut overlay, fuel) = (Overlay::new(call.view), run.fuel_left());
        overlay.savepoint();
        let (outcome, effects) = run.apply(&mut overlay, context, payload).ok()?;
        let bytes = bytes_of(payload, &overlay, &outcome, &effects);
        let work = of_call(fuel - run.fuel_left(), bytes, matches!(outcome, Outcome::Rejected(_)));
        let exceeded = match outcome {
            Outcome::Rejected(why @ Rejection::OutOfFuel) => Some((why, "too many steps".into())),
            Outcome::Rejected(why @ Rejection::Limit) => run.take_trap().map(|limit| (why, limit)),
            _ => None,
        };
        Some(Self { work, exceeded })
    }
}
