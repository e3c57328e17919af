//! `quorate dev`: runs a cluster on this machine, with one process per frontend.
//!
//! Each frontend stops when its standard input is closed. Only this process holds the other ends of
//! those pipes, so all frontends stop when it ends, even if it is killed.

mod lake;

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail};
use clap::Args;
use indicatif::ProgressBar;
use quorate::proto::client::Rows;
use quorate_lake::statements::is_error;
use quorate_wire::errors;
use tokio::process::{Child, Command};

use super::client::{Client, Connector, execute, rows};
use super::login::LoginArguments;
use super::signals::StopSignals;
use super::{Exit, log, table};

/// Time limit for the start. If not all frontends have joined by then, all are stopped.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// Time after which a refused login ends the start. At first, no frontend may know the users.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);
/// Time limit for one statement during the start.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause between two checks of the frontends.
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
    /// Component file of the first module of a new cluster (default: the catalog)
    #[arg(long)]
    module: Option<PathBuf>,
    /// First port; each frontend uses five consecutive ports (default: 9010, 9020, 9030, 8030 and
    /// 8181 for the first frontend, one higher for each further one)
    #[arg(long)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=i64::from(BASE_PORT_MAX)))]
    base_port: Option<u16>,
    #[command(flatten)]
    login: LoginArguments,
}

struct Member {
    number: u16,
    dir: PathBuf,
    /// The ports for frontends, gRPC, MySQL, HTTP, and HTTP requests to the module.
    ports: [u16; PORTS as usize],
    observes: bool,
    child: Option<Child>,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let connector = arguments.login.connector().await?;
    let mut stops = StopSignals::new()?;
    if arguments.reset {
        reset(&arguments.dir).map_err(Exit::usage)?;
    }
    let mut members: Vec<Member> = (0..arguments.frontends + arguments.observers)
        .map(|index| Member::new(&arguments, index))
        .collect();
    let progress = ProgressBar::new_spinner().with_message("starting frontends");
    progress.enable_steady_tick(LOOK_INTERVAL);
    let helper = members[0].address();
    for member in &mut members {
        member.start(&helper, arguments.module.as_deref()).map_err(Exit::usage)?;
    }
    let formed = tokio::select! {
        formed = form(&mut members, &connector, &progress) => Some(formed),
        () = stops.next() => None,
    };
    progress.finish_and_clear();
    let done = match formed {
        Some(Ok(frontends)) => {
            greet(&arguments, &members, &connector, &frontends).await?;
            wait_for_stop(&mut members, &mut stops).await;
            Ok(())
        }
        Some(Err(error)) => Err(error.into()),
        None => Ok(()),
    };
    table::print_error("stopping the frontends");
    stop_all(&mut members).await;
    done
}

/// Waits for a signal to stop. Until then, reports each frontend that ends.
async fn wait_for_stop(members: &mut [Member], stops: &mut StopSignals) {
    loop {
        tokio::select! {
            () = stops.next() => return,
            () = tokio::time::sleep(LOOK_INTERVAL) => {}
        }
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
    fn new(arguments: &Arguments, index: u16) -> Self {
        let ports = match arguments.base_port {
            Some(base) => [0, 1, 2, 3, 4].map(|port| base + PORTS * index + port),
            None => [9010, 9020, 9030, 8030, 8181].map(|port| port + index),
        };
        let number = index + 1;
        let dir = arguments.dir.join(format!("fe{number}"));
        Self { number, dir, ports, observes: index >= arguments.frontends, child: None }
    }

    fn address(&self) -> String {
        format!("127.0.0.1:{}", self.ports[0])
    }

    async fn connect(&self, connector: &Connector) -> anyhow::Result<Client> {
        let client = connector.connect(&format!("127.0.0.1:{}", self.ports[1])).await;
        client.map_err(|exit| exit.error)
    }

    fn log(&self) -> PathBuf {
        self.dir.join("fe.log")
    }

    fn settings(&self) -> [String; 7] {
        let [edit_log, rpc, query, http, rest] = self.ports;
        [
            format!("meta_dir={}", self.dir.join("meta").display()),
            format!("edit_log_port={edit_log}"),
            format!("rpc_port={rpc}"),
            format!("query_port={query}"),
            format!("http_port={http}"),
            format!("rest_port={rest}"),
            "development=true".to_owned(),
        ]
    }

    fn command_line(&self) -> String {
        let program = std::env::current_exe().unwrap_or_else(|_| "quorate".into());
        let settings = self.settings().map(|setting| format!(" --set {setting}")).concat();
        format!("{} start{settings}", program.display())
    }

    fn start(&mut self, helper: &str, module: Option<&Path>) -> anyhow::Result<()> {
        let log = log::append(&self.dir, "fe.log")?;
        let program = std::env::current_exe().context("cannot find the path of this program")?;
        let mut command = Command::new(program);
        command.arg("start").arg("--stop-with-stdin");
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
    progress: &ProgressBar,
) -> anyhow::Result<Rows> {
    let started = Instant::now();
    let mut last = anyhow!("no frontend answered");
    while started.elapsed() < START_TIMEOUT {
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
            Err(error)
                if is_error(&error, errors::ACCESS_DENIED) && started.elapsed() > LOGIN_TIMEOUT =>
            {
                return Err(error);
            }
            Err(error) => last = error,
        }
        tokio::time::sleep(LOOK_INTERVAL).await;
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
                if !share_modules(&members[0], member) {
                    return Ok(Err(format!("frontend {} is starting", member.number)));
                }
                let kind = if member.observes { "OBSERVER" } else { "FOLLOWER" };
                let add = format!("ALTER SYSTEM ADD {kind} \"{}\"", member.address());
                execute(&mut client, &add, STATEMENT_TIMEOUT).await?;
            }
            Some(row) => {
                let is = |name| table::cell(&frontends, row, name).as_deref() == Some("true");
                let module = table::cell(&frontends, row, "Module");
                let serves = module.is_some_and(|module| module.contains('@'));
                ready += usize::from(is("Alive") && is("Join") && serves);
            }
        }
    }
    if ready < members.len() {
        return Ok(Err(format!("{ready} of {} frontends have joined", members.len())));
    }
    Ok(Ok(frontends))
}

/// Gives a frontend that has not joined yet the modules that the first one has compiled. Otherwise
/// all new frontends would compile the same modules at the same time, on the processors of one
/// machine. Returns false if the data directory of the new frontend does not exist yet.
fn share_modules(first: &Member, new: &Member) -> bool {
    let [from, to] = [first, new].map(|member| member.dir.join("meta/modules"));
    if !to.is_dir() {
        return false;
    }
    for file in std::fs::read_dir(from).into_iter().flatten().flatten() {
        if file.path().extension().is_some_and(|it| it == "module" || it == "functions") {
            // A frontend compiles what it does not get.
            let _ = std::fs::hard_link(file.path(), to.join(file.file_name()));
        }
    }
    true
}

async fn greet(
    arguments: &Arguments,
    members: &[Member],
    connector: &Connector,
    frontends: &Rows,
) -> anyhow::Result<()> {
    let shown = ["Role", "EditLogPort", "RpcPort", "QueryPort", "HttpPort", "Alive", "AppliedLsn"];
    let rows = frontends.rows.iter();
    let rows =
        rows.map(|row| shown.map(|name| table::cell(frontends, row, name).unwrap_or_default()));
    table::print_table(shown, rows)?;
    table::print(&format!("\nOpen the console: http://127.0.0.1:{}/", members[0].ports[3]))?;
    table::print("\nConnect to any frontend with mysql or mariadb:\n")?;
    for member in members {
        table::print(&format!("  mariadb -h 127.0.0.1 -P {} -u root", member.ports[2]))?;
    }
    let mut client = members[0].connect(connector).await?;
    if arguments.module.is_none()
        && let Err(error) = lake::create(&mut client, &arguments.dir).await
    {
        table::print_error(&format!("there is no catalog for Iceberg tables: {error:#}"));
    }
    lake::greet(&mut client, members[0].ports[4]).await?;
    let dir = arguments.dir.display();
    table::print(&format!("\nData and logs are in {dir}. Ctrl-C stops the cluster."))?;
    Ok(())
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
