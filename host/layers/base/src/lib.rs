//! The lowest layers of the host: its types and their bytes, the configuration, TLS, the messages
//! of gRPC, connections to and from outside, and the receivers of requests.
//!
//! This crate may use no other layer.

#![warn(missing_docs)]

pub mod compile_cache;
pub mod config;
pub mod contract;
pub mod faults;
pub mod incoming;
pub mod logging;
pub mod outside;
pub mod prometheus;
pub mod proto;
pub mod receivers;
pub mod security;
#[cfg(any(test, feature = "fault-injection"))]
pub mod testing;
pub mod types;
