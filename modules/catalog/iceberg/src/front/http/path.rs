//! Decodes and encodes paths and queries.
//!
//! The raw path is split at `/` before its parts are decoded, because names may contain an encoded
//! `/`. The levels of a namespace are separated by the byte `1F`, which no name contains.

use quorate_guest::{HttpRequest, percent_decode};

pub use crate::format::names::levels;
use crate::format::refusal::{Reason, Refusal};

/// Decodes a part of a path. Java's clients write `+` for a blank; others encode a real `+`.
///
/// # Errors
/// Fails if the result is not UTF-8.
pub fn decode(part: &str) -> Result<String, Refusal> {
    text(percent_decode(&part.replace('+', " ")).unwrap_or_else(|| part.into()))
}

/// Works as [`decode`], but keeps each `+`.
pub(super) fn unescape(part: &str) -> Result<String, Refusal> {
    text(percent_decode(part).unwrap_or_else(|| part.into()))
}

/// Returns the value of a parameter in the query, as the client has written it.
pub(super) fn raw_parameter<'a>(request: &'a HttpRequest, name: &str) -> Option<&'a str> {
    let mut all = request.query.split('&').map(|part| part.split_once('=').unwrap_or((part, "")));
    all.find(|(key, _)| decode(key).is_ok_and(|key| key == name)).map(|(_, value)| value)
}

fn text(bytes: Vec<u8>) -> Result<String, Refusal> {
    let invalid = |_| Refusal::new(Reason::Invalid, "the path or the query is not UTF-8");
    String::from_utf8(bytes).map_err(invalid)
}

/// Returns the value of a parameter in the query; `None` if the query does not have it.
///
/// # Errors
/// As [`decode`].
pub fn parameter(request: &HttpRequest, name: &str) -> Result<Option<String>, Refusal> {
    request.parameter(name).map(text).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::names::encode_levels;

    #[test]
    fn a_text_that_is_not_utf_8_is_refused() {
        assert_eq!(decode("a%FF").unwrap_err().reason, Reason::Invalid);
    }

    #[test]
    fn names_are_decoded_as_clients_encode_them() {
        for (text, wanted) in
            [("a%2Fb", "a/b"), ("a+b", "a b"), ("a%2Bb", "a+b"), ("100%", "100%"), ("%zz", "%zz")]
        {
            assert_eq!(decode(text).unwrap(), wanted);
        }
        assert_eq!(levels(&decode("a%1Fb.c").unwrap()), ["a", "b.c"]);
        assert_eq!(encode_levels(&["a".to_owned(), "b/c".to_owned()]), "a%1Fb%2Fc");
    }

    #[test]
    fn an_empty_parameter_differs_from_a_missing_one() {
        let query = "pageToken=&pageSize=10&parent=a%1Fb".to_owned();
        let request = HttpRequest { query, ..HttpRequest::default() };
        assert_eq!(parameter(&request, "pageToken").unwrap(), Some(String::new()));
        assert_eq!(parameter(&request, "parent").unwrap().as_deref(), Some("a\u{1f}b"));
        assert_eq!(parameter(&request, "warehouse").unwrap(), None);
    }
}
