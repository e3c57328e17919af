//! Answers `USE`, `SHOW DATABASES`, `SHOW TABLES`, `DESC` and `SHOW COLUMNS` for modules that do
//! not have these statements.
//!
//! The chosen module comes first, then the default module. Each is asked, and its description
//! answers if it does not know the statement. The descriptions of the other modules come last. So a
//! database of the catalog is never hidden by a module's database with the same name.

mod question;

use quorate_wire::{Body, Description, ErrorCode, Failure, Reply, Value, errors};

pub use self::question::Question;
use super::Services;
use super::permission::check_module;
use crate::query::string;
use crate::session::{Answer, Consistency, Request, StatementContext};
use crate::state_machine::{Active, MachineView};

/// The errors of a module that does not know a statement.
const UNKNOWN_STATEMENT: [ErrorCode; 3] = [errors::SYNTAX, errors::UNSUPPORTED, errors::MALFORMED];
/// The errors of a module that knows a statement, but not the name in it.
const UNKNOWN_NAME: [ErrorCode; 3] =
    [errors::UNKNOWN_DATABASE, errors::NO_SUCH_TABLE, errors::UNKNOWN_TABLE];

fn is_any(codes: &[ErrorCode], failure: &Failure) -> bool {
    codes.iter().any(|code| code.is(failure))
}

impl Services {
    /// Executes a statement that asks a question about databases or tables.
    pub(super) async fn browse(
        &self,
        mut context: StatementContext,
        request: Request,
        question: Question,
    ) -> Result<Answer, Failure> {
        // Names are no data, and a client must be able to choose a database without a leader.
        if context.consistency == Consistency::Auto {
            context.consistency = Consistency::Session;
        }

        // The modules that were asked, and those of them that have no such statement.
        let (mut asked, mut silent) = (Vec::new(), Vec::new());
        let mut refusal = None;
        for module in [context.module.clone(), None] {
            let view = self.cluster.machine().view();
            if view.module(module.as_deref()).is_some_and(|it| asked.contains(&it.digest)) {
                continue;
            }
            drop(view);
            let turn = StatementContext { module: module.clone(), ..context.clone() };
            let result = self.run_module(turn, &request).await;
            let view = self.cluster.machine().view();
            let failure = match result {
                Ok(mut answer) => {
                    let others = view.active_modules().filter(|it| it.is_beside);
                    add_databases(&mut answer.reply, &question, usable(&view, &context, others))?;
                    return Ok(answer);
                }
                Err(failure) => failure,
            };
            let Some(active) = view.module(module.as_deref()) else { return Err(failure) };
            asked.push(active.digest);
            if is_any(&UNKNOWN_STATEMENT, &failure) {
                silent.push(active.digest);
                if let Some(reply) = question.answer(active.module.description()) {
                    return Ok(Answer::new(reply?, view.lsn().0));
                }
            } else if !is_any(&UNKNOWN_NAME, &failure) {
                // A user may have the privilege for other modules, and not for the default one.
                let is_closed = check_module(&view, &context.caller, active).is_err();
                if !(is_closed && errors::DENIED.is(&failure)) || module.is_some() {
                    return Err(failure);
                }
            }
            if !errors::SYNTAX.is(&failure) {
                refusal = refusal.or(Some(failure));
            }
        }
        let view = self.cluster.machine().view();
        let mut described = view
            .active_modules()
            .filter(|it| silent.contains(&it.digest) || !asked.contains(&it.digest));
        if question.lists_databases() {
            let modules: Vec<_> = usable(&view, &context, described).collect();
            if modules.is_empty() || refusal.is_some() && question.has_catalog() {
                return Err(refusal.unwrap_or_else(|| question.unknown()));
            }
            return Ok(Answer::new(question.databases(modules)?, view.lsn().0));
        }
        let found = described.find_map(|it| Some((it, question.answer(it.module.description())?)));
        let (active, reply) = found.ok_or_else(|| refusal.unwrap_or_else(|| question.unknown()))?;
        check_module(&view, &context.caller, active)?;
        Ok(Answer::new(reply?, view.lsn().0))
    }
}

/// Returns the descriptions of those modules that the caller may use.
fn usable<'v>(
    view: &'v MachineView,
    context: &'v StatementContext,
    modules: impl Iterator<Item = &'v Active>,
) -> impl Iterator<Item = &'v Description> {
    let modules = modules.filter(move |it| check_module(view, &context.caller, it).is_ok());
    modules.map(|it| it.module.description())
}

/// Adds the databases of other modules to a module's answer to `SHOW DATABASES`. A sorted answer
/// stays sorted.
fn add_databases<'d>(
    reply: &mut Reply,
    question: &Question,
    modules: impl Iterator<Item = &'d Description>,
) -> Result<(), Failure> {
    let Body::Rows(own) = &mut reply.body else { return Ok(()) };
    let mut modules = modules.peekable();
    if !question.lists_databases() || own.columns.len() != 1 || modules.peek().is_none() {
        return Ok(());
    }
    let Body::Rows(mut added) = question.databases(modules)?.body else { return Ok(()) };
    let name = |row: &Vec<Value>| row.first().map(string).unwrap_or_default().to_ascii_lowercase();
    let names: Vec<_> = own.rows.iter().map(name).collect();
    added.rows.retain(|row| !names.contains(&name(row)));
    own.rows.append(&mut added.rows);
    if names.is_sorted() {
        own.rows.sort_by_cached_key(name);
    }
    Ok(())
}
