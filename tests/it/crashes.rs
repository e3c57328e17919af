//! Frontends are killed (`kill -9`) at every step of writing, of taking and installing snapshots,
//! and of purging.

use quorate_tests::files::files;
use quorate_tests::writes::assert_present;
use quorate_tests::{Cluster, Frontend, crash_points, eventually, run_program};

/// Snapshots are taken on request, and few log entries are retained before them.
const SETTINGS: [(&str, &str); 3] = [
    ("log_retention_entries", "5"),
    ("snapshot_interval_seconds", "3600"),
    ("snapshot_max_bytes_per_second", "1000000000"),
];

fn configure(frontend: &mut Frontend) {
    for (key, value) in SETTINGS {
        frontend.configure(key, value);
    }
}

/// Creates databases and remembers the acknowledged ones.
#[derive(Default)]
struct Writer {
    next: usize,
    acknowledged: Vec<String>,
}

impl Writer {
    fn write(&mut self, frontend: &Frontend) {
        let name = format!("w{:05}", self.next);
        self.next += 1;
        if frontend.mariadb().run(&format!("CREATE DATABASE {name}")).is_ok() {
            self.acknowledged.push(name);
        }
    }
}

#[test]
fn a_frontend_alone_keeps_what_it_acknowledged_wherever_it_is_killed() {
    let mut cluster = Cluster::start(1);
    let mut writer = Writer::default();
    cluster.frontends[0].stop();
    configure(&mut cluster.frontends[0]);
    // Each write reaches the crash points of the log and the state, so the process only dies when
    // it reaches the point for the ninth time, after some writes.
    let writing = crash_points(&["log", "state"]).map(|point| format!("{point}:9"));
    let others = crash_points(&["vote", "snapshot", "purge"]).map(str::to_owned);
    // The process dies when its third snapshot has replaced the second one.
    let third = crash_points(&["snapshot"]).last().map(|point| format!("{point}:3"));
    for point in writing.chain(others).chain(third) {
        let frontend = &mut cluster.frontends[0];
        frontend.start_to_crash(&point);
        eventually(&format!("the frontend dies at {point}"), || {
            if !frontend.runs() {
                return Some(());
            }
            writer.write(frontend);
            if writer.next.is_multiple_of(8) {
                let _ = frontend.mariadb().run("ALTER SYSTEM CREATE IMAGE");
            }
            None
        });
        assert_eq!(frontend.wait_end(), None, "the frontend ended before {point}");
        frontend.start_and_wait();
        assert_present(&frontend.mariadb(), &writer.acknowledged);
        frontend.mariadb().ok("ALTER SYSTEM CREATE IMAGE");
        frontend.kill();
    }
    assert!(writer.acknowledged.len() > 50, "{} writes", writer.acknowledged.len());
    // A replaced snapshot is removed in the background. The next start continues the removal if the
    // frontend was killed before the end of it.
    cluster.frontends[0].start_and_wait();
    let folder = cluster.frontends[0].meta_dir().join("snapshots");
    eventually("only the newest snapshot is kept", || {
        (files(&folder, "").len() == 1).then_some(())
    });
}

#[test]
fn a_follower_that_gets_a_snapshot_recovers_wherever_it_is_killed() {
    let mut cluster = Cluster::start(3);
    let mut writer = Writer::default();
    for frontend in &mut cluster.frontends {
        frontend.stop();
        configure(frontend);
    }
    cluster.frontends.iter_mut().for_each(Frontend::start);
    cluster.frontends.iter_mut().for_each(Frontend::wait_ready);
    let [first, away, second] = cluster.leader_and_followers();
    let others = [first, second];
    for point in crash_points(&["receive", "install"]) {
        if cluster.frontends[away].runs() {
            cluster.frontends[away].kill();
        }
        let shown = cluster.frontends[others[0]].mariadb().ok("SHOW FRONTENDS");
        let applied = shown.column("AppliedLsn").into_iter().filter_map(|lsn| lsn.parse().ok());
        let had: u64 = applied.max().expect("a frontend shows its own applied LSN");
        let before = writer.acknowledged.len();
        eventually("more writes are acknowledged", || {
            (0..20).for_each(|_| writer.write(&cluster.frontends[others[0]]));
            (writer.acknowledged.len() >= before + 20).then_some(())
        });
        for other in others {
            let frontend = &cluster.frontends[other];
            frontend.mariadb().ok("ALTER SYSTEM CREATE IMAGE");
            eventually("the entries that the stopped frontend lacks are purged", || {
                (frontend.metric("quorate_purged_lsn")? > had as f64).then_some(())
            });
        }
        let frontend = &mut cluster.frontends[away];
        frontend.start_to_crash(point);
        assert_eq!(frontend.wait_end(), None, "the frontend ended before {point}");
        if point == "install-committed" {
            // The new state is in force, and the log still ends before it.
            let meta_dir = frontend.meta_dir().display().to_string();
            run_program(["verify", "--meta-dir", &meta_dir]).expect(2, &["Start it once"]);
        }
        frontend.start_and_wait();
        eventually("the frontend has a snapshot that its log continues", || {
            let [snapshot, purged] =
                ["snapshot", "purged"].map(|kind| frontend.metric(&format!("quorate_{kind}_lsn")));
            (snapshot? >= purged?).then_some(())
        });

        // The leader keeps its log for a minute after a broken transfer, unless it reaches the
        // frontend again before the next kill.
        writer.write(&cluster.frontends[others[0]]);
        assert_present(&cluster.frontends[away].mariadb(), &writer.acknowledged);
        cluster.assert_agreement(others[0]);
    }
    assert!(cluster.frontends[away].log().contains("installed a snapshot"));
}
