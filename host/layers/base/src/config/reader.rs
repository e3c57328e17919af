//! Reads the small files that people write: from bytes to lines, and on to names and values.
//!
//! | form | is read as |
//! |---|---|
//! | UTF-8 or UTF-16, with or without a byte order mark | text. Other bytes may be in remarks |
//! | LF, CR LF, CR | the end of a line |
//! | `#` or `;` at the start of a line; `#` after a blank | a remark |
//! | `name = value`, `name: value`, `export name=value` | a pair |
//! | `"value"`, `'value'` | everything between the quotes; there are no escapes |
//! | `\` at the end of a line | the value goes on in the next line, unless that is a pair |
//! | `[title]` | the start of a section |
//!
//! A value that can be read in two ways comes with a [`Doubt`], and the caller decides. No message
//! contains a part of the file, which may be a secret.

pub mod literal;

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// Maximum size of a file in bytes.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// Opening and closing quotes, with those that word processors put in.
const QUOTES: [(char, char); 5] = [('"', '"'), ('\'', '\''), ('“', '”'), ('‘', '’'), ('„', '“')];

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
    /// It has bytes that are no text.
    Encoding,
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
            Self::Encoding => "has bytes that are not UTF-8; save the file as UTF-8",
        }
    }
}

/// Returns the text of a file: see [`decode`].
///
/// # Errors
/// If the file cannot be read, or is larger than any file of settings.
pub fn read(path: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    File::open(path)?.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(io::Error::other(format!("it has over {FILE_BYTES_MAX} bytes")));
    }
    Ok(decode(&bytes))
}

/// Decodes UTF-8 or UTF-16. Bytes that are neither become U+FFFD, which [`is_text`] finds.
pub fn decode(bytes: &[u8]) -> String {
    let wide = |unit: fn([u8; 2]) -> u16| {
        let units: Vec<_> = bytes.as_chunks::<2>().0.iter().copied().map(unit).collect();
        String::from_utf16_lossy(&units)
    };
    match bytes {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, _, 0, ..] => wide(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=0x7f, 0, ..] => wide(u16::from_be_bytes),
        _ => String::from_utf8_lossy(bytes).into_owned(),
    }
}

/// Returns whether a part of a decoded file was text.
pub fn is_text(text: &str) -> bool {
    !text.contains(['\0', char::REPLACEMENT_CHARACTER])
}

/// Returns the lines of a text without their ends. Any line may begin with a byte order mark,
/// because files can be joined.
pub fn lines(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.split('\n').flat_map(|line| line.trim_end_matches('\r').split('\r'));
    lines.map(|line| line.trim_start_matches('\u{feff}'))
}

/// Returns the first line of a file with one secret. Each of its characters counts.
///
/// # Errors
/// If the file cannot be read, or the line is empty or no text.
pub fn first_line(path: &Path) -> io::Result<String> {
    let text = read(path)?;
    let reason = match lines(&text).next().unwrap_or_default() {
        "" => "line 1 is empty; write the secret there",
        line if !is_text(line) => "line 1 is no text; save the file as UTF-8",
        line => return Ok(line.to_owned()),
    };
    Err(io::Error::new(io::ErrorKind::InvalidData, reason))
}

/// Returns the entries of a text, each with the number of its first line.
pub fn entries(text: &str) -> Vec<(usize, Entry)> {
    let mut lines = (1..).zip(lines(text)).peekable();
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
            written = kept + lines.next().map_or("", |(_, next)| trim(next));
        }
        entries.push((number, Entry::Pair(name.to_owned(), value(&written))));
    }
    entries
}

/// Removes blanks, also those without a width, which come from web pages.
fn trim(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || matches!(c, '\u{200b}' | '\u{feff}'))
}

/// Returns whether a line is empty or a remark. Some editors end a file with Ctrl-Z.
fn is_void(line: &str) -> bool {
    let line = trim(line);
    line.is_empty() || line.starts_with(['#', ';', '\u{1a}'])
}

fn is_remark(rest: &str) -> bool {
    rest.starts_with(char::is_whitespace) && trim(rest).starts_with('#')
}

fn section(line: &str) -> Option<String> {
    let line = trim(line).strip_prefix('[')?;
    let end = line.match_indices(']').map(|(at, _)| at).find(|at| is_void(&line[at + 1..]))?;
    Some(trim(&line[..end]).to_owned())
}

/// Splits a line into its name and the rest after the sign.
fn pair(line: &str) -> Option<(&str, &str)> {
    let (left, rest) = line.split_once(['=', ':'])?;
    let is_url = line[left.len()..].starts_with("://");
    let name = match trim(left).split_once(char::is_whitespace) {
        Some((word, name)) if word.eq_ignore_ascii_case("export") => trim(name),
        _ => trim(left),
    };
    let is_name = name.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
        && name.chars().all(|c| c.is_alphanumeric() || "_.-/@".contains(c));
    (is_name && !is_url).then(|| (name, trim(rest)))
}

/// Returns the part of a value that stays, if the next line continues it.
fn continued(written: &str, next: &str) -> Option<String> {
    if is_void(next) || section(next).is_some() {
        return None;
    }
    let Value { text, doubt } = value(written);
    // Options of Java may fill several lines between their quotes.
    if doubt == Some(Doubt::Quote) && !text.ends_with('\\') && trim(next).starts_with('-') {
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
    let quote = QUOTES.into_iter().find(|(open, _)| written.starts_with(*open));
    let (text, doubt) = match quote {
        Some((open, close)) => match quoted(&written[open.len_utf8()..], close) {
            Some(inner) => (inner, None),
            None => (written, Some(Doubt::Quote)),
        },
        None => bare(written),
    };
    let doubt = if is_text(text) { doubt } else { Some(Doubt::Encoding) };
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
        Some(at) => (trim(&written[..at]), (!is_spaced(at)).then_some(Doubt::Remark)),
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
