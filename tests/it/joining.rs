//! A frontend accepts or refuses the helper (`--helper`) that its first or a later start names.

use std::fs;
use std::process::Stdio;

use quorate_tests::files::remove;
use quorate_tests::{Daemon, eventually, run_program};

/// Starts a helper, and prepares a second frontend that can join through it.
fn helper_and_second(dir: &std::path::Path) -> [Daemon; 2] {
    let [helper, second] = ["fe1", "fe2"].map(|name| Daemon::new(&dir.join(name)));
    helper.started(&[]);
    [helper, second]
}

#[test]
fn a_helper_that_cannot_be_one_is_refused_and_nothing_is_left_behind() {
    let dir = crate::folder();
    let [first, second] = helper_and_second(dir.path());
    for (helper, text) in [
        ("fe1", "helper's format seems was wrong [fe1], eg. host:port,host:port"),
        (&second.address(), "Do not specify the helper node to FE itself."),
    ] {
        second.start(&["--helper", helper]).expect(2, &[text]);
    }
    let clients = [first.query_port(), first.http_port()].map(|port| format!("127.0.0.1:{port}"));
    for helper in clients.into_iter().chain([first.rpc()]) {
        let text = format!("helper {helper} answers, but not as a frontend does");
        second.start(&["--helper", &helper]).expect(2, &[&text]);
    }
    assert!(!second.meta_dir().exists());
}

#[test]
fn a_start_before_its_registration_waits_says_so_and_goes_on_after_it() {
    let dir = crate::folder();
    let [first, second] = helper_and_second(dir.path());
    let add = format!("ALTER SYSTEM ADD FOLLOWER \"{}\"", second.address());
    std::thread::scope(|scope| {
        let starting = scope.spawn(|| second.start(&["--helper", &first.address()]));
        eventually("the log has the missing statement", || {
            second.log().contains(&add).then_some(())
        });
        first.mariadb().ok(&add);
        starting.join().expect("the starting thread does not panic").expect(0, &[&add]);
    });
    second.mariadb().ok("SHOW FRONTENDS");
}

#[test]
fn a_stop_while_waiting_to_join_leaves_nothing_behind() {
    let dir = crate::folder();
    let [first, second] = helper_and_second(dir.path());
    let mut starting = second
        .command("start", &["--helper", &first.address()])
        .stdin(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("the program starts");
    eventually("the frontend waits", || second.log().contains("waiting to join").then_some(()));
    assert!(second.meta_dir().exists());
    second.stop(&[]).expect(0, &[]);
    assert!(starting.wait().expect("a child can be waited for").success());
    assert!(!second.meta_dir().exists());
}

#[test]
fn later_starts_need_no_helper_and_refuse_one_of_another_cluster() {
    let dir = crate::folder();
    let [first, second] = helper_and_second(dir.path());
    second.join("FOLLOWER", &first);
    second.stop(&[]).expect(0, &[]);

    let stranger = Daemon::new(&dir.path().join("stranger"));
    stranger.started(&[]);
    second.start(&["--helper", &stranger.address()]).expect(2, &["it belongs to cluster"]);

    // With a helper of its own cluster the frontend starts. It also starts with a foreign helper
    // that does not answer.
    second.started(&["--helper", &first.address()]);
    second.stop(&[]).expect(0, &[]);
    stranger.stop(&[]).expect(0, &[]);
    second.started(&["--helper", &stranger.address()]);
    second.stop(&[]).expect(0, &[]);
    second.started(&[]);
    second.mariadb().ok("CREATE DATABASE through_the_second");
}

#[test]
fn a_data_directory_from_before_a_recovery_is_refused_by_a_helper_from_after_it() {
    let dir = crate::folder();
    let [first, second] = helper_and_second(dir.path());
    second.join("FOLLOWER", &first);
    for daemon in [&second, &first] {
        daemon.stop(&[]).expect(0, &[]);
    }
    let [survivor, other] = [&first, &second].map(|daemon| daemon.meta_dir().into_os_string());
    let (meta_dir, compare) = ("--meta-dir".into(), "--compare".into());
    let recover = ["recover".into(), "--yes".into(), meta_dir, survivor, compare, other];
    run_program(recover).expect(0, &[]);
    first.started(&[]);
    second.start(&["--helper", &first.address()]).expect(2, &["it is of epoch 1"]);
}

#[test]
fn one_that_lost_its_data_enters_as_a_new_frontend_unless_it_votes() {
    let dir = crate::folder();
    let [first, observer] = helper_and_second(dir.path());
    let lose_data = |daemon: &Daemon| {
        daemon.stop(&[]).expect(0, &[]);
        remove(&daemon.meta_dir());
    };
    let name = || {
        let shown = first.mariadb().ok("SHOW FRONTENDS");
        shown.of_frontend(&observer, "Name").map(str::to_owned)
    };
    observer.join("OBSERVER", &first);
    let before = name();
    lose_data(&observer);
    first.mariadb().ok("CREATE DATABASE meanwhile");
    observer.started(&["--helper", &first.address()]);
    assert_ne!(name(), before);
    assert_eq!(observer.mariadb().databases("meanwhile").len(), 1);

    // Two followers join, because the first frontend alone is no majority while one of them is
    // down.
    let [follower, third] = ["fe3", "fe4"].map(|name| Daemon::new(&dir.path().join(name)));
    follower.join("FOLLOWER", &first);
    third.join("FOLLOWER", &first);
    lose_data(&follower);
    follower.start(&["--helper", &first.address()]).expect(2, &["already votes"]);
    first.mariadb().ok(&format!("ALTER SYSTEM DROP FOLLOWER \"{}\"", follower.address()));
    follower.join("FOLLOWER", &first);
}

#[test]
fn the_data_directory_of_a_dropped_frontend_is_refused_when_it_was_added_anew_in_another_role() {
    let dir = crate::folder();
    let [first, second] = helper_and_second(dir.path());
    second.join("OBSERVER", &first);
    first.mariadb().ok(&format!("ALTER SYSTEM DROP OBSERVER \"{}\"", second.address()));
    eventually("the dropped frontend ends", || second.process().is_none().then_some(()));
    first.mariadb().ok(&format!("ALTER SYSTEM ADD FOLLOWER \"{}\"", second.address()));
    let texts = ["was dropped from the cluster, and", "added anew as FOLLOWER"];
    second.start(&["--helper", &first.address()]).expect(66, &texts);
    remove(&second.meta_dir());
    second.started(&["--helper", &first.address()]);
}

#[test]
fn a_frontend_joins_only_if_it_sees_the_folders_of_all_catalogs() {
    let dir = crate::folder();
    let [first, second] = helper_and_second(dir.path());
    let [lake, away] = ["lake", "away"].map(|name| dir.path().join(name));
    fs::create_dir(&lake).expect("a test may create folders");
    first.mariadb().ok(&format!(
        "CREATE EXTERNAL CATALOG lake PROPERTIES \
         ('type' = 'iceberg', 'iceberg.catalog.warehouse' = 'file://{}')",
        lake.display()
    ));
    first.mariadb().ok(&format!("ALTER SYSTEM ADD OBSERVER \"{}\"", second.address()));
    fs::rename(&lake, &away).expect("a test may rename folders");
    let marker = format!("does not see the directory with file://{}/.quorate.json", lake.display());
    second.start(&["--helper", &first.address()]).expect(2, &[&marker, "Mount the same directory"]);
    assert!(!second.meta_dir().exists());
    fs::rename(&away, &lake).expect("a test may rename folders");
    second.started(&["--helper", &first.address()]);
}
