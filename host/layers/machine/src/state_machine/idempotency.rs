//! The answers that are kept for the idempotency keys of a module's users.
//!
//! An answer is written with the writes of its command, so every frontend has both or neither.
//! Later commands with a key remove old answers, because an idle cluster writes nothing. A client
//! can also release answers itself: see `numbered`. A key with a date never runs again, even
//! after its answer is gone: see `horizon`. A command with a key can also have a place among those
//! of its client: see `order`.

mod horizon;
mod numbered;
mod order;

use bytes::Bytes;
use quorate_wire::{Codec, Failure, errors, versioned};

use super::{MachineView, keys, rows};
use crate::types::timekeeping::Timekeeping;
use crate::types::{IdempotencyKey, Level, Lsn, Outcome, Range, Rejection, ViewError};
use crate::wasm::{EntryContext, Overlay};

// These limits change outcomes, so they belong to level 7.

/// The time for which a key is kept, in microseconds, unless its user needs the room.
const AGE_US: u64 = 24 * 3600 * 1_000_000;
/// The time for which a key is kept in any case. If all keys of a user are younger and fill its
/// room, a command with a new key is refused.
const AGE_MIN_US: u64 = 300 * 1_000_000;
/// The room of one user in one module, in bytes. The last answer can exceed it.
const USER_BYTES_MAX: u64 = 256 << 20;
/// The bytes that a key counts for its rows, besides its text and its answer.
const ROWS_BYTES: u64 = 200;
/// The number of expired keys that one command removes.
const EXPIRED_STEP: usize = 4;
/// The number of keys that one command removes for room: enough for the longest answer.
const DISPLACED_STEP: usize = 8192;

const ANSWERS: u8 = 0;
const BY_USER: u8 = 1;
const BY_AGE: u8 = 2;
const USED_BYTES: u8 = 3;
const NUMBERED_ANSWERS: u8 = 4;
const CLIENTS: u8 = 5;
const CLIENTS_BY_USER: u8 = 6;
const CLIENTS_BY_AGE: u8 = 7;
const HORIZONS: u8 = 8;

/// The first answer to a request with a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptAnswer {
    /// The hash of the request.
    pub request: [u8; 32],
    /// The entry in which the request first ran.
    pub lsn: Lsn,
    /// The outcome that a repeated request gets, without running again.
    pub outcome: Outcome,
}
versioned!(struct KeptAnswer { 1 = { request, lsn, outcome } });

/// The record that a state has of a key that was used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UsedKey {
    /// The first answer is still kept, so a repeated request can get it.
    Answered(KeptAnswer),
    /// The key lies below the floor of its client, so the answer is gone.
    Released,
    /// The key is so old that the state may have forgotten it.
    Expired {
        /// The latest date of the user's forgotten keys, in seconds since 1970.
        horizon: u64,
    },
}

/// A key or a client, as the two rows have it that order them by age.
struct Record {
    user: u64,
    key: String,
    lsn: Lsn,
    index: u32,
    time_us: u64,
    bytes: u64,
}
versioned!(struct Record { 1 = { user, key, lsn, index, time_us, bytes } });

/// The keys of the rows of one module.
struct Layout(Bytes);

impl Layout {
    fn key(&self, kind: u8, parts: &[&[u8]]) -> Bytes {
        let parts_bytes: usize = parts.iter().map(|part| part.len()).sum();
        let mut key = Vec::with_capacity(self.0.len() + 1 + parts_bytes);
        key.extend_from_slice(&self.0);
        key.push(kind);
        parts.iter().for_each(|part| key.extend_from_slice(part));
        key.into()
    }

    fn answer(&self, user: u64, key: &str) -> Bytes {
        self.key(ANSWERS, &[&user.to_be_bytes(), key.as_bytes()])
    }

    fn records(&self, record: &Record) -> [Bytes; 2] {
        self.records_in([BY_USER, BY_AGE], record)
    }

    fn records_in(&self, [by_user, by_age]: [u8; 2], record: &Record) -> [Bytes; 2] {
        let (lsn, index) = (record.lsn.0.to_be_bytes(), record.index.to_be_bytes());
        let user = record.user.to_be_bytes();
        [self.key(by_user, &[&user, &lsn, &index]), self.key(by_age, &[&lsn, &index])]
    }

    /// Looks a key up.
    fn find(
        &self,
        state: &Overlay,
        user: u64,
        key: &IdempotencyKey,
    ) -> Result<Option<UsedKey>, ViewError> {
        let row = self.answer(user, &key.text);
        if self.may_have_plain_answer(state, user, key)?
            && let Some(value) = state.get(&row)?
        {
            return Ok(Some(UsedKey::Answered(rows::unpack(&row, &value)?)));
        }
        if let Some(used) = self.find_numbered(state, user, key)? {
            return Ok(Some(used));
        }
        Ok(self.horizon_over(state, user, &key.text)?.map(|horizon| UsedKey::Expired { horizon }))
    }

    fn used_bytes(&self, user: u64) -> Bytes {
        self.key(USED_BYTES, &[&user.to_be_bytes()])
    }
}

impl MachineView {
    /// Returns what is kept for a key of a user, or `None` if the key is new. Blocks.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn used_key(
        &self,
        module: &str,
        user: u64,
        key: &IdempotencyKey,
    ) -> Result<Option<UsedKey>, ViewError> {
        Layout(keys::idempotency(module)).find(&self.overlay(), user, key)
    }

    /// Returns the place in the entry `lsn` of the command that had a key. Blocks.
    pub fn index_of_key(
        &self,
        module: &str,
        user: u64,
        key: &IdempotencyKey,
        lsn: Lsn,
    ) -> Option<u32> {
        let layout = Layout(keys::idempotency(module));
        if let Some(index) = layout.index_of_numbered(self.store(), user, key) {
            return Some(index);
        }
        let of = |lsn: u64| layout.key(BY_USER, &[&user.to_be_bytes(), &lsn.to_be_bytes()]);
        let range = Range { low: &of(lsn.0), high: &of(lsn.0 + 1), reverse: false };
        let rows = self.store().scan(range, usize::MAX, usize::MAX).ok()?.pairs;
        let mut records = rows.iter().filter_map(|(_, row)| Record::unpack(row).ok());
        records.find(|record| record.key == key.text).map(|record| record.index)
    }
}

/// Returns whether an outcome of the module is the answer for good. A failure that passes is not:
/// its client is told to try again.
pub(super) fn is_final(key: &IdempotencyKey, may_repeat: bool, outcome: &Outcome) -> bool {
    match outcome {
        Outcome::Applied(_) => true,
        Outcome::Refused(failure) if errors::CONFLICT.is(failure) => !may_repeat,
        Outcome::Refused(failure) => !errors::TRANSIENT.iter().any(|code| code.is(failure)),
        // An order covers only the attempts of one client, and another may repeat this key. Keys of
        // other forms are the user's own, and run once the module is mended.
        Outcome::Rejected(Rejection::Aborted) => {
            let is_dated = horizon::date_of(&key.text).is_some();
            key.order.is_some() && is_dated && key.client_and_number().is_some()
        }
        Outcome::Rejected(_) => false,
    }
}

/// Returns whether a command with a key may have ended by [`KeptAnswers::admit`].
pub(super) fn was_turned_away(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Refused(it) if errors::KEY_REUSED.is(it) || errors::BUSY.is(it))
}

/// The answers of one module, while a command is applied.
pub(super) struct KeptAnswers<'a> {
    layout: Layout,
    overlay: &'a mut Overlay,
    context: &'a EntryContext,
    level: Level,
    user_bytes_max: u64,
}

impl<'a> KeptAnswers<'a> {
    pub fn new(
        module: &str,
        overlay: &'a mut Overlay,
        context: &'a EntryContext,
        level: Level,
    ) -> Self {
        let layout = Layout(keys::idempotency(module));
        Self { layout, overlay, context, level, user_bytes_max: USER_BYTES_MAX }
    }

    /// Makes room for a key of the caller, and checks its order. Returns the refusal if the command
    /// must not run.
    pub fn admit(
        &mut self,
        key: &IdempotencyKey,
        clock: &Timekeeping,
    ) -> Result<Option<Failure>, ViewError> {
        let (user, now_us) = (self.context.caller.id, self.context.time_us);
        if self.layout.find(self.overlay, user, key)?.is_some() {
            return Ok(Some(Failure::of(errors::KEY_REUSED, "the Idempotency-Key is in use")));
        }
        // A key from before a reset of the clock may be dated in the future.
        let time_of = |lsn: Lsn, time_us: u64| match clock.last_reset {
            Some(reset) if lsn <= reset.lsn => time_us.min(reset.to_us),
            _ => time_us,
        };
        let dated_us = |record: &Record| time_of(record.lsn, record.time_us);
        self.release(key, |lsn, time_us| time_of(lsn, time_us) + AGE_MIN_US <= now_us)?;

        // The search for old rows costs more than the rest of a key. Keys with a floor leave none
        // behind, so one search serves all that share a request.
        if !key.follows_another() || key.floor.is_none() {
            for _ in 0..EXPIRED_STEP {
                match self.oldest(&self.layout.key(BY_AGE, &[]))? {
                    Some(old) if dated_us(&old) + AGE_US <= clock.age_us(now_us) => {
                        self.forget(&old)?
                    }
                    _ => break,
                }
            }
            self.forget_idle_client(None, |old| dated_us(old) + AGE_US, clock.age_us(now_us))?;
        }

        for _ in 0..DISPLACED_STEP {
            if self.used_bytes(user)? < self.user_bytes_max {
                return key.order.as_ref().map_or(Ok(None), |order| self.enter_order(order));
            }
            match self.oldest(&self.layout.key(BY_USER, &[&user.to_be_bytes()]))? {
                Some(old) if dated_us(&old) + AGE_MIN_US <= now_us => self.forget(&old)?,
                _ => {
                    let due_us = |old: &Record| dated_us(old) + AGE_MIN_US;
                    if !self.forget_idle_client(Some(user), due_us, now_us)? {
                        break;
                    }
                }
            }
        }
        let message = format!(
            "the answers for your idempotency keys of the last {} seconds fill {} MiB; nothing was \
             changed. Try again later",
            AGE_MIN_US / 1_000_000,
            self.user_bytes_max >> 20
        );
        Ok(Some(Failure::of(errors::BUSY, message)))
    }

    /// Keeps the answer for a key that [`admit`](Self::admit) has accepted.
    pub fn keep(&mut self, key: &IdempotencyKey, outcome: &Outcome) -> Result<(), ViewError> {
        let EntryContext { lsn, index, time_us, ref caller, .. } = *self.context;
        let answer = KeptAnswer { request: key.request, lsn, outcome: outcome.clone() };
        if let Some(order) = &key.order {
            self.pass_order(order)?;
        }
        if let Some((client, number)) = key.floor.and(key.client_and_number()) {
            return self.keep_numbered(client, number, answer);
        }
        let answer = answer.pack();
        let bytes = ROWS_BYTES + (key.text.len() + answer.len()) as u64;
        let record = Record { user: caller.id, key: key.text.clone(), lsn, index, time_us, bytes };
        self.overlay.put(self.layout.answer(caller.id, &key.text), answer.into());
        let packed = Bytes::from(record.pack());
        for row in self.layout.records(&record) {
            self.overlay.put(row, packed.clone());
        }
        self.set_used_bytes(caller.id, self.used_bytes(caller.id)? + bytes);
        Ok(())
    }

    fn forget(&mut self, record: &Record) -> Result<(), ViewError> {
        self.raise_horizon(record.user, &record.key)?;
        self.overlay.delete(self.layout.answer(record.user, &record.key));
        self.layout.records(record).into_iter().for_each(|row| self.overlay.delete(row));
        self.give_back(record.user, record.bytes)
    }

    fn give_back(&mut self, user: u64, bytes: u64) -> Result<(), ViewError> {
        let used = self.used_bytes(user)?;
        assert!(used >= bytes, "the bytes of a user include those of each key");
        self.set_used_bytes(user, used - bytes);
        Ok(())
    }

    fn oldest(&self, low: &[u8]) -> Result<Option<Record>, ViewError> {
        let range = Range { low, high: &keys::end(low), reverse: false };
        let first = self.overlay.scan(range, 1, usize::MAX)?.pairs.pop();
        first.map(|(key, value)| rows::unpack(&key, &value)).transpose()
    }

    fn used_bytes(&self, user: u64) -> Result<u64, ViewError> {
        let key = self.layout.used_bytes(user);
        self.overlay.get(&key)?.map_or(Ok(0), |value| rows::unpack(&key, &value))
    }

    fn set_used_bytes(&mut self, user: u64, bytes: u64) {
        match bytes {
            0 => self.overlay.delete(self.layout.used_bytes(user)),
            _ => self.overlay.put(self.layout.used_bytes(user), bytes.pack().into()),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::types::Caller;
    use crate::types::timekeeping::{Pause, Reset};

    const YEAR_US: u64 = 365 * AGE_US;

    /// A module in which each user has room for three keys.
    #[derive(Default)]
    struct Keys {
        overlay: Overlay,
        clock: Timekeeping,
        lsn: u64,
        is_before_horizons: bool,
    }

    impl Keys {
        /// Sends a command, and returns `runs`, `repeats` or `waits`.
        fn send(&mut self, user: u64, key: &str, time_us: u64) -> &'static str {
            self.send_with(user, key, None, time_us)
        }

        fn send_with(
            &mut self,
            user: u64,
            key: &str,
            floor: Option<u64>,
            time_us: u64,
        ) -> &'static str {
            let key = IdempotencyKey { text: key.to_owned(), request: [0; 32], floor, order: None };
            self.lsn += 1;
            let (lsn, caller) = (Lsn(self.lsn), Caller { id: user, ..Caller::NOBODY });
            let context = EntryContext { lsn, time_us, caller, ..EntryContext::default() };
            let level = if self.is_before_horizons { Level::NINTH } else { Level::TENTH };
            let all = KeptAnswers::new("m", &mut self.overlay, &context, level);
            let mut all = KeptAnswers { user_bytes_max: 3 * ROWS_BYTES, ..all };
            if let Some(refusal) = all.admit(&key, &self.clock).unwrap() {
                return if errors::BUSY.is(&refusal) { "waits" } else { "repeats" };
            }
            all.keep(&key, &Outcome::Applied(Bytes::new())).unwrap();
            "runs"
        }

        fn rows(&self) -> usize {
            let all = Range { low: &[], high: &[0xff], reverse: false };
            self.overlay.scan(all, 100, usize::MAX).unwrap().pairs.len()
        }
    }

    #[test]
    fn a_key_belongs_to_its_user_for_a_day_and_then_leaves_no_row() {
        let mut keys = Keys::default();
        assert_eq!([keys.send(1, "a", 0), keys.send(2, "a", 0)], ["runs"; 2]);
        keys.send(3, "b", AGE_US - 1);
        assert_eq!(keys.send(1, "a", AGE_US - 1), "repeats");
        keys.send(3, "c", 2 * AGE_US);
        assert_eq!(keys.rows(), 4);
        assert_eq!(keys.send(1, "a", 2 * AGE_US), "runs");
    }

    #[test]
    fn a_visitor_moves_the_horizon_of_all_visitors_only_into_the_past() {
        use quorate_wire::roles::VISITOR;
        let (mut keys, day) = (Keys::default(), AGE_US / 1_000_000);
        keys.send(VISITOR, "quorate-0-honest", 0);
        keys.send(VISITOR, "quorate-99999999999-early", 0);
        keys.send(3, "forgets both", AGE_US);
        assert_eq!(keys.send(VISITOR, "quorate-0-honest", AGE_US), "repeats");
        assert_eq!(keys.send(VISITOR, &format!("quorate-{day}-other"), AGE_US), "runs");
    }

    #[test]
    fn a_user_without_room_loses_its_oldest_key_but_no_young_one_and_none_of_others() {
        let mut keys = Keys::default();
        keys.send(2, "other", 0);
        let sent = ["a", "b", "c", "d", "a"].map(|key| keys.send(1, key, 0));
        assert_eq!(sent, ["runs", "runs", "runs", "waits", "repeats"]);
        let sent = ["d", "b", "a"].map(|key| keys.send(1, key, AGE_MIN_US));
        assert_eq!(sent, ["runs", "repeats", "runs"]);
        assert_eq!(keys.send(2, "other", AGE_MIN_US), "repeats");
    }

    #[test]
    fn a_leap_of_the_clock_expires_no_key_and_its_reset_keeps_none_for_a_year() {
        let mut keys = Keys::default();
        keys.send(1, "before", 0);
        keys.clock.pause = Some(Pause { since: Lsn(1), is_leap: true, age_us: 0, left_us: 1 });
        keys.send(1, "during", YEAR_US);
        assert_eq!(keys.send(1, "before", YEAR_US), "repeats");
        let last_reset = Some(Reset { lsn: Lsn(keys.lsn), from_us: YEAR_US, to_us: 5 });
        keys.clock = Timekeeping { last_reset, ..Timekeeping::default() };
        keys.send(2, "a", AGE_US);
        assert_eq!(keys.send(1, "during", AGE_US), "repeats");
        keys.send(2, "b", AGE_US + 5);
        assert_eq!(keys.send(1, "during", AGE_US + 5), "runs");
    }

    #[test]
    fn a_client_that_raises_its_floor_never_runs_out_of_room_and_no_key_runs_twice() {
        let mut keys = Keys::default();
        for number in 0..100 {
            assert_eq!(keys.send_with(1, &format!("c.{number}"), Some(number), 0), "runs");
        }
        assert_eq!(keys.rows(), 5, "an answer, the client, its two records, and the sum");
        for (late, floor) in [("c.99", Some(99)), ("c.99", None), ("c.7", Some(7)), ("c.7", None)] {
            assert_eq!(keys.send_with(1, late, floor, 0), "repeats", "{late}");
        }
        assert_eq!(keys.send_with(2, "c.7", Some(7), 0), "runs");
    }

    #[test]
    fn a_key_that_came_without_a_floor_does_not_run_again_with_one() {
        let mut keys = Keys::default();
        assert_eq!([keys.send_with(1, "c.0", Some(0), 0), keys.send(1, "c.1", 0)], ["runs"; 2]);
        assert_eq!(keys.send_with(1, "c.1", Some(1), 0), "repeats");
    }

    #[test]
    fn a_floor_that_leaps_releases_as_much_as_one_that_steps() {
        for floor in [2, 1000, u64::MAX] {
            let mut keys = Keys::default();
            assert_eq!(["c.0", "c.1"].map(|key| keys.send_with(1, key, Some(0), 0)), ["runs"; 2]);
            assert_eq!(keys.send_with(1, &format!("c.{floor}"), Some(floor), 0), "runs");
            assert_eq!(keys.rows(), 5, "an answer, the client, its two records, and the sum");
        }
    }

    #[test]
    fn a_client_without_room_gets_it_back_with_a_higher_floor() {
        let mut keys = Keys::default();
        let sent = ["c.0", "c.1", "c.2"].map(|key| keys.send_with(1, key, Some(0), 0));
        assert_eq!(sent, ["runs", "runs", "waits"]);
        assert_eq!(keys.send_with(1, "c.2", Some(1), 0), "runs");
        assert_eq!(keys.send_with(1, "c.1", Some(0), 0), "repeats");
    }

    #[test]
    fn a_client_whose_floor_is_stuck_loses_its_old_answers_and_locks_nobody_out() {
        let mut keys = Keys::default();
        let sent = ["c.0", "c.1"].map(|key| keys.send_with(1, key, Some(0), 0));
        assert_eq!(sent, ["runs"; 2]);
        assert_eq!(keys.send_with(1, "c.2", Some(0), AGE_MIN_US - 1), "waits");
        assert_eq!(keys.send_with(1, "c.2", Some(0), AGE_MIN_US), "runs");
        assert_eq!(keys.send_with(1, "c.1", Some(0), AGE_MIN_US), "repeats");
    }

    #[test]
    fn a_client_is_kept_for_a_day_after_its_last_command_and_then_leaves_no_row() {
        let mut keys = Keys::default();
        keys.send_with(1, "c.0", Some(0), 0);
        keys.send_with(1, "c.1", Some(1), AGE_US / 2);
        keys.send_with(1, "c.2", Some(2), AGE_US / 2 + 9);
        keys.send(2, "a", AGE_US / 2 + AGE_US + 8);
        assert_eq!(keys.send(1, "c.0", AGE_US / 2 + AGE_US + 8), "repeats");
        keys.send(2, "b", 3 * AGE_US);
        assert_eq!(keys.rows(), 4);
    }

    #[test]
    fn an_idle_client_gives_its_room_to_a_new_one_but_not_in_its_first_minutes() {
        let mut keys = Keys::default();
        let sent = ["c.0", "c.1"].map(|key| keys.send_with(1, key, Some(0), 0));
        assert_eq!(sent, ["runs"; 2]);
        assert_eq!(keys.send_with(1, "d.0", Some(0), AGE_MIN_US), "waits");
        assert_eq!(keys.send_with(1, "d.0", Some(0), 2 * AGE_MIN_US), "runs");
    }

    #[test]
    fn a_dated_key_that_was_forgotten_by_age_never_runs_again() {
        for (is_before_horizons, expected) in [(false, "repeats"), (true, "runs")] {
            for floor in [None, Some(0)] {
                let mut keys = Keys { is_before_horizons, ..Keys::default() };
                keys.send_with(1, "quorate-50-c.0", floor, 0);
                keys.send(2, "a", 2 * AGE_US);
                assert_eq!(keys.send(1, "quorate-50-c.0", 2 * AGE_US), expected);
                assert_eq!(keys.send(1, "quorate-51-d.0", 2 * AGE_US), "runs");
                assert_eq!(keys.send(2, "quorate-50-c.0", 2 * AGE_US), "runs");
            }
        }
    }

    #[test]
    fn a_dated_key_that_was_forgotten_for_room_never_runs_again() {
        let mut keys = Keys::default();
        for key in ["quorate-9-c.0", "quorate-9-c.1"] {
            assert_eq!(keys.send_with(1, key, Some(0), 0), "runs");
        }
        assert_eq!(keys.send_with(1, "quorate-9-c.2", Some(0), AGE_MIN_US), "runs");
        assert_eq!(keys.send(1, "quorate-9-c.0", AGE_MIN_US), "repeats");
        let row = [&b"\x0f\x01m\x08"[..], &1u64.to_be_bytes()].concat();
        assert_eq!(keys.overlay.get(&row).unwrap().unwrap(), [9][..]);
    }

    #[test]
    fn the_bytes_of_the_rows_of_a_client_are_fixed() {
        let mut keys = Keys::default();
        keys.send_with(7, "c.3", Some(2), 9);
        let (user, at) = (7u64.to_be_bytes(), [0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0]);
        let record = b"\x01\x07\x01c\x01\x00\x09\xc9\x01";
        let answer = [&[1, 0, 9, 1][..], &[0; 32], &[1, 0, 0]].concat();
        for (key, value) in [
            ([&[4][..], &user, b"c\0", &3u64.to_be_bytes()].concat(), answer),
            ([&[5][..], &user, b"c"].concat(), [&[1, 2, 2][..], record].concat()),
            ([&[6][..], &user, &at].concat(), record.to_vec()),
            ([&[7][..], &at].concat(), record.to_vec()),
        ] {
            let stored = keys.overlay.get(&[b"\x0f\x01m", &key[..]].concat());
            assert_eq!(stored.unwrap().unwrap(), value);
        }
    }

    #[test]
    fn the_bytes_of_the_rows_are_fixed() {
        let mut keys = Keys::default();
        keys.send(7, "k", 9);
        let (user, at) = (7u64.to_be_bytes(), [0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0]);
        let record = b"\x01\x07\x01k\x01\x00\x09\xed\x01".to_vec();
        for (key, value) in [
            ([&[0][..], &user, b"k"].concat(), [&[1][..], &[0; 32], &[1, 0, 0]].concat()),
            ([&[1][..], &user, &at].concat(), record.clone()),
            ([&[2][..], &at].concat(), record),
            ([&[3][..], &user].concat(), vec![0xed, 1]),
        ] {
            let stored = keys.overlay.get(&[b"\x0f\x01m", &key[..]].concat());
            assert_eq!(stored.unwrap().unwrap(), value);
        }
    }
}
