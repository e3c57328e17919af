//! The data that passes between the host and one call of `evaluate`, beside arguments and result.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::abi::Request;
use super::call_error::ReadError;
use super::evaluation::{Document, Evaluation};

/// The data that a call of `evaluate` can ask the host for.
#[derive(Debug, Clone, Default)]
pub struct Given {
    /// The documents that were read for the request, also the held ones with their contents.
    pub documents: Vec<Document>,
    /// The key whose turn the request has.
    pub turn: Option<Bytes>,
    /// The HTTP requests that wait for this turn, and that the command may serve.
    pub waiting: Vec<Arc<Request>>,
}

impl Given {
    /// Returns the same data with the documents in the order of their locations.
    pub(super) fn sorted(mut self) -> Self {
        self.documents.sort_by(|a, b| a.location.cmp(&b.location));
        self
    }

    /// Returns the content of a document that was read and exists. The data must be
    /// [sorted](Self::sorted).
    pub(super) fn content(&self, location: &str) -> Option<&Bytes> {
        let first = self.documents.partition_point(|document| *document.location < *location);
        let mut named = self.documents[first..].iter().take_while(|it| it.location == location);
        named.find_map(|document| document.content.as_ref())
    }
}

/// The way in which the host reads a document. The default is an ordinary read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ReadAs {
    /// True if the module gets an empty content.
    pub is_held: bool,
    /// If set, a document that is larger or that cannot be read counts as absent.
    pub optional_bytes_max: Option<u64>,
}

/// The wishes of a call of `evaluate`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Asked {
    /// The statement that follows.
    pub follow_up: Option<String>,
    /// The ways to read some locations.
    pub readings: BTreeMap<String, ReadAs>,
    /// The locations of the documents from which new ones were spliced.
    pub sources: BTreeSet<String>,
    /// The key whose turn the request must wait for. The result of the call does not count then.
    pub turn: Option<Bytes>,
    /// The indexes of the requests in [`Given::waiting`] that the command serves.
    pub served: BTreeSet<usize>,
}

/// The documents that a call has defined by their parts.
#[derive(Debug, Default)]
pub(super) struct Splices {
    /// The parts by location. Copied ones share the memory of their documents.
    pub documents: BTreeMap<String, Vec<Bytes>>,
    /// The number of all parts so far.
    pub parts: usize,
    /// The bytes of all parts so far.
    pub bytes: usize,
}

impl Splices {
    /// Gives the spliced documents of a result their contents, with one allocation for each.
    pub fn fill(mut self, mut evaluation: Evaluation) -> Result<Evaluation, ReadError> {
        let Evaluation::Write(writing) = &mut evaluation else { return Ok(evaluation) };
        for (location, content) in &mut writing.documents {
            let Some(parts) = self.documents.remove(location) else { continue };
            if !content.is_empty() {
                return Err(ReadError::Trap(format!("{location} is spliced and has a content")));
            }
            *content = match &parts[..] {
                [whole] => whole.clone(),
                _ => parts.iter().map(|part| &part[..]).collect::<Vec<_>>().concat().into(),
            };
        }
        Ok(evaluation)
    }
}
