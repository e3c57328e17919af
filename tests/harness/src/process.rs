//! A frontend that runs as a child process.

use std::fs::File;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use quorate::faults;
use rustix::process::Signal;

use crate::program::{Ended, binary, run_program, send_signal};
use crate::{Mariadb, eventually, eventually_within, free_ports};

const HTTP_TIMEOUT: Duration = Duration::from_secs(10);
/// Time limit for a start. In a benchmark, each new frontend compiles the catalog, which takes a
/// minute of processor time.
const READY_LIMIT: Duration = Duration::from_secs(180);
/// The beginnings of the environment variables with keys and endpoints of object stores.
const CLOUD_PREFIXES: [&str; 3] = ["AWS_", "GOOGLE_", "AZURE_"];
/// The variable for the key `insecure`.
const INSECURE: &str = "QUORATE_INSECURE";
/// The variable that names the configuration file.
const CONF: &str = "QUORATE_CONF";

/// A frontend, running or not. Killed when dropped.
pub struct Frontend {
    dir: PathBuf,
    host: String,
    /// The ports for frontends, gRPC, MySQL, HTTP, and HTTP requests to the module.
    pub ports: [u16; 5],
    /// Ports of 127.0.0.1 that forward to the gRPC and MySQL ports, if clients must use such ports.
    pub forwarded: Option<(u16, u16)>,
    /// A command that sets up the environment of the program and then replaces itself by the
    /// program (`exec`). Empty if there is none.
    pub wrapper: Vec<String>,
    /// The address of a frontend to join through, for the next starts.
    pub helper: Option<String>,
    module: Option<PathBuf>,
    settings: Vec<String>,
    /// True if a configuration file decides on `insecure`.
    has_conf: bool,
    /// More arguments of the `mariadb` client for this frontend.
    pub client_arguments: Vec<String>,
    environment: Vec<(String, String)>,
    /// The user and the password of clients.
    login: (String, String),
    child: Option<Child>,
}

impl Frontend {
    /// Prepares a frontend on free ports. Does not start it. `helper` is the address of a frontend
    /// to join through; `module` is the file of the first module of a new cluster, instead of the
    /// catalog.
    ///
    /// # Panics
    /// If no ports are free.
    pub fn new(dir: &Path, helper: Option<String>, module: Option<&str>) -> Self {
        std::fs::create_dir_all(dir).expect("a test may create folders");
        Self {
            dir: dir.to_owned(),
            host: "127.0.0.1".to_owned(),
            ports: free_ports(),
            forwarded: None,
            wrapper: Vec::new(),
            helper,
            module: module.map(PathBuf::from),
            settings: Vec::new(),
            has_conf: false,
            client_arguments: Vec::new(),
            environment: Vec::new(),
            login: ("root".to_owned(), String::new()),
            child: None,
        }
    }

    /// Sets a configuration key for the next starts.
    pub fn configure(&mut self, key: &str, value: impl std::fmt::Display) {
        self.settings.push(format!("{key}={value}"));
    }

    /// Sets `insecure` for the next starts, by its variable. Without this call it is true.
    pub fn set_insecure(&mut self, is_insecure: bool) {
        self.set_environment(INSECURE, &is_insecure.to_string());
    }

    /// Writes the `fe.conf` of the next starts into the frontend's folder. From now on, `insecure`
    /// is false unless that file sets it.
    ///
    /// # Panics
    /// If the file cannot be written.
    pub fn write_conf(&mut self, text: &str) {
        let file = self.dir.join("fe.conf");
        std::fs::write(&file, text).expect("a test may write files");
        self.set_environment(CONF, &file.to_string_lossy());
        self.has_conf = true;
    }

    /// Returns the path of a file that the founding of a closed cluster generates.
    pub fn secret_file(&self, name: &str) -> PathBuf {
        self.meta_dir().join(quorate::config::SECRETS_FOLDER).join(name)
    }

    /// Waits until the frontend has the generated password of `root`. Returns it, and lets clients
    /// log in with it from now on.
    ///
    /// # Panics
    /// If the frontend ends, or gets no password.
    pub fn take_password(&mut self) -> String {
        let file = self.secret_file(quorate::security::ROOT_PASSWORD);
        let password = eventually("the frontend has the password of root", || {
            assert!(self.runs(), "the frontend ended; its log:\n{}", self.log());
            std::fs::read_to_string(&file).ok()
        });
        self.log_in("root", password.trim());
        password.trim().to_owned()
    }

    /// Sets an environment variable for the next starts.
    pub fn set_environment(&mut self, name: &str, value: &str) {
        self.environment.push((name.to_owned(), value.to_owned()));
    }

    /// Lets [`set_clock`](Self::set_clock) take effect, from the next start on.
    pub fn allow_clock_changes(&mut self) {
        let file = self.dir.join("clock").display().to_string();
        self.set_environment(faults::CLOCK_OFFSET_FILE, &file);
    }

    /// Sets the lead of the frontend's wall clock, also while it runs.
    ///
    /// # Panics
    /// If its file cannot be written.
    pub fn set_clock(&self, hours: i64) {
        let (next, lead_us) = (self.dir.join("clock.next"), hours * 3_600_000_000);
        let written = std::fs::write(&next, lead_us.to_string());
        written
            .and_then(|()| std::fs::rename(next, self.dir.join("clock")))
            .expect("it is written");
    }

    /// Limits the number of file descriptors for the next starts.
    pub fn limit_descriptors(&mut self, count: u32) {
        let script = format!("ulimit -n {count} && exec \"$0\" \"$@\"");
        self.wrapper = vec!["sh".to_owned(), "-c".to_owned(), script];
    }

    /// Chooses other ports for the next starts.
    ///
    /// # Panics
    /// If no ports are free.
    pub fn relocate(&mut self) {
        self.ports = free_ports();
    }

    /// Exchanges the ports of two frontends for their next starts.
    pub fn swap_ports(&mut self, other: &mut Self) {
        std::mem::swap(&mut self.ports, &mut other.ports);
    }

    /// Exchanges the folders of two frontends for their next starts. Each then runs with the data
    /// of the other one at its own address.
    pub fn swap_folders(&mut self, other: &mut Self) {
        std::mem::swap(&mut self.dir, &mut other.dir);
    }

    /// Sets the host under which the frontend is registered, instead of 127.0.0.1. Call it before
    /// the first start.
    pub fn register_as(&mut self, host: &str) {
        host.clone_into(&mut self.host);
        self.configure("frontend_address", host);
    }

    /// Returns the registered address, `host:edit_log_port`.
    pub fn address(&self) -> String {
        format!("{}:{}", self.host, self.ports[0])
    }

    /// Returns the address for gRPC clients, `127.0.0.1:rpc_port`.
    pub fn rpc(&self) -> String {
        format!("127.0.0.1:{}", self.forwarded.map_or(self.ports[1], |(rpc, _)| rpc))
    }

    /// Returns the ports for frontends, gRPC, MySQL, HTTP, and HTTP requests to the module, as other
    /// machines see them.
    pub fn ports(&self) -> [u16; 5] {
        self.ports
    }

    /// Returns the HTTP port.
    pub fn http_port(&self) -> u16 {
        self.ports[3]
    }

    /// Returns the port for HTTP requests to the module.
    pub fn rest_port(&self) -> u16 {
        self.ports[4]
    }

    /// Returns the port for other frontends.
    pub fn edit_log_port(&self) -> u16 {
        self.ports[0]
    }

    /// Returns the MySQL port for clients.
    pub fn query_port(&self) -> u16 {
        self.forwarded.map_or(self.ports[2], |(_, query)| query)
    }

    /// Returns the process id. Returns `None` before the start, and after [`kill`](Self::kill),
    /// [`stop`](Self::stop) or [`wait_end`](Self::wait_end).
    pub fn process(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Returns the data directory.
    pub fn meta_dir(&self) -> PathBuf {
        self.dir.join("meta")
    }

    /// Sets the user and the password with which clients log in from now on, instead of `root`
    /// without a password.
    pub fn log_in(&mut self, user: &str, password: &str) {
        self.login = (user.to_owned(), password.to_owned());
    }

    /// Returns a MySQL client of this frontend.
    pub fn mariadb(&self) -> Mariadb {
        let (user, password) = &self.login;
        let client = Mariadb::new(self.query_port()).with(&self.client_arguments);
        client.login(user, password)
    }

    /// Lets the next starts name no first module.
    pub fn forget_module(&mut self) {
        self.module = None;
    }

    /// Runs `quorate module` with this frontend as its endpoint.
    ///
    /// # Panics
    /// If the program cannot be started.
    pub fn module(&self, arguments: &[&str]) -> Ended {
        run_program([&["module", "--endpoints", &self.rpc()][..], arguments].concat())
    }

    /// Returns the response to an HTTP GET, with its status line and headers. `host` is the value
    /// of the header `Host`. Returns `None` if there is no response.
    pub fn get_as(&self, host: &str, path: &str) -> Option<String> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.http_port())).ok()?;
        stream.set_read_timeout(Some(HTTP_TIMEOUT)).ok()?;
        write!(stream, "GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n").ok()?;
        let mut response = String::new();
        stream.read_to_string(&mut response).ok()?;
        Some(response)
    }

    /// Works like [`get_as`](Self::get_as), with the host `localhost`.
    ///
    /// # Panics
    /// If there is no response.
    pub fn get(&self, path: &str) -> String {
        self.get_as("localhost", path).expect("the frontend serves HTTP")
    }

    /// Sends an HTTP request to the module. Returns the status and the body of the answer.
    ///
    /// # Panics
    /// If there is no answer.
    pub fn ask(&self, method: &str, target: &str, body: &str) -> (u16, String) {
        self.ask_with(method, target, "", body)
    }

    /// Works like [`ask`](Self::ask), with more headers, each with its line end.
    ///
    /// # Panics
    /// If there is no answer.
    pub fn ask_with(&self, method: &str, target: &str, headers: &str, body: &str) -> (u16, String) {
        let address = ("127.0.0.1", self.rest_port());
        let mut stream = TcpStream::connect(address).expect("rest_port is open");
        stream.set_read_timeout(Some(HTTP_TIMEOUT)).expect("the time is not 0");
        let length = body.len();
        let request = format!(
            "{method} {target} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{headers}\
             Content-Length: {length}\r\n\r\n{body}"
        );
        stream.write_all(request.as_bytes()).expect("the frontend reads the request");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).expect("the frontend answers");
        let (head, body) = answer.split_once("\r\n\r\n").expect("headers end with an empty line");
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
        (status.expect("an answer begins with its status"), body.to_owned())
    }

    /// Returns the value of a metric, if it exists. `name` includes the labels, if any.
    pub fn metric(&self, name: &str) -> Option<f64> {
        let metrics = self.get("/metrics");
        let value = |line: &str| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok();
        metrics.lines().find_map(value)
    }

    /// Returns the arguments `--set KEY=VALUE` for all settings of this frontend.
    pub fn setting_arguments(&self) -> Vec<String> {
        let [edit_log, rpc, query, http, rest] = self.ports;
        let own = [
            format!("meta_dir={}", self.meta_dir().display()),
            format!("edit_log_port={edit_log}"),
            format!("rpc_port={rpc}"),
            format!("query_port={query}"),
            format!("http_port={http}"),
            format!("rest_port={rest}"),
            // Tests start hundreds of frontends and copy their data directories. Most need no
            // reserved file of 64 MiB.
            "ballast_bytes=0".to_owned(),
        ];
        // Most tests are about other things than logins and TLS.
        let is_chosen = self.has_conf || self.environment.iter().any(|(name, _)| name == INSECURE);
        let insecure = (!is_chosen).then(|| "insecure=true".to_owned());
        let all = own.into_iter().chain(insecure).chain(self.settings.iter().cloned());
        all.flat_map(|setting| ["--set".to_owned(), setting]).collect()
    }

    /// Returns the command that starts the frontend, with standard error in a file.
    ///
    /// # Panics
    /// If the file cannot be written.
    pub fn command(&self) -> Command {
        let mut command = match self.wrapper.split_first() {
            None => Command::new(binary()),
            Some((program, arguments)) => {
                let mut command = Command::new(program);
                command.args(arguments).arg(binary());
                command
            }
        };
        command.args(["start", "--stop-with-stdin"]).args(self.setting_arguments());
        // No test may reach a cloud with the keys of the developer or of the machine.
        for (name, _) in std::env::vars_os() {
            if CLOUD_PREFIXES.iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
                command.env_remove(name);
            }
        }
        command.env("AWS_EC2_METADATA_DISABLED", "true");
        command.envs(self.environment.iter().cloned());
        if let Some(helper) = &self.helper {
            command.args(["--helper", helper]);
        }
        if let Some(module) = &self.module {
            command.arg("--module").arg(module);
        }
        let log = File::options().create(true).append(true).open(self.log_path());
        command.stdin(Stdio::piped()).stdout(Stdio::null());
        command.stderr(log.expect("a test may write files"));
        command
    }

    /// Starts the frontend without waiting for it.
    ///
    /// # Panics
    /// If the process cannot be started.
    pub fn start(&mut self) {
        assert!(self.child.is_none(), "the frontend runs already");
        self.child = Some(self.command().spawn().expect("the program starts"));
    }

    /// Starts the frontend and waits until it answers and has an active module.
    ///
    /// # Panics
    /// If the frontend ends or does not answer in time.
    pub fn start_and_wait(&mut self) {
        self.start();
        self.wait_ready();
    }

    /// Starts the frontend so that it kills itself at one of the program's crash points. `point` is
    /// its name, or `name:3` for the third time that the program reaches it.
    ///
    /// # Panics
    /// If the process cannot be started.
    pub fn start_to_crash(&mut self, point: &str) {
        assert!(self.child.is_none(), "the frontend runs already");
        let child = self.command().env(faults::CRASH_AT, point).spawn();
        self.child = Some(child.expect("the program starts"));
    }

    /// Waits until the frontend answers and has an active module.
    ///
    /// # Panics
    /// If the frontend ends or does not answer in time.
    pub fn wait_ready(&mut self) {
        let what = format!("the frontend at {} answers and has an active module", self.address());
        eventually_within(READY_LIMIT, &what, || {
            assert!(self.runs(), "the frontend ended; its log:\n{}", self.log());
            let shown = self.mariadb().run("SHOW MODULES").ok()?;
            shown.text.contains("ACTIVE").then_some(())
        });
    }

    /// Kills the frontend with SIGKILL.
    ///
    /// # Panics
    /// If the frontend does not run.
    pub fn kill(&mut self) {
        let mut child = self.child.take().expect("the frontend runs");
        child.kill().and_then(|()| child.wait()).expect("the frontend can be killed");
    }

    /// Sends a signal to the frontend.
    ///
    /// # Panics
    /// If the frontend does not run.
    pub fn signal(&self, signal: Signal) {
        send_signal(self.process().expect("the frontend runs"), signal);
    }

    /// Stops the frontend and waits for its end.
    ///
    /// # Panics
    /// If the frontend does not run, does not end, or ends with an error.
    pub fn stop(&mut self) {
        // The option `--stop-with-stdin` ends the frontend when its standard input is closed.
        drop(self.child.as_mut().and_then(|child| child.stdin.take()));
        let code = self.wait_end();
        assert_eq!(code, Some(0), "the frontend stops without an error; its log:\n{}", self.log());
    }

    /// Waits for the end of the frontend and returns its exit code, or `None` if a signal ended it.
    ///
    /// # Panics
    /// If the frontend was not started or does not end.
    pub fn wait_end(&mut self) -> Option<i32> {
        let mut child = self.child.take().expect("the frontend was started");
        let what = format!("the frontend at {} ends", self.address());
        eventually(&what, || child.try_wait().expect("a child can be waited for")).code()
    }

    /// Waits for the end of the frontend. Checks its exit code, and that the last line of its log
    /// contains each of `texts`.
    ///
    /// # Panics
    /// If the frontend does not end, or ends in another way.
    #[track_caller]
    pub fn expect_end(&mut self, code: i32, texts: &[&str]) {
        let (found, log) = (self.wait_end(), self.log());
        assert_eq!(found, Some(code), "{log}");
        let last = log.lines().last().unwrap_or_default();
        for text in texts {
            assert!(last.contains(text), "'{text}' is not in: {last}");
        }
    }

    /// Returns whether the frontend runs.
    pub fn runs(&mut self) -> bool {
        self.child.as_mut().is_some_and(|child| matches!(child.try_wait(), Ok(None)))
    }

    /// Returns the log of the frontend.
    pub fn log(&self) -> String {
        std::fs::read_to_string(self.log_path()).unwrap_or_default()
    }

    fn log_path(&self) -> PathBuf {
        self.dir.join("fe.log")
    }
}

impl Drop for Frontend {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
        if std::thread::panicking() {
            eprintln!("--- {}\n{}", self.log_path().display(), self.log());
        }
    }
}

/// Returns the program's crash points in these operations. An operation is the first word in the
/// names of its points.
pub fn crash_points(operations: &[&str]) -> impl Iterator<Item = &'static str> {
    let is_in = move |point: &&str| operations.iter().any(|operation| point.starts_with(operation));
    faults::CRASH_POINTS.into_iter().filter(is_in)
}
