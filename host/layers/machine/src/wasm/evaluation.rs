//! The results of `evaluate`, and the documents that pass between host and module.

use bytes::Bytes;
use quorate_wire::{Codec, Failure, Listing, Reply, errors};

use super::abi::{Evaluated, NextStep, Request};
use super::call_error::ReadError;
use super::read::unreadable;
use crate::documents::DOCUMENT_BYTES_MAX;

/// The maximum size of a packed reply. The host needs several times as much memory for its values.
/// A longer answer can be a listing, which is read in pages.
const REPLY_BYTES_MAX: usize = 32 << 20;
/// The same for the answer to an HTTP request, which may be made from a whole document.
const HTTP_REPLY_BYTES_MAX: usize = DOCUMENT_BYTES_MAX + REPLY_BYTES_MAX;

/// A document that `evaluate` has asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Document {
    /// The URL of the document.
    pub location: String,
    /// The content; `None` if there is no such document.
    pub content: Option<Bytes>,
}

/// The result of `evaluate`.
#[derive(Debug, Clone, PartialEq)]
pub enum Evaluation {
    /// An answer for the client.
    Reply(Reply),
    /// A command to propose, opaque to the host.
    Command(Bytes),
    /// An answer whose rows [`Module::scan`](super::Module::scan) returns. It has at least one
    /// column.
    Listing(Listing),
    /// The locations of documents that the next call needs.
    Read(Vec<String>),
    /// Documents to write, and what follows.
    Write(Writing),
}

/// Documents to write, and what follows.
#[derive(Debug, Clone, PartialEq)]
pub struct Writing {
    /// Folders to claim before, as URLs.
    pub claims: Vec<String>,
    /// Folders that must not belong to another cluster, as URLs.
    pub owned: Vec<String>,
    /// Locations and contents.
    pub documents: Vec<(String, Bytes)>,
    /// The step after all documents are written.
    pub then: Then,
    /// The locations of documents to delete after the command was applied. None of them is in
    /// `documents`.
    pub deletions: Vec<String>,
}

/// The step after documents are written.
#[derive(Debug, Clone, PartialEq)]
pub enum Then {
    /// An answer for the client.
    Reply(Reply),
    /// A command to propose, opaque to the host.
    Command(Bytes),
}

impl Evaluation {
    /// Decodes what a component has returned, and adds the documents that it wants deleted.
    pub(super) fn of(
        (evaluated, mut deletions): (Evaluated, Vec<String>),
        request: &Request,
    ) -> Result<Self, ReadError> {
        let is_http = matches!(request, Request::Http(_));
        let bytes_max = if is_http { HTTP_REPLY_BYTES_MAX } else { REPLY_BYTES_MAX };
        Ok(match evaluated {
            Evaluated::Reply(packed) => Self::Reply(reply(&packed, bytes_max)?),
            Evaluated::Command(command) if deletions.is_empty() => Self::Command(command.into()),
            Evaluated::Command(command) => {
                let (claims, owned, documents) = Default::default();
                let then = Then::Command(command.into());
                Self::Write(Writing { claims, owned, documents, then, deletions })
            }
            Evaluated::Listing(packed) => {
                let listing = Listing::unpack(&packed).map_err(unreadable)?;
                if listing.columns.is_empty() {
                    return Err(ReadError::Trap("a listing without columns".to_owned()));
                }
                Self::Listing(listing)
            }
            Evaluated::Read(locations) => Self::Read(locations),
            Evaluated::Write(writing) => {
                deletions.retain(|old| writing.documents.iter().all(|(new, _)| new != old));
                let documents = writing.documents.into_iter();
                Self::Write(Writing {
                    claims: writing.claims,
                    owned: writing.owned,
                    documents: documents.map(|(at, content)| (at, content.into())).collect(),
                    then: match writing.then {
                        NextStep::Reply(packed) => Then::Reply(reply(&packed, bytes_max)?),
                        NextStep::Command(command) => Then::Command(command.into()),
                    },
                    deletions,
                })
            }
        })
    }
}

fn reply(packed: &[u8], bytes_max: usize) -> Result<Reply, ReadError> {
    if packed.len() > bytes_max {
        let bytes = packed.len();
        let message = format!("the answer has {bytes} bytes, at most {bytes_max} are possible");
        return Err(Failure::of(errors::MEMORY_LIMIT, message).into());
    }
    Reply::unpack(packed).map_err(unreadable)
}
