//! Registers the address, ports and version of this frontend.
//!
//! The id in the data directory identifies a frontend; its address may change between starts. If no
//! leader reaches the frontend at a new address, the frontend sends that address to its helpers and
//! to the frontends in its registry. These frontends then use the new address, so that a leader can
//! be elected even if a majority has moved at once.
//!
//! The others check that no other process runs with the same id at the old address, and only then
//! register the new one.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};

use crate::cluster::changes::next_entry;
use crate::cluster::{Cluster, LEADER_SILENT};
use crate::proto::cluster::AnnounceRequest;
use crate::storage::Note;
use crate::types::{Address, Frontend, HostCommand, MembershipChange, MoveSource, NodeId};

/// Pause between two attempts to register the address, and minimum pause between two readings of
/// the registry after that.
const INTERVAL: Duration = Duration::from_millis(250);
/// Time limit for another frontend to record an address.
const TELL_TIMEOUT: Duration = Duration::from_secs(5);
/// Minimum time between two warnings that the cluster's registry does not have the present address
/// of this frontend yet.
const WARN_INTERVAL: Duration = Duration::from_secs(5);

/// The registered address of this frontend, and whether it has changed while the frontend runs.
#[derive(Default)]
pub struct AddressRecord {
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    /// The address at which this frontend registered itself or was already registered; none before
    /// it has checked that.
    home: Option<String>,
    /// The present registered address, if it differs from `home` because an administrator has
    /// changed it.
    moved_to: Option<String>,
}

impl AddressRecord {
    /// Returns the address to which an administrator moved this frontend, if it still runs
    /// elsewhere.
    pub(in crate::cluster) fn moved_to(&self) -> Option<String> {
        self.known.lock().moved_to.clone()
    }

    fn set_home(&self, address: String) {
        self.known.lock().home = Some(address);
    }

    /// Records the registered address of this frontend, from its own registry or from another
    /// frontend's. Warns if the address has changed while this frontend runs.
    pub(in crate::cluster) fn note(&self, address: &str, cluster: &Cluster) {
        let mut known = self.known.lock();
        let Some(home) = &known.home else { return };
        let moved_to = (!home.eq_ignore_ascii_case(address)).then(|| address.to_owned());
        if let Some(address) = moved_to.as_ref().filter(|_| moved_to != known.moved_to) {
            crate::logging::warn!(
                "this frontend was moved to {address} but still runs at {}, where the others no \
                 longer call it: stop it and start it at the new address",
                cluster.frontend().address()
            );
        }
        known.moved_to = moved_to;
    }
}

/// The background task that keeps this frontend's address, ports and version in the registry up to
/// date.
pub struct Announcement {
    cluster: Cluster,
    /// Addresses of frontends to inform in addition to those in the registry.
    helpers: Vec<String>,
    record: Arc<AddressRecord>,
    /// True if this frontend was registered at its present address when it started.
    was_here: bool,
}

impl Announcement {
    /// `members` are the ids and addresses of all frontends when this one joined, including itself.
    pub fn new(
        cluster: Cluster,
        helpers: Vec<String>,
        members: &[(NodeId, String)],
        record: Arc<AddressRecord>,
    ) -> Self {
        let (own, mine) = (cluster.identity().node, cluster.frontend());
        let was_here = match cluster.machine().view().frontend(own) {
            Some(registered) => Address::of(mine).is_of(registered),
            None => members.iter().any(|(node, address)| {
                *node == own && address.eq_ignore_ascii_case(&mine.address())
            }),
        };
        Self { cluster, helpers, record, was_here }
    }

    /// Registers this frontend, and then watches its registered address. Meanwhile sends its
    /// address to the others if no leader calls it. Never returns.
    pub async fn run(self) {
        tokio::join!(self.register(), self.tell_without_leader());
    }

    async fn register(&self) {
        // True if this frontend was ever registered at its present address. If it is registered
        // elsewhere after that, an administrator moved it.
        let mut was_here = self.was_here;
        let mut warned = Instant::now();
        loop {
            match self.announce_once(&mut was_here).await {
                Ok(true) => break,
                Ok(false) => {}
                Err(reason) if warned.elapsed() >= WARN_INTERVAL => {
                    warned = Instant::now();
                    crate::logging::warn!(
                        "cannot register the address of this frontend yet, trying again: {reason}"
                    );
                }
                Err(reason) => crate::logging::debug!(
                    "cannot register the address of this frontend yet, trying again: {reason}"
                ),
            }
            sleep(INTERVAL).await;
        }
        self.watch_address().await;
    }

    /// Warns when the registered address differs from the address at which this frontend runs.
    async fn watch_address(&self) {
        let machine = self.cluster.machine();
        let mut applied = machine.subscribe();
        let mut noted = self.cluster.environment().notes.get(Note::Host).ok().flatten();
        loop {
            applied.borrow_and_update();
            let registered = machine.view().frontend(self.cluster.identity().node).map(Address::of);
            if let Some(registered) = registered {
                self.record.note(&registered.to_string(), &self.cluster);
                // The next start chooses its address before it can read the registry.
                if noted.as_ref() != Some(&registered.host) {
                    noted = Some(registered.host);
                    self.cluster.note(Note::Host, noted.clone()).await;
                }
            }
            next_entry(&mut applied, INTERVAL).await;
        }
    }

    /// Sends the address of this frontend to the others while no leader calls it, even if its own
    /// registry contains that address. The others may have an older registry or membership with
    /// another address. If they could not call this frontend, the cluster might never elect a
    /// leader.
    async fn tell_without_leader(&self) {
        let (cluster, mine) = (&self.cluster, Address::of(self.cluster.frontend()));
        loop {
            sleep(LEADER_SILENT).await;
            let registered = cluster.machine().view().frontend(cluster.identity().node).cloned();
            let is_here = registered.is_some_and(|registered| mine.is_of(&registered));
            if is_here
                && !cluster.hears_leader()
                && let Err(reason) = self.tell_others(true).await
            {
                crate::logging::debug!("the others do not know where this frontend runs: {reason}");
            }
        }
    }

    /// Registers the address, ports and version of this frontend if they have changed. Returns
    /// false if the caller must try again.
    async fn announce_once(&self, was_here: &mut bool) -> Result<bool, String> {
        let cluster = &self.cluster;
        let (node, mine) = (cluster.identity().node, cluster.frontend());
        let present = cluster.machine().view().frontend(node).cloned();
        let Some(present) = present else {
            // This frontend has joined, but its state does not contain the registry yet. The
            // cluster has registered the address with which it joined. If this frontend was
            // restarted at another address since then, no leader reaches it, so it sends the new
            // address to the others. If it still has the old address, the registered one may be
            // newer.
            if !*was_here && !cluster.hears_leader() {
                self.tell_others(false).await?;
            }
            return Ok(false);
        };
        let to = Address::of(mine);
        let is_elsewhere = !to.is_of(&present);
        *was_here |= !is_elsewhere;
        if *was_here {
            self.record.set_home(mine.address());
        }
        if is_elsewhere && *was_here {
            return Ok(true);
        }
        let moved = is_elsewhere && is_reachable(&mine.host, &present.host);
        if moved && !self.may_register(&to) {
            self.tell_others(false).await?;
            return Ok(false);
        }
        if moved {
            crate::logging::info!(
                "this frontend is registered at {}, registering its new address {to}",
                present.address()
            );
            let (from, source) = (Address::of(&present), MoveSource::Frontend);
            let alteration = MembershipChange::Move { node, from, to, source };
            propose(cluster, HostCommand::Alter(alteration)).await?;
        }
        let is_recorded =
            |known: &Frontend| known.ports == mine.ports && known.version == mine.version;
        if !is_recorded(&present) {
            cluster.catch_up().await.map_err(|failure| failure.message)?;
            if !cluster.machine().view().frontend(node).is_some_and(is_recorded) {
                let (ports, version) = (mine.ports, mine.version.clone());
                propose(cluster, HostCommand::AnnounceFrontend { node, ports, version }).await?;
            }
        }
        if is_elsewhere && !moved {
            crate::logging::warn!(
                "frontend_address is {}, which other frontends cannot reach; this frontend stays \
                 registered with {}",
                mine.host,
                present.host
            );
        }
        self.record.set_home(if moved { mine.address() } else { present.address() });
        Ok(true)
    }

    /// Returns whether this frontend may register a new address by itself: it leads with a
    /// majority, so it does not run on a copy of another frontend's data, and the address is free.
    /// Otherwise another frontend has to check the address.
    fn may_register(&self, to: &Address) -> bool {
        let cluster = &self.cluster;
        let leads = cluster.node().watch().borrow().is_leader && cluster.hears_leader();
        let registered = cluster.machine().view().frontends();
        leads && registered.iter().all(|(_, frontend)| !to.is_of(frontend))
    }

    /// Sends the address of this frontend to the others. They register it, unless `is_registered`
    /// is true. Succeeds if at least one of them accepts the address.
    async fn tell_others(&self, is_registered: bool) -> Result<(), String> {
        let request = own_address(&self.cluster, is_registered);
        let calls = self.cluster.contacts(&self.helpers).into_iter().map(|(_, mut client)| {
            let request = request.clone();
            async move {
                match timeout(TELL_TIMEOUT, client.announce(request)).await {
                    Ok(Ok(_)) => Ok(()),
                    Ok(Err(status)) => Err(status.message().to_owned()),
                    Err(_elapsed) => Err("no answer".to_owned()),
                }
            }
        });
        let mut reasons = Vec::new();
        for told in join_all(calls).await {
            match told {
                Ok(()) => return Ok(()),
                Err(reason) => reasons.push(reason),
            }
        }
        if reasons.is_empty() {
            return Err("no other frontend is known; name one with --helper".to_owned());
        }
        Err(reasons.join("; "))
    }
}

/// Sends the address of this frontend, which leads, to an observer. An observer that was down while
/// all other frontends moved knows only their old addresses, and could not find any of them.
pub(in crate::cluster) async fn tell_observer(
    cluster: &Cluster,
    node: NodeId,
    observer: &Frontend,
) -> Result<(), String> {
    let mut client = cluster.client(node, &observer.address())?;
    match timeout(TELL_TIMEOUT, client.announce(own_address(cluster, true))).await {
        Ok(told) => told.map(drop).map_err(|status| status.message().to_owned()),
        Err(_elapsed) => Err("no answer".to_owned()),
    }
}

fn own_address(cluster: &Cluster, is_registered: bool) -> AnnounceRequest {
    let (identity, mine) = (cluster.identity(), cluster.frontend());
    AnnounceRequest {
        cluster: identity.cluster.0,
        generation: identity.generation.0,
        node: identity.node.0,
        host: mine.host.clone(),
        edit_log_port: u32::from(mine.edit_log_port),
        is_registered,
    }
}

async fn propose(cluster: &Cluster, command: HostCommand) -> Result<(), String> {
    cluster.propose(command).await.map(drop).map_err(|failure| failure.message)
}

/// Returns whether other frontends can reach the host `mine`, given that they reached `registered`.
/// A start without `frontend_address` must not replace a working address by a local one.
pub fn is_reachable(mine: &str, registered: &str) -> bool {
    let is_local = |host: &str| {
        host.eq_ignore_ascii_case("localhost")
            || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified())
    };
    !is_local(mine) || is_local(registered)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_local_address_does_not_replace_one_that_others_reach() {
        for local in ["127.0.0.1", "::1", "localhost", "0.0.0.0", "::"] {
            assert!(!is_reachable(local, "10.0.0.1"), "{local}");
            assert!(is_reachable(local, "127.0.0.2"), "{local}");
            assert!(is_reachable("fe1.example", local), "{local}");
        }
        assert!(is_reachable("10.0.0.1", "10.0.0.2"));
    }
}
