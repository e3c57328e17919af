//! Ids, log positions and digests. Each has its own type, so that the compiler finds mix-ups.

use std::fmt;

use quorate_wire::codec;
use sha2::{Digest, Sha256};

macro_rules! number {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub u64);
        codec!(struct $name(number));

        impl From<u64> for $name {
            fn from(value: u64) -> Self {
                Self(value)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }
    };
}

number! {
    /// Log sequence number: the position of an entry in the replicated log, equal to the Raft log
    /// index. The entry at LSN 0 is the initial membership; clients' commands follow later.
    Lsn
}

number! {
    /// Identifies a frontend. The id is stored in the frontend's data directory and never reused.
    /// The founder has id 1. A command at LSN n that registers k frontends gives them the ids from
    /// n - k + 1 to n. Registered frontends differ in the lowest 10 bits: see [`ConnectionId`].
    NodeId
}

impl NodeId {
    /// Returns the upper bits of the ids of this frontend's client connections.
    pub fn connection_prefix(self) -> u32 {
        (self.0 as u32) << ConnectionId::NUMBER_BITS
    }

    /// Lowers a threshold by up to a quarter, by a different share on each frontend.
    ///
    /// All frontends apply the same log. With equal thresholds, all of them would flush a buffer or
    /// take a snapshot at the same time, and every write would have to wait for a majority of busy
    /// disks.
    pub fn stagger(self, threshold: u64) -> u64 {
        /// 2^64 divided by the golden ratio. The top bits of its multiples are evenly distributed.
        const SPREAD: u64 = 0x9E37_79B9_7F4A_7C15;
        let share = self.0.wrapping_mul(SPREAD) >> 56;
        threshold - threshold / 1024 * share
    }
}

number! {
    /// Identifies a cluster: a random positive number below 2^53, chosen when the cluster is
    /// founded.
    ClusterId
}

number! {
    /// The generation of a cluster. It begins with 1. A new generation begins when the cluster is
    /// started anew from one frontend: by a recovery after a lost majority, or by a restore from a
    /// backup. Frontends of different generations refuse each other.
    Generation
}

/// Identifies an open client connection in the cluster. MySQL's protocol has 32 bits for it.
///
/// The upper 10 bits are the lowest bits of the id of the connection's frontend, the other 22 are a
/// number that this frontend has chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConnectionId(pub u32);

impl ConnectionId {
    const NUMBER_BITS: u32 = 22;
    const NUMBER_MASK: u32 = Self::PER_FRONTEND - 1;
    /// Number of ids that one frontend can give.
    pub const PER_FRONTEND: u32 = 1 << Self::NUMBER_BITS;

    /// Creates an id of the frontend `node`. Uses the lowest bits of `number`.
    pub fn new(node: NodeId, number: u64) -> Self {
        Self(node.connection_prefix() | number as u32 & Self::NUMBER_MASK)
    }

    /// Returns the next id of the same frontend. After the highest number, they begin again.
    pub fn next(self) -> Self {
        let number = self.0.wrapping_add(1) & Self::NUMBER_MASK;
        Self(self.0 & !Self::NUMBER_MASK | number)
    }

    /// Returns whether the connection belongs to the registered frontend `node`.
    pub fn is_of(self, node: NodeId) -> bool {
        self.0 & !Self::NUMBER_MASK == node.connection_prefix()
    }
}

/// Identifies a command. The id is the same for every attempt to propose the command, so a command
/// that is logged twice runs only once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId {
    /// The proposer: a random number that a frontend draws at each start.
    pub client: u64,
    /// The number of the command among those of this proposer, from 1.
    pub sequence: u64,
}
codec!(struct RequestId { client, sequence });

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}-{}", self.client, self.sequence)
    }
}

macro_rules! digest {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub [u8; 32]);
        codec!(struct $name(bytes));

        impl $name {
            /// Returns the first 12 hexadecimal digits, for messages.
            pub fn short(&self) -> String {
                self.to_string()[..12].to_owned()
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({self})", stringify!($name))
            }
        }
    };
}

digest! {
    /// The SHA-256 of a module's component file, as `sha256sum` prints it.
    ModuleDigest
}

impl ModuleDigest {
    /// Returns the digest of a component file.
    pub fn of(file: &[u8]) -> Self {
        Self(Sha256::digest(file).into())
    }
}

digest! {
    /// The state digest: a BLAKE3 hash chain over everything applied so far. If two frontends have
    /// different digests at the same LSN, their states differ.
    StateDigest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frontends_reach_a_threshold_one_after_another() {
        // The founder, and two frontends that were registered one after the other.
        let mut staggered = [1, 10, 11].map(|node| NodeId(node).stagger(64 << 20));
        staggered.sort_unstable();
        assert!(staggered[0] >= 48 << 20 && staggered[2] <= 64 << 20, "{staggered:?}");
        assert!(staggered.windows(2).all(|pair| pair[1] - pair[0] >= 2 << 20), "{staggered:?}");
        assert_eq!(NodeId(11).stagger(10), 10);
        assert!(NodeId(11).stagger(u64::MAX) > u64::MAX / 2);
    }

    #[test]
    fn ids_of_connections_tell_their_frontend_and_begin_again_after_the_last() {
        let (founder, other) = (NodeId(1), NodeId(1023));
        for node in [founder, other] {
            let last = ConnectionId::new(node, u64::MAX);
            let first = last.next();
            assert_eq!(first, ConnectionId::new(node, 0));
            assert_eq!(last.0 - first.0, ConnectionId::PER_FRONTEND - 1);
            assert!([first, last].iter().all(|id| id.is_of(node)));
        }
        assert!(!ConnectionId::new(founder, 7).is_of(other));
        // These two are never registered at the same time.
        assert_eq!(NodeId(1025).connection_prefix(), founder.connection_prefix());
    }

    #[test]
    fn digests_print_as_hexadecimal() {
        let digest = ModuleDigest([0xab; 32]);
        assert_eq!(digest.to_string(), "ab".repeat(32));
        assert_eq!(digest.short(), "ab".repeat(6));
    }
}
