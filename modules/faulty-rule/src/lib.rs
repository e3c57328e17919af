//! A commit rule that misbehaves, for tests. The setting `fault` says how:
//!
//! | `fault`   | behaviour                      |
//! |-----------|--------------------------------|
//! | `trap`    | panics                         |
//! | `loop`    | never ends                     |
//! | `recurse` | calls itself without end       |
//! | `grow`    | takes more and more memory     |
//! | `ramble`  | refuses with a reason of 1 MiB |
//! | none      | accepts                        |
//!
//! With the setting `table`, the rule accepts all changes of other tables.

use std::hint::black_box;

use quorate_rule::{Change, Settings};

fn judge(change: &Change, settings: &Settings) -> Result<(), String> {
    if settings.get("table").is_some_and(|table| table != change.name) {
        return Ok(());
    }
    match settings.get("fault") {
        None => Ok(()),
        Some("trap") => panic!("no verdict on '{}'", change.name),
        Some("loop") => loop {
            black_box(());
        },
        Some("recurse") => Err(depth(0).to_string()),
        Some("grow") => loop {
            std::mem::forget(black_box(Vec::<u8>::with_capacity(1 << 20)));
        },
        Some("ramble") => Err("ä".repeat(1 << 19)),
        Some(other) => Err(format!("there is no fault '{other}'")),
    }
}

fn depth(here: u64) -> u64 {
    if black_box(here) == u64::MAX { 0 } else { black_box(depth(here + 1)) }
}

quorate_rule::export!(judge, |settings| settings.only(&["fault", "table"]));
