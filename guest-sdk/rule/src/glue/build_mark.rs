//! The version of a build that `quorate module dev` has made.

/// `quorate module dev` replaces the question marks in the built file with digits of its digest.
const MARK: &str = "quorate-build:????????????";

/// Returns the version with the digits of the build, if the file has any.
pub fn marked(version: String) -> String {
    // The compiler must not assume that the file still has the text of the constant.
    let digits = std::hint::black_box(MARK).rsplit(':').next().unwrap_or_default();
    if digits.starts_with('?') {
        return version;
    }
    let separator = if version.contains('+') { '.' } else { '+' };
    format!("{version}{separator}dev.{digits}")
}
