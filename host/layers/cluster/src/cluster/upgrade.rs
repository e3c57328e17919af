//! Brings what a new program has to a cluster that exists: its level and its module.
//!
//! Each frontend registers both. They wait until an operator puts them in force, because afterwards
//! the old program cannot be put back.

use std::cmp::Ordering;
use std::fmt;
use std::time::Duration;

use quorate_wire::{Failure, errors};
use semver::Version;
use tokio::time::{Instant, sleep};

use crate::cluster::changes::next_entry;
use crate::cluster::{Cluster, VERSION};
use crate::contract::SHIPPED_MODULE;
use crate::state_machine::{MachineView, ModuleState};
use crate::types::{Caller, HostCommand, Level, Lsn, ModuleDigest};

/// Minimum pause between two readings of the registry, however often it changes.
const INTERVAL: Duration = Duration::from_millis(250);
/// Minimum pause between two lines about what waits.
const LOG_INTERVAL: Duration = Duration::from_secs(2);

/// The oldest release with whose frontends and catalog this one works. Stored data of all releases
/// opens, and `quorate upgrade` replaces the catalog of any release. The Python package has a copy.
pub const OLDEST_RELEASE: &str = "0.6.0";

/// The last release that did not record its module in the state.
const UNMARKED_RELEASE: &str = "0.1.0";
/// Names and versions of the modules with which that release founded clusters. Their digests depend
/// on the machine that built the program.
const UNMARKED: [(&str, &str); 2] = [(SHIPPED_MODULE, "1.0.0"), (SHIPPED_MODULE, "1.0.1")];

/// The parts of this program that are not in force yet.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Waiting {
    /// The highest level of this program, if the cluster is below it.
    pub level: Option<Level>,
    /// True if the active module came with an earlier release.
    pub module: bool,
}

impl Waiting {
    /// Compares a state with this program.
    pub fn of(view: &MachineView) -> Self {
        let Some(active) = view.active() else { return Self::default() };
        let is_earlier = |release| compare_release(release).is_some_and(Ordering::is_lt);
        Self {
            level: (view.level() < Level::NEWEST).then_some(Level::NEWEST),
            module: release_of(view, active.digest).is_some_and(is_earlier),
        }
    }

    /// Returns a text for people, or `None` if nothing waits.
    pub fn text(self) -> Option<String> {
        (self != Self::default()).then(|| self.to_string())
    }
}

impl fmt::Display for Waiting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let catalog = format_args!("the catalog of release {VERSION}");
        match (self.level, self.module) {
            (None, false) => return f.write_str("nothing waits"),
            (Some(level), false) => write!(f, "cluster version {level} waits")?,
            (None, true) => write!(f, "{catalog} waits")?,
            (Some(level), true) => write!(f, "cluster version {level} and {catalog} wait")?,
        }
        f.write_str("; run `quorate upgrade`")
    }
}

/// Compares a release with that of this program. Returns `None` if it is no version.
pub fn compare_release(release: &str) -> Option<Ordering> {
    Some(Version::parse(release).ok()?.cmp(&Version::parse(VERSION).ok()?))
}

/// Returns whether a release is older than [`OLDEST_RELEASE`]. A text that is no version is not.
pub fn is_too_old(release: &str) -> bool {
    let oldest = Version::parse(OLDEST_RELEASE).expect("the constant is a version");
    Version::parse(release).is_ok_and(|release| release < oldest)
}

/// Returns the refusal of a frontend that is [too old](is_too_old). `frontend` is its subject.
pub fn frontend_too_old(frontend: &str) -> String {
    format!(
        "{frontend} is older than release {OLDEST_RELEASE}, the oldest with which release \
         {VERSION} works. Start it with release {VERSION}: see \"Skip a release\" in \
         docs/operate/upgrade.md"
    )
}

/// Returns the refusal of the catalog that came with a release, if that is [too old](is_too_old).
pub fn catalog_too_old(release: &str) -> Option<String> {
    is_too_old(release).then(|| {
        format!(
            "the catalog of release {release} is active, but release {VERSION} works only with \
             that of {OLDEST_RELEASE} or later; run `quorate upgrade`"
        )
    })
}

/// Returns the release with whose program a module came, or `None` if somebody else built it.
pub fn release_of(view: &MachineView, digest: ModuleDigest) -> Option<&str> {
    view.shipped_with(digest).or_else(|| {
        let description = view.description(digest)?;
        let named = UNMARKED.contains(&(&description.name, &description.version));
        // The catalog of commit df14fc4 has the same name and version, but another schema.
        (named && description.schema == 1 && view.first_module() == Some(digest))
            .then_some(UNMARKED_RELEASE)
    })
}

/// Raises the level, if all frontends know the new one. The level in force is no error.
///
/// # Errors
/// Names the frontends that lack the level; a refusal by the state; no leader before the deadline.
pub async fn raise_level(
    cluster: &Cluster,
    caller: &Caller,
    to: Level,
    deadline: Instant,
) -> Result<Lsn, Failure> {
    let view = cluster.machine().view();
    let from = view.level();
    let refused = |message| Err(Failure::of(errors::OTHER, message));
    if to == from {
        return Ok(view.lsn());
    }
    if to < from {
        return refused(format!("cluster version {from} is in force, and cannot be lowered"));
    }
    let lacking = view.lacking(to).into_iter().filter_map(|node| view.frontend(node));
    let lacking: Vec<String> = lacking.map(|frontend| frontend.address()).collect();
    if !lacking.is_empty() {
        return refused(format!(
            "frontends {} do not know cluster version {to}; start a newer release there, or drop \
             them. A frontend that has just been upgraded knows the version once it has compiled \
             its modules",
            lacking.join(", ")
        ));
    }
    drop(view);
    cluster.run(caller, HostCommand::ChangeEpoch { from, to }, deadline).await
}

/// Registers the levels of this program, whenever the registry has other levels for this frontend.
/// That can also happen long after the start, when a command is applied late that an earlier
/// release on this machine proposed. Also records `builtin`, the module in this program, once it is
/// installed. Never returns.
pub async fn announce_release(cluster: Cluster, builtin: Option<ModuleDigest>) {
    let mut applied = cluster.machine().subscribe();
    loop {
        applied.borrow_and_update();
        if unannounced(&cluster, builtin).is_none() {
            next_entry(&mut applied, INTERVAL).await;
            continue;
        }
        if has_compiled_all(&cluster).await
            && cluster.catch_up().await.is_ok()
            && let Some(command) = unannounced(&cluster, builtin)
            && let Err(failure) = cluster.propose(command).await
        {
            crate::logging::debug!(
                "cannot register what this release has, trying again: {failure}"
            );
        }
        sleep(INTERVAL).await;
    }
}

/// Returns the command that registers this program's levels or its module, if the state lacks them.
pub(super) fn unannounced(cluster: &Cluster, builtin: Option<ModuleDigest>) -> Option<HostCommand> {
    let (node, levels) = (cluster.identity().node, cluster.machine().levels());
    let view = cluster.machine().view();
    view.frontend(node)?;
    if view.levels_of(node) != levels {
        return Some(HostCommand::AnnounceEpochs { node, epochs: levels });
    }
    let digest = builtin.filter(|digest| view.shipped_with(*digest).is_none())?;
    let module = view.modules().into_iter().find(|module| module.manifest.digest == digest)?;
    let mark = HostCommand::MarkShipped { digest, release: VERSION.to_owned() };
    let is_retired = matches!(module.state, ModuleState::Retired(_));
    (!is_retired && mark.check_level(view.level()).is_ok()).then_some(mark)
}

/// Compiles the active module for all levels, so that frontends do not have to wait for the
/// compiler when the level rises. Returns whether that succeeded.
async fn has_compiled_all(cluster: &Cluster) -> bool {
    let machine = cluster.machine().clone();
    let Some(active) = machine.view().active().map(|active| active.digest) else { return true };
    let loaded = cluster.blocking(move || machine.load_module(active)).await;
    matches!(loaded, Ok(Ok(_)))
}

/// Logs what waits, at the start and whenever it changes. Never returns.
pub async fn log_waiting(cluster: Cluster) {
    let mut applied = cluster.machine().subscribe();
    let mut logged = Waiting::default();
    loop {
        applied.borrow_and_update();
        let waiting = Waiting::of(&cluster.machine().view());
        if waiting != logged {
            match waiting.text() {
                Some(text) => crate::logging::warn!("the upgrade is not finished: {text}"),
                None => crate::logging::info!("the upgrade is finished"),
            }
            logged = waiting;
        }
        next_entry(&mut applied, LOG_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_releases_before_the_oldest_are_too_old() {
        assert!(["0.1.0", "0.5.0", "0.5.12"].into_iter().all(is_too_old));
        assert!(![OLDEST_RELEASE, VERSION, "0.10.0", "1.0.0", ""].into_iter().any(is_too_old));
    }
}
