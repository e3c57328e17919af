//! Parses and evaluates `MERGE BRANCH`, `EXPLAIN MERGE BRANCH`, `RESUME MERGE` and `CANCEL MERGE`.
//! The module's router offers SQL texts to [`evaluate`], and `prepare/merge.rs` makes the commands.
//!
//! A *small* merge is one command. A *large* merge is a *publication* (an atomic publish): it locks
//! the catalog, prepares its changes in many commands, and shows them all at one LSN. Each of its
//! steps names `RESUME MERGE <number>` as the *follow-up*, the statement that the host runs next.
//! Large restores take the same steps, so `restore/large.rs` drives both.
//!
//! A *warehouse* is the main catalog. `with_appends` (`WITH APPENDS`) lets the merge rebase appends
//! even where a table does not allow that.
//!
//! `branch.state()` is the branch's version. With `IF VERSION`, a user merges only the version
//! whose diff was reviewed. `review` says what the merge must then give the main catalog: exactly
//! the reviewed changes, or also the reviewed totals of rows.

use quorate_guest::requests::continue_with;
use quorate_guest::{Evaluation, Failure, Reply, StatementKind, Tokens};

use self::explain::ExplainProgress;
use super::branches::condition::WantedBranch;
use super::restore::large;
use super::sql::Lake;
use crate::format::refusal::{Reason, Refusal};
use crate::format::versions::BranchVersion;
use crate::prepare::Scope;
use crate::prepare::merge::Merger;
use crate::prepare::restore::large::tried;
use crate::shared::grants::Securable;
use crate::shared::sql;
use crate::state::merge::plan::MergePlan;
use crate::state::merge::{MERGES, Merge, SmallMerge, check_right};
use crate::state::publication::Lock;
use crate::state::publication::lease::latest;
use crate::state::restore::large::{LargeStep, Stage};

mod explain;

/// The evaluation of a statement.
pub enum MergeEvaluation {
    /// An answer, a read, or the one command of a small merge.
    Small(Box<Evaluation<SmallMerge>>),
    /// A step of a publication.
    Large(Box<Evaluation<LargeStep>>),
}

/// Returns the syntax of each statement, for the module's description of itself to the host.
pub fn forms() -> [StatementKind; 4] {
    [
        StatementKind::writes("MERGE BRANCH .."),
        StatementKind::reads("EXPLAIN MERGE BRANCH .."),
        StatementKind::writes("RESUME MERGE .."),
        StatementKind::writes("CANCEL MERGE number"),
    ]
}

/// Evaluates a statement about a merge. Returns `None` for any other text.
///
/// # Errors
/// Fails if a name is unknown, or if a part of the merge is impossible.
pub fn evaluate(
    statement: &sql::Scope<'_>,
    text: &str,
) -> Result<Option<MergeEvaluation>, Failure> {
    let scope = &Scope::of(statement);
    let mut tokens = Tokens::new(text);

    let resumes = tokens.accept("RESUME MERGE");
    if resumes || tokens.accept("CANCEL MERGE") {
        let number = tokens.number()?;
        // `resume` below adds `ALONE` to the follow-up if a step was too large. The step is then
        // repeated for its first table alone.
        let is_alone = resumes && tokens.accept("ALONE");
        tokens.end()?;

        // If the lock of a merge has lapsed, the merge has begun again under a new number. `latest`
        // finds that number.
        let number = latest(scope.store, number);
        let merge = MERGES.get(scope.store, &number).ok_or_else(|| unknown(number))?;
        let evaluation = if resumes {
            resume(scope, number, &merge, is_alone)?
        } else {
            let cancel = LargeStep { number, stage: Stage::Cancel(None) };
            // `tried` runs the command on a draft first, so that a refusal reaches the client.
            Evaluation::Write(tried(scope, None, cancel)?)
        };
        return Ok(Some(MergeEvaluation::Large(Box::new(evaluation))));
    }

    let explains = tokens.accept("EXPLAIN MERGE BRANCH");
    if !explains && !tokens.accept("MERGE BRANCH") {
        return Ok(None);
    }
    let name = tokens.text()?;
    tokens.expect("INTO")?;
    let catalog = tokens.name()?;
    let with_appends = tokens.accept("WITH APPENDS");
    let wanted = WantedBranch::parse(name, &mut tokens)?;
    let progress = if explains { Some(ExplainProgress::parse(&mut tokens)?) } else { None };
    tokens.end()?;

    let warehouse = &Lake::open(statement, &catalog)?.warehouse;
    scope.access().check_seen(Securable::catalog(warehouse.id), &catalog)?;
    let branch = &wanted.existing(scope.store, warehouse)?;

    let review = match progress {
        // The follow-up for a later page of `EXPLAIN` always has `IF VERSION`, so that all pages
        // describe the same version. That clause is no review if the user's own statement lacked
        // it.
        Some(progress) if progress.lacks_review => None,
        _ => wanted.review,
    };
    let merger = Merger { scope, warehouse, branch, with_appends, review };
    let Some(progress) = progress else { return Ok(Some(choose(&merger, &wanted)?)) };
    wanted.check(branch.state())?;
    Ok(Some(MergeEvaluation::Small(explain::evaluate(&merger, progress)?.into())))
}

fn unknown(number: u64) -> Refusal {
    let message = format!("There is no merge {number}. quorate.restores lists the large merges");
    Refusal::new(Reason::Argument, message)
}

/// Merges with one command, or begins a publication if the merge is too large for that.
fn choose(merger: &Merger<'_>, wanted: &WantedBranch) -> Result<MergeEvaluation, Refusal> {
    let Merger { scope, warehouse, branch, with_appends, review } = *merger;
    check_right(&scope.access(), branch)?;

    if let Some(lock) = Lock::within(scope.store, warehouse.id) {
        // A client that has lost its connection does not know the number of its merge, and sends
        // `MERGE BRANCH` again. That statement resumes the running merge, unless its `review` is
        // stricter than that of the running merge.
        let is_own = lock.publication(scope.store).caller().id == scope.context.caller.id;
        let same = MERGES.get(scope.store, &lock.number).filter(|running| {
            is_own
                && running.name == branch.name
                && running.with_appends == with_appends
                && running.review >= review
        });
        // A merge that readers do not see yet (`visible` is `None`) is resumed only if the branch
        // is still as the merge has found it. The branch can have changed if the lock has lapsed.
        let same = same.filter(|it| lock.visible.is_some() || it.branch(scope.store).is_ok());
        if let Some(merge) = same {
            // Once a merge is visible, the branch has its next version. So `IF VERSION` is compared
            // with `state.1`, the version that the branch had when the merge began.
            wanted.check(BranchVersion { changes: merge.state.1, ..branch.state() })?;
            return resume(scope, lock.number, &merge, false)
                .map(Box::new)
                .map(MergeEvaluation::Large);
        } else if lock.visible.is_some() {
            return Err(lock.refusal());
        }
    }

    wanted.check(branch.state())?;

    // Try to merge with one command first. If that command is too large, a publication begins, and
    // `levels` names the innermost database that contains all changes.
    let mut levels = Vec::new();
    if let Some(mut plan) = MergePlan::whole(scope.store, branch, review) {
        plan.check(&scope.access(), branch)?;
        match merger.whole(&plan) {
            Err(why) if why.reason == Reason::TooLarge => levels = plan.reach().unwrap_or_default(),
            result => return result.map(Box::new).map(MergeEvaluation::Small),
        }
    }

    // A publication is numbered by the LSN at which its statement was evaluated.
    let number = scope.context.lsn;
    let stage = Stage::BeginMerge { merge: Merge::of(branch, with_appends, review), levels };
    let writing = tried(scope, Some(warehouse), LargeStep { number, stage })?;
    continue_with(scope.store, &follow_up(number));
    Ok(MergeEvaluation::Large(Evaluation::Write(writing).into()))
}

fn follow_up(number: u64) -> String {
    format!("RESUME MERGE {number}")
}

/// Takes the next step of a large merge, or answers with the result.
pub(super) fn resume(
    scope: &Scope<'_>,
    number: u64,
    merge: &Merge,
    is_alone: bool,
) -> Result<Evaluation<LargeStep>, Refusal> {
    large::proceed(scope, number, &follow_up(number), |warehouse, large| {
        let (branch, with_appends) = (&merge.branch(scope.store)?, merge.with_appends);
        match (Merger { scope, warehouse, branch, with_appends, review: merge.review })
            .next(number, large, is_alone)
        {
            // One request can read and write only so many files, and the files of other tables may
            // have used up that limit. So the follow-up tries the step's first table alone.
            Err(it) if !is_alone && matches!(it.why.reason, Reason::TooLarge | Reason::Busy) => {
                continue_with(scope.store, &format!("{} ALONE", follow_up(number)));
                Ok(Evaluation::Reply(Reply::done()))
            }
            result => result,
        }
    })
}
