//! Makes up changes for the dry run (*trial*) of a commit rule, so that a rule can be tried before
//! any real commit has met it.
//!
//! `append` imagines a commit that adds one row to a real table; the check before an upgrade uses
//! it too. `hear` imagines a whole table with one column. `sample.rs` needs that table if the
//! rule's catalog or database has no real one that gets a verdict.
//!
//! A `Summary` is the description of a commit that a command carries and that rules judge. A
//! *place* is the catalog (*warehouse*), database or table of the rule. `Heard` has the verdict.

use quorate_guest::ReadStore;

use super::{Heard, Trial};
use crate::format::metadata::evidence::{Evidence, Move};
use crate::format::metadata::structure::BorrowedStructure;
use crate::format::metadata::{Effects, Extent, NewTable, SnapshotSummary, Summary};
use crate::shared::draft::Draft;
use crate::shared::model::Stamp;
use crate::state::history;
use crate::state::keys::WAREHOUSES;
use crate::state::model::{Definition, Kind, Object, Pointer};
use crate::state::rules::structures::STRUCTURES;
use crate::state::rules::{FullCase, Judge, Operation, Side, Switches, bindings};

/// The name, the creation request, the UUID and the id of the imagined table. No real table or view
/// has that id.
const NAME: &str = "example";
const REQUEST: &str = r#"{"name": "example", "schema": {"type": "struct",
    "fields": [{"id": 1, "name": "id", "type": "long", "required": false}]}}"#;
const UUID: &str = "00000000-0000-4000-8000-000000000000";
const ID: u64 = 1;
/// The id of the imagined snapshot, and the size of its file in bytes.
const SNAPSHOT: i64 = i64::MAX;
const FILE_BYTES: u64 = 1000;

/// Returns the summary of a commit that appends one row to the branch `main`.
pub fn append(store: &dyn ReadStore, table: &Object) -> Summary {
    // `history.0` is the id under which the state lists the table's snapshots.
    let parent = table.current.and_then(|id| history::find(store, table.history.0, id));
    let parent = parent.map(|commit| commit.snapshot).unwrap_or_default();
    let sum = |total: Option<u64>, added| Some(total.unwrap_or(0).saturating_add(added));
    let snapshot = SnapshotSummary {
        id: SNAPSHOT,
        parent_id: table.current,
        operation: "append".to_owned(),
        added_records: Some(1),
        added_files: Some(1),
        total_records: sum(parent.total_records, 1),
        total_files: sum(parent.total_files, 1),
        total_bytes: sum(parent.total_bytes, FILE_BYTES),
        ..SnapshotSummary::default()
    };

    // The entries of the snapshot's summary that `SnapshotSummary` has no field for.
    let other_entries = [
        ("operation", "append"),
        ("added-files-size", &FILE_BYTES.to_string()),
        ("total-delete-files", "0"),
        ("total-position-deletes", "0"),
        ("total-equality-deletes", "0"),
    ]
    .map(|(key, value)| (key.to_owned(), value.to_owned()));

    let mut summary = Summary {
        current: Some(SNAPSHOT),
        added: vec![snapshot],
        effects: Some(Effects::default()),
        ..Summary::default()
    };
    // `Evidence` has further facts for rules: the updates of the commit, the moves of branches and
    // tags, and the summaries of snapshots.
    summary.carry(&Evidence {
        updates: ["add-snapshot", "set-snapshot-ref"].map(String::from).into(),
        moves: Some(vec![Move::of_main(table.current, Some(SNAPSHOT))]),
        summaries: [(SNAPSHOT, other_entries.into())].into(),
        ..Evidence::default()
    });
    summary
}

/// Asks the rule about the creation of the imagined table, or about a commit that appends to it.
pub(super) fn hear(trial: &Trial<'_>, judge: &mut Judge, operation: Operation) -> Option<Heard> {
    let store = trial.access.store;
    let &(warehouse, place) = trial.places.first()?;
    let levels = bindings::locate(store, warehouse, place)?.levels;
    let levels = if levels.is_empty() { vec![NAME.to_owned()] } else { levels };
    let warehouse = WAREHOUSES.get(store, &warehouse)?;

    let location = format!("{}/{NAME}", warehouse.location);
    let table = NewTable::parse(REQUEST.as_bytes()).ok()?.build(&location, UUID, 0).ok()?;
    let columns = Summary::of_table(None, &table).ok()?.columns?;
    // The state's summary of the table. `Whole` says that it lacks no column.
    let definition = Definition { columns, extent: Extent::Whole, ..Definition::default() };

    let now = Stamp::of(trial.access.context);
    let object = Object {
        id: ID,
        kind: Kind::Table,
        namespace: place,
        name: NAME.to_owned(),
        version: 0,
        metadata: Pointer { location: String::new(), digest: [0; 16] },
        uuid: UUID.to_owned(),
        location,
        // No earlier locations, no current snapshot, and a history of 0 snapshots.
        left: Vec::new(),
        format: 2,
        current: None,
        history: (ID, 0),
        created: now,
        changed: now,
    };

    // Rules read a table's schema from the state. So the schema of the imagined table is put on a
    // draft of the state, which stores nothing.
    let mut draft = Draft::new(store);
    STRUCTURES.put(&mut draft, &ID, &BorrowedStructure::of_table(&table).structure());

    // A *side* is the table before or after a change.
    let side = Side::of(&levels, &object, &definition);
    let summary = (operation == Operation::Commit).then(|| append(store, &object));
    // Only the append has a side `before` and a summary. The creation has neither.
    let case = FullCase::of(&draft, operation, (&warehouse, &object), side);
    let case =
        FullCase { before: summary.as_ref().map(|_| side), summary: summary.as_ref(), ..case };
    // `Switches` has the properties that turn built-in rules on, here only the catalog's.
    Some(trial.ask(judge, &case, &Switches::of(store, &warehouse, None), None))
}
