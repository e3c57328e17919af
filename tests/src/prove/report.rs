//! The report of a proof: a table of figures and of checks.

use std::fmt;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::answers::Seen;
use crate::Output;
use crate::endurance::history::Verdict;

/// A row of the report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    /// The event that was measured.
    pub what: String,
    /// The result as text for people.
    pub measured: String,
    /// The result as values, which decide whether the proof fails.
    pub finding: Finding,
}

/// The values of a row. All but [`Figure`](Self::Figure) are checks of correctness.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Finding {
    /// A time or another figure that depends on the machine. It never fails a proof.
    Figure,
    /// The numbers of statements during an event. None may fail, and some must succeed.
    Statements {
        /// Acknowledged statements.
        ok: usize,
        /// Statements that failed or whose outcome is unknown.
        failed: usize,
    },
    /// The check of all writes. None may be missing, applied twice, applied although it was
    /// reported as failed, or in the wrong order. Some must be acknowledged.
    Writes(Verdict),
    /// The number of violations of another promise, which must be 0.
    Violations(usize),
    /// The part could not be measured.
    Missing,
}

impl Row {
    /// Creates a row.
    pub fn new(what: impl Into<String>, measured: impl Into<String>, finding: Finding) -> Self {
        Self { what: what.into(), measured: measured.into(), finding }
    }

    /// Creates a row with a figure that is not checked.
    pub fn figure(what: impl Into<String>, measured: impl Into<String>) -> Self {
        Self::new(what, measured, Finding::Figure)
    }

    /// Returns a failed row for a part that could not be measured.
    pub fn missing(what: &str, reason: impl fmt::Display) -> Self {
        Self::new(what, format!("not measured: {reason}").replace('\n', " "), Finding::Missing)
    }

    /// Returns a row that shows that all frontends have the same state at the end. `shown` is the
    /// output of `SHOW FRONTENDS`, whose digests were compared already.
    pub fn agreement(shown: &Output) -> Self {
        let (lsn, digest) = shown.position();
        let measured = format!("LSN {lsn}, digest {}", digest.get(..12).unwrap_or(&digest));
        Self::new("all frontends afterwards", measured, Finding::Violations(0))
    }

    /// Returns a row with the slowest statement during an event and in the steady state before it.
    pub fn slowest(meanwhile: &Seen, steady: &Seen) -> Self {
        Self::figure("slowest statement meanwhile", format!("{meanwhile}; steady {steady}"))
    }

    /// Returns a row that checks that no statement has failed during an event.
    pub fn statements(what: impl Into<String>, ok: usize, failed: usize) -> Self {
        let measured = format!("{failed} of {} failed", ok + failed);
        Self::new(what, measured, Finding::Statements { ok, failed })
    }

    /// Returns a row with the check of all writes.
    pub fn account(what: &str, verdict: &Verdict) -> Self {
        let Verdict { operations, uncertain, failed, .. } = verdict;
        let Verdict { lost, duplicate, phantom, disorder, .. } = verdict;
        let measured = format!(
            "{lost} LOST, {duplicate} DUP, {phantom} PHANTOM, {disorder} DISORDER of {operations}; \
             {uncertain} UNCERTAIN, {failed} FAIL"
        );
        Self::new(what, measured, Finding::Writes(*verdict))
    }

    /// Returns whether the row makes its proof fail.
    pub fn fails(&self) -> bool {
        match self.finding {
            Finding::Figure => false,
            Finding::Statements { ok, failed } => failed > 0 || ok == 0,
            Finding::Writes(verdict) => !verdict.is_clean() || verdict.ok == 0,
            Finding::Violations(count) => count > 0,
            Finding::Missing => true,
        }
    }
}

/// Durations of the same kind.
#[derive(Debug, Clone, Default)]
pub struct Times(Vec<Duration>);

impl Times {
    /// Adds a duration.
    pub fn push(&mut self, time: Duration) {
        self.0.push(time);
        self.0.sort_unstable();
    }

    /// Returns the median, or [`Duration::MAX`] if there are no durations.
    pub fn median(&self) -> Duration {
        let middle = self.0.len().saturating_sub(1) / 2;
        self.0.get(middle).copied().unwrap_or(Duration::MAX)
    }

    /// Returns the maximum, or [`Duration::MAX`] if there are no durations.
    pub fn longest(&self) -> Duration {
        self.0.last().copied().unwrap_or(Duration::MAX)
    }
}

impl fmt::Display for Times {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("none");
        }
        let (median, longest) = (self.median().as_millis(), self.longest().as_millis());
        write!(f, "p50 {median} ms, max {longest} ms ({} runs)", self.0.len())
    }
}

/// Prints the rows as a table.
///
/// # Errors
/// If a row fails.
pub fn print(rows: &[Row]) -> Result<()> {
    print!("{}", table(rows));
    let failed: Vec<_> = rows.iter().filter(|row| row.fails()).map(|row| &*row.what).collect();
    ensure!(failed.is_empty(), "these checks have failed: {}", failed.join("; "));
    Ok(())
}

/// Returns the rows as a table with aligned columns. The first column is empty for figures.
fn table(rows: &[Row]) -> String {
    let width = rows.iter().map(|row| row.what.chars().count()).max().unwrap_or(0);
    let line = |check: &str, what: &str, measured: &str| {
        format!("{check:<6}  {what:<width$}  {measured}\n")
    };
    let mut out = line("check", "what", "measured");
    for row in rows {
        let check = match row.finding {
            Finding::Figure => "",
            _ if row.fails() => "FAILED",
            _ => "ok",
        };
        out += &line(check, &row.what, &row.measured);
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_times_the_median_and_the_maximum_are_the_worst_possible() {
        let mut times = Times::default();
        assert_eq!(times.median(), Duration::MAX);
        for ms in [50, 10, 40, 20] {
            times.push(Duration::from_millis(ms));
        }
        assert_eq!((times.median().as_millis(), times.longest().as_millis()), (20, 50));
    }

    #[test]
    fn a_proof_fails_on_an_error_or_an_empty_check_and_never_on_a_figure() {
        let clean = Verdict { operations: 3, ok: 3, ..Verdict::default() };
        let good = vec![
            Row::figure("gap", "an hour"),
            Row::statements("statements", 10, 0),
            Row::account("writes", &clean),
            Row::new("reads", "", Finding::Violations(0)),
        ];
        assert!(print(&good).is_ok());
        for bad in [
            Row::statements("statements", 10, 1),
            Row::statements("statements", 0, 0),
            Row::account("writes", &Verdict { lost: 1, ..clean }),
            Row::account("writes", &Verdict::default()),
            Row::new("reads", "", Finding::Violations(1)),
            Row::missing("part", "panic"),
        ] {
            let rows = [good.clone(), vec![bad]].concat();
            assert!(print(&rows).is_err(), "{rows:?}");
            let table = table(&rows);
            let checks: Vec<_> = table.lines().map(|line| line[..6].trim()).collect();
            assert_eq!(checks, ["check", "", "ok", "ok", "ok", "FAILED"]);
        }
    }
}
