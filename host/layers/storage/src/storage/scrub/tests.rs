//! Damages one file of each kind under open databases.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::os::unix::fs::FileExt;

use bytes::Bytes;

use super::*;
use crate::storage::folder::names;
use crate::storage::{
    DataDirectory, DirectorySnapshots, LogOptions, RocksLogDevice, RocksStateOptions, StateMark,
    StateStore,
};
use crate::types::{
    Batch, Entry, EntryPayload, LeaderId, LogId, NodeId, StateDigest, StoredMembership, View,
    ViewError,
};

const LAST: LogId = LogId { leader_id: LeaderId { term: 1, node_id: NodeId(1) }, index: 0 };

fn mark(view: &dyn View) -> Result<StateMark, ViewError> {
    Ok(StateMark {
        cluster: None,
        last: view.get(b"applied")?.map(|_| LAST),
        membership: StoredMembership::default(),
        digest: StateDigest::default(),
    })
}

fn open_log(directory: &DataDirectory) -> Log {
    let device = RocksLogDevice::open(&directory.log(), &directory.fence()).unwrap();
    Log::open(device, LogOptions::default()).unwrap()
}

/// Returns the scrub of a data directory with an entry in its WAL, a row and a snapshot.
fn scrub_of(directory: &DataDirectory) -> Scrub {
    let log = open_log(directory);
    let payload = EntryPayload::Normal(Batch(Bytes::from(vec![7; 5000])));
    log.append_durably(vec![Entry { log_id: LAST, payload }]).unwrap();

    let state = StateDirectories::open(&directory.state(), RocksStateOptions::default());
    let state = Arc::new(state.unwrap());
    state.commit([(Bytes::from_static(b"applied"), Some(Bytes::new()))].into()).unwrap();
    let snapshots = DirectorySnapshots::open(&directory.snapshots(), state, mark, None).unwrap();
    snapshots.build(1).unwrap();
    Scrub::new(directory.path(), log, Arc::new(snapshots)).unwrap()
}

/// Runs a round, and returns its errors.
fn round(scrub: &Scrub) -> Vec<DiskError> {
    scrub.parts().iter().filter_map(|part| scrub.check(part).err()).collect()
}

/// Flips a bit of byte 13 in the last file of a folder whose name contains `part`. That byte is in
/// the first block of a table file, and is a digit in RocksDB's file `CURRENT`.
fn rot(folder: &Path, part: &str) {
    let name = names(folder).unwrap().into_iter().rfind(|name| name.contains(part)).unwrap();
    let file = File::options().read(true).write(true).open(folder.join(name)).unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, 13).unwrap();
    file.write_all_at(&[byte[0] ^ 4], 13).unwrap();
}

#[test]
fn damage_that_nobody_reads_is_reported_by_the_part_that_has_it() {
    for (folder, part, owner) in [
        ("state/gen-1", ".sst", "state"),
        ("state/gen-1", "MANIFEST-", "state"),
        ("state/gen-1", "CURRENT", "state"),
        ("state", "current", "state"),
        ("log/db", ".sst", "log"),
        ("log/db", "MANIFEST-", "log"),
        ("snapshots/snap-0-1-1", "MANIFEST-", "snapshot"),
        ("snapshots/snap-0-1-1", "MANIFEST.quorate", "snapshot"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let directory = DataDirectory::open(dir.path()).unwrap();
        let scrub = scrub_of(&directory);
        assert_eq!(round(&scrub), []);

        rot(&dir.path().join(folder), part);
        let errors = round(&scrub);
        assert!(errors.iter().all(|error| error.kind == StorageErrorKind::Damage), "{errors:?}");
        let reports = [
            ("state", scrub.state.failure().borrow().is_some()),
            ("log", scrub.log.failure().is_some()),
            ("snapshot", scrub.snapshots.newest().unwrap().damage().is_some()),
        ];
        let first = reports.into_iter().find(|(_, has_reported)| *has_reported);
        assert_eq!(first, Some((owner, true)), "{part} in {folder}: {errors:?}");
    }
}

#[test]
fn a_damaged_text_file_is_written_again() {
    let dir = tempfile::tempdir().unwrap();
    let directory = DataDirectory::open(dir.path()).unwrap();
    let scrub = scrub_of(&directory);
    let intact = fs::read(dir.path().join("format")).unwrap();

    rot(dir.path(), "format");
    assert_eq!(round(&scrub).len(), 1);
    assert_eq!(fs::read(dir.path().join("format")).unwrap(), intact);
}

#[test]
fn after_a_round_the_log_no_longer_needs_its_damaged_wal() {
    let dir = tempfile::tempdir().unwrap();
    let directory = DataDirectory::open(dir.path()).unwrap();
    let scrub = scrub_of(&directory);

    rot(&dir.path().join("log/db"), ".log");
    assert_eq!(round(&scrub), []);
    drop(scrub);
    assert_eq!(open_log(&directory).positions().last, Some(LAST));
}

#[test]
fn a_file_that_a_merge_has_removed_is_no_damage() {
    let dir = tempfile::tempdir().unwrap();
    let directory = DataDirectory::open(dir.path()).unwrap();
    let scrub = scrub_of(&directory);

    assert_eq!(scrub.check(&ScrubPart::State(dir.path().join("state/gen-1/000999.sst"))), Ok(0));
    assert_eq!(scrub.check(&ScrubPart::Log(dir.path().join("log/db/000999.sst"))), Ok(0));
    assert_eq!(*scrub.state.failure().borrow(), None);
    assert_eq!(scrub.log.failure(), None);
}
