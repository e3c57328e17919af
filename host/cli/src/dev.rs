//! `quorate dev`: runs a cluster on this machine, with one process per frontend.
//!
//! Each frontend stops when its standard input is closed. Only this process holds the other ends of
//! those pipes, so all frontends stop when it ends, even if it is killed.

mod greeting;
pub mod lake;
mod modules;

use std::io::IsTerminal;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail};
use clap::Args;
use indicatif::ProgressBar;
use quorate::compile_cache::{self, COMPILED_FOLDER, COMPILED_MODULES};
use quorate::outside;
use quorate::proto::client::Rows;
use quorate_refusal::is_error;
use quorate_wire::errors;
use tokio::net::TcpSocket;
use tokio::process::{Child, Command};

use super::client::{Client, Connector, execute, rows};
use super::edition::{self, HAS_LAKE};
use super::login::LoginArguments;
use super::signals::{StopSignals, stdin_closed};
use super::start::{MODULE_HELP, MODULE_VARIABLE};
use super::waiting::StartLimit;
use super::{Exit, first_module, lasting, log, table};

/// Time limit for the start, without compilations. If not all frontends have joined by then, all
/// are stopped.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// Time after which a refused login counts, even if the frontend is not ready. At first, no
/// frontend may know the users.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);
/// Time limit for one statement during the start.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for a statement that is not repeated.
pub const SETUP_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum size of the answer to a probe, in bytes.
const PROBE_BYTES_MAX: usize = 64 << 10;
/// Shortest and longest pause between two checks of the frontends.
const FIRST_LOOK_INTERVAL: Duration = Duration::from_millis(10);
const LOOK_INTERVAL: Duration = Duration::from_millis(100);
/// Time limit for a frontend to stop. After it, the frontend is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of voters in a cluster, and here also of observers.
const EACH_KIND_MAX: u16 = 7;
/// Number of ports of each frontend.
const PORTS: u16 = 5;
/// Highest value of `--base-port`, for at most `2 * EACH_KIND_MAX` frontends.
const BASE_PORT_MAX: u16 = u16::MAX - 2 * PORTS * EACH_KIND_MAX;

#[derive(Args)]
pub struct Arguments {
    /// Create a small shop with rows and four weeks of history, unless lake.shop exists
    #[arg(long, conflicts_with = "module", hide = !HAS_LAKE)]
    sample: bool,
    /// Time for which the catalog lake keeps each point in time, or "off". No expiry removes the
    /// snapshots of that time (default: 7d for a new catalog)
    #[arg(long, value_name = "DURATION", conflicts_with = "module", hide = !HAS_LAKE)]
    retention: Option<String>,
    /// Number of frontends that vote
    #[arg(long, default_value_t = 3)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=i64::from(EACH_KIND_MAX)))]
    frontends: u16,
    /// Number of additional observers
    #[arg(long, default_value_t = 0)]
    #[arg(value_parser = clap::value_parser!(u16).range(0..=i64::from(EACH_KIND_MAX)))]
    observers: u16,
    /// Directory for data and logs
    #[arg(long, default_value = ".quorate")]
    dir: PathBuf,
    /// Delete the data of earlier runs first
    #[arg(long)]
    reset: bool,
    #[arg(long, value_name = "FILE", help = MODULE_HELP)]
    module: Option<PathBuf>,
    /// File with the services that modules may call; a url can be on loopback
    #[arg(long, value_name = "FILE")]
    receivers: Option<PathBuf>,
    /// First port; each frontend uses five consecutive ports (default: 9010, 9020, 9030, 8030 and
    /// 8181 for the first frontend, one higher for each further one)
    #[arg(long)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=i64::from(BASE_PORT_MAX)))]
    base_port: Option<u16>,
    /// Use free ports, and a temporary directory that is deleted at the end
    #[arg(long, conflicts_with_all = ["dir", "reset"])]
    temporary: bool,
    /// When the cluster is ready, print only its addresses, as one line of JSON
    #[arg(long)]
    json: bool,
    /// Stop when standard input is closed
    #[arg(long)]
    stop_with_stdin: bool,
    #[command(flatten)]
    login: LoginArguments,
}

struct Member {
    number: u16,
    dir: PathBuf,
    /// The ports for frontends, gRPC, MySQL, HTTP, and HTTP requests to the module.
    ports: [u16; PORTS as usize],
    /// The sockets that [`reserve`] the ports.
    _reserved: Vec<TcpSocket>,
    observes: bool,
    is_temporary: bool,
    receivers_file: Option<PathBuf>,
    child: Option<Child>,
}

pub async fn run(mut arguments: Arguments) -> Result<(), Exit> {
    let has_retention = arguments.retention.is_some();
    edition::refuse_lake_options(&[
        ("--sample", arguments.sample),
        ("--retention", has_retention),
    ])?;
    let connector = arguments.login.connector().await?;
    let mut stops = StopSignals::new()?;
    let temporary = arguments.temporary.then(|| tempfile::TempDir::with_prefix("quorate-"));
    let temporary = temporary.transpose().context("cannot create a temporary directory")?;
    if let Some(folder) = &temporary {
        folder.path().clone_into(&mut arguments.dir);
    }
    // The ports come first: a cluster that runs on them must be neither reset nor filled.
    let mut members = (0..arguments.frontends + arguments.observers)
        .map(|index| Member::new(&arguments, index))
        .collect::<anyhow::Result<Vec<_>>>()?;
    let has_data = || members.iter().any(|it| quorate::config::has_data(&it.dir.join("meta")));
    if arguments.reset || !has_data() {
        first_module::check(arguments.module.as_deref())?;
    }
    if arguments.reset {
        reset(&arguments.dir).map_err(Exit::usage)?;
    }
    let is_new = !has_data();
    if is_new && !arguments.temporary {
        let dir = std::path::absolute(&arguments.dir)?;
        lasting::tell(&format!("founding a NEW cluster, because {} has none", dir.display()));
    }
    let done = tokio::select! {
        failed = serve(&arguments, &mut members, connector) => failed,
        () = stops.next() => Ok(()),
        () = stdin_closed(), if arguments.stop_with_stdin => Ok(()),
    };
    table::print_error("stopping the frontends");
    stop_all(&mut members).await;
    let removed = temporary.map_or(Ok(()), tempfile::TempDir::close);
    done?;
    Ok(removed.context("cannot remove the temporary directory")?)
}

/// Starts the cluster, fills it, prints its addresses and watches it. Returns only an error.
async fn serve(
    arguments: &Arguments,
    members: &mut [Member],
    mut connector: Connector,
) -> Result<(), Exit> {
    let helper = members[0].address();
    let compiled = shared_modules(&arguments.dir).map_err(Exit::usage)?;
    for member in members.iter_mut() {
        member.start(&helper, arguments.module.as_deref(), &compiled).map_err(Exit::usage)?;
    }
    let frontends = match form(members, &connector, &compiled).await {
        Err(error) if is_error(&error, errors::ACCESS_DENIED) && !connector.has_secret() => {
            if arguments.stop_with_stdin || !std::io::stdin().is_terminal() {
                return Err(Exit::from(anyhow!(
                    "the cluster in {} needs a login: give the password of root in \
                     QUORATE_PASSWORD or with --password-file, or delete all its data with --reset",
                    arguments.dir.display()
                )));
            }
            connector = arguments.login.as_root().connector().await?;
            form(members, &connector, &compiled).await?
        }
        formed => formed?,
    };
    let contents = lake::prepare(arguments, &members[0], &connector).await?;
    let services = modules::services(arguments, &members[0], &connector).await?;
    let offer = greeting::Offer { contents, services };
    if arguments.json {
        greeting::for_programs(&arguments.dir, &members[0], &offer)?;
    } else {
        greeting::for_people(&arguments.dir, members, &connector, &frontends, &offer)?;
    }
    watch(members).await
}

/// Returns the folder through which one frontend compiles each module for all.
fn shared_modules(dir: &Path) -> anyhow::Result<PathBuf> {
    let folder = compile_cache::shared_folder().unwrap_or_else(|| dir.join(COMPILED_FOLDER));
    let created = std::fs::create_dir_all(&folder);
    created.with_context(|| format!("cannot create {}", folder.display()))?;
    Ok(folder)
}

/// Binds a port without listening; 0 means a free port. While the socket exists, the kernel chooses
/// the port for nobody else, but a frontend can listen on it.
fn reserve(port: u16) -> std::io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, port).into())?;
    Ok(socket)
}

/// Reports each frontend that ends.
async fn watch(members: &mut [Member]) -> ! {
    loop {
        tokio::time::sleep(LOOK_INTERVAL).await;
        for member in members.iter_mut() {
            if let Some(how) = member.ended() {
                table::print_error(&format!(
                    "frontend {} ended ({how}); log: {}; to start it again:\n  {}",
                    member.number,
                    member.log().display(),
                    member.command_line()
                ));
            }
        }
    }
}

impl Member {
    fn new(arguments: &Arguments, index: u16) -> anyhow::Result<Self> {
        let mut ports = match arguments.base_port {
            Some(base) => [0, 1, 2, 3, 4].map(|port| base + PORTS * index + port),
            None if arguments.temporary => [0; PORTS as usize],
            None => [9010, 9020, 9030, 8030, 8181].map(|port| port + index),
        };
        let mut reserved = Vec::new();
        for port in &mut ports {
            let socket = reserve(*port).map_err(|error| {
                anyhow!(
                    "cannot use port {port}: {error}; stop the program that has the port, or \
                     choose other ports with --base-port"
                )
            })?;
            *port = socket.local_addr()?.port();
            reserved.push(socket);
        }
        let number = index + 1;
        let dir = arguments.dir.join(format!("fe{number}"));
        let (observes, is_temporary) = (index >= arguments.frontends, arguments.temporary);
        let receivers_file = arguments.receivers.as_ref().map(std::path::absolute).transpose()?;
        Ok(Self {
            number,
            dir,
            ports,
            _reserved: reserved,
            observes,
            is_temporary,
            receivers_file,
            child: None,
        })
    }

    fn address(&self) -> String {
        format!("127.0.0.1:{}", self.ports[0])
    }

    async fn connect(&self, connector: &Connector) -> anyhow::Result<Client> {
        let client = connector.connect(&format!("127.0.0.1:{}", self.ports[1])).await;
        client.map_err(|exit| exit.error)
    }

    fn console(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports[3])
    }

    fn rest(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports[4])
    }

    /// Asks the probe for readiness, which needs no login.
    async fn is_ready(&self) -> bool {
        let options = outside::Options::new(STATEMENT_TIMEOUT, "--ca-file");
        let Ok(client) = outside::Client::new(options) else { return false };
        let request = client.request(reqwest::Method::GET, &format!("{}/readyz", self.console()));
        client.fetch(request, PROBE_BYTES_MAX).await.is_ok_and(|(status, _)| status.is_success())
    }

    fn log(&self) -> PathBuf {
        self.dir.join("fe.log")
    }

    fn settings(&self) -> Vec<String> {
        let [edit_log, rpc, query, http, rest] = self.ports;
        let mut settings = vec![
            format!("meta_dir={}", self.dir.join("meta").display()),
            format!("edit_log_port={edit_log}"),
            format!("rpc_port={rpc}"),
            format!("query_port={query}"),
            format!("http_port={http}"),
            format!("rest_port={rest}"),
            "development=true".to_owned(),
            // Nobody logs in, so no variable or file may open the ports to other machines.
            "insecure=true".to_owned(),
            "bind_address=127.0.0.1".to_owned(),
        ];
        // Only a frontend with a folder for logs writes an audit log.
        if ["QUORATE_SYS_LOG_DIR", "LOG_DIR"].iter().all(|name| std::env::var_os(name).is_none()) {
            settings.push(format!("sys_log_dir={}", self.dir.display()));
        }
        if self.is_temporary {
            settings.push("ballast_bytes=0".to_owned());
        }
        if let Some(file) = &self.receivers_file {
            settings.push(format!("receivers_file={}", file.display()));
        }
        settings
    }

    fn command_line(&self) -> String {
        let program = std::env::current_exe().unwrap_or_else(|_| "quorate".into());
        format!("{} start --set {}", program.display(), self.settings().join(" --set "))
    }

    fn start(
        &mut self,
        helper: &str,
        module: Option<&Path>,
        compiled: &Path,
    ) -> anyhow::Result<()> {
        let log = log::append(&self.dir, "fe.log")?;
        let program = std::env::current_exe().context("cannot find the path of this program")?;
        let mut command = Command::new(program);
        command.arg("start").arg("--stop-with-stdin").env(COMPILED_MODULES, compiled);
        command.env_remove(MODULE_VARIABLE);
        for setting in self.settings() {
            command.arg("--set").arg(setting);
        }
        if self.number > 1 {
            command.arg("--helper").arg(helper);
        } else if let Some(module) = module {
            command.arg("--module").arg(module);
        }
        command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(log);
        let child = command.spawn().context("cannot start a frontend")?;
        if let Some(pid) = child.id() {
            std::fs::write(self.dir.join("fe.pid"), format!("{pid}\n"))
                .with_context(|| format!("cannot write {}", self.dir.join("fe.pid").display()))?;
        }
        self.child = Some(child);
        Ok(())
    }

    /// Returns the exit status if the process has ended since the last call.
    fn ended(&mut self) -> Option<std::process::ExitStatus> {
        let ended = self.child.as_mut()?.try_wait().ok().flatten();
        if ended.is_some() {
            self.child = None;
        }
        ended
    }

    /// Returns the last line of the log that is not empty.
    fn last_words(&self) -> String {
        let log = std::fs::read_to_string(self.log()).unwrap_or_default();
        log.lines().rev().find(|line| !line.is_empty()).unwrap_or("").to_owned()
    }
}

/// Registers the frontends and waits until all are alive and have joined. Returns the rows of `SHOW
/// FRONTENDS`.
async fn form(
    members: &mut [Member],
    connector: &Connector,
    compiled: &Path,
) -> anyhow::Result<Rows> {
    let progress = ProgressBar::new_spinner().with_message("starting frontends");
    progress.enable_steady_tick(LOOK_INTERVAL);
    let started = Instant::now();
    let mut last = anyhow!("no frontend answered");
    let mut knows_users = false;
    let mut limit = StartLimit::new(START_TIMEOUT, compiled.to_owned());
    while !progress.suspend(|| limit.is_over()) {
        for member in members.iter_mut() {
            if let Some(how) = member.ended() {
                bail!("frontend {} did not start ({how}): {}", member.number, member.last_words());
            }
        }
        match look(members, connector).await {
            Ok(Ok(rows)) => return Ok(rows),
            Ok(Err(waiting)) => {
                last = anyhow!("{waiting}");
                progress.set_message(waiting);
            }
            // Only the user can help if `root` has a password.
            Err(error) if is_error(&error, errors::ACCESS_DENIED) => {
                if knows_users || started.elapsed() > LOGIN_TIMEOUT {
                    return Err(error);
                }
                knows_users = members[0].is_ready().await;
            }
            Err(error) => last = error,
        }
        let pause = (started.elapsed() / 20).clamp(FIRST_LOOK_INTERVAL, LOOK_INTERVAL);
        tokio::time::sleep(pause).await;
    }
    Err(last.context(format!("the cluster is not ready after {} s", START_TIMEOUT.as_secs())))
}

/// Checks the cluster once. Returns the rows of `SHOW FRONTENDS` if all frontends are ready,
/// otherwise what is missing.
async fn look(members: &[Member], connector: &Connector) -> anyhow::Result<Result<Rows, String>> {
    let mut client = members[0].connect(connector).await?;
    let modules = rows(&mut client, "SHOW MODULES", STATEMENT_TIMEOUT).await?;
    if !modules.rows.iter().any(|row| row.values.iter().any(|cell| table::text(cell) == "ACTIVE")) {
        return Ok(Err("installing the first module".to_owned()));
    }
    let frontends = rows(&mut client, "SHOW FRONTENDS", STATEMENT_TIMEOUT).await?;
    let mut ready = 0;
    for member in members {
        let port = Some(member.ports[0].to_string());
        let mut rows = frontends.rows.iter();
        match rows.find(|row| table::cell(&frontends, row, "EditLogPort") == port) {
            None => {
                let kind = if member.observes { "OBSERVER" } else { "FOLLOWER" };
                let add = format!("ALTER SYSTEM ADD {kind} \"{}\"", member.address());
                execute(&mut client, &add, STATEMENT_TIMEOUT).await?;
            }
            Some(row) => {
                let is = |name| table::cell(&frontends, row, name).as_deref() == Some("true");
                let module = table::cell(&frontends, row, "Module");
                let serves = module.is_some_and(|module| !module.is_empty());
                ready += usize::from(is("Alive") && is("Join") && serves);
            }
        }
    }
    if ready < members.len() {
        return Ok(Err(format!("{ready} of {} frontends have joined", members.len())));
    }
    Ok(Ok(frontends))
}

/// Stops the frontends: closes the standard input of each one, and waits until its process has
/// ended.
async fn stop_all(members: &mut [Member]) {
    for member in members.iter_mut() {
        if let Some(child) = &mut member.child {
            drop(child.stdin.take());
        }
    }
    for member in members.iter_mut() {
        let Some(child) = &mut member.child else { continue };
        if tokio::time::timeout(STOP_TIMEOUT, child.wait()).await.is_err() {
            table::print_error(&format!("frontend {} does not stop: killing it", member.number));
            if let Err(error) = child.kill().await {
                table::print_error(&format!("cannot kill frontend {}: {error}", member.number));
            }
        }
    }
}

/// Removes the folders `fe1`, `fe2` and so on that an earlier run created, and its Iceberg tables.
/// Keeps all other files.
fn reset(dir: &Path) -> anyhow::Result<()> {
    let members = (1..=2 * EACH_KIND_MAX).map(|number| dir.join(format!("fe{number}")));
    let members: Vec<_> = members.filter(|member| member.join("fe.pid").exists()).collect();
    // Without an earlier run here, the tables would be those of another cluster.
    if !members.is_empty() {
        lasting::tell(&format!("deleting the cluster in {} and its tables", dir.display()));
        lake::reset(dir)?;
    }
    for member in members {
        std::fs::remove_dir_all(&member)
            .with_context(|| format!("cannot remove {}", member.display()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::fs;

    use super::*;

    #[test]
    fn a_reset_deletes_only_what_an_earlier_run_has_created() {
        let dir = tempfile::tempdir().unwrap();
        let (member, lake) = (dir.path().join("fe1"), dir.path().join("lake"));
        fs::create_dir(&lake).unwrap();
        fs::write(lake.join(".quorate.json"), "{}").unwrap();
        reset(dir.path()).unwrap();
        assert!(lake.exists(), "another cluster has marked it");
        fs::create_dir(&member).unwrap();
        fs::write(member.join("fe.pid"), "1").unwrap();
        reset(dir.path()).unwrap();
        assert!(!lake.exists() && !member.exists() && dir.path().exists());
    }
}
