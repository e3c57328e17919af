//! Checks that each promise of `SECURITY.md` has tests.

use std::fs;

use crate::{files, report};

/// Begins the line of a promise, in the document and in the list.
const PROMISE: &str = "- ";
/// Begins the line of a test in the list.
const TEST: &str = "    ";

fn read(path: &str) -> String {
    fs::read_to_string(xtask::workspace().join(path)).expect("the file can be read")
}

fn promises(text: &str) -> Vec<&str> {
    text.lines().filter(|line| line.starts_with(PROMISE)).collect()
}

#[test]
fn each_promise_about_security_names_tests_that_exist() {
    let document = read("SECURITY.md");
    let (_, promised) = document.split_once("## Promises").expect("the document has the section");
    let list = read("tests/promises.txt");
    assert!(!promises(promised).is_empty(), "the document has no promise");
    assert_eq!(promises(promised), promises(&list), "tests/promises.txt has other promises");

    let sources = files();
    let mut findings = Vec::new();
    let mut lines = list.lines().peekable();
    while let Some(line) = lines.next() {
        if line.starts_with(PROMISE) && !lines.peek().is_some_and(|next| next.starts_with(TEST)) {
            findings.push(format!("no test for: {line}"));
        }
        let Some(test) = line.strip_prefix(TEST) else { continue };
        let opening = format!("fn {test}(");
        if !sources.iter().any(|(_, text)| text.contains(&opening)) {
            findings.push(format!("there is no test {test}"));
        }
    }
    report(&findings);
}
