//! The URLs of folders: their normal form, and the default folders of databases, tables and views.
//! `state::owners` knows whose they are.

use quorate_guest::store_url::{SCHEME_ALIASES, StoreUrl, has_ambiguous_character};

use super::random::Random;
use super::refusal::{Reason, Refusal};
use crate::shared::digest;

/// The maximum length of the URL of a folder, in bytes. S3 allows 1024 for a key, and the names of
/// metadata documents need some of them.
const URL_BYTES_MAX: usize = 900;
/// The maximum number of parts of a path.
const DEPTH_MAX: usize = 64;
/// The maximum length of a name in a default location, in characters.
const NAME_CHARS_MAX: usize = 64;
/// The number of levels of a namespace in a default location.
const LEVELS_SHOWN: usize = 4;

/// Returns a URL in the form in which URLs are stored and compared: with one scheme for each kind
/// of storage, with single slashes, and without one at the end.
///
/// # Errors
/// Fails if the text is no URL, or if it has a part such as `..`.
pub fn normal(url: &str) -> Result<String, Refusal> {
    if is_surely_normal(url) { Ok(url.to_owned()) } else { rebuilt(url) }
}

/// Recognises the usual URLs, which [`rebuilt`] returns as they are.
fn is_surely_normal(url: &str) -> bool {
    let path = ["s3://", "file:///"].into_iter().find_map(|start| url.strip_prefix(start));
    let Some(path) = path.filter(|_| url.len() <= URL_BYTES_MAX) else { return false };
    let is_plain = |byte: &u8| byte.is_ascii_graphic() && !matches!(byte, b'?' | b'#' | b'\\');
    path.as_bytes().split(|byte| *byte == b'/').enumerate().all(|(at, part)| {
        at < DEPTH_MAX && !matches!(part, b"" | b"." | b"..") && part.iter().all(is_plain)
    })
}

fn rebuilt(url: &str) -> Result<String, Refusal> {
    let refused = |why: &str| {
        let shown: String = url.chars().take(200).collect();
        Refusal::new(
            Reason::Argument,
            format!("Invalid location '{}': {why}", shown.escape_debug()),
        )
    };
    if url.len() > URL_BYTES_MAX {
        return Err(refused(&format!("it has more than {URL_BYTES_MAX} bytes")));
    }
    let colon = url.find(":/").ok_or_else(|| refused("it is no URL"))?;
    let split = StoreUrl::with_scheme(&url[..colon], &url[colon + 1..]);
    match (split.is_on_disk(), split.authority) {
        (true, _) if split.bucket().is_some() || split.path.is_empty() => {
            return Err(refused("it names a host"));
        }
        (false, Some("")) if !split.path.is_empty() => return Err(refused("it names no bucket")),
        (false, None) => return Err(refused("it has no // after the scheme")),
        _ => {}
    }
    if has_ambiguous_character(&url[colon..]) {
        return Err(refused("it has a character that clients read differently"));
    }
    let parts: Vec<_> = split.bucket().into_iter().chain(split.segments()).collect();
    let is_folder = !parts.is_empty() && !parts.iter().any(|part| [".", ".."].contains(part));
    match split.normal().filter(|_| is_folder) {
        None => Err(refused("it has no folder, or a part '.' or '..'")),
        Some(normal) if parts.len() <= DEPTH_MAX => Ok(normal),
        Some(_) => Err(refused(&format!("it has more than {DEPTH_MAX} parts"))),
    }
}

/// Returns a location as engines write it in [`normal`] form. An absolute path is a `file:` URL.
///
/// # Errors
/// As [`normal`].
pub fn resolve(location: &str) -> Result<String, Refusal> {
    match location.starts_with('/') {
        true => normal(&format!("file://{location}")),
        false => normal(location),
    }
}

/// The beginning of a URL as a client writes it. Engines compare locations as texts and choose a
/// file system by the scheme, so they get the spelling that was chosen.
#[derive(Clone, Copy, Default)]
pub struct Spelling(Option<(&'static str, &'static str)>);

impl Spelling {
    /// Returns the spelling of a location. One that the host cannot read counts as the normal one.
    pub fn of(location: &str) -> Self {
        Self(match location.split_once(":/") {
            Some(("file", path)) if !path.starts_with('/') => Some(("file:", "file://")),
            Some((scheme, _)) => SCHEME_ALIASES.iter().copied().find(|(alias, _)| *alias == scheme),
            None => None,
        })
    }

    /// Returns a URL of the same storage in this spelling. `url` is in [`normal`] form.
    pub fn write(self, url: &str) -> String {
        let spell = |(own, normal): (&str, &str)| Some([own, url.strip_prefix(normal)?].concat());
        self.0.and_then(spell).unwrap_or_else(|| url.to_owned())
    }

    /// Returns the normal form of a URL that [`write`](Self::write) has returned.
    pub fn undo(url: &str) -> String {
        Self(Self::of(url).0.map(|(own, normal)| (normal, own))).write(url)
    }
}

/// Returns a new location: `database/table-id`. Characters that some clients encode are replaced by
/// `_`. The id keeps names apart, also those of a table that was dropped before.
pub fn new_folder(database: &str, name: &str, random: &mut Random) -> String {
    format!("{database}/{}-{}", plain(name), random.id())
}

/// Returns the default folder of a namespace. A name that is not shown as it is gets a digest after
/// a dot, so that different namespaces get different folders.
pub fn of_namespace(warehouse: &str, levels: &[String]) -> String {
    let mut folder = warehouse.to_owned();
    let shown = |(at, _): &(usize, &String)| *at < LEVELS_SHOWN || at + 1 == levels.len();
    for (at, level) in levels.iter().enumerate().filter(shown) {
        let name = plain(level);
        folder = format!("{folder}/{name}");
        if name != *level || at >= LEVELS_SHOWN {
            let whole = digest::digest(levels[..=at].join("\0").as_bytes());
            folder = format!("{folder}.{}", &digest::text(&whole)[..16]);
        }
    }
    folder
}

/// Returns the documents that stand for the empty folders of a table on a disk. DuckDB does not
/// create them. Object stores have no folders.
pub fn empty_folders(location: &str) -> Vec<(String, Vec<u8>)> {
    let location = resolve(location).ok().filter(|url| url.starts_with("file:"));
    let inner =
        |url: String| ["data", "metadata"].map(|name| (format!("{url}/{name}/"), Vec::new()));
    location.into_iter().flat_map(inner).collect()
}

/// Returns the folder around a URL in normal form.
pub fn parent(url: &str) -> &str {
    url.rsplit_once('/').map_or("", |(parent, _)| parent)
}

fn plain(name: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    name.chars().take(NAME_CHARS_MAX).map(|c| if is_plain(c) { c } else { '_' }).collect()
}

/// Returns whether a URL in normal form is in a folder in normal form.
pub fn is_in(url: &str, folder: &str) -> bool {
    url.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'))
}

/// Returns the refusal for a location outside of the warehouse.
pub fn outside(location: &str, warehouse: &str) -> Refusal {
    let message = format!("Invalid location: {location} is not in the warehouse {warehouse}");
    Refusal::new(Reason::Argument, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAKE: &str = "s3://b/lake";

    #[test]
    fn a_url_that_could_mean_another_folder_is_refused() {
        for url in [
            "lake",
            "s3:/b/lake",
            "s3:///lake",
            "s3://b/lake/..",
            "s3://b/./lake",
            "s3://b/lake?x",
            "s3://b/la\u{0}ke",
            "file://host/lake",
            "file:///",
        ] {
            assert_eq!(normal(url).unwrap_err().reason, Reason::Argument, "{url}");
        }
        assert!(normal(&format!("s3://{}", "a/".repeat(70))).is_err());
        assert!(normal(&format!("s3://b/{}", "a".repeat(1024))).is_err());
    }

    #[test]
    fn a_url_counts_as_normal_only_if_rebuilding_would_not_change_it() {
        let mut parts: Vec<_> = ('\0'..='ä').map(String::from).collect();
        parts.extend(["", "..", "...", "localhost", ":/"].map(String::from));
        parts.extend((DEPTH_MAX - 3..=DEPTH_MAX).map(|count| "a/".repeat(count) + "a"));
        parts.extend((URL_BYTES_MAX - 12..URL_BYTES_MAX).map(|count| "a".repeat(count)));
        for start in ["s3://", "s3://b/", "file://", "file:///", "file:///a"] {
            for url in
                parts.iter().flat_map(|part| ["", "/", "/t"].map(|end| [start, part, end].concat()))
            {
                assert_eq!(normal(&url).ok(), rebuilt(&url).ok(), "{url:?}");
            }
        }
        assert!(is_surely_normal("s3://b/lake/t-1/metadata/snap-1.avro"));
    }

    #[test]
    fn spellings_of_one_folder_are_equal() {
        for (url, wanted) in [
            ("S3A://b/lake/", "s3://b/lake"),
            ("s3://b", "s3://b"),
            ("s3://b//lake//t//", "s3://b/lake/t"),
            ("/lake/t", "file:///lake/t"),
            ("file://localhost/lake", "file:///lake"),
            ("file:/lake/a b", "file:///lake/a b"),
            ("file:///lake", "file:///lake"),
            ("abfs://c@a/x", "abfss://c@a/x"),
        ] {
            assert_eq!(resolve(url).unwrap(), wanted);
        }
    }

    #[test]
    fn default_locations_have_plain_characters_only() {
        let levels = ["Läden".to_owned(), "a/b".to_owned()];
        let mut random = Random::new(&[0; 32]);
        let location = new_folder(&of_namespace(LAKE, &levels), "t %", &mut random);
        let (name, id) = location.rsplit_once('-').unwrap();
        let parts: Vec<_> = name.split('/').filter_map(|part| part.split('.').next()).collect();
        assert_eq!((&*parts.join("/"), id.len()), ("s3://b/lake/L_den/a_b/t__", 8));
        let long = new_folder(&of_namespace(LAKE, &levels), &"x".repeat(2000), &mut random);
        assert!(normal(&long).is_ok());
    }
}
