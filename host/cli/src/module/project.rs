//! Builds the folder of an author: a crate, a module in TypeScript, or a rule in JavaScript.

use std::io::stderr;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use quorate::config::encoding;
use serde::de::IgnoredAny;

use super::cargo::{self, Built, command};
use super::template::{JAVASCRIPT_RULE, TYPESCRIPT_MODULE};
use crate::table;

/// Returns whether npm builds a folder.
pub(super) fn uses_npm(folder: &Path) -> bool {
    is_typescript(folder) || folder.join(JAVASCRIPT_RULE.sdk_manifest).is_file()
}

fn is_typescript(folder: &Path) -> bool {
    folder.join(TYPESCRIPT_MODULE.sdk_manifest).is_file() && !folder.join("Cargo.toml").exists()
}

/// Returns the name of the file with the name and the version.
pub(super) fn manifest_name(folder: &Path) -> &'static str {
    if uses_npm(folder) { "package.json" } else { "Cargo.toml" }
}

/// Returns the absolute path of that file.
pub(super) fn manifest(folder: &Path) -> anyhow::Result<PathBuf> {
    if !uses_npm(folder) {
        return cargo::manifest(folder);
    }
    let path = folder.join(manifest_name(folder));
    path.canonicalize().with_context(|| format!("cannot read {}", path.display()))
}

/// Builds the component. The tools show their progress and their errors.
pub(super) async fn build(folder: &Path) -> anyhow::Result<Built> {
    if !uses_npm(folder) {
        return cargo::build(folder).await;
    }
    if is_typescript(folder) {
        return build_typescript(folder).await;
    }
    run_npm_build(folder, "rule").await?;
    Ok(Built { component: folder.join("target/rule.wasm"), sources: None })
}

async fn build_typescript(folder: &Path) -> anyhow::Result<Built> {
    let absolute = folder.canonicalize()?;
    let has_packages = absolute.ancestors().any(|above| above.join("node_modules").exists());
    ensure!(has_packages, "the packages of {} are missing; run `npm install`", absolute.display());
    run_npm_build(folder, "module").await?;

    let target = folder.join("target");
    let component = target.join("module.wasm");
    cargo::pack(&target.join("module.core.wasm"), &component)?;
    Ok(Built { component, sources: Some(target.join("module.d")) })
}

async fn run_npm_build(folder: &Path, kind: &str) -> anyhow::Result<()> {
    let package = folder.join("package.json");
    check_package(&package).with_context(|| format!("cannot read {}", package.display()))?;

    table::print_error(&format!("building the {kind}: npm run build"));
    let mut npm = command("npm", folder);
    let status = npm.args(["run", "--loglevel=error", "build"]).stdout(stderr()).status().await;
    let status = status.context("cannot run npm; install Node.js")?;
    ensure!(status.success(), "the {kind} does not build; the errors are above");
    Ok(())
}

/// Refuses a `package.json` that npm would refuse without a line, or read with broken letters.
fn check_package(file: &Path) -> anyhow::Result<()> {
    let bytes = encoding::read_bytes(file)?;
    ensure!(
        !matches!(bytes[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..]),
        "line 1 has the byte order mark of UTF-16; save the file as UTF-8"
    );
    serde_json::from_str::<IgnoredAny>(&encoding::decode(&bytes)?)?;
    Ok(())
}
