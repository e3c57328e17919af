//! Parses Spark's spellings of clauses, types and transforms, in Iceberg catalogs.

use crate::ast::{
    AlterAction, CreateTable, DataType, IcebergType, ObjectName, PartitionColumn, Property,
    UnsetProperties,
};
use crate::parser::{Parser, Result};

/// Spark's names of transforms, and those of Iceberg.
const TRANSFORMS: [(&str, &str); 6] = [
    ("years", "year"),
    ("months", "month"),
    ("days", "day"),
    ("date", "day"),
    ("hours", "hour"),
    ("date_hour", "hour"),
];

/// Returns the name that a transform has in Iceberg.
pub(super) fn transform_name(written: &str) -> &str {
    let found = TRANSFORMS.iter().find(|(name, _)| name.eq_ignore_ascii_case(written));
    found.map_or(written, |(_, name)| name)
}

impl Parser<'_> {
    /// Parses the rest of `ALTER TABLE .. UNSET`.
    pub(super) fn unset_properties(&mut self, table: ObjectName) -> Result<UnsetProperties> {
        self.accept_any(&["TBLPROPERTIES", "PROPERTIES"]);
        let if_exists = self.if_exists()?;
        let keys = self.parenthesised(|p| p.property_part("a property name"))?;
        Ok(UnsetProperties { table, if_exists, keys })
    }

    /// Parses a type under a name that only Spark has, if such a type begins here.
    pub(super) fn spark_type(&mut self) -> Option<DataType> {
        if !self.iceberg {
            return None;
        }
        let types = [
            ("LONG", DataType::BigInt),
            ("SHORT", DataType::SmallInt),
            ("BYTE", DataType::TinyInt),
            ("REAL", DataType::Float),
            ("TIMESTAMP_NTZ", DataType::Datetime),
            ("TIMESTAMP_LTZ", DataType::Iceberg(IcebergType::Timestamptz)),
        ];
        types.into_iter().find(|(name, _)| self.accept(name)).map(|(_, found)| found)
    }

    /// Parses the clauses of `CREATE TABLE` that Spark takes in any order.
    pub(super) fn spark_clauses(
        &mut self,
        table: &mut CreateTable,
        partition: &mut Vec<PartitionColumn>,
    ) -> Result<()> {
        // The number of tokens bounds this loop.
        while self.iceberg {
            if table.engine.is_none() && self.accept("USING") {
                table.engine = Some(self.identifier("iceberg")?);
            } else if partition.is_empty() && self.accept_words(&["PARTITIONED", "BY"]) {
                *partition = self.partition_columns()?;
            } else if table.comment.is_none() && self.is_word(0, "COMMENT") {
                table.comment = self.comment()?;
            } else if self.accept("TBLPROPERTIES") {
                table.properties.extend(self.properties()?);
            } else if let Some(location) = self.clause_as_property(&["LOCATION"])? {
                table.properties.push(location);
            } else {
                break;
            }
        }
        Ok(())
    }

    /// Parses the clauses of `CREATE NAMESPACE`, which all are properties in Iceberg.
    pub(super) fn namespace_clauses(&mut self) -> Result<Vec<Property>> {
        let mut properties = Vec::new();
        // The number of tokens bounds this loop.
        loop {
            if let Some(property) = self.clause_as_property(&["COMMENT", "LOCATION"])? {
                properties.push(property);
            } else if self.accept("WITH") || self.is_word(0, "PROPERTIES") {
                self.expect_any(&["PROPERTIES", "DBPROPERTIES"])?;
                properties.extend(self.properties()?);
            } else {
                return Ok(properties);
            }
        }
    }

    /// Parses an action of `ALTER TABLE` in Spark's spelling, if such an action begins here.
    pub(super) fn spark_action(&mut self) -> Result<Option<AlterAction>> {
        Ok(if !self.iceberg {
            None
        } else if self.accept_words(&["SET", "TBLPROPERTIES"]) {
            Some(AlterAction::SetProperties(self.properties()?))
        } else if self.is_word(1, "LOCATION") && self.accept("SET") {
            let location = self.clause_as_property(&["LOCATION"])?;
            Some(AlterAction::SetProperties(Vec::from_iter(location)))
        } else if self.accept_words(&["ADD", "COLUMNS"]) {
            Some(AlterAction::AddColumns(match self.is_symbol(0, "(") {
                true => self.parenthesised(Self::column_def)?,
                false => self.list(Self::column_def)?,
            }))
        } else {
            None
        })
    }

    /// Parses one of these keywords with a string, such as `LOCATION '..'`, which is optional.
    fn clause_as_property(&mut self, words: &[&'static str]) -> Result<Option<Property>> {
        let Some(key) = self.accept_any(words).map(str::to_ascii_lowercase) else {
            return Ok(None);
        };
        Ok(Some(Property { value: self.string(&format!("a {key}"))?, key }))
    }
}
