//! `EXPLAIN RESTORE`: lists what a restore would change.
//!
//! [`evaluate`] makes the plan, prepares the new metadata files without writing them, and tries the
//! command on a draft to learn the verdict of privileges and rules. If the plan is too large for
//! one call, the answer is a *listing*: a name under which the host fetches the rows page by page
//! from [`scan`]. In this file, `now` is an object as it is, and `then` the object at the point in
//! time.
//!
//! A *plan* has the differences between the present and the point in time, with an *item* for each
//! table or view that may differ. An item *rewinds* if its metadata file (*document*) must be read.
//! An *undo* is a restore whose `limit` confines it to the objects that changed up to an LSN, or by
//! one merge or restore. The *reach* is the restored table, database or catalog.

use std::collections::BTreeMap;

use quorate_guest::requests::generation;
use quorate_guest::{
    Codec, Evaluation, Failure, Listing, ReadStore, RelationName, RelationPage, Reply, Value,
    errors,
};
use quorate_sql::ObjectPrivilege;

use crate::format::metadata::columns::differences;
use crate::format::names::dotted;
use crate::format::refusal::{Reason, Refusal};
use crate::prepare::Scope;
use crate::prepare::restore::batch::{self, PreparedRestoreItem, RestoreBatch};
use crate::shared::grants::{Access, Securable};
use crate::shared::model::Stamp;
use crate::shared::refusal::invalid;
use crate::shared::sql::answer::Columns;
use crate::shared::sql::list::SHOW;
use crate::shared::sql::table_rows::number;
use crate::state::command::{Action, Client, Command};
use crate::state::history::rows::TableTotals;
use crate::state::keys::DEFINITIONS;
use crate::state::model::Warehouse;
use crate::state::moments::{self, Past};
use crate::state::publication::Lock;
use crate::state::publication::lease::Covers;
use crate::state::restore::answer::with_warnings;
use crate::state::restore::covers::UndoLimit;
use crate::state::restore::footprints::CommandId;
use crate::state::restore::model::{End, Reach, Restore, Step};
use crate::state::restore::plan::parts::{Cursor, RestorePass};
use crate::state::restore::plan::{Database, Item, Plan};
use crate::state::rules::refusals::Refused;

/// The maximum number of columns that a row names for each kind of change.
const NAMES_MAX: usize = 20;
/// The columns of a plan. `Version` is the present catalog version, for `IF VERSION`.
const COLUMNS: [&str; 8] =
    ["Object", "Type", "Change", "RowsNow", "RowsThen", "Details", "Rules", "Version"];
/// The position of the column `Rules`.
const RULES_AT: usize = 6;
/// The number of rows in a page of a listing.
const PAGE_ROWS: usize = 256;
/// The beginning of a listing's name. The rest of the name is JSON with all that [`scan`] needs to
/// make the plan again: the catalog's id, the LSN, the levels of the database, and the limit.
pub const LIST: &str = "restore ";

/// Answers with a row for each table, view and database that would change and that the caller sees.
///
/// Only as many documents are read as fit into one request. If these are all that the restore
/// needs, the restore is also tried, and a warning tells why it would fail. If the plan has too
/// many objects for one call, no document is read, and the host gets the rows from [`scan`].
/// With a `limit`, leaves out what the undo does not cover.
///
/// # Errors
/// Fails if there is no plan.
pub(super) fn evaluate(
    scope: &Scope<'_>,
    warehouse: &Warehouse,
    restore: Restore,
    limit: Option<UndoLimit>,
) -> Result<Evaluation<Command>, Refusal> {
    // `visible` says that readers see a large restore or merge whose rows are still being written
    // to the state.
    if let Some(lock) = Lock::within(scope.store, warehouse.id)
        && lock.visible.is_some()
    {
        return Err(lock.refusal());
    }

    let columns = Columns::new(COLUMNS).integers(&["RowsNow", "RowsThen"]).0;
    let mut plan = match Plan::of(scope.store, &restore, limit) {
        Err(why) if why.reason == Reason::TooLarge => {
            let (until, command) = match limit {
                None => (None, None),
                Some(UndoLimit::Until(until)) => (Some(until), None),
                Some(UndoLimit::Command(CommandId { lsn, number })) => (Some(lsn), Some(number)),
            };
            let levels = restore.reach.levels();
            let wanted = serde_json::json!([warehouse.id, restore.at.lsn, levels, until, command]);
            let name = RelationName::new(SHOW, &format!("{LIST}{wanted}"));
            return Ok(Evaluation::Listing(Listing::new(name, columns)));
        }
        plan => plan?,
    };

    // A refusal becomes a warning, because the rows are still of use. `TooLarge` is no refusal
    // here: such a restore would run as an atomic publish. `end` is what the last command of the
    // restore would carry. Its epoch (`generation`) can be 0, because the epoch appears only in the
    // command's answer, which a dry run discards.
    let end = End { plan: plan.digest(), generation: 0, lsn: scope.context.lsn };
    let mut refusal = plan.check(&scope.access()).err();
    let is_large = refusal.take_if(|why| why.reason == Reason::TooLarge).is_some();
    plan.check_reviewed(scope.store, &restore)?;

    let pending: Vec<_> = plan.items.iter().filter(|item| item.rewinds).collect();
    let made = match batch::prepare(scope, warehouse, (&plan, restore.at.lsn), &pending) {
        RestoreBatch::Read(locations) => return Ok(Evaluation::Read(locations)),
        RestoreBatch::Made(made) => made,
    };
    let made: BTreeMap<_, _> = pending.iter().map(|item| item.id()).zip(made).collect();
    let mut rows = rows(scope, &plan, restore.at.lsn, &made);

    let is_whole = made.len() == pending.len();
    // `drafts` has the prepared metadata of each object. These are not the draft of the state on
    // which the command is tried.
    let mut drafts = BTreeMap::new();
    for (item, ready) in pending.iter().zip(pending.iter().map_while(|one| made.get(&one.id()))) {
        match ready {
            Ok(ready) => _ = drafts.insert(item.id(), ready.rewound.clone()),
            Err(why) => refusal = refusal.or(Some(item.refusal(why.reason, &why.message))),
        }
    }

    let mut warnings = plan.all_warnings(&drafts);
    if !is_whole || is_large {
        let (read, all) = (made.len(), pending.len());
        warnings.insert(0, format!(
            "Only {read} of {all} metadata files were read. Privileges and rules were not checked"
        ));
    } else if refusal.is_none() {
        // Try the command that the restore would log. This is only a dry run, so `withdraw` keeps a
        // refusal by a rule from being recorded. `can_grow` says that the restore could become an
        // atomic publish if the command is too large, which a restore of one table cannot.
        let can_grow = matches!(restore.reach, Reach::Below(_));
        let rewound = drafts.into_values().collect();
        let step = Step { number: end.lsn, first: Some(restore), rewound, last: Some(end) };
        refusal = scope.log_action(Client::Sql, Action::restoring(step, limit), Vec::new()).err();
        Refused::withdraw(scope.store);
        if refusal.take_if(|why| can_grow && why.reason == Reason::TooLarge).is_some() {
            warnings.insert(0, "The restore is large. Not all rules were checked".to_owned());
        } else if refusal.is_none() {
            for row in &mut rows {
                row[RULES_AT] = "passed".into();
            }
        }
    }

    // The code of the first warning tells a program that the restore would fail.
    let would_fail = refusal.is_some();
    warnings.splice(0..0, refusal.map(|why| format!("RESTORE would fail. {}", why.message)));
    let mut reply = with_warnings(Reply::rows(columns, rows), warnings);
    if would_fail {
        reply.warnings[0].code = errors::CONFLICT.number;
    }
    Ok(Evaluation::Reply(reply))
}

/// Returns one page of a listing. `wanted` is the part of its name after [`LIST`].
///
/// # Errors
/// Fails if the name or the cursor is invalid, if the caller does not see the catalog, or if the
/// point in time is no longer kept.
pub fn scan(
    access: &Access<'_>,
    wanted: &str,
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let Access { store, context, .. } = *access;

    // The name comes from outside, so the caller's access and the point in time are checked again.
    let wanted =
        serde_json::from_str::<(u64, u64, Vec<String>, Option<u64>, Option<u64>)>(wanted).ok();
    let wanted = wanted.filter(|(warehouse, lsn, ..)| {
        access.sees(Securable::catalog(*warehouse)) && moments::is_kept(store, *warehouse, *lsn)
    });
    let cursor = cursor.map_or(Ok(Cursor::default()), Cursor::unpack).ok();
    let ((warehouse, lsn, levels, until, command), cursor) =
        wanted.zip(cursor).ok_or_else(|| invalid("Unknown list. Use EXPLAIN RESTORE"))?;

    let (reach, at) = (Reach::Below(levels), Stamp { lsn, time_us: 0 });
    let user = context.caller.id;
    let restore = Restore { warehouse, reach, at, user, repeats: 0, reviewed: None };
    let limit = until.map(|until| UndoLimit::of(until, command));
    let (mut plan, mut next) =
        Plan::part(store, &restore, Covers::of(&restore, limit), cursor, PAGE_ROWS);
    plan.hide(access);
    // A plan is made in *passes*. The first pass, the *survey*, visits all tables and views.
    // `InPlace` and `Arrivals` would visit the same objects again, so they are skipped.
    while matches!(next.pass, RestorePass::InPlace | RestorePass::Arrivals) {
        next = next.next_pass();
    }

    let rows = rows(&Scope { context, store, documents: &[] }, &plan, lsn, &BTreeMap::new());
    Ok(RelationPage { rows, next: (next.pass != RestorePass::End).then(|| next.pack()) })
}

/// Returns the rows of a plan. `made` has the prepared objects by id.
fn rows(
    scope: &Scope<'_>,
    plan: &Plan,
    lsn: u64,
    made: &BTreeMap<u64, Result<PreparedRestoreItem, Refusal>>,
) -> Vec<Vec<Value>> {
    let past = Past::new(scope.store, plan.warehouse, lsn);
    let databases = plan.databases.iter().filter(|database| database.differs()).map(database_row);
    let objects =
        plan.items.iter().filter_map(|item| row(scope, &past, item, made.get(&item.id())));
    // Only the dry run of a whole restore fills the column `Rules`.
    let version = format!("{}:{}", generation(scope.store), scope.context.lsn);
    let end = [Value::Null, Value::from(version)];
    databases.chain(objects).map(|row| [&row[..], &end[..]].concat()).collect()
}

fn database_row(Database { levels, now, wanted, .. }: &Database) -> Vec<Value> {
    // `wanted` has the properties that the database gets, unless it must be dropped.
    let (change, details) = match (now, wanted) {
        (None, _) => ("bring back", ""),
        (_, None) => ("drop", ""),
        _ => ("change", "properties"),
    };
    let name = dotted(levels, None);
    vec![name.into(), "database".into(), change.into(), Value::Null, Value::Null, details.into()]
}

/// Returns the row for a table or view, unless it stays as it is. `made` is `None` if its document
/// was not read.
fn row(
    scope: &Scope<'_>,
    past: &Past<'_>,
    item: &Item,
    made: Option<&Result<PreparedRestoreItem, Refusal>>,
) -> Option<Vec<Value>> {
    let now = &item.now.object;
    let then = item.then.as_ref().map(|then| if item.rewinds { &then.object } else { now });
    // The reason why the object cannot be restored. `parts` names what changes in its metadata.
    let obstacle = item.obstacle.as_ref().or(made.and_then(|it| Some(&it.as_ref().err()?.message)));
    let parts = made.and_then(|made| made.as_ref().ok()).map(|ready| &ready.parts[..]);

    let mut details = Vec::from_iter(obstacle.cloned());
    if item.is_renamed() {
        details.push(format!("is {} now", item.now.name()));
    }
    if let Some(parts) = parts
        && !parts.is_empty()
    {
        details.push(parts.join(", "));
    }
    if item.rewinds
        && let Some(then) = then
    {
        details.extend(columns(past, [now.id, then.id]));
    }

    let is_changed = then.is_some_and(|then| then.current != now.current) || !details.is_empty();
    let change = match then {
        _ if obstacle.is_some() => "impossible",
        None => "drop",
        Some(_) if item.is_dropped => "bring back",
        Some(_) if item.is_renamed() => "rename",
        Some(_) if is_changed => "change",
        Some(_) if parts.is_none() => "may change",
        Some(_) => return None,
    };

    // Only a caller who may read the table learns its row counts.
    let may_read = scope.access().may(ObjectPrivilege::Select, now.securable(past.warehouse));
    let present = if item.is_dropped { None } else { Some(now) };
    let totals = [present, then].map(|object| match object {
        Some(object) if may_read => TableTotals::of(scope.store, object),
        _ => TableTotals::default(),
    });
    if totals.iter().any(|one| one.is_exact == Some(false)) {
        details.push("row counts are estimates".to_owned());
    }

    let rows = totals.map(|one| number(one.rows));
    let [name, kind, change, details] =
        [&item.name(), now.kind.name(), change, &details.join("; ")].map(Value::from);
    Some([name, kind, change].into_iter().chain(rows).chain([details]).collect())
}

/// Names the columns that come back, that go, and that get another definition.
fn columns(past: &Past<'_>, [now, then]: [u64; 2]) -> Vec<String> {
    let [now, then] = [(past.present, now), (past as &dyn ReadStore, then)]
        .map(|(store, id)| DEFINITIONS.get(store, &id).unwrap_or_default().columns);
    let text = |(what, mut names): (&str, Vec<&str>)| {
        if names.len() > NAMES_MAX {
            names.truncate(NAMES_MAX);
            names.push("..");
        }
        (!names.is_empty()).then(|| format!("{what} {}", names.join(", ")))
    };
    let kinds = ["brings back", "drops", "redefines"];
    kinds.into_iter().zip(differences(&now, &then)).filter_map(text).collect()
}
