//! Limits for the TLS handshakes of strangers.
//!
//! Everybody who reaches a port can begin handshakes, and each one takes processor time. On the
//! threads of consensus, many of them would delay heartbeats. So those of strangers run on the
//! threads for clients, a few at a time.

use std::net::IpAddr;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::time::{Instant, sleep, sleep_until};

use super::Places;

/// The maximum number of handshakes that are under way, all together and from one address. Further
/// ones wait.
const HANDSHAKES_MAX: usize = 64;
const HANDSHAKES_PER_ADDRESS: usize = 4;
/// The minimum time for which a handshake counts as under way, so that an address can begin at most
/// 80 in a second. Those that wait look for a place at this interval.
const TURN: Duration = Duration::from_millis(50);

/// Runs and counts the handshakes of strangers.
#[derive(Debug, Default)]
pub(super) struct Handshakes {
    /// The runtime for them. `None` for that of the port.
    pub runtime: Option<Handle>,
    under_way: Places,
}

impl Handshakes {
    /// Lets handshakes run on this runtime.
    pub fn on(runtime: Handle) -> Self {
        Self { runtime: Some(runtime), under_way: Places::default() }
    }

    /// Runs a handshake as soon as there is a place for it. The caller limits the time.
    pub async fn run<T>(&self, address: IpAddr, handshake: impl Future<Output = T>) -> T {
        let _place = loop {
            match self.under_way.take(address, HANDSHAKES_MAX, HANDSHAKES_PER_ADDRESS) {
                Some(place) => break place,
                None => sleep(TURN).await,
            }
        };
        let end = Instant::now() + TURN;
        let ended = handshake.await;
        sleep_until(end).await;
        ended
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures_util::future::join_all;

    use super::*;

    /// Runs handshakes from these addresses. Returns the highest number that ran at the same time.
    async fn most(addresses: impl Iterator<Item = u8>) -> usize {
        let (handshakes, now, most) = (Handshakes::default(), Cell::new(0), Cell::new(0));
        let handshake = || async {
            now.set(now.get() + 1);
            most.set(most.get().max(now.get()));
            sleep(Duration::from_millis(1)).await;
            now.set(now.get() - 1);
        };
        let run = |address| handshakes.run(IpAddr::from([10, 0, 0, address]), handshake());
        join_all(addresses.map(run)).await;
        most.get()
    }

    #[tokio::test(start_paused = true)]
    async fn a_flood_of_handshakes_gets_few_places_and_leaves_some_to_other_addresses() {
        let began = Instant::now();
        assert_eq!(most([1; 20].into_iter()).await, HANDSHAKES_PER_ADDRESS);
        assert!(began.elapsed() >= 4 * TURN, "{:?}", began.elapsed());
        assert_eq!(most((0..100).chain(0..100)).await, HANDSHAKES_MAX);
    }
}
