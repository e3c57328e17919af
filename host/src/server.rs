//! Starts, runs and stops one frontend.
//!
//! [`start`](Frontend::start) binds the ports, opens the data directory and determines the
//! identity. [`assemble`] connects the parts of the frontend, for the program and for the
//! simulation. [`tasks`] lists the background tasks. Ports are bound before a file is written, so a
//! start that fails leaves no files behind.

mod accounts;
mod apply;
pub mod assemble;
mod backups;
mod budget;
mod client_runtime;
mod clock;
mod closed;
pub mod doctor;
mod engine;
mod enter;
mod error;
mod flush;
mod handover;
mod heal;
mod identity;
mod job_metrics;
mod listeners;
mod local;
mod mounts;
mod poison;
mod preflight;
mod protection;
mod readiness;
mod reclaim;
mod rejections;
mod root_password;
mod scrub;
mod services;
mod slow;
mod snapshots;
mod space;
mod start;
pub mod tasks;
mod tuning;

pub use apply::DurableApplier;
pub use budget::{child_exceeds_memory, release_memory};
pub use closed::{check_closed, is_closed};
pub use enter::user;
pub use error::{RequiredAction, StartError};
pub use identity::configure;
pub use local::Local;
pub use preflight::stored_modules;
pub use preflight::{check_files, keep_short_name};
pub use root_password::RootPassword;
pub use space::DiskSpace;
pub use start::{Frontend, StartOptions};
pub use tuning::SetLogLevel;

pub use crate::backend::Services;
pub use crate::storage::directory::open_log;
