//! The answer to a restore, which says how to undo it.

use quorate_guest::{Reply, Value, errors};
use quorate_sql::{DatabaseName, ObjectName, RestoreStatement, RestoreTarget};

use super::model::Reach;
use super::plan::{Item, Placed, Plan};
use crate::iceberg::format::names::dotted;
use crate::shared::sql::answer::Columns;

/// The number of warnings in an answer, and the length of each in characters.
const WARNINGS_MAX: usize = 50;
const WARNING_CHARS_MAX: usize = 2000;

/// Returns the answer to a restore that has found nothing to change.
pub fn unchanged(warnings: Vec<String>) -> Reply {
    reply(0, [None, None, None], warnings)
}

/// Returns the answer to a restore. `before` is the position before it, which `tag` may keep.
pub fn restored(
    (catalog, reach, plan): (&str, &Reach, &Plan),
    before: String,
    tag: Option<String>,
    warnings: Vec<String>,
) -> Reply {
    let moment = tag.as_ref().unwrap_or(&before);
    let statement = |target| {
        RestoreStatement::Begin { target, moment: moment.clone(), explain: false }.to_string()
    };
    let undo: Vec<_> = targets(catalog, reach, plan).into_iter().map(statement).collect();
    let changed = plan.items.len() + plan.databases.len();
    reply(changed, [Some(before), tag, Some(undo.join("; "))], warnings)
}

/// Returns what must be restored to undo a restore. A table is named as it was before.
fn targets(catalog: &str, reach: &Reach, plan: &Plan) -> Vec<RestoreTarget> {
    let table = |item: &Item| {
        let then = item.then.as_ref().filter(|_| item.is_dropped);
        let Placed { object, levels } = then.unwrap_or(&item.now);
        let (catalog, database) = (Some(catalog.to_owned()), Some(dotted(levels, None)));
        RestoreTarget::Table(ObjectName { catalog, database, name: object.name.clone() })
    };
    let mut targets = match reach {
        Reach::Table { .. } => plan.items.iter().map(table).collect(),
        Reach::Below(levels) if levels.is_empty() => vec![RestoreTarget::Catalog(catalog.into())],
        Reach::Below(levels) => {
            let (catalog, name) = (Some(catalog.to_owned()), dotted(levels, None));
            vec![RestoreTarget::Database(DatabaseName { catalog, name })]
        }
    };
    targets.dedup();
    targets
}

fn reply(changed: usize, texts: [Option<String>; 3], warnings: Vec<String>) -> Reply {
    let columns = Columns::new(["Changed", "Before", "Tag", "Undo"]).integers(&["Changed"]);
    let mut row = vec![Value::Int(i64::try_from(changed).unwrap_or(i64::MAX))];
    row.extend(texts.map(|text| text.map_or(Value::Null, Value::from)));
    with_warnings(Reply::rows(columns.0, vec![row]), warnings)
}

/// Adds the first warnings to a reply.
pub fn with_warnings(reply: Reply, mut warnings: Vec<String>) -> Reply {
    if warnings.len() > WARNINGS_MAX {
        let more = warnings.split_off(WARNINGS_MAX).len();
        warnings.push(format!("{more} more warnings are left out"));
    }
    let cut = warnings.iter().map(|text| text.chars().take(WARNING_CHARS_MAX).collect::<String>());
    cut.fold(reply, |reply, text| reply.with_warning(errors::UNSUPPORTED.number, text))
}
