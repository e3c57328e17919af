//! The difference between the two builds of the program: the full one, and the host alone, which
//! lacks the feature `lake`. Both parts have the same items, so that other files need no `cfg`.

#[cfg(feature = "lake")]
mod full;
#[cfg(not(feature = "lake"))]
mod host_only;

use anyhow::anyhow;
use quorate::config::Settings;

#[cfg(feature = "lake")]
pub use self::full::*;
#[cfg(not(feature = "lake"))]
pub use self::host_only::*;
use crate::Exit;

/// True for the full program.
pub const HAS_LAKE: bool = cfg!(feature = "lake");

/// The beginning of the keys that only the lake's worker reads.
const WORKER_KEYS: &str = "lake_";

/// Returns the error for a command or an option that the host alone does not have.
pub fn no_lake(wanted: &str) -> Exit {
    Exit::usage(anyhow!(
        "this build has no lake, which {wanted} needs; use the program of a package, or build it \
         with the feature lake"
    ))
}

/// Fails in the host alone if one of the named options is given.
pub fn refuse_lake_options(options: &[(&str, bool)]) -> Result<(), Exit> {
    match options.iter().find(|(_, is_given)| *is_given) {
        Some((name, _)) if !HAS_LAKE => Err(no_lake(name)),
        _ => Ok(()),
    }
}

/// Returns a warning for each setting that this build has no use for. They are no errors, so that
/// both builds can share a file.
pub fn unused_settings(settings: &Settings) -> Vec<String> {
    let unused = settings.iter().filter(|(key, _)| !HAS_LAKE && key.starts_with(WORKER_KEYS));
    let warnings = unused.map(|(key, setting)| {
        format!("{}: {key} is ignored, because this build has no lake", setting.source_name)
    });
    warnings.collect()
}
