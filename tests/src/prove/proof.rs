//! Runs the parts of a proof and prints the result.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::{Args, ValueEnum};

use super::report::{self, Row};

/// The arguments that select parts of a proof and the folder for their data.
#[derive(Args)]
pub struct Selection<P: ValueEnum + Send + Sync + 'static> {
    /// Parts to measure; all by default
    #[arg(long, value_delimiter = ',')]
    only: Vec<P>,
    /// Folder for the data of the frontends
    #[arg(long, default_value = ".")]
    dir: PathBuf,
    /// Keep the data and the logs of the frontends
    #[arg(long)]
    keep: bool,
}

impl<P: ValueEnum + Send + Sync + 'static> Selection<P> {
    /// Runs the selected parts, each in its own folder, and prints the report. A part that cannot
    /// be measured becomes a failed row.
    ///
    /// # Errors
    /// If a folder cannot be created, or a row has failed.
    pub fn prove(&self, run: impl Fn(&P, &Path) -> Result<Vec<Row>>) -> Result<()> {
        let parts = if self.only.is_empty() { P::value_variants() } else { &self.only };
        let mut rows = Vec::new();
        for part in parts {
            let name =
                part.to_possible_value().map_or_else(String::new, |it| it.get_name().to_owned());
            let mut folder = tempfile::Builder::new();
            folder.prefix("quorate-prove").disable_cleanup(self.keep);
            // Catalogs refuse the location of a warehouse with the part `.`.
            let dir = folder.tempdir_in(self.dir.canonicalize()?)?;
            eprintln!("{name} in {}", dir.path().display());
            rows.extend(match catch_unwind(AssertUnwindSafe(|| run(part, dir.path()))) {
                Ok(Ok(rows)) => rows,
                Ok(Err(error)) => vec![Row::missing(&name, format!("{error:#}"))],
                Err(_panic) => vec![Row::missing(&name, "panic, see above")],
            });
        }
        report::print(&rows)
    }
}
