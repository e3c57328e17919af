//! The configuration in force: the frontend's own configuration, overridden by replicated settings.
//!
//! `ADMIN SET FRONTEND CONFIG` writes a replicated setting with the name of the key. Every frontend
//! applies the replicated settings on top of its own configuration, at start and whenever they
//! change. An empty value restores the frontend's own value. Only keys of [`Scope::Running`] can be
//! overridden. All other keys keep the value that they had at start.

use std::sync::Arc;

use tokio::sync::watch;

use crate::config::keys::{self, Key, Kind, Scope};
use crate::config::{Config, ConfigError, Setting};

/// The name of the source in messages about replicated settings.
const SOURCE: &str = "ADMIN SET FRONTEND CONFIG";

/// The reason why a value cannot be set at run time.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SetError {
    /// There is no key of this name.
    #[error("Config '{0}' does not exist or is not mutable")]
    Unknown(String),
    /// The key is only read at start.
    #[error(
        "Config '{0}' does not exist or is not mutable; it is only read at start: change it \
         in the fe.conf of each frontend and restart the frontend"
    )]
    Fixed(&'static str),
    /// The value is not valid for the key.
    #[error("Set config failed: {0}")]
    Wrong(String),
}

/// The configuration in force. Clones share the same configuration.
#[derive(Debug, Clone)]
pub struct DynamicConfig {
    own: Arc<Config>,
    current: Arc<watch::Sender<Arc<Config>>>,
}

impl DynamicConfig {
    /// Creates the configuration of a frontend without replicated settings.
    pub fn new(own: Config) -> Self {
        let own = Arc::new(own);
        let current = Arc::new(watch::Sender::new(Arc::clone(&own)));
        Self { own, current }
    }

    /// Returns the configuration in force now.
    pub fn get(&self) -> Arc<Config> {
        Arc::clone(&self.current.borrow())
    }

    /// Returns a receiver of the configuration in force, which is notified of each change.
    pub fn subscribe(&self) -> watch::Receiver<Arc<Config>> {
        self.current.subscribe()
    }

    /// Replaces the replicated settings that override the frontend's own configuration. Returns an
    /// error for each value that this frontend cannot use, which a frontend of another version may
    /// have set. For these keys the frontend's own value stays in force.
    pub fn overlay(&self, replicated: &[(String, String)]) -> Vec<ConfigError> {
        let (next, unusable) = self.own.overlaid(replicated);
        self.current.send_if_modified(|current| {
            let changed = current.settings != next.settings;
            if changed {
                *current = Arc::new(next);
            }
            changed
        });
        unusable
    }
}

impl Config {
    /// Checks that a value can be set at run time for the key with this name or alias, and returns
    /// the key. An empty value restores each frontend's own value.
    ///
    /// # Errors
    /// See [`SetError`].
    pub fn check_set(&self, name: &str, value: &str) -> Result<&'static Key, SetError> {
        let key = keys::lookup(&name.trim().to_ascii_lowercase());
        let key = key.ok_or_else(|| SetError::Unknown(name.to_owned()))?;
        let value: &str = &key.normal(value);
        match key.scope {
            Scope::Start => Err(SetError::Fixed(key.name)),
            Scope::Cluster if key.kind == Kind::Flag && value != "true" && value != "false" => {
                Err(SetError::Wrong(format!("{} must be true or false, not '{value}'", key.name)))
            }
            Scope::Cluster => Ok(key),
            Scope::Running if value.is_empty() => Ok(key),
            Scope::Running => match self.with(key, value) {
                Ok(_) => Ok(key),
                Err(error) => Err(SetError::Wrong(error.message)),
            },
        }
    }

    /// Returns whether somebody has given the key with this name a value.
    pub fn is_set(&self, name: &str) -> bool {
        self.settings.contains_key(name)
    }

    /// Returns the value of a key that is in force on this frontend.
    pub fn shown(&self, key: &Key) -> String {
        match key.name {
            "frontend_address" => self.frontend_address.clone(),
            "stop_delay_seconds" => self.stop_delay.0.as_secs().to_string(),
            "qe_slow_log_ms" => self.slow_log_ms().to_string(),
            "sys_log_format" if !self.is_log_json() => key.default.to_owned(),
            "election_profile" => format!("{:?}", self.election_profile).to_ascii_lowercase(),
            name => match self.settings.get(name) {
                Some(setting) => super::secrets::shown(name, &setting.value).to_owned(),
                None => key.default.to_owned(),
            },
        }
    }

    /// Returns a copy of this configuration with another value for a key of [`Scope::Running`].
    fn with(&self, key: &Key, value: &str) -> Result<Self, ConfigError> {
        let setting =
            |value: &str| Setting { value: value.to_owned(), source_name: SOURCE.to_owned() };
        let mut settings = self.settings.clone();
        settings.insert(key.name.to_owned(), setting(value));
        // Validate only the keys that may change, because validating others could resolve host
        // names. The two fixed addresses keep the validation from choosing an address.
        let mut running = settings.clone();
        running.retain(|name, _| keys::find(name).scope == Scope::Running);
        for name in ["bind_address", "frontend_address"] {
            running.insert(name.to_owned(), setting("127.0.0.1"));
        }
        let mut next = self.clone();
        next.take_over(Self::from_settings(&running)?);
        next.settings = settings;
        let wrong = next.ignored_values().into_iter().find(|it| it.source_name == SOURCE);
        wrong.map_or(Ok(next), Err)
    }

    fn overlaid(&self, replicated: &[(String, String)]) -> (Self, Vec<ConfigError>) {
        let (mut next, mut unusable) = (self.clone(), Vec::new());
        for (name, value) in replicated {
            let key = keys::lookup(name).filter(|key| key.scope == Scope::Running);
            let Some(key) = key.filter(|_| !value.is_empty()) else { continue };
            match next.with(key, value) {
                Ok(changed) => next = changed,
                Err(error) => unusable.push(error),
            }
        }
        (next, unusable)
    }

    /// Copies the fields that may change at run time, and no others.
    fn take_over(&mut self, changed: Self) {
        let Self { qe_max_connection, query_mem_limit, sys_log_level, .. } = changed;
        (self.qe_max_connection, self.query_mem_limit) = (qe_max_connection, query_mem_limit);
        self.sys_log_level = sys_log_level;
        self.snapshots = changed.snapshots;
        self.backups = changed.backups;
        self.min_free_disk_bytes = changed.min_free_disk_bytes;
        self.max_clock_delta = changed.max_clock_delta;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::config::{KEYS, Settings};
    use crate::testing::settings;

    fn own(pairs: &[(&str, &str)]) -> Config {
        Config::from_settings(&settings(pairs)).unwrap()
    }

    fn set(live: &DynamicConfig, pairs: &[(&str, &str)]) -> Vec<ConfigError> {
        let pairs: Vec<_> =
            pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        live.overlay(&pairs)
    }

    #[test]
    fn what_cannot_be_set_is_refused_with_its_reason() {
        let config = own(&[]);
        assert_eq!(
            config.check_set("no_such_key", "1").unwrap_err().to_string(),
            "Config 'no_such_key' does not exist or is not mutable"
        );
        let fixed = config.check_set("http_port", "8031").unwrap_err();
        assert!(fixed.to_string().contains("does not exist or is not mutable"), "{fixed}");
        assert!(fixed.to_string().contains("fe.conf"), "{fixed}");
        for (name, value) in [
            ("qe_max_connection", "0"),
            ("qe_max_connection", "many"),
            ("query_mem_limit", "-1"),
            ("qe_slow_log_ms", "long"),
            ("login_without_majority_seconds", "-1"),
            ("sys_log_level", "quorate=loud"),
            ("max_bdbje_clock_delta_ms", "5s"),
            ("allow_colocated", "yes"),
            ("allow_colocated", ""),
        ] {
            let refused = config.check_set(name, value).unwrap_err();
            assert!(matches!(refused, SetError::Wrong(_)), "{name} = {value}: {refused}");
            assert!(refused.to_string().contains(name), "{refused}");
        }
        assert_eq!(config.check_set("allow_colocated", "true").unwrap().name, "allow_colocated");
        let by_alias = config.check_set("max_clock_delta_ms", "1000").unwrap();
        assert_eq!(by_alias.name, "max_bdbje_clock_delta_ms");
    }

    #[test]
    fn a_wrong_value_of_a_key_that_was_once_ignored_stops_nothing() {
        let config = own(&[("qe_slow_log_ms", "long"), ("sys_log_format", "xml")]);
        assert_eq!(config.ignored_values().len(), 2);
        let shown =
            |name| config.shown(crate::config::KEYS.iter().find(|it| it.name == name).unwrap());
        assert_eq!(["qe_slow_log_ms", "sys_log_format"].map(shown), ["1000", "plaintext"]);
        assert_eq!(config.slow_request_ms(), 1000);
        assert!(config.check_set("qe_max_connection", "9").is_ok());
    }

    #[test]
    fn an_unusable_or_fixed_setting_leaves_the_frontends_own_value() {
        let live = DynamicConfig::new(own(&[("http_port", "8031"), ("query_mem_limit", "1000")]));
        let unusable =
            set(&live, &[("http_port", "1"), ("query_mem_limit", "lots"), ("from_later", "x")]);
        assert_eq!(unusable.len(), 1);
        assert!(unusable[0].message.contains("query_mem_limit"), "{}", unusable[0]);
        assert_eq!((live.get().http_port, live.get().query_mem_limit), (8031, 1000));
    }

    #[test]
    fn a_setting_goes_before_the_frontends_own_value_until_it_is_given_back() {
        let live = DynamicConfig::new(own(&[("qe_max_connection", "7")]));
        let mut seen = live.subscribe();
        set(&live, &[("qe_max_connection", "9")]);
        assert_eq!(seen.borrow_and_update().qe_max_connection, 9);
        set(&live, &[("qe_max_connection", "9")]);
        assert!(!seen.has_changed().unwrap(), "the same again is no change");
        set(&live, &[("qe_max_connection", "")]);
        assert_eq!(live.get().qe_max_connection, 7);
    }

    #[test]
    fn every_key_that_may_change_while_running_does() {
        for key in KEYS.iter().filter(|key| key.scope == Scope::Running) {
            let live = DynamicConfig::new(own(&[]));
            let value = match key.name {
                "sys_log_level" => "debug",
                "backup_location" => "file:///backups",
                "console_rows" => "false",
                "allowed_origins" => "https://app.test",
                _ => "1234567",
            };
            assert_eq!(set(&live, &[(key.name, value)]), []);
            let (before, after) = (own(&[]), live.get());
            assert_eq!(after.shown(key), value);
            let without = |config: &Config| {
                let settings = Settings::new();
                let derived = (config.login_without_majority(), config.console_rows());
                let of_apps = (config.allows_origin(value), config.max_event_streams());
                let (visitors, slow) = (config.visitor_limits(), config.slow_request_ms());
                format!(
                    "{:?} {derived:?} {of_apps:?} {visitors:?} {slow}",
                    Config { settings, ..config.clone() }
                )
            };
            assert_ne!(without(&before), without(&after), "{} has no effect", key.name);
        }
    }

    #[test]
    fn what_depends_on_other_keys_is_shown_as_it_is_in_force() {
        let config = own(&[("bind_address", "10.1.2.3")]);
        let shown = |name| config.shown(keys::lookup(name).unwrap());
        assert_eq!(shown("frontend_address"), "10.1.2.3");
        assert_eq!(shown("election_profile"), "lan");
        assert_eq!(shown("http_port"), "8030");
    }
}
