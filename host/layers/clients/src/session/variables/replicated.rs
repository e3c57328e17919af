//! Global variables in the replicated settings. `SET GLOBAL x` writes the setting `global_x`. So
//! the value survives restarts, and new sessions of all frontends begin with it.

use quorate_wire::Value;

use super::{Kind, string, variable};

const PREFIX: &str = "global_";
/// The text for NULL, which only `character_set_results` can have.
const NULL: &str = "NULL";

/// Returns name and text of the replicated setting for a global variable.
pub fn setting(name: &str, value: &Value) -> (String, String) {
    let text = if *value == Value::Null { NULL.to_owned() } else { string(value) };
    (format!("{PREFIX}{name}"), text)
}

/// Returns the global variable in a replicated setting. Returns `None` for other settings, and for
/// variables and values that only other versions of this program know.
pub fn replicated(name: &str, text: &str) -> Option<(&'static str, Value)> {
    let variable = variable(name.strip_prefix(PREFIX)?)?;
    let value = match variable.kind {
        Kind::Integer { .. } => {
            text.parse().map(Value::Int).or_else(|_| text.parse().map(Value::UInt)).ok()?
        }
        Kind::Charset if text == NULL => Value::Null,
        _ => Value::from(text),
    };
    let (value, _warning) = variable.accept(&value).ok()?;
    Some((variable.name, value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::session::variables::{Access, all};

    #[test]
    fn every_global_value_comes_back_from_its_setting() {
        for variable in all().into_iter().filter(|variable| variable.access != Access::Fixed) {
            let (name, text) = setting(variable.name, &variable.default());
            assert_eq!(replicated(&name, &text), Some((variable.name, variable.default())));
        }
        let (name, text) = setting("character_set_results", &Value::Null);
        assert_eq!(replicated(&name, &text), Some(("character_set_results", Value::Null)));
    }

    #[test]
    fn settings_that_this_program_does_not_know_are_ignored() {
        for (name, text) in [
            ("qe_max_connection", "7"),
            ("global_from_later", "1"),
            ("global_wait_timeout", "long"),
            ("global_autocommit", "maybe"),
        ] {
            assert_eq!(replicated(name, text), None, "{name}");
        }
    }
}
