//! Values. A list or an object of a document stays JSON until an expression reads it.

use std::cmp::Ordering;
use std::fmt;
use std::ops::{Deref, Range};
use std::sync::{Arc, OnceLock};

use serde_core::de::{Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use super::types::ExpressionType;
use super::{Error, ITEM_STEPS, Result, Steps};

/// A part of a shared string.
#[derive(Clone)]
pub(super) struct Text(Arc<str>, Range<usize>);

impl Text {
    /// Returns a slice of this text without copying the slice.
    pub fn part(&self, slice: &str) -> Self {
        let start = slice.as_ptr().addr() - self.0.as_ptr().addr();
        Self(Arc::clone(&self.0), start..start + slice.len())
    }

    pub fn is(&self, other: &str) -> bool {
        self.1.len() == other.len() && **self == *other
    }
}

impl From<&str> for Text {
    fn from(text: &str) -> Self {
        Self(text.into(), 0..text.len())
    }
}

impl Deref for Text {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0[self.1.clone()]
    }
}

/// A value, which is cheap to clone. An optional is its content or null.
#[derive(Clone)]
pub(super) enum ExpressionValue {
    Null,
    Bool(bool),
    Int(i64),
    Double(f64),
    Text(Text),
    /// Microseconds since 1970.
    Time(i64),
    /// Microseconds.
    Duration(i64),
    List(Arc<[Lazy]>),
    /// The entries in the order in which they were written.
    Map(Arc<[(Text, Lazy)]>),
}

impl ExpressionValue {
    pub fn text(text: &str) -> Self {
        Self::Text(text.into())
    }

    pub fn to_type(&self) -> ExpressionType {
        match self {
            Self::Null => ExpressionType::Any,
            Self::Bool(_) => ExpressionType::Bool,
            Self::Int(_) => ExpressionType::Int,
            Self::Double(_) => ExpressionType::Double,
            Self::Text(_) => ExpressionType::TEXT,
            Self::Time(_) => ExpressionType::Time,
            Self::Duration(_) => ExpressionType::Duration,
            Self::List(_) => ExpressionType::List(ExpressionType::Any.into()),
            Self::Map(_) => ExpressionType::Map(ExpressionType::Any.into()),
        }
    }

    pub fn type_name(&self) -> String {
        match self {
            Self::Null => "null".to_owned(),
            _ => self.to_type().to_string(),
        }
    }

    /// Returns the error for a value of the wrong type.
    pub fn is_no(&self, wanted: &str) -> Error {
        Error::new(format!("expected {wanted}, found {}", self.type_name()))
    }

    /// Returns the order of two values, if they have one.
    pub fn compare(&self, other: &Self) -> Option<Ordering> {
        match (self, other) {
            (Self::Bool(a), Self::Bool(b)) => Some(a.cmp(b)),
            (Self::Int(a), Self::Int(b))
            | (Self::Time(a), Self::Time(b))
            | (Self::Duration(a), Self::Duration(b)) => Some(a.cmp(b)),
            (Self::Text(a), Self::Text(b)) => Some(str::cmp(a, b)),
            _ => self.number()?.partial_cmp(&other.number()?),
        }
    }

    pub fn number(&self) -> Option<f64> {
        match *self {
            Self::Int(number) => Some(number as f64),
            Self::Double(number) => Some(number),
            _ => None,
        }
    }

    /// Fails for a list or map that may have further items.
    pub fn check_whole(&self) -> Result<()> {
        match self {
            Self::List(items) => check_whole(items.last()),
            Self::Map(entries) => check_whole(rest(entries)),
            _ => Ok(()),
        }
    }

    pub fn equals(&self, other: &Self, steps: &mut Steps) -> Result<bool> {
        steps.take(1)?;
        if let (Self::List(_), Self::List(_)) | (Self::Map(_), Self::Map(_)) = (self, other) {
            self.check_whole().and(other.check_whole())?;
        }
        match (self, other) {
            (Self::Null, Self::Null) => {}
            (Self::Text(a), Self::Text(b)) => return steps.take_bytes(a.len()).map(|()| a.is(b)),
            (Self::List(a), Self::List(b)) if a.len() == b.len() => {
                for (a, b) in a.iter().zip(b.iter()) {
                    if !a.get(steps)?.equals(b.get(steps)?, steps)? {
                        return Ok(false);
                    }
                }
            }
            (Self::Map(a), Self::Map(b)) if a.len() == b.len() => {
                for (key, a) in a.iter() {
                    let Some(b) = find(b, key, steps)? else { return Ok(false) };
                    if !a.get(steps)?.equals(b.get(steps)?, steps)? {
                        return Ok(false);
                    }
                }
            }
            _ => return Ok(self.compare(other) == Some(Ordering::Equal)),
        }
        Ok(true)
    }
}

/// Returns the value of a key in a map.
pub(super) fn find<'a>(
    entries: &'a [(Text, Lazy)],
    key: &str,
    steps: &mut Steps,
) -> Result<Option<&'a Lazy>> {
    let mut compared = 0;
    let found = entries.iter().find(|(name, _)| {
        compared += 1 + if name.1.len() == key.len() { key.len() } else { 0 };
        name.is(key)
    });
    steps.take_bytes(compared)?;
    if found.is_none() {
        check_whole(rest(entries))?;
    }
    Ok(found.map(|(_, value)| value))
}

/// The key of the entry that stands for the further entries of a map.
const REST: &str = "\0";

/// Returns that entry.
pub(super) fn rest(entries: &[(Text, Lazy)]) -> Option<&Lazy> {
    entries.last().filter(|(key, _)| key.is(REST)).map(|(_, rest)| rest)
}

/// Fails for the last item of a list or map that stands for further, unknown ones.
fn check_whole(last: Option<&Lazy>) -> Result<()> {
    let is_unknown = last.is_some_and(|it| it.json.is_none() && it.value.get().is_none());
    if !is_unknown {
        return Ok(());
    }
    Err(Error::new("the rule gets only a part of this, because it is too large; split the change"))
}

/// The truth about a value of which a document has only the beginning.
pub enum Correction {
    /// The text is not known.
    Unknown,
    /// The list or map may have further items.
    Incomplete,
}

/// A value, or the JSON from which the value is read once, one level deep. Without both, the value
/// is unknown, and reading it is an error.
#[derive(Clone)]
pub struct Lazy {
    json: Option<Text>,
    value: OnceLock<ExpressionValue>,
}

impl Lazy {
    pub fn of_json(json: &str) -> Self {
        Self::unread(json.trim_ascii().into())
    }

    /// Corrects the value at a path. An expression then fails if its result depends on an unknown.
    pub fn correct(&mut self, path: &[String], correction: &Correction) {
        let unknown = || Self { json: None, value: OnceLock::new() };
        let Ok(value) = self.get(&mut Steps(usize::MAX)) else { return };
        *self = match (path, value, correction) {
            ([key, rest @ ..], ExpressionValue::Map(entries), _) => {
                let mut entries = entries.to_vec();
                let found = entries.iter_mut().filter(|(name, _)| name.is(key));
                found.for_each(|(_, value)| value.correct(rest, correction));
                Self::of(ExpressionValue::Map(entries.into()))
            }
            ([_, ..], ..) => return,
            ([], ExpressionValue::List(items), Correction::Incomplete) => {
                Self::of(ExpressionValue::List(items.iter().cloned().chain([unknown()]).collect()))
            }
            ([], ExpressionValue::Map(entries), Correction::Incomplete) => {
                let rest = (Text::from(REST), unknown());
                Self::of(ExpressionValue::Map(entries.iter().cloned().chain([rest]).collect()))
            }
            ([], ..) => unknown(),
        };
    }

    /// Replaces the value at a path.
    pub fn replace(&mut self, path: &[&str], json: &str) {
        let [key, rest @ ..] = path else { return *self = Self::of_json(json) };
        let Ok(ExpressionValue::Map(entries)) = self.get(&mut Steps(usize::MAX)) else { return };
        let mut entries = entries.to_vec();
        let found = entries.iter_mut().filter(|(name, _)| name.is(key));
        found.for_each(|(_, value)| value.replace(rest, json));
        *self = Self::of(ExpressionValue::Map(entries.into()));
    }

    pub(super) fn of(value: ExpressionValue) -> Self {
        Self { json: None, value: value.into() }
    }

    fn unread(json: Text) -> Self {
        Self { json: Some(json), value: OnceLock::new() }
    }

    pub(super) fn get(&self, steps: &mut Steps) -> Result<&ExpressionValue> {
        if let Some(value) = self.value.get() {
            return Ok(value);
        }
        check_whole(Some(self))?;
        let json = self.json.as_ref().expect("a value that is not read has its JSON");
        steps.take_bytes(json.len())?;
        let value = read(json).map_err(|error| Error::new(format!("unreadable JSON: {error}")));
        let value = value?;
        steps.take(match &value {
            ExpressionValue::List(items) => ITEM_STEPS * items.len(),
            ExpressionValue::Map(entries) => ITEM_STEPS * entries.len(),
            _ => 0,
        })?;
        Ok(self.value.get_or_init(|| value))
    }
}

fn read(json: &Text) -> serde_json::Result<ExpressionValue> {
    Ok(match json.bytes().next() {
        Some(b'n') => ExpressionValue::Null,
        Some(first @ (b't' | b'f')) => ExpressionValue::Bool(first == b't'),
        Some(b'"') => ExpressionValue::Text(string(json, json)?),
        Some(b'[' | b'{') => {
            serde_json::Deserializer::from_str(json).deserialize_any(Level(json))?
        }
        _ => match json.parse() {
            Ok(number) => ExpressionValue::Int(number),
            Err(_) => ExpressionValue::Double(json.parse().map_err(serde_core::de::Error::custom)?),
        },
    })
}

/// Returns the content of a string that is a slice of `json`.
fn string(json: &Text, quoted: &str) -> serde_json::Result<Text> {
    match quoted.contains('\\') {
        true => serde_json::from_str::<String>(quoted).map(|text| text.as_str().into()),
        false => Ok(json.part(&quoted[1..quoted.len() - 1])),
    }
}

/// Splits a list or an object into its items.
struct Level<'a>(&'a Text);

impl<'de> Visitor<'de> for Level<'de> {
    type Value = ExpressionValue;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list or an object")
    }

    fn visit_seq<A: SeqAccess<'de>>(
        self,
        mut list: A,
    ) -> std::result::Result<ExpressionValue, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = list.next_element::<&RawValue>()? {
            items.push(Lazy::unread(self.0.part(item.get())));
        }
        Ok(ExpressionValue::List(items.into()))
    }

    fn visit_map<A: MapAccess<'de>>(
        self,
        mut map: A,
    ) -> std::result::Result<ExpressionValue, A::Error> {
        let mut entries = Vec::new();
        while let Some((key, item)) = map.next_entry::<&RawValue, &RawValue>()? {
            let key = string(self.0, key.get()).map_err(serde_core::de::Error::custom)?;
            entries.push((key, Lazy::unread(self.0.part(item.get()))));
        }
        Ok(ExpressionValue::Map(entries.into()))
    }
}
