//! The data of release df14fc4 is converted whole, and nothing else touches it.
//!
//! The README beside the fixtures describes them.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use quorate_tests::{Ended, Frontend, binary, eventually, files};
use tempfile::TempDir;

fn fixtures() -> PathBuf {
    xtask::workspace().join("tests/fixtures/df14fc4")
}

/// The unpacked fixtures, and a frontend whose data directory does not exist yet.
struct Old {
    frontend: Frontend,
    home: TempDir,
}

impl Old {
    fn new() -> Self {
        let home = crate::folder();
        fs::create_dir(home.path().join("old")).expect("a test may create folders");
        for archive in ["data.tar.xz", "format-1.tar.xz"] {
            let mut tar = Command::new("tar");
            tar.args(["--no-same-owner", "-xJf"]).arg(fixtures().join(archive));
            Ended::of(tar.current_dir(home.path().join("old"))).expect(0, &[]);
        }
        Self { frontend: Frontend::new(&home.path().join("new"), None, None), home }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().join("old").join(name)
    }

    /// Runs `quorate` in the folder of the old data, and checks that nothing changes there.
    fn quorate(&self, arguments: &[&str]) -> Ended {
        let before = contents(&self.path(""));
        let ended = Ended::of(Command::new(binary()).args(arguments).current_dir(self.path("")));
        assert!(before == contents(&self.path("")), "{arguments:?} has changed the old data");
        ended
    }

    fn meta_dir(&self) -> String {
        self.frontend.meta_dir().display().to_string()
    }

    fn convert(&self, arguments: &[&str]) -> Ended {
        let (meta_dir, port) = (self.meta_dir(), self.frontend.edit_log_port().to_string());
        let place = ["--meta-dir", &meta_dir, "--host", "127.0.0.1", "--edit-log-port", &port];
        self.quorate(&[&["convert"], arguments, &place].concat())
    }

    fn verify(&self) {
        self.quorate(&["verify", "--meta-dir", &self.meta_dir()]).expect(0, &[]);
    }

    /// Sends the statements of a section of `expected.txt`, and compares the answers.
    fn assert_answers(&self, section: &str) {
        let text = fs::read_to_string(fixtures().join("expected.txt")).expect("it can be read");
        let mut sections = text.split("## ");
        let section = sections.find_map(|it| it.strip_prefix(section)).expect("it is there");
        for request in section.split("\n> ").skip(1) {
            let (statement, expected) = request.split_once('\n').unwrap_or((request, ""));
            // The client that recorded the answers has escaped line breaks within values.
            let expected = expected.replace("\\n", "\n");
            let answer = self.frontend.mariadb().ok(statement).text.replace("\\n", "\n");
            let rows = answer.split_once('\n').map_or("", |(_, rows)| rows);
            assert_eq!(rows.trim_end(), expected.trim_end(), "{statement}");
        }
    }

    fn activate(&self, module: &str) {
        let client = self.frontend.mariadb();
        let statement = format!("ACTIVATE MODULE '{module}'");
        eventually("the module is active", || {
            let plan = client.ok(&format!("EXPLAIN {statement}")).text;
            let token = plan.lines().find_map(|line| line.strip_prefix("Token\t"))?;
            client.run(&format!("{statement} BREAKING '{token}'")).ok()
        });
    }

    fn assert_converts_whole(&mut self, source: &str) {
        self.convert(&[source]).expect(0, &["epoch 2", "up to LSN 64", "has no signature"]);
        self.verify();
        self.frontend.start_and_wait();
        self.assert_answers("catalog");
        let client = self.frontend.mariadb();
        let history = client.ok("SHOW MODULE HISTORY");
        assert_eq!(history.rows().len(), 6, "{}", history.text);
        for key in ["allow_colocated", "require_module_signatures"] {
            let setting = client.ok(&format!("ADMIN SHOW FRONTEND CONFIG LIKE '{key}'"));
            assert_eq!(setting.column("Value"), ["true"], "{key}");
        }
        client.error("ROLLBACK MODULE", "retired");

        // New partitions are checked against the converted ones.
        let add = "ALTER TABLE sales.orders ADD PARTITION p4 VALUES";
        client.error(&format!("{add} [('2026-12-31'), ('2028-01-01'))"), "intersected");
        client.ok(&format!("{add} LESS THAN ('2028-01-01')"));
        client.error("ALTER TABLE sales.Customers ADD PARTITION x VALUES IN ('fr')", "Multiple");
        client.ok("CREATE TABLE sales.fresh (a INT); DROP DATABASE Archive");

        client.ok("ADMIN SET FRONTEND CONFIG ('require_module_signatures' = 'false')");
        self.activate("kv@1.0.0");
        self.assert_answers("kv");
        client.ok("PUT after four");
        self.frontend.stop();
        self.verify();
    }
}

/// Returns the time of the last change and the content of everything in a folder.
fn contents(folder: &Path) -> BTreeMap<PathBuf, (SystemTime, Vec<u8>)> {
    let changed = |path: &Path| path.metadata().and_then(|it| it.modified()).expect("it exists");
    let mut found = BTreeMap::from([(folder.to_owned(), (changed(folder), Vec::new()))]);
    for path in files::files(folder, "") {
        if path.is_dir() {
            found.extend(contents(&path));
        } else {
            found.insert(path.clone(), (changed(&path), fs::read(&path).expect("it can be read")));
        }
    }
    found
}

#[test]
fn a_directory_whose_state_lags_is_converted_whole() {
    Old::new().assert_converts_whole("data");
}

#[test]
fn a_backup_is_converted_whole() {
    Old::new().assert_converts_whole("backup.qbk");
}

#[test]
fn a_backup_is_converted_up_to_an_lsn_and_another_frontend_joins() {
    let mut old = Old::new();
    old.convert(&["backup.qbk", "--lsn", "34"]).expect(0, &["up to LSN 34"]);
    old.frontend.start_and_wait();
    let helper = Some(old.frontend.address());
    let mut second = Frontend::new(&old.home.path().join("second"), helper, None);
    old.frontend.mariadb().ok(&format!("ALTER SYSTEM ADD FOLLOWER '{}'", second.address()));
    second.start_and_wait();
    assert_eq!(second.mariadb().ok("SHOW TABLES FROM gone").rows(), [["t"]]);
}

#[test]
fn the_layout_before_format_2_is_converted_with_a_warning_about_its_second_catalog() {
    let mut old = Old::new();
    old.convert(&["killed"]).expect(0, &["catalog@2.0.0 is not the catalog that came with"]);
    old.frontend.start_and_wait();
    let client = old.frontend.mariadb();
    assert_eq!(client.databases("db%").len(), 9);
    assert_eq!(client.ok("DESC shop.orders").column("Field"), ["id", "day", "total", "note"]);
}

#[test]
fn a_start_and_the_tools_change_nothing_and_name_the_command() {
    let mut old = Old::new();
    let advice = ["old release", "quorate convert"];
    for name in ["data", "stopped", "killed"] {
        old.quorate(&["verify", "--meta-dir", name]).expect(2, &advice);
        old.quorate(&["recover", "--meta-dir", name, "--yes"]).expect(2, &advice);
        old.quorate(&["replay", "--meta-dir", name, "--lsn", "20"]).expect(2, &advice);
        old.quorate(&["snapshot", "verify", name]).expect(2, &advice);

        let meta_dir = old.frontend.meta_dir();
        fs::rename(old.path(name), &meta_dir).expect("both are on one disk");
        let before = contents(&meta_dir);
        old.frontend.start();
        old.frontend.expect_end(2, &advice);
        assert!(before == contents(&meta_dir), "the start has changed {name}");
        assert!(!old.frontend.log().contains("empty"), "{}", old.frontend.log());
        files::remove(&meta_dir);
    }
    let meta_dir = old.meta_dir();
    let restore = ["snapshot", "restore", "backup.qbk", "--meta-dir", &meta_dir, "--host", "fe1"];
    old.quorate(&restore).expect(2, &advice);
    assert!(!old.frontend.meta_dir().exists());
}

#[test]
fn a_refused_conversion_leaves_no_directory() {
    let old = Old::new();
    let present = xtask::workspace().join("tests/fixtures/49c0d13/backup.qbk");
    old.convert(&[&present.to_string_lossy()]).expect(2, &["needs no conversion"]);
    old.convert(&["backup.qbk", "--lsn", "3"]).expect(2, &["LSN 34 to 64"]);
    old.convert(&["data", "--compare", "stopped"]).expect(2, &["stopped belongs to cluster"]);
    old.quorate(&["convert", "data", "--meta-dir", "data/new"]).expect(2, &["is within data"]);
    old.quorate(&["convert", "data", "--meta-dir", "stopped"]).expect(2, &["is not empty"]);
    files::flip(&old.path("backup.qbk"), 1, 2);
    old.convert(&["backup.qbk"]).expect(2, &["is damaged"]);
    files::flip(&files::files(&old.path("data/log/db"), ".log")[0], 1, 2);
    old.convert(&["data"]).expect(65, &["data", "damaged"]);
    assert!(!old.frontend.meta_dir().exists());
}
