//! All commands of the module. [`Command`] and its parts are public and cannot grow, so each later
//! family of commands gets a tag here.

use quorate_guest::{
    Codec, Context, DecodeError, Evaluation, Failure, Reader, Reply, Request, StatementKind, Then,
    WriteStore, Writer, Writing, errors,
};

use super::batch::{self, Batch};
use super::command::{Command, converted};
use super::hints;
use super::times::{self, Mending};
use crate::iceberg;
use crate::iceberg::front::holds;
use crate::iceberg::front::maintenance::{engines, parts};
use crate::iceberg::front::merge;
use crate::iceberg::front::restore::large::{self, Way};
use crate::iceberg::front::rules::{admission, doubts};
use crate::iceberg::front::sql::rollback;
use crate::iceberg::front::webhooks;
use crate::iceberg::front::{branches, http, sql};
use crate::iceberg::prepare::holds::observe;
use crate::iceberg::state::branches::command::BranchCommand;
use crate::iceberg::state::holds::{Care, Observed};
use crate::iceberg::state::merge::SmallMerge;
use crate::iceberg::state::restore::large::LargeStep;
use crate::iceberg::state::rules::counts::Refused;
use crate::iceberg::state::webhooks::WebhookCommand;
use crate::shared::sql::Scope;

/// The tag before a command that concerns the holds. A [`Command`] has lower ones.
const CARE: u8 = 128;
/// The tag before a command of a large restore.
const RESTORE: u8 = 140;
/// The tag before a small merge.
const MERGE: u8 = 141;
/// The tag before a command for a branch.
const BRANCH: u8 = 150;
/// The tag before a batch.
const BATCH: u8 = 170;
/// The tag before the count of a refusal by a commit rule.
const REFUSED: u8 = 180;
/// The tag before a step of `MEND TIMES`.
const MENDING: u8 = 190;
/// The tag before a command for a webhook.
const WEBHOOK: u8 = 230;

/// A change of the state. A [`Command`] converts into one with the same bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AnyCommand(Family);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Family {
    Plain(Command),
    Care(Box<Care>),
    Restore(Box<LargeStep>),
    Merge(Box<SmallMerge>),
    Branch(BranchCommand),
    Batch(Batch),
    Webhook(Box<WebhookCommand>),
    Refused(Refused),
    Mending(Mending),
}

impl AnyCommand {
    /// Returns the [`Command`] that this one runs, if any.
    pub fn into_plain(self) -> Option<Command> {
        match self.0 {
            Family::Plain(command) => Some(command),
            Family::Restore(_)
            | Family::Merge(_)
            | Family::Branch(_)
            | Family::Refused(_)
            | Family::Mending(_)
            | Family::Webhook(_) => None,
            Family::Batch(batch) => <[_; 1]>::try_from(batch.commands).ok().map(|[only]| only),
            Family::Care(care) => match *care {
                Care::Observed { command, .. } => Some(command.into()),
                _ => None,
            },
        }
    }
}

impl<C: Into<Command>> From<C> for AnyCommand {
    fn from(command: C) -> Self {
        Self(Family::Plain(command.into()))
    }
}

impl Codec for AnyCommand {
    fn encode(&self, out: &mut Writer) {
        match &self.0 {
            Family::Plain(command) => command.encode(out),
            Family::Care(care) => {
                out.byte(CARE);
                care.encode(out);
            }
            Family::Merge(whole) => {
                out.byte(MERGE);
                whole.encode(out);
            }
            Family::Branch(command) => {
                out.byte(BRANCH);
                command.encode(out);
            }
            Family::Webhook(command) => {
                out.byte(WEBHOOK);
                command.encode(out);
            }
            Family::Batch(batch) => {
                out.byte(BATCH);
                batch.encode(out);
            }
            Family::Refused(refused) => {
                out.byte(REFUSED);
                refused.encode(out);
            }
            Family::Mending(step) => {
                out.byte(MENDING);
                step.encode(out);
            }
            Family::Restore(step) => {
                out.byte(RESTORE);
                step.encode(out);
            }
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match input.rest().first() {
            Some(&CARE) => input.byte().and_then(|_| Codec::decode(input)).map(of_care),
            Some(&RESTORE) => input.byte().and_then(|_| Codec::decode(input)).map(of_restore),
            Some(&MERGE) => input.byte().and_then(|_| Codec::decode(input)).map(of_merge),
            Some(&BRANCH) => input.byte().and_then(|_| Codec::decode(input)).map(of_branch),
            Some(&WEBHOOK) => input.byte().and_then(|_| Codec::decode(input)).map(of_webhook),
            Some(&BATCH) => input.byte().and_then(|_| Codec::decode(input)).map(of_batch),
            Some(&REFUSED) => input.byte().and_then(|_| Codec::decode(input)).map(of_refused),
            Some(&MENDING) => input.byte().and_then(|_| Codec::decode(input)).map(of_mending),
            _ => Command::decode(input).map(Self::from),
        }
    }
}

fn of_care(care: Care) -> AnyCommand {
    AnyCommand(Family::Care(Box::new(care)))
}

fn of_merge(whole: SmallMerge) -> AnyCommand {
    AnyCommand(Family::Merge(Box::new(whole)))
}

fn of_branch(command: BranchCommand) -> AnyCommand {
    AnyCommand(Family::Branch(command))
}

fn of_webhook(command: WebhookCommand) -> AnyCommand {
    AnyCommand(Family::Webhook(Box::new(command)))
}

fn of_batch(batch: Batch) -> AnyCommand {
    AnyCommand(Family::Batch(batch))
}

fn of_refused(refused: Refused) -> AnyCommand {
    AnyCommand(Family::Refused(refused))
}

fn of_mending(step: Mending) -> AnyCommand {
    AnyCommand(Family::Mending(step))
}

fn of_restore(step: LargeStep) -> AnyCommand {
    AnyCommand(Family::Restore(Box::new(step)))
}

/// Returns the kinds of statements, for the module's description.
pub fn statements() -> Vec<StatementKind> {
    let of_holds = holds::statements::FORMS.map(StatementKind::writes);
    let of_workers = parts::forms().into_iter().chain(engines::forms());
    let cancel = [StatementKind::writes(large::CANCEL)];
    let of_rules = admission::FORMS.map(StatementKind::reads);
    super::statements()
        .into_iter()
        .chain(of_rules)
        .chain(of_holds)
        .chain(merge::forms())
        .chain(branches::statements::FORMS.map(StatementKind::writes))
        .chain(webhooks::statements::forms())
        .chain(of_workers)
        .chain(cancel)
        .chain([StatementKind::writes(times::FORM)])
        .collect()
}

/// Turns a request into an answer or a command.
///
/// # Errors
/// Fails if a statement is invalid or does not fit the state.
pub fn evaluate(
    scope: &Scope<'_>,
    request: Request<'_>,
) -> Result<Evaluation<AnyCommand>, Failure> {
    if let Some(evaluation) = for_branch(scope, request)? {
        return Ok(converted(evaluation, of_branch));
    }
    if let Request::Text(text) = request {
        for family in [holds::statements::evaluate, parts::evaluate, engines::offer] {
            if let Some(evaluation) = family(scope, text)? {
                return Ok(converted(evaluation, of_care));
            }
        }
        if let Some(evaluation) = engines::commit(scope, text)? {
            return Ok(converted(evaluation, |command| Command::Iceberg(Box::new(command)).into()));
        }
        if let Some(evaluation) = webhooks::statements::evaluate(scope, text) {
            return Ok(converted(evaluation?, of_webhook));
        }
        if let Some(evaluation) = times::evaluate(scope, text)? {
            return Ok(converted(evaluation, of_mending));
        }
        if let Some(evaluation) = batch::evaluate(scope, text)? {
            return Ok(converted(evaluation, of_batch));
        }
        if let Some(evaluation) = rollback::evaluate(scope, text)? {
            return Ok(converted(evaluation, AnyCommand::from));
        }
        if let Some(statement) = admission::explained(text) {
            return dry_run(scope, statement).map(Evaluation::Reply);
        }
        if let Some(refused) = Refused::parse(scope.context, text)? {
            return Ok(Evaluation::Command(of_refused(refused)));
        }
        if let Some(way) = merge::evaluate(scope, text)? {
            return Ok(match way {
                merge::Way::Small(evaluation) => converted(*evaluation, of_merge),
                merge::Way::Large(evaluation) => converted(*evaluation, of_restore),
            });
        }
        if let Some(way) = large::evaluate(scope, text)? {
            return Ok(match way {
                Way::Small(evaluation) => converted(*evaluation, AnyCommand::from),
                Way::Large(evaluation) => converted(*evaluation, of_restore),
            });
        }
    }
    let (evaluation, mut seen) = (super::evaluate(scope, request)?, Observed::default());
    if let (Request::Text(text), Evaluation::Command(command)) = (request, &evaluation)
        && let warnings = hints::warnings(scope, text, std::slice::from_ref(command))
        && !warnings.is_empty()
    {
        let warned = |command| Batch { commands: vec![command], warnings };
        return Ok(converted(evaluation, |command| of_batch(warned(command))));
    }
    if let Evaluation::Write(Writing { then: Then::Command(Command::Iceberg(command)), .. }) =
        &evaluation
    {
        let mut warnings = admission::check(scope, command)?.warnings;
        if matches!(request, Request::Text(_)) {
            warnings.extend(doubts::of_action(&scope.access(), &command.action));
        }
        if !warnings.is_empty() {
            let warned = |command| of_batch(Batch { commands: vec![command], warnings });
            return Ok(converted(evaluation, warned));
        }
        let moved = iceberg::prepare::Scope::of(scope).observe_move(command)?;
        match moved.unwrap_or_else(|| observe(scope, request, &command.action)) {
            Ok(found) => seen = found,
            Err(unread) => return Ok(Evaluation::Read(unread)),
        }
    }
    Ok(converted(evaluation, |command| match command {
        Command::Iceberg(command) if seen != Observed::default() => {
            of_care(Care::Observed { command: *command, seen })
        }
        command => command.into(),
    }))
}

/// Evaluates a statement about branches, or a request on a branch that may change the branch.
fn for_branch(
    scope: &Scope<'_>,
    request: Request<'_>,
) -> Result<Option<Evaluation<BranchCommand>>, Failure> {
    match request {
        Request::Text(text) => match branches::statements::evaluate(scope, text) {
            Some(evaluated) => evaluated.map(Some),
            None => sql::branches::evaluate(scope, text),
        },
        Request::Http(request) => {
            Ok(http::branches::evaluate(&iceberg::prepare::Scope::of(scope), request))
        }
        Request::Bytes(_) => Ok(None),
    }
}

/// Answers with the trial of a statement that creates or changes the binding of a commit rule.
fn dry_run(scope: &Scope<'_>, statement: &str) -> Result<Reply, Failure> {
    match super::evaluate(scope, Request::Text(statement))? {
        Evaluation::Write(Writing { then: Then::Command(Command::Iceberg(command)), .. }) => {
            Ok(admission::check(scope, &command)?.reply())
        }
        _ => Ok(admission::Report::default().reply()),
    }
}

/// Runs one command.
///
/// # Errors
/// Returns the reason if the current state does not allow the command.
pub fn apply(
    context: &Context,
    store: &mut dyn WriteStore,
    command: AnyCommand,
) -> Result<Reply, Failure> {
    match command.0 {
        Family::Plain(command) => super::apply(context, store, command),
        Family::Care(care) => iceberg::apply::holds::apply(context, store, *care),
        Family::Branch(command) => iceberg::apply::branches::apply(context, store, command)
            .map_err(iceberg::apply::conflict),
        Family::Webhook(command) => iceberg::apply::webhooks::apply(context, store, *command),
        Family::Mending(step) => times::apply(context, store, step),
        Family::Batch(batch) => batch::apply(context, store, batch),
        Family::Refused(refused) => {
            refused.apply(context, store);
            Ok(Reply::done())
        }
        Family::Merge(whole) => {
            iceberg::apply::merge::run(context, store, *whole).0.map_err(iceberg::apply::conflict)
        }
        // After a conflict, the next evaluation finds the reason and gives the restore up.
        Family::Restore(step) => iceberg::apply::restore::large::run(context, store, *step)
            .map(|()| Reply::done())
            .map_err(|refusal| Failure::of(errors::CONFLICT, refusal.message)),
    }
}
