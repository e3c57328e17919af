//! The types of columns, section "Schemas and Data Types" of the table specification.

use std::fmt;

use quorate_sql::quote_ident;

use super::error::{Result, invalid};

/// The type of a column or of a part of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Type {
    /// A type without parts.
    Primitive(Primitive),
    /// Named fields.
    Struct(Vec<Field>),
    /// Any number of elements.
    List(Box<Part>),
    /// Keys and values.
    Map(Box<Part>, Box<Part>),
}

/// A column, or a field of a struct.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field {
    /// The number of the field in its table. It stays the same when the field is renamed.
    pub id: i32,
    /// The name.
    pub name: String,
    /// True if the field is never null.
    pub required: bool,
    /// The type.
    pub kind: Type,
    /// The comment.
    pub doc: Option<String>,
    /// All other attributes as JSON, such as `initial-default` and `write-default`.
    pub others: Vec<(String, String)>,
}

impl Field {
    /// Creates a field without a comment.
    pub fn new(id: i32, name: &str, required: bool, kind: Type) -> Self {
        Self { id, name: name.to_owned(), required, kind, doc: None, others: Vec::new() }
    }
}

/// The elements of a list, or the keys or values of a map.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    /// The number of the part in its table.
    pub id: i32,
    /// True if the part is never null. Keys always are required.
    pub required: bool,
    /// The type.
    pub kind: Type,
}

/// A type without parts.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are those of the specification")]
pub enum Primitive {
    Boolean,
    Int,
    Long,
    Float,
    Double,
    /// Precision, 1 to 38, and scale.
    Decimal(u8, u8),
    Date,
    Time,
    Timestamp,
    Timestamptz,
    TimestampNs,
    TimestamptzNs,
    String,
    Uuid,
    /// The number of bytes.
    Fixed(u32),
    Binary,
    Unknown,
    Variant,
    /// The arguments with their brackets, for example `(srid:4326)`. Empty if there are none.
    Geometry(String),
    /// As for `Geometry`.
    Geography(String),
}

/// The types that are only a name, except those with arguments.
const NAMES: [(&str, Primitive); 16] = [
    ("boolean", Primitive::Boolean),
    ("int", Primitive::Int),
    ("long", Primitive::Long),
    ("float", Primitive::Float),
    ("double", Primitive::Double),
    ("date", Primitive::Date),
    ("time", Primitive::Time),
    ("timestamp", Primitive::Timestamp),
    ("timestamptz", Primitive::Timestamptz),
    ("timestamp_ns", Primitive::TimestampNs),
    ("timestamptz_ns", Primitive::TimestamptzNs),
    ("string", Primitive::String),
    ("uuid", Primitive::Uuid),
    ("binary", Primitive::Binary),
    ("unknown", Primitive::Unknown),
    ("variant", Primitive::Variant),
];

impl Primitive {
    /// Reads the name of a type, for example `decimal(10, 2)`.
    ///
    /// # Errors
    /// Fails if the specification has no such type.
    pub fn parse(text: &str) -> Result<Self> {
        let lower = text.trim().to_ascii_lowercase();
        if let Some((_, known)) = NAMES.iter().find(|(name, _)| *name == lower) {
            return Ok(known.clone());
        }
        let at = lower.find(['(', '[']).unwrap_or(lower.len());
        let arguments = &text.trim()[at..];
        let found = match lower[..at].trim_end() {
            "decimal" => decimal(arguments),
            "fixed" => between(arguments, '[', ']').and_then(|n| n.parse().ok()).map(Self::Fixed),
            "geometry" if is_bracketed(arguments) => Some(Self::Geometry(arguments.to_owned())),
            "geography" if is_bracketed(arguments) => Some(Self::Geography(arguments.to_owned())),
            _ => None,
        };
        match found {
            Some(found) => Ok(found),
            None => invalid(format!("Cannot parse type string to primitive: {text}")),
        }
    }

    /// Returns whether all engines read values of this type as `new`.
    pub fn may_become(&self, new: &Self) -> bool {
        use Primitive::{Decimal, Double, Float, Int, Long};
        match (self, new) {
            (Int, Long) | (Float, Double) => true,
            (Decimal(digits, scale), Decimal(wider, same)) => digits <= wider && scale == same,
            _ => self == new,
        }
    }

    /// Returns the first format version that has this type.
    pub(super) fn since_version(&self) -> u8 {
        use Primitive::{Geography, Geometry, TimestampNs, TimestamptzNs, Unknown, Variant};
        match self {
            TimestampNs | TimestamptzNs | Unknown | Variant | Geometry(_) | Geography(_) => 3,
            _ => 1,
        }
    }
}

fn decimal(arguments: &str) -> Option<Primitive> {
    let (precision, scale) = between(arguments, '(', ')')?.split_once(',')?;
    let (precision, scale) = (precision.trim().parse().ok()?, scale.trim().parse().ok()?);
    ((1..=38).contains(&precision) && scale <= precision)
        .then_some(Primitive::Decimal(precision, scale))
}

/// Returns the text between the brackets of which the arguments consist.
fn between(arguments: &str, open: char, close: char) -> Option<&str> {
    arguments.strip_prefix(open)?.strip_suffix(close).map(str::trim)
}

fn is_bracketed(arguments: &str) -> bool {
    arguments.is_empty() || between(arguments, '(', ')').is_some_and(|inner| !inner.contains(')'))
}

impl fmt::Display for Primitive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Decimal(precision, scale) => write!(f, "decimal({precision}, {scale})"),
            Self::Fixed(length) => write!(f, "fixed[{length}]"),
            Self::Geometry(arguments) => write!(f, "geometry{arguments}"),
            Self::Geography(arguments) => write!(f, "geography{arguments}"),
            other => {
                let found = NAMES.iter().find(|(_, known)| known == other);
                f.write_str(found.map_or("unknown", |(name, _)| name))
            }
        }
    }
}

impl Type {
    /// Returns the type as `DESC` shows it, in the notation of StarRocks. Iceberg has more types
    /// than StarRocks: points in time with and without a zone are both `datetime`, and a UUID is
    /// `varbinary`.
    pub fn sql(&self) -> String {
        match self {
            Self::Primitive(primitive) => sql_name(primitive),
            Self::List(element) => format!("array<{}>", element.kind.sql()),
            Self::Map(key, value) => format!("map<{},{}>", key.kind.sql(), value.kind.sql()),
            Self::Struct(fields) => {
                let fields = fields.iter().map(|field| {
                    let is_plain =
                        field.name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_');
                    let name = if is_plain { field.name.clone() } else { quote_ident(&field.name) };
                    format!("{name} {}", field.kind.sql())
                });
                format!("struct<{}>", fields.collect::<Vec<_>>().join(", "))
            }
        }
    }
}

fn sql_name(primitive: &Primitive) -> String {
    let name = match primitive {
        Primitive::Int => "int(11)",
        Primitive::Long => "bigint(20)",
        Primitive::Timestamp
        | Primitive::Timestamptz
        | Primitive::TimestampNs
        | Primitive::TimestamptzNs => "datetime",
        Primitive::Fixed(length) => return format!("varbinary({length})"),
        Primitive::Uuid | Primitive::Binary => "varbinary",
        same => return same.to_string(),
    };
    name.to_owned()
}
