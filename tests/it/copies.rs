//! Copies of one cluster, from a backup or from the image of a machine, do not serve side by side
//! unnoticed.

use std::path::{Path, PathBuf};

use quorate_tests::files::copy;
use quorate_tests::{Cluster, Ended, Frontend, eventually, modules, run_program};

use crate::backup::restore;
use crate::causes::wait_problem;

const USAGE: i32 = 2;
const DEGRADED: i32 = 4;
const EXPELLED: i32 = 66;

fn status(frontends: &[&Frontend]) -> Ended {
    let endpoints: Vec<_> = frontends.iter().map(|frontend| frontend.rpc()).collect();
    run_program(["status", "--endpoints", &endpoints.join(",")])
}

fn save(frontend: &Frontend, file: PathBuf) -> PathBuf {
    run_program(["backup", "save", &file.to_string_lossy(), "--endpoints", &frontend.rpc()])
        .expect(0, &[]);
    file
}

fn restored(backup: &Path, dir: &Path, helper: Option<&Frontend>) -> Frontend {
    let frontend = Frontend::new(dir, helper.map(Frontend::address), None);
    restore(backup, &frontend, &[]);
    frontend
}

#[test]
fn restores_that_started_before_their_helper_stop_when_it_answers_and_keep_their_data() {
    let (dir, cluster) = (crate::folder(), Cluster::start_with(1, Some(modules::KV)));
    let original = &cluster.frontends[0];
    let backup = save(original, dir.path().join("first.qbk"));
    // A restore of a later LSN gives its frontend another id.
    for number in 0..20 {
        original.mariadb().ok(&format!("CREATE USER u{number}"));
    }
    let later_backup = save(original, dir.path().join("later.qbk"));
    let mut helper = restored(&backup, &dir.path().join("helper"), None);
    let mut twin = restored(&backup, &dir.path().join("twin"), Some(&helper));
    let mut later = restored(&later_backup, &dir.path().join("later"), Some(&helper));
    twin.start_and_wait();
    later.start_and_wait();
    twin.mariadb().ok("CREATE USER meanwhile");

    status(&[&twin, &later]).expect(DEGRADED, &["are not one cluster"]);
    status(&[&twin, original]).expect(DEGRADED, &["are not one cluster"]);
    eventually("one endpoint alone is healthy", || {
        (status(&[&twin]).code == Some(0)).then_some(())
    });
    status(&[&twin, &helper]).expect(0, &["an endpoint was not checked"]);

    helper.start_and_wait();
    let runs = format!("already runs at {}", helper.address());
    twin.expect_end(USAGE, &[&runs, "Nothing was deleted"]);
    later.expect_end(USAGE, &[&runs]);
    status(&[&helper]).expect(0, &["healthy"]);

    helper.stop();
    twin.start_and_wait();
    twin.mariadb().ok("DROP USER meanwhile");
}

#[test]
fn a_lone_frontend_stops_when_its_helper_comes_back_with_a_restore_of_it() {
    let (dir, mut cluster) = (crate::folder(), Cluster::start_with(1, Some(modules::KV)));
    let original = &mut cluster.frontends[0];
    let backup = save(original, dir.path().join("backup.qbk"));
    let mut helper = restored(&backup, &dir.path().join("helper"), None);
    original.stop();
    original.helper = Some(helper.address());
    original.start_and_wait();

    helper.start_and_wait();
    original.expect_end(EXPELLED, &["has epoch 2 now"]);
}

#[test]
fn an_image_without_a_helper_reports_its_original_and_both_go_on() {
    let (dir, mut cluster) = (crate::folder(), Cluster::start_with(1, Some(modules::KV)));
    let original = &mut cluster.frontends[0];
    original.stop();
    let mut image = Frontend::new(dir.path(), None, None);
    copy(&original.meta_dir(), &image.meta_dir());
    image.start_and_wait();
    original.start_and_wait();

    let runs = format!("a copy of this cluster runs at {}", original.address());
    wait_problem(&image, &image, "foreign_helper", &runs);
    status(&[&image, original]).expect(DEGRADED, &["are not one cluster"]);

    original.stop();
    eventually("the image is healthy", || (status(&[&image]).code == Some(0)).then_some(()));
}

#[test]
fn a_helper_that_comes_back_in_another_cluster_is_reported() {
    let (dir, mut cluster) = (crate::folder(), Cluster::start_with(1, Some(modules::KV)));
    let frontend = &mut cluster.frontends[0];
    let mut stranger = Frontend::new(dir.path(), None, Some(modules::KV));
    frontend.stop();
    frontend.helper = Some(stranger.address());
    frontend.start_and_wait();

    stranger.start_and_wait();
    wait_problem(frontend, frontend, "foreign_helper", "belongs to another cluster");
}
