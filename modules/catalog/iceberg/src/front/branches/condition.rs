//! Ensures that `MERGE BRANCH` and `DROP BRANCH` act on the branch that the user has reviewed.
//!
//! A name alone is not enough: another run of a job may have replaced the branch, or committed to
//! it. So a statement can carry two conditions. A *pinned* name such as `dev~17` has the id of the
//! branch, and `IF VERSION '..'` has the column `Version` of `SHOW BRANCHES`. For a merge, a
//! version also makes demands on the main catalog: see `state/merge/plan/review.rs`.
//!
//! `lake` is the main catalog, from which the branch was made. A `BranchVersion`, written as
//! `4711.3`, has an id of the branch and a number that grows with each change.

use quorate_guest::{Failure, ReadStore, Tokens};

use crate::format::refusal::{Reason, Refusal};
use crate::format::versions::{BranchName, BranchVersion};
use crate::state::branches::{self, Branch};
use crate::state::merge::Review;
use crate::state::model::Warehouse;

/// The ending of a version whose review relies on the total numbers of rows.
pub const SAME_ROWS: &str = "+rows";

/// The branch that a statement names, with the statement's conditions.
pub struct WantedBranch {
    /// The name: `dev`, or `dev~17` with the id.
    name: String,
    /// The version after `IF VERSION`.
    pub version: Option<BranchVersion>,
    /// For a merge: the facts of the user's review that changes in the main catalog must not have
    /// outdated.
    pub review: Option<Review>,
}

impl WantedBranch {
    /// Reads `[IF VERSION 'version']` for the branch with this name.
    pub fn parse(name: String, tokens: &mut Tokens<'_>) -> Result<Self, Failure> {
        if !tokens.accept("IF VERSION") {
            return Ok(Self { name, version: None, review: None });
        }
        let text = tokens.string()?;
        // With a version such as `4711.3`, the reviewer relies on the changes that the diff has
        // shown. With `4711.3+rows`, the reviewer also relies on the total numbers of rows, which
        // an append in the main catalog would outdate.
        let (version, review) = match text.trim_end().strip_suffix(SAME_ROWS) {
            Some(version) => (version, Review::ChangesAndRows),
            None => (&*text, Review::Changes),
        };
        Ok(Self { name, version: Some(BranchVersion::parse(version)?), review: Some(review) })
    }

    /// Returns the branch that has the name now, whatever its id and version.
    pub fn namesake(&self, store: &dyn ReadStore, lake: &Warehouse) -> Result<Branch, Refusal> {
        let name = BranchName::of(&self.name).name;
        branches::find(store, lake.id, name).ok_or_else(|| branches::unknown(&lake.name, name))
    }

    /// Fails with a conflict unless the branch has the wanted id and version.
    pub fn check(&self, found: BranchVersion) -> Result<(), Refusal> {
        let BranchName { name, id } = BranchName::of(&self.name);
        let is_replaced = id.is_some_and(|id| id != found.id)
            || self.version.is_some_and(|version| version.id != found.id);

        let why = match self.version {
            _ if is_replaced => {
                "was replaced, perhaps by another run of the job. Leave the branch to that run"
                    .to_owned()
            }
            Some(wanted) if wanted != found => format!(
                "was changed or merged after version {wanted}, and has version {found} now. Review \
                 the branch again"
            ),
            _ => return Ok(()),
        };
        Err(Refusal::new(Reason::Conflict, format!("Branch {name} {why}. Nothing was changed")))
    }

    /// Returns the branch that has the name now. If there is none and the statement has a
    /// condition, the error is a conflict, as for any other failed condition.
    pub fn existing(&self, store: &dyn ReadStore, lake: &Warehouse) -> Result<Branch, Refusal> {
        let has_condition = self.version.is_some() || BranchName::of(&self.name).id.is_some();
        self.namesake(store, lake).map_err(|unknown| match has_condition {
            true => Refusal::new(Reason::Conflict, unknown.message),
            false => unknown,
        })
    }
}
