//! The tokens of a SQL text.

use crate::lexer::unquote;

/// A token, with its text as written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Token<'a> {
    /// The kind of token.
    pub kind: TokenKind,
    /// The text of the token, including quotes.
    pub text: &'a str,
    /// The byte offset of the token in the SQL text.
    pub start: usize,
}

/// The kinds of token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenKind {
    /// A keyword or an unquoted identifier.
    Word,
    /// An identifier in backticks.
    Quoted,
    /// A string in single or double quotes.
    String,
    /// A number with digits, a fraction or an exponent, or `0x..`. It has no sign.
    Number,
    /// An operator, a parenthesis or a separator.
    Symbol,
    /// A character that no statement uses. The lexer accepts it, the parser refuses it.
    Other,
}

impl Token<'_> {
    /// Returns the byte offset after the token.
    pub fn end(&self) -> usize {
        self.start + self.text.len()
    }

    /// Returns whether the token is the unquoted keyword `word`, in any case.
    pub fn is_word(&self, word: &str) -> bool {
        self.kind == TokenKind::Word && self.text.eq_ignore_ascii_case(word)
    }

    /// Returns whether the token is one of these unquoted keywords, in any case.
    pub fn is_any(&self, words: &[&str]) -> bool {
        words.iter().any(|word| self.is_word(word))
    }

    /// Returns the text without quotes and with resolved escapes.
    pub fn value(&self) -> String {
        match self.kind {
            TokenKind::Quoted | TokenKind::String => unquote(self.text),
            _ => self.text.to_owned(),
        }
    }
}

/// All punctuation. Longer symbols come first, so that the first match is the longest.
pub(crate) const SYMBOLS: &[&str] = &[
    "<=>", "<=", ">=", "<>", "!=", ":=", "@@", "||", "&&", "->", "(", ")", "[", "]", "{", "}", ",",
    ";", ".", "=", "<", ">", "@", "?", "*", "+", "-", "/", "%", ":", "!", "|", "&", "^", "~",
];

/// The words that must be quoted to be an identifier, sorted for a binary search.
///
/// StarRocks reserves more words. Here are only those that would make the grammar ambiguous or hide
/// a mistake.
pub const RESERVED: &[&str] = &[
    "ADD",
    "ALL",
    "ALTER",
    "AND",
    "AS",
    "BETWEEN",
    "BY",
    "CASE",
    "CHARACTER",
    "CHECK",
    "COLLATE",
    "COLUMN",
    "CREATE",
    "CROSS",
    "DATABASE",
    "DATABASES",
    "DEFAULT",
    "DELETE",
    "DESC",
    "DESCRIBE",
    "DISTINCT",
    "DROP",
    "ELSE",
    "EXCEPT",
    "EXISTS",
    "EXPLAIN",
    "FALSE",
    "FOR",
    "FORCE",
    "FROM",
    "FULL",
    "GRANT",
    "GROUP",
    "HAVING",
    "IF",
    "IN",
    "INDEX",
    "INNER",
    "INSERT",
    "INTERSECT",
    "INTO",
    "IS",
    "JOIN",
    "KEY",
    "KEYS",
    "LEFT",
    "LIKE",
    "LIMIT",
    "MAXVALUE",
    "NOT",
    "NULL",
    "ON",
    "OR",
    "ORDER",
    "OUTER",
    "PARTITION",
    "PRIMARY",
    "RANGE",
    "RENAME",
    "REVOKE",
    "RIGHT",
    "SCHEMA",
    "SCHEMAS",
    "SELECT",
    "SET",
    "SHOW",
    "TABLE",
    "THEN",
    "TO",
    "TRUE",
    "UNION",
    "UNIQUE",
    "UPDATE",
    "USE",
    "USING",
    "VALUES",
    "WHEN",
    "WHERE",
    "WITH",
];

/// Returns whether `word` must be quoted to be an identifier.
pub(crate) fn is_reserved(word: &str) -> bool {
    RESERVED.binary_search(&word.to_ascii_uppercase().as_str()).is_ok()
}

/// Returns whether `c` can be part of an unquoted word: letters, digits, `_`, `$` and non-ASCII
/// characters except whitespace.
pub(crate) fn is_word_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_' || c == '$' || (!c.is_ascii() && !c.is_whitespace())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_words_are_sorted_and_found_in_any_case() {
        assert!(RESERVED.is_sorted());
        assert!(is_reserved("sElEcT"));
        assert!(!is_reserved("comment"));
    }

    #[test]
    fn longer_symbols_come_first() {
        assert!(SYMBOLS.is_sorted_by(|a, b| a.len() >= b.len()));
    }
}
