//! Finds values that count as they are written, although the writer may have meant something else.
//! A password can contain any sign, so these values get a warning.

use std::collections::BTreeMap;

use super::{Entry, QUOTES, entries, pair};

/// Returns the opening quote of each value that has one, by the number of its line.
pub fn quotes(text: &str) -> BTreeMap<usize, char> {
    (1..).zip(text.lines()).filter_map(|(number, line)| Some((number, quote(line)?))).collect()
}

/// Returns the quote with which the value in a line begins.
pub(super) fn quote(line: &str) -> Option<char> {
    pair(line)?.1.chars().next().filter(|first| QUOTES.contains(first))
}

/// Returns the part of a value before a blank and `;`, if it has them.
pub fn before_remark(value: &str) -> Option<&str> {
    let mut parts = value.match_indices(';').map(|(at, _)| &value[..at]);
    parts.find(|before| before.ends_with(char::is_whitespace)).map(str::trim_end)
}

/// Returns the first `${NAME}` of a value: the text before it, the name, and the text after it.
pub fn variable(value: &str) -> Option<(&str, &str, &str)> {
    value.match_indices("${").find_map(|(at, sign)| {
        let rest = &value[at + sign.len()..];
        let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '_')?;
        let after = rest[end..].strip_prefix('}').filter(|_| end > 0)?;
        Some((&value[..at], &rest[..end], after))
    })
}

/// Returns the warning about the value in line `number`, which was written after this quote.
pub fn warning(number: usize, value: &str, quote: Option<char>) -> Option<String> {
    let is_name =
        |name: &str| name.len() > 1 && name.chars().all(|c| c.is_ascii_uppercase() || c == '_');
    let wraps = |(open, close)| value.starts_with(open) && value.ends_with(close);
    let is_placeholder = variable(value).is_some()
        || value.strip_prefix(['$', '%']).is_some_and(|name| is_name(name.trim_end_matches('%')))
        || [("${", "}"), ("$(", ")"), ("{{", "}}"), ("<", ">")].into_iter().any(wraps);
    let has_remark =
        before_remark(value).is_some() || [" // ", " -- "].iter().any(|it| value.contains(it));
    let sign = match quote {
        Some('\'') => return None,
        _ if is_placeholder => "a variable or placeholder that is not replaced",
        None if has_remark => "a part that looks like a remark, but only # begins one there",
        _ => return None,
    };
    Some(format!(
        "the value in line {number} is taken as it is, with {sign}; correct it, or put the value \
         in single quotes"
    ))
}

/// Returns the warnings about all values of a text.
pub fn warnings(text: &str) -> Vec<String> {
    let quotes = quotes(text);
    let of_entry = |(number, entry)| match entry {
        Entry::Pair(_, value) => warning(number, &value.text, quotes.get(&number).copied()),
        _ => None,
    };
    entries(text).into_iter().filter_map(of_entry).collect()
}
