//! A machine outside `trusted_networks` gets only the probes. It and the machine of the frontend are
//! network namespaces, which only root can create.

use std::process::Command;
use std::thread;

use quorate_tests::prove::network::{Namespaces, address};
use quorate_tests::{Ended, Frontend, binary};
use tempfile::TempDir;

/// The positions of the two machines.
const INSIDE: usize = 0;
const OUTSIDE: usize = 1;
/// Number of connections to each port that the outsider opens and leaves idle.
const IDLE: usize = 300;

/// A frontend that listens on all addresses of its machine, and another machine.
struct Site {
    frontend: Frontend,
    network: Namespaces,
    dir: TempDir,
}

impl Site {
    /// Returns `None`, and prints why, if this process cannot create namespaces.
    fn start() -> Option<Self> {
        Self::start_prepared(|_| {})
    }

    /// Works like [`start`](Self::start), and lets `prepare` change the settings first.
    fn start_prepared(prepare: fn(&mut Frontend)) -> Option<Self> {
        if !Namespaces::are_allowed() {
            eprintln!("skipped: network namespaces need root and the command `ip`");
            return None;
        }
        let network = Namespaces::new(2, env!("CARGO_BIN_EXE_proof").into());
        let (network, dir) = (network.expect("root can create namespaces"), crate::folder());
        let mut frontend = Frontend::new(dir.path(), None, None);
        network.place(INSIDE, &mut frontend).expect("the frontend can be connected");
        prepare(&mut frontend);
        frontend.start_and_wait();
        Some(Self { frontend, network, dir })
    }

    /// Returns a command that runs on the outsider's machine.
    fn command(&self, program: &str) -> Command {
        self.network.command(OUTSIDE, program)
    }

    /// Returns the status of the answer to an HTTP GET.
    fn status(&self, port: u16, path: &str) -> String {
        let mut curl = self.command("curl");
        curl.args(["-sS", "--max-time", "10", "--noproxy", "*", "-o", "/dev/null"]);
        curl.args(["-w", "%{http_code}", &format!("http://{}:{port}{path}", address(INSIDE))]);
        Ended::of(&mut curl).expect(0, &[])
    }
}

#[test]
fn a_machine_outside_the_trusted_networks_gets_only_the_probes() {
    let Some(site) = Site::start() else { return };
    let [_, rpc, query, http, rest] = site.frontend.ports();
    let mut mariadb = site.command("mariadb");
    mariadb.args(["--no-defaults", "--connect-timeout=5", "-u", "root", "-e", "SELECT 1"]);
    mariadb.args(["-h", &address(INSIDE), "-P", &query.to_string()]);
    Ended::of(&mut mariadb).expect(1, &["trusted_networks"]);

    let rpc = format!("{}:{rpc}", address(INSIDE));
    let backup = site.dir.path().join("backup");
    for arguments in [
        &["sql", "--endpoints", &rpc, "SELECT 1"][..],
        &["subscribe", "--retry", "0", "--endpoints", &rpc],
        &["snapshot", "save", &backup.display().to_string(), "--endpoints", &rpc],
    ] {
        let ended = Ended::of(site.command(&binary().display().to_string()).args(arguments));
        assert!(ended.code != Some(0) && ended.err.contains("trusted_networks"), "{ended:?}");
    }
    assert!(!backup.exists());

    for path in ["/api/v1/frontends", "/api/show_proc?path=/dbs", "/metrics"] {
        assert_eq!(site.status(http, path), "403", "{path}");
    }
    assert_eq!(site.status(rest, "/v1/config?warehouse=lake"), "403");
    assert_eq!(site.status(http, "/readyz"), "200");
}

#[test]
fn idle_connections_of_an_outsider_do_not_lock_out_the_operator() {
    let Some(site) = Site::start() else { return };
    let ports = site.frontend.ports();
    // The script prints the number of connections, and keeps them for five seconds.
    let script = format!(
        "opened=0; for i in $(seq {IDLE}); do for port in {}; do \
         exec {{connection}}<>/dev/tcp/{}/$port && opened=$((opened + 1)); done; done; \
         echo $opened; sleep 5",
        ports.map(|port| port.to_string()).join(" "),
        address(INSIDE)
    );
    let mut bash = site.command("bash");
    bash.args(["-c", &format!("ulimit -n hard; {script}")]);
    let opened = thread::scope(|scope| {
        let opening = scope.spawn(|| Ended::of(&mut bash));
        while !opening.is_finished() {
            site.frontend.mariadb().ok("SELECT 1");
        }
        opening.join().expect("the thread does not panic").expect(0, &[])
    });
    assert_eq!(opened.trim().parse(), Ok(IDLE * ports.len()));
}

#[test]
fn a_frontend_on_loopback_refuses_to_add_one_that_cannot_reach_it() {
    let on_loopback = |frontend: &mut Frontend| {
        frontend.configure("bind_address", "127.0.0.1");
        frontend.register_as("127.0.0.1");
    };
    let Some(site) = Site::start_prepared(on_loopback) else { return };
    let add = format!("ALTER SYSTEM ADD FOLLOWER '{}:9010'", address(OUTSIDE));
    site.frontend.mariadb().error(&add, "priority_networks");
}
