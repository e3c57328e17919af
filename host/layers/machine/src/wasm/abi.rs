//! Rust types for the values that pass between host and module, as `wit/` defines them.
// The derive macros of the engine's traits emit `unsafe impl`. The macros ensure that the layouts
// are right.
#![allow(unsafe_code)]

use quorate_wire::{Failure, errors};
use wasmtime::component::{ComponentType, Lift, Lower, WasmList, WasmStr};

/// The maximum length of a failure's message, in bytes. Longer messages are cut.
const MESSAGE_BYTES_MAX: usize = 4 << 10;

/// The client's session, as the module sees it.
#[derive(Debug, Clone, PartialEq, Eq, ComponentType, Lower)]
#[component(record)]
pub struct ClientSession {
    /// The number of the client's connection on its frontend.
    pub id: u64,
    /// The current database of the session.
    pub database: Option<String>,
}

/// A request as the client sent it.
#[derive(Debug, Clone, PartialEq, Eq, ComponentType, Lower)]
#[component(variant)]
pub enum Request {
    /// SQL or other text.
    #[component(name = "text")]
    Text(String),
    /// Bytes whose format only client and module know.
    #[component(name = "bytes")]
    Bytes(Vec<u8>),
    /// A packed [`HttpRequest`](quorate_wire::HttpRequest).
    #[component(name = "http")]
    Http(Vec<u8>),
}

impl Request {
    /// Returns the number of bytes of the request.
    pub fn size(&self) -> usize {
        match self {
            Self::Text(text) => text.len(),
            Self::Bytes(bytes) | Self::Http(bytes) => bytes.len(),
        }
    }
}

/// The answer of a commit rule about a change.
#[derive(Debug, Clone, PartialEq, Eq, ComponentType, Lower)]
#[component(variant)]
pub enum Verdict {
    /// The rule has no objection.
    #[component(name = "accepted")]
    Accepted,
    /// The rule refuses the change, for this reason.
    #[component(name = "refused")]
    Refused(String),
    /// The rule gave no verdict, for this reason.
    #[component(name = "failed")]
    Failed(String),
}

/// See [`super::Document`].
#[derive(ComponentType, Lower)]
#[component(record)]
pub(super) struct Document<'a> {
    pub location: &'a str,
    pub content: Option<&'a [u8]>,
}

impl<'a> From<&'a super::Document> for Document<'a> {
    fn from(document: &'a super::Document) -> Self {
        let super::Document { location, content } = document;
        Self { location, content: content.as_deref() }
    }
}

/// See [`super::ReadAs`].
#[derive(ComponentType, Lift)]
#[component(record)]
pub(super) struct Reading {
    #[component(name = "is-held")]
    pub is_held: bool,
    #[component(name = "optional-bytes-max")]
    pub optional_bytes_max: Option<u64>,
}

/// Some bytes of a document. The location stays in the module's memory until it is checked.
#[derive(ComponentType, Lift)]
#[component(record)]
pub(super) struct DocumentRange {
    pub location: WasmStr,
    pub start: u64,
    pub end: u64,
}

/// A part of a new document.
#[derive(ComponentType, Lift)]
#[component(variant)]
pub(super) enum Part {
    #[component(name = "bytes")]
    Bytes(WasmList<u8>),
    #[component(name = "copy")]
    Copy(DocumentRange),
}

#[derive(ComponentType, Lift)]
#[component(variant)]
pub(super) enum Evaluated {
    #[component(name = "reply")]
    Reply(Vec<u8>),
    #[component(name = "command")]
    Command(Vec<u8>),
    #[component(name = "listing")]
    Listing(Vec<u8>),
    #[component(name = "read")]
    Read(Vec<String>),
    #[component(name = "write")]
    Write(Writing),
}

#[derive(ComponentType, Lift)]
#[component(record)]
pub(super) struct Writing {
    pub claims: Vec<String>,
    pub owned: Vec<String>,
    pub documents: Vec<(String, Vec<u8>)>,
    pub then: NextStep,
}

#[derive(ComponentType, Lift)]
#[component(variant)]
pub(crate) enum NextStep {
    #[component(name = "reply")]
    Reply(Vec<u8>),
    #[component(name = "command")]
    Command(Vec<u8>),
}

/// See [`quorate_wire::RelationName`].
#[derive(ComponentType, Lower)]
#[component(record)]
pub(super) struct RelationName<'a> {
    pub catalog: Option<&'a str>,
    pub schema: &'a str,
    pub name: &'a str,
}

impl<'a> From<&'a quorate_wire::RelationName> for RelationName<'a> {
    fn from(name: &'a quorate_wire::RelationName) -> Self {
        let quorate_wire::RelationName { catalog, schema, name } = name;
        Self { catalog: catalog.as_deref(), schema, name }
    }
}

#[derive(ComponentType, Lift)]
#[component(record)]
pub(crate) struct RelationPage {
    pub rows: Vec<u8>,
    pub next: Option<Vec<u8>>,
}

#[derive(ComponentType, Lift)]
#[component(record)]
pub(super) struct CheckPage {
    pub findings: Vec<u8>,
    pub next: Option<Vec<u8>>,
}

/// A failure that the host passes to a module.
#[derive(ComponentType, Lower)]
#[component(record)]
pub(super) struct HostFailure<'a> {
    pub code: u16,
    pub sqlstate: &'a str,
    pub message: &'a str,
}

#[derive(ComponentType, Lift)]
#[component(record)]
pub(crate) struct Refusal {
    code: u16,
    sqlstate: String,
    message: String,
}

#[derive(ComponentType, Lower)]
#[component(record)]
pub(super) struct StorePage {
    pub pairs: Vec<u8>,
    pub next: Option<Vec<u8>>,
}

#[derive(ComponentType, Lower)]
#[component(record)]
pub(super) struct Deletion {
    pub rows: u64,
    pub next: Option<Vec<u8>>,
}

/// See [`crate::types::Caller`].
#[derive(ComponentType, Lower)]
#[component(record)]
pub(super) struct Caller {
    pub id: u64,
    pub name: String,
    pub roles: Vec<u64>,
}

#[derive(ComponentType, Lower)]
#[component(record)]
pub(super) struct Context {
    pub lsn: u64,
    pub index: u32,
    #[component(name = "time-us")]
    pub time_us: u64,
    pub schema: u32,
    pub caller: Caller,
}

// The variants are only created by the engine, from values of the module.
#[allow(dead_code)]
#[derive(Clone, Copy, ComponentType, Lift)]
#[component(enum)]
#[repr(u8)]
pub(super) enum Level {
    #[component(name = "debug")]
    Debug,
    #[component(name = "info")]
    Info,
    #[component(name = "warn")]
    Warn,
    #[component(name = "error")]
    Error,
}

impl From<Failure> for Refusal {
    fn from(Failure { code, sqlstate, message }: Failure) -> Self {
        Self { code, sqlstate, message }
    }
}

impl From<Refusal> for Failure {
    /// Normalises a refusal, because it goes to clients and into digests. The SQLSTATE becomes five
    /// letters or digits, the code is never 0, and the message has a limited length.
    fn from(refusal: Refusal) -> Self {
        let Refusal { code, mut sqlstate, mut message } = refusal;
        if sqlstate.len() != 5 || !sqlstate.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            sqlstate = errors::OTHER.sqlstate.to_owned();
        }
        message.truncate(message.floor_char_boundary(MESSAGE_BYTES_MAX));
        // Frees the rest. A message may be as long as the module's memory.
        message.shrink_to_fit();
        Self { code: if code == 0 { errors::OTHER.number } else { code }, sqlstate, message }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_brought_into_form() {
        let refuse = |code, sqlstate: &str, message: String| {
            Failure::from(Refusal { code, sqlstate: sqlstate.to_owned(), message })
        };
        let failure = refuse(0, "4200\u{e9}", format!("x{}", "é".repeat(4096)));
        assert_eq!((failure.code, failure.sqlstate.as_str()), (1105, "HY000"));
        assert_eq!(failure.message.len(), MESSAGE_BYTES_MAX - 1);
        assert!(failure.message.capacity() <= MESSAGE_BYTES_MAX, "the rest is kept in memory");
        assert_eq!(refuse(1050, "42S01", "m".into()), Failure::new(1050, "42S01", "m"));
    }
}
