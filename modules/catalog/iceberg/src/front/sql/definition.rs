//! Turns the metadata document of a table into the statement that creates such a table. It is the
//! reverse of [`create`]. Texts of the document only become names and constants of a syntax tree,
//! which are quoted when the tree is printed.
//!
//! `show.rs` calls this file for `SHOW CREATE TABLE`. Engines can create tables that SQL cannot
//! express. Each part that the statement must leave out is added to the *gaps*, which the user gets
//! as warnings.

use std::collections::BTreeMap;

use quorate_guest::Failure;
use quorate_sql::{
    CatalogStatement, ColumnDef, CreateTable, DataType, DefaultValue, IcebergTable, IcebergType,
    KeyKind, Literal, NestedType, ObjectName, PartitionColumn, Property, SortColumn, StructField,
    TableKey, Transformed, catalog_statement_in,
};

use super::defaults::{self, INITIAL, WRITE};
use super::properties::{self, LOCATION};
use super::{broken, create, layout, paths};
use crate::format::metadata::mapping::{MAPPING, Mapping};
use crate::format::metadata::properties::{COMMENT, FORMAT_VERSION, RESERVED};
use crate::format::metadata::{
    Field, PartitionSpec, Primitive, Schema, SortOrder, Table, Transform, Type, sources,
};
use crate::shared::sql::show::Gaps;
use crate::state::model::{Definition, Properties};

/// Returns the statement for a table. `location` is its folder.
///
/// # Errors
/// Fails if the document is invalid.
pub fn statement(
    name: &str,
    location: &str,
    table: &Table<'_>,
    gaps: &mut Gaps,
) -> Result<String, Failure> {
    let schema = table.schema().map_err(broken)?;
    // The full names of all columns and nested fields, by id.
    let names: BTreeMap<_, _> =
        paths::all(&schema.fields).into_iter().map(|path| (path.id, path.full)).collect();
    let columns = schema.fields.iter().map(|field| {
        let data_type = data_type(&field.kind, gaps);
        let default = default(field, gaps);
        ColumnDef { default, ..column(&field.name, data_type, field.required, &field.doc) }
    });
    let mut statement = outline(name, columns.collect());

    let key = schema.identifier_field_ids.iter().filter_map(|id| names.get(id).cloned());
    let key = TableKey { kind: KeyKind::Primary, columns: key.collect() };
    statement.table.key = Some(key).filter(|key| !key.columns.is_empty());
    statement.table.comment = table.properties.get(COMMENT).cloned();

    // The JSON of the current partition spec and sort order. `sources` has, for each of their
    // fields, the ids of the columns that it uses.
    let (spec, order) = table.layout().map_err(broken)?;
    for json in [spec, order] {
        for ids in sources(json).map_err(broken)?.iter().filter(|ids| ids.len() > 1) {
            gaps.add(format!("A transform of the fields {ids:?} lacks all but the first"));
        }
    }

    let mut value = |id: i32, transform: &Transform| -> Option<Transformed> {
        let value = names.get(&id).and_then(|name| layout::transformed(name, transform));
        if value.is_none() {
            gaps.add(format!("'{transform}' of field {id} is left out: SQL knows no such value"));
        }
        value
    };
    for field in PartitionSpec::parse(spec).map_err(broken)?.fields {
        let Some(value) = value(field.source_id, &field.transform) else { continue };
        // The statement leaves out a name that `CREATE TABLE` would choose anyway.
        let usual = layout::usual_name(&value.column, &field.transform);
        let name = Some(field.name).filter(|name| *name != usual);
        statement.partition.push(PartitionColumn { value, name });
    }

    for field in SortOrder::parse(order).map_err(broken)?.fields {
        let Some(value) = value(field.source_id, &field.transform) else { continue };
        let (descending, nulls_first) = (field.descending, field.nulls_first);
        statement.order_by.push(SortColumn { value, descending, nulls_first });
    }

    let mut properties = settable(&table.properties, &schema, gaps);
    properties.insert(LOCATION.to_owned(), location.to_owned());
    properties.insert(FORMAT_VERSION.to_owned(), table.format_version.to_string());
    statement.table.properties = listed(properties);

    let text = statement.to_string();
    if let Err(why) = rehearse(&text, location) {
        gaps.add(format!("Executing the statement fails: {why}"));
    }
    Ok(text)
}

/// Returns a statement with the columns that the state has of a table, for lack of its document.
pub fn from_summary(name: &str, definition: &Definition) -> String {
    let columns = definition.columns.iter().map(|own| {
        let data_type = match own.sql_type.as_str() {
            "string" => DataType::Iceberg(IcebergType::String),
            other => {
                quorate_sql::data_type(other).unwrap_or(DataType::Iceberg(IcebergType::Unknown))
            }
        };
        column(&own.name, data_type, own.required, &own.comment)
    });
    outline(name, columns.collect()).to_string()
}

/// Returns a type as statements write it.
pub fn type_text(kind: &Type) -> String {
    data_type(kind, &mut Gaps::default()).to_string()
}

/// Returns properties as a statement has them.
pub fn listed(properties: Properties) -> Vec<Property> {
    properties.into_iter().map(|(key, value)| Property { key, value }).collect()
}

/// Tries the statement without creating anything. Returns the reason if `CREATE TABLE` refuses it.
fn rehearse(text: &str, location: &str) -> Result<(), String> {
    // Any name but that of the internal catalog selects the grammar for Iceberg tables.
    let parsed = catalog_statement_in("external", text).map_err(|error| error.reason)?;
    let CatalogStatement::CreateIcebergTable(statement) = parsed else { return Ok(()) };
    let request = create::new_table(&statement, [Properties::new(), Properties::new()])
        .map_err(|why| why.message)?;
    // The table is discarded, so it needs no UUID and no time.
    request.build(location, "", 0).map(|_| ()).map_err(|why| why.to_string())
}

/// Returns a `CREATE TABLE` that has only a name and columns.
fn outline(name: &str, columns: Vec<ColumnDef>) -> IcebergTable {
    let name = ObjectName { catalog: None, database: None, name: name.to_owned() };
    let table =
        CreateTable { name, columns, engine: Some("ICEBERG".to_owned()), ..CreateTable::default() };
    IcebergTable { table, ..IcebergTable::default() }
}

fn column(name: &str, data_type: DataType, required: bool, comment: &Option<String>) -> ColumnDef {
    ColumnDef {
        name: name.to_owned(),
        data_type,
        charset: None,
        key: false,
        aggregate: None,
        nullable: Some(!required),
        auto_increment: false,
        default: None,
        generated: None,
        comment: Some(comment.clone().unwrap_or_default()),
    }
}

/// Returns the properties for the clause `PROPERTIES`. Executing the statement would give the
/// fields new ids, so the ids in the table's name mapping are replaced by those new ones.
fn settable(stored: &Properties, schema: &Schema, gaps: &mut Gaps) -> Properties {
    let mut own = stored.clone();
    own.remove(COMMENT);
    own.retain(|key, _| {
        let has_other_meaning =
            key == LOCATION || RESERVED.contains(&key.as_str()) || properties::renamed(key) != key;
        if has_other_meaning {
            gaps.add(format!("The property '{key}' is left out: it has another meaning in SQL"));
        }
        !has_other_meaning
    });

    if let Some(text) = own.get_mut(MAPPING)
        && let Ok(old) = Mapping::parse(text)
    {
        let ids =
            |fields: &[Field]| paths::all(fields).iter().map(|path| path.id).collect::<Vec<_>>();
        let numbered = Schema::numbered(schema.fields.clone());
        let mut new = old.clone();
        new.renumber(&ids(&schema.fields).into_iter().zip(ids(&numbered.fields)).collect());
        if new != old {
            *text = new.to_json();
        }
    }
    own
}

/// Returns the `DEFAULT` clause of a field. All its other attributes become gaps.
fn default(field: &Field, gaps: &mut Gaps) -> Option<DefaultValue> {
    let mut leave_out = |attribute: &str| {
        gaps.add(format!("'{attribute}' of '{}' is left out: SQL has no form for it", field.name));
        Literal::Null
    };
    // Iceberg has two defaults: for new rows, and for rows in files that lack the field.
    let [write, initial] =
        [WRITE, INITIAL].map(|name| defaults::get(field, name).unwrap_or_else(|| leave_out(name)));
    for (name, _) in field.others.iter().filter(|(name, _)| name != WRITE && name != INITIAL) {
        leave_out(name);
    }

    match (write, initial) {
        (Literal::Null, Literal::Null) => None,
        (write, initial) if write == initial => Some(DefaultValue::Literal(write)),
        (write, initial) => Some(DefaultValue::WithInitial(write, initial)),
    }
}

/// Returns the SQL type for a type of Iceberg. The parser of JSON limits the depth of this
/// recursion.
fn data_type(kind: &Type, gaps: &mut Gaps) -> DataType {
    // An inner type needs the wrapper `Nested` only if it has attributes.
    let nested =
        |data_type, required: bool, default: Option<DefaultValue>, comment: Option<String>| {
            match required || default.is_some() || comment.is_some() {
                true => {
                    DataType::Nested(Box::new(NestedType { data_type, required, default, comment }))
                }
                false => data_type,
            }
        };

    match kind {
        Type::Primitive(kind) => primitive(kind),
        Type::List(item) => DataType::Array(Box::new(nested(
            data_type(&item.kind, gaps),
            item.required,
            None,
            None,
        ))),
        Type::Map(key, value) => {
            let value = nested(data_type(&value.kind, gaps), value.required, None, None);
            DataType::Map(Box::new(data_type(&key.kind, gaps)), Box::new(value))
        }
        Type::Struct(fields) => {
            let fields = fields.iter().map(|field| {
                let own = data_type(&field.kind, gaps);
                let default = default(field, gaps);
                let comment = field.doc.clone().filter(|doc| !doc.is_empty());
                let data_type = nested(own, field.required, default, comment);
                StructField { name: field.name.clone(), data_type }
            });
            DataType::Struct(fields.collect())
        }
    }
}

fn primitive(kind: &Primitive) -> DataType {
    // The coordinate system of a geometry or geography, without its brackets.
    let system = |arguments: &str| Some(arguments.strip_prefix('(')?.strip_suffix(')')?.to_owned());
    match kind {
        Primitive::Boolean => DataType::Boolean,
        Primitive::Int => DataType::Int,
        Primitive::Long => DataType::BigInt,
        Primitive::Float => DataType::Float,
        Primitive::Double => DataType::Double,
        Primitive::Decimal(precision, scale) => {
            DataType::Decimal { precision: *precision, scale: *scale }
        }
        Primitive::Date => DataType::Date,
        Primitive::Timestamp => DataType::Datetime,
        Primitive::Binary => DataType::Varbinary(None),
        Primitive::String => DataType::Iceberg(IcebergType::String),
        Primitive::Time => DataType::Iceberg(IcebergType::Time),
        Primitive::Timestamptz => DataType::Iceberg(IcebergType::Timestamptz),
        Primitive::TimestampNs => DataType::Iceberg(IcebergType::TimestampNs),
        Primitive::TimestamptzNs => DataType::Iceberg(IcebergType::TimestamptzNs),
        Primitive::Uuid => DataType::Iceberg(IcebergType::Uuid),
        Primitive::Variant => DataType::Iceberg(IcebergType::Variant),
        Primitive::Unknown => DataType::Iceberg(IcebergType::Unknown),
        Primitive::Fixed(length) => DataType::Iceberg(IcebergType::Fixed(*length)),
        Primitive::Geometry(arguments) => {
            DataType::Iceberg(IcebergType::Geometry(system(arguments)))
        }
        Primitive::Geography(arguments) => {
            DataType::Iceberg(IcebergType::Geography(system(arguments)))
        }
    }
}
