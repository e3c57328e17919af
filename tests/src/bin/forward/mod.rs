//! Lets `cargo run --bin NAME` run the make target of that name.

use std::os::unix::process::CommandExt;
use std::process::Command;

/// Replaces this process by make, and passes the arguments on.
pub fn main() -> std::io::Result<()> {
    // Make reads each argument first, and then the shell.
    let quote = |word: String| format!("'{}' ", word.replace('\'', r"'\''").replace('$', "$$"));
    let arguments: String = std::env::args().skip(1).map(quote).collect();
    let mut make = Command::new("make");
    make.args(["--silent", "-C", concat!(env!("CARGO_MANIFEST_DIR"), "/..")]);
    Err(make.arg(env!("CARGO_BIN_NAME")).arg(format!("args={arguments}")).exec())
}
