//! Status and settings for operators: all frontends show the same values, and errors are reported.

use std::io::Read;
use std::process::{Command, Stdio};

use quorate::faults::{CLOCK_OFFSET_US, MACHINE_ID};
use quorate_tests::{Cluster, Frontend, Output, eventually};

/// Two names of this machine. With loopback addresses, several frontends could share a machine.
const NAMES: [&str; 2] = ["127.1", "127.0.1"];

/// The columns that StarRocks shows. Columns of Quorate follow.
const STARROCKS: &str = "Name IP EditLogPort HttpPort QueryPort RpcPort Role ClusterId Join Alive \
                         ReplayedJournalId LastHeartbeat IsHelper ErrMsg StartTime Version";

fn shown(frontend: &Frontend) -> Option<Output> {
    frontend.mariadb().run("SHOW PROC '/frontends'").ok()
}

fn config(frontend: &Frontend, key: &str) -> String {
    let shown = frontend.mariadb().ok(&format!("ADMIN SHOW FRONTEND CONFIG LIKE '{key}'"));
    shown.column("Value").first().map(|value| (*value).to_owned()).unwrap_or_default()
}

#[test]
fn every_frontend_shows_the_same_frontends_and_when_a_dead_one_was_last_heard() {
    let mut cluster = Cluster::start(3);
    let text = eventually("all frontends show the same", || {
        let shown: Vec<_> = cluster.frontends.iter().filter_map(shown).collect();
        let settled = shown.iter().all(|one| one.column("LagMs").iter().all(|lag| *lag == "0"));
        let same = shown.len() == 3 && shown.iter().all(|one| one.text == shown[0].text);
        (settled && same).then(|| shown[0].clone())
    });
    let names: Vec<_> = text.text.lines().next().unwrap_or_default().split('\t').collect();
    assert_eq!(names[..16].join(" "), STARROCKS);
    assert_eq!(names.len(), 32);
    assert_eq!(text.column("Problems"), ["[]"; 3]);
    for (name, value) in [("Join", "true"), ("Alive", "true"), ("IsHelper", "true"), ("ErrMsg", "")]
    {
        assert_eq!(text.column(name), [value; 3], "{name}");
    }
    assert_eq!(cluster.frontends[0].mariadb().ok("SHOW FRONTENDS").column("Name").len(), 3);

    // A frontend that is registered and never started.
    let mut never = Frontend::new(&cluster.frontends[0].meta_dir().join("../never"), None, None);
    let add = format!("ALTER SYSTEM ADD FOLLOWER \"{}\"", never.address());
    cluster.frontends[1].mariadb().ok(&add);
    let text = shown(&cluster.frontends[2]).expect("there is a quorum");
    for (name, value) in [
        ("Join", "false"),
        ("Alive", "false"),
        ("IsHelper", "false"),
        ("LastHeartbeat", "NULL"),
        ("LagMs", "NULL"),
    ] {
        assert_eq!(text.of_frontend(&never, name), Some(value), "{name}");
    }
    let problem = text.of_frontend(&never, "ErrMsg").unwrap_or_default();
    assert!(problem.contains("--helper"), "{}", text.text);
    let listed = format!(r#"[{{"kind":"not_joined","text":"{problem}"}}]"#);
    assert_eq!(text.of_frontend(&never, "Problems"), Some(listed.as_str()));
    assert!(!never.runs());

    let dead = cluster.follower();
    cluster.frontends[dead].kill();
    for (at, frontend) in cluster.frontends.iter().enumerate().filter(|(at, _)| *at != dead) {
        eventually("the last heartbeat of the dead frontend is older than the others", || {
            let text = shown(frontend)?;
            let [last, now] = [dead, at].map(|at| {
                text.of_frontend(&cluster.frontends[at], "LastHeartbeat").map(str::to_owned)
            });
            let is_dead = text.of_frontend(&cluster.frontends[dead], "Alive") == Some("false");
            (is_dead && last.as_deref() != Some("NULL") && last < now).then_some(())
        });
    }
}

#[test]
fn settings_hold_on_all_frontends_over_restarts_and_for_those_that_join_later() {
    let mut cluster = Cluster::start(2);
    let client = cluster.frontends[1].mariadb();
    for (key, number, reason) in [
        ("no_such_key", "5102", "Config 'no_such_key' does not exist or is not mutable"),
        ("http_port", "5102", "Config 'http_port' does not exist or is not mutable"),
        ("qe_max_connection", "5101", "qe_max_connection"),
    ] {
        let set = format!("ADMIN SET FRONTEND CONFIG (\"{key}\" = \"x\")");
        let error = client.error(&set, reason);
        assert!(error.contains(number), "{error}");
    }
    let limits = |frontend: &Frontend| {
        let variable = frontend.mariadb().ok("SHOW VARIABLES LIKE 'max_connections'");
        (config(frontend, "qe_max_connection"), variable.column("Value")[0].to_owned())
    };
    // A statement with a wrong or repeated key changes nothing.
    for (second, why) in [
        ("\"no_such_key\" = \"1\"", "Config 'no_such_key' does not exist"),
        ("\"qe_max_connection\" = \"79\"", "'qe_max_connection' is set twice"),
    ] {
        let set = format!("ADMIN SET FRONTEND CONFIG (\"qe_max_connection\" = \"78\", {second})");
        client.error(&set, why);
    }
    assert_eq!(limits(&cluster.frontends[0]), ("4096".to_owned(), "4096".to_owned()));

    client.ok("ADMIN SET FRONTEND CONFIG (\"qe_max_connection\" = \"77\", \
         \"sys_log_level\" = \"debug,openraft=off\")");
    let holds = |frontend: &Frontend| {
        eventually("the setting is in force", || {
            (limits(frontend) == ("77".to_owned(), "77".to_owned())).then_some(())
        });
        eventually("the log has debug messages", || {
            frontend.mariadb().run("SHOW DATABASES").ok()?;
            frontend.log().contains("DEBUG").then_some(())
        });
    };
    cluster.frontends.iter().for_each(holds);
    let columns = client.ok("ADMIN SHOW FRONTEND CONFIG LIKE 'qe_max_connection'");
    assert_eq!(columns.rows()[0][..5], ["qe_max_connection", "[]", "77", "int", "true"]);
    let http = cluster.frontends[1].http_port().to_string();
    assert_eq!(config(&cluster.frontends[1], "http_port"), http);

    cluster.frontends.iter_mut().for_each(Frontend::stop);
    cluster.frontends.iter_mut().for_each(Frontend::start);
    cluster.wait_whole();
    cluster.add();
    cluster.wait_whole();
    cluster.frontends.iter().for_each(holds);

    // After a reset, each frontend has the value from its start again.
    cluster.frontends[0].mariadb().ok("ADMIN SET FRONTEND CONFIG (\"qe_max_connection\" = \"\")");
    for frontend in &cluster.frontends {
        eventually("the frontend has its own value again", || {
            (config(frontend, "qe_max_connection") == "4096").then_some(())
        });
    }
}

#[test]
fn a_clock_that_is_off_is_pointed_at_by_every_frontend() {
    let dir = crate::folder();
    let wide = "ADMIN SET FRONTEND CONFIG (\"max_clock_delta_ms\" = \"3600000\")";
    let mut first = Frontend::new(&dir.path().join("fe1"), None, None);
    first.start_and_wait();
    first.mariadb().ok(wide);
    let mut late = Frontend::new(&dir.path().join("fe2"), Some(first.address()), None);
    late.set_environment(CLOCK_OFFSET_US, "-60000000");
    first.mariadb().ok(&format!("ALTER SYSTEM ADD FOLLOWER \"{}\"", late.address()));
    late.start();
    let mut cluster = Cluster::grow(dir.path(), first);
    cluster.frontends.push(late);
    cluster.wait_whole();
    let quiet = shown(&cluster.frontends[0]).expect("there is a quorum");
    assert_eq!(quiet.column("ErrMsg"), ["", ""]);
    cluster.frontends[1]
        .mariadb()
        .ok("ADMIN SET FRONTEND CONFIG (\"max_bdbje_clock_delta_ms\" = \"5000\")");
    let leader = cluster.leader(0);
    let side = if leader == 0 { "behind" } else { "ahead of" };
    for frontend in &cluster.frontends {
        eventually("the error message names the clock", || {
            let text = shown(frontend)?;
            let message = text.of_frontend(&cluster.frontends[1 - leader], "ErrMsg")?;
            assert_eq!(text.of_frontend(&cluster.frontends[leader], "ErrMsg"), Some(""));
            message.contains(&format!(" s {side} the leader's")).then_some(())
        });
    }
}

#[test]
fn what_an_operator_must_mend_ends_a_start_with_the_helpers_reason() {
    let dir = crate::folder();
    let mut first = Frontend::new(&dir.path().join("fe1"), None, None);
    first.configure("bind_address", "127.0.0.1");
    first.configure("frontend_address", NAMES[0]);
    first.start_and_wait();
    let mut next = Frontend::new(&dir.path().join("fe2"), Some(first.address()), None);
    next.configure("bind_address", "127.0.0.1");
    next.configure("frontend_address", NAMES[1]);
    let address = format!("{}:{}", NAMES[1], next.edit_log_port());
    first.mariadb().ok(&format!("ALTER SYSTEM ADD FOLLOWER \"{address}\""));
    let refuses = |command: &mut Command, reason: &str| {
        let mut child = command.stderr(Stdio::piped()).spawn();
        let child = child.as_mut().expect("the program starts");
        // The pipe stays open, because its end would stop the program.
        let stdin = child.stdin.take();
        let mut text = String::new();
        let stderr = child.stderr.as_mut().expect("standard error is piped");
        stderr.read_to_string(&mut text).expect("standard error is text");
        let status = child.wait().expect("a child can be waited for");
        drop(stdin);
        let last = text.lines().last().unwrap_or_default();
        assert_eq!(status.code(), Some(2), "{text}");
        assert!(last.contains(&address) && last.contains(reason), "{text}");
        assert!(last.contains(&first.address()), "the helper is not named: {last}");
        assert!(!next.meta_dir().join("identity").exists(), "a refused frontend has an identity");
    };
    refuses(next.command().env(CLOCK_OFFSET_US, "60000000"), " s ahead of the helper's clock");
    refuses(next.command().env(MACHINE_ID, "other"), "http_port is ");
    // Two processes cannot bind the same port on the same address. So the second check uses the
    // first frontend's port on another address.
    let same_port = format!("http_port={}", first.http_port());
    let same = ["--set", &same_port, "--set", "bind_address=127.0.0.2"];
    refuses(next.command().args(same), &format!("its machine already runs frontend {}", NAMES[0]));

    first.mariadb().ok("ADMIN SET FRONTEND CONFIG (\"allow_colocated\" = \"true\")");
    let settings =
        first.mariadb().ok("SELECT `Value` FROM quorate.settings WHERE `Key` = 'allow_colocated'");
    assert_eq!(settings.rows(), [["true"]]);
    next.start();
    eventually("the frontend serves", || next.log().contains(" serves").then_some(()));
}

#[test]
fn proc_and_http_show_what_there_is_and_refuse_what_is_not() {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    let client = frontend.mariadb();
    client.ok("CREATE DATABASE d; CREATE TABLE d.t (k INT, v INT) DUPLICATE KEY (k) \
         DISTRIBUTED BY HASH (k) BUCKETS 3 PROPERTIES (\"replication_num\" = \"1\")");
    for (path, text) in [
        ("", "Path is null"),
        ("frontends", "Path(frontends) does not start with '/'"),
        ("/frontends/1", "/frontends is not a directory"),
        ("/nothing", "Cannot find path: /nothing"),
        ("/dbs/none", "Cannot find path: /dbs/none"),
        ("/dbs/d/none", "Cannot find path: /dbs/d/none"),
    ] {
        let error = client.error(&format!("SHOW PROC '{path}'"), text);
        assert!(error.contains("1064"), "{path}: {error}");
    }
    let root = client.ok("SHOW PROC '/'");
    for name in ["backends", "backups", "brokers", "compute_nodes", "dbs", "frontends"] {
        assert!(root.column("name").contains(&name), "{}", root.text);
    }
    assert_eq!(client.ok("SHOW PROC '/backends'").rows().len(), 0);
    let databases = client.ok("SHOW PROC '/dbs'");
    assert_eq!(databases.cell(("DbName", "d"), "TableNum"), Some("1"));
    let tables = client.ok("SHOW PROC '/dbs/d'");
    assert_eq!(tables.column("TableName"), ["t"]);
    let expected = [("PartitionNum", "1"), ("ReplicaCount", "3"), ("Type", "OLAP")];
    for (name, value) in expected {
        assert_eq!(tables.column(name), [value], "{name}");
    }
    let id = tables.column("TableId")[0].to_owned();
    let nodes = client.ok(&format!("SHOW PROC '/dbs/d/{id}'"));
    assert_eq!(nodes.column("Nodes"), ["partitions", "temp_partitions", "index_schema"]);
    let indexes = client.ok(&format!("SHOW PROC '/dbs/d/{id}/index_schema'"));
    assert_eq!(indexes.rows(), [["-1", "t", "", "", "", "", "DUP_KEYS(k)"]], "{}", indexes.text);
    let columns = client.ok("SHOW PROC '/dbs/d/t/index_schema/-1'");
    assert_eq!(columns.text, client.ok("DESC d.t").text);
    let partitions = client.ok("SHOW PROC '/dbs/d/t/partitions'");
    assert_eq!(partitions.column("PartitionName"), ["t"]);

    let answer = frontend.get("/api/show_proc?path=/frontends");
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    assert!(answer.contains("\"Role\":\"LEADER\""), "{answer}");
    let answer = frontend.get("/api/show_proc?path=/nothing");
    assert!(answer.starts_with("HTTP/1.1 404"), "{answer}");
    assert!(answer.contains("Cannot find path: /nothing"), "{answer}");

    let shown = client.ok("SHOW FRONTENDS");
    let id = shown.column("ClusterId")[0];
    let answer = frontend.get(&format!("/api/bootstrap?cluster_id={id}&token=any"));
    let query_port = format!("\"queryPort\":{}", frontend.query_port());
    assert!(answer.contains(&query_port) && answer.contains("\"replayedJournalId\""), "{answer}");
    let stranger = frontend.get("/api/bootstrap?cluster_id=1");
    assert!(stranger.contains("invalid cluster id: 1"), "{stranger}");
    assert!(!stranger.contains("replayedJournalId"), "{stranger}");

    eventually("the leader has counted the frontends", || {
        (frontend.metric("quorate_frontends{state=\"alive\"}")? == 1.0).then_some(())
    });
    let value = |name: &str| frontend.metric(name).unwrap_or_else(|| panic!("no {name}"));
    assert!(value("starrocks_fe_max_journal_id") > 0.0);
    assert!(value("starrocks_fe_edit_log_write") > 0.0);
    assert!(value("starrocks_fe_journal_write_latency_ms_count") > 0.0);
    assert_eq!(value("quorate_is_leader"), 1.0);
    // The six requests above for unknown paths are counted as errors.
    assert!(value("starrocks_fe_query_err") >= 6.0);
    assert!(value("starrocks_fe_query_latency_ms_count") > value("starrocks_fe_query_err"));
    assert!(value("starrocks_fe_query_latency_ms{quantile=\"0.95\"}") > 0.0);
    assert!(value("starrocks_fe_journal_write_batch_sum") >= 1.0);
    assert_eq!(value("quorate_lag_lsn"), 0.0);
    assert_eq!(value("starrocks_fe_image_write"), 0.0);
    client.ok("ALTER SYSTEM CREATE IMAGE");
    assert_eq!(value("starrocks_fe_image_write"), 1.0);
}
