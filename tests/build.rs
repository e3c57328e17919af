//! Builds the modules that tests install, so that they are never older than their sources, and the
//! client of the system that the benchmark compares with. Also creates the folder of compiled
//! modules.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use xtask::{MODULES, SOURCES};

/// The time after which a compiled module is removed.
const COMPILED_AGE_MAX: Duration = Duration::from_hours(24);

fn main() -> anyhow::Result<()> {
    let root = xtask::workspace();
    for source in SOURCES {
        println!("cargo:rerun-if-changed={}", root.join(source).display());
    }
    let out = std::env::var("OUT_DIR")?;
    for module in MODULES {
        let path = xtask::build_module(&module, Path::new(&out))?;
        let variant = module.variant.map(|version| format!("_{}", version.replace('.', "_")));
        let name = format!("{}{}", module.name.replace('-', "_"), variant.unwrap_or_default());
        println!("cargo:rustc-env=MODULE_{}={}", name.to_uppercase(), path.display());
    }
    // Frontends share compiled modules in this folder beside the program. Each change of a module
    // leaves useless files, but those for the catalogs of earlier releases save minutes.
    let programs = Path::new(&out).ancestors().nth(3).context("OUT_DIR is too short")?;
    let compiled = programs.join("compiled-modules");
    fs::create_dir_all(&compiled)?;
    for file in fs::read_dir(compiled)?.flatten() {
        let written = file.metadata().and_then(|file| file.modified());
        if written.is_ok_and(|at| at.elapsed().is_ok_and(|age| age > COMPILED_AGE_MAX)) {
            // Another build may have removed the file.
            let _ = fs::remove_file(file.path());
        }
    }
    println!("cargo:rerun-if-changed=proto");
    let etcd = protox::compile(["etcd.proto"], ["proto"])?;
    tonic_prost_build::configure().build_server(false).compile_fds(etcd)?;
    Ok(())
}
