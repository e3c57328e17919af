//! The settings of a frontend, from a file, the environment and the command line.

use std::path::PathBuf;

use anyhow::{Context, bail};
use clap::Args;
use quorate::config::{self, Settings};

#[derive(Args)]
pub struct Source {
    /// Configuration file with lines of the form key = value
    #[arg(long, env = "QUORATE_CONF", value_name = "FILE")]
    conf: Option<PathBuf>,
    /// Set a configuration key; may be repeated
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
}

impl Source {
    /// Reads the settings. Returns them with warnings about the file.
    ///
    /// A later source overrides an earlier one: first the variables of StarRocks' start scripts,
    /// then the file, the `QUORATE_` variables, and `--set`.
    pub fn read(&self) -> anyhow::Result<(Settings, Vec<String>)> {
        let mut settings = config::from_scripts(std::env::vars());
        let mut warnings = Vec::new();
        if let Some(path) = &self.conf {
            let name = path.display().to_string();
            let text =
                std::fs::read_to_string(path).with_context(|| format!("cannot read {name}"))?;
            let (mut set, unknown) = config::parse(&name, &text)?;
            config::expand(&mut set, |name| std::env::var(name).ok())?;
            settings.extend(set);
            warnings = unknown;
        }
        settings.extend(config::from_environment(std::env::vars()));
        for flag in &self.settings {
            let (parsed, unknown) = config::parse("--set", flag)?;
            if let Some(unknown) = unknown.first() {
                bail!("{unknown}");
            }
            settings.extend(parsed);
        }
        Ok((settings, warnings))
    }
}
