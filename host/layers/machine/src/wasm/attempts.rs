//! Recognises modules whose compilation ends the process, mostly because it needs more memory than
//! the machine has.
//!
//! A file `<name>.compiling` exists while a module is compiled. If the next process finds it, the
//! previous one ended during the compilation, and the file `<name>.ended` counts how often that has
//! happened. After [`TIMES_MAX`] times the module is refused for a while, so that the frontend
//! works without it instead of ending again and again. An operator or a supervisor may have ended
//! the process just as well, so a further attempt follows a [`pause`], which grows with the count.
//! A compilation that comes to an end removes both files.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use super::module::LoadError;

const COMPILING: &str = "compiling";
const ENDED: &str = "ended";
/// The number of times that a compilation may end the process, without a pause.
const TIMES_MAX: u32 = 3;
/// The pause after that number.
const FIRST_PAUSE: Duration = Duration::from_secs(10);
/// Each further end multiplies the pause by this factor, up to [`PAUSE_MAX`].
const PAUSE_FACTOR: u32 = 4;
const PAUSE_MAX: Duration = Duration::from_hours(24);

/// A compilation. Dropping it records that the process has survived it.
pub(super) struct Attempt {
    compiling: PathBuf,
    ended: PathBuf,
}

impl Attempt {
    /// Begins to compile a module whose artefact has this path.
    ///
    /// # Errors
    /// Fails if this compilation has ended the process too often, and the pause is not over.
    pub fn begin(artefact: &Path) -> Result<Self, LoadError> {
        let (compiling, ended) =
            (artefact.with_extension(COMPILING), artefact.with_extension(ENDED));
        let times = times(&ended);
        if times >= TIMES_MAX && is_pausing(&ended, times) {
            return Err(LoadError::EndsProcess { times, count: ended });
        }
        if let Err(error) = fs::write(&compiling, "") {
            crate::logging::warn!("cannot write {compiling:?} while a module is compiled: {error}");
        }
        Ok(Self { compiling, ended })
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        for path in [&self.compiling, &self.ended] {
            match fs::remove_file(path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    crate::logging::warn!("cannot remove {path:?} after a compilation: {error}");
                }
                _ => {}
            }
        }
    }
}

/// Counts the compilations during which the previous process ended. Must run before the first
/// compilation of this process.
pub(super) fn count_ended(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let compiling = entry?.path();
        if compiling.extension().is_some_and(|found| found == COMPILING) {
            let ended = compiling.with_extension(ENDED);
            let times = times(&ended) + 1;
            fs::write(&ended, times.to_string())?;
            fs::remove_file(&compiling)?;
            crate::logging::warn!(
                "the previous process of this frontend ended while it compiled a module. Such ends \
                 in a row: {times}; from {TIMES_MAX} on, this frontend pauses before it compiles \
                 the module again. The count is in {ended:?}"
            );
        }
    }
    Ok(())
}

/// Returns the pause after a compilation has ended the process so many times.
pub(super) fn pause(times: u32) -> Duration {
    let factor = PAUSE_FACTOR.saturating_pow(times.saturating_sub(TIMES_MAX));
    FIRST_PAUSE.saturating_mul(factor).min(PAUSE_MAX)
}

/// Returns whether the pause still lasts. It begins when the count is written, so a restart does
/// not begin it anew. A clock that was set back ends it, because it could last for years otherwise.
fn is_pausing(ended: &Path, times: u32) -> bool {
    let Ok(counted_at) = fs::metadata(ended).and_then(|file| file.modified()) else { return false };
    counted_at.elapsed().is_ok_and(|elapsed| elapsed < pause(times))
}

/// Reads from the file `ended` how often the process ended during a compilation. Returns 0 if the
/// file is missing or damaged.
fn times(ended: &Path) -> u32 {
    fs::read_to_string(ended).ok().and_then(|text| text.trim().parse().ok()).unwrap_or(0)
}
