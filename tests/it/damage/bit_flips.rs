//! Flips random bits in each kind of file of one frontend, while clients write and read and while
//! backups are saved. The variable `FLIP_SEED` chooses another history.

use std::fs::{self, File};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use quorate_tests::files::{files, remove, snapshots, state_in};
use quorate_tests::sim::Dice;
use quorate_tests::writes::{Writes, write_during};
use quorate_tests::{Cluster, Frontend, Mariadb, eventually, modules, run_program};

use super::healings;
use crate::backup::restore;

/// The position of the frontend with the bad disk.
const VICTIM: usize = 2;
/// Number of rows that are written before the first flip, and the length of their values.
const OLD_ROWS: u64 = 100;
const VALUE_CHARS: usize = 2000;
/// Number of these rows that are written again before each flip, with the same values.
const REWRITTEN_ROWS: u64 = 5;
/// Maximum number of rows in the answer to one `RANGE`.
const PAGE_ROWS: usize = 1000;
const SNAPSHOT: &str = "ALTER SYSTEM CREATE IMAGE";

/// A folder of a data directory.
#[derive(Debug, Clone, Copy)]
enum Folder {
    Top,
    Log,
    States,
    State,
    /// The files of the state that no snapshot has, so that no manifest has their checksums yet.
    NewState,
    Snapshot,
    Modules,
}

/// The kinds of files: their folder, and a part of their names. `format` is not among them, because
/// only a running frontend can repair it.
const KINDS: [(Folder, &str); 17] = [
    (Folder::NewState, ".sst"),
    (Folder::State, ".sst"),
    (Folder::State, "MANIFEST"),
    (Folder::State, "CURRENT"),
    (Folder::State, "OPTIONS"),
    (Folder::States, "current"),
    (Folder::Snapshot, ".sst"),
    (Folder::Snapshot, ""),
    (Folder::Log, ".sst"),
    (Folder::Log, ".log"),
    (Folder::Log, "MANIFEST"),
    (Folder::Log, "CURRENT"),
    (Folder::Modules, ""),
    (Folder::Top, "fence"),
    (Folder::Top, "identity"),
    (Folder::Top, "members"),
    (Folder::Top, "peers"),
];

/// Returns the value of a row: digits that differ from those of other rows, and hardly compress.
pub(super) fn value_of(row: u64, chars: usize) -> String {
    let dice = Dice::new(row);
    (0..chars).map(|_| char::from(*dice.pick(b"0123456789abcdef"))).collect()
}

fn put_old_rows(client: &Mariadb, rows: u64) {
    for row in 0..rows {
        client.ok(&format!("PUT k{row:03} {}", value_of(row, VALUE_CHARS)));
    }
}

/// Returns the files of a kind that are not empty.
fn files_of(meta: &Path, (folder, name_part): (Folder, &str)) -> Vec<PathBuf> {
    let folders = match folder {
        Folder::Top => vec![meta.to_owned()],
        Folder::Log => vec![meta.join("log/db")],
        Folder::States => vec![meta.join("state")],
        Folder::State | Folder::NewState => vec![state_in(meta)],
        Folder::Snapshot => snapshots(meta).into_iter().take(1).collect(),
        Folder::Modules => vec![meta.join("modules")],
    };
    let mut found: Vec<PathBuf> = folders.iter().flat_map(|folder| files(folder, "")).collect();
    found.retain(|path| {
        path.file_name().is_some_and(|name| name.to_string_lossy().contains(name_part))
            && path.metadata().is_ok_and(|facts| facts.is_file() && facts.len() > 0)
    });
    if matches!(folder, Folder::NewState) {
        found.retain(|path| path.metadata().is_ok_and(|facts| facts.nlink() == 1));
    }
    found.sort();
    found
}

/// Flips any bit of a file, unless the frontend has removed or cut the file meanwhile.
fn flip_any(path: &Path, dice: &Dice) -> Option<()> {
    let file = File::options().read(true).write(true).open(path).ok()?;
    let offset = dice.below(file.metadata().ok()?.len().max(1));
    let mut byte = [0_u8];
    file.read_exact_at(&mut byte, offset).ok()?;
    file.write_all_at(&[byte[0] ^ (1 << dice.below(8))], offset).ok()?;
    eprintln!("flipped a bit at byte {offset} of {}", path.display());
    Some(())
}

/// Reads all rows, and checks each one. Returns the numbers of the rows that the load has written,
/// or `None` if the frontend does not answer.
fn read_checked(client: &Mariadb) -> Option<Vec<usize>> {
    let old = client.run(&format!("RANGE k l LIMIT {PAGE_ROWS}")).ok()?;
    let expected: Vec<String> = (0..OLD_ROWS).map(|row| value_of(row, VALUE_CHARS)).collect();
    assert_eq!(old.column("value"), expected);

    let mut numbers = Vec::new();
    let mut low = "w".to_owned();
    loop {
        let page = client.run(&format!("RANGE {low} x LIMIT {PAGE_ROWS}")).ok()?;
        let keys = page.column("key");
        for (key, value) in keys.iter().zip(page.column("value")) {
            assert_eq!(*key, format!("w{value}"));
            numbers.push(value.parse().expect("the load writes numbers"));
        }
        if keys.len() < PAGE_ROWS {
            return Some(numbers);
        }
        // This sign comes before all digits.
        low = format!("'{}!'", keys[PAGE_ROWS - 1]);
    }
}

/// Waits until a frontend serves, and checks that it has all rows that were acknowledged by then.
fn wait_whole_rows(frontend: &mut Frontend, acknowledged: usize) {
    let rows = eventually("the frontend serves its rows", || {
        assert!(frontend.runs(), "the frontend ended; its log:\n{}", frontend.log());
        read_checked(&frontend.mariadb())
    });
    assert!(rows.len() >= acknowledged, "{} of {acknowledged} rows are there", rows.len());
}

/// Saves a backup of a frontend. If it passes `verify`, checks that it restores whole, and returns
/// true.
fn try_backup(frontend: &Frontend, folder: &Path, writes: &Writes) -> bool {
    let mut restored = Frontend::new(folder, None, None);
    let file = folder.join("backup.qbk");
    let name = file.display().to_string();
    let acknowledged = writes.count();
    run_program(["backup", "save", &name, "--endpoints", &frontend.rpc()]);
    if run_program(["backup", "verify", &name]).code != Some(0) {
        return false;
    }

    restore(&file, &restored, &[]);
    restored.start();
    wait_whole_rows(&mut restored, acknowledged);
    restored.stop();
    assert_eq!(healings(&restored), 0, "the backup has brought damage");
    let meta = restored.meta_dir();
    run_program(["verify", "--meta-dir", &meta.to_string_lossy()]).expect(0, &[]);
    remove(&meta);
    true
}

/// Damages one file of a kind, lets the frontend go on, and restarts it, because only a start reads
/// some files. Returns whether a backup of that time has passed `verify`.
fn flip_and_go_on(
    victim: &mut Frontend,
    kind: (Folder, &str),
    folder: &Path,
    dice: &Dice,
    writes: &Writes,
) -> bool {
    eventually("it takes a snapshot", || victim.mariadb().run(SNAPSHOT).ok());
    writes.wait(1 + dice.index(5));

    // A restart writes table files: of the state, and of the log, which has none after a healing.
    // With these rows, most of their bytes are values.
    put_old_rows(&victim.mariadb(), REWRITTEN_ROWS);
    victim.stop();
    victim.start();
    wait_whole_rows(victim, writes.count());

    let candidates = files_of(&victim.meta_dir(), kind);
    if !candidates.is_empty() {
        let file: &PathBuf = dice.pick(&candidates);
        if matches!(kind.0, Folder::Modules) {
            // The file may be a hard link into the cache that all tests share.
            let own = victim.meta_dir().join("own-copy");
            let copied = fs::copy(file, &own).and_then(|_| fs::rename(&own, file));
            copied.expect("a test may write files");
        }
        flip_any(file, dice);
    }
    writes.wait(dice.index(20));
    // Each of these may meet the damage, and fail.
    read_checked(&victim.mariadb());
    if matches!(kind.0, Folder::NewState) || dice.chance(500_000) {
        let _ = victim.mariadb().run(SNAPSHOT);
    }
    let is_saved = try_backup(victim, folder, writes);

    assert!(victim.runs(), "the frontend ended; its log:\n{}", victim.log());
    victim.kill();
    victim.start();
    wait_whole_rows(victim, writes.count());
    is_saved
}

#[test]
fn wrong_bits_in_any_file_of_one_frontend_reach_no_client_no_backup_and_no_other_frontend() {
    let seed = std::env::var("FLIP_SEED").map_or(1, |seed| seed.parse().expect("it is a number"));
    let dice = Dice::new(seed);
    let dir = crate::folder();
    let mut cluster = Cluster::start_prepared(dir.path(), 3, Some(modules::KV), |_, frontend| {
        frontend.configure("log_retention_entries", 50);
    });
    let client = cluster.frontends[0].mariadb();
    put_old_rows(&client, OLD_ROWS);

    let mut kinds = KINDS;
    // The damage that a new snapshot could certify comes first, before any healing.
    dice.shuffle(&mut kinds[1..]);
    let mut restored_backups = 0;
    let results = write_during(&client, "SET query_timeout = 5; PUT w{} {}", |writes| {
        for (round, kind) in kinds.into_iter().enumerate() {
            let folder = dir.path().join(format!("restored{round}"));
            let victim = &mut cluster.frontends[VICTIM];
            restored_backups += usize::from(flip_and_go_on(victim, kind, &folder, &dice, writes));
            cluster.wait_whole();
        }
    });

    for frontend in &mut cluster.frontends {
        let rows = eventually("it serves its rows", || read_checked(&frontend.mariadb()));
        let lost: Vec<_> = results.iter().flatten().filter(|row| !rows.contains(row)).collect();
        assert!(lost.is_empty(), "acknowledged rows are missing: {lost:?}");
        assert!(frontend.runs());
    }
    cluster.assert_agreement(0);
    let healed: Vec<usize> = cluster.frontends.iter().map(healings).collect();
    assert!(healed[..VICTIM] == [0, 0] && healed[VICTIM] >= 4, "healings: {healed:?}");
    assert!(restored_backups > 0, "no backup has passed `verify`");
}
