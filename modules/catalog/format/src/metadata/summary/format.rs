//! The bytes of a summary. Version 2 adds effects and extent, and compresses many columns.

use quorate_guest::{Codec, DecodeError, Reader, Writer};

use super::super::facts;
use super::{Extent, Summary, columns};

impl Codec for Summary {
    fn encode(&self, out: &mut Writer) {
        out.byte(if self.effects.is_some() { 2 } else { 1 });
        self.operation.encode(out);
        self.format_version.encode(out);
        self.current.encode(out);
        self.added.encode(out);
        self.removed.encode(out);
        match &self.effects {
            None => self.columns.encode(out),
            Some(effects) => {
                effects.encode(out);
                self.columns.is_some().encode(out);
                self.columns.iter().for_each(|list| columns::encode(list, out));
                self.extent.encode(out);
            }
        }
        self.dropped.encode(out);
        self.renamed.encode(out);
        self.properties.encode(out);
        self.partition.encode(out);
        match &self.effects {
            None => self.sort.encode(out),
            Some(_) => self.facts.as_deref().map(facts::encode).encode(out),
        }
        self.dialects.encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let has_effects = match input.byte()? {
            1 => false,
            2 => true,
            unknown => return Err(DecodeError::Unknown(unknown)),
        };
        Ok(Self {
            operation: Codec::decode(input)?,
            format_version: Codec::decode(input)?,
            current: Codec::decode(input)?,
            added: Codec::decode(input)?,
            removed: Codec::decode(input)?,
            effects: has_effects.then(|| Codec::decode(input)).transpose()?,
            columns: match has_effects {
                true => bool::decode(input)?.then(|| columns::decode(input)).transpose()?,
                false => Codec::decode(input)?,
            },
            extent: if has_effects { Codec::decode(input)? } else { Extent::Unknown },
            dropped: Codec::decode(input)?,
            renamed: Codec::decode(input)?,
            properties: Codec::decode(input)?,
            partition: Codec::decode(input)?,
            sort: if has_effects { None } else { Codec::decode(input)? },
            facts: match has_effects {
                true => {
                    Option::<String>::decode(input)?.as_deref().map(facts::decode).transpose()?
                }
                false => None,
            },
            dialects: Codec::decode(input)?,
        })
    }
}
