//! The types as parts of keys, whose encodings keep the order of the values.

use quorate_guest::layout::{Kind, Node, NodeId, Nodes, Part};
use quorate_guest::service::{KeyColumn, StoredFields};
use quorate_guest::{DecodeError, Key, Reader, Value, Writer};

use super::{Decoded, Described, Member, Type};

fn take_bytes<'k>(key: &mut &'k [u8], bytes: u32) -> Decoded<&'k [u8]> {
    key.split_off(..bytes as usize).ok_or(DecodeError::Short)
}

fn take_variant(key: &mut &[u8], variants: &'static [Member]) -> Decoded<&'static Member> {
    variants.get(usize::from(u8::decode_key(key)?)).ok_or(DecodeError::Range)
}

impl Described {
    /// Reads a stored value, and appends it as a part of a key.
    pub fn key_of_value(self, input: &mut Reader<'_>, key: &mut Vec<u8>) -> Decoded<()> {
        match self.kind() {
            Type::Array { bytes } => key.extend(input.raw(*bytes as usize)?),
            Type::Named { of, .. } => self.at(*of).key_of_value(input, key)?,
            Type::Enum { variants, .. } => {
                let name = self.read_choice(input)?;
                let found = (0..=u8::MAX).zip(variants).find(|(_, variant)| variant.name == name);
                key.push(found.ok_or(DecodeError::Range)?.0);
            }
            other => (other.leaf().key_of_value)(input, key)?,
        }
        Ok(())
    }

    /// Takes a part from the start of a key, and appends it as a stored value.
    pub fn value_of_key(self, key: &mut &[u8], out: &mut Writer) -> Decoded<()> {
        match self.kind() {
            Type::Array { bytes } => out.raw(take_bytes(key, *bytes)?),
            Type::Named { of, .. } => self.at(*of).value_of_key(key, out)?,
            Type::Enum { variants, .. } => {
                out.text(&take_variant(key, variants)?.stored);
                StoredFields::write(&[], out);
            }
            other => (other.leaf().value_of_key)(key, out)?,
        }
        Ok(())
    }

    /// Takes a part from the start of a key, and returns its bytes.
    pub fn take_key_part<'k>(self, key: &mut &'k [u8]) -> Decoded<&'k [u8]> {
        let whole = *key;
        self.value_of_key(key, &mut Writer::new())?;
        Ok(&whole[..whole.len() - key.len()])
    }

    /// Takes a part from the start of a key, and returns it as a column.
    pub fn take_key_cell(self, key: &mut &[u8]) -> Decoded<Value> {
        match self.kind() {
            Type::Array { bytes } => Ok(Value::Bytes(take_bytes(key, *bytes)?.to_vec())),
            Type::Named { of, .. } => self.at(*of).take_key_cell(key),
            Type::Enum { variants, .. } => Ok(take_variant(key, variants)?.name.as_str().into()),
            other => (other.leaf().key_cell)(key),
        }
    }

    /// Returns the column of a part. The names of a choice are never freed, so call this once.
    pub fn key_column(self) -> KeyColumn {
        match self.kind() {
            Type::Array { bytes } => KeyColumn::of_array(*bytes as usize),
            Type::Named { of, .. } => self.at(*of).key_column(),
            Type::Enum { variants, .. } => {
                let names = variants.iter().map(|variant| variant.name.as_str());
                KeyColumn::of_choice(Vec::from_iter(names).leak())
            }
            other => other.leaf().key_column,
        }
    }

    /// Adds the node of a part to a layout.
    pub fn key_node(self, nodes: &mut Nodes) -> NodeId {
        let (name, inner) = match self.kind() {
            Type::Array { bytes } => return nodes.add(Node::Key(format!("[u8;{bytes}]"))),
            Type::Named { name, of } => (name, self.at(*of).key_node(nodes)),
            Type::Enum { name, variants, .. } => {
                let none = nodes.add(Node::sequence([]));
                let part = |(position, it): (usize, &Member)| Part::new(&it.name, position, none);
                let parts = variants.iter().enumerate().map(part).collect();
                (name, nodes.add(Node::Compound { kind: Kind::Tagged, parts }))
            }
            other => return (other.leaf().key_nodes)(nodes)[0],
        };
        nodes.add(Node::Named { name: name.clone(), inner })
    }
}
