//! The data that a release has stored opens whole, and gives the answers that it gave then.
//!
//! The README beside the fixtures describes them, and the format of `expected.txt`.

mod level_eight;
mod level_five;
mod level_nine;
mod level_seven;
mod level_six;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use quorate::cluster::VERSION;
use quorate::types::Level;
use quorate_tests::{Ended, Frontend, binary, eventually, eventually_within, files, modules};
use serde_json::Value;

/// On a new machine, a module waits while the frontend compiles the catalogs of a fixture.
const COMPILE_LIMIT: Duration = Duration::from_mins(5);

/// A folder of fixtures with `expected.txt`, from a cluster that a release has founded.
struct Fixture {
    /// The commit of the release, which is also the name of the folder.
    commit: &'static str,
    /// The folder that the stored locations of tables name.
    home: &'static str,
    /// The port in the stored address of the frontend.
    edit_log_port: &'static str,
    /// The fields of HTTP answers that `expected.txt` lists, separated by spaces.
    fields: &'static str,
}

/// The cluster of release 0.1.0. The archives of 0.2.0 to 0.2.3 continue it. Those from 0.3.0
/// on only have the same folder and port.
const FIRST: Fixture = Fixture {
    commit: "49c0d13",
    home: "/tmp/quorate-release-49c0d13",
    edit_log_port: "62900",
    fields: "current-snapshot-id holder metadata-location name sql table-uuid token view-uuid",
};
/// The catalog of release 0.1.0.
const OWN_CATALOG: &str = "catalog@1.0.0";

fn password(user: &str) -> String {
    format!("{user}-pw")
}

impl Fixture {
    fn folder(&self) -> PathBuf {
        xtask::workspace().join("tests/fixtures").join(self.commit)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.folder().join(name)).expect("the fixture can be read")
    }

    /// Returns the requests of a section of `expected.txt`, each with the lines of its answer.
    fn section(&self, name: &str) -> Vec<(String, Vec<String>)> {
        let (text, heading) = (self.read("expected.txt"), format!("## {name}"));
        let lines = text.lines().skip_while(|line| *line != heading).skip(1);
        let mut requests: Vec<(String, Vec<String>)> = Vec::new();
        for line in lines.take_while(|line| !line.starts_with("## ")) {
            match line.strip_prefix("> ") {
                Some(request) => requests.push((request.to_owned(), Vec::new())),
                None => requests.last_mut().expect("a request comes first").1.push(line.to_owned()),
            }
        }
        assert!(!requests.is_empty(), "the section {name} has no requests");
        requests
    }

    fn unpack(&self, archive: &str) {
        let mut tar = Command::new("tar");
        tar.args(["--no-same-owner", "-C", self.home, "-xJf"])
            .arg(self.folder().join("..").join(archive));
        Ended::of(&mut tar).expect(0, &[]);
    }

    fn collect_fields(&self, value: &Value, fields: &mut BTreeSet<String>) {
        match value {
            Value::Array(items) => items.iter().for_each(|item| self.collect_fields(item, fields)),
            Value::Object(members) => {
                for (key, value) in members {
                    if self.fields.split(' ').any(|field| field == key) {
                        fields.insert(format!("\"{key}\":{value}"));
                    }
                    self.collect_fields(value, fields);
                }
            }
            _ => {}
        }
    }
}

/// A frontend of this program, with a fresh copy of the release's warehouse.
struct Release {
    fixture: &'static Fixture,
    frontend: Frontend,
    /// The catalog that takes the place of the release's own in requests.
    catalog: String,
    /// Keeps other tests, also those of other clones, away from the folder and the port.
    _lock: File,
}

impl Release {
    fn new(fixture: &'static Fixture) -> Self {
        let home = fixture.home;
        let lock = File::create(format!("{home}.lock")).expect("a test may write files");
        lock.lock().expect("the file can be locked");
        if Path::new(home).exists() {
            files::remove(Path::new(home));
        }
        let mut frontend = Frontend::new(Path::new(home), None, None);
        frontend.register_as("127.0.0.1");
        frontend.configure("edit_log_port", fixture.edit_log_port);
        frontend.log_in("root", &password("root"));
        fixture.unpack(&format!("{}/warehouse.tar.xz", fixture.commit));
        Self { fixture, frontend, catalog: OWN_CATALOG.to_owned(), _lock: lock }
    }

    fn with_data_directory() -> Self {
        Self::with_archive(&FIRST, "49c0d13/data.tar.xz")
    }

    fn with_archive(fixture: &'static Fixture, archive: &str) -> Self {
        let release = Self::new(fixture);
        fixture.unpack(archive);
        fs::rename(Path::new(fixture.home).join("data"), release.frontend.meta_dir())
            .expect("the archive has the folder");
        release
    }

    fn restore_and_start(&mut self, backup: &str) {
        let (meta_dir, port) = (self.meta_dir(), self.fixture.edit_log_port);
        let place = ["--meta-dir", &meta_dir, "--host", "127.0.0.1", "--edit-log-port", port];
        self.quorate(&[&["snapshot", "restore", backup], &place[..]].concat()).expect(0, &[]);
        self.frontend.start_and_wait();
    }

    fn meta_dir(&self) -> String {
        self.frontend.meta_dir().display().to_string()
    }

    /// Runs `quorate` as `root`, in the folder of the fixtures.
    fn quorate(&self, arguments: &[&str]) -> Ended {
        let mut command = Command::new(binary());
        command.args(arguments).current_dir(self.fixture.folder());
        command.env("QUORATE_ENDPOINTS", self.frontend.rpc());
        Ended::of(command.env("QUORATE_PASSWORD", password("root")))
    }

    /// Sends the requests of these sections and compares the answers.
    fn assert_answers(&self, sections: &[&str]) {
        for (request, expected) in sections.iter().flat_map(|name| self.fixture.section(name)) {
            assert_eq!(self.answer(&request), expected, "{request}");
        }
    }

    fn answer(&self, request: &str) -> Vec<String> {
        match request.splitn(3, ' ').collect::<Vec<_>>()[..] {
            ["sql", user, statements] => self.sql(user, statements),
            ["run", user, statements] => {
                self.frontend.mariadb().login(user, &password(user)).ok(statements);
                Vec::new()
            }
            [kind, user, statements] if kind.starts_with("left") => {
                let count = kind["left".len()..].parse().expect("a number of columns");
                let left = |row: String| Vec::from_iter(row.split('\t').take(count)).join("\t");
                self.sql(user, statements).into_iter().map(left).collect()
            }
            ["http", user, path] => self.http(user, path),
            ["activate", OWN_CATALOG] => self.activate(&self.catalog),
            ["activate", module] => self.activate(module),
            ["quorate", ..] => {
                let ended = self.quorate(&request.split(' ').skip(1).collect::<Vec<_>>());
                println!("{request}: {ended:?}");
                vec![format!("exit {}", ended.code.expect("no signal ends the command"))]
            }
            _ => panic!("unknown kind of request: {request}"),
        }
    }

    /// Returns the rows, or the number of the error.
    fn sql(&self, user: &str, statements: &str) -> Vec<String> {
        match self.frontend.mariadb().login(user, &password(user)).run(statements) {
            Ok(output) => output.text.lines().skip(1).map(str::to_owned).collect(),
            Err(error) => {
                println!("{error}");
                let errors = error.lines().filter(|line| line.starts_with("ERROR "));
                errors.map(|line| line.split(' ').take(2).collect::<Vec<_>>().join(" ")).collect()
            }
        }
    }

    /// Returns the status, and the sorted [`Fixture::fields`] of the body.
    fn http(&self, user: &str, path: &str) -> Vec<String> {
        let token = match user {
            "token" | "jwt" => self.fixture.read(&format!("{user}.txt")).trim().to_owned(),
            user => self.login_token(user),
        };
        let header = format!("Authorization: Bearer {token}\r\n");
        let (status, body) = self.frontend.ask_with("GET", path, &header, "");
        let mut fields = BTreeSet::new();
        let body = serde_json::from_str(&body).expect("the body is JSON");
        self.fixture.collect_fields(&body, &mut fields);
        [status.to_string()].into_iter().chain(fields).collect()
    }

    fn login_token(&self, user: &str) -> String {
        let secret = password(user);
        let form = format!("grant_type=client_credentials&client_id={user}&client_secret={secret}");
        let header = "Content-Type: application/x-www-form-urlencoded\r\n";
        let (_, body) = self.frontend.ask_with("POST", "/v1/oauth/tokens", header, &form);
        let answer: Value = serde_json::from_str(&body).expect("the body is JSON");
        answer["access_token"].as_str().unwrap_or_else(|| panic!("no token: {body}")).to_owned()
    }

    /// Activates a module, and accepts what that breaks.
    fn activate(&self, module: &str) -> Vec<String> {
        let plan = eventually_within(COMPILE_LIMIT, "the frontend acknowledges the module", || {
            let plan = self.sql("root", &format!("EXPLAIN ACTIVATE MODULE '{module}'"));
            let mut missing = plan.iter().filter_map(|line| line.strip_prefix("MissingVoters\t"));
            missing.all(str::is_empty).then_some(plan)
        });
        let token = plan.iter().find_map(|line| line.strip_prefix("Token\t"));
        let breaking = token.map(|token| format!("BREAKING '{token}'")).unwrap_or_default();
        self.frontend.mariadb().ok(&format!("ACTIVATE MODULE '{module}' {breaking}"));
        Vec::new()
    }
}

#[test]
fn the_data_directory_of_a_release_replays_to_its_digests_and_gives_its_answers() {
    let mut release = Release::with_data_directory();
    release.quorate(&["verify", "--meta-dir", &release.meta_dir()]).expect(0, &[]);
    release.frontend.start_and_wait();
    release.assert_answers(&["read", "data", "write"]);
}

#[test]
fn the_backup_of_a_release_is_restored_and_gives_its_answers() {
    let mut release = Release::new(&FIRST);
    release.restore_and_start("backup.qbk");
    release.assert_answers(&["read", "backup", "write"]);
}

impl Release {
    /// Returns a column of `SHOW MODULES` for the active module.
    fn active(&self, column: &str) -> String {
        let query = format!("SELECT {column} FROM quorate.modules WHERE State = 'ACTIVE'");
        self.sql("root", &query).concat()
    }

    /// Returns the metrics that say whether a level and a catalog wait.
    fn waiting(&self) -> [bool; 2] {
        let url = format!("http://127.0.0.1:{}/metrics", self.frontend.http_port());
        let login = format!("root:{}", password("root"));
        let mut curl = Command::new("curl");
        let metrics = Ended::of(curl.args(["-fsS", "--noproxy", "*", "-u", &login, &url]));
        let metrics = metrics.expect(0, &[]);
        ["level", "catalog"].map(|part| {
            let name = format!("quorate_upgrade_waiting{{part=\"{part}\"}} ");
            metrics.lines().find_map(|line| line.strip_prefix(&name)).expect("a metric") == "1"
        })
    }

    fn level(&self) -> String {
        self.frontend.mariadb().ok("SHOW FRONTENDS").column("Level").concat()
    }
}

#[test]
fn an_upgrade_brings_level_and_catalog_and_the_answers_stay() {
    let mut release = Release::with_data_directory();
    release.frontend.start_and_wait();
    release.quorate(&["upgrade", "--plan"]).expect(0, &[]);
    assert_eq!((release.level(), release.active("ShippedWith")), ("1".into(), "0.1.0".into()));
    assert_ne!(release.active("Upgrade"), "NULL");
    assert_eq!(release.waiting(), [true; 2]);

    release.quorate(&["upgrade"]).expect(0, &[]);
    assert_eq!(release.level(), Level::NEWEST.to_string());
    eventually("the catalog's release", || {
        (release.active("ShippedWith") == VERSION).then_some(())
    });
    assert_eq!((release.active("Upgrade"), release.waiting()), ("NULL".into(), [false; 2]));
    let since = release.active("ActiveSinceLsn");
    release.quorate(&["upgrade"]).expect(0, &[]);
    assert_eq!(release.active("ActiveSinceLsn"), since);

    release.catalog = format!("catalog@{}", release.active("Version"));
    assert_ne!(release.catalog, OWN_CATALOG);
    release.assert_answers(&["read", "data", "write"]);
    readers_need_a_majority(&mut release.frontend);
    release.quorate(&["verify", "--meta-dir", &release.meta_dir()]).expect(0, &[]);
}

/// Adds an observer, kills the only voter, and starts the observer again.
fn readers_need_a_majority(voter: &mut Frontend) {
    let dir = crate::folder();
    let helper = format!("127.0.0.1:{}", FIRST.edit_log_port);
    let mut observer = Frontend::new(dir.path(), Some(helper), None);
    let added = voter.mariadb().ok(&format!("ALTER SYSTEM ADD OBSERVER '{}'", observer.address()));
    observer.set_environment("QUORATE_JOIN_TOKEN", added.column("JoinToken")[0]);
    observer.log_in("root", &password("root"));
    observer.start_and_wait();
    let reader = observer.mariadb().login("analyst", &password("analyst"));
    reader.ok("SET read_consistency = 'linearizable'; SHOW TABLES FROM sales");
    observer.stop();
    voter.kill();
    observer.start();
    eventually("root logs in", || observer.mariadb().run("SELECT 1").ok());
    reader.error("SELECT 1", "only users with the privilege OPERATE");
}

#[test]
fn an_upgrade_replaces_a_module_of_the_operator_only_when_it_is_told_to() {
    let mut release = Release::with_data_directory();
    release.frontend.start_and_wait();
    release.activate("lease@0.1.0");
    release.quorate(&["upgrade"]).expect(0, &[]);
    assert_eq!(
        (release.level(), release.active("Name")),
        (Level::NEWEST.to_string(), "lease".into())
    );

    // Clients of the other module would notice, so the first attempt only installs the catalog.
    release.quorate(&["upgrade", "--replace-catalog"]).expect(1, &[]);
    assert_eq!(release.active("Name"), "lease");
    let own = "SELECT Version FROM quorate.modules WHERE Name = 'catalog' AND Version <> '1.0.0'";
    let own = release.sql("root", own).concat();
    let plan = release.sql("root", &format!("EXPLAIN ACTIVATE MODULE 'catalog@{own}'"));
    let token = plan.iter().find_map(|line| line.strip_prefix("Token\t")).expect("it breaks");
    release.quorate(&["upgrade", "--replace-catalog", "--breaking", token]).expect(0, &[]);
    assert_eq!(release.active("Version"), own);
    release.assert_answers(&["read"]);
}

#[test]
fn a_module_of_the_new_level_is_checked_with_entries_from_before_the_level_rose() {
    let mut release = Release::with_data_directory();
    release.frontend.start_and_wait();
    release.quorate(&["module", "install", modules::CATALOG_1]).expect(1, &[]);
    let client = release.frontend.mariadb();
    client.ok("CREATE DATABASE before_the_rise");
    let raise = format!("ALTER SYSTEM SET LEVEL {}", Level::NEWEST);
    eventually("the level rises", || client.run(&raise).ok());
    release.quorate(&["module", "install", modules::CATALOG_1]).expect(0, &[]);
    let found = client.ok(&format!("CHECK MODULE 'catalog@{VERSION}' LIMIT 100"));
    assert!(!found.column("Severity").contains(&"ERROR"), "{}", found.text);
}

#[test]
fn the_data_directory_of_release_0_2_0_replays_to_its_digests_and_gives_its_answers() {
    let mut release = Release::with_archive(&FIRST, "0.2.0/upgraded.tar.xz");
    release.quorate(&["verify", "--meta-dir", &release.meta_dir()]).expect(0, &[]);
    release.frontend.start_and_wait();
    let folders = "SELECT Type, Role, Location FROM quorate.warehouse_folders \
                   WHERE Catalog = 'second' ORDER BY Location";
    let expected =
        [("DATABASE", "LOCATION", ""), ("TABLE", "LOCATION", "/items"), ("TABLE", "DATA", "/rows")]
            .map(|(kind, role, end)| {
                format!("{kind}\t{role}\tfile://{}/warehouse-2/chosen{end}", FIRST.home)
            });
    assert_eq!(release.sql("root", folders), expected);
    release.sql("root", "ALTER TABLE second.shop.items ADD COLUMN later INT");
    let columns = release.frontend.mariadb().ok("DESC second.shop.items");
    assert_eq!(columns.column("Field"), ["id", "name", "price", "later"]);
    release.catalog = "catalog@0.2.0".to_owned();
    release.assert_answers(&["read", "data", "write"]);
}

/// Checks that a cleanup fails with a reason, and that the console and Python get the same one.
fn assert_clients_refuse_the_catalog(release: &Release, reason: &str) {
    for command in [&["lake", "clean", "lake"][..], &["lake", "clean", "lake", "--delete"]] {
        release.quorate(command).expect(1, &[reason, "run `quorate upgrade`"]);
    }

    let url = format!("http://127.0.0.1:{}/api/v1/console/modules", release.frontend.http_port());
    let login = format!("root:{}", password("root"));
    let mut curl = Command::new("curl");
    Ended::of(curl.args(["-fsS", "--noproxy", "*", "-u", &login, &url])).expect(0, &[reason]);
}

#[test]
fn an_upgrade_of_release_0_2_0_brings_moments_and_the_answers_stay() {
    let mut release = Release::with_archive(&FIRST, "0.2.0/upgraded.tar.xz");
    release.frontend.start_and_wait();
    assert_eq!((release.level(), release.active("ShippedWith")), ("2".into(), "0.2.0".into()));
    assert_eq!(release.waiting(), [true; 2]);
    release.quorate(&["module", "install", modules::CATALOG_1]).expect(1, &[]);
    assert_clients_refuse_the_catalog(&release, "the catalog of release 0.2.0 is active");

    release.quorate(&["upgrade"]).expect(0, &[]);
    assert_eq!(release.level(), Level::NEWEST.to_string());
    eventually("the catalog's release", || {
        (release.active("ShippedWith") == VERSION).then_some(())
    });
    let client = release.frontend.mariadb();
    client.ok("CREATE TAG upgraded ON CATALOG second");
    client.ok("ALTER TABLE second.shop.items DROP COLUMN price");
    let columns = client.ok("DESC `second@upgraded`.shop.items");
    assert_eq!(columns.column("Field"), ["id", "name", "price"]);
    release.catalog = format!("catalog@{}", release.active("Version"));
    release.assert_answers(&["read", "data", "write"]);
    release.frontend.kill();
    release.quorate(&["verify", "--meta-dir", &release.meta_dir()]).expect(0, &[]);
}

#[test]
fn the_data_directory_of_release_0_2_1_replays_to_its_digests_and_gives_its_answers() {
    let mut release = Release::with_archive(&FIRST, "0.2.1/upgraded.tar.xz");
    release.quorate(&["verify", "--meta-dir", &release.meta_dir()]).expect(0, &[]);
    release.frontend.start_and_wait();
    let client = release.frontend.mariadb();
    let columns = |table: &str| client.ok(&format!("DESC {table}")).column("Field").join(" ");
    assert_eq!(columns("third.shop.items"), "id name");
    assert_eq!(columns("`third@late`.shop.items"), "id");
    assert_eq!(columns("`third@early`.shop.gone"), "id");
    let tasks = "SELECT Kind FROM quorate.maintenance WHERE Catalog = 'third' AND State = 'DONE'";
    assert!(release.sql("root", tasks).contains(&"expire".to_owned()));
    client.ok("RESTORE CATALOG third TO 'early'");
    assert_eq!(columns("third.shop.gone"), "id");
    release.catalog = "catalog@0.2.1".to_owned();
    release.assert_answers(&["read", "data", "write"]);
}

#[test]
fn the_data_directory_of_release_0_2_2_replays_to_its_digests_and_gives_its_answers() {
    let mut release = Release::with_archive(&FIRST, "0.2.2/upgraded.tar.xz");
    release.quorate(&["verify", "--meta-dir", &release.meta_dir()]).expect(0, &[]);
    release.frontend.start_and_wait();
    let client = release.frontend.mariadb();
    assert_eq!(client.ok("SET module = 'kv'; GET beside").column("value"), ["kept"]);
    client.error("CREATE TABLE third.ruled.refused (id BIGINT)", "needs the property 'owner'");
    client.ok("ALTER TABLE third.ruled.wide ADD COLUMN d INT");
    assert_eq!(client.ok("DESC third.ruled.wide").column("Field")[300..], ["a", "b", "c", "d"]);
    assert_eq!(client.ok("DESC `third@late`.shop.items").column("Field"), ["id"]);
    release.catalog = "catalog@0.2.2".to_owned();
    // Lists of modules and of databases have gained rows since the answers were stored.
    let is_added = |row: &str| matches!(row.split('\t').next(), Some("kv" | "needs-owner"));
    for (request, expected) in
        ["read", "data", "write"].into_iter().flat_map(|name| FIRST.section(name))
    {
        let mut answer = release.answer(&request);
        answer.retain(|row| !is_added(row));
        assert_eq!(answer, expected, "{request}");
    }
}

#[test]
fn the_data_directory_of_release_0_2_3_replays_to_its_digests_and_gives_its_answers() {
    let mut release = Release::with_archive(&FIRST, "0.2.3/upgraded.tar.xz");
    release.quorate(&["verify", "--meta-dir", &release.meta_dir()]).expect(0, &[]);
    release.frontend.start_and_wait();
    let client = release.frontend.mariadb();
    for (statement, part) in [
        ("SHOW SECURITY INTEGRATIONS", "company"),
        ("SHOW GRANTS FOR EXTERNAL GROUP 'data-team'", "db_admin"),
        ("SHOW PROPERTY FOR 'limited'", "max_user_connections\t7"),
        ("SHOW PROC '/colocation_group'", "daily"),
        ("SHOW CREATE DATABASE kept", "data_quota"),
        ("SHOW CREATE TABLE kept.sales", "partition_live_number"),
        ("SHOW MATERIALIZED VIEWS FROM kept", "sums"),
    ] {
        let rows = release.sql("root", statement);
        assert!(rows.iter().any(|row| row.contains(part)), "{statement}: {rows:?}");
    }
    assert_eq!(client.ok("DESC kept.doubled").column("Type"), ["date", "bigint(20)"]);
    let partitions = client.ok("SHOW PARTITIONS FROM kept.sales");
    assert_eq!(partitions.column("PartitionName"), ["p20200102", "p20200103"]);
    // The entries of the recycle bin end after a day. The replay has compared their bytes.
    client.ok("CREATE TABLE kept.gone (id INT)");
    assert_eq!(client.ok("SET module = 'kv'; GET beside").column("value"), ["kept"]);
    release.frontend.kill();
    release.quorate(&["verify", "--meta-dir", &release.meta_dir()]).expect(0, &[]);
}
