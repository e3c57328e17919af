//! Documents: immutable files in folders and object stores, outside of the replicated state.
//!
//! A module keeps large objects as documents and only their locations in its state. The host writes
//! a document before it logs the command that refers to it, so the location in a state always leads
//! to a document. It never changes a document: a new version gets a new location.
//!
//! [`Documents`] serves the statements of a frontend. It finds the claimed folder of a document
//! ([`folders`]), checks its owner ([`marker`]), and calls the store within limits ([`calls`]).
//! [`DocumentStore`] is the client of the stores: [`Stores`] for real ones, [`MemoryDocuments`] for
//! tests and the simulation. [`EngineKeys`] are for clients that use the stores themselves.

mod aws_calls;
mod backups;
mod buckets;
mod calls;
mod choice;
mod claims;
mod client;
mod counts;
mod disk;
mod engine_keys;
mod failure;
mod fetch;
mod folders;
mod keys;
mod large;
mod listing;
mod location;
mod marker;
mod memory;
mod optional;
mod outage;
mod own_places;
mod parts;
mod ranges;
mod reload;
mod store;
mod stores;
mod survey;
mod tentative;
#[cfg(test)]
mod tests;
mod upkeep;

pub use calls::Calls;
pub use claims::Peers;
use client::limit;
pub use client::{Charge, Documents};
pub use counts::DocumentCounts;
pub use engine_keys::EngineKeys;
pub use large::{PART_BYTES, Upload};
pub use listing::ListedPart;
pub use location::{Location, Scheme};
pub use memory::MemoryDocuments;
pub use optional::OPTIONAL_TIME;
pub use optional::READS_MAX;
pub use store::{Claim, DocumentStore, Listed, StoreError, StoreErrorKind};
pub use stores::Stores;
pub use survey::SURVEY_TIME;
pub use tentative::Tentative;

pub use self::engine_keys::unknown_delegation;

/// Maximum size of a document in bytes.
pub const DOCUMENT_BYTES_MAX: usize = 256 << 20;
