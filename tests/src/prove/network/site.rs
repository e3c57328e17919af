//! Three followers and an observer with default settings, each on a machine behind a [`Switch`].

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use rand::distr::{Alphanumeric, SampleString};

use super::{Namespaces, Switch};
use crate::{Cluster, Frontend, eventually, lake};

/// The position of the observer, and the number of voters.
pub const OBSERVER: usize = 3;
/// Time limit of a request.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The path that changes the properties of the database `lake.shop`.
pub const PROPERTIES: &str = "/v1/lake/namespaces/shop/properties";

/// A running cluster with the database `lake.shop`.
pub struct Site {
    /// The frontends.
    pub cluster: Cluster,
    /// The network between them. Clients do not use it.
    pub switch: Switch,
    /// By position, the loopback ports that lead to `http_port` and to `rest_port`.
    ports: Vec<[u16; 2]>,
    _namespaces: Namespaces,
}

impl Site {
    /// Starts the cluster. `program` must have the subcommands of [`Internal`](super::Internal).
    ///
    /// # Errors
    /// If the network cannot be created.
    ///
    /// # Panics
    /// If the cluster does not form.
    pub fn start(dir: &Path, program: PathBuf) -> Result<Self> {
        let namespaces = Namespaces::new(OBSERVER + 1, program)?;
        let switch = Switch::start(&namespaces, OBSERVER + 1)?;
        let place = |at, frontend: &mut Frontend| {
            namespaces.place(at, frontend).expect("the frontend can be connected");
            frontend.allow_clock_changes();
        };
        let mut cluster = Cluster::start_prepared(dir, 1, None, place);
        // The optimised program sees that the namespaces are one machine.
        cluster.frontends[0].mariadb().ok("ADMIN SET FRONTEND CONFIG ('allow_colocated' = 'true')");
        for at in 1..OBSERVER {
            cluster.add_prepared("FOLLOWER", 0, |frontend| place(at, frontend));
        }
        cluster.wait_whole();
        cluster.add_prepared("OBSERVER", 0, |frontend| place(OBSERVER, frontend));
        cluster.wait_whole();
        lake::create(&cluster, &dir.join("lake"));
        cluster.frontends[0].mariadb().ok("CREATE DATABASE lake.shop");
        let mut ports = Vec::new();
        for (at, frontend) in cluster.frontends.iter().enumerate() {
            let http = namespaces.forward(at, frontend.http_port())?;
            ports.push([http, namespaces.forward(at, frontend.rest_port())?]);
        }
        let site = Self { cluster, switch, ports, _namespaces: namespaces };
        site.await_ready();
        Ok(site)
    }

    /// Waits until all frontends say that they are ready.
    pub fn await_ready(&self) {
        eventually("all are ready", || (0..=OBSERVER).all(|at| self.is_ready(at)).then_some(()));
    }

    /// Returns whether `/readyz` of a frontend answers 200.
    pub fn is_ready(&self, at: usize) -> bool {
        request(self.ports[at][0], "GET /readyz", "").is_some_and(|(status, _)| status == 200)
    }

    /// Returns the highest term that a frontend knows.
    pub fn term(&self) -> u64 {
        let term = |[http, _]: &[u16; 2]| {
            let (_, metrics) = request(*http, "GET /metrics", "")?;
            metrics.lines().find_map(|line| line.strip_prefix("quorate_term ")?.parse().ok())
        };
        self.ports.iter().filter_map(term).max().unwrap_or_default()
    }

    /// Returns the loopback port of a frontend for Iceberg clients.
    pub fn rest_port(&self, at: usize) -> u16 {
        self.ports[at][1]
    }

    /// Writes a property through a frontend. Returns the status, if an answer comes in time.
    pub fn write(&self, at: usize) -> Option<u16> {
        let answer = request(self.rest_port(at), &format!("POST {PROPERTIES}"), &large_change());
        answer.map(|(status, _)| status)
    }
}

/// Returns the body for [`PROPERTIES`], with a new value that fills more than a packet.
pub fn large_change() -> String {
    change(2048)
}

/// Returns the same with a random value of this size.
pub fn change(bytes: usize) -> String {
    let value = Alphanumeric.sample_string(&mut rand::rng(), bytes);
    format!(r#"{{"updates": {{"large": "{value}"}}}}"#)
}

/// Sends a request to a loopback port. `line` has its method and its path. Returns the status and
/// the whole answer.
pub fn request(port: u16, line: &str, body: &str) -> Option<(u16, String)> {
    request_with(port, line, "", body)
}

/// Works like [`request`], with more headers, each with its line end.
pub fn request_with(port: u16, line: &str, headers: &str, body: &str) -> Option<(u16, String)> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
    stream.set_read_timeout(Some(TIMEOUT)).ok()?;
    let head = format!("Host: localhost\r\nConnection: close\r\nContent-Length: {}", body.len());
    stream
        .write_all(format!("{line} HTTP/1.1\r\n{headers}{head}\r\n\r\n{body}").as_bytes())
        .ok()?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).ok()?;
    Some((answer.split(' ').nth(1)?.parse().ok()?, answer))
}
