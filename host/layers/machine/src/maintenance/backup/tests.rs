//! Backups whose own checksums are right, although the state in them is damaged.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::Path;

use bytes::Bytes;
use quorate_wire::Codec;

use super::layout::{Kind, Trailer, block, header};
use super::{ArchiveError, ArchiveManifest, Chunk};
use crate::maintenance::{MaintenanceError, RestoreOptions, restore};
use crate::storage::snapshots::{Manifest, SnapshotFile};
use crate::storage::{RocksState, RocksStateOptions, StateStore};
use crate::types::{LeaderId, LogId, NodeId, StateDigest, StoredMembership};

/// Returns the names and contents of the files of a state with one table file.
fn files_of_a_state(folder: &Path) -> Vec<(String, Vec<u8>)> {
    let state = RocksState::open(&folder.join("state"), RocksStateOptions::default()).unwrap();
    let row = |number: u32| {
        let key = number.to_be_bytes();
        let value = Bytes::copy_from_slice(blake3::hash(&key).as_bytes());
        (Bytes::copy_from_slice(&key), Some(value))
    };
    state.commit((0..1000).map(row).collect()).unwrap();
    state.checkpoint(&folder.join("checkpoint")).unwrap();

    let entries = fs::read_dir(folder.join("checkpoint")).unwrap().map(Result::unwrap);
    let read = |entry: fs::DirEntry| {
        (entry.file_name().into_string().unwrap(), fs::read(entry.path()).unwrap())
    };
    entries.map(read).collect()
}

/// Returns a backup with the checksums of these files as they are, as release 0.6.0 wrote it.
fn backup_of(files: &[(String, Vec<u8>)]) -> Vec<u8> {
    let last = LogId { leader_id: LeaderId { term: 1, node_id: NodeId(1) }, index: 1 };
    let describe = |(name, bytes): &(String, Vec<u8>)| SnapshotFile {
        name: name.clone(),
        size: bytes.len() as u64,
        checksum: crc32fast::hash(bytes),
    };
    let snapshot = Manifest {
        cluster: None,
        last,
        membership: StoredMembership::default(),
        digest: StateDigest::default(),
        created_us: 0,
        files: files.iter().map(describe).collect(),
    };
    let manifest = ArchiveManifest {
        snapshot,
        last,
        digest: StateDigest::default(),
        module: String::new(),
        frontend: String::new(),
        version: "0.6.0".to_owned(),
    };

    let mut backup = [header(), block(Kind::Manifest, 0, &manifest.pack())].concat();
    let mut blocks = 1;
    for (file, (_, bytes)) in (0..).zip(files) {
        if !bytes.is_empty() {
            let chunk = Chunk { file, offset: 0, bytes: bytes.clone().into() };
            backup.extend_from_slice(&block(Kind::Chunk, blocks, &chunk.pack()));
            blocks += 1;
        }
    }
    let hash = *blake3::hash(&backup).as_bytes();
    let trailer = Trailer { blocks: u64::from(blocks), bytes: backup.len() as u64, hash };
    backup.extend_from_slice(&block(Kind::Trailer, blocks, &trailer.pack()));
    backup
}

#[test]
fn a_damaged_block_under_good_checksums_is_refused_before_anything_is_restored() {
    let dir = tempfile::tempdir().unwrap();
    let options = RestoreOptions {
        file: dir.path().join("backup"),
        meta_dir: dir.path().join("meta"),
        host: "127.0.0.1".to_owned(),
        edit_log_port: 9010,
        lsn: None,
        hold_jobs: false,
    };
    let mut files = files_of_a_state(dir.path());

    // The intact backup passes the check of its bytes, and fails at the next step.
    fs::write(&options.file, backup_of(&files)).unwrap();
    let error = restore(&options).unwrap_err();
    assert!(matches!(error, MaintenanceError::NoCluster(_)), "{error}");

    let (name, table) = files.iter_mut().find(|(name, _)| name.ends_with(".sst")).unwrap();
    table[100] ^= 1;
    let name = name.clone();
    fs::write(&options.file, backup_of(&files)).unwrap();
    let error = restore(&options).unwrap_err();
    assert!(matches!(error, MaintenanceError::Archive(ArchiveError::Damaged { .. })), "{error}");
    assert!(error.to_string().contains(&name), "{error}");
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 3, "the restore has left files");
}
