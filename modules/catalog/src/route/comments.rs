//! Lets the main lexer alone decide what a comment or a blank is. The parsers of single statements
//! read with the SDK's `Tokens`, which knows fewer kinds of both.

use std::borrow::Cow;

use quorate_sql::tokens;

/// Returns a statement with plain blanks between its tokens. Each token keeps its line and offset.
pub fn blanked(text: &str) -> Cow<'_, str> {
    let may_differ = |sign: char| sign.is_whitespace() && !sign.is_ascii_whitespace();
    if !text.contains("--") && !text.contains("/*") && !text.contains(may_differ) {
        return text.into();
    }
    let Ok(all) = tokens(text) else { return text.into() };
    let mut plain = String::with_capacity(text.len());
    for token in all {
        // A blank would turn two minus signs into a comment.
        if plain.ends_with("--") && plain.len() < token.start {
            return text.into();
        }
        let gap = text[plain.len()..token.start].bytes();
        plain.extend(gap.map(|byte| if byte == b'\n' { '\n' } else { ' ' }));
        plain.push_str(token.text);
    }
    plain.into()
}
