//! Reads the body of S3's `DeleteObjects`. Takes only the plain form that AWS's libraries write,
//! so that no parser of a store can find other keys in the same text.

/// The number of keys that S3 deletes at once.
const KEYS_MAX: usize = 1000;
const DECLARATION: &str = r#"<?xml version="1.0" encoding="UTF-8"?>"#;
const ROOTS: [&str; 2] =
    ["<Delete>", r#"<Delete xmlns="http://s3.amazonaws.com/doc/2006-03-01/">"#];
const MODES: [&str; 3] = ["", "<Quiet>true</Quiet>", "<Quiet>false</Quiet>"];
const ENTITIES: [(&str, char); 5] =
    [("amp", '&'), ("lt", '<'), ("gt", '>'), ("quot", '"'), ("apos", '\'')];

/// Returns the keys, at least one.
pub fn keys(body: &str) -> Option<Vec<String>> {
    let body = body.strip_prefix(DECLARATION).unwrap_or(body).trim_ascii();
    let content = ROOTS.iter().find_map(|root| body.strip_prefix(root))?;
    let (mut rest, mut keys) = (content.strip_suffix("</Delete>")?, Vec::new());
    while let Some(object) = rest.strip_prefix("<Object><Key>").filter(|_| keys.len() < KEYS_MAX) {
        let (key, end) = object.split_once('<')?;
        keys.push(unescaped(key)?);
        rest = end.strip_prefix("/Key></Object>")?;
    }
    (MODES.contains(&rest) && !keys.is_empty()).then_some(keys)
}

fn unescaped(text: &str) -> Option<String> {
    let mut parts = text.split('&');
    let mut plain = parts.next()?.to_owned();
    for part in parts {
        let (name, rest) = part.split_once(';')?;
        plain.push(ENTITIES.iter().find(|(known, _)| *known == name)?.1);
        plain.push_str(rest);
    }
    Some(plain)
}
