//! Tells Cargo which files a module was compiled from. A build script then runs again after an edit
//! of one of them, and not after an edit of the module's tests.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::{QUICK_CATALOG, workspace};

/// Prints the instructions of a build script for a component that this crate has built.
///
/// # Errors
/// Fails if the list of the component's sources cannot be read.
pub fn watch_sources(component: &Path) -> Result<()> {
    let list = list_of(component);
    let text = fs::read_to_string(&list).with_context(|| format!("cannot read {list:?}"))?;
    let root = workspace();
    let mut watched = BTreeSet::from(["Cargo.toml", "Cargo.lock"].map(|name| root.join(name)));
    for source in sources(&text).filter(|source| source.starts_with(&root)) {
        let mut manifests = source.ancestors().skip(1).map(|folder| folder.join("Cargo.toml"));
        watched.extend(manifests.find(|manifest| manifest.exists()));
        watched.insert(source);
    }
    // The paths are relative, because clones may share a target folder.
    let package = PathBuf::from(std::env::var("CARGO_MANIFEST_DIR")?);
    let up: PathBuf = package.strip_prefix(&root)?.components().map(|_| "..").collect();
    for path in watched {
        println!("cargo:rerun-if-changed={}", up.join(path.strip_prefix(&root)?).display());
    }
    println!("cargo:rerun-if-env-changed={QUICK_CATALOG}");
    Ok(())
}

/// Returns the path of the copy of Cargo's list of a component's sources.
pub(crate) fn list_of(component: &Path) -> PathBuf {
    component.with_extension("d")
}

/// Reads such a list. It is one rule for `make`, with a backslash before each blank in a path.
fn sources(rule: &str) -> impl Iterator<Item = PathBuf> {
    let words = rule.trim_end().replace("\\ ", "\0");
    let paths: Vec<_> = words.split(' ').skip(1).map(|it| it.replace('\0', " ").into()).collect();
    paths.into_iter()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_may_have_blanks() {
        let found: Vec<_> = sources("/my\\ clone/kv.wasm: /my\\ clone/a.rs /b.rs\n").collect();
        assert_eq!(found, ["/my clone/a.rs", "/b.rs"].map(PathBuf::from));
    }
}
