//! Reads the sources of the author's crate, and of the crates that it names by a path.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The number of folders that are searched. It also ends a cycle of links.
const FOLDERS_MAX: usize = 10_000;

/// Returns the parsed files. The compiler reports a file that cannot be read or parsed, if the
/// crate uses that file.
pub fn read(crate_folder: &Path) -> Vec<syn::File> {
    let mut folders: Vec<_> = crates(crate_folder).into_iter().collect();
    let mut files = Vec::new();
    for _ in 0..FOLDERS_MAX {
        let Some(folder) = folders.pop() else { break };
        for path in fs::read_dir(folder).into_iter().flatten().flatten().map(|it| it.path()) {
            if !may_be_source(&path) {
                continue;
            }
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                files
                    .extend(fs::read_to_string(path).ok().and_then(|it| syn::parse_file(&it).ok()));
            }
        }
    }
    files
}

/// Returns false for tests, for the output of builds, for the SDK and for other crates.
fn may_be_source(path: &Path) -> bool {
    let name = path.file_stem().unwrap_or_default().to_string_lossy();
    let is_at_top = path.with_file_name("Cargo.toml").exists();
    let is_other = ["target", "examples", "benches", "node_modules", "sdk"].contains(&&*name);
    let is_crate = path.join("Cargo.toml").exists();
    !(name == "tests" || name.starts_with('.') || is_crate || is_at_top && is_other)
}

/// Returns the folder of a crate, and those of its local dependencies except the SDK.
fn crates(first: &Path) -> BTreeSet<PathBuf> {
    let manifest =
        |folder: &Path| fs::read_to_string(folder.join("Cargo.toml")).unwrap_or_default();
    let mut found = BTreeSet::new();
    let mut waiting = vec![first.to_owned()];
    while let Some(folder) = waiting.pop() {
        let Ok(folder) = folder.canonicalize() else { continue };
        let own = manifest(&folder);
        if own.lines().any(|line| line == "name = \"quorate-guest\"")
            || !found.insert(folder.clone())
        {
            continue;
        }
        waiting.extend(own.lines().filter_map(path_in).map(|path| folder.join(path)));

        // A member of a workspace may leave the path to the workspace's manifest.
        let inherited: Vec<_> =
            own.lines().filter(|it| it.contains("workspace")).map(key).collect();
        for above in folder.ancestors().skip(1) {
            let workspace = manifest(above);
            let lines = workspace.lines().filter(|line| inherited.contains(&key(line)));
            waiting.extend(lines.filter_map(path_in).map(|path| above.join(path)));
        }
    }
    found
}

/// Returns the first word in a line of a manifest.
fn key(line: &str) -> &str {
    line.trim_start().split([' ', '.', '=']).next().unwrap_or_default()
}

/// Returns the value of `path = ".."` in a line of a manifest.
fn path_in(line: &str) -> Option<&str> {
    let value = |(at, word): (usize, &str)| {
        let rest = line[at + word.len()..].trim_start().strip_prefix('=')?;
        rest.split(['"', '\'']).nth(1)
    };
    line.match_indices("path").find_map(value)
}
