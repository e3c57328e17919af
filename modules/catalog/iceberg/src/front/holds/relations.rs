//! Lists the pins (*holds*): the reasons why maintenance must keep snapshots or files.
//!
//! `state/holds/list.rs` collects the pins of one catalog, table or view. This file turns them into
//! the rows of two system tables, which the host reads page by page:
//!
//! - `quorate.holds` is for people. It explains each pin in words, and has only the objects that
//!   the caller may see.
//! - `quorate.warehouse_holds` is for a cleanup (*clean*), which deletes the files that nothing
//!   keeps. A missing row could cost files, so the caller gets all rows or an error.
//!
//! A `Holding` is a catalog (*warehouse*), table or view with its pins; `object` is `None` for a
//! catalog. A *document* is a metadata file, and a *folder* a location. In a *take-over*, this
//! cluster has become the owner of a warehouse to which another one may have committed. An
//! *incarnation* is a branch from its creation or last merge until its next merge or its drop.

use quorate_guest::ColumnType::{Int, Text, Timestamp};
use quorate_guest::{
    Codec, ColumnType, Constraint, Failure, Relation, RelationName, RelationPage, Value,
};
use quorate_holds::{Columns, Hold as Kept};
use quorate_sql::ObjectPrivilege;

use crate::format::branches::root;
use crate::format::names::dotted;
use crate::front::inventory::filtered::{OWNERS_SCHEMA, owners};
use crate::front::maintenance::statements::check_worker;
use crate::front::search::Search;
use crate::shared::calendar::timestamp_text;
use crate::shared::changes::{DATABASE, lower_bound};
use crate::shared::draft::Draft;
use crate::shared::grants::{Access, Securable};
use crate::shared::names::Name;
use crate::shared::refusal::invalid;
use crate::shared::sql::filter::{self, Wanted, narrowed};
use crate::state::holds::incarnations::{Ended, Garbage};
use crate::state::holds::list::{self, Hold, Holding};
use crate::state::holds::sharing::Sharing;
use crate::state::moments::HELD;
use crate::state::owners::migration;

/// The name of the relation for people.
pub const FOR_PEOPLE: &str = "holds";
/// The name of the relation for a clean.
pub const FOR_CLEAN: &str = "warehouse_holds";
/// The position of the column `Name` in `quorate.warehouse_holds`.
const NAME_AT: usize = 2;
/// The position of the column `Scope` in `quorate.holds`, and its values.
const SCOPE_AT: usize = 8;
const OF_CATALOG: &str = "CATALOG";
const OF_TABLE: &str = "TABLE";
/// The number of warehouses, tables and views that a page visits.
const PAGE_IDS: usize = 64;
/// The number of rows of a page.
const PAGE_ROWS: usize = 500;
/// The beginning of the year 10000, which SQL does not have.
const LAST_SHOWN_US: u64 = 253_402_300_800_000_000;

/// Returns the descriptions for the host.
pub fn describe() -> [Relation; 2] {
    let relation = |name: &str, groups: [(&str, ColumnType); 3]| {
        let columns = groups
            .into_iter()
            .flat_map(|(names, kind)| names.split(' ').map(move |name| filter::column(name, kind)));
        Relation { name: RelationName::new(DATABASE, name), columns: columns.collect() }
    };

    let (names, times) = (("Catalog Database Table Kind Name", Text), ("Since Until", Timestamp));
    let mut for_people = relation(FOR_PEOPLE, [names, times, ("Reason Scope", Text)]);
    // The scan uses the filters of a query on the columns that are `constrainable`.
    for_people.columns[SCOPE_AT].constrainable = true;

    let mut for_clean =
        relation(FOR_CLEAN, [("Id", Int), ("Kind Name Location Detail", Text), ("TimeMs", Int)]);
    for_clean.columns[0].constrainable = true;
    for_clean.columns[NAME_AT].constrainable = true;

    [for_people, for_clean]
}

/// Returns one page of either relation. The rows are in the order of the ids.
///
/// # Errors
/// Fails if the cursor is invalid, or if the caller may not clean.
pub fn scan(
    access: &Access<'_>,
    name: &str,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let mut store = Draft::new(access.store);
    let mut first = 0;
    if name == FOR_CLEAN {
        check_worker(access)?;
        // Collecting the pins needs the index of locations. If a migration is still building that
        // index, the migration is finished here on a draft, which stores nothing.
        migration::finish(&mut store)?;
        // Column 0 is `Id`: a filter on it lets the scan begin later.
        first = lower_bound(constraints, 0);
    }

    // The cursor has the first id of this page, and the number of rows of that id which earlier
    // pages have sent.
    let cursor = cursor.map_or(Ok((first, 0)), <(u64, u64)>::unpack);
    let (from, sent) = cursor.map_err(|error| invalid(format!("cursor: {error}")))?;

    // One more id than the page visits tells where the next page begins.
    let ids = list::ids(&store, from, PAGE_IDS + 1);
    let mut rows = Vec::new();
    for id in ids.iter().copied().take(PAGE_IDS) {
        let Some(holding) = list::of(&store, access.time_us(), id) else { continue };
        let rows_of_id = if name == FOR_CLEAN {
            for_clean(id, holding)
        } else {
            rows_for_people(access, holding)
        };
        for (number, row) in
            (0_u64..).zip(rows_of_id).filter(|(number, _)| (id, *number) >= (from, sent))
        {
            if rows.len() == PAGE_ROWS {
                return Ok(RelationPage { rows, next: Some((id, number).pack()) });
            }
            rows.push(row);
        }
    }
    Ok(RelationPage { rows, next: ids.get(PAGE_IDS).map(|id| (*id, 0_u64).pack()) })
}

/// Returns one page of `quorate.holds`, for the objects that the constraints name.
pub fn filtered(
    access: &Access<'_>,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let store = access.store;
    let wants_tables = filter::text(constraints, Some(SCOPE_AT)).admits(OF_TABLE);
    let wanted = Wanted::of(&describe()[0], constraints);

    narrowed(
        (wanted.or_else(|| (!wants_tables).then(Wanted::default)), cursor),
        |wanted, budget| {
            let search = Search { store, wanted, budget };
            search.in_catalogs(|catalog| {
                let own = if wanted.is_whole_catalog() { vec![catalog] } else { Vec::new() };
                if !wants_tables {
                    return Some(own);
                }
                // The tables of a database that is being dropped are shown with an empty database
                // name. No index finds them, so the search gives up and all rows are read.
                if wanted.database.admits("") && search.has_left_overs(catalog)? {
                    return None;
                }
                Some([own, search.live(catalog)?, search.dropped(catalog)?].concat())
            })
        },
        |id| {
            list::of(store, access.time_us(), *id)
                .map_or(Vec::new(), |holding| rows_for_people(access, holding))
        },
        |cursor| scan(access, FOR_PEOPLE, &[], cursor),
    )
}

/// Returns one page of `quorate.warehouse_holds`, for the name in the constraints.
pub fn named(
    access: &Access<'_>,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    check_worker(access)?;
    let store = access.store;
    let name = filter::text(constraints, Some(NAME_AT));
    // The search by name needs the index of locations, which the first schema lacks.
    let is_narrowed = name != Name::Any && access.context.schema >= OWNERS_SCHEMA;

    narrowed(
        (is_narrowed.then(Wanted::default), cursor),
        |wanted, budget| {
            let search = Search { store, wanted, budget };
            // No index of names finds the tables that are kept only for points in time. So each of
            // these tables is a candidate, whatever name the query asks for.
            let held = budget.all(HELD.iter(store).map(|((id, _), _)| id))?;
            let owners = search.in_catalogs(|catalog| owners(&search, catalog, &name))?;
            Some([search.catalogs()?, held, owners].concat())
        },
        |&id| {
            list::of(store, access.time_us(), id)
                .map_or(Vec::new(), |holding| for_clean(id, holding))
        },
        |cursor| scan(access, FOR_CLEAN, constraints, cursor),
    )
}

/// Returns the rows of `quorate.warehouse_holds` for one catalog, table or view. Points in time
/// need no row: their snapshots are in the metadata files of `quorate.warehouse_tables`.
pub fn for_clean(id: u64, Holding { warehouse, object, holds }: Holding) -> Vec<Vec<Value>> {
    let (name, location, uuid) = match object {
        Some((levels, object)) => (
            format!("{}.{}", warehouse.name, dotted(&levels, Some(&object.name))),
            object.location,
            object.uuid,
        ),
        None => (warehouse.name, warehouse.location, String::new()),
    };

    let kept = holds.into_iter().filter_map(|hold| kept(hold, &location, &uuid));
    let row = |Columns { kind, location, detail, time_ms }| {
        let id = id.cast_signed().into();
        vec![id, kind.into(), name.clone().into(), location.into(), detail.into(), time_ms.into()]
    };
    kept.map(Kept::encode).map(row).collect()
}

/// Returns a pin in the form that a cleanup reads, or `None` if the cleanup needs no row for it.
/// `location` and `uuid` are those of the pinned catalog, table or view.
fn kept(hold: Hold, location: &str, uuid: &str) -> Option<Kept> {
    let ms = |time_us: u64| time_us.div_ceil(1000).cast_signed();
    // `root` is the folder that contains the locations of all branches of the catalog.
    let root = || root(location);
    let location = location.to_owned();
    Some(match hold {
        Hold::TakeOver { time_us } => Kept::TakeOver { warehouse: location, time_ms: ms(time_us) },
        // Files from this time on may belong to a streaming writer that has not committed yet.
        Hold::Pause { since_us } => Kept::Pause { location, since_ms: ms(since_us) },
        Hold::Document(url) | Hold::Displaced(url) => Kept::Document { url },
        // Metadata files that continue `base` are commits which this catalog lacks.
        Hold::TakeOverBase { base, first, time_us } => {
            Kept::TakeOverBase { base, uuid: uuid.to_owned(), first, time_ms: ms(time_us) }
        }
        Hold::Registered(document) => Kept::Registered { document },
        // The metadata file from before a commit that has removed snapshots.
        Hold::Retired { document, used_us, .. } => Kept::Retired { document, used_ms: ms(used_us) },
        Hold::Writer { name, pending_us, until_us } => {
            Kept::Writer { location, name, pending_ms: ms(pending_us), is_last: until_us.is_none() }
        }
        // A cleanup needs no row for these pins, because it learns the same from the columns
        // `State` and `Sharing` of `quorate.warehouse_folders`.
        Hold::Unregistered { .. } | Hold::Folder { sharing: Sharing::Foreign, .. } => return None,
        Hold::Folder { url, .. } => Kept::Folder { url },
        Hold::Incarnation(incarnation) => Kept::Incarnation {
            root: root(),
            name: incarnation.name,
            earlier_ms: ms(incarnation.earlier_us),
        },
        Hold::Ended { number, ended: Ended { time_us, garbage } } => match garbage {
            Garbage::Incarnation(name) => {
                Kept::EndedIncarnation { root: root(), name, time_ms: ms(time_us) }
            }
            Garbage::Erasure { folder, is_dropped } => {
                Kept::Erasure { folder, number, is_dropped, time_ms: ms(time_us) }
            }
        },
        // The list of pins had no room for the incarnations from `number` on. This one row keeps
        // the files of all these incarnations.
        Hold::LaterIncarnations { number, earlier_us } => {
            Kept::LaterIncarnations { root: root(), number, earlier_ms: ms(earlier_us) }
        }
        Hold::Branch { .. }
        | Hold::Tag { .. }
        | Hold::Retention { .. }
        | Hold::Backup { .. }
        | Hold::Gc => return None,
    })
}

/// Returns the rows of `quorate.holds` for one catalog, table or view, if the caller may see them.
fn rows_for_people(
    access: &Access<'_>,
    Holding { warehouse, object, holds }: Holding,
) -> Vec<Vec<Value>> {
    // A pin can name a location or a writer, and such names are a part of the table's metadata. So
    // the pins of a table need `SELECT` on that table.
    let is_seen = match &object {
        Some((_, object)) => access.may(ObjectPrivilege::Select, object.securable(warehouse.id)),
        None => access.sees(Securable::catalog(warehouse.id)),
    };
    // A *worker* is a caller with all privileges on the objects, or with `OPERATE`.
    if !is_seen && check_worker(access).is_err() {
        return Vec::new();
    }

    let (database, table) =
        object.map(|(levels, object)| (dotted(&levels, None), object.name)).unzip();
    let row = |HoldText { kind, name, times, reason }| {
        let names = [Some(warehouse.name.clone()), database.clone(), table.clone()];
        let times = times.map(|us| us.filter(|us| *us < LAST_SHOWN_US).map(timestamp_text));
        let cells = names.into_iter().chain([Some(kind.to_owned()), name]).chain(times);
        let scope = if table.is_some() { OF_TABLE } else { OF_CATALOG };
        cells.map(Value::from).chain([reason.into(), scope.into()]).collect()
    };
    holds.into_iter().filter_map(|hold| text_of(hold, access.time_us())).map(row).collect()
}

/// A pin in words, as `quorate.holds` shows it.
struct HoldText {
    kind: &'static str,
    name: Option<String>,
    /// The beginning and the end.
    times: [Option<u64>; 2],
    reason: &'static str,
}

// The texts of the column `Reason`.
const TAG: &str = "The tag keeps all tables as they were. DROP TAG ends that.";
const BRANCH: &str = "The branch keeps its own files, and all tables as they were at its \
    beginning. DROP BRANCH or the expiry of the branch ends that.";
const SAVED_BRANCH: &str = "The branch was merged or dropped, but a backup has its earlier state. \
                            The pin ends with that of the backup.";
const RETENTION: &str = "history.retention keeps each state of all tables since this time, so no \
    expiry removes their snapshots. ALTER CATALOG .. SET ('history.retention' = 'off') ends that.";
const BACKUP: &str = "The backup with this LSN needs all tables as they were. The pin ends when \
                      the schedule deletes the backup, at its time, or with RELEASE BACKUP.";
const TAKE_OVER: &str = "The catalog may lack commits from before the take-over, and keeps their \
    files. Run quorate lake check, register what you want, and then run RELEASE WAREHOUSE.";
const DISPLACED: &str = "This metadata file has commits from after the take-over, and register \
    has replaced it. Copy the rows that you need before RELEASE WAREHOUSE.";
const EXPIRED: &str = "Snapshots of this metadata file were removed. Their files stay for \
    maintenance.min-file-age after their last use.";
const WRITER: &str = "The streaming writer needs its last snapshot, and may still commit files \
    that it wrote since this time. See maintenance.longest-pause.";
const SHARED: &str = "Other programs may have files in the location, so orphan files stay. If none \
                      has, an administrator can run ALTER TABLE .. EXECUTE own_folders().";
const FOREIGN: &str = "The location had files when a user without rights on all tables chose it, \
                       so all files stay. An administrator can run ALTER TABLE .. EXECUTE \
                       share_folders() or own_folders().";
const UNREGISTERED: &str = "Another catalog may have the table, so all files in its locations \
                            stay. Registering it again or ERASE TABLE ends the pin.";
const GC: &str = "gc.enabled is off, so all snapshots and files stay.";

/// Describes a pin for people. Returns `None` for a pin that `quorate.holds` leaves out.
fn text_of(hold: Hold, now_us: u64) -> Option<HoldText> {
    let (kind, name, times, reason) = match hold {
        Hold::Tag { name, time_us } => ("TAG", Some(name), [Some(time_us), None], TAG),
        Hold::Branch { name, time_us, until_us, is_open } => {
            let reason = if is_open { BRANCH } else { SAVED_BRANCH };
            ("BRANCH", Some(name), [Some(time_us), until_us], reason)
        }
        Hold::Retention { since_us } => ("RETENTION", None, [Some(since_us), None], RETENTION),
        Hold::Backup { lsn, time_us, until_us } => {
            ("BACKUP", Some(lsn.to_string()), [Some(time_us), until_us], BACKUP)
        }
        Hold::TakeOver { time_us } => ("TAKE-OVER", None, [Some(time_us), None], TAKE_OVER),
        Hold::Displaced(document) => ("TAKE-OVER", Some(document), [None; 2], DISPLACED),
        Hold::Retired { document, used_us, until_us } if now_us < until_us => {
            ("EXPIRED", Some(document), [Some(used_us), Some(until_us)], EXPIRED)
        }
        Hold::Writer { name, pending_us, until_us } => {
            ("WRITER", Some(name), [Some(pending_us), until_us], WRITER)
        }
        Hold::Folder { url, sharing: Sharing::Shared } => ("FOLDER", Some(url), [None; 2], SHARED),
        Hold::Folder { url, sharing: Sharing::Foreign } => {
            ("FOLDER", Some(url), [None; 2], FOREIGN)
        }
        Hold::Unregistered { document, time_us } => {
            ("UNREGISTERED", Some(document), [Some(time_us), None], UNREGISTERED)
        }
        Hold::Gc => ("GC", None, [None; 2], GC),
        // People get no row for the remaining pins. Each of them either keeps nothing, or is a
        // detail of a pin that has its own row for the whole catalog.
        Hold::Pause { .. } | Hold::Document(_) | Hold::TakeOverBase { .. } => return None,
        Hold::Incarnation(_) | Hold::Ended { .. } | Hold::LaterIncarnations { .. } => return None,
        Hold::Registered(_) | Hold::Retired { .. } | Hold::Folder { .. } => return None,
    };
    Some(HoldText { kind, name, times, reason })
}
