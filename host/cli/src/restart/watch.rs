//! Repeats the checks of a start when a file of the settings changes. So `quorate status` tells of
//! a mistake while the frontend still runs, and not only when a crash has made it start again.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::ensure;
use quorate::config::{Config, has_data};
use quorate::server::Local;

use crate::start::{self, Arguments};

/// Pause between two looks at the files.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);

/// The inode of a file and the time of its last change, which covers its rights too.
type FileVersion = (u64, i64, i64);

/// The task that tells whether this frontend could start again with its settings.
pub struct SettingsWatch {
    arguments: Arguments,
    /// The last configuration that has passed the checks. It names the files to look at.
    config: Config,
    /// The versions of these files before the last check.
    versions: Vec<FileVersion>,
    obstacle: Option<String>,
}

impl SettingsWatch {
    pub fn new(arguments: &Arguments, config: &Config) -> Self {
        let versions = file_versions(arguments, config);
        Self { arguments: arguments.clone(), config: config.clone(), versions, obstacle: None }
    }

    /// Keeps the frontend's report current. Never returns.
    pub async fn run(mut self, frontend: Local) {
        // A pipe cannot be read again.
        if self.arguments.source.conf.as_ref().is_some_and(|file| !file.is_file()) {
            std::future::pending::<()>().await;
        }
        loop {
            tokio::time::sleep(LOOK_INTERVAL).await;
            let has_password = frontend.has_root_password();
            let looked = tokio::task::spawn_blocking(move || self.look(has_password)).await;
            self = looked.expect("the checks of a start do not panic");
            frontend.set_restart_obstacle(self.obstacle.clone());
        }
    }

    fn look(mut self, has_password: bool) -> Self {
        // An obstacle can lie in a file that only the refused settings name, so it is tried again.
        let versions = file_versions(&self.arguments, &self.config);
        if versions == self.versions && self.obstacle.is_none() {
            return self;
        }
        self.versions = versions;

        let error = self.check(has_password).err();
        let obstacle = error.map(|error| self.config.secrets().hide(&format!("{error:#}")));
        if let Some(reason) = &obstacle
            && obstacle != self.obstacle
        {
            tracing::warn!("this frontend could not start again: {reason}");
        }
        Self { obstacle, ..self }
    }

    fn check(&mut self, has_password: bool) -> anyhow::Result<()> {
        let checked = start::check(&self.arguments, Some(has_password));
        let (config, _) = checked.map_err(|exit| exit.error)?;
        let meta_dir = config.meta_dir.display();
        ensure!(has_data(&config.meta_dir), "meta_dir would be {meta_dir}, which has no data");
        self.config = config;
        Ok(())
    }
}

/// Leaves out folders: the frontend watches `tls_dir` itself, and keeps changing the others.
fn file_versions(arguments: &Arguments, config: &Config) -> Vec<FileVersion> {
    let named = config.own_places().into_iter().map(|(_, path)| path);
    let paths: Vec<PathBuf> = named.chain(arguments.source.conf.clone()).collect();
    let files = paths.iter().filter_map(|path| path.metadata().ok()).filter(|it| it.is_file());
    files.map(|file| (file.ino(), file.ctime(), file.ctime_nsec())).collect()
}
