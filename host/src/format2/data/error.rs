//! The error of a conversion.

use std::fmt;
use std::path::Path;

use crate::maintenance::MaintenanceError;
use crate::storage::StorageErrorKind;

/// The reason why a conversion failed.
#[derive(Debug)]
pub struct ConvertError {
    message: String,
    trouble: Option<StorageErrorKind>,
}

impl ConvertError {
    pub(super) fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), trouble: None }
    }

    /// Returns the error for old data that is not what its release wrote.
    pub(super) fn damaged(what: impl fmt::Display) -> Self {
        let message = format!("{what}; convert the directory of another frontend, or a backup");
        Self { message, trouble: Some(StorageErrorKind::Damage) }
    }

    pub(super) fn unwritable(path: &Path, source: std::io::Error) -> Self {
        MaintenanceError::Unwritable { path: path.to_owned(), source }.into()
    }

    /// Replaces the path of a copy in the message by that of the original.
    pub(super) fn naming(self, copy: &Path, original: &Path) -> Self {
        let (copy, original) = (copy.display().to_string(), original.display().to_string());
        Self { message: self.message.replace(&copy, &original), ..self }
    }

    /// Returns the kind of storage error, if this is one.
    pub fn trouble(&self) -> Option<StorageErrorKind> {
        self.trouble
    }
}

impl<E: Into<MaintenanceError>> From<E> for ConvertError {
    fn from(error: E) -> Self {
        let error = error.into();
        let (mut message, trouble) = (error.to_string(), error.trouble());
        if trouble == Some(StorageErrorKind::Damage) {
            message.push_str(
                ". For a conversion, keep this data as it is, and convert the directory of another \
                 frontend, or a backup",
            );
        }
        Self { message, trouble }
    }
}

impl fmt::Display for ConvertError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ConvertError {}
