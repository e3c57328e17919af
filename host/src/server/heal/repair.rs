//! Replaces the damaged part of a data directory, at a start.
//!
//! A state is replaced by the copy of another frontend, as `cluster rebuild --from` does it, or
//! else by the frontend's own snapshot and log. For a damaged log, the leader drops the frontend,
//! which then joins with a new id. The old data stays in place until the copy is checked, or the
//! cluster has committed the new id. After a crash the note is still there, and the repair repeats.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};

use super::{
    DAMAGED_FOLDER, DamagedPart, FoundDamage, KnownPeers, PastHealings, read_note, remove_folder,
    write_note,
};
use crate::cluster::Environment;
use crate::cluster::membership::bootstrap::{self, Entrant};
use crate::cluster::membership::lobby::Lobby;
use crate::cluster::membership::standing::generation_of;
use crate::documents::Stores;
use crate::maintenance::backup::ArchiveError;
use crate::maintenance::{MaintenanceError, replace_state};
use crate::proto::cluster::healing_client::HealingClient;
use crate::proto::cluster::{CopyStateRequest, ReplaceRequest};
use crate::raft::GrpcChannel;
use crate::server::identity::Arrival;
use crate::server::preflight::stored_peers;
use crate::server::{RequiredAction, StartError};
use crate::storage::snapshots::stored;
use crate::storage::{
    DataDirectory, DirectoryError, Log, LogOptions, Note, QuarantineMove, RocksLogDevice,
    StateError, StorageErrorKind,
};
use crate::types::{Address, FrontendKind, NodeId, wall_clock_us};

/// Number of rounds in a row in which no other frontend can help, after which this one stops. The
/// others may be starting too.
const VAIN_ROUNDS_MAX: u32 = 30;
const ROUND_PAUSE: Duration = Duration::from_secs(1);
/// Time limit for the answer to a call. A leader commits two changes before it answers.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// Time limit for a part of a copy. Before the first one, the sender takes a snapshot.
const PART_TIMEOUT: Duration = Duration::from_mins(10);
/// Maximum size of such a part, which is a block of a backup.
const PART_BYTES_MAX: usize = 16 << 20;
/// The file in the data directory that receives the copy.
const COPY_FILE: &str = "healing.qbk";
/// The names that [`QuarantineMove`] gives to the folders for the new state and for the old one.
const NEW_STATE_FOLDER: &str = "rebuilding";
const OLD_STATE_PREFIX: &str = "diverged-";

const STATE_CURE: &str = "Start a healthy frontend, and then this one. Or run `quorate cluster \
                          rebuild --meta-dir DIR --from FILE` with a new backup of one. If none is \
                          left, restore a backup (docs/operate/repair.md)";
const LOG_CURE: &str = "Start a majority of the other followers, and then this frontend. If the \
                        cluster has no such majority, run `quorate recover` on another frontend, \
                        or else restore a backup (docs/operate/repair.md)";
const NEW_EPOCH_CURE: &str = "The cluster has gone on without this frontend, by a recovery or a \
                              restore. Empty this data directory, and add the frontend again";

/// The folder to which the damaged data was moved, or the reason why a peer has not helped.
type PeerHelp = Result<PathBuf, Status>;

struct Repair<'a> {
    arrival: &'a Arrival<'a>,
    directory: &'a DataDirectory,
    stop: &'a CancellationToken,
    damage: FoundDamage,
    peers: KnownPeers,
}

impl Arrival<'_> {
    /// Heals the damage that an earlier start has noted, if there is any. Returns true if the state
    /// is yet to be made from the frontend's own snapshot and log. Blocks.
    pub(in crate::server) async fn heal(
        &self,
        directory: &DataDirectory,
        stop: &CancellationToken,
        tell: &(dyn Fn(&str) + Sync),
    ) -> Result<bool, StartError> {
        let meta_dir = directory.path();
        let Some(damage) = read_note::<FoundDamage>(meta_dir, Note::Damage) else {
            return Ok(false);
        };
        let lobby = Lobby::new(self.frontend, &self.options.config.members, damage.join_nonce);
        let _serving = self.serve(&lobby.healing())?;
        let peers = self.known_peers(directory);
        self.environment.learn_names(&peers.addresses).await;
        let repair = Repair { arrival: self, directory, stop, damage, peers };
        let place = repair.run().await?;

        let mut past = PastHealings::read(meta_dir);
        past.total += 1;
        past.times_us.push(wall_clock_us());
        if repair.damage.part == DamagedPart::OutvotedState {
            past.outvoted_times_us.push(wall_clock_us());
        }
        write_note(meta_dir, Note::Healings, &past)?;

        let mut notice = "this frontend has healed its damaged data".to_owned();
        if repair.damage.part == DamagedPart::OutvotedState {
            notice += &format!("; the outvoted state is kept in {}", place.display());
        } else {
            let folder = meta_dir.join(DAMAGED_FOLDER);
            let moved = remove_folder(&folder).and_then(|()| fs::rename(&place, &folder));
            moved.map_err(|source| DirectoryError::Unwritable { path: folder, source })?;
        }
        tracing::warn!("{notice}");
        tell(&notice);
        Ok(!directory.state().exists())
    }

    /// Returns all that is known of the cluster. Each source may be damaged or outdated.
    fn known_peers(&self, directory: &DataDirectory) -> KnownPeers {
        let mut known: KnownPeers = read_note(directory.path(), Note::Peers).unwrap_or_default();
        if let Ok(Some(identity)) = directory.identity() {
            known.cluster = identity.cluster.0;
            known.generation = identity.generation.0;
        }

        let mut more = self.options.config.members.others(self.frontend);
        more.extend(stored_peers(directory.path()).iter().map(Address::to_string));
        more.extend_from_slice(&self.options.helpers);
        for address in more {
            if address != self.frontend.address() && !known.addresses.contains(&address) {
                known.addresses.push(address);
            }
        }
        known
    }
}

impl Repair<'_> {
    /// Returns the folder to which the damaged data was moved.
    async fn run(&self) -> Result<PathBuf, StartError> {
        let part = self.damage.part;
        let (task, mut cure) = match part {
            DamagedPart::Log => ("its log is damaged, so it joins anew", LOG_CURE),
            _ => ("it replaces its state by that of another frontend", STATE_CURE),
        };
        let progress = &self.arrival.options.progress;
        report(progress, task);

        let mut may_use_own = part == DamagedPart::State;
        let mut vain_rounds = 0;
        loop {
            vain_rounds += 1;
            let mut refusals = String::new();
            for peer in &self.peers.addresses {
                let help = match part {
                    DamagedPart::Log => self.join_anew(peer).await,
                    _ => self.copy_state(peer).await,
                };
                let refusal = match help {
                    Ok(Ok(place)) => return Ok(place),
                    Ok(Err(refusal)) => refusal,
                    // The own snapshot shares its files with a new state, so it needs little room.
                    Err(error) if may_use_own && error.ending() == RequiredAction::Full => {
                        return self.fall_back_on_own_snapshot()?.ok_or(error);
                    }
                    Err(error) => return Err(error),
                };
                // That frontend is healthy, and waits for a majority as this one does.
                if refusal.code() == Code::Aborted {
                    vain_rounds = 0;
                }
                // No frontend of a later epoch will ever help, and a second recovery would do harm.
                if generation_of(&refusal).is_some_and(|epoch| epoch.0 > self.peers.generation) {
                    cure = NEW_EPOCH_CURE;
                }
                // A frontend that heals too serves no calls for healing.
                let is_healing = refusal.code() == Code::Unimplemented;
                let reason =
                    if is_healing { "it offers no healing now" } else { refusal.message() };
                refusals += &format!(" ({peer}: {reason})");
            }

            if std::mem::take(&mut may_use_own)
                && let Some(place) = self.fall_back_on_own_snapshot()?
            {
                return Ok(place);
            }
            let obstacle = format!("no other frontend helps{refusals}. {cure}");
            if self.peers.addresses.is_empty() || vain_rounds >= VAIN_ROUNDS_MAX {
                return Err(self.give_up(obstacle));
            }
            report(progress, &format!("{task}, but {obstacle}"));
            sleep(ROUND_PAUSE).await;
        }
    }

    fn give_up(&self, obstacle: String) -> StartError {
        // An operator may bring intact files, so the next start must look for itself. But without
        // the note, a directory whose data is set aside already would found a new cluster.
        if !matches!(self.directory.identity(), Ok(None))
            && let Err(error) = self.arrival.environment.notes.set(Note::Damage, None)
        {
            tracing::warn!("{error}");
        }
        StartError::Unhealed { reason: self.damage.reason.clone(), obstacle }
    }

    fn client(&self, peer: &str) -> Result<HealingClient<GrpcChannel>, Status> {
        let transport = self.arrival.dial.dial(NodeId(0), peer).map_err(Status::unavailable)?;
        Ok(HealingClient::new(GrpcChannel(transport)).max_decoding_message_size(PART_BYTES_MAX))
    }

    async fn copy_state(&self, peer: &str) -> Result<PeerHelp, StartError> {
        let path = self.directory.path().join(COPY_FILE);
        let replaced = match self.download(peer, &path).await {
            Ok(Ok(())) => replace_state(self.directory, &path).map(|rebuilt| Ok(rebuilt.aside)),
            Ok(Err(refusal)) => Ok(Err(refusal)),
            Err(source) => Err(MaintenanceError::Unwritable { path: path.clone(), source }),
        };
        self.remove_unfinished_copy();

        // No other peer can mend a failure of this disk.
        match replaced {
            Ok(help) => Ok(help),
            Err(MaintenanceError::Log(error)) => Err(error.into()),
            Err(MaintenanceError::Directory(error)) => Err(error.into()),
            Err(MaintenanceError::Unwritable { path, source }) => {
                Err(DirectoryError::Unwritable { path, source }.into())
            }
            Err(
                MaintenanceError::State(StateError(cause))
                | MaintenanceError::Archive(ArchiveError::Unchecked { cause, .. }),
            ) if cause.kind == StorageErrorKind::Full => Err(StateError(cause).into()),
            Err(error) => Ok(Err(Status::data_loss(error.to_string()))),
        }
    }

    /// Removes what an attempt to copy the state has left. The next one overwrites what stays.
    fn remove_unfinished_copy(&self) {
        let meta_dir = self.directory.path();
        let _ = fs::remove_file(meta_dir.join(COPY_FILE));

        // Once the old state has gone, the new one is complete, and the next start takes it.
        if self.directory.state().exists() {
            let _ = remove_folder(&meta_dir.join(NEW_STATE_FOLDER));
        }
        for entry in fs::read_dir(meta_dir).into_iter().flatten().flatten() {
            if entry.file_name().to_string_lossy().starts_with(OLD_STATE_PREFIX) {
                // This removes only an empty folder.
                let _ = fs::remove_dir(entry.path());
            }
        }
    }

    /// Writes a new backup of a peer to a file. The inner error is that of the peer.
    async fn download(&self, peer: &str, path: &Path) -> io::Result<Result<(), Status>> {
        let KnownPeers { cluster, generation, .. } = self.peers;
        let call = async {
            let mut client = self.client(peer)?;
            let response = client.copy_state(CopyStateRequest { cluster, generation }).await?;
            Ok::<_, Status>((client, response.into_inner()))
        };
        let (_client, mut parts) = match within(CALL_TIMEOUT, call).await {
            Ok(opened) => opened,
            Err(refusal) => return Ok(Err(refusal)),
        };

        let mut file = File::create(path)?;
        loop {
            match within(PART_TIMEOUT, parts.message()).await {
                Ok(Some(response)) => file.write_all(&response.part)?,
                Ok(None) => return Ok(Ok(())),
                Err(failure) => return Ok(Err(failure)),
            }
        }
    }

    /// Moves the state aside if the start can make it anew: from an intact snapshot that the log
    /// continues, or from a log that was never purged.
    fn fall_back_on_own_snapshot(&self) -> Result<Option<PathBuf>, StartError> {
        let device = RocksLogDevice::open(&self.directory.log(), &self.directory.fence())?;
        let log = Log::open(device, LogOptions::default())?;
        let positions = log.positions();
        log.close()?;

        let (snapshots, _) = stored(&self.directory.snapshots(), positions.last.as_ref())?;
        let base = snapshots.iter().find(|snapshot| {
            Some(snapshot.manifest().last) >= positions.purged && snapshot.verify().is_ok()
        });
        if base.is_none() && positions.purged.is_some() {
            return Ok(None);
        }

        let kept = base.and_then(|base| base.folder()?.file_name()?.to_str());
        let aside = QuarantineMove::begin(self.directory, positions.last.map_or(0, |id| id.index))?;
        let place = aside.place().to_owned();
        aside.commit(|name| Some(name) == kept)?;
        Ok(Some(place))
    }

    async fn join_anew(&self, peer: &str) -> Result<PeerHelp, StartError> {
        let Arrival { options, frontend, environment, dial, .. } = *self.arrival;
        let request = ReplaceRequest {
            cluster: self.peers.cluster,
            generation: self.peers.generation,
            address: frontend.address(),
            join_nonce: self.damage.join_nonce,
            as_observer: options.config.members.join_as == FrontendKind::Observer,
        };
        let call = async {
            let mut client = self.client(peer)?;
            client.replace(request).await
        };
        let token = match within(CALL_TIMEOUT, call).await {
            Ok(response) => Some(response.into_inner().join_token),
            Err(refusal) => return Ok(Err(refusal)),
        };

        // The frontend only takes its own place, so it does not matter who shares its machine.
        let environment = Environment { machine_id: String::new(), ..environment.clone() };
        let documents = Arc::new(Stores::of_frontend(&options.config));
        let entrant = Entrant { nonce: self.damage.join_nonce, token, documents: Some(documents) };
        let mut helpers = self.peers.addresses.clone();
        helpers.sort_by_key(|helper| helper.as_str() != peer);
        let progress = &options.progress;
        let tell = |waiting: &str| report(progress, waiting);
        let joining =
            bootstrap::join(dial, &helpers, frontend, &environment, &tell, entrant, self.stop);
        let joined = joining.await?;

        let place = self.directory.set_aside()?;
        self.arrival.keep_joined(self.directory, &joined)?;
        Ok(Ok(place))
    }
}

/// Tells probes, the log and the starter of the frontend what it does.
fn report(progress: &watch::Sender<String>, activity: &str) {
    let text = format!("healing: {activity}");
    if *progress.borrow() != text {
        tracing::warn!("{text}");
        progress.send_replace(text);
    }
}

async fn within<T>(
    limit: Duration,
    call: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    let answer = timeout(limit, call).await;
    answer.unwrap_or_else(|_elapsed| Err(Status::deadline_exceeded("it does not answer")))
}
