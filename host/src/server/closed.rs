//! Keeps a frontend closed and encrypted, unless `insecure` is set.
//!
//! A founding generates what the cluster lacks for that, and a join brings it. An existing cluster
//! gets nothing by itself, because its clients would not know the password or the CA. Its frontends
//! refuse to start instead.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use super::preflight::{stored, stored_peers};
use super::{StartError, StartOptions};
use crate::config::{Config, ConfigError, Port, TlsMode, encoding, has_data};
use crate::security::{
    ClusterSecrets, JOIN_SECRET, JoinSecret, ROOT_PASSWORD, Tls, helper_id_of_token, issue,
    issuing_ca_file,
};
use crate::state_machine::StateSummary;
use crate::storage::{DirectoryError, Note, Notes, StateDirectories, StateStore};

/// Number of random bytes of a generated password.
const PASSWORD_BYTES: usize = 16;
/// The rights of the join secret beside the configuration.
const SECRET_MODE: u32 = 0o600;
/// The end of each refusal of an existing cluster.
const REMEDY: &str = "Nothing was changed. Set insecure = true to go on as before, and then close \
                      the cluster by the steps of docs/operate/secure.md";

/// Returns whether the last start on a data directory was one without `insecure`.
pub fn is_closed(meta_dir: &Path) -> bool {
    meta_dir.join(Note::Closed.file()).exists()
}

/// Checks that a start would refuse no clients or frontends that the last one has served. Changes
/// no file. `has_password` tells whether `root` has or gets one, if the caller knows that better
/// than the data directory. Blocks.
///
/// # Errors
/// If the start needs `insecure`.
pub fn check_closed(config: &Config, has_password: Option<bool>) -> Result<(), ConfigError> {
    if config.is_insecure() {
        return Ok(());
    }
    let is_weak = |port: &Port| match config.tls.chosen(*port) {
        Some(TlsMode::Off) => true,
        Some(TlsMode::Prefer) => *port == Port::EditLog,
        Some(TlsMode::Require) | None => false,
    };
    if let Some(port) = Port::ALL.into_iter().find(is_weak) {
        let message = format!(
            "tls permits clear text at {}, which needs insecure = true; set that, or remove tls",
            port.key()
        );
        return Err(refusal(config.source_of("tls"), message));
    }

    let meta_dir = &config.meta_dir;
    if !has_data(meta_dir) || is_closed(meta_dir) || is_restored(meta_dir) {
        return Ok(());
    }
    let mut reasons = Vec::new();
    let has_password = has_password.unwrap_or_else(|| !is_open(meta_dir));
    if !has_password && config.root_password_file.is_none() {
        reasons.push("root has no password");
    }
    reasons.extend(clear_text(config));
    if reasons.is_empty() {
        return Ok(());
    }
    let reasons = reasons.join(", and ");
    let message = format!("this frontend would refuse its clients, because {reasons}. {REMEDY}");
    Err(refusal("insecure", message))
}

/// Returns why others may have called this frontend in clear text so far.
fn clear_text(config: &Config) -> Option<&'static str> {
    let has_remote_clients = !config.connecting(Port::Http).networks().is_empty();
    // The check of the files reports those that cannot be loaded.
    if !Tls::new(config).ok()?.is_complete() {
        let is_called = has_remote_clients || !stored_peers(&config.meta_dir).is_empty();
        return is_called.then_some("it has no certificate for TLS");
    }

    // An operator who has taken `insecure` away knows that clients need TLS.
    let mut ports =
        Port::ALL.into_iter().filter(|it| *it != Port::Rest || config.rest_port.is_some());
    let admitted_plain = ports.any(|port| config.tls.mode(port) != TlsMode::Require);
    (has_remote_clients && admitted_plain && !config.has_run_knowing("insecure")).then_some(
        "other machines could connect without TLS so far (if none does, set tls = require)",
    )
}

/// Returns whether a restore has made a data directory, on which no frontend has run since.
fn is_restored(meta_dir: &Path) -> bool {
    stored(&meta_dir.join("identity"), "generation").is_some_and(|generation| generation != "1")
        && !meta_dir.join(Note::Host.file()).exists()
        && stored_peers(meta_dir).is_empty()
}

/// Returns whether the stored state is that of a cluster whose `root` has no password.
fn is_open(meta_dir: &Path) -> bool {
    let state = StateDirectories::peek(&meta_dir.join("state"));
    let summary = state.and_then(|state| StateSummary::read(state.view()).ok());
    summary.is_some_and(|summary| summary.cluster.is_some() && summary.is_open().unwrap_or(false))
}

fn refusal(source_name: &str, message: String) -> ConfigError {
    ConfigError { source_name: source_name.to_owned(), message, transient: false }
}

/// The steps of a start that give a frontend the secrets of its cluster. They do nothing with
/// `insecure`. All of them block.
pub(super) struct Closing<'a> {
    pub options: &'a StartOptions,
    pub tls: &'a Tls,
}

impl Closing<'_> {
    /// Returns the text that this frontend shows when it joins, and lets it trust the helpers that
    /// know the secret behind that text.
    pub fn prepare_join(&self) -> Result<Option<String>, ConfigError> {
        let (config, token) = (&self.options.config, &self.options.join_token);
        if config.is_insecure() || config.members.is_set() {
            return Ok(token.clone());
        }
        let (shown, helper_id) = match token.as_deref().map(str::trim).unwrap_or_default() {
            "" => match self.copied_secret()? {
                Some(secret) => (Some(secret.text().to_owned()), secret.helper_id().ok()),
                None => (None, None),
            },
            token => (Some(token.to_owned()), helper_id_of_token(token).map(str::to_owned)),
        };

        if let Some(helper_id) = helper_id {
            self.tls.trust_helpers(&helper_id);
        } else if self.tls.mode(Port::EditLog) == TlsMode::Off {
            let message = format!(
                "this frontend cannot tell its cluster from a stranger: copy {JOIN_SECRET} from a \
                 frontend of the cluster beside this one's fe.conf, or start it with the whole \
                 --join-token that ALTER SYSTEM ADD has returned. If the cluster has certificates \
                 of its own, set tls_dir. If it has no TLS, set insecure = true"
            );
            return Err(refusal("--helper", message));
        }
        Ok(shown)
    }

    /// Keeps the secrets that a join has brought.
    pub fn after_join(&self, secrets: &ClusterSecrets) -> Result<(), StartError> {
        if self.options.config.is_insecure() {
            return Ok(());
        }
        self.store(secrets)?;
        self.finish()
    }

    /// Generates the secrets of a new cluster, and tells where they are.
    pub fn found(&self, tell: &dyn Fn(&str)) -> Result<(), StartError> {
        if self.options.config.is_insecure() {
            return Ok(());
        }
        self.check_first()?;
        self.generate(true, tell)?;
        self.finish()
    }

    /// Refuses a founding if the join secret beside the configuration shows that a cluster exists.
    fn check_first(&self) -> Result<(), ConfigError> {
        let config = &self.options.config;
        let Some(file) = self.copied_file().filter(|file| file.exists()) else { return Ok(()) };
        // A founding that was interrupted has stored its own secret before it wrote the copy.
        if config.members.is_set() || config.tls.secrets_dir.join(JOIN_SECRET).exists() {
            return Ok(());
        }

        let message = format!(
            "this file is of an existing cluster, but {} has no data, so nothing was founded. To \
             join that cluster, start with --helper. If you expected data, check meta_dir and its \
             mount. To found a new cluster, delete this file",
            config.meta_dir.display()
        );
        Err(refusal(&file.display().to_string(), message))
    }

    /// Checks a frontend that has data. If it is alone, as after a restore, it gets what it lacks.
    pub fn resume(&self, tell: &dyn Fn(&str)) -> Result<(), StartError> {
        let meta_dir = &self.options.config.meta_dir;
        if self.options.config.is_insecure() {
            return Ok(Notes::Folder(meta_dir.clone()).set(Note::Closed, None)?);
        }
        if !(is_closed(meta_dir) && self.tls.is_complete()) && stored_peers(meta_dir).is_empty() {
            self.generate(is_open(meta_dir), tell)?;
        }
        self.finish()
    }

    fn generate(&self, needs_password: bool, tell: &dyn Fn(&str)) -> Result<(), StartError> {
        let config = &self.options.config;
        let wrong = |message: String| refusal("meta_dir", message);
        let mut secrets = ClusterSecrets::read(&config.tls).map_err(wrong)?;
        if !self.tls.is_complete() {
            secrets.generate_authority().map_err(|error| wrong(error.to_string()))?;
        }
        if needs_password && self.options.root_password.is_none() {
            let password = format!("{}\n", hex::encode(rand::random::<[u8; PASSWORD_BYTES]>()));
            secrets.0.entry(ROOT_PASSWORD.to_owned()).or_insert(password);
        }
        let join_secret = match self.copied_secret()? {
            Some(secret) => format!("{}\n", secret.text()),
            None => format!("{}\n", issue::secret()),
        };
        secrets.0.insert(JOIN_SECRET.to_owned(), join_secret.clone());
        self.store(&secrets)?;

        let shown =
            |path: PathBuf| std::path::absolute(&path).unwrap_or(path).display().to_string();
        let own = |name| config.tls.secrets_dir.join(name);
        let mut notices = Vec::new();
        if secrets.0.contains_key(ROOT_PASSWORD) {
            notices.push(format!("the password of root is in {}", shown(own(ROOT_PASSWORD))));
        }
        if let Some(file) = issuing_ca_file(&config.tls) {
            notices.push(format!("clients on other machines need the CA in {}", shown(file)));
        }
        if !config.members.is_set() {
            // A service may be unable to write its configuration.
            let file = self.share(&join_secret).unwrap_or_else(|| own(JOIN_SECRET));
            notices.push(format!("new frontends need {} beside their fe.conf", shown(file)));
        }
        for notice in notices {
            tracing::info!("{notice}");
            tell(&notice);
        }
        Ok(())
    }

    /// Returns the path of the join secret that travels with the configuration.
    fn copied_file(&self) -> Option<PathBuf> {
        self.options.conf_file.as_ref().map(|file| file.with_file_name(JOIN_SECRET))
    }

    fn copied_secret(&self) -> Result<Option<JoinSecret>, ConfigError> {
        let Some(file) = self.copied_file().filter(|file| file.exists()) else { return Ok(None) };
        let text = encoding::read(&file).map_err(|error| format!("it cannot be read: {error}"));
        let secret = text.and_then(|text| JoinSecret::parse(&text));
        secret.map(Some).map_err(|reason| refusal(&file.display().to_string(), reason))
    }

    /// Puts the join secret beside the configuration. Returns its path, if it is there now.
    fn share(&self, text: &str) -> Option<PathBuf> {
        let file = self.copied_file()?;
        let created = OpenOptions::new().write(true).create_new(true).mode(SECRET_MODE).open(&file);
        let written = created.and_then(|mut created| {
            created.write_all(text.as_bytes())?;
            created.sync_all()
        });
        match written {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => None,
            _ => Some(file),
        }
    }

    fn store(&self, secrets: &ClusterSecrets) -> Result<(), StartError> {
        let settings = &self.options.config.tls;
        let path = settings.secrets_dir.clone();
        secrets.write(settings).map_err(|source| DirectoryError::Unwritable { path, source })?;
        Ok(self.tls.restart().map_err(|message| refusal("tls_dir", message))?)
    }

    /// Checks that all ports have TLS, and notes that for the next start.
    fn finish(&self) -> Result<(), StartError> {
        let config = &self.options.config;
        if !self.tls.is_complete() {
            let message = format!(
                "this frontend has no certificate for TLS: put ca.crt, node.crt and node.key into \
                 tls_dir, or copy {} from another frontend of the cluster",
                config.tls.secrets_dir.display()
            );
            // Another program may bring the files, and one after the other.
            let transient = config.tls.dir.is_some() && config.has_run_with(&["tls_dir"]);
            return Err(ConfigError { transient, ..refusal("tls_dir", message) }.into());
        }
        if !is_closed(&config.meta_dir) {
            Notes::Folder(config.meta_dir.clone()).set(Note::Closed, Some("true".to_owned()))?;
        }
        Ok(())
    }
}
