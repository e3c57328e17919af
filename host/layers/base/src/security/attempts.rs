//! Overlapping attempts to connect. A new attempt soon finds a link that has come back, and an old
//! attempt still succeeds on a link that is slow.

use std::collections::VecDeque;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use tokio::time::timeout;

/// The silence after which the next attempt begins.
const INTERVAL: Duration = Duration::from_millis(800);
/// The attempts beyond one for each address.
const REPEATS: usize = 4;

/// Tries the addresses in turn, and returns the first connection. An address that fails is not
/// tried again.
pub(super) async fn first<T, F: Future<Output = io::Result<T>>>(
    addresses: Vec<IpAddr>,
    connect: impl Fn(IpAddr) -> F,
) -> io::Result<T> {
    let mut left = VecDeque::from(addresses);
    let mut attempts = FuturesUnordered::new();
    let mut failure = io::Error::from(io::ErrorKind::AddrNotAvailable);
    for _ in 0..left.len() + REPEATS {
        let Some(&ip) = left.front() else { break };
        left.rotate_left(1);
        attempts.push(connect(ip).map(move |result| (ip, result)));
        match timeout(INTERVAL, attempts.select_next_some()).await {
            Ok((_, Ok(stream))) => return Ok(stream),
            Ok((failed, Err(error))) => {
                left.retain(|ip| *ip != failed);
                failure = error;
            }
            Err(elapsed) => failure = elapsed.into(),
        }
    }
    Err(failure)
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;

    use tokio::time::{Instant, sleep};

    use super::*;

    const REFUSES: u8 = 0;
    const SILENT: u8 = u8::MAX;

    /// Each address answers after its last byte in tenths of a second.
    async fn connect(ends: &[u8]) -> (Result<u8, ErrorKind>, u128) {
        let began = Instant::now();
        let addresses = ends.iter().map(|end| IpAddr::from([127, 0, 0, *end])).collect();
        let answer = |ip| async move {
            let IpAddr::V4(ip) = ip else { panic!("an address of IPv6") };
            let end = ip.octets()[3];
            sleep(Duration::from_millis(100) * end.into()).await;
            if end == REFUSES { Err(ErrorKind::ConnectionRefused.into()) } else { Ok(end) }
        };
        (first(addresses, answer).await.map_err(|error| error.kind()), began.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_address_connects_and_a_silent_one_delays_the_next_only_briefly() {
        assert_eq!(connect(&[30]).await, (Ok(30), 3_000));
        assert_eq!(connect(&[SILENT, 1]).await, (Ok(1), 900));
        assert_eq!(connect(&[REFUSES, 1]).await, (Ok(1), 100));
        assert_eq!(connect(&[REFUSES]).await, (Err(ErrorKind::ConnectionRefused), 0));
        assert_eq!(connect(&[SILENT]).await, (Err(ErrorKind::TimedOut), 4_000));
    }
}
