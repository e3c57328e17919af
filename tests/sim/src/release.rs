//! The simulated versions of the module `kv`. In the log, a short text stands for the file of each
//! version.

use std::sync::Arc;

use bytes::Bytes;
use kv::Kv;
use quorate::types::ModuleDigest;
use quorate::wasm::{Native, Runtime};

use super::installed::InstalledReleases;
use super::native::{NativeModule, beside};

/// The beginning of each file: a component's preamble and its import of commit rules. The host looks
/// for that import before it lets a version replace one that uses a rule.
const IMPORT: &[u8] = b"\0asm\x0d\0\x01\0\x0a\x1e\x01\0\x19quorate:rules/rules@0.2.2\x05\0";

/// A version of `kv`. The releases of the program itself are simulated in `installed.rs`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Release {
    /// 1.0.0, with schema 1.
    First,
    /// 1.0.1, which behaves like 1.0.0.
    Twin,
    /// 2.0.0, with schema 2. It also serves rows of schema 1 and migrates them in steps.
    Second,
    /// 2.0.1, whose migration stops at rows of client 1.
    Stopping,
    /// 2.1.0, which migrates all rows within the activation.
    AtOnce,
}

impl Release {
    /// All versions.
    pub const ALL: [Self; 5] =
        [Self::First, Self::Twin, Self::Second, Self::Stopping, Self::AtOnce];

    pub fn version(self) -> &'static str {
        match self {
            Self::First => "1.0.0",
            Self::Twin => "1.0.1",
            Self::Second => "2.0.0",
            Self::Stopping => "2.0.1",
            Self::AtOnce => "2.1.0",
        }
    }

    /// Returns the name that statements use.
    pub fn name(self) -> String {
        format!("kv@{}", self.version())
    }

    /// Returns the text that stands for the module file.
    pub fn file(self) -> Bytes {
        [IMPORT, self.name().as_bytes(), b", compiled into the simulation"].concat().into()
    }

    /// Returns the digest of that text, which identifies the version in the log.
    pub fn digest(self) -> ModuleDigest {
        ModuleDigest::of(&self.file())
    }

    /// Returns the code of this version, for a host with these installed versions.
    fn native(self, installed: Arc<InstalledReleases>) -> Arc<dyn Native> {
        match self {
            Self::First | Self::Twin => Arc::new(NativeModule::<Kv<1>>::new(self, installed)),
            Self::Second | Self::Stopping | Self::AtOnce => {
                Arc::new(NativeModule::<Kv<2>>::new(self, installed))
            }
        }
    }

    /// Returns a runtime that can run each version while the host has it.
    pub fn runtime(installed: &Arc<InstalledReleases>) -> Runtime {
        let with = |runtime: Runtime, release: Self| {
            runtime.with_native(&release.file(), release.native(Arc::clone(installed)))
        };
        Self::ALL.into_iter().fold(beside::runtime(), with)
    }
}
