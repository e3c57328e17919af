//! Splits an expression into tokens.

use std::str::Chars;

use super::value::ExpressionValue;
use super::{Error, Result};

/// A name, a symbol or a literal. The last token of an expression is empty.
pub(super) struct Token<'a> {
    pub at: usize,
    pub text: &'a str,
    pub literal: Option<ExpressionValue>,
}

/// Returns the first token at or after an offset.
pub(super) fn token(expression: &str, from: usize) -> Result<Token<'_>> {
    let mut rest = expression[from..].trim_ascii_start();
    while rest.starts_with("//") {
        rest = rest.split_once('\n').unwrap_or_default().1.trim_ascii_start();
    }
    let at = expression.len() - rest.len();
    let (length, literal) = scan(rest).map_err(|error| error.at(at))?;
    Ok(Token { at, text: &rest[..length], literal })
}

/// Returns the length of the first token, and its value if the token is a literal.
fn scan(text: &str) -> Result<(usize, Option<ExpressionValue>)> {
    Ok(match text.as_bytes() {
        [] => (0, None),
        // CEL would compute with the comment of SQL.
        [b'-', b'-', ..] => return Err(Error::new("a comment in an expression begins with //")),
        [b'\'' | b'"', ..] | [b'r' | b'R', b'\'' | b'"', ..] => string(text)?,
        [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => number(text)?,
        [b'a'..=b'z' | b'A'..=b'Z' | b'_', ..] => match &text[..word(text)] {
            name @ ("true" | "false") => (name.len(), Some(ExpressionValue::Bool(name == "true"))),
            name => (name.len(), (name == "null").then_some(ExpressionValue::Null)),
        },
        [b'=' | b'!' | b'<' | b'>', b'=', ..] | [b'&', b'&', ..] | [b'|', b'|', ..] => (2, None),
        _ => (text.ceil_char_boundary(1), None),
    })
}

fn word(text: &str) -> usize {
    text.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || *byte == b'_').count()
}

fn number(text: &str) -> Result<(usize, Option<ExpressionValue>)> {
    let mut end = word(text);
    let value = if let Some(digits) = text[..end].strip_prefix("0x") {
        i64::from_str_radix(digits, 16).ok().map(ExpressionValue::Int)
    } else {
        if matches!(text.as_bytes()[end..], [b'.', b'0'..=b'9', ..]) {
            end += 1 + word(&text[end + 1..]);
        }
        if matches!(text.as_bytes()[end - 1..], [b'e' | b'E', b'+' | b'-', ..]) {
            end += 1 + word(&text[end + 1..]);
        }
        match text[..end].contains(['.', 'e', 'E']) {
            true => text[..end].parse().ok().map(ExpressionValue::Double),
            false => text[..end].parse().ok().map(ExpressionValue::Int),
        }
    };
    let value = value.ok_or_else(|| Error::new("expected an int of 64 bits, or a double"))?;
    Ok((end, Some(value)))
}

fn string(text: &str) -> Result<(usize, Option<ExpressionValue>)> {
    let is_raw = text.starts_with(['r', 'R']);
    let mut rest = text[usize::from(is_raw)..].chars();
    let (quote, mut value) = (rest.next(), String::new());
    loop {
        match rest.next() {
            None | Some('\n' | '\r') => return Err(Error::new("the string lacks its last quote")),
            Some('\\') if !is_raw => value.push(escaped(&mut rest).ok_or_else(|| {
                Error::new(r"the string has an unknown escape; write a backslash as \\")
            })?),
            next if next == quote => {
                return Ok((text.len() - rest.as_str().len(), Some(ExpressionValue::text(&value))));
            }
            Some(other) => value.push(other),
        }
    }
}

/// Reads the rest of an escape.
fn escaped(rest: &mut Chars<'_>) -> Option<char> {
    let digits = match rest.next()? {
        same @ ('\\' | '\'' | '"' | '`' | '?') => return Some(same),
        'n' => return Some('\n'),
        'r' => return Some('\r'),
        't' => return Some('\t'),
        'x' => 2,
        'u' => 4,
        'U' => 8,
        _ => return None,
    };
    char::from_u32((0..digits).try_fold(0, |code, _| Some(code << 4 | rest.next()?.to_digit(16)?))?)
}
