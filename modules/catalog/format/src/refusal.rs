//! The reasons for which requests are refused.
//!
//! Clients of Iceberg choose their exceptions by status and type, and some compare the texts. SQL
//! clients get a MySQL error number for the same reason. Both are in one table here.

use quorate_guest::{ErrorCode, Failure, codec, errors};

use super::metadata;
use super::names::dotted;
use crate::shared::grants::Denied;
use crate::shared::model::Kind;

/// A refusal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// The reason.
    pub reason: Reason,
    /// The message for the user.
    pub message: String,
}
codec!(struct Refusal { reason, message });

/// Defines the reasons: tag, name, HTTP status, type of the error, and the code for SQL.
macro_rules! reasons {
    ($(
        #[doc = $doc:literal]
        $tag:literal $name:ident $status:literal $exception:literal $code:ident;
    )*) => {
        /// The reason of a refusal. Never change or reuse a tag.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Reason {
            $(#[doc = $doc] $name,)*
        }
        codec!(enum Reason { $($tag = $name,)* });

        impl Reason {
            /// All reasons.
            pub const ALL: &[Reason] = &[$(Reason::$name,)*];

            /// Returns the HTTP status, the type in the answer, and the code for SQL clients.
            pub fn forms(self) -> (u16, &'static str, ErrorCode) {
                match self {
                    $(Reason::$name => ($status, $exception, errors::$code),)*
                }
            }
        }
    };
}

reasons! {
    /// The request is malformed or contradicts itself.
    0 Invalid 400 "BadRequestException" SYNTAX;
    /// An argument is impossible for this table or view.
    1 Argument 400 "IllegalArgumentException" SYNTAX;
    /// A commit rule forbids the change.
    2 Forbidden 403 "ForbiddenException" RULE_VIOLATED;
    /// There is no such warehouse.
    3 NoWarehouse 404 "NoSuchWarehouseException" UNKNOWN_DATABASE;
    /// There is no such namespace.
    4 NoNamespace 404 "NoSuchNamespaceException" UNKNOWN_DATABASE;
    /// There is no such table.
    5 NoTable 404 "NoSuchTableException" NO_SUCH_TABLE;
    /// There is no such view.
    6 NoView 404 "NoSuchViewException" NO_SUCH_TABLE;
    /// A file does not exist.
    7 NoFile 404 "NotFoundException" MISSING_DOCUMENT;
    /// The path belongs to no operation.
    8 NoRoute 404 "NotFoundException" NOT_FOUND;
    /// The path does not have this method.
    9 Method 405 "MethodNotAllowedException" UNSUPPORTED;
    /// The operation is known, but not offered.
    10 Unsupported 406 "UnsupportedOperationException" UNSUPPORTED;
    /// The name is taken by a table or view.
    11 Exists 409 "AlreadyExistsException" TABLE_EXISTS;
    /// The name is taken by a namespace or warehouse.
    12 NamespaceExists 409 "AlreadyExistsException" ALREADY_EXISTS;
    /// The namespace or warehouse has content.
    13 NotEmpty 409 "NamespaceNotEmptyException" NOT_EMPTY;
    /// A requirement does not hold. The client may build its commit again.
    14 Conflict 409 "CommitFailedException" CONFLICT;
    /// The request or its result is too large.
    15 TooLarge 413 "RequestTooLargeException" TOO_LARGE;
    /// One name is in several lists of the request.
    16 Unprocessable 422 "UnprocessableEntityException" SYNTAX;
    /// A stored metadata document is damaged. Nothing was changed.
    17 Damaged 500 "InternalServerError" DAMAGED_TABLE;
    /// The caller lacks a privilege.
    18 Denied 403 "ForbiddenException" DENIED;
    /// The request must wait, for example for a migration. Nothing was changed.
    19 Busy 503 "ServiceUnavailableException" BUSY;
}

/// The maximum length of a message, in characters. It may contain names from the request.
const MESSAGE_CHARS_MAX: usize = 2000;

impl Refusal {
    /// Creates a refusal. Cuts a long message.
    pub fn new(reason: Reason, message: impl Into<String>) -> Self {
        let message = message.into();
        let end = message.char_indices().nth(MESSAGE_CHARS_MAX).map_or(message.len(), |(at, _)| at);
        Self { reason, message: message[..end].to_owned() }
    }

    /// There is no such warehouse.
    pub fn no_warehouse(name: &str) -> Self {
        Self::new(Reason::NoWarehouse, format!("Warehouse does not exist: {name}"))
    }

    /// There is no such namespace.
    pub fn no_namespace(levels: &[String]) -> Self {
        let message = format!("Namespace does not exist: {}", dotted(levels, None));
        Self::new(Reason::NoNamespace, message)
    }

    /// There is no such table or view.
    pub fn no_object(kind: Kind, levels: &[String], name: &str) -> Self {
        let full = dotted(levels, Some(name));
        match kind {
            Kind::Table => Self::new(Reason::NoTable, format!("Table does not exist: {full}")),
            Kind::View => Self::new(Reason::NoView, format!("View does not exist: {full}")),
        }
    }

    /// The name of a new table or view is taken.
    pub fn taken(new: Kind, taken: Kind, full_name: &str) -> Self {
        let message = match (new, taken) {
            (Kind::Table, Kind::Table) => format!("Table already exists: {full_name}"),
            (Kind::View, Kind::View) => format!("View already exists: {full_name}"),
            (_, Kind::Table) => format!("Table with same name already exists: {full_name}"),
            (_, Kind::View) => format!("View with same name already exists: {full_name}"),
        };
        Self::new(Reason::Exists, message)
    }

    /// Returns whether the answer is recorded for requests with an `Idempotency-Key`: the same
    /// request could succeed later. A request that is refused in any state needs no record.
    pub fn is_final(&self) -> bool {
        let (status, ..) = self.reason.forms();
        status < 500 && !matches!(self.reason, Reason::Invalid | Reason::Unprocessable)
    }
}

impl From<Refusal> for Failure {
    fn from(Refusal { reason, message }: Refusal) -> Self {
        let (_, _, code) = reason.forms();
        Failure::of(code, message)
    }
}

impl From<Denied> for Refusal {
    fn from(Denied(message): Denied) -> Self {
        Self::new(Reason::Denied, message)
    }
}

impl From<metadata::Error> for Refusal {
    fn from(error: metadata::Error) -> Self {
        match error {
            metadata::Error::Invalid(message) => Self::new(Reason::Argument, message),
            metadata::Error::TooLarge(message) => Self::new(Reason::TooLarge, message),
            metadata::Error::Conflict(message) => Self::new(Reason::Conflict, message),
        }
    }
}
