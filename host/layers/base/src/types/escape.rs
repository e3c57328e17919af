//! Keeps the texts of clients from controlling the terminal or the editor of their reader.

use std::borrow::Cow;

/// Escapes the characters that make a reader see something else than the text has: control
/// characters other than tabs and line feeds, separators of lines, and changes of the direction of
/// writing.
///
/// The escapes are those of JSON, so a text in JSON keeps its value.
pub fn escape_controls(text: &str) -> Cow<'_, str> {
    if !text.contains(needs_escape) {
        return Cow::Borrowed(text);
    }

    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\r' => escaped.push_str("\\r"),
            _ if needs_escape(character) => escaped += &format!("\\u{:04x}", u32::from(character)),
            _ => escaped.push(character),
        }
    }
    Cow::Owned(escaped)
}

fn needs_escape(character: char) -> bool {
    match character {
        '\n' | '\t' => false,
        '\u{2028}' | '\u{2029}' => true,
        // Unicode's property Bidi_Control.
        '\u{61c}' | '\u{200e}' | '\u{200f}' => true,
        '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => true,
        _ => character.is_control(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn controls_are_escaped_and_letters_tabs_and_line_feeds_stay() {
        let escaped = escape_controls("a\x1b]0;title\x07b\r\0\u{9b}2J\u{200f}\u{202e}c");
        assert_eq!(escaped, r"a\u001b]0;title\u0007b\r\u0000\u009b2J\u200f\u202ec");
        assert_eq!(escape_controls("| Größe |\n|\t東 |"), "| Größe |\n|\t東 |");
    }

    #[test]
    fn json_keeps_its_value() {
        let text: String = ('\0'..='\u{2100}').collect();
        let json = serde_json::Value::from(text.as_str()).to_string();
        let escaped = escape_controls(&json);
        assert!(!escaped.contains(needs_escape));
        assert_eq!(serde_json::from_str::<String>(&escaped).ok(), Some(text));
    }
}
