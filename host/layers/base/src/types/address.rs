//! The address at which other frontends reach a frontend.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use quorate_wire::codec;

use super::frontend::Frontend;

/// The address at which other frontends reach a frontend.
///
/// Its text is `host:port`, with brackets around an IPv6 address.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address {
    /// The host name or IP address, without brackets.
    pub host: String,
    /// The `edit_log_port` of the frontend.
    pub port: u16,
}
codec!(struct Address { host, port });

/// The error for a text that is no [`Address`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("an address must be host:port, with an IPv6 address in brackets")]
pub struct AddressError;

impl Address {
    /// Returns the address of a registered frontend.
    pub fn of(frontend: &Frontend) -> Self {
        Self { host: frontend.host.clone(), port: frontend.edit_log_port }
    }

    /// Returns whether `frontend` is registered with this address. Ignores the case of host names.
    pub fn is_of(&self, frontend: &Frontend) -> bool {
        self.port == frontend.edit_log_port && self.host.eq_ignore_ascii_case(&frontend.host)
    }

    /// Returns whether a text is an IP address or has only characters of host names.
    pub fn is_host(text: &str) -> bool {
        let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
        text.parse::<IpAddr>().is_ok() || (!text.is_empty() && text.chars().all(plain))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

impl FromStr for Address {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let (host, port) = text.rsplit_once(':').ok_or(AddressError)?;
        let plain = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
        let port = port.parse().map_err(|_| AddressError)?;
        let address = Self { host: plain.to_owned(), port };
        // The comparison refuses an IPv6 address without brackets, and brackets around a name.
        let is_valid = port != 0 && Self::is_host(plain) && address.to_string() == text;
        is_valid.then_some(address).ok_or(AddressError)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_host_and_port_with_ipv6_in_brackets() {
        for (text, host) in [
            ("fe-1.example:9010", "fe-1.example"),
            ("127.0.0.1:9010", "127.0.0.1"),
            ("[::1]:9010", "::1"),
        ] {
            let address = Address { host: host.to_owned(), port: 9010 };
            assert_eq!(address.to_string(), text);
            assert_eq!(text.parse(), Ok(address));
        }
        for text in [
            "", "h", "h:", ":9010", "h:0", "h:70000", "h:p", "h h:1", "h;:1", "::1", "::1:9010",
            "[::1]", "[h]:9010", "[]:9010", "a:b:9010",
        ] {
            assert_eq!(text.parse::<Address>(), Err(AddressError), "{text}");
        }
    }
}
