//! Checks the names that result from a row. A wrong guess of the layout shows in them.

use anyhow::{bail, ensure};

use super::FORM;
use super::cells::quoted;

const QUOTES: [char; 7] = ['"', '\'', '`', '“', '”', '‘', '’'];
/// The signs of lists, arrows and dashes beyond ASCII.
const BULLETS: &str = "•·◦▪‣–—→⇒";
/// The beginnings of bullets, remarks, brackets and emphasis.
const BEFORE: [&str; 12] = ["- ", "+ ", "--", "//", ";", "*", "(", "[", "{", "<", ">", "="];
/// The ends of labels and of emphasis.
const AFTER: [char; 6] = [':', '=', ',', ';', '*', '>'];
/// The values of a column with the type of a table.
const TYPES: [&str; 3] = ["table", "view", "iceberg"];

/// Splits a cell such as `a.b.c` into namespace and name. Each part may have the quotes of SQL.
pub fn qualified(cell: &str) -> anyhow::Result<(String, String)> {
    let (mut parts, mut rest) = (Vec::new(), Some(cell));
    while let Some(text) = rest {
        let inside = match text.chars().next() {
            Some(quote @ ('"' | '`' | '\'')) => quoted(text, quote),
            Some('[') => text[1..].split_once(']').map(|(part, after)| (part.to_owned(), after)),
            _ => None,
        };
        let inside = inside.filter(|(_, after)| after.is_empty() || after.starts_with('.'));
        let (part, after) = inside.unwrap_or_else(|| {
            let (part, after) = text.split_at(text.find('.').unwrap_or(text.len()));
            (part.to_owned(), after)
        });
        ensure!(!part.contains('.'), "'{part}' has a dot between quotes; use a header, and {FORM}");
        parts.push(part);
        rest = after.strip_prefix('.');
    }
    let name = parts.pop().unwrap_or_default();
    Ok((parts.join("."), name))
}

/// Refuses names with signs that belong to the text around them.
pub fn check(namespace: &str, name: &str) -> anyhow::Result<()> {
    let is_sign = |c: char| c.is_ascii_punctuation() && c != '_' || c == ' ' || BULLETS.contains(c);
    let is_odd = |part: &&str| {
        part.chars().all(is_sign)
            || part.starts_with(QUOTES)
            || part.ends_with(QUOTES) && part.matches(QUOTES).count() % 2 == 1
            || part.starts_with(|c| BULLETS.contains(c))
            || BEFORE.iter().any(|sign| part.starts_with(sign))
            || part.ends_with(AFTER)
    };
    if let Some(part) = namespace.split('.').chain([name]).find(is_odd) {
        bail!("'{part}' is hardly a name; {FORM}, or use `quorate lake register` for this table");
    }
    let repeats = name.strip_prefix(namespace).is_some_and(|rest| rest.starts_with('.'));
    ensure!(!repeats, "the name '{name}' repeats its namespace; {FORM}");
    Ok(())
}

/// Refuses names that seem to be other columns, in a list without a header.
pub fn check_guessed(namespace: &str, name: &str) -> anyhow::Result<()> {
    let is_type = TYPES.iter().any(|kind| name.eq_ignore_ascii_case(kind));
    ensure!(
        !is_type && !name.contains('.') && !is_number(namespace) && !is_number(name),
        "'{namespace}' and '{name}' may be other columns than namespace and name; add a header"
    );
    Ok(())
}

/// Returns whether a text is a number, a date or a time.
pub fn is_number(text: &str) -> bool {
    text.chars().all(|c| c.is_ascii_digit() || " .,:/-()".contains(c))
}
