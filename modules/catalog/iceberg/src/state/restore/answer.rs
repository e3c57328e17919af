//! Builds the answer to a restore or merge: one row that says how to undo it.
//!
//! - `Changed` is the number of changed tables, views and databases.
//! - `Before` is the catalog version (*position*) before the change, such as `1:4711`.
//! - `Tag` names the tag that keeps that version. There is none if the retention keeps it.
//! - `Undo` has the `RESTORE` statements that lead back there.
//!
//! The last three cells are passed around as an array of three optional texts.
//!
//! A `Reach` is the restored table, database or catalog. The *levels* of a database are its name
//! and those of its parents. *Footprints* record which objects one merge or restore has changed.

use quorate_guest::{ReadStore, Reply, Value, errors};
use quorate_sql::{DatabaseName, ObjectName, RestoreStatement, RestoreTarget};

use super::footprints::CommandId;
use super::model::Reach;
use super::plan::{Item, Placed, Plan};
use crate::format::names::dotted;
use crate::format::versions::{OF_COMMAND, ONLY_UNTIL, position};
use crate::shared::sql::answer::Columns;
use crate::state::model::Warehouse;
use crate::state::moments::Past;
use crate::state::sql_names::meanings;

/// The number of warnings in an answer, and the length of each in characters.
const WARNINGS_MAX: usize = 50;
const WARNING_CHARS_MAX: usize = 2000;

/// Returns the answer to a restore that has found nothing to change.
pub fn unchanged(warnings: Vec<String>) -> Reply {
    with_warnings(reply(0, [None, None, None]), warnings)
}

/// The state after a restore or merge.
#[derive(Clone, Copy)]
pub(crate) struct After<'a> {
    pub store: &'a dyn ReadStore,
    pub catalog: &'a Warehouse,
    /// The [number](CommandId::number) of the restore or merge.
    pub command: u64,
}

/// Returns the answer to a restore. `before` is the position before it, which `tag` may keep.
/// Checks that the `Undo` names the right databases.
pub(crate) fn restored(
    (after, reach, plan): (After<'_>, &Reach, &Plan),
    before: String,
    tag: Option<String>,
    mut warnings: Vec<String>,
) -> Reply {
    let texts = way_back(after, targets(reach, &plan.items), (before, tag), &mut warnings);
    with_warnings(reply(plan.len() as u64, texts), warnings)
}

/// Returns the answer to a merge or a large restore. `left_out` counts further warnings.
pub(crate) fn ended(
    (after, reach): (After<'_>, &Reach),
    changed: u64,
    before: Option<(String, Option<String>)>,
    (mut warnings, left_out): (Vec<String>, u64),
) -> Reply {
    let texts = before.map(|before| way_back(after, targets(reach, &[]), before, &mut warnings));
    warned(reply(changed, texts.unwrap_or_default()), warnings, left_out)
}

/// Returns the position before a restore, its tag, and the statements that lead there. There are
/// none if SQL would take the name of a database for another one.
fn way_back(
    After { store, catalog, command }: After<'_>,
    targets: Vec<RestoredName<'_>>,
    (before, tag): (String, Option<String>),
    warnings: &mut Vec<String>,
) -> [Option<String>; 3] {
    let moment = tag.as_ref().unwrap_or(&before);
    let lsn = before.rsplit(':').next().and_then(|lsn| lsn.parse().ok());
    let past = Past::new(store, catalog.id, lsn.expect("a position ends with its LSN"));

    // SQL writes both `["a.b"]` and `["a", "b"]` as `a.b`. An `Undo` with such a name could restore
    // the wrong database.
    let is_meant = |levels: &[String]| {
        let name = dotted(levels, None);
        if !name.contains('.') {
            return true;
        }
        let mut candidates = meanings(&past, catalog.id, &name).take(1).collect::<Vec<_>>();
        if candidates.is_empty() {
            candidates.extend(meanings(store, catalog.id, &name));
        }
        matches!(&candidates[..], [only] if only.levels == levels)
    };

    if let Some((levels, _)) = targets.iter().find(|(levels, _)| !is_meant(levels)) {
        let warning = format!(
            "There is no Undo, because SQL cannot tell the database {levels:?} from another one. \
             RESTORE CATALOG {} TO '{moment}' also takes back all later changes in the catalog",
            catalog.name
        );
        warnings.insert(0, warning);
        return [Some(before), tag, None];
    }

    // The undo must leave what other commands have changed, in the same log entry or later.
    let (generation, lsn) = position(&before).expect("the catalog has written this position");
    let mut limit = format!(" {ONLY_UNTIL} '{generation}:{}'", lsn + 1);

    // Only a publication that release 0.5.0 has made visible lacks footprints.
    if (CommandId { lsn: lsn + 1, number: command }).has_footprints(store) {
        limit += &format!(" {OF_COMMAND} '{command}'");
    }
    statements(&catalog.name, targets, (before, tag), &limit)
}

/// Returns the cells `Before`, `Tag` and `Undo`, with one `RESTORE` for each target. `limit` is
/// the end of each.
fn statements(
    catalog: &str,
    targets: Vec<RestoredName<'_>>,
    (before, tag): (String, Option<String>),
    limit: &str,
) -> [Option<String>; 3] {
    let moment = tag.as_ref().unwrap_or(&before);
    let statement = |(levels, table): RestoredName<'_>| {
        let (own, database) = (Some(catalog.to_owned()), dotted(levels, None));
        let target = match table {
            _ if levels.is_empty() => RestoreTarget::Catalog(catalog.to_owned()),
            None => RestoreTarget::Database(DatabaseName { catalog: own, name: database }),
            Some(name) => RestoreTarget::Table(ObjectName {
                catalog: own,
                database: Some(database),
                name: name.to_owned(),
            }),
        };
        let restore = RestoreStatement::Begin { target, moment: moment.clone(), explain: false };
        format!("{restore}{limit}")
    };

    let undo: Vec<_> = targets.into_iter().map(statement).collect();
    [Some(before), tag, Some(undo.join("; "))]
}

/// Returns the undo of a merge or restore for its event. The statement names only the catalog,
/// because a reader of the event may not see the databases.
pub(crate) fn undo_for_event(catalog: &str, generation: u64, command: CommandId) -> String {
    let CommandId { lsn, number } = command;
    let target = RestoreTarget::Catalog(catalog.to_owned());
    let moment = format!("{generation}:{}", lsn - 1);
    let restore = RestoreStatement::Begin { target, moment, explain: false };
    format!("{restore} {ONLY_UNTIL} '{generation}:{lsn}' {OF_COMMAND} '{number}'")
}

/// The levels of a database, and perhaps a table in it. Without levels, it is the catalog.
type RestoredName<'a> = (&'a [String], Option<&'a str>);

/// Returns what must be restored to undo a restore. A table is named as it was before.
fn targets<'a>(reach: &'a Reach, items: &'a [Item]) -> Vec<RestoredName<'a>> {
    let table = |item: &'a Item| {
        // `then` is the object at the restored point in time, and `now` the one before the restore.
        let then = if item.is_dropped { item.then.as_ref() } else { None };
        let Placed { object, levels } = then.unwrap_or(&item.now);
        (&levels[..], Some(&*object.name))
    };
    let mut targets = match reach {
        Reach::Table { .. } => items.iter().map(table).collect(),
        Reach::Below(levels) => vec![(&levels[..], None)],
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
    for text in warnings {
        *text = text.chars().take(WARNING_CHARS_MAX).collect();
    }
    left_out as u64
}

fn warned(reply: Reply, warnings: Vec<String>, left_out: u64) -> Reply {
    let more = (left_out > 0).then(|| format!("{left_out} more warnings are left out"));
    let all = warnings.into_iter().chain(more);
    all.fold(reply, |reply, text| reply.with_warning(errors::UNSUPPORTED.number, text))
}
