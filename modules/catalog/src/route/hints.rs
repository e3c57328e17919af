//! Tells users who may mean an Iceberg catalog that their statement went to the internal one.
//!
//! A hint names only catalogs, databases and tables that the caller sees.

use catalog_iceberg::front::rules::doubts;
use catalog_iceberg::front::sql::names::namespace;
use catalog_iceberg::state::keys::{self, WAREHOUSES};
use catalog_iceberg::state::model::Warehouse;
use quorate_guest::{Evaluation, Failure, Listing, RelationName, Reply, Value, errors};
use quorate_sql::{
    CatalogStatement, CreateOf, DatabaseName, GrantTarget, ObjectName, ObjectPrivilege, Show,
    ShowTables, catalog_statement, catalog_statement_in, quote_ident, tokens,
};

use super::Command;
use crate::shared::grants::{ALL, Access, INTERNAL, Securable};
use crate::shared::names::{CATALOG, is_system};
use crate::shared::sql::Scope;
use crate::shared::sql::answer::Answer;
use crate::starrocks;

/// The number of objects of a `GRANT` among which a commit rule is sought.
const GRANTED_MAX: usize = 64;
/// The number of Iceberg catalogs that are searched for a hint.
const CATALOGS_MAX: usize = 16;

/// Returns the first Iceberg catalogs that the caller sees.
pub fn lakes(access: &Access<'_>) -> impl Iterator<Item = Warehouse> {
    let all = WAREHOUSES.iter(access.store).take(CATALOGS_MAX);
    all.filter(|(id, _)| access.sees(Securable::catalog(*id))).map(|(_, lake)| lake)
}

/// Returns the hint for a session in the internal catalog, if the caller sees another catalog.
fn general(scope: &Scope<'_>) -> Option<String> {
    let lake = lakes(&scope.access()).next().filter(|_| scope.current().catalog.is_none())?;
    let name = quote_ident(&lake.name);
    Some(format!(
        "The statement went to {CATALOG}, which query engines do not see. For Iceberg tables, run \
         SET CATALOG {name} first"
    ))
}

/// Returns the warnings for a statement that stands for these commands.
pub fn warnings(scope: &Scope<'_>, text: &str, commands: &[Command]) -> Vec<String> {
    let granted = commands.iter().flat_map(|command| match command {
        Command::Grant(it) if !it.revoke && it.privileges.has(ObjectPrivilege::Alter) => {
            &it.objects[..]
        }
        _ => &[],
    });
    let exposed =
        granted.take(GRANTED_MAX).find_map(|(on, _)| doubts::of_grant(&scope.access(), *on));
    let on_main = granted_on_main(scope, commands);
    warning(scope, text, commands).into_iter().chain(exposed).chain(on_main).collect()
}

/// Returns the warning for a change of privileges on the main catalog, in a session in which that
/// catalog's name means a branch or point in time in other statements.
fn granted_on_main(scope: &Scope<'_>, commands: &[Command]) -> Option<String> {
    let alias = scope.alias?;
    let main = keys::warehouse_id(scope.store, alias)?;
    let is_on_main = |command: &Command| match command {
        Command::Grant(change) => change.objects.iter().any(|(on, _)| on.catalog == main),
        _ => false,
    };
    commands.iter().any(is_on_main).then(|| {
        let own = quote_ident(scope.current().catalog_name());
        format!(
            "This statement changes the privileges on the catalog {alias}. For those on {own}, \
             name it so"
        )
    })
}

/// Returns the warning for a statement that creates something in the internal catalog, or grants
/// privileges on its databases, without naming that catalog.
pub fn warning(scope: &Scope<'_>, text: &str, commands: &[Command]) -> Option<String> {
    use starrocks::Command::{CreateDatabase, CreateTable};
    commands.iter().find(|command| match command {
        Command::StarRocks(command) => {
            matches!(command, CreateDatabase { .. } | CreateTable { .. })
        }
        Command::Grant(change) => {
            change.objects.iter().any(|(on, _)| on.catalog == INTERNAL && on.object == ALL)
        }
        _ => false,
    })?;
    let hint = general(scope)?;
    let is_named = tokens(text).ok()?.iter().any(|it| it.value().eq_ignore_ascii_case(CATALOG));
    (!is_named).then_some(hint)
}

/// Answers a plain `SHOW DATABASES`, with a warning if the internal catalog has nothing to show.
pub fn databases(scope: &Scope<'_>, listing: Listing) -> Evaluation<Command> {
    let warned = || -> Option<Reply> {
        let hint = general(scope)?;
        let page = starrocks::scan(&scope.access(), &listing.relation, &[], None).ok()?;
        let is_built_in = |cell: &Value| matches!(cell, Value::Text(name) if is_system(name));
        if page.next.is_some() || !page.rows.iter().flatten().all(is_built_in) {
            return None;
        }
        let mut answer = Answer::new(["Database"]);
        page.rows.into_iter().for_each(|row| answer.push(row));
        Some(answer.reply(None).ok()?.with_warning(errors::OTHER.number, hint))
    };
    warned().map_or(Evaluation::Listing(listing), Evaluation::Reply)
}

/// Returns the refusal for a query whose table only an Iceberg catalog has.
pub fn unknown_relation(access: &Access<'_>, name: &RelationName) -> Option<Failure> {
    let hint = elsewhere(access, &name.schema, Some(&name.name))?;
    Some(Failure::of(errors::UNKNOWN_TABLE, format!("Unknown table '{name}'. {hint}")))
}

/// Adds a hint to the failure of a statement that would fit an Iceberg catalog.
pub fn explained(scope: &Scope<'_>, text: &str, mut failure: Failure) -> Failure {
    if let Some(hint) = for_failure(scope, text, failure.code) {
        failure.message = format!("{}. {hint}", failure.message);
    }
    failure
}

fn for_failure(scope: &Scope<'_>, text: &str, code: u16) -> Option<String> {
    let (access, hint) = (scope.access(), general(scope)?);
    if [errors::SYNTAX.number, errors::UNSUPPORTED.number].contains(&code) {
        let parses = |catalog: &str| catalog_statement_in(catalog, text).is_ok();
        return (!parses(CATALOG) && parses(&lakes(&access).next()?.name)).then_some(hint);
    }
    let of_table = [errors::NO_SUCH_TABLE.number, errors::NO_TABLE_TO_DROP.number].contains(&code);
    let of_database = [errors::UNKNOWN_DATABASE.number, errors::NO_DATABASE_TO_DROP.number];
    if !of_table && !of_database.contains(&code) {
        return None;
    }
    let (None, database, table) = subject(catalog_statement(text).ok()?)? else { return None };
    let database = database.as_deref().or(scope.current().database)?;
    elsewhere(&access, database, table.as_deref().filter(|_| of_table)).or_else(|| {
        let name = quote_ident(&lakes(&access).find(|lake| lake.name == database)?.name);
        Some(format!("{name} is a catalog: run SET CATALOG {name}, and then SHOW DATABASES"))
    })
}

/// Returns the hint that an Iceberg catalog has this database, or this table in the database.
fn elsewhere(access: &Access<'_>, database: &str, table: Option<&str>) -> Option<String> {
    let find = |lake: u64| {
        let namespace = namespace(access.store, lake, database)?.id;
        Some(match table {
            Some(table) => keys::object(access.store, namespace, table)?.securable(lake),
            None => Securable::database(lake, namespace),
        })
    };
    let lake = lakes(access).find(|lake| find(lake.id).is_some_and(|on| access.sees(on)))?;
    let parts: Vec<_> = [&lake.name, database].into_iter().chain(table).map(quote_ident).collect();
    let (full, lake) = (parts.join("."), &parts[0]);
    Some(format!("The statement went to {CATALOG}. Write {full}, or run SET CATALOG {lake} first"))
}

/// Returns the catalog, the database and the table that a statement names first.
fn subject(
    statement: CatalogStatement,
) -> Option<(Option<String>, Option<String>, Option<String>)> {
    let database = |name: DatabaseName| (name.catalog, Some(name.name), None);
    let table = |name: ObjectName| (name.catalog, name.database, Some(name.name));
    Some(match statement {
        CatalogStatement::Use(name) => database(name),
        CatalogStatement::AlterDatabase(alter) => database(alter.name),
        CatalogStatement::DropDatabase(drop) => database(drop.name),
        CatalogStatement::CreateTable(create) => table(create.name),
        CatalogStatement::AlterTable(alter) => table(alter.name),
        CatalogStatement::DropTable(drop) => table(drop.name),
        CatalogStatement::DropView(drop) => table(drop.name),
        CatalogStatement::RecoverTable(name) => table(name),
        CatalogStatement::Describe(describe) => table(describe.table),
        CatalogStatement::Show(show) => match show {
            Show::Tables(ShowTables { database: name, .. })
            | Show::TableStatus { database: name, .. } => database(name?),
            Show::Create(CreateOf::Database(name)) => database(name),
            Show::Create(CreateOf::Table(name) | CreateOf::View(name)) => table(name),
            Show::Columns(columns) => table(columns.table),
            _ => return None,
        },
        CatalogStatement::PlaceGrant(grant) => {
            let (_, first) = grant.parts().into_iter().next()?;
            subject(CatalogStatement::Grant(Box::new(first)))?
        }
        CatalogStatement::Grant(grant) => match grant.objects {
            GrantTarget::AllTables { database: name, .. } => database(name?),
            GrantTarget::Databases(names) => database(names.into_iter().next()?),
            GrantTarget::Tables { names, .. } => table(names.into_iter().next()?),
            _ => return None,
        },
        _ => return None,
    })
}
