//! Counts the work by which a module delays other modules.
//!
//! A module has *company* while another module has had a command shortly before. Only its work in
//! company counts, so a module that has used an idle cluster has no debt when another one wakes up.
//! Times are those of the log.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

/// The time for which a command gives company to other modules, in microseconds. It bridges the
/// pauses of a client that sends one statement after another. A longer time would let a rare
/// command hold all other modules to their quotas.
const COMPANY_US: u64 = 1_000_000;

/// The work in company, by the names of the modules beside the default one. Clones share it.
#[derive(Clone, Default)]
pub struct ContestedWork(Arc<Mutex<Modules>>);

#[derive(Default)]
struct Modules {
    /// The last two different modules, the latest first.
    last: [LastCommand; 2],
    totals: BTreeMap<String, u64>,
}

#[derive(Default)]
struct LastCommand {
    /// `None` for the default module.
    place: Option<String>,
    /// `None` before the first command.
    time_us: Option<u64>,
}

impl ContestedWork {
    /// Counts a command. `place` is `None` for the default module.
    pub(super) fn note(&self, place: Option<&str>, time_us: u64, work: u64) {
        let mut modules = self.0.lock();
        if modules.last[0].place.as_deref() != place {
            modules.last.swap(0, 1);
            modules.last[0].place = place.map(str::to_owned);
        }
        modules.last[0].time_us = Some(time_us);

        if let Some(name) = place
            && modules.has_company(name, time_us)
        {
            let total = modules.totals.entry(name.to_owned()).or_default();
            *total = total.saturating_add(work);
        }
    }

    /// Returns the work of a module in company, since the start of the process.
    pub fn total(&self, module: &str) -> u64 {
        self.0.lock().totals.get(module).copied().unwrap_or_default()
    }

    /// Returns whether a module has company at a time of the log.
    pub fn has_company(&self, module: &str, now_us: u64) -> bool {
        self.0.lock().has_company(module, now_us)
    }

    /// Returns whether any module has had a command shortly before a time of the log.
    pub fn has_recent_command(&self, now_us: u64) -> bool {
        self.0.lock().last[0].is_recent(now_us)
    }
}

impl Modules {
    fn has_company(&self, module: &str, now_us: u64) -> bool {
        self.last[usize::from(self.last[0].place.as_deref() == Some(module))].is_recent(now_us)
    }
}

impl LastCommand {
    fn is_recent(&self, now_us: u64) -> bool {
        // After a reset of the clock, the command may lie in the future.
        self.time_us.is_some_and(|then_us| now_us.abs_diff(then_us) < COMPANY_US)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_work_shortly_after_a_command_of_another_module_counts() {
        let work = ContestedWork::default();
        work.note(Some("bank"), 1, 100);
        assert_eq!((work.has_company("bank", 1), work.total("bank")), (false, 0));

        work.note(None, 2, 100);
        work.note(Some("bank"), 3, 5);
        work.note(Some("bank"), 1 + COMPANY_US, 7);
        assert_eq!((work.has_company("bank", 1 + COMPANY_US), work.total("bank")), (true, 12));
        assert!(!work.has_company("bank", 2 + COMPANY_US), "company ends without a command too");

        work.note(Some("bank"), 2 + COMPANY_US, 100);
        assert_eq!(work.total("bank"), 12);
        work.note(Some("shop"), 3 + COMPANY_US, 9);
        assert_eq!((work.has_company("bank", 3 + COMPANY_US), work.total("shop")), (true, 9));
    }

    #[test]
    fn a_command_of_any_module_is_recent_for_a_second() {
        let work = ContestedWork::default();
        assert!(!work.has_recent_command(0));
        work.note(Some("bank"), 1, 100);
        assert!(work.has_recent_command(COMPANY_US) && !work.has_recent_command(1 + COMPANY_US));
    }
}
