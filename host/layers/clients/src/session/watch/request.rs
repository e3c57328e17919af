//! Reads the body of a request for live queries.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use quorate_wire::{Failure, errors};
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::value::RawValue;

use super::{LiveQuery, QueryKind};
use crate::query::Scope;
use crate::session::{Call, json_text};

/// Maximum bytes of a request, and of the calls and arguments of all queries of one stream.
pub(super) const QUERY_BYTES_MAX: usize = 1 << 20;
/// Maximum bytes of the name that a client gives to a query.
const NAME_BYTES_MAX: usize = 64;
/// The query by which the console watches a `SELECT`. No call of a service can have this name.
const SELECT_CALL: &str = "select.sql";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RequestBody {
    stream: Option<String>,
    #[serde(default)]
    add: BTreeMap<String, QueryBody>,
    #[serde(default)]
    remove: Vec<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct QueryBody {
    call: Option<String>,
    arguments: Option<Arguments>,
}

/// The arguments of [`SELECT_CALL`].
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SelectArguments {
    sql: String,
}

/// An object of arguments, sorted by name so that equal queries get equal bytes. The values keep
/// their text, so the module reads or refuses them exactly as in a plain call.
struct Arguments(String);

impl<'de> Deserialize<'de> for Arguments {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        struct Members;

        impl<'de> Visitor<'de> for Members {
            type Value = Arguments;

            fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                out.write_str("an object with the arguments by name")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Arguments, A::Error> {
                let mut texts = Vec::new();
                while let Some((name, value)) = members.next_entry::<String, &'de RawValue>()? {
                    texts.push(format!("{}:{value}", Value::from(name)));
                }
                texts.sort();
                Ok(Arguments(format!("{{{}}}", texts.join(","))))
            }
        }

        input.deserialize_map(Members)
    }
}

/// The wish to open a stream with some queries, or to change the queries of an open stream.
pub(super) struct WatchRequest {
    /// The id of the open stream.
    pub stream: Option<String>,
    pub add: BTreeMap<String, Arc<LiveQuery>>,
    pub remove: Vec<String>,
}

impl WatchRequest {
    /// Accepts a `SELECT` only with a `scope`.
    pub fn parse(body: &[u8], scope: Option<&Scope>) -> Result<Self, Failure> {
        if body.len() > QUERY_BYTES_MAX {
            let message = format!("a request for live queries has at most {QUERY_BYTES_MAX} bytes");
            return Err(Failure::of(errors::TOO_LARGE, message));
        }
        let text = json_text(body).map_err(|reason| malformed(&reason))?;
        let RequestBody { stream, add, remove } =
            serde_json::from_str(text).map_err(|error| malformed(&error.to_string()))?;

        if add.keys().any(|name| !(1..=NAME_BYTES_MAX).contains(&name.len())) {
            return Err(malformed(&format!("a NAME has 1 to {NAME_BYTES_MAX} bytes")));
        }
        let add = add.into_iter().map(|(name, query)| Ok((name, Arc::new(query.checked(scope)?))));
        Ok(Self { stream, add: add.collect::<Result<_, Failure>>()?, remove })
    }
}

impl QueryBody {
    fn checked(self, scope: Option<&Scope>) -> Result<LiveQuery, Failure> {
        let Some(name) = self.call else {
            return Err(malformed("each query needs `call`, and may have `arguments`"));
        };
        let arguments = self.arguments.map_or_else(|| "{}".to_owned(), |sorted| sorted.0);
        let (identity, kind) = match scope {
            Some(scope) if name == SELECT_CALL => {
                let SelectArguments { sql } = serde_json::from_str(&arguments)
                    .map_err(|error| malformed(&error.to_string()))?;
                (format!("select {sql}"), QueryKind::Select { scope: Box::new(scope.clone()), sql })
            }
            _ => {
                let identity = format!("{arguments}{name}");
                (identity, QueryKind::Call(Call::of_live_query(name, arguments.into())))
            }
        };
        Ok(LiveQuery { digest: blake3::hash(identity.as_bytes()), kind })
    }
}

impl LiveQuery {
    /// Returns the bytes of the client's text.
    pub(super) fn text_bytes(&self) -> usize {
        match &self.kind {
            QueryKind::Call(call) => call.name().len() + call.json().map_or(0, <[u8]>::len),
            QueryKind::Select { sql, .. } => sql.len(),
        }
    }
}

fn malformed(reason: &str) -> Failure {
    let form =
        r#"{"stream": ID, "add": {NAME: {"call": CALL, "arguments": {..}}}, "remove": [NAME]}"#;
    let message =
        format!("{reason}. Live queries have the form {form}, where a new stream has no ID");
    Failure::of(errors::INVALID_ARGUMENT, message)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn digest(query: &str) -> Result<blake3::Hash, Failure> {
        let body = format!(r#"{{"add": {{"1": {query}}}}}"#);
        WatchRequest::parse(body.as_bytes(), None).map(|request| request.add["1"].digest)
    }

    #[test]
    fn only_the_call_and_the_values_of_its_arguments_tell_queries_apart() {
        let plain = digest(r#"{"call":"get","arguments":{"a":1,"b":{"x":1,"y":2}}}"#);
        assert_eq!(plain, digest(r#"{"arguments": {"b": {"x":1,"y":2}, "a": 1}, "call": "get"}"#));
        assert_ne!(plain, digest(r#"{"call":"got","arguments":{"a":1,"b":{"x":1,"y":2}}}"#));
        assert_eq!(digest(r#"{"call":"all"}"#), digest(r#"{"call":"all","arguments":{}}"#));

        let of_id = |id: u64| digest(&format!(r#"{{"call":"get","arguments":{{"id":{id}}}}}"#));
        assert_ne!(of_id(u64::MAX).unwrap(), of_id(u64::MAX - 1).unwrap());
    }

    #[test]
    fn the_query_for_a_select_is_a_plain_call_for_an_application() {
        let body = br#"{"add": {"1": {"call": "select.sql", "arguments": {"sql": "SELECT 1"}}}}"#;
        let request = WatchRequest::parse(body, None).unwrap();
        assert!(matches!(request.add["1"].kind, QueryKind::Call(_)));
    }

    #[test]
    fn an_application_can_watch_only_a_call_with_named_arguments() {
        for query in [r#"{"select":"SELECT 1"}"#, "{}", r#"{"call":"get","arguments":[1]}"#] {
            assert!(errors::INVALID_ARGUMENT.is(&digest(query).unwrap_err()), "{query}");
        }
    }
}
