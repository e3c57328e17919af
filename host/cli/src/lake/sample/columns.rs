//! The types and values of the sample, and their encoding as Parquet.

use std::sync::Arc;

use anyhow::Context;
use parquet::data_type::{ByteArrayType, Int64Type};
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::parser::parse_message_type;

/// The name and type of a column. Its field id is its position, counted from 1.
pub type Column = (&'static str, Kind);
pub type Row = Vec<Cell>;

#[derive(Clone, Copy)]
pub enum Kind {
    Long,
    /// Cents.
    Money,
    /// Microseconds since 1970.
    Timestamp,
    Text,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cell {
    Number(i64),
    Text(String),
}

impl Kind {
    pub fn in_iceberg(self) -> &'static str {
        match self {
            Self::Long => "long",
            Self::Money => "decimal(10, 2)",
            Self::Timestamp => "timestamp",
            Self::Text => "string",
        }
    }

    /// Returns the physical and the logical type.
    fn in_parquet(self) -> (&'static str, &'static str) {
        match self {
            Self::Long => ("int64", ""),
            Self::Money => ("int64", "(DECIMAL(10,2))"),
            Self::Timestamp => ("int64", "(TIMESTAMP(MICROS,false))"),
            Self::Text => ("binary", "(STRING)"),
        }
    }

    /// Encodes a value by the section "Binary single-value serialization" of Iceberg's
    /// specification.
    pub fn bound(self, cell: &Cell) -> Vec<u8> {
        match (self, cell) {
            (_, Cell::Text(text)) => text.as_bytes().to_vec(),
            (Self::Money, Cell::Number(cents)) => {
                let sign_bits = cents.leading_zeros().max(cents.leading_ones()) as usize;
                cents.to_be_bytes()[(sign_bits - 1) / 8..].to_vec()
            }
            (_, Cell::Number(number)) => number.to_le_bytes().to_vec(),
        }
    }
}

/// Returns a Parquet file with one row group, and the size of each column in bytes.
pub fn encode(columns: &[Column], rows: &[Row]) -> anyhow::Result<(Vec<u8>, Vec<i64>)> {
    let mut fields = String::new();
    for (id, (name, kind)) in (1..).zip(columns) {
        let (physical, logical) = kind.in_parquet();
        fields += &format!("optional {physical} {name} {logical} = {id};");
    }
    let schema = Arc::new(parse_message_type(&format!("message table {{ {fields} }}"))?);
    let mut file = SerializedFileWriter::new(Vec::new(), schema, Arc::default())?;
    let mut group = file.next_row_group()?;
    let levels = vec![1; rows.len()];
    let not_null = Some(levels.as_slice());
    for (at, (_, kind)) in columns.iter().enumerate() {
        let (mut numbers, mut texts) = (Vec::new(), Vec::new());
        for row in rows {
            match &row[at] {
                Cell::Number(number) => numbers.push(*number),
                Cell::Text(text) => texts.push(text.as_str().into()),
            }
        }
        let mut column = group.next_column()?.context("the Parquet schema lacks a column")?;
        match kind {
            Kind::Text => column.typed::<ByteArrayType>().write_batch(&texts, not_null, None)?,
            _ => column.typed::<Int64Type>().write_batch(&numbers, not_null, None)?,
        };
        column.close()?;
    }
    let sizes = group.close()?.columns().iter().map(|chunk| chunk.compressed_size()).collect();
    Ok((file.into_inner()?, sizes))
}
