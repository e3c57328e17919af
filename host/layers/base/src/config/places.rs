//! The folders and files that a configuration gives to its frontend.

use std::path::{Path, PathBuf};

use super::earlier::{for_shell, has_data};
use super::secrets::Secrets;
use super::{Config, ConfigError, Key, Setting, Value, forms};

/// Checks that the value of a key for a folder or file has nothing left that a shell would remove.
pub(super) fn check_path(key: &Key, setting: &Setting) -> Result<(), ConfigError> {
    let Setting { value, source_name } = setting;
    let is_path = key.name.ends_with("_dir") || key.name.ends_with("_file");
    let advice = match key.name {
        "meta_dir" if value.is_empty() => Some("a frontend needs a directory; name one"),
        _ => is_path.then(|| forms::path_advice(value)).flatten(),
    };
    let Some(advice) = advice else { return Ok(()) };
    let mut message = format!("{} is '{value}', but {advice}", key.name);
    if has_data(Path::new(value)) {
        let folder = for_shell(Path::new(value));
        message += &format!(
            ". An earlier release has put data into {folder}: stop the frontend, and move that \
             directory to the path that you write, or the frontend starts without its data"
        );
    }
    Err(ConfigError { source_name: source_name.clone(), message, transient: false })
}

impl Config {
    /// Returns the settings from which this configuration was made.
    pub fn settings(&self) -> &super::Settings {
        &self.settings
    }

    /// Returns the values that seem to be secrets, and that no output may quote.
    pub fn secrets(&self) -> Secrets {
        Secrets::of_settings(&self.settings)
    }

    /// Returns the source of a key's value, such as `fe.conf:3`.
    pub fn source_of(&self, key: &str) -> &str {
        self.settings.get(key).map_or("defaults", |setting| &setting.source_name)
    }

    /// Returns the file with the receivers of requests and webhooks. Default: none.
    pub fn receivers_file(&self) -> Option<PathBuf> {
        Value::of(&self.settings, "receivers_file").path()
    }

    /// Returns the folders and files of the frontend itself, each with its name for messages.
    pub fn own_places(&self) -> Vec<(&'static str, PathBuf)> {
        let set = |path: &Path| Some(path.to_owned()).filter(|path| !path.as_os_str().is_empty());
        // The source of a setting from a file is the path and a line.
        let file = self.settings.values().find_map(|setting| {
            let (source, _line) = setting.source_name.rsplit_once(':')?;
            (source != "--set").then(|| PathBuf::from(source))
        });
        let places = [
            ("meta_dir", set(&self.meta_dir)),
            ("sys_log_dir", set(&self.sys_log_dir)),
            ("tls_dir", self.tls.dir.clone()),
            ("configuration file", file),
            ("pid_dir", set(&self.pid_dir).map(|folder| folder.join("fe.pid"))),
            ("root_password_file", self.root_password_file.clone()),
            ("storage_keys_file", self.storage_keys_file.clone()),
            ("engine_keys_file", self.engine_keys_file.clone()),
            ("lake_engines_file", self.lake_worker.engines_file.clone()),
            ("receivers_file", self.receivers_file()),
        ];
        places.into_iter().filter_map(|(name, path)| Some((name, path?))).collect()
    }
}
