//! The workers of maintenance, inside frontends and apart, with engines that these tests play.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_tests::lake::Python;
use quorate_tests::{Cluster, Frontend, Mariadb, Server, binary, eventually, lake};
use serde_json::json;
use tempfile::TempDir;

const CLEAN: &str = "ALTER TABLE lake.shop.orders EXECUTE remove_orphan_files()";
const MERGE: &str = "ALTER TABLE lake.shop.orders EXECUTE rewrite_data_files()";

/// The beginning of scripts. `append` returns the path of the new manifest list.
const PRELUDE: &str = "
import shutil, zlib
from clients import *
def create(name, catalog='lake'):
    return pyiceberg(0, catalog).create_table(f'shop.{name}', COLUMNS)
def append(table):
    table.append(rows(1))
    return table.current_snapshot().manifest_list.removeprefix('file://')
";

/// Gives one table a list of 300 MiB, and another one four small lists with 80 MB of paths each.
const HUGE_LISTS: &str = r#"
from pyiceberg.avro.encoder import BinaryEncoder
from io import BytesIO
def avro(*values):
    encoder = BinaryEncoder(out := BytesIO())
    for value in values:
        (encoder.write_int if isinstance(value, int) else encoder.write_bytes)(value)
    return out.getvalue()
os.truncate(append(create('large', 'sandbox')), 300 << 20)
schema = b'{"type":"record","name":"r","fields":[{"name":"p","type":"string","field-id":500}]}'
head = b'Obj\x01' + avro(2, b'avro.codec', b'deflate', b'avro.schema', schema, 0) + bytes(16)
table = create('packed', 'sandbox')
for number, file in enumerate([append(table) for _ in range(4)]):
    paths = avro(*(b'%d-%04000d' % (number, path) for path in range(20_000)))
    with open(file, 'wb') as out:
        out.write(head + avro(20_000, zlib.compress(paths, 1)[2:-4]) + bytes(16))
"#;

/// A cluster with the table `lake.shop.orders`.
struct Site {
    cluster: Cluster,
    dir: TempDir,
}

impl Site {
    fn start(size: usize, engines: &str, is_inside: bool) -> Self {
        Self::with_variables(size, engines, is_inside, &[])
    }

    fn with_variables(size: usize, engines: &str, is_inside: bool, set: &[(&str, &str)]) -> Self {
        let dir = crate::folder();
        let file = dir.path().join("engines.conf");
        fs::write(&file, engines).expect("a test may write files");
        let cluster = Cluster::start_prepared(dir.path(), size, None, |_, frontend| {
            frontend.configure("lake_engines_file", file.display());
            frontend.configure("lake_worker", is_inside);
            for (name, value) in set {
                frontend.set_environment(name, value);
            }
        });
        lake::create(&cluster, &dir.path().join("lake"));
        let site = Self { cluster, dir };
        site.sql().ok("CREATE DATABASE lake.shop; CREATE TABLE lake.shop.orders (id INT)");
        site
    }

    /// Returns a client of the last frontend.
    fn sql(&self) -> Mariadb {
        self.cluster.frontends.last().expect("there is a frontend").mariadb()
    }

    /// Runs a script after [`PRELUDE`].
    fn python(&self, script: &str) {
        Python::of(&self.cluster).run("-c", &[&format!("{PRELUDE}{script}")]);
    }

    /// Creates the catalog `sandbox` with the table `shop.orders`.
    fn add_sandbox(&self) {
        let folder = self.dir.path().join("sandbox");
        fs::create_dir(&folder).expect("a test may create folders");
        self.sql().ok(&format!(
            "CREATE EXTERNAL CATALOG sandbox PROPERTIES ('type' = 'iceberg', \
             'iceberg.catalog.warehouse' = 'file://{}'); CREATE DATABASE sandbox.shop; \
             CREATE TABLE sandbox.shop.orders (id INT)",
            folder.display()
        ));
    }

    /// Returns the path in a column of the table's row in the inventory.
    fn path(&self, column: &str) -> PathBuf {
        let found = self.sql().ok("SELECT * FROM quorate.warehouse_tables");
        found.column(column)[0].trim_start_matches("file://").into()
    }

    /// Writes a file into the folder of the table, and waits until it is old enough to go.
    fn garbage(&self) -> PathBuf {
        self.sql().ok("ALTER CATALOG lake SET ('maintenance.longest-write' = '1s', \
                       'maintenance.min-file-age' = '1s')");
        let path = self.path("Location").join("lost.parquet");
        let file = File::create(&path).expect("a test may write files");
        let age = || file.metadata().ok()?.modified().ok()?.elapsed().ok();
        eventually("the file is old", || age().filter(|age| *age > Duration::from_millis(2500)));
        path
    }
}

/// Serves each connection to a port of the loopback address, and returns the port.
fn listen(serve: impl Fn(TcpStream, u16) -> std::io::Result<()> + Send + 'static) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a test may listen");
    let port = listener.local_addr().expect("it has an address").port();
    std::thread::spawn(move || {
        listener.incoming().flatten().for_each(|one| drop(serve(one, port)))
    });
    port
}

type Seen = Arc<Mutex<Vec<String>>>;

/// Plays Trino. `answer` gets the requests so far, and the URL for `nextUri`.
fn trino(answer: impl Fn(&[String], &str) -> serde_json::Value + Send + 'static) -> (String, Seen) {
    let seen = Seen::default();
    let requests = Arc::clone(&seen);
    let port = listen(move |mut stream, port| {
        let (mut reader, mut request) = (BufReader::new(&stream), String::new());
        while reader.read_line(&mut request)? > 2 {}
        let length = request.lines().find_map(|line| line.strip_prefix("content-length: "));
        let length = length.and_then(|text| text.parse().ok()).unwrap_or(0);
        reader.take(length).read_to_string(&mut request)?;
        let mut requests = requests.lock();
        requests.push(request);
        let body = answer(&requests, &format!("http://127.0.0.1:{port}/next")).to_string();
        let head =
            format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}", body.len());
        write!(stream, "{head}\r\n\r\n{body}")
    });
    (
        format!("[*]\ntype = trino\nurl = http://127.0.0.1:{port}\ntoken = hidden\ncatalog = ice"),
        seen,
    )
}

fn count(requests: &[String], method: &str) -> usize {
    requests.iter().filter(|request| request.starts_with(method)).count()
}

#[test]
fn trino_is_called_through_the_proxy_if_there_is_no_direct_connection() {
    let (proxy, seen) = trino(|_, _| json!({"id": "q"}));
    let proxy = proxy.lines().find_map(|line| line.strip_prefix("url = ")).expect("it has a URL");
    // This socket refuses connections, and its address does not count as loopback.
    let closed = tokio::net::TcpSocket::new_v4().expect("a test may open sockets");
    closed.bind(([0, 0, 0, 0], 0).into()).expect("a port is free");
    let url = format!("http://{}", closed.local_addr().expect("it has an address"));
    let engines = format!("[*]\ntype = trino\nurl = {url}");
    let site = Site::with_variables(1, &engines, true, &[("HTTP_PROXY", proxy), ("NO_PROXY", "")]);
    assert_eq!(site.sql().ok(MERGE).column("Message"), ["compacted by Trino, in query q"]);
    assert_eq!(count(&seen.lock(), &format!("POST {url}/v1/statement")), 1);
}

#[test]
fn trino_merges_again_after_a_lost_race_and_its_errors_show_no_secret() {
    let (engines, seen) = trino(|requests, next| {
        let is_post = requests.last().is_some_and(|last| last.starts_with("POST"));
        match (is_post, count(requests, "POST")) {
            (true, _) => json!({"id": "q", "nextUri": next}),
            (_, 1) => json!({"id": "q", "error": {"message": "Missing required files to delete"}}),
            (_, 2) => json!({"id": "q"}),
            (_, 3) => json!({"id": "q", "error": {"message": "the token hidden has expired"}}),
            _ => json!({"id": "q", "nextUri": next.replace("127.0.0.1", "localhost")}),
        }
    });
    let site = Site::start(1, &engines, true);
    assert_eq!(site.sql().ok(MERGE).column("Message"), ["compacted by Trino, in query q"]);
    let first = seen.lock()[0].clone();
    assert!(first.ends_with(r#"ALTER TABLE "ice"."shop"."orders" EXECUTE optimize"#), "{first}");
    assert!(first.contains("Bearer hidden"), "{first}");
    site.sql().error(MERGE, "the token *** has expired");
    site.sql().error(MERGE, "another address");
    let frontend = &site.cluster.frontends[0];
    let failed = "quorate_lake_tasks_failed_total{catalog=\"lake\",kind=\"merge\"}";
    eventually("the metrics count both", || (frontend.metric(failed) == Some(2.0)).then_some(()));
    assert!(!frontend.log().contains("hidden"));
}

#[test]
fn an_engine_gets_no_table_with_foreign_files_until_their_folder_is_opened_for_it() {
    let (engines, seen) = trino(|_, _| json!({"id": "q"}));
    let site = Site::start(1, &engines, true);
    site.python(
        "pay = append(create('pay'))
for name in ['thief', 'heir']: shutil.copy(pay, append(create(name)))",
    );
    let merge = |table| MERGE.replace("orders", table);
    site.sql().error(&merge("heir"), "open_folder");
    assert_eq!(count(&seen.lock(), "POST"), 0);
    assert_eq!(site.sql().ok(&merge("pay")).column("Message"), ["compacted by Trino, in query q"]);

    let dir = site.dir.path();
    let opened = format!("{engines}\nopen_folder = {}/lake for lake.shop.heir", dir.display());
    fs::write(dir.join("engines.conf"), opened).expect("a test may write files");
    eventually("the worker reads the file again", || site.sql().run(&merge("heir")).ok());
    site.sql().error(&merge("thief"), "open_folder");
    assert_eq!(count(&seen.lock(), "POST"), 2);
}

#[test]
fn an_engine_gets_no_name_that_can_mean_another_table() {
    let (engines, seen) = trino(|_, _| json!({"id": "q"}));
    let site = Site::start(1, &engines, true);
    site.add_sandbox();
    site.python(
        "lake = pyiceberg(0)
for levels in [('hr',), ('HR',), ('hr', 'old')]:
    lake.create_namespace(levels)
    lake.create_table((*levels, 'pay'), COLUMNS)
create('orders$data')",
    );
    // The file gives both catalogs the same name in Trino.
    for table in ["lake.HR.pay", "lake.shop.`orders$data`", "sandbox.shop.orders"] {
        site.sql().error(&MERGE.replace("lake.shop.orders", table), "another table");
    }
    assert_eq!(count(&seen.lock(), "POST"), 0);
    site.sql().ok(&MERGE.replace("shop.orders", "`hr.old`.pay"));
}

#[test]
fn huge_lists_cost_little_memory_and_stop_only_the_clean_of_their_tables() {
    let site = Site::start(1, "", true);
    let garbage = site.garbage();
    site.add_sandbox();
    site.python(HUGE_LISTS);
    let peak_mib = || {
        let process = site.cluster.frontends[0].process().expect("the frontend runs");
        let status = format!("/proc/{process}/status");
        let status = fs::read_to_string(status).expect("the frontend runs");
        let kib = status.split_whitespace().skip_while(|word| *word != "VmHWM:").nth(1);
        kib.and_then(|kib| kib.parse::<u64>().ok()).expect("Linux tells the peak") >> 10
    };
    let before = peak_mib();
    assert_eq!(site.sql().ok(CLEAN).column("Files"), ["1"]);
    assert!(!garbage.exists());
    for table in ["sandbox.shop.large", "sandbox.shop.packed"] {
        site.sql().error(&CLEAN.replace("lake.shop.orders", table), table);
    }
    assert!(peak_mib() < before + 256, "from {before} to {} MiB", peak_mib());
}

#[test]
fn a_clean_reads_another_table_only_after_a_commit_to_it() {
    let site = Site::start(1, "", true);
    let sql = site.sql();
    sql.ok("CREATE TABLE lake.shop.other (id INT)");
    sql.ok(CLEAN);
    // Damages the metadata file of the other table, and returns its path and content.
    let damage = || {
        let found = sql.ok("SELECT * FROM quorate.warehouse_tables WHERE Name = 'lake.shop.other'");
        let path = PathBuf::from(found.column("MetadataLocation")[0].trim_start_matches("file://"));
        let content = fs::read(&path).expect("the table has a metadata file");
        fs::write(&path, "{").expect("a test may write files");
        (path, content)
    };
    let (path, content) = damage();
    assert_eq!(sql.ok(CLEAN).column("Files"), ["0"]);
    fs::write(path, content).expect("a test may write files");
    sql.ok("ALTER TABLE lake.shop.other ADD COLUMN more INT");
    damage();
    sql.error(CLEAN, "1 tables are in doubt");
}

#[test]
fn a_pause_cancels_the_statement_in_trino() {
    let (engines, seen) = trino(|_, next| json!({"id": "q", "nextUri": next}));
    let site = Site::start(1, &engines, true);
    let client = site.sql();
    let merge = std::thread::spawn(move || client.error(MERGE, "paused"));
    eventually("Trino works", || (count(&seen.lock(), "GET") > 0).then_some(()));
    site.sql().ok("PAUSE MAINTENANCE");
    eventually("Trino is told", || (count(&seen.lock(), "DELETE") > 0).then_some(()));
    merge.join().expect("the statement ends with the reason");
    assert_eq!(count(&seen.lock(), "POST"), 1);
}

#[test]
fn starrocks_gets_its_own_statement() {
    const OK: &[u8] = &[0, 0, 0, 2, 0, 0, 0];
    let greeting = [
        &b"\x0a8.0.33\0\x01\0\0\x00abcdefgh\0\x00\x82\x21\x02\0\x08\0\x15"[..],
        &[0; 10],
        b"123456789012\0mysql_native_password\0",
    ];
    let (greeting, seen) = (greeting.concat(), Seen::default());
    let packets = Arc::clone(&seen);
    let port = listen(move |mut stream, _| {
        for (number, packet) in [(0, &greeting[..]), (2, OK), (1, OK)] {
            stream.write_all(&[&[packet.len() as u8, 0, 0, number][..], packet].concat())?;
            let mut head = [0; 4];
            stream.read_exact(&mut head)?;
            let mut payload = vec![0; usize::from(u16::from_le_bytes([head[0], head[1]]))];
            stream.read_exact(&mut payload)?;
            packets.lock().push(String::from_utf8_lossy(&payload).into_owned());
        }
        Ok(())
    });
    let engines = format!("[lake]\ntype = starrocks\nurl = mysql://127.0.0.1:{port}\nuser = etl");
    let site = Site::start(1, &engines, true);
    site.sql().ok(&MERGE.replace("()", "(rewrite_all = true)"));
    let wanted =
        "\x03ALTER TABLE `lake`.`shop`.`orders` EXECUTE rewrite_data_files(rewrite_all = true)";
    let seen = seen.lock().clone();
    assert!(seen[0].contains("etl\0") && seen[1] == wanted, "{seen:?}");
}

#[test]
fn a_command_gets_names_as_arguments_and_a_clean_environment_and_has_a_time_limit() {
    let dir = crate::folder();
    let (script, told) = (dir.path().join("merge.sh"), dir.path().join("told"));
    let text = r#"[ "$QUORATE_TASK_TABLE" = orders ] && exec sleep 600
        echo "$2|$HOME|$OWN" > "$1""#;
    fs::write(&script, text).expect("a test may write files");
    let engines = format!(
        "[*]\ntype = command\ncommand = /bin/sh\nargument = {}\nargument = {}\n\
         argument = {{table}}\nvariable = OWN=yes\ntimeout = 3s",
        script.display(),
        told.display()
    );
    let site = Site::start(1, &engines, true);
    site.sql().ok("CREATE TABLE lake.shop.`a $b` (id INT)");
    site.sql().ok(&MERGE.replace("orders", "`a $b`"));
    assert_eq!(fs::read_to_string(told).expect("the command has run"), "a $b||yes\n");
    site.sql().error(&format!("{MERGE} WHERE id = 1"), "takes no arguments");
    site.sql().error(MERGE, "more than 3s");
}

#[test]
fn a_worker_apart_deletes_garbage_also_after_the_loss_of_its_frontend() {
    let mut site = Site::start(3, "", false);
    let endpoints: Vec<_> = site.cluster.frontends.iter().map(Frontend::rpc).collect();
    let docs = include_str!("../../docs/reference/maintenance.md");
    let recipe = docs.split("```sql\n").find(|block| block.starts_with("CREATE USER worker"));
    let recipe = recipe.and_then(|block| block.split("```").next()).expect("the docs have it");
    let token = site.sql().ok(recipe).column("Token")[0].to_owned();
    for statement in ["SHOW MODULES", "SET GLOBAL query_timeout = 9", "DROP TABLE lake.shop.orders"]
    {
        site.sql().login("worker", &token).error(statement, "ERROR 5203");
    }
    let run_as_worker = |arguments: &[&str]| {
        let mut command = Command::new(binary());
        command.args(arguments).args(["--endpoints", &endpoints[2]]);
        quorate_tests::Ended::of(command.env("QUORATE_TOKEN", &token))
    };
    run_as_worker(&["subscribe"]).expect(1, &["REPOSITORY"]);
    run_as_worker(&["lake", "check", "lake"]).expect(0, &[]);
    run_as_worker(&["lake", "clean", "lake"]).expect(0, &[]);

    let mut command = Command::new(binary());
    command.env("QUORATE_TOKEN", &token);
    command.args(["lake", "worker", "--name", "apart", "--lease", "5s", "--endpoints"]);
    let mut worker = Server::start(command.arg(endpoints.join(","))).expect("the program starts");
    let garbage = site.garbage();
    assert_eq!(site.sql().ok(CLEAN).column("Files"), ["1"]);
    assert!(!garbage.exists());
    site.garbage();
    site.cluster.frontends[0].kill();
    eventually("the worker uses another frontend", || site.sql().run(CLEAN).ok());
    assert!(!garbage.exists() && worker.runs());
    let found = site.sql().ok("SELECT DISTINCT Worker FROM quorate.maintenance WHERE Files > 0");
    assert_eq!(found.column("Worker"), ["apart"]);
}

#[test]
fn nothing_is_deleted_in_a_pause_with_a_store_that_fails_or_after_a_take_over() {
    let site = Site::start(1, "", true);
    let (garbage, document) = (site.garbage(), site.path("MetadataLocation"));
    site.sql().ok("PAUSE MAINTENANCE");
    site.sql().error(CLEAN, "paused");
    site.sql().ok("RESUME MAINTENANCE");

    // A link to itself cannot be opened, also not by the user root.
    let aside = site.dir.path().join("aside");
    fs::rename(&document, &aside).expect("a test may move files");
    std::os::unix::fs::symlink(&document, &document).expect("a test may create links");
    site.sql().error(CLEAN, "has failed");
    fs::rename(&aside, &document).expect("a test may move files");
    assert!(garbage.exists());
    assert_eq!(site.sql().ok(CLEAN).column("Files"), ["1"]);

    let (other, warehouse) = (Cluster::start(1), site.dir.path().join("lake"));
    site.garbage();
    let take_over = format!("ALTER SYSTEM TAKE OVER WAREHOUSE 'file://{}'", warehouse.display());
    other.frontends[0].mariadb().ok(&take_over);
    site.sql().error(CLEAN, "TAKE OVER");
    assert!(garbage.exists());
}

#[test]
fn a_wrong_file_of_engines_stops_the_start_and_is_not_quoted() {
    let dir = crate::folder();
    let file = dir.path().join("engines.conf");
    fs::write(&file, "[*]\ntype = trino\npasword = hidden").expect("a test may write files");
    let mut frontend = Frontend::new(&dir.path().join("fe"), None, None);
    frontend.configure("lake_engines_file", file.display());
    frontend.start();
    frontend.expect_end(2, &["line 3 has an unknown name"]);
    assert!(!frontend.log().contains("hidden"));
}

/// Starts a site on whose `PATH` is a compactor in Python. `check` is the exit code of its check.
fn with_compactor(check: u8, requests: &str) -> (Site, TempDir) {
    let dir = crate::folder();
    let script = format!(
        "#!{}/bin/python
import json, os, sys
if '--check' in sys.argv: sys.exit({check})
def ask(request, *more):
    for part in [json.dumps(request).encode(), *more]: os.write(1, len(part).to_bytes(4, 'big') + part)
    return sys.stdin.buffer.read(int.from_bytes(sys.stdin.buffer.read(4), 'big'))
{requests}",
        Python::new().folder().display()
    );
    let file = dir.path().join("quorate-compact");
    fs::write(&file, script).expect("a test may write files");
    fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).expect("the file is the test's");
    let path = format!("{}:/usr/bin:/bin", dir.path().display());
    let engines = if check == 0 { "[*]\ntype = zamboni" } else { "" };
    (Site::with_variables(1, engines, true, &[("PATH", &path), ("OWN_KEY", "hidden")]), dir)
}

#[test]
fn a_compactor_without_its_packages_is_no_engine() {
    let (site, _dir) = with_compactor(1, "");
    // The worker has looked for engines before it runs a task.
    site.sql().ok(CLEAN);
    site.sql().error(MERGE, "extra [compaction]");
}

#[test]
fn the_compactor_has_no_keys_and_only_adds_files_to_its_table() {
    let requests = "own = json.loads(ask('metadata'))['location']
case = json.loads(ask('arguments'))['batch_size']
if case == 1: ask({'create': own + '/data/a=%2F/new'}, b'first')
if case == 2: ask({'create': own + '/data/a=%2F/new'}, b'second')
if case == 3: ask({'create': own + '-other/new'}, b'third')
if case == 4: ask({'read': own + '/link/engines.conf'})
if case == 5: sys.exit()
ask({'failed': repr([ask({'read': own + '/data/a=%2F/new'}), os.getenv('OWN_KEY')])})";
    let (site, _dir) = with_compactor(0, requests);
    let link = site.path("Location").join("link");
    std::os::unix::fs::symlink(site.dir.path(), link).expect("a test may create links");
    let ends = [
        "[b'first', None]",
        "exists already",
        "not in a location",
        "not in a location",
        "ended early",
    ];
    for (case, wanted) in (1..).zip(ends) {
        site.sql().error(&MERGE.replace("()", &format!("(batch_size => {case})")), wanted);
    }
}

#[test]
fn a_compactor_ends_before_it_takes_the_memory_of_its_frontend() {
    let requests = "import time
rows = b'x' * (json.loads(ask('arguments'))['batch_size'] << 20)
time.sleep(20 if len(rows) > 1 << 20 else 0)
ask({'failed': 'score ' + open('/proc/self/oom_score_adj').read()})";
    let (mut site, _dir) = with_compactor(0, requests);
    let frontend = &mut site.cluster.frontends[0];
    frontend.stop();
    crate::budgets::limit(frontend, "memory.max", 512 << 20);
    frontend.start_and_wait();
    site.sql().error(&MERGE.replace("()", "(batch_size => 500)"), "is 512 MiB, and leaves it");
    site.sql().error(&MERGE.replace("()", "(batch_size => 1)"), "score 1000");
}
