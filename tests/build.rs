//! Builds the modules that tests install, so that they are never older than their sources, and the
//! client of the system that the benchmark compares with. Also creates the folder of compiled
//! modules.

use std::fs;
use std::path::Path;

use anyhow::Context;
use xtask::{MODULES, SOURCES};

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
    // Frontends share compiled modules in this folder beside the program. It is emptied, because
    // the files are useless after a change of the modules. A running test may still write there.
    let programs = Path::new(&out).ancestors().nth(3).context("OUT_DIR is too short")?;
    let compiled = programs.join("compiled-modules");
    let _ = fs::remove_dir_all(&compiled);
    fs::create_dir_all(compiled)?;
    println!("cargo:rerun-if-changed=proto");
    let etcd = protox::compile(["etcd.proto"], ["proto"])?;
    tonic_prost_build::configure().build_server(false).compile_fds(etcd)?;
    Ok(())
}
