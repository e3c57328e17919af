//! Decides how long a batch waits for the clients that were just answered.
//!
//! Most clients send their next command as soon as they have an answer. Without a wait, they would
//! miss the next log entry and take turns with the clients in it, and each entry would have half of
//! the commands. Nobody waits for the slowest quarter of the clients.

use std::time::Duration;

use tokio::time::Instant;

use super::queue::Expected;
use crate::types::ENTRY_COMMANDS_MAX;

/// Longest wait for the next commands of clients. Tokio's timers may add a millisecond.
const RETURN_TIME: Duration = Duration::from_millis(1);
/// Minimum number of answered commands for a wait. A few clients would lose more time than a larger
/// entry saves.
const RETURNING_MIN: usize = 8;
/// Number of entries after which the leader does not wait, once the expected commands have not come
/// in time. Clients that send commands without waiting for answers would otherwise keep the wait
/// on: the commands that arrive during one wait make the entry large enough for the next.
const ENTRIES_WITHOUT_WAIT: u32 = 100;
/// Minimum time of an entry that the leader always waits after, because the wait adds little to it.
const LONG_ENTRY: Duration = Duration::from_millis(4);

/// Returns the commands that the leader may wait for after a log entry with `answered` commands,
/// which `took` this long, while `waiting` others are queued. A wait longer than the entry would
/// cost more time than the turns of the clients.
pub(super) fn returning(answered: usize, waiting: usize, took: Duration) -> Option<Expected> {
    expected(answered, answered + waiting, Instant::now() + took.min(RETURN_TIME))
}

fn expected(answered: usize, clients: usize, until: Instant) -> Option<Expected> {
    let commands = (clients * 3 / 4).min(ENTRY_COMMANDS_MAX);
    (answered >= RETURNING_MIN).then_some(Expected { commands, until })
}

/// The wait of a leader before its next log entry.
#[derive(Default)]
pub(super) struct LeaderWait {
    /// The commands that the next entry waits for.
    pub expected: Option<Expected>,
    /// The number of next short entries after which the leader does not wait.
    without_wait: u32,
}

impl LeaderWait {
    /// Begins after an entry that `took` this long, with the result of [`returning`].
    pub fn begin(&mut self, returning: Option<Expected>, took: Duration) {
        let pays = self.without_wait == 0 || took >= LONG_ENTRY;
        self.expected = returning.filter(|_| pays);
        self.without_wait = self.without_wait.saturating_sub(1);
    }

    /// Notes that the expected commands did not come in time.
    pub fn fail(&mut self) {
        self.without_wait = ENTRIES_WITHOUT_WAIT;
    }
}

/// The wait of another frontend before it sends the last group of commands that the leader takes at
/// once. The first clients that return fill the groups before it. All others would have to wait for
/// the next answer, and the leader for them.
#[derive(Default)]
pub(super) struct FollowerWait {
    /// The number of answered commands whose clients have not sent the next one to the leader.
    away: usize,
    /// The end of the wait. `None` before the first answer.
    until: Option<Instant>,
}

impl FollowerWait {
    /// Notes that a group with this many commands was answered.
    pub fn answered(&mut self, commands: usize) {
        self.away += commands;
        self.until = Some(Instant::now() + RETURN_TIME);
    }

    /// Notes that a group with this many commands was sent to the leader. `is_last` is true if the
    /// leader takes no further group.
    pub fn sent(&mut self, commands: usize, is_last: bool) {
        self.away = self.away.saturating_sub(commands);
        if is_last {
            // Most of the clients that did not come in time have left for good.
            self.away = self.away.min(commands);
        }
    }

    /// Returns the commands that the last group waits for.
    pub fn expected(&self) -> Option<Expected> {
        self.until.and_then(|until| expected(self.away, self.away, until))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_waits_only_for_clients_of_an_entry_with_many_commands() {
        let commands =
            |answered, waiting| returning(answered, waiting, RETURN_TIME).map(|next| next.commands);
        assert_eq!(commands(1, 0), None);
        assert_eq!(commands(RETURNING_MIN - 1, 60), None);
        assert_eq!(commands(32, 32), Some(48));
        assert_eq!(commands(ENTRY_COMMANDS_MAX, 3000), Some(ENTRY_COMMANDS_MAX));
    }

    #[test]
    fn after_clients_did_not_return_only_long_entries_are_followed_by_a_wait() {
        let mut wait = LeaderWait::default();
        let mut waits_after = |took, fails| {
            wait.begin(returning(32, 0, took), took);
            if fails {
                wait.fail();
            }
            wait.expected.is_some()
        };
        assert!(waits_after(RETURN_TIME, false));
        assert!(waits_after(RETURN_TIME, true));
        for _ in 1..ENTRIES_WITHOUT_WAIT {
            assert!(!waits_after(RETURN_TIME, false));
        }
        assert!(waits_after(LONG_ENTRY, false));
        assert!(waits_after(RETURN_TIME, false));
    }

    #[test]
    fn the_last_group_waits_for_the_clients_that_the_leader_expects() {
        let mut wait = FollowerWait::default();
        let commands = |wait: &FollowerWait| wait.expected().map(|next| next.commands);
        assert_eq!(commands(&wait), None);
        for answered in [1, 2, 61] {
            wait.answered(answered);
        }
        wait.sent(1, false);
        wait.sent(3, false);
        assert_eq!(commands(&wait), Some(45));
        // Only ten of sixty came. The others do not delay the next groups.
        wait.sent(10, true);
        assert_eq!(commands(&wait), Some(7));
        wait.sent(7, true);
        assert_eq!(commands(&wait), None);
    }
}
