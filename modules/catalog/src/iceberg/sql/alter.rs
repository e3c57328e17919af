//! Turns the actions of `ALTER TABLE` into the updates that clients of Iceberg send.

use std::collections::BTreeMap;

use quorate_guest::Failure;
use quorate_sql::{AlterAction, ColumnDef, ColumnPosition};

use super::create::{COMMENT, LOCATION, renamed};
use super::types::{FieldIds, field, may_become};
use crate::iceberg::metadata::{Error, Field, Schema, Table};
use crate::shared::refusal;

/// The changes of a table by one statement.
struct Changes<'t> {
    /// The name of the table, for messages.
    table: &'t str,
    /// The schema after the actions so far.
    schema: Schema,
    ids: FieldIds,
    properties: BTreeMap<String, String>,
    location: Option<String>,
}

/// Returns the body of a `CommitTableRequest` with the updates that the actions stand for. The
/// caller ensures that `document` is still the current one when the updates take effect.
///
/// # Errors
/// Fails if an action does not fit the table, or is not supported for Iceberg tables.
pub fn request(
    table: &str,
    document: &Table<'_>,
    actions: &[AlterAction],
) -> Result<String, Failure> {
    let schema = document.schema().map_err(broken)?;
    let ids = FieldIds { last: document.last_column_id };
    let (properties, location) = (BTreeMap::new(), None);
    let mut changes = Changes { table, schema: schema.clone(), ids, properties, location };
    actions.iter().try_for_each(|action| changes.apply(action))?;

    let mut updates = Vec::new();
    if changes.schema != schema {
        updates.push(format!(r#"{{"action":"add-schema","schema":{}}}"#, changes.schema.to_json()));
        updates.push(r#"{"action":"set-current-schema","schema-id":-1}"#.to_owned());
    }
    if !changes.properties.is_empty() {
        let set = json(&changes.properties);
        updates.push(format!(r#"{{"action":"set-properties","updates":{set}}}"#));
    }
    if let Some(location) = &changes.location {
        updates.push(format!(r#"{{"action":"set-location","location":{}}}"#, json(location)));
    }
    Ok(format!(r#"{{"requirements":[],"updates":[{}]}}"#, updates.join(",")))
}

fn json(value: &impl serde_core::Serialize) -> String {
    serde_json::to_string(value).expect("texts and maps of texts can be written")
}

fn broken(error: Error) -> Failure {
    refusal::invalid(error.message())
}

impl Changes<'_> {
    fn apply(&mut self, action: &AlterAction) -> Result<(), Failure> {
        match action {
            AlterAction::AddColumn { column, position } => self.add(column, position.as_ref()),
            AlterAction::AddColumns(columns) => {
                columns.iter().try_for_each(|column| self.add(column, None))
            }
            AlterAction::DropColumn(name) => self.drop(name),
            AlterAction::ModifyColumn { column, position } => {
                self.modify(column, position.as_ref())
            }
            AlterAction::ModifyColumnComment { name, comment } => {
                let at = self.position(name)?;
                self.schema.fields[at].doc = Some(comment.clone()).filter(|text| !text.is_empty());
                Ok(())
            }
            AlterAction::RenameColumn { from, to } => {
                let at = self.position(from)?;
                self.check_free(to, Some(at))?;
                self.schema.fields[at].name.clone_from(to);
                Ok(())
            }
            AlterAction::SetProperties(properties) => {
                for property in properties {
                    match property.key.as_str() {
                        LOCATION => self.location = Some(property.value.clone()),
                        _ => self.properties.extend([renamed(property)]),
                    }
                }
                Ok(())
            }
            AlterAction::SetComment(comment) => {
                self.properties.insert(COMMENT.to_owned(), comment.clone());
                Ok(())
            }
            AlterAction::Rename(_) => {
                Err(refusal::invalid("RENAME must be the only action of an ALTER TABLE"))
            }
            other => Err(super::unsupported(&format!("ALTER TABLE .. {other}"))),
        }
    }

    fn position(&self, name: &str) -> Result<usize, Failure> {
        let is = |field: &Field| field.name.eq_ignore_ascii_case(name);
        let found = self.schema.fields.iter().position(is);
        found.ok_or_else(|| refusal::unknown_column(name, self.table))
    }

    /// Fails if another column than the one at `own` has this name.
    fn check_free(&self, name: &str, own: Option<usize>) -> Result<(), Failure> {
        match self.position(name) {
            Ok(at) if Some(at) != own => Err(refusal::duplicate_column(name)),
            _ => Ok(()),
        }
    }

    fn add(&mut self, column: &ColumnDef, place: Option<&ColumnPosition>) -> Result<(), Failure> {
        self.check_free(&column.name, None)?;
        let new = field(column, &mut self.ids)?;
        if new.required {
            let name = &column.name;
            let message = format!("Can not add column[{name}] with NOT NULL: older rows have none");
            return Err(refusal::invalid(message));
        }
        self.schema.fields.push(new);
        self.move_to(self.schema.fields.len() - 1, place)
    }

    fn drop(&mut self, name: &str) -> Result<(), Failure> {
        let at = self.position(name).map_err(|_| refusal::nothing_to_drop(name))?;
        if self.schema.fields.len() == 1 {
            return Err(refusal::last_column());
        }
        let old = self.schema.fields.remove(at);
        if self.schema.identifier_field_ids.contains(&old.id) {
            let message = format!("Can not drop column[{name}]: it belongs to the primary key");
            return Err(refusal::invalid(message));
        }
        Ok(())
    }

    /// Changes type, comment and position. As in StarRocks, a column without `NOT NULL` can be
    /// null.
    fn modify(&mut self, column: &ColumnDef, to: Option<&ColumnPosition>) -> Result<(), Failure> {
        let at = self.position(&column.name)?;
        let name = &column.name;
        let new = field(column, &mut self.ids)?;
        let old = &mut self.schema.fields[at];
        if new.required && !old.required {
            let message = format!("Can not change column[{name}] from nullable to non-nullable");
            return Err(refusal::invalid(message));
        }
        // Several types of Iceberg are one in StarRocks. The column keeps the one that it has.
        let (from, to_type) = (old.kind.sql(), new.kind.sql());
        if from != to_type {
            if !may_become(&old.kind, &new.kind) {
                return Err(refusal::invalid(format!("Can not change {from} to {to_type}")));
            }
            old.kind = new.kind;
        }
        old.required &= new.required || self.schema.identifier_field_ids.contains(&old.id);
        old.doc = new.doc.or_else(|| old.doc.take().filter(|_| column.comment.is_none()));
        self.move_to(at, to)
    }

    /// Moves the column at `from`.
    fn move_to(&mut self, from: usize, place: Option<&ColumnPosition>) -> Result<(), Failure> {
        let Some(place) = place else { return Ok(()) };
        let column = self.schema.fields.remove(from);
        let at = match place {
            ColumnPosition::First => 0,
            ColumnPosition::After(name) => self.position(name)? + 1,
        };
        self.schema.fields.insert(at, column);
        Ok(())
    }
}
