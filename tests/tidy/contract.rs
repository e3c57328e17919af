//! Keeps the server generic: it knows modules by `wit/` and by one file of texts, and no lake.

use std::collections::BTreeSet;

use quorate_wire::contract::{HostStatement, prefix, table};

use crate::{files, report, within};

/// The file with the texts, and the only file of the server that may read them.
const TEXTS: &str = "guest-sdk/wire/src/contract.rs";
const READER: &str = "host/layers/base/src/contract.rs";
const SERVER: [&str; 2] = ["host/src/", "host/layers/"];

const LAKE_WORDS: [&str; 5] = ["iceberg", "lake", "warehouse", "parquet", "avro"];

/// The files of the server that may have the lake's words.
const ABOUT_THE_LAKE: [&str; 9] = [
    READER,
    // Only the feature `lake` compiles these.
    "host/layers/clients/src/http/console/lake",
    // Released settings and a released function, which the program's lake uses.
    "host/layers/base/src/config/lake.rs",
    "host/layers/base/src/config/keys.rs",
    "host/src/server/doctor/warehouse.rs",
    // In StarRocks, a warehouse is a group of compute nodes.
    "host/layers/clients/src/session/variables/starrocks.rs",
    "host/layers/query/src/query/function/missing.rs",
    "host/src/backend/proc/absent.rs",
    "host/src/backend/proc/queries.rs",
];

/// Released names, the ways to the files above, and a hash function. Any file may use them.
const FIXED_NAMES: [&str; 14] = [
    "blake3",
    ", lake};",
    "TAKE OVER WAREHOUSE",
    "TakeOverWarehouse",
    "LakeWorkerConfig",
    "lake_worker",
    "lake_engines_file",
    "check_warehouse",
    "offers_lake",
    "feature = \"lake\"",
    "mod lake;",
    "lake::",
    "mod warehouse;",
    "warehouse::",
];

/// Returns a finding for each line of product code in some folders, outside of comments.
fn findings(folders: &[&str], find: impl Fn(&str, &str) -> Option<String>) -> Vec<String> {
    let is_checked = within(folders);
    let is_test = |name: &str| {
        ["/tests", "/testing", "/fake.rs", "/fixture.rs", "/build.rs"]
            .iter()
            .any(|it| name.contains(it))
    };

    let mut findings = Vec::new();
    for (name, text) in files().into_iter().filter(|(name, _)| is_checked(name) && !is_test(name)) {
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        for (number, line) in (1..).zip(code.lines()) {
            if !line.trim_start().starts_with("//") {
                findings.extend(find(&name, line).map(|what| format!("{name}:{number}: {what}")));
            }
        }
    }
    findings
}

fn lake_word(line: &str) -> Option<&'static str> {
    let rest = FIXED_NAMES.iter().fold(line.to_owned(), |rest, name| rest.replace(name, ""));
    LAKE_WORDS.into_iter().find(|word| rest.to_lowercase().contains(word))
}

#[test]
fn the_server_has_the_words_of_the_lake_only_in_the_files_about_it() {
    assert_eq!(lake_word("let is_iceberg = config.lake_worker.is_on;"), Some("iceberg"));

    let is_about_the_lake = within(&ABOUT_THE_LAKE);
    report(&findings(&SERVER, |name, line| {
        if is_about_the_lake(name) {
            return None;
        }
        lake_word(line).map(|word| format!("'{word}' belongs to the catalog, or into {READER}"))
    }));
}

#[test]
fn one_file_of_the_server_reads_the_texts_of_the_contract() {
    report(&findings(&SERVER, |name, line| {
        let is_import = line.contains("quorate_wire::") && line.contains("contract");
        (is_import && name != READER).then(|| format!("take a type from {READER}"))
    }));
}

#[test]
fn server_and_sdk_spell_no_text_of_the_contract_again() {
    let statements = HostStatement::ALL.map(HostStatement::words);
    let tables = [table::OBJECT_GRANTS, table::COLOCATION_GROUPS, table::UPGRADE_EFFECTS.1];
    let texts = prefix::ALL.iter().chain(&statements).chain(&tables);
    let literals: BTreeSet<String> = texts.map(|text| format!("\"{text}")).collect();

    report(&findings(&[SERVER[0], SERVER[1], "guest-sdk/"], |name, line| {
        let found = literals.iter().find(|literal| line.contains(*literal))?;
        (name != TEXTS).then(|| format!("{found}\" stands in {TEXTS}"))
    }));
}

#[test]
fn the_world_of_modules_names_each_package_that_they_may_import() {
    let wit = xtask::workspace().join("wit");
    let read = |path: std::path::PathBuf| std::fs::read_to_string(path).expect("wit/ can be read");
    let world = read(wit.join("world.wit"));
    let named = world.lines().filter_map(|line| line.strip_prefix("/// - `")?.split('`').next());

    let folders = quorate_tests::files::files(&wit.join("deps"), "");
    let sources =
        folders.iter().flat_map(|folder| quorate_tests::files::files(folder, "")).map(read);
    let package = |source: String| {
        let name = source.lines().find_map(|line| line.strip_prefix("package ")?.strip_suffix(';'));
        name.expect("each file names its package").to_owned()
    };
    let imported = sources.filter(|source| source.contains("\nworld imports {")).map(package);
    assert_eq!(BTreeSet::from_iter(named.map(str::to_owned)), BTreeSet::from_iter(imported));
}
