//! The macros that implement the codec for structs and enums.

/// Implements [`Codec`](crate::Codec) for a struct, or for an enum whose variants get fixed tags of
/// one byte. Fields are encoded in the order written here. A missing field or variant does not
/// compile. Never reuse a tag for another variant. A program that does not know a new tag yet fails
/// with [`DecodeError::Unknown`](crate::DecodeError::Unknown).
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
/// The types of other crates cannot implement `Codec` here. A field of such a type is encoded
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

            #[inline]
            fn stored_as(nodes: &mut $crate::layout::Nodes) -> $crate::layout::NodeId {
                nodes.define::<Self>(|_nodes| $crate::layout::Node::sequence([$(
                    (::std::stringify!($field), $crate::codec!(@node $field, _nodes $(, $wrapper)?))
                ),*]))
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

            #[inline]
            fn stored_as(nodes: &mut $crate::layout::Nodes) -> $crate::layout::NodeId {
                nodes.wrapper::<Self>(|nodes| nodes.field(|it: &Self| &it.0))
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

            #[inline]
            fn stored_as(nodes: &mut $crate::layout::Nodes) -> $crate::layout::NodeId {
                nodes.define::<Self>(|nodes| $crate::layout::Node::Compound {
                    kind: $crate::layout::Kind::Tagged,
                    parts: ::std::vec![$({
                        $($(let $field = $crate::layout::Probe(::std::marker::PhantomData);)*)?
                        $($(let $item = $crate::layout::Probe(::std::marker::PhantomData);)*)?
                        let _ = || {
                            Self::$variant $({ $($field: $field.value()),* })?
                                $(( $($item.value()),* ))?
                        };
                        let body = $crate::layout::Node::sequence([
                            $($((::std::stringify!($field), $field.node(nodes)),)*)?
                            $($(("", $item.node(nodes)),)*)?
                        ]);
                        let tag: u8 = $tag;
                        $crate::layout::Part::new(::std::stringify!($variant), tag, nodes.add(body))
                    }),*],
                })
            }
        }
    };
    (@encode $field:ident, $out:ident) => {
        $crate::Codec::encode($field, $out)
    };
    (@encode $field:ident, $out:ident, $wrapper:ident) => {
        $crate::Codec::encode(&$wrapper($field.clone()), $out)
    };
    (@node $field:ident, $nodes:ident) => {
        $nodes.field(|it: &Self| &it.$field)
    };
    (@node $field:ident, $nodes:ident, $wrapper:ident) => {
        $nodes.add($crate::layout::Node::Unknown(::std::stringify!($wrapper).into()))
    };
    (@decode $input:ident) => {
        $crate::Codec::decode($input)?
    };
    (@decode $input:ident, $wrapper:ident) => {{
        let $wrapper(value) = $crate::Codec::decode($input)?;
        value
    }};
}

/// Implements `Codec` for a struct whose encoding begins with the version of its layout. Values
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

            #[inline]
            fn stored_as(nodes: &mut $crate::layout::Nodes) -> $crate::layout::NodeId {
                nodes.define::<Self>(|nodes| {
                    let newest = $crate::layout::Node::sequence([$(
                        (::std::stringify!($field), $crate::codec!(@node $field, nodes))
                    ),*]);
                    let versions: &[(u8, _)] = &[
                        ($new, nodes.add(newest)),
                        $(($old, <$type as $crate::Codec>::stored_as(nodes))),*
                    ];
                    let part = |(tag, node): &(u8, _)| $crate::layout::Part::new("", tag, *node);
                    let parts = versions.iter().map(part).collect();
                    $crate::layout::Node::Compound { kind: $crate::layout::Kind::Tagged, parts }
                })
            }
        }
    };
}
