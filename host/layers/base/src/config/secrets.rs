//! Removes secrets from messages, which a library or another service may have written.
//!
//! A message can have a secret escaped, percent-encoded, in base64, as a list of bytes, or in part.
//! So only letters and digits are compared, in several readings of the message. A long secret is
//! found by blocks at fixed places. If every part counted, a user who can put a text into a message
//! could guess a secret letter by letter.

use std::ops::Range;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use memchr::memmem;

use super::Settings;

/// The text in the place of a secret.
pub(crate) const HIDDEN: &str = "***";
/// Number of letters of a block.
const BLOCK: usize = 12;
/// Minimum number of letters of a secret. Shorter ones occur in any text.
const LETTERS_MIN: usize = 4;
/// Maximum number of letters that are hidden on each side of a secret, as parts of the same word.
const WORD_LETTERS_MAX: usize = 256;
/// Parts of the names of parameters and settings whose values log in.
const LOGINS: [&str; 6] = ["secret", "password", "token", "key", "sig", "credential"];
/// The usual names of files with secrets.
const FILE_NAMES: [&str; 7] =
    ["keys", "password", "credentials", "config", "engines", "webhooks", "receivers"];

/// A letter or digit, and the bytes of a text that stand for it.
type Letter = (u8, Range<usize>);

/// The secrets that no message may quote. There is no `Debug`, so that they cannot be logged.
#[derive(Clone, Default)]
pub struct Secrets {
    /// The text in the place of each secret, and the runs of letters by which it is found.
    known: Vec<(String, Vec<Vec<u8>>)>,
}

impl Secrets {
    /// Returns the values that seem to be secrets, although no key of a frontend takes one.
    pub fn of_settings(settings: &Settings) -> Self {
        let mut secrets = Self::default();
        for (key, setting) in settings {
            if shown(key, &setting.value) == HIDDEN {
                secrets.add(&setting.value);
            }
        }
        secrets
    }

    /// Returns whether no secret is known.
    pub fn is_empty(&self) -> bool {
        self.known.is_empty()
    }

    /// Adds a secret.
    pub fn add(&mut self, secret: &str) {
        self.add_as(secret, HIDDEN);
    }

    /// Adds a secret in whose place messages get the text `shown`.
    pub fn add_as(&mut self, secret: &str, shown: &str) {
        let mut runs = Vec::new();
        for all in [plain(secret), unescaped(secret)].map(|reading| bytes(&reading)) {
            runs.extend(all.as_chunks::<BLOCK>().0.iter().map(|block| block.to_vec()));
            runs.push(all[all.len().saturating_sub(BLOCK)..].to_vec());
        }
        // In base64, the letters depend on the length of the text before the secret.
        for rest in (0..3).filter_map(|skipped| secret.as_bytes().get(skipped..)) {
            let run = bytes(&plain(&STANDARD.encode(&rest[..rest.len() / 3 * 3])));
            runs.extend((run.len() >= BLOCK).then_some(run));
        }
        runs.retain(|run| run.len() >= LETTERS_MIN);
        runs.sort();
        runs.dedup();
        if !runs.is_empty() {
            self.known.push((shown.to_owned(), runs));
        }
    }

    /// Returns a message without these secrets, without logins in URLs, and without JWTs.
    pub fn hide(&self, message: &str) -> String {
        let mut found = Vec::from_iter(logins(message).into_iter().map(|place| (place, HIDDEN)));
        found.extend(self.find(message));
        String::from_utf8_lossy(&replaced(message.as_bytes(), found)).into_owned()
    }

    /// Returns data without these secrets. All else stays, because a program reads the data, and
    /// may need a signed URL in it.
    pub fn hide_in_data(&self, data: &[u8]) -> Vec<u8> {
        let mut found = self.find(&text_of(data));

        // UTF-16 and UTF-32 have zeros between the letters, also within an escape.
        if data.contains(&0) {
            let places = Vec::from_iter((0..data.len()).filter(|at| data[*at] != 0));
            let narrow = Vec::from_iter(places.iter().map(|at| data[*at]));
            for (place, shown) in self.find(&text_of(&narrow)) {
                found.push((places[place.start]..places[place.end - 1] + 1, shown));
            }
        }
        replaced(data, found)
    }

    /// Returns the places of these secrets, each with the text that replaces it.
    fn find(&self, text: &str) -> Vec<(Range<usize>, &str)> {
        let mut found = Vec::new();
        for reading in [plain, unescaped, listed].iter().filter(|_| !self.is_empty()) {
            let letters = reading(text);
            let all = bytes(&letters);
            for (shown, runs) in &self.known {
                let places = places(text, (&letters, &all), runs);
                found.extend(places.into_iter().map(|place| (place, shown.as_str())));
            }
        }
        found
    }
}

/// Returns data with one blank for each invalid byte, so a place in the text is one in the data.
fn text_of(data: &[u8]) -> String {
    let mut text = String::with_capacity(data.len());
    for chunk in data.utf8_chunks() {
        text += chunk.valid();
        text.extend(chunk.invalid().iter().map(|_| ' '));
    }
    text
}

fn replaced(data: &[u8], mut found: Vec<(Range<usize>, &str)>) -> Vec<u8> {
    found.sort_by_key(|(place, _)| place.start);
    let (mut result, mut done) = (Vec::new(), 0);
    for (place, shown) in found {
        if place.start >= done {
            result.extend_from_slice(&data[done..place.start]);
            result.extend_from_slice(shown.as_bytes());
        }
        done = done.max(place.end);
    }
    result.extend_from_slice(&data[done..]);
    result
}

/// Returns the value of a key of a frontend, unless it seems to be a secret.
pub(super) fn shown<'a>(key: &str, value: &'a str) -> &'a str {
    if is_misplaced(value) || key.ends_with("_file") && !is_path(value) { HIDDEN } else { value }
}

/// Returns a path for a message, unless it may be the secret that belongs into its file.
pub fn shown_path(path: &Path) -> String {
    let text = path.display().to_string();
    if is_path(&text) { text } else { HIDDEN.to_owned() }
}

/// Returns whether a value is clearly a path: a part of it exists, or it has the usual form.
pub fn is_path(value: &str) -> bool {
    let path = Path::new(value);
    let has_ending =
        path.extension().is_some_and(|it| it.as_encoded_bytes().iter().all(u8::is_ascii_lowercase));
    let after_variable = value.split_once('/').filter(|_| value.starts_with(['$', '%']));
    let rest = after_variable.map_or(value, |(_, rest)| rest);
    let is_usual =
        rest.chars().all(|c| c.is_lowercase() || c.is_ascii_digit() || "/._-~".contains(c))
            && (value.contains('/') || has_ending || FILE_NAMES.contains(&value));
    value.is_empty()
        || is_usual
        || path.ancestors().any(|it| it.file_name().is_some() && it.exists())
}

/// Returns whether a value has the form of a key, of a file with keys, or of a URL with a login.
pub fn is_misplaced(value: &str) -> bool {
    let names_login = |(at, _)| {
        let name = value[..at].trim_end().rsplit(|c: char| !c.is_alphanumeric() && c != '_').next();
        name.is_some_and(is_login)
    };
    let has_form = ["PRIVATE KEY", "private_key", "whsec_"].iter().any(|part| value.contains(part))
        || value.match_indices('=').any(names_login)
        || !logins(value).is_empty();
    // A log filter can name a part of the program such as `quorate::access::token=debug`.
    has_form && !value.contains("quorate::") && !Path::new(value).exists()
}

/// Returns whether the name of a setting or parameter says that its value logs in.
pub fn is_login(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    LOGINS.iter().any(|part| name.contains(part))
}

/// Returns the places of passwords and signatures in URLs, and of JWTs.
fn logins(text: &str) -> Vec<Range<usize>> {
    let word = |start: usize| {
        let rest = &text[start..];
        &rest[..rest.find(|c: char| c.is_whitespace() || "\"'<>".contains(c)).unwrap_or(rest.len())]
    };
    let (mut found, mut done) = (Vec::new(), 0);
    for (at, sign) in text.match_indices("://") {
        let start = at + sign.len();
        if start < done {
            continue;
        }
        let url = word(start);
        done = start + url.len();
        // A secret key of AWS can contain a slash.
        let host = url.split('/').next().unwrap_or_default();
        if let (Some((user, after)), Some(end)) = (host.split_once(':'), url.rfind('@')) {
            let is_port = after.bytes().all(|byte| byte.is_ascii_digit()) || user.starts_with('[');
            let password = start + user.len() + 1..start + end;
            found.extend((!is_port && !password.is_empty()).then_some(password));
        }
        if let Some((before, query)) = url.split_once('?')
            && query.split('&').filter_map(|it| it.split('=').next()).any(is_login)
        {
            found.push(start + before.len() + 1..done);
        }
    }
    let mut done = 0;
    for (start, _) in text.match_indices("eyJ") {
        if start >= done {
            let is_part = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_.".contains(byte);
            done = start + text[start..].bytes().take_while(is_part).count();
            found.extend(text[start..done].contains(".eyJ").then_some(start..done));
        }
    }
    found
}

/// Returns the places of a text that have runs of one secret, as whole words.
fn places(text: &str, (letters, all): (&[Letter], &[u8]), runs: &[Vec<u8>]) -> Vec<Range<usize>> {
    let widened = |run: Range<usize>| {
        let (start, end) = (letters[run.start].1.start, letters[run.end - 1].1.end);
        let is_letter = |byte: &&u8| is_letter(**byte) || **byte == b'_';
        let (before, after) =
            (text.as_bytes()[..start].iter().rev(), text.as_bytes()[end..].iter());
        let before = before.take(WORD_LETTERS_MAX).take_while(is_letter).count();
        let after = after.take(WORD_LETTERS_MAX).take_while(is_letter).count();
        (start - before..end + after, before + after == 0)
    };
    let hits = runs.iter().flat_map(|run| memmem::find_iter(all, run).map(|at| at..at + run.len()));
    // A short secret counts only as a word of its own.
    let mut hits = Vec::from_iter(hits.filter(|hit| hit.len() >= BLOCK || widened(hit.clone()).1));
    hits.sort_by_key(|hit| hit.start);
    hits.dedup_by(|next, last| {
        let is_joined = next.start <= last.end;
        if is_joined {
            last.end = last.end.max(next.end);
        }
        is_joined
    });
    hits.into_iter().map(|hit| widened(hit).0).collect()
}

/// Counts each byte of a character beyond ASCII, so that no word ends within a character.
fn is_letter(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || !byte.is_ascii()
}

fn bytes(letters: &[Letter]) -> Vec<u8> {
    letters.iter().map(|(byte, _)| *byte).collect()
}

fn plain(text: &str) -> Vec<Letter> {
    let all = text.bytes().enumerate().filter(|(_, byte)| is_letter(*byte));
    all.map(|(at, byte)| (byte, at..at + 1)).collect()
}

/// Reads the escapes of URLs, JSON, XML and Rust.
fn unescaped(text: &str) -> Vec<Letter> {
    let (mut letters, mut at) = (Vec::new(), 0);
    while at < text.len() {
        let (length, meant) =
            text.get(at..).and_then(escape).unwrap_or_else(|| (1, vec![text.as_bytes()[at]]));
        let meant = meant.into_iter().filter(|byte| is_letter(*byte));
        letters.extend(meant.map(|byte| (byte, at..at + length)));
        at += length;
    }
    letters
}

/// Returns the length and the meaning of the escape at the beginning of a text.
fn escape(text: &str) -> Option<(usize, Vec<u8>)> {
    let hex = |digits: Range<usize>| u32::from_str_radix(text.get(digits)?, 16).ok();
    let end = |sign| text.bytes().take(BLOCK).position(|byte| byte == sign);
    let character = |code| char::from_u32(code).map(|it| it.to_string().into_bytes());
    Some(match text.as_bytes() {
        // A URL in the query of another one is encoded twice.
        [b'%', b'2', b'5', ..] if hex(3..5).is_some() => (5, vec![u8::try_from(hex(3..5)?).ok()?]),
        [b'%', ..] => (3, vec![u8::try_from(hex(1..3)?).ok()?]),
        [b'\\', b'x', ..] => (4, vec![u8::try_from(hex(2..4)?).ok()?]),
        [b'\\', b'u', b'{', ..] => (end(b'}')? + 1, character(hex(3..end(b'}')?)?)?),
        [b'\\', b'u', ..] => (6, character(hex(2..6)?)?),
        [b'\\', b'n' | b'r' | b't', ..] => (2, Vec::new()),
        [b'&', ..] => (end(b';')? + 1, Vec::new()),
        _ => return None,
    })
}

/// Reads each number of a text as a byte.
fn listed(text: &str) -> Vec<Letter> {
    let (mut letters, mut at) = (Vec::new(), 0);
    for word in text.as_bytes().split(|byte| !byte.is_ascii_alphanumeric()) {
        let number = std::str::from_utf8(word).unwrap_or_default();
        let byte =
            number.strip_prefix("0x").map_or(number.parse(), |it| u8::from_str_radix(it, 16));
        letters.extend(byte.ok().filter(|it| is_letter(*it)).map(|it| (it, at..at + word.len())));
        at += word.len() + 1;
    }
    letters
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: &str = "wJalrXUtnFEMI/K7MDENG+bPxRfi\nCYEXAMPLEKEYä9";

    fn hidden(secret: &str, message: &str) -> String {
        let mut secrets = Secrets::default();
        secrets.add(secret);
        secrets.hide(message)
    }

    #[test]
    fn a_secret_is_found_in_each_encoding() {
        for form in [
            SECRET.to_owned(),
            SECRET.escape_default().to_string(),
            SECRET.replace('\n', r"\\n").replace('+', r"\u002b").replace('/', "&#47;"),
            quorate_wire::percent_encode(SECRET.as_bytes()),
            format!("{:?}", SECRET.as_bytes()).replace(['[', ']'], ""),
            SECRET[..20].replace('/', ""),
            STANDARD.encode(format!("user:{SECRET}")).replace('=', ""),
        ] {
            assert_eq!(hidden(SECRET, &format!("no [{form}] here")), "no [***] here", "{form}");
        }
        assert_eq!(hidden("pass", "a pass, passed"), "a ***, passed");
    }

    #[test]
    fn a_message_does_not_tell_whether_a_guess_of_the_next_letter_is_right() {
        let guess = |letter: &str| hidden(SECRET, &format!("{}{letter}", &SECRET[..14]));
        assert_eq!(guess("K").replace('K', "L"), guess("L"));
    }

    #[test]
    fn logins_in_urls_need_not_be_known() {
        for (message, wanted) in [
            ("at s3://id:a/b@c/d x", "at s3://id:***@c/d x"),
            ("'https://h/c?sv=1&sig=a%2B'", "'https://h/c?***'"),
            ("got eyJa.eyJb.c-d, x", "got ***, x"),
            ("abfss://c@a.net/x http://h:80/a@b?x=1", "abfss://c@a.net/x http://h:80/a@b?x=1"),
        ] {
            assert_eq!(Secrets::default().hide(message), wanted);
        }
    }

    #[test]
    fn a_path_is_shown_unless_it_may_be_a_secret() {
        for path in ["/no/keys", "keys.env", "~/pw", "$HOME/pw", "/tmp/No Such"] {
            assert_eq!(shown_path(Path::new(path)), path);
        }
        for secret in ["hunter2", "/K7MDENG/bPx", "{\"a\": \"b/c\"}", "$ecret"] {
            assert_eq!(shown_path(Path::new(secret)), HIDDEN);
        }
    }
}
