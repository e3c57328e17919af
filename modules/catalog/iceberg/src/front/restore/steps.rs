//! Evaluates a small restore: one whose changes fit into one command. `large.rs` tries this first.
//!
//! Each table or view with other content needs a new metadata file, and one request can write only
//! so many. So a restore runs in *steps*. Each step writes some files, and stores for each a
//! *draft*: the prepared swap, which is outdated as soon as the object changes again. The last step
//! applies all drafts at once. Until then, each step lets the host run `RESUME RESTORE` next.
//!
//! A *moment* is a point in time, a *document* a metadata file, and a *swap* the exchange of an
//! object's pointer to its document. The *plan* has an *item* for each table or view that may
//! differ; an item *rewinds* if its document must be read. A `limit` makes the restore an *undo* of
//! only some objects. A *publication* is a large restore, which `large.rs` begins if this file
//! fails with `TooLarge`.

use std::collections::BTreeMap;

use quorate_guest::requests::{continue_with, generation};
use quorate_guest::{Evaluation, Failure};
use quorate_sql::{RestoreStatement, RestoreTarget};

use crate::format::metadata::Need;
use crate::format::refusal::{Reason, Refusal};
use crate::front::sql::{Lake, names};
use crate::prepare;
use crate::prepare::restore::batch::{self, PreparedRestoreItem, RestoreBatch};
use crate::shared::grants::Securable;
use crate::shared::names::CATALOG;
use crate::shared::refusal;
use crate::shared::sql::Scope;
use crate::state::command::{Action, Client, Command};
use crate::state::model::Warehouse;
use crate::state::moments::{self, Moment, Past, TAGS};
use crate::state::restore::covers::UndoLimit;
use crate::state::restore::model::{DRAFTS, End, Reach, Restore, Rewound, Step};
use crate::state::restore::plan::reviewed::outdated;
use crate::state::restore::plan::{Item, Plan};
use crate::state::restore::{self, CHANGED_MAX, answer, too_large};
use crate::state::sql_names::meanings;

/// The maximum number of steps that may prepare objects again because writers have changed them
/// meanwhile. After that, the restore fails.
const REPEATS_MAX: u64 = 10;

/// Resolves the names and the moment of a statement. `reviewed` is the LSN in `IF VERSION`.
pub(super) fn begin(
    scope: &Scope<'_>,
    target: &RestoreTarget,
    moment: &str,
    reviewed: Option<u64>,
) -> Result<(Warehouse, Restore), Failure> {
    let (catalog, database) = match target {
        RestoreTarget::Table(name) => {
            (name.catalog.as_deref(), Some(scope.database_name(name.database.as_deref())?))
        }
        RestoreTarget::Database(name) => (name.catalog.as_deref(), Some(name.name.clone())),
        RestoreTarget::Catalog(name) => (Some(name.as_str()), None),
    };
    let catalog = scope.catalog_name(catalog);
    // `CATALOG` is the internal catalog, which is no Iceberg catalog.
    if catalog.eq_ignore_ascii_case(CATALOG) {
        let message = format!("{CATALOG} keeps no history. Only Iceberg catalogs can be restored");
        return Err(Refusal::new(Reason::Unsupported, message).into());
    }

    let warehouse = Lake::open(scope, catalog)?.warehouse;
    scope.access().check_seen(Securable::catalog(warehouse.id), catalog)?;
    let Moment { at, tag } = moments::resolve(scope.context, scope.store, &warehouse, moment)?;
    if let Some((reviewed, name)) = reviewed.zip(tag)
        && let Some(tag) = TAGS.get(scope.store, &(warehouse.id, name.clone()))
        && tag.created.lsn > reviewed
    {
        return Err(outdated(&format!("tag {name}")).into());
    }

    let mut levels = Vec::new();
    if let Some(database) = database {
        scope.check_writable(&database)?;

        // Look in the past first, because the database may have been dropped since.
        let past = Past::new(scope.store, warehouse.id, at.lsn);
        let found = names::namespace(&past, warehouse.id, &database);
        // A name with dots can mean several namespaces: `a.b` is one level or two. If none of them
        // existed at the point in time, the restore would drop the one that it picks, so it refuses
        // to guess. This matters for `Undo`, the statement that a merge or restore returns for
        // taking it back: an `Undo` that names a new database must not drop a later one with the
        // same dotted name.
        if found.is_none() && meanings(scope.store, warehouse.id, &database).nth(1).is_some() {
            return Err(refusal::invalid(format!(
                "The name {database} means several databases, none of which existed at this point \
                 in time. Drop the wrong tables instead, or restore the catalog"
            )));
        }
        let found = found.or_else(|| names::namespace(scope.store, warehouse.id, &database));
        let unknown = || refusal::unknown_database(&format!("{catalog}.{database}"));
        levels = found.ok_or_else(unknown)?.levels;
    }

    // `Below` covers a database with its content, or without levels the whole catalog.
    let reach = match target {
        RestoreTarget::Table(name) => Reach::Table { levels, name: name.name.clone() },
        _ => Reach::Below(levels),
    };
    let user = scope.context.caller.id;
    let restore = Restore { warehouse: warehouse.id, reach, at, user, repeats: 0, reviewed };
    Ok((warehouse, restore))
}

/// Returns a restore of the caller that has begun.
///
/// # Errors
/// Fails if there is none with this number.
pub fn running(scope: &prepare::Scope<'_>, number: u64) -> Result<Restore, Refusal> {
    restore::running(scope.context, scope.store, number)
}

/// Returns the draft for an object, unless it is outdated.
pub fn draft(
    scope: &prepare::Scope<'_>,
    warehouse: &Warehouse,
    number: u64,
    item: &Item,
) -> Option<Rewound> {
    restore::draft(scope.context, scope.store, warehouse, number, item)
}

/// Prepares the next documents. If they are the last ones, the command also ends the restore.
pub(super) fn step(
    scope: &prepare::Scope<'_>,
    warehouse: &Warehouse,
    number: u64,
    restore: &Restore,
    is_first: bool,
    limit: Option<UndoLimit>,
) -> Result<Evaluation<Command>, Refusal> {
    let mut plan = Plan::of(scope.store, restore, limit)?;
    plan.check(&scope.access())?;
    plan.check_reviewed(scope.store, restore)?;

    // The plan is made anew in each step, because writers go on meanwhile. An object is pending
    // until it has a draft for its present version.
    let mut pending = Vec::new();
    let mut changed = plan.databases.len();
    for item in &plan.items {
        let may_have_draft = item.rewinds && !is_first;
        let draft = if may_have_draft { draft(scope, warehouse, number, item) } else { None };
        if item.rewinds && draft.is_none() {
            pending.push(item);
        }
        changed += usize::from(item.changes_name() || draft.is_some_and(|one| one.swap.is_some()));
    }
    if changed > CHANGED_MAX {
        return Err(too_large(CHANGED_MAX, "have changed"));
    }

    // A pending object that has an outdated draft was changed during the restore. Such busy objects
    // come last, so that they have the least time to change again.
    pending.sort_by_cached_key(|item| DRAFTS.contains(scope.store, &(number, item.id())));
    let made = match batch::prepare(scope, warehouse, (&plan, restore.at.lsn), &pending) {
        RestoreBatch::Read(locations) => return Ok(Evaluation::Read(locations)),
        RestoreBatch::Made(made) => made,
    };

    let (mut drafts, mut documents) = (BTreeMap::new(), Vec::new());
    for (item, ready) in pending.iter().zip(made) {
        let allowed = ready.and_then(|ready| check_needs(scope, warehouse, item, ready));
        let ready = allowed.map_err(|why| item.refusal(why.reason, &why.message))?;
        documents.extend(ready.document);
        drafts.insert(item.id(), ready.rewound);
    }

    let is_last = drafts.len() == pending.len();
    if is_first && is_last && documents.is_empty() && !plan.changes_names() {
        return Ok(Evaluation::Reply(answer::unchanged(plan.all_warnings(&drafts))));
    }

    if !is_last {
        // A small restore does not store the limit of an undo between steps. So an undo that needs
        // several steps fails with `TooLarge`, which lets `large.rs` begin a publication.
        if limit.is_some() {
            return Err(too_large(drafts.len(), "have changed"));
        }
        // `repeats` counts the steps that had to prepare objects again.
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

    let (lsn, generation) = (scope.context.lsn, generation(scope.store));
    // When the last command is applied, it makes the plan again and compares the digests, to notice
    // changes since this evaluation. `generation` is the cluster's epoch, which the answer needs
    // for a catalog version such as `1:4711`.
    let last = is_last.then(|| End { plan: plan.digest(), generation, lsn });
    let first = is_first.then(|| restore.clone());
    let rewound = drafts.into_values().collect();
    let action = Action::restoring(Step { number, first, rewound, last }, limit);
    let mut evaluation = scope.log_action(Client::Sql, action, documents)?;

    // `owned` makes the host check that no other cluster owns the warehouse. A step needs that
    // check even if it writes no file, because it may still change tables.
    if let Evaluation::Write(writing) = &mut evaluation {
        writing.owned = vec![warehouse.location.clone()];
    }
    Ok(evaluation)
}

/// Checks the privileges for a document before it is written. The last step checks them again.
fn check_needs(
    scope: &prepare::Scope<'_>,
    warehouse: &Warehouse,
    item: &Item,
    ready: PreparedRestoreItem,
) -> Result<PreparedRestoreItem, Refusal> {
    // `needs` are the privileges that the changes of the metadata demand.
    let effects = ready.rewound.swap.iter().flat_map(|swap| &swap.summary.effects);
    let (needs, object) = (effects.flat_map(|effects| &effects.needs), &item.now.object);
    Need::check(needs, &scope.access(), object.securable(warehouse.id), &object.name)?;
    Ok(ready)
}
