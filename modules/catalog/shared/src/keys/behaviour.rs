//! Says how each kind of rows behaves in time travel, in publications and on branches.

use super::tag::RowKind;

/// The part that a kind of rows has in the three features that show another state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Behaviour {
    /// True if a change leaves an undo row, so that moments have the earlier value.
    pub has_undo: bool,
    /// True if the layer of a publication has such rows: they are about one database, table or
    /// view, and readers or later changes need them. False for all rows that writers outside of the
    /// lock change too, such as counters, tasks and the last changes.
    pub is_published: bool,
    pub on_branch: OnBranch,
}

/// The place at which a branch has a kind of rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnBranch {
    /// In the layer, and else in the lake.
    Inherited,
    /// Only in the layer.
    Own,
    /// In the lake. The branch only reads these rows.
    Lake,
    /// In the lake, where the branch also writes these rows.
    Common,
    /// Nowhere: a branch has no moments, holds, rules, maintenance or list of changes.
    Absent,
}

impl Behaviour {
    /// Returns the behaviour of a stored key. No feature has a key of an unknown kind.
    pub fn of(key: &[u8]) -> Self {
        let unknown = Self { has_undo: false, is_published: false, on_branch: OnBranch::Absent };
        RowKind::of(key).map_or(unknown, RowKind::behaviour)
    }
}

impl OnBranch {
    /// Returns the place of a key. Of the counters, a branch has only that of the ids.
    pub fn of(key: &[u8]) -> Self {
        match key {
            [super::tag::NEXT_ID, counter @ ..] if counter != [super::ID_COUNTER] => Self::Absent,
            _ => Behaviour::of(key).on_branch,
        }
    }

    /// Returns whether the layer of a branch has such rows.
    pub fn is_layered(self) -> bool {
        matches!(self, Self::Inherited | Self::Own)
    }
}

impl RowKind {
    /// The match has no `_`, so that a new kind does not compile without a decision.
    #[rustfmt::skip]
    pub fn behaviour(self) -> Behaviour {
        use OnBranch::{Absent, Common, Inherited, Lake, Own};
        use RowKind::*;
        match self {
            Namespaces | NamespaceNames | LakeObjects | LakeObjectNames | Definitions
            => Behaviour { has_undo: true, is_published: true, on_branch: Inherited },

            Grants | GrantsOf | History | Snapshots | Owners | FolderOwners | SnapshotNotes
            | TableRefs
            => Behaviour { has_undo: false, is_published: true, on_branch: Inherited },

            Dropped | Staged | Recent | Structures | Checked | Tenures
            => Behaviour { has_undo: false, is_published: true, on_branch: Own },

            Undo
            => Behaviour { has_undo: false, is_published: true, on_branch: Lake },

            Held | Bindings | BindingPlaces | BindingRules | Guards | InheritedBindings | Switches
            | Ledgers | Used | Retired
            => Behaviour { has_undo: false, is_published: true, on_branch: Absent },

            BranchSize | Appends | MergePresences | RevertedCount
            => Behaviour { has_undo: false, is_published: false, on_branch: Own },

            Warehouses | Migration | Locks | BranchLayers | Unregistered
            => Behaviour { has_undo: false, is_published: false, on_branch: Lake },

            NextId | Outcomes | OutcomeTimes
            => Behaviour { has_undo: false, is_published: false, on_branch: Common },

            Changes | SparedQueues | Spared | Databases | DatabaseNames | Objects | ObjectNames
            | Partitions | Spans | Rows | Removals | Synchronous | Schedules | Bin | BinNames
            | BinTimes | Kept | BinJob | Members | Groups | WarehouseNames | Folders | DroppedPlaces
            | Journals | Tags | TagOrder | UndoOrder | Erased | DocumentParts | Objections
            | Provenance | Departures | Restores | RestoreDrafts | Publications | Batches | Layers
            | Merges | RevokedBranches | LockLeases | LakeBranches | BranchIds | CurrentBranch
            | RestoreTags | Maintenance | Plans | Tasks | TaskQueue | EndedTasks | Tallies
            | Declined | Declines | Footprints | MergedObjects
            | TaskOrders | Offers | Reach | Littered | Rounds | Webhooks | ChangeParts
            | ChangeWholes | Backups | WarehouseHolds | EndedLives | SavedLives | Refusals
            => Behaviour { has_undo: false, is_published: false, on_branch: Absent },
        }
    }
}
