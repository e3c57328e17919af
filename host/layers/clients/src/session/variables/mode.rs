//! The SQL modes that a session may turn on with `sql_mode`.
//!
//! A mode is accepted only if statements are then parsed accordingly. Drivers read `@@sql_mode` and
//! quote parameters to match it. With `NO_BACKSLASH_ESCAPES` a driver does not escape backslashes.
//! If that mode were accepted but not implemented, a parameter that ends with a backslash would
//! escape the closing quote, and its string would end too late. A mode that changes the meaning of
//! statements and is not implemented is therefore an error.

use std::collections::BTreeSet;

use quorate_wire::{Failure, Value, errors};

use super::{Variable, string};

struct Mode {
    name: &'static str,
    /// The bit of the mode in a number that stands for a set of modes, if the mode has one.
    bit: Option<u8>,
    effect: Effect,
}

enum Effect {
    /// Implemented, or without any effect on this server.
    Accepted,
    /// Not implemented. The text says how statements are parsed instead.
    Refused(&'static str),
    /// A mode that also turns on these other modes.
    Group(&'static [&'static str]),
}

const fn accepted(name: &'static str, bit: u8) -> Mode {
    Mode { name, bit: Some(bit), effect: Effect::Accepted }
}

const fn refused(name: &'static str, bit: u8, instead: &'static str) -> Mode {
    Mode { name, bit: Some(bit), effect: Effect::Refused(instead) }
}

const fn group(name: &'static str, bit: u8, modes: &'static [&'static str]) -> Mode {
    Mode { name, bit: Some(bit), effect: Effect::Group(modes) }
}

/// MySQL's modes and StarRocks' own, in the order in which `@@sql_mode` lists them.
const MODES: &[Mode] = &[
    refused("REAL_AS_FLOAT", 0, "REAL is DOUBLE"),
    // Implemented: SELECT parses `||` accordingly.
    accepted("PIPES_AS_CONCAT", 1),
    refused("ANSI_QUOTES", 2, "text in double quotes is a string, not a name"),
    // Always on: a space is allowed between a function's name and its parenthesis.
    accepted("IGNORE_SPACE", 3),
    accepted("NOT_USED", 4),
    // This mode only makes MySQL refuse some queries. This server answers them.
    accepted("ONLY_FULL_GROUP_BY", 5),
    // Always on: the difference of unsigned numbers may be negative.
    accepted("NO_UNSIGNED_SUBTRACTION", 6),
    // Always on: a table has no directories.
    accepted("NO_DIR_IN_CREATE", 7),
    // These three modes concern data nodes that compute with rows: they report an error instead of
    // a NULL. This server has no data nodes.
    accepted("FORBID_INVALID_DATE", 8),
    accepted("ALLOW_THROW_EXCEPTION", 9),
    accepted("ERROR_IF_OVERFLOW", 35),
    // Always on: a number with a decimal point is a DOUBLE.
    accepted("MODE_DOUBLE_LITERAL", 17),
    group(
        "ANSI",
        18,
        &["REAL_AS_FLOAT", "PIPES_AS_CONCAT", "ANSI_QUOTES", "IGNORE_SPACE", "ONLY_FULL_GROUP_BY"],
    ),
    // The accepted modes from here to ERROR_FOR_DIVISION_BY_ZERO concern values that are written to
    // rows. This server writes no rows.
    accepted("NO_AUTO_VALUE_ON_ZERO", 19),
    refused("NO_BACKSLASH_ESCAPES", 20, "a backslash in a string escapes the next character"),
    accepted("STRICT_TRANS_TABLES", 21),
    accepted("STRICT_ALL_TABLES", 22),
    accepted("NO_ZERO_IN_DATE", 23),
    accepted("NO_ZERO_DATE", 24),
    accepted("INVALID_DATES", 25),
    Mode { name: "ALLOW_INVALID_DATES", bit: None, effect: Effect::Accepted },
    accepted("ERROR_FOR_DIVISION_BY_ZERO", 26),
    group(
        "TRADITIONAL",
        27,
        &[
            "STRICT_TRANS_TABLES",
            "STRICT_ALL_TABLES",
            "NO_ZERO_IN_DATE",
            "NO_ZERO_DATE",
            "ERROR_FOR_DIVISION_BY_ZERO",
            "NO_ENGINE_SUBSTITUTION",
        ],
    ),
    // Always on: GRANT creates no users.
    accepted("NO_AUTO_CREATE_USER", 28),
    refused("HIGH_NOT_PRECEDENCE", 29, "NOT a BETWEEN b AND c is NOT (a BETWEEN b AND c)"),
    // Always on: an unknown engine is an error.
    accepted("NO_ENGINE_SUBSTITUTION", 30),
    // These two modes concern CHAR columns and times in rows. This server has no such rows.
    accepted("PAD_CHAR_TO_FULL_LENGTH", 31),
    accepted("TIME_TRUNCATE_FRACTIONAL", 32),
    refused("SORT_NULLS_LAST", 33, "NULL comes before all values in ascending order"),
    // Implemented: SELECT parses the arguments of GROUP_CONCAT accordingly.
    Mode { name: "GROUP_CONCAT_LEGACY", bit: None, effect: Effect::Accepted },
];

impl Variable {
    /// Returns the names of the modes in `value`, joined by commas, in the order of [`MODES`].
    ///
    /// Accepts names, numbers with one bit for each mode, or both, separated by commas.
    ///
    /// # Errors
    /// 1231 for an unknown mode, 1235 for one that is not implemented.
    pub(super) fn modes(&self, value: &Value) -> Result<Value, Failure> {
        if *value == Value::Null {
            return Err(self.refused(value));
        }
        let mut chosen = BTreeSet::new();
        for item in string(value).split(',').map(str::trim).filter(|item| !item.is_empty()) {
            let unknown = || self.refused(&item.into());
            match item.parse::<u64>() {
                Ok(bits) => {
                    for bit in (0..64).filter(|bit| bits >> bit & 1 == 1) {
                        let found = MODES.iter().position(|mode| mode.bit == Some(bit));
                        chosen.insert(found.ok_or_else(unknown)?);
                    }
                }
                Err(_) => {
                    chosen.insert(named(item).ok_or_else(unknown)?);
                }
            }
        }
        let grouped = chosen.iter().filter_map(|at| match &MODES[*at].effect {
            Effect::Group(names) => Some(*names),
            _ => None,
        });
        let grouped: Vec<usize> = grouped.flatten().filter_map(|name| named(name)).collect();
        chosen.extend(grouped);
        for mode in chosen.iter().map(|at| &MODES[*at]) {
            if let Effect::Refused(instead) = mode.effect {
                let reason = format!("SQL mode {} is not supported: {instead}", mode.name);
                return Err(Failure::of(errors::UNSUPPORTED, reason));
            }
        }
        let names: Vec<_> = chosen.into_iter().map(|at| MODES[at].name).collect();
        Ok(names.join(",").into())
    }
}

fn named(name: &str) -> Option<usize> {
    MODES.iter().position(|mode| mode.name.eq_ignore_ascii_case(name))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::session::variables::variable;

    fn set(value: impl Into<Value>) -> Result<String, u16> {
        let accepted = variable("sql_mode").unwrap().accept(&value.into());
        accepted.map(|(value, _)| string(&value)).map_err(|failure| failure.code)
    }

    #[test]
    fn modes_that_would_change_how_statements_are_read_are_refused() {
        for mode in [
            "NO_BACKSLASH_ESCAPES",
            "no_backslash_escapes",
            "ANSI_QUOTES",
            "ANSI",
            "HIGH_NOT_PRECEDENCE",
            "SORT_NULLS_LAST",
            "STRICT_TRANS_TABLES, NO_BACKSLASH_ESCAPES",
            "1048576",
            "32,4",
        ] {
            assert_eq!(set(mode), Err(1235), "{mode}");
        }
        assert_eq!(set(1 << 20), Err(1235));
        assert_eq!(set(1 << 18), Err(1235));
    }

    #[test]
    fn unknown_modes_are_wrong_values() {
        for mode in ["x", "STRICT_TRANS_TABLES,x", "-1", "1.5", "9223372036854775808"] {
            assert_eq!(set(mode), Err(1231), "{mode}");
        }
        assert_eq!(set(Value::Null), Err(1231));
    }

    #[test]
    fn what_clients_set_when_they_connect_is_kept() {
        for (value, kept) in [
            ("", ""),
            ("NO_AUTO_VALUE_ON_ZERO", "NO_AUTO_VALUE_ON_ZERO"),
            ("only_full_group_by,STRICT_TRANS_TABLES", "ONLY_FULL_GROUP_BY,STRICT_TRANS_TABLES"),
            (",STRICT_TRANS_TABLES", "STRICT_TRANS_TABLES"),
            (
                "ONLY_FULL_GROUP_BY,PIPES_AS_CONCAT,NO_ENGINE_SUBSTITUTION",
                "PIPES_AS_CONCAT,ONLY_FULL_GROUP_BY,NO_ENGINE_SUBSTITUTION",
            ),
            ("GROUP_CONCAT_LEGACY,FORBID_INVALID_DATE", "FORBID_INVALID_DATE,GROUP_CONCAT_LEGACY"),
            ("32", "ONLY_FULL_GROUP_BY"),
            (
                "TRADITIONAL",
                "STRICT_TRANS_TABLES,STRICT_ALL_TABLES,NO_ZERO_IN_DATE,NO_ZERO_DATE,\
                 ERROR_FOR_DIVISION_BY_ZERO,TRADITIONAL,NO_ENGINE_SUBSTITUTION",
            ),
        ] {
            assert_eq!(set(value).as_deref(), Ok(kept), "{value}");
        }
        assert_eq!(set(2_097_184).as_deref(), Ok("ONLY_FULL_GROUP_BY,STRICT_TRANS_TABLES"));
    }

    #[test]
    fn every_mode_has_a_name_and_a_bit_of_its_own() {
        let names: BTreeSet<_> = MODES.iter().map(|mode| mode.name).collect();
        assert_eq!(names.len(), MODES.len());
        let bits: Vec<_> = MODES.iter().filter_map(|mode| mode.bit).collect();
        assert_eq!(bits.iter().collect::<BTreeSet<_>>().len(), bits.len());
        for mode in MODES {
            if let Effect::Group(members) = mode.effect {
                assert!(members.iter().all(|member| named(member).is_some()), "{}", mode.name);
            }
        }
    }
}
