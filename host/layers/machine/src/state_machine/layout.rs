//! The layout of the rows under a module's name, and the one check of a version against it.
//!
//! ```text
//! record in the state ──┐
//! layout of a version ──┼── review ──> changes, each with a weight ──> plan, refusal or token
//! the stored rows ──────┘         └──> the next record, with the indexes to build
//! ```
//!
//! Every activation passes [`Registry::review_rows`], whatever statement has ordered it. The result
//! decides outcomes, so all limits and weights here belong to level 8.

mod assumed;
mod fit;
mod indexes;
mod merge;
mod record;
mod review;
mod stored;

use quorate_wire::{Description, Failure};
pub(super) use record::Record;
pub(super) use review::{Review, SchemaChange};
pub(super) use stored::StoredRows;

use self::review::{Reviewer, Version};
use super::activation_check::refused;
use super::registry::{Installed, Registry};
use super::{jobs, keys};
use crate::types::{Level, ViewError};
use crate::wasm::Overlay;

/// The number of changes that a refusal names. The plan has all.
const REFUSED_CHANGES_MAX: usize = 20;

/// A difference between the stored rows and the version that is to read them.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(hidden)]
pub struct RowChange {
    pub weight: Weight,
    /// The difference, for people.
    pub text: String,
}

/// The meaning of a change for an activation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
pub enum Weight {
    Harmless,
    /// The host does not know the layout.
    NotChecked,
    /// Stored values get out of reach, so the activation needs the token.
    Lost,
    /// The activation goes ahead if its migration rewrites every row.
    Pending,
    /// Some values could not be decoded. This weight stays only for rows that are not written yet.
    Unreadable,
    /// Stored values would be read as other values, or not at all. Nothing waives this.
    Misread,
}

impl RowChange {
    fn new(weight: Weight, text: impl Into<String>) -> Self {
        Self { weight, text: text.into() }
    }
}

impl Review {
    /// Returns the texts of the changes with one weight.
    pub fn texts(&self, weight: Weight) -> impl Iterator<Item = &str> {
        let found = self.changes.iter().filter(move |change| change.weight == weight);
        found.map(|change| change.text.as_str())
    }

    /// Returns the first texts of the changes with one weight as one text, if there are any.
    pub fn summary(&self, weight: Weight) -> Option<String> {
        let first: Vec<_> = self.texts(weight).take(REFUSED_CHANGES_MAX).collect();
        (!first.is_empty()).then(|| first.join("; "))
    }

    /// Refuses a version that would misread stored values.
    pub fn check(&self) -> Result<(), Failure> {
        let Some(what) = self.summary(Weight::Misread) else { return Ok(()) };
        Err(refused(format!(
            "this version would misread stored rows: {what}. No token allows that. Keep the stored \
             layout, or give the version a new schema and a function with #[convert] for the table"
        )))
    }
}

impl Registry {
    /// Compares a version with the rows under its name. Below level 8, the review is empty.
    /// `is_migrated` says that the newest savepoint of `state` has the writes of its migration.
    pub fn review_rows(
        &self,
        state: &Overlay,
        target: &Installed,
        is_migrated: bool,
    ) -> Result<Review, ViewError> {
        if self.level < Level::EIGHTH {
            return Ok(Review::default());
        }
        let Description { name, .. } = &*target.description;
        let record = self.record_of(state, name)?;
        let version = Version::of(target, self.schemas.get(name).copied());
        let rows = StoredRows::new(state, keys::space(name));
        let mut review = Reviewer::new(&record, &version, Some(&rows), is_migrated).run()?;
        if !version.is_assumed
            && !version.layout.runs_jobs
            && let Some(job) = jobs::first(name, |range, rows| state.scan(range, rows, usize::MAX))?
        {
            let text = format!(
                "jobs such as '{}' wait, and this version has no #[run_job]; quorate.jobs lists them",
                job.key.escape_ascii()
            );
            review.changes.push(RowChange::new(Weight::Lost, text));
        }
        Ok(review)
    }
}

impl Review {
    /// Compares the version `back` with the rows that may be written after this review's version,
    /// which has the schema `schema`.
    pub fn way_back(&self, back: &Installed, schema: u32) -> Result<Self, ViewError> {
        let Some(record) = &self.next else { return Ok(Self::default()) };
        Reviewer::new(record, &Version::of(back, Some(schema)), None, false).run()
    }
}
