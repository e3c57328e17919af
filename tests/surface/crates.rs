//! Compares the public items of the library crates with the lists of releases. It needs no program.

use std::collections::BTreeMap;
use std::path::Path;

use crate::{Lines, folder, proto, read_list, sdk, source, workspace};

/// The libraries with their folders, except the two that `VERSION.txt` lists and the tools of tests
/// and builds.
const CRATES: [(&str, &str); 12] = [
    ("base2histogram", "host/base2histogram"),
    ("catalog", "modules/catalog"),
    ("kv", "modules/kv"),
    ("lease", "modules/lease"),
    ("needs_owner", "modules/needs-owner"),
    ("quorate", "host"),
    ("quorate_avro", "modules/avro"),
    ("quorate_cli", "host/cli"),
    ("quorate_lake", "host/lake"),
    ("quorate_pack", "guest-sdk/pack"),
    ("quorate_rule", "guest-sdk/rule"),
    ("quorate_sql", "sql"),
];
/// Separates an item and its promises in a file.
const SEPARATOR: &str = " | ";

fn list(root: &Path, items: fn(&str, &Path) -> Lines) -> Lines {
    let of_crate = |(name, folder)| items(name, &root.join(folder).join("src/lib.rs"));
    let lines = CRATES.into_iter().flat_map(of_crate).map(|line| line.replacen("sdk ", "", 1));
    lines.chain(proto::members(&root.join("host/proto"))).collect()
}

/// Returns the text of a list, in which the promises about an item share a line.
pub fn packed(root: &Path) -> String {
    let mut items = BTreeMap::<String, String>::new();
    for line in list(root, sdk::list_shown) {
        assert!(!line.contains(SEPARATOR), "{line}");
        // An item is a path, or a crate and a type.
        let words: Vec<_> = line.split(' ').collect();
        let (item, promise) = words.split_at(if words[0].contains("::") { 1 } else { 2 });
        items.entry(item.join(" ")).or_default().extend([SEPARATOR, &promise.join(" ")]);
    }
    items.into_iter().map(|(item, promises)| item + &promises + "\n").collect()
}

fn unpacked(line: &str) -> impl Iterator<Item = String> {
    let (item, promises) = line.split_once(SEPARATOR).expect("an item has a promise");
    promises.split(SEPARATOR).map(move |promise| format!("{item} {promise}"))
}

/// Returns the type that a line closes to new fields or variants.
fn closed_type(line: &str) -> Option<&str> {
    Some(line.split_once(" has only ")?.0).filter(|name| !name.starts_with("proto "))
}

#[test]
fn public_rust_items_stay_and_new_types_can_grow() {
    let lists = source::files(folder(), "crates");
    assert!(!lists.is_empty(), "{} has no list of crates", folder().display());
    let packed: Lines = lists.iter().flat_map(|path| read_list(path)).collect();
    let promised: Lines = packed.iter().flat_map(|line| unpacked(line)).collect();
    let (present, exceptions) =
        (list(&workspace(), sdk::list), read_list(&folder().join("exceptions")));
    let mut findings = String::new();
    for line in (&promised - &present).difference(&exceptions) {
        findings += &format!("gone or changed: {line}\n");
    }
    let old: Vec<_> = promised.iter().filter_map(|line| closed_type(line)).collect();
    for line in list(&workspace(), sdk::list_shown).difference(&exceptions) {
        if closed_type(line).is_some_and(|name| !old.contains(&name)) {
            findings += &format!("new, and cannot grow: {line}\n");
        }
    }
    assert!(
        findings.is_empty(),
        "{findings}Keep each old item as it is. Put what is new beside it, as `pub(crate)` or in \
         a `#[non_exhaustive]` type. See tests/surface/README.md."
    );
}
