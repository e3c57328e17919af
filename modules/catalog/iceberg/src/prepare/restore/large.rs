//! Prepares the next command of a large restore, which is a *publication* (an atomic publish).
//!
//! `proceed` in `front/restore/large.rs` calls [`next`] once for each step. The plan is made part
//! by part, in the passes of [`RestorePass`], and a cursor in the state tells where the next part
//! begins. Each command adds the *edits* of one part to a layer that readers do not see yet. The
//! last command publishes the layer. Large merges use [`tried`] and [`judged`] too.
//!
//! The passes are `Survey` (count and check), `Databases`, `InPlace` (objects that exist),
//! `Arrivals` (objects that come back or get another name), `Drops` (of databases) and `End`. An
//! edit is one ordinary change, such as a commit or a rename.

use std::collections::BTreeMap;

use quorate_guest::requests::generation;
use quorate_guest::{Codec, Evaluation, Then, Writing};

use super::batch::{self, PreparedRestoreItem, RestoreBatch};
use crate::apply::restore::large::{FailedStep, run};
use crate::format::names::dotted;
use crate::format::refusal::{Reason, Refusal};
use crate::prepare::{COMMAND_BYTES_MAX, Scope};
use crate::shared::draft::Draft;
use crate::state::keys::OBJECT_NAMES;
use crate::state::model::Warehouse;
use crate::state::publication::layer::Layered;
use crate::state::publication::lease::PublicationLease;
use crate::state::restore::large::{Large, LargeStep, RestoreTally, Stage, step_size};
use crate::state::restore::plan::Plan;
use crate::state::restore::plan::parts::{Cursor, RestorePass};
use crate::state::restore::{CHANGED_MAX, answer, edits};

/// The number of objects that one step changes.
pub const STEP_OBJECTS_MAX: usize = 128;

/// Runs a command on a draft, so that a refusal comes before anything is logged. Returns the
/// command for the host, still without documents. If there is a `warehouse`, the host checks that
/// this cluster owns it.
///
/// # Errors
/// Fails if `apply` would refuse the command, or if it is too large.
pub fn tried(
    scope: &Scope<'_>,
    warehouse: Option<&Warehouse>,
    step: LargeStep,
) -> Result<Writing<LargeStep>, Refusal> {
    judged(scope, warehouse, step).map_err(|failed| failed.why)
}

/// Works as [`tried`], but returns the whole `FailedStep` and not only its refusal. It is for
/// commands whose changes the commit rules judge.
pub(in crate::prepare) fn judged(
    scope: &Scope<'_>,
    warehouse: Option<&Warehouse>,
    step: LargeStep,
) -> Result<Writing<LargeStep>, FailedStep> {
    let mut draft = Draft::new(scope.store);
    run(scope.context, &mut draft, step.clone())?;
    if step.pack().len().max(draft.largest()) > COMMAND_BYTES_MAX {
        let message = format!("The change of one object takes more than {COMMAND_BYTES_MAX} bytes");
        return Err(Refusal::new(Reason::TooLarge, message).into());
    }
    let owned = warehouse.iter().map(|warehouse| warehouse.location.clone()).collect();
    Ok(Writing { claims: Vec::new(), owned, documents: Vec::new(), then: Then::Command(step) })
}

/// Prepares the next part of the plan or, after the last one, the publication.
///
/// # Errors
/// Fails if the restore is impossible.
pub fn next(
    scope: &Scope<'_>,
    warehouse: &Warehouse,
    number: u64,
    Large { restore, cursor: from, .. }: &Large,
) -> Result<Evaluation<LargeStep>, FailedStep> {
    let attempt = |stage| judged(scope, Some(warehouse), LargeStep { number, stage });
    let size = match from.pass {
        RestorePass::End => {
            // The cluster's epoch, for the catalog versions in the answer.
            let generation = generation(scope.store);
            return attempt(Stage::Publish { generation }).map(Evaluation::Write);
        }
        RestorePass::Survey => CHANGED_MAX,
        _ => step_size(warehouse).unwrap_or(usize::MAX).min(STEP_OBJECTS_MAX),
    };

    // The rows of the state that the publication's lock covers. If the restore is an undo, the plan
    // is limited to these rows too.
    let covers = PublicationLease::of(scope.store, number).covers;
    let (mut plan, mut to) = Plan::part(scope.store, restore, covers, *from, size);
    plan.check(&scope.access())?;
    plan.check_reviewed(scope.store, restore)?;
    check_emptied(scope, number, &plan)?;

    // The survey only counts and checks the objects. It makes no files. An item `rewinds` if its
    // metadata file must be read.
    let pending = plan.items.iter().filter(|item| item.rewinds && from.pass != RestorePass::Survey);
    let pending = Vec::from_iter(pending);
    let mut made = BTreeMap::new();
    let results = match batch::prepare(scope, warehouse, (&plan, restore.at.lsn), &pending) {
        RestoreBatch::Read(locations) => return Ok(Evaluation::Read(locations)),
        RestoreBatch::Made(results) => results,
    };
    for (item, ready) in pending.iter().zip(results) {
        made.insert(item.id(), ready.map_err(|why| item.refusal(why.reason, &why.message))?);
    }

    // The part ends before the first object that the batch had no room for, and is then halved
    // until its command fits.
    if let Some(left) = pending.get(made.len()).map(|item| item.id()) {
        to = plan.shorten(from.pass, plan.items.partition_point(|item| item.id() < left));
    }
    let mut writing = loop {
        match attempt(stage(&plan, &made, [*from, to])) {
            Err(failed) if failed.why.reason == Reason::TooLarge && plan.len() > 1 => {
                to = plan.shorten(from.pass, plan.len() / 2);
            }
            result => break result?,
        }
    };

    // Write only the files of the objects that are still in the part.
    writing.documents.extend(plan.items.iter().filter_map(|it| made.remove(&it.id())?.document));
    // Pass large files to the host at once, which saves a copy.
    scope.hand_over(&mut writing.documents);
    Ok(Evaluation::Write(writing))
}

/// Checks that the earlier steps have left no table or view in the databases that this part drops.
/// Nested databases are dropped before their parents.
fn check_emptied(scope: &Scope<'_>, number: u64, plan: &Plan) -> Result<(), Refusal> {
    let store = Layered::new(scope.store, vec![number]);
    // A database is not `wanted` if the moment lacks it.
    let mut gone = plan.databases.iter().filter(|database| database.wanted.is_none());
    let full = gone.find(|it| OBJECT_NAMES.scan_prefix(&store, &it.on.database).next().is_some());
    let Some(name) = full.map(|database| dotted(&database.levels, None)) else { return Ok(()) };
    let message = format!(
        "Cannot restore database {name}: Namespace {name} is not empty. It contains tables or views"
    );
    Err(Refusal::new(Reason::NotEmpty, message))
}

/// Returns the command for a part. `made` has the documents of its objects.
fn stage(plan: &Plan, made: &BTreeMap<u64, PreparedRestoreItem>, [from, to]: [Cursor; 2]) -> Stage {
    let mut drafts = made.iter().map(|(id, ready)| (*id, ready.rewound.clone())).collect();
    let mut tally =
        RestoreTally { warnings: plan.all_warnings(&drafts), ..RestoreTally::default() };
    tally.left_out = answer::cut(&mut tally.warnings);

    let databases = plan.databases.iter().filter_map(|it| edits::of_database(plan.warehouse, it));
    let mut edits: Vec<_> = databases.collect();
    tally.changed = edits.len() as u64;

    for item in &plan.items {
        let swap = drafts.remove(&item.id()).and_then(|rewound| rewound.swap);
        // A renamed object is in two passes, and counts in the second.
        let (own, counts) = match from.pass {
            RestorePass::InPlace => (edits::in_place(item, swap), !item.is_renamed()),
            RestorePass::Arrivals => (edits::arrival(plan.warehouse, item, swap), true),
            _ => (Vec::new(), false),
        };

        tally.found += u64::from(from.pass == RestorePass::Survey);
        tally.prepared += u64::from(counts);
        tally.changed += u64::from(counts && !own.is_empty());
        edits.extend(own);
    }
    Stage::Prepare { from, to, edits, tally }
}
