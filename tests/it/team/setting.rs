//! A team's cluster, as the manual sets it up: three followers and an observer on small disks, a
//! password for `root`, TLS, a bucket with vended credentials, maintenance, 100 tables, and a job that
//! keeps writing.
//!
//! Each setting and variable of Quorate and its clients comes from a code block of the manual. This
//! file only chooses the blocks, and fills in their secrets. If a story needs more, mend the page.

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use quorate_tests::guide::Block;
use quorate_tests::{Ended, Server, binary, eventually, eventually_within};

use super::QUICKSTART;
use super::machines::{FRONTENDS, JOBS, Machines, STORE};
use super::manual::{block, section};
use super::writer::Writer;
use crate::deploy_guide::machines as places;

const DEPLOY: &str = "docs/operate/deploy.md";
const SECURE: &str = "docs/operate/secure.md";
const STORAGE: &str = "docs/use/storage.md";

/// The keys of MinIO's user.
const KEY: &str = "quorate";
const SECRET: &str = "secret-of-minio";
/// The time in which a frontend that has just started is to be alive and current.
const RECOVERY: Duration = Duration::from_secs(180);

pub struct Team {
    pub writer: Writer,
    /// The token of the job that uses DuckDB.
    pub token: String,
    _minio: Server,
    pub machines: Machines,
    began: Instant,
}

impl Team {
    pub fn set_up() -> Self {
        let began = Instant::now();
        let mut machines = Machines::new(disk_bytes());
        announce(began, "making the packages");
        make_packages(&machines);
        announce(began, "installing the clients");
        install_wheel(&mut machines, JOBS, &block(QUICKSTART, "pip install"));
        announce(began, "deploying the frontends");
        deploy(&mut machines);
        announce(began, "installing the compactor");
        let compactor = block("docs/use/compaction.md", "pip install");
        install_wheel(&mut machines, places(&compactor.text)[0], &compactor);
        announce(began, "connecting MinIO");
        let minio = start_minio(&machines);
        for title in ["Create a catalog on S3 or MinIO", "Credential vending"] {
            // The other blocks are for Azure and Google Cloud.
            let of_s3 = section(STORAGE, title).into_iter().filter(|it| !it.text.contains("gs://"));
            of_s3.for_each(|block| _ = follow(&machines, &without_tls(with_keys(block))));
        }
        announce(began, "creating the jobs and their tables");
        let created = follow(&machines, &block("docs/use/access.md", "CREATE TOKEN"));
        let settings = block("docs/engines/pyiceberg.md", "credential:").text;
        machines.save(
            JOBS,
            ".pyiceberg.yaml",
            &settings.replace("TOKEN", &cell(&created, "Token")),
        );
        machines.shell(JOBS, &format!("python {}", script("fill.py")));
        let token = cell(&sql(&machines, JOBS, "CREATE TOKEN FOR etl"), "Token");
        let writer = Writer::start(&machines);
        let team = Self { writer, token, _minio: minio, machines, began };
        let tables = "SELECT count(*) FROM quorate.table_health WHERE Maintenance = 'ON'";
        assert_eq!(team.values(tables), ["100"]);
        team.check_health();
        team
    }

    /// Runs a story, and checks that it leaves the cluster healthy.
    pub fn play(&mut self, title: &str, story: fn(&mut Self)) {
        announce(self.began, title);
        story(self);
        self.check_health();
    }

    /// Returns the values of a query with one column, as the administrator gets them.
    pub fn values(&self, query: &str) -> Vec<String> {
        let shown = self.machines.shell(JOBS, &format!("quorate sql --format csv \"{query}\""));
        shown.lines().skip(1).map(str::to_owned).collect()
    }

    pub fn leader(&self) -> &'static str {
        eventually("there is a leader", || {
            let leaders = self.values("SELECT IP FROM quorate.frontends WHERE Role = 'LEADER'");
            FRONTENDS.into_iter().find(|machine| leaders == [*machine])
        })
    }

    /// Checks that all frontends work, that no task has failed, and that the writer goes on.
    fn check_health(&self) {
        let alive = "SELECT Role FROM quorate.frontends WHERE Alive = 'true' ORDER BY 1";
        eventually_within(RECOVERY, "all frontends are alive", || {
            (self.values(alive) == ["FOLLOWER", "FOLLOWER", "LEADER", "OBSERVER"]).then_some(())
        });
        let failed = self.values("SELECT Message FROM quorate.maintenance WHERE State = 'FAILED'");
        assert_eq!(failed, [""; 0]);
        self.writer.wait_for_appends();
        assert_eq!(self.writer.failures(), [""; 0]);
        eprintln!("    the fullest disk has {} MiB free", self.machines.least_free_bytes() >> 20);
    }

    /// Stops the writer, and checks that the table has each acknowledged row once.
    pub fn finish(mut self) {
        announce(self.began, "counting the rows of the writer");
        self.writer.stop_and_check(&self.machines);
    }
}

fn announce(began: Instant, title: &str) {
    eprintln!("{:>4} s  {title}", began.elapsed().as_secs());
}

/// Returns the path of a file in `tests/it/team/scripts`.
pub fn script(name: &str) -> String {
    format!("'{}'", xtask::workspace().join("tests/it/team/scripts").join(name).display())
}

/// Returns the free space that the guide asks for.
fn disk_bytes() -> u64 {
    let guide = fs::read_to_string(xtask::workspace().join(DEPLOY)).expect("it can be read");
    let (before, _) = guide.split_once(" GiB free").expect("the guide names the size of the disk");
    let gibibytes = before.rsplit(' ').next().and_then(|number| number.parse::<u64>().ok());
    gibibytes.expect("the size is a whole number") << 30
}

/// Stands for `make package wheel`, with the program under test.
fn make_packages(machines: &Machines) {
    crate::package::make(&machines.packages());
    let mut wheel = Command::new(xtask::workspace().join("xtask/wheel.sh"));
    wheel.env(quorate::compile_cache::COMPILED_MODULES, quorate_tests::compiled_modules());
    Ended::of(wheel.arg("--draft").arg(binary()).arg(machines.packages())).expect(0, &[".whl"]);
}

/// Takes the steps of "A new cluster" in the guide to security.
fn deploy(machines: &mut Machines) {
    for title in ["Install on every machine", "Start the first frontend"] {
        section(DEPLOY, title).iter().for_each(|block| _ = follow(machines, block));
    }
    let observer = section(DEPLOY, "Add and drop frontends").into_iter().take(2);
    let mut joins = section(DEPLOY, "Add followers").into_iter().chain(observer);
    while let Some(register) = joins.next() {
        let token = cell(&follow(machines, &register), "JoinToken");
        follow(machines, &filled(joins.next().expect("each frontend is started"), &[&token]));
    }
    follow(machines, &block(SECURE, "trusted_networks"));
    follow(machines, &block(SECURE, "systemctl restart"));

    let secrets = machines.meta_dir(FRONTENDS[0]).join("secrets");
    fs::copy(secrets.join("ca.crt"), machines.home(JOBS).join("ca.crt")).expect("there is a CA");
    let password = fs::read_to_string(secrets.join("root.password")).expect("it was generated");
    machines.keep(JOBS, &filled(block(SECURE, "QUORATE_ENDPOINTS"), &[password.trim()]).text);
}

fn install_wheel(machines: &mut Machines, machine: &'static str, block: &Block) {
    // The wheel exists, and the team has a cluster.
    let is_needed = |line: &&str| !line.starts_with("make ") && !line.starts_with("quorate dev");
    for line in block.text.lines().filter(is_needed) {
        if line.contains("pip install") {
            machines.download(machine, line);
        } else if let Some((create, enter)) = line.split_once(" && . ") {
            machines.shell(machine, create);
            machines.keep(machine, &format!(". {enter}"));
        } else {
            machines.shell(machine, line);
        }
    }
}

/// Starts MinIO with the user and the bucket that the guide to storage begins with.
fn start_minio(machines: &Machines) -> Server {
    let mut setup = Command::new(xtask::workspace().join("xtask/setup.sh"));
    let installed = Ended::of(setup.arg("engines")).expect(0, &[]);
    fs::create_dir_all(machines.home(STORE).join("data/bucket"))
        .expect("a test may create folders");
    let mut minio = machines.command(STORE, "exec \"$0\" server --address :9000 data");
    minio.arg(format!("{}/bin/minio", installed.trim()));
    minio.envs([("MINIO_ROOT_USER", KEY), ("MINIO_ROOT_PASSWORD", SECRET)]);
    minio.envs([("MINIO_UPDATE", "off"), ("MINIO_BROWSER", "off")]);
    let server = Server::start(&mut minio).expect("MinIO is installed");
    let ask = "curl -fsS http://minio:9000/minio/health/cluster";
    eventually("MinIO is ready", || {
        (Ended::of(&mut machines.command(JOBS, ask)).code == Some(0)).then_some(())
    });
    server
}

/// Runs a block where its first line says, or else in the administrator's terminal. Returns the
/// last output.
pub fn follow(machines: &Machines, block: &Block) -> String {
    let first = block.text.lines().next().unwrap_or_default();
    let has_place = first.starts_with("# on ") || first.starts_with("-- on ");
    let mut shown = String::new();
    for machine in if has_place { places(&block.text) } else { vec![JOBS] } {
        match block.kind.as_str() {
            "sh" => shown = machines.shell(machine, &block.text),
            "sql" => shown = sql(machines, machine, &block.text),
            "ini" => {
                let (_, file) = first.split_once(": ").expect("the first line names the file");
                machines.save(machine, file, &block.text);
            }
            other => panic!("a block of kind {other} in '{}'", block.section),
        }
    }
    shown
}

fn sql(machines: &Machines, machine: &str, statements: &str) -> String {
    machines.shell(machine, &format!("quorate sql --format json <<'END'\n{statements}\nEND"))
}

/// Puts secrets in the places that a block leaves open.
fn filled(mut block: Block, secrets: &[&str]) -> Block {
    assert_eq!(block.text.matches('…').count(), secrets.len(), "{}", block.text);
    for secret in secrets {
        block.text = block.text.replacen('…', secret, 1);
    }
    block
}

fn with_keys(block: Block) -> Block {
    if block.text.contains('…') { filled(block, &[KEY, SECRET]) } else { block }
}

/// Adapts a block to the team's MinIO, which has no certificate, as the guide's text says.
fn without_tls(mut block: Block) -> Block {
    let text = block.text.replace("AWS_ENDPOINT_URL=", "AWS_ALLOW_HTTP=true\nAWS_ENDPOINT_URL=");
    block.text = text.replace("https://minio:", "http://minio:");
    block
}

/// Returns the value of a column in the only row that some statements have printed.
fn cell(shown: &str, column: &str) -> String {
    let rows: serde_json::Value = serde_json::from_str(shown).expect("one result is printed");
    rows[0][column].as_str().unwrap_or_else(|| panic!("no {column} in {shown}")).to_owned()
}
