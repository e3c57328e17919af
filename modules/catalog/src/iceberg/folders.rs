//! The folders of tables and views.
//!
//! Each object has a folder of its own in the warehouse, and no folder lies in that of another one.
//! So the files of a table can be deleted without harm to others, and a client that may write to
//! one table cannot replace the data of another. An object that moves keeps its old folder as well,
//! because its snapshots refer to files there.

use quorate_guest::{ReadStore, WriteStore};

use super::keys::{FOLDERS, OBJECTS, WAREHOUSES, is_left_over};
use super::random::Random;
use super::refusal::{Reason, Refusal};
use crate::shared::keys::Tail;

/// The maximum length of the URL of a folder, in bytes. S3 allows 1024 for a key, and the names of
/// metadata documents need some of them.
const URL_BYTES_MAX: usize = 900;
/// The maximum number of parts of a path.
const DEPTH_MAX: usize = 64;
/// The maximum length of a name in a default location, in characters.
const NAME_CHARS_MAX: usize = 64;
/// The number of levels of a namespace in a default location.
const LEVELS_SHOWN: usize = 4;
/// Schemes that name the same storage, and the one that is stored. Hadoop's clients write `s3a`.
const ALIASES: [(&str, &str); 3] = [("s3a", "s3"), ("s3n", "s3"), ("abfs", "abfss")];

/// Returns a URL in the form in which URLs are stored and compared: with one scheme for each kind
/// of storage, and without a slash at the end.
///
/// # Errors
/// Fails if the text is no URL, or if it has a part such as `..`.
pub fn normal(url: &str) -> Result<String, Refusal> {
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
    let (scheme, rest) = url.split_once(":/").ok_or_else(|| refused("it is no URL"))?;
    let scheme = scheme.to_ascii_lowercase();
    let alias = ALIASES.iter().find(|(alias, _)| *alias == scheme);
    let scheme = alias.map_or(scheme.as_str(), |(_, name)| name);
    // `file:/a` and `file:///a` are the same folder.
    let rest = match (scheme, rest.strip_prefix('/')) {
        ("file", Some(path)) => path.strip_prefix('/').ok_or_else(|| refused("it names a host"))?,
        ("file", None) => rest,
        (_, Some(rest)) => rest,
        (_, None) => return Err(refused("it has no // after the scheme")),
    };
    let rest = rest.strip_suffix('/').unwrap_or(rest);
    if rest.contains(|c: char| c.is_control() || ['?', '#', '\\'].contains(&c)) {
        return Err(refused("it has a character that clients read differently"));
    }
    let parts = rest.split('/');
    if parts.clone().any(|part| ["", ".", ".."].contains(&part)) {
        return Err(refused("it has an empty part, '.' or '..'"));
    }
    if parts.count() > DEPTH_MAX {
        return Err(refused(&format!("it has more than {DEPTH_MAX} parts")));
    }
    Ok(match scheme {
        "file" => format!("file:///{rest}"),
        _ => format!("{scheme}://{rest}"),
    })
}

/// Returns a new location: `warehouse/namespace/table-id`. Characters that some clients encode are
/// replaced by `_`. The id keeps names apart, also those of a table that was dropped before.
pub fn new_location(warehouse: &str, levels: &[String], name: &str, random: &mut Random) -> String {
    let namespace = of_namespace(warehouse, levels);
    format!("{namespace}/{}-{}", plain(name), random.id())
}

/// Returns the folder that has the default locations of a namespace.
pub fn of_namespace(warehouse: &str, levels: &[String]) -> String {
    let mut folder = warehouse.to_owned();
    for level in levels.iter().take(LEVELS_SHOWN) {
        folder.push('/');
        folder.push_str(&plain(level));
    }
    folder
}

fn plain(name: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    name.chars().take(NAME_CHARS_MAX).map(|c| if is_plain(c) { c } else { '_' }).collect()
}

/// Returns whether a URL in normal form is in a folder in normal form.
pub fn is_in(url: &str, folder: &str) -> bool {
    url.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'))
}

/// Gives a folder to an object. It is in normal form.
///
/// # Errors
/// Fails if the folder is not in the warehouse, lies in that of another object, or contains one.
pub fn place(
    store: &mut dyn WriteStore,
    warehouse: &str,
    object: u64,
    folder: &str,
) -> Result<(), Refusal> {
    if !is_in(folder, warehouse) {
        return Err(outside(folder, warehouse));
    }
    let prefix = FOLDERS.stored_key(&key(folder));
    let below = FOLDERS.scan_from(&*store, &Tail(Vec::new()), &prefix).map(|(_, owner)| owner);
    let is_other = |owner: &u64| *owner != object && !is_left_over(&*store, *owner);
    let other = below.chain(around(&*store, folder)).find(is_other);
    if let Some(other) = other {
        return Err(taken(store, folder, other));
    }
    FOLDERS.put(store, &key(folder), &object);
    Ok(())
}

/// Checks a folder that a property of a table names. Other tables may use the same one, because
/// engines then add the name of the table.
///
/// # Errors
/// Fails if it lies in the folder of another object.
pub fn check_shared(store: &dyn ReadStore, object: u64, url: &str) -> Result<(), Refusal> {
    let folder = normal(url)?;
    let is_other = |owner: &u64| *owner != object && !is_left_over(store, *owner);
    match around(store, &folder).find(is_other) {
        Some(other) => Err(taken(store, &folder, other)),
        None => Ok(()),
    }
}

fn taken(store: &dyn ReadStore, folder: &str, owner: u64) -> Refusal {
    let name = OBJECTS.get(store, &owner).map_or(String::new(), |owner| owner.name);
    let message = format!("Invalid location: {folder} overlaps with the folder of table {name}");
    Refusal::new(Reason::Argument, message)
}

/// Returns the refusal for a location outside of the warehouse.
pub fn outside(location: &str, warehouse: &str) -> Refusal {
    let message = format!("Invalid location: {location} is not in the warehouse {warehouse}");
    Refusal::new(Reason::Argument, message)
}

/// Removes the folder of an object from the index, unless another object has it by now.
pub fn remove(store: &mut dyn WriteStore, object: u64, folder: &str) {
    if FOLDERS.get(store, &key(folder)) == Some(object) {
        FOLDERS.delete(store, &key(folder));
    }
}

/// Returns the objects whose folders contain `folder` or are the same.
fn around(store: &dyn ReadStore, folder: &str) -> impl Iterator<Item = u64> {
    let ends = folder.match_indices('/').map(|(at, _)| at).chain([folder.len()]);
    ends.filter_map(move |end| FOLDERS.get(store, &key(&folder[..end])))
}

fn key(folder: &str) -> Tail {
    Tail(format!("{folder}/").into_bytes())
}

/// Fails if the folder of a new warehouse overlaps with that of another one. Both are in normal
/// form.
///
/// # Errors
/// Names the other warehouse.
pub fn check_warehouse(store: &dyn ReadStore, folder: &str) -> Result<(), Refusal> {
    let overlaps = |other: &str| other == folder || is_in(other, folder) || is_in(folder, other);
    match WAREHOUSES.iter(store).find(|(_, other)| overlaps(&other.location)) {
        None => Ok(()),
        Some((_, other)) => {
            let message = format!(
                "Invalid location: {folder} overlaps with the warehouse of catalog '{}'",
                other.name
            );
            Err(Refusal::new(Reason::Argument, message))
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_guest::testing::MemoryStore;

    use super::*;

    const LAKE: &str = "s3://b/lake";

    #[test]
    fn a_url_that_could_mean_another_folder_is_refused() {
        for url in [
            "lake",
            "s3:/b/lake",
            "s3://b//lake",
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
    fn spellings_of_one_folder_are_equal() {
        for (url, wanted) in [
            ("S3A://b/lake/", "s3://b/lake"),
            ("s3://b", "s3://b"),
            ("file:/lake/a b", "file:///lake/a b"),
            ("file:///lake", "file:///lake"),
            ("abfs://c@a/x", "abfss://c@a/x"),
        ] {
            assert_eq!(normal(url).unwrap(), wanted);
        }
    }

    #[test]
    fn a_folder_outside_the_warehouse_or_over_another_one_is_refused() {
        let mut store = MemoryStore::default();
        place(&mut store, LAKE, 1, "s3://b/lake/shop/orders").unwrap();
        for folder in [
            LAKE,
            "s3://b/lake2/shop",
            "s3://b/lake/shop",
            "s3://b/lake/shop/orders",
            "s3://b/lake/shop/orders/data/x",
        ] {
            assert!(place(&mut store, LAKE, 2, folder).is_err(), "{folder}");
        }
        place(&mut store, LAKE, 2, "s3://b/lake/shop/orders2").unwrap();
    }

    #[test]
    fn an_object_can_move_into_its_own_folder() {
        let mut store = MemoryStore::default();
        for folder in ["s3://b/lake/a/b", "s3://b/lake/a", "s3://b/lake/a/c"] {
            place(&mut store, LAKE, 1, folder).unwrap();
        }
        assert!(place(&mut store, LAKE, 2, "s3://b/lake/a/d").is_err());
        remove(&mut store, 2, "s3://b/lake/a");
        assert!(place(&mut store, LAKE, 2, "s3://b/lake/a/d").is_err());
        remove(&mut store, 1, "s3://b/lake/a");
        place(&mut store, LAKE, 2, "s3://b/lake/a/d").unwrap();
    }

    #[test]
    fn default_locations_have_plain_characters_only() {
        let levels = ["Läden".to_owned(), "a/b".to_owned()];
        let mut random = Random::new(&[0; 32]);
        let location = new_location(LAKE, &levels, "t %", &mut random);
        let (name, id) = location.rsplit_once('-').unwrap();
        assert_eq!((name, id.len()), ("s3://b/lake/L_den/a_b/t__", 8));
        let long = new_location(LAKE, &levels, &"x".repeat(2000), &mut random);
        assert!(normal(&long).is_ok());
    }
}
