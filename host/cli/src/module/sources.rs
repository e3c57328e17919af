//! Notices when the sources of a crate change.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::ensure;
use walkdir::{DirEntry, WalkDir};

/// Maximum number of files and folders in a crate that are looked at.
const ENTRIES_MAX: usize = 100_000;
/// The endings of files that count although no build has used them yet.
const ENDINGS: &[&str] = &["rs", "toml", "lock"];
const NPM_ENDINGS: &[&str] = &["js", "mjs", "json", "ts", "mts", "wasm"];

/// The size and the time of the last change of each source.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Sources(BTreeMap<PathBuf, Option<(u64, SystemTime)>>);

impl Sources {
    /// Looks at the code and manifests in a folder, and at the files in `used`.
    pub fn of(folder: &Path, used: &[PathBuf]) -> anyhow::Result<Self> {
        let endings = if super::project::uses_npm(folder) { NPM_ENDINGS } else { ENDINGS };
        let mut paths = used.to_vec();
        let entries = WalkDir::new(folder).into_iter().filter_entry(may_have_sources);
        for (count, entry) in entries.flatten().enumerate() {
            ensure!(
                count < ENTRIES_MAX,
                "{} has more than {ENTRIES_MAX} files; move the crate into a directory of its own",
                folder.display()
            );
            if entry.path().extension().is_some_and(|own| endings.iter().any(|it| own == *it)) {
                paths.push(entry.into_path());
            }
        }
        let stamped = |path: PathBuf| {
            let file = fs::metadata(&path).ok();
            (path, file.and_then(|file| Some((file.len(), file.modified().ok()?))))
        };
        Ok(Self(paths.into_iter().map(stamped).collect()))
    }

    /// Takes over which files count in `now`. A file that counted before keeps its old stamp, so
    /// that a change during a build is noticed.
    pub fn follow(&mut self, now: Self) {
        let known = std::mem::replace(self, now).0;
        for (path, stamp) in &mut self.0 {
            *stamp = known.get(path).copied().unwrap_or(*stamp);
        }
    }
}

/// Leaves out Cargo's output and hidden names, such as the data of `quorate dev`.
fn may_have_sources(entry: &DirEntry) -> bool {
    let name = entry.file_name().to_string_lossy();
    let is_hidden = name.starts_with('.') && name != ".cargo";
    let is_output = name == "target" && entry.depth() == 1
        || name == "node_modules"
        || entry.file_type().is_dir() && entry.path().join("CACHEDIR.TAG").exists();
    entry.depth() == 0 || !(is_hidden || is_output)
}

/// Returns the files that a build has used, also in other crates and by `include_str!`. `list` is
/// a rule for `make`, as Cargo writes it.
pub(super) fn used(list: &str) -> Vec<PathBuf> {
    let (_, files) = list.lines().next().and_then(|rule| rule.split_once(": ")).unwrap_or_default();
    let files = files.replace("\\ ", "\0");
    files.split(' ').filter(|it| !it.is_empty()).map(|it| it.replace('\0', " ").into()).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn sources_count_and_the_output_of_builds_and_clusters_does_not() {
        let dir = tempfile::tempdir().unwrap();
        let used = used(&format!("a.wasm: /nowhere.rs {}/my\\ words.txt\n", dir.path().display()));
        let is_noticed = |name: &str| {
            let (before, path) = (Sources::of(dir.path(), &used).unwrap(), dir.path().join(name));
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, fs::read_to_string(&path).unwrap_or_default() + "x").unwrap();
            before != Sources::of(dir.path(), &used).unwrap()
        };
        for name in ["src/lib.rs", "src/lib.rs", ".cargo/config.toml", "my words.txt"] {
            assert!(is_noticed(name), "{name}");
        }
        for name in ["target/a.rs", ".quorate/a.toml", "src/.#lib.rs", "dev.log"] {
            assert!(!is_noticed(name), "{name}");
        }
    }
}
