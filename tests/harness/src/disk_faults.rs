//! Faults of disks, injected by a preloaded library.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::{Ended, Frontend};

/// Builds the library in a folder.
fn library(dir: &Path) -> PathBuf {
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/../fixtures/disk_faults.c");
    let library = dir.join("disk_faults.so");
    let mut cc = Command::new("cc");
    cc.args(["-shared", "-fPIC", "-O1", "-o"]).arg(&library).args([source, "-ldl"]);
    Ended::of(&mut cc).expect(0, &[]);
    library
}

/// Prepares faults on those files of a frontend whose path contains `part`. The library is built in
/// the folder `dir`. No fault happens before [`switch_on`].
///
/// # Panics
/// If the library cannot be built.
pub fn expose(dir: &Path, frontend: &mut Frontend, part: &str) {
    frontend.set_environment("LD_PRELOAD", &library(dir).to_string_lossy());
    frontend.set_environment("DISK_FAULT_PATH", part);
    frontend.set_environment("DISK_FAULT_TRIGGER", &trigger(dir).to_string_lossy());
}

fn trigger(dir: &Path) -> PathBuf {
    dir.join("trigger")
}

/// Activates a fault, which `fixtures/disk_faults.c` describes, on all frontends that were exposed
/// with this folder. The file is replaced atomically, so that a reader never sees half of it.
///
/// # Panics
/// If the file cannot be written.
pub fn switch_on(dir: &Path, fault: &str) {
    fs::write(dir.join("trigger.new"), fault).expect("a test may write files");
    fs::rename(dir.join("trigger.new"), trigger(dir)).expect("a test may write files");
}

/// Ends the fault.
///
/// # Panics
/// If no fault is active.
pub fn switch_off(dir: &Path) {
    fs::remove_file(trigger(dir)).expect("the fault was active");
}
