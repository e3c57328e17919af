//! Builds the crate of a module or rule with the author's own Rust.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, bail, ensure};
use serde_json::Value;
use tokio::process::Command;

use crate::table;

/// The target of `cargo component build`.
const WASI: &str = "wasm32-wasip1";
/// The target of a build that `quorate module pack` completes.
const PLAIN: &str = "wasm32-unknown-unknown";
/// A function of WASI that the adapters of release 0.5.0 and earlier lack.
const CLOCK: &str = "clock_time_get";

/// A component that was built.
pub(super) struct Built {
    pub component: PathBuf,
    /// The file in which Cargo lists the sources.
    pub sources: Option<PathBuf>,
}

/// The facts of a crate that decide how it is built.
#[derive(Debug, PartialEq, Eq)]
struct Package {
    name: String,
    library: String,
    target_dir: PathBuf,
    /// The adapter that keeps WASI out of the component, if the manifest names one.
    adapter: Option<PathBuf>,
    /// True if the manifest asks to keep the builder's folders out of the component. Other crates
    /// keep their digests, which clusters may have under their versions.
    remaps_paths: bool,
}

/// Returns the absolute path of the crate's manifest.
pub(super) fn manifest(folder: &Path) -> anyhow::Result<PathBuf> {
    folder.join("Cargo.toml").canonicalize().with_context(|| {
        format!(
            "{} has no Cargo.toml; name the directory of a module, or create one with `quorate \
             module new`",
            folder.display()
        )
    })
}

/// Builds the crate in a folder with all optimisations. Cargo shows its progress and its errors.
pub(super) async fn build(folder: &Path) -> anyhow::Result<Built> {
    let package = package(folder).await?;
    let has_tool =
        answer(command("cargo", folder).args(["component", "--version"])).await.is_some();
    if has_tool
        && let Some(adapter) = &package.adapter
        && has_target(folder, WASI).await
    {
        let built = build_for(WASI, folder, &package).await;
        if built.is_err() && is_old_adapter(&folder.join(adapter)) {
            return built.context(
                "the crate's SDK may be too old for this Rust; run `quorate module update-sdk`, \
                 and try again",
            );
        }
        return built;
    }

    if !has_target(folder, PLAIN).await {
        bail!("the Rust target {PLAIN} is missing: install it with `rustup target add {PLAIN}`");
    }
    build_for(PLAIN, folder, &package).await
}

/// Returns whether an adapter answers only a part of WASI. A later Rust can import more than that
/// part for the same source. The names of exports are plain text in the file.
fn is_old_adapter(file: &Path) -> bool {
    std::fs::read(file).is_ok_and(|bytes| !String::from_utf8_lossy(&bytes).contains(CLOCK))
}

async fn build_for(target: &str, folder: &Path, package: &Package) -> anyhow::Result<Built> {
    let words = if target == WASI { &["component", "build"][..] } else { &["build"] };
    let words = [words, &["--release", "--lib", "--target", target]].concat();
    table::print_error(&format!("building {}: cargo {}", package.name, words.join(" ")));
    let mut cargo = command("cargo", folder);
    if package.remaps_paths {
        // The first download makes the folders. The build tells of a failure.
        answer(command("cargo", folder).args(["fetch", "--target", target])).await;
        cargo.envs([remapping(target)]);
    }
    let status = cargo.args(words).status().await.context("cannot run cargo")?;
    ensure!(status.success(), "{} does not build; the errors are above", package.name);

    let output = package.target_dir.join(target).join("release").join(&package.library);
    let (wasm, sources) = (output.with_extension("wasm"), Some(output.with_extension("d")));
    if target == WASI {
        return Ok(Built { component: wasm, sources });
    }
    let component = output.with_extension("component.wasm");
    pack(&wasm, &component)?;
    Ok(Built { component, sources })
}

/// Writes the component for the file of a core module.
pub(super) fn pack(core: &Path, component: &Path) -> anyhow::Result<()> {
    let bytes = std::fs::read(core).with_context(|| format!("cannot read {}", core.display()))?;
    let packed = quorate_pack::component(&bytes)
        .with_context(|| format!("cannot convert {}", core.display()))?;
    std::fs::write(component, packed)
        .with_context(|| format!("cannot write {}", component.display()))
}

/// Returns the variable that gives the folders of Cargo's registries a name that all builders
/// share. Cargo splits the value at spaces, and adds the flags of `.cargo/config.toml`.
fn remapping(target: &str) -> (String, String) {
    let name = format!("CARGO_TARGET_{}_RUSTFLAGS", target.to_uppercase().replace('-', "_"));
    let home = std::env::var_os("CARGO_HOME").map(PathBuf::from);
    let home = home.or_else(|| Some(std::env::home_dir()?.join(".cargo"))).unwrap_or_default();
    let folders = std::fs::read_dir(home.join("registry/src")).into_iter().flatten().flatten();
    let flags = folders.map(|it| format!("--remap-path-prefix={}=/crates", it.path().display()));
    let mut flags: Vec<_> = flags.filter(|flag| !flag.contains(char::is_whitespace)).collect();
    flags.sort();
    flags.extend(std::env::var(&name).ok());
    (name, flags.join(" "))
}

async fn package(folder: &Path) -> anyhow::Result<Package> {
    let manifest = manifest(folder)?;
    let mut cargo = command("cargo", folder);
    let output = cargo.args(["metadata", "--no-deps", "--format-version", "1"]).output().await;
    let output = output.context("cannot run cargo; install Rust, for example with rustup")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim());
    let metadata = serde_json::from_slice(&output.stdout).context("cargo has printed no JSON")?;
    Package::of(&metadata, &manifest).with_context(|| {
        format!(
            "{} describes no module or rule, which is a package with `crate-type = [\"cdylib\"]` \
             under [lib]",
            manifest.display()
        )
    })
}

impl Package {
    /// Finds the package of a manifest in the output of `cargo metadata`.
    fn of(metadata: &Value, manifest: &Path) -> Option<Self> {
        let is_ours = |package: &&Value| {
            let path = Path::new(package["manifest_path"].as_str().unwrap_or_default());
            path.canonicalize().is_ok_and(|path| path == manifest)
        };
        let is_component = |target: &&Value| {
            target["crate_types"].as_array().is_some_and(|all| all.iter().any(|it| it == "cdylib"))
        };
        let package = metadata["packages"].as_array()?.iter().find(is_ours)?;
        let library = package["targets"].as_array()?.iter().find(is_component)?;
        Some(Self {
            name: package["name"].as_str()?.to_owned(),
            library: library["name"].as_str()?.replace('-', "_"),
            target_dir: metadata["target_directory"].as_str()?.into(),
            adapter: package["metadata"]["component"]["adapter"].as_str().map(PathBuf::from),
            remaps_paths: package["metadata"]["quorate"]["remap-paths"] == true,
        })
    }
}

/// Returns whether the compiler has the standard library of a target.
async fn has_target(folder: &Path, target: &str) -> bool {
    let mut rustc = command(&std::env::var("RUSTC").unwrap_or_else(|_| "rustc".to_owned()), folder);
    let libraries = answer(rustc.args(["--print", "target-libdir", "--target", target])).await;
    let files = libraries.and_then(|path| std::fs::read_dir(path.trim()).ok());
    let mut files = files.into_iter().flatten().flatten();
    files.any(|file| file.file_name().to_string_lossy().starts_with("libstd-"))
}

/// Returns a command that runs in the crate's folder, which decides on toolchain and configuration.
pub(super) fn command(program: &str, folder: &Path) -> Command {
    let mut command = Command::new(program);
    command.current_dir(folder).stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// Returns the output of a command that succeeds.
async fn answer(command: &mut Command) -> Option<String> {
    let output = command.output().await.ok().filter(|output| output.status.success())?;
    String::from_utf8(output.stdout).ok()
}
