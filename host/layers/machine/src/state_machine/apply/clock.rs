//! Commands that pause deletion by age, end that pause, and set the time back. See
//! [`timekeeping`](crate::types::timekeeping).

use bytes::Bytes;
use quorate_sql::SystemPrivilege;
use quorate_wire::Codec;

use super::host::{Halt, Host, refuse};
use super::jobs::find_first;
use crate::state_machine::{jobs, keys};
use crate::types::timekeeping::{
    AHEAD_US_MIN, ClockCommand, GAP_US_MAX, JobReview, PAUSE_US, Pause, Reset, STEP_US_MAX, Shift,
    Timekeeping,
};
use crate::types::{Feature, Lsn, Token, format_time};

impl Host<'_> {
    /// Runs a command. `stamp_us` is the time that the leader has given to the entry. Returns 0 if
    /// nothing changes.
    pub fn keep_time(&mut self, command: ClockCommand, stamp_us: u64) -> Result<u64, Halt> {
        self.registry.level.require(Feature::Timekeeping).map_err(Halt::Refused)?;
        let (accounts, caller) = (&self.registry.accounts, &self.context.caller);
        accounts.check(caller, SystemPrivilege::Operate).map_err(Halt::Refused)?;
        let (before, now_us) = (self.registry.timekeeping.clone(), self.context.time_us);
        let is_ahead = stamp_us > 0 && now_us >= stamp_us.saturating_add(AHEAD_US_MIN);
        match command {
            // A reset may have come first.
            ClockCommand::Pause { age_us, is_leap: false }
                if now_us <= age_us.saturating_add(STEP_US_MAX) => {}
            ClockCommand::Pause { age_us, is_leap } => self.pause(age_us, is_leap),
            ClockCommand::CountDown { since, left_us } => {
                match self.registry.timekeeping.pause.as_mut().filter(|it| it.since == since) {
                    Some(_) if left_us == 0 => self.end_pause(),
                    Some(pause) => pause.left_us = pause.left_us.min(left_us),
                    None => {}
                }
            }
            ClockCommand::Confirm if is_ahead => {
                let [state, clocks] = [now_us, stamp_us].map(|us| format_time(us.cast_signed()));
                return Err(refuse(format!(
                    "the cluster's time is {state} UTC, but the clocks show {clocks} UTC; nothing \
                     was changed. If the clocks are right, run ALTER SYSTEM RESET CLOCK"
                )));
            }
            ClockCommand::Confirm => self.end_pause(),
            ClockCommand::Reset if is_ahead => self.reset(stamp_us),
            ClockCommand::Reset => {}
            ClockCommand::ReviewJobs => self.review_jobs()?,
        }
        Ok(self.save_timekeeping(&before))
    }

    /// Begins a pause if the state that a restore or a recovery continues is old.
    pub fn pause_after_gap(&mut self, last_us: u64) {
        if self.registry.level.has(Feature::Timekeeping)
            && self.context.time_us > last_us + GAP_US_MAX
        {
            let before = self.registry.timekeeping.clone();
            self.pause(last_us, true);
            self.save_timekeeping(&before);
        }
    }

    fn save_timekeeping(&mut self, before: &Timekeeping) -> u64 {
        let is_changed = self.registry.timekeeping != *before;
        if is_changed {
            self.put(Timekeeping::KEY, self.registry.timekeeping.pack());
        }
        is_changed.into()
    }

    fn pause(&mut self, age_us: u64, is_leap: bool) {
        let (since, age_us) = (self.context.lsn, self.registry.timekeeping.age_us(age_us));
        self.registry.timekeeping.pause = Some(Pause { since, is_leap, age_us, left_us: PAUSE_US });
    }

    fn end_pause(&mut self) {
        let Timekeeping { pause, review, .. } = &mut self.registry.timekeeping;
        if pause.take().is_some() {
            let parked = Bytes::from_static(keys::PARKED_JOBS);
            let review = review.get_or_insert(JobReview { next: parked.clone(), shift: None });
            review.next = parked.min(review.next.clone());
        }
    }

    /// Shifts the host's own due times at once, and those of jobs in steps.
    fn reset(&mut self, to_us: u64) {
        let reset = Reset { lsn: self.context.lsn, from_us: self.context.time_us, to_us };
        let shift = Shift { reset, pause: self.registry.timekeeping.pause };
        let review = Some(JobReview { next: Bytes::from_static(keys::JOBS), shift: Some(shift) });
        self.registry.timekeeping = Timekeeping { pause: None, last_reset: Some(reset), review };

        // Earlier levels have no holds, and so write no row.
        let before = self.registry.holds.clone();
        self.registry.holds.shift_times(reset);
        if self.registry.holds != before {
            self.put(keys::HOLDS, self.registry.holds.pack());
        }

        let back = |us: u64| us.saturating_sub(reset.from_us - to_us);
        let tokens = self.registry.accounts.tokens().clone();
        for (id, token) in tokens.into_iter().filter(|(_, token)| token.created_us > to_us) {
            let (created_us, expires_us) = (back(token.created_us), back(token.expires_us));
            self.put_token(id, Token { created_us, expires_us, ..token });
        }
        for (node, mut token) in self.registry.join_tokens.clone() {
            // The id of a frontend is the LSN that has added it.
            token.expires_us = shift.due_us(Lsn(node.0), token.expires_us);
            self.put(keys::join_token(node), token.pack());
            self.registry.join_tokens.insert(node, token);
        }
        for place in self.place_names() {
            let scheduled = self.registry.place_mut(place.as_deref()).scheduled.as_mut();
            let Some(scheduled) = scheduled else { continue };
            scheduled.time_us = scheduled.time_us.map(|us| shift.due_us(scheduled.since, us));
            let row = scheduled.pack();
            self.put(keys::at(place.as_deref(), &keys::SCHEDULED), row);
        }
    }

    fn review_jobs(&mut self) -> Result<(), Halt> {
        let Some(review) = self.registry.timekeeping.review.take() else { return Ok(()) };
        self.registry.timekeeping.review = jobs::review(self.overlay, review, self.context.lsn)?;
        for place in self.place_names() {
            find_first(self.registry.place_mut(place.as_deref()), self.overlay, None)?;
        }
        Ok(())
    }

    fn place_names(&self) -> Vec<Option<String>> {
        self.registry.places().map(|(name, _)| name.map(str::to_owned)).collect()
    }
}
