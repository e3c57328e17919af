//! Lets the commands of one client take effect in the order of their calls.
//!
//! A client numbers its requests, and each attempt is a new request. The state keeps the number of
//! the latest one that has reached the log, and refuses the commands of all earlier ones. So
//! neither a delayed attempt nor a command that its caller has given up runs after a later one.
//!
//! A request can have several commands. It stays open only while each of them leaves an answer
//! under its key. A command without such an answer would run again if the client lost the reply,
//! so no later one may have run by then.
//!
//! The order is independent of the keys: a key that was held back here runs in a later request.
//! Its row counts and expires as that of a client in `numbered`. All of this belongs to level 10.

use bytes::Bytes;
use quorate_wire::{Codec, Failure, versioned};

use super::{KeptAnswers, Layout, Record};
use crate::state_machine::{MachineView, keys, rows};
use crate::types::{CallOrder, OrderRole, ViewError};
use crate::wasm::Overlay;

/// The latest request of a client.
struct LatestRequest {
    number: u64,
    /// The position of the command that may follow. `None` if the request is closed.
    next: Option<u32>,
    record: Record,
}
versioned!(struct LatestRequest { 1 = { number, next, record } });

impl LatestRequest {
    /// Returns whether no command of a request can run any more.
    fn has_closed(&self, request: u64) -> bool {
        request < self.number || (request == self.number && self.next.is_none())
    }

    fn admits(&self, order: &CallOrder) -> bool {
        match order.role {
            OrderRole::Follows => (self.number, self.next) == (order.request, Some(order.position)),
            OrderRole::Leads | OrderRole::Closes => !self.has_closed(order.request),
        }
    }
}

/// Returns the name of the client in its rows. Keys are printable, so no key has such a client.
fn name_of(order: &CallOrder) -> String {
    format!("\t{}", order.client)
}

impl Layout {
    fn latest_request(
        &self,
        state: &Overlay,
        user: u64,
        order: &CallOrder,
    ) -> Result<(Bytes, Option<LatestRequest>), ViewError> {
        let row = self.client(user, &name_of(order));
        let latest = state.get(&row)?.map(|value| rows::unpack(&row, &value)).transpose()?;
        Ok((row, latest))
    }
}

impl MachineView {
    /// Returns whether no command of this request of a client, or of an earlier one, can run any
    /// more. Blocks.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn has_closed_request(
        &self,
        module: &str,
        user: u64,
        order: &CallOrder,
    ) -> Result<bool, ViewError> {
        let layout = Layout(keys::idempotency(module));
        let (_, latest) = layout.latest_request(&self.overlay(), user, order)?;
        Ok(latest.is_some_and(|latest| latest.has_closed(order.request)))
    }
}

impl KeptAnswers<'_> {
    /// Closes the request of a command whose turn has come, until its answer is kept. Returns the
    /// refusal if the command must not run.
    pub(super) fn enter_order(&mut self, order: &CallOrder) -> Result<Option<Failure>, ViewError> {
        let (row, latest) =
            self.layout.latest_request(self.overlay, self.context.caller.id, order)?;
        let record = match latest {
            Some(latest) if latest.admits(order) => self.dated_anew(latest.record),
            None if order.role != OrderRole::Follows => self.new_record(&name_of(order))?,
            _ => return Ok(Some(CallOrder::refusal())),
        };

        let latest = LatestRequest { number: order.request, next: None, record };
        self.overlay.put(row, latest.pack().into());
        Ok((order.role == OrderRole::Closes).then(CallOrder::refusal))
    }

    /// Opens the request for the command after one whose answer is kept.
    pub(super) fn pass_order(&mut self, order: &CallOrder) -> Result<(), ViewError> {
        let (row, latest) =
            self.layout.latest_request(self.overlay, self.context.caller.id, order)?;
        let latest = latest.expect("a command that has run has entered its order");
        let next = order.position.checked_add(1);
        self.overlay.put(row, LatestRequest { next, ..latest }.pack().into());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::super::AGE_US;
    use super::*;
    use crate::types::timekeeping::Timekeeping;
    use crate::types::{IdempotencyKey, Level, Lsn, Outcome, Range};
    use crate::wasm::EntryContext;
    use OrderRole::{Closes, Follows, Leads};

    #[derive(Default)]
    struct State {
        overlay: Overlay,
        context: EntryContext,
    }

    impl State {
        /// Returns whether a command runs. One whose key begins with `!` leaves no answer.
        fn runs(&mut self, text: &str, place: Option<(u64, u32, OrderRole)>) -> bool {
            let order = place.map(|(request, position, role)| CallOrder {
                client: "c".to_owned(),
                request,
                position,
                role,
            });
            let key = IdempotencyKey { text: text.into(), request: [0; 32], floor: None, order };
            self.context.lsn = Lsn(self.context.lsn.0 + 1);
            let mut answers = KeptAnswers::new("m", &mut self.overlay, &self.context, Level::TENTH);
            let runs = answers.admit(&key, &Timekeeping::default()).unwrap().is_none();
            if runs && !text.starts_with('!') {
                answers.keep(&key, &Outcome::Applied(Bytes::new())).unwrap();
            }
            runs
        }
    }

    #[test]
    fn a_command_runs_only_after_the_answer_before_it_and_never_after_a_later_request() {
        let mut state = State::default();
        for (key, place, runs) in [
            ("b", (1, 1, Follows), false),
            ("a", (1, 0, Leads), true),
            ("c", (1, 2, Follows), false),
            ("b", (1, 1, Follows), true),
            ("!c", (1, 2, Follows), true),
            ("d", (1, 3, Follows), false),
            ("d", (1, 3, Leads), false),
            ("e", (3, 0, Leads), true),
            ("d", (2, 0, Leads), false),
            ("f", (4, 0, Closes), false),
            ("f", (4, 0, Leads), false),
            ("g", (3, 1, Follows), false),
            ("d", (5, 0, Leads), true),
        ] {
            assert_eq!(state.runs(key, Some(place)), runs, "{key} {place:?}");
        }
    }

    #[test]
    fn the_row_of_an_order_has_fixed_bytes_and_goes_after_a_day() {
        let mut state = State::default();
        state.context.caller.id = 7;
        state.runs("!", Some((3, 0, Leads)));
        let row = [&b"\x0f\x01m\x05"[..], &7u64.to_be_bytes(), b"\tc"].concat();
        let value = b"\x01\x03\x00\x01\x07\x02\tc\x01\x00\x00\xca\x01";
        assert_eq!(state.overlay.get(&row).unwrap().unwrap(), value[..]);

        state.context.time_us = 2 * AGE_US;
        state.runs("!", None);
        let all = Range { low: &[], high: &[0xff], reverse: false };
        assert_eq!(state.overlay.scan(all, 100, usize::MAX).unwrap().pairs.len(), 0);
    }
}
