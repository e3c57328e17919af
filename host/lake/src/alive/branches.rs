//! The rule for the folders of [branches](crate::branches).
//!
//! A table owns the folders from which it got merged files, and the usual rule holds there. Any
//! other folder loses files only while the catalog knows its incarnation. After that, the files
//! that are left may be those of a merged table that the catalog has forgotten.

use std::collections::BTreeSet;

use super::{Alive, Kept};
use crate::branches::{Incarnation, Incarnations};
use crate::{Listed, Place};

/// The facts about the branches of the warehouse.
#[derive(Default)]
pub(super) struct Branches {
    /// `None` if any incarnation may be open: the catalog has no list, or another cluster has had
    /// one.
    pub incarnations: Option<Incarnations>,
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
    pub(super) fn incarnation_of<'p>(&self, place: &'p Place) -> Option<Incarnation<'p>> {
        Incarnation::of(place)
            .filter(|incarnation| incarnation.warehouse == self.warehouse.as_str())
    }

    /// Returns whether a branch may need a file.
    pub fn is_of_branch(&self, file: &Listed) -> bool {
        let Branches { incarnations, before_us, .. } = &self.branches;
        let is_kept = |incarnation| {
            incarnations.as_ref().is_none_or(|it| it.keeps(incarnation, file, *before_us))
        };
        self.incarnation_of(&file.place).is_some_and(is_kept)
    }

    /// Returns the folders with files of merges that have failed. The document of such a merge
    /// keeps the files only until the next commit to its table.
    pub fn attempted_merges(&self) -> impl Iterator<Item = &Place> {
        self.branches.attempted.iter()
    }

    /// Returns the incarnation of a file in a folder that no table has got by a merge.
    pub fn unmerged<'p>(&self, file: &'p Place) -> Option<Incarnation<'p>> {
        let is_merged = |folder: &Place| !self.warehouse.is_in(folder);
        self.incarnation_of(file).filter(|_| !self.owners.table_folder(file).is_some_and(is_merged))
    }

    /// Returns the reason to keep the [unmerged](Self::unmerged) files that no branch needs.
    pub(super) fn keeps_unmerged(&self, incarnation: Incarnation<'_>) -> Option<Kept> {
        let Branches { incarnations, releases, is_unsure, .. } = &self.branches;
        if !releases
            && !incarnations.as_ref().is_some_and(|incarnations| incarnations.knows(incarnation))
        {
            return Some(Kept::UnknownTable);
        }
        (*is_unsure || self.is_doubt_everywhere()).then_some(Kept::Doubt)
    }
}
