//! The other services with which modules and webhooks talk, as the operator's file lists them.
//!
//! Only this module sees their addresses and secrets. A caller names a [`Receiver`] and a path,
//! [sends](Receiver::send) a request, or has a webhook [verified](Receiver::verify).
//! `docs/reference/settings.md` describes the file.

mod file;
mod request;
mod send;
mod signatures;
#[cfg(test)]
mod tests;
mod transport;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use aws_lc_rs::hmac;
pub use request::{Attempt, Request};
use reqwest::Url;
use reqwest::header::{HeaderMap, HeaderName};
use rustls::pki_types::CertificateDer;
pub use send::{ANSWER_BODY_BYTES_MAX, ANSWER_HEADERS_BYTES_MAX, Answer, SendOutcome};
pub use signatures::{Scheme, Unverified};
pub use transport::{HttpTransport, Transport};

use crate::config::reader::reread::{FRESH, Reread};
use crate::config::reader::values;
use crate::config::secrets::Secrets;
use crate::config::{Config, ConfigError};

/// The longest time limit that a receiver can have.
pub const TIMEOUT_MAX: Duration = Duration::from_secs(600);

/// The receivers by their names.
pub type Sections = BTreeMap<String, Arc<Receiver>>;

/// One section of the file. There is no `Debug`, so that a receiver cannot be logged.
#[derive(Default)]
pub struct Receiver {
    /// The title of the section, in lower case.
    pub name: String,
    /// The modules that may send to the receiver, and get its webhooks.
    pub modules: Vec<String>,
    /// Time limit for a request with its answer.
    pub timeout: Duration,
    /// Maximum number of requests in flight. The caller of [`send`](Self::send) keeps to it.
    pub requests_max: usize,
    /// The way in which the receiver signs its webhooks, if it sends any.
    pub scheme: Option<Scheme>,
    /// The users whose webhooks may send here.
    owners: Vec<String>,
    url: Option<Url>,
    /// The headers of each request. Those with a secret are marked as sensitive.
    headers: HeaderMap,
    /// The headers that a request may have, beyond the usual ones.
    module_headers: Vec<HeaderName>,
    /// The parts of the URL, and the user of a login, that are no secrets although they seem so.
    public_ids: Vec<String>,
    /// The only CAs to trust. If there are none, those of the machine count.
    authorities: Vec<CertificateDer<'static>>,
    /// Each key signs, so the operator can replace one without a pause.
    signing_keys: Vec<hmac::Key>,
    /// These keys never sign, or a module could have a webhook for itself signed.
    verifying_keys: Vec<hmac::Key>,
    secrets: Secrets,
}

impl Receiver {
    /// Returns whether the section has a `url`.
    pub fn takes_requests(&self) -> bool {
        self.url.is_some()
    }

    /// Checks that the webhooks that a user has created may send here.
    ///
    /// # Errors
    /// If the operator has not allowed that.
    pub fn admit_owner(&self, user: &str) -> anyhow::Result<()> {
        // The token of a module's receiver is not lent to a statement, even to one of `root`.
        let is_implied = user == "root" && self.modules.is_empty();
        let name = &self.name;
        ensure!(
            is_implied || self.owners.iter().any(|owner| owner == user),
            "the owner may not use the receiver; add owner = {user} to [{name}] in receivers_file"
        );
        ensure!(!self.signing_keys.is_empty(), "add secret to [{name}] in receivers_file");
        Ok(())
    }

    /// Returns bytes from the receiver with `***` in the place of each of its secrets.
    pub fn without_secrets(&self, bytes: &[u8]) -> Vec<u8> {
        self.secrets.hide_in_data(bytes)
    }
}

/// The receivers of a frontend. No error contains a secret or a URL.
pub struct Receivers(Reread<Sections>);

impl Default for Receivers {
    fn default() -> Self {
        Self(Reread::fixed(Sections::new()))
    }
}

impl Receivers {
    /// Reads `receivers_file`, if it is set. Blocks.
    ///
    /// # Errors
    /// If the file cannot be read, or has a wrong line.
    pub fn open(config: &Config) -> Result<Self, ConfigError> {
        let is_insecure = config.is_insecure();
        let parse = move |text: &str| file::parse(text, values::of_process, is_insecure);
        Reread::open(config.receivers_file(), "receivers", parse).map(Self).map_err(|error| {
            // A file that cannot be read may come later, but a wrong line stays wrong.
            let mut causes = error.chain().filter_map(|cause| cause.downcast_ref::<io::Error>());
            let is_unread = causes.any(|cause| cause.kind() != io::ErrorKind::InvalidData);
            ConfigError {
                source_name: config.source_of("receivers_file").to_owned(),
                message: format!("{error:#}"),
                transient: is_unread && config.has_run_with(&["receivers_file"]),
            }
        })
    }

    /// Returns the receivers in a text, which has the form of the file but no variables.
    ///
    /// # Errors
    /// If the text has a wrong line.
    pub fn of_text(text: &str) -> anyhow::Result<Self> {
        let (sections, _) = file::parse(text, |_| None, false)?;
        Ok(Self(Reread::fixed(sections)))
    }

    /// Returns the warnings about the file.
    pub fn warnings(&self) -> Vec<String> {
        self.0.warnings()
    }

    /// Reads the file again every few seconds, so that no caller waits for the disk. If the file
    /// has become unusable, logs the reason and keeps the receivers. Never returns.
    pub async fn watch(self: Arc<Self>) {
        loop {
            tokio::time::sleep(FRESH).await;
            let receivers = Arc::clone(&self);
            let read = tokio::task::spawn_blocking(move || receivers.0.fresh()).await;
            if let Err(error) = read {
                crate::logging::warn!("the receivers stay the same: {error}");
            }
        }
    }

    /// Returns all receivers.
    pub fn all(&self) -> Arc<Sections> {
        self.0.current()
    }

    /// Returns the receiver with a name, in any case.
    ///
    /// # Errors
    /// If the file has no such section.
    pub fn named(&self, name: &str) -> anyhow::Result<Arc<Receiver>> {
        let found = self.all().get(&name.to_ascii_lowercase()).cloned();
        found.with_context(|| format!("the receiver is missing; add [{name}] to receivers_file"))
    }

    /// Returns the receiver with a name, for a module.
    ///
    /// # Errors
    /// If the file has no such section, or the section does not list the module.
    pub fn for_module(&self, name: &str, module: &str) -> anyhow::Result<Arc<Receiver>> {
        let receiver = self.named(name)?;
        ensure!(
            receiver.modules.iter().any(|listed| listed == module),
            "the module may not use the receiver; add modules = {module} to [{name}] in \
             receivers_file"
        );
        Ok(receiver)
    }
}
