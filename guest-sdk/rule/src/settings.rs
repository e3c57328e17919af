//! The settings of a rule.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;

/// The text that a rule gets in the place of a change when the catalog asks about its settings.
pub const SETTINGS_CALL: &str = r#"{"version":1,"operation":"settings"}"#;
/// The tag before the reason with which a rule rejects its settings in that call.
pub const SETTINGS_TAG: &str = "invalid-settings:";

/// The `PROPERTIES` with which a rule was bound. A test writes `Settings::from([("key", "value")])`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Settings(BTreeMap<String, String>);

impl Settings {
    /// Returns the value of a setting.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str)
    }

    /// Returns the value of a setting as a number or another type.
    ///
    /// # Errors
    /// Returns a reason that names the setting if its value is not of that type.
    pub fn parse<T: FromStr<Err: Display>>(&self, key: &str) -> Result<Option<T>, String> {
        let Some(value) = self.get(key) else { return Ok(None) };
        let wrong = |error| format!("the setting '{key}' of the rule cannot be '{value}': {error}");
        value.parse().map(Some).map_err(wrong)
    }

    /// Checks that there are no other settings than these, so that a misspelled one is noticed.
    ///
    /// # Errors
    /// Returns a reason that names the first other setting.
    pub fn only(&self, known: &[&str]) -> Result<(), String> {
        let Some((key, _)) = self.iter().find(|(key, _)| !known.contains(key)) else {
            return Ok(());
        };
        let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
        Err(format!("there is no setting '{key}'; the rule has {known}"))
    }

    /// Returns all settings, ordered by key.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(key, value)| (key.as_str(), value.as_str()))
    }
}

impl FromIterator<(String, String)> for Settings {
    fn from_iter<I: IntoIterator<Item = (String, String)>>(pairs: I) -> Self {
        Self(pairs.into_iter().collect())
    }
}

impl<const N: usize> From<[(&str, &str); N]> for Settings {
    fn from(pairs: [(&str, &str); N]) -> Self {
        pairs.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_of_the_wrong_type_is_named() {
        let settings = Settings::from([("max", "3"), ("min", "few")]);
        assert_eq!((settings.parse("max"), settings.parse::<u8>("none")), (Ok(Some(3)), Ok(None)));
        let reason = "the setting 'min' of the rule cannot be 'few': invalid digit found in string";
        assert_eq!(settings.parse::<u8>("min"), Err(reason.to_owned()));
    }
}
