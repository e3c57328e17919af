//! The cluster that release 0.2.3 has founded, at level 5.

use quorate::cluster::VERSION;
use quorate::types::Level;
use quorate_tests::eventually;

use super::{Fixture, Release};

const FIXTURE: Fixture = Fixture {
    commit: "81bc50a",
    home: "/tmp/quorate-release-81bc50a",
    edit_log_port: "62910",
    fields: "current-snapshot-id mark name quorate.merged-from table-uuid",
};
/// The archive with the data directory and the backup.
const ARCHIVE: &str = "81bc50a/data.tar.xz";

fn restored() -> Release {
    let mut release = Release::new(&FIXTURE);
    FIXTURE.unpack(ARCHIVE);
    release.restore_and_start(&format!("{}/backup.qbk", FIXTURE.home));
    release
}

/// Checks that the new level and catalog are in force, give the old answers, and can be replayed.
fn assert_upgraded(mut release: Release) {
    assert_eq!(release.level(), Level::NEWEST.to_string());
    let query = "SELECT Version FROM quorate.modules WHERE Name = 'catalog' AND State = 'ACTIVE'";
    eventually("the new catalog", || (release.sql("root", query) == [VERSION]).then_some(()));
    release.assert_answers(&["read", "write"]);
    release.frontend.kill();
    release.quorate(&["verify", "--meta-dir", &release.meta_dir()]).expect(0, &[]);
}

#[test]
fn the_data_directory_replays_to_its_digests_and_gives_its_answers() {
    let mut release = Release::with_archive(&FIXTURE, ARCHIVE);
    release.quorate(&["verify", "--meta-dir", &release.meta_dir()]).expect(0, &[]);
    release.frontend.start_and_wait();
    release.assert_answers(&["read", "write"]);
    assert_eq!(release.level(), "5");
}

#[test]
fn the_backup_is_restored_and_gives_its_answers() {
    restored().assert_answers(&["read", "backup", "write"]);
}

#[test]
fn the_answers_of_the_data_directory_stay_after_an_upgrade() {
    let mut release = Release::with_archive(&FIXTURE, ARCHIVE);
    release.frontend.start_and_wait();
    // This section ends with `quorate upgrade`.
    release.assert_answers(&["data"]);
    assert_upgraded(release);
}

#[test]
fn the_answers_of_the_backup_stay_after_an_upgrade() {
    let release = restored();
    release.quorate(&["upgrade", "--yes"]).expect(0, &[]);
    release.assert_answers(&["backup"]);
    assert_upgraded(release);
}
