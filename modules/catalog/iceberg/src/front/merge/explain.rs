//! `EXPLAIN MERGE BRANCH`: a dry run that lists what a merge would change, with conflicts and the
//! verdicts of rules, and then what only the main catalog (the *lake*) has changed.
//!
//! One evaluation handles one *page* of objects. It prepares their steps as a merge would, and runs
//! them on a *draft*, which stores nothing. Its reply names the statement for the next page. That
//! statement carries an [`ExplainProgress`] and the version of the branch, so that all pages
//! describe the same version. `rows.rs` formats the rows.
//!
//! A *step* is the work for one database, table or view in one *pass* over the changes; its *edits*
//! are the changes that it makes. The cursor and its passes are those of a restore. A *publication*
//! is a large merge or restore, which has a lock on the catalog.

use std::collections::BTreeMap;

use quorate_guest::{Evaluation, Failure, Reply, Tokens, Warning, codec};
use quorate_sql::quote_ident;

use self::rows::{ExplainedRows, StepFindings};
use crate::apply::merge::{rehearse, rehearse_frame};
use crate::format::refusal::{Reason, Refusal};
use crate::front::branches::condition::SAME_ROWS;
use crate::front::parts;
use crate::prepare::merge::Merger;
use crate::prepare::merge::batch::{MergeBatch, PreparedMergeStep};
use crate::shared::draft::Draft;
use crate::shared::sql::page::Row;
use crate::state::merge::plan::MergeStep;
use crate::state::merge::plan::page::MergePlanPage;
use crate::state::merge::{Review, SmallMerge, check_right, edits};
use crate::state::publication::Lock;
use crate::state::restore::answer::with_warnings;
use crate::state::restore::plan::parts::{Cursor, RestorePass};

mod rows;

/// The maximum number of the lake's changes that one evaluation lists.
const LAKE_ROWS: usize = 512;

/// The state that an evaluation leaves to the next one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct ExplainProgress {
    /// The position at which the next page begins. A restore begins with the pass `Survey`, but
    /// here that pass comes last, and lists the changes of the lake.
    cursor: Cursor,
    /// The number of objects for the next page, if the last attempt took too many to fit.
    size: Option<u64>,
    /// True if an earlier page has warned that the merge would fail. Later pages then add no
    /// warnings, so that this one stays the first.
    has_failed: bool,
    /// True if a row already has the note that vended credentials of the branch can still write
    /// after the merge. Only one row gets that note.
    has_noted_keys: bool,
    /// True if the user's statement has no `IF VERSION`. The text of a follow-up cannot tell that,
    /// because each follow-up has the clause.
    pub lacks_review: bool,
}
codec!(struct ExplainProgress { cursor, size, has_failed, has_noted_keys, lacks_review });

impl ExplainProgress {
    const FIRST: Self = Self {
        cursor: Cursor { pass: RestorePass::Databases, after: None },
        size: None,
        has_failed: false,
        has_noted_keys: false,
        lacks_review: false,
    };

    /// Reads the clause `RESUME '..'`, with which the statement for a later page ends. Without the
    /// clause, returns the progress for the first page.
    pub fn parse(tokens: &mut Tokens<'_>) -> Result<Self, Failure> {
        Ok(parts::resumed(tokens)?.unwrap_or(Self::FIRST))
    }
}

/// The results of a page.
#[derive(Default)]
struct TriedPage {
    rows: Vec<Row>,
    warnings: Vec<String>,
    failure: Option<Refusal>,
}

/// Answers with a row for each changed table, view and database of a page that the caller sees.
///
/// # Errors
/// Fails while a publication is visible to readers, but not yet completely written to the state.
pub fn evaluate(
    merger: &Merger<'_>,
    from: ExplainProgress,
) -> Result<Evaluation<SmallMerge>, Refusal> {
    let &Merger { scope, warehouse, branch, with_appends, review } = merger;
    // `visible` says that readers see a publication whose rows are still being written to the
    // state.
    if let Some(lock) = Lock::within(scope.store, warehouse.id)
        && lock.visible.is_some()
    {
        return Err(lock.refusal());
    }

    let access = scope.access();
    let shown = ExplainedRows::new(&access, branch);
    let mut progress = from;
    let TriedPage { mut rows, warnings, failure } = match from.cursor.pass {
        RestorePass::Survey => TriedPage::default(),
        _ => match try_page(merger, &shown, &mut progress) {
            Ok(tried) => tried,
            Err(unread) => return Ok(Evaluation::Read(unread)),
        },
    };

    // The lake's own changes follow after the last page of the branch.
    let cursor = match progress.cursor.pass {
        RestorePass::End => shown.of_lake(Cursor::default(), LAKE_ROWS, &mut rows),
        RestorePass::Survey => shown.of_lake(progress.cursor, LAKE_ROWS, &mut rows),
        _ => Some(progress.cursor),
    };

    let mut reply = Reply::rows(rows::columns(), rows);
    if !from.has_failed {
        reply = with_warnings(reply, warnings);
        if let Some(Failure { code, message, .. }) = failure.map(Failure::from) {
            reply
                .warnings
                .insert(0, Warning { code, message: format!("MERGE would fail. {message}") });
            progress.has_failed = true;
        }
    }

    let statement = format!(
        "EXPLAIN MERGE BRANCH {} INTO {}{} IF VERSION '{}{}'",
        quote_ident(&branch.name),
        quote_ident(&warehouse.name),
        if with_appends { " WITH APPENDS" } else { "" },
        branch.state(),
        if review == Some(Review::ChangesAndRows) { SAME_ROWS } else { "" }
    );
    let next =
        cursor.map(|cursor| ExplainProgress { cursor, lacks_review: review.is_none(), ..progress });
    // `part` names the statement for the next page, and lets the host join the rows.
    Ok(Evaluation::Reply(parts::part(
        scope.store,
        reply,
        from == ExplainProgress::FIRST,
        &statement,
        next,
    )))
}

/// Tries as many objects as one request can read, and advances `progress`. The error has the files
/// that the host must read first.
fn try_page(
    merger: &Merger<'_>,
    shown: &ExplainedRows<'_>,
    progress: &mut ExplainProgress,
) -> Result<TriedPage, Vec<String>> {
    let &Merger { scope, warehouse, branch, review, .. } = merger;
    let access = &scope.access();
    let size = progress.size.unwrap_or(u64::MAX).clamp(1, merger.step_size() as u64);
    let MergePlanPage { mut plan, ground } =
        MergePlanPage::of(scope.store, branch, review, progress.cursor, size as usize);
    let checked = plan.check(access, branch);

    // Each page has a new draft, which lacks the edits of earlier pages. So the steps that this
    // page depends on (`ground`) run again: those that create the databases of its objects, and
    // those that free the names which its objects take.
    let mut draft = Draft::new(scope.store);
    for step in &ground {
        // The result is ignored, because another page reports on this step.
        _ = rehearse(scope.context, &mut draft, warehouse.id, &edits::of(step, None));
    }

    let made = match merger.batch(&draft, &plan.steps) {
        MergeBatch::Read { locations, .. } => return Err(locations),
        MergeBatch::Made(made) => made,
    };

    // One request can read and write only so many files, and earlier tables of the page may have
    // used up that limit. So the page ends after the last object that fits. If none fits, the next
    // attempt takes half as many objects.
    let lacks_room = |why: &Refusal| matches!(why.reason, Reason::TooLarge | Reason::Busy);
    let fitting = made.iter().take_while(|it| !it.as_ref().is_err_and(lacks_room)).count();
    // Each object has one last step, so this is the number of objects.
    let count = plan.steps.iter().filter(|step| step.is_last()).count();
    if fitting < plan.steps.len() && count > 1 {
        let Some(last) = plan.steps[..fitting].iter().rposition(MergeStep::is_last) else {
            progress.size = Some(count as u64 / 2);
            return Ok(TriedPage::default());
        };
        plan.shorten(last + 1);
    }

    let (mut judged, refusal) = judge(merger, &mut draft, &plan.steps, made);
    let mut tried = TriedPage::default();
    // *Keys* are vended credentials of the branch that can still write after the merge. They need
    // no warning if only the caller and administrators can hold them (`are_own`).
    if !progress.has_noted_keys
        && let Some(keys) = merger.open_keys(&plan)
        && let Some((_, found)) = judged.iter_mut().find(|(_, found)| found.has_edits)
    {
        progress.has_noted_keys = true;
        if !keys.are_own {
            tried.warnings.push(keys.text.clone());
        }
        found.keys = Some(keys);
    }

    for (step, found) in &judged {
        tried.warnings.extend(found.notes.iter().map(|text| format!("{}: {text}", step.name())));
        tried.rows.extend(shown.of_step(step, found));
    }

    // The merge can also be refused as a whole, apart from any object.
    let is_large = plan.next.pass != RestorePass::End;
    let is_first = progress.cursor == ExplainProgress::FIRST.cursor;
    // The *frame* is what a merge needs besides its edits: room for the tag that allows an undo
    // and, for a large merge, the privilege to lock.
    let frame = if is_first && (is_large || !tried.rows.is_empty()) {
        rehearse_frame(scope.context, scope.store, branch, is_large)
    } else {
        Ok(())
    };
    let whole = check_right(access, branch).and(checked).and(frame).err();

    // A refusal of the whole merge gets a row that names the branch. A conflict needs no such row,
    // because the row of its object shows it.
    if let Some(why) = &whole
        && why.reason != Reason::Conflict
        && !progress.has_failed
    {
        tried.rows.push(shown.of_branch(&why.message));
    }
    tried.failure = whole.or(refusal);

    *progress = ExplainProgress { cursor: plan.next, size: None, ..*progress };
    Ok(tried)
}

/// Runs the prepared steps on a draft. Returns the last step of each object with the findings of
/// all its steps, and the first refusal.
fn judge<'s>(
    Merger { scope, warehouse, .. }: &Merger<'_>,
    draft: &mut Draft<'_>,
    steps: &'s [MergeStep],
    made: Vec<Result<PreparedMergeStep, Refusal>>,
) -> (Vec<(&'s MergeStep, StepFindings)>, Option<Refusal>) {
    let mut made = made.into_iter();
    let (mut open, mut judged, mut refusal) = (BTreeMap::new(), Vec::new(), None);
    for step in steps {
        // An object may have several steps, and `open` keeps its findings until the last one. They
        // are kept under the object's id, which is `at.after`. But if a new object (`successor`)
        // takes the name of a dropped one, the two share the findings, under the id of the new
        // object.
        let id = step.item().and_then(|item| item.successor).or(step.at.after);
        let mut found: StepFindings = open.remove(&id).unwrap_or_default();
        found.conflict = found.conflict.or(step.conflict.clone());

        let prepared = made.next();
        let to_judge = if found.conflict.is_none() { prepared } else { None };
        let result = to_judge.map(|prepared| {
            let ready = prepared.map_err(|why| step.refusal(why.reason, &why.message))?;
            // `parts` names the parts of the metadata that change.
            found.parts.extend(ready.parts);
            found.renamed.extend(ready.renamed);
            found.notes.extend(ready.warnings);
            found.has_edits |= !ready.edits.is_empty();
            rehearse(scope.context, draft, warehouse.id, &ready.edits)
        });
        found.is_judged = result.is_some();
        match result.unwrap_or(Ok(Vec::new())) {
            Ok(warnings) => found.warnings.extend(warnings),
            Err(why) => {
                let is_verdict =
                    matches!(why.reason, Reason::Forbidden | Reason::Denied | Reason::TooLarge);
                let slot = if is_verdict { &mut found.refusal } else { &mut found.conflict };

                // The row names the object, so the heading of the message is cut off.
                let reason = why.message.get(step.heading().len() + ": ".len()..);
                slot.get_or_insert_with(|| reason.unwrap_or_default().to_owned());
                refusal.get_or_insert(why);
            }
        }

        if step.is_last() {
            judged.push((step, found));
        } else {
            open.insert(id, found);
        }
    }
    (judged, refusal)
}
