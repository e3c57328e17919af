//! The layout of the rows under a module's name, and the one check of a version against it.
//!
//! ```text
//! record in the state ──┐
//! layout of a version ──┼── review ──> changes, each with a weight ──> plan, refusal or token
//! the stored rows ──────┘         └──> the next record, with the indexes to build
//! ```
//!
//! Every activation passes [`Registry::review_rows`], whatever statement has ordered it. The result
//! decides outcomes, so all limits and weights here belong to level 8, or to level 9 where a review
//! is *strict*. From level 10 on, a review is also *cautious*: a doubt about stored values needs
//! the token, and so does wider access.

mod access;
mod assumed;
mod audit;
mod chain;
mod copy_progress;
mod fit;
mod indexes;
mod jobs;
mod merge;
mod record;
mod review;
mod stored;
mod undeclared;

pub(super) use audit::Audit;
pub(super) use copy_progress::CopyProgress;
use quorate_wire::migration::Relocation;
use quorate_wire::{Description, Failure};
pub(super) use record::Record;
pub(super) use review::{Review, SchemaChange};
pub(super) use stored::StoredRows;

use self::review::{Circumstances, Reviewer, Version};
use super::activation_check::refused;
use super::place::Place;
use super::registry::{Installed, Registry};
use crate::faults::{Repair, lacks};
use crate::types::{Feature, Level, ViewError};
use crate::wasm::Overlay;

/// The number of changes that a refusal names. The plan has all.
const REFUSED_CHANGES_MAX: usize = 20;

/// A difference between the stored rows and the version that is to read them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowChange {
    /// Decides whether the activation goes ahead, needs the token, or is refused.
    pub weight: Weight,
    /// The difference, for people.
    pub text: String,
}

/// The meaning of a change for an activation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Weight {
    /// The version reads all stored values correctly, and needs no token.
    Harmless,
    /// The host does not know the layout, and has seen no change of it. A cautious review needs
    /// evidence for that, such as equal fingerprints.
    NotChecked,
    /// Rows or jobs stay stored, but the version does not use them. It needs the token, except in a
    /// rollback.
    Unused,
    /// The version lacks a field, and drops its value with each write. It needs the token.
    Dropped,
    /// Stored values get another name. The version needs the token.
    Lost,
    /// The host has seen a change, and cannot tell its effect. The version needs the token.
    Unproven,
    /// More users may read rows or make calls. The version needs the token.
    Widened,
    /// The activation goes ahead if its migration rewrites every row.
    Pending,
    /// Some values could not be decoded. This weight stays only for rows that are not written yet.
    Unreadable,
    /// Stored values would be read as other values, or not at all. Nothing waives this.
    Misread,
}

/// The changes that an order accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Consent {
    Nothing,
    /// Clients know the earlier version, but nobody has agreed to lose their values.
    Rollback,
    /// The order has the token.
    Everything,
}

impl Consent {
    /// Returns the consent of a rollback.
    pub fn of_rollback(level: Level) -> Self {
        if !level.has(Feature::StrictLayouts) || lacks(Repair::LossyRollbackAsks) {
            return Self::Everything;
        }
        Self::Rollback
    }

    /// Returns whether a change still needs the token.
    pub fn lacks_token(self, weight: Weight) -> bool {
        match weight {
            Weight::Unused => self == Self::Nothing,
            Weight::Dropped | Weight::Lost | Weight::Unproven | Weight::Widened => {
                self != Self::Everything
            }
            _ => false,
        }
    }
}

impl Weight {
    /// Returns whether stored values are at stake.
    fn is_serious(self) -> bool {
        self > Self::NotChecked
    }
}

impl RowChange {
    fn new(weight: Weight, text: impl Into<String>) -> Self {
        Self { weight, text: text.into() }
    }

    /// Returns the change as one that needs the token, if the host cannot tell its effect.
    pub(super) fn unproven(text: impl Into<String>) -> Self {
        Self::new(
            if lacks(Repair::UnprovenAsks) { Weight::NotChecked } else { Weight::Unproven },
            text,
        )
    }
}

/// Returns the first of some texts as one text, if there are any.
fn summarise(texts: impl Iterator<Item = String>) -> Option<String> {
    let first: Vec<_> = texts.take(REFUSED_CHANGES_MAX).collect();
    (!first.is_empty()).then(|| first.join("; "))
}

impl Review {
    /// Returns the texts of the changes that need more than this consent.
    pub fn unapproved(&self, consent: Consent) -> impl Iterator<Item = String> {
        let found = self.changes.iter().filter(move |change| consent.lacks_token(change.weight));
        found.map(|RowChange { weight, text }| match weight {
            Weight::Unproven => format!("not checked: {text}"),
            Weight::Widened => format!("wider access: {text}"),
            _ => text.clone(),
        })
    }

    /// Returns the first of these texts as one text, if there are any.
    pub fn unapproved_summary(&self, consent: Consent) -> Option<String> {
        summarise(self.unapproved(consent))
    }

    /// Returns the first texts of the changes with one weight as one text, if there are any.
    pub fn summary(&self, weight: Weight) -> Option<String> {
        summarise(self.changes.iter().filter(|it| it.weight == weight).map(|it| it.text.clone()))
    }

    /// Returns the keys that are in the copy when the version becomes active, if it needs one.
    pub fn relocation(&self) -> Option<Relocation> {
        let tables = self.next.iter().flat_map(|next| &next.tables).map(|table| &table.layout);
        let converted = tables.filter(|table| self.converted.contains(&table.tag));
        let indexes = converted.flat_map(|table| &table.indexes).map(|index| index.tag);
        let tags = indexes.chain(self.converted.iter().copied()).collect();
        self.needs_copy.then_some(Relocation { tags, next: Vec::new() })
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
        if !self.level.has(Feature::RowLayouts) {
            return Ok(Review::default());
        }
        let Description { name, .. } = &*target.description;
        let record = self.record_of(state, name)?;
        let version = Version::of(target, self.schemas.get(name).copied());
        let rows = StoredRows::new(state, name)?;

        // The module may be inactive, and may have been in either place.
        let places = [&self.default, self.place(Some(name))];
        let own = |place: &&Place| place.active.as_ref().is_some_and(|it| it.name() == name);
        let serving = places.into_iter().find(own);
        let is_cautious = self.level.has(Feature::CautiousSwaps);
        let has_rows = self.schemas.contains_key(name);
        let last = if is_cautious && has_rows { self.last_active(state, name)? } else { None };
        let is_same_code = last.is_some_and(|last| last.manifest.digest == target.manifest.digest);
        let circumstances = Circumstances {
            is_strict: self.level.has(Feature::StrictLayouts),
            is_cautious: is_cautious && has_rows && !is_same_code,
            is_migrated,
            is_served: serving.is_some(),
            is_under_way: places[1].paused.is_some()
                || serving
                    .is_some_and(|place| place.migration.is_some() && !place.builds_indexes()),
            follows_assumed_service: self.follows_assumed_service(state, name)?,
        };
        let mut review = Reviewer::new(&record, &version, Some(&rows), circumstances).run()?;

        if let Some(last) = last {
            review.changes.extend(access::widenings(last, target, &record));
        }
        Ok(review)
    }
}

impl Review {
    /// Returns the ways in which `next`, the version of this review, lets fewer users in than
    /// `last`. They need no token, but the way back does. Levels below 10 compare no access.
    pub fn narrowings(&self, last: &Installed, next: &Installed, level: Level) -> Vec<String> {
        match &self.next {
            Some(record) if level.has(Feature::CautiousSwaps) => {
                access::narrowings(last, next, record)
            }
            _ => Vec::new(),
        }
    }

    /// Compares the version `back` with the rows that may be written after this review's version,
    /// which has the schema `schema`.
    pub fn way_back(&self, back: &Installed, schema: u32, level: Level) -> Result<Self, ViewError> {
        let Some(record) = &self.next else { return Ok(Self::default()) };
        let is_strict = level.has(Feature::StrictLayouts);
        let is_cautious = level.has(Feature::CautiousSwaps);
        let circumstances =
            Circumstances { is_strict, is_cautious, is_served: true, ..Circumstances::default() };
        Reviewer::new(record, &Version::of(back, Some(schema)), None, circumstances).run()
    }
}
