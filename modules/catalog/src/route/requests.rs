//! Turns a request into an answer or a command.

use catalog_iceberg as iceberg;
use catalog_iceberg::front::rules::{admission, condition, doubts};
use catalog_iceberg::front::{http, sql};
use catalog_iceberg::prepare::holds::observe;
use catalog_iceberg::state::holds::{Observed, PinCommand};
use quorate_guest::{Evaluation, Failure, Request, Then, Writing};

use super::batch::Batch;
use super::command::{Command, converted, wrap};
use super::{comments, guesses, hints, parsers};
use crate::shared::refusal;
use crate::shared::sql::Scope;

/// Evaluates any request.
///
/// # Errors
/// Fails if a statement is invalid or does not fit the state.
pub fn evaluate(scope: &Scope<'_>, request: Request<'_>) -> Result<Evaluation<Command>, Failure> {
    routed(scope, request).map_err(|failure| match request {
        Request::Text(text) => guesses::corrected(scope, &comments::blanked(text), failure),
        Request::Http(_) | Request::Bytes(_) => failure,
    })
}

fn routed(scope: &Scope<'_>, request: Request<'_>) -> Result<Evaluation<Command>, Failure> {
    let blanked = match request {
        Request::Text(text) => comments::blanked(text),
        Request::Http(_) | Request::Bytes(_) => "".into(),
    };
    if let Request::Text(_) = request
        && let Some((statement, clause)) = condition::split(&blanked)
    {
        return conditional(scope, statement, clause);
    }

    // The name of the catalog, and no keyword, says that a request may change a branch.
    let on_branch = match request {
        Request::Text(text) => sql::branches::evaluate(scope, text, &blanked)?,
        Request::Http(request) => {
            http::branches::evaluate(&iceberg::prepare::Scope::of(scope), request)
        }
        Request::Bytes(_) => None,
    };
    if let Some(evaluation) = on_branch {
        return Ok(wrap(evaluation));
    }
    if let Request::Text(_) = request
        && let Some(evaluation) = parsers::evaluate(scope, &blanked)?
    {
        return Ok(evaluation);
    }
    plain(scope, request)
}

/// Evaluates a statement that ends with a condition on a rule. `apply` checks the condition again.
fn conditional(
    scope: &Scope<'_>,
    statement: &str,
    clause: &str,
) -> Result<Evaluation<Command>, Failure> {
    // The statement comes first, so that only a caller with its privileges learns of the rule.
    let evaluation = routed(scope, Request::Text(statement))?;
    let condition = condition::read(scope, statement, clause)?;
    condition.check(scope.store)?;
    Ok(converted(evaluation, |command| {
        Batch { commands: vec![condition.into(), command], warnings: Vec::new() }.into()
    }))
}

/// Evaluates a request of the main grammar or of the REST protocol. Its command gets the warnings,
/// and the facts that `apply` cannot find out.
fn plain(scope: &Scope<'_>, request: Request<'_>) -> Result<Evaluation<Command>, Failure> {
    let evaluation = match request {
        Request::Text(text) => super::sql::evaluate(scope, text)?,
        // Only clients of Iceberg send HTTP requests.
        Request::Http(request) => {
            wrap(http::evaluate(scope.context, scope.store, request, scope.documents))
        }
        Request::Bytes(_) => return Err(refusal::unsupported("requests in bytes")),
    };

    let mut seen = Observed::default();
    if let (Request::Text(text), Evaluation::Command(command)) = (request, &evaluation)
        && let warnings = hints::warnings(scope, text, std::slice::from_ref(command))
        && !warnings.is_empty()
    {
        return Ok(with_warnings(evaluation, warnings));
    }
    if let Evaluation::Write(Writing { then: Then::Command(Command::Iceberg(command)), .. }) =
        &evaluation
    {
        let mut warnings = admission::check(scope, command)?.warnings;
        if matches!(request, Request::Text(_)) {
            warnings.extend(doubts::of_action(&scope.access(), &command.action));
            warnings.extend(sql::erasure::warnings(scope, &command.action));
        }
        if !warnings.is_empty() {
            return Ok(with_warnings(evaluation, warnings));
        }
        let moved = iceberg::prepare::Scope::of(scope).observe_move(command)?;
        match moved.unwrap_or_else(|| observe(scope, request, &command.action)) {
            Ok(found) => seen = found,
            Err(unread) => return Ok(Evaluation::Read(unread)),
        }
    }
    Ok(converted(evaluation, |command| match command {
        Command::Iceberg(command) if seen != Observed::default() => {
            PinCommand::Observed { command: *command, seen }.into()
        }
        command => command,
    }))
}

fn with_warnings(evaluation: Evaluation<Command>, warnings: Vec<String>) -> Evaluation<Command> {
    converted(evaluation, |command| Batch { commands: vec![command], warnings }.into())
}
