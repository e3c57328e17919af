//! Networks in CIDR notation, lists of networks, and the networks that clients may connect from.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr};
use std::str::FromStr;

use ipnet::IpNet;

use super::proxies::UNKNOWN;

/// The address from which the sidecar of Istio passes on the calls of all other machines. Linux
/// gives a program on this machine 127.0.0.1, whichever loopback address it calls.
const SIDECAR: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 6));

/// A network: an address and the number of its leading bits that count. `10.1.3.7/24` is the same
/// as `10.1.3.0/24`. An address without a prefix length is a network of one address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Network(IpNet);

/// The error for a text that is not a network.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NotANetwork;

impl Network {
    /// Returns whether the network contains an address. An IPv4-mapped IPv6 address counts as IPv4.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
    }

    /// Returns the address in this network if there is only one, and `None` otherwise.
    pub fn single(&self) -> Option<IpAddr> {
        (self.0.prefix_len() == self.0.max_prefix_len()).then(|| self.0.addr())
    }

    /// Returns the number of leading bits that count.
    pub fn prefix(&self) -> u8 {
        self.0.prefix_len()
    }
}

impl From<IpAddr> for Network {
    fn from(address: IpAddr) -> Self {
        Self(address.to_canonical().into())
    }
}

impl FromStr for Network {
    type Err = NotANetwork;

    fn from_str(text: &str) -> Result<Self, NotANetwork> {
        let (address, prefix) = text.split_once('/').map_or((text, None), |(a, p)| (a, Some(p)));
        let address = address.trim().parse::<IpAddr>().map_err(|_| NotANetwork)?.to_canonical();
        let Some(prefix) = prefix else { return Ok(address.into()) };
        let prefix = prefix.trim().parse().map_err(|_| NotANetwork)?;
        Ok(Self(IpNet::new(address, prefix).map_err(|_| NotANetwork)?.trunc()))
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Parses a list of networks separated by `;` or commas. Ignores empty parts.
///
/// # Errors
/// If a part is not a network.
pub fn list(text: &str) -> Result<Vec<Network>, NotANetwork> {
    let parts = text.split([';', ',']).map(str::trim).filter(|part| !part.is_empty());
    parts.map(str::parse).collect()
}

/// The addresses from which clients may connect: this machine, and the networks that the operator
/// trusts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Trusted {
    networks: Vec<Network>,
    own: Vec<IpAddr>,
}

impl Trusted {
    /// Trusts `networks` and `own`, the addresses of this machine. Another machine cannot connect
    /// with an address in `own`, because the answers would not reach it.
    pub fn new(networks: Vec<Network>, own: Vec<IpAddr>) -> Self {
        Self { networks, own }
    }

    /// Returns these addresses together with more networks.
    pub(super) fn and(&self, more: &[Network]) -> Self {
        Self::new([self.networks(), more].concat(), self.own.clone())
    }

    /// Returns whether a client with this address may connect.
    pub fn admits(&self, peer: IpAddr) -> bool {
        self.is_here(peer) || self.networks.iter().any(|network| network.contains(peer))
    }

    /// Returns the reason why a client with this address may not connect, or `None` if it may.
    pub fn refusal(&self, peer: IpAddr) -> Option<String> {
        let refused = !self.admits(peer);
        refused.then(|| {
            let peer = peer.to_canonical();
            if peer == UNKNOWN {
                return "the proxy names no IP address for its client; let it append that to \
                        X-Forwarded-For"
                    .to_owned();
            }
            format!("{peer} is neither this machine nor in this frontend's trusted_networks")
        })
    }

    /// Returns the reason why a client that seems local may not act as a `root` without a password.
    /// With a password it may connect, because its true address cannot be known.
    pub fn refusal_while_open(&self, peer: IpAddr) -> Option<String> {
        let is_listed = self.networks.iter().any(|network| network.contains(peer));
        if peer.to_canonical() != SIDECAR || is_listed {
            return None;
        }
        Some(format!(
            "{SIDECAR} is the sidecar of a service mesh, which hides the client's address, and root \
             has no password; give root a password, or add {SIDECAR} to trusted_networks"
        ))
    }

    /// Returns whether an address belongs to this machine.
    pub fn is_here(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        address.is_loopback() || self.own.contains(&address)
    }

    /// Returns the trusted networks, without this machine's own addresses.
    pub fn networks(&self) -> &[Network] {
        &self.networks
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn network(text: &str) -> Network {
        text.parse().unwrap()
    }

    #[test]
    fn what_is_no_network_is_refused() {
        for text in
            ["", "10.1.3", "10.1.3.0/33", "::/129", "10.1.3.0/", "10.1.3.0/-1", "h/24", "1/2/3"]
        {
            assert_eq!(text.parse::<Network>(), Err(NotANetwork), "{text}");
        }
        assert!(list("10.1.3.0/24;x").is_err());
    }

    #[test]
    fn bits_behind_the_prefix_do_not_count() {
        assert_eq!(network("192.168.1.77/24").to_string(), "192.168.1.0/24");
        assert_eq!(network("fd00::77/64"), network("fd00::/64"));
        assert_eq!(network("10.1.3.7").to_string(), "10.1.3.7/32");
    }

    #[test]
    fn a_network_contains_the_addresses_of_its_own_family() {
        for (text, inside, outside) in [
            ("10.1.3.0/24", "10.1.3.255", "10.1.4.0"),
            ("0.0.0.0/0", "203.0.113.9", "fd00::1"),
            ("::/0", "fd00::1", "10.1.3.1"),
            ("fd00:1::/32", "fd00:1:ffff::1", "fd00:2::1"),
            ("10.1.3.7/32", "10.1.3.7", "10.1.3.8"),
            ("10.1.3.0/24", "::ffff:10.1.3.9", "::ffff:10.1.4.9"),
        ] {
            assert!(network(text).contains(inside.parse().unwrap()), "{inside} in {text}");
            assert!(!network(text).contains(outside.parse().unwrap()), "{outside} in {text}");
        }
    }

    #[test]
    fn a_list_keeps_its_order_and_passes_over_blanks() {
        let networks = list(" 10.1.3.0/24 ; ; fd00::/64;").unwrap();
        assert_eq!(networks, [network("10.1.3.0/24"), network("fd00::/64")]);
        assert_eq!(list("").unwrap(), []);
    }

    #[test]
    fn clients_come_from_this_machine_or_from_a_trusted_network() {
        let at = |text: &str| text.parse::<IpAddr>().unwrap();
        let nobody = Trusted::default();
        assert!(!nobody.admits(at("10.1.3.11")) && nobody.admits(at("::1")));
        let some = Trusted::new(list("10.1.4.0/24").unwrap(), vec![at("10.1.3.11")]);
        for (peer, admitted) in [
            ("127.0.0.1", true),
            ("10.1.3.11", true),
            ("10.1.3.12", false),
            ("10.1.4.200", true),
            ("::ffff:10.1.4.200", true),
            ("fd00::1", false),
        ] {
            assert_eq!(some.admits(at(peer)), admitted, "{peer}");
        }
    }
}
