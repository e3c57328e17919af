//! Parses what only the tables of external catalogs have.

use quorate_wire::DEFAULT_CATALOG;

use crate::ast::{
    DataType, IcebergType, NestedType, ObjectName, PartitionColumn, SortColumn, Transformed,
};
use crate::limits::OBJECT_CHARS_MAX;
use crate::parser::spark::transform_name;
use crate::parser::{Parser, Result};
use crate::token::TokenKind;

/// The types without arguments.
const PLAIN: [IcebergType; 8] = [
    IcebergType::String,
    IcebergType::Time,
    IcebergType::Timestamptz,
    IcebergType::TimestampNs,
    IcebergType::TimestamptzNs,
    IcebergType::Uuid,
    IcebergType::Variant,
    IcebergType::Unknown,
];

impl Parser<'_> {
    /// Parses the name of the table that a statement defines or changes. Its catalog decides on the
    /// grammar of the rest.
    pub(super) fn defined_table(&mut self) -> Result<ObjectName> {
        let name = self.object_name("a table name")?;
        self.iceberg = self.is_external(name.catalog.as_deref());
        Ok(name)
    }

    /// Returns whether the written catalog, or else that of the session, has Iceberg's grammar.
    pub(super) fn is_external(&self, written: Option<&str>) -> bool {
        let catalog = self.catalog.map(|current| written.unwrap_or(current));
        catalog.is_some_and(|name| !name.eq_ignore_ascii_case(DEFAULT_CATALOG))
    }

    /// Parses a name that an engine may have chosen. It can be long, and it can be a string,
    /// because only strings have escapes for the characters that clients do not pass on.
    pub(super) fn iceberg_name(&mut self, what: &str) -> Result<String> {
        match self.peek(0).kind {
            TokenKind::String => self.any_name(what, OBJECT_CHARS_MAX),
            _ => self.identifier_of(what, OBJECT_CHARS_MAX),
        }
    }

    /// Parses the name of a column or, in an Iceberg table, of a nested field such as `place.city`.
    pub(super) fn column_path(&mut self) -> Result<String> {
        let first = self.identifier("a column name")?;
        if self.iceberg { self.dotted(first, "a field name") } else { Ok(first) }
    }

    /// Parses a type that only Iceberg has, if one begins here and the table may have it.
    pub(super) fn iceberg_type(&mut self) -> Result<Option<IcebergType>> {
        if !self.iceberg || self.is_word(0, "STRING") && self.is_symbol(1, "(") {
            return Ok(None);
        }
        let system = |p: &mut Self| {
            let is_given = p.is_symbol(0, "(");
            is_given.then(|| p.enclosed(|p| p.string("a reference system"))).transpose()
        };
        Ok(match self.accept_any(&["FIXED", "GEOMETRY", "GEOGRAPHY"]) {
            Some("FIXED") => {
                let lengths = 1..=i32::MAX.unsigned_abs();
                Some(IcebergType::Fixed(self.enclosed(|p| p.integer_in("FIXED length", lengths))?))
            }
            Some("GEOMETRY") => Some(IcebergType::Geometry(system(self)?)),
            Some(_) => Some(IcebergType::Geography(system(self)?)),
            None => PLAIN.into_iter().find(|own| self.accept(own.name())),
        })
    }

    /// Parses the type of an element, of a map's value or of a field, with its attributes.
    pub(super) fn inner_type(&mut self, is_field: bool) -> Result<DataType> {
        let data_type = self.data_type()?;
        if !self.iceberg {
            return Ok(data_type);
        }
        let required = !self.accept("NULL") && self.accept_words(&["NOT", "NULL"]);
        let (default, comment) = match is_field {
            true => (self.optional("DEFAULT", Self::default_value)?, self.comment()?),
            false => (None, None),
        };
        Ok(match required || default.is_some() || comment.is_some() {
            true => {
                DataType::Nested(Box::new(NestedType { data_type, required, default, comment }))
            }
            false => data_type,
        })
    }

    /// Parses the rest of `PARTITION BY`. Names need the form with parentheses, because `AS`
    /// outside of them begins a query.
    pub(super) fn partition_columns(&mut self) -> Result<Vec<PartitionColumn>> {
        let column = |p: &mut Self| {
            let value = p.transformed()?;
            let name = p.optional("AS", |p| p.identifier("the name of a partition field"))?;
            Ok(PartitionColumn { value, name })
        };
        let is_enclosed = self.is_symbol(0, "(");
        let columns = if is_enclosed { self.parenthesised(column) } else { self.list(column) }?;
        // An empty list of partitions may follow.
        if self.accept_symbol("(") && !self.accept_symbol(")") {
            return Err(self.unsupported("a list of partitions in an Iceberg table"));
        }
        Ok(columns)
    }

    /// Parses an item of `ORDER BY`.
    pub(super) fn iceberg_sort_column(&mut self) -> Result<SortColumn> {
        let value = self.transformed()?;
        let descending = self.accept_any(&["ASC", "DESC"]) == Some("DESC");
        let nulls = self.optional("NULLS", |p| p.expect_any(&["FIRST", "LAST"]))?;
        let nulls_first = nulls.map_or(!descending, |word| word == "FIRST");
        Ok(SortColumn { value, descending, nulls_first })
    }

    fn transformed(&mut self) -> Result<Transformed> {
        let token = self.peek(0);
        let is_call = token.kind == TokenKind::Word
            && self.is_symbol(1, "(")
            && !self.is_symbol(2, ")")
            && !self.is_word(2, "PARTITION");
        if !is_call {
            return Ok(Transformed { column: self.column_path()?, function: None, width: None });
        }
        self.at += 1;
        self.enclosed(|p| {
            let function = Some(transform_name(token.text).to_owned());
            let what = "a number, as in bucket(column, 16) or truncate(column, 4)";
            // Spark writes the number first.
            if p.peek(0).kind == TokenKind::Number {
                let width = Some(p.integer(what)?);
                p.expect_symbol(",")?;
                return Ok(Transformed { column: p.column_path()?, function, width });
            }
            let column = p.column_path()?;
            let width = p.accept_symbol(",").then(|| p.integer(what)).transpose()?;
            Ok(Transformed { column, function, width })
        })
    }
}
