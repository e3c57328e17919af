//! The schedule of backups.

use std::time::Duration;

use super::secrets::Secrets;
use super::{ConfigError, Settings, Value};

/// The beginnings of the URLs of folders.
const SCHEMES: [&str; 8] =
    ["file:///", "s3://", "s3a://", "s3n://", "gs://", "az://", "abfs://", "abfss://"];

/// The place, the frequency and the number of the backups that the cluster takes by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupConfig {
    /// The URL of the folder. Default: none, so that no backups are taken.
    pub location: Option<String>,
    /// The time from one backup to the next. Default one hour; zero for no backups.
    pub interval: Duration,
    /// The number of backups to keep. Default 48; 0 for all.
    pub keep: usize,
}

impl BackupConfig {
    pub(super) fn parse(settings: &Settings) -> Result<Self, ConfigError> {
        let get = |key| Value::of(settings, key);
        let location = Some(get("backup_location").text()).filter(|url| !url.is_empty());
        let is_known = |url: &str| {
            let url = url.to_ascii_lowercase();
            SCHEMES.iter().any(|scheme| url.len() > scheme.len() && url.starts_with(scheme))
        };
        if !location.is_none_or(is_known) {
            let expected =
                "the URL of a location: s3://.., gs://.., az://.., abfss://.. or file:///..";
            return Err(get("backup_location").wrong(expected));
        }
        // The state records this URL, and users can read it there.
        if location.is_some_and(|url| Secrets::default().hide(url) != url) {
            let message = "backup_location has a password or signature; put keys into \
                           storage_keys_file";
            return Err(get("backup_location").refused(message.to_owned(), false));
        }
        let seconds: u32 = get("backup_interval_seconds").parsed("a number of seconds")?;
        Ok(Self {
            location: location.map(str::to_owned),
            interval: Duration::from_secs(seconds.into()),
            keep: get("backup_keep").parsed("a number of backups")?,
        })
    }

    /// Returns the URL of the folder if backups are to be taken.
    pub fn folder(&self) -> Option<&str> {
        self.location.as_deref().filter(|_| !self.interval.is_zero())
    }
}
