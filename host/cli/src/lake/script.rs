//! Finds the scripts of the wheel. They do the work that needs a query engine.

use std::env;
use std::path::PathBuf;

/// Returns the files with this name: that beside this program, and then those in the directories of
/// `PATH`. Relative directories do not count, so the working directory cannot supply a script.
pub fn candidates(name: &str) -> Vec<PathBuf> {
    let beside = env::current_exe().ok().map(|program| program.with_file_name(name));
    let path = env::var_os("PATH").unwrap_or_default();
    let others = env::split_paths(&path).map(|directory| directory.join(name));
    beside.into_iter().chain(others).filter(|it| it.is_absolute() && it.is_file()).collect()
}
