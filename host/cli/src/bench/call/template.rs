//! The arguments of a call as JSON, with placeholders for random numbers.

use std::fmt::Write;
use std::ops::Range;

use serde::Serialize;
use serde_json::{Map, Value};

/// The beginning of a placeholder. Valid JSON has this text only inside a string.
const OPENING: &str = "{random:";

/// A JSON object in which each `{random:LOW..HIGH}` stands for a number that is at least LOW and
/// below HIGH. A value that consists only of a placeholder becomes a JSON number.
#[derive(Clone, Serialize)]
#[serde(transparent)]
pub struct Template {
    source: String,
    /// Each placeholder, with the text before it.
    #[serde(skip)]
    placeholders: Vec<(String, Range<u64>)>,
    /// The text after the last placeholder.
    #[serde(skip)]
    ending: String,
}

impl Template {
    pub fn parse(source: &str) -> Result<Self, String> {
        serde_json::from_str::<Map<String, Value>>(source)
            .map_err(|error| format!("write a JSON object: {error}"))?;
        let (mut placeholders, mut rest) = (Vec::new(), source);
        while let Some((before, placeholder)) = rest.split_once(OPENING) {
            let (range, after) = split_range(placeholder).ok_or_else(|| {
                format!("write a placeholder as {OPENING}LOW..HIGH}}, with 0 <= LOW < HIGH")
            })?;
            let (before, after) = without_quotes(before, after).unwrap_or((before, after));
            placeholders.push((before.to_owned(), range));
            rest = after;
        }
        Ok(Self { source: source.to_owned(), placeholders, ending: rest.to_owned() })
    }

    /// Appends the arguments to `json`, with a new number for each placeholder.
    pub fn render(&self, json: &mut String) {
        for (before, range) in &self.placeholders {
            let number: u64 = rand::random_range(range.clone());
            write!(json, "{before}{number}").expect("a string takes any text");
        }
        json.push_str(&self.ending);
    }
}

/// Reads `LOW..HIGH}`, and returns the range and the text after it.
fn split_range(text: &str) -> Option<(Range<u64>, &str)> {
    let (range, after) = text.split_once('}')?;
    let (low, high) = range.split_once("..")?;
    let range: Range<u64> = low.parse().ok()?..high.parse().ok()?;
    (!range.is_empty()).then_some((range, after))
}

/// Returns the texts around a placeholder without its quotes, if the placeholder is a whole value.
fn without_quotes<'t>(before: &'t str, after: &'t str) -> Option<(&'t str, &'t str)> {
    let (before, after) = (before.strip_suffix('"')?, after.strip_prefix('"')?);
    let (is_escaped, is_name) = (before.ends_with('\\'), after.trim_start().starts_with(':'));
    (!is_escaped && !is_name).then_some((before, after))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn rendered(source: &str) -> String {
        let mut json = String::new();
        Template::parse(source).expect("the template is valid").render(&mut json);
        json
    }

    #[test]
    fn a_placeholder_is_a_number_if_it_is_a_whole_value_and_else_its_digits() {
        for (source, wanted) in [
            ("{}", "{}"),
            (r#"{"a":["{random:7..8}","{random:0..1}"]}"#, r#"{"a":[7,0]}"#),
            (r#"{"a":"x{random:7..8}"}"#, r#"{"a":"x7"}"#),
            (r#"{"a":"\"{random:7..8}"}"#, r#"{"a":"\"7"}"#),
            (r#"{"a":"{random:7..8}{random:1..2}"}"#, r#"{"a":"71"}"#),
            (r#"{"{random:7..8}" :1}"#, r#"{"7" :1}"#),
        ] {
            assert_eq!(rendered(source), wanted);
        }
    }

    #[test]
    fn each_call_gets_new_numbers_below_the_upper_bound() {
        let seen: BTreeSet<_> = (0..200).map(|_| rendered(r#"{"a":"{random:1..3}"}"#)).collect();
        assert_eq!(Vec::from_iter(seen), [r#"{"a":1}"#, r#"{"a":2}"#]);
    }

    #[test]
    fn wrong_json_and_wrong_ranges_are_refused() {
        assert!(Template::parse("[]").is_err() && Template::parse("{").is_err());
        for range in ["5..5}", "-1..5}", "5}", "1..5"] {
            assert!(Template::parse(&format!(r#"{{"a":"{OPENING}{range}"}}"#)).is_err(), "{range}");
        }
    }
}
