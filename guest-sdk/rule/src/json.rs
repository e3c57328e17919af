//! Macros that read types from JSON. The derive macro of serde would slow down the first
//! build of a rule.

/// Reads a struct from an object. A missing or null member keeps the default of its field, and an
/// unknown one is ignored.
macro_rules! object {
    ($type:ident { $($member:literal: $field:ident,)* }) => {
        const _: () = {
            use serde_core::de::{Deserialize, Deserializer, IgnoredAny, MapAccess, Visitor};

            struct Members;

            impl<'de> Visitor<'de> for Members {
                type Value = $type;

                fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                    formatter.write_str("an object")
                }

                fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<$type, A::Error> {
                    let mut read = $type::default();
                    while let Some(member) = map.next_key::<&str>()? {
                        match member {
                            $($member => {
                                read.$field = map.next_value::<Option<_>>()?.unwrap_or_default();
                            })*
                            _ => {
                                map.next_value::<IgnoredAny>()?;
                            }
                        }
                    }
                    Ok(read)
                }
            }

            impl<'de> Deserialize<'de> for $type {
                fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                    from.deserialize_map(Members)
                }
            }
        };
    };
}

/// Reads an enum from a string. An unknown one gives the default.
macro_rules! word {
    ($type:ident { $($word:literal: $variant:ident,)* }) => {
        impl<'de> serde_core::Deserialize<'de> for $type {
            fn deserialize<D: serde_core::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                Ok(match <&str as serde_core::Deserialize>::deserialize(from)? {
                    $($word => Self::$variant,)*
                    _ => Self::default(),
                })
            }
        }
    };
}

pub(crate) use {object, word};

/// Returns a member that the catalog may leave out, or else a reason to refuse the change.
pub(crate) fn known<T>(member: Option<T>, called: &str) -> Result<T, String> {
    member.ok_or_else(|| {
        format!(
            "the rule cannot see the {called}: the table is too wide, has had no commit since the \
             upgrade, or the command is too large"
        )
    })
}
