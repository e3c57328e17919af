//! A folder in which tests build crates as a module author does.
//!
//! Cargo keeps the compiled dependencies of these crates in a target folder that later runs use. A
//! crate has the same path in every run; otherwise each run would leave its own artefacts there. Two
//! crates cannot share a target folder: cargo would take the SDK of one for that of the other, even
//! if only one of them is up to date.

use std::path::PathBuf;

/// Returns an empty folder, which is the same for each test that uses `name`. No other test may use
/// it at the same time.
///
/// # Panics
/// If the folder cannot be emptied or created.
pub fn folder(name: &str) -> PathBuf {
    let folder = xtask::author_target_dir().join("folders").join(name);
    if folder.exists() {
        crate::files::remove(&folder);
    }
    std::fs::create_dir_all(&folder).expect("a test may create folders");
    folder
}

/// Returns the target folder for crates in the folder `name`. It is kept.
pub fn target(name: &str) -> PathBuf {
    xtask::author_target_dir().join("targets").join(name)
}
