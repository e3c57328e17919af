//! The host in the name of a user: the addresses from which the user can log in.
//!
//! A host is `%`, an IP address, a network such as `10.1.0.0/16`, `localhost`, or a pattern with
//! the wildcards of `LIKE`, such as `10.1.%`, which is compared with the text of the address. Names
//! of machines are not resolved, because a name server could then decide who logs in.

use std::net::IpAddr;

use crate::config::networks::Network;

/// Longest host, in bytes.
const HOST_BYTES_MAX: usize = 64;

/// The way in which a host contains an address. A later variant, and then a higher number, is more
/// specific.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fit {
    /// `%`.
    Any,
    /// A pattern with this many characters that are no wildcards.
    Pattern(usize),
    /// A network whose prefix has this many bits.
    Network(u8),
    /// The address itself, or `localhost`.
    Address,
}

/// Returns whether a user can have this host.
pub fn is_pattern(host: &str) -> bool {
    let of_address =
        |byte: u8| byte.is_ascii_hexdigit() || matches!(byte, b'.' | b':' | b'%' | b'_');
    host.len() <= HOST_BYTES_MAX
        && host.bytes().all(|byte| byte.is_ascii_graphic())
        && (host == "localhost"
            || host.parse::<Network>().is_ok()
            || host.contains(['%', '_']) && host.bytes().all(of_address))
}

/// Returns how a host contains an address, or `None` if it does not.
pub fn fit(host: &str, address: IpAddr) -> Option<Fit> {
    let address = address.to_canonical();
    match host.parse::<Network>() {
        Ok(network) if network.single().is_some() => {
            network.contains(address).then_some(Fit::Address)
        }
        Ok(network) => network.contains(address).then_some(Fit::Network(network.prefix())),
        Err(_) if host == "localhost" => address.is_loopback().then_some(Fit::Address),
        Err(_) if host == "%" => Some(Fit::Any),
        Err(_) => {
            let letters = host.bytes().filter(|byte| !matches!(byte, b'%' | b'_')).count();
            let text = address.to_string();
            is_like(host.as_bytes(), text.as_bytes()).then_some(Fit::Pattern(letters))
        }
    }
}

/// Returns whether a text matches a pattern, in which `%` stands for any characters and `_` for
/// one. Takes at most as many steps as the product of both lengths.
fn is_like(pattern: &[u8], text: &[u8]) -> bool {
    let (mut at, mut read) = (0, 0);
    // The position after the last `%`, and the position in the text from which it was tried.
    let mut last = None;
    while read < text.len() {
        match pattern.get(at) {
            Some(b'%') => {
                at += 1;
                last = Some((at, read));
            }
            Some(letter) if *letter == b'_' || letter.eq_ignore_ascii_case(&text[read]) => {
                at += 1;
                read += 1;
            }
            _ => {
                let Some((after, from)) = last else { return false };
                last = Some((after, from + 1));
                (at, read) = (after, from + 1);
            }
        }
    }
    pattern[at..].iter().all(|letter| *letter == b'%')
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_host_is_no_name_of_a_machine() {
        for host in ["", "db.example.com", "my_host", "10.1.0.0/33", "10.1", "10.1.0.1 ", "%\u{7}"]
        {
            assert!(!is_pattern(host), "{host}");
        }
        assert!(!is_pattern(&"%".repeat(65)));
        for host in ["%", "localhost", "10.1.3.7", "10.1.0.0/16", "10.1.%", "10.1.3._", "fd00::%"] {
            assert!(is_pattern(host), "{host}");
        }
    }

    #[test]
    fn a_host_contains_its_addresses_and_no_others() {
        for (host, inside, outside) in [
            ("10.1.3.7", "::ffff:10.1.3.7", "10.1.3.8"),
            ("10.1.0.0/16", "10.1.3.7", "10.2.3.7"),
            ("10.1.%", "10.1.3.7", "10.10.3.7"),
            ("10.1.3._", "10.1.3.7", "10.1.3.77"),
            ("%.3.%7", "10.1.3.177", "10.1.3.178"),
            ("localhost", "::1", "10.1.3.7"),
            ("fd00::%", "fd00::7", "fd01::7"),
        ] {
            assert!(fit(host, inside.parse().unwrap()).is_some(), "{inside} in {host}");
            assert_eq!(fit(host, outside.parse().unwrap()), None, "{outside} in {host}");
        }
        assert_eq!(fit("%", "fd00::7".parse().unwrap()), Some(Fit::Any));
    }

    #[test]
    fn the_more_an_address_is_narrowed_down_the_better_a_host_fits() {
        let address = "10.1.3.7".parse().unwrap();
        let hosts = ["%", "10.%", "10.1.%", "10.0.0.0/8", "10.1.0.0/16", "10.1.3.7"];
        let fits = hosts.map(|host| fit(host, address).unwrap());
        assert!(fits.is_sorted_by(|one, next| one < next), "{fits:?}");
    }

    #[test]
    fn a_pattern_of_many_wildcards_ends_soon() {
        let pattern = "%1".repeat(32);
        assert!(!is_like(pattern.as_bytes(), "1".repeat(31).as_bytes()));
        assert!(is_like(pattern.as_bytes(), "1".repeat(39).as_bytes()));
    }
}
