//! `EXPLAIN MERGE BRANCH`: lists what a merge would change, and what only the lake has changed.

use std::collections::BTreeMap;

use quorate_guest::{Codec, Evaluation, Failure, Listing, RelationName, RelationPage, Reply};

use self::rows::{Findings, Rows};
use crate::apply::merge::rehearse;
use crate::format::refusal::{Reason, Refusal};
use crate::prepare::merge::Merger;
use crate::prepare::merge::batch::{Batch, Ready};
use crate::shared::draft::Draft;
use crate::shared::grants::{Access, Securable};
use crate::shared::refusal::invalid;
use crate::shared::sql::list::SHOW;
use crate::state::branches;
use crate::state::merge::plan::{Plan, Step};
use crate::state::merge::{SmallMerge, check_right};
use crate::state::publication::Lock;
use crate::state::restore::answer::with_warnings;
use crate::state::restore::plan::parts::{Cursor, Pass};

mod rows;

/// The beginning of the name of a long list. The id of the branch follows.
pub const LIST: &str = "merge ";
/// The number of rows in a page of such a list.
const PAGE_ROWS: usize = 256;
/// The number of pages with changes of the lake in an answer that is no such list.
const LAKE_PAGES_MAX: usize = 8;

/// Answers with a row for each changed table, view and database that the caller sees. Reads and
/// judges the documents of one batch. Reads none if the objects are too many for one call: the host
/// then gets the rows from [`scan`].
///
/// # Errors
/// Fails while a publication is settled.
pub fn evaluate(merger: &Merger<'_>) -> Result<Evaluation<SmallMerge>, Refusal> {
    let (&Merger { scope, branch, .. }, access) = (merger, &merger.scope.access());
    if let Some(lock) =
        Lock::within(scope.store, branch.warehouse).filter(|it| it.visible.is_some())
    {
        return Err(lock.refusal());
    }
    let Some(mut plan) = Plan::whole(scope.store, branch) else {
        let name = RelationName::new(SHOW, &format!("{LIST}{}", branch.id));
        return Ok(Evaluation::Listing(Listing::new(name, rows::columns())));
    };
    let checked = check_right(access, branch).and(plan.check(access, branch));
    let made = match merger.batch(scope.store, &plan.steps) {
        Batch::Read { locations, .. } => return Ok(Evaluation::Read(locations)),
        Batch::Made(made) => made,
    };
    let mut warnings = Vec::from_iter(merger.warning(&plan));
    if made.len() < plan.steps.len() {
        warnings.push("The merge is large. Rows without a verdict may have conflicts, too".into());
    }
    for (step, ready) in plan.steps.iter().zip(&made) {
        let own = ready.iter().flat_map(|ready| &ready.warnings);
        warnings.extend(own.map(|text| format!("{}: {text}", step.name())));
    }
    let (judged, refusal) = judge(merger, &plan.steps, made);
    let shown = Rows::new(access, branch);
    let mut rows: Vec<_> = judged.iter().filter_map(|(step, it)| shown.of_step(step, it)).collect();
    let mut cursor = Some(Cursor::default());
    for _ in 0..LAKE_PAGES_MAX {
        cursor = cursor.and_then(|from| shown.of_lake(from, PAGE_ROWS, &mut rows));
    }
    warnings.extend(cursor.map(|_| "The lake may have changed more tables than these".to_owned()));
    let failure = checked.err().or(refusal).map(|why| format!("MERGE would fail. {}", why.message));
    warnings.splice(0..0, failure);
    Ok(Evaluation::Reply(with_warnings(Reply::rows(rows::columns(), rows), warnings)))
}

/// Runs the prepared steps on a draft. Returns the last step of each object with the findings of
/// all its steps, and the first refusal.
fn judge<'s>(
    Merger { scope, warehouse, .. }: &Merger<'_>,
    steps: &'s [Step],
    made: Vec<Result<Ready, Refusal>>,
) -> (Vec<(&'s Step, Findings)>, Option<Refusal>) {
    let (mut draft, mut made) = (Draft::new(scope.store), made.into_iter());
    let (mut open, mut judged, mut refusal) = (BTreeMap::new(), Vec::new(), None);
    for step in steps {
        let id = step.item().and_then(|item| item.heir).or(step.at.after);
        let mut found: Findings = open.remove(&id).unwrap_or_default();
        found.conflict = found.conflict.or(step.conflict.clone());
        let result = made.next().filter(|_| found.conflict.is_none()).map(|made| {
            let ready = made.map_err(|why| step.refusal(why.reason, &why.message))?;
            found.parts.extend(ready.parts);
            found.has_edits |= !ready.edits.is_empty();
            rehearse(scope.context, &mut draft, warehouse.id, &ready.edits)
        });
        found.is_judged = result.is_some();
        match result.unwrap_or(Ok(Vec::new())) {
            Ok(warnings) => found.warnings.extend(warnings),
            Err(why) if why.reason == Reason::TooLarge => found.is_judged = false,
            Err(why) => {
                let is_verdict = matches!(why.reason, Reason::Forbidden | Reason::Denied);
                let slot = if is_verdict { &mut found.refusal } else { &mut found.conflict };
                let reason = why.message.get(step.heading().len() + ": ".len()..);
                slot.get_or_insert_with(|| reason.unwrap_or_default().to_owned());
                refusal.get_or_insert(why);
            }
        }
        match step.is_last() {
            true => judged.push((step, found)),
            false => _ = open.insert(id, found),
        }
    }
    (judged, refusal)
}

/// Returns one page of a long list. `wanted` is its name after [`LIST`].
///
/// # Errors
/// Fails if the name or the cursor is not one of this file.
pub fn scan(
    access: &Access<'_>,
    wanted: &str,
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let branch = wanted.parse().ok().and_then(|id| branches::by_id(access.store, id));
    let branch = branch.filter(|it| access.sees(Securable::catalog(it.warehouse)));
    let cursor = cursor.map_or(Ok(Cursor::default().next_pass()), Cursor::unpack).ok();
    let (branch, from) =
        branch.zip(cursor).ok_or_else(|| invalid("Unknown list. Use EXPLAIN MERGE BRANCH"))?;
    let (shown, mut rows) = (Rows::new(access, &branch), Vec::new());
    // The survey is that of the lake, and comes last.
    let next = if from.pass == Pass::Survey {
        shown.of_lake(from, PAGE_ROWS, &mut rows)
    } else {
        let mut plan = Plan::part(access.store, &branch, from, PAGE_ROWS);
        plan.hide(access.context, access.store, &branch);
        rows.extend(plan.steps.iter().filter(|step| step.is_last()).filter_map(|step| {
            shown
                .of_step(step, &Findings { conflict: step.conflict.clone(), ..Findings::default() })
        }));
        Some(if plan.next.pass == Pass::End { Cursor::default() } else { plan.next })
    };
    Ok(RelationPage { rows, next: next.map(|next| next.pack()) })
}
