//! The layout of the keys, and functions to look up records.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 2 | database id | [`Database`] |
//! | 3 | lower-case name, name | database id |
//! | 4 | database id, object id | [`Object`] |
//! | 5 | database id, lower-case name, name | [`Entry`]: object id and kind |
//! | 6 | database id, table id, temporary, lower-case name | [`Partition`] |
//! | 7 | database id, table id, temporary, lower bound | [`Span`]: upper bound and name |
//! | 8 | database id, table id, temporary, row of values | lower-case name of the partition |
//! | 9 | database id, table id or 0 | [`Removal`]: progress of removing a dropped object's rows |
//! | 78 | database id, table id | [`Schedule`]: the properties by which partitions come and go |
//! | 86 | database id, table id, name | [`View`]: a synchronous materialized view |
//! | 94 | database id, table id | [`Group`]: the colocation group of the table |
//! | 95 | database id, name of a group, table id | id of the group |
//!
//! Names of databases, tables and views are case-sensitive, as in StarRocks, but conditions on
//! information_schema are not. So the indexes sort by lower-case name first. To find an exact name
//! takes one read, and to find a name in any case takes one short scan.
//!
//! Tags 7 and 8 contain the ranges and values of partitions, so that a partition can be added
//! without reading all others. The rows of a database or table are one key range per tag, which
//! [`crate::removal`] removes in steps.

use quorate_guest::{Codec, ReadStore, Table, store};
use quorate_sql::limits::IDENTIFIER_CHARS_MAX;

use super::colocation::Group;
use super::model::{Database, Entry, Object, Partition, Span, View};
use super::removal::Removal;
use super::scalar::{Scalar, packed};
use super::schedule::Schedule;
use crate::shared::grants::{INTERNAL, Names, Securable};
use crate::shared::keys::{Tail, tag};
use crate::shared::names::{CATALOG, Name, fold};
use crate::shared::sql::filter::{Budget, Wanted};

/// Databases by id.
pub const DATABASES: Table<u64, Database> = Table::new(tag::DATABASES);
/// Database ids by lower-case name and name.
pub const DATABASE_NAMES: Table<(String, String), u64> = Table::new(tag::DATABASE_NAMES);
/// Tables and views by database and id.
pub const OBJECTS: Table<(u64, u64), Object> = Table::new(tag::OBJECTS);
/// Ids and kinds of tables and views by database, lower-case name and name.
pub const OBJECT_NAMES: Table<(u64, String, String), Entry> = Table::new(tag::OBJECT_NAMES);
/// Synchronous materialized views by database, table and name.
pub const SYNCHRONOUS: Table<(u64, u64, String), View> = Table::new(tag::SYNCHRONOUS);
/// Partitions by database, table, whether they are temporary (1) or not (0), and lower-case name.
pub const PARTITIONS: Table<(u64, u64, u8, String), Partition> = Table::new(tag::PARTITIONS);

/// The ranges of partitions by their lower bounds.
pub const SPANS: Table<(u64, u64, u8, Tail), Span> = Table::new(tag::SPANS);
/// The names of partitions by the rows of values in their lists.
pub const ROWS: Table<(u64, u64, u8, Tail), String> = Table::new(tag::ROWS);

/// The colocation groups of tables, by database and table.
pub const MEMBERS: Table<(u64, u64), Group> = Table::new(tag::MEMBERS);
/// The ids of colocation groups by database, name and member.
pub const GROUPS: Table<(u64, String, u64), u64> = Table::new(tag::GROUPS);

/// The schedules of tables by database and table. A stored key is also that of the table's job.
pub const SCHEDULES: Table<(u64, u64), Schedule> = Table::new(tag::SCHEDULES);

/// Returns the position for [`partitions_from`] at which the ranges from a lower bound on begin.
pub fn span_position((database, table): (u64, u64), lower: &Scalar) -> Vec<u8> {
    SPANS.stored_key(&(database, table, 0, Tail(packed(lower))))
}

/// Returns the range of a table's partitions with the highest lower bound below `upper`.
pub fn span_before(
    store: &dyn ReadStore,
    (database, table, temporary): (u64, u64, u8),
    upper: &[u8],
) -> Option<Span> {
    let key = |bound: &[u8]| SPANS.stored_key(&(database, table, temporary, Tail(bound.to_vec())));
    let (low, mut high) = (key(&[]), key(upper));
    // A page of a `Draft` may be empty although more pages follow. Each page ends lower than the
    // one before, so the loop ends.
    loop {
        let page = store.scan(&low, &high, true, 1);
        if let Some((_, value)) = page.pairs.first() {
            return Some(Span::unpack(value).expect("stored values decode"));
        }
        high = page.next?;
    }
}

/// Dropped objects whose rows are being removed, by database and table. Table 0 stands for the
/// whole database.
pub const REMOVALS: Table<(u64, u64), Removal> = Table::new(tag::REMOVALS);

/// Returns whether a database, table or view can have this name. A key with a longer name cannot be
/// looked up.
fn is_possible(name: &str) -> bool {
    name.len() <= 4 * IDENTIFIER_CHARS_MAX
}

/// Returns whether the name of a database begins with a text without NUL. Case does not matter.
pub fn has_database_with_prefix(store: &dyn ReadStore, start: &str) -> bool {
    let prefix = [&[tag::DATABASE_NAMES], fold(start).as_bytes()].concat();
    DATABASE_NAMES.scan_from(store, &(fold(start), String::new()), &prefix).next().is_some()
}

/// Returns the database with exactly this name.
pub fn database(store: &dyn ReadStore, name: &str) -> Option<Database> {
    if !is_possible(name) {
        return None;
    }
    let id = DATABASE_NAMES.get(store, &(fold(name), name.to_owned()))?;
    DATABASES.get(store, &id)
}

/// Returns the index entry with exactly this name.
pub fn entry(store: &dyn ReadStore, database: u64, name: &str) -> Option<Entry> {
    if !is_possible(name) {
        return None;
    }
    OBJECT_NAMES.get(store, &(database, fold(name), name.to_owned()))
}

/// Returns the table or view with exactly this name.
pub fn object(store: &dyn ReadStore, database: u64, name: &str) -> Option<Object> {
    OBJECTS.get(store, &(database, entry(store, database, name)?.id))
}

/// Returns the present names of an object of privileges, or `None` if it was dropped.
pub fn names_of(store: &dyn ReadStore, on: Securable) -> Option<Names> {
    on.names(
        || Some(CATALOG.to_owned()),
        || Some(DATABASES.get(store, &on.database)?.name),
        || Some(OBJECTS.get(store, &(on.database, on.object))?.name().to_owned()),
    )
}

/// Returns the catalog, the databases or the objects that the innermost of the wanted names means.
/// Returns `None` if the budget does not suffice.
pub fn places(store: &dyn ReadStore, wanted: &Wanted, budget: &Budget) -> Option<Vec<Securable>> {
    if !wanted.catalog.admits(CATALOG) {
        return Some(Vec::new());
    } else if wanted.is_whole_catalog() {
        return Some(vec![Securable::catalog(INTERNAL)]);
    }
    let (mut found, prefix) = (Vec::new(), wanted.database.narrow(vec![tag::DATABASE_NAMES]));
    for (_, id) in budget.all(DATABASE_NAMES.scan_from(store, &Default::default(), &prefix))? {
        if wanted.table == Name::Any {
            found.push(Securable::database(INTERNAL, id));
            continue;
        }
        let prefix = wanted.table.narrow(OBJECT_NAMES.prefix(&id));
        let named = budget.all(OBJECT_NAMES.scan_from(store, &Default::default(), &prefix))?;
        found.extend(named.iter().map(|(_, it)| Securable::object(INTERNAL, id, it.kind, it.id)));
    }
    Some(found)
}

/// Returns the partitions of a table, ordered by lower-case name.
pub fn partitions(
    store: &dyn ReadStore,
    (database, table): (u64, u64),
    temporary: bool,
) -> Vec<Partition> {
    let entries = PARTITIONS.scan_prefix(store, &(database, table, u8::from(temporary)));
    entries.map(|(_, partition)| partition).collect()
}

/// Returns the partitions of a table, each with its position. Ranges are ordered by their bounds,
/// other partitions by lower-case name. `from` is the position of the first partition, or empty.
pub fn partitions_from(
    store: &dyn ReadStore,
    place: (u64, u64, u8),
    from: &[u8],
) -> impl Iterator<Item = (Vec<u8>, Partition)> {
    let spans = SPANS.prefix(&place);
    let has = |prefix: &[u8]| store::prefix(store, prefix).next().is_some();
    let ranged = match from {
        // A table from commit df14fc4 may have both ranges and lists. It is ordered by name.
        [] => has(&spans) && !has(&ROWS.prefix(&place)),
        from => from.starts_with(&spans),
    };
    let prefix = if ranged { spans } else { PARTITIONS.prefix(&place) };
    let pairs = store::range(store, from.max(&prefix), &store::prefix_end(&prefix));
    pairs.filter_map(move |(position, value)| {
        let partition = if ranged {
            let name = Span::unpack(&value).expect("stored values decode").name;
            PARTITIONS.get(store, &(place.0, place.1, place.2, name))?
        } else {
            Partition::unpack(&value).expect("stored values decode")
        };
        Some((position, partition))
    })
}

/// Returns whether a position of [`partitions_from`] belongs to this table and kind of partition.
pub fn is_position_in(place: &(u64, u64, u8), position: &[u8]) -> bool {
    [SPANS.prefix(place), PARTITIONS.prefix(place)].iter().any(|own| position.starts_with(own))
}
