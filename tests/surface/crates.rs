//! Compares the public items of the library crates with the lists of releases. It needs no program.

use std::collections::BTreeMap;
use std::path::Path;

use crate::{Lines, folder, proto, read_list, sdk, source, workspace};

/// The libraries with their folders, except the two that `VERSION.txt` lists and the tools of tests
/// and builds.
const CRATES: [(&str, &str); 11] = [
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
/// The libraries that export whole modules of the product, so that a mere `pub` makes a promise.
const CLOSED_LIBRARIES: [&str; 4] = ["catalog", "quorate", "quorate_cli", "quorate_lake"];
/// The file with the promises that the closed libraries have added since the last release.
const UNRELEASED: &str = "unreleased.rust";
/// Separates an item and its promises in a file.
const SEPARATOR: &str = " | ";

fn list(root: &Path, items: sdk::List) -> Lines {
    let of_crate = |(name, folder)| items(name, &root.join(folder).join("src/lib.rs"));
    let lines = CRATES.into_iter().flat_map(of_crate).map(|line| line.replacen("sdk ", "", 1));
    lines.chain(proto::members(&root.join("host/proto"))).collect()
}

/// Returns the promises of all releases.
fn promised() -> Lines {
    let lists = source::files(folder(), "crates");
    assert!(!lists.is_empty(), "{} has no list of crates", folder().display());
    let packed: Lines = lists.iter().flat_map(|path| read_list(path)).collect();
    packed.iter().flat_map(|line| unpacked(line)).collect()
}

/// Returns the text of a list with the promises that no release has made. The promises about an
/// item share a line.
pub fn packed(root: &Path) -> String {
    let mut items = BTreeMap::<String, String>::new();
    for line in &list(root, sdk::list_shown) - &promised() {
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

fn is_of_closed_library(line: &str) -> bool {
    line.split([' ', ':']).next().is_some_and(|name| CLOSED_LIBRARIES.contains(&name))
}

/// Returns a finding for each difference between the additions to closed libraries and their list.
fn compare_additions(added: &Lines, listed: &Lines) -> String {
    let mut findings = String::new();
    for line in added.difference(listed).filter(|line| is_of_closed_library(line)) {
        findings += &format!("new, and in no list: {line}\n");
    }
    for line in listed.difference(added) {
        findings += &format!("gone or released, but still in {UNRELEASED}: {line}\n");
    }
    findings
}

#[test]
fn public_rust_items_stay_and_new_types_can_grow() {
    let promised = promised();
    let (present, exceptions) =
        (list(&workspace(), sdk::list), read_list(&folder().join("exceptions")));
    let mut findings = String::new();
    for line in (&promised - &present).difference(&exceptions) {
        findings += &format!("gone or changed: {line}\n");
    }
    let old: Vec<_> = promised.iter().filter_map(|line| closed_type(line)).collect();
    let shown = list(&workspace(), sdk::list_shown);
    for line in shown.difference(&exceptions) {
        if closed_type(line).is_some_and(|name| !old.contains(&name)) {
            findings += &format!("new, and cannot grow: {line}\n");
        }
    }
    findings += &compare_additions(&(&shown - &promised), &read_list(&folder().join(UNRELEASED)));
    assert!(
        findings.is_empty(),
        "{findings}Keep each old item as it is. Put what is new beside it, as `pub(crate)` or in \
         a `#[non_exhaustive]` type. Name in {UNRELEASED} only what programs may rely on for good. \
         See tests/surface/README.md."
    );
}

#[test]
fn an_addition_to_a_closed_library_fails_unless_it_is_listed() {
    let none = Lines::new();
    for line in ["quorate::config::helper fn()", "catalog Table fn helper(&Self)"] {
        let one = Lines::from([line.to_owned()]);
        assert_eq!(compare_additions(&one, &none), format!("new, and in no list: {line}\n"));
        assert_eq!(compare_additions(&one, &one), "");
        assert!(compare_additions(&none, &one).starts_with("gone or released"));
    }
    let of_open_library = Lines::from(["quorate_rule::helper fn()".to_owned()]);
    assert_eq!(compare_additions(&of_open_library, &none), "");
}
