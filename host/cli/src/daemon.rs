//! `quorate start --daemon`: runs a frontend in the background.
//!
//! The command starts this program again as a child process. The child opens a session of its own,
//! so it survives the end of the terminal. Its standard input is a socket to the parent. The child
//! reports the progress of its start on that socket, one message per line. The parent exits as soon
//! as it knows the result.
//!
//! | line | means |
//! |---|---|
//! | `waits` reason | the start waits for something that an operator may have to do |
//! | `notes` step | the start has taken a step with lasting consequences |
//! | `enters` reason | the frontend has joined and waits for the state; no action is needed |
//! | `serves` name | the frontend serves clients |
//! | `failed` reason | the frontend exits |

use std::io::{self, BufRead, BufReader, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::process::{Child, Command};
use std::time::Duration;

use anyhow::{Context, anyhow};
use quorate::compile_cache::shared_folder;
use quorate::config::Config;
use tokio::sync::watch;

use super::systemd::Systemd;
use super::waiting::StartLimit;
use super::{Exit, exit, lasting, log, restart, start, table};

/// Time limit for the start of the frontend, without compilations. If it does not serve clients by
/// then, the parent exits with an error, and the frontend keeps running.
const WAIT_TIMEOUT: Duration = Duration::from_secs(120);
/// The time between two checks of that limit.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// Starts a frontend in the background and returns when it serves clients. Fails if the frontend
/// exits first, or does not serve clients within [`WAIT_TIMEOUT`].
pub fn launch(arguments: &start::Arguments) -> Result<(), Exit> {
    // Report configuration errors here, before a process is started or a log file is opened.
    let (config, _) = start::configuration(arguments)?;
    let running = quorate::server::user(&config.meta_dir);
    let running = running.map_err(|error| restart::after_start_error(error, &config))?;
    if let Some(process) = running {
        let error = anyhow!("Frontend running as process {process}. Stop it first.");
        return Err(restart::beside_process(error, process, &config));
    }
    let (socket, child) =
        spawn(&config).map_err(|error| restart::after_log_error(error, &config))?;
    follow(&config, socket, child)
}

/// Starts this program again without `--daemon`. Returns the parent's end of the socket, and the
/// child process.
fn spawn(config: &Config) -> anyhow::Result<(UnixStream, Child)> {
    let out = log::open_output(&config.sys_log_dir).context("cannot use sys_log_dir")?;
    let (mine, theirs) = UnixStream::pair().context("cannot create a socket")?;
    let program = std::env::current_exe().context("cannot find the path of this program")?;
    let child = Command::new(program)
        .args(std::env::args_os().skip(1).filter(|argument| argument != "--daemon"))
        .arg("--started-as-daemon")
        .stdin(OwnedFd::from(theirs))
        .stdout(out.try_clone().context("cannot duplicate the handle of fe.out")?)
        .stderr(out)
        .spawn()
        .context("cannot start the frontend")?;
    Ok((mine, child))
}

/// Reads messages from the frontend until it serves clients or exits.
fn follow(config: &Config, socket: UnixStream, mut child: Child) -> Result<(), Exit> {
    let modules = shared_folder().unwrap_or_else(|| config.meta_dir.join("modules"));
    let mut limit = StartLimit::new(WAIT_TIMEOUT, modules);
    socket.set_read_timeout(Some(LOOK_INTERVAL))?;
    let logs = config.sys_log_dir.display();
    let process = child.id();
    let mut lines = BufReader::new(&socket);
    let (mut waits, mut failed) = (String::new(), None);
    let mut line = String::new();
    loop {
        if limit.is_over() {
            let error = anyhow!(
                "process {process} does not serve clients after {} s, but keeps running: {waits}; \
                 its log is {logs}/fe.log",
                WAIT_TIMEOUT.as_secs()
            );
            return Err(error.into());
        }
        match lines.read_line(&mut line) {
            Ok(0) => break,
            Ok(_) => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => continue,
            Err(error) => return Err(anyhow!("cannot follow process {process}: {error}").into()),
        }
        match std::mem::take(&mut line).trim_end().split_once(' ') {
            Some(("serves", who)) => {
                let line = format!("{who} serves as process {process}; its log is {logs}/fe.log");
                return Ok(table::print(&line)?);
            }
            Some(("waits", reason)) => {
                table::print_error(reason);
                reason.clone_into(&mut waits);
            }
            Some(("notes", step)) => lasting::tell(step),
            Some(("enters", reason)) => reason.clone_into(&mut waits),
            Some(("failed", reason)) => failed = Some(reason.to_owned()),
            _ => {}
        }
    }
    let ended = child.wait().context("cannot wait for the frontend")?;
    let reason = failed.unwrap_or_else(|| {
        format!("the frontend ended before it served clients ({ended}); see {logs}/fe.out")
    });
    let code = ended.code().and_then(|code| u8::try_from(code).ok()).filter(|code| *code > 0);
    Err(Exit::new(code.unwrap_or(exit::FAILED), anyhow!(reason)))
}

/// Tells who started this frontend how the start proceeds: `quorate start --daemon`, and systemd.
pub struct Starter {
    /// The socket to `quorate start --daemon`. `None` if the frontend runs in the foreground, and
    /// once that process knows the result of the start.
    parent: Option<UnixStream>,
    pub systemd: Systemd,
}

impl Starter {
    /// Connects to systemd if it waits for messages. If this process is a background frontend, also
    /// starts a new session and takes the socket from standard input.
    pub fn attach(is_daemon: bool) -> anyhow::Result<Self> {
        let systemd = Systemd::connect();
        if !is_daemon {
            return Ok(Self { parent: None, systemd });
        }
        match rustix::process::setsid() {
            // A frontend that has started again in order to heal leads its session already.
            Ok(_) | Err(rustix::io::Errno::PERM) => {}
            Err(error) => return Err(error).context("cannot start a new session"),
        }
        let socket = io::stdin().as_fd().try_clone_to_owned().context("cannot use the socket")?;
        Ok(Self { parent: Some(UnixStream::from(socket)), systemd })
    }

    /// Returns a function that reports a lasting step. Without a folder for logs, the log itself is
    /// on the terminal.
    pub fn notes(&self, config: &Config) -> io::Result<impl Fn(&str) + Sync + use<>> {
        let parent = self.parent.as_ref().map(UnixStream::try_clone).transpose()?;
        let has_log_file = !config.sys_log_dir.as_os_str().is_empty();
        let secrets = config.secrets();
        Ok(move |step: &str| match &parent {
            Some(socket) => send(socket, "notes", &secrets.hide(step)),
            None if has_log_file => lasting::tell(&secrets.hide(step)),
            None => {}
        })
    }

    /// Reports each new reason why the start waits. Never returns.
    pub async fn relay(&mut self, mut waits: watch::Receiver<String>) {
        while waits.changed().await.is_ok() {
            let reason = waits.borrow_and_update().clone();
            self.tell("waits", &reason);
            self.systemd.status(&reason);
        }
        std::future::pending().await
    }

    /// Reports a step between joining the cluster and serving clients.
    pub fn enters(&mut self, what: &str) {
        self.tell("enters", what);
        self.systemd.status(what);
    }

    /// Reports that the frontend serves clients, and closes the socket to the parent.
    pub fn serves(&mut self, who: &str) {
        self.tell("serves", who);
        self.leave();
        self.systemd.ready(&format!("{who} serves clients"));
    }

    /// Reports that the frontend begins to stop.
    pub fn stops(&mut self) {
        self.systemd.stopping();
    }

    /// Reports why this process exits, and closes the socket to the parent.
    pub fn failed(&mut self, reason: &str) {
        self.tell("failed", reason);
        self.leave();
        self.systemd.status(reason);
    }

    fn tell(&mut self, word: &str, text: &str) {
        if let Some(socket) = &self.parent {
            send(socket, word, text);
        }
    }

    fn leave(&mut self) {
        if let Some(socket) = self.parent.take() {
            // Standard input is a second handle of this socket and stays open. After the shutdown,
            // reads from it return end-of-file.
            let _ = socket.shutdown(std::net::Shutdown::Both);
        }
    }
}

fn send(mut parent: &UnixStream, word: &str, text: &str) {
    let line = text.replace('\n', " ");
    // The parent may have been interrupted. The frontend keeps running then.
    let _ = writeln!(parent, "{word} {line}");
}
