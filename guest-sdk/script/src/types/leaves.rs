//! The types without parts, each as the functions of its type in Rust.

use quorate_guest::api::Shape;
use quorate_guest::layout::{NodeId, Nodes};
use quorate_guest::service::{Json, KeyColumn, KeyPart, Mismatch, Types};
use quorate_guest::{Codec, ColumnType, Data, Reader, Uuid, Value, Writer};

use super::{Decoded, Type};

pub(super) struct Leaf {
    pub column: ColumnType,
    pub shape: fn(&mut Types) -> Shape,
    pub node: fn(&mut Nodes) -> NodeId,
    pub json_of_literal: fn(Json) -> Json,
    pub encode_json: fn(Json, &mut Writer) -> Result<(), Mismatch>,
    pub write_json: fn(&mut Reader<'_>, &mut String) -> Decoded<()>,
    pub cell: fn(&mut Reader<'_>) -> Decoded<Value>,
    pub key_column: KeyColumn,
    pub key_nodes: fn(&mut Nodes) -> Vec<NodeId>,
    pub key_of_value: fn(&mut Reader<'_>, &mut Vec<u8>) -> Decoded<()>,
    pub value_of_key: fn(&mut &[u8], &mut Writer) -> Decoded<()>,
    pub key_cell: fn(&mut &[u8]) -> Decoded<Value>,
}

impl Leaf {
    const fn of<T: Data + Codec + KeyPart>() -> Self {
        Self {
            column: <T as Data>::COLUMN,
            shape: T::shape,
            node: T::stored_as,
            json_of_literal: T::json_of_literal,
            encode_json: |json, out| T::read_json(json).map(|value| value.encode(out)),
            write_json: |input, out| T::decode(input).map(|value| value.write_json(out)),
            cell: |input| T::decode(input).map(|value| Data::cell(&value)),
            key_column: <T as KeyPart>::COLUMN,
            key_nodes: T::stored_parts,
            key_of_value: |input, out| T::decode(input).map(|value| value.encode_key(out)),
            value_of_key: |input, out| T::decode_key(input).map(|value| value.encode(out)),
            key_cell: |input| T::decode_key(input).map(|value| KeyPart::cell(&value)),
        }
    }
}

impl Type {
    /// Returns the functions of a type that a Rust type stands for.
    ///
    /// # Panics
    /// For any other type. The callers handle those first.
    pub(super) fn leaf(&self) -> &'static Leaf {
        match self {
            Self::Bool => &const { Leaf::of::<bool>() },
            Self::U8 => &const { Leaf::of::<u8>() },
            Self::U16 => &const { Leaf::of::<u16>() },
            Self::U32 => &const { Leaf::of::<u32>() },
            Self::U64 => &const { Leaf::of::<u64>() },
            Self::U128 => &const { Leaf::of::<u128>() },
            Self::I32 => &const { Leaf::of::<i32>() },
            Self::I64 => &const { Leaf::of::<i64>() },
            Self::Text => &const { Leaf::of::<String>() },
            Self::Uuid => &const { Leaf::of::<Uuid>() },
            Self::Bytes => &const { Leaf::of::<Vec<u8>>() },
            _ => unreachable!("the SDK has checked that this type has no parts"),
        }
    }
}
