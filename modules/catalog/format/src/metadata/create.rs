//! The creation of a table from a `CreateTableRequest`.

use std::collections::BTreeMap;

use super::change::FORMAT_VERSION_DEFAULT;
use super::error::{Error, Result};
use super::json::{Json, Object, request};
use super::order::SortOrder;
use super::partition::{FIRST_FIELD_ID, PartitionSpec};
use super::properties::{RESERVED, format_version, without_default_retries};
use super::schema::Schema;
use super::table::{Numbered, Table, without_slash};

/// The properties that clients set in new tables: Parquet files are compressed with Zstandard.
const DEFAULTS: [(&str, &str); 1] = [("write.parquet.compression-codec", "zstd")];

/// A request to create a table. The numbers in it only serve to connect its parts: the table gets
/// new ones.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NewTable {
    /// The name in the namespace.
    pub name: String,
    /// The folder, if the client wants a certain one.
    pub location: Option<String>,
    /// True if the client only wants to see the document. It creates the table with a
    /// [`Commit`](super::Commit) later, and may write data before.
    pub is_staged: bool,
    /// The columns.
    pub schema: Schema,
    /// The partition spec.
    pub partition_spec: PartitionSpec,
    /// The sort order.
    pub sort_order: SortOrder,
    /// The properties. `format-version` chooses the version.
    pub properties: BTreeMap<String, String>,
}

impl NewTable {
    /// Reads a `CreateTableRequest`.
    ///
    /// # Errors
    /// Fails if the body is not such a request.
    pub fn parse(body: &[u8]) -> Result<Self> {
        let object = Object::parse(request(body)?)?;
        let partition_spec =
            object.raw("partition-spec").map(PartitionSpec::parse_new).transpose()?;
        let sort_order = object.raw("write-order").map(SortOrder::parse_new).transpose()?;
        Ok(Self {
            name: object.need("name")?,
            location: object.get("location")?,
            is_staged: object.get("stage-create")?.unwrap_or(false),
            schema: Schema::parse(object.need_raw("schema")?)?,
            partition_spec: partition_spec.unwrap_or_default(),
            sort_order: sort_order.unwrap_or_default(),
            properties: without_default_retries(object.get("properties")?.unwrap_or_default()),
        })
    }

    /// Returns the first document of the table. `location` is its folder.
    ///
    /// # Errors
    /// Fails if schema, partition spec, sort order and properties do not fit together, or need
    /// another format version.
    pub fn build(self, location: &str, uuid: &str, now_ms: i64) -> Result<Table<'static>> {
        let Self { mut schema, mut partition_spec, mut sort_order, properties, .. } = self;
        let version = format_version(&properties)?.unwrap_or(FORMAT_VERSION_DEFAULT);
        let mut table = Table::empty(version, now_ms);
        schema.check(table.format_version)?;

        let numbers = schema.renumber();
        let renumbered = |id: i32| {
            let unknown = || Error::Invalid(format!("Cannot find source column with id {id}"));
            numbers.new.get(&id).copied().ok_or_else(unknown)
        };
        schema.id = 0;
        table.last_column_id = numbers.last;
        partition_spec.id = 0;
        for (at, field) in (FIRST_FIELD_ID..).zip(&mut partition_spec.fields) {
            field.source_id = renumbered(field.source_id)?;
            field.field_id = Some(at);
            table.last_partition_id = at;
        }
        sort_order.id = i32::from(!sort_order.fields.is_empty());
        for field in &mut sort_order.fields {
            field.source_id = renumbered(field.source_id)?;
        }

        let numbered = |id, json| vec![Numbered { id, json: Json::Owned(json) }];
        table.schemas = numbered(0, schema.to_json());
        table.partition_specs = numbered(0, partition_spec.to_json());
        table.default_sort_order_id = sort_order.id;
        table.sort_orders = numbered(sort_order.id, sort_order.to_json());
        table.uuid = Some(uuid.to_owned());
        table.location = without_slash(location);
        table.properties = DEFAULTS.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        let kept = properties.into_iter().filter(|(key, _)| !RESERVED.contains(&key.as_str()));
        table.properties.extend(kept);
        table.check_properties(&table.properties)?;
        table.check_layout(&[], &[])?;
        Ok(table)
    }
}
