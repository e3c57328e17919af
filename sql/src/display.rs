//! Prints statements in the form that StarRocks uses.
//!
//! The printed text parses back to the same statement. The layout of `CREATE TABLE` must not
//! change, because clients split the answer of `SHOW CREATE TABLE` into lines: two spaces before
//! each column, `\n) ENGINE=` after the last column, and one line per clause.

mod account;
mod alter;
mod external;
mod iceberg;
mod integration;
mod materialized;
mod moment;
mod partition;
mod partition_change;
mod rule;
mod show;
mod table;
mod task;
mod types;

use std::fmt::{self, Display, Formatter};

use crate::ast::{
    AlterDatabase, AlterView, CatalogStatement, CreateDatabase, CreateView, DatabaseAction,
    DatabaseName, DropDatabase, DropView, Literal, ObjectName, Property, ViewColumn,
};
use crate::quote::{quote_double, quote_ident};

impl Display for CatalogStatement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            CatalogStatement::CreateCatalog(statement) => statement.fmt(f),
            CatalogStatement::DropCatalog(statement) => statement.fmt(f),
            CatalogStatement::AlterCatalog(statement) => statement.fmt(f),
            CatalogStatement::CreateDatabase(statement) => statement.fmt(f),
            CatalogStatement::DropDatabase(statement) => statement.fmt(f),
            CatalogStatement::AlterDatabase(statement) => statement.fmt(f),
            CatalogStatement::CreateTable(statement) => statement.fmt(f),
            CatalogStatement::CreateIcebergTable(statement) => statement.fmt(f),
            CatalogStatement::CreateTableLike(statement) => statement.fmt(f),
            CatalogStatement::AlterTable(statement) => statement.fmt(f),
            CatalogStatement::UnsetProperties(statement) => statement.fmt(f),
            CatalogStatement::DropTable(statement) => statement.fmt(f),
            CatalogStatement::RecoverTable(name) => write!(f, "RECOVER TABLE {name}"),
            CatalogStatement::RecoverDatabase(name) => write!(f, "RECOVER DATABASE {name}"),
            CatalogStatement::RecoverPartition { name, table } => {
                write!(f, "RECOVER PARTITION {} FROM {table}", quote_ident(name))
            }
            CatalogStatement::TruncateTable(statement) => statement.fmt(f),
            CatalogStatement::CreateView(statement) => statement.fmt(f),
            CatalogStatement::AlterView(statement) => statement.fmt(f),
            CatalogStatement::DropView(statement) => statement.fmt(f),
            CatalogStatement::Materialized(statement) => statement.fmt(f),
            CatalogStatement::Use(name) => write!(f, "USE {name}"),
            CatalogStatement::SetCatalog(name) => write!(f, "SET CATALOG {}", quote_ident(name)),
            CatalogStatement::Grant(statement) => statement.fmt(f),
            CatalogStatement::PlaceGrant(statement) => statement.fmt(f),
            CatalogStatement::Show(statement) => statement.fmt(f),
            CatalogStatement::Describe(statement) => statement.fmt(f),
            CatalogStatement::Moment(statement) => statement.fmt(f),
            CatalogStatement::Rule(statement) => statement.fmt(f),
            CatalogStatement::Restore(statement) => statement.fmt(f),
            CatalogStatement::Task(statement) => statement.fmt(f),
        }
    }
}

impl Display for ObjectName {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for qualifier in [&self.catalog, &self.database].into_iter().flatten() {
            write!(f, "{}.", quote_ident(qualifier))?;
        }
        f.write_str(&quote_ident(&self.name))
    }
}

impl Display for DatabaseName {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if let Some(catalog) = &self.catalog {
            write!(f, "{}.", quote_ident(catalog))?;
        }
        f.write_str(&quote_ident(&self.name))
    }
}

impl Display for Literal {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Literal::String(text) => f.write_str(&quote_double(text)),
            Literal::Number(text) => f.write_str(text),
            Literal::Boolean(true) => f.write_str("TRUE"),
            Literal::Boolean(false) => f.write_str("FALSE"),
            Literal::Null => f.write_str("NULL"),
        }
    }
}

impl Display for Property {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} = {}", quote_double(&self.key), quote_double(&self.value))
    }
}

impl Display for CreateDatabase {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "CREATE DATABASE {}{}", if_not_exists(self.if_not_exists), self.name)?;
        write_charset(f, &self.charset, &self.collation)?;
        write_properties(f, &self.properties)
    }
}

impl Display for DropDatabase {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (if_exists, force) = (if_exists(self.if_exists), word(self.force, " FORCE"));
        write!(f, "DROP DATABASE {if_exists}{}{force}", self.name)
    }
}

impl Display for AlterDatabase {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "ALTER DATABASE {} ", self.name)?;
        match &self.action {
            DatabaseAction::Rename(name) => write!(f, "RENAME {}", quote_ident(name)),
            DatabaseAction::SetProperties(properties) => write!(f, "SET ({})", joined(properties)),
            DatabaseAction::SetDataQuota(bytes) => write!(f, "SET DATA QUOTA {bytes}B"),
            DatabaseAction::SetReplicaQuota(number) => write!(f, "SET REPLICA QUOTA {number}"),
        }
    }
}

impl Display for CreateView {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let or_replace = word(self.or_replace, "OR REPLACE ");
        let if_not_exists = if_not_exists(self.if_not_exists);
        write!(f, "CREATE {or_replace}VIEW {if_not_exists}{}", self.name)?;
        write!(f, "{}{}", list(" ", &self.columns), comment("\n", &self.comment))?;
        write!(f, "\nAS {}", self.query)
    }
}

impl Display for AlterView {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "ALTER VIEW {}{}\nAS {}", self.name, list(" ", &self.columns), self.query)
    }
}

impl Display for DropView {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "DROP VIEW {}{}", if_exists(self.if_exists), self.name)
    }
}

impl Display for ViewColumn {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", quote_ident(&self.name), comment(" ", &self.comment))
    }
}

fn write_charset(
    f: &mut Formatter<'_>,
    charset: &Option<String>,
    collation: &Option<String>,
) -> fmt::Result {
    let charset = clause(" DEFAULT CHARACTER SET ", charset.as_deref().map(quote_ident));
    let collation = clause(" DEFAULT COLLATE ", collation.as_deref().map(quote_ident));
    write!(f, "{charset}{collation}")
}

/// Writes `PROPERTIES` with one line per property, or nothing if there are none.
fn write_properties(f: &mut Formatter<'_>, properties: &[Property]) -> fmt::Result {
    match properties {
        [] => Ok(()),
        _ => write!(f, "\nPROPERTIES (\n{}\n)", lines(properties)),
    }
}

/// Returns the items, separated by commas and line breaks.
fn lines<T: Display>(items: &[T]) -> String {
    items.iter().map(T::to_string).collect::<Vec<_>>().join(",\n")
}

/// Returns the items, separated by commas.
fn joined<T: Display>(items: &[T]) -> String {
    items.iter().map(T::to_string).collect::<Vec<_>>().join(", ")
}

fn quoted(names: &[String]) -> Vec<String> {
    names.iter().map(|name| quote_ident(name)).collect()
}

/// Returns the names in backticks, separated by commas.
fn names(names: &[String]) -> String {
    quoted(names).join(", ")
}

/// Returns `before` and the items in parentheses, or nothing if there are no items.
fn list<T: Display>(before: &str, items: &[T]) -> String {
    match items {
        [] => String::new(),
        _ => format!("{before}({})", joined(items)),
    }
}

/// Returns `before` and the value, or nothing if there is no value.
fn clause<T: Display>(before: &str, value: Option<T>) -> String {
    value.map_or_else(String::new, |value| format!("{before}{value}"))
}

fn comment(before: &str, comment: &Option<String>) -> String {
    clause(&format!("{before}COMMENT "), comment.as_deref().map(quote_double))
}

/// Returns `word` if `set` is true, or nothing.
fn word(set: bool, word: &'static str) -> &'static str {
    if set { word } else { "" }
}

fn if_not_exists(set: bool) -> &'static str {
    word(set, "IF NOT EXISTS ")
}

fn if_exists(set: bool) -> &'static str {
    word(set, "IF EXISTS ")
}
