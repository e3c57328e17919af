//! The two systems whose pauses are compared.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use anyhow::{Context, Result};
use serde_json::Value;

use super::load::Writer;
use crate::prove::network::site::{PROPERTIES, Site, change, request};
use crate::prove::network::{Namespaces, Switch, address};
use crate::{Ended, Server, binary, eventually};

const MEMBERS: usize = 3;
const CLIENT_PORT: u16 = 2379;
const PEER_PORT: u16 = 2380;

/// Three voters behind a switch.
pub(super) trait System {
    /// Waits until all voters take writes, and returns the position of the leader.
    fn leader(&self) -> usize;
    fn term(&self) -> u64;
    fn switch(&mut self) -> &mut Switch;
    fn peer_port(&self, at: usize) -> u16;
    fn process(&self, at: usize) -> u32;
    /// Starts a voter that was killed.
    fn restart(&mut self, at: usize) -> Result<()>;
    /// Asks the leader to hand over to a voter. That may fail.
    fn transfer(&self, leader: usize, to: usize);
    /// Sets the lead of a voter's wall clock. Returns false if that is not possible.
    fn set_clock(&self, at: usize, hours: i64) -> bool;
    /// Returns a function that writes a value of this size at a voter.
    fn writer(&self, at: usize, bytes: usize) -> Writer;

    fn await_writes(&self) {
        for at in 0..MEMBERS {
            eventually("a voter takes a write", || self.writer(at, 3)().then_some(()));
        }
    }
}

fn post(port: u16, path: &str, body: &str) -> bool {
    matches!(request(port, &format!("POST {path}"), body), Some((200, _)))
}

impl System for Site {
    fn leader(&self) -> usize {
        self.await_writes();
        self.cluster.leader(0)
    }

    fn term(&self) -> u64 {
        Self::term(self)
    }

    fn switch(&mut self) -> &mut Switch {
        &mut self.switch
    }

    fn peer_port(&self, at: usize) -> u16 {
        self.cluster.frontends[at].edit_log_port()
    }

    fn process(&self, at: usize) -> u32 {
        self.cluster.frontends[at].process().expect("the frontend runs")
    }

    fn restart(&mut self, at: usize) -> Result<()> {
        self.cluster.frontends[at].wait_end();
        self.cluster.frontends[at].start_and_wait();
        Ok(())
    }

    fn transfer(&self, leader: usize, to: usize) {
        let successor = self.cluster.frontends[to].address();
        let statement = format!("ALTER SYSTEM TRANSFER LEADER TO \"{successor}\"");
        if let Err(refusal) = self.cluster.frontends[leader].mariadb().run(&statement) {
            eprintln!("{}", refusal.trim_end());
        }
    }

    fn set_clock(&self, at: usize, hours: i64) -> bool {
        self.cluster.frontends[at].set_clock(hours);
        // The optimised program ignores that, as it ignores all injected faults.
        Ended::of(Command::new(binary()).arg("--version")).expect(0, &[]).contains("crash points")
    }

    fn writer(&self, at: usize, bytes: usize) -> Writer {
        let port = self.rest_port(at);
        Arc::new(move || post(port, PROPERTIES, &change(bytes)))
    }
}

/// Three members of etcd with its default timing, and pre-vote.
pub(super) struct Etcd {
    members: Vec<Server>,
    switch: Switch,
    ports: Vec<u16>,
    namespaces: Namespaces,
    dir: PathBuf,
}

impl Etcd {
    pub fn start(dir: &Path) -> Result<Self> {
        let namespaces = Namespaces::new(MEMBERS, std::env::current_exe()?)?;
        let switch = Switch::start(&namespaces, MEMBERS)?;
        let ports = (0..MEMBERS).map(|at| namespaces.forward(at, CLIENT_PORT));
        let ports = ports.collect::<Result<_>>()?;
        let mut etcd = Self { members: Vec::new(), switch, ports, namespaces, dir: dir.to_owned() };
        etcd.members = (0..MEMBERS).map(|at| etcd.member(at)).collect::<Result<_>>()?;
        Ok(etcd)
    }

    fn member(&self, at: usize) -> Result<Server> {
        let peer = |at| format!("http://{}:{PEER_PORT}", address(at));
        let peers: Vec<_> = (0..MEMBERS).map(|at| format!("m{at}={}", peer(at))).collect();
        let client = format!("http://127.0.0.1:{CLIENT_PORT}");
        let mut member = self.namespaces.command(at, "etcd");
        member
            .args(["--name", &format!("m{at}"), "--pre-vote", "--data-dir"])
            .arg(self.dir.join(format!("etcd{at}")))
            .args(["--listen-client-urls", &client, "--advertise-client-urls", &client])
            .args(["--listen-peer-urls", &peer(at), "--initial-advertise-peer-urls", &peer(at)])
            .args(["--initial-cluster", &peers.join(",")]);
        Server::start(&mut member).context("start etcd")
    }

    fn status(&self, at: usize) -> Option<Value> {
        let (_, answer) = request(self.ports[at], "POST /v3/maintenance/status", "{}")?;
        serde_json::from_str(answer.split_once("\r\n\r\n")?.1).ok()
    }
}

impl System for Etcd {
    fn leader(&self) -> usize {
        self.await_writes();
        let leads = |it: Value| it["leader"] == it["header"]["member_id"];
        eventually("etcd has a leader", || {
            (0..MEMBERS).find(|at| self.status(*at).is_some_and(leads))
        })
    }

    fn term(&self) -> u64 {
        let term = |at| self.status(at)?["raftTerm"].as_str()?.parse().ok();
        (0..MEMBERS).filter_map(term).max().unwrap_or_default()
    }

    fn switch(&mut self) -> &mut Switch {
        &mut self.switch
    }

    fn peer_port(&self, _: usize) -> u16 {
        PEER_PORT
    }

    fn process(&self, at: usize) -> u32 {
        self.members[at].id()
    }

    fn restart(&mut self, at: usize) -> Result<()> {
        self.members[at] = self.member(at)?;
        Ok(())
    }

    fn transfer(&self, leader: usize, to: usize) {
        let status = eventually("the successor answers", || self.status(to));
        let body = format!(r#"{{"targetID": {}}}"#, status["header"]["member_id"]);
        let port = self.ports[leader];

        // A transfer that fails gets no answer.
        std::thread::spawn(move || post(port, "/v3/maintenance/transfer-leadership", &body));
    }

    fn set_clock(&self, _: usize, _: i64) -> bool {
        false
    }

    fn writer(&self, at: usize, bytes: usize) -> Writer {
        // Both are in Base64.
        let body = format!(r#"{{"key": "a2V5", "value": "{}"}}"#, "YWJj".repeat(bytes / 3));
        let port = self.ports[at];
        Arc::new(move || post(port, "/v3/kv/put", &body))
    }
}
