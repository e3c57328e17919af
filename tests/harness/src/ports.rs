//! Chooses TCP ports that no other test takes, also while their server is down.
//!
//! A process reserves a block of TCP ports by binding the UDP port with the block's first number.
//! The kernel lets only one process bind it, and releases it when that process ends.

use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;

use parking_lot::Mutex;

/// The first port of the first block. All blocks are below the ports that the kernel assigns to
/// outgoing connections: one of these could take the port of a frontend that is being restarted.
const FIRST_PORT: u16 = 10_000;
const BLOCKS: u16 = 360;
const BLOCK_PORTS: u16 = 60;
/// Number of consecutive ports that `quorate dev` needs for three frontends.
const DEV_PORTS: u16 = 15;

/// A host name without an address. It has an empty label, which no DNS query can hold, so the
/// resolver asks no server.
pub const NOWHERE: &str = "nowhere..invalid";

static RESERVED: Mutex<Reservations> = Mutex::new(Reservations::new());

/// Returns free ports, which are reserved until this process ends.
///
/// # Panics
/// If loopback has no free ports.
pub fn free_ports<const COUNT: usize>() -> [u16; COUNT] {
    std::array::from_fn(|_| RESERVED.lock().take(1))
}

/// Works like [`free_ports`], and returns the first of fifteen consecutive ports for `quorate dev`.
///
/// # Panics
/// If loopback has no such ports.
pub fn free_dev_ports() -> u16 {
    RESERVED.lock().take(DEV_PORTS)
}

struct Reservations {
    /// One socket for each reserved block.
    sockets: Vec<UdpSocket>,
    /// The ports of the latest block that `take` has not looked at.
    unused: Range<u16>,
}

impl Reservations {
    const fn new() -> Self {
        Self { sockets: Vec::new(), unused: 0..0 }
    }

    /// Returns the first of `count` consecutive ports on which no program listens.
    fn take(&mut self, count: u16) -> u16 {
        loop {
            if self.unused.len() < usize::from(count) {
                self.reserve_block();
            }
            let mut ports = self.unused.start..self.unused.start + count;
            let first = ports.start;
            self.unused.start = ports.end;
            if ports.all(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()) {
                return first;
            }
        }
    }

    fn reserve_block(&mut self) {
        // The search starts at a random block. The block of a test that has just ended may still
        // be called by a child process of that test.
        let start = rand::random_range(0..BLOCKS);
        let reserved = (start..BLOCKS).chain(0..start).find_map(|block| {
            let first = FIRST_PORT + block * BLOCK_PORTS;
            Some((first, UdpSocket::bind((Ipv4Addr::LOCALHOST, first)).ok()?))
        });
        let (first, socket) = reserved.expect("a block of ports is not reserved yet");
        self.sockets.push(socket);
        self.unused = first..first + BLOCK_PORTS;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Without reservations, two of so many would almost certainly choose the same block.
    const PROCESSES: usize = 80;

    #[test]
    fn two_processes_never_get_the_same_port_although_nothing_listens_on_it() {
        let mut processes: Vec<_> = (0..PROCESSES).map(|_| Reservations::new()).collect();
        let ports: BTreeSet<u16> = processes.iter_mut().map(|process| process.take(1)).collect();
        assert_eq!(ports.len(), PROCESSES);
    }
}
