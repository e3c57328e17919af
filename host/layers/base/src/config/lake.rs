//! The settings of the worker that the program runs beside a frontend. This library only reads
//! them.

use std::path::PathBuf;

use super::{ConfigError, Settings, Value};

/// The settings of the worker for the maintenance of the lake.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LakeWorkerConfig {
    /// True if the worker claims tasks. Default: true.
    pub is_on: bool,
    /// The maximum memory of a task, in bytes. Default 512 MiB.
    pub mem_limit: u64,
    /// The file with the engines that merge files. Default: none.
    pub engines_file: Option<PathBuf>,
}

impl LakeWorkerConfig {
    pub(super) fn parse(settings: &Settings) -> Result<Self, ConfigError> {
        let get = |key| Value::of(settings, key);
        Ok(Self {
            is_on: get("lake_worker").parsed("true or false")?,
            mem_limit: get("lake_worker_mem_limit").parsed("a number of bytes")?,
            engines_file: get("lake_engines_file").path(),
        })
    }
}
