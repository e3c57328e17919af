//! `quorate.changes`: the last changes of all catalogs, the newest first.

pub mod spared;

use std::collections::BTreeMap;

use quorate_guest::store::prefix_end;
use quorate_guest::{
    Codec, ColumnType, Constraint, Operator, Relation, RelationColumn, RelationName, RelationPage,
    Value, WriteStore, versioned,
};

use super::calendar::timestamp_text;
use super::grants::{Access, Securable};
use super::keys::{CHANGE_COUNTER, CHANGES, NEXT_ID, tag};
use super::model::Stamp;
use super::sql::filter;
use super::sql::page::Row;

/// The database of the relation. The host's own relations are there too.
pub const DATABASE: &str = quorate_guest::contract::table::DATABASE;
/// The name of the relation.
pub const NAME: &str = "changes";
/// The position of the column with the LSN.
const LSN_AT: u32 = 0;
/// The position of the column with the name of the object.
const OBJECT_AT: usize = 4;
/// The position of the column with the name that the object has now.
pub const CURRENT_NAME_AT: usize = 6;
/// The maximum number of rows in a page.
const PAGE_ROWS: u32 = 500;
/// The number of last changes that are all kept. Each takes some hundred bytes.
pub const CHANGES_MAX: u64 = 100_000;

/// A change in any catalog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The time of the change.
    pub at: Stamp,
    /// The name of the user who made it.
    pub user: String,
    /// The changed object: `catalog`, `catalog.database` or `catalog.database.table`.
    pub object: String,
    /// The same object by its ids. Callers without a privilege on it do not see the change.
    pub on: Securable,
    /// The change in one or two words, for example `create table` or `append`.
    pub action: String,
    /// The details as a JSON object.
    pub details: String,
}
versioned!(struct Change { 1 = { at, user, object, on, action, details } });

/// Adds a row to the last changes and removes old ones if there are too many.
pub fn record(store: &mut dyn WriteStore, change: &Change) {
    let number = NEXT_ID.get(store, &CHANGE_COUNTER).unwrap_or(0);
    NEXT_ID.put(store, &CHANGE_COUNTER, &(number + 1));
    CHANGES.put(store, &number, change);
    if let Some(oldest) = number.checked_sub(CHANGES_MAX) {
        spared::sort_out(store, oldest, spared::ROOM);
    }
}

/// Runs `work`, which makes changes as of an earlier position, and lists them at `now`. So the rows
/// stay in the order of their LSNs.
pub fn listed_at<T>(
    store: &mut dyn WriteStore,
    now: Stamp,
    work: impl FnOnce(&mut dyn WriteStore) -> T,
) -> T {
    let first = NEXT_ID.get(store, &CHANGE_COUNTER).unwrap_or(0);
    let result = work(store);
    for (number, change) in Vec::from_iter(CHANGES.scan_from(store, &first, &[tag::CHANGES])) {
        CHANGES.put(store, &number, &Change { at: now, ..change });
    }
    result
}

/// Returns the description for the host.
pub fn describe() -> Relation {
    let columns = vec![
        RelationColumn::constrainable("Lsn", ColumnType::UInt),
        RelationColumn::new("Time", ColumnType::Timestamp),
        RelationColumn::new("User", ColumnType::Text),
        RelationColumn::new("Action", ColumnType::Text),
        RelationColumn::constrainable("Object", ColumnType::Text),
        RelationColumn::new("Details", ColumnType::Json),
        RelationColumn::constrainable("CurrentName", ColumnType::Text),
    ];
    Relation { name: RelationName::new(DATABASE, NAME), columns }
}

/// Returns one page, with the changes of objects that the caller sees. The cursor is the key before
/// which the page begins. `wanted` has the only objects whose changes are needed, and `locate`
/// returns the present ids and name of an object that still exists.
pub fn scan(
    access: &Access<'_>,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
    wanted: Option<&[Securable]>,
    locate: impl Fn(Securable) -> Option<(Securable, String)>,
) -> RelationPage {
    let low = vec![tag::CHANGES];
    let high = cursor.map_or_else(|| prefix_end(&low), <[u8]>::to_vec);
    let page = access.store.scan(&low, &high, true, PAGE_ROWS);
    let (mut rows, mut next, mut seen) = (Vec::new(), page.next, BTreeMap::new());
    let object = filter::text(constraints, Some(OBJECT_AT));
    for (_, value) in page.pairs {
        let mut change = Change::unpack(&value).expect("stored values decode");
        // All further changes are older.
        if change.at.lsn < lower_bound(constraints, LSN_AT) {
            next = None;
            break;
        }

        // A table keeps its id when it moves to another database, and its privileges go with it.
        let on = change.on;
        let is_same = |other: &Securable| (other.catalog, other.object) == (on.catalog, on.object);
        let is_wanted = wanted.is_none_or(|all| all.iter().any(is_same));
        if !is_wanted || access.is_full() && !object.admits(&change.object) {
            continue;
        }
        let (sees_old_place, current_name) = seen.entry(on).or_insert_with(|| {
            let located = locate(on).filter(|(now, _)| access.sees(*now));
            (access.sees(on), located.map(|(_, name)| name))
        });

        // The old name could show a database that the caller may not see.
        if !*sees_old_place {
            let Some(name) = current_name else { continue };
            change.object.clone_from(name);
        }
        if object.admits(&change.object) {
            rows.push(row(change, current_name.clone()));
        }
    }
    RelationPage { rows, next }
}

/// Returns the lowest number in a column that may fulfil the constraints.
pub fn lower_bound(constraints: &[Constraint], column: u32) -> u64 {
    let bound = |constraint: &Constraint| {
        let lsn = match constraint.value {
            Value::UInt(lsn) => lsn,
            Value::Int(lsn) => u64::try_from(lsn).ok()?,
            _ => return None,
        };
        let is_lower = matches!(constraint.operator, Operator::Eq | Operator::Gt | Operator::Ge);
        (constraint.column == column && is_lower).then_some(lsn)
    };
    constraints.iter().filter_map(bound).max().unwrap_or(0)
}

fn row(
    Change { at, user, object, action, details, .. }: Change,
    current_name: Option<String>,
) -> Row {
    vec![
        Value::UInt(at.lsn),
        timestamp_text(at.time_us).into(),
        user.into(),
        action.into(),
        object.into(),
        details.into(),
        current_name.into(),
    ]
}
