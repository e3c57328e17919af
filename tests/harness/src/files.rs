//! Finds, copies, removes and damages files, mostly in data directories.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate::state_machine::StateSummary;
use quorate::storage::{RocksState, RocksStateOptions, StateStore};
use quorate::types::Range;

use crate::Ended;

/// Returns the entries of a folder whose names end with `ending`, the largest first.
///
/// # Panics
/// If the folder cannot be listed.
pub fn files(folder: &Path, ending: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap_or_else(|e| panic!("list {}: {e}", folder.display()));
    let mut found: Vec<_> = entries
        .map(|entry| entry.expect("the folder can be listed").path())
        .filter(|path| path.to_string_lossy().ends_with(ending))
        .map(|path| (path.metadata().map_or(0, |data| data.len()), path))
        .collect();
    found.sort();
    found.into_iter().rev().map(|(_, path)| path).collect()
}

/// Returns the snapshots of a data directory, the newest first. The remains of a snapshot that the
/// frontend was still removing are not among them.
///
/// # Panics
/// If the folder cannot be listed.
pub fn snapshots(meta_dir: &Path) -> Vec<PathBuf> {
    let lsn = |path: &PathBuf| -> Option<u64> {
        path.file_name()?.to_str()?.strip_prefix("snap-")?.split('-').next()?.parse().ok()
    };
    let mut found = files(&meta_dir.join("snapshots"), "");
    found.retain(|path| lsn(path).is_some());
    found.sort_by_key(|path| std::cmp::Reverse(lsn(path)));
    found
}

/// Flips one bit of a file, at the fraction `part / of` of its length.
///
/// # Panics
/// If the file cannot be changed.
pub fn flip(path: &Path, part: u64, of: u64) {
    let file = File::options().read(true).write(true).open(path);
    let file = file.unwrap_or_else(|e| panic!("open {}: {e}", path.display()));
    let at = file.metadata().expect("the length is known").len() * part / of;
    let mut byte = [0];
    file.read_exact_at(&mut byte, at).expect("the file can be read");
    file.write_all_at(&[byte[0] ^ 4], at).expect("the file can be written");
}

/// Copies a folder recursively to a path that does not exist.
///
/// # Panics
/// If the folder cannot be copied.
pub fn copy(from: &Path, to: &Path) {
    assert!(!to.exists(), "{} exists", to.display());
    Ended::of(Command::new("cp").arg("-a").arg(from).arg(to)).expect(0, &[]);
}

/// Removes a folder recursively.
///
/// # Panics
/// If the folder cannot be removed.
pub fn remove(folder: &Path) {
    fs::remove_dir_all(folder).unwrap_or_else(|e| panic!("remove {}: {e}", folder.display()));
}

/// Returns all Rust sources below a folder, except those in build folders.
///
/// # Panics
/// If a folder cannot be listed.
pub fn sources(folder: &Path) -> Vec<PathBuf> {
    let mut found = files(folder, ".rs");
    let inner = files(folder, "").into_iter();
    let inner = inner.filter(|path| path.is_dir() && !path.ends_with("target"));
    found.extend(inner.flat_map(|folder| sources(&folder)));
    found
}

/// Returns the path of the state database in a data directory.
///
/// # Panics
/// If there is none.
pub fn state_in(meta: &Path) -> PathBuf {
    let found = files(&meta.join("state"), "");
    found.into_iter().find(|path| path.is_dir()).expect("there is a state")
}

/// Returns the keys and values of all rows in a stopped frontend's state, one after the other.
///
/// # Panics
/// If the state cannot be read.
pub fn state_bytes(meta: &Path) -> Vec<u8> {
    let state = RocksState::open_read_only(&state_in(meta), RocksStateOptions::default());
    let view = state.expect("a stopped frontend's state opens").view();
    let all = Range { low: &[], high: &[u8::MAX], reverse: false };
    let rows = view.scan(all, usize::MAX, usize::MAX).expect("the state can be read");
    rows.pairs.into_iter().flat_map(|(key, value)| [key, value]).flatten().collect()
}

/// Changes the state digest of a stopped frontend, as a bug in applying would.
///
/// # Panics
/// If the state cannot be opened or changed.
pub fn falsify(meta: &Path) {
    /// Key of the row with the last applied log id, the state digest and the clock.
    const POSITION: &[u8] = &[0, 1];
    let state = RocksState::open(&state_in(meta), RocksStateOptions::default());
    let state = state.expect("a stopped frontend's state opens");
    let view = state.view();
    let digest = StateSummary::read(view.clone()).expect("the state can be read").digest;
    let row = view.get(POSITION).expect("the state can be read").expect("the row exists");
    let at =
        row.windows(32).position(|bytes| *bytes == digest.0).expect("the row contains the digest");
    let mut row = row.to_vec();
    row[at] ^= 1;
    let changed = BTreeMap::from([(POSITION.into(), Some(row.into()))]);
    state.commit(changed).and_then(|()| state.flush()).expect("the state can be written");
}
