//! Counts the work that this frontend does for the jobs of each module, for the commands of each
//! module beside the default one, and for the commands of each user of the default one.
//!
//! Applying only writes to this memory, and a restart empties it. The layers above the log read it
//! to decide when they propose. Work is counted in units of fuel, so it depends on no clock.

mod company;
mod trial;
mod users;

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use quorate_wire::roles::VISITOR;

pub use self::company::ContestedWork;
pub use self::trial::Tried;
pub use self::users::{UserWork, excess};
use super::Machine;
use crate::types::Outcome;
use crate::wasm::{Effects, Overlay};

/// The work of the host for each call, whatever the module does.
const CALL_WORK: u64 = 10_000;
/// The work for each byte that a call adds to the log or to the state.
pub const BYTE_WORK: u64 = 50;
/// The work after a trap: a line in the program's log, and a new instance.
const TRAP_WORK: u64 = 1_000_000;
/// The part by which [`Spent::expected`] falls with each cheaper call.
const DECAY: u64 = 8;

/// The kinds of calls, whose work is counted apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorkKind {
    /// Commands of clients.
    Command,
    /// Jobs.
    Job,
    /// Commands of visitors, which do not count among those of other clients.
    VisitorCommand,
}

/// The work for one kind of calls of a module.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Spent {
    /// The sum since the start of the process. It wraps around.
    pub total: u64,
    /// The work to expect of the next call: the most of the last few. `None` before the first call.
    pub expected: Option<u64>,
}

/// The work by the names of modules, and by users. Clones share it.
#[derive(Clone, Default)]
pub struct Work {
    modules: Arc<Mutex<BTreeMap<String, [Spent; 3]>>>,
    users: UserWork,
    contested: ContestedWork,
}

/// Returns the work of a call that has used `fuel`, and has added `bytes` to the log and the state.
pub(super) fn of_call(fuel: u64, bytes: u64, has_trapped: bool) -> u64 {
    CALL_WORK + fuel + BYTE_WORK * bytes + TRAP_WORK * u64::from(has_trapped)
}

/// The work that the calls of one command have caused. Only a batch has several calls.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct CommandCost {
    calls: u64,
    /// The work of the calls, without that for the bytes.
    work_of_calls: u64,
    /// The bytes that the command adds to the log and the state.
    pub bytes: u64,
}

impl CommandCost {
    pub fn add_call(&mut self, fuel: u64, has_trapped: bool) {
        self.calls += 1;
        self.work_of_calls += of_call(fuel, 0, has_trapped);
    }

    fn work(self) -> u64 {
        self.work_of_calls + BYTE_WORK * self.bytes
    }
}

/// Returns the bytes that a command adds to the log and the state. The topmost savepoint of
/// `overlay` has its writes.
pub(super) fn bytes_of(
    payload: &[u8],
    overlay: &Overlay,
    outcome: &Outcome,
    effects: &Effects,
) -> u64 {
    let reply = if let Outcome::Applied(reply) = outcome { reply.len() } else { 0 };
    overlay.written_bytes() + (payload.len() + reply) as u64 + effects.bytes()
}

impl Work {
    /// Counts a call that has used `fuel`, and has added `bytes` to the log and the state.
    pub fn note(&self, module: &str, kind: WorkKind, fuel: u64, bytes: u64, has_trapped: bool) {
        self.add(module, kind, of_call(fuel, bytes, has_trapped), 1);
    }

    /// Counts a command of a user. `place` is `None` for the default module.
    pub(super) fn note_command(
        &self,
        place: Option<&str>,
        user: u64,
        time_us: u64,
        cost: CommandCost,
    ) {
        // Visitors give nobody company, or they would hold users and modules to their quotas.
        if user == VISITOR {
            let place = place.unwrap_or_default();
            return self.add(place, WorkKind::VisitorCommand, cost.work(), cost.calls.max(1));
        }
        self.contested.note(place, time_us, cost.work());
        match place {
            Some(module) => self.add(module, WorkKind::Command, cost.work(), cost.calls.max(1)),
            None => self.users.note(user, time_us, cost.work()),
        }
    }

    fn add(&self, module: &str, kind: WorkKind, work: u64, calls: u64) {
        let mut modules = self.modules.lock();
        let spent = match modules.get_mut(module) {
            Some(kinds) => &mut kinds[kind as usize],
            None => &mut modules.entry(module.to_owned()).or_default()[kind as usize],
        };
        let before = spent.expected.unwrap_or_default();
        let expected = Some((work / calls).max(before - before / DECAY));
        *spent = Spent { total: spent.total.wrapping_add(work), expected };
    }

    fn spent(&self, module: &str, kind: WorkKind) -> Spent {
        self.modules.lock().get(module).map(|kinds| kinds[kind as usize]).unwrap_or_default()
    }
}

impl Machine {
    /// Returns the work that this process has done for a module, whichever frontend proposed it.
    pub fn spent(&self, module: &str, kind: WorkKind) -> Spent {
        self.shared.modules.work.spent(module, kind)
    }

    /// Returns the work for the commands of visitors. `place` is `None` for the default module.
    pub fn spent_on_visitors(&self, place: Option<&str>) -> Spent {
        self.spent(place.unwrap_or_default(), WorkKind::VisitorCommand)
    }

    /// Returns the work that modules have caused while other modules had commands too.
    pub fn contested_work(&self) -> &ContestedWork {
        &self.shared.modules.work.contested
    }

    /// Returns the work that this process has done for the users of the default module.
    pub fn user_work(&self) -> &UserWork {
        &self.shared.modules.work.users
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_costly_call_raises_the_expectation_at_once_and_cheap_ones_lower_it_slowly() {
        let work = Work::default();
        let expected = || work.spent("m", WorkKind::Command).expected;
        assert_eq!(expected(), None);
        work.note("m", WorkKind::Command, 7_000_000 - CALL_WORK, 0, true);
        assert_eq!(expected(), Some(8_000_000));
        work.note("m", WorkKind::Command, 0, 0, false);
        assert_eq!(expected(), Some(7_000_000));
        (0..100).for_each(|_| work.note("m", WorkKind::Command, 0, 0, false));
        assert_eq!(expected(), Some(CALL_WORK));
        assert_eq!(work.spent("m", WorkKind::Job), Spent::default());
        assert_eq!(work.spent("other", WorkKind::Command), Spent::default());
    }
}
