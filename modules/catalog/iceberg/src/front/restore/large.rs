//! The entry for the statements of a restore: parses them, and chooses between a small and a large
//! restore.
//!
//! A *small* restore applies its changes with one command (`steps.rs`). A *large* one is a
//! *publication* (an atomic publish): it locks the catalog, prepares its changes in many commands,
//! makes them visible at one LSN, and then *settles* them into the state. [`proceed`] leads it from
//! step to step, and does the same for a large merge. Each step names the statement that the host
//! runs next, its *follow-up*.
//!
//! An *undo* is a restore with a `limit`. The clause [`ONLY_UNTIL`] gives an LSN (`until`), and
//! objects that have changed only after that LSN are left as they are. A further clause
//! [`OF_COMMAND`] limits the undo to the objects of one merge or restore.
//!
//! The *reach* of a restore is a table, or all that is `Below` a database or catalog (*warehouse*).
//! `at` is its point in time (*moment*). `tried` runs a command on a draft first, so that a refusal
//! reaches the client.

use quorate_guest::requests::{continue_with, lsn_of};
use quorate_guest::{Evaluation, Failure, Reply, Tokens, errors};
use quorate_sql::{CatalogStatement, RestoreStatement, RestoreTarget, catalog_statement_in};

use super::{explain, steps};
use crate::apply::restore::large::FailedStep;
use crate::format::refusal::{Reason, Refusal};
use crate::format::versions::{OF_COMMAND, ONLY_UNTIL, position};
use crate::prepare::Scope;
use crate::prepare::restore::large::{next, tried};
use crate::shared::refusal::invalid;
use crate::shared::sql;
use crate::state::command::Command;
use crate::state::keys::WAREHOUSES;
use crate::state::merge::MERGES;
use crate::state::model::Warehouse;
use crate::state::publication::lease::{PublicationLease, latest};
use crate::state::publication::{Lock, PUBLICATIONS};
use crate::state::restore::answer::After;
use crate::state::restore::covers::UndoLimit;
use crate::state::restore::footprints::CommandId;
use crate::state::restore::large::{Large, LargeStep, Stage, own, step_size};
use crate::state::restore::model::{Reach, Restore};
use crate::state::restore::plan::Plan;
use crate::state::restore::{answer, unknown};

/// The syntax of the one statement that this file parses without the main grammar, for the module's
/// description of itself to the host.
pub const CANCEL: &str = "CANCEL RESTORE number";

/// The clause with the catalog version that `EXPLAIN RESTORE` has shown.
const IF_VERSION: &str = "IF VERSION";

/// The clauses at the end of a `RESTORE`, which the main grammar lacks.
#[derive(Clone, Copy, Default)]
pub struct RestoreClauses {
    limit: Option<UndoLimit>,
    /// The LSN in `IF VERSION`.
    reviewed: Option<u64>,
}

/// The evaluation of a step.
pub enum RestoreEvaluation {
    /// An answer, a read, or a command of a small restore.
    Small(Box<Evaluation<Command>>),
    /// A step of a publication.
    Large(Box<Evaluation<LargeStep>>),
}

/// Evaluates a statement about a restore. Returns `None` for any other text.
///
/// # Errors
/// Fails if a name or the moment is unknown, or if a part of the restore is impossible.
pub fn evaluate(scope: &sql::Scope<'_>, text: &str) -> Result<Option<RestoreEvaluation>, Failure> {
    let prepare = &Scope::of(scope);
    let mut tokens = Tokens::new(text);
    if tokens.accept("CANCEL RESTORE") {
        // `CANCEL RESTORE` without a number is a StarRocks statement about backups, which another
        // parser gets.
        let Ok(number) = tokens.number() else { return Ok(None) };
        tokens.end()?;
        // A publication that had to begin again goes on under a new number.
        let number = latest(scope.store, number);
        let writing = tried(prepare, None, LargeStep { number, stage: Stage::Cancel(None) })?;
        return Ok(Some(RestoreEvaluation::Large(Evaluation::Write(writing).into())));
    }

    let head = without_clauses(text);
    let parsed = catalog_statement_in(scope.current().catalog_name(), head);
    let Ok(CatalogStatement::Restore(statement)) = parsed else { return Ok(None) };
    let mut tokens = Tokens::new(&text[head.len()..]);
    let mut clauses = RestoreClauses::default();
    if tokens.accept(ONLY_UNTIL) {
        clauses.limit = Some(read_limit(scope, &statement, &mut tokens)?);
    }
    if matches!(statement, RestoreStatement::Begin { .. }) && tokens.accept(IF_VERSION) {
        let wrong = || invalid(format!("{IF_VERSION} takes the column Version of EXPLAIN RESTORE"));
        clauses.reviewed = Some(lsn_in(scope, tokens.string()?.trim()).ok_or_else(wrong)?);
    }
    tokens.end()?;
    evaluate_parsed(scope, statement, clauses).map(Some)
}

/// Evaluates `RESTORE`, `EXPLAIN RESTORE` or `RESUME RESTORE`.
///
/// # Errors
/// Fails if a name or the moment is unknown, or if a part of the restore is impossible.
pub fn evaluate_parsed(
    scope: &sql::Scope<'_>,
    statement: RestoreStatement,
    RestoreClauses { limit, reviewed }: RestoreClauses,
) -> Result<RestoreEvaluation, Failure> {
    let prepare = &Scope::of(scope);
    Ok(match statement {
        RestoreStatement::Resume(number) if PUBLICATIONS.contains(scope.store, &number) => {
            RestoreEvaluation::Large(resume(prepare, latest(scope.store, number))?.into())
        }
        RestoreStatement::Resume(number) => {
            let restore = steps::running(prepare, number)?;
            choose(prepare, &warehouse(prepare, number, &restore)?, number, restore, false, None)?
        }
        RestoreStatement::Begin { target, moment, explain } => {
            let (warehouse, restore) = steps::begin(scope, &target, &moment, reviewed)?;
            if let Some(UndoLimit::Command(command)) = limit {
                check_command(prepare, &restore, command)?;
            }
            match explain {
                true => RestoreEvaluation::Small(
                    explain::evaluate(prepare, &warehouse, restore, limit)?.into(),
                ),
                // A restore is numbered by the LSN at which it is evaluated. If two restores get
                // the same number, the second one meets a conflict, and gets a later number when it
                // is evaluated again.
                false => choose(prepare, &warehouse, scope.context.lsn, restore, true, limit)?,
            }
        }
    })
}

/// Returns a `RESTORE` without its [`RestoreClauses`].
fn without_clauses(text: &str) -> &str {
    let all = quorate_sql::tokens(text).unwrap_or_default();
    let clause = all.iter().find(|token| {
        let mut rest = Tokens::new(&text[token.start..]);
        rest.accept(ONLY_UNTIL) || rest.accept(IF_VERSION)
    });
    clause.map_or(text, |token| &text[..token.start])
}

/// Returns the LSN of a catalog version such as `1:4711`, if the cluster has had that version.
fn lsn_in(scope: &sql::Scope<'_>, text: &str) -> Option<u64> {
    let (generation, lsn) = position(text)?;
    lsn_of(scope.store, generation, lsn)
}

/// Reads the rest of [`ONLY_UNTIL`], and the clause [`OF_COMMAND`] if it follows.
fn read_limit(
    scope: &sql::Scope<'_>,
    statement: &RestoreStatement,
    tokens: &mut Tokens<'_>,
) -> Result<UndoLimit, Failure> {
    let text = tokens.string()?;
    let mut command = None;
    if tokens.accept(OF_COMMAND) {
        command = Some(tokens.string()?.parse().map_err(|_| unknown_command())?);
    }

    let takes_limit = matches!(statement, RestoreStatement::Begin { target, .. }
        if command.is_some() || !matches!(target, RestoreTarget::Table(_)));
    match lsn_in(scope, &text) {
        Some(lsn) if takes_limit => Ok(UndoLimit::of(lsn, command)),
        _ => Err(invalid(format!(
            "{ONLY_UNTIL} follows the restore of a database or catalog, and takes an earlier \
             catalog version such as '1:4711'"
        ))),
    }
}

/// Checks that the restore of an undo goes back to the LSN just before `command`, and that
/// `command` is a known merge or restore. A restore to an earlier LSN would also take back the
/// changes of other commands.
fn check_command(scope: &Scope<'_>, restore: &Restore, command: CommandId) -> Result<(), Failure> {
    // A merge or restore leaves *footprints*: one row for each object that it has changed.
    if restore.at.lsn + 1 != command.lsn || !command.has_footprints(scope.store) {
        return Err(unknown_command());
    }
    Ok(())
}

fn unknown_command() -> Failure {
    invalid(format!(
        "{OF_COMMAND} names no merge or restore that follows this point in time. Run the \
         statement in the column Undo as it is"
    ))
}

fn warehouse(scope: &Scope<'_>, number: u64, restore: &Restore) -> Result<Warehouse, Refusal> {
    WAREHOUSES.get(scope.store, &restore.warehouse).ok_or_else(|| unknown(number))
}

/// Takes the next step of a small restore, or begins a publication if it is too large for that.
fn choose(
    scope: &Scope<'_>,
    warehouse: &Warehouse,
    number: u64,
    restore: Restore,
    is_first: bool,
    limit: Option<UndoLimit>,
) -> Result<RestoreEvaluation, Refusal> {
    if let Some(lock) = Lock::within(scope.store, warehouse.id) {
        // A client that has lost its connection does not know the number of its restore, and sends
        // `RESTORE` again. If the running publication is the same restore of the same user, that
        // statement resumes it.
        let Restore { user, reach, at, reviewed, .. } =
            Large::of(&lock.publication(scope.store)).restore;
        let running_limit = PublicationLease::of(scope.store, lock.number).covers.limit();
        if is_first
            && (running_limit, reviewed) == (limit, restore.reviewed)
            && !MERGES.contains(scope.store, &lock.number)
            && (user, &reach, at.lsn) == (restore.user, &restore.reach, restore.at.lsn)
        {
            return resume(scope, lock.number).map(Box::new).map(RestoreEvaluation::Large);
        } else if lock.visible.is_some() {
            // Readers see another publication already, which must be settled first.
            return Err(lock.refusal());
        }
    }

    // Try a small restore first. If it is too large, the restore of a database or catalog becomes a
    // publication, while the restore of one table fails.
    let can_grow = matches!(restore.reach, Reach::Below(_));
    // A restore also becomes a publication if its plan is larger than the catalog's property
    // `restore.step-size` allows for one command.
    let exceeds = |size| Plan::of(scope.store, &restore, limit).is_ok_and(|plan| plan.len() > size);
    if !can_grow || !step_size(warehouse).is_some_and(exceeds) {
        match steps::step(scope, warehouse, number, &restore, is_first, limit) {
            Err(why) if can_grow && why.reason == Reason::TooLarge => {}
            result => return result.map(Box::new).map(RestoreEvaluation::Small),
        }
    }

    let stage = match limit {
        Some(UndoLimit::Until(until)) => Stage::BeginUndo { restore, until },
        Some(UndoLimit::Command(command)) => Stage::BeginUndoCommand { restore, command },
        None => Stage::Begin(is_first.then_some(restore)),
    };
    let writing = tried(scope, Some(warehouse), LargeStep { number, stage })?;
    continue_with(scope.store, &RestoreStatement::Resume(number).to_string());
    Ok(RestoreEvaluation::Large(Evaluation::Write(writing).into()))
}

/// Resumes the publication with this number. It may be a merge, because `quorate.restores` lists
/// large merges too.
fn resume(scope: &Scope<'_>, number: u64) -> Result<Evaluation<LargeStep>, Refusal> {
    if let Some(merge) = MERGES.get(scope.store, &number) {
        return crate::front::merge::resume(scope, number, &merge, false);
    }
    let follow_up = RestoreStatement::Resume(number).to_string();
    proceed(scope, number, &follow_up, |warehouse, large| next(scope, warehouse, number, large))
}

/// Takes the next step of a large restore or merge, or answers with the result. `next` prepares a
/// step. If that step is refused, the client does not get the refusal at once: a command first
/// cancels the publication, so that its lock no longer blocks writers. The follow-up then answers
/// with the refusal.
pub(crate) fn proceed(
    scope: &Scope<'_>,
    number: u64,
    follow_up: &str,
    next: impl FnOnce(&Warehouse, &Large) -> Result<Evaluation<LargeStep>, FailedStep>,
) -> Result<Evaluation<LargeStep>, Refusal> {
    // `own` fails unless the caller is the user who began the publication, with the same roles.
    let publication = own(scope.context, scope.store, number)?;
    let large = Large::of(&publication);
    let warehouse = warehouse(scope, number, &large.restore)?;

    let evaluation = match Lock::of(scope.store, number).map(|lock| lock.visible) {
        // The lock is held for a limited time (its *lease*). That time has run out, and a writer
        // has ended the lock. So the publication begins again under a new number.
        None if PublicationLease::of(scope.store, number)
            .next_length_us(scope.context.time_us)
            .is_some() =>
        {
            let (stage, number) = (Stage::BeginAgain { after: number }, scope.context.lsn);
            Evaluation::Write(tried(scope, Some(&warehouse), LargeStep { number, stage })?)
        }
        // The publication has ended: answer with its result.
        None => {
            if let Some(refusal) = publication.refusal {
                return Err(refusal);
            }
            let warn = |reply: Reply, text| reply.with_warning(errors::RULE_VIOLATED.number, text);
            // `tally` counts the changes, and `before` names the catalog's version from before
            // them.
            let Large { restore, tally, before, .. } = large;
            let after = After { store: scope.store, catalog: &warehouse, command: number };
            let place = (after, &restore.reach);
            let warnings = (tally.warnings, tally.left_out);
            let reply = answer::ended(place, tally.changed, before, warnings);
            return Ok(Evaluation::Reply(publication.warnings.into_iter().fold(reply, warn)));
        }
        // The changes are visible, and only remain to be settled.
        Some(Some(_)) => Evaluation::Command(LargeStep { number, stage: Stage::Settle }),
        // The changes are still being prepared.
        Some(None) => match next(&warehouse, &large) {
            Ok(other @ (Evaluation::Read(_) | Evaluation::Reply(_))) => return Ok(other),
            Ok(evaluation) => evaluation,
            Err(FailedStep { why, refused }) => {
                let stage = match refused {
                    // A commit rule has refused the step, and that refusal is recorded.
                    Some(refused) => Stage::Refuse { why, refused: refused.shortened() },
                    None => Stage::Cancel(Some(why)),
                };
                Evaluation::Write(tried(scope, None, LargeStep { number, stage })?)
            }
        },
    };

    continue_with(scope.store, follow_up);
    Ok(evaluation)
}
