//! `SHOW CREATE` and the columns of tables and views for `DESC`.

use quorate_guest::{Evaluation, Failure, errors};
use quorate_sql::{CreateOf, DatabaseName, ObjectName, Property, quote_ident, quote_string};

use super::create::{COMMENT, LOCATION};
use super::{Found, Lake};
use crate::iceberg::metadata::View;
use crate::iceberg::model::{Kind, Properties};
use crate::shared::grants::Securable;
use crate::shared::refusal;
use crate::starrocks::command::Command;
use crate::starrocks::query::{Answer, CHARSET, COLLATION, is_information_schema};

/// The property in `CREATE TABLE` that chooses the version of the table's format.
const FORMAT: &str = "format-version";
/// The dialect in which a view is shown, if it has several.
const DIALECT: &str = "starrocks";

impl Lake<'_> {
    /// Answers `SHOW CREATE` for a database, table or view of the catalog. Returns `None` for a
    /// relation of information_schema.
    ///
    /// # Errors
    /// Fails if there is no such object.
    pub fn show_create(&self, of: &CreateOf) -> Result<Option<Evaluation<Command>>, Failure> {
        let (name, wanted) = match of {
            CreateOf::Database(name) => return self.show_database(name).map(Some),
            CreateOf::Catalog(name) => return Err(refusal::unknown_catalog(name)),
            CreateOf::Table(name) => (name, None),
            CreateOf::View(name) => (name, Some(Kind::View)),
        };
        if is_information_schema(&self.database_name(name.database.as_deref())?) {
            return Ok(None);
        }
        let found = self.find(name)?;
        match found.object.kind {
            Kind::View => self.show_view(&found).map(Some),
            Kind::Table if wanted.is_none() => {
                let mut answer = Answer::new(["Table", "Create Table"]);
                answer.push(vec![found.object.name.as_str().into(), table_text(&found).into()]);
                answer.reply(None).map(Evaluation::Reply).map(Some)
            }
            Kind::Table => Err(refusal::wrong_object(&name.name, "VIEW")),
        }
    }

    fn show_database(&self, name: &DatabaseName) -> Result<Evaluation<Command>, Failure> {
        let mut text = format!("CREATE DATABASE {}", quote_ident(&name.name));
        if !is_information_schema(&name.name) {
            let namespace = self.namespace(Some(&name.name))?;
            let on = Securable::database(self.warehouse.id, namespace.id);
            self.scope.access().check_seen(on, &name.name)?;
            text.push_str(&properties_text(&namespace.properties));
        }
        let mut answer = Answer::new(["Database", "Create Database"]);
        answer.push(vec![name.name.as_str().into(), text.into()]);
        answer.reply(None).map(Evaluation::Reply)
    }

    /// Shows the query of a view. It is only in the metadata document.
    fn show_view(
        &self,
        Found { object, definition }: &Found,
    ) -> Result<Evaluation<Command>, Failure> {
        let location = &object.metadata.location;
        let mut documents = self.scope.documents.iter();
        let Some(read) = documents.find(|document| document.location == *location) else {
            return Ok(Evaluation::Read(vec![location.clone()]));
        };
        let unreadable = |why: &str| {
            let message = format!("The metadata file of the view is {why}: {location}");
            Failure::of(errors::NOT_FOUND, message)
        };
        let content = read.content.as_deref().ok_or_else(|| unreadable("gone"))?;
        let version = View::parse(content).and_then(|view| view.current_version());
        let mut queries = version.map_err(|_| unreadable("damaged"))?.queries;
        let query = queries.remove(DIALECT).or_else(|| queries.into_values().next());
        let columns: Vec<_> = definition.columns.iter().map(|c| quote_ident(&c.name)).collect();
        let text = format!(
            "CREATE VIEW {} ({})\nAS {};",
            quote_ident(&object.name),
            columns.join(", "),
            query.unwrap_or_default()
        );
        let mut answer =
            Answer::new(["View", "Create View", "character_set_client", "collation_connection"]);
        let row = vec![object.name.as_str().into(), text.into(), CHARSET.into(), COLLATION.into()];
        answer.push(row);
        Ok(Evaluation::Reply(answer.reply(None)?))
    }

    /// Returns the table or view that `DESC` or `SHOW COLUMNS` names, or `None` for a relation of
    /// information_schema.
    ///
    /// # Errors
    /// Fails if there is no such table or view.
    pub fn described(&self, name: &ObjectName) -> Result<Option<Found>, Failure> {
        match is_information_schema(&self.database_name(name.database.as_deref())?) {
            true => Ok(None),
            false => self.find(name).map(Some),
        }
    }
}

/// Returns the statement that creates a table with the same definition.
fn table_text(Found { object, definition }: &Found) -> String {
    let columns = definition.columns.iter().map(|column| {
        let null = if column.required { "NOT NULL" } else { "NULL" };
        let comment = quote_string(column.comment.as_deref().unwrap_or_default());
        format!("  {} {} {null} COMMENT {comment}", quote_ident(&column.name), column.sql_type)
    });
    let columns = columns.collect::<Vec<_>>().join(",\n");
    let mut text =
        format!("CREATE TABLE {} (\n{columns}\n) ENGINE=ICEBERG ", quote_ident(&object.name));
    let mut properties = definition.properties.clone();
    if let Some(comment) = properties.remove(COMMENT) {
        text.push_str(&format!("\nCOMMENT {}", quote_string(&comment)));
    }
    if !definition.partition.is_empty() {
        text.push_str(&format!("\nPARTITION BY {}", definition.partition));
    }
    if !definition.sort.is_empty() {
        text.push_str(&format!("\nORDER BY ({})", definition.sort));
    }
    properties.insert(LOCATION.to_owned(), object.location.clone());
    properties.insert(FORMAT.to_owned(), object.format.to_string());
    text.push_str(&properties_text(&properties));
    text.push(';');
    text
}

fn properties_text(properties: &Properties) -> String {
    if properties.is_empty() {
        return String::new();
    }
    let property = |(key, value): (&String, &String)| {
        Property { key: key.clone(), value: value.clone() }.to_string()
    };
    let lines: Vec<_> = properties.iter().map(property).collect();
    format!("\nPROPERTIES (\n{}\n)", lines.join(",\n"))
}
