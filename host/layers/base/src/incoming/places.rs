//! Places for which addresses compete: connections, handshakes, and logins that wait.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;

use parking_lot::Mutex;

/// Returns the address to which a limit counts a client. An IPv6 client can choose the last 64 bits
/// of its address freely.
pub fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) if !address.is_loopback() => {
            Ipv6Addr::from(u128::from(address) >> 64 << 64).into()
        }
        address => address,
    }
}

/// Counts the places of one kind that are taken. All clones share the count.
#[derive(Debug, Clone, Default)]
pub struct Places(Arc<Mutex<Counts>>);

#[derive(Debug, Default)]
struct Counts {
    all: usize,
    by_address: BTreeMap<IpAddr, usize>,
}

/// A place that an address has taken. Dropping it frees the place.
#[derive(Debug)]
pub struct Taken(Places, IpAddr);

impl Places {
    /// Takes a place for an address. Returns `None` if `all_max` places are taken already, or
    /// `own_max` by this address.
    pub fn take(&self, address: IpAddr, all_max: usize, own_max: usize) -> Option<Taken> {
        let mut counts = self.0.lock();
        let own = counts.by_address.get(&address).copied().unwrap_or(0);
        if counts.all >= all_max || own >= own_max {
            return None;
        }
        counts.all += 1;
        counts.by_address.insert(address, own + 1);
        Some(Taken(self.clone(), address))
    }
}

impl Drop for Taken {
    fn drop(&mut self) {
        let Self(places, address) = self;
        let mut counts = places.0.lock();
        counts.all -= 1;
        if let Some(own) = counts.by_address.get_mut(address) {
            *own -= 1;
            if *own == 0 {
                counts.by_address.remove(address);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_gets_no_place_beyond_either_limit_until_one_is_free() {
        let places = Places::default();
        let [one, other] = [1, 2].map(|last| IpAddr::from([10, 0, 0, last]));
        let take = |address| places.take(address, 3, 2);
        let mut taken: Vec<_> = (0..3).map_while(|_| take(one)).collect();
        assert_eq!(taken.len(), 2);
        taken.extend(take(other));
        assert!(take(other).is_none(), "all places are taken");
        taken.remove(0);
        taken.extend(take(one));
        assert!(taken.len() == 3 && take(other).is_none());
        drop(taken);
        let counts = places.0.lock();
        assert!(counts.all == 0 && counts.by_address.is_empty(), "{counts:?}");
    }
}
