//! Evaluates the steps of a restore.

use quorate_guest::requests::{continue_with, generation};
use quorate_guest::{Codec, Evaluation, Failure, Reply, Value};
use quorate_sql::{RestoreStatement, RestoreTarget};

use super::model::{DRAFTS, End, RESTORES, Reach, Restore, Rewound, Step};
use super::past::{self, Past};
use super::plan::{Item, Plan};
use super::{CHANGED_MAX, explain, too_large};
use crate::iceberg::command::{Action, Client, Command};
use crate::iceberg::keys::{RECENT, WAREHOUSES};
use crate::iceberg::model::Warehouse;
use crate::iceberg::prepare;
use crate::iceberg::refusal::{Reason, Refusal};
use crate::iceberg::sql::{Lake, names};
use crate::shared::grants::Securable;
use crate::shared::names::CATALOG;
use crate::shared::refusal;
use crate::shared::sql::Scope;
use crate::shared::sql::answer::Columns;

/// The number of documents that one step reads and writes. The host allows 256 of each.
const STEP_DOCUMENTS: usize = 128;
/// The number of snapshots in them, from which a step takes no more. Each has about 1 KB.
const STEP_SNAPSHOTS: u64 = 16_000;
/// The size of the swaps in a command, in bytes, above which the next step takes the others.
const STEP_BYTES: usize = 600_000;
/// The number of steps that prepare objects again which have changed meanwhile.
const REPEATS_MAX: u64 = 10;
/// The number of warnings in an answer.
const WARNINGS_MAX: usize = 50;

/// The documents of a step, or the need to read others first.
pub(super) enum Batch {
    /// The host must read these documents.
    Read(Vec<String>),
    /// The drafts, and their documents by location.
    Written(Vec<Rewound>, Vec<(String, Vec<u8>)>),
}

/// Evaluates `RESTORE`, `EXPLAIN RESTORE` or `RESUME RESTORE`.
///
/// # Errors
/// Fails if a name or the moment is unknown, or if a part of the restore is impossible.
pub fn evaluate(
    scope: &Scope<'_>,
    statement: RestoreStatement,
) -> Result<Evaluation<Command>, Failure> {
    let prepare = prepare::Scope::of(scope);
    match statement {
        RestoreStatement::Begin { target, moment, explain } => {
            let (warehouse, restore) = begin(scope, &target, &moment)?;
            // Of two restores with the same number, the second gets a conflict and the next one.
            let number = scope.context.lsn;
            Ok(match explain {
                true => explain::evaluate(&prepare, &warehouse, number, restore)?,
                false => step(&prepare, &warehouse, number, &restore, true)?,
            })
        }
        RestoreStatement::Resume(number) => {
            let restore = running(&prepare, number)?;
            let warehouse = WAREHOUSES.get(scope.store, &restore.warehouse);
            let warehouse = warehouse.ok_or_else(|| unknown(number))?;
            Ok(step(&prepare, &warehouse, number, &restore, false)?)
        }
    }
}

/// Resolves the names and the moment of a statement.
fn begin(
    scope: &Scope<'_>,
    target: &RestoreTarget,
    moment: &str,
) -> Result<(Warehouse, Restore), Failure> {
    let (catalog, database) = match target {
        RestoreTarget::Table(name) => {
            (name.catalog.as_deref(), Some(scope.database_name(name.database.as_deref())?))
        }
        RestoreTarget::Database(name) => (name.catalog.as_deref(), Some(name.name.clone())),
        RestoreTarget::Catalog(name) => (Some(name.as_str()), None),
    };
    let catalog = catalog.unwrap_or_else(|| scope.current().catalog_name());
    if catalog.eq_ignore_ascii_case(CATALOG) {
        let message = format!("{CATALOG} keeps no history. Only Iceberg catalogs can be restored");
        return Err(Refusal::new(Reason::Unsupported, message).into());
    }
    let warehouse = past::present(Lake::open(scope, catalog)?)?;
    scope.access().check_seen(Securable::catalog(warehouse.id), catalog)?;
    let lsn = past::resolve(scope, &warehouse, moment)?;
    let mut levels = Vec::new();
    if let Some(database) = database {
        scope.check_writable(&database)?;
        let past = Past::open(scope.store, warehouse.id, lsn)?;
        let find = |store| names::namespace(store, warehouse.id, &database);
        let found = find(past.store()).or_else(|| find(scope.store));
        let unknown = || refusal::unknown_database(&format!("{catalog}.{database}"));
        levels = found.ok_or_else(unknown)?.levels;
    }
    let reach = match target {
        RestoreTarget::Table(name) => Reach::Table { levels, name: name.name.clone() },
        _ => Reach::Below(levels),
    };
    let user = scope.context.caller.id;
    let restore = Restore { warehouse: warehouse.id, reach, lsn, user, repeats: 0 };
    Ok((warehouse, restore))
}

/// Returns a restore of the caller that has begun.
///
/// # Errors
/// Fails if there is none with this number.
pub fn running(scope: &prepare::Scope<'_>, number: u64) -> Result<Restore, Refusal> {
    let found = RESTORES.get(scope.store, &number);
    found.filter(|restore| restore.user == scope.context.caller.id).ok_or_else(|| unknown(number))
}

fn unknown(number: u64) -> Refusal {
    let message = format!(
        "You have no restore {number}: it has ended, or it was given up and has changed nothing. \
         quorate.changes lists the restores that have ended"
    );
    Refusal::new(Reason::Argument, message)
}

/// Returns the draft for an object, unless the object has changed since, or the document is so old
/// that a clean-up may take it for garbage.
pub fn draft(scope: &prepare::Scope<'_>, number: u64, item: &Item, age_max_us: u64) -> Option<Rewound> {
    let (time_us, rewound) = DRAFTS.get(scope.store, &(number, item.id()))?;
    let is_young = scope.context.time_us.saturating_sub(time_us) < age_max_us;
    let is_usable = rewound.version == item.now.object.version && (is_young || rewound.swap.is_none());
    is_usable.then_some(rewound)
}

/// Prepares the next documents. If they are the last ones, the command also ends the restore.
fn step(
    scope: &prepare::Scope<'_>,
    warehouse: &Warehouse,
    number: u64,
    restore: &Restore,
    is_first: bool,
) -> Result<Evaluation<Command>, Refusal> {
    let mut plan = Plan::of(scope.store, restore)?;
    plan.check(&scope.access())?;
    let age_max_us = past::draft_age_max_us(warehouse);
    let (mut pending, mut changed) = (Vec::new(), plan.databases.len());
    for item in &plan.items {
        let draft = (item.rewinds && !is_first).then(|| draft(scope, number, item, age_max_us));
        let draft = draft.flatten();
        pending.extend((item.rewinds && draft.is_none()).then_some(item));
        changed += usize::from(item.changes_name() || draft.is_some_and(|one| one.swap.is_some()));
    }
    if changed > CHANGED_MAX {
        return Err(too_large(CHANGED_MAX, "have changed"));
    }
    pending.sort_by_cached_key(|item| !is_first && DRAFTS.contains(scope.store, &(number, item.id())));
    let (rewound, documents) = match batch(scope, warehouse, restore, &pending)? {
        Batch::Read(locations) => return Ok(Evaluation::Read(locations)),
        Batch::Written(rewound, documents) => (rewound, documents),
    };
    let is_last = rewound.len() == pending.len();
    if is_first && is_last && documents.is_empty() && !plan.changes_names() {
        return Ok(Evaluation::Reply(answer(0, None, warnings(&plan, &rewound))));
    }
    if !is_last {
        if restore.repeats >= REPEATS_MAX {
            let message = format!(
                "Cannot restore: {} tables keep changing, and nothing was restored. Stop their \
                 writers and try again",
                pending.len()
            );
            return Err(Refusal::new(Reason::Argument, message));
        }
        continue_with(scope.store, &RestoreStatement::Resume(number).to_string());
    }
    let last = is_last.then(|| End { plan: plan.digest(), generation: generation(scope.store) });
    let step = Step { number, first: is_first.then(|| restore.clone()), rewound, last };
    let mut evaluation = scope.log(Client::Sql, Action::Restore(Box::new(step)), documents)?;
    if let Evaluation::Write(writing) = &mut evaluation {
        writing.owned.push(warehouse.location.clone());
    }
    Ok(evaluation)
}

/// Prepares as many of the first objects as one step can take.
pub(super) fn batch(
    scope: &prepare::Scope<'_>,
    warehouse: &Warehouse,
    restore: &Restore,
    pending: &[&Item],
) -> Result<Batch, Refusal> {
    let mut snapshots = 0;
    let has_room = |item: &&&Item| {
        let more = RECENT.get(scope.store, &item.id()).unwrap_or_default().snapshots;
        snapshots += more;
        snapshots <= STEP_SNAPSHOTS || snapshots == more
    };
    let items: Vec<_> = pending.iter().take(STEP_DOCUMENTS).take_while(has_room).collect();
    let wanted = items.iter().map(|item| &item.now.object.metadata.location);
    let is_unread = |url: &&String| scope.documents.iter().all(|read| read.location != **url);
    let unread: Vec<_> = wanted.filter(is_unread).cloned().collect();
    if !unread.is_empty() {
        return Ok(Batch::Read(unread));
    }
    let past = Past::open(scope.store, warehouse.id, restore.lsn)?;
    let (mut rewound, mut documents, mut bytes) = (Vec::new(), Vec::new(), 0);
    let mut random = scope.random();
    for item in items {
        let (one, document) = scope.rewind(warehouse, &past, item, &mut random)?;
        bytes += one.pack().len();
        if bytes > STEP_BYTES && !rewound.is_empty() {
            break;
        }
        documents.extend(document);
        rewound.push(one);
    }
    Ok(Batch::Written(rewound, documents))
}

/// Returns the differences from the moment that remain, each with the name of its object.
pub fn warnings<'r>(plan: &Plan, rewound: impl IntoIterator<Item = &'r Rewound>) -> Vec<String> {
    let databases = plan.databases.iter().flat_map(|database| {
        database.warnings.iter().map(|text| format!("{}: {text}", database.levels.join(".")))
    });
    let objects = rewound.into_iter().flat_map(|one| one.warnings.iter().cloned());
    databases.chain(objects).take(WARNINGS_MAX).collect()
}

/// The way back from a restore.
pub struct Undo {
    /// The position just before the restore.
    pub position: String,
    /// The tag that keeps it, unless the retention does.
    pub tag: Option<String>,
    /// The statements that go back to it.
    pub statements: String,
}

/// Returns the answer to a restore.
pub fn answer(changed: usize, undo: Option<Undo>, warnings: Vec<String>) -> Reply {
    let columns = Columns::new(["Changed", "Before", "Tag", "Undo"]).integers(&["Changed"]);
    let texts = match undo {
        Some(Undo { position, tag, statements }) => [Some(position), tag, Some(statements)],
        None => [None, None, None],
    };
    let mut row = vec![Value::Int(i64::try_from(changed).unwrap_or(i64::MAX))];
    row.extend(texts.map(|text| text.map_or(Value::Null, Value::from)));
    with_warnings(Reply::rows(columns.0, vec![row]), warnings)
}

pub(super) fn with_warnings(reply: Reply, warnings: Vec<String>) -> Reply {
    let (.., code) = Reason::Unsupported.forms();
    warnings.into_iter().fold(reply, |reply, text| reply.with_warning(code.number, text))
}
