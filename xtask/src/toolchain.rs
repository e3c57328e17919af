//! Finds a compiler for guest modules.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail};

/// The target for which modules are compiled.
pub(crate) const TARGET: &str = "wasm32-unknown-unknown";

/// The folder in which `xtask/setup.sh` installs the target's standard library if rustup cannot
/// provide it.
const DEBIAN_TARGET: &str = "/usr/lib/rustlib/wasm32-unknown-unknown/lib";
const DEBIAN_LINKER: &str = "wasm-ld-22";

/// The variables that an outer cargo or clippy sets for its own compiler.
const OUTER: [&str; 9] = [
    "CARGO",
    "CARGO_BUILD_TARGET",
    "CARGO_ENCODED_RUSTFLAGS",
    "CARGO_MAKEFLAGS",
    "MAKEFLAGS",
    "RUSTC",
    "RUSTC_WRAPPER",
    "RUSTC_WORKSPACE_WRAPPER",
    "RUSTDOC",
];

/// A compiler that has the guest target.
pub(crate) enum Toolchain {
    /// The compiler in PATH, from rustup or another source.
    Default,
    /// Debian's compiler under /usr, if the one in PATH lacks the target.
    Debian,
}

impl Toolchain {
    /// Returns the first toolchain that has the target.
    ///
    /// # Errors
    /// Fails if there is none. The message says how to install one.
    pub(crate) fn find(workspace: &Path) -> Result<Self> {
        let mut rustc = clean("rustc", workspace);
        rustc.args(["--print", "target-libdir", "--target", TARGET]);
        let libdir = rustc.output().ok().filter(|output| output.status.success());
        let libdir = libdir.and_then(|output| String::from_utf8(output.stdout).ok());
        if libdir.is_some_and(|libdir| has_std(Path::new(libdir.trim()))) {
            return Ok(Self::Default);
        }
        if Path::new("/usr/bin/rustc").exists() && has_std(Path::new(DEBIAN_TARGET)) {
            return Ok(Self::Debian);
        }
        bail!(
            "the Rust target {TARGET} is missing: run `rustup target add {TARGET}`, or `make setup` \
             in a clone"
        )
    }

    /// Returns a command for this toolchain's cargo, without the variables of an outer cargo.
    pub(crate) fn cargo(&self, workspace: &Path) -> Command {
        let program = match self {
            Self::Default => "cargo",
            Self::Debian => "/usr/bin/cargo",
        };
        self.command(program, workspace)
    }

    /// Returns what this toolchain's compiler prints for an option.
    pub(crate) fn ask(&self, workspace: &Path, option: &str) -> Result<String> {
        let output = self.command("rustc", workspace).arg(option).output();
        Ok(String::from_utf8(output.context("cannot run rustc")?.stdout)?)
    }

    /// Returns a command for a program, with this toolchain first in PATH.
    pub(crate) fn command(&self, program: &str, folder: &Path) -> Command {
        let mut command = clean(program, folder);
        if let Self::Debian = self {
            let path = std::env::var("PATH").unwrap_or_default();
            command.env("PATH", format!("/usr/bin:{path}"));
            command.env("RUSTC", "/usr/bin/rustc");
            command.env("CARGO_TARGET_WASM32_UNKNOWN_UNKNOWN_LINKER", DEBIAN_LINKER);
        }
        command
    }
}

/// Returns a command without the variables of an outer cargo.
fn clean(program: &str, workspace: &Path) -> Command {
    let mut command = Command::new(program);
    command.current_dir(workspace);
    for name in OUTER {
        command.env_remove(name);
    }
    command
}

/// Returns whether the folder contains a standard library.
fn has_std(libdir: &Path) -> bool {
    let files = std::fs::read_dir(libdir).into_iter().flatten().flatten();
    files.map(|file| file.file_name()).any(|name| name.to_string_lossy().starts_with("libstd-"))
}
