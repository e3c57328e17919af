//! The answers of `SHOW CREATE`.

use quorate_guest::{Failure, Reply};
use quorate_sql::{CreateOf, Property, quote_ident};

use super::answer::Answer;
use super::relations::{self, Relation};
use super::{CHARSET, COLLATION};
use crate::shared::refusal;

/// Answers with the statement that creates a database.
pub fn database(name: &str, properties: &[Property]) -> Result<Reply, Failure> {
    let text = format!("CREATE DATABASE {}{}", quote_ident(name), properties_text(properties));
    one_row(&[("Database", name), ("Create Database", &text)])
}

/// Answers with the statement that creates a table.
pub fn table(name: &str, text: &str) -> Result<Reply, Failure> {
    one_row(&[("Table", name), ("Create Table", text)])
}

/// Answers with the statement that creates a view.
pub fn view(name: &str, text: &str) -> Result<Reply, Failure> {
    one_row(&[
        ("View", name),
        ("Create View", text),
        ("character_set_client", CHARSET),
        ("collation_connection", COLLATION),
    ])
}

/// Answers a statement that names a relation of information_schema, which counts as a table.
pub fn relation(of: &CreateOf, relation: &Relation) -> Result<Reply, Failure> {
    if let CreateOf::View(name) = of {
        return Err(refusal::wrong_object(&name.name, "VIEW"));
    }
    let columns = relation.columns.iter().map(|(name, column_type)| {
        format!("  {} {} NULL COMMENT \"\"", quote_ident(name), relations::data_type(*column_type))
    });
    let (name, columns) = (quote_ident(relation.name), columns.collect::<Vec<_>>().join(",\n"));
    table(relation.name, &format!("CREATE TABLE {name} (\n{columns}\n) ENGINE=SCHEMA ;"))
}

/// Returns the clause `PROPERTIES` on new lines, or nothing if there are none.
pub fn properties_text(properties: &[Property]) -> String {
    if properties.is_empty() {
        return String::new();
    }
    let lines: Vec<_> = properties.iter().map(Property::to_string).collect();
    format!("\nPROPERTIES (\n{}\n)", lines.join(",\n"))
}

/// Answers with one row, given as the names and values of its columns.
pub fn one_row(cells: &[(&str, &str)]) -> Result<Reply, Failure> {
    let mut answer = Answer::new(cells.iter().map(|(name, _)| *name));
    answer.push(cells.iter().map(|(_, value)| (*value).into()).collect());
    answer.reply(None)
}
