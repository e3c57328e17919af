//! Reads and writes documents without copying all of their bytes into the module. A module that
//! calls one of these functions needs release 0.2.2 and level 4; other modules do not import them.
//!
//! In each function, `store` is the store of a call of [`evaluate`](crate::Machine::evaluate). They
//! trap in all other calls.

use std::ops::Range;

use quorate_wire::contract::prefix;

#[cfg(target_family = "wasm")]
use crate::glue::bindings::quorate::parts::parts as host;
use crate::store::ReadStore;

/// The maximum number of bytes of one document.
pub const DOCUMENT_BYTES_MAX: usize = 256 << 20;
/// The maximum number of parts in all splices of one call. More trap.
pub const PARTS_MAX: usize = 1 << 16;
/// A prefix for the location of an optional read. The document with this prefix exists, and is
/// empty, only if the store has answered that it lacks the one without it. A store that fails gives
/// no such proof, and neither does a host before release 0.3.0.
pub const MISSING: &str = prefix::MISSING;
/// The prefix by which [`read_meanwhile`] names a location to the host.
pub const MEANWHILE: &str = prefix::MEANWHILE;
/// The prefix by which [`read_anew`] names a location to the host.
pub const ANEW: &str = prefix::ANEW;
/// The name by which [`write_if_possible`] tells the host.
const IF_POSSIBLE: &str = prefix::IF_POSSIBLE;

/// The way in which the host reads a document. The default is an ordinary read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Reading {
    /// The content stays with the host: the module gets an empty one, and uses [`size`],
    /// [`slice()`], [`find`] and [`splice`].
    pub is_held: bool,
    /// If set, the request does not fail because of this document. One that is larger, that is not
    /// in a marked folder, or that its store does not give in time counts as absent.
    pub optional_bytes_max: Option<u64>,
}

/// A part of a new document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Part {
    /// New bytes.
    Bytes(Vec<u8>),
    /// Bytes that the host copies.
    Copy {
        /// A document that was read for this request.
        location: String,
        /// The offsets of the bytes.
        range: Range<u64>,
    },
}

/// Says how to read a location, if this call returns it in
/// [`Evaluation::Read`](crate::Evaluation::Read).
pub fn read_as(store: &dyn ReadStore, location: &str, how: Reading) {
    #[cfg(target_family = "wasm")]
    {
        // A method of the store would make every module import the function.
        let _ = store;
        let Reading { is_held, optional_bytes_max } = how;
        host::read_as(location, host::Reading { is_held, optional_bytes_max });
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_round().read_as(location, how);
}

/// Makes the [`Writing`](crate::Writing) that this call returns *tentative*. The host reads
/// `location` while it writes the documents, and calls again with the same time and seed. It keeps
/// the documents only if the last call returns exactly the same ones. Otherwise it deletes them,
/// and repeats a call that has returned others with a new seed.
///
/// The locations of the documents must come from the seed. The step after them must be a reply that
/// reports a failure: only a host before release 0.3.0 sends it.
pub fn read_meanwhile(store: &dyn ReadStore, location: &str) {
    read_as(store, &format!("{MEANWHILE}{location}"), Reading::default());
}

/// Lets the host ask the store for a location that this call wants read, even if the document is in
/// its memory. A host before release 0.3.0 ignores this.
pub fn read_anew(store: &dyn ReadStore, location: &str) {
    read_as(store, &format!("{ANEW}{location}"), Reading::default());
}

/// Lets the host send the reply of the [`Writing`](crate::Writing) that this call returns, even if
/// the documents cannot be written. It has no effect on a command. A host before release 0.4.0
/// ignores this.
pub fn write_if_possible(store: &dyn ReadStore) {
    read_as(store, IF_POSSIBLE, Reading::default());
}

/// Lets the host add members to an object in the JSON of the HTTP answer, unless the object has one
/// of them. It may lie in a document, and the answer may be that of the command which this call
/// returns. Such an answer loses its `ETag`. A host before release 0.7.0 ignores this.
///
/// `path` has the names that lead to the object, without spaces and separated by `/`. `members` is
/// a JSON object. Only an answer with status 200 is changed, and only by one such call.
pub fn answer_defaults(store: &dyn ReadStore, path: &str, members: &str) {
    read_as(store, &format!("{}{path} {members}", prefix::DEFAULTS), Reading::default());
}

/// Returns the number of bytes of a document that was read for this request, unless it is absent.
pub fn size(store: &dyn ReadStore, location: &str) -> Option<u64> {
    #[cfg(target_family = "wasm")]
    {
        let _ = store;
        host::size(location)
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_round().size(location)
}

/// Returns some bytes of a document that was read for this request. Traps if it lacks the range.
pub fn slice(store: &dyn ReadStore, location: &str, range: Range<u64>) -> Vec<u8> {
    #[cfg(target_family = "wasm")]
    {
        let _ = store;
        host::slice(&of(location.to_owned(), range))
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_round().slice(location, range)
}

/// Returns the offset in the document at which `bytes` first occur inside of a range. Traps if the
/// document lacks the range.
pub fn find(store: &dyn ReadStore, location: &str, range: Range<u64>, bytes: &[u8]) -> Option<u64> {
    #[cfg(target_family = "wasm")]
    {
        let _ = store;
        host::find(&of(location.to_owned(), range), bytes)
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_round().find(location, range, bytes)
}

/// Defines a document that this call returns, with an empty content, in
/// [`Writing::documents`](crate::Writing::documents). A second definition replaces the first. Traps
/// if a range does not exist.
pub fn splice(store: &dyn ReadStore, location: &str, parts: Vec<Part>) {
    #[cfg(target_family = "wasm")]
    {
        let _ = store;
        let part = |part| match part {
            Part::Bytes(bytes) => host::Part::Bytes(bytes),
            Part::Copy { location, range } => host::Part::Copy(of(location, range)),
        };
        host::splice(location, &parts.into_iter().map(part).collect::<Vec<_>>());
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_round().splice(location, parts);
}

#[cfg(target_family = "wasm")]
fn of(location: String, Range { start, end }: Range<u64>) -> host::Range {
    host::Range { location, start, end }
}
