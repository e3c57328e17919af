//! `MERGE BRANCH`: gives the lake all changes of a branch at one position of the log.
//!
//! 1. [`plan`] compares the branch and the lake with their common base, in the state alone.
//! 2. `prepare` writes a document for each table or view that the branch has written.
//! 3. The [`edits`] run as the commands that a client would send one by one, and the branch begins
//!    again at the merged state.
//!
//! A small merge is the one command [`SmallMerge`]. A large merge has the record and the commands
//! of a [large restore](super::restore::large), and a row in [`MERGES`].
//!
//! The *lake* is the main catalog, the *base* is its state when the branch began, and a *document*
//! is a metadata file. This file has the command and the checks that evaluation and `apply::merge`
//! share.
//!
//! An *incarnation* is a branch up to its next merge or drop. A `Review` is the condition of `IF
//! VERSION`.

use quorate_guest::{ReadStore, versioned};
use quorate_sql::ObjectPrivilege;

use super::branches::{self, Branch};
use super::publication::PublicationEdit;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::{Access, Securable};
pub use crate::state::records::merge::{MERGES, Merge, MergedDocument, Review, noun};

pub mod edits;
pub mod keys;
pub mod plan;

/// The command of a small merge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SmallMerge {
    pub merge: Merge,
    /// The digest of the plan. Any change of a merged object in the lake gives another digest.
    pub plan: [u8; 16],
    pub edits: Vec<PublicationEdit>,
    /// The number of changed tables, views and databases.
    pub changed: u64,
    /// The first warnings, and the number of the others.
    pub warnings: (Vec<String>, u64),
    /// The epoch of the cluster, which the catalog versions in the answer and the event need.
    pub generation: u64,
}
versioned!(struct SmallMerge { 1 = { merge, plan, edits, changed, warnings, generation } });

impl Merge {
    /// Returns the merge of a branch in its present state.
    pub fn of(branch: &Branch, with_appends: bool, review: Option<Review>) -> Self {
        // `number` names the incarnation, and `version` grows with each change in it.
        let (name, state) = (branch.name.clone(), (branch.number, branch.version));
        Self { warehouse: branch.warehouse, name, state, with_appends, review }
    }

    /// Returns the branch, if it is still as the evaluation saw it.
    ///
    /// # Errors
    /// Fails if the branch has changed. After a merge the branch begins again at the merged state,
    /// so a change that the evaluation has not seen would be lost.
    pub fn branch(&self, store: &dyn ReadStore) -> Result<Branch, Refusal> {
        let found = branches::find(store, self.warehouse, &self.name);
        found.filter(|branch| (branch.number, branch.version) == self.state).ok_or_else(|| {
            let message = format!(
                "Cannot merge: branch {} has changed meanwhile. Stop its writers and try again",
                self.name
            );
            Refusal::new(Reason::Conflict, message)
        })
    }
}

/// Checks that the caller may end the incarnation of a branch by a merge.
///
/// # Errors
/// Fails if the caller has neither the right on the branch nor `ALTER` on the catalog.
pub fn check_right(access: &Access<'_>, branch: &Branch) -> Result<(), Refusal> {
    let on = Securable::catalog(branch.warehouse);
    if branch.is_open_to(access) || access.may(ObjectPrivilege::Alter, on) {
        return Ok(());
    }
    let message = format!(
        "Access denied; to merge branch {}, you need USAGE on the branch or ALTER on its catalog",
        branch.name
    );
    Err(Refusal::new(Reason::Denied, message))
}
