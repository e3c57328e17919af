//! The manifest of a snapshot: a description of the state that it holds, and a list of its files.
//!
//! ```text
//! record with the key "snapshot": layout version, payload, checksum (see storage/record.rs)
//!   payload: cluster, generation, log id, membership, digest, time; per file: name, size, CRC-32
//! ```

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_wire::{Codec, codec};

use super::SnapshotError;
use crate::storage::record::{Damage, seal, unseal};
use crate::types::{ClusterId, Generation, LogId, RaftType, StateDigest, StoredMembership};

/// Maximum number of files of a snapshot. The limit makes a manifest fit into one message.
pub const FILES_MAX: usize = 65_536;
/// Longest file name in bytes.
const NAME_BYTES_MAX: usize = 64;
/// The key that the manifest's record is sealed with.
const KEY: &[u8] = b"snapshot";

/// Identifies a state: its cluster, its last applied entry, its membership and its digest. It is
/// read from the rows of the state database, and the manifest of a snapshot repeats it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StateMark {
    /// The cluster and its generation; `None` before the cluster is founded.
    pub cluster: Option<(ClusterId, Generation)>,
    /// The last entry that the state has applied.
    pub last: Option<LogId>,
    /// The membership (voters and learners) after the last applied entry.
    pub membership: StoredMembership,
    /// The state digest after the last applied entry. It covers all earlier entries too.
    pub digest: StateDigest,
}

/// One file of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotFile {
    /// The file's name, without a path.
    pub name: String,
    /// The file's size in bytes.
    pub size: u64,
    /// CRC-32 of the file's content.
    pub checksum: u32,
}
codec!(struct SnapshotFile { name, size, checksum });

/// Describes a snapshot: which state it holds, and its files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Manifest {
    /// The cluster and its generation; `None` before the cluster is founded.
    pub cluster: Option<(ClusterId, Generation)>,
    /// The last entry that the snapshot's state has applied.
    pub last: LogId,
    /// The membership (voters and learners) after that entry.
    pub membership: StoredMembership,
    /// The state digest after that entry. It covers all earlier entries too.
    pub digest: StateDigest,
    /// Time when the snapshot was built, in microseconds since 1970, by the clock of the frontend
    /// that built it.
    pub created_us: u64,
    /// The snapshot's files.
    pub files: Vec<SnapshotFile>,
}
codec!(struct Manifest {
    cluster, last as RaftType, membership as RaftType, digest, created_us, files,
});

impl Manifest {
    pub(super) fn new(
        mark: StateMark,
        created_us: u64,
        files: Vec<SnapshotFile>,
    ) -> Result<Self, SnapshotError> {
        let StateMark { cluster, last, membership, digest } = mark;
        let last = last.ok_or(SnapshotError::Empty)?;
        Ok(Self { cluster, last, membership, digest, created_us, files })
    }

    /// Returns a name that identifies the snapshot's state in a cluster: the LSN of its last entry,
    /// and the term and node id of the leader that proposed this entry.
    pub fn name(&self) -> String {
        let LogId { leader_id, index } = &self.last;
        format!("{index}-{}-{}", leader_id.term, leader_id.node_id)
    }

    /// Returns the total size of all files in bytes.
    pub fn size(&self) -> u64 {
        self.files.iter().fold(0, |sum, file| sum.saturating_add(file.size))
    }

    /// Returns whether `mark` belongs to the state that the manifest describes.
    pub(super) fn is_of(&self, mark: &StateMark) -> bool {
        *mark
            == StateMark {
                cluster: self.cluster,
                last: Some(self.last),
                membership: self.membership.clone(),
                digest: self.digest,
            }
    }

    /// Returns the record of the manifest, with a version and a checksum.
    pub fn seal(&self) -> Bytes {
        seal(KEY, &self.pack()).into()
    }

    /// Decodes a record that [`seal`](Self::seal) returned, and [checks](Self::check) the manifest.
    ///
    /// # Errors
    /// When the bytes are damaged or the manifest is not valid.
    pub fn unseal(record: &Bytes) -> Result<Self, Damage> {
        let manifest = Self::unpack(&unseal(KEY, record)?)?;
        manifest.check()?;
        Ok(manifest)
    }

    /// Checks the list of files.
    ///
    /// # Errors
    /// When there are too many files, or a file name occurs twice or could lead out of the folder.
    pub fn check(&self) -> Result<(), Damage> {
        if self.files.len() > FILES_MAX {
            return Err(Damage::Content(format!("it has more than {FILES_MAX} files")));
        }
        let mut names = BTreeSet::new();
        for file in &self.files {
            if !is_plain(&file.name) || !names.insert(&file.name) {
                return Err(Damage::Content(format!("bad or repeated file name '{}'", file.name)));
            }
        }
        Ok(())
    }
}

/// Returns whether a file of a snapshot may have this name.
fn is_plain(name: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    !name.is_empty()
        && name.len() <= NAME_BYTES_MAX
        && !name.starts_with('.')
        && name != super::files::MANIFEST
        && name.chars().all(is_plain)
}
