//! The first byte of every key, which says the kind of the row. Never change or reuse a tag.
//!
//! A new kind needs an answer in [`RowKind::behaviour`], and `route/check.rs` must pass its tag to
//! the check of its owner.

/// Defines for each tag a variant of [`RowKind`], and a constant for tables and patterns.
macro_rules! kinds {
    ($($tag:literal = $kind:ident, $constant:ident;)*) => {
        /// A kind of rows.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum RowKind {
            $($kind = $tag,)*
        }

        impl RowKind {
            /// Returns the kind of a stored key, if its tag is known.
            pub fn of(key: &[u8]) -> Option<Self> {
                match key.first()? {
                    $($tag => Some(Self::$kind),)*
                    _ => None,
                }
            }
        }

        $(pub const $constant: u8 = RowKind::$kind as u8;)*
    };
}

kinds! {
    // The tables in `keys.rs`.
    1 = NextId, NEXT_ID;
    21 = Changes, CHANGES;
    24 = Grants, GRANTS;
    25 = GrantsOf, GRANTS_OF;

    // The tables in `changes/spared.rs`.
    110 = SparedQueues, SPARED_QUEUES;
    111 = Spared, SPARED;

    // The tables in `starrocks/keys.rs`.
    2 = Databases, DATABASES;
    3 = DatabaseNames, DATABASE_NAMES;
    4 = Objects, OBJECTS;
    5 = ObjectNames, OBJECT_NAMES;
    6 = Partitions, PARTITIONS;
    7 = Spans, SPANS;
    8 = Rows, ROWS;
    9 = Removals, REMOVALS;
    86 = Synchronous, SYNCHRONOUS;
    78 = Schedules, SCHEDULES;

    // The tables in `starrocks/bin.rs`.
    70 = Bin, BIN;
    71 = BinNames, BIN_NAMES;
    72 = BinTimes, BIN_TIMES;
    73 = Kept, KEPT;
    74 = BinJob, BIN_JOB;

    // The tables of `starrocks/colocation.rs`.
    94 = Members, MEMBERS;
    95 = Groups, GROUPS;

    // The tables in `iceberg/state/keys.rs`.
    10 = Warehouses, WAREHOUSES;
    11 = WarehouseNames, WAREHOUSE_NAMES;
    12 = Namespaces, NAMESPACES;
    13 = NamespaceNames, NAMESPACE_NAMES;
    14 = LakeObjects, LAKE_OBJECTS;
    15 = LakeObjectNames, LAKE_OBJECT_NAMES;
    16 = Definitions, DEFINITIONS;
    17 = History, HISTORY;
    18 = Snapshots, SNAPSHOTS;
    19 = Folders, FOLDERS;
    20 = Dropped, DROPPED;
    22 = Outcomes, OUTCOMES;
    23 = OutcomeTimes, OUTCOME_TIMES;
    26 = DroppedPlaces, DROPPED_PLACES;
    27 = Owners, OWNERS;
    28 = FolderOwners, FOLDER_OWNERS;
    29 = Staged, STAGED;
    30 = Recent, RECENT;
    31 = Migration, MIGRATION;

    // The tables in `iceberg/state/moments.rs`.
    32 = Journals, JOURNALS;
    33 = Tags, TAGS;
    34 = TagOrder, TAG_ORDER;
    35 = Undo, UNDO;
    36 = UndoOrder, UNDO_ORDER;
    37 = Held, HELD;
    38 = Erased, ERASED;
    39 = DocumentParts, DOCUMENT_PARTS;

    // The tables in `iceberg/state/rules/`.
    60 = Bindings, BINDINGS;
    61 = BindingPlaces, BINDING_PLACES;
    62 = BindingRules, BINDING_RULES;
    63 = Guards, GUARDS;
    64 = Objections, OBJECTIONS;
    65 = InheritedBindings, INHERITED_BINDINGS;
    66 = Provenance, PROVENANCE;
    67 = Departures, DEPARTURES;
    68 = Structures, STRUCTURES;
    120 = Refusals, REFUSALS;

    // The table in `iceberg/state/client_settings.rs`.
    69 = Checked, CHECKED;

    // The tables in `iceberg/state/records/restore.rs`.
    42 = Restores, RESTORES;
    43 = RestoreDrafts, RESTORE_DRAFTS;

    // The tables of `iceberg/state/publication.rs`.
    140 = Locks, LOCKS;
    141 = Publications, PUBLICATIONS;
    142 = Batches, BATCHES;
    143 = Layers, LAYERS;

    // The tables of `iceberg/state/merge.rs`.
    144 = Merges, MERGES;
    157 = RevokedBranches, REVOKED_BRANCHES;

    // The table in `iceberg/state/publication.rs`.
    145 = LockLeases, LOCK_LEASES;

    // The table in `iceberg/state/restore/footprints.rs`.
    146 = Footprints, FOOTPRINTS;

    // The tables of `iceberg/state/branches/reverted.rs`.
    147 = MergedObjects, MERGED_OBJECTS;
    148 = MergePresences, MERGE_PRESENCES;
    149 = RevertedCount, REVERTED_COUNT;

    // The tables of `iceberg/state/branches.rs`.
    150 = LakeBranches, LAKE_BRANCHES;
    151 = BranchIds, BRANCH_IDS;
    152 = BranchLayers, BRANCH_LAYERS;
    153 = CurrentBranch, CURRENT_BRANCH;
    159 = BranchSize, BRANCH_SIZE;

    // The table in `iceberg/state/restore/ending.rs`.
    44 = RestoreTags, RESTORE_TAGS;

    // The tables in `iceberg/state/records/maintenance.rs`.
    46 = Maintenance, MAINTENANCE;
    47 = Switches, SWITCHES;
    48 = Plans, PLANS;
    121 = Declined, DECLINED;
    49 = Tasks, TASKS;
    50 = TaskQueue, TASK_QUEUE;
    51 = EndedTasks, ENDED_TASKS;
    52 = Tallies, TALLIES;
    58 = TaskOrders, TASK_ORDERS;

    // The table in `iceberg/state/maintenance/declines.rs`.
    127 = Declines, DECLINES;

    // The table in `iceberg/state/maintenance/offers.rs`.
    59 = Offers, OFFERS;

    // The tables in `iceberg/state/maintenance/reach.rs`.
    53 = Reach, REACH;
    54 = Littered, LITTERED;
    55 = Rounds, ROUNDS;

    // The tables of `iceberg/state/webhooks.rs`.
    230 = Webhooks, WEBHOOKS;
    231 = ChangeParts, CHANGE_PARTS;
    232 = ChangeWholes, CHANGE_WHOLES;

    // The table in `iceberg/state/appends.rs`.
    56 = Appends, APPENDS;

    // The tables of `iceberg/state/holds.rs`.
    100 = Backups, BACKUPS;
    101 = WarehouseHolds, WAREHOUSE_HOLDS;
    102 = Tenures, TENURES;
    103 = Ledgers, LEDGERS;
    104 = Used, USED;
    105 = Retired, RETIRED;
    108 = Unregistered, UNREGISTERED;

    // The tables of `iceberg/state/holds/incarnations.rs`.
    155 = EndedLives, ENDED_LIVES;
    156 = SavedLives, SAVED_LIVES;

    // The tables in `iceberg/state/history/notes.rs`.
    106 = SnapshotNotes, SNAPSHOT_NOTES;
    107 = TableRefs, TABLE_REFS;
}
