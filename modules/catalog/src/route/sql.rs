//! Parses a statement and passes it to the catalog that it names.

use catalog_iceberg::front::sql::catalogs;
use catalog_iceberg::front::{maintenance, restore, rules};
use quorate_guest::contract::HostStatement;
use quorate_guest::{Evaluation, Failure, Place, Reply, SessionChange, StatementKind};
use quorate_sql::{
    AliasedCatalog, AlterDatabase, CatalogStatement, CreateDatabase, CreateOf, CreateTableLike,
    DatabaseName, DropDatabase, EmptyList, MomentStatement, ObjectName, ParseError,
    RestoreStatement, Show, ShowFilter, ShowTables, TaskStatement, UnsetProperties,
    catalog_statement_in,
};

use super::choice::{Chosen, choose};
use super::command::{Command, wrap};
use super::{apply, grants, hints, names, parsers, recycled, views};
use crate::shared::draft::Draft;
use crate::shared::grants::{INTERNAL, Securable};
use crate::shared::names::CATALOG;
use crate::shared::refusal::{self, noted_if};
use crate::shared::sql::Scope;
use crate::shared::sql::answer::Answer;
use crate::shared::sql::columns::Described;
use crate::starrocks::materialized_columns;

/// The comment of the internal catalog in `SHOW CATALOGS`.
const COMMENT: &str = "An internal catalog contains this cluster's self-managed tables.";

type Evaluated = Result<Evaluation<Command>, Failure>;

/// Turns a statement into an answer or a command.
///
/// # Errors
/// Fails if the text is not a statement of the catalog, if a name does not exist, or if `apply`
/// would refuse the command.
pub fn evaluate(scope: &Scope<'_>, text: &str) -> Evaluated {
    parse_and_pass_on(scope, text).map_err(|why| hints::explained(scope, text, why))
}

fn parse_and_pass_on(scope: &Scope<'_>, text: &str) -> Evaluated {
    let statement = catalog_statement_in(scope.current().catalog_name(), text).map_err(unparsed)?;
    // Definitions of Iceberg catalogs have their own rules, and never come as a plain command.
    let named = names::check(scope, &statement, text);
    match pass_on(scope, text, statement)? {
        Evaluation::Command(command) => named.and_then(|()| propose(scope, text, command)),
        evaluation => Ok(evaluation),
    }
}

/// Returns the refusal for a text that the parser does not accept.
fn unparsed(error: ParseError) -> Failure {
    Failure::new(error.errno(), error.sqlstate(), error.to_string())
}

/// Passes on `ALTER TABLE .. UNSET TBLPROPERTIES`.
fn unset(scope: &Scope<'_>, statement: UnsetProperties) -> Evaluated {
    let catalog = choose(scope, statement.table.catalog.as_deref())?;
    if external_name(&catalog).is_none() {
        let message = format!("UNSET is for Iceberg tables, and {CATALOG} has none");
        return Err(Failure::of(quorate_guest::errors::UNSUPPORTED, message));
    }
    catalog.write(CatalogStatement::UnsetProperties(statement))
}

/// Runs the command on a draft. Returns its error if it fails, a reply if it changes nothing, and
/// otherwise the command. A command that comes with documents has had its draft in the catalog.
fn propose(scope: &Scope<'_>, text: &str, command: Command) -> Evaluated {
    let mut draft = Draft::new(scope.store);
    let reply = apply(scope.context, &mut draft, command.clone())?;
    Ok(match draft.is_unchanged() {
        // A `REVOKE` that finds nothing to revoke needs the warning most.
        true => Evaluation::Reply(match hints::warning(scope, text, &[command]) {
            Some(warning) => reply.with_warning(quorate_guest::errors::OTHER.number, warning),
            None => reply,
        }),
        false => Evaluation::Command(command),
    })
}

/// Answers a statement, or finds the name of the catalog that it changes and passes it on.
fn pass_on(scope: &Scope<'_>, text: &str, statement: CatalogStatement) -> Evaluated {
    let catalog = match statement {
        CatalogStatement::Show(statement) => return show(scope, statement),
        CatalogStatement::Describe(describe) => {
            return show_columns(scope, &describe.table, |found| found.describe(&describe));
        }
        CatalogStatement::Use(name) => return use_database(scope, &name).map(Evaluation::Reply),
        CatalogStatement::SetCatalog(name) => {
            return set_catalog(scope, &name).map(Evaluation::Reply);
        }
        CatalogStatement::Grant(grant) => return grants::evaluate(scope, *grant),
        CatalogStatement::PlaceGrant(grant) => {
            let mut batch = grants::evaluate_all(scope, &grant)?;
            batch.warnings.extend(hints::warnings(scope, text, &batch.commands));
            return Ok(Evaluation::Command(batch.into()));
        }
        CatalogStatement::UnsetProperties(statement) => return unset(scope, statement),
        CatalogStatement::CreateCatalog(create) => {
            let name = create.name.clone();
            return match catalogs::create(scope, create).map(wrap)? {
                exists @ Evaluation::Reply(_) => Ok(exists),
                new => names::check_catalog(scope, &name).map(|()| new),
            };
        }
        CatalogStatement::DropCatalog(ref drop) => {
            return match choose(scope, Some(&drop.name)) {
                Ok(catalog) if drop.name.contains('@') && !catalog.identity().1.contains('@') => {
                    Err(refusal::invalid(
                        "This would drop the whole catalog: name it without @main",
                    ))
                }
                Ok(catalog) => catalog.write(statement),
                Err(unknown) => noted_if(drop.if_exists, unknown).map(Evaluation::Reply),
            };
        }
        CatalogStatement::CreateTableLike(like) => return create_table_like(scope, like),
        CatalogStatement::Moment(statement) => return moment(scope, statement),
        CatalogStatement::Restore(statement) => return restore(scope, statement),
        CatalogStatement::Task(statement) => return task(scope, statement),
        CatalogStatement::Rule(statement) => {
            return rules::statements::evaluate(scope, *statement).map(wrap);
        }
        CatalogStatement::AlterCatalog(ref alter) => Some(alter.name.as_str()),
        CatalogStatement::CreateDatabase(CreateDatabase { ref name, .. })
        | CatalogStatement::DropDatabase(DropDatabase { ref name, .. })
        | CatalogStatement::AlterDatabase(AlterDatabase { ref name, .. }) => {
            name.catalog.as_deref()
        }
        CatalogStatement::CreateTable(ref table) => table.name.catalog.as_deref(),
        CatalogStatement::CreateIcebergTable(ref own) => own.table.name.catalog.as_deref(),
        CatalogStatement::AlterTable(ref alter) => alter.name.catalog.as_deref(),
        CatalogStatement::DropTable(ref drop) => drop.name.catalog.as_deref(),
        CatalogStatement::RecoverTable(ref name) => name.catalog.as_deref(),
        CatalogStatement::RecoverDatabase(ref name) => name.catalog.as_deref(),
        CatalogStatement::RecoverPartition { ref table, .. } => table.catalog.as_deref(),
        CatalogStatement::TruncateTable(ref truncate) => truncate.name.catalog.as_deref(),
        CatalogStatement::CreateView(ref view) => {
            return views::evaluate(scope, view.name.catalog.clone().as_deref(), statement);
        }
        CatalogStatement::AlterView(ref alter) => {
            return views::evaluate(scope, alter.name.catalog.clone().as_deref(), statement);
        }
        CatalogStatement::Materialized(ref view) => {
            return views::evaluate(scope, view.name().catalog.clone().as_deref(), statement);
        }
        CatalogStatement::DropView(ref drop) => drop.name.catalog.as_deref(),
    };
    choose(scope, catalog)?.write(statement)
}

/// Passes on a statement about tags or erasure.
fn moment(scope: &Scope<'_>, statement: MomentStatement) -> Evaluated {
    let scope = match statement {
        MomentStatement::EraseTable(_) => scope,
        _ => &scope.without_alias(),
    };
    let name = match &statement {
        MomentStatement::CreateTag { catalog, .. } | MomentStatement::DropTag { catalog, .. } => {
            Some(catalog.as_str())
        }
        MomentStatement::ShowTags { catalog } => catalog.as_deref(),
        MomentStatement::EraseTable(table) => table.catalog.as_deref(),
    };
    let catalog = choose(scope, name)?;
    if external_name(&catalog).is_none() {
        let message = format!("{CATALOG} has no points in time: name an Iceberg catalog");
        return Err(Failure::of(quorate_guest::errors::UNSUPPORTED, message));
    }
    catalog.write(CatalogStatement::Moment(statement))
}

/// Passes on a statement about a restore.
fn restore(scope: &Scope<'_>, statement: RestoreStatement) -> Evaluated {
    let clauses = restore::large::RestoreClauses::default();
    restore::large::evaluate_parsed(scope, statement, clauses).map(parsers::restore_command)
}

/// Passes on a statement about maintenance.
fn task(scope: &Scope<'_>, statement: TaskStatement) -> Evaluated {
    let TaskStatement::Execute { table, .. } = &statement else {
        return maintenance::statements::evaluate(scope, statement).map(wrap);
    };
    let catalog = choose(scope, table.catalog.as_deref())?;
    if external_name(&catalog).is_none() {
        let message = format!("EXECUTE is for Iceberg tables, and {CATALOG} has none");
        return Err(Failure::of(quorate_guest::errors::UNSUPPORTED, message));
    }
    catalog.write(CatalogStatement::Task(statement))
}

/// Answers a `SHOW`, or finds the name of its catalog and passes it on.
fn show(scope: &Scope<'_>, show: Show) -> Evaluated {
    let catalog = match &show {
        Show::Catalogs(filter) => {
            return show_catalogs(scope, filter.as_ref()).map(Evaluation::Reply);
        }
        Show::RecycleBin(filter) => {
            return recycled::listing(filter.clone()).map(Evaluation::Listing);
        }
        Show::Nothing(list) => return show_nothing(scope, list).map(Evaluation::Reply),
        Show::Columns(show) => {
            return show_columns(scope, &show.table, |found| found.show_columns(show));
        }
        Show::Index { table, filter } => {
            return choose(scope, table.catalog.as_deref())?
                .describe(table)?
                .show_index(&table.name, filter.as_ref())
                .map(Evaluation::Reply);
        }
        Show::Materialized { database, .. } => {
            let catalog = database.as_ref().and_then(|name| name.catalog.as_deref());
            if external_name(&choose(scope, catalog)?).is_some() {
                return Answer::from(materialized_columns()).reply(None).map(Evaluation::Reply);
            }
            catalog
        }
        Show::Databases { catalog: None, filter: None } => {
            return Ok(match choose(scope, None)?.show(show)? {
                Evaluation::Listing(listing) => hints::databases(scope, listing),
                other => other,
            });
        }
        Show::Databases { catalog, .. } => catalog.as_deref(),
        Show::Tables(ShowTables { database, .. })
        | Show::TableStatus { database, .. }
        | Show::Data(database)
        | Show::DynamicPartitions(database)
        | Show::Alter { database, .. } => {
            database.as_ref().and_then(|name| name.catalog.as_deref())
        }
        Show::Partitions { table, .. } | Show::DataOf(table) => table.catalog.as_deref(),
        Show::Create(CreateOf::Catalog(name)) => Some(name.as_str()),
        Show::Create(CreateOf::Database(name) | CreateOf::DatabaseIfNotExists(name)) => {
            name.catalog.as_deref()
        }
        Show::Create(CreateOf::Table(name) | CreateOf::View(name)) => name.catalog.as_deref(),
    };
    choose(scope, catalog)?.show(show)
}

/// Answers a list that is always empty, if the caller sees the objects that it names.
fn show_nothing(scope: &Scope<'_>, list: &EmptyList) -> Result<Reply, Failure> {
    if let Some(database) = &list.database {
        choose(scope, database.catalog.as_deref())?.use_database(&database.name)?;
    }
    if let Some(table) = &list.table {
        choose(scope, table.catalog.as_deref())?.describe(table)?;
    }
    Answer::new(list.columns.split(", ")).reply(None)
}

/// Answers with the columns of a table or view, once the catalog has all of them.
fn show_columns(
    scope: &Scope<'_>,
    table: &ObjectName,
    answer: impl FnOnce(&Described) -> Result<Reply, Failure>,
) -> Evaluated {
    let described = choose(scope, table.catalog.as_deref())?.describe(table)?;
    match described.unread {
        Some(location) => Ok(Evaluation::Read(vec![location])),
        None => answer(&described).map(Evaluation::Reply),
    }
}

fn show_catalogs(scope: &Scope<'_>, filter: Option<&ShowFilter>) -> Result<Reply, Failure> {
    let mut answer = Answer::new(["Catalog", "Type", "Comment"]);
    answer.push(vec![CATALOG.into(), "Internal".into(), COMMENT.into()]);
    for (name, comment) in catalogs::seen(&scope.access()) {
        answer.push(vec![name.into(), "Iceberg".into(), comment.into()]);
    }
    answer.reply(filter)
}

/// Passes on `CREATE TABLE .. LIKE`, which names two catalogs. Only the internal one copies tables,
/// and only its own. The catalogs refuse the other forms themselves.
fn create_table_like(scope: &Scope<'_>, like: Box<CreateTableLike>) -> Evaluated {
    let catalog = choose(scope, like.name.catalog.as_deref())?;
    let copies = external_name(&catalog).is_none() && !like.external;
    if copies && external_name(&choose(scope, like.source.catalog.as_deref())?).is_some() {
        return Err(refusal::unsupported("CREATE TABLE LIKE a table of another catalog"));
    }
    catalog.write(CatalogStatement::CreateTableLike(like))
}

fn use_database(scope: &Scope<'_>, name: &DatabaseName) -> Result<Reply, Failure> {
    let catalog = choose(scope, name.catalog.as_deref())?;
    let database = catalog.use_database(&name.name)?;
    let name = session_name(&catalog, scope.aliased_catalog(name.catalog.as_deref()).alias);
    let place = Place { catalog: name.as_deref(), database: Some(&database) };
    Ok(Reply::done().with_session(SessionChange::Database(place.text())))
}

/// Changes the current catalog. The session then has no database, unless it had the catalog before.
fn set_catalog(scope: &Scope<'_>, written: &str) -> Result<Reply, Failure> {
    let catalog = choose(scope, Some(written))?;
    let (id, name) = catalog.identity();
    scope.access().check_seen(Securable::catalog(id), name)?;

    let name = session_name(&catalog, scope.aliased_catalog(Some(written)).alias);
    let place = Place { catalog: name.as_deref(), database: None };
    Ok(match scope.aliased_catalog(None) == AliasedCatalog::parse(place.catalog_name()) {
        true => Reply::done(),
        false => Reply::done().with_session(SessionChange::Database(place.text())),
    })
}

/// Returns the name of a catalog for a [`Place`], in which a dot would end that name.
fn session_name(catalog: &Chosen<'_>, alias: Option<&str>) -> Option<String> {
    let name = external_name(catalog)?.replace('.', ",");
    Some(match alias {
        // `lake@main` is the catalog `lake`, which needs no alias.
        Some(alias) if alias != name => format!("{alias}={name}"),
        _ => name,
    })
}

/// Returns the name of a catalog, or `None` for the internal one.
fn external_name<'a>(catalog: &'a Chosen<'_>) -> Option<&'a str> {
    let (id, name) = catalog.identity();
    (id != INTERNAL).then_some(name)
}

/// Returns the kinds of statements, for the module's description. `quorate_sql` defines the
/// grammar.
pub fn statements() -> Vec<StatementKind> {
    let reads = [
        "SHOW ..",
        "DESC[RIBE] name",
        "USE name",
        "SET CATALOG name",
        "EXPLAIN RESTORE ..",
        "WAIT FOR TASK number",
        "CHECK COMMIT RULE ..",
    ];
    let writes = [
        "CREATE EXTERNAL CATALOG ..",
        "ALTER CATALOG ..",
        "DROP CATALOG ..",
        "CREATE DATABASE ..",
        "ALTER DATABASE ..",
        "DROP DATABASE ..",
        "CREATE TABLE ..",
        "CREATE TABLE .. LIKE ..",
        "ALTER TABLE ..",
        "TRUNCATE TABLE ..",
        "DROP TABLE ..",
        "RECOVER TABLE ..",
        "RECOVER DATABASE ..",
        "RECOVER PARTITION ..",
        "CREATE TAG ..",
        "DROP TAG ..",
        "ERASE TABLE .. FROM HISTORY",
        "RESTORE .. TO ..",
        "RESUME RESTORE number",
        HostStatement::PAUSE_MAINTENANCE.words(),
        "RESUME MAINTENANCE",
        "CLAIM TASK ..",
        "RENEW TASK ..",
        "RUN TASK ..",
        "FINISH TASK ..",
        "CREATE COMMIT RULE ..",
        "ALTER COMMIT RULE ..",
        "DROP COMMIT RULE ..",
        "CREATE VIEW ..",
        "ALTER VIEW ..",
        "DROP VIEW ..",
        "CREATE MATERIALIZED VIEW ..",
        "ALTER MATERIALIZED VIEW ..",
        "DROP MATERIALIZED VIEW ..",
        "GRANT .. ON .. TO ..",
        "REVOKE .. ON .. FROM ..",
    ];
    // The host tells statements apart by their words in capitals. So it is a breaking change to
    // activate a catalog that lacks one of these rules.
    let rules = catalog_iceberg::state::rules::properties()
        .map(|name| StatementKind::reads(&format!("CHECK COMMIT RULE '{}'", name.to_uppercase())));
    let reads = reads.map(StatementKind::reads).into_iter().chain(rules);
    reads.chain(writes.map(StatementKind::writes)).collect()
}
