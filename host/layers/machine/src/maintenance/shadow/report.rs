//! The findings of a shadow run.

/// Largest number of remarks in a report. More are dropped, except for the first error.
const REMARKS_MAX: usize = 1000;

/// The severity of a remark.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RemarkLevel {
    /// Information.
    Info,
    /// A difference that should be reviewed.
    Notice,
    /// A reason not to activate the module.
    Error,
}

impl RemarkLevel {
    /// Returns the name for result sets.
    pub fn name(self) -> &'static str {
        match self {
            Self::Info => "INFO",
            Self::Notice => "NOTICE",
            Self::Error => "ERROR",
        }
    }
}

/// One finding about the tested module.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Remark {
    /// The severity.
    pub weight: RemarkLevel,
    /// The subject, such as `migration`.
    pub subject: String,
    /// The finding.
    pub finding: String,
}

/// All findings, in the order of the checks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// The remarks, at most `REMARKS_MAX` and one error.
    pub remarks: Vec<Remark>,
}

impl Report {
    pub(super) fn info(&mut self, subject: &str, finding: impl Into<String>) {
        self.add(RemarkLevel::Info, subject, finding);
    }

    pub(super) fn notice(&mut self, subject: &str, finding: impl Into<String>) {
        self.add(RemarkLevel::Notice, subject, finding);
    }

    pub(super) fn error(&mut self, subject: &str, finding: impl Into<String>) {
        self.add(RemarkLevel::Error, subject, finding);
    }

    pub(super) fn add(&mut self, weight: RemarkLevel, subject: &str, finding: impl Into<String>) {
        let has_error = || self.remarks.iter().any(|remark| remark.weight == RemarkLevel::Error);
        if self.remarks.len() < REMARKS_MAX || (weight == RemarkLevel::Error && !has_error()) {
            let (subject, finding) = (subject.to_owned(), finding.into());
            self.remarks.push(Remark { weight, subject, finding });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_report_still_takes_its_first_error() {
        let mut report = Report::default();
        (0..=REMARKS_MAX).for_each(|_| report.notice("subject", "notice"));
        report.error("subject", "first");
        report.error("subject", "second");
        let beyond: Vec<_> = report.remarks[REMARKS_MAX..].iter().map(|it| &it.finding).collect();
        assert_eq!(beyond, ["first"]);
    }
}
