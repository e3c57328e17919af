//! Builds the folder of an author: a crate, or a rule in JavaScript.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};

use super::cargo::{self, Built, command};
use super::template::JAVASCRIPT_RULE;
use crate::table;

/// Returns whether a folder has a rule in JavaScript.
pub(super) fn is_javascript(folder: &Path) -> bool {
    folder.join(JAVASCRIPT_RULE.sdk_manifest).is_file()
}

/// Returns the name of the file with the name and the version.
pub(super) fn manifest_name(folder: &Path) -> &'static str {
    if is_javascript(folder) { "package.json" } else { "Cargo.toml" }
}

/// Returns the absolute path of that file.
pub(super) fn manifest(folder: &Path) -> anyhow::Result<PathBuf> {
    if !is_javascript(folder) {
        return cargo::manifest(folder);
    }
    let path = folder.join(manifest_name(folder));
    path.canonicalize().with_context(|| format!("cannot read {}", path.display()))
}

/// Builds the component. The tools show their progress and their errors.
pub(super) async fn build(folder: &Path) -> anyhow::Result<Built> {
    if !is_javascript(folder) {
        return cargo::build(folder).await;
    }
    table::print_error("building the rule: npm run build");
    let status = command("npm", folder).args(["run", "--silent", "build"]).status().await;
    let status = status.context("cannot run npm; install Node.js")?;
    ensure!(status.success(), "the rule does not build; the errors are above");
    Ok(Built { component: folder.join("target/rule.wasm"), sources: None })
}
