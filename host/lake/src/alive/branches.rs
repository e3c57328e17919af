//! The rule for the folders of [branches](crate::branches).
//!
//! A table owns the folders from which it got merged files, and the usual rule holds there. Any
//! other folder loses files only while the catalog knows its life. After that, the files that are
//! left may be those of a merged table that the catalog has forgotten.

use std::collections::BTreeSet;

use super::{Alive, Kept};
use crate::branches::{Life, Lives};
use crate::{Listed, Place};

/// The facts about the branches of the warehouse.
#[derive(Default)]
pub(super) struct Branches {
    /// `None` if any life may be open: the catalog has no list, or another cluster has had one.
    pub lives: Option<Lives>,
    /// The time before which files are old, in microseconds since 1970.
    pub before_us: i64,
    /// True if the files of unknown tables go.
    pub releases: bool,
    /// True if an unknown table could not be read. It may have merged files.
    pub is_unsure: bool,
    /// The folders without an owner in which newer versions of known tables have files.
    pub attempted: BTreeSet<Place>,
}

impl Alive<'_> {
    pub(super) fn life_of<'p>(&self, place: &'p Place) -> Option<Life<'p>> {
        Life::of(place).filter(|life| life.warehouse == self.warehouse.as_str())
    }

    /// Returns whether a branch may need a file.
    pub fn is_of_branch(&self, file: &Listed) -> bool {
        let Branches { lives, before_us, .. } = &self.branches;
        let is_kept = |life| lives.as_ref().is_none_or(|it| it.keeps(life, file, *before_us));
        self.life_of(&file.place).is_some_and(is_kept)
    }

    /// Returns the folders with files of merges that have failed. The document of such a merge
    /// keeps the files only until the next commit to its table.
    pub fn attempted_merges(&self) -> impl Iterator<Item = &Place> {
        self.branches.attempted.iter()
    }

    /// Returns the life of a file in a folder that no table has got by a merge.
    pub fn unmerged<'p>(&self, file: &'p Place) -> Option<Life<'p>> {
        let is_merged = |folder: &Place| !self.warehouse.is_in(folder);
        self.life_of(file).filter(|_| !self.owners.table_folder(file).is_some_and(is_merged))
    }

    /// Returns the reason to keep the [unmerged](Self::unmerged) files that no branch needs.
    pub(super) fn keeps_unmerged(&self, life: Life<'_>) -> Option<Kept> {
        let Branches { lives, releases, is_unsure, .. } = &self.branches;
        if !releases && !lives.as_ref().is_some_and(|lives| lives.knows(life)) {
            return Some(Kept::UnknownTable);
        }
        (*is_unsure || self.is_doubt_everywhere()).then_some(Kept::Doubt)
    }
}
