//! The proofs and benchmarks, which the program `proof` runs. Tests find the harness and the
//! simulation here too.

pub use quorate_harness::*;
pub use quorate_sim as sim;

pub mod applier;
pub mod bench;
pub mod endurance;
pub mod prove;
