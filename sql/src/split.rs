//! Splits a text into statements and recognises queries.
//!
//! Works on any dialect with MySQL's quotes and comments, because nothing is parsed.

use crate::error::{ErrorKind, ParseError};
use crate::lexer::Lexer;
use crate::limits::STATEMENTS_MAX;

/// The first words of a query.
pub(crate) const QUERY_STARTS: &[&str] = &["SELECT", "WITH", "VALUES", "TABLE"];

/// Splits `text` at each `;` that is not in a string, a name or a comment.
///
/// The statements are trimmed and do not end with `;`. Statements that contain only whitespace and
/// comments are dropped, but an executable comment counts as content.
///
/// # Errors
///
/// Fails if a string, name or comment is not terminated, or if the text has too many bytes or
/// statements.
pub fn split(text: &str) -> Result<Vec<&str>, ParseError> {
    cut(text).map_err(|error| error.without_secrets(text))
}

fn cut(text: &str) -> Result<Vec<&str>, ParseError> {
    let mut lexer = Lexer::bounded(text)?;
    let mut statements = Vec::new();
    let (mut start, mut empty) = (0, true);
    // Each round consumes a token, so the loop ends.
    loop {
        let token = lexer.next().transpose()?;
        if token.is_some_and(|token| token.text != ";" || lexer.in_executable()) {
            empty = false;
            continue;
        }
        let end = token.map_or(text.len(), |token| token.start);
        if !empty {
            if statements.len() >= STATEMENTS_MAX {
                let reason = format!("a text has at most {STATEMENTS_MAX} statements");
                return Err(ParseError::at(ErrorKind::Limit, text, start, reason));
            }
            statements.push(text[start..end].trim());
        }
        if token.is_none() {
            return Ok(statements);
        }
        (start, empty) = (end + 1, true);
    }
}

/// Returns whether `text` begins like a query: with `SELECT`, `WITH`, `VALUES` or `TABLE`, also in
/// parentheses.
pub fn is_query(text: &str) -> bool {
    let mut tokens = Lexer::new(text).map_while(Result::ok);
    tokens.find(|token| token.text != "(").is_some_and(|token| token.is_any(QUERY_STARTS))
}

/// Returns whether the first word of `text` is one of these keywords.
pub fn begins_with_any(text: &str, keywords: &[&str]) -> bool {
    Lexer::new(text).next().is_some_and(|token| token.is_ok_and(|token| token.is_any(keywords)))
}

/// Returns the name that follows `CALL`, if `text` begins with that word.
pub fn called_name(text: &str) -> Option<String> {
    let mut tokens = Lexer::new(text).map_while(Result::ok);
    if !tokens.next()?.is_word("CALL") {
        return None;
    }
    tokens.next().map(|name| name.value())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_call_is_found_without_reading_its_arguments() {
        assert_eq!(called_name("/* first */ call `add`('cut off").as_deref(), Some("add"));
        assert_eq!(called_name("CALLS add()"), None);
        assert_eq!(called_name("CALL"), None);
    }

    #[test]
    fn unterminated_text_cannot_be_split() {
        assert!(split("SELECT 1; SELECT 'x").is_err());
        assert!(split("SELECT 1; /* SELECT 2").is_err());
    }

    #[test]
    fn too_many_statements_are_refused() {
        assert_eq!(split(&"a;".repeat(STATEMENTS_MAX)).unwrap().len(), STATEMENTS_MAX);
        let error = split(&"a;".repeat(STATEMENTS_MAX + 1)).unwrap_err();
        assert_eq!(error.kind, ErrorKind::Limit);
    }

    #[test]
    fn statements_are_cut_outside_of_quotes_and_comments() {
        assert_eq!(split("a; b ;\nc").unwrap(), ["a", "b", "c"]);
        assert_eq!(split("a ';' \";\" `;` /* ; */ -- ;\n; b").unwrap().len(), 2);
        assert_eq!(split("a # ;\n").unwrap(), ["a # ;"]);
    }

    #[test]
    fn empty_statements_are_dropped() {
        assert_eq!(split("").unwrap(), [""; 0]);
        assert_eq!(split(" ; -- x\n ; /* y */ ;;").unwrap(), [""; 0]);
        assert_eq!(split("/*!40101 SET x=1 */;").unwrap(), ["/*!40101 SET x=1 */"]);
        assert_eq!(split("/*! a; b */; c").unwrap(), ["/*! a; b */", "c"]);
    }

    #[test]
    fn queries_are_told_from_other_statements() {
        for text in ["", "SHOW TABLES", "get x", "'SELECT'", "(", "/* SELECT", "selected"] {
            assert!(!is_query(text), "{text}");
        }
        for text in ["select 1", "/* x */ WITH a AS (SELECT 1) TABLE a", "((SELECT 1))", "VALUES 1"]
        {
            assert!(is_query(text), "{text}");
        }
    }
}
