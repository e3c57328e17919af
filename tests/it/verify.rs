//! `quorate verify` and `quorate replay` on the data directories of real frontends.

use std::path::{Path, PathBuf};
use std::process::Command;

use bytes::Bytes;
use quorate::storage::{RocksStateOptions, StateDirectories, StateStore};
use quorate::types::{Range, StateDigest};
use quorate_tests::files::{copy, files, flip, remove, snapshots};
use quorate_tests::{Cluster, Ended, Frontend, eventually, modules, run_program};
use serde_json::Value;

fn quorate(verb: &str, meta_dir: &Path, more: &[&str]) -> Ended {
    let meta_dir = meta_dir.display().to_string();
    run_program([&[verb, "--meta-dir", &meta_dir], more].concat())
}

fn verify(meta_dir: &Path, more: &[&str], code: i32, texts: &[&str]) -> String {
    quorate("verify", meta_dir, more).expect(code, texts)
}

/// Returns path, modification time and checksum of each file and folder in a folder.
fn contents(dir: &Path) -> String {
    let mut find = Command::new("find");
    find.arg(dir).args(["-printf", "%p %T@\n", "-type", "f", "-exec", "cksum", "{}", ";"]);
    Ended::of(&mut find).expect(0, &[])
}

/// A frontend with the module that misbehaves on request. It has run many kinds of statements, and
/// took a snapshot between them.
struct Prepared {
    frontend: Frontend,
    dir: tempfile::TempDir,
    /// The LSNs of the snapshot, of the statement `PUT traced 1; GET traced; EMIT t 1`, and of the
    /// last entry.
    snapshot: u64,
    traced: u64,
    last: u64,
}

impl Prepared {
    fn new(settings: &[(&str, u64)]) -> Self {
        let dir = crate::folder();
        let mut frontend = Frontend::new(&dir.path().join("fe"), None, Some(modules::FAULTY));
        settings.iter().for_each(|(key, value)| frontend.configure(key, value));
        frontend.start_and_wait();
        let client = frontend.mariadb();
        for number in 0..20 {
            client.ok(&format!("PUT k{number} {number}; EMIT t 2"));
        }
        client.ok("ALTER SYSTEM CREATE IMAGE");
        let snapshot = applied(&frontend);
        for statement in ["TRAP", "RECURSE", "ALLOCATE", "OVERSIZE", "FAIL 1234 no", "FILL 65"] {
            let is_own = statement.starts_with("FAIL");
            client.error(statement, if is_own { "ERROR 1234" } else { "nothing was changed" });
        }
        client.ok("FLOATS f");
        client.ok("HASH h");
        // `quorate sql` sends the text as one statement. MySQL clients would split it at each `;`.
        let statement = "PUT traced 1; GET traced; EMIT t 1";
        run_program(["sql", "--endpoints", &frontend.rpc(), statement]).expect(0, &[]);
        let traced = applied(&frontend);
        client.ok("DELETE k3");
        let last = applied(&frontend);
        Self { frontend, dir, snapshot, traced, last }
    }

    fn stopped() -> Self {
        let mut prepared = Self::new(&[]);
        prepared.frontend.stop();
        prepared
    }

    fn meta_dir(&self) -> PathBuf {
        self.frontend.meta_dir()
    }

    /// Returns a copy of the data directory that a test may damage.
    fn spoilt(&self, name: &str) -> PathBuf {
        let target = self.dir.path().join(name);
        copy(&self.meta_dir(), &target);
        target
    }
}

fn applied(frontend: &Frontend) -> u64 {
    frontend.mariadb().ok("SHOW FRONTENDS").position().0
}

/// Changes a row of a state directly.
fn change(meta_dir: &Path, key: &[u8], spoil: impl FnOnce(Option<Bytes>) -> Option<Bytes>) {
    let options = RocksStateOptions::with_block_cache(1 << 20);
    let state = StateDirectories::open(&meta_dir.join("state"), options).expect("the state opens");
    let value = state.view().get(key).expect("the state can be read");
    let row = (Bytes::copy_from_slice(key), spoil(value));
    state.commit([row].into()).and_then(|()| state.flush()).expect("the state can be written");
}

/// Returns the key of the row with the digest of an LSN.
fn digest_key(lsn: u64) -> Vec<u8> {
    let slot = u32::try_from(lsn % 4096).expect("the slot is below 4096");
    [&[6][..], &slot.to_be_bytes()].concat()
}

fn flip_last(value: Option<Bytes>) -> Option<Bytes> {
    let mut value = value.expect("the row exists").to_vec();
    *value.last_mut().expect("the row is not empty") ^= 1;
    Some(value.into())
}

#[test]
fn a_running_frontend_and_what_is_no_data_directory_are_refused() {
    let prepared = Prepared::new(&[]);
    verify(&prepared.meta_dir(), &[], 2, &["is in use: stop the frontend"]);
    quorate("replay", &prepared.meta_dir(), &["--lsn", "3"]).expect(2, &["in use"]);
    verify(prepared.dir.path(), &[], 2, &["is not a data directory"]);
    verify(&prepared.dir.path().join("absent"), &[], 2, &["is not a data directory"]);
    // The check has not disturbed the running frontend.
    prepared.frontend.mariadb().ok("PUT still here");
}

#[test]
fn all_digests_of_a_stopped_frontend_are_equal_on_every_engine_and_nothing_is_changed() {
    let prepared = Prepared::stopped();
    let (meta_dir, before) = (prepared.meta_dir(), contents(&prepared.meta_dir()));
    let (snapshot, last) = (prepared.snapshot, prepared.last);
    let base = format!("base: the snapshot at LSN {snapshot}, digest ");
    let replayed = format!("replayed LSN {} to {last}", snapshot + 1);
    let equal = format!("equal up to LSN {last}, digest ");
    let all = verify(&meta_dir, &[], 0, &[&base, &replayed, "rows of the state", &equal]);
    let digest = all.split("equal up to").nth(1).expect("the digest is shown").to_owned();
    // A replay from the first entry on, which includes the installation of another module.
    for engine in ["native", "unoptimised", "interpreter"] {
        let more = ["--from", "1", "--engine", engine];
        let said = ["base: the empty state", "replayed LSN 0 to", "rows of the state", &equal];
        let all = verify(&meta_dir, &more, 0, &said);
        assert!(all.ends_with(&digest), "{all}");
    }
    let to = prepared.traced.to_string();
    let part = format!("equal up to LSN {to}");
    let all = verify(&meta_dir, &["--to", &to], 0, &[&part]);
    assert!(!all.contains("rows of the state"), "{all}");
    verify(
        &meta_dir,
        &["--to", "999999"],
        2,
        &["LSN 999999 was not found", "applied part of the log ends"],
    );
    assert!(contents(&meta_dir) == before, "the directory was changed");
    let left = files(&meta_dir.with_file_name(""), "");
    let is_copy = |path: &PathBuf| path.to_string_lossy().contains("/.quorate");
    assert!(!left.iter().any(is_copy), "the check has left copies: {left:?}");
}

#[test]
fn the_first_digest_that_differs_is_named_with_both_outcomes() {
    let prepared = Prepared::stopped();
    let lsn = prepared.traced;
    let meta_dir = prepared.spoilt("digest");
    change(&meta_dir, &digest_key(lsn), flip_last);
    change(&meta_dir, &digest_key(lsn + 1), flip_last);
    let said = [
        format!("LSN {lsn} is the first entry that differs"),
        "digest stored".to_owned(),
        "outcome replayed  applied".to_owned(),
        "outcome stored".to_owned(),
    ];
    verify(&meta_dir, &[], 65, &said.each_ref().map(String::as_str));

    // Without the stored digest, the stored changes of the entry still show the difference.
    let meta_dir = prepared.spoilt("changes");
    change(&meta_dir, &digest_key(lsn), |_| None);
    let row = [&[0x0c, 1][..], &lsn.to_be_bytes(), &[0; 4]].concat();
    change(&meta_dir, &row, |row| {
        let mut row = row.expect("changes are recorded").to_vec();
        let at = row.windows(6).position(|bytes| bytes == b"traced").expect("the row has the key");
        row[at] = b'T';
        Some(row.into())
    });
    let said = [
        format!("LSN {lsn} is the first entry that differs"),
        "digest stored    not kept".to_owned(),
        "only stored: command 0: faulty put Traced = 1".to_owned(),
        "only replayed: command 0: faulty put traced = 1".to_owned(),
    ];
    verify(&meta_dir, &[], 65, &said.each_ref().map(String::as_str));

    // Changes a row of the state to a value that no entry of the log wrote.
    let meta_dir = prepared.spoilt("row");
    change(&meta_dir, b"\x10\x06faultyk7", |_| Some(Bytes::from_static(b"8")));
    let said = ["row faulty: k7 differs: stored \"8\", replayed \"7\"", "1 rows differ"];
    verify(&meta_dir, &[], 65, &said);
}

#[test]
fn what_is_damaged_is_told_and_the_next_base_is_used() {
    let mut prepared = Prepared::stopped();
    let meta_dir = prepared.spoilt("snapshot");
    let snapshot = snapshots(&meta_dir)[0].clone();
    let table = &files(&snapshot, ".sst")[0];
    // The state has a link to the same file, and must stay sound.
    let own = table.with_extension("copy");
    std::fs::copy(table, &own).and_then(|_| std::fs::rename(&own, table)).expect("it is replaced");
    flip(table, 1, 2);
    let said = ["damaged: the snapshot in", "base: the empty state", "equal up to LSN"];
    let verified = quorate("verify", &meta_dir, &[]);
    assert!(!verified.err.contains(".quorate-replay"), "the path of the copy: {}", verified.err);
    verified.expect(65, &said);

    let meta_dir = prepared.spoilt("log");
    let wal = files(&meta_dir.join("log/db"), ".log")[0].clone();
    flip(&wal, 1, 2);
    let place = meta_dir.join("log/db").display().to_string();
    verify(&meta_dir, &[], 65, &[&place, "has lost durable data"]);

    // Damages a table file of the log. Only the checksum of that file shows the damage.
    prepared.frontend.start_and_wait();
    prepared.frontend.kill();
    prepared.frontend.start_and_wait();
    prepared.frontend.stop();
    let meta_dir = prepared.spoilt("entry");
    flip(&files(&meta_dir.join("log/db"), ".sst")[0], 3, 4);
    verify(&meta_dir, &["--from", "1"], 65, &["damaged"]);

    let meta_dir = prepared.spoilt("state");
    flip(&files(&files(&meta_dir.join("state"), "gen-1")[0], "CURRENT")[0], 1, 2);
    verify(&meta_dir, &[], 65, &["is damaged"]);
}

#[test]
fn entries_before_the_base_are_not_called_equal() {
    let prepared = Prepared::stopped();
    let (meta_dir, to) = (prepared.meta_dir(), (prepared.snapshot - 5).to_string());
    let said = verify(&meta_dir, &["--to", &to], 4, &["was left out", "add --from"]);
    assert!(!said.contains("equal up to"), "{said}");
    verify(&meta_dir, &["--from", "1", "--to", &to], 0, &[&format!("equal up to LSN {to},")]);
}

#[test]
fn damage_is_found_in_each_snapshot_even_if_no_replay_needs_it() {
    let mut prepared = Prepared::new(&[]);
    let older = snapshots(&prepared.meta_dir()).remove(0);
    let aside = prepared.dir.path().join("aside");
    copy(&older, &aside);
    prepared.frontend.mariadb().ok("ALTER SYSTEM CREATE IMAGE; PUT after 1");
    prepared.frontend.stop();
    // A crash can leave the older snapshot beside the new one.
    if !older.exists() {
        copy(&aside, &older);
    }
    for at in 0..2 {
        let meta_dir = prepared.spoilt(&format!("snapshot-{at}"));
        let table = &files(&snapshots(&meta_dir)[at], ".sst")[0];
        let own = table.with_extension("copy");
        std::fs::copy(table, &own)
            .and_then(|_| std::fs::rename(&own, table))
            .expect("it is replaced");
        flip(table, 1, 2);
        verify(&meta_dir, &[], 65, &["damaged: the snapshot in"]);
        let path = meta_dir.display().to_string();
        run_program(["snapshot", "verify", &path]).expect(65, &["the snapshot in"]);
    }
}

#[test]
fn a_log_that_does_not_reach_back_is_a_clear_error() {
    let mut prepared = Prepared::new(&[("log_retention_entries", 1)]);
    eventually("the log is purged", || {
        prepared.frontend.log().contains("purging the log").then_some(())
    });
    prepared.frontend.stop();
    let meta_dir = prepared.meta_dir();
    let next = (prepared.snapshot + 1).to_string();
    let first = format!("the first LSN that can be replayed is {next}");
    verify(&meta_dir, &["--from", "5"], 2, &["LSN 5 cannot be replayed", "begins at", &first]);
    verify(&meta_dir, &["--from", &next], 0, &["equal up to"]);
    // Takes a snapshot of the final state, so that no entry follows the snapshot.
    prepared.frontend.start_and_wait();
    prepared.frontend.mariadb().ok("ALTER SYSTEM CREATE IMAGE");
    prepared.frontend.stop();
    verify(&meta_dir, &[], 0, &["base: the snapshot at LSN", "rows of the state", "equal up to"]);
    let without = prepared.spoilt("without");
    remove(&without.join("snapshots"));
    verify(&without, &[], 2, &["there is no usable snapshot before it"]);
}

/// The state of a killed frontend lacks the entries after its last flush.
#[test]
fn an_entry_that_only_the_log_knows_to_be_committed_is_not_called_uncertain() {
    let mut prepared = Prepared::stopped();
    let older = prepared.dir.path().join("older");
    copy(&prepared.meta_dir().join("state"), &older);
    prepared.frontend.start_and_wait();
    prepared.frontend.mariadb().ok("PUT late 1");
    let lsn = applied(&prepared.frontend).to_string();
    prepared.frontend.stop();
    let meta_dir = prepared.spoilt("killed");
    remove(&meta_dir.join("state"));
    copy(&older, &meta_dir.join("state"));
    let shown = format!("LSN {lsn}, term ");
    let out = quorate("replay", &meta_dir, &["--lsn", &lsn]).expect(0, &[&shown]);
    assert!(!out.contains("does not know"), "{out}");
}

#[test]
fn an_entry_is_shown_with_every_call_in_order() {
    let prepared = Prepared::stopped();
    let meta_dir = prepared.meta_dir();
    let lsn = prepared.traced.to_string();
    let out = quorate("replay", &meta_dir, &["--lsn", &lsn, "--trace"]).expect(0, &[]);
    let lines = [
        format!("LSN {lsn}, term "),
        "command 0: module, request ".to_owned(),
        "  apply: fuel ".to_owned(),
        "put(key \"traced\", value \"1\")".to_owned(),
        "get(key \"traced\") -> value \"1\"".to_owned(),
        "emit(topic \"t\", key \"0\", body \"body\")".to_owned(),
        "  outcome applied".to_owned(),
        "  event t \"0\" \"body\"".to_owned(),
        "put faulty: traced = \"1\"".to_owned(),
        "the digests are equal".to_owned(),
    ];
    let mut rest = &*out;
    for line in &lines {
        let at = rest.find(&**line).unwrap_or_else(|| panic!("'{line}' in order in: {out}"));
        rest = &rest[at..];
    }
    let brief = quorate("replay", &meta_dir, &["--lsn", &lsn]);
    assert!(brief.out.contains(", 4 calls to the host") && !brief.out.contains("put(key"));

    let json = quorate("replay", &meta_dir, &["--lsn", &lsn, "--trace", "--json"]);
    let entry: Value = serde_json::from_str(&json.out).expect("the output is JSON");
    assert_eq!((&entry["lsn"], &entry["equal"]), (&prepared.traced.into(), &true.into()));
    assert_eq!(entry["committed"], true);
    let command = &entry["commands"][0];
    assert_eq!(command["outcome"]["code"], "applied");
    let imports = command["calls"][0]["imports"].as_array().expect("the imports are a list");
    let names: Vec<_> = imports.iter().map(|import| &import["name"]).collect();
    assert_eq!(names, ["current", "put", "get", "emit"]);
    assert_eq!(imports[1]["asked"][0]["key"]["text"], "traced");
    let fuel = |value: &Value| value["fuel_at"].as_u64().expect("the fuel is a number");
    assert!(fuel(&imports[0]) < fuel(&imports[1]) && fuel(&imports[1]) < fuel(&imports[2]));
    assert_eq!(entry["digest"], entry["digest_stored"]);
    assert!(entry["digest"].as_str().is_some_and(|text| text.len() == 64));

    let texts = ["LSN 999999 was not found: the log ends with"];
    quorate("replay", &meta_dir, &["--lsn", "999999"]).expect(2, &texts);
}

#[test]
fn a_trap_is_explained_with_the_names_of_the_modules_functions() {
    let prepared = Prepared::stopped();
    let log = prepared.frontend.log();
    let line = log.lines().find(|line| line.contains("a command was ended")).unwrap_or_default();
    for part in ["faulty@1.0.0", "apply", "asked to trap", "script::run"] {
        assert!(line.contains(part), "'{part}' in: {line}");
    }
    let lsn = (prepared.snapshot + 1).to_string();
    let texts = ["rejected: aborted", "ended: panicked at", "script::run", "digests are equal"];
    quorate("replay", &prepared.meta_dir(), &["--lsn", &lsn, "--trace"]).expect(0, &texts);
    // The name appears in this frontend's log and in a replay only, not in stored data.
    let options = RocksStateOptions::with_block_cache(1 << 20);
    let copy = prepared.spoilt("read");
    let state = StateDirectories::open(&copy.join("state"), options).expect("the state opens");
    let range = Range { low: &[0], high: &[2], reverse: false };
    let outcomes = Range { low: &[5], high: &[0xff], reverse: false };
    for range in [range, outcomes] {
        let scan = state.view().scan(range, usize::MAX, usize::MAX).expect("the state can be read");
        let has = |value: &Bytes| value.windows(12).any(|bytes| bytes == b"script::run");
        assert!(scan.pairs.iter().all(|(_, value)| !has(value)));
    }
}

#[test]
fn hostile_statements_leave_three_frontends_alive_equal_and_verified() {
    let mut cluster = Cluster::start_with(3, Some(modules::FAULTY));
    let hostile = [
        ("TRAP", "aborted"),
        ("LOOP", "fuel"),
        ("ALLOCATE", "aborted"),
        ("RECURSE", "aborted"),
        ("OVERSIZE", "limit"),
        ("REPLY 1100000", "limit"),
        ("FILL 65", "limit"),
        ("EMIT t 1025", "limit"),
        ("EVALUATE TRAP", "aborted"),
        ("EVALUATE RECURSE", "aborted"),
        ("EVALUATE ALLOCATE", "aborted"),
        ("EVALUATE PUT a 1", "read-only"),
    ];
    for (number, (statement, said)) in hostile.iter().enumerate() {
        let client = cluster.frontends[number % 3].mariadb();
        client.error(statement, said);
        client.ok(&format!("PUT after{number} 1; FLOATS f; HASH h"));
    }
    cluster.frontends[2].kill();
    cluster.frontends[0].mariadb().ok("PUT while down");
    cluster.frontends[2].start_and_wait();
    let shown = cluster.assert_agreement(0);
    let (lsn, digest) = shown.position();
    let lsn = lsn.to_string();
    for frontend in &mut cluster.frontends {
        frontend.stop();
    }
    for (number, frontend) in cluster.frontends.iter().enumerate() {
        let engine = ["native", "unoptimised", "interpreter"][number];
        let more = ["--from", "1", "--to", &lsn, "--engine", engine];
        let all = verify(&frontend.meta_dir(), &more, 0, &["equal up to LSN"]);
        let said = all.lines().last().unwrap_or_default();
        let whole = said.rsplit(' ').next().unwrap_or_default();
        assert!(whole.starts_with(&digest), "{digest} in: {all}");
        assert_eq!(whole.len(), StateDigest::default().to_string().len());
    }
}
