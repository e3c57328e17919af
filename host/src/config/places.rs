//! The folders and files that a configuration gives to its frontend.

use std::path::{Path, PathBuf};

use super::Config;

impl Config {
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
        ];
        places.into_iter().filter_map(|(name, path)| Some((name, path?))).collect()
    }
}
