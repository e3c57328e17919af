//! The environment of a frontend: clock, random numbers, name resolution, names of the machine,
//! receivers, and threads for blocking work.
//!
//! The result of applying an entry never depends on the environment. `server::start` uses that of
//! the machine; tests and the simulation use others.

use std::collections::BTreeSet;
use std::fs;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use tokio::time::{Instant, timeout_at};

use crate::config::DynamicConfig;
use crate::faults;
use crate::raft::ExecutionMode;
use crate::receivers::{HttpTransport, Receivers, Transport};
use crate::security::Names;
use crate::storage::Notes;
use crate::types::{Address, wall_clock_us};

/// Time for which a start waits for the first look-ups of names. The system asks its second name
/// server after five seconds.
const LEARN_TIMEOUT: Duration = Duration::from_secs(8);
/// File with the id of the machine's current boot. All programs on the machine, also in containers,
/// read the same id.
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";
/// File with the machine's host name.
const HOST_NAME: &str = "/proc/sys/kernel/hostname";
/// Maximum length of a text from these files, in bytes.
const TEXT_BYTES_MAX: usize = 256;

/// Returns the wall clock in microseconds since 1970, or 0 if it is unknown.
pub type Clock = Arc<dyn Fn() -> i64 + Send + Sync>;

/// Returns the IP addresses of a host name, or none if it does not resolve.
pub type Resolver = Arc<dyn Fn(String) -> BoxFuture<'static, BTreeSet<IpAddr>> + Send + Sync>;

/// Returns random bytes that clients cannot predict, others at each call.
pub type Entropy = Arc<dyn Fn() -> [u8; 32] + Send + Sync>;

/// The environment of one frontend.
#[derive(Clone)]
pub struct Environment {
    /// An id that all frontends on one machine share. Empty if unknown; then the check for two
    /// frontends on one machine is skipped.
    pub machine_id: String,
    /// The machine's host name; empty when unknown.
    pub host_name: String,
    /// The machine's clock.
    pub clock: Clock,
    /// The machine's random numbers.
    pub entropy: Entropy,
    /// The machine's name resolution.
    pub resolver: Resolver,
    /// The receivers that the operator has listed. There are none until the caller sets them.
    pub receivers: Arc<Receivers>,
    /// The network to those receivers.
    pub transport: Arc<dyn Transport>,
    /// The configuration in force.
    pub config: DynamicConfig,
    /// The notes that the frontend leaves for its next start.
    pub notes: Notes,
    /// Decides if blocking work, such as applying entries, runs on threads of its own. In the
    /// simulation it does not.
    pub execution_mode: ExecutionMode,
}

impl Environment {
    /// Returns the environment of this machine. It shares the addresses of hosts with the users of
    /// `names`.
    pub fn here(config: DynamicConfig, names: Names) -> Self {
        let offset_us = faults::clock_offsets();
        Self {
            machine_id: faults::machine_id().unwrap_or_else(|| text(BOOT_ID)),
            host_name: text(HOST_NAME),
            clock: Arc::new(move || wall_clock_us().saturating_add(offset_us())),
            entropy: Arc::new(rand::random),
            resolver: Arc::new(move |host| ask_system(names.clone(), host).boxed()),
            receivers: Arc::default(),
            transport: Arc::new(HttpTransport::default()),
            notes: Notes::Folder(config.get().meta_dir.clone()),
            config,
            execution_mode: ExecutionMode::Thread,
        }
    }

    /// Returns an environment without a clock, name resolution or machine id.
    pub fn unknown(config: DynamicConfig) -> Self {
        Self {
            machine_id: String::new(),
            host_name: String::new(),
            clock: Arc::new(|| 0),
            entropy: Arc::new(rand::random),
            resolver: Arc::new(|_| std::future::ready(BTreeSet::new()).boxed()),
            receivers: Arc::default(),
            transport: Arc::new(HttpTransport::default()),
            notes: Notes::default(),
            config,
            execution_mode: ExecutionMode::Thread,
        }
    }

    /// Returns the wall clock in microseconds since 1970, or 0 if it is unknown.
    pub fn now_us(&self) -> u64 {
        (self.clock)().max(0).cast_unsigned()
    }

    /// Returns new random bytes that clients cannot predict.
    pub fn seed(&self) -> [u8; 32] {
        (self.entropy)()
    }

    /// Returns the IP addresses of a host name or address, or none if the name does not resolve
    /// before the deadline.
    pub async fn look_up(&self, host: &str, deadline: Instant) -> BTreeSet<IpAddr> {
        if let Ok(ip) = host.parse::<IpAddr>() {
            return BTreeSet::from([ip.to_canonical()]);
        }
        timeout_at(deadline, (self.resolver)(host.to_owned())).await.unwrap_or_default()
    }

    /// Waits for the look-ups of the hosts in `addresses`. Call this before a question that is
    /// asked only once, so that its time limit does not end during a slow look-up.
    pub async fn learn_names(&self, addresses: &[String]) {
        let deadline = Instant::now() + LEARN_TIMEOUT;
        let parsed = addresses.iter().filter_map(|address| address.parse::<Address>().ok());
        let hosts: BTreeSet<String> = parsed.map(|address| address.host).collect();
        let mut look_ups = Vec::new();
        for host in &hosts {
            look_ups.push(self.look_up(host, deadline));
        }
        join_all(look_ups).await;
    }
}

/// Asks the system resolver. If the caller gives up, the next one gets the answer.
async fn ask_system(names: Names, host: String) -> BTreeSet<IpAddr> {
    names.addresses(&host).await.unwrap_or_default().into_iter().collect()
}

/// Reads a name from a system file. Returns an empty text if the file has no short ASCII name.
fn text(path: &str) -> String {
    let text = fs::read_to_string(path).unwrap_or_default();
    let text = text.trim();
    let plain = text.len() <= TEXT_BYTES_MAX && text.bytes().all(|byte| byte.is_ascii_graphic());
    if plain { text.to_owned() } else { String::new() }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::config::{Config, Settings};

    #[tokio::test]
    async fn a_name_that_does_not_resolve_in_time_has_no_address() {
        let live = DynamicConfig::new(Config::from_settings(&Settings::new()).unwrap());
        let mut here = Environment::here(live, Names::default());
        let deadline = Instant::now() + Duration::from_secs(60);
        // No DNS query can hold an empty label, so the resolver asks no server.
        assert!(here.look_up("host..invalid", deadline).await.is_empty());
        let local = here.look_up("localhost", deadline).await;
        assert!(local.iter().any(IpAddr::is_loopback));
        let (v4, mapped) = ("10.0.0.1", "::ffff:10.0.0.1");
        assert_eq!(here.look_up(v4, deadline).await, here.look_up(mapped, deadline).await);
        here.resolver = Arc::new(|_| std::future::pending().boxed());
        assert!(here.look_up("localhost", Instant::now()).await.is_empty());
    }
}
