//! Chooses the address that a frontend listens on, and the host under which others reach it.
//!
//! The choice is never random. If the settings allow several addresses, the start fails and lists
//! the candidates. Without any setting, a frontend uses the loopback address, because `root` has
//! no password at first. `server::configure` prefers the registered address to a choice made here.
//!
//! | set | listens on | known as |
//! |---|---|---|
//! | nothing | 127.0.0.1 | 127.0.0.1 |
//! | `priority_networks` | this machine's address in the first network that has one; of several, the one that another key names, or else the lowest | that address |
//! | `frontend_address` | that address, or this machine's address that the name resolves to | as written |
//! | `host_type = FQDN` | this machine's address that its host name resolves to | its full name, as `hostname -f` prints it |
//! | `bind_address` | that address | that address; if it is 0.0.0.0, this machine's only address |
//!
//! For the listening address, `bind_address` takes precedence over `priority_networks`. For the
//! host, `frontend_address` takes precedence over `host_type`, and `host_type` over the other keys.

use std::ffi::{CStr, CString};
use std::io;
use std::net::{IpAddr, Ipv4Addr, ToSocketAddrs};

use super::networks::Network;

/// The file from which the kernel returns this machine's host name.
const HOST_NAME_FILE: &str = "/proc/sys/kernel/hostname";

/// Access to the names and addresses of a machine.
pub(super) trait Machine {
    /// Returns the addresses of all network interfaces, each with the name of its interface.
    fn interfaces(&self) -> io::Result<Vec<(String, IpAddr)>>;
    /// Returns the host name.
    fn host_name(&self) -> io::Result<String>;
    /// Returns the canonical name for a host name, if the resolver knows one.
    fn full_name(&self, name: &str) -> Option<String>;
    /// Returns the addresses that a host name resolves to.
    fn resolve(&self, name: &str) -> io::Result<Vec<IpAddr>>;
}

/// The machine on which this process runs.
pub(super) struct ThisMachine;

impl Machine for ThisMachine {
    fn interfaces(&self) -> io::Result<Vec<(String, IpAddr)>> {
        Ok(if_addrs::get_if_addrs()?.into_iter().map(|one| (one.name.clone(), one.ip())).collect())
    }

    fn host_name(&self) -> io::Result<String> {
        Ok(std::fs::read_to_string(HOST_NAME_FILE)?.trim().to_owned())
    }

    #[expect(unsafe_code, reason = "the standard library does not return canonical names")]
    fn full_name(&self, name: &str) -> Option<String> {
        let name = CString::new(name).ok()?;
        // SAFETY: zeros are valid hints. After a success, `found` is a list with at least one
        // entry, whose name is null or a C string. The name is copied before the list is freed.
        unsafe {
            let hints = libc::addrinfo { ai_flags: libc::AI_CANONNAME, ..std::mem::zeroed() };
            let mut found = std::ptr::null_mut();
            if libc::getaddrinfo(name.as_ptr(), std::ptr::null(), &hints, &mut found) != 0 {
                return None;
            }
            let full = (*found).ai_canonname;
            let full =
                (!full.is_null()).then(|| CStr::from_ptr(full).to_string_lossy().into_owned());
            libc::freeaddrinfo(found);
            full
        }
    }

    fn resolve(&self, name: &str) -> io::Result<Vec<IpAddr>> {
        Ok((name, 0).to_socket_addrs()?.map(|address| address.ip()).collect())
    }
}

/// The settings that determine the address.
#[derive(Default)]
pub(super) struct AddressSettings<'a> {
    pub bind_address: Option<IpAddr>,
    pub frontend_address: Option<&'a str>,
    pub priority_networks: Vec<Network>,
    /// True if `host_type` is FQDN: the frontend is known by its machine's host name.
    pub by_name: bool,
    /// The hosts in `initial_members` that are IP addresses.
    pub members: Vec<IpAddr>,
}

/// The address that a frontend listens on, and the host under which others reach it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ChosenAddress {
    pub bind: IpAddr,
    pub host: String,
    /// The addresses of this machine, from which clients are always trusted. Only `bind` if that
    /// was the only setting, and empty without any setting.
    pub own: Vec<IpAddr>,
}

/// The reason why no address could be chosen.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Refusal {
    /// The key that the operator must change.
    pub key: &'static str,
    pub message: String,
    /// True if the next start may succeed with the same settings, for example after a failed name
    /// resolution.
    pub transient: bool,
}

/// Chooses the address and host of a frontend on `machine`.
///
/// # Errors
/// If the settings contradict each other, match no address or several, or if a host name cannot be
/// resolved.
pub(super) fn choose(
    settings: &AddressSettings<'_>,
    machine: &dyn Machine,
) -> Result<ChosenAddress, Refusal> {
    let nothing = settings.frontend_address.is_none() && settings.priority_networks.is_empty();
    match settings.bind_address {
        None if nothing && !settings.by_name => {
            let bind = IpAddr::V4(Ipv4Addr::LOCALHOST);
            return Ok(ChosenAddress { bind, host: bind.to_string(), own: Vec::new() });
        }
        Some(bind) if nothing && !settings.by_name && !bind.is_unspecified() => {
            return Ok(ChosenAddress { bind, host: bind.to_string(), own: vec![bind] });
        }
        _ => {}
    }
    let own = own(machine)?;
    let preferred = match settings.priority_networks.as_slice() {
        [] => None,
        networks => Some(preferred(networks, &own, || named(settings, machine))?),
    };
    let name = match (settings.frontend_address, settings.by_name) {
        (Some(address), true) if address.parse::<IpAddr>().is_ok() => {
            let message = format!(
                "host_type is FQDN, but frontend_address is the address {address}; set one of them"
            );
            return Err(Refusal { key: "host_type", message, transient: false });
        }
        (Some(name), _) => Some(name.to_owned()),
        (None, true) => Some(own_name(machine, settings.bind_address.or(preferred), &own)?),
        (None, false) => None,
    };
    let bind = match (settings.bind_address.or(preferred), &name) {
        (Some(bind), _) => bind,
        (None, Some(name)) => resolve_to_own_address(name, settings.by_name, machine, &own)?,
        (None, None) => IpAddr::V4(Ipv4Addr::LOCALHOST),
    };
    let host = match (name, preferred) {
        (Some(name), _) => name,
        (None, Some(preferred)) => preferred.to_string(),
        (None, None) if bind.is_unspecified() => only_outward_address(&own)?.to_string(),
        (None, None) => bind.to_string(),
    };
    let own = own.into_iter().map(|(_, address)| address).collect();
    Ok(ChosenAddress { bind, host, own })
}

/// Returns the machine's addresses in ascending order, without link-local addresses.
fn own(machine: &dyn Machine) -> Result<Vec<(String, IpAddr)>, Refusal> {
    let interfaces = machine.interfaces().map_err(|error| Refusal {
        key: "priority_networks",
        message: format!("cannot list the addresses of this machine: {error}"),
        transient: true,
    })?;
    let beyond_link = |address: &IpAddr| match address {
        IpAddr::V4(address) => !address.is_link_local(),
        IpAddr::V6(address) => !address.is_unicast_link_local(),
    };
    let mut own: Vec<_> =
        interfaces.into_iter().filter(|(_, address)| beyond_link(address)).collect();
    own.sort_by_key(|(_, address)| *address);
    Ok(own)
}

/// Returns the addresses that other keys give this frontend, the most binding first.
fn named(settings: &AddressSettings<'_>, machine: &dyn Machine) -> Vec<IpAddr> {
    let name = settings.frontend_address.map(str::to_owned);
    let name = name.or_else(|| machine.host_name().ok().filter(|_| settings.by_name));
    let found = name.and_then(|name| match name.parse::<IpAddr>() {
        Ok(address) => Some(vec![address]),
        Err(_) => resolve(&name, "frontend_address", machine).ok(),
    });
    let mut found = found.unwrap_or_default();
    found.sort_unstable();
    settings.bind_address.into_iter().chain(found).chain(settings.members.clone()).collect()
}

/// Returns this machine's address in the first network that has one. If there are several, one may
/// float between machines, so those that `named` returns come first.
fn preferred(
    networks: &[Network],
    own: &[(String, IpAddr)],
    named: impl Fn() -> Vec<IpAddr>,
) -> Result<IpAddr, Refusal> {
    let matching = networks.iter().find_map(|network| {
        let all: Vec<_> =
            own.iter().map(|(_, address)| *address).filter(|a| network.contains(*a)).collect();
        let named = if all.len() > 1 { named() } else { Vec::new() };
        let among =
            named.into_iter().find(|address| all.contains(address)).or(all.first().copied());
        // Every address in 127.0.0.0/8 belongs to this machine, although the loopback interface
        // lists only 127.0.0.1. So each frontend on a machine can have its own loopback address.
        among.or_else(|| network.single().filter(IpAddr::is_loopback))
    });
    matching.ok_or_else(|| {
        let networks: Vec<_> = networks.iter().map(ToString::to_string).collect();
        let message = format!(
            "no address of this machine lies in priority_networks {}; it has {}",
            networks.join(";"),
            listed(own)
        );
        Refusal { key: "priority_networks", message, transient: false }
    })
}

/// Returns this machine's full name. Fails if the name does not resolve to `bind`. If `bind` is
/// `None` or 0.0.0.0, the name must resolve to an address of this machine that is not a loopback
/// address.
fn own_name(
    machine: &dyn Machine,
    bind: Option<IpAddr>,
    own: &[(String, IpAddr)],
) -> Result<String, Refusal> {
    let refused = |message, transient| Refusal { key: "host_type", message, transient };
    let name = machine
        .host_name()
        .map_err(|error| refused(format!("cannot read this machine's host name: {error}"), true))?;
    let found = resolve(&name, "host_type", machine)?;
    let bind = bind.filter(|bind| !bind.is_unspecified());
    let suits = |address: &IpAddr| match bind {
        Some(bind) => *address == bind,
        None => !address.is_loopback() && own.iter().any(|(_, own)| own == address),
    };
    if found.iter().any(suits) {
        // A line of /etc/hosts can begin with a name that is not this machine's own.
        let is_longer = |full: &String| {
            full.to_ascii_lowercase().starts_with(&format!("{}.", name.to_ascii_lowercase()))
        };
        let leads_here = |full: &String| {
            resolve(full, "host_type", machine).is_ok_and(|found| found.iter().any(suits))
        };
        let full = machine.full_name(&name).filter(is_longer).filter(leads_here);
        return Ok(full.unwrap_or(name));
    }
    let outward: Vec<_> =
        own.iter().filter(|(_, address)| !address.is_loopback()).cloned().collect();
    let expected = bind.map_or_else(|| listed(&outward), |bind| bind.to_string());
    let message = format!(
        "host_type is FQDN, but this machine's name {name} resolves to {}, not to {expected}; \
         correct DNS or /etc/hosts on every machine, or set frontend_address",
        join(&found)
    );
    Err(refused(message, false))
}

/// Returns the lowest address of this machine that `name` resolves to. Ignores loopback addresses
/// if `by_name` is set.
fn resolve_to_own_address(
    name: &str,
    by_name: bool,
    machine: &dyn Machine,
    own: &[(String, IpAddr)],
) -> Result<IpAddr, Refusal> {
    let mut found = match name.parse() {
        Ok(address) => vec![address],
        Err(_) => resolve(name, "frontend_address", machine)?,
    };
    found.sort_unstable();
    let is_own = |address: &&IpAddr| {
        let local = own.iter().any(|(_, own)| own == *address) || address.is_loopback();
        local && !(by_name && address.is_loopback())
    };
    found.iter().find(is_own).copied().ok_or_else(|| {
        let message = format!(
            "frontend_address {name} resolves to {}, which is no address of this machine; it has \
             {}; if others reach this frontend by that name, set bind_address too",
            join(&found),
            listed(own)
        );
        Refusal { key: "frontend_address", message, transient: false }
    })
}

/// Returns the only address under which other machines can reach this machine, or 127.0.0.1 if
/// there is none. Fails if there are several.
fn only_outward_address(own: &[(String, IpAddr)]) -> Result<IpAddr, Refusal> {
    let outward: Vec<_> = own.iter().filter(|(_, address)| !address.is_loopback()).collect();
    match outward.as_slice() {
        [] => Ok(IpAddr::V4(Ipv4Addr::LOCALHOST)),
        [(_, only)] => Ok(*only),
        _ => Err(Refusal {
            key: "bind_address",
            message: format!(
                "bind_address is not a single address, and this machine has several: {}; set \
                 priority_networks or frontend_address",
                listed(own)
            ),
            transient: false,
        }),
    }
}

fn resolve(name: &str, key: &'static str, machine: &dyn Machine) -> Result<Vec<IpAddr>, Refusal> {
    let found = machine.resolve(name).map_err(|error| Refusal {
        key,
        message: format!("host name {name} does not resolve: {error}"),
        transient: true,
    })?;
    Ok(found.into_iter().map(|address| address.to_canonical()).collect())
}

fn listed(own: &[(String, IpAddr)]) -> String {
    let one = |(name, address): &(String, IpAddr)| format!("{address} ({name})");
    own.iter().map(one).collect::<Vec<_>>().join(", ")
}

fn join(addresses: &[IpAddr]) -> String {
    addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests;
