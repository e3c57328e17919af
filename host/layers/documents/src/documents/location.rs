//! Locations of documents and folders.

use std::fmt;

use quorate_wire::store_url::{StoreUrl, has_ambiguous_character};
use quorate_wire::{Failure, errors};

/// Maximum length of a location in bytes. Object stores allow 1024 bytes for a key.
const LOCATION_BYTES_MAX: usize = 1024;

/// The URL of a document or folder, for example `s3://bucket/lake/orders/metadata/00007-a1.json`.
///
/// Two locations are equal if and only if they name the same place: the scheme is one of
/// [`Scheme`], and the path has no empty segment, no `.` and no `..`. Characters are never encoded
/// or decoded, so `%20` is three characters.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Location {
    scheme: Scheme,
    /// The whole URL, without a slash at the end.
    text: String,
    /// The position behind the bucket.
    path: usize,
}

/// The kind of store that a location is in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Scheme {
    /// `file:///folder`: a folder that every frontend sees under the same path.
    File,
    /// `s3://bucket`, also written `s3a` and `s3n`: Amazon S3 and compatible stores.
    S3,
    /// `gs://bucket`: Google Cloud Storage.
    Google,
    /// `az://container`, or `abfss://container@account.dfs.core.windows.net`: Azure Blob Storage.
    Azure,
}

impl Location {
    /// Parses a URL. Accepts a slash at the end, and `file:/folder`.
    ///
    /// # Errors
    /// The reason why the URL names no document or folder.
    pub fn parse(url: &str) -> Result<Self, Failure> {
        let refused = |why: &str| {
            let shown: String = url.chars().take(200).collect();
            let message = format!("the location '{}' {why}", shown.escape_debug());
            Failure::of(errors::INVALID_ARGUMENT, message)
        };
        if url.len() > LOCATION_BYTES_MAX {
            return Err(refused(&format!("has more than {LOCATION_BYTES_MAX} bytes")));
        }
        let parts = StoreUrl::parse(url).ok_or_else(|| refused("has no scheme"))?;
        let scheme = match parts.scheme.as_str() {
            "file" => Scheme::File,
            "s3" => Scheme::S3,
            "gs" => Scheme::Google,
            "az" | "abfss" => Scheme::Azure,
            _ => return Err(refused("must begin with file, s3, gs, az or abfss")),
        };
        if has_ambiguous_character(url) {
            return Err(refused("has a character that clients read differently"));
        }
        match (scheme, parts.authority) {
            (Scheme::File, None | Some("")) if parts.path.starts_with('/') => {}
            (Scheme::File, None | Some("")) => return Err(refused("has no absolute path")),
            (Scheme::File, Some(_)) => {
                return Err(refused("names a host; write file:/// and an absolute path"));
            }
            (_, None) => return Err(refused("has no // after the scheme")),
            (_, Some("")) => return Err(refused("names no bucket")),
            (_, Some(_)) => {}
        }
        // In a bucket, `a//b` and `a/./b` are other objects than `a/b`.
        let path = parts.path.strip_suffix('/').unwrap_or(parts.path);
        let is_exact = !path.split('/').skip(1).any(|segment| matches!(segment, "" | "."));
        let text = parts.normal().filter(|_| is_exact);
        let text = text.ok_or_else(|| refused("has an empty segment, '.' or '..'"))?;
        Ok(Self { scheme, path: text.len() - path.len(), text })
    }

    /// Returns the kind of store.
    pub fn scheme(&self) -> Scheme {
        self.scheme
    }

    /// Returns the URL.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns the URL without the path: the scheme and the bucket.
    pub fn bucket(&self) -> &str {
        &self.text[..self.path]
    }

    /// Returns the path. It is empty for a whole bucket, and else begins with a slash.
    pub fn path(&self) -> &str {
        &self.text[self.path..]
    }

    /// Returns the folder that contains this place, or `None` for a whole bucket.
    pub fn parent(&self) -> Option<Self> {
        let end = self.path + self.path().rfind('/')?;
        Some(Self { text: self.text[..end].to_owned(), ..self.clone() })
    }

    /// Returns the place with this name in this folder. `name` must be a valid segment.
    pub(super) fn join(&self, name: &str) -> Self {
        Self { text: format!("{}/{name}", self.text), ..self.clone() }
    }

    /// Returns whether this place is the folder, or below it.
    pub fn is_in(&self, folder: &Self) -> bool {
        let rest = self.text.strip_prefix(&folder.text);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// Returns whether a place may be in this folder, however each spells its bucket.
    pub(super) fn may_contain(&self, place: &Self) -> bool {
        let both = StoreUrl::parse(&self.text).zip(StoreUrl::parse(&place.text));
        both.is_some_and(|(folder, place)| folder.may_contain(&place))
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_location_that_could_leave_its_folder_is_refused() {
        for (url, why) in [
            ("lake/orders", "no scheme"),
            ("http://host/lake", "must begin with"),
            ("file://server/lake", "names a host"),
            ("file:lake", "no absolute path"),
            ("s3:/bucket/lake", "no //"),
            ("s3:///lake", "no bucket"),
            ("s3://bucket//lake", "empty segment"),
            ("s3://bucket/lake//", "empty segment"),
            ("file:///lake/../etc/passwd", "'..'"),
            ("file:///lake/./orders", "'.'"),
            ("s3://bucket/lake?versionId=1", "character"),
            ("s3://bucket/lake#1", "character"),
            ("file:///lake\0", "character"),
        ] {
            let failure = Location::parse(url).unwrap_err();
            assert!(errors::INVALID_ARGUMENT.is(&failure), "{url}");
            assert!(failure.message.contains(why), "{url}: {failure}");
        }
        assert!(Location::parse(&format!("s3://b/{}", "x".repeat(1024))).is_err());
    }

    #[test]
    fn spellings_of_one_place_are_equal() {
        for (url, normal) in [
            ("file:/lake/", "file:///lake"),
            ("FILE:///lake", "file:///lake"),
            ("s3a://bucket/a%20b/ä/", "s3://bucket/a%20b/ä"),
            ("s3n://bucket", "s3://bucket"),
            ("abfs://c@a.dfs.core.windows.net/x", "abfss://c@a.dfs.core.windows.net/x"),
        ] {
            assert_eq!(Location::parse(url).unwrap().as_str(), normal);
        }
    }

    #[test]
    fn a_folder_contains_what_is_below_it_and_no_namesake() {
        let at = |url| Location::parse(url).unwrap();
        let (lake, table) = (at("s3://b/lake"), at("s3://b/lake/shop/orders"));
        assert!(table.is_in(&lake) && lake.is_in(&lake) && lake.is_in(&at("s3://b")));
        assert!(!at("s3://b/lake2").is_in(&lake) && !lake.is_in(&table));
        assert_eq!(table.parent().unwrap().parent().unwrap(), lake);
        assert_eq!(lake.parent(), Some(at("s3://b")));
        assert_eq!(at("s3://b").parent(), None);
        assert_eq!((table.bucket(), table.path()), ("s3://b", "/lake/shop/orders"));
        assert_eq!(lake.join("x"), at("s3://b/lake/x"));
    }
}
