//! Network namespaces: one per frontend and one for the bridge between them. A cut removes a
//! frontend's link from the bridge. Both ends of the link stay up, so frontends notice the cut only
//! because no data arrives.
//!
//! Frontends accept clients from their own machine only, and a namespace counts as a machine. So a
//! relay runs in each namespace. It accepts the connections to a port that this process has opened
//! outside the namespace, and connects to the frontend's loopback.

use std::net::{TcpListener, TcpStream};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::{fs, io, thread};

use anyhow::{Context, Result, ensure};
use parking_lot::Mutex;
use quorate::faults::MACHINE_ID;

use crate::Frontend;

/// First part of the names of namespaces. The id of the process that created the namespace follows.
const PREFIX: &str = "quorate-prove-";
/// First three parts of the frontends' addresses. The bridge has no address and the host no route
/// to this network, so it cannot collide with a real one.
const SUBNET: &str = "10.77.0";
/// HTTP port of every frontend, each in its own namespace.
const HTTP_PORT: u16 = 8030;

/// The namespaces. Removed when dropped.
pub struct Namespaces {
    own: String,
    /// A program with the subcommands of [`Internal`].
    program: PathBuf,
    relays: Mutex<Vec<Relay>>,
}

/// The process of a relay. It ends when `alive` is closed.
struct Relay {
    process: Child,
    alive: Option<UnixStream>,
}

impl Drop for Relay {
    fn drop(&mut self) {
        drop(self.alive.take());
        let _ = self.process.wait();
    }
}

impl Namespaces {
    /// Returns whether this process may create namespaces and has the command `ip`.
    pub fn are_allowed() -> bool {
        let tried = Command::new("unshare").args(["--net", "ip", "link"]).output();
        tried.is_ok_and(|output| output.status.success())
    }

    /// Creates namespaces with addresses for `size` frontends. `program` runs the relays, so it
    /// must have the subcommands of [`Internal`].
    ///
    /// # Errors
    /// If this process may not create namespaces, or the command `ip` is missing.
    pub fn new(size: usize, program: PathBuf) -> Result<Self> {
        Self::with_addresses(&Vec::from_iter((0..size).map(address)), program)
    }

    /// Works like [`new`](Self::new), for machines with these addresses in one network of 256.
    ///
    /// # Errors
    /// The same as [`new`](Self::new).
    pub fn with_addresses(addresses: &[String], program: PathBuf) -> Result<Self> {
        // Processes that were killed have left their namespaces behind.
        remove(|_, creator| !Path::new(&format!("/proc/{creator}")).exists())?;
        let own = format!("{PREFIX}{}-{:08x}", std::process::id(), rand::random::<u32>());
        let namespaces = Self { own, program, relays: Mutex::default() };
        let bridge = namespaces.bridge();
        ip(&format!("netns add {bridge}"))?;
        ip(&format!("-n {bridge} link add bridge type bridge"))?;
        ip(&format!("-n {bridge} link set bridge up"))?;
        for (at, address) in addresses.iter().enumerate() {
            let name = namespaces.name(at);
            ip(&format!("netns add {name}"))?;
            ip(&format!("-n {name} link add cable type veth peer name fe{at} netns {bridge}"))?;
            ip(&format!("-n {bridge} link set fe{at} master bridge up"))?;
            ip(&format!("-n {name} addr add {address}/24 dev cable"))?;
            ip(&format!("-n {name} link set cable up"))?;
            ip(&format!("-n {name} link set lo up"))?;
        }
        Ok(namespaces)
    }

    fn bridge(&self) -> String {
        format!("{}-bridge", self.own)
    }

    fn name(&self, at: usize) -> String {
        format!("{}-{at}", self.own)
    }

    /// Returns a command that runs a program on the machine at a position.
    pub fn command(&self, at: usize, program: &str) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.name(at), program]);
        command
    }

    /// Returns the words before a command that is to run on the machine at a position, and to see
    /// its cgroups. `ip netns exec` hides them under a new `/sys`.
    pub fn wrapper(&self, at: usize) -> Vec<String> {
        vec!["nsenter".to_owned(), format!("--net=/run/netns/{}", self.name(at))]
    }

    /// Returns a command that runs a program in the namespace of the bridge.
    pub(super) fn command_at_bridge(&self, program: &str) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.bridge(), program]);
        command
    }

    /// Returns a loopback port that leads to a loopback port of the machine at a position.
    ///
    /// # Errors
    /// If the relay cannot be started.
    pub fn forward(&self, at: usize, port: u16) -> Result<u16> {
        self.relay(&self.name(at), port)
    }

    /// Puts a frontend that was never started on the machine at a position.
    ///
    /// # Errors
    /// If clients outside the namespace cannot be connected to it.
    pub fn place(&self, at: usize, frontend: &mut Frontend) -> Result<()> {
        let name = self.name(at);
        frontend.wrapper = ["ip", "netns", "exec", &name].map(str::to_owned).into();
        // Binds to all addresses: other frontends use the external one, clients use loopback.
        frontend.configure("bind_address", "0.0.0.0");
        frontend.register_as(&address(at));
        // Frontends refuse to join if they share a machine or use different HTTP ports.
        frontend.set_environment(MACHINE_ID, &name);
        frontend.ports[3] = HTTP_PORT;
        let [_, rpc, query, ..] = frontend.ports;
        frontend.forwarded = Some((self.relay(&name, rpc)?, self.relay(&name, query)?));
        Ok(())
    }

    /// Opens a port outside the namespace that forwards to a loopback port inside it. Returns the
    /// port.
    fn relay(&self, name: &str, to: u16) -> Result<u16> {
        let outside = TcpListener::bind("127.0.0.1:0")?;
        let port = outside.local_addr()?.port();
        let (alive, theirs) = UnixStream::pair()?;
        let process = Command::new("ip")
            .args(["netns", "exec", name])
            .arg(&self.program)
            .args(["relay", &to.to_string()])
            .stdin(Stdio::from(OwnedFd::from(outside)))
            .stdout(Stdio::from(OwnedFd::from(theirs)))
            .spawn()
            .context("start a relay")?;
        self.relays.lock().push(Relay { process, alive: Some(alive) });
        Ok(port)
    }

    pub(super) fn connect(&self, at: usize, is_connected: bool) -> Result<()> {
        let master = if is_connected { "master bridge" } else { "nomaster" };
        ip(&format!("-n {} link set fe{at} {master}", self.bridge()))
    }
}

impl Drop for Namespaces {
    fn drop(&mut self) {
        self.relays.lock().clear();
        if let Err(error) = remove(|name, _| name.starts_with(&self.own)) {
            eprintln!("{error:#}");
        }
    }
}

/// A command that runs inside a namespace.
#[derive(clap::Subcommand)]
pub enum Internal {
    /// Forwards connections into a network namespace; for internal use
    #[command(hide = true)]
    Relay {
        /// Loopback port inside the namespace
        port: u16,
    },
}

impl Internal {
    /// Runs the command.
    ///
    /// # Errors
    /// If another program has started it.
    pub fn run(self) -> Result<()> {
        let Self::Relay { port } = self;
        relay(port)
    }
}

/// Returns the address of the machine at a position.
pub fn address(at: usize) -> String {
    format!("{SUBNET}.{}", at + 1)
}

/// Returns the id of the process that created a namespace.
fn belongs_to(name: &str) -> Option<u32> {
    name.strip_prefix(PREFIX)?.split('-').next()?.parse().ok()
}

/// Removes the namespaces that `which` accepts. It gets the name, and the process id of the
/// creator.
fn remove(which: impl Fn(&str, u32) -> bool) -> Result<()> {
    let Ok(names) = fs::read_dir("/run/netns") else { return Ok(()) };
    for name in names {
        let name = name?.file_name().to_string_lossy().into_owned();
        if belongs_to(&name).is_some_and(|creator| which(&name, creator)) {
            ip(&format!("netns del {name}"))?;
        }
    }
    Ok(())
}

fn ip(arguments: &str) -> Result<()> {
    let output = Command::new("ip").args(arguments.split(' ')).output().context("run `ip`")?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "ip {arguments}: {}", error.trim());
    Ok(())
}

/// Runs inside a namespace. Forwards each connection that is accepted on standard input to a
/// loopback port. Returns when the other end of standard output is closed.
fn relay(to: u16) -> Result<()> {
    let listener = TcpListener::from(io::stdin().as_fd().try_clone_to_owned()?);
    let mut alive = UnixStream::from(io::stdout().as_fd().try_clone_to_owned()?);
    thread::spawn(move || {
        for accepted in listener.incoming().flatten() {
            // If the frontend does not accept the connection, the client's connection is closed
            // too.
            let Ok(inside) = TcpStream::connect(("127.0.0.1", to)) else { continue };
            let _ = pass(accepted, inside);
        }
    });
    io::copy(&mut alive, &mut io::sink())?;
    Ok(())
}

/// Starts two threads, each of which copies the data of one direction. Does not wait for them.
fn pass(one: TcpStream, other: TcpStream) -> io::Result<()> {
    one.set_nodelay(true)?;
    other.set_nodelay(true)?;
    let back = (other.try_clone()?, one.try_clone()?);
    for (mut from, mut to) in [(one, other), back] {
        thread::spawn(move || {
            let _ = io::copy(&mut from, &mut to);
            let _ = to.shutdown(std::net::Shutdown::Write);
            let _ = from.shutdown(std::net::Shutdown::Read);
        });
    }
    Ok(())
}
