//! Tells whether a layout can decode stored bytes, without running the module.

use quorate_wire::layout::{Kind, Node, NodeId, Part};
use quorate_wire::{DecodeError, Reader};

use super::merge::is_by_hand;

/// The deepest value that is read.
const DEPTH_MAX: u32 = 256;
/// The number of values that one [`Decoder`] reads: some seconds of work.
const VALUES_MAX: u64 = 50_000_000;

/// The reason why bytes are not known to fit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unfit {
    Undecodable,
    /// The layout has an encoding that is written by hand, or a limit was reached.
    Undecided,
}

impl From<DecodeError> for Unfit {
    fn from(_: DecodeError) -> Self {
        Self::Undecodable
    }
}

pub(super) struct Decoder<'a> {
    nodes: &'a [Node],
    values_left: u64,
    /// True if a value with a field that the layout lacks does not fit.
    is_exact: bool,
}

impl<'a> Decoder<'a> {
    pub fn new(nodes: &'a [Node]) -> Self {
        Self { nodes, values_left: VALUES_MAX, is_exact: false }
    }

    /// Returns a decoder that accepts only values of which the layout would drop nothing.
    pub fn exact(nodes: &'a [Node]) -> Self {
        Self { is_exact: true, ..Self::new(nodes) }
    }

    /// Reads bytes that hold exactly one value.
    pub fn check(&mut self, node: NodeId, bytes: &[u8]) -> Result<(), Unfit> {
        self.whole(node, bytes, 0)
    }

    fn whole(&mut self, node: NodeId, bytes: &[u8], depth: u32) -> Result<(), Unfit> {
        let mut input = Reader::new(bytes);
        self.value(node, &mut input, depth + 1)?;
        Ok(input.finish()?)
    }

    fn value(&mut self, node: NodeId, input: &mut Reader<'_>, depth: u32) -> Result<(), Unfit> {
        if depth > DEPTH_MAX || self.values_left == 0 {
            return Err(Unfit::Undecided);
        }
        self.values_left -= 1;
        let within = |fits: bool| fits.then_some(()).ok_or(Unfit::Undecodable);
        match self.nodes.get(node.0 as usize).ok_or(Unfit::Undecided)? {
            Node::Unknown(_) | Node::ByHand { .. } | Node::Key(_) => Err(Unfit::Undecided),
            Node::Named { inner, .. } => self.value(*inner, input, depth + 1),
            Node::Flag => Ok(input.flag().map(drop)?),
            Node::Byte => Ok(input.byte().map(drop)?),
            Node::Unsigned { bits } => {
                within(u64::BITS - input.unsigned()?.leading_zeros() <= (*bits).into())
            }
            Node::Signed { bits } => {
                let value = input.signed()?;
                within(i64::BITS - value.max(!value).leading_zeros() < (*bits).into())
            }
            Node::Float => Ok(input.array::<8>().map(drop)?),
            Node::Text => within(std::str::from_utf8(input.bytes()?).is_ok()),
            Node::Array { bytes } => Ok((0..*bytes).try_for_each(|_| input.byte().map(drop))?),
            Node::Optional(inner) if input.flag()? => self.value(*inner, input, depth + 1),
            Node::Optional(_) => Ok(()),
            Node::List(item) | Node::Set(item) => {
                (0..input.count()?).try_for_each(|_| self.value(*item, input, depth + 1))
            }
            Node::Map { key, value } => (0..input.count()?).try_for_each(|_| {
                self.value(*key, input, depth + 1)?;
                self.value(*value, input, depth + 1)
            }),
            Node::Compound { kind, parts } => self.compound(*kind, parts, input, depth + 1),
        }
    }

    fn compound(
        &mut self,
        kind: Kind,
        parts: &[Part],
        input: &mut Reader<'_>,
        depth: u32,
    ) -> Result<(), Unfit> {
        let stored = match kind {
            Kind::Fields => return self.fields(parts, input, depth),
            Kind::Sequence => {
                return parts.iter().try_for_each(|part| self.value(part.node, input, depth));
            }
            Kind::Variants => input.text()?,
            Kind::Tagged => input.byte()?.to_string(),
        };
        let variant = parts.iter().find(|part| part.stored == stored).ok_or(Unfit::Undecodable)?;
        self.value(variant.node, input, depth)
    }

    fn fields(&mut self, parts: &[Part], input: &mut Reader<'_>, depth: u32) -> Result<(), Unfit> {
        let stored = (0..input.count()?).map(|_| Ok((input.bytes()?, input.bytes()?)));
        let stored = stored.collect::<Result<Vec<_>, DecodeError>>()?;
        let is_known = |name: &[u8]| parts.iter().any(|part| part.stored.as_bytes() == name);
        if self.is_exact && !stored.iter().all(|(name, _)| is_known(name)) {
            return Err(Unfit::Undecodable);
        }
        for part in parts.iter().filter(|part| !part.is_removed) {
            let found = stored.iter().find(|(name, _)| *name == part.stored.as_bytes());
            // A field has a length, so one that is written by hand hides no other.
            if self.nodes.get(part.node.0 as usize).is_none() || !is_by_hand(self.nodes, part.node)
            {
                self.whole(part.node, found.map_or(EMPTY, |(_, bytes)| bytes), depth)?;
            }
        }
        Ok(())
    }
}

/// The bytes that a field has in a row which lacks it.
pub(super) const EMPTY: &[u8] = &[0];
