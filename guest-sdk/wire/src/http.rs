//! HTTP requests that the host passes on to a module, and the module's answers.

use crate::codec;

/// An HTTP request as the client sent it. The host has checked the sizes of its parts and who sent
/// it, and knows nothing about paths.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct HttpRequest {
    /// The method in upper case, for example `GET`.
    pub method: String,
    /// The path with its percent signs, for example `/v1/namespaces/a%1Fb`. A module splits the
    /// path at `/` before it decodes the parts, because a part may contain an encoded `/`.
    pub path: String,
    /// The text between `?` and the end of the target, with its percent signs. Empty if there is
    /// none.
    pub query: String,
    /// The headers in the order in which they came. Names are in lower case.
    pub headers: Vec<Header>,
    /// The body, decompressed.
    pub body: Vec<u8>,
}
codec!(struct HttpRequest { method, path, query, headers, body });

/// A header of an HTTP request or answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Header {
    /// The name in lower case.
    pub name: String,
    /// The value.
    pub value: String,
}
codec!(struct Header { name, value });

/// The answer to an HTTP request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpAnswer {
    /// The status code, from 200 to 599.
    pub status: u16,
    /// The headers, except `Content-Length`, which the host adds.
    pub headers: Vec<Header>,
    /// The parts of the body. The host sends them one after the other, without anything between
    /// them.
    pub body: Vec<BodyPart>,
}
codec!(struct HttpAnswer { status, headers, body });

/// A part of the body of an [`HttpAnswer`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BodyPart {
    /// These bytes.
    Bytes(Vec<u8>),
    /// The content of the document at this location. It does not pass through the module's memory.
    Document(String),
    /// The keys with which the client can use the files of one object, as the members of a JSON
    /// object: at least one, without the braces around them. The frontend that sends the answer
    /// takes them from its configuration, so they are in no module, log or state. The request fails
    /// if there are none. The module decides who gets them. [`Delegation`](crate::Delegation) makes
    /// this part for narrower keys and for signatures.
    Keys {
        /// The URLs of the folders with the files, at least one.
        folders: Vec<String>,
        /// True for keys that may write, false for those that can only read.
        writes: bool,
        /// The path at which the client gets new keys before temporary ones expire.
        renewal: String,
    },
}
codec!(enum BodyPart {
    0 = Bytes(bytes),
    1 = Document(location),
    2 = Keys { folders, writes, renewal },
});

impl HttpRequest {
    /// Returns the value of the first header with this name, which must be in lower case.
    pub fn header(&self, name: &str) -> Option<&str> {
        let found = self.headers.iter().find(|header| header.name == name);
        found.map(|header| header.value.as_str())
    }

    /// Returns the decoded value of the first parameter of the query with this name. A `+` stands
    /// for a space. The value is empty if the parameter has none, or if it cannot be decoded.
    pub fn parameter(&self, name: &str) -> Option<Vec<u8>> {
        let decoded = |text: &str| percent_decode(&text.replace('+', " ")).unwrap_or_default();
        let parts = self.query.split('&').filter(|part| !part.is_empty());
        let mut parameters = parts.map(|part| part.split_once('=').unwrap_or((part, "")));
        let found = parameters.find(|(key, _)| decoded(key) == name.as_bytes());
        found.map(|(_, value)| decoded(value))
    }
}

/// Decodes the percent signs in a part of a path or query. Returns `None` if a sign is not followed
/// by two hexadecimal digits.
pub fn percent_decode(text: &str) -> Option<Vec<u8>> {
    let mut parts = text.split('%');
    let mut decoded = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        let (digits, rest) = part.as_bytes().split_first_chunk::<2>()?;
        let digit = |digit: u8| char::from(digit).to_digit(16);
        let byte = digit(digits[0])? * 16 + digit(digits[1])?;
        decoded.push(u8::try_from(byte).ok()?);
        decoded.extend_from_slice(rest);
    }
    Some(decoded)
}

/// Encodes bytes as a part of a path or query. Letters, digits and `-._~` stay as they are (RFC
/// 3986, section 2.3).
pub fn percent_encode(bytes: &[u8]) -> String {
    const DIGITS: [u8; 16] = *b"0123456789ABCDEF";
    let mut encoded = String::with_capacity(bytes.len());
    for byte in bytes {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(byte) {
            encoded.push(char::from(*byte));
        } else {
            encoded.push('%');
            encoded.push(char::from(DIGITS[usize::from(byte >> 4)]));
            encoded.push(char::from(DIGITS[usize::from(byte & 15)]));
        }
    }
    encoded
}

impl HttpAnswer {
    /// Creates an answer without a body.
    pub fn new(status: u16) -> Self {
        Self { status, headers: Vec::new(), body: Vec::new() }
    }

    /// Creates an answer with a body in JSON.
    pub fn json(status: u16, body: impl Into<Vec<u8>>) -> Self {
        Self::new(status).with_body("application/json", body)
    }

    /// Replaces the body and adds the header `content-type`.
    pub fn with_body(self, content_type: &str, body: impl Into<Vec<u8>>) -> Self {
        let body = vec![BodyPart::Bytes(body.into())];
        Self { body, ..self }.with_header("content-type", content_type)
    }

    /// Adds a header. The name must be in lower case.
    pub fn with_header(mut self, name: &str, value: impl Into<String>) -> Self {
        self.headers.push(Header { name: name.to_owned(), value: value.into() });
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percent_signs_stand_for_any_byte() {
        for (text, bytes) in [
            ("a%2Fb", Some(&b"a/b"[..])),
            ("%00%ff%1f", Some(b"\x00\xff\x1f")),
            ("a+b", Some(b"a+b")),
            ("", Some(b"")),
            ("%", None),
            ("%2", None),
            ("%zz", None),
            ("%\u{e4}", None),
        ] {
            assert_eq!(percent_decode(text).as_deref(), bytes, "{text}");
        }
        let all: Vec<u8> = (0..=255).collect();
        assert_eq!(percent_decode(&percent_encode(&all)), Some(all));
        assert_eq!(percent_encode(b"a-b/c d"), "a-b%2Fc%20d");
    }

    #[test]
    fn a_parameter_is_found_by_its_decoded_name() {
        let query = "prefix=a%2Fb+c&x&%6eext=1&prefix=other".to_owned();
        let request = HttpRequest { query, ..HttpRequest::default() };
        assert_eq!(request.parameter("prefix").as_deref(), Some(&b"a/b c"[..]));
        assert_eq!(request.parameter("x").as_deref(), Some(&b""[..]));
        assert_eq!(request.parameter("next").as_deref(), Some(&b"1"[..]));
        assert_eq!(request.parameter("limit"), None);
    }
}
