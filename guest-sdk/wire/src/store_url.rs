//! The parser for the URLs of files and folders in stores.
//!
//! The host, the catalog and the clean-up of warehouses compare such URLs to tell whose a file is.
//! Each of them refuses other spellings, but a URL that two of them accept has one
//! [normal form](StoreUrl::normal). Modules store that form, so it never changes.

use crate::percent_decode;

/// Schemes that name the same store, each with the normal one. Hadoop's clients write `s3a`.
pub const SCHEME_ALIASES: &[(&str, &str)] = &[("s3a", "s3"), ("s3n", "s3"), ("abfs", "abfss")];
const DISK: &str = "file";
/// Maximum length of a URL in a message, in characters.
const SHOWN_CHARS_MAX: usize = 200;

/// The parts of a URL such as `s3://bucket/lake`. Characters are never encoded or decoded.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoreUrl<'a> {
    /// The scheme in lower case. It is no [alias](SCHEME_ALIASES).
    pub scheme: String,
    /// The bucket or host behind `//`, which may be empty; `None` without `//`.
    pub authority: Option<&'a str>,
    /// The rest, as it was written.
    pub path: &'a str,
}

impl<'a> StoreUrl<'a> {
    /// Splits a URL. Returns `None` if it has no colon.
    pub fn parse(url: &'a str) -> Option<Self> {
        url.split_once(':').map(|(scheme, rest)| Self::with_scheme(scheme, rest))
    }

    /// Splits the text that follows a scheme and its colon.
    pub fn with_scheme(scheme: &str, rest: &'a str) -> Self {
        let alias = SCHEME_ALIASES.iter().find(|(alias, _)| alias.eq_ignore_ascii_case(scheme));
        let scheme = alias.map_or(scheme, |(_, normal)| normal).to_ascii_lowercase();
        let Some(rest) = rest.strip_prefix("//") else {
            return Self { scheme, authority: None, path: rest };
        };
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        Self { scheme, authority: Some(authority), path }
    }

    /// Returns the URL of a path in a file system.
    pub fn on_disk(path: &'a str) -> Self {
        Self { scheme: DISK.to_owned(), authority: None, path }
    }

    /// Returns whether the scheme is `file`.
    pub fn is_on_disk(&self) -> bool {
        self.scheme == DISK
    }

    /// Returns whether a slash follows the scheme.
    pub fn is_absolute(&self) -> bool {
        self.authority.is_some() || self.path.starts_with('/')
    }

    /// Returns the bucket, or for a disk the host unless it is `localhost`.
    pub fn bucket(&self) -> Option<&'a str> {
        let is_none = |name: &str| name.is_empty() || self.is_on_disk() && name == "localhost";
        self.authority.filter(|name| !is_none(name))
    }

    /// Returns the segments of the path that are not empty.
    pub fn segments(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        self.path.split('/').filter(|segment| !segment.is_empty())
    }

    /// Returns the URL with `//`, and without empty segments, `.` and a slash at the end.
    ///
    /// Returns `None` if the path is relative or has the segment `..`, whose meaning depends on the
    /// store.
    pub fn normal(&self) -> Option<String> {
        let head = [&self.scheme, "://", self.bucket().unwrap_or("")].concat();
        let mut segments = self.segments().filter(|segment| *segment != ".");
        segments.try_fold(self.is_absolute().then_some(head)?, |url, segment| {
            (segment != "..").then(|| url + "/" + segment)
        })
    }

    /// Returns whether this folder may be `place` or contain it, however each spells its bucket.
    /// Clients ignore a login and a port, and `az://c` may be `abfss://c@account.host`.
    #[doc(hidden)]
    pub fn may_contain(&self, place: &StoreUrl<'_>) -> bool {
        let ((bucket, account), (other, other_account)) = (self.names(), place.names());
        let mut inner = place.segments();
        (self.scheme == place.scheme || self.is_azure() && place.is_azure())
            && bucket == other
            && account.zip(other_account).is_none_or(|(one, other)| one == other)
            && self.segments().all(|segment| inner.next() == Some(segment))
    }

    /// Returns the name of the bucket, and that of Azure's account if the URL has one.
    fn names(&self) -> (Vec<u8>, Option<Vec<u8>>) {
        let authority = self.bucket().unwrap_or_default();
        let (bucket, host) = match authority.rsplit_once('@') {
            Some((container, host)) if self.is_azure() => (container, Some(host)),
            Some((_login, bucket)) => (bucket, None),
            None => (authority, None),
        };
        let name = |text: &str, ends: &[char]| {
            let text = text.split(ends).next().unwrap_or_default();
            percent_decode(text).unwrap_or_else(|| text.into()).to_ascii_lowercase()
        };
        (name(bucket, &[':']), host.map(|host| name(host, &[':', '.'])))
    }

    fn is_azure(&self) -> bool {
        ["az", "abfss"].contains(&self.scheme.as_str())
    }
}

/// Checks that a new location names its bucket in the plain way, so that a comparison of texts
/// finds its section of keys and its overlaps. Stored locations need not pass.
///
/// # Errors
/// The message for the user, which has no secret of the URL.
#[doc(hidden)]
pub fn check_plain_bucket(url: &str) -> Result<(), String> {
    let Some(parts) = StoreUrl::parse(url).filter(|it| !it.is_on_disk()) else { return Ok(()) };
    let signs = if parts.is_azure() { "-._@$" } else { "-._" };
    let is_plain = |c: char| c.is_ascii_alphanumeric() || signs.contains(c);
    let shown = without_login(url);
    let fault = if shown != url {
        "it has a login or a signature. Put the keys into storage_keys_file"
    } else if !parts.authority.unwrap_or_default().chars().all(is_plain) {
        "its bucket has a port or a special character. Name only the bucket, and put the endpoint \
         into storage_keys_file"
    } else {
        return Ok(());
    };
    let shown: String = shown.chars().take(SHOWN_CHARS_MAX).collect();
    Err(format!("Invalid location '{}': {fault}", shown.escape_debug()))
}

/// Returns a URL with `***` in the place of a login and of a query, which may be a signature.
#[doc(hidden)]
pub fn without_login(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else { return url.to_owned() };
    let parts = StoreUrl::with_scheme(scheme, &url[scheme.len() + 1..]);
    let authority = parts.authority.unwrap_or_default();
    let has_login = match authority.rsplit_once('@') {
        // In a URL of Azure, the container stands where others have the user.
        Some((user, _)) => !parts.is_azure() || user.contains(':'),
        // A secret key of AWS can contain a slash, so the `@` may come later.
        None => authority.split_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_err()),
    };
    let (login, rest) = match rest.rfind('@') {
        Some(end) if has_login => ("***", &rest[end..]),
        _ => ("", rest),
    };
    match rest.split_once('?') {
        Some((place, _query)) => format!("{scheme}://{login}{place}?***"),
        None => format!("{scheme}://{login}{rest}"),
    }
}

/// Returns whether a text has a character that clients read differently: some end a path there.
pub fn has_ambiguous_character(text: &str) -> bool {
    text.contains(|c: char| c.is_control() || ['?', '#', '\\'].contains(&c))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_url_that_names_one_place_has_a_normal_form() {
        for (url, normal) in [
            ("S3A://b//x%20y/./z/", Some("s3://b/x%20y/z")),
            ("s3://localhost", Some("s3://localhost")),
            ("file://localhost/a", Some("file:///a")),
            ("file:/a", Some("file:///a")),
            ("file:a", None),
            ("s3://b/x/../y", None),
        ] {
            assert_eq!(StoreUrl::parse(url).and_then(|url| url.normal()).as_deref(), normal);
        }
    }
}
