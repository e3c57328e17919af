//! The answers to HTTP requests, in the JSON of Iceberg's REST specification.
//!
//! Both `front/http` and `apply` answer with these functions. A body is a list of parts. A part may
//! be a placeholder, for which the host inserts a metadata file (a *document*) or credentials for
//! the storage (*keys*). So neither passes through the catalog, and some braces are written by hand
//! around those parts.
//!
//! A *moment* is a point in time. A *staged* table is one that a client will create with a later
//! commit. An `Object` is the record of a table or view.

use quorate_guest::{BodyPart, Delegation, HttpAnswer, S3Request};

use super::delegation::Keys;
use super::model::{Namespace, Object};
use crate::format::metadata::json::Output;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::digest;

/// The end of an answer after the keys of its last credential.
const CREDENTIALS_END: &[u8] = b"}}]}";

/// Returns the answer to a refused request.
pub fn refused(refusal: &Refusal) -> HttpAnswer {
    // The third form is the error code for SQL clients.
    let (status, exception, _) = refusal.reason.forms();
    let answer = error(status, exception, &refusal.message);
    if refusal.reason == Reason::Busy { answer.with_header("retry-after", "1") } else { answer }
}

/// Returns the specification's form of an error.
pub fn error(status: u16, exception: &str, message: &str) -> HttpAnswer {
    let mut out = Output::default();
    out.open('{');
    out.field("error").open('{');
    out.field("message").string(message);
    out.field("type").string(exception);
    out.field("code").number(status);
    out.close('}');
    out.close('}');
    HttpAnswer::json(status, out.into_bytes())
}

/// Returns the metadata of a table or view. The host inserts the document and the keys.
pub fn loaded(object: &Object, keys: Option<&Keys>) -> HttpAnswer {
    let mut head = Output::default();
    head.open('{');
    head.field("metadata-location").string(&object.metadata.location);
    head.field("metadata");

    let document = BodyPart::Document(object.metadata.location.clone());
    let begin = vec![BodyPart::Bytes(head.into_bytes()), document];
    with_config(begin, Some(etag(object, false)), keys)
}

/// Adds the names of the properties that a change has left out to an answer with metadata.
pub(crate) fn naming(mut answer: HttpAnswer, left_out: &[String]) -> HttpAnswer {
    if !left_out.is_empty() {
        let mut names = Output::default();
        names.strings(left_out);
        let member = format!(",\"quorate-left-out\":{}", names.finish());
        // The last part has the members after the metadata.
        answer.body.insert(answer.body.len() - 1, BodyPart::Bytes(member.into_bytes()));
    }
    answer
}

/// Returns an answer with metadata that no file has in this form, so that the JSON is passed as
/// text. Examples are the first metadata of a staged table, which has no `location` and no `etag`,
/// and a table without its old snapshots.
pub fn shown(
    location: Option<&str>,
    metadata: &str,
    etag: Option<String>,
    keys: Option<&Keys>,
) -> HttpAnswer {
    let mut out = Output::with_capacity(metadata.len() + 512);
    out.open('{');
    if let Some(location) = location {
        out.field("metadata-location").string(location);
    }
    out.field("metadata").raw(metadata);
    with_config(vec![BodyPart::Bytes(out.into_bytes())], etag, keys)
}

/// Returns the metadata of a table at a moment.
///
/// If an answer has a single credential, DuckDB uses it only below the table's location, and the
/// location that is shown for a moment has no files. If there are several, DuckDB uses each for its
/// prefix. So the answer gets a second, dummy credential.
pub(crate) fn of_moment(
    location: &str,
    json: &str,
    etag: String,
    keys: Option<&Keys>,
) -> HttpAnswer {
    let mut answer = shown(Some(location), json, Some(etag), keys);
    // A client with a signer has its requests signed, and gets no list of credentials.
    if keys.is_some_and(|keys| keys.signer().is_none()) {
        // Open the list of credentials again, and add one whose prefix matches no file.
        let end = answer.body.pop();
        assert_eq!(end, Some(BodyPart::Bytes(CREDENTIALS_END.to_vec())));
        let second = br#"}},{"prefix":"quorate-moment","config":{"quorate.moment":"true""#;
        answer.body.push(BodyPart::Bytes([second, CREDENTIALS_END].concat()));
    }
    answer
}

/// Returns the first metadata of a staged table, which the host inserts from a document.
pub fn staged(document: &str, keys: Option<&Keys>) -> HttpAnswer {
    let head = BodyPart::Bytes(b"{\"metadata\":".to_vec());
    with_config(vec![head, BodyPart::Document(document.to_owned())], None, keys)
}

/// Ends an answer with the configuration of the client: the keys of the storage, if it gets any.
/// They are there twice, because older clients look for them in `config` only.
fn with_config(mut body: Vec<BodyPart>, etag: Option<String>, keys: Option<&Keys>) -> HttpAnswer {
    match (keys, keys.and_then(Keys::signer)) {
        (_, Some(signer)) => body.push(signer_config(&signer)),
        (None, None) => body.push(BodyPart::Bytes(b",\"config\":{}}".to_vec())),
        (Some(keys), None) => {
            body.extend([BodyPart::Bytes(b",\"config\":{".to_vec()), keys.part()]);
            body.extend(credential("},", keys, keys.further_prefixes()));
        }
    }

    // An answer with credentials must not be cached.
    let answer = HttpAnswer { body, ..HttpAnswer::new(200) };
    let answer = answer.with_header("content-type", "application/json");
    match (keys, etag) {
        (Some(_), _) => answer.with_header("cache-control", "no-store"),
        (None, Some(etag)) => answer.with_header("etag", etag),
        (None, None) => answer,
    }
}

/// Returns the end of an answer that tells a client to have its requests signed at this path.
fn signer_config(path: &str) -> BodyPart {
    let mut out = Output::default();
    out.open('{');
    out.field("s3.remote-signing-enabled").string("true");
    out.field("signer.endpoint").string(path);
    // PyIceberg and older releases of Java's library know only this name.
    out.field("s3.signer.endpoint").string(path);
    out.field("s3.signer").string("S3V4RestSigner");
    // PyIceberg's default `FileIO` ignores the signer, so choose one that uses it.
    out.field("py-io-impl").string("pyiceberg.io.fsspec.FsspecFileIO");
    out.close('}');
    BodyPart::Bytes(format!(",\"config\":{}}}", out.finish()).into_bytes())
}

/// Returns the answer with the signature for a request to S3. With `cache-control: private`, Java's
/// library reuses a signature for 30 seconds, for all requests with the same method and URI. Only
/// reads get that header.
pub(crate) fn signature(request: S3Request) -> HttpAnswer {
    let reuse = if ["GET", "HEAD"].contains(&&*request.method) { "private" } else { "no-store" };
    let [open, close] = ["{", "}"].map(|brace| BodyPart::Bytes(brace.into()));
    let body = vec![open, Delegation::Signature(request).part(), close];
    let answer = HttpAnswer { body, ..HttpAnswer::new(200) };
    answer.with_header("content-type", "application/json").with_header("cache-control", reuse)
}

/// Returns the keys of the storage for a table. Java's library demands a single credential here.
pub fn credentials(keys: &Keys) -> HttpAnswer {
    let answer = HttpAnswer { body: credential("{", keys, []), ..HttpAnswer::new(200) };
    let answer = answer.with_header("content-type", "application/json");
    answer.with_header("cache-control", "no-store")
}

/// Returns the end of an answer: `begin`, then the member `storage-credentials` with the credential
/// for a table and for each further prefix, then the closing brace.
fn credential(
    begin: &str,
    keys: &Keys,
    further: impl IntoIterator<Item = String>,
) -> Vec<BodyPart> {
    let mut parts = Vec::new();
    let first = format!("{begin}\"storage-credentials\":[");
    for text in [keys.prefix()].into_iter().chain(further) {
        let mut prefix = Output::default();
        prefix.string(&text);
        let before = if parts.is_empty() { &first } else { "}}," };
        let head = format!("{before}{{\"prefix\":{},\"config\":{{", prefix.finish());
        parts.extend([BodyPart::Bytes(head.into_bytes()), keys.part()]);
    }
    parts.push(BodyPart::Bytes(CREDENTIALS_END.to_vec()));
    parts
}

/// Returns the `ETag` of an object's metadata. Metadata without old snapshots has another one.
pub fn etag(object: &Object, is_partial: bool) -> String {
    let part = if is_partial { "-refs" } else { "" };
    format!("\"{}{part}\"", digest::text(&object.metadata.digest))
}

/// Returns a namespace with its properties.
pub fn namespace(namespace: &Namespace) -> HttpAnswer {
    let mut out = Output::default();
    out.open('{');
    out.field("namespace").strings(&namespace.levels);
    out.field("properties").map(&namespace.properties);
    out.close('}');
    HttpAnswer::json(200, out.into_bytes())
}

/// Returns the answer to a change of a namespace's properties.
pub fn changed_properties<'n>(
    updated: impl Iterator<Item = &'n str>,
    removed: &[&str],
    missing: &[&str],
) -> HttpAnswer {
    let mut out = Output::default();
    out.open('{');
    let updated: Vec<_> = updated.collect();
    for (field, names) in [("updated", &updated[..]), ("removed", removed), ("missing", missing)] {
        out.field(field).strings(names);
    }
    out.close('}');
    HttpAnswer::json(200, out.into_bytes())
}
