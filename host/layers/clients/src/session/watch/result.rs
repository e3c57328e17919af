//! The result of a live query, in the form in which all its subscribers get it.

use bytes::Bytes;
use quorate_wire::Failure;
use quorate_wire::api::failure_json;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};

use crate::query::Held;
use crate::session::{keep_with, shortened};

/// One line of JSON: `{"result": ..}`, or an error with its `status`.
#[derive(Debug, Clone)]
pub struct LiveResult {
    pub(super) json: Bytes,
    /// A stream remembers only this, to tell whether the next result differs.
    pub(super) digest: blake3::Hash,
}

impl LiveResult {
    fn new(json: Vec<u8>) -> Self {
        Self { digest: blake3::hash(&json), json: json.into() }
    }

    /// Returns the result for a module's answer, or `None` if its body is no JSON. A module must
    /// not be able to forge the results of other queries, or events.
    pub fn of_answer(status: u16, body: &[u8]) -> Option<Self> {
        if !(200..300).contains(&status) {
            let mut error: Map<String, Value> = serde_json::from_slice(body).ok()?;
            error.remove("result");
            error.insert("status".to_owned(), status.into());
            return Some(Self::new(Value::Object(error).to_string().into_bytes()));
        }
        serde_json::from_str::<IgnoredAny>(str::from_utf8(body).ok()?).ok()?;
        let mut json = [b"{\"result\":", body, b"}"].concat();
        // JSON has line ends only as white space. Here they would end the event.
        json.iter_mut().filter(|byte| b"\r\n".contains(byte)).for_each(|byte| *byte = b' ');
        Some(Self::new(json))
    }

    /// Returns the result for an error, with its HTTP status. Shortens a message beyond 4 KiB.
    pub fn of_failure(status: u16, failure: Failure) -> Self {
        let json = failure_json(&shortened(failure));
        Self::new(format!("{{\"status\":{status},{}", &json[1..]).into_bytes())
    }

    /// Returns the length of the result's JSON.
    pub fn bytes(&self) -> usize {
        self.json.len()
    }

    /// Keeps a charge until the last subscriber has received the result.
    #[must_use]
    pub fn charged(self, held: Held) -> Self {
        Self { json: keep_with(self.json, held), ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn json(status: u16, body: &str) -> Option<Bytes> {
        LiveResult::of_answer(status, body.as_bytes()).map(|result| result.json)
    }

    #[test]
    fn an_answer_stays_one_value_on_one_line() {
        assert_eq!(json(200, "[1,\r\n2]"), Some(r#"{"result":[1,  2]}"#.into()));
        assert_eq!(json(404, r#"{"code":7}"#), Some(r#"{"code":7,"status":404}"#.into()));
        assert_eq!(json(200, r#"1},"other":{"result":2"#), None);
        assert_eq!(json(500, "no JSON"), None);
    }
}
