//! Builds the modules of this repository into components.
//!
//! Cargo compiles a module for `wasm32-unknown-unknown` and decides what is up to date.
//! `quorate_pack` converts the result to a component. Modules in C are built by [`clang`]. A
//! component is written only if its bytes change, so that its modification time does not trigger
//! other builds.
//!
//! The program's build script calls [`build_module`] while cargo holds the lock of its target
//! folder. So modules are built in a separate target folder.

pub mod bindings;
mod catalog;
pub mod clang;
mod commit;
mod folders;
mod script;
mod toolchain;
mod watch;

use std::ffi::{OsStr, OsString};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use sha2::{Digest, Sha256};

pub use catalog::{QUICK_CATALOG, build_dev_catalog};
pub use commit::Commit;
pub use script::build_script_runtime;
use toolchain::TARGET;
pub use watch::watch_sources;

/// The size of a guest's stack in linear memory. The stack lies at the start of that memory, so an
/// overflow traps at a fixed address on every machine, before the native stack overflows. The stack
/// is also most of the memory with which a small guest begins. `.cargo/config.toml` has the same
/// size for `cargo component build`.
const STACK_BYTES: u32 = 128 << 10;

/// The beginnings of the variables by which a builder's settings would change a module.
const PROFILE_VARIABLES: [&str; 3] =
    ["CARGO_PROFILE_RELEASE_", "CARGO_INCREMENTAL", "CARGO_BUILD_INCREMENTAL"];

/// A module of this repository in one version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Module {
    /// The name of the package and of the module.
    pub name: &'static str,
    /// The version that `features` give the module. `None` for the version of its package.
    pub variant: Option<&'static str>,
    /// The cargo features of this version.
    pub features: &'static [&'static str],
}

/// The catalog that a released program contains.
pub const CATALOG: Module = Module { name: "catalog", variant: None, features: &["shipped"] };

/// The Rust modules and rules of this repository, including the other versions that tests activate.
pub const MODULES: [Module; 23] = [
    CATALOG,
    Module { name: "catalog", variant: Some("2.0.0"), features: &["v2"] },
    Module { name: "kv", variant: None, features: &[] },
    Module { name: "kv", variant: Some("1.0.1"), features: &["twin"] },
    Module { name: "kv", variant: Some("2.0.0"), features: &["v2"] },
    Module { name: "lease", variant: None, features: &[] },
    Module { name: "lease", variant: Some("0.2.0"), features: &["v2"] },
    Module { name: "seats", variant: None, features: &[] },
    Module { name: "seats", variant: Some("0.2.0"), features: &["by-hand"] },
    Module { name: "seats", variant: Some("1.1.0"), features: &["wrapped"] },
    Module { name: "seats", variant: Some("1.2.0"), features: &["journal"] },
    Module { name: "seats", variant: Some("2.0.0"), features: &["v2"] },
    Module { name: "bank", variant: None, features: &[] },
    Module { name: "board", variant: None, features: &[] },
    Module { name: "board", variant: Some("2.0.0"), features: &["v2"] },
    Module { name: "depot", variant: None, features: &[] },
    Module { name: "depot", variant: Some("1.0.0"), features: &["first"] },
    Module { name: "shop", variant: None, features: &[] },
    Module { name: "faulty", variant: None, features: &[] },
    Module { name: "faulty", variant: Some("2.0.0"), features: &["schema2"] },
    Module { name: "faulty", variant: Some("2.0.1"), features: &["stepped"] },
    Module { name: "needs-owner", variant: None, features: &[] },
    Module { name: "faulty-rule", variant: None, features: &[] },
];

impl Module {
    /// Returns the module with this name and version.
    ///
    /// # Errors
    /// Fails if this repository has no such module.
    pub fn find(name: &str, version: &str) -> Result<Self> {
        let mut all = MODULES.into_iter();
        all.find(|module| module.name == name && module.version() == version)
            .with_context(|| format!("this repository has no module {name}@{version}"))
    }

    /// Returns the version that the module reports.
    ///
    /// # Panics
    /// If neither the package nor the workspace has a version in its `Cargo.toml`.
    pub fn version(&self) -> String {
        let of = |folder: PathBuf| {
            let manifest = fs::read_to_string(folder.join("Cargo.toml")).ok()?;
            let version = manifest.lines().find_map(|line| line.strip_prefix("version = \""))?;
            Some(version.split('"').next()?.to_owned())
        };
        let of_package = || of(workspace().join("modules").join(self.name));
        let version =
            self.variant.map(str::to_owned).or_else(of_package).or_else(|| of(workspace()));
        version.expect("a Cargo.toml has a line with the version")
    }

    /// Returns the name of the component file.
    pub fn file_name(&self) -> String {
        format!("{}-{}.wasm", self.name, self.version())
    }
}

/// Returns the root of the workspace. The path comes from cargo at run time, because clones may
/// share a target folder and thus the build of this crate.
pub fn workspace() -> PathBuf {
    let own = std::env::var("CARGO_MANIFEST_DIR");
    let own = own.unwrap_or_else(|_| env!("CARGO_MANIFEST_DIR").to_owned());
    let root = Path::new(&own).ancestors().find(|folder| folder.join("xtask").is_dir());
    root.expect("all crates are in folders of the workspace").to_owned()
}

/// Returns the default folder for components. It does not depend on cargo's target folder.
pub fn default_out_dir() -> PathBuf {
    workspace().join("target/modules")
}

/// Builds a module into a component in `out_dir` and returns its path.
///
/// # Errors
/// Fails if no compiler for the target is installed, if the module does not compile, or if the
/// result is not a valid component.
pub fn build_module(module: &Module, out_dir: &Path) -> Result<PathBuf> {
    let path = out_dir.join(module.file_name());
    let component = match module.name == CATALOG.name {
        true => catalog::component(module, &path)?,
        false => compile(module, "guest", &path)?,
    };
    write_if_changed(&path, &component)?;
    Ok(path)
}

/// Returns the component of a module, and writes the list of its sources beside `path`.
fn compile(module: &Module, profile: &str, path: &Path) -> Result<Vec<u8>> {
    let build = CoreBuild { profile, stack_bytes: STACK_BYTES, variables: &[] };
    quorate_pack::component(&compile_core(module, &build, path)?)
        .with_context(|| format!("cannot make a component of {}", module.name))
}

/// The settings with which Cargo compiles a core module.
struct CoreBuild<'b> {
    profile: &'b str,
    stack_bytes: u32,
    variables: &'b [(&'b str, &'b OsStr)],
}

/// Works as [`compile`], and returns the core module.
fn compile_core(module: &Module, build: &CoreBuild<'_>, path: &Path) -> Result<Vec<u8>> {
    let CoreBuild { profile, stack_bytes, variables } = *build;
    let workspace = workspace();
    // All versions of a package have the same output path. In one folder, Cargo would compile each
    // again after every build of another one.
    let target_dir = target_dir("guest").join(module.variant.unwrap_or("own"));
    fs::create_dir_all(&target_dir)
        .with_context(|| format!("cannot create {}", target_dir.display()))?;
    // Another build must not replace the output before it is read.
    let lock_path = target_dir.join("modules.lock");
    let lock = fs::File::create(&lock_path)
        .and_then(|file| file.lock().map(|()| file))
        .with_context(|| format!("cannot lock {}", lock_path.display()))?;

    toolchain::require_target(&workspace)?;
    let mut cargo = toolchain::command("cargo", &workspace);
    cargo.args(["rustc", "--locked", "--lib", "--crate-type", "cdylib"]);
    cargo.args(["--package", module.name, "--profile", profile, "--target", TARGET]);
    cargo.args(["--features", &module.features.join(",")]);
    cargo.arg("--target-dir").arg(&target_dir).envs(variables.iter().copied());
    for (name, _) in std::env::vars_os() {
        if PROFILE_VARIABLES.iter().any(|start| name.to_string_lossy().starts_with(start)) {
            cargo.env_remove(name);
        }
    }
    let mut run = |flags: &OsStr| {
        let status = cargo.env("CARGO_ENCODED_RUSTFLAGS", flags).status();
        anyhow::ensure!(
            status.context("cannot run cargo")?.success(),
            "cargo failed for module {}; its messages are above",
            module.name
        );
        Ok(())
    };
    let flags = rustflags(&workspace, &target_dir, stack_bytes)?;
    run(&flags)?;
    // The first download from a registry creates a folder that the flags did not name.
    let complete = rustflags(&workspace, &target_dir, stack_bytes)?;
    if complete != flags {
        run(&complete)?;
    }

    let library = module.name.replace('-', "_");
    let core = target_dir.join(TARGET).join(profile).join(library).with_extension("wasm");
    let compiled = fs::read(&core).with_context(|| format!("cannot read {}", core.display()))?;
    let sources = core.with_extension("d");
    let list = fs::read(&sources).with_context(|| format!("cannot read {}", sources.display()))?;
    drop(lock);
    write_if_changed(&watch::list_of(path), &list)?;
    Ok(compiled)
}

/// Runs a plain `cargo component build` in the folder of a crate, as module authors do. Returns the
/// path of the component.
///
/// # Errors
/// Fails if `cargo component` or a compiler for modules is not installed, or if the crate does not
/// compile.
pub fn build_with_cargo_component(folder: &Path, name: &str, target_dir: &Path) -> Result<PathBuf> {
    let mut cargo = toolchain::command("cargo", folder);
    cargo.args(["component", "build", "--locked"]).env("CARGO_TARGET_DIR", target_dir);
    let status = cargo.status().context("cannot run cargo")?;
    anyhow::ensure!(
        status.success(),
        "`cargo component build` failed; its messages are above. If the command is missing, \
         `xtask/setup.sh component` installs it"
    );
    Ok(target_dir.join("wasm32-wasip1/debug").join(name).with_extension("wasm"))
}

/// Returns a command that starts bash in `folder`, without the variables that an outer cargo sets.
/// Tests run the commands of module authors in it.
///
/// # Errors
/// Fails if no compiler for the target is installed.
pub fn author_shell(folder: &Path) -> Result<Command> {
    toolchain::require_target(&workspace())?;
    let mut shell = toolchain::command("bash", folder);
    shell.args(["-euo", "pipefail"]).env_remove("CARGO_TARGET_DIR");
    Ok(shell)
}

/// Returns the target folder for tests that build modules as authors do. It is kept, so that later
/// runs find compiled dependencies.
pub fn author_target_dir() -> PathBuf {
    target_dir("author")
}

/// Returns a separate target folder inside cargo's.
fn target_dir(name: &str) -> PathBuf {
    // `OUT_DIR` is TARGET/PROFILE/build/PACKAGE/HASH/out. Only it tells where `cargo install`
    // builds.
    let of_build = |out| Some(PathBuf::from(out).ancestors().nth(5)?.to_owned());
    let of_user = || std::env::var_os("CARGO_TARGET_DIR").map(PathBuf::from);
    let folder = std::env::var_os("OUT_DIR").and_then(of_build).or_else(of_user);
    workspace().join(folder.unwrap_or_else(|| "target".into())).join(name)
}

/// Returns the SHA-256 of a file, in hexadecimal.
///
/// # Errors
/// Fails if the file cannot be read.
pub fn sha256(path: &Path) -> Result<String> {
    let bytes = fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    Ok(hex::encode(Sha256::digest(bytes)))
}

/// Returns the compiler flags, in the encoding of Cargo that allows blanks in them.
fn rustflags(workspace: &Path, target_dir: &Path, stack_bytes: u32) -> Result<OsString> {
    let stack = format!("-Clink-arg=-zstack-size={stack_bytes}");
    let mut flags = vec![OsString::from("-Clink-arg=--stack-first"), stack.into()];
    flags.extend(folders::remappings(workspace, target_dir)?);
    Ok(flags.join(OsStr::new("\x1f")))
}

/// Converts the file of a core module to a component.
fn componentise(core: &Path) -> Result<Vec<u8>> {
    let module = fs::read(core).with_context(|| format!("cannot read {}", core.display()))?;
    quorate_pack::component(&module)
        .with_context(|| format!("cannot make a component of {}", core.display()))
}

/// Writes the file atomically, by a second file and a rename, if its bytes change.
fn write_if_changed(path: &Path, bytes: &[u8]) -> Result<()> {
    if fs::read(path).is_ok_and(|old| old == bytes) {
        return Ok(());
    }
    let partial = path.with_added_extension(std::process::id().to_string());
    path.parent()
        .map_or(Ok(()), fs::create_dir_all)
        .and_then(|()| fs::write(&partial, bytes))
        .and_then(|()| fs::rename(&partial, path))
        .with_context(|| format!("cannot write {}", path.display()))
}
