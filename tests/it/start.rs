//! `quorate dev`, the first command that a new user runs.

use std::io::{BufRead, BufReader};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use quorate_tests::files::files;
use quorate_tests::{Mariadb, binary, eventually, free_dev_ports, send_signal};
use rustix::process::Signal;

/// A cluster that was started by `quorate dev`.
struct Dev {
    child: Child,
    /// The lines that the program has printed.
    printed: Vec<String>,
    /// The MySQL ports, from the commands in these lines.
    ports: Vec<u16>,
}

impl Dev {
    fn start(dir: &Path, more: &[&str]) -> Self {
        let mut child = Command::new(binary())
            .args(["dev", "--base-port", &free_dev_ports().to_string(), "--dir"])
            .arg(dir)
            .args(more)
            .stdout(Stdio::piped())
            .spawn()
            .expect("the program starts");
        let stdout = BufReader::new(child.stdout.take().expect("the output is piped"));
        let lines = stdout.lines().map(|line| line.expect("the output is text"));
        let printed: Vec<_> = lines.take_while(|line| !line.contains("Ctrl-C")).collect();
        let port = |line: &String| {
            let (_, rest) = line.split_once("mariadb -h 127.0.0.1 -P ")?;
            rest.split(' ').next()?.parse().ok()
        };
        let ports: Vec<_> = printed.iter().filter_map(port).collect();
        assert_eq!(ports.len(), 3, "one command for each frontend: {printed:?}");
        let console = "Open the console: http://127.0.0.1:";
        assert!(printed.iter().any(|line| line.starts_with(console)), "{printed:?}");
        Self { child, printed, ports }
    }

    fn stop(mut self) {
        send_signal(self.child.id(), Signal::INT);
        let ended = eventually("the cluster stops", || {
            self.child.try_wait().expect("a child can be waited for")
        });
        assert!(ended.success(), "{ended}");
        for port in &self.ports {
            Mariadb::new(*port).error("SELECT 1", "");
        }
    }
}

#[test]
fn a_development_cluster_starts_stops_and_keeps_its_data_until_reset() {
    let dir = crate::folder();
    let cluster = Dev::start(dir.path(), &["--frontends", "3"]);
    // Only the first frontend compiles the catalog, which takes seconds. The others get its files.
    let [first, second, third] = [1, 2, 3].map(|number| {
        let modules = files(&dir.path().join(format!("fe{number}/meta/modules")), ".module");
        modules.iter().map(|path| path.metadata().expect("the file exists").ino()).max()
    });
    assert!(first.is_some() && [second, third] == [first; 2]);
    let client = Mariadb::new(cluster.ports[1]);
    client.ok("CREATE DATABASE kept; CREATE DATABASE lake.a; CREATE TABLE lake.a.t (id INT)");
    let health = client.ok("SELECT Maintenance FROM quorate.table_health");
    assert_eq!(health.column("Maintenance"), ["ON"]);
    cluster.stop();

    let cluster = Dev::start(dir.path(), &["--frontends", "3"]);
    assert_eq!(Mariadb::new(cluster.ports[2]).databases("kept").len(), 1);
    cluster.stop();

    let cluster = Dev::start(dir.path(), &["--frontends", "3", "--reset"]);
    assert!(Mariadb::new(cluster.ports[0]).databases("kept").is_empty());
    cluster.stop();
}

#[test]
fn observers_beside_a_single_follower_follow_it() {
    let dir = crate::folder();
    let cluster = Dev::start(dir.path(), &["--frontends", "1", "--observers", "2"]);
    let observers = cluster.printed.iter().filter(|line| line.starts_with("| OBSERVER")).count();
    assert_eq!(observers, 2, "{:?}", cluster.printed);
    Mariadb::new(cluster.ports[0]).ok("CREATE DATABASE followed");
    for observer in &cluster.ports[1..] {
        assert_eq!(Mariadb::new(*observer).databases("followed").len(), 1);
    }
    cluster.stop();
}
