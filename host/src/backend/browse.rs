//! Answers `USE`, `DESC` and MySQL's `SHOW` of databases and tables, for modules that do not have
//! these statements.
//!
//! The chosen module comes first, then the default module. Each is asked, and its description
//! answers if it does not know the statement. The descriptions of the other modules come last. So a
//! database of the catalog is never hidden by a module's database with the same name.

mod information_schema;
mod question;
mod tables;

use quorate_wire::{Body, ErrorCode, Failure, Reply, Value, errors};

pub use self::information_schema::WithInformationSchema;
pub use self::question::Question;
use self::tables::{ModuleTable, tables_of};
use super::Services;
use super::permission::check_module;
use crate::query::string;
use crate::session::{Answer, Consistency, Request, StatementContext};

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
        if context.consistency == Consistency::Auto && question.asks_for_names() {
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
                    if question.lists_databases() {
                        let others = view.active_modules().filter(|it| it.is_beside);
                        let tables = tables_of(&view, &context.caller, others);
                        add_databases(&mut answer.reply, &question, &tables)?;
                    }
                    return Ok(answer);
                }
                Err(failure) => failure,
            };
            let Some(active) = view.module(module.as_deref()) else { return Err(failure) };
            asked.push(active.digest);
            if is_any(&UNKNOWN_STATEMENT, &failure) {
                silent.push(active.digest);
                if let Some(reply) = question.answer(&tables_of(&view, &context.caller, [active])) {
                    return Ok(Answer::new(reply?, view.lsn().0));
                }
            } else if !is_any(&UNKNOWN_NAME, &failure) {
                // A user may have the privilege for other modules, and not for the default one.
                let is_closed = check_module(&view, &context.caller, active).is_err();
                if !(is_closed && errors::DENIED.is(&failure)) || module.is_some() {
                    return Err(failure);
                }
            }
            // The catalog also refuses some definitions and lists with this code, and says why.
            let has_reason = !active.has_application_data() && !question.asks_for_names();
            if has_reason || !errors::SYNTAX.is(&failure) {
                refusal = refusal.or(Some(failure));
            }
        }
        let view = self.cluster.machine().view();
        let caller = &context.caller;
        let described: Vec<_> = view
            .active_modules()
            .filter(|it| silent.contains(&it.digest) || !asked.contains(&it.digest))
            .collect();
        let tables = tables_of(&view, caller, described.iter().copied());
        if question.lists_databases() {
            let has_usable = described.iter().any(|it| check_module(&view, caller, it).is_ok());
            if !has_usable || refusal.is_some() && question.has_catalog() {
                return Err(refusal.unwrap_or_else(|| question.unknown()));
            }
            return Ok(Answer::new(question.databases(&tables)?, view.lsn().0));
        }
        for active in described {
            if let Some(reply) = question.answer(&tables_of(&view, caller, [active])) {
                check_module(&view, caller, active)?;
                return Ok(Answer::new(reply?, view.lsn().0));
            }
        }

        // The default module misses the whole database, but tools expect the code for the table.
        if refusal.as_ref().is_some_and(|failure| errors::UNKNOWN_DATABASE.is(failure))
            && tables.iter().any(|table| table.refusal.is_none() && question.is_in_database(table))
        {
            refusal = None;
        }
        Err(refusal.unwrap_or_else(|| question.unknown()))
    }
}

/// Adds the databases of other modules to a module's answer to `SHOW DATABASES`. A sorted answer
/// stays sorted.
fn add_databases(
    reply: &mut Reply,
    question: &Question,
    tables: &[ModuleTable],
) -> Result<(), Failure> {
    let Body::Rows(own) = &mut reply.body else { return Ok(()) };
    if own.columns.len() != 1 || tables.is_empty() {
        return Ok(());
    }
    let Body::Rows(mut added) = question.databases(tables)?.body else { return Ok(()) };
    let name = |row: &Vec<Value>| row.first().map(string).unwrap_or_default().to_ascii_lowercase();
    let names: Vec<_> = own.rows.iter().map(name).collect();
    added.rows.retain(|row| !names.contains(&name(row)));
    own.rows.append(&mut added.rows);
    if names.is_sorted() {
        own.rows.sort_by_cached_key(name);
    }
    Ok(())
}
