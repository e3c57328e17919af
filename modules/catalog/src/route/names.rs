//! Refuses new names that would mean something else in the script of `mysqldump`.
//!
//! An object that has such a name already can still be changed, renamed and dropped.

use quorate_guest::Failure;
use quorate_sql::{
    AlterAction, AlterDatabase, CatalogStatement, DatabaseAction, MaterializedAction,
    MaterializedStatement, TokenKind, quote_ident, survives_dump, tokens,
};

use super::choice::choose;
use crate::shared::refusal;
use crate::shared::sql::Scope;
use crate::starrocks::has_database_with_prefix;

/// Checks the names that a statement of the internal catalog gives. `text` is its source.
pub(super) fn check(
    scope: &Scope<'_>,
    statement: &CatalogStatement,
    text: &str,
) -> Result<(), Failure> {
    match statement {
        CatalogStatement::CreateDatabase(create) => check_database(scope, &create.name.name),
        CatalogStatement::AlterDatabase(AlterDatabase {
            action: DatabaseAction::Rename(name),
            ..
        }) => check_database(scope, name),
        CatalogStatement::CreateTable(_)
        | CatalogStatement::CreateTableLike(_)
        | CatalogStatement::CreateView(_)
        | CatalogStatement::AlterView(_) => check_all(text),
        CatalogStatement::Materialized(statement) => match &**statement {
            MaterializedStatement::Create { .. } => check_all(text),
            MaterializedStatement::Alter { action: MaterializedAction::Rename(name), .. } => {
                check_all(&quote_ident(name))
            }
            _ => Ok(()),
        },
        CatalogStatement::AlterTable(alter) if !survives_dump(text) => {
            alter.actions.iter().try_for_each(check_action)
        }
        _ => Ok(()),
    }
}

fn check_action(action: &AlterAction) -> Result<(), Failure> {
    match action {
        AlterAction::Rename(to)
        | AlterAction::RenameColumn { to, .. }
        | AlterAction::RenamePartition { to, .. }
        | AlterAction::RenameRollup { to, .. } => check_all(&quote_ident(to)),
        AlterAction::AddColumn { .. }
        | AlterAction::AddColumns(_)
        | AlterAction::ModifyColumn { .. }
        | AlterAction::AddField { .. }
        | AlterAction::AddPartition { .. }
        | AlterAction::AddIndex(_)
        | AlterAction::AddRollup(_) => check_all(&action.to_string()),
        _ => Ok(()),
    }
}

/// Checks each name in a part of a statement.
fn check_all(text: &str) -> Result<(), Failure> {
    if survives_dump(text) {
        return Ok(());
    }
    let tokens = tokens(text).map_err(|error| refusal::invalid(error.to_string()))?;
    let found = tokens.iter().find(|it| it.kind != TokenKind::String && !survives_dump(it.text));
    found.map_or(Ok(()), |name| Err(refusal::undumpable(&name.value())))
}

/// Clients choose a database by its name without quotes. So the dump of an internal database
/// `lake.hr` would drop and create the tables of `hr` in the catalog `lake`.
fn check_database(scope: &Scope<'_>, name: &str) -> Result<(), Failure> {
    match name.split_once('.') {
        Some((catalog, _)) if choose(scope, Some(catalog)).is_ok() => {
            Err(refusal::invalid(format!(
                "Invalid name '{name}': clients would take it for a database of the catalog \
                 {catalog}. Choose a name without a dot, or quote catalog and database separately"
            )))
        }
        _ => check_all(&quote_ident(name)),
    }
}

/// Checks the rule of [`check_database`] for a new catalog.
pub(super) fn check_catalog(scope: &Scope<'_>, name: &str) -> Result<(), Failure> {
    if !has_database_with_prefix(scope.store, &format!("{name}.")) {
        return Ok(());
    }
    Err(refusal::invalid(format!(
        "The name of an internal database begins with '{name}.', and clients would take it for one \
         of this catalog. Rename the database, or choose another name for the catalog"
    )))
}
