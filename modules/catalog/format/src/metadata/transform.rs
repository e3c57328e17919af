//! Transforms: they derive the values by which a table is partitioned or sorted from its columns.
//! Sections "Partition Transforms" and "Sorting" of the table specification.

use std::fmt;

use serde_json::value::RawValue;

use super::error::{Result, ensure, invalid};
use super::json::Object;
use super::schema::Index;
use super::types::{Primitive, Type};

/// A function of a column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Transform {
    /// The value itself.
    Identity,
    /// The year of a date or point in time.
    Year,
    /// The month.
    Month,
    /// The day.
    Day,
    /// The hour.
    Hour,
    /// Always null. It replaces dropped fields in format version 1.
    Void,
    /// A hash of the value, modulo this number.
    Bucket(u32),
    /// The value, cut or rounded down to this width.
    Truncate(u32),
    /// A transform that the specification did not have when this program was written.
    Other(String),
}

const NAMES: [(&str, Transform); 6] = [
    ("identity", Transform::Identity),
    ("year", Transform::Year),
    ("month", Transform::Month),
    ("day", Transform::Day),
    ("hour", Transform::Hour),
    ("void", Transform::Void),
];

/// Returns the column of a partition or sort field. Format version 3 can name several, of which
/// this is the first.
pub(super) fn source(field: &Object<'_>) -> Result<i32> {
    let several = field.get::<Vec<i32>>("source-ids")?.unwrap_or_default();
    several.first().map_or_else(|| field.need("source-id"), |first| Ok(*first))
}

/// Returns the columns of each field of a partition spec or sort order.
///
/// # Errors
/// Fails if the text is neither.
pub fn sources(text: &str) -> Result<Vec<Vec<i32>>> {
    let of_field = |field: &RawValue| {
        let field = Object::parse(field.get())?;
        let several = field.get::<Vec<i32>>("source-ids")?.filter(|ids| !ids.is_empty());
        several.map_or_else(|| field.need("source-id").map(|id| vec![id]), Ok)
    };
    Object::parse(text)?.need::<Vec<&RawValue>>("fields")?.into_iter().map(of_field).collect()
}

/// Fails if a field of a new partition spec or sort order has several columns. The specification
/// has no such transform, and nobody may write with an unknown one.
pub(super) fn check_single_sources(text: &str) -> Result<()> {
    ensure(sources(text)?.iter().all(|ids| ids.len() == 1), || {
        "Cannot add a transform of several columns: name one in source-ids".to_owned()
    })
}

impl Transform {
    /// Reads a transform, for example `bucket[16]`.
    ///
    /// # Errors
    /// Fails if a width is 0 or above 2^31 - 1.
    pub fn parse(text: &str) -> Result<Self> {
        let lower = text.to_ascii_lowercase();
        if let Some((_, known)) = NAMES.iter().find(|(name, _)| *name == lower) {
            return Ok(known.clone());
        }
        let width = |name: &str| lower.strip_prefix(name)?.strip_prefix('[')?.strip_suffix(']');
        let read = |digits: &str, what: &str| match digits.parse::<i32>() {
            Ok(width) if width > 0 => Ok(width.unsigned_abs()),
            _ => invalid(format!("Invalid {what}: {digits} (must be > 0)")),
        };
        if let Some(digits) = width("bucket") {
            read(digits, "number of buckets").map(Self::Bucket)
        } else if let Some(digits) = width("truncate") {
            read(digits, "truncate width").map(Self::Truncate)
        } else {
            Ok(Self::Other(text.to_owned()))
        }
    }

    /// Returns whether the transform can be applied to values of this type.
    fn accepts(&self, kind: &Primitive) -> bool {
        use Primitive::{
            Binary, Date, Decimal, Fixed, Geography, Geometry, Int, Long, String, Time, Timestamp,
            TimestampNs, Timestamptz, TimestamptzNs, Uuid, Variant,
        };
        let is_instant = matches!(kind, Timestamp | Timestamptz | TimestampNs | TimestamptzNs);
        match self {
            Self::Identity => !matches!(kind, Variant | Geometry(_) | Geography(_)),
            Self::Year | Self::Month | Self::Day => is_instant || *kind == Date,
            Self::Hour => is_instant,
            Self::Truncate(_) => matches!(kind, Int | Long | Decimal(..) | String | Binary),
            Self::Bucket(_) => {
                let others = [Int, Long, Date, Time, String, Uuid, Binary];
                is_instant || others.contains(kind) || matches!(kind, Decimal(..) | Fixed(_))
            }
            Self::Void | Self::Other(_) => true,
        }
    }

    /// Checks that the column exists and has a type that the transform accepts. `verb` is
    /// "partition" or "sort", and `field` describes the field that uses the transform.
    pub(super) fn check(
        &self,
        source_id: i32,
        index: &Index<'_>,
        verb: &str,
        field: &dyn fmt::Display,
    ) -> Result<()> {
        let Some(source) = index.get(source_id) else {
            return invalid(format!("Cannot find source column for {verb} field: {field}"));
        };
        let Type::Primitive(kind) = source.kind else {
            let name = &source.name;
            return invalid(format!("Cannot {verb} by non-primitive source field: {name}"));
        };
        ensure(self.accepts(kind), || format!("Invalid source type {kind} for transform: {self}"))
    }
}

impl fmt::Display for Transform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bucket(width) => write!(f, "bucket[{width}]"),
            Self::Truncate(width) => write!(f, "truncate[{width}]"),
            Self::Other(text) => f.write_str(text),
            known => {
                let found = NAMES.iter().find(|(_, transform)| transform == known);
                f.write_str(found.map_or("void", |(name, _)| name))
            }
        }
    }
}
