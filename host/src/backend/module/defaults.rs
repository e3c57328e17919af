//! Inserts the defaults that a module has named for the JSON of its HTTP answer.
//!
//! A module cannot do that itself: the documents in an answer do not pass through it, and `apply`
//! knows nothing of the request. The JSON is read only up to the object that gets the defaults,
//! and no document is copied.

use bytes::Bytes;
use quorate_wire::{Body, BodyPart, Failure, HttpAnswer};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Deserializer, Map, Value};

use super::Services;
use super::documents::unanswered;
use crate::backend::blocking;
use crate::session::Answer;

impl Services {
    /// Returns the answer with the defaults. `defaults` has a path, a space and a JSON object.
    pub(super) async fn with_defaults(
        &self,
        mut answer: Answer,
        defaults: String,
    ) -> Result<Answer, Failure> {
        let has_written = answer.has_written;
        // The object may lie at the end of a large document.
        let inserted = blocking(&self.cluster, move || {
            if let Body::Http(http) = &mut answer.reply.body
                && http.status == 200
            {
                insert(http, &mut answer.documents, &defaults);
                if has_written {
                    // `apply` has made this header for the body without the defaults.
                    http.headers.retain(|header| header.name != "etag");
                }
            }
            Ok(answer)
        });
        inserted.await.map_err(|failure| if has_written { unanswered(&failure) } else { failure })
    }
}

/// Inserts the defaults into a body. `contents` are those of its documents and keys.
fn insert(answer: &mut HttpAnswer, contents: &mut Vec<Bytes>, defaults: &str) {
    let mut unused = contents.iter();
    let parts = answer.body.iter().map(|part| match part {
        BodyPart::Bytes(bytes) => bytes.as_slice(),
        BodyPart::Document(_) | BodyPart::Keys { .. } => {
            unused.next().map(|content| &content[..]).unwrap_or_default()
        }
    });
    let parts: Vec<&[u8]> = parts.collect();
    let Some((part, offset, text)) = insertion(&parts, defaults) else { return };

    if let BodyPart::Bytes(bytes) = &mut answer.body[part] {
        bytes.splice(offset..offset, text.into_bytes());
        return;
    }

    // The document becomes two, which share its memory.
    let index = answer.body[..part].iter().filter(|it| !matches!(it, BodyPart::Bytes(_))).count();
    let head = contents[index].split_to(offset);
    contents.insert(index, head);
    let added = [answer.body[part].clone(), BodyPart::Bytes(text.into_bytes())];
    answer.body.splice(part..part, added);
}

/// Returns the index of a part, an offset in it, and the text that belongs there. Returns `None` if
/// the object has one of the members already, or if the path leads to something that is no object.
fn insertion(parts: &[&[u8]], defaults: &str) -> Option<(usize, usize, String)> {
    let (path, members) = defaults.split_once(' ')?;
    let mut members: Map<String, Value> = serde_json::from_str(members).ok()?;
    let names: Vec<&str> = path.split('/').collect();

    let (mut part, mut start) = (0, 0);
    for (depth, name) in names.iter().enumerate() {
        let json = *parts.get(part)?;
        match find_member(json, start, |found| found == *name)? {
            // The value is the next part.
            Some(offset) if offset == json.len() => (part, start) = (part + 1, 0),
            Some(offset) => start = offset,
            None => {
                // The rest of the path is inserted too.
                for outer in names[depth..].iter().rev() {
                    members = Map::from_iter([(String::from(*outer), Value::Object(members))]);
                }
                break;
            }
        }
    }

    let json = *parts.get(part)?;
    if members.is_empty() || find_member(json, start, |name| members.contains_key(name))?.is_some()
    {
        return None;
    }

    let offset = after_sign(json, start, b'{')?;
    let comma = if after_sign(json, offset, b'}').is_some() { "" } else { "," };
    let object = Value::Object(members).to_string();
    Some((part, offset, format!("{}{comma}", &object[1..object.len() - 1])))
}

/// Returns the offset of the first wanted member's value in the object at `start`, or `Some(None)`
/// if the object has no such member. Returns `None` if the text is no object.
fn find_member(
    json: &[u8],
    start: usize,
    is_wanted: impl Fn(&str) -> bool,
) -> Option<Option<usize>> {
    let mut offset = after_sign(json, start, b'{')?;
    while after_sign(json, offset, b'}').is_none() {
        let (name, name_end) = read_value::<String>(json, offset)?;
        let value_start = after_sign(json, name_end, b':')?;
        if is_wanted(&name) {
            return Some(Some(value_start));
        }
        let (_, value_end) = read_value::<IgnoredAny>(json, value_start)?;
        offset = after_sign(json, value_end, b',').unwrap_or(value_end);
    }
    Some(None)
}

/// Returns the offset after `sign`, if only white space lies between `start` and it.
fn after_sign(json: &[u8], start: usize, sign: u8) -> Option<usize> {
    let rest = json[start..].trim_ascii_start().strip_prefix(&[sign])?;
    Some(json.len() - rest.len())
}

/// Returns the value at `start`, and the offset after it.
fn read_value<T: DeserializeOwned>(json: &[u8], start: usize) -> Option<(T, usize)> {
    let mut values = Deserializer::from_slice(&json[start..]).into_iter::<T>();
    let value = values.next()?.ok()?;
    Some((value, start + values.byte_offset()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    const DEFAULTS: &str = r#"shop/sizes {"a":1}"#;
    const HEAD: &str = r#"{"n":7,"shop":"#;

    /// Returns the body that a client gets.
    fn sent(body: Vec<BodyPart>, mut contents: Vec<Bytes>) -> String {
        let mut answer = HttpAnswer { body, ..HttpAnswer::new(200) };
        insert(&mut answer, &mut contents, DEFAULTS);

        let mut contents = contents.into_iter();
        let parts = answer.body.into_iter().flat_map(|part| match part {
            BodyPart::Bytes(bytes) => bytes,
            BodyPart::Document(_) | BodyPart::Keys { .. } => contents.next().unwrap().to_vec(),
        });
        String::from_utf8(parts.collect()).unwrap()
    }

    #[test]
    fn only_an_object_at_the_path_that_lacks_the_defaults_gets_them() {
        for (shop, expected) in [
            (r#"{"sizes":{"b":2}}"#, r#"{"sizes":{"a":1,"b":2}}"#),
            (r#" { "x" : 1 , "sizes" : { } }"#, r#" { "x" : 1 , "sizes" : {"a":1 } }"#),
            (r#"{"x":{"sizes":{}}}"#, r#"{"sizes":{"a":1},"x":{"sizes":{}}}"#),
            (r#"{"sizes":{"b":2,"\u0061":3}}"#, r#"{"sizes":{"b":2,"\u0061":3}}"#),
            (r#"{"sizes":null}"#, r#"{"sizes":null}"#),
            (r#"{"x":["#, r#"{"x":["#),
        ] {
            let expected = format!("{HEAD}{expected}}}");
            let text = |text: &str| BodyPart::Bytes(text.into());
            assert_eq!(sent(vec![text(&format!("{HEAD}{shop}}}"))], Vec::new()), expected);

            let body = vec![text(HEAD), BodyPart::Document("file:///d".to_owned()), text("}")];
            assert_eq!(sent(body, vec![Bytes::from(shop)]), expected);
        }
    }
}
