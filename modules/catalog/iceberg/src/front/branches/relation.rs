//! Lists branches, one row for each: the system table `quorate.branches` for all catalogs, and
//! `SHOW BRANCHES` for one catalog.
//!
//! The host gets the columns from [`describe`], and calls [`scan`] for each page of a `SELECT`.
//! With `WHERE Catalog = 'lake'`, only the branches of that catalog are read.
//!
//! `warehouse` is the id of a catalog, and `lake` the main catalog of a branch. The `budget` limits
//! the reads of a search by name; if it does not suffice, all branches are read.

use quorate_guest::ColumnType::{self, Text, Timestamp};
use quorate_guest::{
    Constraint, Failure, ReadStore, Relation, RelationColumn, RelationName, RelationPage, Reply,
    requests,
};

use super::statements::NEVER;
use crate::front::search::Search;
use crate::shared::calendar::timestamp_text;
use crate::shared::changes::DATABASE;
use crate::shared::duration;
use crate::shared::grants::{Access, Securable};
use crate::shared::sql::answer::{Answer, Columns};
use crate::shared::sql::filter::{self, Wanted, narrowed};
use crate::shared::sql::page::Row;
use crate::state::branches::{self, BRANCHES, Branch};

/// The name of the relation.
pub const NAME: &str = "branches";
/// The number of branches that are visited for one page.
const PAGE_ROWS: u32 = 256;
/// The columns after the catalog.
const COLUMNS: [(&str, ColumnType); 9] = [
    ("Name", Text),
    ("Position", Text),
    ("Time", Timestamp),
    ("Creator", Text),
    ("LastUsed", Timestamp),
    ("Expires", Timestamp),
    ("ExpireAfter", Text),
    ("CreateTime", Timestamp),
    ("Version", Text),
];

/// Returns the description for the host.
pub fn describe() -> Relation {
    let columns = COLUMNS.map(|(name, kind)| RelationColumn::new(name, kind));
    let columns = [filter::column("Catalog", Text)].into_iter().chain(columns).collect();
    Relation { name: RelationName::new(DATABASE, NAME), columns }
}

/// Returns one page, with the branches of the wanted catalogs that the caller sees.
pub fn scan(
    access: &Access<'_>,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let store = access.store;
    let visible_row = |branch: &Branch| {
        if !access.sees(Securable::catalog(branch.warehouse)) {
            return None;
        }
        Some([vec![branch.lake(store).name.into()], row(store, branch)].concat())
    };

    narrowed(
        (Wanted::of(&describe(), constraints), cursor),
        // With a filter: the ids of the wanted catalogs, and then the rows of each.
        |wanted, budget| Search { store, wanted, budget }.catalogs(),
        |id| Vec::from_iter(branches::all(store, *id).filter_map(|branch| visible_row(&branch))),
        // Without a filter: one page of all branches.
        |cursor| {
            let page = BRANCHES.page(store, cursor, PAGE_ROWS);
            let rows = page.entries.iter().filter_map(|(_, branch)| visible_row(branch));
            Ok(RelationPage { rows: rows.collect(), next: page.next })
        },
    )
}

/// Lists the branches of a warehouse.
pub(super) fn show(store: &dyn ReadStore, warehouse: u64) -> Result<Reply, Failure> {
    let times = COLUMNS.iter().filter(|(_, kind)| *kind == Timestamp).map(|(name, _)| *name);
    let columns = Columns::new(COLUMNS.map(|(name, _)| name)).timestamps(&Vec::from_iter(times));

    let mut answer = Answer::from(columns);
    branches::all(store, warehouse).for_each(|branch| answer.push(row(store, &branch)));
    answer.reply(None)
}

/// Returns the cells of a branch, in the order of `COLUMNS`.
fn row(store: &dyn ReadStore, branch: &Branch) -> Row {
    vec![
        branch.name.as_str().into(),
        // `at` is the point in time of the main catalog at which the branch begins. Its position is
        // the cluster's epoch (`generation`) and the LSN.
        format!("{}:{}", requests::generation(store), branch.at.lsn).into(),
        timestamp_text(branch.at.time_us).into(),
        branch.user.as_str().into(),
        // The branch expires `expiry_us` after its last command, which was at `used_us`.
        timestamp_text(branch.used_us).into(),
        branch.expires_us().map(timestamp_text).into(),
        branch.expiry_us.map_or(NEVER.to_owned(), duration::text).into(),
        timestamp_text(branch.created.time_us).into(),
        // The version, such as `4711.3`, which `IF VERSION` takes.
        branch.state().to_string().into(),
    ]
}
