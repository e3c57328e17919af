//! Lists the commit rules, for the system table `quorate.commit_rules` and for `SHOW COMMIT RULES`.
//!
//! Each row is a *binding*: a rule that `CREATE COMMIT RULE` has attached to a catalog, database or
//! table (its *place*), with the counts of its refusals and warnings. The host reads the rows page
//! by page: a `SELECT` through `filtered`, and `SHOW` through [`scan`].

use quorate_guest::{Constraint, Failure, Relation, RelationName, RelationPage, Value};

use crate::format::metadata::json::Output;
use crate::front::search::Search;
use crate::shared::calendar::timestamp_text;
use crate::shared::changes::DATABASE;
use crate::shared::grants::Access;
use crate::shared::sql::answer::Columns;
use crate::shared::sql::filter::{self, Wanted, narrowed};
use crate::shared::sql::page::Row;
use crate::state::rules::bindings::{self, BINDINGS, Binding};
use crate::state::rules::counts::OBJECTIONS;

/// The name of the relation.
pub const NAME: &str = "commit_rules";
/// The number of bindings that are visited for one page.
const PAGE_ROWS: u32 = 16;

pub(super) fn columns() -> Columns {
    let names = "Name, Rule, Catalog, Type, Object, Properties, Action, State, User, ChangeTime";
    let counts = ["Refusals", "Warnings", "Failures"];
    let columns = Columns::new(names.split(", ").chain(counts).chain(["ObjectionTime", "Version"]));
    columns.integers(&counts).timestamps(&["ChangeTime", "ObjectionTime"])
}

/// Returns the description for the host.
pub fn describe() -> Relation {
    let columns =
        columns().0.into_iter().map(|column| filter::column(&column.name, column.column_type));
    Relation { name: RelationName::new(DATABASE, NAME), columns: columns.collect() }
}

/// Returns one page, with the bindings on objects that the caller sees, in one catalog or in all.
pub fn scan(access: &Access<'_>, catalog: Option<&str>, cursor: Option<&[u8]>) -> RelationPage {
    let page = BINDINGS.page(access.store, cursor, PAGE_ROWS);
    let rows =
        page.entries.into_iter().filter_map(|(name, binding)| row(access, catalog, name, binding));
    RelationPage { rows: rows.collect(), next: page.next }
}

/// Works as [`scan`], for the catalogs that the constraints name.
pub fn filtered(
    access: &Access<'_>,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let store = access.store;
    // The three functions find the bindings in the wanted catalogs, make the row of one, and read a
    // page without a filter. The `budget` limits the reads of the search.
    narrowed(
        (Wanted::of(&describe(), constraints), cursor),
        |wanted, budget| {
            let names = |catalog| budget.all(bindings::in_warehouse(store, catalog));
            Search { store, wanted, budget }.in_catalogs(names)
        },
        |name| row(access, None, name.clone(), BINDINGS.get(store, name)?),
        |cursor| Ok(scan(access, None, cursor)),
    )
}

/// Returns the row of a binding, if it is in the wanted `catalog` and the caller sees its place.
fn row(access: &Access<'_>, catalog: Option<&str>, name: String, binding: Binding) -> Option<Row> {
    let Binding { rule, warehouse, place, settings, warns, user, changed } = binding;
    // `found` has the present names of the place. `found.on` names the place in the form that
    // privileges use. `warehouse` is the id of its catalog.
    let found = bindings::locate(access.store, warehouse, place)?;
    if catalog.is_some_and(|wanted| wanted != found.catalog) || !access.sees(found.on) {
        return None;
    }

    let mut properties = Output::default();
    properties.map(&settings);
    // An *objection* is a refusal, a warning, or a failure of the rule to give a verdict.
    let counts = OBJECTIONS.get(access.store, &name).unwrap_or_default();
    Some(vec![
        name.into(),
        rule.into(),
        found.catalog.as_str().into(),
        found.on.object_type.keyword().into(),
        found.full_name().into(),
        properties.finish().into(),
        if warns { "WARN" } else { "REFUSE" }.into(),
        if found.is_dropped { "OBJECT DROPPED" } else { "ACTIVE" }.into(),
        user.into(),
        timestamp_text(changed.time_us).into(),
        Value::Int(counts.refusals.cast_signed()),
        Value::Int(counts.warnings.cast_signed()),
        Value::Int(counts.failures.cast_signed()),
        counts.last_us.map_or(Value::Null, |time_us| timestamp_text(time_us).into()),
        changed.lsn.to_string().into(),
    ])
}
