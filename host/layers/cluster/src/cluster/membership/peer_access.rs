//! Access control for `edit_log_port`.
//!
//! With TLS, a caller proves which frontend it is (see [`security`](crate::security)): its
//! certificate must name the registered host of the frontend that it speaks for, or it knows the
//! secret of the cluster. Then its address does not matter.
//!
//! A caller without such a proof may only ask to join, with the join secret or a token. Only with
//! `insecure` are such callers recognised by their IP address:
//!
//! - A frontend may call from the address of its registered host. `ALTER SYSTEM ADD` registers it
//!   before it joins. Frontends on one machine may also call each other from loopback. Frontends
//!   behind NAT call from other addresses, which the setting `peer_networks` must contain.
//! - Every caller may ask to join, ask for the membership status of a frontend, and announce a new
//!   address of a frontend. The answers of [`service`](crate::cluster::service) reveal nothing
//!   about the cluster to a caller that does not know its id.
//!
//! While this frontend has no contact with a leader, its registry may be outdated. It then also
//! admits an unknown caller if the call contains the right cluster, generation and target. Refusals
//! never contain the cluster's id.
//!
//! A background task resolves host names, so no call waits for the resolver. Resolved addresses
//! stay valid until the resolver returns others.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::{Request, Status};

use crate::cluster::Cluster;
use crate::cluster::membership::dispute::note_call;
use crate::cluster::membership::votes::Leaver;
use crate::config::Config;
use crate::incoming::Caller;
use crate::raft::{ROUTE_KEY, RouteCheck};
use crate::security::PeerCertificate;
use crate::types::{Address, NodeId};

/// Time after which the addresses of host names are looked up again.
const NAMES_TTL: Duration = Duration::from_secs(60);
/// Minimum pause between two look-ups, however many unknown addresses call.
const LOOK_UP_PAUSE: Duration = Duration::from_secs(1);
/// Time limit for resolving one name.
const LOOK_UP_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of names that are looked up at once. Each takes a thread.
const LOOK_UPS_MAX: usize = 8;
/// A provisionally admitted caller is removed after it has not called for this long.
const PROVISIONAL_TTL: Duration = Duration::from_secs(60);
/// Maximum number of provisionally admitted callers.
const PROVISIONAL_MAX: usize = 16;

/// The answer to a caller whose certificate names no frontend of the cluster, or another one.
const FOREIGN_CERTIFICATE: &str = "the certificate of the caller does not name the registered \
                                   host of its frontend: register a host that it names, or make \
                                   one for the registered host with `quorate cert create-node`";

/// The answer to a caller that has proved nothing, unless `insecure` is set.
const NO_CERTIFICATE: &str = "this call needs the certificate of a frontend, or cluster.secret";

/// A caller, as it is recognised: by its address and, with TLS, the digest of its certificate.
type CallerId = (IpAddr, Option<[u8; 32]>);

/// Decides which callers this frontend's `edit_log_port` admits. Clones share their state.
#[derive(Clone)]
pub struct PeerAccess {
    shared: Arc<Shared>,
}

struct Shared {
    cluster: Cluster,
    route: RouteCheck,
    known: Mutex<KnownAddresses>,
    /// Wakes the resolver after a call from an unknown address.
    unknown_called: Notify,
}

#[derive(Default)]
struct KnownAddresses {
    /// The last known addresses of registered host names.
    names: BTreeMap<String, BTreeSet<IpAddr>>,
    /// Callers admitted while there was no contact with a leader, with the time of their latest
    /// call.
    provisional: BTreeMap<CallerId, Instant>,
    /// The latest refused caller, until it is logged.
    refused: Option<Refused>,
}

struct Refused {
    ip: IpAddr,
    certificate: Option<Arc<PeerCertificate>>,
    sender: Option<NodeId>,
}

/// The caller of the service of `cluster.proto`. It is stored in the request's extensions.
#[derive(Clone)]
pub(in crate::cluster) struct PeerCaller {
    access: PeerAccess,
    ip: IpAddr,
    /// The verified certificate of the caller. `None` without TLS.
    certificate: Option<Arc<PeerCertificate>>,
}

impl PeerAccess {
    /// Creates the access control for the frontend of `cluster`.
    pub fn new(cluster: Cluster) -> Self {
        let own = cluster.identity();
        let route = RouteCheck::new(own.cluster, own.generation, own.node);
        let (known, unknown_called) = (Mutex::default(), Notify::new());
        Self { shared: Arc::new(Shared { cluster, route, known, unknown_called }) }
    }

    /// Wraps a service of `peer.proto` so that only frontends can call it.
    pub fn guard<S>(&self, service: S) -> InterceptedService<S, impl Interceptor + Clone + use<S>> {
        let access = self.clone();
        InterceptedService::new(service, move |request: Request<()>| {
            let caller = access.caller(&request)?;
            caller.check_member()?;
            let sender = access.shared.route.sender_of(request.metadata());
            if sender.is_none()
                && let Some(route) = request.metadata().get(ROUTE_KEY)
                && let Ok(route) = route.to_str()
            {
                note_call(&access.shared.cluster, route, caller.certificate.is_some());
            }
            if caller.may_speak_for(sender) || access.admits_provisionally(&caller, sender) {
                return Ok(request);
            }
            access.shared.cluster.node().note_refused_call();
            let refused =
                Refused { ip: caller.ip, certificate: caller.certificate.clone(), sender };
            access.shared.known.lock().refused = Some(refused);
            Err(caller.refusal())
        })
    }

    /// Adds the [`PeerCaller`] to each request for a service that checks its callers itself.
    pub fn identify<S>(
        &self,
        service: S,
    ) -> InterceptedService<S, impl Interceptor + Clone + use<S>> {
        let access = self.clone();
        InterceptedService::new(service, move |mut request: Request<()>| {
            let caller = access.caller(&request)?;
            request.extensions_mut().insert(caller);
            Ok(request)
        })
    }

    /// Keeps the addresses of host names up to date. Never returns.
    pub async fn run(self) {
        loop {
            self.look_up().await;
            self.report();
            sleep(LOOK_UP_PAUSE).await;
            let _ = timeout(NAMES_TTL, self.shared.unknown_called.notified()).await;
        }
    }

    fn caller<T>(&self, request: &Request<T>) -> Result<PeerCaller, Status> {
        let caller = request.extensions().get::<Caller>();
        let caller = caller.ok_or_else(|| Status::unauthenticated("the caller has no address"))?;
        let (ip, certificate) = (caller.address.ip().to_canonical(), caller.certificate.clone());
        Ok(PeerCaller { access: self.clone(), ip, certificate })
    }

    /// Returns whether calls without TLS from an address count as calls of another frontend.
    pub fn knows(&self, ip: IpAddr) -> bool {
        self.is_frontend(ip) || self.shared.known.lock().is_provisional((ip, None), Instant::now())
    }

    /// Returns whether a certificate is for the host at which a frontend is registered, or to which
    /// it has just moved. `node` is the id of the frontend, or `None` for any other frontend.
    fn is_certified(&self, certificate: &PeerCertificate, node: Option<NodeId>) -> bool {
        let cluster = &self.shared.cluster;
        let own = cluster.identity().node;
        let is_for = |other: NodeId, host: &str| {
            other != own && node.is_none_or(|node| node == other) && certificate.names(host)
        };
        let view = cluster.machine().view();
        let is_registered = match node {
            Some(node) => view.frontend(node).is_some_and(|one| is_for(node, &one.host)),
            None => view.frontends().iter().any(|(other, one)| is_for(*other, &one.host)),
        };
        is_registered || unregistered_hosts(cluster).any(|(other, host)| is_for(other, &host))
    }

    /// Returns whether an address belongs to another frontend, registered or just moved, or to a
    /// network in `peer_networks`.
    fn is_frontend(&self, ip: IpAddr) -> bool {
        let cluster = &self.shared.cluster;
        let config = cluster.config().get();
        let (own, view) = (cluster.identity().node, cluster.machine().view());
        let others = view.frontends().into_iter().filter(|(node, _)| *node != own);
        let registered = others.map(|(_, frontend)| frontend.host);
        let mut hosts = registered.chain(unregistered_hosts(cluster).map(|(_, host)| host));
        let known = self.shared.known.lock();
        is_peer_network(ip, &config) || hosts.any(|host| known.is_at(&host, ip, &config))
    }

    /// Admits an unknown caller if this frontend may lack the latest registry. `sender` is the id
    /// in the route of the call, if that is right.
    fn admits_provisionally(&self, caller: &PeerCaller, sender: Option<NodeId>) -> bool {
        let cluster = &self.shared.cluster;
        // A new observer hears the leader through its upstream before that can send it a snapshot.
        let lacks_registry = || cluster.machine().view().frontends().is_empty();
        let may = sender.is_some() && (!cluster.hears_leader() || lacks_registry());
        may && self.shared.known.lock().admit(caller.id(), Instant::now())
    }

    async fn look_up(&self) {
        let cluster = &self.shared.cluster;
        let hosts = cluster.machine().view().frontends().into_iter().map(|(_, one)| one.host);
        let hosts = hosts.chain(unregistered_hosts(cluster).map(|(_, host)| host));
        let names: BTreeSet<_> = hosts.filter(|host| host.parse::<IpAddr>().is_err()).collect();
        let environment = cluster.environment();
        let found = stream::iter(names.clone()).map(|name| async move {
            let found = environment.look_up(&name, Instant::now() + LOOK_UP_TIMEOUT).await;
            (name, found)
        });
        let found: Vec<_> = found.buffer_unordered(LOOK_UPS_MAX).collect().await;
        self.shared.known.lock().note(&names, found);
    }

    /// Logs the latest refused caller, which may be a frontend behind NAT, or one with the
    /// certificate of another one. A caller that has joined since is no problem.
    fn report(&self) {
        let refused = self.shared.known.lock().refused.take();
        let Some(Refused { ip, certificate, sender }) = refused else { return };
        match certificate {
            Some(certificate) if !self.is_certified(&certificate, sender) => {
                crate::logging::warn!(
                    "refused a call to edit_log_port from {ip}: {FOREIGN_CERTIFICATE}"
                );
            }
            None if !self.is_frontend(ip) => {
                crate::logging::warn!(
                    "refused a call to edit_log_port: {}",
                    advice(ip, self.port())
                );
            }
            _ => {}
        }
    }

    fn port(&self) -> u16 {
        self.shared.cluster.config().get().edit_log_port
    }
}

impl PeerCaller {
    /// Returns whether the caller has proved nothing, and its address does not count either.
    pub fn is_anonymous(&self) -> bool {
        self.certificate.is_none() && !self.access.shared.cluster.config().get().is_insecure()
    }

    /// Checks that the caller may do more than ask to join.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` if it [is anonymous](Self::is_anonymous).
    pub fn check_member(&self) -> Result<(), Status> {
        if self.is_anonymous() { Err(Status::unauthenticated(NO_CERTIFICATE)) } else { Ok(()) }
    }

    /// Returns whether the call comes from another frontend.
    pub fn is_frontend(&self) -> bool {
        self.may_speak_for(None)
    }

    /// Returns whether the caller is the frontend with this id, or any other frontend if there is
    /// none. Addresses do not tell which frontend it is.
    fn may_speak_for(&self, node: Option<NodeId>) -> bool {
        let access = &self.access;
        if let Some(certificate) = &self.certificate {
            return access.is_certified(certificate, node)
                || access.shared.known.lock().is_provisional(self.id(), Instant::now());
        }
        if self.is_anonymous() {
            return false;
        }
        let is_known = access.knows(self.ip);
        if !is_known {
            access.shared.unknown_called.notify_one();
        }
        is_known
    }

    /// Returns whether the caller has the secret or a certificate, or its address counts and is
    /// one of this machine.
    pub fn is_proven(&self) -> bool {
        self.certificate.is_some() || (self.ip.is_loopback() && !self.is_anonymous())
    }

    /// Checks that the caller may join as `host` although nobody has registered it.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` without a proof for that host, unless the whole cluster is on loopback.
    pub fn check_entitled(&self, host: &str) -> Result<(), Status> {
        if self.certificate.is_some() {
            return self.check_at(host);
        }
        if self.is_proven() && self.access.shared.cluster.config().get().members.is_local() {
            return Ok(());
        }
        Err(Status::unauthenticated(
            "it admits only frontends with cluster.secret or a certificate",
        ))
    }

    fn id(&self) -> CallerId {
        (self.ip, self.certificate.as_ref().map(|certificate| certificate.digest()))
    }

    /// Checks a frontend that announces that it has moved to `host`. With TLS, its certificate must
    /// name that host.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` if it does not.
    pub fn check_announced(&self, host: &str) -> Result<(), Status> {
        if self.certificate.is_some() { self.check_at(host) } else { Ok(()) }
    }

    /// Checks that the call comes from `host`, the registered host of the frontend that wants to
    /// join.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` if it does not. A later call may succeed, once the host's name is
    /// resolved.
    pub fn check_at(&self, host: &str) -> Result<(), Status> {
        if let Some(certificate) = &self.certificate {
            return match certificate.names(host) {
                true => Ok(()),
                false => Err(Status::unauthenticated(format!(
                    "a frontend is expected at {host}, and the certificate of this caller is for \
                     another host: make one with `quorate cert create-node {host}`"
                ))),
            };
        }
        let config = self.access.shared.cluster.config().get();
        let is_there = self.access.shared.known.lock().is_at(host, self.ip, &config);
        if is_there || is_peer_network(self.ip, &config) {
            return Ok(());
        }
        self.access.shared.unknown_called.notify_one();
        Err(Status::unauthenticated(format!(
            "a frontend is expected at {host}, and this call comes from {}: register it with the \
             address from which it calls, or add that address to peer_networks on the helper",
            self.ip
        )))
    }

    /// Returns the answer to a call that only frontends may make.
    pub fn refusal(&self) -> Status {
        match &self.certificate {
            Some(_) => Status::unauthenticated(FOREIGN_CERTIFICATE),
            None if self.is_anonymous() => Status::unauthenticated(NO_CERTIFICATE),
            None => Status::unauthenticated(advice(self.ip, self.access.port())),
        }
    }
}

fn advice(ip: IpAddr, port: u16) -> String {
    let address = Address { host: ip.to_string(), port };
    format!(
        "no frontend is registered at {ip}. To add one there, run ALTER SYSTEM ADD FOLLOWER \
         \"{address}\" (or ADD OBSERVER); if a registered frontend calls from there through NAT \
         or a container network, add {ip} to peer_networks"
    )
}

/// Returns the hosts to which frontends have just moved, and those of dropped voters.
fn unregistered_hosts(cluster: &Cluster) -> impl Iterator<Item = (NodeId, String)> {
    let moved = cluster.node().redirected().into_iter();
    let moved =
        moved.filter_map(|(node, address)| Some((node, address.parse::<Address>().ok()?.host)));
    let mut leavers = Leaver::all(&cluster.machine().view());
    leavers.retain(|one| one.node != cluster.identity().node);
    moved.chain(leavers.into_iter().map(|one| (one.node, one.address.host)))
}

fn is_peer_network(ip: IpAddr, config: &Config) -> bool {
    config.peer_networks.iter().any(|network| network.contains(ip))
}

impl KnownAddresses {
    /// Returns whether a frontend with this host may call from an address. A frontend on this
    /// machine may use every address of the machine.
    fn is_at(&self, host: &str, ip: IpAddr, config: &Config) -> bool {
        let is = |found: &IpAddr| {
            *found == ip || (config.trusted.is_here(*found) && config.trusted.is_here(ip))
        };
        match host.parse::<IpAddr>() {
            Ok(found) => is(&found.to_canonical()),
            Err(_name) => self.names.get(host).is_some_and(|found| found.iter().any(is)),
        }
    }

    /// Replaces the addresses of the registered names. A name that did not resolve keeps its
    /// addresses.
    fn note(&mut self, names: &BTreeSet<String>, found: Vec<(String, BTreeSet<IpAddr>)>) {
        self.names.retain(|name, _| names.contains(name));
        self.names.extend(found.into_iter().filter(|(_, found)| !found.is_empty()));
    }

    /// Admits a caller provisionally, unless there are [`PROVISIONAL_MAX`] already.
    fn admit(&mut self, caller: CallerId, now: Instant) -> bool {
        let has_room = self.provisional.len() < PROVISIONAL_MAX;
        if has_room {
            self.provisional.insert(caller, now);
        }
        has_room
    }

    /// Returns whether a caller is provisionally admitted. The call extends the admission.
    fn is_provisional(&mut self, caller: CallerId, now: Instant) -> bool {
        self.provisional.retain(|_, last| now.duration_since(*last) < PROVISIONAL_TTL);
        self.provisional.get_mut(&caller).map(|last| *last = now).is_some()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use quorate_base::testing::settings;

    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    fn config(pairs: &[(&str, &str)]) -> Config {
        Config::from_settings(&settings(pairs)).unwrap()
    }

    fn resolved(name: &str, addresses: &[&str]) -> (String, BTreeSet<IpAddr>) {
        (name.to_owned(), addresses.iter().map(|address| ip(address)).collect())
    }

    #[test]
    fn a_frontend_calls_from_its_host_and_on_one_machine_from_loopback_too() {
        let (known, config) = (KnownAddresses::default(), config(&[("bind_address", "10.1.3.11")]));
        for (host, from, expected) in [
            ("10.1.3.12", "10.1.3.12", true),
            ("::ffff:10.1.3.12", "10.1.3.12", true),
            ("10.1.3.12", "10.1.3.13", false),
            ("10.1.3.12", "127.0.0.1", false),
            ("10.1.3.12", "10.1.3.11", false),
            // On this machine.
            ("10.1.3.11", "127.0.0.1", true),
            ("127.0.0.1", "10.1.3.11", true),
            ("10.1.3.11", "203.0.113.9", false),
        ] {
            assert_eq!(known.is_at(host, ip(from), &config), expected, "{host} from {from}");
        }
    }

    #[test]
    fn a_resolver_that_is_down_takes_no_address_away() {
        let (mut known, config) = (KnownAddresses::default(), config(&[]));
        let names = BTreeSet::from(["fe2.example".to_owned()]);
        assert!(!known.is_at("fe2.example", ip("10.0.0.2"), &config));
        known.note(&names, vec![resolved("fe2.example", &["10.0.0.2"])]);
        assert!(known.is_at("fe2.example", ip("10.0.0.2"), &config));
        known.note(&names, vec![resolved("fe2.example", &[])]);
        assert!(known.is_at("fe2.example", ip("10.0.0.2"), &config));
        known.note(&names, vec![resolved("fe2.example", &["10.0.0.7"])]);
        assert!(!known.is_at("fe2.example", ip("10.0.0.2"), &config));
        assert!(known.is_at("fe2.example", ip("10.0.0.7"), &config));
        known.note(&BTreeSet::new(), Vec::new());
        assert!(!known.is_at("fe2.example", ip("10.0.0.7"), &config));
    }

    #[test]
    fn a_caller_that_was_let_in_stays_so_while_it_calls() {
        let (mut known, now) = (KnownAddresses::default(), Instant::now());
        let one = |text: &str| (ip(text), None);
        assert!(!known.is_provisional(one("10.0.0.4"), now));
        assert!(known.admit(one("10.0.0.4"), now));
        assert!(known.is_provisional(one("10.0.0.4"), now + PROVISIONAL_TTL / 2));
        assert!(known.is_provisional(one("10.0.0.4"), now + PROVISIONAL_TTL));
        assert!(!known.is_provisional(one("10.0.0.5"), now + PROVISIONAL_TTL));
        let certified = (ip("10.0.0.4"), Some([7; 32]));
        assert!(!known.is_provisional(certified, now + PROVISIONAL_TTL), "it is another process");
        assert!(!known.is_provisional(one("10.0.0.4"), now + 2 * PROVISIONAL_TTL));
        for number in 0..PROVISIONAL_MAX {
            assert!(known.admit(one(&format!("10.0.1.{number}")), now));
        }
        assert!(!known.admit(one("10.0.0.5"), now));
    }

    #[test]
    fn peer_networks_admit_addresses_that_are_not_registered() {
        let config = config(&[("peer_networks", "172.17.0.0/16;10.9.0.1")]);
        assert!(is_peer_network(ip("172.17.3.4"), &config));
        assert!(is_peer_network(ip("10.9.0.1"), &config));
        assert!(!is_peer_network(ip("172.18.0.1"), &config));
        let text = advice(ip("172.18.0.1"), 9010);
        assert!(text.contains("ALTER SYSTEM ADD FOLLOWER \"172.18.0.1:9010\""), "{text}");
        assert!(text.contains("peer_networks"), "{text}");
    }
}
