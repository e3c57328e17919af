//! The types that clients see, in JSON and in SQL.

use std::any::type_name;
use std::collections::BTreeMap;

use quorate_wire::api::{EXACT_MAX, Field, NamedType, Shape, TypeKind, write_json_text};
use quorate_wire::{Column, ColumnType, Reply, Value};
use uuid::Uuid;

use super::json::{Json, Members, Mismatch, Object, json_of_literal, read_list};

/// The name of the column of a value that is no struct.
pub const VALUE: &str = "value";

/// A type that clients see: an argument, a result, a live event or a row. `#[derive(Data)]`
/// implements it for structs and enums.
///
/// | Rust | JSON | SQL |
/// |---|---|---|
/// | `bool` | `true`, `false` | 1, 0 |
/// | `u8`, `u16`, `u32`, `i32` | a number | a number |
/// | `u64`, `i64` | a number; beyond 2^53, its digits in a string | a number |
/// | `u128` | its digits in a string | text |
/// | `String`, `Uuid` | a string | text |
/// | `Option<T>` | `null`, or a member that is left out | `NULL` |
/// | `Vec<T>`, `BTreeMap<String, T>` | an array, an object | JSON in a text |
/// | a struct with named fields | an object | a row; as a column, JSON in a text |
/// | a struct with one unnamed field | that field | that field |
/// | an enum without fields | the name of the variant | the same |
/// | an enum with named fields | an object whose member `type` names the variant | JSON in a text |
#[diagnostic::on_unimplemented(
    message = "clients cannot see a value of the type `{Self}`",
    note = "use bool, u8, u16, u32, u64, u128, i32, i64, String, Uuid, Option, Vec or \
            BTreeMap<String, _>, or add `#[derive(Data)]` to a type of your own. Modules have no \
            floats"
)]
pub trait Data: Sized {
    #[doc(hidden)]
    const COLUMN: ColumnType = ColumnType::Json;

    /// True if `null` is a value of the type.
    #[doc(hidden)]
    const TAKES_NULL: bool = false;

    /// Returns the value of a member that is left out, if it may be.
    #[doc(hidden)]
    fn absent() -> Option<Self> {
        Self::read_json(Json::Null).ok()
    }

    /// Returns whether only a member that is left out can stand for the value.
    #[doc(hidden)]
    fn is_absent(&self) -> bool {
        false
    }

    #[doc(hidden)]
    fn shape(types: &mut Types) -> Shape;

    #[doc(hidden)]
    fn write_json(&self, out: &mut String);

    #[doc(hidden)]
    fn read_json(json: Json) -> Result<Self, Mismatch>;

    /// Returns the value as JSON.
    fn to_json(&self) -> String {
        let mut json = String::new();
        self.write_json(&mut json);
        json
    }

    /// Returns the JSON for which a literal of SQL stands.
    #[doc(hidden)]
    fn json_of_literal(literal: Json) -> Json {
        json_of_literal(Self::COLUMN, literal)
    }

    /// Returns the value as one column.
    #[doc(hidden)]
    fn cell(&self) -> Value {
        Value::Text(self.to_json())
    }

    /// Returns the columns of the value as a row.
    #[doc(hidden)]
    fn columns() -> Vec<Column> {
        vec![Column::new(VALUE, Self::COLUMN)]
    }

    /// Returns the value as a row. A column whose position is not used may be NULL.
    #[doc(hidden)]
    fn cells(&self, _is_used: &dyn Fn(usize) -> bool) -> Vec<Value> {
        vec![self.cell()]
    }

    /// Returns the value as the answer to a statement.
    #[doc(hidden)]
    fn rows(&self) -> Reply {
        Reply::rows(Self::columns(), vec![self.cells(&|_| true)])
    }
}

/// The structs and enums of an interface, as far as they are collected.
#[derive(Default)]
pub struct Types {
    pub(super) named: Vec<NamedType>,
    /// The full name in Rust of each type that is or will be in `named`.
    paths: BTreeMap<&'static str, &'static str>,
}

impl Types {
    /// Adds the type `T`, which may contain itself, and returns its shape.
    ///
    /// # Panics
    /// If another type has the same name.
    pub fn define<T>(
        &mut self,
        name: &'static str,
        doc: &str,
        kind: fn(&mut Self) -> TypeKind,
    ) -> Shape {
        self.define_at(name, type_name::<T>(), doc, kind)
    }

    /// Works as [`define`](Self::define). `path` tells the type from others with its name.
    pub fn define_at(
        &mut self,
        name: &'static str,
        path: &'static str,
        doc: &str,
        kind: impl FnOnce(&mut Self) -> TypeKind,
    ) -> Shape {
        if let Some(other) = self.paths.insert(name, path) {
            assert!(other == path, "clients cannot tell {other} from {path}; rename one of them");
        } else {
            let kind = kind(self);
            self.named.push(NamedType { name: name.to_owned(), doc: doc.to_owned(), kind });
        }
        Shape::Named(name.to_owned())
    }
}

/// Describes a field, an argument or a topic.
pub fn field(name: &str, doc: &str, shape: Shape) -> Field {
    Field { name: name.to_owned(), doc: doc.to_owned(), shape }
}

/// Returns the whole number in JSON, which may be digits in a string.
fn whole(json: &Json) -> Option<i128> {
    match json {
        Json::String(digits) => digits.parse().ok().filter(|it: &i128| it.to_string() == *digits),
        _ => json.as_number()?.as_i128(),
    }
}

fn write_integer(number: i128, out: &mut String) {
    if number.unsigned_abs() > EXACT_MAX.into() {
        out.extend(["\"", &number.to_string(), "\""]);
    } else {
        out.push_str((number as i64).format_into(&mut core::fmt::NumBuffer::new()));
    }
}

macro_rules! integers {
    ($($type:ty: $column:ident),*) => {$(
        impl Data for $type {
            const COLUMN: ColumnType = ColumnType::$column;

            fn shape(_: &mut Types) -> Shape {
                Shape::Integer { min: Self::MIN as i64, max: Self::MAX as u64 }
            }

            fn write_json(&self, out: &mut String) {
                write_integer((*self).into(), out);
            }

            fn read_json(json: Json) -> Result<Self, Mismatch> {
                let is_allowed = Self::BITS == 64 || !json.is_string();
                let number = whole(&json).filter(|_| is_allowed);
                number.and_then(|number| number.try_into().ok()).ok_or_else(|| {
                    let (min, max) = (Self::MIN, Self::MAX);
                    let range = format!("a whole number in plain digits, from {min} to {max}");
                    Mismatch::expected(&range, &json)
                })
            }

            fn cell(&self) -> Value {
                Value::$column((*self).into())
            }
        }
    )*};
}

integers!(u8: UInt, u16: UInt, u32: UInt, u64: UInt, i32: Int, i64: Int);

impl Data for bool {
    const COLUMN: ColumnType = ColumnType::Int;

    fn shape(_: &mut Types) -> Shape {
        Shape::Bool
    }

    fn write_json(&self, out: &mut String) {
        out.push_str(if *self { "true" } else { "false" });
    }

    fn read_json(json: Json) -> Result<Self, Mismatch> {
        json.as_bool().ok_or_else(|| Mismatch::expected("true or false", &json))
    }

    fn json_of_literal(literal: Json) -> Json {
        match literal.as_u64() {
            Some(bit @ (0 | 1)) => Json::Bool(bit == 1),
            _ => literal,
        }
    }

    fn cell(&self) -> Value {
        (*self).into()
    }
}

impl Data for String {
    const COLUMN: ColumnType = ColumnType::Text;

    fn shape(_: &mut Types) -> Shape {
        Shape::Text
    }

    fn write_json(&self, out: &mut String) {
        write_json_text(self, out);
    }

    fn read_json(json: Json) -> Result<Self, Mismatch> {
        match json {
            Json::String(text) => Ok(text),
            other => Err(Mismatch::expected("a text", &other)),
        }
    }

    fn cell(&self) -> Value {
        Value::Text(self.clone())
    }
}

/// Implements [`Data`] for a type that clients see as the text of its `Display`.
macro_rules! as_text {
    ($type:ty, $expected:literal, $read:expr) => {
        impl Data for $type {
            const COLUMN: ColumnType = ColumnType::Text;

            fn shape(_: &mut Types) -> Shape {
                Shape::Text
            }

            fn write_json(&self, out: &mut String) {
                write_json_text(&self.to_string(), out);
            }

            fn read_json(json: Json) -> Result<Self, Mismatch> {
                let read: fn(&Json) -> Option<Self> = $read;
                read(&json).ok_or_else(|| Mismatch::expected($expected, &json))
            }

            fn cell(&self) -> Value {
                Value::Text(self.to_string())
            }
        }
    };
}

as_text!(Uuid, "a UUID such as 67e55044-10b1-426f-9247-bb680e5fe0c8", |json| {
    uuid_of(json.as_str()?)
});
as_text!(u128, "the digits of a whole number below 2^128, in a text", |json| match json {
    Json::String(digits) => u128_of(digits),
    _ => json.as_u64().map(u128::from),
});

/// Reads a UUID with hyphens, in any case. Its other forms would not equal the text of a column.
pub(super) fn uuid_of(text: &str) -> Option<Uuid> {
    if text.len() == uuid::fmt::Hyphenated::LENGTH { Uuid::try_parse(text).ok() } else { None }
}

/// Reads plain digits, without a sign or leading zeros.
pub(super) fn u128_of(digits: &str) -> Option<u128> {
    digits.parse().ok().filter(|number: &u128| number.to_string() == digits)
}

impl Data for () {
    fn shape(_: &mut Types) -> Shape {
        Shape::Nothing
    }

    fn write_json(&self, out: &mut String) {
        out.push_str("null");
    }

    fn read_json(json: Json) -> Result<Self, Mismatch> {
        json.as_null().ok_or_else(|| Mismatch::expected("null", &json))
    }

    fn rows(&self) -> Reply {
        Reply::done()
    }
}

impl<T: Data> Data for Option<T> {
    const COLUMN: ColumnType = T::COLUMN;
    const TAKES_NULL: bool = true;

    fn absent() -> Option<Self> {
        Some(None)
    }

    fn is_absent(&self) -> bool {
        self.is_none() && T::TAKES_NULL
    }

    fn shape(types: &mut Types) -> Shape {
        Shape::Optional(T::shape(types).into())
    }

    fn write_json(&self, out: &mut String) {
        match self {
            Some(value) => value.write_json(out),
            None => ().write_json(out),
        }
    }

    fn read_json(json: Json) -> Result<Self, Mismatch> {
        if json.is_null() && !T::TAKES_NULL { Ok(None) } else { T::read_json(json).map(Some) }
    }

    fn json_of_literal(literal: Json) -> Json {
        T::json_of_literal(literal)
    }

    fn cell(&self) -> Value {
        self.as_ref().map_or(Value::Null, T::cell)
    }

    fn rows(&self) -> Reply {
        Reply::rows(T::columns(), self.iter().map(|row| row.cells(&|_| true)).collect())
    }
}

impl<T: Data> Data for Vec<T> {
    fn shape(types: &mut Types) -> Shape {
        Shape::List(T::shape(types).into())
    }

    fn write_json(&self, out: &mut String) {
        out.push('[');
        for (index, item) in self.iter().enumerate() {
            out.extend((index > 0).then_some(','));
            item.write_json(out);
        }
        out.push(']');
    }

    fn read_json(json: Json) -> Result<Self, Mismatch> {
        read_list(json, T::read_json)
    }

    fn rows(&self) -> Reply {
        Reply::rows(T::columns(), self.iter().map(|row| row.cells(&|_| true)).collect())
    }
}

impl<T: Data> Data for BTreeMap<String, T> {
    fn shape(types: &mut Types) -> Shape {
        Shape::Map(T::shape(types).into())
    }

    fn write_json(&self, out: &mut String) {
        self.iter().fold(Object::begin(out), |all, (name, value)| all.entry(name, value)).end();
    }

    fn read_json(json: Json) -> Result<Self, Mismatch> {
        Members::of(json)?.into_map(T::read_json)
    }
}
