//! Remembers the latest traces, traps and refusals of modules and rules, for their authors.
//!
//! Calls only write to this memory, so it cannot influence an outcome. A restart empties it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;

use crate::types::{Lsn, wall_clock_us};

/// Maximum number of lines of all versions of one module. A further one replaces the oldest.
const LINES_MAX: usize = 1000;
/// The same for refusals. They are counted apart, because any client can cause many of them.
const REFUSALS_MAX: usize = 200;
/// Maximum number of names with lines. A further one replaces the one that was silent the longest.
const NAMES_MAX: usize = 32;
/// Maximum length of a line in bytes. The rest is dropped.
const LINE_BYTES_MAX: usize = 2 << 10;

/// A line that a module has traced, or the reason why one of its calls has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ModuleLine {
    /// A number that rises with each line of this frontend, also across restarts.
    pub number: u64,
    /// The module, as `name@version`.
    pub module: Arc<str>,
    /// The level of the trace, `TRAP` or `REFUSED`.
    pub level: &'static str,
    /// The LSN of the entry, or of the state that a read-only call has read.
    pub lsn: Lsn,
    /// The time of the entry, or this frontend's time for a read-only call.
    pub time_us: u64,
    /// The position among the module's lines in the entry, from 1. `None` for a read-only call.
    pub of_entry: Option<u64>,
    /// The text, which can contain stored data.
    pub text: String,
}

/// The place of a call in the log.
#[derive(Debug, Clone, Copy)]
pub(super) enum Origin {
    /// A call that all frontends make, with the LSN and the time of its entry.
    Entry(Lsn, u64),
    /// A read-only call on the state at this LSN.
    Read(Lsn),
}

/// The latest lines. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct ModuleLog(Arc<Mutex<Lines>>);

#[derive(Debug, Default)]
struct Lines {
    /// Each name has a list of its own, so that no module can displace the lines of another.
    by_name: BTreeMap<String, Named>,
    number: u64,
}

#[derive(Debug, Default)]
struct Named {
    lines: VecDeque<ModuleLine>,
    refusals: VecDeque<ModuleLine>,
    /// The last entry with lines, and their number.
    entry: (Lsn, u64),
}

impl Named {
    /// Returns the number of the newest line.
    fn newest(&self) -> Option<u64> {
        self.lines.back().into_iter().chain(self.refusals.back()).map(|line| line.number).max()
    }
}

impl ModuleLog {
    /// The level of the line for a call that was ended.
    pub(super) const TRAP: &'static str = "TRAP";
    /// The level of the line for a command that has returned an error.
    pub(super) const REFUSED: &'static str = "REFUSED";

    pub(super) fn add(&self, module: &Arc<str>, origin: Origin, level: &'static str, text: &str) {
        // The calls that load a module have no name yet.
        let Some((name, _)) = module.split_once('@') else { return };
        let text = text[..text.floor_char_boundary(LINE_BYTES_MAX)].to_owned();
        let now_us = wall_clock_us().unsigned_abs();
        let Lines { by_name, number } = &mut *self.0.lock();
        *number = now_us.max(*number + 1);
        if by_name.len() == NAMES_MAX && !by_name.contains_key(name) {
            let oldest = by_name.values().map(Named::newest).min();
            by_name.retain(|_, named| Some(named.newest()) != oldest);
        }
        let Named { lines, refusals, entry } = by_name.entry(name.to_owned()).or_default();
        let (lsn, time_us, of_entry) = match origin {
            Origin::Read(lsn) => (lsn, now_us, None),
            Origin::Entry(lsn, time_us) => {
                *entry = (lsn, if entry.0 == lsn { entry.1 + 1 } else { 1 });
                (lsn, time_us, Some(entry.1))
            }
        };
        let (lines, lines_max) =
            if level == Self::REFUSED { (refusals, REFUSALS_MAX) } else { (lines, LINES_MAX) };
        if lines.len() == lines_max {
            lines.pop_front();
        }
        let (number, module) = (*number, Arc::clone(module));
        lines.push_back(ModuleLine { number, module, level, lsn, time_us, of_entry, text });
    }

    /// Returns all lines, the oldest first.
    pub fn lines(&self) -> Vec<ModuleLine> {
        let mut lines = Vec::new();
        for named in self.0.lock().by_name.values() {
            lines.extend(named.lines.iter().chain(&named.refusals).cloned());
        }
        lines.sort_unstable_by_key(|line| line.number);
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_that_floods_displaces_only_its_own_lines() {
        let log = ModuleLog::default();
        log.add(&"quiet@1.0.0".into(), Origin::Read(Lsn(1)), "INFO", &"€".repeat(LINE_BYTES_MAX));
        for lsn in [2; LINES_MAX].into_iter().chain([3]) {
            log.add(&"loud@1.0.0".into(), Origin::Entry(Lsn(lsn), 7), "INFO", "again");
        }
        let lines = log.lines();
        assert_eq!(lines.len(), 1 + LINES_MAX);
        assert_eq!(lines[0].text, "€".repeat(LINE_BYTES_MAX / 3));
        assert_eq!([0, 1, LINES_MAX].map(|at| lines[at].of_entry), [None, Some(2), Some(1)]);
    }

    #[test]
    fn refusals_displace_only_refusals() {
        let (log, module) = (ModuleLog::default(), Arc::from("shop@1.0.0"));
        log.add(&module, Origin::Entry(Lsn(1), 7), ModuleLog::TRAP, "panicked");
        for _ in 0..=LINES_MAX {
            log.add(&module, Origin::Entry(Lsn(2), 7), ModuleLog::REFUSED, "sold out");
        }
        let lines = log.lines();
        assert_eq!((lines.len(), lines[0].level), (1 + REFUSALS_MAX, ModuleLog::TRAP));
        assert_eq!(lines[REFUSALS_MAX].of_entry, Some(LINES_MAX as u64 + 1));
    }

    #[test]
    fn a_further_name_displaces_the_one_that_was_silent_the_longest() {
        let log = ModuleLog::default();
        for name in (0..NAMES_MAX).chain([0, NAMES_MAX]) {
            log.add(&format!("{name}@1.0.0").into(), Origin::Read(Lsn(1)), "INFO", "");
        }
        let first: Vec<_> = log.lines().iter().take(2).map(|it| it.module.to_string()).collect();
        assert_eq!(first, ["0@1.0.0", "2@1.0.0"]);
    }
}
