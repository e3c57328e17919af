//! Turns the JSON of clients into stored values, and stored values into JSON.

use quorate_guest::api::write_json_text;
use quorate_guest::service::{
    Json, Members, Mismatch, Object, StoredFields, choice, json_of_literal, read_list,
};
use quorate_guest::{Data, Reader, Writer};

use super::{Decoded, Described, Member, Type, read_whole, written};

fn names(variants: &[Member]) -> Vec<&str> {
    variants.iter().map(|variant| variant.name.as_str()).collect()
}

impl Described {
    /// Checks JSON, and appends the value.
    pub fn encode_json(self, json: Json, out: &mut Writer) -> Result<(), Mismatch> {
        match self.kind() {
            Type::Nothing => <()>::read_json(json)?,
            Type::Array { bytes } => {
                let expected = Mismatch::expected(&format!("a list of {bytes} bytes"), &json);
                let found = Vec::<u8>::read_json(json)?;
                if found.len() != *bytes as usize {
                    return Err(expected);
                }
                out.raw(&found);
            }
            Type::Optional { of } => {
                let is_some = !json.is_null() || self.at(*of).takes_null();
                out.flag(is_some);
                if is_some {
                    self.at(*of).encode_json(json, out)?;
                }
            }
            Type::List { of } => {
                let items = read_list(json, |item| self.at(*of).encoded(item))?;
                out.count(items.len());
                items.iter().for_each(|item| out.raw(item));
            }
            Type::Map { of } => {
                let entries = Members::of(json)?.into_map(|value| self.at(*of).encoded(value))?;
                out.count(entries.len());
                for (name, value) in &entries {
                    out.text(name);
                    out.raw(value);
                }
            }
            Type::Named { of, .. } => self.at(*of).encode_json(json, out)?,
            Type::Struct { .. } => self.encode_known_members(&mut Members::of(json)?, out)?,
            Type::Enum { variants, is_choice, .. } => {
                let (position, mut members) = if *is_choice {
                    (choice(&json, &names(variants))?, Members::default())
                } else {
                    let mut members = Members::of(json)?;
                    (members.take_variant(&names(variants))?, members)
                };
                out.text(&variants[position].stored);
                self.at(variants[position].of).encode_known_members(&mut members, out)?;
            }
            other => (other.leaf().encode_json)(json, out)?,
        }
        Ok(())
    }

    fn encoded(self, json: Json) -> Result<Vec<u8>, Mismatch> {
        written(|out| self.encode_json(json, out))
    }

    fn encode_known_members(self, members: &mut Members, out: &mut Writer) -> Result<(), Mismatch> {
        members.allow_only(&self.field_names())?;
        self.encode_members(members, out)
    }

    /// Appends the struct whose fields are these members.
    pub fn encode_members(self, members: &mut Members, out: &mut Writer) -> Result<(), Mismatch> {
        let encoded = self.fields().iter().map(|field| {
            let of = self.at(field.of);
            members.take_with(&field.name, |json| of.encoded(json), || of.absent())
        });
        self.write_fields(encoded.collect::<Result<_, _>>()?, out);
        Ok(())
    }

    /// Returns the value of a member that is left out, if it may be.
    fn absent(self) -> Option<Vec<u8>> {
        match self.kind() {
            Type::Optional { .. } => Some(vec![0]),
            _ => self.encoded(Json::Null).ok(),
        }
    }

    /// Returns whether the type is an option for whose missing value only a member that is left out
    /// can stand.
    pub fn omits_none(self) -> bool {
        matches!(self.kind(), Type::Optional { of } if self.at(*of).takes_null())
    }

    /// Returns the JSON for which a literal of SQL stands.
    pub fn json_of_literal(self, literal: Json) -> Json {
        match self.kind() {
            Type::Optional { of } | Type::Named { of, .. } => self.at(*of).json_of_literal(literal),
            Type::Bool => (Type::Bool.leaf().json_of_literal)(literal),
            _ => json_of_literal(self.column_type(), literal),
        }
    }

    /// Reads a value, and returns its JSON.
    pub fn read_as_json(self, input: &mut Reader<'_>) -> Decoded<String> {
        let mut json = String::new();
        self.write_json(input, &mut json).map(|()| json)
    }

    /// Reads a value, and appends its JSON.
    pub fn write_json(self, input: &mut Reader<'_>, out: &mut String) -> Decoded<()> {
        match self.kind() {
            Type::Nothing => ().write_json(out),
            Type::Array { bytes } => input.raw(*bytes as usize)?.to_vec().write_json(out),
            Type::Optional { of } if input.flag()? => self.at(*of).write_json(input, out)?,
            Type::Optional { .. } => ().write_json(out),
            Type::List { of } => {
                out.push('[');
                for position in 0..input.count()? {
                    out.extend((position > 0).then_some(','));
                    self.at(*of).write_json(input, out)?;
                }
                out.push(']');
            }
            Type::Map { of } => {
                let mut object = Object::begin(out);
                for _ in 0..input.count()? {
                    let name = input.text()?;
                    self.at(*of).write_json(input, object.name(&name))?;
                }
                object.end();
            }
            Type::Named { of, .. } => self.at(*of).write_json(input, out)?,
            Type::Struct { .. } => self.write_members(input, Object::begin(out))?,
            Type::Enum { is_choice: true, .. } => write_json_text(self.read_choice(input)?, out),
            Type::Enum { .. } => {
                let variant = self.read_variant(input)?;
                self.at(variant.of).write_members(input, Object::of_variant(out, &variant.name))?;
            }
            other => (other.leaf().write_json)(input, out)?,
        }
        Ok(())
    }

    fn write_members(self, input: &mut Reader<'_>, mut object: Object<'_>) -> Decoded<()> {
        let stored = StoredFields::read(input)?;
        for field in self.fields() {
            let (of, value) = (self.at(field.of), stored.bytes(&field.stored));
            if value != [0] || !of.omits_none() {
                read_whole(value, |input| of.write_json(input, object.name(&field.name)))?;
            }
        }
        object.end();
        Ok(())
    }

    /// Reads a value of a choice, and returns its name.
    pub fn read_choice(self, input: &mut Reader<'_>) -> Decoded<&'static str> {
        let variant = self.read_variant(input)?;
        // An earlier version may have stored fields with this variant.
        StoredFields::read(input)?;
        Ok(&variant.name)
    }
}
