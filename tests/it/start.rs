//! `quorate dev`, the first command that a new user runs.

use std::io::{BufRead, BufReader};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use quorate_tests::files::files;
use quorate_tests::guide::SecondTerminal;
use quorate_tests::lake::Python;
use quorate_tests::{Ended, Mariadb, binary, eventually, free_dev_ports, send_signal};
use rustix::process::Signal;
use serde_json::Value;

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
    // The first start names the folder with `..`, which the location of a catalog may not have.
    let name = dir.path().file_name().expect("the folder has a name");
    let cluster = Dev::start(&dir.path().join("..").join(name), &["--frontends", "3"]);
    // Only the first frontend compiles the catalog, which takes seconds. The others get its files.
    let [first, second, third] = [1, 2, 3].map(|number| {
        let modules = files(&dir.path().join(format!("fe{number}/meta/modules")), ".module");
        modules.iter().map(|path| path.metadata().expect("the file exists").ino()).max()
    });
    assert!(first.is_some() && [second, third] == [first; 2]);
    let client = Mariadb::new(cluster.ports[1]);
    assert!(cluster.printed[1].contains("IcebergPort"), "{:?}", cluster.printed);
    let iceberg = format!("| {} ", cluster.ports[1] + 2);
    assert!(cluster.printed.iter().any(|line| line.contains(&iceberg)), "{:?}", cluster.printed);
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

/// Returns the command for one frontend with the sample.
fn with_sample() -> Command {
    let mut command = Command::new(binary());
    command.args(["dev", "--frontends", "1", "--sample"]).stdin(Stdio::null());
    command
}

/// Returns that command for a folder, and a client of its MySQL port.
fn with_sample_in(dir: &Path) -> (Command, Mariadb) {
    let (mut command, port) = (with_sample(), free_dev_ports());
    command.args(["--base-port", &port.to_string(), "--dir"]).arg(dir);
    (command, Mariadb::new(port + 2))
}

#[test]
fn engines_read_the_sample_of_temporary_clusters_that_leave_nothing() {
    let mut command = with_sample();
    command.args(["--temporary", "--json", "--stop-with-stdin"]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut children = [(); 2].map(|()| command.spawn().expect("the program starts"));
    let printed = children.each_mut().map(|child| {
        let stdout = BufReader::new(child.stdout.take().expect("the output is piped"));
        let line = stdout.lines().next().expect("the cluster starts").expect("the output is text");
        serde_json::from_str::<Value>(&line).expect("the line is JSON")
    });
    let text = |value: &Value| value.as_str().expect("the value is text").to_owned();
    let variables = [
        ("QUORATE_CATALOGS".to_owned(), text(&printed[0]["iceberg"])),
        ("SQL_PORTS".to_owned(), printed[0]["mysql_port"].to_string()),
    ];
    Python::new().with(variables.into()).run("sample.py", &[]);
    for (mut child, printed) in children.into_iter().zip(printed) {
        let folder = text(&printed["folder"]);
        let meta = Path::new(&folder).join("fe1/meta");
        assert!(meta.exists());
        assert_eq!(meta.join("ballast").metadata().map_or(0, |file| file.len()), 0);
        drop(child.stdin.take());
        assert!(child.wait().expect("a child can be waited for").success());
        assert!(!Path::new(&folder).exists());
    }
}

#[test]
fn the_sample_spares_what_the_user_has_made_and_continues_after_a_failure() {
    let dir = crate::folder();
    let (mut command, client) = with_sample_in(dir.path());
    let arguments = command.get_args().filter(|argument| *argument != "--sample");
    let mut plain = Command::new(binary());
    plain.args(arguments);
    let loads = |table: &str| {
        let query = format!("SELECT count(*) AS n FROM lake.shop.`{table}$snapshots`");
        client.ok(&query).column("n").concat()
    };

    let running = SecondTerminal::start(&mut plain);
    client.ok("CREATE DATABASE lake.shop");
    drop(running);
    let (running, printed) = SecondTerminal::start(&mut command);
    assert!(!printed.contains("The sample is"), "{printed}");
    // Only an empty database can be dropped. The rule refuses the first table of the sample.
    client.ok("DROP DATABASE lake.shop; ALTER CATALOG lake SET ('rule.required-properties' = 'a')");
    drop(running);
    Ended::of(&mut command).expect(1, &["cannot finish the sample"]);

    let running = SecondTerminal::start(&mut plain);
    client.ok("ALTER CATALOG lake SET ('rule.required-properties' = 'off')");
    client.ok("CREATE TABLE lake.shop.products (mine INT)");
    drop(running);
    let running = SecondTerminal::start(&mut command);
    assert_eq!(["products", "customers", "orders"].map(loads), ["0", "1", "28"]);
    // A start that is interrupted before its last step leaves such a mark.
    client.ok("ALTER DATABASE lake.shop SET ('quorate-sample' = '20000')");
    drop(running);
    let running = SecondTerminal::start(&mut command);
    assert_eq!(["products", "customers", "orders"].map(loads), ["0", "1", "28"]);
    client.ok("DROP TABLE lake.shop.orders");
    drop(running);
    let _running = SecondTerminal::start(&mut command);
    client.error("DESC lake.shop.orders", "orders");

    Ended::of(command.arg("--reset")).expect(1, &["cannot use port", "--base-port"]);
    assert!(dir.path().join("lake/shop").exists());
}

#[test]
fn a_development_cluster_audits_statements_and_starts_again_with_a_password() {
    let dir = crate::folder();
    let (mut command, client) = with_sample_in(dir.path());
    let running = SecondTerminal::start(&mut command);
    client.ok("CREATE DATABASE lake.audited; ALTER USER root IDENTIFIED BY 'open-sesame'");
    eventually("the audit log has the statement", || {
        let log = std::fs::read_to_string(dir.path().join("fe1/fe.audit.log")).ok()?;
        log.contains("lake.audited").then_some(())
    });
    drop(running);
    Ended::of(&mut command).expect(1, &["needs a login", "QUORATE_PASSWORD"]);
    let (_running, printed) = SecondTerminal::start(command.env("QUORATE_PASSWORD", "open-sesame"));
    for login in ["-u root -p", "credential=\"root:PASSWORD\"", "CLIENT_SECRET 'PASSWORD'"] {
        assert!(printed.contains(login), "{printed}");
    }
    assert!(!printed.contains("open-sesame"));
}
