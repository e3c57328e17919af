//! The byte formats of Quorate: of data that passes between the host and a module, and of
//! everything that either of them logs or stores.
//!
//! [`Codec`] is the trait of all types with a format. Two macros implement it: [`codec!`] for
//! structs and enums, and [`versioned!`] for structs whose layout may change.
//!
//! The formats: integers are LEB128 varints (signed ones are zigzag-encoded). Text and bytes are a
//! length and the bytes. Lists are a count and the items. Options begin with a byte 0 or 1. Enums
//! begin with a tag byte. The items of a page have no count; they end with the byte list. Documents
//! that may get more fields ([`Reply`], [`Description`]) begin with a version byte. Decoding never
//! panics, and allocates no memory for items that the input does not contain.
//!
//! Each list that is passed to a component costs one allocation in the guest. So replies, rows,
//! pages and descriptions are each encoded as a single byte list.
//!
//! [`calendar`] and [`store_url`] are no formats. They are here because host and modules must read
//! dates and URLs in the same way.

pub mod access;
#[doc(hidden)]
pub mod api;
pub mod calendar;
mod codec;
#[doc(hidden)]
pub mod contract;
mod delegation;
mod describe;
pub mod errors;
#[doc(hidden)]
pub mod fuel;
mod http;
#[doc(hidden)]
pub mod joined;
#[doc(hidden)]
pub mod layout;
mod listing;
#[doc(hidden)]
pub mod migration;
pub mod outbound;
mod pack;
mod page;
mod place;
mod relation;
mod reply;
pub mod roles;
pub mod schedule;
pub mod store_url;
mod value;

pub use api::Api;
pub use codec::Codec;
pub use delegation::{Delegation, KeyScope, S3Request};
pub use describe::{Description, Limits, Relation, RelationColumn, RelationName, StatementKind};
pub use errors::ErrorCode;
pub use http::{BodyPart, Header, HttpAnswer, HttpRequest, percent_decode, percent_encode};
pub use listing::{Listing, SortKey};
pub use pack::{DecodeError, Reader, Writer};
pub use page::{
    pack_keys, pack_pair, pack_rows, pack_values, unpack_keys, unpack_pairs, unpack_rows,
    unpack_values,
};
pub use place::{DEFAULT_CATALOG, Place};
pub use relation::{Constraint, Finding, Operator, Severity};
pub use reply::{Body, Reply, Rows, SessionChange, Warning};
pub use value::{Column, ColumnType, Value};

/// An error for the client: MySQL error number, SQLSTATE and message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// The error number of MySQL or StarRocks.
    pub code: u16,
    /// The SQLSTATE: five characters.
    pub sqlstate: String,
    /// The message for the user.
    pub message: String,
}
crate::codec!(struct Failure { code, sqlstate, message });

impl Failure {
    /// Creates a failure with a code of the [table](errors) or one of a module's own.
    pub fn of(code: ErrorCode, message: impl Into<String>) -> Self {
        Self::new(code.number, code.sqlstate, message)
    }

    /// Creates a failure whose number and SQLSTATE are only known at run time.
    pub fn new(code: u16, sqlstate: &str, message: impl Into<String>) -> Self {
        Self { code, sqlstate: sqlstate.to_owned(), message: message.into() }
    }
}

impl std::fmt::Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} (error {}, SQLSTATE {})", self.message, self.code, self.sqlstate)
    }
}

impl std::error::Error for Failure {}
