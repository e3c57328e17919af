//! Detects host names of the same machine, by the IP addresses to which they currently resolve on
//! this frontend.
//!
//! The replicated registry compares only names, because the addresses of a name can differ between
//! frontends and change with time.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use tokio::time::Instant;

use crate::cluster::Environment;
use crate::types::Address;

/// Time limit for resolving all names of a statement. A name that takes longer counts as
/// unresolved. Each name server that is down usually costs five seconds.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(12);
/// Maximum number of names that are resolved at once. Each takes a thread.
const AT_ONCE_MAX: usize = 32;

/// The address of a frontend with the IP addresses of its host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Site {
    /// The address as written in the statement or in the registry.
    pub address: Address,
    /// The IP addresses of its host; none if the name does not resolve.
    pub found: BTreeSet<IpAddr>,
}

impl Site {
    /// Returns whether two addresses with different host names mean the same machine, or the same
    /// port of it if `may_share` is set. Loopback addresses are for development, where several
    /// frontends share a machine, so their ports are always compared.
    fn is_alias(&self, other: &Self, may_share: bool) -> bool {
        let same = |ip: &&IpAddr| {
            let shares = may_share || ip.is_loopback();
            other.found.contains(*ip) && (!shares || self.address.port == other.address.port)
        };
        !self.address.host.eq_ignore_ascii_case(&other.address.host)
            && self.found.iter().any(|ip| same(&ip))
    }
}

/// Resolves the hosts of frontends, in order.
pub(super) async fn resolve(
    environment: &Environment,
    addresses: impl IntoIterator<Item = Address>,
) -> Vec<Site> {
    let deadline = Instant::now() + RESOLVE_TIMEOUT;
    let sites = addresses.into_iter().map(|address| async move {
        let found = environment.look_up(&address.host, deadline).await;
        Site { address, found }
    });
    stream::iter(sites).buffered(AT_ONCE_MAX).collect().await
}

/// Returns the first newcomer whose host is another name for the machine of a registered frontend
/// or of an earlier newcomer, together with that frontend.
pub(super) fn alias<'a>(
    newcomers: &'a [Site],
    registered: &'a [Site],
    may_share: bool,
) -> Option<(&'a Site, &'a Site)> {
    newcomers.iter().enumerate().find_map(|(at, new)| {
        let mut others = registered.iter().chain(&newcomers[..at]);
        others.find(|other| new.is_alias(other, may_share)).map(|other| (new, other))
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn address(host: &str) -> Address {
        Address { host: host.to_owned(), port: 9010 }
    }

    fn site(host: &str, ips: &[&str]) -> Site {
        let found = ips.iter().map(|ip| ip.parse().unwrap()).collect();
        Site { address: address(host), found }
    }

    /// Returns the host of the frontend with which a newcomer clashes.
    fn found(newcomers: &[Site], registered: &[Site], may_share: bool) -> Option<String> {
        alias(newcomers, registered, may_share).map(|(_, other)| other.address.host.clone())
    }

    #[test]
    fn a_machine_comes_by_name_and_by_address_and_by_two_names_only_once() {
        let (by_name, by_other) =
            (site("fe1", &["10.0.0.1", "fd00::1"]), site("fe1.example", &["10.0.0.1"]));
        let by_address = site("10.0.0.1", &["10.0.0.1"]);
        for (new, registered) in [
            (&by_name, &by_address),
            (&by_address, &by_name),
            (&by_name, &by_other),
            (&by_other, &by_name),
        ] {
            let host = Some(registered.address.host.clone());
            let (new, registered) = (std::slice::from_ref(new), std::slice::from_ref(registered));
            assert_eq!(found(new, registered, false), host, "{new:?}");
            // One statement adds both names.
            let both = [registered[0].clone(), new[0].clone()];
            assert_eq!(found(&both, &[], false), host, "{new:?}");
        }
    }

    #[test]
    fn other_machines_and_names_that_do_not_resolve_are_no_aliases() {
        let registered = [site("10.0.0.1", &["10.0.0.1"]), site("unknown", &[])];
        for new in [site("fe2", &["10.0.0.2"]), site("fe3", &[]), site("10.0.0.2", &["10.0.0.2"])] {
            assert_eq!(found(&[new], &registered, false), None);
        }
        // The registry itself detects equal names.
        assert_eq!(found(&[site("10.0.0.1", &["10.0.0.1"])], &registered, false), None);
    }

    #[test]
    fn of_a_loopback_address_only_the_port_tells() {
        let registered = [site("localhost", &["127.0.0.1", "::1"])];
        let mut new = site("127.0.0.1", &["127.0.0.1"]);
        assert!(found(&[new.clone()], &registered, false).is_some());
        new.address.port = 9011;
        assert_eq!(found(&[new], &registered, false), None);
    }

    #[test]
    fn frontends_that_may_share_a_machine_differ_in_their_port() {
        let registered = [site("fe1", &["10.0.0.1"])];
        let mut new = site("10.0.0.1", &["10.0.0.1"]);
        assert!(found(&[new.clone()], &registered, true).is_some());
        new.address.port = 9011;
        assert_eq!(found(&[new.clone()], &registered, true), None);
        assert!(found(&[new], &registered, false).is_some());
    }
}
