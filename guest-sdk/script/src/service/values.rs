//! Turns stored values into the values of a script, and back.

use std::collections::BTreeMap;
use std::fmt;

use quorate_guest::service::{Json, StoredFields};
use quorate_guest::{Codec, Data, DecodeError, Reader, Uuid, Writer};

use super::program;
use crate::engine::{self, Atom, Thrown, Value};
use crate::types::{Described, Member, Type, written};

/// The depth of a value that a script stores or returns. JSON from clients has the same limit. An
/// object that contains itself ends here.
pub(super) const DEPTH_MAX: u32 = 128;
/// The number of characters of a wrong text that an error repeats.
const SHOWN_CHARS_MAX: usize = 40;

pub type Converted<T> = Result<T, Unfit>;

/// The reason why a value was not converted.
pub enum Unfit {
    Thrown(Thrown),
    /// A value of the script does not have its declared type.
    Wrong {
        path: String,
        problem: String,
    },
    Corrupt(DecodeError),
}

impl From<Thrown> for Unfit {
    fn from(thrown: Thrown) -> Self {
        Self::Thrown(thrown)
    }
}

impl From<DecodeError> for Unfit {
    fn from(error: DecodeError) -> Self {
        Self::Corrupt(error)
    }
}

impl fmt::Display for Unfit {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Thrown(_) => out.write_str("the script has thrown an exception"),
            Self::Wrong { path, problem } => write!(out, "{path} {problem}"),
            Self::Corrupt(error) => write!(out, "a stored value does not have its type: {error}"),
        }
    }
}

impl Unfit {
    pub fn expected(what: &str, found: &Value) -> Self {
        let shown = || found.shown().unwrap_or_default();
        let found = if found.is_string() {
            format!("the string '{}'", String::from_iter(shown().chars().take(SHOWN_CHARS_MAX)))
        } else if found.is_object() {
            if found.is_array() { "an array" } else { "this object" }.to_owned()
        } else {
            shown() + if found.is_bigint() { "n" } else { "" }
        };
        Self::Wrong { path: String::new(), problem: format!("must be {what}, not {found}") }
    }

    /// Puts words before the path of a wrong value.
    pub fn within(self, outer: &str) -> Self {
        match self {
            Self::Wrong { path, problem } => {
                Self::Wrong { path: format!("{outer}{path}"), problem }
            }
            other => other,
        }
    }

    /// Gives the script an exception. Damaged rows abort the call, as they do in Rust.
    pub fn throw(self) -> Thrown {
        match self {
            Self::Thrown(thrown) => thrown,
            Self::Wrong { .. } => Value::throw_type_error(&self.to_string()),
            Self::Corrupt(_) => engine::abort(&self.to_string()),
        }
    }
}

/// Returns a `number` that is whole and within the range of `T`.
pub(super) fn fitting<T: TryFrom<i64>>(value: &Value) -> Option<T> {
    let number = value.number().filter(|number| *number == (*number as i64) as f64)?;
    T::try_from(number as i64).ok()
}

fn whole<T: TryFrom<i64>>(value: &Value, range: &str) -> Converted<T> {
    fitting(value).ok_or_else(|| Unfit::expected(&format!("a whole number from {range}"), value))
}

/// The entries of a `Map` are no properties, so it would be stored as an empty object.
pub(super) fn is_plain_object(value: &Value) -> bool {
    value.is_object() && !value.is_array() && !value.is_map()
}

pub(super) fn with_text<T>(value: &Value, read: impl FnOnce(&str) -> T) -> Converted<T> {
    value.with_text(read).ok_or_else(|| match value.is_string() {
        true => Unfit::expected("a string without half of a surrogate pair", value),
        false => Unfit::expected("a string", value),
    })
}

fn variant(value: &Value, variants: &'static [Member]) -> Converted<&'static Member> {
    let name = value.text();
    variants.iter().find(|variant| Some(&variant.name) == name.as_ref()).ok_or_else(|| {
        let names = Vec::from_iter(variants.iter().map(|variant| variant.name.as_str()));
        Unfit::expected(&format!("one of {}", names.join(", ")), value)
    })
}

impl Described {
    pub(super) fn atoms(self) -> &'static [Atom] {
        &program().atoms[self.position as usize]
    }

    /// Returns the value for a whole encoding.
    pub fn to_script(self, bytes: &[u8]) -> Converted<Value> {
        let mut input = Reader::new(bytes);
        let value = self.read(&mut input)?;
        input.finish()?;
        Ok(value)
    }

    fn read(self, input: &mut Reader<'_>) -> Converted<Value> {
        Ok(match self.kind() {
            Type::Nothing => Value::UNDEFINED,
            Type::Bool => Value::of_bool(input.flag()?),
            Type::U8 => Value::of_number(u8::decode(input)?.into()),
            Type::U16 => Value::of_number(u16::decode(input)?.into()),
            Type::U32 => Value::of_number(u32::decode(input)?.into()),
            Type::I32 => Value::of_number(i32::decode(input)?.into()),
            Type::U64 => Value::of_u64(input.unsigned()?)?,
            Type::I64 => Value::of_i64(input.signed()?)?,
            Type::U128 => {
                program().bigint.call(&[Value::of_text(&u128::decode(input)?.to_string())?])?
            }
            Type::Text => Value::of_utf8(input.bytes()?).ok_or(DecodeError::Utf8)??,
            Type::Uuid => Value::of_text(&Uuid::decode(input)?.to_string())?,
            Type::Bytes => Value::of_bytes(input.bytes()?)?,
            Type::Array { bytes } => Value::of_bytes(input.raw(*bytes as usize)?)?,
            Type::Optional { of } if input.flag()? => self.at(*of).read(input)?,
            // `null` stands for the missing value within.
            Type::Optional { of } if self.at(*of).takes_null() => Value::UNDEFINED,
            Type::Optional { .. } => Value::NULL,
            Type::List { of } => {
                let items = 0..input.count()?;
                Value::of_items(items.map(|_| self.at(*of).read(input).map_err(Unfit::throw)))?
            }
            Type::Map { of } => {
                let map = Value::dictionary()?;
                for _ in 0..input.count()? {
                    map.insert(&input.text()?, self.at(*of).read(input)?)?;
                }
                map
            }
            Type::Named { of, .. } => self.at(*of).read(input)?,
            Type::Struct { .. } => {
                self.with_fields(Value::object()?, &StoredFields::read(input)?)?
            }
            Type::Enum { is_choice: true, .. } => Value::of_text(self.read_choice(input)?)?,
            Type::Enum { .. } => {
                let (variant, object) = (self.read_variant(input)?, Value::object()?);
                object.define(program().variant_atom, Value::of_text(&variant.name)?)?;
                self.at(variant.of).with_fields(object, &StoredFields::read(input)?)?
            }
        })
    }

    /// Adds the fields of a struct to an object.
    pub fn with_fields(self, object: Value, stored: &StoredFields<'_>) -> Converted<Value> {
        for (field, atom) in self.fields().iter().zip(self.atoms()) {
            object.define(*atom, self.at(field.of).to_script(stored.bytes(&field.stored))?)?;
        }
        Ok(object)
    }

    /// Checks a value of the script, and returns its encoding. An error begins with `subject`.
    pub fn of_script(self, value: &Value, subject: &str) -> Converted<Vec<u8>> {
        written(|out| self.write(value, DEPTH_MAX, out)).map_err(|unfit| unfit.within(subject))
    }

    pub(super) fn write(self, value: &Value, depth: u32, out: &mut Writer) -> Converted<()> {
        let wrong = |what: &str| Unfit::expected(what, value);
        match self.kind() {
            Type::Nothing => {}
            Type::Bool => out.flag(value.bool().ok_or_else(|| wrong("true or false"))?),
            Type::U8 => whole::<u8>(value, "0 to 255")?.encode(out),
            Type::U16 => whole::<u16>(value, "0 to 65535")?.encode(out),
            Type::U32 => whole::<u32>(value, "0 to 2^32 - 1")?.encode(out),
            Type::I32 => whole::<i32>(value, "-2^31 to 2^31 - 1")?.encode(out),
            Type::U64 => {
                out.unsigned(value.u64().ok_or_else(|| wrong("a bigint from 0 to 2^64 - 1"))?)
            }
            Type::I64 => {
                out.signed(value.i64().ok_or_else(|| wrong("a bigint from -2^63 to 2^63 - 1"))?);
            }
            Type::U128 => {
                let digits = if value.is_bigint() { value.shown()? } else { String::new() };
                let number = digits.parse::<u128>();
                number.map_err(|_| wrong("a bigint from 0 to 2^128 - 1"))?.encode(out);
            }
            Type::Text => with_text(value, |text| out.text(text))?,
            Type::Uuid => {
                let uuid = Uuid::read_json(Json::String(with_text(value, str::to_owned)?));
                uuid.map_err(|_| wrong("a UUID with hyphens"))?.encode(out);
            }
            Type::Bytes => out.bytes(&value.bytes().ok_or_else(|| wrong("a Uint8Array"))?),
            Type::Array { bytes } => {
                let found = value.bytes().filter(|found| found.len() == *bytes as usize);
                out.raw(&found.ok_or_else(|| wrong(&format!("a Uint8Array of {bytes} bytes")))?);
            }
            Type::Optional { of } => {
                let of = self.at(*of);
                let is_some = !value.is_undefined() && (!value.is_null() || of.takes_null());
                out.flag(is_some);
                if is_some {
                    of.write(value, depth, out)?;
                }
            }
            Type::Named { of, .. } => self.at(*of).write(value, depth, out)?,
            Type::Enum { variants, is_choice: true, .. } => {
                out.text(&variant(value, variants)?.stored);
                StoredFields::write(&[], out);
            }
            _ if depth == 0 => return Err(wrong(&format!("at most {DEPTH_MAX} levels deep"))),
            _ => self.write_compound(value, depth - 1, out)?,
        }
        Ok(())
    }

    fn write_compound(self, value: &Value, depth: u32, out: &mut Writer) -> Converted<()> {
        match self.kind() {
            Type::List { of } if value.is_array() => {
                let items = value.items()?;
                out.count(items.len());
                for (position, item) in items.enumerate() {
                    let item = self.at(*of).write(&item?, depth, out);
                    item.map_err(|unfit| unfit.within(&format!("[{position}]")))?;
                }
            }
            Type::List { .. } => return Err(Unfit::expected("an array", value)),
            _ if !is_plain_object(value) => return Err(Unfit::expected("a plain object", value)),
            Type::Map { of } => {
                let mut entries = BTreeMap::new();
                for (name, value) in value.entries()? {
                    entries.insert(with_text(&name, str::to_owned)?, value);
                }
                out.count(entries.len());
                for (name, value) in &entries {
                    out.text(name);
                    let entry = self.at(*of).write(value, depth, out);
                    entry.map_err(|unfit| unfit.within(&format!("[{name:?}]")))?;
                }
            }
            Type::Enum { variants, .. } => {
                let named = variant(&value.get(program().variant_atom)?, variants);
                let named = named.map_err(|unfit| unfit.within(".type"))?;
                out.text(&named.stored);
                self.at(named.of).write_compound(value, depth, out)?;
            }
            _ => {
                let fields = self.fields().iter().zip(self.atoms()).map(|(field, atom)| {
                    let encoded =
                        written(|out| self.at(field.of).write(&value.get(*atom)?, depth, out));
                    encoded.map_err(|unfit| unfit.within(&format!(".{}", field.name)))
                });
                self.write_fields(fields.collect::<Converted<_>>()?, out);
            }
        }
        Ok(())
    }
}
