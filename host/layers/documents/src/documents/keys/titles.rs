//! Tells which places the titles of an unusable file with keys may be meant for.
//!
//! A place whose section has a mistake must not get the keys of a wider section, which may be those
//! of another store. All other places can go on. A title may itself be the mistake, so this file
//! reads titles generously.

use quorate_wire::store_url::StoreUrl;

use crate::documents::Location;

/// Returns the lines that may be meant as titles: those that are no remark and no `name=value`.
pub fn candidates(text: &str) -> impl Iterator<Item = &str> {
    let is_candidate = |line: &&str| {
        let is_setting = line.contains('=') && !line.starts_with('[');
        !line.is_empty() && !line.starts_with(['#', ';']) && !is_setting
    };
    text.lines().map(str::trim).filter(is_candidate)
}

/// Returns whether a title may be meant for a place. `section` is the folder of the usable section
/// around the place, which wins against a wider title.
pub fn may_cover(title: &str, place: &Location, section: Option<&Location>) -> bool {
    let is_separator = |c: char| c.is_whitespace() || "[]\"'".contains(c);
    let url = title.split(is_separator).find(|word| word.contains("://"));
    let Some(folder) = url.and_then(|url| StoreUrl::parse(url.trim_end_matches('*'))) else {
        return section.is_none_or(|it| it.path().is_empty()) && names_bucket(title, place);
    };
    let depth = section.map_or(0, |it| it.path().matches('/').count());
    let is_around = StoreUrl::parse(place.as_str()).is_some_and(|it| folder.may_contain(&it));
    is_around && folder.segments().count() >= depth
}

fn names_bucket(title: &str, place: &Location) -> bool {
    let bucket = place.bucket().split(['/', '@']).nth(2).unwrap_or_default();
    let mut words = title.split(|c: char| !c.is_alphanumeric() && !"-._".contains(c));
    words.any(|word| word.eq_ignore_ascii_case(bucket))
}
