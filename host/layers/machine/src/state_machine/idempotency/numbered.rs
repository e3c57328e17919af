//! Keys whose answers their client releases, as in the sessions of the Raft thesis (6.3).
//!
//! Such a key is a client and a number, as in `f81d4fae.17`, and comes with a *floor*. The floor 15
//! says that the client has the answers up to `f81d4fae.14`, so the state drops these answers. The
//! floor itself stays, because an earlier attempt of a released request may still be under way, and
//! must not run again. So a client needs room only for its requests in flight.
//!
//! All of this belongs to level 9. Below that level no command has a floor, so no row exists.

use bytes::Bytes;
use quorate_wire::{Codec, versioned};

use super::{
    CLIENTS, CLIENTS_BY_AGE, CLIENTS_BY_USER, DISPLACED_STEP, KeptAnswer, KeptAnswers, Layout,
    NUMBERED_ANSWERS, ROWS_BYTES, Record, UsedKey,
};
use crate::state_machine::{keys, rows};
use crate::types::{IdempotencyKey, Lsn, Range, View, ViewError};
use crate::wasm::{EntryContext, Overlay};

/// The age at which a command dates the records of its client anew, in microseconds. To do that
/// with each command would take four more writes. So a client may be this much younger than its
/// records say.
const DATING_INTERVAL_US: u64 = 60 * 1_000_000;
/// Maximum number of answers that one command drops for a floor, and their size in bytes. Later
/// commands drop the rest.
const RELEASED_STEP: (usize, usize) = (4096, 4 << 20);
/// The same for one step in the removal of an idle client.
const IDLE_STEP: (usize, usize) = (16, 1 << 20);
/// Maximum number of released answers that are looked up one by one. These rows are cached, while a
/// scan searches each file of the database.
const LOOKED_UP_MAX: u64 = 16;
/// A client gives up old answers once its user has less than the room divided by this number left.
/// The margin keeps one client with a stuck floor from locking out the user's other clients.
const MARGIN_DIVISOR: u64 = 16;
/// The kinds of the rows that order clients by age.
const CLIENT_RECORDS: [u8; 2] = [CLIENTS_BY_USER, CLIENTS_BY_AGE];

/// The answer for a numbered key.
struct NumberedAnswer {
    /// The place of the command in its entry.
    index: u32,
    time_us: u64,
    answer: KeptAnswer,
}
versioned!(struct NumberedAnswer { 1 = { index, time_us, answer } });

/// A client that numbers its keys.
struct Client {
    /// The highest floor that the client has sent.
    floor: u64,
    /// No answer below this number is left. It follows the floor in steps.
    kept_from: u64,
    /// Has the name of the client as its key.
    record: Record,
}
versioned!(struct Client { 1 = { floor, kept_from, record } });

/// Returns the number in the key of an answer's row.
fn number_in(row: &[u8]) -> u64 {
    u64::from_be_bytes(*row.last_chunk().expect("the key of an answer ends in its number"))
}

impl Layout {
    pub(super) fn client(&self, user: u64, client: &str) -> Bytes {
        self.key(CLIENTS, &[&user.to_be_bytes(), client.as_bytes()])
    }

    /// Returns the prefix of a client's answers. Keys are printable, so a zero ends the name.
    fn numbered_answers(&self, user: u64, client: &str) -> Bytes {
        self.key(NUMBERED_ANSWERS, &[&user.to_be_bytes(), client.as_bytes(), &[0]])
    }

    fn numbered_answer(&self, user: u64, client: &str, number: u64) -> Bytes {
        [&self.numbered_answers(user, client)[..], &number.to_be_bytes()].concat().into()
    }

    /// Returns false if no key of the same client has come without a floor.
    ///
    /// A lookup of each new key would reach the database. This range is the same for all keys of a
    /// client, and the state remembers that a range is empty.
    pub(super) fn may_have_plain_answer(
        &self,
        state: &Overlay,
        user: u64,
        key: &IdempotencyKey,
    ) -> Result<bool, ViewError> {
        let Some((client, _)) = key.floor.and(key.client_and_number()) else { return Ok(true) };
        let low = self.answer(user, &format!("{client}."));
        let range = Range { low: &low, high: &keys::end(&low), reverse: false };
        Ok(!state.scan(range, 1, usize::MAX)?.pairs.is_empty())
    }

    /// Looks a key up among the numbered ones, whether or not its request has a floor. A repetition
    /// that lacks the header must not run again.
    pub(super) fn find_numbered(
        &self,
        state: &Overlay,
        user: u64,
        key: &IdempotencyKey,
    ) -> Result<Option<UsedKey>, ViewError> {
        let Some((client, number)) = key.client_and_number() else { return Ok(None) };
        let row = self.client(user, client);
        let Some(value) = state.get(&row)? else { return Ok(None) };
        if number < rows::unpack::<Client>(&row, &value)?.floor {
            return Ok(Some(UsedKey::Released));
        }

        // A lookup of each new number would reach the database. The keys of a shared request rise,
        // so after one scan the state remembers that no answer lies ahead of them.
        let row = self.numbered_answer(user, client, number);
        let value = if key.follows_another() {
            let high = keys::end(&self.numbered_answers(user, client));
            let range = Range { low: &row, high: &high, reverse: false };
            let next = state.scan(range, 1, usize::MAX)?.pairs.pop();
            next.filter(|(found, _)| *found == row).map(|(_, value)| value)
        } else {
            state.get(&row)?
        };
        let Some(value) = value else { return Ok(None) };
        Ok(Some(UsedKey::Answered(rows::unpack::<NumberedAnswer>(&row, &value)?.answer)))
    }

    /// Returns the place in its entry of the command that had a numbered key.
    pub(super) fn index_of_numbered(
        &self,
        view: &dyn View,
        user: u64,
        key: &IdempotencyKey,
    ) -> Option<u32> {
        let (client, number) = key.client_and_number()?;
        let found = rows::find(view, &self.numbered_answer(user, client, number)).ok()?;
        found.map(|found: NumberedAnswer| found.index)
    }
}

impl KeptAnswers<'_> {
    /// Raises the floor of the key's client, and drops answers below that floor.
    ///
    /// This comes before the check for room, which a client without room could else never pass.
    /// `is_old` tells by LSN and time whether an answer may go although it is not released.
    pub(super) fn release(
        &mut self,
        key: &IdempotencyKey,
        is_old: impl Fn(Lsn, u64) -> bool,
    ) -> Result<(), ViewError> {
        let (Some(floor), Some((name, number))) = (key.floor, key.client_and_number()) else {
            return Ok(());
        };
        let user = self.context.caller.id;
        // A request never releases its own key.
        let floor = floor.min(number);
        let mut client = match self.client(user, name)? {
            Some(client) => Client { record: self.dated_anew(client.record), ..client },
            None if self.used_bytes(user)? >= self.user_bytes_max => return Ok(()),
            None => self.new_client(name, floor)?,
        };

        client.floor = client.floor.max(floor);
        if client.floor <= client.kept_from.saturating_add(LOOKED_UP_MAX) {
            for number in client.kept_from..client.floor {
                self.drop_answer(self.layout.numbered_answer(user, name, number))?;
            }
            client.kept_from = client.kept_from.max(client.floor);
        } else {
            let [low, high] = [client.kept_from, client.floor]
                .map(|number| self.layout.numbered_answer(user, name, number));
            let next = self.drop_answers(user, [&low, &high], RELEASED_STEP)?;
            client.kept_from = next.unwrap_or(client.floor);
        }
        client.kept_from = self.displace(name, client.kept_from, is_old)?.min(number);
        self.overlay.put(self.layout.client(user, name), client.pack().into());
        Ok(())
    }

    /// Drops the old answers of the caller's client while room is short, as for keys without a
    /// floor. Returns the number from which answers are left.
    fn displace(
        &mut self,
        name: &str,
        mut kept_from: u64,
        is_old: impl Fn(Lsn, u64) -> bool,
    ) -> Result<u64, ViewError> {
        let user = self.context.caller.id;
        for _ in 0..DISPLACED_STEP {
            if self.used_bytes(user)? < self.user_bytes_max - self.user_bytes_max / MARGIN_DIVISOR {
                break;
            }
            let low = self.layout.numbered_answer(user, name, kept_from);
            let high = keys::end(&self.layout.numbered_answers(user, name));
            let range = Range { low: &low, high: &high, reverse: false };
            let Some((row, value)) = self.overlay.scan(range, 1, usize::MAX)?.pairs.pop() else {
                break;
            };
            let lowest: NumberedAnswer = rows::unpack(&row, &value)?;
            if !is_old(lowest.answer.lsn, lowest.time_us) {
                break;
            }

            kept_from = number_in(&row);
            self.raise_horizon(user, name)?;
            self.drop_answer(row)?;
        }
        Ok(kept_from)
    }

    /// Keeps the answer for a numbered key that `admit` has accepted.
    pub(super) fn keep_numbered(
        &mut self,
        name: &str,
        number: u64,
        answer: KeptAnswer,
    ) -> Result<(), ViewError> {
        let (user, index, time_us) =
            (self.context.caller.id, self.context.index, self.context.time_us);
        // The client is missing if its user had no room until `admit` made some.
        if self.client(user, name)?.is_none() {
            let client = self.new_client(name, 0)?;
            self.overlay.put(self.layout.client(user, name), client.pack().into());
        }

        let row = self.layout.numbered_answer(user, name, number);
        let value = NumberedAnswer { index, time_us, answer }.pack();
        self.set_used_bytes(user, self.used_bytes(user)? + ROWS_BYTES + value.len() as u64);
        self.overlay.put(row, value.into());
        Ok(())
    }

    /// Takes one step in the removal of the client that has been idle for longest, among those of
    /// one user or of all. `due_us` returns the time from which a record allows that. Returns
    /// whether there was such a client.
    pub(super) fn forget_idle_client(
        &mut self,
        user: Option<u64>,
        due_us: impl Fn(&Record) -> u64,
        now_us: u64,
    ) -> Result<bool, ViewError> {
        let among = match user {
            Some(user) => self.layout.key(CLIENTS_BY_USER, &[&user.to_be_bytes()]),
            None => self.layout.key(CLIENTS_BY_AGE, &[]),
        };
        let is_due = |record: &Record| due_us(record) + DATING_INTERVAL_US <= now_us;
        let Some(record) = self.oldest(&among)?.filter(is_due) else { return Ok(false) };

        self.raise_horizon(record.user, &record.key)?;
        let answers = self.layout.numbered_answers(record.user, &record.key);
        if self.drop_answers(record.user, [&answers, &keys::end(&answers)], IDLE_STEP)?.is_none() {
            self.overlay.delete(self.layout.client(record.user, &record.key));
            self.remove_records(&record);
            self.give_back(record.user, record.bytes)?;
        }
        Ok(true)
    }

    fn client(&self, user: u64, name: &str) -> Result<Option<Client>, ViewError> {
        let row = self.layout.client(user, name);
        self.overlay.get(&row)?.map(|value| rows::unpack(&row, &value)).transpose()
    }

    fn new_client(&mut self, name: &str, floor: u64) -> Result<Client, ViewError> {
        Ok(Client { floor, kept_from: floor, record: self.new_record(name)? })
    }

    /// Stores the records of a new client of the caller, and counts the client's room.
    pub(super) fn new_record(&mut self, name: &str) -> Result<Record, ViewError> {
        let EntryContext { lsn, index, time_us, ref caller, .. } = *self.context;
        let bytes = ROWS_BYTES + name.len() as u64;
        let record = Record { user: caller.id, key: name.to_owned(), lsn, index, time_us, bytes };
        self.add_records(&record);
        self.set_used_bytes(caller.id, self.used_bytes(caller.id)? + bytes);
        Ok(record)
    }

    /// Moves the records of a client to the present, unless they are recent. They lie in the future
    /// after a reset of the clock.
    pub(super) fn dated_anew(&mut self, record: Record) -> Record {
        let EntryContext { lsn, index, time_us, .. } = *self.context;
        if time_us.checked_sub(record.time_us).is_some_and(|age| age < DATING_INTERVAL_US) {
            return record;
        }
        self.remove_records(&record);
        let record = Record { lsn, index, time_us, ..record };
        self.add_records(&record);
        record
    }

    fn add_records(&mut self, record: &Record) {
        let packed = Bytes::from(record.pack());
        for row in self.layout.records_in(CLIENT_RECORDS, record) {
            self.overlay.put(row, packed.clone());
        }
    }

    fn remove_records(&mut self, record: &Record) {
        for row in self.layout.records_in(CLIENT_RECORDS, record) {
            self.overlay.delete(row);
        }
    }

    /// Drops an answer of the caller, if the row exists.
    fn drop_answer(&mut self, row: Bytes) -> Result<(), ViewError> {
        let Some(value) = self.overlay.get(&row)? else { return Ok(()) };
        self.overlay.delete(row);
        self.give_back(self.context.caller.id, ROWS_BYTES + value.len() as u64)
    }

    /// Drops the first answers in a range of one client. Returns the number from which answers may
    /// be left, if any may be.
    fn drop_answers(
        &mut self,
        user: u64,
        [low, high]: [&[u8]; 2],
        (rows_max, bytes_max): (usize, usize),
    ) -> Result<Option<u64>, ViewError> {
        let scan = self.overlay.scan(Range { low, high, reverse: false }, rows_max, bytes_max)?;
        // A scan that has reached the end of its range leaves no answer.
        let next = if scan.done { None } else { scan.pairs.last().map(|(row, _)| number_in(row)) };

        let mut bytes = 0;
        for (row, value) in scan.pairs {
            bytes += ROWS_BYTES + value.len() as u64;
            self.overlay.delete(row);
        }
        self.give_back(user, bytes)?;
        Ok(next)
    }
}
