//! A frontend on a small disk, and with little memory and few threads.

use std::fs;
use std::process::Command;
use std::thread;

use quorate_tests::disk::Disk;
use quorate_tests::sim::Dice;
use quorate_tests::{Cluster, Ended, Frontend, binary, eventually, lake, run_program};
use serde_json::json;

const MIB: u64 = 1 << 20;
const NAMESPACES: &str = "/v1/lake/namespaces";

/// Shows the frontend a cgroup with this limit, which the kernel does not enforce.
pub fn limit(frontend: &mut Frontend, file: &str, value: u64) {
    let script = format!(
        "cd /sys/fs && mount -t tmpfs none cgroup && mkdir cgroup/pids && \
         echo {value} | tee cgroup/{file} > cgroup/pids/{file} && exec \"$0\" \"$@\""
    );
    frontend.wrapper = ["unshare", "-m", "sh", "-c", &script].map(str::to_owned).into();
}

fn setting(frontend: &Frontend, key: &str) -> u64 {
    let shown = frontend.mariadb().ok(&format!("ADMIN SHOW FRONTEND CONFIG LIKE '{key}'"));
    shown.column("Value")[0].parse().expect("the value is a number")
}

fn wait_for_state_below(frontend: &Frontend, mebibytes: u64) {
    let part = |name| frontend.metric(&format!("quorate_disk_used_bytes{{part=\"{name}\"}}"));
    eventually(&format!("state and snapshots have less than {mebibytes} MiB"), || {
        (part("state")? + part("snapshots")? < (mebibytes * MIB) as f64).then_some(())
    });
}

/// Creates `n0`, `n1` and so on. Returns the value of their property, which has 200 KiB.
fn create_large_namespaces(frontend: &Frontend, count: usize) -> String {
    let dice = Dice::new(1);
    let text: String = (0..200 << 10).map(|_| char::from(dice.within(&(48..=90)) as u8)).collect();
    for number in 0..count {
        let body = json!({"namespace": [format!("n{number}")], "properties": {"p": text}});
        assert_eq!(frontend.ask("POST", NAMESPACES, &body.to_string()).0, 200);
    }
    text
}

#[test]
fn drops_leave_the_last_room_alone_and_history_can_be_given_up_on_a_full_disk() {
    let dir = crate::folder();
    let disk = Disk::mount(&dir.path().join("fe1/meta"), 1024 * MIB);
    let cluster = Cluster::start_in(dir.path(), 1, None);
    lake::create(&cluster, &dir.path().join("lake"));
    let frontend = &cluster.frontends[0];
    let client = frontend.mariadb();
    client.ok("ALTER CATALOG lake SET ('history.retention' = '7d'); CREATE DATABASE lake.old");
    client.ok("ALTER SYSTEM CREATE IMAGE");
    disk.leave(30 * MIB);
    eventually("the frontend has seen that almost no room is left", || {
        client.run("ALTER CATALOG lake SET ('history.retention' = '8d')").err()
    });
    client.error("DROP DATABASE lake.old", "ERROR 1021");

    client.ok(&format!("ADMIN SET FRONTEND CONFIG ('min_free_disk_bytes' = '{}')", 1024 * MIB));
    disk.clear();
    eventually("drops are accepted", || client.run("DROP DATABASE lake.old").ok());
    client.ok("ALTER CATALOG lake SET ('history.retention' = 'off'); RELEASE BACKUPS BEFORE 1");
    client.error("CREATE DATABASE more", "ERROR 1021");
}

#[test]
fn a_restore_from_a_pipe_keeps_its_copy_of_the_backup_off_a_small_disk() {
    let dir = crate::folder();
    let cluster = Cluster::start_in(dir.path(), 1, None);
    lake::create(&cluster, &dir.path().join("lake"));
    let frontend = &cluster.frontends[0];
    create_large_namespaces(frontend, 250);
    frontend.mariadb().ok("ALTER SYSTEM CREATE IMAGE");
    let file = dir.path().join("backup").display().to_string();
    run_program(["snapshot", "save", &file, "--endpoints", &frontend.rpc()]).expect(0, &[]);
    let bytes = fs::metadata(&file).expect("the backup exists").len();

    let target = dir.path().join("restored");
    let disk = Disk::mount(&target, 320 * MIB);
    disk.leave(2 * bytes - MIB);
    let restore = |temporary: &std::path::Path| {
        let script = "exec \"$0\" snapshot restore - --host 127.0.0.1 --meta-dir \"$2\" <\"$1\"";
        let mut shell = Command::new("sh");
        shell.args(["-c", script]).arg(binary()).arg(&file).arg(target.join("meta"));
        Ended::of(shell.env("TMPDIR", temporary))
    };
    restore(&target).expect(1, &["nothing was changed", "Set TMPDIR"]);
    restore(dir.path()).expect(0, &["Users: 'root'@'%'"]);
}

#[test]
fn a_full_disk_gets_the_room_of_old_changes_and_of_dropped_rows_back_without_writes() {
    const COUNT: usize = 200;
    let dir = crate::folder();
    let disk = Disk::mount(&dir.path().join("fe1/meta"), 1024 * MIB);
    let mut cluster = Cluster::start_in(dir.path(), 1, None);
    lake::create(&cluster, &dir.path().join("lake"));
    let frontend = &mut cluster.frontends[0];
    let low_bytes = setting(frontend, "min_free_disk_bytes");
    assert!((200 * MIB..=256 * MIB).contains(&low_bytes), "{low_bytes}");
    let text = create_large_namespaces(frontend, COUNT);
    let client = frontend.mariadb();
    client.ok("ALTER SYSTEM CREATE IMAGE");

    // The rows have 40 MiB, and the change feed has them once more.
    client.ok(&format!("ADMIN SET FRONTEND CONFIG ('min_free_disk_bytes' = '{}')", 1024 * MIB));
    eventually("writes are refused", || {
        frontend.log().contains("writes are refused").then_some(())
    });
    wait_for_state_below(frontend, 68);
    client.error("CREATE DATABASE more", "MiB in state");
    assert!(client.ok("SHOW FRONTENDS").column("ErrMsg")[0].contains("MiB in state"));
    assert!(frontend.log().contains("or lower min_free_disk_bytes"));

    disk.leave(low_bytes - 20 * MIB);
    client.ok("ADMIN SET FRONTEND CONFIG ('min_free_disk_bytes' = '')");
    for number in 1..COUNT {
        assert_eq!(frontend.ask("DELETE", &format!("{NAMESPACES}/n{number}"), "").0, 204);
    }
    eventually("writes are accepted again", || client.run("CREATE DATABASE more").ok());

    // The renewed snapshot and the log have everything.
    frontend.kill();
    fs::remove_dir_all(frontend.meta_dir().join("state")).expect("the folder exists");
    frontend.start_and_wait();
    assert!(frontend.ask("GET", &format!("{NAMESPACES}/n0"), "").1.contains(&text));
    assert_eq!(frontend.mariadb().databases("more").len(), 1);
}

#[test]
fn clients_get_no_more_memory_than_the_cgroup_has_whatever_the_settings_allow() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, None);
    limit(&mut frontend, "memory.max", 256 * MIB);
    frontend.configure("client_mem_limit", 1024 * MIB);
    frontend.configure("query_mem_limit", 1024 * MIB);
    frontend.start_and_wait();
    assert_eq!(setting(&frontend, "document_cache_bytes"), 24 * MIB);
    assert!(frontend.log().contains("is 256 MiB; give the frontend more, or lower client_mem"));
    let client = frontend.mariadb();
    client.error(
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 300) \
         SELECT repeat('x', 1000000) FROM n",
        "the machine or its cgroup has left",
    );
    eventually("the log names the limit", || {
        frontend.log().contains("large requests are refused").then_some(())
    });
    client.ok("CREATE DATABASE small");
}

#[test]
fn a_limit_of_threads_is_named_by_the_start_and_by_the_query_that_reaches_it() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, None);
    limit(&mut frontend, "pids.max", 20);
    frontend.start();
    frontend.expect_end(2, &["pids.max", "allows 20 threads"]);

    // This leaves room for eight queries.
    let processors = thread::available_parallelism().expect("the number is known").get() as u64;
    limit(&mut frontend, "pids.max", 80 + 4 * processors);
    frontend.start_and_wait();
    thread::scope(|scope| {
        for client in (0..9).map(|_| frontend.mariadb()) {
            scope.spawn(move || client.run("SELECT sleep(100)").is_ok());
        }
        eventually("a query is refused", || {
            frontend.log().contains("8 queries are running, and pids.max").then_some(())
        });
        frontend.mariadb().ok("CREATE DATABASE meanwhile");
        frontend.kill();
    });
}

#[test]
fn a_disk_without_inodes_refuses_writes_until_it_has_some() {
    let dir = crate::folder();
    let _disk = Disk::mount(&dir.path().join("fe1/meta"), 640 * MIB);
    let cluster = Cluster::start_in(dir.path(), 1, None);
    let frontend = &cluster.frontends[0];
    let others = frontend.meta_dir().join("others");
    fs::create_dir(&others).expect("a test may create folders");
    let free = rustix::fs::statvfs(&others).expect("the disk is mounted").f_favail;
    for number in 100..free {
        fs::write(others.join(number.to_string()), "").expect("an inode is left");
    }
    eventually("the log names the limit", || frontend.log().contains("inodes").then_some(()));
    let client = frontend.mariadb();
    client.error("CREATE DATABASE more", "almost no free inodes");
    fs::remove_dir_all(&others).expect("the folder exists");
    eventually("writes are accepted again", || client.run("CREATE DATABASE more").ok());
}
