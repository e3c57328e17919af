//! Partition specs, section "Partitioning" of the table specification.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::additions::next_id;
use super::error::{Result, ensure};
use super::json::{Object, Output, read};
use super::schema::Index;
use super::transform::{Transform, check_single_sources, source};
use super::types::Type;

/// The number of the first partition field of a table.
pub(super) const FIRST_FIELD_ID: i32 = 1000;

/// The rule by which the files of a table are divided into partitions.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PartitionSpec {
    /// The number of the spec in its table.
    pub id: i32,
    /// The fields. An empty list means that the table has no partitions.
    pub fields: Vec<PartitionField>,
}

/// A value by which a table is partitioned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionField {
    /// The column.
    pub source_id: i32,
    /// The number of the partition field in its table. Requests can leave it out.
    pub field_id: Option<i32>,
    /// The name.
    pub name: String,
    /// The function of the column.
    pub transform: Transform,
}

impl fmt::Display for PartitionField {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { source_id, field_id, name, transform } = self;
        if let Some(id) = field_id {
            write!(f, "{id}: ")?;
        }
        write!(f, "{name}: {transform}({source_id})")
    }
}

impl PartitionSpec {
    /// Reads a spec. Its id is 0 if the text has none.
    ///
    /// # Errors
    /// Fails if the text is no spec.
    pub fn parse(text: &str) -> Result<Self> {
        let object = Object::parse(text)?;
        let id = object.get("spec-id")?.unwrap_or(0);
        Ok(Self { id, fields: Self::parse_fields(object.need_raw("fields")?)? })
    }

    /// Reads a spec of a request.
    pub(super) fn parse_new(text: &str) -> Result<Self> {
        check_single_sources(text)?;
        Self::parse(text)
    }

    /// Reads the list of fields, of which the field `partition-spec` of old documents consists.
    pub(super) fn parse_fields(text: &str) -> Result<Vec<PartitionField>> {
        let fields = read::<Vec<&serde_json::value::RawValue>>(text)?;
        let fields = fields.into_iter().map(|field| {
            let object = Object::parse(field.get())?;
            Ok(PartitionField {
                source_id: source(&object)?,
                field_id: object.get("field-id")?,
                name: object.need("name")?,
                transform: Transform::parse(&object.need::<String>("transform")?)?,
            })
        });
        fields.collect()
    }

    /// Returns the spec as JSON.
    pub(super) fn to_json(&self) -> String {
        let mut out = Output::default();
        out.open('{');
        out.field("spec-id").number(self.id);
        out.field("fields");
        self.write_fields(true, &mut out);
        out.close('}');
        out.finish()
    }

    /// Returns the list of fields as JSON, for readers of format version 1.
    pub(super) fn fields_to_json(&self) -> String {
        let mut out = Output::default();
        self.write_fields(true, &mut out);
        out.finish()
    }

    /// Returns a text that is equal for specs that divide a table alike and use the same names.
    pub(super) fn fingerprint(&self) -> String {
        let mut out = Output::default();
        self.write_fields(false, &mut out);
        out.finish()
    }

    fn write_fields(&self, with_ids: bool, out: &mut Output) {
        out.objects(&self.fields, |out, field| {
            out.field("name").string(&field.name);
            out.field("transform").string(&field.transform.to_string());
            out.field("source-id").number(field.source_id);
            if let Some(id) = field.field_id.filter(|_| with_ids) {
                out.field("field-id").number(id);
            }
        });
    }

    /// Returns the highest number of a field, or the one before the first if there are none.
    pub(super) fn last_field_id(&self) -> i32 {
        let ids = self.fields.iter().filter_map(|field| field.field_id);
        ids.max().unwrap_or(0).max(FIRST_FIELD_ID - 1)
    }

    /// Returns the number of each field by column and transform.
    pub(super) fn numbers(&self) -> impl Iterator<Item = ((i32, String), i32)> {
        let number = |field: &PartitionField| {
            field.field_id.map(|id| ((field.source_id, field.transform.to_string()), id))
        };
        self.fields.iter().filter_map(number)
    }

    /// Gives numbers to the fields that have none. Format version 1 counts from 1000 in each spec.
    /// In later versions a field keeps the number that an equal field had in `known`, by column and
    /// transform, and others continue after `last`.
    pub(super) fn number_fields(
        &mut self,
        format_version: u8,
        known: &BTreeMap<(i32, String), i32>,
        last: i32,
    ) -> Result<()> {
        let mut last = last.max(self.last_field_id());
        for (at, field) in (0..).zip(&mut self.fields) {
            if field.field_id.is_some() {
                continue;
            }
            let old = known.get(&(field.source_id, field.transform.to_string())).copied();
            field.field_id = match old {
                _ if format_version == 1 => Some(FIRST_FIELD_ID + at),
                Some(old) => Some(old),
                None => {
                    last = next_id(last)?;
                    Some(last)
                }
            };
        }
        Ok(())
    }

    /// Checks the names: each is unique and not empty, and no other column of the schema has it.
    /// Clients refuse a table that has a spec, even an old one, with such a name.
    pub(super) fn check_names(&self, index: &Index<'_>) -> Result<()> {
        let mut names = BTreeSet::new();
        for PartitionField { source_id, name, .. } in &self.fields {
            ensure(!name.is_empty(), || "Cannot use empty partition name".to_owned())?;
            ensure(names.insert(name), || {
                format!("Cannot use partition name more than once: {name}")
            })?;
            let is_taken = index.find(name).is_some_and(|column| column != *source_id);
            ensure(!is_taken || index.get(*source_id).is_none(), || {
                format!(
                    "Cannot create identity partition sourced from different field in schema: {name}"
                )
            })?;
        }
        Ok(())
    }

    /// Checks the numbers of a new spec. Format version 1 does not store them for each file, so
    /// they must be 1000, 1001 and so on.
    pub(super) fn check_ids(&self, format_version: u8) -> Result<()> {
        let mut ids = BTreeSet::new();
        for (at, field) in (FIRST_FIELD_ID..).zip(&self.fields) {
            let id = field.field_id.unwrap_or(at);
            ensure(format_version > 1 || id == at, || {
                let spec = self.fields_to_json();
                format!("Spec does not use sequential IDs that are required in v1: {spec}")
            })?;
            ensure(ids.insert(id), || format!("Cannot use partition field id twice: {field}"))?;
        }
        Ok(())
    }

    /// Checks that data can be written with the spec: that columns exist, and that their types fit.
    pub(super) fn check(&self, index: &Index<'_>) -> Result<()> {
        for field in self.fields.iter().filter(|field| field.transform != Transform::Void) {
            field.transform.check(field.source_id, index, "partition", field)?;
            for parent in index.parents(field.source_id) {
                ensure(matches!(parent.kind, Type::Struct(_)), || {
                    format!("Invalid partition field parent: {}", parent.name)
                })?;
            }
        }
        Ok(())
    }
}
