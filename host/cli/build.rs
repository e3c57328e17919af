//! Builds the catalog module if the program is to contain it, collects the files that `quorate
//! module new` and `quorate module client` write and builds the runtime for TypeScript among them,
//! finds the commit for `--version`, and links libstdc++ statically.

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context, Result};
// Only its build script matters.
use quorate_preflight as _;

/// Folders of the workspace that `quorate module new` copies, and their paths in the new crate.
const MODULE: [(&str, &str); 6] = [
    ("guest-sdk/template", ""),
    ("guest-sdk/src", "sdk/guest-sdk/src/"),
    ("guest-sdk/macros/src", "sdk/guest-sdk/macros/src/"),
    ("guest-sdk/wasi", "sdk/guest-sdk/wasi/"),
    ("guest-sdk/wire/src", "sdk/guest-sdk/wire/src/"),
    ("wit", "sdk/wit/"),
];
/// The same for `quorate module new --rule`.
const RULE: [(&str, &str); 3] = [
    ("guest-sdk/rule-template", ""),
    ("guest-sdk/rule/src", "sdk/rule/src/"),
    ("guest-sdk/wasi", "sdk/wasi/"),
];
/// The same with `--language js`.
const JAVASCRIPT_RULE: [(&str, &str); 2] =
    [("guest-sdk/rule-template-js", ""), ("wit/deps/rule", "sdk/wit/")];
/// The same for `quorate module new --language ts`, which also gets the runtime.
const TYPESCRIPT_MODULE: [(&str, &str); 2] =
    [("guest-sdk/template-ts", ""), ("guest-sdk/typescript", "sdk/")];
/// The files that `--template web` writes over those.
const WEB_APPLICATION: [(&str, &str); 1] = [("guest-sdk/template-web", "")];
/// The sources of the package that `quorate module client --language ts` writes.
const TYPESCRIPT_CLIENT: [(&str, &str); 1] = [("typescript/src", "src/")];

fn main() -> Result<()> {
    let out = PathBuf::from(env::var("OUT_DIR")?);
    template(&MODULE, &[], &out.join("module_template.rs"))?;
    template(&RULE, &[], &out.join("rule_template.rs"))?;
    template(&JAVASCRIPT_RULE, &[], &out.join("javascript_template.rs"))?;
    let runtime = xtask::build_script_runtime(&out)?;
    xtask::watch_sources(&runtime)?;
    let built = [("sdk/runtime.wasm", runtime)];
    template(&TYPESCRIPT_MODULE, &built, &out.join("typescript_template.rs"))?;
    template(&WEB_APPLICATION, &[], &out.join("web_template.rs"))?;
    let manifest = [("package.json", xtask::workspace().join("typescript/package.json"))];
    template(&TYPESCRIPT_CLIENT, &manifest, &out.join("typescript_client.rs"))?;
    let is_release = env::var("PROFILE")? == "release";
    version(is_release)?;
    link_libstdcxx(&out.join("static"))?;
    // GNU ld, the linker for arm64, reads LZ4 before it knows that RocksDB needs these two files.
    println!("cargo:rustc-link-arg-bins=-Wl,-u,LZ4_createStream,-u,LZ4_createStreamHC");
    // Releases, tests and `make run` have the shipped bytes. A plain `cargo build` is to end soon.
    let is_shipped = is_release || cfg!(feature = "fault-injection");
    if cfg!(feature = "lake") {
        let catalog = if is_shipped {
            xtask::build_module(&xtask::CATALOG, &out)?
        } else {
            xtask::build_dev_catalog(&out)?
        };
        xtask::watch_sources(&catalog)?;
        println!("cargo:rustc-env=QUORATE_CATALOG={}", catalog.display());
    }
    let build = if is_shipped { "" } else { "+dev" };
    println!("cargo:rustc-env=QUORATE_CATALOG_VERSION={}{build}", xtask::CATALOG.version());
    Ok(())
}

/// Passes the version on. A release build in a clone also names the commit; other builds would then
/// be repeated after each commit. The scripts for packages refuse a program with crash points.
fn version(is_release: bool) -> Result<()> {
    let mut version = env::var("CARGO_PKG_VERSION")?;
    if is_release && let Some(commit) = xtask::Commit::of(&xtask::workspace()) {
        write!(version, " ({})", commit.name)?;
        for path in commit.watched {
            println!("cargo:rerun-if-changed={}", path.display());
        }
    }
    if cfg!(feature = "fault-injection") {
        version += " (with crash points)";
    }
    if cfg!(not(feature = "lake")) {
        version += " (host only)";
    }
    println!("cargo:rustc-env=QUORATE_VERSION={version}");
    Ok(())
}

/// Links the C++ library of RocksDB into the program, which then runs on systems with an older
/// libstdc++. The linker finds the archive first, in a folder without the shared library. Where the
/// compiler has no archive, the linker takes the shared library, and `make wheel` refuses.
fn link_libstdcxx(folder: &Path) -> Result<()> {
    let linker = env::var("RUSTC_LINKER").unwrap_or_else(|_| "cc".to_owned());
    let Ok(found) = Command::new(linker).arg("-print-file-name=libstdc++.a").output() else {
        return Ok(());
    };
    let archive = PathBuf::from(String::from_utf8(found.stdout)?.trim());
    if archive.is_absolute() {
        fs::create_dir_all(folder)?;
        fs::write(folder.join("libstdc++.a"), fs::read(archive)?)?;
        println!("cargo:rustc-link-arg-bins=-L{}", folder.display());
    }
    Ok(())
}

/// Writes a Rust array with path and content of each template file. `built` has further files.
fn template(folders: &[(&str, &str)], built: &[(&str, PathBuf)], out: &Path) -> Result<()> {
    let mut table = String::from("&[\n");
    for (folder, place) in folders {
        let folder = xtask::workspace().join(folder);
        println!("cargo:rerun-if-changed={}", folder.display());
        let mut files = Vec::new();
        list(&folder, &mut files)?;
        files.sort();
        for file in files {
            let name = file.strip_prefix(&folder).expect("the file is in this folder");
            let path = format!("{place}{}", name.to_str().context("a file name is not UTF-8")?);
            writeln!(table, "    ({path:?}, include_bytes!({file:?})),")?;
        }
    }
    for (path, file) in built {
        writeln!(table, "    ({path:?}, include_bytes!({file:?})),")?;
    }
    table.push_str("]\n");
    Ok(fs::write(out, table)?)
}

/// Adds the files of a folder and its subfolders, except the output of Cargo and npm.
fn list(folder: &Path, files: &mut Vec<PathBuf>) -> Result<()> {
    let entries = fs::read_dir(folder).with_context(|| format!("list {}", folder.display()))?;
    for entry in entries {
        let path = entry?.path();
        if !path.is_dir() {
            files.push(path);
        } else if path.file_name().is_some_and(|name| name != "target" && name != "node_modules") {
            list(&path, files)?;
        }
    }
    Ok(())
}
