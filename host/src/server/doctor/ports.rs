//! Checks the address and the ports of a frontend.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, TcpListener, ToSocketAddrs};
use std::time::{Duration, Instant};

use super::{Finding, Verdict};
use crate::config::{Config, Port};

/// Time above which a look-up of a name counts as slow.
const SLOW_LOOKUP: Duration = Duration::from_secs(1);
/// The state of a listening socket in `/proc/net/tcp`.
const LISTEN: &str = "0A";

/// Checks that the name of the frontend leads to its machine.
pub fn address(config: &Config) -> Finding {
    let (host, bind, began) =
        (config.frontend_address.as_str(), config.bind_address, Instant::now());
    let found = (host, 0).to_socket_addrs().map(|all| all.map(|one| one.ip()).collect::<Vec<_>>());
    let is_here =
        |ip: &IpAddr| *ip == bind || (bind.is_unspecified() && config.trusted.is_here(*ip));
    let (verdict, text) = match found {
        Err(error) => (
            Verdict::Failed,
            format!("{host} does not resolve ({error}); add it to DNS or /etc/hosts"),
        ),
        Ok(found) if !found.iter().any(is_here) => (
            Verdict::Warning,
            format!(
                "{host} does not lead to {bind}; unless NAT is between them, correct DNS or frontend_address"
            ),
        ),
        Ok(_) if began.elapsed() > SLOW_LOOKUP => (
            Verdict::Warning,
            format!("looking up {host} is slow; check the name servers in /etc/resolv.conf"),
        ),
        Ok(_) if bind.is_loopback() => (
            Verdict::Ok,
            format!("{host}, for this machine only; priority_networks opens it to others"),
        ),
        Ok(_) => (Verdict::Ok, format!("known as {host}, listens on {bind}")),
    };
    verdict.of("address", text)
}

/// Checks that each port is free, or held by the frontend that runs as `process`.
pub fn check(config: &Config, process: Option<u32>) -> Vec<Finding> {
    let fixed = [config.edit_log_port, config.rpc_port, config.query_port, config.http_port];
    let ports = Port::ALL.into_iter().zip(fixed.into_iter().chain(config.rest_port));
    let own = config.bind_address;
    let finding = |(which, port): (Port, u16)| {
        let is_local = which != Port::EditLog && !own.is_loopback() && !own.is_unspecified();
        let local = is_local.then_some(IpAddr::V4(Ipv4Addr::LOCALHOST));
        let refused =
            [own].into_iter().chain(local).find_map(|ip| TcpListener::bind((ip, port)).err());
        let held = process.map(|process| (process, holds(process, port)));
        let (verdict, text) = match (refused, held) {
            (None, None) => (Verdict::Ok, "is free".to_owned()),
            (_, Some((process, Some(true)))) => {
                (Verdict::Ok, format!("is held by this frontend, process {process}"))
            }
            (None, Some(_)) => (
                Verdict::Warning,
                "is free, so the running frontend has other settings; a restart applies these"
                    .to_owned(),
            ),
            (Some(error), Some((_, None))) if error.kind() == ErrorKind::AddrInUse => (
                Verdict::Skipped,
                "is in use; run this command as the user of the frontend to see by whom".to_owned(),
            ),
            (Some(error), _) => (
                Verdict::Failed,
                format!(
                    "on {own} cannot be used: {error}; stop the program that has it, or choose another port or address"
                ),
            ),
        };
        verdict.of("ports", format!("{} {port} {text}", which.key()))
    };
    ports.map(finding).collect()
}

/// Returns whether a process listens at a port, or `None` if this user may not know.
fn holds(process: u32, port: u16) -> Option<bool> {
    let open = std::fs::read_dir(format!("/proc/{process}/fd")).ok()?.flatten();
    let open: Vec<_> = open.filter_map(|entry| std::fs::read_link(entry.path()).ok()).collect();
    let table = |name| std::fs::read_to_string(format!("/proc/{process}/net/{name}"));
    let tables = table("tcp").ok()? + &table("tcp6").unwrap_or_default();
    let is_it = |line: &str| {
        let fields: Vec<_> = line.split_whitespace().collect();
        let [_, local, _, LISTEN, _, _, _, _, _, inode, ..] = fields[..] else { return false };
        let socket = format!("socket:[{inode}]");
        local.ends_with(&format!(":{port:04X}"))
            && open.iter().any(|one| one.as_os_str() == socket.as_str())
    };
    Some(tables.lines().any(is_it))
}
