//! The reasons for which a request or a document is refused.

use std::fmt;

/// The result of a function that reads or changes a document.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The reason for which a request or a document is refused. Nothing was changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Error {
    /// The text is no valid request or document, or the change is not allowed. The same request
    /// fails again: HTTP status 400. If a stored document is at fault, the status is 500.
    Invalid(String),
    /// A requirement does not hold, or the request was made for an older version of the table. The
    /// client reads the table again and repeats its change: HTTP status 409.
    Conflict(String),
    /// The request or document exceeds a limit: HTTP status 413.
    TooLarge(String),
}

impl Error {
    /// Returns the message for the client, with the texts that clients know. It may quote a part of
    /// the request, so it can be long.
    pub fn message(&self) -> &str {
        let (Self::Invalid(message) | Self::Conflict(message) | Self::TooLarge(message)) = self;
        message
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.message())
    }
}

impl std::error::Error for Error {}

/// Returns the error for something that is not valid.
pub(super) fn invalid<T>(message: impl Into<String>) -> Result<T> {
    Err(Error::Invalid(message.into()))
}

/// Returns the error for a change that was made for an older version.
pub(super) fn conflict<T>(message: impl Into<String>) -> Result<T> {
    Err(Error::Conflict(message.into()))
}

/// Fails with the message if the condition does not hold.
pub(super) fn ensure(holds: bool, message: impl FnOnce() -> String) -> Result<()> {
    if holds { Ok(()) } else { invalid(message()) }
}
