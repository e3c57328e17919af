//! The keys with which all frontends of a cluster can have one configuration.

use std::net::IpAddr;
use std::time::Duration;

use super::{ConfigError, Settings, Value};
use crate::types::{Address, Frontend, FrontendKind};

/// Maximum number of initial members. All of them are followers, of which a cluster has seven.
const INITIAL_MAX: usize = 7;

/// The rules by which frontends found and join a cluster without an operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberSettings {
    /// The frontends that found the cluster, sorted and in lower case. If it is empty, the other
    /// fields have no effect.
    pub initial: Vec<Address>,
    /// The kind as which a frontend joins that is no initial member.
    pub join_as: FrontendKind,
    /// The time after which such a frontend is dropped if it is away and has no vote.
    pub absent: Option<Duration>,
}

impl MemberSettings {
    pub(super) fn read(settings: &Settings) -> Result<Self, ConfigError> {
        let get = |key| Value::of(settings, key);
        let (list, port) = (get("initial_members"), get("edit_log_port").port()?);
        let parts = list.text().split([',', ';']).map(str::trim).filter(|part| !part.is_empty());
        let initial: Option<Vec<_>> = parts.map(|part| address(part, port)).collect();
        let mut initial =
            initial.ok_or_else(|| list.wrong("hosts or host:port, separated by commas"))?;
        initial.sort();
        if initial.len() > INITIAL_MAX || initial.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err(list.wrong(&format!("at most {INITIAL_MAX} different frontends")));
        }
        let join_as = match get("join_as").text().to_ascii_lowercase().as_str() {
            "follower" => FrontendKind::Follower,
            "observer" => FrontendKind::Observer,
            _ => return Err(get("join_as").wrong("follower or observer")),
        };
        let seconds: u64 = get("absent_frontend_seconds").parsed("a number of seconds")?;
        for (key, is_set) in [
            ("join_as", join_as == FrontendKind::Observer),
            ("absent_frontend_seconds", seconds > 0),
        ] {
            if is_set && initial.is_empty() {
                let value = get(key);
                let message = format!("{key} = {} needs initial_members", value.text());
                return Err(value.refused(message, false));
            }
        }
        Ok(Self { initial, join_as, absent: (seconds > 0).then(|| Duration::from_secs(seconds)) })
    }

    /// Returns whether `initial_members` is set.
    pub fn is_set(&self) -> bool {
        !self.initial.is_empty()
    }

    /// Returns whether a frontend is an initial member.
    pub fn lists(&self, frontend: &Frontend) -> bool {
        self.initial.iter().any(|member| member.is_of(frontend))
    }

    /// Returns the addresses of the initial members, except that of `frontend`.
    pub fn others(&self, frontend: &Frontend) -> Vec<String> {
        let others = self.initial.iter().filter(|member| !member.is_of(frontend));
        others.map(Address::to_string).collect()
    }

    /// Returns the list in the form in which frontends compare it.
    pub fn text(&self) -> String {
        self.initial.iter().map(Address::to_string).collect::<Vec<_>>().join(",")
    }

    /// Returns whether all initial members have loopback addresses.
    pub fn is_local(&self) -> bool {
        self.initial.iter().all(|Address { host, .. }| {
            host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
        })
    }
}

fn address(text: &str, port: u16) -> Option<Address> {
    let host = text.to_ascii_lowercase();
    if Address::is_host(&host) { Some(Address { host, port }) } else { host.parse().ok() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::settings;

    fn list(text: &str) -> Option<String> {
        MemberSettings::read(&settings(&[("initial_members", text)])).ok().map(|read| read.text())
    }

    #[test]
    fn order_letter_case_and_the_default_port_do_not_make_another_list() {
        assert_eq!(list("B, a:9010,::1,").as_deref(), Some("[::1]:9010,a:9010,b:9010"));
        for wrong in ["a,A:9010", "a b", "a:0", "a,b,c,d,e,f,g,h"] {
            assert_eq!(list(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn keys_that_need_the_list_are_refused_without_it() {
        for pair in [("join_as", "observer"), ("absent_frontend_seconds", "5")] {
            assert!(MemberSettings::read(&settings(&[pair])).is_err(), "{pair:?}");
        }
    }
}
