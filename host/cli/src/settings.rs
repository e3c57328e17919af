//! The settings of a frontend, from a file, the environment and the command line.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use clap::Args;
use quorate::config::reader::{self, Entry};
use quorate::config::{self, Setting, Settings};

/// The variables with the folder of an installation, which only the start scripts set.
pub const HOMES: [&str; 2] = ["QUORATE_HOME", "STARROCKS_HOME"];
/// The names in a file that StarRocks' start scripts turn into variables.
const FOLDERS: [&str; 2] = ["LOG_DIR", "PID_DIR"];

#[derive(Args, Clone)]
pub struct Source {
    /// Configuration file with lines of the form key = value
    #[arg(long, env = "QUORATE_CONF", value_name = "FILE")]
    pub conf: Option<PathBuf>,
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
            let text = self.text(path)?;
            let (mut set, unknown) = config::parse(&name, &text)?;
            warnings = unknown;
            // A variable that the file uses may have any name.
            unexplained.retain(|(name, _)| !text.contains(&format!("${{{name}}}")));
            let unusable = lines_for_scripts(&name, &text);
            set.retain(|_, setting| !unusable.contains(&setting.source_name));
            let folders = folders(&text);
            config::expand(&mut set, |name| variable_beside(&folders, name))?;
            if let Some(meant) = set.get("meta_dir")
                && !overrides.contains_key("meta_dir")
            {
                let remarked = || config::remarked_meta_dir(Path::new(&meant.value));
                if let Some(earlier) = self.earlier_meta_dir().or_else(remarked) {
                    config::check_meta_dir(meant, &earlier)?;
                }
            }
            settings.extend(set);
        }
        settings.extend(overrides);
        warnings.extend(config::check_environment(&unexplained, &settings)?);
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

    /// Returns the text of the file. Mending a refused file can change its `meta_dir`, so the error
    /// names the folder that has the data.
    fn text(&self, file: &Path) -> anyhow::Result<String> {
        let text = reader::read(file);
        if let Err(error) = &text
            && error.kind() == ErrorKind::InvalidData
            && let Some(folder) = self.earlier_meta_dir()
        {
            bail!(
                "cannot read {}: {error}. An earlier release has put data into {folder:?}: let \
                 meta_dir name that folder, or move it",
                file.display()
            );
        }
        text.with_context(|| format!("cannot read {}", file.display()))
    }

    /// Returns the settings of the variables and options.
    fn overrides(&self) -> anyhow::Result<Settings> {
        let mut settings = config::from_environment(variables());
        // As in a file, names of StarRocks' start scripts such as JAVA_OPTS are passed over.
        let is_of_scripts = |option: &str| {
            let parsed = config::parse("--set", option);
            option.split_once('=').is_some_and(|(name, _)| !name.contains(char::is_lowercase))
                && parsed.is_ok_and(|(set, warnings)| set.is_empty() && warnings.is_empty())
        };
        for option in self.settings.iter().filter(|option| !is_of_scripts(option)) {
            let (key, setting) = config::parse_option(option)?;
            if !config::is_unset(&key, &setting.value) {
                settings.insert(key, setting);
            }
        }
        Ok(settings)
    }

    /// Returns the folder with data that earlier releases have taken from the file.
    fn earlier_meta_dir(&self) -> Option<PathBuf> {
        if self.overrides().ok()?.contains_key("meta_dir") {
            return None;
        }
        // A pipe cannot be read again.
        let file = self.conf.as_ref().filter(|path| path.is_file())?;
        // They refused other encodings, and a byte order mark.
        let text = std::fs::read_to_string(file).ok()?;
        let folders = folders(&text);
        let found = config::earlier_meta_dir(&text, |name| variable_beside(&folders, name));
        found.filter(|_| !text.starts_with('\u{feff}'))
    }
}

/// Returns the values of `LOG_DIR` and `PID_DIR` in a file, which its other lines may use as
/// variables. Without the start scripts, a variable of the same name wins.
fn folders(text: &str) -> Settings {
    let mut folders = Settings::new();
    for (_, entry) in reader::entries(text) {
        let Entry::Pair(name, value) = entry else { continue };
        let needs_variable = value.text.contains(&format!("${{{name}}}"));
        let variable_wins = needs_variable || (!has_home() && variable(&name).is_some());
        if !FOLDERS.contains(&name.as_str()) || variable_wins {
            continue;
        }
        let setting = Setting { value: value.text, source_name: String::new() };
        let mut one = Settings::from([(name, setting)]);
        if config::expand(&mut one, |name| variable_beside(&folders, name)).is_ok() {
            folders.extend(one);
        }
    }
    folders
}

fn variable_beside(folders: &Settings, name: &str) -> Option<String> {
    folders.get(name).map(|setting| setting.value.clone()).or_else(|| variable(name))
}

fn has_home() -> bool {
    HOMES.into_iter().any(|home| variable(home).is_some())
}

/// Returns the lines, as `file:number`, whose `LOG_DIR` or `PID_DIR` needs a variable that is not
/// set, if the program runs without the scripts for which these lines are meant.
fn lines_for_scripts(file: &str, text: &str) -> Vec<String> {
    let folders = folders(text);
    let line = |(number, entry): (usize, Entry)| {
        let Entry::Pair(name, value) = entry else { return None };
        let is_unset = |after_sign: &str| {
            let mut words = after_sign.trim_start_matches('{').split(['}', '/']);
            let used = words.next().unwrap_or_default();
            variable_beside(&folders, used).is_none() && (HOMES.contains(&used) || !has_home())
        };
        let mut used = value.text.split("${").skip(1).chain(value.text.strip_prefix('$'));
        let is_unusable = FOLDERS.contains(&name.as_str()) && used.any(is_unset);
        is_unusable.then(|| format!("{file}:{number}"))
    };
    reader::entries(text).into_iter().filter_map(line).collect()
}

/// Returns a variable of this process, if it is set to a text.
pub fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Returns the variables of this process. `std::env::vars` would panic if one is not UTF-8.
pub fn variables() -> impl Iterator<Item = (String, String)> {
    let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
    std::env::vars_os().map(move |(name, value)| (text(name), text(value)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_option_does_not_put_the_default_in_the_place_of_a_value() {
        let options = ["lake_worker=false", "lake_worker=", "rest_port=8181", "rest_port="];
        let source = Source { conf: None, settings: options.map(String::from).to_vec() };
        let settings = source.overrides().expect("the options are valid");
        assert_eq!(
            ["lake_worker", "rest_port"].map(|key| config::text(&settings, key)),
            ["false", ""]
        );
    }
}
