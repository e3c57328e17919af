//! The derived encoding of fields and arguments.
//!
//! It is a count, and then name and bytes of each field, ordered by name. So the order in the
//! source does not matter. A field whose encoding is the byte 0 is left out: a zero, `false`,
//! `None`, or an empty text or list. So a new field has that value in all rows that were stored
//! before.

use quorate_wire::{Codec, DecodeError, Reader, Writer};

/// The encoding of a field that is left out.
const EMPTY: [u8; 1] = [0];

/// The fields of an encoded value.
pub struct StoredFields<'a>(Vec<(&'a [u8], &'a [u8])>);

impl<'a> StoredFields<'a> {
    /// Appends fields, which are ordered by name.
    pub fn write(fields: &[(&str, Vec<u8>)], out: &mut Writer) {
        let present = || fields.iter().filter(|(_, bytes)| *bytes != EMPTY);
        out.count(present().count());
        for (name, bytes) in present() {
            out.text(name);
            out.bytes(bytes);
        }
    }

    pub fn read(input: &mut Reader<'a>) -> Result<Self, DecodeError> {
        let fields = (0..input.count()?).map(|_| Ok((input.bytes()?, input.bytes()?)));
        fields.collect::<Result<_, _>>().map(Self)
    }

    pub fn get<T: Codec>(&self, name: &str) -> Result<T, DecodeError> {
        T::unpack(self.bytes(name))
    }

    /// Returns the encoding of a field, also of one that is left out.
    pub fn bytes(&self, name: &str) -> &'a [u8] {
        let found = self.0.iter().find(|(own, _)| *own == name.as_bytes());
        found.map_or(&EMPTY, |(_, bytes)| bytes)
    }
}
