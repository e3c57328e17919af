//! `quorate manual`: writes the manual pages and the completions for shells, from the same
//! definitions as `--help`. `xtask/package.sh` puts them into the packages.

use std::fs;
use std::path::PathBuf;

use anyhow::Context;
use clap::{Args, CommandFactory};
use clap_complete::Shell;

use super::{Arguments as Program, Exit};

/// The shells, and the files below `/usr/share` from which they load the completions of a program.
const COMPLETIONS: [(Shell, &str, &str); 3] = [
    (Shell::Bash, "bash-completion/completions", "quorate"),
    (Shell::Fish, "fish/vendor_completions.d", "quorate.fish"),
    (Shell::Zsh, "zsh/vendor-completions", "_quorate"),
];

#[derive(Args)]
pub struct Arguments {
    /// Directory to write into, with the structure of /usr/share
    folder: PathBuf,
}

pub fn run(arguments: &Arguments) -> Result<(), Exit> {
    let create = |folder: &str| {
        let path = arguments.folder.join(folder);
        fs::create_dir_all(&path).with_context(|| format!("cannot create {}", path.display()))?;
        anyhow::Ok(path)
    };
    clap_mangen::generate_to(Program::command(), create("man/man1")?)
        .context("cannot write the manual pages")?;
    for (shell, folder, name) in COMPLETIONS {
        let mut script = Vec::new();
        clap_complete::generate(shell, &mut Program::command(), "quorate", &mut script);
        let path = create(folder)?.join(name);
        fs::write(&path, script).with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}
