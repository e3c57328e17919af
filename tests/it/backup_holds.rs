//! Backups, restores and take-overs lose no row, although maintenance deletes files.

use std::fs;
use std::path::PathBuf;

use quorate_tests::lake::{self, Python};
use quorate_tests::{Cluster, Ended, Frontend, Mariadb, eventually};
use quorate_wire::{Description, Reply, StatementKind};
use tempfile::TempDir;

use crate::backup_places::{restoring, script};
use crate::backup_schedule::{saved, set};
use crate::cleanup::core_module_as;

const UNHELD: &str = "maintenance keeps no files for this backup";
const WAITING: &str = "takes no scheduled backup until";

/// A cluster of one frontend, and a folder for its warehouse, its backups and its successors.
struct Site {
    cluster: Cluster,
    dir: TempDir,
}

impl Site {
    /// Starts a cluster whose table `lake.shop.orders` has the row 1. All ages are short.
    fn start() -> Self {
        let site = Self { cluster: Cluster::start(1), dir: crate::folder() };
        lake::create(&site.cluster, &site.dir.path().join("lake"));
        site.sql().ok("ALTER CATALOG lake SET ('maintenance.min-file-age' = '1s', \
             'maintenance.longest-write' = '1s', 'history.expire.max-snapshot-age-ms' = '1'); \
             CREATE DATABASE lake.shop; CREATE TABLE lake.shop.orders (id BIGINT, total DOUBLE)");
        assert_eq!(site.orders(&["+1"]), "1");
        site
    }

    /// Starts a cluster whose module lists these statements, and has this body of `evaluate`.
    fn with_module(statements: &[&str], evaluate: &str) -> Self {
        let (dir, mut description) = (crate::folder(), Description::new("keeper", "1.0.0", 1));
        description.statements = statements.iter().copied().map(StatementKind::writes).collect();
        let [core, file] =
            ["core.wasm", "keeper.wasm"].map(|name| dir.path().join(name).display().to_string());
        let bytes = core_module_as(&description, "", "", evaluate, &Reply::done());
        fs::write(&core, bytes).expect("a test may write files");
        quorate_tests::run_program(["module", "pack", &core, "--out", &file]).expect(0, &[]);
        Self { cluster: Cluster::start_with(1, Some(&file)), dir }
    }

    fn frontend(&self) -> &Frontend {
        &self.cluster.frontends[0]
    }

    fn sql(&self) -> Mariadb {
        self.frontend().mariadb()
    }

    fn url(&self, name: &str) -> String {
        format!("file://{}/{name}", self.dir.path().display())
    }

    fn quorate(&self, words: &str) -> Ended {
        Ended::of(script(self.frontend(), &[], &format!("$Q {words}")).current_dir(self.dir.path()))
    }

    /// Runs steps of `orders.py`, and returns the ids in the table.
    fn orders(&self, steps: &[&str]) -> String {
        Python::of(&self.cluster).run("orders.py", steps).trim().to_owned()
    }

    /// Sets the folder for scheduled backups, and returns the first one there.
    fn schedule(&self, folder: &str) -> String {
        let url = self.url(folder);
        self.sql().ok(&set("backup_location", &url));
        eventually("a backup is taken", || {
            saved(self.frontend()).pop().filter(|file| file.starts_with(&url))
        })
    }

    /// Returns the number of backups that have a hold.
    fn held(&self) -> usize {
        self.sql().ok("SELECT * FROM quorate.holds WHERE Kind = 'BACKUP'").rows().len()
    }

    fn data(&self) -> PathBuf {
        let found = self.sql().ok("SELECT * FROM quorate.warehouse_tables");
        PathBuf::from(found.column("Location")[0].trim_start_matches("file://")).join("data")
    }

    /// Expires and cleans until a file is gone.
    fn maintain_until(&self, mut is_gone: impl FnMut() -> bool) {
        eventually("maintenance deletes the file", || {
            self.sql().ok("ALTER TABLE lake.shop.orders EXECUTE expire_snapshots()");
            // A clean that keeps something in doubt reports a failure.
            let _ = self.sql().run("ALTER TABLE lake.shop.orders EXECUTE remove_orphan_files()");
            is_gone().then_some(())
        });
    }

    /// Runs maintenance until all that is garbage now is old enough to go.
    fn maintain(&self) {
        for name in ["before-expiry", "after-expiry"] {
            // A take-over also holds the orphans of the seconds after it, so each round adds one.
            let mut orphans = Vec::new();
            self.maintain_until(|| {
                let orphan = self.data().join(format!("{name}-{}.parquet", orphans.len()));
                fs::write(&orphan, "x").expect("a test may write files");
                orphans.push(orphan);
                orphans.iter().any(|orphan| !orphan.exists())
            });
        }
    }

    /// Loses the cluster, and continues with one from a backup. Its `fe.conf` has a schedule.
    fn restore(&mut self, name: &str, backup: &str) {
        self.cluster.frontends[0].kill();
        let mut next = Frontend::new(&self.dir.path().join(name), None, None);
        self.quorate(&format!("snapshot restore {backup} {}", restoring(&next))).expect(0, &[]);
        next.configure("backup_location", self.url("saved"));
        next.start_and_wait();
        self.cluster.frontends[0] = next;
    }

    /// Takes the warehouse over, and returns the warnings.
    fn take_over(&self) -> Result<String, String> {
        let statement =
            format!("ALTER SYSTEM TAKE OVER WAREHOUSE '{}/'; SHOW WARNINGS", self.url("lake"));
        self.sql().run(&statement).map(|shown| shown.text)
    }

    /// Registers the file that a check names.
    fn register_newer(&self) {
        let found = self.quorate("lake check lake --json");
        assert_eq!(found.code, Some(1), "{}{}", found.out, found.err);
        let finding: serde_json::Value = serde_json::from_str(&found.out).expect("one finding");
        assert_eq!(finding["kind"], "newer");
        let file = finding["file"].as_str().expect("it names a file");
        let rest = self.quorate(&format!("lake register lake shop orders '{file}' --replace"));
        rest.expect(0, &[]);
    }
}

#[test]
fn the_files_of_a_scheduled_backup_stay_until_a_full_series_has_replaced_it() {
    let mut site = Site::start();
    let first = quorate_tests::files::files(&site.data(), ".parquet").remove(0);
    let backup = site.schedule("earlier");
    assert_eq!(site.orders(&["=2"]), "2");
    site.schedule("saved");
    site.maintain();
    assert!(first.exists());
    site.restore("second", &backup);
    assert_eq!(site.orders(&[]), "1");

    site.take_over().expect("the folder is taken over");
    site.sql().ok(&format!("RELEASE WAREHOUSE '{}'", site.url("lake")));
    assert_eq!(site.orders(&["=3"]), "3");
    site.sql().ok(&format!("{}; {}", set("backup_keep", 2), set("backup_interval_seconds", 1)));
    site.maintain_until(|| !first.exists());
    eventually("only kept backups have holds", || (site.held() == 2).then_some(()));
}

#[test]
fn a_saved_backup_is_held_by_default_and_ends_at_its_hold_while_others_write() {
    let mut site = Site::start();
    site.quorate("snapshot save plain.qbk --hold 0s").expect(0, &[UNHELD]);
    site.quorate("snapshot save stale.qbk --stale").expect(0, &[UNHELD]);
    site.quorate("snapshot save absent/held.qbk --hold 30d").expect(2, &["cannot write"]);
    assert_eq!(site.held(), 0);
    let (client, (done, until)) = (site.sql(), std::sync::mpsc::channel::<()>());
    let writer = std::thread::spawn(move || {
        while until.try_recv() == Err(std::sync::mpsc::TryRecvError::Empty) {
            client.ok(&"CREATE DATABASE busy; DROP DATABASE busy FORCE;".repeat(20));
        }
    });
    let held = site.quorate("snapshot save held.qbk");
    drop(done);
    writer.join().expect("all writes succeed");
    let lsn: u64 =
        held.err.trim().rsplit(' ').next().and_then(|lsn| lsn.parse().ok()).expect(&held.err);
    held.expect(0, &[&format!("to {lsn} can be restored")]);

    assert_eq!(site.orders(&["=2"]), "2");
    site.maintain();
    site.restore("second", "held.qbk");
    assert_eq!(site.orders(&[]), "1");
    let earlier =
        format!("snapshot restore held.qbk --lsn {} --meta-dir third --host 127.0.0.1", lsn - 1);
    site.quorate(&earlier).expect(0, &["maintenance keeps no files for LSN"]);
}

#[test]
fn a_check_just_after_a_take_over_names_the_youngest_commit() {
    let mut site = Site::start();
    let backup = site.schedule("saved");
    assert_eq!(site.orders(&["+2", "+3"]), "1 2 3");
    site.restore("second", &backup);
    let warnings = [site.take_over(), site.take_over()];
    site.register_newer();
    assert_eq!(site.orders(&[]), "1 2 3");
    site.quorate("lake check lake").expect(0, &[]);
    let advises = warnings.map(|text| text.map(|text| text.contains("quorate lake check")));
    assert_eq!(advises, [Ok(true), Ok(false)]);
}

#[test]
fn a_commit_after_a_take_over_neither_hides_nor_dooms_those_of_the_old_cluster() {
    let mut site = Site::start();
    let backup = site.schedule("saved");
    assert_eq!(site.orders(&["+2", "+3"]), "1 2 3");
    site.restore("second", &backup);
    site.take_over().expect("the folder is taken over");
    assert_eq!(site.orders(&["+4", "+5", "+6"]), "1 4 5 6");
    site.maintain();
    site.register_newer();
    assert_eq!(site.orders(&[]), "1 2 3");
}

#[test]
fn a_second_restore_of_a_backup_does_not_own_what_the_first_has_taken_over() {
    let mut site = Site::start();
    let backup = site.schedule("saved");
    site.restore("first", &backup);
    site.take_over().expect("the folder is taken over");
    assert_eq!(site.orders(&["+2"]), "1 2");

    site.restore("twin", &backup);
    let written = site.sql().run("CREATE TABLE lake.shop.more (id BIGINT)").map(drop);
    let refusal = written.expect_err("the first one owns the folder");
    assert!(refusal.contains("TAKE OVER WAREHOUSE"), "{refusal}");
    let clean = site.quorate("lake clean lake");
    assert!(clean.err.contains("TAKE OVER WAREHOUSE"), "{}{}", clean.out, clean.err);

    site.take_over().expect("the folder is taken over");
    let held = site.sql().ok("SELECT * FROM quorate.holds WHERE Kind = 'TAKE-OVER'");
    assert_eq!(held.column("Catalog"), ["lake"]);
    site.maintain();
    site.register_newer();
    assert_eq!(site.orders(&[]), "1 2");
}

#[test]
fn a_take_over_holds_the_warehouses_below_the_marked_folder() {
    let mut site = Site { cluster: Cluster::start(1), dir: crate::folder() };
    lake::create(&site.cluster, &site.dir.path().join("lake"));
    site.sql().ok("DROP CATALOG lake");
    lake::create(&site.cluster, &site.dir.path().join("lake/inner"));
    let backup = site.schedule("saved");
    site.restore("second", &backup);
    site.take_over().expect("the folder is taken over");
    let held = site.sql().ok("SELECT * FROM quorate.holds WHERE Kind = 'TAKE-OVER'");
    assert_eq!(held.column("Catalog"), ["lake"]);
}

#[test]
fn a_drill_takes_no_backup_and_a_restore_asks_after_one_from_an_older_backup() {
    let mut site = Site::start();
    site.quorate("snapshot save old.qbk").expect(0, &[]);
    assert_eq!(site.orders(&["+2"]), "1 2");
    site.schedule("saved");
    site.restore("drill", "old.qbk");
    eventually("the schedule is due", || {
        assert_eq!(saved(site.frontend()), [""; 0]);
        site.frontend().log().contains(WAITING).then_some(())
    });
    site.sql().ok(&set("backup_keep", 9));
    assert!(site.sql().ok("SHOW PROC '/backups'").column("Error")[0].contains(WAITING));
    assert!(site.quorate("status --json").out.contains(WAITING));

    site.restore("real", "saved");
    assert_eq!(site.orders(&[]), "1 2");
    site.take_over().expect("the folder is taken over");
    let real = eventually("backups go on", || saved(site.frontend()).pop());
    let again = |name: &str| format!("snapshot restore saved --meta-dir {name} --host 127.0.0.1");
    site.quorate(&again("continued")).expect(0, &["as epoch 3"]);

    site.restore("mistake", "old.qbk");
    let mistake = site.schedule("saved");
    let both = [&real, &mistake].map(|url| url.rsplit('/').next().unwrap_or_default());
    site.quorate(&again("refused")).expect(2, &["did not begin from the last", both[0], both[1]]);
    assert!(!site.dir.path().join("refused").exists());
}

#[test]
fn a_backup_is_taken_although_its_hold_fails_and_a_warehouse_is_not() {
    let site = Site::with_module(&["HOLD BACKUP ..", "HOLD WAREHOUSE url"], "unreachable");
    site.schedule("saved");
    let shown = site.sql().ok("SHOW PROC '/backups'");
    assert!(shown.column("Warning")[0].contains("HOLD BACKUP has failed"), "{}", shown.text);
    assert!(site.quorate("status --json").out.contains(UNHELD));
    site.quorate("snapshot save held.qbk --hold 1h").expect(1, &[UNHELD, "can be restored"]);
    site.quorate("snapshot verify held.qbk").expect(0, &[]);
    site.quorate("snapshot save plain.qbk").expect(0, &[UNHELD, "can be restored"]);
    let refusal = site.take_over().expect_err("the module traps");
    assert!(refusal.contains("Nothing was taken over"), "{refusal}");
    assert!(!site.dir.path().join("lake").exists());
}

#[test]
fn a_module_that_cannot_hold_a_warehouse_is_paused() {
    // Answers only a text with the length of the statement.
    let evaluate = "(if (i32.ne (local.get 6) (i32.const 17)) (then unreachable)) i32.const 352";
    let site = Site::with_module(&["PAUSE MAINTENANCE"], evaluate);
    let warnings = site.take_over().expect("the folder is taken over");
    assert!(warnings.contains("RESUME MAINTENANCE"), "{warnings}");
}
