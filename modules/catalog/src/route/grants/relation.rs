//! `quorate.object_grants`: the privileges on objects, for `SHOW GRANTS` and for `SELECT`.
//!
//! There is a row for each privilege. `object_type` is the word in `GRANT`, such as `TABLE`,
//! and NULL in place of a name stands for all: `('default_catalog', 'shop', NULL, 'TABLE')` is
//! `ALL TABLES IN DATABASE shop`. A caller sees the grants to itself and its active roles, and with
//! the privilege `GRANT` those of all users and roles.

use catalog_iceberg::front::search::Search;
use quorate_guest::contract::table;
use quorate_guest::store::prefix_end;
use quorate_guest::{
    ColumnType, Constraint, Failure, Indexing, Operator, Relation, RelationColumn, RelationName,
    RelationPage, Value,
};
use quorate_sql::SystemPrivilege;

use super::names;
use crate::shared::changes::DATABASE;
use crate::shared::grants::{Access, Securable};
use crate::shared::keys::{GRANTS, GRANTS_OF, tag};
use crate::shared::sql::filter::{self, Wanted, narrowed};
use crate::shared::sql::page::Row;
use crate::starrocks;

/// The name of the relation.
pub const NAME: &str = table::OBJECT_GRANTS;
/// The position of the column with the number of the user or role.
const GRANTEE_AT: u32 = 0;
/// The number of grants that are read for a page.
const PAGE_GRANTS: u32 = 250;

/// Returns the description for the host.
pub fn describe() -> Relation {
    let [grantee, catalog, database, object, kind, privilege, is_grantable] =
        table::OBJECT_GRANT_COLUMNS;
    let columns = vec![
        RelationColumn::constrainable(grantee, ColumnType::Int),
        filter::column(catalog, ColumnType::Text),
        filter::column(database, ColumnType::Text),
        filter::column(object, ColumnType::Text),
        RelationColumn::new(kind, ColumnType::Text),
        RelationColumn::new(privilege, ColumnType::Text),
        RelationColumn::new(is_grantable, ColumnType::Text),
    ];
    Relation { name: RelationName::new(DATABASE, NAME), columns }
}

/// Returns one page, ordered by grantee.
///
/// # Errors
/// Fails if the cursor is invalid.
pub fn scan(
    access: &Access<'_>,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let store = access.store;
    let ranges = ranges(access, constraints);
    narrowed(
        (Wanted::of(&describe(), constraints), cursor),
        |wanted, budget| {
            let mut places = Search { store, wanted, budget }.places()?;
            places.extend(starrocks::places(store, wanted, budget)?);
            let grants = places.iter().flat_map(|on| GRANTS.scan_prefix(store, &on.content()));
            budget.all(grants.map(|((on, grantee), _)| (grantee, on)))
        },
        |&(grantee, on)| {
            let mut rows = Vec::new();
            if ranges.iter().any(|seen| range(grantee).starts_with(seen)) {
                add(access, on, grantee, &mut rows);
            }
            rows
        },
        |cursor| Ok(of_ranges(access, &ranges, cursor)),
    )
}

/// Returns one page of some [`ranges`]. The cursor is the key of the index at which it begins.
fn of_ranges(access: &Access<'_>, ranges: &[Vec<u8>], cursor: Option<&[u8]>) -> RelationPage {
    let mut page = RelationPage::default();
    for low in ranges {
        let high = prefix_end(low);
        let low = low.as_slice().max(cursor.unwrap_or_default());
        if low >= high.as_slice() {
            continue;
        }
        let found = access.store.scan(low, &high, false, PAGE_GRANTS);
        for (stored, _) in &found.pairs {
            let (on, grantee) = GRANTS_OF.key(stored).expect("stored keys decode");
            add(access, on, grantee, &mut page.rows);
        }
        // The next page begins in this range or after it.
        if found.next.is_some() || !page.rows.is_empty() {
            page.next = Some(found.next.unwrap_or(high));
            break;
        }
    }
    page
}

/// Returns the beginnings of the wanted keys in the index, in ascending order: one for each
/// grantee, or a single one for all of them.
fn ranges(access: &Access<'_>, constraints: &[Constraint]) -> Vec<Vec<u8>> {
    let wanted = constraints.iter().find_map(|constraint| match constraint.value {
        Value::Int(number)
            if constraint.column == GRANTEE_AT && constraint.operator == Operator::Eq =>
        {
            Some(number.cast_unsigned())
        }
        _ => None,
    });
    let sees_all = access.may_system(SystemPrivilege::Grant);
    let mut grantees: Vec<u64> = match wanted {
        None if sees_all => return vec![vec![tag::GRANTS_OF]],
        None => access.grantees().collect(),
        Some(wanted) if sees_all => vec![wanted],
        Some(wanted) => access.grantees().filter(|own| *own == wanted).collect(),
    };
    grantees.sort_unstable();
    grantees.dedup();
    grantees.into_iter().map(range).collect()
}

fn range(grantee: u64) -> Vec<u8> {
    [&[tag::GRANTS_OF][..], &grantee.to_be_bytes()].concat()
}

/// Adds the rows of a grant. One on a dropped object has none.
fn add(access: &Access<'_>, on: Securable, grantee: u64, rows: &mut Vec<Row>) {
    let Some(grant) = GRANTS.get(access.store, &(on, grantee)) else { return };
    let Some(names) = names::of(access.store, on) else { return };
    rows.extend(grant.privileges.iter().map(|privilege| {
        let is_grantable = if grant.grantable.has(privilege) { "YES" } else { "NO" };
        vec![
            Value::Int(grantee.cast_signed()),
            names.catalog.clone().into(),
            names.database.clone().into(),
            names.object.clone().into(),
            on.object_type.keyword().into(),
            privilege.keyword().into(),
            is_grantable.into(),
        ]
    }));
}
