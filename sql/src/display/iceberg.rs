//! Prints `CREATE TABLE` and `ALTER TABLE .. UNSET` of external catalogs.

use std::fmt::{self, Display, Formatter};

use crate::ast::{
    ColumnDef, DataType, IcebergTable, IcebergType, NestedType, PartitionColumn, SortColumn,
    Transformed, UnsetProperties,
};
use crate::display::{clause, if_not_exists, joined, list, word, write_charset, write_properties};
use crate::quote::{plain_or_quoted, quote_ident, quote_string};

impl Display for IcebergTable {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Self { table, partition, order_by } = self;
        let (external, if_not_exists) =
            (word(table.external, "EXTERNAL "), if_not_exists(table.if_not_exists));
        let indexes = table.indexes.iter().map(|index| format!("INDEX {index}"));
        let items: Vec<_> = table.columns.iter().map(column).chain(indexes).collect();
        let items = items.join(",\n  ");
        write!(f, "CREATE {external}TABLE {if_not_exists}{} (\n  {items}\n)", table.name)?;
        if let Some(engine) = &table.engine {
            write!(f, " ENGINE={} ", plain_or_quoted(engine))?;
        }
        write_charset(f, &table.charset, &table.collation)?;
        if let Some(key) = &table.key {
            let columns: Vec<_> = key.columns.iter().map(|own| name(own, quote_ident)).collect();
            write!(f, "\n{} KEY({})", key.kind.keyword(), columns.join(", "))?;
        }
        f.write_str(&clause("\nCOMMENT ", table.comment.as_deref().map(quote_string)))?;
        f.write_str(&clause("\n", table.partition.as_ref()))?;
        if partition.iter().any(|column| column.name.is_some()) {
            f.write_str(&list("\nPARTITION BY ", partition))?;
        } else if !partition.is_empty() {
            write!(f, "\nPARTITION BY {}", joined(partition))?;
        }
        f.write_str(&clause("\n", table.distribution.as_ref()))?;
        f.write_str(&list("\nORDER BY ", order_by))?;
        f.write_str(&list("\nROLLUP ", &table.rollups))?;
        write_properties(f, &table.properties)
    }
}

/// Returns a name as `usual` writes it, or as a string if clients would not pass it on unchanged.
fn name(name: &str, usual: fn(&str) -> String) -> String {
    if name.contains(['\0', '\r']) { quote_string(name) } else { usual(name) }
}

fn column(column: &ColumnDef) -> String {
    let own = format!("{} {}", name(&column.name, quote_ident), data_type(&column.data_type));
    own + &column.attributes() + &clause(" COMMENT ", column.comment.as_deref().map(quote_string))
}

/// Returns a type in which the names of fields are written as those of columns.
fn data_type(of: &DataType) -> String {
    match of {
        DataType::Array(item) => format!("array<{}>", data_type(item)),
        DataType::Map(key, value) => format!("map<{},{}>", data_type(key), data_type(value)),
        DataType::Struct(fields) => {
            let fields = fields.iter().map(|field| {
                format!("{} {}", name(&field.name, plain_or_quoted), data_type(&field.data_type))
            });
            format!("struct<{}>", fields.collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}

impl Display for NestedType {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", data_type(&self.data_type), word(self.required, " NOT NULL"))?;
        f.write_str(&clause(" DEFAULT ", self.default.as_ref()))?;
        f.write_str(&clause(" COMMENT ", self.comment.as_deref().map(quote_string)))
    }
}

impl Display for IcebergType {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())?;
        match self {
            Self::Fixed(length) => write!(f, "({length})"),
            Self::Geometry(Some(system)) | Self::Geography(Some(system)) => {
                write!(f, "({})", quote_string(system))
            }
            _ => Ok(()),
        }
    }
}

impl Display for Transformed {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let column = name(&self.column, plain_or_quoted);
        match &self.function {
            None => f.write_str(&column),
            Some(function) => write!(f, "{function}({column}{})", clause(", ", self.width)),
        }
    }
}

impl Display for PartitionColumn {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let own = self.name.as_deref().map(|own| name(own, plain_or_quoted));
        write!(f, "{}{}", self.value, clause(" AS ", own))
    }
}

impl Display for SortColumn {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let direction = if self.descending { "DESC" } else { "ASC" };
        let nulls = if self.nulls_first { "FIRST" } else { "LAST" };
        write!(f, "{} {direction} NULLS {nulls}", self.value)
    }
}

impl Display for UnsetProperties {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let keys: Vec<_> = self.keys.iter().map(|key| quote_string(key)).collect();
        let if_exists = word(self.if_exists, " IF EXISTS");
        write!(f, "ALTER TABLE {} UNSET TBLPROPERTIES{if_exists} ({})", self.table, keys.join(", "))
    }
}
