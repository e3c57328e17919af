//! Heals a frontend whose stored data is damaged.
//!
//! A part that has failed may never end, so nothing is repaired in place. The frontend notes the
//! damage, and the program starts again in the same process. That start [repairs](repair) the data
//! directory before it opens a database, so it neither serves nor votes meanwhile.
//! `docs/internals/cluster.md` says why each repair is safe.

mod repair;

use std::future::pending;
use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use quorate_base::prometheus::MetricsText;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::{RequiredAction, StartError};
use crate::cluster::Cluster;
use crate::cluster::changes::next_entry;
use crate::config::{Config, ModuleEngine};
use crate::state_machine::Quarantine;
use crate::storage::{DirectoryError, Note, Notes, StateDirectories, StateStore};
use crate::types::{FrontendKind, wall_clock_us};

/// Maximum number of healings in a day. A disk that needs more must be replaced.
const HEALINGS_MAX: usize = 16;
/// The same for an outvoted state. Its cause is probably a defect, which a copy does not mend, and
/// each healing keeps a whole state as evidence.
const OUTVOTED_HEALINGS_MAX: usize = 2;
const DAY_US: u64 = 24 * 3600 * 1_000_000;
/// Time for which an outvoted state stays. If an aborted command has made it differ, the frontend
/// replaces it meanwhile without a new start.
const OUTVOTED_TIME: Duration = Duration::from_secs(10);
/// Pause between two looks at the state.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of addresses in [`KnownPeers`].
const PEERS_MAX: usize = 16;
/// The folder in the data directory that keeps damaged data until the frontend has caught up.
const DAMAGED_FOLDER: &str = "damaged";

/// The part of a data directory that must be replaced.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum DamagedPart {
    State,
    /// A state that can be read, but differs from that of a majority.
    OutvotedState,
    /// Log, vote or identity: everything that the frontend has promised to the others.
    Log,
}

/// The content of [`Note::Damage`].
#[derive(Serialize, Deserialize)]
struct FoundDamage {
    part: DamagedPart,
    reason: String,
    /// Lets the cluster recognise a request to join that is repeated after a crash.
    join_nonce: u64,
}

/// The content of [`Note::Healings`].
#[derive(Default, Serialize, Deserialize)]
struct PastHealings {
    total: u64,
    /// The times of the recent ones, in microseconds since 1970.
    times_us: Vec<i64>,
    /// Those of them at which the state was outvoted.
    #[serde(default)]
    outvoted_times_us: Vec<i64>,
}

/// The content of [`Note::Peers`]. State and identity have the same, but may be what is damaged.
#[derive(Default, PartialEq, Serialize, Deserialize)]
struct KnownPeers {
    cluster: u64,
    generation: u64,
    /// The addresses of the other frontends, those of followers first.
    addresses: Vec<String>,
}

impl PastHealings {
    /// Reads the note, and leaves out the times that are more than a day away.
    fn read(meta_dir: &Path) -> Self {
        let mut past: Self = read_note(meta_dir, Note::Healings).unwrap_or_default();
        let now_us = wall_clock_us();
        for times_us in [&mut past.times_us, &mut past.outvoted_times_us] {
            times_us.retain(|time_us| time_us.abs_diff(now_us) < DAY_US);
        }
        past
    }
}

/// Returns `None` for a note that is damaged too. A frontend can do without each of these notes.
fn read_note<T: DeserializeOwned>(meta_dir: &Path, note: Note) -> Option<T> {
    let text = Notes::Folder(meta_dir.to_owned()).get(note).ok().flatten()?;
    serde_json::from_str(&text).ok()
}

fn write_note(meta_dir: &Path, note: Note, value: &impl Serialize) -> Result<(), DirectoryError> {
    Notes::Folder(meta_dir.to_owned()).set(note, Some(serde_json::json!(value).to_string()))
}

/// Prepares the next start to heal the damage that an error reports, if it reports any. Returns the
/// error with which the frontend ends. Blocks.
pub(super) fn plan_after(error: StartError, config: &Config) -> StartError {
    if error.ending() != RequiredAction::Damage {
        return error;
    }
    let is_stored_outvoted = || {
        let state = StateDirectories::peek(&config.meta_dir.join("state"));
        state.is_some_and(|state| outvoted(&state).is_some())
    };
    match &error {
        // Without that file, it is unknown whether this release may change the directory.
        StartError::Directory(DirectoryError::Damaged { path, .. }) if path.ends_with("format") => {
            error
        }
        StartError::Log(_) | StartError::Directory(_) | StartError::Expelled(_) => {
            plan(DamagedPart::Log, error.to_string(), config)
        }
        StartError::State(failure) => plan(DamagedPart::State, failure.0.to_string(), config),
        StartError::Snapshots(_) | StartError::Machine(_) => {
            plan(DamagedPart::State, error.to_string(), config)
        }
        StartError::Quarantine(reason) if is_stored_outvoted() => {
            plan(DamagedPart::OutvotedState, reason.clone(), config)
        }
        _ => error,
    }
}

fn plan(part: DamagedPart, reason: String, config: &Config) -> StartError {
    let is_outvoted = part == DamagedPart::OutvotedState;
    let past = PastHealings::read(&config.meta_dir);
    let (healings, healings_max, kind) = if is_outvoted && past.times_us.len() < HEALINGS_MAX {
        (past.outvoted_times_us.len(), OUTVOTED_HEALINGS_MAX, " an outvoted state")
    } else {
        (past.times_us.len(), HEALINGS_MAX, "")
    };
    let damage = FoundDamage { part, reason, join_nonce: rand::random() };

    let obstacle = if is_outvoted && config.module_engine != ModuleEngine::Native {
        "it runs with another module_engine to find such differences".to_owned()
    } else if healings >= healings_max {
        format!(
            "it has healed{kind} {healings} times within a day. Check its disk, or replace it. To \
             allow more healings, delete the file '{}' in meta_dir and start the frontend again",
            Note::Healings.file()
        )
    } else if let Err(error) = write_note(&config.meta_dir, Note::Damage, &damage) {
        error.to_string()
    } else {
        return StartError::Healable(damage.reason);
    };
    StartError::Unhealed { reason: damage.reason, obstacle }
}

/// Returns the reason for a quarantine, if a majority has agreed on another state. If no state has
/// a majority, it is unknown which one to copy.
fn outvoted(state: &dyn StateStore) -> Option<String> {
    match Quarantine::load(&*state.view()) {
        Ok(Some(Quarantine { reason, agreed: Some(_) })) => Some(reason),
        _ => None,
    }
}

/// Returns when the state is outvoted and the next start will heal it. A frontend that may not heal
/// stays quarantined, and goes on voting.
pub(super) async fn until_outvoted(cluster: &Cluster, state: &StateDirectories) -> StartError {
    let mut usable_at = Instant::now();
    loop {
        sleep(LOOK_INTERVAL).await;
        if cluster.machine().quarantine().is_none() {
            usable_at = Instant::now();
        } else if usable_at.elapsed() >= OUTVOTED_TIME
            && let Some(reason) = outvoted(state)
        {
            let planned = plan(DamagedPart::OutvotedState, reason, &cluster.config().get());
            if planned.ending() == RequiredAction::Restart {
                return planned;
            }
            tracing::error!("{planned}");
            return pending().await;
        }
    }
}

/// Keeps [`Note::Peers`] equal to the registry. Never returns.
pub(super) async fn note_peers(cluster: Cluster) {
    let identity = *cluster.identity();
    let meta_dir = cluster.config().get().meta_dir.clone();
    let mut applied = cluster.machine().subscribe();
    let mut noted: KnownPeers = read_note(&meta_dir, Note::Peers).unwrap_or_default();
    loop {
        applied.borrow_and_update();
        let mut frontends = cluster.machine().view().frontends();
        frontends.retain(|(node, _)| *node != identity.node);
        frontends.sort_by_key(|(_, frontend)| frontend.kind != FrontendKind::Follower);
        let known = KnownPeers {
            cluster: identity.cluster.0,
            generation: identity.generation.0,
            addresses: frontends.iter().take(PEERS_MAX).map(|(_, one)| one.address()).collect(),
        };

        if known != noted {
            let meta_dir = meta_dir.clone();
            let write = move || write_note(&meta_dir, Note::Peers, &known).map(|()| known);
            // After a failure, the next entry brings another attempt.
            if let Ok(Ok(written)) = cluster.blocking(write).await {
                noted = written;
            }
        }
        next_entry(&mut applied, LOOK_INTERVAL).await;
    }
}

/// Deletes the damaged data that a healing has kept, once this frontend has applied all that a
/// majority has committed.
pub(super) async fn delete_damaged(cluster: Cluster) {
    let folder = cluster.config().get().meta_dir.join(DAMAGED_FOLDER);
    if !folder.exists() {
        return;
    }
    while cluster.catch_up_until(Instant::now() + LOOK_INTERVAL).await.is_err() {
        sleep(LOOK_INTERVAL).await;
    }
    if let Ok(Err(error)) = cluster.blocking(move || remove_folder(&folder)).await {
        tracing::warn!("cannot delete the folder '{DAMAGED_FOLDER}' in meta_dir: {error}");
    }
}

fn remove_folder(folder: &Path) -> std::io::Result<()> {
    match std::fs::remove_dir_all(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Returns the metrics of healing as text. They change only during a start.
pub(super) fn metrics(meta_dir: &Path) -> String {
    let heals = read_note::<FoundDamage>(meta_dir, Note::Damage).is_some();
    let total = PastHealings::read(meta_dir).total;
    let mut text = MetricsText::default();
    text.gauge("quorate_healing", "1 while this frontend replaces damaged data.", u8::from(heals));
    text.counter("quorate_healings_total", "Healings of this data directory.", total);
    text.finish()
}
