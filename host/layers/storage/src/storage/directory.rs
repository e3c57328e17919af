//! The data directory of a frontend: its layout, its format version, its identity and its lock.
//!
//! ```text
//! format      format version; it marks a directory as Quorate's, so it is written last
//! lock        locked while a process uses the directory; contains the id of that process
//! entrant     join nonce: a random number by which the cluster recognises a repeated join request
//! identity    cluster, generation, id and kind of the frontend; absent until it has a cluster
//! members     the cluster's frontends when this one joined; used until the state contains them
//! fence       last durable log entry and vote; shows whether the log has lost data. Created before
//!             `identity`, which is refused if both log and fence are gone
//! host, disputed, resting, obsolete, closed   notes for the next start (`notes.rs`); may be absent
//! damage, healings, peers                     the same, for healing (`server/heal.rs`)
//! damaged/    the data that a healing has replaced, until the frontend has caught up
//! applying    the command that was running when a process ended, so that a start can avoid it
//! former-<n>/ the data of an earlier identity, kept for inspection
//! ballast     reserved space, released when the disk is almost full; may be absent
//! secrets/    the CA, the join secret and the first password of root; in no snapshot or backup
//! log/        the log database
//! state/      the state databases, and a file with the number of the one in use
//! snapshots/  complete snapshots, and a snapshot that is being received
//! modules/    compiled modules; they can be compiled again
//! shadow/     copies of the state for shadow runs; exists only during such runs
//! diverged-<lsn>/  replaced states and their snapshots, kept for inspection
//! rebuilding/      a state that is being written to replace another one
//! ```
//!
//! Other users of the machine have no access to the directory, because the state has data with
//! which they could test passwords. Files that root creates go to the owner of the directory.
//!
//! A directory of another program is refused and left unchanged. The text files (`format`,
//! `entrant`, `identity`, `members`) have lines of `key=value` and a checksum in the last line. To
//! replace one, a new file is written and renamed, so a crash leaves the old or the new file.

mod aside;
mod error;
mod held;
mod lines;
mod lock;
mod notes;
mod owner;
#[cfg(test)]
mod tests;

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

pub use aside::QuarantineMove;
pub use error::DirectoryError;
pub use held::HeldDirectory;
pub(super) use lines::Lines;
pub use lock::PidFile;
pub use notes::{Note, Notes};
pub use owner::{Handover, create_folder, open_log};

use super::file_check::has_database;
use super::log::{DATABASE_FOLDER, open_fence};
use super::sync_directory;
use crate::config::SECRETS_FOLDER;
use crate::types::{ClusterId, FrontendKind, Generation, NodeId};

/// The format version that this version of Quorate writes and reads. The next one must be 3.
const FORMAT: u64 = 1;
/// The format version of release df14fc4, which `quorate convert` reads.
const EARLIER_FORMAT: u64 = 2;

/// Folders that every data directory has.
const FOLDERS: [&str; 4] = ["log", "state", "snapshots", "modules"];
/// The folder that a new file system contains. Only root can read it.
pub const LOST_AND_FOUND: &str = "lost+found";
/// The beginning of the name of a folder with a temporary copy, on which the log is replayed.
pub const REPLAY_PREFIX: &str = ".quorate-replay-";
/// Files and folders that do not make a directory a foreign one. A crash in [`DataDirectory::open`]
/// leaves the first two, and a new file system contains the last one.
const NOT_FOREIGN: [&str; 3] = ["lock", "format.new", LOST_AND_FOUND];

/// The rights of a new data directory: all for its owner, none for others.
const MODE: u32 = 0o700;
/// The rights of users who are neither the owner of a folder nor in its group.
const OTHERS: u32 = 0o007;

/// All files that a data directory may contain before its frontend has founded or joined a cluster.
const FILES_BEFORE_IDENTITY: [&str; 10] = [
    "format",
    "entrant",
    "entrant.new",
    "members",
    "members.new",
    "closed",
    "closed.new",
    "fence",
    "identity.new",
    "lock",
];

/// Identifies the frontend that a data directory belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Identity {
    /// Id of the frontend's cluster.
    pub cluster: ClusterId,
    /// Number of the cluster's history. A restore or a recovery of the cluster begins a new one.
    pub generation: Generation,
    /// The frontend's id.
    pub node: NodeId,
    /// The kind as which the frontend joined: follower or observer. The registry may have changed
    /// that since.
    pub kind: FrontendKind,
}

/// An open data directory. Only one process can have it open, until this value is dropped.
#[derive(Debug)]
pub struct DataDirectory {
    path: PathBuf,
    /// Folders on the path that [`open`](Self::open) created, the deepest first.
    made: Vec<PathBuf>,
    /// Dropped before the lock.
    _handover: Handover,
    _lock: File,
}

/// Makes directories that were just created durable, by syncing their parent directories.
fn sync_parents(made: &[&Path]) -> io::Result<()> {
    made.iter().filter_map(|made| made.parent()).try_for_each(|parent| {
        let here = Path::new(".");
        sync_directory(if parent.as_os_str().is_empty() { here } else { parent })
    })
}

impl DataDirectory {
    /// Opens a data directory. Creates it if it is absent or empty.
    ///
    /// # Errors
    /// When another process uses the directory, it belongs to another program, has another format,
    /// or cannot be written. If this call created the directory, it removes it again, unless
    /// another process has begun to use it meanwhile.
    pub fn open(path: &Path) -> Result<Self, DirectoryError> {
        let absent: Vec<_> = path.ancestors().take_while(|above| !above.exists()).collect();
        let opened = if absent.is_empty() {
            Self::open_existing(path)
        } else {
            create_folder(path, MODE)
                .and_then(|()| sync_parents(&absent))
                .map_err(|e| owner::unwritable(path, e))
                .and_then(|()| Self::open_existing(path))
        };
        // Another process may have created or opened the directory meanwhile. Its files must stay.
        let is_mine = |error: &DirectoryError| {
            !matches!(error, DirectoryError::InUse { .. } | DirectoryError::Foreign { .. })
        };
        if opened.as_ref().is_err_and(is_mine)
            && let Some((own, above)) = absent.split_first()
        {
            // Best effort: the first error is the one to report.
            let _ = fs::remove_dir_all(own);
            above.iter().for_each(|above| drop(fs::remove_dir(above)));
        }
        let made = absent.into_iter().map(Path::to_owned).collect();
        opened.map(|opened| Self { made, ..opened })
    }

    fn open_existing(path: &Path) -> Result<Self, DirectoryError> {
        let checked = read_lines(path, "format").and_then(|format| {
            format
                .as_ref()
                .map_or_else(|| refuse_foreign(path), |lines| check_format(path, lines))?;
            Ok(format)
        });
        // Never advise to take over the files of another program.
        if matches!(checked, Ok(_) | Err(DirectoryError::Unreadable { .. })) {
            owner::check(path)?;
        }
        let format = checked?;
        let lock = lock::take(&path.join("lock"), path)?;
        let handover = Handover::new(path);
        aside::finish(path)?;
        for folder in FOLDERS {
            let folder = path.join(folder);
            fs::create_dir_all(&folder).map_err(|e| DirectoryError::unwritable(&folder, e))?;
        }
        // A volume of a pod belongs to root, and only its group lets the frontend write.
        let close_folders =
            |_| FOLDERS.iter().try_for_each(|name| close_to_others(&path.join(name)));
        if let Err(error) = close_to_others(path).or_else(close_folders) {
            crate::logging::warn!(
                "other users can read {}: run chmod 700 on it: {error}",
                path.display()
            );
        }
        if format.is_none() {
            write_lines(path, "format", &Lines::new([("format", FORMAT.to_string())]))?;
        }
        Ok(Self { path: path.to_owned(), made: Vec::new(), _handover: handover, _lock: lock })
    }

    /// Checks the text files without which the frontend of a data directory cannot start.
    ///
    /// # Errors
    /// When one of them is missing, damaged or cannot be read.
    pub fn check_texts(path: &Path) -> Result<(), DirectoryError> {
        for name in ["format", "identity"] {
            read_lines(path, name)?.ok_or_else(|| damaged(path, name, "it is missing"))?;
        }
        read_lines(path, "members").map(drop)
    }

    /// Returns the id of the frontend process that has a data directory open, if any.
    ///
    /// # Errors
    /// When the lock file exists but cannot be read.
    pub fn user(path: &Path) -> Result<Option<u32>, DirectoryError> {
        let file = path.join("lock");
        lock::holder(&file).or_else(|source| {
            owner::check(path)?;
            Err(DirectoryError::Unreadable { path: file, source })
        })
    }

    /// Removes the files and empty folders that a frontend has before it founds or joins a cluster.
    /// Leaves the directory unchanged if there is an identity or a log.
    pub fn abandon(self) {
        if !matches!(self.identity(), Ok(None)) {
            return;
        }
        // Best effort. `remove_dir` removes only empty folders.
        let _ = fs::remove_dir_all(self.path.join(SECRETS_FOLDER));
        for file in FILES_BEFORE_IDENTITY {
            let _ = fs::remove_file(self.path.join(file));
        }
        let folders = FOLDERS.iter().map(|name| self.path.join(name));
        folders.chain(self.made.iter().cloned()).for_each(|made| drop(fs::remove_dir(made)));
    }

    /// Returns the path of the data directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the folder of the log database.
    pub fn log(&self) -> PathBuf {
        self.path.join("log")
    }

    /// Returns the path of the fence file. It records the last durable log entry and vote, so that
    /// a log that has lost data is detected.
    pub fn fence(&self) -> PathBuf {
        self.path.join("fence")
    }

    /// Returns the folder of compiled modules. All files in it can be compiled again.
    pub fn modules(&self) -> PathBuf {
        self.path.join("modules")
    }

    /// Returns the folder for the copies of the state that shadow runs use.
    pub fn shadow(&self) -> PathBuf {
        self.path.join("shadow")
    }

    /// Returns the folder of the snapshots.
    pub fn snapshots(&self) -> PathBuf {
        self.path.join("snapshots")
    }

    /// Returns the folder of the state databases.
    pub fn state(&self) -> PathBuf {
        self.path.join("state")
    }

    /// Reads the identity. Returns `None` if the frontend has not founded or joined a cluster yet.
    ///
    /// # Errors
    /// - When the file is damaged or cannot be read.
    /// - When both the log and the fence file are gone. The frontend would then start as a new one
    ///   under its old id: it could vote twice in a term, and a founder would found its cluster
    ///   again.
    /// - When there is a log, but no identity. The frontend would then found or join a cluster with
    ///   an old log.
    pub fn identity(&self) -> Result<Option<Identity>, DirectoryError> {
        let has_log = has_database(&self.log().join(DATABASE_FOLDER));
        let Some(lines) = read_lines(&self.path, "identity")? else {
            return match has_log {
                true => Err(damaged(&self.path, "identity", "it is missing, but there is a log")),
                false => Ok(None),
            };
        };
        if !has_log && !self.fence().exists() {
            return Err(damaged(&self.path, "log", "it is empty, but this frontend had a log"));
        }
        let identity = Identity::from_lines(&lines).map(Some);
        identity.ok_or_else(|| damaged(&self.path, "identity", "a value is missing or invalid"))
    }

    /// Writes the identity, durably on return. After a crash, the file has either the old identity
    /// or the new one.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn set_identity(&self, identity: &Identity) -> Result<(), DirectoryError> {
        let fence = self.fence();
        open_fence(&fence).map_err(|error| DirectoryError::unwritable(&fence, error))?;
        write_lines(&self.path, "identity", &identity.to_lines())?;
        Notes::Folder(self.path.clone()).set(Note::Damage, None)
    }

    /// Returns the join nonce, by which the cluster recognises a repeated join request. The first
    /// call stores `random`, durably on return. All later calls return that number, even after a
    /// restart. With a new number, a delayed request of a killed process would look like the
    /// request of another frontend, which could take this frontend's place.
    ///
    /// # Errors
    /// When the file is damaged, cannot be read or cannot be written.
    pub fn join_nonce(&self, random: u64) -> Result<u64, DirectoryError> {
        let Some(lines) = read_lines(&self.path, "entrant")? else {
            let lines = Lines::new([("entrant", random.to_string())]);
            write_lines(&self.path, "entrant", &lines)?;
            return Ok(random);
        };
        let stored = lines.number("entrant");
        stored.ok_or_else(|| damaged(&self.path, "entrant", "it contains no number"))
    }

    /// Reads the ids and addresses of the frontends that the cluster had when this one joined. The
    /// list is empty if this frontend founded the cluster.
    ///
    /// # Errors
    /// When the file is damaged or cannot be read.
    pub fn members(&self) -> Result<Vec<(NodeId, String)>, DirectoryError> {
        let Some(lines) = read_lines(&self.path, "members")? else { return Ok(Vec::new()) };
        let member =
            |(node, address): (&str, &str)| Some((NodeId(node.parse().ok()?), address.to_owned()));
        let members: Option<_> = lines.iter().map(member).collect();
        members.ok_or_else(|| damaged(&self.path, "members", "a key is not the id of a frontend"))
    }

    /// Writes the ids and addresses of the cluster's frontends, durably on return.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn set_members(&self, members: &[(NodeId, String)]) -> Result<(), DirectoryError> {
        let lines = members.iter().map(|(node, address)| (node.to_string(), address.clone()));
        write_lines(&self.path, "members", &lines.collect())
    }
}

impl Identity {
    fn to_lines(self) -> Lines {
        Lines::new([
            ("cluster", self.cluster.to_string()),
            ("generation", self.generation.to_string()),
            ("node", self.node.to_string()),
            ("kind", self.kind.name().to_owned()),
        ])
    }

    fn from_lines(lines: &Lines) -> Option<Self> {
        let kinds = [FrontendKind::Follower, FrontendKind::Observer];
        Some(Self {
            cluster: ClusterId(lines.number("cluster")?),
            generation: Generation(lines.number("generation")?),
            node: NodeId(lines.number("node")?),
            kind: kinds.into_iter().find(|kind| lines.get("kind") == Some(kind.name()))?,
        })
    }
}

/// Takes the rights on a folder from users who are neither its owner nor in its group. An earlier
/// release, or an operator, may have created the folder for everybody.
fn close_to_others(path: &Path) -> io::Result<()> {
    let mode = fs::metadata(path)?.permissions().mode();
    if mode & OTHERS == 0 {
        return Ok(());
    }
    fs::set_permissions(path, Permissions::from_mode(mode & !OTHERS))
}

fn check_format(path: &Path, lines: &Lines) -> Result<(), DirectoryError> {
    match lines.number("format") {
        Some(FORMAT) if !has_first_layout(path) => Ok(()),
        Some(FORMAT | EARLIER_FORMAT) => Err(DirectoryError::Earlier(path.to_owned())),
        Some(found) => Err(DirectoryError::OtherFormat { path: path.to_owned(), found }),
        None => Err(damaged(path, "format", "it contains no format version")),
    }
}

/// Returns whether a directory has the layout before format 2, whose number was 1 too. No loss of
/// files can give a present directory this look, because it never has a fence in `log`.
fn has_first_layout(path: &Path) -> bool {
    let has = |name| path.join(name).is_file();
    has("log/fence") && (has("state/CURRENT") || !has("fence"))
}

fn damaged(directory: &Path, file: &str, reason: &str) -> DirectoryError {
    DirectoryError::Damaged { path: directory.join(file), reason: reason.to_owned() }
}

/// Refuses a directory without a `format` file if it contains files of another program.
fn refuse_foreign(path: &Path) -> Result<(), DirectoryError> {
    let unreadable = |source| DirectoryError::Unreadable { path: path.to_owned(), source };
    // A crash before `format` was written leaves empty folders. An operator may have copied
    // compiled modules from another frontend, so that this frontend need not compile them.
    let is_compiled = |entry: io::Result<fs::DirEntry>| {
        entry.is_ok_and(|entry| {
            entry.path().extension().is_some_and(|it| it == "module" || it == "functions")
        })
    };
    let is_bare = |entry: &fs::DirEntry| {
        FOLDERS.iter().any(|name| entry.file_name() == *name)
            && fs::read_dir(entry.path()).is_ok_and(|mut entries| entries.all(is_compiled))
    };
    for entry in fs::read_dir(path).map_err(unreadable)? {
        let entry = entry.map_err(unreadable)?;
        let known = NOT_FOREIGN.iter().any(|name| entry.file_name() == *name);
        if !known && !is_bare(&entry) {
            let found = entry.file_name().to_string_lossy().into_owned();
            return Err(DirectoryError::Foreign { path: path.to_owned(), found });
        }
    }
    Ok(())
}

/// Reads a file of `key=value` lines. Returns `None` if it does not exist.
pub(super) fn read_lines(directory: &Path, name: &str) -> Result<Option<Lines>, DirectoryError> {
    let path = directory.join(name);
    match fs::read(&path) {
        // A wrong bit can make the bytes invalid as text. The checksum then reports the damage.
        Ok(bytes) => match Lines::parse(&String::from_utf8_lossy(&bytes)) {
            Ok(lines) => Ok(Some(lines)),
            Err(reason) => Err(DirectoryError::Damaged { path, reason }),
        },
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(DirectoryError::Unreadable { path, source }),
    }
}

/// Replaces a file of `key=value` lines, durably on return.
pub(super) fn write_lines(
    directory: &Path,
    name: &str,
    lines: &Lines,
) -> Result<(), DirectoryError> {
    let path = directory.join(name);
    let new = directory.join(format!("{name}.new"));
    File::create(&new)
        .and_then(|mut file| {
            file.write_all(lines.to_string().as_bytes())?;
            file.sync_all()
        })
        .and_then(|()| fs::rename(&new, &path))
        .and_then(|()| sync_directory(directory))
        .map_err(|e| DirectoryError::unwritable(&path, e))
}
