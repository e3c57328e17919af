//! Durable storage of a frontend: the log, the state, snapshots, and the data directory for all
//! three.
//!
//! Log and state are two RocksDB databases with opposite needs. One thread writes the [`log`] in
//! groups of operations, and fsyncs a group before it reports one of its entries or votes as
//! stored. An acknowledged entry or vote therefore survives power loss. The [`state`] is not
//! fsynced per commit: after a crash, the log is replayed to recover what the state lost. One rule
//! keeps the two consistent, and callers must obey it: *commit to the state only after the log
//! entries behind the commit are durable on this frontend* ([`log::Log::wait_durable`]).
//!
//! [`snapshots`] hold the whole state as of one LSN in a separate folder. A snapshot allows the log
//! up to that LSN to be purged, and is sent to a frontend that is too far behind.
//!
//! Each part is a trait ([`log::LogDevice`], [`state::StateStore`], [`snapshots::Snapshots`]) with
//! an implementation on disk and one in memory. The implementation in memory behaves the same, and
//! a test can make it crash. A simulation therefore runs whole clusters in one process.
//!
//! Every stored record carries a version and a checksum, which also covers the record's key. A
//! record under the wrong key is therefore detected like a flipped bit. Reading a damaged record
//! returns an error that names the record, never its data.

pub mod directory;
mod disk_error;
pub mod file_check;
mod folder;
mod lack_of_room;
pub mod log;
mod record;
mod rocks_options;
pub mod scrub;
pub mod snapshots;
pub mod space;
pub mod state;

use std::fs::File;
use std::io;
use std::path::Path;

pub use directory::{
    DataDirectory, DirectoryError, HeldDirectory, Identity, Note, Notes, PidFile, QuarantineMove,
};
pub use disk_error::{DiskError, StorageErrorKind};
pub use folder::discard;
pub use log::{Log, LogError, LogOptions, RocksLogDevice};
pub use record::Damage;
pub use snapshots::{DirectorySnapshots, SnapshotError, Snapshots, StateMark};
pub use space::{Ballast, FreeSpace, Space, SpaceError, SpaceLevel, Watermarks};
pub use state::{RocksState, RocksStateOptions, StateDirectories, StateError, StateStore};

/// Default size of a write buffer (memtable) of the log's database, in bytes. An idle frontend has
/// one. A running frontend uses up to a quarter less, also for the state: see
/// [`NodeId::stagger`](crate::types::NodeId::stagger).
pub const LOG_BUFFER_BYTES: usize = 16 << 20;
/// The same for the state. An idle frontend keeps none, because the state is flushed every few
/// seconds.
pub const STATE_BUFFER_BYTES: usize = 64 << 20;

/// Makes creations, renames and removals in a directory durable.
fn sync_directory(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}
