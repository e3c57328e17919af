//! Decides which lines are left out, and counts them.
//!
//! A warning or error that repeats is written once, whichever library it comes from. Lines that
//! differ in more than durations are different events: another number may be another frontend.
//! Beyond that, each place in the code has a limit, so that a client who makes ever new mistakes
//! cannot push everything else out of the log.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Maximum number of lines that one place in the code writes within [`WINDOW`].
const LINES_MAX: u32 = 600;
const WINDOW: Duration = Duration::from_secs(60);
/// Time without a repetition after which a warning is news again. Most retries come sooner.
const QUIET: Duration = Duration::from_secs(30);
/// Time after which the log tells that a warning still repeats.
const REMINDER: Duration = Duration::from_secs(3600);
/// Maximum number and size of the warnings that are remembered. Others are written each time.
const WARNINGS_MAX: usize = 256;
const WARNING_BYTES_MAX: usize = 4 << 10;
const TIME_UNITS: [&str; 4] = ["s", "ms", "µs", "ns"];

/// Lines that were left out.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct LeftOut {
    pub last: String,
    pub count: u64,
}

impl LeftOut {
    fn add(&mut self, line: &str) {
        line.clone_into(&mut self.last);
        self.count += 1;
    }
}

struct Window {
    since: Instant,
    lines: u32,
    left_out: LeftOut,
}

struct Warning {
    written: Instant,
    seen: Instant,
    left_out: LeftOut,
}

/// The recent lines.
#[derive(Default)]
pub struct Repeats {
    /// The current window of each place in the code.
    windows: BTreeMap<&'static str, Window>,
    /// The warnings, by their text without durations.
    warnings: BTreeMap<String, Warning>,
}

impl Repeats {
    /// Returns whether a line is written now. For a warning or an error, `warning` is the line
    /// without its time.
    pub fn admits(
        &mut self,
        place: &'static str,
        line: &str,
        warning: Option<&str>,
        now: Instant,
    ) -> bool {
        let key = warning.filter(|it| it.len() <= WARNING_BYTES_MAX).map(without_durations);
        if let Some(known) = key.as_ref().and_then(|key| self.warnings.get_mut(key)) {
            known.seen = now;
            known.left_out.add(line);
            return false;
        }
        let fresh = Window { since: now, lines: 0, left_out: LeftOut::default() };
        let window = self.windows.entry(place).or_insert(fresh);
        if window.lines == LINES_MAX {
            window.left_out.add(line);
            return false;
        }
        window.lines += 1;
        if let Some(key) = key {
            self.remember(key, now);
        }
        true
    }

    fn remember(&mut self, key: String, now: Instant) {
        if self.warnings.len() == WARNINGS_MAX {
            // Many single warnings, such as slow requests, must leave room for one that repeats.
            self.warnings.retain(|_, known| known.left_out.count > 0);
        }
        if self.warnings.len() < WARNINGS_MAX {
            let left_out = LeftOut::default();
            self.warnings.insert(key, Warning { written: now, seen: now, left_out });
        }
    }

    /// Forgets what has ended, and returns the counts that the log must tell now.
    pub fn take_due(&mut self, now: Instant) -> Vec<LeftOut> {
        let ended = self.windows.extract_if(.., |_, window| now >= window.since + WINDOW);
        let mut due: Vec<_> = ended.map(|(_, window)| window.left_out).collect();
        self.warnings.retain(|_, known| {
            let has_ended = now >= known.seen + QUIET;
            if has_ended || now >= known.written + REMINDER {
                known.written = now;
                due.push(std::mem::take(&mut known.left_out));
            }
            !has_ended
        });
        due.retain(|left_out| left_out.count > 0);
        due
    }

    /// Returns all counts that the log has not told yet.
    pub fn take_all(&mut self) -> Vec<LeftOut> {
        self.take_due(Instant::now() + WINDOW.max(QUIET))
    }
}

/// Removes durations such as `1.5s` and `12 ms` that follow a blank or `=`.
fn without_durations(line: &str) -> String {
    let mut kept = String::with_capacity(line.len());
    let mut rest = line;
    while let Some(at) = rest.find([' ', '=']) {
        kept += &rest[..=at];
        rest = &rest[at + 1..];
        rest = after_duration(rest).unwrap_or(rest);
    }
    kept + rest
}

fn after_duration(word: &str) -> Option<&str> {
    let rest = word.strip_prefix(|c: char| c.is_ascii_digit())?;
    let rest = rest.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.').trim_start();
    let rest = TIME_UNITS.iter().find_map(|unit| rest.strip_prefix(unit))?;
    (!rest.starts_with(char::is_alphanumeric)).then_some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warn(repeats: &mut Repeats, line: &str, now: Instant) -> bool {
        repeats.admits("place", line, Some(line), now)
    }

    #[test]
    fn an_outage_has_one_line_at_its_start_each_hour_and_at_its_end() {
        let mut repeats = Repeats::default();
        let mut now = Instant::now();
        let mut told = Vec::new();
        for second in 0..=4000 {
            now += Duration::from_secs(1);
            assert_eq!(warn(&mut repeats, &format!("down for {second} s"), now), second == 0);
            told.extend(repeats.take_due(now));
        }
        assert_eq!(told, [LeftOut { last: "down for 3600 s".into(), count: 3600 }]);
        let end = LeftOut { last: "down for 4000 s".into(), count: 400 };
        assert_eq!(repeats.take_due(now + QUIET), [end]);
        assert!(warn(&mut repeats, "down for 0 s", now + QUIET), "the next outage is news");
    }

    #[test]
    fn different_events_are_all_written() {
        let mut repeats = Repeats::default();
        let now = Instant::now();
        for line in ["after 1.5s to=1", "after 1.5s to=2", "a 1 seat", "a 2 seat", "t1s", "t2s"] {
            assert!(warn(&mut repeats, line, now), "{line}");
        }
        assert!(!warn(&mut repeats, "after 300ms to=2", now));
    }

    #[test]
    fn one_place_fills_neither_the_log_nor_the_memory() {
        let mut repeats = Repeats::default();
        let now = Instant::now();
        let written = (0..LINES_MAX + 50).filter(|at| warn(&mut repeats, &at.to_string(), now));
        assert_eq!(written.count(), LINES_MAX as usize);
        assert!(repeats.warnings.len() <= WARNINGS_MAX);
        assert!(repeats.admits("other", "down", Some("down"), now));
        assert!(!repeats.admits("other", "down", Some("down"), now));
        let counts: Vec<_> = repeats.take_due(now + WINDOW).iter().map(|it| it.count).collect();
        assert_eq!(counts, [50, 1]);
        assert!(warn(&mut repeats, "next", now + WINDOW));
    }
}
