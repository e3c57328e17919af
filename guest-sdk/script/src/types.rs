//! Types that are known only from a description.
//!
//! A value of such a type is its stored encoding. The encoding, the JSON and the cells are those
//! that `#[derive(Codec, Data, Key)]` gives the same type in Rust, so that either language can
//! replace the other. Types without parts are handled by the Rust type itself.

mod cells;
mod json;
mod keys;
mod leaves;
mod shapes;

use quorate_guest::service::StoredFields;
use quorate_guest::{Data, DecodeError, Reader, Writer};

pub type Decoded<T> = Result<T, DecodeError>;

/// A type, whose parts are positions in the list of all types.
#[derive(Data)]
pub enum Type {
    Nothing,
    Bool,
    U8,
    U16,
    U32,
    U64,
    U128,
    I32,
    I64,
    Text,
    Uuid,
    Bytes,
    /// A fixed number of bytes.
    Array {
        bytes: u32,
    },
    Optional {
        of: u32,
    },
    List {
        of: u32,
    },
    Map {
        of: u32,
    },
    /// Another name of a type, as a struct with one unnamed field is.
    Named {
        name: String,
        of: u32,
    },
    /// `stored_order` has the positions of the fields in the order of their stored names.
    Struct {
        name: String,
        doc: String,
        fields: Vec<Member>,
        stored_order: Vec<u32>,
    },
    /// A choice is an enum none of whose variants has a field.
    Enum {
        name: String,
        doc: String,
        variants: Vec<Member>,
        is_choice: bool,
    },
}

/// A field, or a variant whose type is the struct of its fields.
#[derive(Data)]
pub struct Member {
    pub name: String,
    /// The name that is stored.
    pub stored: String,
    pub doc: String,
    pub of: u32,
}

/// One type of a list.
#[derive(Clone, Copy)]
pub struct Described {
    pub all: &'static [Type],
    pub position: u32,
}

impl Described {
    pub fn kind(self) -> &'static Type {
        &self.all[self.position as usize]
    }

    /// Returns another type of the same list.
    pub fn at(self, position: u32) -> Self {
        Self { position, ..self }
    }

    /// Returns the fields of a struct. Other types have none.
    pub fn fields(self) -> &'static [Member] {
        match self.kind() {
            Type::Struct { fields, .. } => fields,
            _ => &[],
        }
    }

    pub fn field_names(self) -> Vec<&'static str> {
        self.fields().iter().map(|field| field.name.as_str()).collect()
    }

    /// Returns whether `null` is a value of the type.
    pub fn takes_null(self) -> bool {
        match self.kind() {
            Type::Optional { .. } => true,
            Type::Named { of, .. } => self.at(*of).takes_null(),
            _ => false,
        }
    }

    /// Appends a struct. `encoded` has its fields in the order of the declaration.
    pub fn write_fields(self, mut encoded: Vec<Vec<u8>>, out: &mut Writer) {
        let Type::Struct { fields, stored_order, .. } = self.kind() else {
            unreachable!("only a struct has fields")
        };
        let stored = stored_order.iter().map(|position| {
            let position = *position as usize;
            (fields[position].stored.as_str(), std::mem::take(&mut encoded[position]))
        });
        StoredFields::write(&stored.collect::<Vec<_>>(), out);
    }

    /// Reads the stored name of a variant, and returns the variant.
    pub fn read_variant(self, input: &mut Reader<'_>) -> Decoded<&'static Member> {
        let Type::Enum { variants, .. } = self.kind() else {
            unreachable!("only an enum has variants")
        };
        let stored = input.bytes()?;
        variants.iter().find(|it| it.stored.as_bytes() == stored).ok_or(DecodeError::Range)
    }
}

/// Reads a value that must take all bytes.
pub fn read_whole<'b, T>(
    bytes: &'b [u8],
    read: impl FnOnce(&mut Reader<'b>) -> Decoded<T>,
) -> Decoded<T> {
    let mut input = Reader::new(bytes);
    let value = read(&mut input)?;
    input.finish().map(|()| value)
}

/// Returns the bytes that a function writes.
pub fn written<E>(write: impl FnOnce(&mut Writer) -> Result<(), E>) -> Result<Vec<u8>, E> {
    let mut out = Writer::new();
    write(&mut out).map(|()| out.finish())
}
