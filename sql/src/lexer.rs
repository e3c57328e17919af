//! Splits a text into tokens, by MySQL's rules for quotes and comments.
//!
//! - `#` starts a comment that ends with the line. So does `--` before a blank, a control character
//!   or the end, so `5--1` is 6; but see [`stored_tokens`]. `/* */` does not nest.
//! - `/*!40101 SET x */` is an executable comment. Its content is executed if its version is not
//!   newer than the version that this server reports. Otherwise it is an ordinary comment.
//! - `'..'` and `".."` are strings, with doubled quotes and backslash escapes. `` `..` `` is an
//!   identifier, with doubled backticks.
//!
//! The lexer fails only if a quote or comment is not terminated or the text is too long. The parser
//! finds all other errors. So [`crate::split`] and [`crate::placeholders`] work on any dialect.

use crate::error::{ErrorKind, ParseError};
use crate::limits::{TEXT_BYTES_MAX, TOKENS_MAX};
use crate::token::{SYMBOLS, Token, TokenKind, is_word_char};

/// The MySQL version that StarRocks reports: 8.0.33. Executable comments of newer versions are
/// skipped.
const MYSQL_VERSION: u32 = 80_033;

/// The minimum and maximum number of digits of the version after `/*!`.
const VERSION_DIGITS: std::ops::RangeInclusive<usize> = 5..=6;

/// Returns the tokens of a text, without whitespace and comments.
///
/// # Errors
///
/// Fails if a string, name or comment is not terminated, or if the text has too many bytes or
/// tokens.
pub fn tokens(text: &str) -> Result<Vec<Token<'_>>, ParseError> {
    let tokens = Lexer::tokens(text).map(|(tokens, _)| tokens);
    tokens.map_err(|error| error.without_secrets(text))
}

/// Returns the tokens of a query, expression or condition that the catalog stores. There `--`
/// always begins a comment, as for StarRocks and the other engines that read or wrote the text. The
/// parser puts a blank between two minus signs of such a text.
///
/// # Errors
///
/// As [`tokens`].
pub fn stored_tokens(text: &str) -> Result<Vec<Token<'_>>, ParseError> {
    let all = Lexer::bounded(text).and_then(|lexer| Lexer { is_stored: true, ..lexer }.read_all());
    all.map(|(tokens, _)| tokens).map_err(|error| error.without_secrets(text))
}

/// An iterator over the tokens of a text. It must not be used after an error.
pub(crate) struct Lexer<'a> {
    text: &'a str,
    at: usize,
    /// The start of the executable comment that contains the position `at`.
    executable: Option<usize>,
    executables_seen: bool,
    /// The end of the previous token if that is a name, otherwise `None`. A point directly after a
    /// name separates two names, as in `d.5t`, and does not begin a number.
    name_end: Option<usize>,
    /// True if `--` begins a comment also without a blank.
    is_stored: bool,
}

impl<'a> Iterator for Lexer<'a> {
    type Item = Result<Token<'a>, ParseError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.token().transpose()
    }
}

impl<'a> Lexer<'a> {
    /// Starts at the beginning of a text. Fails if the text is longer than a statement may be.
    pub fn bounded(text: &'a str) -> Result<Self, ParseError> {
        if text.len() > TEXT_BYTES_MAX {
            let reason = format!("a statement has at most {TEXT_BYTES_MAX} bytes");
            return Err(ParseError::at(ErrorKind::Limit, text, 0, reason));
        }
        Ok(Self::new(text))
    }

    /// Starts at the beginning of a text of any length, to read its first words.
    pub fn new(text: &'a str) -> Self {
        Self {
            text,
            at: 0,
            executable: None,
            executables_seen: false,
            name_end: None,
            is_stored: false,
        }
    }

    /// Returns all tokens of `text`, and whether it has executable comments.
    pub fn tokens(text: &'a str) -> Result<(Vec<Token<'a>>, bool), ParseError> {
        Self::bounded(text)?.read_all()
    }

    fn read_all(mut self) -> Result<(Vec<Token<'a>>, bool), ParseError> {
        let text = self.text;
        let mut tokens = Vec::new();
        for token in self.by_ref() {
            let token = token?;
            if tokens.len() >= TOKENS_MAX {
                let reason = format!("a statement has at most {TOKENS_MAX} tokens");
                return Err(ParseError::at(ErrorKind::Limit, text, token.start, reason));
            }
            tokens.push(token);
        }
        Ok((tokens, self.executables_seen))
    }

    /// Returns whether the last token is inside an executable comment.
    pub fn in_executable(&self) -> bool {
        self.executable.is_some()
    }

    fn token(&mut self) -> Result<Option<Token<'a>>, ParseError> {
        self.skip_blanks()?;
        let (text, start) = (self.text, self.at);
        let Some(first) = text[start..].chars().next() else { return Ok(None) };
        let kind = self.scan(start, first)?;
        let is_name = matches!(kind, TokenKind::Word | TokenKind::Quoted);
        self.name_end = is_name.then_some(self.at);
        Ok(Some(Token { kind, text: &text[start..self.at], start }))
    }

    /// Moves behind the token that begins at `start` with the character `first`, and returns its
    /// kind.
    fn scan(&mut self, start: usize, first: char) -> Result<TokenKind, ParseError> {
        let rest = &self.text[start..];
        if matches!(first, '\'' | '"' | '`') {
            return self.quoted(start, first);
        }
        let fraction = first == '.'
            && rest[1..].starts_with(|c: char| c.is_ascii_digit())
            && self.name_end != Some(start);
        if first.is_ascii_digit() || fraction {
            return Ok(self.number_or_word(rest));
        }
        let (length, kind) = if is_word_char(first) {
            (rest.find(|c| !is_word_char(c)).unwrap_or(rest.len()), TokenKind::Word)
        } else if let Some(symbol) = SYMBOLS.iter().find(|symbol| rest.starts_with(**symbol)) {
            (symbol.len(), TokenKind::Symbol)
        } else {
            (first.len_utf8(), TokenKind::Other)
        };
        self.at += length;
        Ok(kind)
    }

    /// Moves behind a number such as `1`, `1.5`, `.5`, `1e-9` or `0x1F`, or behind a word that
    /// begins with digits, such as `2024_sales`.
    fn number_or_word(&mut self, rest: &str) -> TokenKind {
        let word = rest.find(|c| !is_word_char(c)).unwrap_or(rest.len());
        let hex = rest.strip_prefix("0x").or_else(|| rest.strip_prefix("0X"));
        if hex.is_some_and(|hex| word > 2 && hex[..word - 2].chars().all(|c| c.is_ascii_hexdigit()))
        {
            self.at += word;
            return TokenKind::Number;
        }
        let bytes = rest.as_bytes();
        let mut end = digits(bytes, 0);
        if bytes.get(end) == Some(&b'.') {
            end = digits(bytes, end + 1);
        }
        if matches!(bytes.get(end), Some(b'e' | b'E')) {
            let sign = usize::from(matches!(bytes.get(end + 1), Some(b'+' | b'-')));
            let exponent = digits(bytes, end + 1 + sign);
            if exponent > end + 1 + sign {
                end = exponent;
            }
        }
        if end < word {
            self.at += word;
            return TokenKind::Word;
        }
        self.at += end;
        TokenKind::Number
    }

    /// Moves behind a string or an identifier in backticks.
    fn quoted(&mut self, start: usize, quote: char) -> Result<TokenKind, ParseError> {
        let bytes = self.text.as_bytes();
        let mut at = start + 1;
        while let Some(byte) = bytes.get(at) {
            if *byte == b'\\' && quote != '`' {
                at += 2;
            } else if *byte == quote as u8 {
                if bytes.get(at + 1) != Some(byte) {
                    self.at = at + 1;
                    return Ok(match quote {
                        '`' => TokenKind::Quoted,
                        _ => TokenKind::String,
                    });
                }
                at += 2;
            } else {
                at += 1;
            }
        }
        let what = if quote == '`' { "identifier" } else { "string" };
        Err(self.unterminated(what, start))
    }

    /// Skips whitespace, comments, and the marks at the start and end of executable comments.
    fn skip_blanks(&mut self) -> Result<(), ParseError> {
        loop {
            let rest = &self.text[self.at..];
            let trimmed = rest.trim_start();
            self.at += rest.len() - trimmed.len();
            if trimmed.starts_with('#') || self.begins_dash_comment(trimmed) {
                self.at += trimmed.find('\n').unwrap_or(trimmed.len());
            } else if trimmed.starts_with("*/") && self.executable.is_some() {
                self.executable = None;
                self.at += 2;
            } else if trimmed.starts_with("/*") {
                self.open_comment(trimmed)?;
            } else if trimmed.is_empty()
                && let Some(start) = self.executable
            {
                return Err(self.unterminated("comment", start));
            } else {
                return Ok(());
            }
        }
    }

    fn begins_dash_comment(&self, rest: &str) -> bool {
        let Some(after) = rest.strip_prefix("--") else { return false };
        self.is_stored || after.chars().next().is_none_or(|c| c.is_whitespace() || c.is_control())
    }

    /// Enters an executable comment that this server has to execute, or skips any other comment.
    fn open_comment(&mut self, rest: &str) -> Result<(), ParseError> {
        if let Some(content) = rest.strip_prefix("/*!")
            && self.executable.is_none()
        {
            let length = digits(content.as_bytes(), 0).min(*VERSION_DIGITS.end());
            let version = match VERSION_DIGITS.contains(&length) {
                true => &content[..length],
                false => "",
            };
            if version.parse().unwrap_or(0) <= MYSQL_VERSION {
                self.executable = Some(self.at);
                self.executables_seen = true;
                self.at += "/*!".len() + version.len();
                return Ok(());
            }
        }
        let Some(length) = rest[2..].find("*/") else {
            return Err(self.unterminated("comment", self.at));
        };
        self.at += 2 + length + 2;
        Ok(())
    }

    fn unterminated(&self, what: &str, start: usize) -> ParseError {
        ParseError::at(ErrorKind::Syntax, self.text, start, format!("unterminated {what}"))
    }
}

/// Returns the first offset from `at` on that is not a digit.
fn digits(bytes: &[u8], at: usize) -> usize {
    let rest = bytes.get(at..).unwrap_or_default();
    at + rest.iter().take_while(|byte| byte.is_ascii_digit()).count()
}

/// Returns the value of a string or identifier, without quotes and with resolved escapes.
pub(crate) fn unquote(source: &str) -> String {
    let mut chars = source.chars();
    let Some(quote) = chars.next() else {
        return String::new();
    };
    chars.next_back();
    let mut value = String::with_capacity(source.len());
    while let Some(c) = chars.next() {
        if c == '\\' && quote != '`' {
            match chars.next() {
                Some('0') => value.push('\0'),
                Some('b') => value.push('\u{8}'),
                Some('n') => value.push('\n'),
                Some('r') => value.push('\r'),
                Some('t') => value.push('\t'),
                Some('Z') => value.push('\u{1a}'),
                // These escapes are kept, because LIKE resolves them itself.
                Some(wildcard @ ('%' | '_')) => value.extend(['\\', wildcard]),
                Some(other) => value.push(other),
                None => value.push('\\'),
            }
        } else {
            if c == quote {
                chars.next();
            }
            value.push(c);
        }
    }
    value
}

#[cfg(test)]
mod tests;
