//! Checks what the layers of the host and of the catalog use of each other.
//!
//! A path into a layered module must name a layer. So an alias beside the layers cannot hide an
//! import: its use is a finding. An alias in a layer is checked where it is made.

use crate::{BANS, CATALOG_LAYERS, ICEBERG_LAYERS, LAYERS, WHOLE_MODULE, files, paths, report};

/// A module whose parts are layers.
struct Layered {
    /// The folder of the crate's sources.
    sources: &'static str,
    module: &'static [&'static str],
    layers: &'static [&'static [&'static str]],
    bans: &'static [(&'static str, &'static [&'static str])],
    /// The names that the files of tests may use from any layer.
    for_tests: &'static [&'static str],
}

const HOST: Layered = Layered {
    sources: "host/src/",
    module: &["crate"],
    layers: &LAYERS,
    bans: &BANS,
    for_tests: &[],
};
const CATALOG: Layered = Layered {
    sources: "modules/catalog/src/",
    module: &["crate"],
    layers: &CATALOG_LAYERS,
    bans: &[("earlier", &["starrocks", "iceberg"])],
    for_tests: WHOLE_MODULE,
};
const ICEBERG: Layered = Layered {
    module: &["crate", "iceberg"],
    layers: &ICEBERG_LAYERS,
    bans: &[],
    for_tests: &[],
    ..CATALOG
};

impl Layered {
    /// Returns the rest of a path that leads to the module or into it.
    fn inner<'p>(&self, path: &'p [String]) -> Option<&'p [String]> {
        let (start, rest) = path.split_at_checked(self.module.len())?;
        (start == self.module).then_some(rest)
    }

    fn rank(&self, layer: &str) -> Option<usize> {
        self.layers.iter().position(|level| level.contains(&layer))
    }

    fn allows(&self, own: &str, used: &str) -> bool {
        let is_banned = self.bans.iter().any(|(layer, bans)| *layer == own && bans.contains(&used));
        let is_lower = self.rank(used).is_some() && self.rank(used) < self.rank(own);
        used == own || is_lower && !is_banned
    }

    fn findings(&self, name: &str, text: &str) -> Vec<String> {
        let Some(file) = name.strip_prefix(self.sources).filter(|file| *file != "lib.rs") else {
            return Vec::new();
        };
        let steps = ["crate"].into_iter().chain(file.trim_end_matches(".rs").split('/'));
        let module: Vec<_> = steps.map(str::to_owned).collect();
        let Some([own, ..]) = self.inner(&module) else { return Vec::new() };
        if self.rank(own).is_none() {
            return vec![format!("{name}: {own} is no layer")];
        }
        let is_for_tests = |used: &str| file.contains("test") && self.for_tests.contains(&used);
        let is_wrong = |path: &Vec<String>| match self.inner(path) {
            Some([used, ..]) => !self.allows(own, used) && !is_for_tests(used),
            Some([]) => true,
            None => false,
        };
        let wrong = paths::named_in(&module, text).into_iter().filter(is_wrong);
        wrong.map(|path| format!("{name}: {own} imports {}", path.join("::"))).collect()
    }
}

fn findings(name: &str, text: &str) -> Vec<String> {
    [HOST, CATALOG, ICEBERG].iter().flat_map(|module| module.findings(name, text)).collect()
}

#[test]
fn imports_point_down_the_layers_only() {
    report(&files().iter().flat_map(|(name, text)| findings(name, text)).collect::<Vec<_>>());
}

#[test]
fn no_spelling_hides_an_import_from_the_check_of_layers() {
    let (wasm, keys) = ("host/src/wasm.rs", "modules/catalog/src/iceberg/state/keys.rs");
    for (name, code, wanted) in [
        (wasm, "use crate::{types, raft, wasm::X};", "wasm imports crate::raft"),
        (wasm, "use super::storage;", "wasm imports crate::storage"),
        (wasm, "fn f() { crate::alias() }", "wasm imports crate::alias"),
        (wasm, "use crate as root;", "wasm imports crate"),
        (wasm, "use super::*;", "wasm imports crate::*"),
        ("host/src/http/a.rs", "use crate::grpc;", "http imports crate::grpc"),
        ("host/src/new/a.rs", "", "new is no layer"),
        (keys, "use super::super::{format, apply};", "state imports crate::iceberg::apply"),
        (keys, "use crate::iceberg::http;", "state imports crate::iceberg::http"),
        (keys, "use crate::iceberg::released;", "state imports crate::iceberg::released"),
        (keys, "use crate::iceberg as lake;", "state imports crate::iceberg"),
        (keys, "use crate::{shared, starrocks};", "iceberg imports crate::starrocks"),
        (keys, "use crate::Command;", "iceberg imports crate::Command"),
    ] {
        assert_eq!(findings(name, code), [format!("{name}: {wanted}")]);
    }
}

/// The calls that tell of an event in the life of a table. Beside `state/lifecycle.rs`, only the
/// listed files make them, for databases, catalogs and the review of settings.
const EVENTS: [(&[&str], &[&str]); 8] = [
    (
        &[
            "OBJECTS::put",
            "OBJECTS::delete",
            "OBJECT_NAMES::put",
            "DROPPED::put",
            "DROPPED::delete",
        ],
        &[],
    ),
    (&["DEFINITIONS::put", "DEFINITIONS::delete", "RECENT::put", "RECENT::delete"], &[]),
    (
        &["owners::set_holder", "migration::adopt", "grants::relocate", "moments::record_commit"],
        &[],
    ),
    (&["Ledger::record", "retired::record", "holds::hand_on", "history::add"], &[]),
    (&["appends::committed", "COUNTS::delete", "due::committed", "due::dropped"], &[]),
    (&["due::arrived_at"], &[]),
    (&["due::arrived"], &["state/lifecycle.rs", "state/maintenance/jobs.rs"]),
    (
        &["guards::note", "bindings::forget", "due::forgotten"],
        &["apply/names.rs", "state/removal/content.rs"],
    ),
];

#[test]
fn only_the_lifecycle_tells_what_happens_to_a_table() {
    let mut findings = Vec::new();
    for (name, text) in files().iter().filter(|(name, _)| !name.contains("/tests")) {
        let Some(file) = name.strip_prefix("modules/catalog/src/iceberg/") else { continue };
        let end = |path: &Vec<String>| path.last_chunk::<2>().map(|end| end.join("::"));
        let named: Vec<_> = paths::named_in(&[], text).iter().filter_map(end).collect();
        let calls = EVENTS.iter().filter(|(_, others)| !others.contains(&file));
        for call in calls.flat_map(|(calls, _)| *calls) {
            if named.iter().any(|one| one == call) != (file == "state/lifecycle.rs") {
                findings.push(format!("{name}: {call} belongs in state/lifecycle.rs"));
            }
        }
    }
    report(&findings);
}
