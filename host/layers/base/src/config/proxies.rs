//! The proxies in front of a frontend, and the addresses at which clients call it through them.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use reqwest::Url;

use super::networks::{Network, Trusted};
use super::{Config, ConfigError, Port, Settings, Value};

/// Maximum number of entries of `X-Forwarded-For` that are read for one request.
const HOPS_MAX: usize = 16;
/// The address of a client whose proxy names no IP address. It must not get the proxy's rights.
pub(super) const UNKNOWN: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// The networks whose header `X-Forwarded-For` counts.
#[derive(Debug, Clone, Default)]
pub struct Proxies(Arc<[Network]>);

impl Proxies {
    /// Returns true if no proxy is trusted, so that `X-Forwarded-For` never counts.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether an address is that of a trusted proxy.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.iter().any(|network| network.contains(address))
    }

    /// Returns the client for which `peer` sends a request with these lines of `X-Forwarded-For`.
    /// Returns `None` if `peer` is no proxy, or names nobody.
    ///
    /// Each proxy appends the address that called it. So the client is the last entry that is no
    /// proxy, and all entries before that are the client's own claims.
    pub fn client<'a>(
        &self,
        peer: IpAddr,
        lines: impl DoubleEndedIterator<Item = &'a [u8]>,
    ) -> Option<IpAddr> {
        let entries = lines.rev().flat_map(|line| line.rsplit(|byte| *byte == b','));
        let entries = entries.map(<[u8]>::trim_ascii).filter(|entry| !entry.is_empty());
        let mut client = None;
        for (hops, entry) in entries.enumerate() {
            let sender = client.unwrap_or(peer.to_canonical());
            if !self.contains(sender) {
                break;
            }
            let Some(named) = address(entry).filter(|_| hops < HOPS_MAX) else {
                return Some(UNKNOWN);
            };
            // A proxy means its own machine by a loopback address.
            client =
                Some(if named.is_loopback() && !sender.is_loopback() { sender } else { named });
        }
        client
    }
}

/// Reads an entry of `X-Forwarded-For`. Some proxies add the port, or brackets.
fn address(entry: &[u8]) -> Option<IpAddr> {
    let text = str::from_utf8(entry).ok()?;
    let with_port = text.parse::<SocketAddr>().map(|socket| socket.ip());
    Some(with_port.or_else(|_| text.trim_matches(['[', ']']).parse()).ok()?.to_canonical())
}

impl Config {
    /// Returns the value of `trusted_proxies`.
    pub fn proxies(&self) -> Proxies {
        let networks = Value::of(&self.settings, "trusted_proxies").networks();
        Proxies(networks.expect("the start has checked the value").into())
    }

    /// Returns the addresses whose connections to a port count as those of clients. A proxy need
    /// not be in `trusted_networks`, because the client of each request must be.
    pub fn connecting(&self, port: Port) -> Trusted {
        match port {
            Port::Rpc | Port::Http | Port::Rest => self.trusted.and(&self.proxies().0),
            Port::EditLog | Port::Query => self.trusted.clone(),
        }
    }

    /// Returns the address at which clients call a port, if a key names one. It ends with `/`.
    pub fn public_url(&self, port: Port) -> Option<Url> {
        public_url(&self.settings, port).expect("the start has checked the value")
    }
}

/// Checks the keys of this file, and returns the hosts of the public addresses.
pub(super) fn checked_hosts(settings: &Settings) -> Result<Vec<String>, ConfigError> {
    Value::of(settings, "trusted_proxies").networks()?;
    let urls = [public_url(settings, Port::Rest)?, public_url(settings, Port::Http)?];
    let hosts = urls.iter().flatten().filter_map(Url::host_str);
    Ok(hosts.map(|host| host.trim_matches(['[', ']']).to_owned()).collect())
}

fn public_url(settings: &Settings, port: Port) -> Result<Option<Url>, ConfigError> {
    // A port answers with and without the public path, so that must not hide a path of its own.
    let (key, own): (_, &[&str]) = match port {
        Port::Rest => ("public_catalog_url", &["/v1/", "/modules/"]),
        Port::Http => ("public_console_url", &["/api/", "/metrics/", "/livez/", "/readyz/"]),
        Port::EditLog | Port::Rpc | Port::Query => return Ok(None),
    };
    let value = Value::of(settings, key);
    if value.text().is_empty() {
        return Ok(None);
    }
    if value.text().contains('@') {
        return Err(value.refused(format!("{key} must be a URL without user and password"), false));
    }
    let is_plain = |url: &Url| {
        ["http", "https"].contains(&url.scheme())
            && url.query().or(url.fragment()).is_none()
            && !url.path().contains("//")
            && url.path().chars().all(|c| c.is_ascii_alphanumeric() || "/-._~".contains(c))
    };
    let url = Url::parse(&format!("{}/", value.text().trim_end_matches('/'))).ok().filter(is_plain);
    let url = url.ok_or_else(|| {
        value.wrong("a URL such as https://quorate.example.com/path, with letters, digits and -._~ in its path")
    })?;
    match own.iter().find(|own| url.path().starts_with(**own)) {
        Some(own) => Err(value.wrong(&format!("outside of {own}, which the port answers itself"))),
        None => Ok(Some(url)),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::testing::settings;

    fn config(key: &str, value: &str) -> Result<Config, ConfigError> {
        Config::from_settings(&settings(&[(key, value)]))
    }

    #[test]
    fn a_client_cannot_choose_its_address_by_a_header() {
        let proxies = config("trusted_proxies", "10.9.0.0/24, 127.0.0.1").unwrap().proxies();
        let endless = "10.9.0.2,".repeat(HOPS_MAX + 1);
        for (peer, lines, client) in [
            ("10.1.0.7", "10.1.0.8", None),
            ("10.9.0.1", "", None),
            ("::ffff:10.9.0.1", "10.1.0.7", Some("10.1.0.7")),
            ("10.9.0.1", "127.0.0.1, wörter, 10.1.0.7", Some("10.1.0.7")),
            ("10.9.0.1", "10.1.0.8\n10.1.0.7,\t10.9.0.3,\n10.9.0.2", Some("10.1.0.7")),
            ("10.9.0.1", "10.9.0.3, 10.9.0.2", Some("10.9.0.3")),
            ("10.9.0.1", "10.1.0.7:4711", Some("10.1.0.7")),
            ("10.9.0.1", "[fd00::7]:4711", Some("fd00::7")),
            ("10.9.0.1", "[::ffff:10.1.0.7]", Some("10.1.0.7")),
            ("10.9.0.1", "::1", Some("10.9.0.1")),
            ("127.0.0.1", "127.0.0.1, 10.9.0.1", Some("10.9.0.1")),
            ("127.0.0.1", "127.0.0.7", Some("127.0.0.7")),
            ("127.0.0.1", "10.1.0.7, unknown", Some("0.0.0.0")),
            ("127.0.0.1", endless.as_str(), Some("0.0.0.0")),
        ] {
            let found = proxies.client(peer.parse().unwrap(), lines.lines().map(str::as_bytes));
            assert_eq!(found.map(|found| found.to_string()).as_deref(), client, "{peer}: {lines}");
        }
    }

    #[test]
    fn a_proxy_may_connect_for_its_clients_and_is_no_trusted_client_itself() {
        let (config, proxy) = (config("trusted_proxies", "10.9.0.1").unwrap(), [10, 9, 0, 1]);
        let connects = Port::ALL.map(|port| config.connecting(port).admits(proxy.into()));
        assert_eq!(connects, [false, true, false, true, true]);
        assert!(!config.trusted.admits(proxy.into()));
    }

    #[test]
    fn requests_may_use_the_host_of_a_public_address() {
        for (written, url, host) in [
            ("HTTPS://Lake.test:443", "https://lake.test/", "lake.test"),
            ("https://lake.test/api/catalog", "https://lake.test/api/catalog/", "lake.test"),
            ("http://[fd00::1]:81/a/", "http://[fd00::1]:81/a/", "fd00::1"),
        ] {
            let config = config("public_catalog_url", written).unwrap();
            assert_eq!(config.public_url(Port::Rest).unwrap().as_str(), url);
            assert_eq!(config.http_hosts, [host]);
        }
    }

    #[test]
    fn a_public_address_that_cannot_work_stops_the_start() {
        for (key, value) in [
            ("trusted_proxies", "nginx"),
            ("public_catalog_url", "lake.test:8181"),
            ("public_catalog_url", "https://lake.test/v1"),
            ("public_catalog_url", "https://lake.test/it's"),
            ("public_catalog_url", "https://etl:secret@lake.test"),
            ("public_console_url", "https://lake.test/#/lake"),
            ("public_console_url", "https://lake.test//other.test"),
            ("public_console_url", "https://lake.test/readyz"),
        ] {
            let error = config(key, value).unwrap_err().message;
            assert!(error.contains(key) && !error.contains("secret"), "{error}");
        }
    }
}
