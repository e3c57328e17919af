//! Turns stored keys into the values of a script, and back.

use quorate_guest::DecodeError;
use quorate_guest::layout::{NodeId, Nodes};
use quorate_guest::service::{DescribedEntry, KeyBytes, KeyColumn};

use super::values::{Converted, Unfit};
use crate::declared::{DeclaredKey, DeclaredService};
use crate::engine::Value;
use crate::types::{Described, read_whole, written};

/// The type of a key. A script sees one part as itself, and several as an object or an array.
#[derive(Clone, Copy)]
pub struct KeyType {
    parts: Described,
    is_tuple: bool,
}

impl KeyType {
    pub fn new(service: &'static DeclaredService, key: &DeclaredKey) -> Self {
        Self { parts: service.type_at(key.parts), is_tuple: key.is_tuple }
    }

    pub fn names(self) -> Vec<&'static str> {
        self.parts.field_names()
    }

    pub fn types(self) -> impl ExactSizeIterator<Item = Described> {
        self.parts.fields().iter().map(move |part| self.parts.at(part.of))
    }

    pub fn columns(self) -> Vec<KeyColumn> {
        self.types().map(Described::key_column).collect()
    }

    pub fn nodes(self, nodes: &mut Nodes) -> Vec<NodeId> {
        self.types().map(|part| part.key_node(nodes)).collect()
    }

    /// Returns the value for a whole key.
    pub fn to_script(self, mut key: &[u8]) -> Converted<Value> {
        let mut take =
            |part: Described| part.to_script(&written(|out| part.value_of_key(&mut key, out))?);
        let value = match self.parts.fields() {
            [only] => take(self.parts.at(only.of))?,
            _ if self.is_tuple => {
                Value::of_items(self.types().map(|part| take(part).map_err(Unfit::throw)))?
            }
            _ => {
                let object = Value::object()?;
                for (atom, part) in self.parts.atoms().iter().zip(self.types()) {
                    object.define(*atom, take(part)?)?;
                }
                object
            }
        };
        if key.is_empty() { Ok(value) } else { Err(DecodeError::Trailing.into()) }
    }

    /// Checks a whole key of the script, and returns its encoding.
    pub fn of_script(self, key: &Value) -> Converted<KeyBytes> {
        self.first_parts(key, self.types().len()).map_err(|unfit| unfit.within("the key"))
    }

    /// Works as [`of_script`](Self::of_script), for a key whose last parts may be left out.
    pub fn prefix_of_script(self, key: &Value, subject: &str) -> Converted<KeyBytes> {
        // A part that is present counts although it is `undefined`. Otherwise a variable without
        // a value would silently widen the range.
        let is_compound = self.types().len() > 1 && key.is_object();
        let given = if is_compound { key.entries()?.len() } else { 1 };
        self.first_parts(key, given.max(1)).map_err(|unfit| unfit.within(subject))
    }

    fn first_parts(self, key: &Value, count: usize) -> Converted<KeyBytes> {
        let mut bytes = Vec::new();
        let mut append = |part: Described, value: &Value| -> Converted<()> {
            let encoded = part.of_script(value, "")?;
            Ok(read_whole(&encoded, |input| part.key_of_value(input, &mut bytes))?)
        };
        match self.parts.fields() {
            [only] => append(self.parts.at(only.of), key)?,
            _ if !key.is_object() => {
                let names = self.names().join(", ");
                let form =
                    if self.is_tuple { "an array" } else { &format!("an object with {names}") };
                return Err(Unfit::expected(form, key));
            }
            all => {
                for (part, atom) in all.iter().zip(self.parts.atoms()).take(count) {
                    let appended = append(self.parts.at(part.of), &key.get(*atom)?);
                    appended.map_err(|unfit| unfit.within(&format!(".{}", part.name)))?;
                }
            }
        }
        Ok(KeyBytes(bytes))
    }
}

/// The types of a table, of a queue, or of the old rows of a conversion.
#[derive(Clone, Copy)]
pub struct EntryType {
    pub key: KeyType,
    pub value: Described,
}

impl DescribedEntry for EntryType {
    fn key_parts(&self, nodes: &mut Nodes) -> Vec<NodeId> {
        self.key.nodes(nodes)
    }

    fn value(&self, nodes: &mut Nodes) -> NodeId {
        self.value.node(nodes)
    }
}
