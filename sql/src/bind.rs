//! Binds values to the placeholders of prepared statements.

use crate::error::{ErrorKind, ParseError};
use crate::lexer::Lexer;
use crate::limits::TEXT_BYTES_MAX;

/// Returns the byte offset of each `?` that is not in a string, a name or a comment.
///
/// # Errors
///
/// Fails if a string, name or comment is not terminated, or if the text is too long.
pub fn placeholders(text: &str) -> Result<Vec<usize>, ParseError> {
    find(text).map_err(|error| error.without_secrets(text))
}

fn find(text: &str) -> Result<Vec<usize>, ParseError> {
    let mut offsets = Vec::new();
    for token in Lexer::bounded(text)? {
        let token = token?;
        if token.text == "?" {
            offsets.push(token.start);
        }
    }
    Ok(offsets)
}

/// Returns `text` with its placeholders replaced by `literals` in order. Each literal must be SQL
/// text: strings must be quoted by [`crate::quote_string`].
///
/// # Errors
///
/// As [`placeholders`]. Also fails if the numbers of literals and placeholders differ, or if the
/// result is longer than [`crate::limits::TEXT_BYTES_MAX`].
pub fn bind(text: &str, literals: &[String]) -> Result<String, ParseError> {
    let offsets = placeholders(text)?;
    if offsets.len() != literals.len() {
        let reason = format!("expected {} parameters, found {}", offsets.len(), literals.len());
        return Err(ParseError::at(ErrorKind::Invalid, text, 0, reason).without_secrets(text));
    }
    let length = literals.iter().fold(text.len(), |sum, literal| sum.saturating_add(literal.len()));
    if length - offsets.len() > TEXT_BYTES_MAX {
        let reason = format!("a statement has at most {TEXT_BYTES_MAX} bytes");
        return Err(ParseError::at(ErrorKind::Limit, text, 0, reason).without_secrets(text));
    }
    let mut bound = String::with_capacity(length);
    let mut at = 0;
    for (offset, literal) in offsets.into_iter().zip(literals) {
        bound.push_str(&text[at..offset]);
        // A blank after `--` would make a comment. For StarRocks, so would `a-?` and -1.
        if bound.ends_with("--") {
            bound.extend(["(", literal.as_str(), ")"]);
        } else if bound.ends_with('-') && literal.starts_with('-') {
            bound.extend([" ", literal.as_str()]);
        } else {
            bound.push_str(literal);
        }
        at = offset + 1;
    }
    bound.push_str(&text[at..]);
    Ok(bound)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrong_number_of_literals_is_refused() {
        let error = bind("SELECT ?, ?", &["1".into()]).unwrap_err();
        assert_eq!(error.reason, "expected 2 parameters, found 1");
        assert!(bind("SELECT 1", &["1".into()]).is_err());
    }

    #[test]
    fn too_long_a_result_is_refused() {
        let error = bind("?", &["x".repeat(TEXT_BYTES_MAX + 1)]).unwrap_err();
        assert_eq!(error.kind, ErrorKind::Limit);
        assert!(bind("?", &["x".repeat(TEXT_BYTES_MAX)]).is_ok());
    }

    #[test]
    fn a_negative_number_after_a_minus_makes_no_comment() {
        let bound = bind("SELECT 1-? FROM t WHERE a = ?", &["-1".into(), "2".into()]).unwrap();
        assert_eq!(bound, "SELECT 1- -1 FROM t WHERE a = 2");
        let bound = bind("SELECT 1--?, 1---?", &["-1".into(), " -1".into()]).unwrap();
        assert_eq!(bound, "SELECT 1--(-1), 1---( -1)");
    }

    #[test]
    fn question_marks_in_quotes_and_comments_are_no_placeholders() {
        let text = "SELECT '?', \"?\", `?`, ? /* ? */ -- ?\n, ? # ?";
        assert_eq!(placeholders(text).unwrap(), [22, 39]);
        let bound = bind(text, &["'a?b'".into(), "2".into()]).unwrap();
        assert_eq!(bound, "SELECT '?', \"?\", `?`, 'a?b' /* ? */ -- ?\n, 2 # ?");
    }
}
