//! `quorate precompile`: writes a copy of the program that has the machine code of its catalog. The
//! packages and the image contain such a copy.

use std::path::PathBuf;
use std::{env, fs};

use anyhow::Context;
use clap::Args;
use quorate::wasm::{Runtime, RuntimeOptions, attach_artefacts};

use super::CATALOG;
use crate::Exit;

#[derive(Args)]
pub struct Arguments {
    /// File to write the program to; it must not exist
    file: PathBuf,
    /// Leave out the single functions, with which a changed catalog is compiled sooner
    #[arg(long)]
    small: bool,
}

pub fn run(Arguments { file, small }: &Arguments) -> Result<(), Exit> {
    if file.exists() {
        return Err(Exit::usage(anyhow::anyhow!("{} exists; name a new file", file.display())));
    }
    let artefacts = tempfile::tempdir().context("cannot create a temporary directory")?;
    let runtime = Runtime::new(RuntimeOptions { read_slots: 1 })?;
    runtime.with_artefact_directory(artefacts.path()).load(CATALOG)?;
    for entry in fs::read_dir(artefacts.path())? {
        let path = entry?.path();
        if *small && path.extension().is_some_and(|it| it == "functions") {
            fs::remove_file(path)?;
        }
    }
    let copied = env::current_exe().and_then(|program| fs::copy(program, file));
    let written = copied.and_then(|_| attach_artefacts(artefacts.path(), file));
    Ok(written.with_context(|| format!("cannot write {}", file.display()))?)
}
