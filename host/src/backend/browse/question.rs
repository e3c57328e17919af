//! Recognises the statements about databases and tables, and answers them as MySQL does.

use quorate_sql::{
    AliasedCatalog, CatalogStatement, CreateOf, DatabaseName, ObjectName, Show, ShowFilter,
    catalog_statement,
};
use quorate_wire::{Column, DEFAULT_CATALOG, Failure, Place, Reply, SessionChange, errors};

use super::tables::{ModuleTable, RowSubject, list_columns, list_rows};
use crate::session::filtered;

/// The beginnings of the statements and of comments. Other texts are not parsed.
const BEGINNINGS: [&str; 6] = ["USE", "SHOW", "DESC", "/*", "--", "#"];
/// Maximum length of such a statement, in bytes. Longer texts only go to the module.
const TEXT_BYTES_MAX: usize = 16 << 10;

const COLUMNS: &str = "Field, Type, Null, Key, Default, Extra";
const FULL_COLUMNS: &str = "Field, Type, Collation, Null, Key, Default, Extra, Privileges, Comment";
const INDEX: &str = "Table, Non_unique:int, Key_name, Seq_in_index:int, Column_name, Collation, \
                     Cardinality:int, Sub_part:int, Packed, Null, Index_type, Comment";
const STATUS: &str = "Name, Engine, Version:int, Row_format, Rows:int, Avg_row_length:int, \
                      Data_length:int, Max_data_length:int, Index_length:int, Data_free:int, \
                      Auto_increment:int, Create_time, Update_time, Check_time, Collation, \
                      Checksum:int, Create_options, Comment";
/// The last column of MySQL's lists of triggers, events and routines. The other lists that are
/// always empty belong to StarRocks.
const OF_STORED_PROGRAMS: &str = "Database Collation";

/// A statement about databases or tables, with the names of its session filled in.
pub struct Question {
    kind: Kind,
    /// `None` for the catalog in which sessions begin.
    catalog: Option<String>,
    database: Option<String>,
    table: Option<String>,
    /// The columns of the answer, separated by commas.
    columns: &'static str,
    filter: Option<ShowFilter>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Use,
    Databases,
    Tables,
    List(RowSubject),
    EmptyList,
}

impl Question {
    /// Parses a text of a session whose current database is `place`.
    pub fn of(text: &str, place: Option<&str>) -> Option<Self> {
        let start = text.trim_start();
        let begins =
            |word: &&str| start.get(..word.len()).is_some_and(|it| it.eq_ignore_ascii_case(word));
        if text.len() > TEXT_BYTES_MAX || !BEGINNINGS.iter().any(begins) {
            return None;
        }
        let of_database = |name: Option<DatabaseName>| {
            name.map(|it| (it.catalog, Some(it.name), None)).unwrap_or_default()
        };
        let of_table = |ObjectName { catalog, database, name }| (catalog, database, Some(name));
        let (by_table, by_column) = (Kind::List(RowSubject::Table), Kind::List(RowSubject::Column));
        let (kind, names, columns, filter) = match catalog_statement(text).ok()? {
            CatalogStatement::Use(name) => (Kind::Use, of_database(Some(name)), "", None),
            CatalogStatement::Describe(it) if !it.all => {
                (by_column, of_table(it.table), COLUMNS, it.column.map(ShowFilter::Like))
            }
            CatalogStatement::Show(show) => match show {
                Show::Databases { catalog, filter } => {
                    (Kind::Databases, (catalog, None, None), "Database", filter)
                }
                Show::Tables(it) => {
                    let columns = if it.full { "Name, Table_type" } else { "Name" };
                    (Kind::Tables, of_database(it.database), columns, it.filter)
                }
                Show::TableStatus { database, filter } => {
                    (by_table, of_database(database), STATUS, filter)
                }
                Show::Columns(it) => {
                    let columns = if it.full { FULL_COLUMNS } else { COLUMNS };
                    (by_column, of_table(it.table), columns, it.filter)
                }
                Show::Index { table, filter } => {
                    (Kind::List(RowSubject::IndexPart), of_table(table), INDEX, filter)
                }
                Show::Create(CreateOf::Table(name)) => {
                    (by_table, of_table(name), "Table, Create Table", None)
                }
                Show::Create(CreateOf::Database(name) | CreateOf::DatabaseIfNotExists(name)) => {
                    (by_table, of_database(Some(name)), "Database, Create Database", None)
                }
                Show::Nothing(list) if list.columns.ends_with(OF_STORED_PROGRAMS) => {
                    (Kind::EmptyList, of_database(list.database), list.columns, None)
                }
                _ => return None,
            },
            _ => return None,
        };

        let (catalog, database, table) = names;
        let place = Place::parse(place.unwrap_or_default());
        let current = place.catalog.map(AliasedCatalog::parse);
        let catalog = match current {
            Some(current) if catalog.is_none() || catalog.as_deref() == current.alias => {
                Some(current.catalog.to_owned())
            }
            _ => catalog,
        };
        let catalog = catalog.filter(|name| !name.eq_ignore_ascii_case(DEFAULT_CATALOG));
        let database = database.or_else(|| place.database.map(str::to_owned));
        Some(Self { kind, catalog, database, table, columns, filter })
    }

    /// Returns whether this is `SHOW DATABASES`.
    pub fn lists_databases(&self) -> bool {
        self.kind == Kind::Databases
    }

    /// Returns whether the statement surely asks for names only. A module's own `SHOW KEYS` or
    /// `SHOW EVENTS` may read its data.
    pub fn asks_for_names(&self) -> bool {
        matches!(
            self.kind,
            Kind::Use | Kind::Databases | Kind::Tables | Kind::List(RowSubject::Column)
        )
    }

    /// Returns whether this is about another catalog than the one in which sessions begin.
    pub fn has_catalog(&self) -> bool {
        self.catalog.is_some()
    }

    /// Answers `SHOW DATABASES` for the tables of several modules.
    pub fn databases(&self, tables: &[ModuleTable]) -> Result<Reply, Failure> {
        let inside = tables.iter().filter(|table| self.is_in_catalog(table));
        let rows = list_rows(inside, RowSubject::Table, self.columns.split(", "));
        filtered(list_columns(self.columns.split(", ")), rows, self.filter.as_ref())
    }

    /// Answers the other statements from the tables of a module. Returns `None` if the module lacks
    /// the database or the table.
    pub fn answer(&self, tables: &[ModuleTable]) -> Option<Result<Reply, Failure>> {
        let mut columns = list_columns(self.columns.split(", "));
        if self.kind == Kind::EmptyList && self.database.is_none() {
            return Some(Ok(Reply::rows(columns, Vec::new())));
        }
        let mut named = Vec::from_iter(tables.iter().filter(|table| self.is_in_database(table)));
        if let Some(name) = &self.table {
            named.retain(|table| table.relation.name.name.eq_ignore_ascii_case(name));
            if let Some(refusal) = &named.first()?.refusal {
                return Some(Err(refusal.clone()));
            }
        }

        let first = &named.first().copied()?.relation.name;
        let subject = match self.kind {
            Kind::Databases => return None,
            Kind::EmptyList => return Some(Ok(Reply::rows(columns, Vec::new()))),
            Kind::Use => {
                let place =
                    Place { catalog: first.catalog.as_deref(), database: Some(&first.schema) };
                return Some(Ok(Reply::done().with_session(SessionChange::Database(place.text()))));
            }
            Kind::Tables => {
                columns[0] = Column::text(format!("Tables_in_{}", first.schema));
                RowSubject::Table
            }
            Kind::List(subject) => subject,
        };
        let names = self.columns.split(", ").map(|name| name.trim_end_matches(":int"));
        Some(filtered(columns, list_rows(named, subject, names), self.filter.as_ref()))
    }

    /// Returns the error if no module has an answer.
    pub fn unknown(&self) -> Failure {
        match (&self.database, &self.table) {
            (None, _) => Failure::of(errors::NO_DATABASE, "No database selected"),
            (Some(database), Some(table)) => Failure::of(
                errors::NO_SUCH_TABLE,
                format!("Table '{database}.{table}' doesn't exist"),
            ),
            (Some(database), None) => {
                Failure::of(errors::UNKNOWN_DATABASE, format!("Unknown database '{database}'"))
            }
        }
    }

    /// Returns whether a table is in the database that the statement is about.
    pub fn is_in_database(&self, table: &ModuleTable) -> bool {
        let own = &table.relation.name.schema;
        self.is_in_catalog(table)
            && self.database.as_ref().is_some_and(|wanted| wanted.eq_ignore_ascii_case(own))
    }

    fn is_in_catalog(&self, table: &ModuleTable) -> bool {
        match (&self.catalog, &table.relation.name.catalog) {
            (Some(wanted), Some(own)) => wanted.eq_ignore_ascii_case(own),
            (wanted, own) => wanted == own,
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use quorate_wire::{Body, ColumnType, Relation, RelationColumn, RelationName, Value};

    use super::*;

    fn module() -> [ModuleTable; 2] {
        let relation = |name| Relation {
            name: RelationName::new("Shop", name),
            columns: ["id", "note"].map(|it| RelationColumn::new(it, ColumnType::Int)).into(),
        };
        ["carts", "orders"].map(|name| ModuleTable::new(&relation(name), None))
    }

    /// Returns the first column of the answer.
    fn ask(text: &str, place: Option<&str>) -> Option<Vec<Value>> {
        let reply = Question::of(text, place).unwrap().answer(&module())?.unwrap();
        let Body::Rows(rows) = reply.body else { return Some(Vec::new()) };
        assert!(rows.rows.iter().all(|row| row.len() == rows.columns.len()), "{text}");
        Some(rows.rows.into_iter().map(|mut row| row.remove(0)).collect())
    }

    #[test]
    fn a_description_answers_for_its_own_databases_in_any_case() {
        let names = |names: &[&str]| Some(names.iter().map(|it| Value::from(*it)).collect());
        assert_eq!(ask("/* a driver */ use shop", None), names(&[]));
        assert_eq!(ask("SHOW FULL TABLES", Some("shop")), names(&["carts", "orders"]));
        assert_eq!(ask("SHOW TABLES FROM SHOP LIKE 'o%'", None), names(&["orders"]));
        assert_eq!(ask("DESC shop.Orders", None), names(&["id", "note"]));
        assert_eq!(ask("SHOW FULL COLUMNS FROM carts LIKE 'n%'", Some("shop")), names(&["note"]));
        assert_eq!(ask("DESC default_catalog.shop.carts id", Some("lake.a")), names(&["id"]));
        assert_eq!(ask("SHOW INDEX FROM carts", Some("shop")), names(&[]));
        assert_eq!(ask("SHOW CREATE SCHEMA shop", None), names(&["Shop"]));
        assert_eq!(ask("SHOW PROCEDURE STATUS WHERE Db = 'shop'", None), names(&[]));
        assert_eq!(ask("USE shop", Some("lake.a")), None);
        assert_eq!(ask("DESC shop.other", None), None);
        assert_eq!(ask("SHOW TABLES", None), None);
    }

    #[test]
    fn other_texts_are_no_questions() {
        for text in
            ["", "ü", "USE", "SHOW LEASE a", "SHOW LOAD", "DESCEND 3", "/* c */ CREATE DATABASE d"]
        {
            assert!(Question::of(text, None).is_none(), "{text}");
        }
    }
}
