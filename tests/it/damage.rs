//! Damaged files of a frontend are detected and their data is never served. A frontend that is
//! alone heals what it can, and else stops. The damage stands for a faulty disk, a bug or a mistake
//! of an operator.

mod bit_flips;
mod healing;

use std::fs;
use std::path::Path;

use quorate::storage::{Note, Notes};
use quorate::types::wall_clock_us;
use quorate_tests::files::{copy, files, flip, remove, snapshots, state_in};
use quorate_tests::{Cluster, Frontend, eventually, modules, run_program};
use serde_json::json;

/// Exit code of a frontend whose files are damaged.
const DAMAGE: i32 = 65;
/// Maximum number of healings in a day.
const HEALINGS_MAX: usize = 16;

/// Returns the number of healings in the log of a frontend.
fn healings(frontend: &Frontend) -> usize {
    frontend.log().matches("this frontend has healed").count()
}

/// Waits until a frontend has healed so often since its first start, without an end of its process.
pub fn wait_healed(frontend: &mut Frontend, count: usize) {
    eventually("the frontend has healed", || {
        assert!(frontend.runs(), "the frontend ended; its log:\n{}", frontend.log());
        (healings(frontend) >= count).then_some(())
    });
    frontend.wait_ready();
    assert_eq!(healings(frontend), count);
}

/// Makes a data directory look as if it had healed as often today as it may.
pub fn use_up_healings(meta: &Path) {
    note_healings(meta, HEALINGS_MAX, 0);
}

/// Makes a data directory look as if it had healed `total` times today, and `outvoted` of these
/// times from an outvoted state.
pub fn note_healings(meta: &Path, total: usize, outvoted: usize) {
    let times = |count: usize| vec![wall_clock_us(); count];
    let past =
        json!({"total": total, "times_us": times(total), "outvoted_times_us": times(outvoted)});
    let written = Notes::Folder(meta.to_owned()).set(Note::Healings, Some(past.to_string()));
    written.expect("a test may write files");
}

/// Returns the id of the frontend at a position, once all frontends have the same state.
pub fn node_id(cluster: &Cluster, at: usize) -> String {
    let shown = cluster.assert_agreement(at);
    shown.of_frontend(&cluster.frontends[at], "NodeId").expect("it is registered").to_owned()
}

/// A stopped frontend with some databases, and a copy of its data directory.
struct Prepared {
    frontend: Frontend,
    dir: tempfile::TempDir,
}

impl Prepared {
    fn new() -> Self {
        let dir = crate::folder();
        let mut frontend = Frontend::new(dir.path(), None, None);
        frontend.start_and_wait();
        for number in 0..9 {
            frontend.mariadb().ok(&format!("CREATE DATABASE d{number}"));
        }
        frontend.stop();
        copy(&frontend.meta_dir(), &dir.path().join("good"));
        Self { frontend, dir }
    }

    /// Stops the frontend and copies its data directory, to be restored later.
    fn keep(&mut self) {
        self.frontend.stop();
        remove(&self.dir.path().join("good"));
        copy(&self.frontend.meta_dir(), &self.dir.path().join("good"));
    }

    /// Restores the data directory.
    fn restore(&self) {
        remove(&self.frontend.meta_dir());
        copy(&self.dir.path().join("good"), &self.frontend.meta_dir());
    }

    /// Damages the data directory and checks that two starts end with an error that contains the
    /// texts `said`.
    fn refused(&mut self, damage: impl FnOnce(&Path), said: &[&str]) {
        self.restore();
        damage(&self.frontend.meta_dir());
        for _ in 0..2 {
            self.frontend.start();
            self.frontend.expect_end(DAMAGE, said);
        }
    }

    /// Damages the data directory and checks that a start heals it.
    fn healed(&mut self, damage: impl FnOnce(&Path)) {
        self.restore();
        damage(&self.frontend.meta_dir());
        let count = healings(&self.frontend) + 1;
        self.frontend.start();
        wait_healed(&mut self.frontend, count);
        assert_eq!(self.frontend.mariadb().databases("d_").len(), 9);
        self.frontend.stop();
    }

    /// Checks that the frontend starts with all its data.
    fn whole(&mut self) {
        self.frontend.start_and_wait();
        assert_eq!(self.frontend.mariadb().databases("d_").len(), 9);
        self.frontend.mariadb().ok("CREATE DATABASE later; DROP DATABASE later");
    }
}

#[test]
fn a_damaged_identity_or_format_is_refused_by_name() {
    let mut prepared = Prepared::new();
    for name in ["identity", "format"] {
        let path = prepared.frontend.meta_dir().join(name).display().to_string();
        prepared
            .refused(|meta| flip(&meta.join(name), 1, 3), &[&path, "is damaged", "intact copy"]);
    }
    prepared.restore();
    prepared.whole();
}

#[test]
fn a_log_without_the_name_of_its_manifest_keeps_its_files_through_each_start() {
    let mut prepared = Prepared::new();
    let current = prepared.frontend.meta_dir().join("log/db/CURRENT");
    let content = fs::read(&current).expect("the log has the file");
    let lose = |_: &Path| fs::remove_file(&current).expect("a test may remove files");
    prepared.refused(lose, &["log/db/CURRENT", "it is missing"]);

    fs::write(current, content).expect("a test may write files");
    prepared.whole();
}

#[test]
fn a_log_that_lost_what_was_durable_is_refused() {
    let mut prepared = Prepared::new();
    let meta = prepared.frontend.meta_dir();
    let log = meta.join("log/db").display().to_string();
    let said = [log.as_str(), "has lost durable data", "DROP FOLLOWER"];
    let newest_wal = |meta: &Path| files(&meta.join("log/db"), ".log")[0].clone();
    prepared.refused(|meta| flip(&newest_wal(meta), 1, 2), &said);
    prepared.refused(|meta| flip(&newest_wal(meta), 99, 100), &said);
    prepared.refused(|meta| fs::remove_file(newest_wal(meta)).expect("the WAL exists"), &said);
    prepared.refused(|meta| remove(&meta.join("log/db")), &said);

    // The log directory is replaced by an older copy. The fence is outside of it.
    prepared.restore();
    let earlier = prepared.dir.path().join("earlier");
    copy(&meta.join("log"), &earlier);
    prepared.whole();
    prepared.keep();
    prepared.refused(
        |meta| {
            remove(&meta.join("log"));
            copy(&earlier, &meta.join("log"));
        },
        &said,
    );
    prepared.restore();
    prepared.whole();
}

/// The founder knows no other frontend once its state is gone, so nobody can object to its start.
#[test]
fn a_founder_that_lost_its_log_does_not_found_the_cluster_again() {
    let mut prepared = Prepared::new();
    let remove_all = |meta: &Path| {
        ["log", "state", "snapshots"].iter().for_each(|name| remove(&meta.join(name)));
    };
    let lost = ["has lost durable data", "DROP FOLLOWER"];
    prepared.refused(|meta| remove(&meta.join("log")), &lost);
    prepared.refused(remove_all, &lost);

    let remove_fence = |meta: &Path| fs::remove_file(meta.join("fence")).expect("the file exists");
    let log = prepared.frontend.meta_dir().join("log").display().to_string();
    let empty = [log.as_str(), "is empty", "drop the frontend from the cluster"];
    prepared.refused(
        |meta| {
            remove(&meta.join("log"));
            remove_fence(meta);
        },
        &empty,
    );
    prepared.refused(
        |meta| {
            remove_all(meta);
            remove_fence(meta);
        },
        &empty,
    );
    prepared.restore();
    prepared.whole();
}

#[test]
fn a_damaged_fence_is_refused_and_a_torn_one_is_not() {
    let mut prepared = Prepared::new();
    let path = prepared.frontend.meta_dir().join("fence").display().to_string();
    let both = |meta: &Path| {
        let file = meta.join("fence");
        let mut bytes = fs::read(&file).expect("the fence can be read");
        assert!(bytes.len() > 4096, "both slots were written");
        bytes[8] ^= 1;
        bytes[4096 + 8] ^= 1;
        fs::write(file, bytes).expect("the fence can be written");
    };
    prepared.refused(both, &[&path, "is damaged", "remove"]);
    for slot in 0..2 {
        prepared.restore();
        let file = prepared.frontend.meta_dir().join("fence");
        let mut bytes = fs::read(&file).expect("the fence can be read");
        bytes[4096 * slot + 8] ^= 1;
        fs::write(file, bytes).expect("the fence can be written");
        prepared.whole();
        prepared.frontend.stop();
    }
}

#[test]
fn a_damaged_state_is_made_anew_from_the_log() {
    let mut prepared = Prepared::new();
    let meta = prepared.frontend.meta_dir();
    prepared.healed(damage_state);
    prepared.healed(|meta| flip(&state_in(meta).join("CURRENT"), 1, 2));
    prepared.healed(|meta| {
        let written = fs::write(state_in(meta).join("CURRENT"), "MANIFEST-900000\n");
        written.expect("a test may write files");
    });
    let manifest = |meta: &Path| {
        let current = fs::read_to_string(state_in(meta).join("CURRENT")).expect("the file exists");
        state_in(meta).join(current.trim())
    };
    prepared.healed(|meta| flip(&manifest(meta), 1, 3));
    // The error message of a tool tells the user to remove this directory.
    prepared.restore();
    remove(&state_in(&meta));
    let [made_anew, kept] = [false, true].map(|restores| {
        if restores {
            prepared.restore();
        }
        prepared.frontend.start_and_wait();
        // A linearizable read waits for the first entry of the new leader's term.
        let read = "SET read_consistency = 'linearizable'; SHOW DATABASES";
        prepared.frontend.mariadb().ok(read);
        let position = prepared.frontend.mariadb().ok("SHOW FRONTENDS").position();
        prepared.frontend.kill();
        position
    });
    assert_eq!(made_anew, kept);
    prepared.whole();
}

/// Flips a bit in the table file of the state that contains the module, which every start reads. A
/// snapshot shares the file by a hard link.
fn damage_state(meta: &Path) {
    flip(&files(&state_in(meta), ".sst")[0], 1, 2);
}

#[test]
fn a_state_whose_damage_is_in_its_snapshot_too_is_made_anew_from_the_log() {
    let mut prepared = Prepared::new();
    prepared.frontend.start_and_wait();
    prepared.frontend.mariadb().ok("ALTER SYSTEM CREATE IMAGE");
    prepared.keep();
    prepared.healed(damage_state);
}

#[test]
fn a_frontend_that_has_healed_too_often_stops_until_it_is_allowed_more() {
    let mut prepared = Prepared::new();
    let damage = |meta: &Path| {
        damage_state(meta);
        use_up_healings(meta);
    };
    prepared.refused(damage, &["is damaged", "16 times", "delete the file 'healings'"]);

    fs::remove_file(prepared.frontend.meta_dir().join("healings")).expect("the file exists");
    prepared.frontend.start();
    wait_healed(&mut prepared.frontend, 1);
}

#[test]
fn a_state_that_neither_snapshot_nor_log_can_make_anew_is_taken_from_a_backup() {
    let mut prepared = Prepared::new();
    prepared.frontend.configure("log_retention_entries", 0);
    prepared.frontend.start_and_wait();
    prepared.frontend.mariadb().ok("ALTER SYSTEM CREATE IMAGE");
    eventually("the log is purged", || {
        (prepared.frontend.metric("quorate_purged_lsn")? > 0.0).then_some(())
    });
    let backup = prepared.dir.path().join("backup").display().to_string();
    let server = prepared.frontend.rpc();
    run_program(["snapshot", "save", &backup, "--endpoints", &server]).expect(0, &[]);
    prepared.keep();

    let meta = prepared.frontend.meta_dir();
    let directory = meta.display().to_string();
    let rebuild = ["cluster", "rebuild", "--meta-dir", &directory];
    let from_backup = [&rebuild[..], &["--from", &backup]].concat();
    run_program(from_backup.clone()).expect(2, &["is not quarantined"]);
    prepared.refused(damage_state, &["is damaged", "cannot heal", "cluster rebuild"]);
    run_program(rebuild).expect(2, &["--from FILE"]);
    run_program(from_backup.clone()).expect(0, &[]);
    prepared.whole();

    prepared.frontend.stop();
    let remove_state = |meta: &Path| {
        remove(&state_in(meta));
        for snapshot in &snapshots(meta) {
            flip(&files(snapshot, ".sst")[0], 1, 2);
        }
    };
    prepared.refused(remove_state, &["cannot be rebuilt", "cluster rebuild", &directory]);
    run_program(from_backup).expect(0, &[]);
    prepared.whole();
}

#[test]
fn a_damaged_entry_ends_the_frontend_that_has_to_send_it() {
    let mut cluster = Cluster::start_with(1, Some(modules::KV));
    let client = cluster.frontends[0].mariadb();
    let value = "v".repeat(2000);
    for number in 0..200 {
        client.ok(&format!("PUT k{number} {value}"));
    }
    // The recovery of the WAL ends with a flush to a table file, so that no entry remains in
    // memory. After an orderly stop, the next start applies no entries, which would read them.
    cluster.frontends[0].stop();
    cluster.frontends[0].start_and_wait();
    let log = cluster.frontends[0].meta_dir().join("log/db");
    flip(&files(&log, ".sst")[0], 3, 4);

    cluster.add();
    let log = log.display().to_string();
    cluster.frontends[0].expect_end(DAMAGE, &[&log, "damaged", "DROP FOLLOWER"]);
}
