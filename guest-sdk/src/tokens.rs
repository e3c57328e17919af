//! Reads a statement token by token, with the quotes and comments of MySQL.

use std::any::type_name;
use std::str::FromStr;

use quorate_wire::{Failure, errors};

/// The number of characters of a token that an error repeats.
const SHOWN_CHARS_MAX: usize = 40;

/// A statement that is being parsed.
///
/// Each method takes what comes next, and skips spaces and comments before it: `/* .. */`, and
/// `-- ` or `#` up to the end of the line. A method that fails takes nothing. Its error has the
/// number 1064, and names the place and everything that was tried there.
///
/// ```
/// # use quorate_guest::{Failure, Tokens};
/// fn parse(text: &str) -> Result<(String, u32), Failure> {
///     let mut tokens = Tokens::new(text);
///     tokens.expect("LOCK")?;
///     let name = tokens.text()?;
///     let seconds = if tokens.accept("FOR") { tokens.number()? } else { 60 };
///     tokens.end()?;
///     Ok((name, seconds))
/// }
///
/// assert_eq!(parse("/* a driver */ lock 'it''s' for 5;")?, ("it's".into(), 5));
/// assert_eq!(
///     parse("LOCK a 5").unwrap_err().message,
///     "syntax error at line 1, column 8: expected FOR or the end of the statement, found '5'",
/// );
/// # Ok::<(), Failure>(())
/// ```
#[derive(Debug, Clone)]
pub struct Tokens<'a> {
    text: &'a str,
    /// The text from the next token on.
    rest: &'a str,
    /// The keywords and kinds that were tried in vain at the next token.
    expected: Vec<&'a str>,
}

impl<'a> Tokens<'a> {
    /// Begins at the first token of a statement.
    pub fn new(text: &'a str) -> Self {
        Self { text, rest: skip(text), expected: Vec::new() }
    }

    /// Takes keywords and symbols, such as `"IF NOT EXISTS"` or `"("`, if all of them come next.
    /// Spaces separate them in `words`. Keywords match in any case, but not in quotes.
    pub fn accept(&mut self, words: &'a str) -> bool {
        let after = words.split_whitespace().try_fold(self.rest, |rest, word| {
            let (head, tail) = rest.split_at_checked(word.len())?;
            let is_cut = word.ends_with(is_letter) && tail.starts_with(is_letter);
            (head.eq_ignore_ascii_case(word) && !is_cut && !rest.starts_with("/*"))
                .then(|| skip(tail))
        });
        match after {
            Some(after) => self.go_to(after),
            None => self.miss(words),
        }
        after.is_some()
    }

    /// Takes keywords and symbols, as [`accept`](Self::accept) does.
    ///
    /// # Errors
    /// Fails if something else comes next.
    pub fn expect(&mut self, words: &'a str) -> Result<(), Failure> {
        if self.accept(words) { Ok(()) } else { Err(self.unexpected()) }
    }

    /// Takes a name: a word of letters, digits, `_` and `$`, or any text in backticks.
    ///
    /// # Errors
    /// Fails if something else comes next.
    pub fn name(&mut self) -> Result<String, Failure> {
        self.take("a name", word(self.rest).or_else(|| quoted(self.rest, "`")))
    }

    /// Takes a text in single or double quotes. A doubled quote stands for one, and a backslash
    /// escapes as in MySQL.
    ///
    /// # Errors
    /// Fails if something else comes next.
    pub fn string(&mut self) -> Result<String, Failure> {
        self.take("a text in quotes", quoted(self.rest, "'\""))
    }

    /// Takes a [name](Self::name) or a [string](Self::string).
    ///
    /// # Errors
    /// Fails if something else comes next.
    pub fn text(&mut self) -> Result<String, Failure> {
        let found = word(self.rest).or_else(|| quoted(self.rest, "'\"`"));
        self.take("a word or a text in quotes", found)
    }

    /// Takes a number, such as `7`, `-7` or `2.5e3`. As a `String`, it keeps all its digits.
    ///
    /// # Errors
    /// Fails if something else comes next, or if the number does not fit into `T`.
    pub fn number<T: FromStr>(&mut self) -> Result<T, Failure> {
        let Some((digits, after)) = number(self.rest) else { return self.take("a number", None) };
        let Ok(number) = digits.parse() else {
            let kind = type_name::<T>().rsplit("::").next().unwrap_or_default();
            return Err(self.error(&format!("{} is no number of the type {kind}", shown(digits))));
        };
        self.go_to(after);
        Ok(number)
    }

    /// Takes the rest of the statement as it was written, with its quotes and comments, but without
    /// a final semicolon.
    ///
    /// # Errors
    /// Fails if nothing is left.
    pub fn rest(&mut self) -> Result<&'a str, Failure> {
        let rest = self.rest.trim_end();
        let rest = rest.strip_suffix(';').unwrap_or(rest).trim_end();
        self.take("more text", (!rest.is_empty()).then_some((rest, "")))
    }

    /// Returns whether nothing but a semicolon is left.
    pub fn is_at_end(&self) -> bool {
        self.rest.strip_prefix(';').map_or(self.rest, skip).is_empty()
    }

    /// Checks that nothing but a semicolon is left.
    ///
    /// # Errors
    /// Fails if the statement goes on.
    pub fn end(&mut self) -> Result<(), Failure> {
        self.take("the end of the statement", self.is_at_end().then_some(((), "")))
    }

    /// Returns the error for the next token, after [`accept`](Self::accept) has tried everything
    /// that may stand there.
    pub fn unexpected(&self) -> Failure {
        let found = match self.rest.chars().next() {
            Some('/') if self.rest.starts_with("/*") => "a comment that is not closed".to_owned(),
            Some('\'' | '"' | '`') => match quoted(self.rest, "'\"`") {
                Some((text, _)) => format!("the quoted text {}", shown(&text)),
                None => "a quote that is not closed".to_owned(),
            },
            Some(first) if !self.is_at_end() => {
                let token = number(self.rest).map(|(digits, _)| digits.to_owned());
                let token = token.or_else(|| word(self.rest).map(|(word, _)| word));
                shown(&token.unwrap_or_else(|| first.to_string()))
            }
            _ => "the end of the statement".to_owned(),
        };
        let named = |what: &&str| match what.contains(is_letter) {
            true => (*what).to_owned(),
            false => shown(what),
        };
        let expected: Vec<_> = self.expected.iter().map(named).collect();
        self.error(&match expected.split_last() {
            None => format!("did not expect {found}"),
            Some((last, [])) => format!("expected {last}, found {found}"),
            Some((last, all)) => format!("expected {} or {last}, found {found}", all.join(", ")),
        })
    }

    /// Returns a syntax error with the place of the next token.
    pub fn error(&self, what: &str) -> Failure {
        let before = &self.text[..self.text.len() - self.rest.len()];
        let line = before.matches('\n').count() + 1;
        let column = before.chars().rev().take_while(|letter| *letter != '\n').count() + 1;
        Failure::of(errors::SYNTAX, format!("syntax error at line {line}, column {column}: {what}"))
    }

    /// Takes a token that was found, with the text after it, or fails because `what` is missing.
    fn take<T>(&mut self, what: &'a str, found: Option<(T, &'a str)>) -> Result<T, Failure> {
        let Some((token, after)) = found else {
            self.miss(what);
            return Err(self.unexpected());
        };
        self.go_to(after);
        Ok(token)
    }

    fn go_to(&mut self, rest: &'a str) {
        self.rest = skip(rest);
        self.expected.clear();
    }

    fn miss(&mut self, what: &'a str) {
        if !self.expected.contains(&what) {
            self.expected.push(what);
        }
    }
}

fn is_letter(letter: char) -> bool {
    let is_foreign = !letter.is_ascii() && !letter.is_whitespace();
    letter.is_ascii_alphanumeric() || matches!(letter, '_' | '$') || is_foreign
}

/// Skips spaces and comments. Stops at a comment that is not closed.
fn skip(mut text: &str) -> &str {
    loop {
        text = text.trim_start();
        // Without a space, two dashes are two minus signs.
        let dashes = text.strip_prefix("--").filter(|tail| !tail.starts_with(|next| next > ' '));
        if let Some(line) = dashes.or_else(|| text.strip_prefix('#')) {
            text = line.split_once('\n').map_or("", |(_, after)| after);
        } else if let Some((_, after)) = text.strip_prefix("/*").and_then(|it| it.split_once("*/"))
        {
            text = after;
        } else {
            return text;
        }
    }
}

/// Returns the word at the start of a text, and the text after it.
fn word(text: &str) -> Option<(String, &str)> {
    let (word, after) = text.split_at(text.find(|next| !is_letter(next)).unwrap_or(text.len()));
    (!word.is_empty()).then(|| (word.to_owned(), after))
}

/// Returns the number at the start of a text, and the text after it.
fn number(text: &str) -> Option<(&str, &str)> {
    /// Skips at least one digit.
    fn digits(text: &str) -> Option<&str> {
        let after = text.trim_start_matches(|next: char| next.is_ascii_digit());
        (after.len() < text.len()).then_some(after)
    }
    fn unsigned(text: &str) -> &str {
        text.strip_prefix(['-', '+']).unwrap_or(text)
    }
    let whole = digits(unsigned(text));
    let fraction = whole.unwrap_or(unsigned(text)).strip_prefix('.').and_then(digits);
    let after = fraction.or(whole)?;
    let after = after.strip_prefix(['e', 'E']).map(unsigned).and_then(digits).unwrap_or(after);
    (!after.starts_with(is_letter)).then(|| (&text[..text.len() - after.len()], after))
}

/// Returns the content of the quotes at the start of a text, and the text after them. `quotes` has
/// the kinds that are allowed.
fn quoted<'t>(text: &'t str, quotes: &str) -> Option<(String, &'t str)> {
    let mut letters = text.chars();
    let quote = letters.next().filter(|first| quotes.contains(*first))?;
    let mut content = String::new();
    loop {
        match letters.next()? {
            letter if letter == quote => {
                if !letters.as_str().starts_with(quote) {
                    return Some((content, letters.as_str()));
                }
                content.extend(letters.next());
            }
            '\\' if quote != '`' => match letters.next()? {
                '0' => content.push('\0'),
                'b' => content.push('\x08'),
                'n' => content.push('\n'),
                'r' => content.push('\r'),
                't' => content.push('\t'),
                'Z' => content.push('\x1a'),
                // MySQL leaves these two to the patterns of LIKE.
                wildcard @ ('%' | '_') => content.extend(['\\', wildcard]),
                other => content.push(other),
            },
            letter => content.push(letter),
        }
    }
}

/// Returns the start of a token in quotes, for an error.
fn shown(token: &str) -> String {
    match token.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("'{}..'", &token[..end]),
        None => format!("'{token}'"),
    }
}

#[cfg(test)]
mod tests;
