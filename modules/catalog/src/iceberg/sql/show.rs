//! `SHOW CREATE`.

use quorate_guest::{Evaluation, Failure, Reply, errors};
use quorate_sql::{CreateOf, Property, quote_ident, quote_string};

use super::create::{COMMENT, LOCATION};
use super::{Found, Lake};
use crate::iceberg::command::Command;
use crate::iceberg::metadata::View;
use crate::iceberg::model::{Kind, Properties};
use crate::shared::grants::Securable;
use crate::shared::names::is_information_schema;
use crate::shared::refusal;
use crate::shared::sql::show;

/// The property in `CREATE TABLE` that chooses the version of the table's format.
const FORMAT: &str = "format-version";
/// The dialect in which a view is shown, if it has several.
const DIALECT: &str = "starrocks";

impl Lake<'_> {
    /// Answers `SHOW CREATE` for the catalog, or for a database, table or view in it.
    pub(super) fn show_create(&self, of: &CreateOf) -> Result<Evaluation<Command>, Failure> {
        let name = match of {
            CreateOf::Catalog(_) => return self.show_catalog().map(Evaluation::Reply),
            CreateOf::Database(name) => {
                return self.show_database(&name.name).map(Evaluation::Reply);
            }
            CreateOf::Table(name) | CreateOf::View(name) => name,
        };
        if let Some(relation) = self.system_relation(name)? {
            return show::relation(of, relation).map(Evaluation::Reply);
        }
        let found = self.find(name)?;
        match found.object.kind {
            Kind::View => self.show_view(&found),
            Kind::Table if matches!(of, CreateOf::Table(_)) => {
                show::table(&found.object.name, &table_text(&found)).map(Evaluation::Reply)
            }
            Kind::Table => Err(refusal::wrong_object(&name.name, "VIEW")),
        }
    }

    fn show_database(&self, name: &str) -> Result<Reply, Failure> {
        if is_information_schema(name) {
            return show::database(name, &[]);
        }
        let namespace = self.namespace(Some(name))?;
        let on = Securable::database(self.warehouse.id, namespace.id);
        self.scope.access().check_seen(on, name)?;
        show::database(name, &listed(namespace.properties))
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
        show::view(&object.name, &text).map(Evaluation::Reply)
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
    text.push_str(&show::properties_text(&listed(properties)));
    text.push(';');
    text
}

fn listed(properties: Properties) -> Vec<Property> {
    properties.into_iter().map(|(key, value)| Property { key, value }).collect()
}
