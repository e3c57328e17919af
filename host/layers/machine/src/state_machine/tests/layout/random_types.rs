//! Types of rows that are made and changed at random, with the encodings of the SDK.

use quorate_guest::service::StoredFields;
use quorate_wire::layout::{Kind, Node, NodeId, Nodes, Part};
use quorate_wire::{Codec, DecodeError, Reader, Writer};

/// Few names, so that a removed field often comes back.
const NAMES: [&str; 3] = ["a", "b", "c"];

/// The choices of one case. They are 0 after their end.
pub struct Dice(pub std::vec::IntoIter<u8>);

impl Dice {
    pub fn below(&mut self, count: usize) -> usize {
        usize::from(self.0.next().unwrap_or(0)) % count
    }

    pub fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())].clone()
    }
}

#[derive(Debug, Clone)]
pub enum Type {
    U8,
    U32,
    U64,
    I32,
    I64,
    Flag,
    Text,
    Optional(Box<Self>),
    List(Box<Self>),
    /// An enum with so many of the [`NAMES`].
    Choice(usize),
    /// A struct with `derive(Codec)`.
    Named(Vec<Field>),
    /// A struct with `codec!`.
    Fixed(Vec<Field>),
}

#[derive(Debug, Clone)]
pub struct Field {
    name: String,
    /// The name in `renamed_from`, or else the same.
    first_name: String,
    of: Type,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    Number(i128),
    Flag(bool),
    Text(String),
    Optional(Option<Box<Self>>),
    List(Vec<Self>),
    Choice(String),
    Named(Vec<(String, Self)>),
    Fixed(Vec<(String, Self)>),
}

impl Value {
    /// Returns whether this value is what was written. A field that the writer lacked is empty, and
    /// a fixed field may have got another name.
    pub fn reads_as(&self, written: &Self) -> bool {
        let find = |all: &[(String, Self)], name| all.iter().position(|(own, _)| own == name);
        match (self, written) {
            (Self::Optional(Some(own)), Self::Optional(Some(old))) => own.reads_as(old),
            (Self::List(own), Self::List(old)) => {
                own.len() == old.len() && own.iter().zip(old).all(|(own, old)| own.reads_as(old))
            }
            (Self::Named(own), Self::Named(old)) => own.iter().all(|(name, value)| {
                find(old, name).map_or_else(|| value.is_empty(), |at| value.reads_as(&old[at].1))
            }),
            (Self::Fixed(own), Self::Fixed(old)) if own.len() == old.len() => {
                let mut all = own.iter().enumerate();
                all.all(|(at, (name, value))| value.reads_as(&old[find(old, name).unwrap_or(at)].1))
            }
            _ => self == written,
        }
    }

    fn is_empty(&self) -> bool {
        match self {
            Self::Named(all) | Self::Fixed(all) => all.iter().all(|(_, value)| value.is_empty()),
            Self::Text(text) => text.is_empty(),
            Self::List(all) => all.is_empty(),
            _ => matches!(self, Self::Number(0) | Self::Flag(false) | Self::Optional(None)),
        }
    }
}

impl Field {
    fn random(name: &str, dice: &mut Dice, depth: usize) -> Self {
        Self { name: name.to_owned(), first_name: name.to_owned(), of: Type::random(dice, depth) }
    }
}

impl Type {
    const PLAIN: [Self; 8] = [
        Self::U8,
        Self::U32,
        Self::U64,
        Self::I32,
        Self::I64,
        Self::Flag,
        Self::Text,
        Self::Choice(2),
    ];

    pub fn random_struct(dice: &mut Dice, depth: usize) -> Self {
        let fields = NAMES[..2].iter().map(|name| Field::random(name, dice, depth)).collect();
        if dice.below(4) == 3 { Self::Fixed(fields) } else { Self::Named(fields) }
    }

    fn random(dice: &mut Dice, depth: usize) -> Self {
        match dice.below(if depth == 0 { 1 } else { 6 }) {
            3 => Self::Optional(Self::random(dice, depth - 1).into()),
            4 => Self::List(Self::random(dice, depth - 1).into()),
            5 => Self::random_struct(dice, depth - 1),
            _ => dice.pick(&Self::PLAIN),
        }
    }

    /// Makes one edit, as an author might.
    pub fn edit(&mut self, dice: &mut Dice) {
        let is_named = matches!(self, Self::Named(_));
        match self {
            Self::Optional(inner) | Self::List(inner) if dice.below(4) > 0 => inner.edit(dice),
            Self::Choice(count) => *count = 1 + dice.below(NAMES.len()),
            Self::Named(fields) | Self::Fixed(fields) => {
                let at = dice.below(fields.len());
                let is_free = |name: &&str| fields.iter().all(|it| it.first_name != *name);
                match (dice.below(8), NAMES.into_iter().find(is_free)) {
                    (0 | 1, _) if fields.len() > 1 => _ = fields.remove(at),
                    (0..=3, Some(name)) => fields.push(Field::random(name, dice, 1)),
                    (4, _) => fields.reverse(),
                    (5, _) if is_named => fields[at].name.push('_'),
                    _ => fields[at].of.edit(dice),
                }
            }
            Self::U32 | Self::U64 if dice.below(2) == 0 => {
                *self = dice.pick(&[Self::U32, Self::U64])
            }
            Self::I32 | Self::I64 if dice.below(2) == 0 => {
                *self = dice.pick(&[Self::I32, Self::I64])
            }
            _ => *self = Self::random(dice, 1),
        }
    }

    pub fn stored_as(&self, nodes: &mut Nodes) -> NodeId {
        let node = match self {
            Self::U8 => return u8::stored_as(nodes),
            Self::U32 => return u32::stored_as(nodes),
            Self::U64 => return u64::stored_as(nodes),
            Self::I32 => return i32::stored_as(nodes),
            Self::I64 => return i64::stored_as(nodes),
            Self::Flag => return bool::stored_as(nodes),
            Self::Text => return String::stored_as(nodes),
            Self::Optional(inner) => Node::Optional(inner.stored_as(nodes)),
            Self::List(inner) => Node::List(inner.stored_as(nodes)),
            Self::Choice(count) => {
                let body = Self::Named(Vec::new()).stored_as(nodes);
                let parts = NAMES[..*count].iter().map(|name| Part::new(name, name, body));
                Node::Compound { kind: Kind::Variants, parts: parts.collect() }
            }
            Self::Named(fields) => {
                let part = |it: &Field| Part::new(&it.name, &it.first_name, it.of.stored_as(nodes));
                Node::Compound { kind: Kind::Fields, parts: fields.iter().map(part).collect() }
            }
            Self::Fixed(all) => {
                Node::sequence(all.iter().map(|it| (&*it.name, it.of.stored_as(nodes))))
            }
        };
        nodes.add(node)
    }

    /// Returns the bytes of a random value.
    pub fn random_bytes(&self, dice: &mut Dice) -> Vec<u8> {
        let mut out = Writer::new();
        let mut parts = Vec::new();
        match self {
            Self::U8 => dice.pick(&[0, 1, u8::MAX]).encode(&mut out),
            Self::U32 => dice.pick(&[0, 1001, u32::MAX]).encode(&mut out),
            Self::U64 => dice.pick(&[0, 1001, u64::MAX]).encode(&mut out),
            Self::I32 => dice.pick(&[0, -7, i32::MAX]).encode(&mut out),
            Self::I64 => dice.pick(&[0, -7, i64::MIN]).encode(&mut out),
            Self::Flag => dice.pick(&[false, true]).encode(&mut out),
            Self::Text => out.text(dice.pick(&["", "ann"])),
            Self::Optional(inner) | Self::List(inner) => {
                parts =
                    vec![&**inner; dice.below(if matches!(self, Self::List(_)) { 3 } else { 2 })];
                out.count(parts.len());
            }
            Self::Choice(count) => {
                out.text(dice.pick(&NAMES[..*count]));
                StoredFields::write(&[], &mut out);
            }
            Self::Named(fields) => {
                let all = fields.iter().map(|it| (&*it.first_name, it.of.random_bytes(dice)));
                let mut all: Vec<_> = all.collect();
                all.sort();
                StoredFields::write(&all, &mut out);
            }
            Self::Fixed(fields) => parts = fields.iter().map(|field| &field.of).collect(),
        }
        out.finish().into_iter().chain(parts.iter().flat_map(|it| it.random_bytes(dice))).collect()
    }

    pub fn unpack(&self, bytes: &[u8]) -> Result<Value, DecodeError> {
        let mut input = Reader::new(bytes);
        let value = self.decode(&mut input)?;
        if input.is_done() { Ok(value) } else { Err(DecodeError::Range) }
    }

    fn decode(&self, input: &mut Reader<'_>) -> Result<Value, DecodeError> {
        Ok(match self {
            Self::U8 => Value::Number(u8::decode(input)?.into()),
            Self::U32 => Value::Number(u32::decode(input)?.into()),
            Self::U64 => Value::Number(u64::decode(input)?.into()),
            Self::I32 => Value::Number(i32::decode(input)?.into()),
            Self::I64 => Value::Number(i64::decode(input)?.into()),
            Self::Flag => Value::Flag(bool::decode(input)?),
            Self::Text => Value::Text(input.text()?),
            Self::Optional(inner) => {
                let is_some = bool::decode(input)?;
                Value::Optional(is_some.then(|| inner.decode(input).map(Box::new)).transpose()?)
            }
            Self::List(inner) => {
                let count = input.count()?;
                Value::List((0..count).map(|_| inner.decode(input)).collect::<Result<_, _>>()?)
            }
            Self::Choice(count) => {
                let name = Some(input.text()?).filter(|name| NAMES[..*count].contains(&&**name));
                StoredFields::read(input)?;
                Value::Choice(name.ok_or(DecodeError::Range)?)
            }
            Self::Named(fields) => {
                let stored = Vec::<(String, Vec<u8>)>::decode(input)?;
                let read = |Field { first_name, of, .. }: &Field| {
                    let found = stored.iter().find(|(name, _)| name == first_name);
                    Ok((first_name.clone(), of.unpack(found.map_or(&[0], |(_, bytes)| bytes))?))
                };
                Value::Named(fields.iter().map(read).collect::<Result<_, DecodeError>>()?)
            }
            Self::Fixed(fields) => {
                let read = |field: &Field| Ok((field.name.clone(), field.of.decode(input)?));
                Value::Fixed(fields.iter().map(read).collect::<Result<_, DecodeError>>()?)
            }
        })
    }
}
