//! Answers `SHOW` statements about sessions, and filters the rows of all `SHOW` answers.

use std::borrow::Cow;

use quorate_sql::{GrantTarget, Scope, ShowFilter, SystemPrivilege, like_match};
use quorate_wire::{Column, ColumnType, Failure, Reply, Value, errors};

use crate::session::variables::{self, CHARSETS, COLLATIONS, Values, charset, string};

type Rows = Vec<Vec<Value>>;

/// Answers `SHOW VARIABLES`.
pub(super) fn variables(
    scope: Scope,
    session: &Values,
    globals: &Values,
    filter: Option<&ShowFilter>,
) -> Result<Reply, Failure> {
    let values = if scope == Scope::Session { session } else { globals };
    let shown = |variable: &variables::Variable| {
        let value = values.get(variable.name).cloned().unwrap_or_else(|| variable.default());
        vec![variable.name.into(), variable.shown(&value).into()]
    };
    let mut all = variables::all();
    all.retain(|variable| scope == Scope::Session || variable.access != variables::Access::Session);
    let rows = all.into_iter().map(shown).collect();
    filtered(vec![Column::text("Variable_name"), Column::text("Value")], rows, filter)
}

/// Answers `SHOW STATUS`.
pub(super) fn status(
    counters: Vec<(&'static str, String)>,
    filter: Option<&ShowFilter>,
) -> Result<Reply, Failure> {
    let rows = counters.into_iter().map(|(name, value)| vec![name.into(), value.into()]).collect();
    filtered(vec![Column::text("Variable_name"), Column::text("Value")], rows, filter)
}

/// Answers `SHOW CHARACTER SET`.
pub(super) fn charsets(filter: Option<&ShowFilter>) -> Result<Reply, Failure> {
    let columns = vec![
        Column::text("Charset"),
        Column::text("Description"),
        Column::text("Default collation"),
        Column::new("Maxlen", ColumnType::Int),
    ];
    let row = |set: &variables::Charset| {
        vec![set.name.into(), set.description.into(), set.collation.into(), set.bytes_max.into()]
    };
    filtered(columns, CHARSETS.iter().map(row).collect(), filter)
}

/// Answers `SHOW COLLATION`.
pub(super) fn collations(filter: Option<&ShowFilter>) -> Result<Reply, Failure> {
    let columns = vec![
        Column::text("Collation"),
        Column::text("Charset"),
        Column::new("Id", ColumnType::Int),
        Column::text("Default"),
        Column::text("Compiled"),
        Column::new("Sortlen", ColumnType::Int),
        Column::text("Pad_attribute"),
    ];
    let mut rows = Rows::new();
    for collation in COLLATIONS {
        let default = charset(collation.charset)?.collation == collation.name;
        rows.push(vec![
            collation.name.into(),
            collation.charset.into(),
            collation.id.into(),
            (if default { "Yes" } else { "" }).into(),
            "Yes".into(),
            Value::Int(1),
            (if collation.name.contains("_0900_") { "NO PAD" } else { "PAD SPACE" }).into(),
        ]);
    }
    filtered(columns, rows, filter)
}

/// Answers `SHOW ENGINES`.
pub(super) fn engines() -> Reply {
    let names = ["Engine", "Support", "Comment", "Transactions", "XA", "Savepoints"];
    let row = ["OLAP", "DEFAULT", "Tables of the catalog module", "NO", "NO", "NO"];
    Reply::rows(
        names.into_iter().map(Column::text).collect(),
        vec![row.into_iter().map(Value::from).collect()],
    )
}

/// Answers `SHOW PLUGINS`.
pub(super) fn plugins() -> Reply {
    let names = ["Name", "Status", "Type", "Library", "License"];
    let plugin = |name: &str| {
        let row = [name, "ACTIVE", "AUTHENTICATION"].into_iter().map(Value::from);
        row.chain([Value::Null, "Apache-2.0".into()]).collect()
    };
    Reply::rows(
        names.into_iter().map(Column::text).collect(),
        vec![plugin("caching_sha2_password"), plugin("mysql_native_password")],
    )
}

/// Answers `SHOW PRIVILEGES`: each privilege with the type of its objects.
pub(super) fn privileges() -> Reply {
    let row = |privilege: &str, context: &str, comment: &str| {
        vec![privilege.into(), context.into(), comment.into()]
    };
    let system = SystemPrivilege::ALL.map(|one| row(one.keyword(), "SYSTEM", purpose(one)));
    let mut rows = system.to_vec();
    rows.push(row("IMPERSONATE", "USER", "To continue a session as the user"));
    rows.push(row("USE MODULE", "MODULE", "To use the module"));
    let tables = |views| GrantTarget::AllTables { views, database: None };
    let (catalogs, databases) = (GrantTarget::AllCatalogs, GrantTarget::AllDatabases);
    let materialized = GrantTarget::AllMaterialized(None);
    for on in [catalogs, databases, tables(false), tables(true), materialized] {
        rows.extend(on.privileges().iter().map(|one| row(one.keyword(), on.keyword(), "")));
    }
    Reply::rows(["Privilege", "Context", "Comment"].map(Column::text).to_vec(), rows)
}

fn purpose(privilege: SystemPrivilege) -> &'static str {
    match privilege {
        SystemPrivilege::Grant => "To manage users, roles and privileges",
        SystemPrivilege::Node => "To add, drop and move frontends",
        SystemPrivilege::Plugin => "To install, activate and retire modules",
        SystemPrivilege::File => "To install modules from files of a frontend",
        SystemPrivilege::Operate => "To see the cluster, change settings and end statements",
        SystemPrivilege::Security => "To change the settings that protect the cluster",
        SystemPrivilege::Repository => "To subscribe to all changes",
        SystemPrivilege::CreateExternalCatalog => "To create catalogs",
        SystemPrivilege::UseModule => "To use all modules without access control of their own",
        SystemPrivilege::Backup => "To save backups",
        SystemPrivilege::Maintain => "To work on maintenance, and to check and clean files",
    }
}

/// Returns a `SHOW` answer with the rows that pass the filter. `LIKE` applies to the first column.
///
/// # Errors
/// 1054 if the condition names a column that the answer does not have.
pub fn filtered(
    columns: Vec<Column>,
    mut rows: Rows,
    filter: Option<&ShowFilter>,
) -> Result<Reply, Failure> {
    let position =
        |name: &str| columns.iter().position(|column| column.name.eq_ignore_ascii_case(name));
    match filter {
        None => {}
        Some(ShowFilter::Like(pattern)) => {
            rows.retain(|row| row.first().is_some_and(|v| like_match(pattern, &string(v), true)));
        }
        Some(ShowFilter::Where(condition)) => {
            if let Some(name) = condition.columns().into_iter().find(|n| position(n).is_none()) {
                let reason = format!("Unknown column '{name}' in 'where clause'");
                return Err(Failure::of(errors::UNKNOWN_COLUMN, reason));
            }
            rows.retain(|row| {
                condition.matches(&|name| match row.get(position(name)?)? {
                    Value::Null => None,
                    value => Some(Cow::Owned(string(value))),
                })
            });
        }
    }
    Ok(Reply::rows(columns, rows))
}
