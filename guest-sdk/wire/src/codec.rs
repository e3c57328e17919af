//! The codec: a trait for everything that is logged, stored or sent, and the macros that implement
//! it for structs and enums.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use crate::pack::{DecodeError, Reader, Writer};

/// A type with a byte format. The macro [`codec!`](crate::codec!) implements the trait.
///
/// Formats must never change, because their bytes are logged, stored and hashed. To change a type,
/// add a new tag, use [`versioned!`](crate::versioned!), or migrate the stored values.
///
/// Every encoding must have at least one byte. The decoder of a list relies on this: it refuses a
/// count that exceeds the number of bytes that are left.
pub trait Codec {
    /// Appends the encoding to `out`.
    fn encode(&self, out: &mut Writer);

    /// Reads one value from the input.
    ///
    /// # Errors
    /// Fails if the input is cut short or holds bytes that [`encode`](Self::encode) never writes.
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError>
    where
        Self: Sized;

    /// Returns the encoding.
    fn pack(&self) -> Vec<u8> {
        self.pack_with_capacity(0)
    }

    /// Returns the encoding. Allocates memory once if `capacity` is at least its length in bytes.
    fn pack_with_capacity(&self, capacity: usize) -> Vec<u8> {
        let mut out = Writer::with_capacity(capacity);
        self.encode(&mut out);
        out.finish()
    }

    /// Decodes bytes that hold exactly one value.
    ///
    /// # Errors
    /// As [`decode`](Self::decode). Also fails if bytes are left.
    fn unpack(bytes: &[u8]) -> Result<Self, DecodeError>
    where
        Self: Sized,
    {
        Reader::new(bytes).whole()
    }

    /// Decodes bytes that hold exactly one value. Fields of type [`Bytes`] share the memory of
    /// `bytes` instead of copying it.
    ///
    /// # Errors
    /// As [`unpack`](Self::unpack).
    fn unpack_shared(bytes: &Bytes) -> Result<Self, DecodeError>
    where
        Self: Sized,
    {
        Reader::shared(bytes).whole()
    }

    /// Appends a count and the items. Only `u8` has a faster implementation.
    #[doc(hidden)]
    fn encode_list(items: &[Self], out: &mut Writer)
    where
        Self: Sized,
    {
        out.count(items.len());
        items.iter().for_each(|item| item.encode(out));
    }

    /// Reads what [`encode_list`](Self::encode_list) wrote.
    #[doc(hidden)]
    fn decode_list(input: &mut Reader<'_>) -> Result<Vec<Self>, DecodeError>
    where
        Self: Sized,
    {
        let count = input.count()?;
        // An item may need much more memory than its bytes in the input. So this allocates no more
        // memory in advance than the input has bytes.
        let affordable = input.rest().len() / size_of::<Self>().max(1);
        let mut items = Vec::with_capacity(count.min(affordable));
        for _ in 0..count {
            items.push(Self::decode(input)?);
        }
        Ok(items)
    }
}

/// Reads a count and the items.
fn decode_items<T: Codec, C: FromIterator<T>>(input: &mut Reader<'_>) -> Result<C, DecodeError> {
    (0..input.count()?).map(|_| T::decode(input)).collect()
}

/// Implements [`Codec`] by one expression that writes a value and one that reads it.
macro_rules! primitive {
    ($($type:ty: |$value:ident, $out:ident| $write:expr, |$input:ident| $read:expr;)*) => {$(
        impl Codec for $type {
            fn encode(&self, $out: &mut Writer) {
                let $value = self;
                $write;
            }

            fn decode($input: &mut Reader<'_>) -> Result<Self, DecodeError> {
                $read
            }
        }
    )*};
}

primitive! {
    bool: |value, out| out.flag(*value), |input| input.flag();
    u16: |value, out| out.unsigned((*value).into()), |input| narrow(input.unsigned()?);
    u32: |value, out| out.unsigned((*value).into()), |input| narrow(input.unsigned()?);
    u64: |value, out| out.unsigned(*value), |input| input.unsigned();
    i32: |value, out| out.signed((*value).into()), |input| narrow(input.signed()?);
    i64: |value, out| out.signed(*value), |input| input.signed();
    f64: |value, out| out.raw(&canonical(*value)), |input| input.array().map(Self::from_le_bytes);
    String: |value, out| out.text(value), |input| input.text();
    Bytes: |value, out| out.bytes(value), |input| input.shared_bytes();
}

fn narrow<T: TryFrom<W>, W>(value: W) -> Result<T, DecodeError> {
    T::try_from(value).map_err(|_| DecodeError::Range)
}

/// Returns the bytes of a float, with a single pattern for all NaNs.
fn canonical(value: f64) -> [u8; 8] {
    let bits = if value.is_nan() { f64::NAN.to_bits() } else { value.to_bits() };
    bits.to_le_bytes()
}

impl Codec for u8 {
    fn encode(&self, out: &mut Writer) {
        out.byte(*self);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.byte()
    }

    fn encode_list(items: &[Self], out: &mut Writer) {
        out.bytes(items);
    }

    fn decode_list(input: &mut Reader<'_>) -> Result<Vec<Self>, DecodeError> {
        input.bytes().map(<[u8]>::to_vec)
    }
}

impl<const N: usize> Codec for [u8; N] {
    fn encode(&self, out: &mut Writer) {
        out.raw(self);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.array()
    }
}

impl<T: Codec> Codec for Option<T> {
    fn encode(&self, out: &mut Writer) {
        out.flag(self.is_some());
        if let Some(value) = self {
            value.encode(out);
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        if input.flag()? { T::decode(input).map(Some) } else { Ok(None) }
    }
}

impl<T: Codec> Codec for Box<T> {
    fn encode(&self, out: &mut Writer) {
        (**self).encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        T::decode(input).map(Self::new)
    }
}

/// A slice can only be encoded. It is decoded as a [`Vec`].
impl<T: Codec> Codec for [T] {
    fn encode(&self, out: &mut Writer) {
        T::encode_list(self, out);
    }
}

impl<T: Codec> Codec for Vec<T> {
    fn encode(&self, out: &mut Writer) {
        T::encode_list(self, out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        T::decode_list(input)
    }
}

impl<T: Codec + Ord> Codec for BTreeSet<T> {
    fn encode(&self, out: &mut Writer) {
        out.count(self.len());
        self.iter().for_each(|item| item.encode(out));
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        decode_items(input)
    }
}

impl<K: Codec + Ord, V: Codec> Codec for BTreeMap<K, V> {
    fn encode(&self, out: &mut Writer) {
        out.count(self.len());
        for (key, value) in self {
            key.encode(out);
            value.encode(out);
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        decode_items::<(K, V), _>(input)
    }
}

/// Implements [`Codec`] for a tuple: its fields, one after the other.
macro_rules! tuple {
    ($($type:ident $field:tt),*) => {
        impl<$($type: Codec),*> Codec for ($($type),*) {
            fn encode(&self, out: &mut Writer) {
                $(self.$field.encode(out);)*
            }

            fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
                Ok(($($type::decode(input)?),*))
            }
        }
    };
}

tuple!(A 0, B 1);
tuple!(A 0, B 1, C 2);

/// Implements [`Codec`] for a struct, or for an enum whose variants get fixed tags of one byte.
/// Fields are encoded in the order written here. A missing field or variant does not compile. Never
/// reuse a tag for another variant. A program that does not know a new tag yet fails with
/// [`DecodeError::Unknown`].
///
/// ```
/// # use quorate_wire::{Codec, codec};
/// struct Cents(i64);
/// codec!(struct Cents(number));
///
/// struct Account { owner: String, balance: Cents }
/// codec!(struct Account { owner, balance });
///
/// enum Command { Open { account: Account }, Close(String), Audit }
/// codec!(enum Command { 0 = Open { account }, 1 = Close(owner), 2 = Audit });
///
/// assert_eq!(Command::Close("ann".into()).pack(), b"\x01\x03ann");
/// ```
///
/// The types of other crates cannot implement [`Codec`] here. A field of such a type is encoded
/// `as` a wrapper that does:
///
/// ```
/// # use std::time::Duration;
/// # use quorate_wire::{Codec, DecodeError, Reader, Writer, codec};
/// struct Seconds(Duration);
///
/// impl Codec for Seconds {
///     fn encode(&self, out: &mut Writer) {
///         self.0.as_secs().encode(out);
///     }
///
///     fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
///         u64::decode(input).map(Duration::from_secs).map(Self)
///     }
/// }
///
/// struct Lease { owner: String, length: Duration }
/// codec!(struct Lease { owner, length as Seconds });
///
/// let lease = Lease { owner: "ann".into(), length: Duration::from_secs(7) };
/// assert_eq!(lease.pack(), b"\x03ann\x07");
/// ```
#[macro_export]
macro_rules! codec {
    (struct $name:ident { $($field:ident $(as $wrapper:ident)?),* $(,)? }) => {
        impl $crate::Codec for $name {
            fn encode(&self, out: &mut $crate::Writer) {
                let Self { $($field),* } = self;
                $($crate::codec!(@encode $field, out $(, $wrapper)?);)*
            }

            fn decode(input: &mut $crate::Reader<'_>) -> Result<Self, $crate::DecodeError> {
                Ok(Self { $($field: $crate::codec!(@decode input $(, $wrapper)?)),* })
            }
        }
    };
    (struct $name:ident($field:ident)) => {
        impl $crate::Codec for $name {
            fn encode(&self, out: &mut $crate::Writer) {
                let Self($field) = self;
                $crate::Codec::encode($field, out);
            }

            fn decode(input: &mut $crate::Reader<'_>) -> Result<Self, $crate::DecodeError> {
                $crate::Codec::decode(input).map(Self)
            }
        }
    };
    (enum $name:ident { $(
        $tag:literal = $variant:ident $({ $($field:ident),* $(,)? })? $(( $($item:ident),* ))?
    ),* $(,)? }) => {
        impl $crate::Codec for $name {
            fn encode(&self, out: &mut $crate::Writer) {
                match self {$(
                    Self::$variant $({ $($field),* })? $(( $($item),* ))? => {
                        out.byte($tag);
                        $($($crate::Codec::encode($field, out);)*)?
                        $($($crate::Codec::encode($item, out);)*)?
                    }
                )*}
            }

            fn decode(input: &mut $crate::Reader<'_>) -> Result<Self, $crate::DecodeError> {
                match input.byte()? {
                    $($tag => {
                        $($(let $field = $crate::Codec::decode(input)?;)*)?
                        $($(let $item = $crate::Codec::decode(input)?;)*)?
                        Ok(Self::$variant $({ $($field),* })? $(( $($item),* ))?)
                    })*
                    unknown => Err($crate::DecodeError::Unknown(unknown)),
                }
            }
        }
    };
    (@encode $field:ident, $out:ident) => {
        $crate::Codec::encode($field, $out)
    };
    (@encode $field:ident, $out:ident, $wrapper:ident) => {
        $crate::Codec::encode(&$wrapper($field.clone()), $out)
    };
    (@decode $input:ident) => {
        $crate::Codec::decode($input)?
    };
    (@decode $input:ident, $wrapper:ident) => {{
        let $wrapper(value) = $crate::Codec::decode($input)?;
        value
    }};
}

/// Implements [`Codec`] for a struct whose encoding begins with the version of its layout. Values
/// in older layouts are decoded by their old types and converted. New values are written in the
/// newest layout. So a value gets the new layout when it is next written, without a migration. To
/// convert all values, a migration can read and write each of them. An older release of a module
/// cannot read the newest layout. Raise the module's schema, so that no rollback activates it.
///
/// ```
/// # use quorate_wire::{Codec, codec, versioned};
/// struct AccountV1 { owner: String, cents: i64 }
/// codec!(struct AccountV1 { owner, cents });
///
/// struct Account { owner: String, cents: i64, note: Option<String> }
/// versioned!(struct Account { 2 = { owner, cents, note }, was 1 = AccountV1 });
///
/// impl From<AccountV1> for Account {
///     fn from(AccountV1 { owner, cents }: AccountV1) -> Self {
///         Self { owner, cents, note: None }
///     }
/// }
///
/// let old = b"\x01\x03ann\x05";
/// let account = Account::unpack(old).unwrap();
/// assert_eq!(account.note, None);
/// assert_eq!(account.pack(), b"\x02\x03ann\x05\x00");
/// ```
///
/// Use `versioned!` from the start for a type that may change later. Once a version was stored, its
/// number and type must not change.
#[macro_export]
macro_rules! versioned {
    (struct $name:ident {
        $new:literal = { $($field:ident),* $(,)? }
        $(, was $old:literal = $type:ty)* $(,)?
    }) => {
        impl $crate::Codec for $name {
            fn encode(&self, out: &mut $crate::Writer) {
                let Self { $($field),* } = self;
                out.byte($new);
                $($crate::Codec::encode($field, out);)*
            }

            fn decode(input: &mut $crate::Reader<'_>) -> Result<Self, $crate::DecodeError> {
                match input.byte()? {
                    $new => Ok(Self { $($field: $crate::Codec::decode(input)?),* }),
                    $($old => <$type as $crate::Codec>::decode(input).map(Self::from),)*
                    unknown => Err($crate::DecodeError::Unknown(unknown)),
                }
            }
        }
    };
}

#[cfg(test)]
mod tests;
