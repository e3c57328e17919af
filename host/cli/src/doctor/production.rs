//! Finds what is unsafe for production: `insecure`, an open `root`, clear text, and no backups.
//!
//! A cluster for a trial may have all of them, so these findings never change the exit code.

use anyhow::Context;
use quorate::config::{Config, Port, TlsMode, has_data};
use quorate::security::Tls;
use quorate::server::doctor::{Finding, Verdict};

use super::TIMEOUT;
use crate::client::{Client, rows};
use crate::table;

const PASSWORD: &str = "password";
const ENCRYPTION: &str = "encryption";
const BACKUPS: &str = "backups";

/// Asks the cluster if there is a client. Otherwise the settings tell, but only of a new cluster.
pub async fn check(config: &Config, joins: bool, client: Option<Client>) -> Vec<Finding> {
    let unknown = |check, reason: &str| Verdict::Skipped.of(check, format!("not known: {reason}"));
    let mut found = match client {
        Some(mut client) => {
            let refused = |check| move |error: anyhow::Error| unknown(check, &format!("{error:#}"));
            vec![
                has_password(&mut client).await.map_or_else(refused(PASSWORD), password),
                has_backups(&mut client).await.map_or_else(refused(BACKUPS), backups),
            ]
        }
        None if joins || has_data(&config.meta_dir) => {
            let reason = "only a running frontend can tell; give --endpoints and a login";
            vec![unknown(PASSWORD, reason), unknown(BACKUPS, reason)]
        }
        None => vec![
            password(config.root_password_file.is_some() || !config.is_insecure()),
            backups(config.backups.location.is_some() && !config.backups.interval.is_zero()),
        ],
    };
    if !config.is_insecure() {
        found.push(Verdict::Ok.of(ENCRYPTION, "other machines need TLS, except for probes"));
        return found;
    }
    found.push(risk(
        "insecure",
        "insecure = true permits clear text, and no password for root; close the cluster, and \
         remove the key (docs/operate/secure.md)",
    ));
    // The check of the files reports certificates that cannot be loaded.
    found.extend(Tls::new(config).ok().map(|tls| encryption(config, |port| tls.mode(port))));
    found
}

/// Asks a frontend whether `root` has a password.
pub async fn has_password(client: &mut Client) -> anyhow::Result<bool> {
    Ok(value(client, "SHOW AUTHENTICATION FOR root", "Password").await? == "Yes")
}

/// Asks for the settings in force, because those of SQL override those of the file.
async fn has_backups(client: &mut Client) -> anyhow::Result<bool> {
    let show = |key| format!("ADMIN SHOW FRONTEND CONFIG LIKE '{key}'");
    let location = value(client, &show("backup_location"), "Value").await?;
    let interval = value(client, &show("backup_interval_seconds"), "Value").await?;
    Ok(!location.is_empty() && interval.parse() != Ok(0_u64))
}

async fn value(client: &mut Client, statement: &str, column: &str) -> anyhow::Result<String> {
    let shown = rows(client, statement, TIMEOUT).await?;
    let row = shown.rows.first().with_context(|| format!("{statement} has no row"))?;
    Ok(table::cell(&shown, row, column).unwrap_or_default())
}

fn risk(check: &'static str, text: &str) -> Finding {
    Verdict::Warning.of(check, format!("unsafe for production: {text}"))
}

fn password(is_set: bool) -> Finding {
    if is_set {
        return Verdict::Ok.of(PASSWORD, "root needs a password");
    }
    risk(
        PASSWORD,
        "root has no password, so each client that may connect has all privileges; set \
         root_password_file, or run SET PASSWORD (docs/operate/secure.md)",
    )
}

fn backups(are_scheduled: bool) -> Finding {
    if are_scheduled {
        return Verdict::Ok.of(BACKUPS, "a schedule is set; `quorate status` shows the newest one");
    }
    risk(
        BACKUPS,
        "no backups are scheduled; set backup_location, and backup_interval_seconds above 0 \
         (docs/operate/backup.md)",
    )
}

fn encryption(config: &Config, mode: impl Fn(Port) -> TlsMode) -> Finding {
    let open = Port::ALL.into_iter().filter(|it| *it != Port::Rest || config.rest_port.is_some());
    let clear: Vec<_> = open.filter(|it| mode(*it) != TlsMode::Require).map(Port::key).collect();
    if clear.is_empty() {
        return Verdict::Ok.of(ENCRYPTION, "all ports require TLS");
    }
    if config.bind_address.is_loopback() {
        return Verdict::Ok.of(ENCRYPTION, "clear text does not leave this machine");
    }
    let text = format!(
        "the network can read what is sent in clear text to {}; put certificates into tls_dir, \
         and set tls = require (docs/operate/secure.md)",
        clear.join(", ")
    );
    risk(ENCRYPTION, &text)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use quorate::config::Settings;

    use super::*;

    #[test]
    fn each_port_that_takes_clear_text_from_the_network_is_named() {
        let mut config = Config::from_settings(&Settings::new()).unwrap();
        let mode = |port| match port {
            Port::Http | Port::Rest => TlsMode::Prefer,
            _ => TlsMode::Require,
        };
        assert_eq!(encryption(&config, mode).verdict, Verdict::Ok);
        config.bind_address = [10, 1, 3, 11].into();
        let found = encryption(&config, mode);
        assert_eq!(found.verdict, Verdict::Warning);
        assert!(found.message.contains("to http_port;"), "{found:?}");
        assert_eq!(encryption(&config, |_| TlsMode::Require).verdict, Verdict::Ok);
    }
}
