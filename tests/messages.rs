//! Checks that the product decides by the code or kind of an error, and not by its words.
//!
//! The check knows a message by the name of its variable, or by the phrase that is searched in it.
//! Our clients must not cut up or reword the cells of an answer either.

use std::fs;
use std::path::{Path, PathBuf};

/// The file that may read Quorate's own messages.
const OWN: &str = "host/layers/base/src/types/wording.rs";
/// Other files that may search in a text, with the number of searches and the reason.
const EXCEPTIONS: &[(&str, usize, &str)] = &[
    ("client/address.rs", 1, "tonic has no code for a port that speaks another protocol"),
    ("config/file.rs", 1, "turns a warning into the text of an error"),
    ("documents/failure.rs", 3, "object_store passes on the answers of stores as text"),
    ("clients/src/http.rs", 1, "cuts off the details for strangers"),
    ("metadata/json.rs", 1, "cuts off the position in an error of serde_json"),
    ("query/definitions.rs", 1, "SQLite names an unknown column only in its message"),
    ("query/failure.rs", 1, "SQLite has one code for most errors"),
    ("storage/disk_error.rs", 2, "RocksDB names a full disk and a missing file only as text"),
    ("wasm/call_error.rs", 2, "panics of modules and some errors of wasmtime are only text"),
    ("worker/engines.rs", 1, "engines report a lost race as text"),
];
/// The folders of the programs that ask a frontend.
const CLIENTS: [&str; 3] = ["host/cli/src", "host/lake/src", "python/quorate"];
/// Their files that may cut a text at its punctuation, use the functions of `wording`, or change
/// the text of an error, with the number of places and the reason.
const CUTTERS: &[(&str, usize, &str)] = &[
    ("cli/src/client.rs", 1, "appends a hint, and reads nothing"),
    ("cli/src/recover.rs", 1, "splits a constant"),
    ("module/sources.rs", 1, "reads Cargo's list of sources, which is a rule of make"),
];
/// Punctuation that joins the parts of a text for people.
const PUNCTUATION: [&str; 3] = [", ", ": ", "; "];
/// Names of variables, fields and functions that stand for a message.
const NAMES: &str = "ErrMsg Error Outcome Warning cause doubt err error failure message migration \
                     msg outcome problem progress reason refusal root_cause stalled warning why";
/// Methods of Rust, JavaScript and Python that search in a text.
const SEARCHES: &str = "contains ends_with find rfind rsplit_once split split_once starts_with \
                        strip_prefix strip_suffix endsWith includes indexOf match search \
                        startsWith endswith partition removeprefix removesuffix rpartition startswith";
/// Further methods that take a text apart.
const CUTS: &str = "replace replacen rsplit split_terminator splitn";
/// Calls that pass a text on.
const CONVERSIONS: &str = "as_ref as_str to_lowercase to_string toLowerCase trim";

fn is_in(list: &str, word: &str) -> bool {
    list.split(' ').any(|one| one == word)
}

fn words(code: &str) -> impl DoubleEndedIterator<Item = &str> {
    code.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty())
}

fn ends_with_message(code: &str) -> bool {
    words(code).rfind(|word| !is_in(CONVERSIONS, word)).is_some_and(|word| is_in(NAMES, word))
}

fn begins_with_phrase(code: &str) -> bool {
    let Some(rest) = code.trim_start().trim_start_matches("&format!(").strip_prefix('"') else {
        return false;
    };
    let is_word = |it: &&str| it.len() > 1 && it.chars().all(char::is_lowercase);
    let literal = rest.split('"').next().unwrap_or_default();
    literal.starts_with("ERROR ") || literal.split(' ').filter(is_word).count() > 1
}

/// Returns the numbers of the lines that search in a message, or compare one with a phrase.
fn searches(code: &str) -> Vec<usize> {
    let calls = code.match_indices('.').filter(|(at, _)| match code[at + 1..].split_once('(') {
        Some(("test" | "exec", rest)) => rest.split(')').next().is_some_and(ends_with_message),
        Some((method, rest)) if is_in(SEARCHES, method) => {
            ends_with_message(&code[..*at]) || begins_with_phrase(rest)
        }
        _ => false,
    });
    let comparisons = code.match_indices("== ").chain(code.match_indices("!= "));
    let comparisons = comparisons
        .filter(|(at, _)| ends_with_message(&code[..*at]) && begins_with_phrase(&code[at + 3..]));
    calls.chain(comparisons).map(|(at, _)| code[..=at].lines().count()).collect()
}

/// Returns the numbers of the lines that cut a text at its punctuation, replace a phrase, or call
/// a helper for the words of a message.
fn cuts(code: &str) -> Vec<usize> {
    let begins_with_punctuation = |arguments: &str| {
        let literal = arguments.trim_start().strip_prefix('"').and_then(|it| it.split('"').next());
        literal.is_some_and(|literal| PUNCTUATION.iter().any(|sign| literal.contains(sign)))
    };
    let calls = code.match_indices('.').filter(|(at, _)| match code[at + 1..].split_once('(') {
        Some((method, rest)) if is_in(CUTS, method) => {
            begins_with_punctuation(rest) || begins_with_phrase(rest)
        }
        Some((method, rest)) if is_in(SEARCHES, method) => begins_with_punctuation(rest),
        _ => false,
    });
    let helpers = ["retold(", "wording::", " in str("].map(|call| code.match_indices(call));
    let places = calls.chain(helpers.into_iter().flatten());
    places.map(|(at, _)| code[..=at].lines().count()).collect()
}

/// Returns the code of a file without its tests.
fn code_of(path: &Path) -> String {
    let text = fs::read_to_string(path).expect("sources can be read");
    text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default().to_owned()
}

/// Returns the product's files in Rust, JavaScript and Python.
fn product(path: &Path) -> Vec<PathBuf> {
    let name = path.file_stem().unwrap_or_default().to_string_lossy();
    if is_in("node_modules target testing tests vendor", &name) {
        return Vec::new();
    }
    if path.is_dir() {
        let entries = fs::read_dir(path).expect("the folder can be read");
        return entries.flat_map(|it| product(&it.expect("it can be listed").path())).collect();
    }
    let is_source = path.extension().is_some_and(|it| it == "rs" || it == "js" || it == "py");
    Vec::from_iter(is_source.then(|| path.to_owned()))
}

#[test]
fn the_product_asks_an_error_and_not_its_text() {
    let (root, mut findings) = (xtask::workspace(), Vec::new());
    let folders = ["guest-sdk", "host", "modules", "python", "sql"];
    let all: Vec<_> = folders.iter().flat_map(|folder| product(&root.join(folder))).collect();
    for name in EXCEPTIONS.iter().map(|(name, ..)| name).chain([&OWN]) {
        assert!(all.iter().any(|path| path.ends_with(name)), "{name} matches no file");
    }
    for path in all {
        let lines = searches(&code_of(&path));
        let exception = EXCEPTIONS.iter().find(|(name, ..)| path.ends_with(name));
        let allowed = exception.map_or(0, |(_, count, _)| *count);
        if lines.len() != allowed && !path.ends_with(OWN) {
            findings.push(format!("{}: lines {lines:?}, {allowed} expected", path.display()));
        }
    }
    assert!(findings.is_empty(), "decide by a code or a kind:\n{}", findings.join("\n"));
}

#[test]
fn our_clients_cut_up_no_text_that_was_written_for_people() {
    let (root, mut findings) = (xtask::workspace(), Vec::new());
    let all: Vec<_> = CLIENTS.iter().flat_map(|folder| product(&root.join(folder))).collect();
    for (name, ..) in CUTTERS {
        assert!(all.iter().any(|path| path.ends_with(name)), "{name} matches no file");
    }
    for path in all {
        let lines = cuts(&code_of(&path));
        let exception = CUTTERS.iter().find(|(name, ..)| path.ends_with(name));
        let allowed = exception.map_or(0, |(_, count, _)| *count);
        if lines.len() != allowed {
            findings.push(format!("{}: lines {lines:?}, {allowed} expected", path.display()));
        }
    }
    assert!(findings.is_empty(), "let the frontend send the fact:\n{}", findings.join("\n"));
}

#[test]
fn cuts_in_prose_are_found_and_those_in_names_are_not() {
    for (code, lines) in [
        (r#"row.and_then(|told| told.rsplit_once(", schema "))"#, &[1][..]),
        (r#"table::text(value).split_once(": ")"#, &[1]),
        (r#"names.split_terminator(", ")"#, &[1]),
        (r#"text.replace("give the new file another version", own)"#, &[1]),
        ("let advised = |error|\n    retold(&error, reworded);", &[2]),
        ("wording::cannot_migrate(&refusal)", &[1]),
        (r#"if "no leader" in str(error):"#, &[1]),
        (r#"module.split_once('@').map(|(name, _)| name.replace("-", "_"))"#, &[]),
    ] {
        assert_eq!(cuts(code), lines, "{code}");
    }
}

#[test]
fn searches_in_messages_are_found_and_those_in_names_are_not() {
    for (code, lines) in [
        ("error.root_cause()\n    .to_string()\n    .starts_with(PREFIX)", &[3][..]),
        (r#"format!("{error:#}").contains(part)"#, &[1]),
        (r#"it.contains("no majority")"#, &[1]),
        (r#"text.starts_with(&format!("ERROR {} ", number))"#, &[1]),
        (r#"failure.message == "it is gone""#, &[1]),
        ("pattern.test(row.ErrMsg)", &[1]),
        (r#"state.error.message.startsWith("Moment ")"#, &[1]),
        (r#"name.starts_with("rule.") && warnings.contains(&warning)"#, &[]),
    ] {
        assert_eq!(searches(code), lines, "{code}");
    }
}
