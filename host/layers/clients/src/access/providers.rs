//! Identity providers (OpenID Connect): their keys, their tokens, and the login with a browser.
//!
//! Tokens are checked with the keys in the replicated state only. Each frontend reads the keys of
//! each provider from time to time, and when a token needs one that is unknown. If they differ from
//! those in the state, it proposes the new ones. So a key that one frontend has seen works on all,
//! also while the provider is away.

mod browser;
mod calls;
mod jwt;
mod keys;
mod problems;
mod settings;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

pub use browser::{Begun, Grant};
use futures_util::future::join_all;
pub use jwt::{JWT_BYTES_MAX, Jwt, Refusal};
use parking_lot::Mutex;
use quorate_wire::{Failure, errors};
use settings::Settings;
use tokio::time::Instant;

use super::AccountSource;
use crate::types::{ExternalCommand, Integration, Properties};

/// Minimum time between two fetches of a provider's keys, however many tokens name unknown ones.
pub(super) const PAUSE: Duration = Duration::from_secs(5);
/// Time after which keys are read again. A key that the provider has withdrawn ends then.
const PERIOD: Duration = Duration::from_secs(300);
/// The same after a failure, and the time after which a frontend notices a new integration.
const RETRY: Duration = Duration::from_secs(15);
/// Maximum number of tokens for which a frontend asks providers within [`PAUSE`]. Browsers need no
/// login for that. More are refused.
const EXCHANGES_MAX: usize = 100;
/// The same for one address, so that it cannot keep the others out.
const OWN_EXCHANGES_MAX: usize = 25;

/// The contact of one frontend with all providers.
pub struct Providers {
    source: Arc<dyn AccountSource>,
    /// The contacts, by the number of their integration.
    contacts: Mutex<BTreeMap<u64, Arc<Contact>>>,
    /// The recent requests for tokens, each with the address of its browser. The oldest is first.
    exchanges: Mutex<VecDeque<(Instant, IpAddr)>>,
}

#[derive(Default)]
struct Contact {
    /// Locked while the keys are being read.
    turn: Arc<tokio::sync::Mutex<()>>,
    last: Mutex<Option<KeyFetch>>,
    notices: Mutex<BTreeMap<jwt::Lack, problems::Notice>>,
}

/// An attempt to fetch the keys of a provider.
struct KeyFetch {
    ended: Instant,
    /// The properties by which the provider was called.
    properties: Properties,
    failure: Option<String>,
    /// True if the state has the set of keys that the provider has published, even an empty one.
    is_stored: bool,
}

impl Providers {
    pub(super) fn new(source: Arc<dyn AccountSource>) -> Arc<Self> {
        Arc::new(Self { source, contacts: Mutex::default(), exchanges: Mutex::default() })
    }

    /// Checks the properties of an integration. Calls nobody.
    ///
    /// # Errors
    /// 1210 with the first mistake.
    pub fn check(properties: &Properties) -> Result<(), Failure> {
        Settings(properties).check().map_err(|error| {
            let message = format!("invalid security integration: {error:#}");
            Failure::of(errors::INVALID_ARGUMENT, message)
        })
    }

    /// Keeps the keys of all providers up to date, until it is dropped.
    pub async fn keep(self: Arc<Self>) {
        loop {
            tokio::time::sleep(RETRY).await;
            let ids: Vec<u64> = self.source.accounts().integrations().keys().copied().collect();
            self.contacts.lock().retain(|id, _| ids.contains(id));
            let pause = |id| if self.failure(id).is_some() { PAUSE } else { PERIOD };
            join_all(ids.iter().map(|id| self.renew(*id, pause(*id)))).await;
        }
    }

    /// Reads the keys of a provider and replicates them, unless this frontend has tried that with
    /// the same properties less than `pause` ago.
    pub async fn renew(&self, id: u64, pause: Duration) {
        let contact = self.contact(id);
        let turn = Arc::clone(&contact.turn).lock_owned().await;
        let Some(integration) = self.source.accounts().integrations().get(&id).cloned() else {
            return;
        };
        let is_recent = |last: &KeyFetch| {
            last.properties == integration.properties && last.ended.elapsed() < pause
        };
        if contact.last.lock().as_ref().is_some_and(is_recent) {
            return;
        }
        let source = Arc::clone(&self.source);
        // The fetch goes on if the client leaves. Otherwise clients could prevent each one.
        let fetch = tokio::spawn(async move {
            let fetched = read(&*source, id, &integration).await;
            contact.note(integration, fetched);
            drop(turn);
        });
        // A panic is in the log, and the keys stay as they are.
        let _ = fetch.await;
    }

    fn contact(&self, id: u64) -> Arc<Contact> {
        Arc::clone(self.contacts.lock().entry(id).or_default())
    }

    /// Returns the reason why this frontend's last attempt to renew a provider's keys has failed.
    pub fn failure(&self, id: u64) -> Option<String> {
        let contact = Arc::clone(self.contacts.lock().get(&id)?);
        contact.last.lock().as_ref()?.failure.clone()
    }

    /// Returns whether that attempt has left it open which keys the provider has.
    pub(super) fn may_lack_keys(&self, id: u64) -> bool {
        self.contact(id).last.lock().as_ref().is_some_and(|last| !last.is_stored)
    }
}

impl Contact {
    /// Records the end of a fetch. Logs the beginning and the end of a series of failures.
    fn note(&self, Integration { name, properties, .. }: Integration, fetched: Fetched) {
        let is_stored = fetched.is_ok();
        let failure = fetched.flatten().err().map(|error| format!("{error:#}"));
        let mut last = self.last.lock();
        match (&failure, last.as_ref().is_some_and(|last| last.failure.is_some())) {
            (Some(reason), false) => crate::logging::warn!(
                integration = name,
                ?reason,
                "cannot renew the keys of a provider; those of its last set stay valid"
            ),
            (None, true) => crate::logging::info!(integration = name, "the provider answers again"),
            _ => {}
        }
        *last = Some(KeyFetch { ended: Instant::now(), properties, failure, is_stored });
    }
}

/// The outer error says that the state may lack the provider's keys, and the inner one that none of
/// these keys is usable.
type Fetched = anyhow::Result<anyhow::Result<()>>;

async fn read(source: &dyn AccountSource, id: u64, old: &Integration) -> Fetched {
    let published = calls::read(Settings(&old.properties)).await?;
    // A set without keys is reported, and counts all the same: the provider has withdrawn them.
    let usable = keys::require_one(&published.keys);
    if published == old.published {
        return Ok(usable);
    }
    let run = source.run(ExternalCommand::Publish { id, version: old.version, published }).await;
    run.map_err(|failure| anyhow::anyhow!("the keys cannot be replicated: {}", failure.message))?;
    Ok(usable)
}
