//! Finds code blocks of the manual. Pages are read when the test runs, so an edit needs no build.

use quorate_tests::guide::{Block, blocks};

fn page(path: &str) -> Vec<Block> {
    blocks(&text(path))
}

fn text(path: &str) -> String {
    let text = std::fs::read_to_string(xtask::workspace().join(path));
    text.unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// Returns the blocks under a heading of the second level.
pub fn section(path: &str, title: &str) -> Vec<Block> {
    let found: Vec<_> = page(path).into_iter().filter(|block| block.section == title).collect();
    assert!(!found.is_empty(), "{path} has no block under '{title}'");
    found
}

/// Returns the first block that contains a text.
pub fn block(path: &str, text: &str) -> Block {
    let found = page(path).into_iter().find(|block| block.text.contains(text));
    found.unwrap_or_else(|| panic!("{path} has no block with '{text}'"))
}

/// Returns the first command in the prose of a page that begins with a text.
pub fn inline(path: &str, start: &str) -> String {
    let found = text(path).split('`').find(|part| part.starts_with(start)).map(str::to_owned);
    found.unwrap_or_else(|| panic!("{path} has no `{start}`"))
}
