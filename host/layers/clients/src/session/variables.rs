//! System variables, as used by `SET`, `SHOW VARIABLES` and `@@name`.
//!
//! The frontend has a map of the global values, and each session starts with that map
//! (`of_session`). `table` and `starrocks` define the variables and the values that they accept.
//! `replicated` stores global values for all frontends. An on-off variable is stored as 0 or 1.

mod charset;
mod mode;
mod of_session;
mod replicated;
mod starrocks;
mod table;

use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) use charset::{CHARSETS, COLLATIONS, Charset, charset, collation};
pub(super) use of_session::SessionValues;
use quorate_wire::{Failure, Value, Warning, errors};
pub(super) use replicated::{replicated, setting};
use table::VARIABLES;
pub(super) use table::{Access, Kind, Variable};

use crate::query::Zone;
pub(super) use crate::query::string;
use crate::types::LogPosition;

/// Maximum memory of the value of a text variable, in bytes.
const TEXT_BYTES_MAX: usize = 1 << 10;

/// Values of variables, by lower-case name.
pub(crate) type Values = Arc<BTreeMap<String, Value>>;

/// Returns the variable with that name, in any case.
pub(super) fn variable(name: &str) -> Option<&'static Variable> {
    let name = name.to_ascii_lowercase();
    let found = VARIABLES.binary_search_by(|variable| variable.name.cmp(&name));
    found.ok().map(|at| &VARIABLES[at]).or_else(|| starrocks::KEPT.get(name.as_str()))
}

/// Returns all variables, sorted by name.
pub(super) fn all() -> Vec<&'static Variable> {
    let mut all: Vec<_> = VARIABLES.iter().chain(starrocks::KEPT.values()).collect();
    all.sort_unstable_by_key(|variable| variable.name);
    all
}

/// Returns the value of a variable that a map of values lacks, or `None` if the name is unknown.
pub(super) fn unset(name: &str) -> Option<Value> {
    variable(name).map(Variable::default)
}

/// Returns the default values of the variables that every map of values contains.
pub(super) fn defaults() -> BTreeMap<String, Value> {
    VARIABLES.iter().map(|variable| (variable.name.to_owned(), variable.default())).collect()
}

/// Returns the value of a variable as an unsigned number. Returns 0 if it is not a number or is
/// negative.
fn as_unsigned(value: Option<&Value>) -> u64 {
    match value {
        Some(Value::Int(value)) => u64::try_from(*value).unwrap_or(0),
        Some(Value::UInt(value)) => *value,
        _ => 0,
    }
}

/// Returns the value of a variable if it is text, or else an empty string.
pub(super) fn text<'a>(values: &'a Values, name: &str) -> &'a str {
    as_text(values.get(name))
}

fn as_text(value: Option<&Value>) -> &str {
    match value {
        Some(Value::Text(value)) => value,
        _ => "",
    }
}

impl Variable {
    /// Returns the value as `SHOW VARIABLES` shows it.
    pub fn shown(&self, value: &Value) -> String {
        match (&self.kind, value) {
            (Kind::Flag, Value::Int(0)) => "OFF".to_owned(),
            (Kind::Flag, Value::Int(_)) => "ON".to_owned(),
            (Kind::Boolean, Value::Int(value)) => (*value != 0).to_string(),
            _ => string(value),
        }
    }

    /// Checks a value and converts it to the form in which the variable is stored. The warning says
    /// that the value was changed or has no effect.
    ///
    /// # Errors
    /// 1231 for a value that the variable does not accept, 1232 for a wrong type, 1115 for an
    /// unknown character set, 1273 for an unknown collation, 1298 for an unknown time zone, 1235
    /// for an SQL mode that is not implemented.
    pub fn accept(&self, value: &Value) -> Result<(Value, Option<Warning>), Failure> {
        let (value, warning) = self.convert(value)?;
        Ok(match self.without_effect(&value) {
            None => (value, warning),
            ignored => (self.default(), ignored),
        })
    }

    fn convert(&self, value: &Value) -> Result<(Value, Option<Warning>), Failure> {
        match &self.kind {
            Kind::Boolean | Kind::Signed | Kind::Fraction => {
                self.parse(&string(value)).map(|value| (value, None))
            }
            Kind::Flag => self.flag(value).map(|value| (value, None)),
            Kind::Integer { min, max } => self.integer(value, *min, *max),
            Kind::Choice(choices) => self.choice(value, choices).map(|value| (value, None)),
            Kind::Text => match value {
                Value::Null => Err(self.refused(value)),
                value if crate::query::size(value) > TEXT_BYTES_MAX => Err(self.refused(value)),
                value => Ok((Value::Text(string(value)), None)),
            },
            Kind::Modes => self.modes(value).map(|value| (value, None)),
            Kind::Charset => match value {
                // `NULL` means that results are not converted. This server never converts them.
                Value::Null if self.name == "character_set_results" => Ok((Value::Null, None)),
                Value::Null => Err(self.refused(value)),
                value => {
                    let charset = charset(&string(value))?;
                    Ok((charset.name.into(), charset.warning()))
                }
            },
            Kind::Collation => Ok((collation(&string(value))?.name.into(), None)),
            Kind::TimeZone => match Zone::find(&string(value)) {
                Some(zone) => Ok((zone.name().into(), None)),
                None => {
                    let reason = format!("Unknown or incorrect time zone: '{}'", string(value));
                    Err(Failure::of(errors::UNKNOWN_TIME_ZONE, reason))
                }
            },
            Kind::Position => match string(value).parse::<LogPosition>() {
                Ok(position) => Ok((position.to_string().into(), None)),
                Err(_) => Err(self.refused(value)),
            },
        }
    }

    fn flag(&self, value: &Value) -> Result<Value, Failure> {
        match string(value).to_ascii_lowercase().as_str() {
            "1" | "on" | "true" => Ok(Value::Int(1)),
            "0" | "off" | "false" => Ok(Value::Int(0)),
            _ => Err(self.refused(value)),
        }
    }

    fn integer(
        &self,
        value: &Value,
        min: u64,
        max: u64,
    ) -> Result<(Value, Option<Warning>), Failure> {
        let asked = match value {
            Value::Int(value) => i128::from(*value),
            Value::UInt(value) => i128::from(*value),
            _ => {
                let reason = format!("Incorrect argument type to variable '{}'", self.name);
                return Err(Failure::of(errors::INVALID_VARIABLE_TYPE, reason));
            }
        };
        let given = asked.clamp(i128::from(min), i128::from(max));
        let warning = (given != asked).then(|| Warning {
            code: errors::TRUNCATED_VALUE.number,
            message: format!("Truncated incorrect {} value: '{asked}'", self.name),
        });
        let value = match i64::try_from(given) {
            Ok(value) => Value::Int(value),
            Err(_) => Value::UInt(max),
        };
        Ok((value, warning))
    }

    /// Accepts one of `choices` by its name, or by its index as in MySQL.
    fn choice(&self, value: &Value, choices: &[&str]) -> Result<Value, Failure> {
        let asked = string(value);
        let numbered = || asked.parse::<usize>().ok().and_then(|at| choices.get(at));
        match choices.iter().find(|choice| choice.eq_ignore_ascii_case(&asked)).or_else(numbered) {
            Some(choice) => Ok((*choice).into()),
            None => Err(self.refused(value)),
        }
    }

    fn refused(&self, value: &Value) -> Failure {
        let shown = if *value == Value::Null { "NULL".to_owned() } else { string(value) };
        let reason = format!("Variable '{}' can't be set to the value of '{shown}'", self.name);
        Failure::of(errors::INVALID_VARIABLE_VALUE, reason)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn accept(name: &str, value: impl Into<Value>) -> Result<Value, u16> {
        let accepted = variable(name).unwrap().accept(&value.into());
        accepted.map(|(value, _)| value).map_err(|failure| failure.code)
    }

    #[test]
    fn integers_out_of_range_are_moved_into_it_with_a_warning() {
        let (value, warning) = variable("wait_timeout").unwrap().accept(&Value::Int(-5)).unwrap();
        assert_eq!(value, Value::Int(1));
        assert_eq!(warning.unwrap().code, errors::TRUNCATED_VALUE.number);
        assert_eq!(accept("group_concat_max_len", u64::MAX), Ok(Value::UInt(u64::MAX)));
    }

    #[test]
    fn flags_take_words_and_numbers_and_show_as_words() {
        let autocommit = variable("AutoCommit").unwrap();
        for (value, shown) in [("ON", "ON"), ("false", "OFF"), ("1", "ON"), ("0", "OFF")] {
            assert_eq!(autocommit.shown(&accept("autocommit", value).unwrap()), shown);
        }
    }

    #[test]
    fn every_default_is_accepted_by_its_own_variable() {
        for variable in all() {
            let default = variable.default();
            if default != Value::Null {
                assert_eq!(variable.accept(&default), Ok((default, None)), "{}", variable.name);
            }
        }
    }

    #[test]
    fn variables_of_starrocks_check_the_types_of_their_values() {
        for (name, value, expected) in [
            ("Pipeline_Dop", Value::from("4"), Ok(Value::Int(4))),
            ("use_compute_nodes", Value::Int(-1), Ok(Value::Int(-1))),
            ("pipeline_dop", Value::Double(1.5), Err(1232)),
            ("pipeline_dop", Value::Null, Err(1232)),
            ("enable_profile", Value::from("ON"), Ok(Value::Int(1))),
            ("enable_profile", Value::Int(2), Err(1232)),
            ("insert_max_filter_ratio", Value::Int(1), Ok(Value::Double(1.0))),
            ("insert_max_filter_ratio", Value::from("NaN"), Err(1232)),
            ("spill_mode", Value::from("force"), Ok(Value::from("force"))),
            ("sql_dialect", Value::from("starrocks"), Ok(Value::from("starrocks"))),
            ("sql_dialect", Value::from("trino"), Ok(Value::from("StarRocks"))),
            ("activate_all_roles_on_login", Value::from("TRUE"), Ok(Value::Int(0))),
        ] {
            assert_eq!(accept(name, value), expected, "{name}");
        }
    }

    #[test]
    fn the_table_is_in_order() {
        assert!(VARIABLES.is_sorted_by(|a, b| a.name < b.name));
    }
}
