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
    with_warnings(reply(0, [None, None, None]), warnings)
}

/// Returns the answer to a restore. `before` is the position before it, which `tag` may keep.
pub fn restored(
    (catalog, reach, plan): (&str, &Reach, &Plan),
    before: String,
    tag: Option<String>,
    warnings: Vec<String>,
) -> Reply {
    let texts = way_back(targets(catalog, reach, &plan.items), (before, tag));
    with_warnings(reply(plan.len() as u64, texts), warnings)
}

/// Returns the answer to a merge or a large restore. `left_out` counts further warnings.
pub(crate) fn ended(
    (catalog, reach): (&str, &Reach),
    changed: u64,
    before: Option<(String, Option<String>)>,
    (warnings, left_out): (Vec<String>, u64),
) -> Reply {
    let texts = before.map(|before| way_back(targets(catalog, reach, &[]), before));
    warned(reply(changed, texts.unwrap_or_default()), warnings, left_out)
}

/// Returns the position before a restore, its tag, and the statements that lead there.
fn way_back(
    targets: Vec<RestoreTarget>,
    (before, tag): (String, Option<String>),
) -> [Option<String>; 3] {
    let moment = tag.as_ref().unwrap_or(&before);
    let statement = |target| {
        RestoreStatement::Begin { target, moment: moment.clone(), explain: false }.to_string()
    };
    let undo: Vec<_> = targets.into_iter().map(statement).collect();
    [Some(before), tag, Some(undo.join("; "))]
}

/// Returns what must be restored to undo a restore. A table is named as it was before.
fn targets(catalog: &str, reach: &Reach, items: &[Item]) -> Vec<RestoreTarget> {
    let table = |item: &Item| {
        let then = item.then.as_ref().filter(|_| item.is_dropped);
        let Placed { object, levels } = then.unwrap_or(&item.now);
        let (catalog, database) = (Some(catalog.to_owned()), Some(dotted(levels, None)));
        RestoreTarget::Table(ObjectName { catalog, database, name: object.name.clone() })
    };
    let mut targets = match reach {
        Reach::Table { .. } => items.iter().map(table).collect(),
        Reach::Below(levels) if levels.is_empty() => vec![RestoreTarget::Catalog(catalog.into())],
        Reach::Below(levels) => {
            let (catalog, name) = (Some(catalog.to_owned()), dotted(levels, None));
            vec![RestoreTarget::Database(DatabaseName { catalog, name })]
        }
    };
    targets.dedup();
    targets
}

fn reply(changed: u64, texts: [Option<String>; 3]) -> Reply {
    let columns = Columns::new(["Changed", "Before", "Tag", "Undo"]).integers(&["Changed"]);
    let mut row = vec![Value::Int(i64::try_from(changed).unwrap_or(i64::MAX))];
    row.extend(texts.map(|text| text.map_or(Value::Null, Value::from)));
    Reply::rows(columns.0, vec![row])
}

/// Adds the first warnings to a reply.
pub fn with_warnings(reply: Reply, mut warnings: Vec<String>) -> Reply {
    let left_out = cut(&mut warnings);
    warned(reply, warnings, left_out)
}

/// Keeps the first warnings and cuts long ones. Returns the number of the others.
pub(crate) fn cut(warnings: &mut Vec<String>) -> u64 {
    let left_out = warnings.drain(warnings.len().min(WARNINGS_MAX)..).count();
    warnings.iter_mut().for_each(|text| *text = text.chars().take(WARNING_CHARS_MAX).collect());
    left_out as u64
}

fn warned(reply: Reply, warnings: Vec<String>, left_out: u64) -> Reply {
    let more = (left_out > 0).then(|| format!("{left_out} more warnings are left out"));
    let all = warnings.into_iter().chain(more);
    all.fold(reply, |reply, text| reply.with_warning(errors::UNSUPPORTED.number, text))
}
