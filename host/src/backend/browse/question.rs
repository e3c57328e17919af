//! Recognises the statements about databases and tables, and answers them from a description. The
//! answers have the columns of the catalog's.

use std::collections::BTreeMap;

use quorate_sql::{
    AliasedCatalog, CatalogStatement, DataType, DatabaseName, ObjectName, Show, ShowFilter,
    catalog_statement,
};
use quorate_wire::{
    Column, DEFAULT_CATALOG, Description, Failure, Place, Relation, RelationColumn, Reply,
    SessionChange, Value, errors,
};

use crate::session::filtered;

/// The beginnings of the statements and of comments. Other texts are not parsed.
const BEGINNINGS: [&str; 6] = ["USE", "SHOW", "DESC", "/*", "--", "#"];
/// Maximum length of such a statement, in bytes. Longer texts only go to the module.
const TEXT_BYTES_MAX: usize = 16 << 10;

/// A statement about databases or tables, with the names of its session filled in.
pub struct Question {
    kind: Kind,
    /// `None` for the catalog in which sessions begin.
    catalog: Option<String>,
    database: Option<String>,
    /// `FULL`: more columns.
    is_full: bool,
    filter: Option<ShowFilter>,
}

enum Kind {
    Use,
    Databases,
    Tables,
    /// The columns of this table, and the word for a column that is not part of a key.
    Columns(String, &'static str),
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
        let of_database = |name: DatabaseName| (name.catalog, Some(name.name));
        let of_table = |ObjectName { catalog, database, name }, no_key| {
            (Kind::Columns(name, no_key), (catalog, database))
        };
        let ((kind, (catalog, database)), is_full, filter) = match catalog_statement(text).ok()? {
            CatalogStatement::Use(name) => ((Kind::Use, of_database(name)), false, None),
            CatalogStatement::Show(Show::Databases { catalog, filter }) => {
                ((Kind::Databases, (catalog, None)), false, filter)
            }
            CatalogStatement::Show(Show::Tables(show)) => {
                let names = show.database.map(of_database).unwrap_or_default();
                ((Kind::Tables, names), show.full, show.filter)
            }
            CatalogStatement::Show(Show::Columns(show)) => {
                (of_table(show.table, "NO"), show.full, show.filter)
            }
            CatalogStatement::Describe(describe) if !describe.all => {
                (of_table(describe.table, "false"), false, describe.column.map(ShowFilter::Like))
            }
            _ => return None,
        };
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
        Some(Self { kind, catalog, database, is_full, filter })
    }

    /// Returns whether this is `SHOW DATABASES`.
    pub fn lists_databases(&self) -> bool {
        matches!(self.kind, Kind::Databases)
    }

    /// Returns whether this is about another catalog than the one in which sessions begin.
    pub fn has_catalog(&self) -> bool {
        self.catalog.is_some()
    }

    /// Answers `SHOW DATABASES` for several modules.
    pub fn databases<'d>(
        &self,
        modules: impl IntoIterator<Item = &'d Description>,
    ) -> Result<Reply, Failure> {
        let relations = modules.into_iter().flat_map(|module| &module.relations);
        let names = relations.filter(|it| self.is_in_catalog(it)).map(|it| &it.name.schema);
        let names: BTreeMap<_, _> = names.map(|name| (name.to_ascii_lowercase(), name)).collect();
        let rows = names.into_values().map(|name| vec![name.as_str().into()]).collect();
        filtered(vec![Column::text("Database")], rows, self.filter.as_ref())
    }

    /// Answers the other statements. Returns `None` if the module lacks the database or the table.
    pub fn answer(&self, module: &Description) -> Option<Result<Reply, Failure>> {
        let database = self.database.as_deref()?;
        let is_inside = |it: &&Relation| {
            self.is_in_catalog(it) && it.name.schema.eq_ignore_ascii_case(database)
        };
        let mut relations: Vec<_> = module.relations.iter().filter(is_inside).collect();
        relations.sort_by_key(|it| it.name.name.to_ascii_lowercase());
        let first = &relations.first()?.name;
        let (names, rows) = match &self.kind {
            Kind::Databases => return None,
            Kind::Use => {
                let place =
                    Place { catalog: first.catalog.as_deref(), database: Some(&first.schema) };
                return Some(Ok(Reply::done().with_session(SessionChange::Database(place.text()))));
            }
            Kind::Tables => {
                let mut names = vec![Column::text(format!("Tables_in_{}", first.schema))];
                names.extend(self.is_full.then(|| Column::text("Table_type")));
                let row = |it: &&Relation| {
                    let mut row = vec![Value::from(it.name.name.as_str())];
                    row.extend(self.is_full.then(|| Value::from("SYSTEM VIEW")));
                    row
                };
                (names, relations.iter().map(row).collect())
            }
            Kind::Columns(table, no_key) => {
                let found = relations.iter().find(|it| it.name.name.eq_ignore_ascii_case(table))?;
                let names = match self.is_full {
                    true => "Field Type Collation Null Key Default Extra Privileges Comment",
                    false => "Field Type Null Key Default Extra",
                };
                let rows = found.columns.iter().map(|column| self.row(column, no_key));
                (names.split(' ').map(Column::text).collect(), rows.collect())
            }
        };
        Some(filtered(names, rows, self.filter.as_ref()))
    }

    /// Returns the error if no module has an answer.
    pub fn unknown(&self) -> Failure {
        let Some(database) = &self.database else {
            return Failure::of(errors::NO_DATABASE, "No database selected");
        };
        match &self.kind {
            Kind::Columns(table, _) => Failure::of(
                errors::NO_SUCH_TABLE,
                format!("Table '{database}.{table}' doesn't exist"),
            ),
            _ => Failure::of(errors::UNKNOWN_DATABASE, format!("Unknown database '{database}'")),
        }
    }

    fn is_in_catalog(&self, relation: &Relation) -> bool {
        match (&self.catalog, &relation.name.catalog) {
            (Some(wanted), Some(own)) => wanted.eq_ignore_ascii_case(own),
            (wanted, own) => wanted == own,
        }
    }

    fn row(&self, column: &RelationColumn, no_key: &str) -> Vec<Value> {
        let (name, data_type) =
            (column.name.as_str(), DataType::from(column.column_type).to_string());
        let mut row = vec![
            name.into(),
            data_type.into(),
            "YES".into(),
            no_key.into(),
            Value::Null,
            "".into(),
        ];
        if self.is_full {
            row.insert(2, "".into());
            row.extend([Value::from(""), Value::from("")]);
        }
        row
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use quorate_wire::{Body, ColumnType, RelationName};

    use super::*;

    fn module() -> Description {
        let relation = |name| Relation {
            name: RelationName::new("Shop", name),
            columns: ["id", "note"].map(|it| RelationColumn::new(it, ColumnType::Int)).into(),
        };
        let relations = vec![relation("orders"), relation("carts")];
        Description { relations, ..Description::new("shop", "1.0.0", 1) }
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
        assert_eq!(ask("USE shop", Some("lake.a")), None);
        assert_eq!(ask("DESC shop.other", None), None);
        assert_eq!(ask("SHOW TABLES", None), None);
    }

    #[test]
    fn other_texts_are_no_questions() {
        for text in ["", "ü", "USE", "SHOW LEASE a", "DESCEND 3", "/* c */ CREATE DATABASE d"] {
            assert!(Question::of(text, None).is_none(), "{text}");
        }
    }
}
