//! Damaged files, and files that are no longer needed.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::super::directory::{REREAD_TABLES, next_in_turn};
use super::*;
use crate::storage::StorageErrorKind;
use crate::types::Lsn;

/// Returns the table files in a folder.
fn tables(folder: &Path) -> Vec<PathBuf> {
    let names = names(folder).unwrap().into_iter().filter(|name| name.ends_with(".sst"));
    names.map(|name| folder.join(name)).collect()
}

/// Flips one bit in the middle of a file, which all hard links of the file share.
fn rot(path: &Path) {
    let mut content = fs::read(path).unwrap();
    let middle = content.len() / 2;
    content[middle] ^= 1;
    fs::write(path, content).unwrap();
}

/// Returns the position of the first table file in a manifest.
fn first_table(manifest: &Manifest) -> usize {
    manifest.files.iter().position(|file| file.name.ends_with(".sst")).unwrap()
}

/// Damages a table file of the snapshot in `folder`, and gives its manifest the checksum of the
/// damaged file. Release 0.6.0 built such snapshots.
fn certify_damage(folder: &Path) -> Manifest {
    let mut manifest = files::read_manifest(folder).unwrap();
    let table = first_table(&manifest);
    let path = folder.join(&manifest.files[table].name);
    rot(&path);
    manifest.files[table].checksum = crc32fast::hash(&fs::read(&path).unwrap());
    files::write_manifest(folder, &manifest).unwrap();
    manifest
}

fn is_reported_as_damaged(state: &StateDirectories) -> bool {
    let failure = state.failure().borrow().clone();
    failure.is_some_and(|failure| failure.0.kind == StorageErrorKind::Damage)
}

#[test]
fn damage_in_a_new_table_file_or_in_the_list_of_tables_gets_into_no_snapshot() {
    for part in [".sst", "MANIFEST-"] {
        let dir = tempfile::tempdir().unwrap();
        let (state, snapshots) = open(dir.path());
        apply(&*state, 5);
        state.flush().unwrap();
        let folder = dir.path().join("state/gen-1");
        let name = names(&folder).unwrap().into_iter().rfind(|name| name.contains(part));
        rot(&folder.join(name.unwrap()));

        let error = snapshots.build(1).unwrap_err();
        assert!(is_reported_as_damaged(&state), "{part}: {error}");
        assert_eq!(names(&dir.path().join("snapshots")).unwrap(), [""; 0]);
    }
}

#[test]
fn a_receiver_refuses_a_damaged_block_under_a_good_checksum() {
    let (from, to) = (on_disk(), on_disk());
    apply(&*from.state, 5);
    let snapshot = from.snapshots.build(1).unwrap();
    let folder = snapshot.folder().unwrap();
    let manifest = certify_damage(folder);

    let mut incoming = to.snapshots.receive(manifest.clone()).unwrap();
    for (number, file) in manifest.files.iter().enumerate() {
        incoming.write(number, 0, &fs::read(folder.join(&file.name)).unwrap()).unwrap();
    }
    let error = incoming.finish().unwrap_err();
    assert!(matches!(error, SnapshotError::Damaged { .. }), "{error}");

    // Only the damaged file must come again.
    let mut expected = Vec::from_iter(manifest.files.iter().map(|file| file.size));
    expected[first_table(&manifest)] = 0;
    assert_eq!(to.snapshots.receive(manifest).unwrap().held(), expected);
}

#[test]
fn a_damaged_block_under_a_good_checksum_is_not_sent_and_is_traced_to_the_state() {
    let dir = tempfile::tempdir().unwrap();
    let (state, snapshots) = open(dir.path());
    apply(&*state, 5);
    snapshots.build(1).unwrap();
    drop((state, snapshots));
    let manifest = certify_damage(&dir.path().join("snapshots/snap-5-3-2"));

    let (state, snapshots) = open(dir.path());
    let error = snapshots.newest().unwrap().read(first_table(&manifest), 0).unwrap_err();
    assert!(matches!(error, SnapshotError::Damaged { .. }), "{error}");
    let error = snapshots.build(2).unwrap_err();
    assert!(is_reported_as_damaged(&state), "{error}");
}

#[test]
fn a_damaged_snapshot_beside_a_sound_state_is_not_sent_and_is_built_again() {
    let dir = tempfile::tempdir().unwrap();
    let (state, snapshots) = open(dir.path());
    apply(&*state, 5);
    let damaged = snapshots.build(1).unwrap();
    let files = &damaged.manifest().files;
    let own = files.iter().position(|file| file.name.starts_with("MANIFEST-")).unwrap();
    rot(&damaged.folder().unwrap().join(&files[own].name));
    let error = damaged.read(own, 0).unwrap_err();
    assert!(matches!(error, SnapshotError::Damaged { .. }), "{error}");

    let next = snapshots.build(2).unwrap();
    assert_eq!((next.manifest().last, next.manifest().created_us), (at(5), 2));
    next.verify().unwrap();
    assert_eq!(*state.failure().borrow(), None);
}

#[test]
fn damage_in_an_old_table_file_ends_in_an_error_and_not_in_the_next_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let (state, snapshots) = open(dir.path());
    apply(&*state, 5);
    let first = snapshots.build(1).unwrap();
    rot(&tables(&dir.path().join("state/gen-1"))[0]);
    apply(&*state, 6);
    let error = snapshots.build(2).unwrap_err().to_string();
    // The snapshot finds the changed file, or a compaction finds the damaged block before.
    for part in ["state/gen-1", ".sst", "remove the directory `state`"] {
        assert!(error.contains(part), "{part} in: {error}");
    }
    let reported = state.failure().borrow().clone().expect("the frontend must stop");
    assert_eq!(reported.to_string(), error);
    assert_eq!(names(&dir.path().join("snapshots")).unwrap(), ["snap-5-3-2"]);
    assert!(matches!(first.verify(), Err(SnapshotError::Damaged { .. })), "it shares the file");
}

#[test]
fn a_snapshot_describes_the_table_files_of_the_one_before_as_it_did() {
    let dir = tempfile::tempdir().unwrap();
    let (state, snapshots) = open(dir.path());
    apply(&*state, 5);
    let first = snapshots.build(1).unwrap();
    apply(&*state, 6);
    let second = snapshots.build(2).unwrap();
    second.verify().unwrap();
    let is_table = |file: &&SnapshotFile| file.name.ends_with(".sst");
    // A compaction may have replaced some files.
    for file in second.manifest().files.iter().filter(is_table) {
        let before = first.manifest().files.iter().find(|before| before.name == file.name);
        assert!(before.is_none_or(|before| before == file));
    }
}

#[test]
fn every_old_table_file_is_read_again_in_turn() {
    let file = |number: usize| {
        let name = format!("{number:06}.sst");
        (name.clone(), SnapshotFile { name, size: 0, checksum: 0 })
    };
    let files: BTreeMap<_, _> = (0..3 * REREAD_TABLES - 1).map(file).collect();
    let (mut read, mut last) = (Vec::new(), String::new());
    for _ in 0..3 {
        let next = next_in_turn(&files, &last);
        assert_eq!(next.len(), REREAD_TABLES);
        last.clone_from(next.last().unwrap());
        read.extend(next);
    }
    let (again, all) = (read.pop().unwrap(), files.keys().cloned().collect::<Vec<_>>());
    assert_eq!((&again, &read), (&all[0], &all));
    // A compaction may have removed the file that was read last.
    let mut left = files;
    left.remove(&all[4]);
    assert_eq!(next_in_turn(&left, &all[4])[0], all[5]);
    let few: BTreeMap<_, _> = (0..2).map(file).collect();
    assert_eq!(next_in_turn(&few, "000001.sst"), ["000000.sst", "000001.sst"]);
    assert!(next_in_turn(&BTreeMap::new(), "").is_empty());
}

#[test]
fn a_damaged_snapshot_is_passed_over_when_the_state_is_made_anew() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("snapshots");
    {
        let (state, snapshots) = open(dir.path());
        apply(&*state, 3);
        // A snapshot in use stays when the next one is built. Leaking it simulates a kill.
        std::mem::forget(snapshots.build(1).unwrap());
        apply(&*state, 4);
        snapshots.build(2).unwrap();
    }
    assert_eq!(names(&folder).unwrap(), ["snap-3-3-2", "snap-4-3-2"]);
    let remove_state = || fs::remove_dir_all(dir.path().join("state/gen-1")).unwrap();
    // The newest table file is not in the older snapshot.
    rot(tables(&folder.join("snap-4-3-2")).last().unwrap());
    remove_state();
    let (state, snapshots) = open_after(dir.path(), Some(at(2))).unwrap();
    assert_eq!(mark(&*state.view()).unwrap().last, Some(at(3)));
    assert_eq!(snapshots.newest().unwrap().manifest().last, at(3));
    drop((state, snapshots));
    assert_eq!(names(&folder).unwrap(), ["snap-3-3-2"]);

    rot(&tables(&folder.join("snap-3-3-2"))[0]);
    fs::remove_dir_all(dir.path().join("state/gen-2")).unwrap();
    let error = open_after(dir.path(), Some(at(2))).err().unwrap().to_string();
    for part in ["begins after LSN 2", "cluster rebuild", &dir.path().display().to_string()] {
        assert!(error.contains(part), "{part} in: {error}");
    }
    assert_eq!(names(&folder).unwrap(), ["snap-3-3-2"], "evidence was removed");
    // A log with all entries rebuilds the state alone.
    let (state, _snapshots) = open(dir.path());
    assert_eq!(mark(&*state.view()).unwrap().last, None);
}

#[test]
fn a_snapshot_before_a_gap_in_the_log_is_no_base() {
    let dir = tempfile::tempdir().unwrap();
    let (state, snapshots) = open(dir.path());
    apply(&*state, 3);
    snapshots.build(1).unwrap();
    drop((state, snapshots));
    fs::remove_dir_all(dir.path().join("state/gen-1")).unwrap();
    let error = open_after(dir.path(), Some(at(4))).err().unwrap();
    assert!(matches!(error, SnapshotError::NoBase { purged: Lsn(4), .. }), "{error}");
    let (state, _snapshots) = open_after(dir.path(), Some(at(3))).unwrap();
    assert_eq!(mark(&*state.view()).unwrap().last, Some(at(3)));
}

#[test]
fn the_files_of_an_interrupted_transfer_serve_a_newer_snapshot() {
    let from = on_disk();
    let to = on_disk();
    apply(&*from.state, 20);
    let older = from.snapshots.build(1).unwrap();
    send(&*older, &mut *to.snapshots.receive(older.manifest().clone()).unwrap(), u64::MAX);
    // RocksDB may merge the files before the next snapshot, so this one only has another name.
    let mut newer = older.manifest().clone();
    newer.last.index += 1;
    newer.files[0].checksum ^= 1;
    let mut expected = Vec::from_iter(newer.files.iter().map(|file| file.size));
    expected[0] = 0;
    assert_eq!(to.snapshots.receive(newer).unwrap().held(), expected);
}

#[test]
fn an_interrupted_transfer_leaves_nothing_once_the_log_has_brought_its_entries() {
    let (from, dir) = (on_disk(), tempfile::tempdir().unwrap());
    apply(&*from.state, 20);
    let snapshot = from.snapshots.build(1).unwrap();
    let (state, snapshots) = open(dir.path());
    apply(&*state, 10);
    let mut incoming = snapshots.receive(snapshot.manifest().clone()).unwrap();
    send(&*snapshot, &mut *incoming, 1);
    apply(&*state, 19);
    drop(incoming);
    snapshots.build(1).unwrap();
    let folder = dir.path().join("snapshots");
    assert_eq!(names(&folder).unwrap(), ["incoming-20-3-2", "snap-19-3-2"], "still needed");
    let incoming = snapshots.receive(snapshot.manifest().clone()).unwrap();
    apply(&*state, 20);
    snapshots.build(2).unwrap();
    assert!(names(&folder).unwrap().contains(&"incoming-20-3-2".to_owned()), "in use");
    drop(incoming);
    snapshots.build(3).unwrap();
    assert_eq!(names(&folder).unwrap(), ["snap-20-3-2"]);
}

/// A kill leaves the files that another thread sees at that moment.
#[test]
fn a_replaced_snapshot_is_whole_as_long_as_the_folder_has_its_name() {
    let dir = tempfile::tempdir().unwrap();
    let (state, snapshots) = open(dir.path());
    apply(&*state, 1);
    let older = snapshots.build(1).unwrap();
    apply(&*state, 2);
    snapshots.build(2).unwrap();
    let folder = older.folder().unwrap().to_owned();
    // More files make the removal last longer.
    (0..1000).for_each(|number| fs::write(folder.join(format!("{number}.more")), "").unwrap());
    let count = || names(&folder).unwrap_or_default().len();
    let all = count();
    let removal = std::thread::spawn(move || drop(older));
    while !removal.is_finished() {
        let found = count();
        assert!(found == all || !folder.exists(), "{found} of {all} files are left");
    }
    removal.join().unwrap();
    assert_eq!(names(&dir.path().join("snapshots")).unwrap(), ["snap-2-3-2"]);
}
