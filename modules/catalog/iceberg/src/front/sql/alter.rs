//! Turns the actions of `ALTER TABLE` into the updates that clients of Iceberg send.
//!
//! `write.rs` calls [`request`] with the table's metadata (*document*), and commits the result as
//! it would a client's request. For example, `ADD COLUMN note STRING` becomes the updates
//! `add-schema` and `set-current-schema`. The actions first change a copy of schema and properties,
//! and the updates are the difference. `duties.rs` checks a new schema against the rest of the
//! table, and `warnings.rs` knows which engines fail after a change.
//!
//! A *path* is a column or nested field with its full name. A field has two defaults: `INITIAL` for
//! rows in older files, and `WRITE` for new rows. `broken` turns an error in metadata into a
//! refusal.

use quorate_guest::Failure;
use quorate_sql::{
    AlterAction, ColumnDef, ColumnPosition, DefaultValue, Literal, Property, UnsetProperties,
};

use super::defaults::{self, INITIAL, WRITE};
use super::properties::{self, LOCATION};
use super::types::{self, Fields};
use super::{broken, definition, json_text, paths, unsupported, unsupported_but, unwritable};
use crate::format::metadata::properties::{
    COMMENT, FORMAT_VERSION, check_columns, format_version, governs_encryption,
};
use crate::format::metadata::{Schema, Table};
use crate::shared::refusal;
use crate::state::maintenance::settings::SWITCH;
use crate::state::model::Properties;
use crate::state::rules::is_removal;

mod duties;
mod warnings;

/// The changes of a table by one statement.
struct Changes<'t> {
    /// The name of the table, for messages.
    table: &'t str,
    /// The table before the statement.
    document: &'t Table<'t>,
    /// The schema after the actions so far.
    schema: Schema,
    /// Gives ids to new fields.
    fields: Fields,
    /// All properties. Those that name a column use the name that it has in `settled`.
    properties: Properties,
    /// The schema at the last call of `settle`, which adapts the properties to renamed and dropped
    /// columns.
    settled: Schema,
    /// The new location, if an action sets one.
    location: Option<String>,
}

/// Returns the body of a `CommitTableRequest` for the actions, and the warnings for the user.
///
/// The body needs no requirements: the command names the `version` of `document`, and if an engine
/// was faster, the statement is evaluated again. The body has that version too, so that the same
/// statement on a later version does not count as a repeated request.
///
/// # Errors
/// Fails if an action does not fit the table, or is not supported for Iceberg tables, or if engines
/// would then read wrong rows or none.
pub fn request(
    table: &str,
    (document, version): (&Table<'_>, u64),
    actions: &[AlterAction],
) -> Result<(String, Vec<String>), Failure> {
    let schema = document.schema().map_err(broken)?;
    let ids = paths::all(&schema.fields).into_iter().map(|path| path.id);
    let last = ids.fold(document.last_column_id, i32::max);
    let format_version = stated_version(actions)?.unwrap_or(document.format_version);

    let mut changes = Changes {
        table,
        document,
        schema: schema.clone(),
        fields: Fields { last, format_version },
        properties: document.properties.clone(),
        settled: schema.clone(),
        location: None,
    };
    actions.iter().try_for_each(|action| changes.apply(action))?;
    changes.settle()?;

    let mut warnings = warnings::of(document, &schema, &changes.schema, format_version);
    warnings.extend(warnings::of_names(document, &schema, &changes.schema)?);
    // Warn about clients that can no longer write to the table. If the partition spec or sort order
    // cannot be parsed, the change goes on without these warnings.
    let obstacles = unwritable::of_change(document, format_version, &changes.properties);
    warnings.extend(obstacles.unwrap_or_default());

    let mut updates = Vec::new();
    let mut update = |action: &str, field: &str, json: String| {
        updates.push(format!(r#"{{"action":"{action}","{field}":{json}}}"#));
    };
    if format_version != document.format_version {
        update("upgrade-format-version", FORMAT_VERSION, format_version.to_string());
    }
    if changes.schema != schema {
        update("add-schema", "schema", changes.schema.to_json());
        // The id -1 means the schema that this commit has added.
        update("set-current-schema", "schema-id", "-1".to_owned());
    }

    let old = &document.properties;
    let mut new = changes.properties;
    let removed: Vec<_> = old.keys().filter(|name| !new.contains_key(*name)).collect();
    if !removed.is_empty() {
        update("remove-properties", "removals", json_text(&removed));
    }

    // Unchanged properties are left out, except for `maintenance` (`SWITCH`). Earlier releases let
    // anybody store `on` there, so a stored `on` may take effect only once it is set again.
    let sets_switch = actions.iter().any(|action| {
        matches!(action, AlterAction::SetProperties(set) if set.iter().any(|new| new.key == SWITCH))
    });
    new.retain(|name, value| old.get(name) != Some(value) || sets_switch && name == SWITCH);
    if !new.is_empty() {
        update("set-properties", "updates", json_text(&new));
    }

    if let Some(location) = &changes.location {
        update("set-location", LOCATION, json_text(location));
    }

    let updates = updates.join(",");
    Ok((format!(r#"{{"version":{version},"requirements":[],"updates":[{updates}]}}"#), warnings))
}

/// Returns the body that removes properties, in the form of [`request`].
pub(super) fn removal(
    (document, version): (&Table<'_>, u64),
    unset: &UnsetProperties,
) -> Result<String, Failure> {
    // Some properties have another name in StarRocks than in Iceberg.
    let names: Vec<_> = unset.keys.iter().map(|key| properties::renamed(key)).collect();
    for name in &names {
        if [LOCATION, FORMAT_VERSION].contains(name)
            || governs_encryption(name, &document.properties)
        {
            return Err(unsupported_but(&format!("UNSET of '{name}'"), "the files depend on it"));
        }
        if !unset.if_exists && !document.properties.contains_key(*name) {
            return Err(refusal::invalid(format!(
                "The table has no property '{name}'. See SHOW CREATE TABLE, or add IF EXISTS"
            )));
        }
    }

    let update = format!(r#"{{"action":"remove-properties","removals":{}}}"#, json_text(&names));
    Ok(format!(r#"{{"version":{version},"requirements":[],"updates":[{update}]}}"#))
}

/// Returns the names that the actions give to columns.
pub fn new_names(actions: &[AlterAction]) -> Vec<&str> {
    let names = actions.iter().flat_map(|action| match action {
        AlterAction::AddColumn { column, .. } => vec![&*column.name],
        AlterAction::AddColumns(columns) => columns.iter().map(|column| &*column.name).collect(),
        AlterAction::RenameColumn { to, .. } => vec![to.as_str()],
        _ => Vec::new(),
    });
    names.collect()
}

/// Returns the version of the format that the actions set. It holds for all of them.
fn stated_version(actions: &[AlterAction]) -> Result<Option<u8>, Failure> {
    let set = actions.iter().flat_map(|action| match action {
        AlterAction::SetProperties(properties) => &properties[..],
        _ => &[],
    });
    format_version(&properties::stated(set)).map_err(broken)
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
                types::check_name(to)?;
                self.check_free(to, Some(at))?;
                self.schema.fields[at].name.clone_from(to);
                Ok(())
            }
            AlterAction::SetProperties(properties) => self.set(properties),
            AlterAction::SetComment(comment) => {
                self.properties.insert(COMMENT.to_owned(), comment.clone());
                Ok(())
            }
            AlterAction::Rename(_) => {
                Err(refusal::invalid("RENAME must be the only action of an ALTER TABLE"))
            }
            other => Err(unsupported(&format!("ALTER TABLE .. {other}"))),
        }
    }

    /// Checks the changes of columns since the last call, and lets the properties follow them.
    fn settle(&mut self) -> Result<(), Failure> {
        if self.schema != self.settled {
            duties::fulfil(self.document, &self.settled, &self.schema, &mut self.properties)?;
            self.settled = self.schema.clone();
        }
        Ok(())
    }

    /// Sets properties. A property that names a column must use the name that the column has after
    /// the earlier actions of the statement.
    fn set(&mut self, stated: &[Property]) -> Result<(), Failure> {
        self.settle()?;
        let mut set = properties::stated(stated);
        // Some properties name columns, which must exist.
        check_columns(&set, &self.schema, self.fields.last).map_err(broken)?;

        let is_changed =
            |(name, value): &(&String, &String)| self.properties.get(*name) != Some(value);
        let mut changed = set.iter().filter(is_changed).map(|(name, _)| name);
        if let Some(name) = changed.find(|name| governs_encryption(name, &self.properties)) {
            return Err(unsupported_but(&format!("a change of '{name}'"), "files keep their keys"));
        }

        self.location = set.remove(LOCATION).or(self.location.take());
        if set.remove(FORMAT_VERSION).is_some() {
            // A stored property with this name would contradict the table.
            self.properties.remove(FORMAT_VERSION);
        }
        for (name, value) in set {
            match is_removal(&name, &value) {
                true => self.properties.remove(&name),
                false => self.properties.insert(name, value),
            };
        }
        Ok(())
    }

    fn position(&self, name: &str) -> Result<usize, Failure> {
        paths::position(self.schema.fields.iter().map(|field| &*field.name), name, self.table)
    }

    /// Returns the positions of the columns with this name, in any case.
    fn alike(&self, name: &str) -> impl Iterator<Item = usize> {
        let fields = self.schema.fields.iter().enumerate();
        fields.filter(move |(_, field)| paths::is_alike(&field.name, name)).map(|(at, _)| at)
    }

    /// Fails if another column than the one at `own` has this name.
    fn check_free(&self, name: &str, own: Option<usize>) -> Result<(), Failure> {
        match self.alike(name).any(|at| Some(at) != own) {
            true => Err(refusal::duplicate_column(name)),
            false => Ok(()),
        }
    }

    fn add(&mut self, column: &ColumnDef, place: Option<&ColumnPosition>) -> Result<(), Failure> {
        self.check_free(&column.name, None)?;
        let new = self.fields.column(column)?;
        // `Literal::Null` means that the field has no such default.
        if new.required && defaults::get(&new, INITIAL) == Some(Literal::Null) {
            return Err(refusal::invalid(format!(
                "Can not add column[{}] with NOT NULL and without DEFAULT: older rows have none",
                column.name
            )));
        }
        self.schema.fields.push(new);
        self.move_to(self.schema.fields.len() - 1, place)
    }

    fn drop(&mut self, name: &str) -> Result<(), Failure> {
        if self.alike(name).next().is_none() {
            return Err(refusal::nothing_to_drop(name));
        }
        let at = self.position(name)?;
        if self.schema.fields.len() == 1 {
            return Err(refusal::last_column());
        }
        self.schema.fields.remove(at);
        Ok(())
    }

    /// Changes type, default, comment and position. As in StarRocks, a column without `NOT NULL`
    /// can be null.
    fn modify(&mut self, column: &ColumnDef, to: Option<&ColumnPosition>) -> Result<(), Failure> {
        types::check_attributes(column)?;
        let name = &column.name;
        let at = self.position(name)?;
        let refuse =
            |what: &str| Err(refusal::invalid(format!("Can not change column[{name}] {what}")));

        // This type is only compared with the old one. Nested fields keep their ids, so a copy of
        // the counter serves, and no id is used up.
        let kind = Fields { last: 0, ..self.fields }.kind(&column.data_type)?;

        let column_paths = paths::all(&self.schema.fields[at..=at]);
        let is_key =
            column_paths.iter().any(|path| self.schema.identifier_field_ids.contains(&path.id));
        let old = &mut self.schema.fields[at];
        match column.nullable {
            Some(false) if !old.required => return refuse("from nullable to non-nullable"),
            Some(true) if is_key => return refuse("to nullable: it belongs to the primary key"),
            nullable => old.required &= nullable == Some(false) || is_key,
        }

        // `is_named` also accepts the coarser type that `DESC` shows for the column.
        if !types::is_named(&old.kind, &kind) {
            if !types::may_become(&old.kind, &kind) {
                let (from, to) = (definition::type_text(&old.kind), definition::type_text(&kind));
                return Err(refusal::invalid(format!("Can not change {from} to {to}")));
            }
            old.kind = kind;
        }

        if let Some(default) = &column.default {
            let (write, initial) = defaults::stated(default, self.fields.format_version)?;
            let mut stated = old.clone();
            defaults::set(&mut stated, INITIAL, initial)?;
            let is_stated = matches!(default, DefaultValue::WithInitial(..));
            if is_stated && defaults::get(&stated, INITIAL) != defaults::get(old, INITIAL) {
                return refuse("to another INITIAL: that would change older rows");
            }
            defaults::set(old, WRITE, write)?;
        }

        if let Some(comment) = &column.comment {
            old.doc = Some(comment.clone()).filter(|text| !text.is_empty());
        }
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
