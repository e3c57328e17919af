//! Compares what this tree offers to programs and scripts with the lists of earlier releases.
//!
//! Each line of a list is one promise, and begins with its kind. New lines are no break. Where an
//! addition would be one, a line names all members after the word `only`. The README in this folder
//! says how to write the list of a release.

mod commands;
mod header;
mod names;
mod proto;
mod sdk;
mod source;
mod wit;
mod words;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{env, fs};

/// The lines of a list, sorted.
type Lines = BTreeSet<String>;

/// Environment variable with the version whose list is to be written.
const WRITE: &str = "QUORATE_WRITE_SURFACE";
/// Environment variable with a folder of other sources to write the list from.
const SOURCES: &str = "QUORATE_SURFACE_SOURCES";
/// Environment variable that names another program than the one of this build.
const PROGRAM: &str = "QUORATE_PROGRAM";

/// Kinds of lines, with what to do if one is gone.
const ADVICE: [(&[&str], &str); 6] = [
    (&["proto"], "Keep the name, number and type, and add a new message or service beside it."),
    (&["wit"], "A released interface is frozen. Put additions into a new one, with a new version."),
    (&["command", "flag"], "Keep the old spelling, at least as a hidden alias."),
    (&["env", "key", "metric"], "Keep the old name beside the new one. A key can have aliases."),
    (
        &["sdk", "c"],
        "Modules of the release must still compile. Keep the item, give a new method of a trait a \
         default, and put new fields or variants into a new type.",
    ),
    (
        &["words"],
        "At level 1 the state digest covers the words of the host's refusals, so other words split \
         a cluster and make its backups useless. Keep the old text for level 1, and use the new \
         one from `Level::SECOND` on. If the text has only moved, name its file in `words::FILES`.",
    ),
];

fn folder() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn workspace() -> PathBuf {
    folder().join("../..")
}

fn program() -> PathBuf {
    env::var_os(PROGRAM).map(PathBuf::from).unwrap_or_else(|| {
        // Tests are in `build/PACKAGE/HASH/out` beside the program.
        let test = env::current_exe().expect("a running test has a path");
        test.ancestors().nth(5).expect("a test is in such a folder").join("quorate")
    })
}

/// Returns the list for a tree of sources and the program that was built from it.
fn surface(root: &Path, program: &Path, items: sdk::List) -> Lines {
    let kinds = [
        commands::list(program),
        header::list(&source::read(&root.join("guest-sdk/c/quorate.h"))),
        names::list(root),
        proto::list(&root.join("host/proto")),
        items("quorate_guest", &root.join("guest-sdk/src/lib.rs")),
        items("quorate_wire", &root.join("guest-sdk/wire/src/lib.rs")),
        wit::list(&root.join("wit")),
        words::list(root),
    ];
    kinds.into_iter().flatten().collect()
}

fn read_list(path: &Path) -> Lines {
    let text = source::read(path);
    let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(str::to_owned).collect()
}

fn kind(line: &str) -> &str {
    line.split(' ').next().unwrap_or_default()
}

/// Writes the lines that no other list has, without those of hidden items.
fn write_list(version: &str) {
    let path = folder().join(format!("{version}.txt"));
    assert!(!path.exists(), "{} exists, and the list of a release never changes", path.display());
    let root = env::var_os(SOURCES).map_or_else(workspace, PathBuf::from);
    let earlier: Lines =
        source::files(folder(), "txt").iter().flat_map(|it| read_list(it)).collect();
    let mut lines = &surface(&root, &program(), sdk::list_shown) - &earlier;
    // Words that came with a higher level are in no digest.
    if source::host_files(&root, "state_machine")
        .iter()
        .any(|file| file.ends_with("state_machine/words.rs"))
    {
        lines.retain(|line| kind(line) != "words");
    }
    let text: String = lines.into_iter().map(|line| line + "\n").collect();
    fs::write(path, text).expect("the list can be written");
}

/// Returns the lines that are gone, kind by kind with the advice for them.
fn explain(gone: &[&String]) -> String {
    let mut text = String::new();
    for (kinds, advice) in ADVICE {
        let lines = gone.iter().filter(|line| kinds.contains(&kind(line)));
        let lines: String = lines.map(|line| format!("    {line}\n")).collect();
        if !lines.is_empty() {
            text += &format!("{lines}  {advice}\n");
        }
    }
    text
}

#[test]
fn everything_that_a_release_has_offered_is_still_there() {
    if let Ok(version) = env::var(WRITE) {
        return write_list(&version);
    }
    let program = program();
    let mut kept = surface(&workspace(), &program, sdk::list);
    kept.extend(read_list(&folder().join("exceptions")));
    let lists = source::files(folder(), "txt");
    assert!(!lists.is_empty(), "{} has no list", folder().display());
    let mut findings = String::new();
    for path in lists {
        let promised = read_list(&path);
        let gone = promised.difference(&kept).filter(|line| !commands::accepts(&program, line));
        let gone: Vec<_> = gone.collect();
        if !gone.is_empty() {
            findings += &format!("gone or changed since {}:\n{}", path.display(), explain(&gone));
        }
    }
    assert!(findings.is_empty(), "{findings}See tests/surface/README.md.");
}
