//! The relation `quorate.rule_refusals`: the latest changes that commit rules have refused.
//!
//! The state keeps refusals (`Kept`) with the same rule, table and user as one row with a count.
//! The router calls [`scan`] for each page of a `SELECT`.

use quorate_guest::{Relation, RelationName, RelationPage, Value};
use quorate_sql::ObjectPrivilege;

use crate::shared::calendar::timestamp_text;
use crate::shared::changes::DATABASE;
use crate::shared::grants::Access;
use crate::shared::sql::answer::Columns;
use crate::shared::sql::filter;
use crate::shared::sql::page::Row;
use crate::state::keys::WAREHOUSES;
use crate::state::rules::bindings;
use crate::state::rules::refusals::{Kept, REFUSALS, Refused};

/// The name of the relation.
pub const NAME: &str = "rule_refusals";
/// The number of refusals that are visited for one page.
const PAGE_ROWS: u32 = 64;

/// Returns the description for the host.
pub fn describe() -> Relation {
    let columns = Columns::new(["Time", "User", "Catalog", "Object", "Rule", "Count", "Reason"]);
    let columns = columns.integers(&["Count"]).timestamps(&["Time"]).0;
    let columns =
        columns.into_iter().map(|column| filter::column(&column.name, column.column_type));
    Relation { name: RelationName::new(DATABASE, NAME), columns: columns.collect() }
}

/// Returns one page, with the refusals of the tables and views that the caller sees.
pub fn scan(access: &Access<'_>, cursor: Option<&[u8]>) -> RelationPage {
    let page = REFUSALS.page(access.store, cursor, PAGE_ROWS);
    let rows = page.entries.into_iter().filter_map(|(_, kept)| row(access, kept));
    RelationPage { rows: rows.collect(), next: page.next }
}

/// Returns the row of a refusal, if the caller sees its table or view. The reason is `NULL` for a
/// caller without `SELECT`.
fn row(access: &Access<'_>, Kept { refused, count, time_us }: Kept) -> Option<Row> {
    // `by` names the rule. `on` has the ids of the table or view for privileges, and `object` its
    // full name. The reason may quote values from rows.
    let Refused { by, on, object, user, reason } = refused;
    let catalog = WAREHOUSES.get(access.store, &on.catalog)?.name;

    // The table may be in another database by now, and its privileges have moved with it.
    let on = bindings::locate(access.store, on.catalog, on.object).map_or(on, |found| found.on);
    let reason = access.may(ObjectPrivilege::Select, on).then_some(reason);

    let texts = [timestamp_text(time_us), user, catalog, object, by.rule].map(Value::from);
    let rest = [Value::Int(count.cast_signed()), reason.into()];
    if access.sees(on) { Some(texts.into_iter().chain(rest).collect()) } else { None }
}
