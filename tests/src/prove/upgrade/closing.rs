//! Closes and encrypts the upgraded cluster by the steps of the changelog, while the clients write.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::{OBSERVER, Proof, Release, choose, name, start};
use crate::closing::{assert_start_refused, distribute_ca};
use crate::prove::network::{Namespaces, address};
use crate::prove::report::{Finding, Row};
use crate::{Ended, Frontend, binary, eventually};

const ROOT_PASSWORD: &str = "the chosen password";
/// Positions of the two machines in [`check_clear_text`].
const FRONTEND_MACHINE: usize = 0;
const CLIENT_MACHINE: usize = 1;

impl Proof {
    /// Checks that the new program asks for `insecure` on the data of an old frontend: in `doctor`,
    /// and at the start. The frontend then goes on with the old program.
    pub(super) fn check_insecure_needed(&mut self, at: usize) {
        let settings = self.cluster.frontends[at].setting_arguments();
        let found = Ended::of(Command::new(binary()).arg("doctor").args(settings)).out;
        let line = found.lines().find(|line| line.contains("would refuse its clients"));
        self.check("quorate doctor before a restart", line.is_some(), line.unwrap_or(&found));

        eprintln!("starting {} with the new program, and without insecure", name(at));
        let pause = self.clients.pause(at);
        let frontend = &mut self.cluster.frontends[at];
        frontend.stop();
        choose(frontend, Release::Closed, &self.old);
        assert_start_refused(frontend);

        choose(frontend, Release::Old, &self.old);
        start(frontend);
        self.cluster.wait_whole();
        drop(pause);
        self.check("a start without insecure", true, "refused, and no file has changed");
    }

    /// Takes the four steps. `dir` gets the CA.
    pub(super) fn close(&mut self, dir: &Path) {
        let ca_file = distribute_ca(&self.cluster, dir);
        self.agree("after the frontends have got a CA");

        self.clients.leave_root(&self.cluster.frontends[0], ca_file);
        self.agree("after the clients have got a user and TLS");

        self.cluster.close(ROOT_PASSWORD);
        self.clients.create_root_token(&self.cluster.frontends[0]);
        self.agree("after root has got a password");

        (0..=OBSERVER).for_each(|at| self.restart(at, Release::Closed));
        self.agree("after the restarts without insecure");
        self.check_closed();
    }

    fn check_closed(&mut self) {
        let all = self.cluster.frontends.len();
        let shown = self.cluster.frontends[0].mariadb().ok("SHOW FRONTENDS");
        let closed = shown.column("Insecure").iter().filter(|cell| **cell == "false").count();
        self.check("frontends without insecure", closed == all, &format!("{closed} of {all}"));

        let refuses = |frontend: &&Frontend| {
            let by_sql = frontend.mariadb().login("root", "").run("SELECT 1");
            by_sql.is_err_and(|error| error.contains("ERROR 1045"))
                && frontend.ask("GET", "/v1/config?warehouse=lake", "").0 == 401
        };
        let refusing = self.cluster.frontends.iter().filter(refuses).count();
        let seen = format!("refused by {refusing} of {all}");
        self.check("a client without a password", refusing == all, &seen);
    }
}

/// Returns a row that checks that a client on another machine needs TLS, even with the password.
///
/// Clients on a frontend's own machine never need it. So this moves the frontend into a network
/// namespace, away from its cluster.
pub fn check_clear_text(frontend: &mut Frontend) -> Result<Row> {
    const WHAT: &str = "a client on another machine without TLS";
    if !Namespaces::are_allowed() {
        return Ok(Row::figure(WHAT, "not tried: network namespaces need root and `ip`"));
    }

    let network = Namespaces::new(2, std::env::current_exe()?)?;
    frontend.stop();
    frontend.wrapper = network.wrapper(FRONTEND_MACHINE);
    frontend.register_as("127.0.0.1");
    frontend.configure("bind_address", "0.0.0.0");
    frontend.configure("trusted_networks", address(CLIENT_MACHINE));
    frontend.start();

    let mut client = network.command(CLIENT_MACHINE, "mariadb");
    client.args(["--no-defaults", "--skip-ssl", "--connect-timeout=5", "-e", "SELECT 1"]);
    client.args(["-h", &address(FRONTEND_MACHINE), "-P", &frontend.query_port().to_string()]);
    client.args(["-u", "root", &format!("--password={ROOT_PASSWORD}")]);
    eventually("the frontend demands TLS", || {
        assert!(frontend.runs(), "the frontend ended; its log:\n{}", frontend.log());
        Ended::of(&mut client).err.contains("ERROR 3159").then_some(())
    });
    frontend.kill();
    Ok(Row::new(WHAT, "refused with error 3159", Finding::Violations(0)))
}
