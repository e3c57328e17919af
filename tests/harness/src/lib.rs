//! The test harness: clusters of real processes on loopback and real clients. Tests wait for
//! conditions with deadlines instead of sleeping.
//!
//! This crate is internal: any release may change its items. It links no module.

pub mod application;
pub mod author;
pub mod builds;
mod ca;
pub mod closing;
mod cluster;
pub mod daemon;
pub mod disk;
pub mod disk_faults;
pub mod files;
pub mod guide;
pub mod lake;
mod mariadb;
mod ports;
mod process;
mod program;
mod provider;
mod server;
pub mod typescript;
mod wait;
pub mod watch;
pub mod writes;

pub use ca::Ca;
pub use cluster::Cluster;
pub use daemon::Daemon;
pub use mariadb::{Connection, Mariadb, Output};
pub use ports::{NOWHERE, free_dev_ports, free_ports};
pub use process::{Frontend, crash_points};
pub use program::{Ended, binary, compiled_modules, run_program, send_signal, set_up};
pub use provider::Provider;
pub use quorate::mysql::client as mysql;
pub use server::Server;
pub use wait::{eventually, eventually_async, eventually_within};

/// Module files, built from the sources in this repository before the tests.
pub mod modules {
    /// The catalog that a new cluster starts with.
    pub const CATALOG_1: &str = env!("MODULE_CATALOG");
    /// The catalog with one visible addition.
    pub const CATALOG_2: &str = env!("MODULE_CATALOG_2_0_0");
    /// The key/value module, version 1.0.0.
    pub const KV: &str = env!("MODULE_KV");
    /// The same module as version 1.0.1.
    pub const KV_TWIN: &str = env!("MODULE_KV_1_0_1");
    /// Version 2.0.0 of the key/value module, with another schema. It can also serve rows of the
    /// first schema.
    pub const KV_2: &str = env!("MODULE_KV_2_0_0");
    /// The module for locks with expiry, version 0.1.0.
    pub const LEASE: &str = env!("MODULE_LEASE");
    /// The same as version 0.2.0, which migrates in steps.
    pub const LEASE_2: &str = env!("MODULE_LEASE_0_2_0");
    /// A service that the attribute `service` makes, version 1.0.0.
    pub const SEATS: &str = env!("MODULE_SEATS");
    /// Its predecessor 0.2.0, which is written by hand.
    pub const SEATS_BY_HAND: &str = env!("MODULE_SEATS_0_2_0");
    /// Its version 1.1.0, which has routes of its own at the paths of batches and live queries.
    pub const SEATS_WRAPPED: &str = env!("MODULE_SEATS_1_1_0");
    /// Its version 1.2.0, whose rows show the order of its commands.
    pub const SEATS_JOURNAL: &str = env!("MODULE_SEATS_1_2_0");
    /// Its version 2.0.0, which changes incompatibly.
    pub const SEATS_2: &str = env!("MODULE_SEATS_2_0_0");
    /// A service with outboxes and a hook.
    pub const SHOP: &str = env!("MODULE_SHOP");
    /// The service of the benchmark, which moves money between accounts.
    pub const BANK: &str = env!("MODULE_BANK");
    /// A service with each feature of `#[service]`, version 2.0.0. It has a twin in TypeScript.
    pub const DEPOT: &str = env!("MODULE_DEPOT");
    /// Its predecessor, whose rows it converts and migrates.
    pub const DEPOT_1: &str = env!("MODULE_DEPOT_1_0_0");
    /// The service with each kind of read, for live queries.
    pub const BOARD: &str = env!("MODULE_BOARD");
    /// Its version 2.0.0, whose `get` adds a million, and which has no `count`.
    pub const BOARD_2: &str = env!("MODULE_BOARD_2_0_0");
    /// A module that misbehaves on request.
    pub const FAULTY: &str = env!("MODULE_FAULTY");
    /// The same module with another schema.
    pub const FAULTY_2: &str = env!("MODULE_FAULTY_2_0_0");
    /// The same as version 2.0.1, which migrates in steps.
    pub const FAULTY_STEPPED: &str = env!("MODULE_FAULTY_2_0_1");
    /// A commit rule that refuses a table without an owner.
    pub const NEEDS_OWNER: &str = env!("MODULE_NEEDS_OWNER");
    /// A commit rule that misbehaves as its setting `fault` says.
    pub const FAULTY_RULE: &str = env!("MODULE_FAULTY_RULE");
}
