//! Character sets and collations.
//!
//! All text is exchanged as UTF-8. A client that selects another known character set gets a
//! warning, not an error, because old drivers select `latin1` and then send only ASCII. An unknown
//! character set is an error.

use quorate_wire::{Failure, Warning, errors};

/// A character set.
#[derive(Debug)]
pub(in crate::session) struct Charset {
    /// The name of the character set in `SET NAMES`.
    pub name: &'static str,
    /// The description in `SHOW CHARACTER SET`.
    pub description: &'static str,
    /// The collation that is used when a statement names only the character set.
    pub collation: &'static str,
    /// Maximum number of bytes of one character.
    pub bytes_max: i64,
    /// True if a client that selects this character set can exchange text as UTF-8. Otherwise it
    /// gets a warning.
    pub utf8: bool,
}

/// A collation.
#[derive(Debug)]
pub(in crate::session) struct Collation {
    /// The name of the collation in `COLLATE`.
    pub name: &'static str,
    /// The character set that the collation belongs to.
    pub charset: &'static str,
    /// The number of the collation in MySQL's protocol.
    pub id: i64,
}

const fn set(
    name: &'static str,
    description: &'static str,
    collation: &'static str,
    bytes_max: i64,
    utf8: bool,
) -> Charset {
    Charset { name, description, collation, bytes_max, utf8 }
}

/// The known character sets.
pub(in crate::session) const CHARSETS: &[Charset] = &[
    set("ascii", "US ASCII", "ascii_general_ci", 1, true),
    set("binary", "Binary pseudo charset", "binary", 1, true),
    set("gb18030", "China National Standard GB18030", "gb18030_chinese_ci", 4, false),
    set("gbk", "GBK Simplified Chinese", "gbk_chinese_ci", 2, false),
    set("latin1", "cp1252 West European", "latin1_swedish_ci", 1, false),
    set("utf8", "UTF-8 Unicode", "utf8_general_ci", 3, true),
    set("utf8mb3", "UTF-8 Unicode", "utf8mb3_general_ci", 3, true),
    set("utf8mb4", "UTF-8 Unicode", "utf8mb4_0900_ai_ci", 4, true),
];

const fn collated(name: &'static str, charset: &'static str, id: i64) -> Collation {
    Collation { name, charset, id }
}

/// The known collations.
pub(in crate::session) const COLLATIONS: &[Collation] = &[
    collated("ascii_bin", "ascii", 65),
    collated("ascii_general_ci", "ascii", 11),
    collated("binary", "binary", 63),
    collated("gb18030_chinese_ci", "gb18030", 248),
    collated("gbk_chinese_ci", "gbk", 28),
    collated("latin1_bin", "latin1", 47),
    collated("latin1_swedish_ci", "latin1", 8),
    collated("utf8_bin", "utf8", 83),
    collated("utf8_general_ci", "utf8", 33),
    collated("utf8_unicode_ci", "utf8", 192),
    collated("utf8mb3_bin", "utf8mb3", 83),
    collated("utf8mb3_general_ci", "utf8mb3", 33),
    collated("utf8mb3_unicode_ci", "utf8mb3", 192),
    collated("utf8mb4_0900_ai_ci", "utf8mb4", 255),
    collated("utf8mb4_0900_as_cs", "utf8mb4", 278),
    collated("utf8mb4_0900_bin", "utf8mb4", 309),
    collated("utf8mb4_bin", "utf8mb4", 46),
    collated("utf8mb4_general_ci", "utf8mb4", 45),
    collated("utf8mb4_unicode_520_ci", "utf8mb4", 246),
    collated("utf8mb4_unicode_ci", "utf8mb4", 224),
];

/// Returns the character set with that name, in any case.
///
/// # Errors
/// 1115 if it is unknown.
pub(in crate::session) fn charset(name: &str) -> Result<&'static Charset, Failure> {
    CHARSETS.iter().find(|charset| charset.name.eq_ignore_ascii_case(name)).ok_or_else(|| {
        Failure::of(errors::UNKNOWN_CHARACTER_SET, format!("Unknown character set: '{name}'"))
    })
}

/// Returns the collation with that name, in any case.
///
/// # Errors
/// 1273 if it is unknown.
pub(in crate::session) fn collation(name: &str) -> Result<&'static Collation, Failure> {
    COLLATIONS.iter().find(|collation| collation.name.eq_ignore_ascii_case(name)).ok_or_else(|| {
        Failure::of(errors::UNKNOWN_COLLATION, format!("Unknown collation: '{name}'"))
    })
}

impl Charset {
    /// Returns the warning for a client that selects this character set, or `None` if it is
    /// compatible with UTF-8.
    pub fn warning(&self) -> Option<Warning> {
        (!self.utf8).then(|| Warning {
            code: errors::UNSUPPORTED.number,
            message: format!("text is exchanged as utf8mb4, not as {}", self.name),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sets_and_collations_name_each_other() {
        for set in CHARSETS {
            assert_eq!(collation(set.collation).map(|found| found.charset), Ok(set.name));
        }
        for collation in COLLATIONS {
            assert!(charset(collation.charset).is_ok(), "{}", collation.name);
        }
    }
}
