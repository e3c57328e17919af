//! Lists of names, in pages if the client asks for them.
//!
//! A request without `pageToken` gets all names at once. An empty token begins with the first page.
//! The token of the next page contains the last name of this one, so it stays valid when names are
//! added or dropped.

use quorate_guest::{HttpAnswer, HttpRequest};

use super::path::parameter;
use crate::format::metadata::json::Output;
use crate::format::names::is_possible;
use crate::format::refusal::{Reason, Refusal};

/// The number of names in a page if the client does not say one, and the maximum number.
const PAGE_NAMES: usize = 1000;
const PAGE_NAMES_MAX: usize = 10_000;
/// The maximum size of a list, in bytes. The host accepts answers of at most 32 MiB.
const LIST_BYTES_MAX: usize = 24 << 20;

/// The part of a list that a request wants.
pub struct Page {
    /// The name after which the page begins.
    pub after: Option<String>,
    /// The maximum number of names; `None` for all.
    names_max: Option<usize>,
}

impl Page {
    /// Reads the parameters of a request.
    ///
    /// # Errors
    /// Fails if the page size is no positive number, or if the token is not one of this catalog.
    pub fn of(request: &HttpRequest) -> Result<Self, Refusal> {
        let invalid = |name: &str, value: &str| {
            let value: String = value.chars().take(100).collect();
            Refusal::new(Reason::Invalid, format!("Invalid {name}: {}", value.escape_debug()))
        };
        let size = match parameter(request, "pageSize")? {
            None => PAGE_NAMES,
            // A number that overflows counts as the largest one, and is cut to the maximum below.
            Some(text) if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) => {
                text.parse().unwrap_or(usize::MAX)
            }
            Some(text) => return Err(invalid("pageSize", &text)),
        };
        if size == 0 {
            return Err(invalid("pageSize", "0"));
        }
        let Some(token) = parameter(request, "pageToken")? else {
            return Ok(Self { after: None, names_max: None });
        };
        let after = match token.as_str() {
            "" => None,
            token => {
                let name = decode(token).filter(|name| is_possible(&[], name));
                Some(name.ok_or_else(|| invalid("pageToken", token))?)
            }
        };
        Ok(Self { after, names_max: Some(size.min(PAGE_NAMES_MAX)) })
    }

    /// Returns the answer: an object with the list `field`. `names` are those after the beginning
    /// of the page, and `write` writes one of them.
    ///
    /// # Errors
    /// Fails if a client wants all names at once and there are too many.
    pub fn answer(
        &self,
        field: &str,
        mut names: impl Iterator<Item = String>,
        write: impl Fn(&mut Output, &str),
    ) -> Result<HttpAnswer, Refusal> {
        let mut out = Output::default();
        out.open('{');
        out.field(field).open('[');
        let mut last = None;
        for name in names.by_ref().take(self.names_max.unwrap_or(usize::MAX)) {
            write(&mut out, &name);
            last = Some(name);
            if out.len() > LIST_BYTES_MAX {
                let message = "There are too many names for one answer. Ask for pages: pageToken=";
                return Err(Refusal::new(Reason::TooLarge, message));
            }
        }
        out.close(']');
        let next = last.filter(|_| names.next().is_some()).map(|name| encode(&name));
        match next {
            Some(token) => out.field("next-page-token").string(&token),
            None => out.field("next-page-token").raw("null"),
        }
        out.close('}');
        Ok(HttpAnswer::json(200, out.into_bytes()))
    }
}

/// Returns a name as a token: two hexadecimal digits for each byte. The token must be safe in a
/// URL, because some clients do not percent-encode it in their next request.
fn encode(name: &str) -> String {
    hex::encode(name)
}

fn decode(token: &str) -> Option<String> {
    String::from_utf8(hex::decode(token).ok()?).ok()
}
