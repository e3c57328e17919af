//! Causes faults under write load and counts errors.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::Args;
use quorate_tests::endurance::run;

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    run: run::Options,
    /// Folder for the data of the frontends
    #[arg(long, default_value = ".")]
    dir: PathBuf,
}

pub fn run(Arguments { run: options, dir }: Arguments) -> Result<()> {
    let mut folder = tempfile::Builder::new();
    let dir = folder.prefix("quorate-endurance").disable_cleanup(true).tempdir_in(dir)?;
    let report = run::run(dir.path(), &options)?;
    println!("{:<22} {:>6}  longest time without writes", "fault", "count");
    for (kind, (count, longest)) in &report.faults {
        println!("{kind:<22} {count:>6}  {:>6} ms", longest.as_millis());
    }
    println!("{:<12}{:>9.0}s", "duration", report.elapsed.as_secs_f64());
    print!("{}", report.verdict);
    let (lsn, digest) = &report.position;
    println!("digest {digest} at LSN {lsn} on all three frontends; seed {}", options.seed);
    ensure!(report.verdict.is_clean(), "data and logs are kept in {}", dir.path().display());
    Ok(std::fs::remove_dir_all(dir.path())?)
}
