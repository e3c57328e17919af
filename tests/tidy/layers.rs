//! Checks the order of the modules inside a crate. The compiler checks that of the crates.
//!
//! A path into a layered module must name a layer. So an alias beside the layers cannot hide an
//! import: its use is a finding. An alias in a layer is checked where it is made.

use crate::{files, paths, report, within};

/// A module whose parts are layers.
struct Layered {
    /// The folder of the crate's sources.
    sources: &'static str,
    module: &'static [&'static str],
    /// The layers, lowest first. A file may import from its own part and from lower layers. Parts
    /// that share a layer are separated by `|`, and do not import each other.
    layers: &'static str,
    /// False if the files of tests may use any layer.
    binds_tests: bool,
}

const fn of_crate(sources: &'static str, layers: &'static str) -> Layered {
    Layered { sources, module: &["crate"], layers, binds_tests: true }
}

const ICEBERG: &str = "modules/catalog/iceberg/src/";

/// The modules of lower crates come first, as far as the root of a crate imports them.
const ALL: [Layered; 7] = [
    of_crate(
        "host/layers/base/src/",
        "log_line|log_target logging compile_cache|prometheus faults types config|contract \
         security|outside receivers|proto incoming testing",
    ),
    of_crate(
        "host/layers/machine/src/",
        "logging|compile_cache|faults|types|config|contract|security|proto|documents wasm|storage \
         state_machine maintenance",
    ),
    of_crate(
        "host/layers/clients/src/",
        "logging|faults|types|config|contract|security|outside|proto|receivers|incoming|query \
         storage|documents|wasm|state_machine|maintenance|raft|cluster access session \
         mysql|grpc|http|rest",
    ),
    of_crate(
        "host/src/",
        "compile_cache|faults|types|config|contract|security|outside|proto|receivers|incoming|storage|documents \
         wasm|state_machine|maintenance|raft|cluster|query|access|session backend|mysql|grpc|http|rest \
         server format2",
    ),
    of_crate("modules/catalog/src/", "shared|starrocks route Catalog|Command"),
    of_crate(ICEBERG, "shared|format state apply prepare front"),
    // Records lie below behaviour, and `lifecycle` tells the features below it of a table.
    Layered {
        sources: ICEBERG,
        module: &["crate", "state"],
        binds_tests: false,
        layers: "overlay Place model keys records command owners outcome history appends sql_names \
                 access_of removal rules publication webhooks changes maintenance given client_settings \
                 moments branches holds restore readable lifecycle times creators delegation \
                 answer merge",
    },
];

/// The servers for clients, and the layers that they reach only through `FrontendServices`.
const SERVERS: [&str; 4] = ["mysql", "grpc", "http", "rest"];
const BELOW_SERVICES: [&str; 7] =
    ["storage", "documents", "wasm", "state_machine", "maintenance", "raft", "cluster"];

impl Layered {
    /// Returns the rest of a path that leads to the module or into it.
    fn inner<'p>(&self, path: &'p [String]) -> Option<&'p [String]> {
        let (start, rest) = path.split_at_checked(self.module.len())?;
        (start == self.module).then_some(rest)
    }

    fn rank(&self, layer: &str) -> Option<usize> {
        self.layers.split_whitespace().position(|level| level.split('|').any(|it| it == layer))
    }

    fn allows(&self, own: &str, used: &str) -> bool {
        let is_banned = SERVERS.contains(&own) && BELOW_SERVICES.contains(&used);
        let is_lower = self.rank(used).is_some() && self.rank(used) < self.rank(own);
        // Only builds for tests have `testing`.
        used == own || used == "testing" || is_lower && !is_banned
    }

    fn findings(&self, name: &str, text: &str) -> Vec<String> {
        let is_bound =
            |file: &&str| *file != "lib.rs" && (self.binds_tests || !file.ends_with("/tests.rs"));
        let Some(file) = name.strip_prefix(self.sources).filter(is_bound) else {
            return Vec::new();
        };
        let steps = ["crate"].into_iter().chain(file.trim_end_matches(".rs").split('/'));
        let module: Vec<_> = steps.map(str::to_owned).collect();
        let Some([own, ..]) = self.inner(&module) else { return Vec::new() };
        if self.rank(own).is_none() {
            return vec![format!("{name}: {own} is no layer")];
        }
        let is_wrong = |path: &Vec<String>| match self.inner(path) {
            Some([used, ..]) => !self.allows(own, used),
            Some([]) => true,
            None => false,
        };
        let wrong = paths::named_in(&module, text).into_iter().filter(is_wrong);
        wrong.map(|path| format!("{name}: {own} imports {}", path.join("::"))).collect()
    }
}

fn findings(name: &str, text: &str) -> Vec<String> {
    ALL.iter().flat_map(|module| module.findings(name, text)).collect()
}

#[test]
fn imports_point_down_the_layers_only() {
    let sources = ALL.map(|module| module.sources);
    let is_layered = within(&sources);
    let layered = files().into_iter().filter(|(name, _)| is_layered(name));
    report(&layered.flat_map(|(name, text)| findings(&name, &text)).collect::<Vec<_>>());
}

#[test]
fn no_spelling_hides_an_import_from_the_check_of_layers() {
    let (wasm, keys) = ("host/layers/machine/src/wasm.rs", &*format!("{ICEBERG}state/keys.rs"));
    for (name, code, wanted) in [
        (wasm, "use crate::{types, maintenance, wasm::X};", "wasm imports crate::maintenance"),
        (wasm, "use super::storage;", "wasm imports crate::storage"),
        (wasm, "fn f() { crate::alias() }", "wasm imports crate::alias"),
        (wasm, "use crate as root;", "wasm imports crate"),
        (wasm, "use super::*;", "wasm imports crate::*"),
        ("host/layers/clients/src/http/a.rs", "use crate::grpc;", "http imports crate::grpc"),
        ("host/layers/clients/src/rest.rs", "use crate::raft;", "rest imports crate::raft"),
        ("host/src/new/a.rs", "", "new is no layer"),
        (keys, "use super::super::{format, apply};", "state imports crate::apply"),
        (keys, "use crate::front;", "state imports crate::front"),
        (keys, "use super::lifecycle;", "keys imports crate::state::lifecycle"),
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
        &["apply/names.rs", "state/lifecycle/content.rs"],
    ),
];

#[test]
fn only_the_lifecycle_tells_what_happens_to_a_table() {
    let (mut findings, is_iceberg) = (Vec::new(), within(&[ICEBERG]));
    for (name, text) in
        files().iter().filter(|(name, _)| is_iceberg(name) && !name.contains("/tests"))
    {
        let Some(file) = name.strip_prefix(ICEBERG) else { continue };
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
