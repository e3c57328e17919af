//! The settings of a frontend, from a file, the environment and the command line.

use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use quorate::config::reader::{self, Entry};
use quorate::config::{self, Settings};

/// The variables with the folder of an installation, which only the start scripts set.
const HOMES: [&str; 2] = ["QUORATE_HOME", "STARROCKS_HOME"];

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
    /// Reads the settings. Returns them with warnings about the file and the variables.
    ///
    /// A later source overrides an earlier one: first the variables of StarRocks' start scripts,
    /// then the file, the `QUORATE_` variables, and `--set`.
    pub fn read(&self) -> anyhow::Result<(Settings, Vec<String>)> {
        let overrides = self.overrides()?;
        let mut settings = config::from_scripts(variables());
        let (mut warnings, mut unexplained) = (Vec::new(), variables().collect::<Vec<_>>());
        if let Some(path) = &self.conf {
            let name = path.display().to_string();
            let text = reader::read(path).with_context(|| format!("cannot read {name}"))?;
            let (mut set, unknown) = config::parse(&name, &text)?;
            warnings = unknown;
            // A variable that the file uses may have any name.
            unexplained.retain(|(name, _)| !text.contains(&format!("${{{name}}}")));
            let unusable = lines_for_scripts(&name, &text);
            set.retain(|_, setting| !unusable.contains(&setting.source_name));
            config::expand(&mut set, variable)?;
            if let (Some(meant), Some(earlier)) = (set.get("meta_dir"), self.earlier_meta_dir()) {
                config::check_meta_dir(meant, &earlier)?;
            }
            settings.extend(set);
        }
        warnings.extend(config::check_environment(&unexplained)?);
        settings.extend(overrides);
        Ok((settings, warnings))
    }

    /// Returns the data directory of the frontend to stop. That may be one of an earlier release,
    /// which runs with a file that this release refuses or reads differently.
    pub fn meta_dir_in_use(&self) -> anyhow::Result<PathBuf> {
        let runs = |dir: &PathBuf| quorate::server::user(dir).is_ok_and(|user| user.is_some());
        match self.read() {
            Ok((settings, _)) => Ok(config::text(&settings, "meta_dir").into()),
            Err(error) => {
                let named =
                    self.overrides()?.remove("meta_dir").map(|set| PathBuf::from(set.value));
                named.or_else(|| self.earlier_meta_dir()).filter(runs).ok_or(error)
            }
        }
    }

    /// Returns the settings of the variables and options.
    fn overrides(&self) -> anyhow::Result<Settings> {
        let mut settings = config::from_environment(variables());
        for option in &self.settings {
            let (key, setting) = config::parse_option(option)?;
            settings.insert(key, setting);
        }
        Ok(settings)
    }

    /// Returns the folder with data that earlier releases have taken from the file.
    fn earlier_meta_dir(&self) -> Option<PathBuf> {
        if self.overrides().ok()?.contains_key("meta_dir") {
            return None;
        }
        // They refused other encodings, and a byte order mark.
        let text = std::fs::read_to_string(self.conf.as_ref()?).ok()?;
        config::earlier_meta_dir(&text, variable).filter(|_| !text.starts_with('\u{feff}'))
    }
}

/// Returns the lines, as `file:number`, that put `LOG_DIR` or `PID_DIR` into the home of an
/// installation, if the program runs without the scripts that name this home.
fn lines_for_scripts(file: &str, text: &str) -> Vec<String> {
    let line = |(number, entry): (usize, Entry)| {
        let Entry::Pair(name, value) = entry else { return None };
        let is_unset =
            |home: &&str| variable(home).is_none() && value.text.contains(&format!("${{{home}}}"));
        let is_unusable =
            ["LOG_DIR", "PID_DIR"].contains(&name.as_str()) && HOMES.iter().any(is_unset);
        is_unusable.then(|| format!("{file}:{number}"))
    };
    reader::entries(text).into_iter().filter_map(line).collect()
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Returns the variables of this process. `std::env::vars` would panic if one is not UTF-8.
fn variables() -> impl Iterator<Item = (String, String)> {
    let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
    std::env::vars_os().map(move |(name, value)| (text(name), text(value)))
}
