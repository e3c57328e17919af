//! Compares the names that this tree offers to programs and scripts with the list `names.txt`.
//!
//! Each line of the list begins with its kind. Where an addition would break a program, a line names
//! all members after the word `only`. The README in this folder says how to write the list.

mod commands;
mod header;
mod names;
mod proto;
mod sdk;
mod source;
mod typescript;
mod wit;
mod words;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{env, fs};

/// The lines of a list, sorted.
type Lines = BTreeSet<String>;

/// Environment variable that makes the test write the list before it compares.
const WRITE: &str = "QUORATE_WRITE_SURFACE";
/// Environment variable that names another program than the one of this build.
const PROGRAM: &str = "QUORATE_PROGRAM";

/// Kinds of lines that writing the list never removes. Installed module files, generated clients
/// and the frontends of the last release depend on them, whatever the docs show.
const PINNED_KINDS: [&str; 2] = ["proto", "wit"];

/// Kinds of lines, with what to do if one is gone.
const ADVICE: [(&[&str], &str); 4] = [
    (
        &["proto"],
        "Keep the name, number and type. Only if no documented client and no frontend of the last \
         release uses the item, reserve its number and delete the line by hand.",
    ),
    (
        &["wit"],
        "Installed module files use a released interface, also in replays. Put additions into a \
         new one. Delete the line by hand only if no release has had it.",
    ),
    (
        &["command", "env", "flag", "key", "metric"],
        "If the user docs of the last release show the name, keep it. Otherwise write the list, \
         and add a line to the changelog.",
    ),
    (
        &["c", "sdk", "typescript"],
        "Code that follows the reference of the last release must still compile. Keep the item, \
         and give a new method of a trait a default. If such code cannot notice the change, write \
         the list.",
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

/// Returns the lines for this tree and the program that was built from it.
fn offered() -> Lines {
    let root = workspace();
    let read = |file: &str| source::read(&root.join(file));
    let kinds = [
        commands::list(&program()),
        header::list(&read("guest-sdk/c/quorate.h")),
        names::list(&root),
        proto::list(&root.join("host/proto")),
        sdk::list("quorate_guest", &root.join("guest-sdk/src/lib.rs")),
        sdk::list("quorate_rule", &root.join("guest-sdk/rule/src/lib.rs")),
        sdk::list("quorate_wire", &root.join("guest-sdk/wire/src/lib.rs")),
        typescript::list("client", &read("typescript/src/index.d.ts")),
        typescript::list("react", &read("typescript/src/react.d.ts")),
        typescript::list("sdk", &read("guest-sdk/typescript/src/index.ts")),
        wit::list(&root.join("wit")),
    ];
    kinds.into_iter().flatten().collect()
}

fn read_list(path: &Path) -> Lines {
    source::read(path).lines().map(str::to_owned).collect()
}

fn kind(line: &str) -> &str {
    line.split(' ').next().unwrap_or_default()
}

fn indented<'a>(lines: impl Iterator<Item = &'a String>) -> String {
    lines.map(|line| format!("    {line}\n")).collect()
}

/// Returns the list that replaces `listed`.
fn rewritten(listed: &Lines, offered: &Lines) -> Lines {
    let pinned = listed.iter().filter(|line| PINNED_KINDS.contains(&kind(line)));
    pinned.chain(offered).cloned().collect()
}

/// Returns the lines that are gone or new, with advice.
fn differences(listed: &Lines, offered: &Lines) -> String {
    let mut text = String::new();
    for (kinds, advice) in ADVICE {
        let gone = indented(listed.difference(offered).filter(|line| kinds.contains(&kind(line))));
        if !gone.is_empty() {
            text += &format!("gone or changed:\n{gone}  {advice}\n");
        }
    }

    let new = indented(offered.difference(listed));
    if !new.is_empty() {
        text += &format!("new:\n{new}  Hide what is not meant for users, and write the list.\n");
    }
    text
}

#[test]
fn the_list_has_the_names_of_this_tree() {
    let path = folder().join("names.txt");
    let offered = offered();
    let mut listed = read_list(&path);
    if env::var_os(WRITE).is_some() {
        listed = rewritten(&listed, &offered);
        let text: String = listed.iter().map(|line| format!("{line}\n")).collect();
        fs::write(path, text).expect("the list can be written");
    }

    let findings = differences(&listed, &offered);
    assert!(listed == offered, "{findings}{WRITE}=1 writes the list: see tests/surface/README.md.");
}

#[test]
fn writing_the_list_removes_no_line_of_wit_or_proto() {
    let lines = |lines: &[&str]| Lines::from_iter(lines.iter().map(|line| (*line).to_owned()));
    let listed = lines(&["flag old", "proto old", "wit old"]);
    let offered = lines(&["flag new", "wit new"]);
    assert_eq!(
        rewritten(&listed, &offered),
        lines(&["flag new", "proto old", "wit new", "wit old"])
    );
}

#[test]
fn the_words_under_the_digests_of_level_1_are_still_there() {
    let listed = read_list(&folder().join("words.txt"));
    let gone = indented(listed.difference(&words::list(&workspace())));
    assert!(
        gone.is_empty(),
        "gone or changed:\n{gone}At level 1 the state digest covers the words of the host's \
         refusals, so other words split a cluster and make its backups useless. Never edit \
         words.txt. Keep the old text for level 1, and use the new one from level 2 on. If the \
         text has only moved, name its file in `words::FILES`."
    );
}
