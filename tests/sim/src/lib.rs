//! A simulator of whole clusters, on simulated time, network and storage. Each seed is one history,
//! which can be replayed.
//!
//! This crate is internal: any release may change its items. It links the host and the modules.
//!
//! | part | real | simulated |
//! |---|---|---|
//! | consensus | openraft, its settings, network messages, votes, forwarding, read index | the transport below gRPC |
//! | log | the log with its tail, groups, fence file | the device that keeps records |
//! | state | machine, registry, deduplication, digests, sessions, read barrier | the store below |
//! | module | kv with the Iceberg catalog, compiled in, in five versions; or kv as WebAssembly | – |
//! | beside it | lease and shop, compiled in, in several versions | a commit rule in three versions |
//! | documents | the calls of the store, claims, the memory for documents | the store |
//! | maintenance | the worker with its rule for deleting files | its two queries, and the engines |
//! | time | tokio's timers | the clock of each host |
//!
//! [`World`] runs a seed. `oracle.rs` checks invariants at every step, and `history.rs` checks the
//! answers that clients got. The entropy of the process must come from the seed too. The command
//! `proof sim` provides for that, and runs each seed in a process of its own.

mod availability;
pub mod batch;
mod beside;
mod branches;
mod chain;
mod changes;
mod checks;
mod cleaning;
mod clients;
mod confirmation;
mod context;
mod crowd;
mod curator;
mod dice;
mod disk;
mod divergence;
mod ending;
mod engines;
mod fault_injection;
mod faults;
mod founding;
mod frontend;
mod growth;
mod handover;
mod history;
mod initial;
mod installed;
mod ledger;
mod level;
mod liveness;
mod maintenance;
mod model;
mod mutation;
mod native;
mod network;
mod observer;
mod old_copy;
mod oracle;
mod plan;
mod poison;
mod promptness;
mod provider;
mod queries;
pub mod release;
mod restore;
mod scenario;
mod shrinking;
mod slowness;
mod snapshots;
mod stalls;
mod standing;
mod subscriber;
mod swaps;
mod tables;
mod waiting;
mod warehouse;
mod workers;
mod world;
mod writer;

pub use dice::{Dice, mix};
pub use mutation::Mutation;
pub use scenario::Scenario;
pub use world::World;
