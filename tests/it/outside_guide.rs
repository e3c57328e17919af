//! The guide to outboxes and hooks: its code in the harness, and on the cluster of `quorate dev`.

use std::fs::{self, OpenOptions};
use std::io::Write;

use quorate_tests::guide::{Block, blocks};
use quorate_tests::typescript::TypeScriptProject;
use quorate_tests::{Ended, binary};

const GUIDE: &str = include_str!("../../docs/extend/outside.md");

fn blocks_of(kinds: &[&str]) -> Vec<Block> {
    blocks(GUIDE).into_iter().filter(|block| kinds.contains(&block.kind.as_str())).collect()
}

#[test]
fn the_shop_of_the_guide_charges_an_order() {
    let dir = crate::folder();
    let project = TypeScriptProject::new(&dir.path().join("shop"), "shop");
    for file in ["src/service.ts", "src/service.test.ts"] {
        fs::remove_file(project.folder.join(file)).expect("the template has it");
    }

    // The first line of a block is a comment that names its file.
    for Block { text, .. } in blocks_of(&["ts", "ini"]) {
        let path = project.folder.join(text.split_whitespace().nth(1).expect("it names a file"));
        let mut file = OpenOptions::new().create(true).append(true).open(path).expect("it opens");
        file.write_all(text.as_bytes()).expect("it writes");
    }
    project.npm("test").expect(0, &["pass 1", "fail 0"]);

    let commands = blocks_of(&["sh"]).remove(0).text;
    let (pack, dev) = commands.split_once('\n').expect("the guide has two commands");
    Ended::of(project.command(binary()).args(pack.split_whitespace().skip(1))).expect(0, &[]);

    let mut provider = project.command("node");
    provider.arg(xtask::workspace().join("tests/typescript/provider/main.ts"));
    provider.arg(binary()).args(dev.split_whitespace().skip(1));
    Ended::of(&mut provider).expect(0, &["the order is paid"]);
}

#[test]
fn the_lines_in_rust_are_those_of_the_tested_shop() {
    let compact = |code: &str| code.replace([' ', '\n', ','], "");
    let shop = compact(include_str!("../../modules/shop/src/lib.rs"));
    for line in blocks_of(&["rust"]).remove(0).text.lines() {
        assert!(shop.contains(&compact(line)), "{line}");
    }
}
