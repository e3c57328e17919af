//! URLs of files and folders, in one spelling.

use std::borrow::Borrow;
use std::fmt;

use anyhow::{Context, ensure};
use quorate_wire::store_url::{StoreUrl, has_ambiguous_character};

/// The beginning of all places on a disk.
const DISK: &str = "file://";
/// Maximum length of a URL in bytes.
pub(crate) const BYTES_MAX: usize = 4096;

/// The URL of a file or folder, without empty segments, `.`, `..` and a slash at the end.
/// Characters are never encoded or decoded.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Place(String);

impl Place {
    /// Parses a path as engines write it: `s3a://b/x`, `file:/x`, `/x`, `/a//b`.
    ///
    /// # Errors
    /// If the path is relative, or if engines do not agree on the place that it names.
    pub fn parse(path: &str) -> anyhow::Result<Self> {
        ensure!(path.len() <= BYTES_MAX, "a path has more than {BYTES_MAX} bytes");
        let shown = path.escape_debug();
        let is_plain = !has_ambiguous_character(path);
        ensure!(is_plain, "'{shown}' has a character that clients read differently");
        let url = match path.starts_with('/') {
            true => Some(StoreUrl::on_disk(path)),
            false => StoreUrl::parse(path).filter(|url| !url.scheme.contains('/')),
        };
        let url =
            url.filter(StoreUrl::is_absolute).with_context(|| format!("'{shown}' is no URL"))?;
        ensure!(!url.is_on_disk() || url.bucket().is_none(), "'{shown}' names a host");
        ensure!(url.is_on_disk() || url.bucket().is_some(), "'{shown}' names no bucket");
        url.normal().map(Self).with_context(|| format!("'{shown}' has the segment '..'"))
    }

    /// Returns the URL.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns whether the place is in a file system, where links may lead elsewhere.
    pub fn is_on_disk(&self) -> bool {
        self.0.starts_with(DISK)
    }

    /// Returns the last segment.
    pub fn name(&self) -> &str {
        self.0.rsplit_once('/').expect("a place has // after its scheme").1
    }

    /// Returns the folder that contains this place, or `None` for a whole bucket.
    pub fn parent(&self) -> Option<Self> {
        self.ancestors().nth(1).map(|parent| Self(parent.to_owned()))
    }

    /// Returns the URLs of this place and of the folders around it, the nearest first.
    pub fn ancestors(&self) -> impl Iterator<Item = &str> {
        std::iter::successors(Some(self.as_str()), |url| {
            url.rsplit_once('/').map(|(parent, _)| parent).filter(|parent| !parent.ends_with('/'))
        })
    }

    /// Returns the path from a folder to this place, or `None` if the place is elsewhere. The path
    /// is empty or begins with a slash.
    pub fn below(&self, folder: &Self) -> Option<&str> {
        self.0.strip_prefix(&folder.0).filter(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// Returns whether this place is the folder, or below it.
    pub fn is_in(&self, folder: &Self) -> bool {
        self.below(folder).is_some()
    }

    /// Returns the place that lies below `to` as this one does below `from`.
    pub(crate) fn moved(&self, from: &Self, to: &Self) -> Option<Self> {
        Some(Self(format!("{to}{}", self.below(from)?)))
    }
}

impl Borrow<str> for Place {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn spellings_of_one_place_are_equal() {
        for path in ["/a/b", "//a/b/", "file:/a//b", "FILE:///a/./b", "file://localhost/a/b"] {
            assert_eq!(Place::parse(path).unwrap().as_str(), "file:///a/b", "{path}");
        }
        for path in ["s3a://b/x%20y", "S3N://b//x%20y/"] {
            assert_eq!(Place::parse(path).unwrap().as_str(), "s3://b/x%20y", "{path}");
        }
    }

    #[test]
    fn a_path_that_could_mean_another_place_is_refused() {
        for path in ["", "a/b", "file:a", "file://host/a", "s3:/b", "/a/../b", "/a?b", "/a\nb"] {
            assert!(Place::parse(path).is_err(), "{path}");
        }
    }

    #[test]
    fn a_folder_contains_what_is_below_it_and_no_namesake() {
        let at = |path| Place::parse(path).unwrap();
        assert!(at("/a/b").is_in(&at("/a")) && !at("/ab").is_in(&at("/a")));
        assert_eq!(at("s3://b/x").ancestors().collect::<Vec<_>>(), ["s3://b/x", "s3://b"]);
        assert_eq!(at("/a/b").parent(), Some(at("/a")));
        assert_eq!(at("s3://b").parent(), None);
    }
}
