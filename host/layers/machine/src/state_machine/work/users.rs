//! Counts the work by which a user delays other users of the default module.
//!
//! Only the [`excess`] of a command counts, and only while its user has *company*: another user
//! has had a command shortly before. Times are those of the log.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::types::Caller;

/// The work up to which a command is ordinary: several times that of a commit to an Iceberg table.
const ORDINARY_WORK: u64 = 3_000_000;
/// The time for which a command gives company to other users, in microseconds.
const COMPANY_US: u64 = 5_000_000;
/// The number of users with a sum. A further one replaces the one that was charged longest ago.
const USERS_MAX: usize = 4096;

/// The work by the ids of users. Clones share it.
#[derive(Clone, Default)]
pub struct UserWork(Arc<Mutex<Users>>);

#[derive(Default)]
struct Users {
    /// The last two different users, the latest first, each with the end of the company it gives.
    last: [(u64, u64); 2],
    /// The time of the last charge, and the sum.
    charged: BTreeMap<u64, (u64, u64)>,
}

/// Returns the part of a command's work that is not ordinary.
pub fn excess(work: u64) -> u64 {
    work.saturating_sub(ORDINARY_WORK)
}

impl UserWork {
    /// Counts a command.
    pub fn note(&self, user: u64, time_us: u64, work: u64) {
        if user == Caller::HOST.id {
            return;
        }
        let mut users = self.0.lock();
        let other = users.other(user);
        users.last = [(user, time_us.saturating_add(COMPANY_US)), other];
        if excess(work) == 0 || time_us >= other.1 {
            return;
        }
        let charged = users.charged.entry(user).or_default();
        *charged = (time_us, charged.1.saturating_add(excess(work)));
        if users.charged.len() > USERS_MAX
            && let Some((&oldest, _)) = users.charged.iter().min_by_key(|(_, charged)| charged.0)
        {
            users.charged.remove(&oldest);
        }
    }

    /// Returns the sum of a user.
    pub fn total(&self, user: u64) -> u64 {
        self.0.lock().charged.get(&user).map_or(0, |(_, total)| *total)
    }

    /// Returns whether a user has company at a time.
    pub fn has_company(&self, user: u64, time_us: u64) -> bool {
        time_us < self.0.lock().other(user).1
    }
}

impl Users {
    fn other(&self, user: u64) -> (u64, u64) {
        self.last[usize::from(self.last[0].0 == user)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_costly_commands_beside_those_of_another_user_are_charged() {
        let (work, costly) = (UserWork::default(), ORDINARY_WORK + 7);
        work.note(Caller::HOST.id, 1, costly);
        work.note(8, 1, costly);
        work.note(9, 2, ORDINARY_WORK);
        assert_eq!((work.total(8), work.total(9)), (0, 0));
        for time_us in [3, 4, 2 + COMPANY_US] {
            work.note(8, time_us, costly);
        }
        assert_eq!(work.total(8), 14);
        assert_eq!([8, 9].map(|user| work.has_company(user, 2 + COMPANY_US)), [false, true]);
        (10..).take(USERS_MAX).for_each(|user| work.note(user, 3 + COMPANY_US, costly));
        assert_eq!((work.total(8), work.total(10)), (0, 7));
    }
}
