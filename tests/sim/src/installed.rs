//! The modules that a simulated machine (host) can run. That depends on the release of its program,
//! which knows certain levels, and on the versions of the module that it has.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use quorate::types::{Level, Levels, ModuleDigest};
use quorate::wasm::{Fault, Runtime};

use super::native::verdicts::Way;
use super::release::Release;

/// The level that only the newer release of the program knows.
pub(super) const NEWER: Level = Level::NEWEST;

/// The installed programs and modules of one host. They outlive its processes.
#[derive(Default)]
pub struct InstalledReleases(Mutex<State>);

#[derive(Default)]
struct State {
    /// The version of the module that the host cannot load, and the time in milliseconds at which
    /// it can load it again.
    lost: Option<(Release, u64)>,
    /// True if the newer release of the program is installed.
    is_newer: bool,
    /// The running process, or the last one.
    process: Option<Process>,
    way: Way,
}

struct Process {
    levels: Levels,
    /// Versions of the module that the process has loaded. It may keep them in memory after the
    /// host lost them.
    loaded: BTreeSet<ModuleDigest>,
}

impl InstalledReleases {
    /// Records a new process and returns its runtime for modules.
    pub fn begin(self: &Arc<Self>) -> Runtime {
        let mut state = self.0.lock();
        let newest = if state.is_newer { NEWER } else { Level::FIRST };
        let levels = Levels { oldest: Level::FIRST, newest };
        state.process = Some(Process { levels, loaded: BTreeSet::new() });
        Release::runtime(self).in_levels(levels)
    }

    /// Loads a version of the module for the running process.
    ///
    /// # Errors
    /// If the host has lost the version.
    pub fn load(&self, release: Release) -> Result<(), Fault> {
        let mut state = self.0.lock();
        if state.lost.is_some_and(|(lost, _)| lost == release) {
            let name = release.name();
            return Err(Fault(format!("simulated: this host has lost {name}")));
        }
        if let Some(process) = &mut state.process {
            process.loaded.insert(release.digest());
        }
        Ok(())
    }

    /// Returns whether the running process may run a module in a level: it has loaded the
    /// module, and its program knows the level. True if no process was started yet.
    pub fn provides(&self, digest: ModuleDigest, level: Level) -> bool {
        let state = self.0.lock();
        state
            .process
            .as_ref()
            .is_none_or(|process| process.levels.contain(level) && process.loaded.contains(&digest))
    }

    /// Makes the host unable to load a version of the module until a given time, in milliseconds.
    /// Returns false, and does nothing, if another version is lost already.
    pub fn lose(&self, release: Release, until: u64) -> bool {
        let lost = &mut self.0.lock().lost;
        let had_all = lost.is_none();
        lost.get_or_insert((release, until));
        had_all
    }

    /// Returns the lost version.
    pub fn lost(&self) -> Option<Release> {
        self.0.lock().lost.map(|(release, _)| release)
    }

    /// Restores the lost version if its time has come, and returns it.
    pub fn restore(&self, now: u64) -> Option<Release> {
        let lost = &mut self.0.lock().lost;
        lost.take_if(|(_, until)| *until <= now).map(|(release, _)| release)
    }

    /// Returns whether the newer release of the program is installed.
    pub fn is_newer(&self) -> bool {
        self.0.lock().is_newer
    }

    /// Installs the newer or the older release of the program for the next process.
    pub fn install(&self, newer: bool) {
        self.0.lock().is_newer = newer;
    }

    /// Returns the way in which the host applies a commit that carries a verdict.
    pub(crate) fn way(&self) -> Way {
        self.0.lock().way
    }

    /// Sets that way.
    pub(crate) fn set_way(&self, way: Way) {
        self.0.lock().way = way;
    }

    /// Returns the levels that the running process knows.
    pub fn levels(&self) -> Levels {
        self.0.lock().process.as_ref().map_or(Levels::FIRST, |process| process.levels)
    }
}
