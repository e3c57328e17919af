//! Reads a request to S3 that an engine wants signed, and finds the files that it would touch.
//!
//! A parameter or a header can turn one operation of S3 into another, so only known ones pass. The
//! frontend encodes path and query anew, so the store gets exactly the names that were checked.

use std::collections::BTreeMap;

use quorate_guest::{S3Request, percent_decode};
use serde_json::Value;

use super::refusal::{Reason, Refusal};

/// The size of a request for a signature, in bytes.
const REQUEST_BYTES_MAX: usize = 256 << 10;
/// The length of a key in S3, in bytes.
const KEY_BYTES_MAX: usize = 1024;

const COPY_SOURCE: &str = "x-amz-copy-source";
/// The headers of S3 that pass, without `x-amz-`. Access lists, locks and metadata do not: MinIO
/// takes some metadata as an order to unpack an archive.
const HEADERS: &str = "api-version content-sha256 copy-source decoded-content-length \
    expected-bucket-owner mp-object-size sdk-checksum-algorithm storage-class te trailer \
    user-agent";
/// The beginnings of further ones.
const HEADER_FAMILIES: [&str; 3] = ["checksum-", "copy-source-", "server-side-encryption"];

/// The headers of an upload that AWS and Ceph want signed too.
const CONTENT_HEADERS: [&str; 2] = ["content-md5", "content-type"];

/// The effect of an operation.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Read,
    Write,
    List,
}

/// The operations: the method, the parameters that each needs, and further ones that it may have.
const OPERATIONS: [(&str, &str, &str, Effect); 10] = [
    ("GET", "", "partNumber", Effect::Read),
    ("HEAD", "", "partNumber", Effect::Read),
    ("PUT", "", "", Effect::Write),
    ("DELETE", "", "", Effect::Write),
    ("POST", "uploads", "", Effect::Write),
    ("PUT", "uploadId partNumber", "", Effect::Write),
    ("POST", "uploadId", "", Effect::Write),
    ("DELETE", "uploadId", "", Effect::Write),
    ("GET", "prefix", "delimiter encoding-type marker max-keys", Effect::List),
    (
        "GET",
        "list-type prefix",
        "continuation-token delimiter encoding-type fetch-owner max-keys start-after",
        Effect::List,
    ),
];

/// The use of a file, or of all files with one beginning.
pub struct Touch {
    pub url: String,
    pub writes: bool,
}

fn invalid(why: &str) -> Refusal {
    Refusal::new(Reason::Invalid, format!("Cannot sign the request: {why}"))
}

/// Returns the refusal of a well-formed request.
pub fn denied(why: &str) -> Refusal {
    Refusal::new(Reason::Denied, format!("Cannot sign the request: {why}"))
}

/// Parses Iceberg's `RemoteSignRequest`. The frontend chooses the region itself.
pub fn parse(body: &[u8]) -> Result<S3Request, Refusal> {
    if body.len() > REQUEST_BYTES_MAX {
        let why = format!("it has more than {REQUEST_BYTES_MAX} bytes");
        return Err(Refusal { reason: Reason::TooLarge, ..invalid(&why) });
    }
    let json: Value = serde_json::from_slice(body).map_err(|_| invalid("the body is no JSON"))?;
    let text =
        |name: &str| json[name].as_str().ok_or_else(|| invalid(&format!("it has no {name}")));
    if text("provider").is_ok_and(|provider| provider != "s3") {
        return Err(invalid("the only provider is s3"));
    }
    let uri = text("uri")?;
    let (address, query) = uri.split_once('?').unwrap_or((uri, ""));
    let (scheme, rest) = address.split_once("://").unwrap_or_default();
    let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
    if !["http", "https"].contains(&scheme) || uri.contains('#') {
        return Err(invalid("the uri must begin with http:// or https://, and have no #"));
    }
    let mut request = S3Request::default();
    (request.method, request.origin) = (text("method")?.to_owned(), format!("{scheme}://{host}"));
    request.path = format!("/{}", decoded(path)?);
    for pair in query.replace('+', " ").split('&').filter(|pair| !pair.is_empty()) {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        if request.parameters.insert(decoded(name)?, decoded(value)?).is_some() {
            return Err(invalid(&format!("it has the parameter {name} twice")));
        }
    }
    request.headers = covered_headers(&json["headers"], is_upload(&request))?;
    Ok(request)
}

fn is_upload(request: &S3Request) -> bool {
    ["PUT", "POST"].contains(&&*request.method)
}

fn decoded(text: &str) -> Result<String, Refusal> {
    let decoded = percent_decode(text).and_then(|bytes| String::from_utf8(bytes).ok());
    decoded.ok_or_else(|| invalid(&format!("{text} is no percent-encoded UTF-8")))
}

/// Returns the headers that S3 wants signed. Others, such as `Range`, may change afterwards.
fn covered_headers(all: &Value, is_upload: bool) -> Result<BTreeMap<String, String>, Refusal> {
    let mut covered = BTreeMap::new();
    for (name, values) in all.as_object().ok_or_else(|| invalid("it has no headers"))? {
        let name = name.to_ascii_lowercase();
        let content = (is_upload && CONTENT_HEADERS.contains(&&*name)).then_some("");
        let Some(rest) = name.strip_prefix("x-amz-").or(content) else { continue };
        let is_known = content.is_some()
            || HEADERS.split(' ').any(|known| known == rest)
            || HEADER_FAMILIES.iter().any(|start| rest.starts_with(start));
        if !is_known || !rest.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
            return Err(denied(&format!("the header {name} is not allowed. Leave it out")));
        }
        let is_plain = |value: &&str| value.bytes().all(|byte| matches!(byte, b' '..=b'~'));
        let value = values[0].as_str().filter(is_plain).filter(|_| values.get(1).is_none());
        if value.is_none_or(|value| covered.insert(name.clone(), value.to_owned()).is_some()) {
            return Err(invalid(&format!("the header {name} needs one value in ASCII")));
        }
    }
    Ok(covered)
}

/// Returns whether the host of a request may be that of a bucket, and not that of the whole store.
pub fn may_be_virtual_hosted(request: &S3Request, bucket: &str) -> bool {
    let host = request.origin.split_once("://").unwrap_or_default().1;
    host.strip_prefix(bucket).is_some_and(|rest| rest.starts_with('.'))
}

/// Returns what a request reads and writes, at least one file. `bucket` is that of a virtual host.
pub fn touches(request: &S3Request, bucket: &str) -> Result<Vec<Touch>, Refusal> {
    let path = &request.path[1..];
    let (bucket, key) = if request.is_virtual_hosted { (bucket, path) } else { split(path) };
    let mut touches = match effect(request, key.is_empty())? {
        Effect::Read => vec![touch((bucket, key), false)?],
        Effect::Write => vec![touch((bucket, key), true)?],
        Effect::List => vec![touch((bucket, &request.parameters["prefix"]), false)?],
    };
    // Readers would take the properties of a replaced file for their own settings.
    let is_document = [".metadata.json", ".metadata.json.gz"].iter().any(|end| key.ends_with(end));
    if is_document && is_upload(request) {
        return Err(denied("only the catalog writes metadata files. Send it a commit"));
    }
    if let Some(source) = request.headers.get(COPY_SOURCE) {
        // The engine sends this header as it is, and stores read these characters differently.
        if source.contains(['?', '#', '+', ' ']) {
            return Err(denied("the source of a copy must be percent-encoded, without a version"));
        }
        touches.push(touch(split(&decoded(source.strip_prefix('/').unwrap_or(source))?), false)?);
    }
    Ok(touches)
}

fn split(path: &str) -> (&str, &str) {
    path.split_once('/').unwrap_or((path, ""))
}

fn effect(request: &S3Request, is_for_bucket: bool) -> Result<Effect, Refusal> {
    let S3Request { method, parameters, .. } = request;
    // The keys are in the body, and MinIO does not compare that body with its signed digest.
    if parameters.contains_key("delete") {
        return Err(denied(
            "the signature of a bulk delete would open the whole bucket. Delete the files one by \
             one, or leave them to the maintenance of the catalog",
        ));
    }
    let found = OPERATIONS.iter().find(|(known, needed, further, effect)| {
        let allowed = || needed.split_whitespace().chain(further.split_whitespace());
        known == method
            && is_for_bucket == (*effect == Effect::List)
            && needed.split_whitespace().all(|name| parameters.contains_key(name))
            && parameters.keys().all(|name| allowed().any(|known| known == name))
    });
    found.map(|(.., effect)| *effect).ok_or_else(|| {
        denied(&format!(
            "{method} {} with the parameters {:?} is no known operation. The catalog signs reads, \
             uploads, copies, deletes and lists of a table's files",
            request.path,
            parameters.keys()
        ))
    })
}

/// Fails for a key that a proxy, or a store that keeps its objects in folders, may read as another.
fn touch((bucket, key): (&str, &str), writes: bool) -> Result<Touch, Refusal> {
    let mut parts = key.strip_suffix('/').unwrap_or(key).split('/');
    if key.len() > KEY_BYTES_MAX
        || key.contains(|c: char| c.is_control() || c == '\\')
        || parts.any(|part| ["", ".", ".."].contains(&part.trim()))
    {
        return Err(denied(&format!(
            "a key has at most {KEY_BYTES_MAX} bytes, no backslash or control character, and no \
             part that is empty, . or .., unlike {key:?}"
        )));
    }
    Ok(Touch { url: format!("s3://{bucket}/{key}"), writes })
}
