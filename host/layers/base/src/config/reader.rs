//! Reads the small files that people write: from lines to names and values.
//!
//! | form | is read as |
//! |---|---|
//! | `#` or `;` at the start of a line; `#` after a blank | a remark |
//! | `name = value`, `name: value`, `export name=value` | a pair |
//! | `"value"`, `'value'` | everything between the quotes; there are no escapes |
//! | `\` at the end of a line | the value goes on in the next line, unless that is a pair |
//! | `[title]` | the start of a section |
//!
//! A value that can be read in two ways comes with a [`Doubt`], and the caller decides. No message
//! contains a visible part of the file, which may be a secret.

pub mod literal;
pub mod reread;
pub mod values;

use std::io;
use std::path::Path;

use super::encoding::{self, is_visible, refusal};

const QUOTES: [char; 2] = ['"', '\''];
/// The quotes that word processors put in.
const CURLY_QUOTES: [char; 5] = ['“', '”', '„', '‘', '’'];

/// The meaning of a line, with the lines that continue it.
#[derive(Clone, PartialEq, Eq)]
pub enum Entry {
    /// The title of a section, without its brackets.
    Section(String),
    /// A name and its value.
    Pair(String, Value),
    /// A line of no known form.
    Other,
}

/// The value of a pair. There is no `Debug`, so that it cannot be logged.
#[derive(Clone, PartialEq, Eq)]
pub struct Value {
    /// The likelier reading.
    pub text: String,
    /// The reason why the writer may have meant something else.
    pub doubt: Option<Doubt>,
}

/// The reason why a value can be read in two ways.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Doubt {
    /// It begins with a quote and does not end with one. The text keeps the quote.
    Quote,
    /// It ends with a backslash, and no line continues it. The text keeps the backslash.
    Backslash,
    /// A blank, `#` and a word follow each other. The text ends before them.
    Remark,
}

impl Doubt {
    /// Returns the end of a sentence about the value, with the remedy.
    pub fn advice(self) -> &'static str {
        match self {
            Self::Quote => "has no closing quote at its end; put all of it between two quotes",
            Self::Backslash => {
                "ends with a backslash, but no line continues it; remove it, or put the value in \
                 quotes"
            }
            Self::Remark => {
                "has a # that may begin a remark; put the value in quotes, or a blank after the #"
            }
        }
    }
}

/// Returns the text of a file of settings.
///
/// # Errors
/// If the file cannot be read or decoded, or means something else than it seems to.
pub fn read(path: &Path) -> io::Result<String> {
    let text = encoding::read(path)?;
    check_appearance(&text)?;
    Ok(text)
}

/// Refuses characters that a person would overlook or take for quotes, unless they are in remarks.
fn check_appearance(text: &str) -> io::Result<()> {
    let lines = Vec::from_iter(text.lines());
    for (number, entry) in entries(text) {
        let line = lines[number - 1];
        let content = match &entry {
            Entry::Section(title) => title,
            Entry::Pair(_, value) => &value.text,
            Entry::Other => line,
        };
        if let Some(hidden) = content.chars().find(|character| !is_visible(*character)) {
            let code = u32::from(hidden);
            let fault = format!(
                "has the character U+{code:04X}, which is invisible or damaged; type the line again"
            );
            return Err(refusal(number, &fault));
        }

        // Each part of a list can have quotes of its own.
        let is_quoted = literal::quote(line).is_some_and(|quote| !content.contains(quote));
        let mut parts = content.split(|c: char| c.is_whitespace() || ",;[".contains(c));
        if !is_quoted && parts.any(|part| part.starts_with(CURLY_QUOTES)) {
            let fault = "has curly quotes; replace them by \" or ', or put the whole value between \
                         straight quotes if they are a part of it";
            return Err(refusal(number, fault));
        }
    }
    Ok(())
}

/// Returns the first line of a file with one secret. Each of its characters counts.
///
/// # Errors
/// If the file cannot be read or decoded, or the line is empty or damaged.
pub fn first_line(path: &Path) -> io::Result<String> {
    let text = encoding::read(path)?;
    let fault = match text.lines().next().unwrap_or_default() {
        "" => "is empty; write the secret there",
        line if line.contains(char::REPLACEMENT_CHARACTER) => {
            "has U+FFFD in the place of a lost character; write the secret again"
        }
        line => return Ok(line.to_owned()),
    };
    Err(refusal(1, fault))
}

/// Returns the entries of a text, each with the number of its first line.
pub fn entries(text: &str) -> Vec<(usize, Entry)> {
    let mut lines = (1..).zip(text.lines()).peekable();
    let mut entries = Vec::new();
    while let Some((number, line)) = lines.next() {
        if is_void(line) {
            continue;
        }
        let Some((name, rest)) = pair(line) else {
            entries.push((number, section(line).map_or(Entry::Other, Entry::Section)));
            continue;
        };
        let mut written = rest.to_owned();
        while let Some(kept) = lines.peek().and_then(|(_, next)| continued(&written, next)) {
            written = kept + lines.next().map_or("", |(_, next)| next.trim());
        }
        entries.push((number, Entry::Pair(name.to_owned(), value(&written))));
    }
    entries
}

/// Returns whether a line is empty or a remark.
fn is_void(line: &str) -> bool {
    let line = line.trim();
    line.is_empty() || line.starts_with(['#', ';'])
}

fn is_remark(rest: &str) -> bool {
    rest.starts_with(char::is_whitespace) && rest.trim().starts_with('#')
}

fn section(line: &str) -> Option<String> {
    let line = line.trim().strip_prefix('[')?;
    let end = line.match_indices(']').map(|(at, _)| at).find(|at| is_void(&line[at + 1..]))?;
    Some(line[..end].trim().to_owned())
}

/// Splits a line into its name and the rest after the sign.
fn pair(line: &str) -> Option<(&str, &str)> {
    let (left, rest) = line.split_once(['=', ':'])?;
    let is_url = line[left.len()..].starts_with("://");
    let name = match left.trim().split_once(char::is_whitespace) {
        Some((word, name)) if word.eq_ignore_ascii_case("export") => name.trim(),
        _ => left.trim(),
    };
    let is_name = name.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
        && name.chars().all(|c| c.is_alphanumeric() || "_.-/@".contains(c));
    (is_name && !is_url).then(|| (name, rest.trim()))
}

/// Returns the part of a value that stays, if the next line continues it.
fn continued(written: &str, next: &str) -> Option<String> {
    if is_void(next) || section(next).is_some() {
        return None;
    }
    let Value { text, doubt } = value(written);
    // Options of Java may fill several lines between their quotes.
    if doubt == Some(Doubt::Quote) && !text.ends_with('\\') && next.trim().starts_with('-') {
        return Some(text + " ");
    }
    let kept = written.strip_suffix('\\').filter(|_| text == written)?;
    // A secret may end with a backslash, so a pair continues only a list, and only if indented.
    let is_part = kept.ends_with([' ', ',', ';']) && next.starts_with(char::is_whitespace);
    let is_setting = pair(next).is_some_and(|(name, _)| {
        next.contains('=') || !kept.ends_with([',', ';']) && !name.contains('.')
    });
    (is_part || !is_setting).then(|| kept.to_owned())
}

fn value(written: &str) -> Value {
    let quote = QUOTES.into_iter().find(|quote| written.starts_with(*quote));
    let (text, doubt) = match quote {
        Some(quote) => match quoted(&written[1..], quote) {
            Some(inner) => (inner, None),
            None => (written, Some(Doubt::Quote)),
        },
        None => bare(written),
    };
    Value { text: text.to_owned(), doubt }
}

/// Returns the text before the closing quote. Other quotes of the same kind are part of the value.
fn quoted(rest: &str, close: char) -> Option<&str> {
    let parts = || rest.match_indices(close).map(|(at, _)| (at, &rest[at + close.len_utf8()..]));
    let last = parts().find(|(_, after)| after.is_empty() || is_remark(after));
    let (end, _) = last.or_else(|| parts().find(|(_, after)| is_void(after)))?;
    Some(&rest[..end])
}

/// Returns a value without quotes, up to its remark.
fn bare(written: &str) -> (&str, Option<Doubt>) {
    let is_spaced = |at: usize| written[at + 1..].chars().next().is_none_or(char::is_whitespace);
    let begins_remark = |at: &usize| match at {
        0 => is_spaced(0),
        _ => written[..*at].ends_with(char::is_whitespace),
    };
    match written.match_indices('#').map(|(at, _)| at).find(begins_remark) {
        Some(at) => (written[..at].trim(), (!is_spaced(at)).then_some(Doubt::Remark)),
        None => (written, written.ends_with('\\').then_some(Doubt::Backslash)),
    }
}

/// Returns a name in lower case, without the signs between its words.
pub fn letters(name: &str) -> String {
    name.chars().filter(|c| c.is_alphanumeric()).collect::<String>().to_lowercase()
}

/// Returns the known name that `name` was probably meant to be: the nearest one that differs by at
/// most two slips of the keyboard, or by one if it is short.
pub fn nearest<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let name = letters(name);
    let near = known.into_iter().filter_map(|known| {
        let right = letters(known);
        let slips_max = if right.len() < 8 { 1 } else { 2 };
        let may_be = name.len().abs_diff(right.len()) <= slips_max;
        let slips = may_be.then(|| strsim::osa_distance(&name, &right))?;
        (slips <= slips_max).then_some((slips, known))
    });
    near.min().map(|(_, known)| known)
}

#[cfg(test)]
mod tests;
