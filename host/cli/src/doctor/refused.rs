//! Tells before a restart that the frontend would need `insecure`, and for which clients.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::net::{IpAddr, SocketAddr};

use quorate::config::Config;
use quorate::server::check_closed;
use quorate::server::doctor::{Finding, Verdict};

use super::{TIMEOUT, production};
use crate::client::{Client, rows};
use crate::{start, table};

const CHECK: &str = "insecure";
/// Size of the end of the audit log that is searched for clients, in bytes.
const AUDIT_BYTES_MAX: u64 = 64 << 20;

/// A user, and the address from which it has connected.
type Visitor = (String, IpAddr);

/// Returns why a start would be refused, and a finding for each client that may be the cause.
pub async fn check(
    arguments: &start::Arguments,
    config: &Config,
    mut client: Option<Client>,
) -> Vec<Finding> {
    if config.is_insecure() {
        return Vec::new();
    }
    let has_password = match &mut client {
        _ if arguments.reset_root_password_from.is_some() => Some(true),
        Some(client) => production::has_password(client).await.ok(),
        None => None,
    };
    let Err(refusal) = check_closed(config, has_password) else { return Vec::new() };

    let mut visitors = audited(config).unwrap_or_default();
    if let Some(client) = &mut client {
        visitors.extend(connected(client).await.unwrap_or_default());
    }
    let mut found = vec![Verdict::Failed.of(CHECK, refusal.message)];
    for (user, address) in visitors {
        let needs_password = user == "root" && has_password != Some(true);
        let needs = match (needs_password, config.trusted.is_here(address)) {
            (true, true) => "a password",
            (true, false) => "a password and TLS",
            (false, false) => "TLS",
            (false, true) => continue,
        };
        let text =
            format!("{user} has connected from {address}, and needs {needs} without insecure");
        found.push(Verdict::Warning.of(CHECK, text));
    }
    found
}

/// Returns the clients that have a session now.
async fn connected(client: &mut Client) -> anyhow::Result<Vec<Visitor>> {
    let shown = rows(client, "SHOW PROCESSLIST", TIMEOUT).await?;
    let of_row =
        |row| visitor(&table::cell(&shown, row, "User")?, &table::cell(&shown, row, "Host")?);
    Ok(shown.rows.iter().filter_map(of_row).collect())
}

/// Returns the clients in the audit log. Those of HTTP have no session between their requests.
fn audited(config: &Config) -> io::Result<BTreeSet<Visitor>> {
    let mut file = File::open(config.sys_log_dir.join("fe.audit.log"))?;
    let begin = file.metadata()?.len().saturating_sub(AUDIT_BYTES_MAX);
    file.seek(SeekFrom::Start(begin))?;
    let mut end = Vec::new();
    file.take(AUDIT_BYTES_MAX).read_to_end(&mut end)?;

    let of_line = |line: &str| match serde_json::from_str::<serde_json::Value>(line) {
        Ok(event) => visitor(event["User"].as_str()?, event["Client"].as_str()?),
        Err(_) => {
            let field = |name: &str| line.split('|').find_map(|field| field.strip_prefix(name));
            visitor(field("User=")?, field("Client=")?)
        }
    };
    Ok(String::from_utf8_lossy(&end).lines().filter_map(of_line).collect())
}

fn visitor(user: &str, client: &str) -> Option<Visitor> {
    let with_port = client.parse::<SocketAddr>().map(|socket| socket.ip());
    let address = with_port.or_else(|_| client.parse()).ok()?;
    (!user.is_empty()).then(|| (user.escape_debug().to_string(), address))
}
