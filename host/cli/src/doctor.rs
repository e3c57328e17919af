//! `quorate doctor`: checks a frontend and its machine, before a start or while it runs.

mod production;
mod readers;
mod refused;

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, anyhow};
use clap::Args;
use futures_util::{StreamExt, stream};
use quorate::config::secrets::shown_path;
use quorate::config::{Config, has_data};
use quorate::proto::client::{ExecuteRequest, execute_request};
use quorate::server::doctor::{Finding, Verdict, check_peers, check_warehouse, examine};
use quorate::server::{RootPassword, stored_modules};
use quorate_wire::contract::offers_lake;
use quorate_wire::errors;
use serde_json::json;

use super::client::{Client, call_error, local, result_set, rows};
use super::edition::{self, HAS_LAKE};
use super::login::LoginArguments;
use super::{Exit, exit, first_module, start, table};

/// Time limit for a statement.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Number of warehouses that are checked at the same time.
const PROBES_AT_ONCE: usize = 8;

#[derive(Args)]
#[group(id = "doctor")]
pub struct Arguments {
    #[command(flatten)]
    start: start::Arguments,
    /// Directory or bucket in which to write, read and delete a small object; may be repeated
    /// (default: the warehouses of the cluster)
    #[arg(long, value_name = "URL", hide = !HAS_LAKE)]
    warehouse: Vec<String>,
    /// gRPC addresses (host:rpc_port) of frontends to ask about the cluster, separated by
    /// commas (default: this frontend, if it runs)
    #[arg(long, value_delimiter = ',', env = "QUORATE_ENDPOINTS")]
    endpoints: Vec<String>,
    /// Print the findings as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    login: LoginArguments,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let mut needless = Vec::new();
    let (mut findings, code) = match start::settings(&arguments.start) {
        Ok((config, warnings)) => {
            (findings(&arguments, &config, warnings, &mut needless).await?, exit::FAILED)
        }
        Err(Exit { code, error }) => {
            (vec![Verdict::Failed.of("configuration", format!("{error:#}"))], code)
        }
    };
    let failed = findings.iter().filter(|one| one.verdict == Verdict::Failed).count();
    let skipped = findings.iter().filter(|one| one.verdict == Verdict::Skipped);
    let left_out: Vec<_> = skipped.map(|one| one.check).collect();
    findings.append(&mut needless);
    let word = |one: &Finding| format!("{:?}", one.verdict).to_lowercase();
    if arguments.json {
        let object = |one: &Finding| json!({"check": one.check, "status": word(one), "message": one.message});
        let all: Vec<_> = findings.iter().map(object).collect();
        let is_ok = failed == 0 && left_out.is_empty();
        table::print(&json!({"ok": is_ok, "left_out": left_out, "findings": all}).to_string())?;
    } else {
        for one in &findings {
            table::print(&format!("{:<8} {:<14} {}", word(one), one.check, one.message))?;
        }
    }
    match failed {
        0 if left_out.is_empty() => Ok(()),
        0 => {
            let error =
                anyhow!("no check failed, but these were left out: {}", left_out.join(", "));
            Err(Exit::new(exit::LEFT_OUT, error))
        }
        _ => Err(Exit::new(code, anyhow!("{failed} of {} checks failed", findings.len()))),
    }
}

/// Makes the checks. Adds those to `needless` that cannot change the exit code: they only advise,
/// or have nothing to look at.
async fn findings(
    arguments: &Arguments,
    config: &Config,
    warnings: Vec<String>,
    needless: &mut Vec<Finding>,
) -> Result<Vec<Finding>, Exit> {
    let mut found = vec![Verdict::Ok.of("configuration", "all values fit their keys")];
    found.extend(warnings.into_iter().map(|text| Verdict::Warning.of("configuration", text)));
    found.extend(examine(config, arguments.start.joins()));
    found.extend(check_peers(config).await);
    found.extend(files_of_options(&arguments.start, config));
    match edition::check_worker(config) {
        Ok(warnings) if !warnings.is_empty() => {
            found.extend(warnings.into_iter().map(|text| Verdict::Warning.of("lake_worker", text)));
        }
        Ok(_) if !HAS_LAKE || config.lake_worker.engines_file.is_none() => {}
        Ok(_) => found.push(Verdict::Ok.of("lake_worker", "lake_engines_file can be used")),
        Err(error) => found.push(Verdict::Failed.of("lake_worker", format!("{error:#}"))),
    }
    let (mut warehouses, mut is_listed) = (arguments.warehouse.clone(), false);
    let mut has_lake = None;
    let endpoints = endpoints(arguments, config);
    let mut answering = None;
    if endpoints.is_empty() {
        let text = "no frontend runs here; to compare clocks and ask the cluster, name one with --endpoints";
        needless.push(Verdict::Skipped.of("cluster", text));
    } else {
        let addresses: Vec<_> = endpoints.iter().map(String::as_str).collect();
        let login = local::complete(&arguments.login, &addresses, vec![config.settings().clone()]);
        let connector = login.await.connector().await?;
        for address in &endpoints {
            let asked = async {
                let mut client = connector.connect(address).await.map_err(|exit| exit.error)?;
                found.push(clock(&mut client, address, config).await?);
                answering.get_or_insert_with(|| client.clone());
                if !is_listed {
                    found.extend(frontends(&mut client).await?);
                    found.extend(changed_access(&mut client, config).await?);
                    if warehouses.is_empty() {
                        let listed = listed_warehouses(&mut client).await?;
                        has_lake = Some(listed.is_some());
                        warehouses = listed.unwrap_or_default();
                    }
                    is_listed = true;
                }
                anyhow::Ok(())
            };
            let asked = asked.await;
            if let Err(error) = asked {
                let text =
                    format!("cannot ask {address}: {error:#}; check --endpoints and the login");
                found.push(Verdict::Skipped.of("cluster", text));
            }
        }
    }
    found.extend(refused::check(&arguments.start, config, answering.clone()).await);
    let is_of_cluster = arguments.start.joins() || !endpoints.is_empty();
    needless.extend(production::check(config, is_of_cluster, answering).await);
    if warehouses.is_empty() && has_lake.unwrap_or_else(|| expects_lake(&arguments.start, config)) {
        let list = if is_listed || endpoints.is_empty() { &mut *needless } else { &mut found };
        list.push(Verdict::Skipped.of("warehouse", "none is known; name one with --warehouse"));
    }
    let probes = stream::iter(&warehouses).map(|url| check_warehouse(config, url));
    found.extend(probes.buffered(PROBES_AT_ONCE).collect::<Vec<_>>().await);
    let secrets = config.secrets();
    found.iter_mut().chain(needless).for_each(|one| one.message = secrets.hide(&one.message));
    Ok(found)
}

/// Returns whether the frontend has a lake in its data, or would found a cluster with one.
fn expects_lake(arguments: &start::Arguments, config: &Config) -> bool {
    if first_module::may_found(config, arguments.joins()) {
        return HAS_LAKE && arguments.module.is_none();
    }
    stored_modules(&config.meta_dir).is_some_and(|modules| modules.iter().any(offers_lake))
}

/// Checks the files that the options of a start name.
fn files_of_options(arguments: &start::Arguments, config: &Config) -> Vec<Finding> {
    let finding = |option: &str, file: &Path, result: io::Result<()>| {
        let named = format!("{option} {}", shown_path(file));
        match result {
            Ok(()) => Verdict::Ok.of("files", format!("{named} can be read")),
            Err(error) => Verdict::Failed
                .of("files", format!("cannot use {named}: {error}; correct the path or the file")),
        }
    };
    let mut found = Vec::new();
    if first_module::may_found(config, arguments.joins())
        && let Err(Exit { error, .. }) =
            first_module::check_start(config, arguments.module.as_deref())
    {
        found.push(Verdict::Failed.of("files", format!("--module: {error:#}")));
    } else if let Some(file) = arguments.module.as_deref()
        // Only a frontend without data needs the file.
        && !has_data(&config.meta_dir)
    {
        found.push(finding("--module", file, std::fs::read(file).map(drop)));
    }
    if let Some(file) = arguments.reset_root_password_from.as_deref() {
        let read = RootPassword::replacement(file).map(drop);
        found.push(finding("--reset-root-password-from", file, read));
    }
    found
}

/// Returns the frontends to ask: those that the operator names, or else this one if it runs.
fn endpoints(arguments: &Arguments, config: &Config) -> Vec<String> {
    let runs = quorate::server::user(&config.meta_dir).is_ok_and(|user| user.is_some());
    let named: Vec<_> = arguments.endpoints.iter().filter(|one| !one.is_empty()).cloned().collect();
    if !named.is_empty() || !runs {
        return named;
    }
    let (host, port) = (&config.frontend_address, config.rpc_port);
    let has_tls = arguments.login.ca_file.is_some() || arguments.login.cert_file.is_some();
    let ip = match config.bind_address {
        // A certificate names the registered host.
        _ if has_tls && !host.contains(':') => return vec![format!("{host}:{port}")],
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => IpAddr::V4(Ipv4Addr::LOCALHOST),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => IpAddr::V6(Ipv6Addr::LOCALHOST),
        own => own,
    };
    vec![SocketAddr::new(ip, port).to_string()]
}

/// Compares the clock of this machine with that of a frontend, which tells whole seconds.
async fn clock(client: &mut Client, address: &str, config: &Config) -> anyhow::Result<Finding> {
    let now = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let before = now();
    let answer = rows(client, "SELECT UNIX_TIMESTAMP() AS Seconds", TIMEOUT).await?;
    let seconds = answer.rows.first().and_then(|row| table::cell(&answer, row, "Seconds"));
    let there = Duration::from_secs(seconds.context("it sent no time")?.parse()?);
    let behind = before.saturating_sub(there.saturating_add(Duration::from_secs(1)));
    let apart = there.saturating_sub(now()).max(behind);
    Ok(if apart > config.max_clock_delta {
        let text =
            format!("it differs from that of {address} by {apart:.0?}; synchronise both with NTP");
        Verdict::Failed.of("clock", text)
    } else {
        Verdict::Ok.of("clock", format!("it agrees with that of {address}"))
    })
}

/// Returns the problems that the cluster knows, which include the clocks of all frontends.
async fn frontends(client: &mut Client) -> anyhow::Result<Vec<Finding>> {
    let shown = rows(client, "SHOW FRONTENDS", TIMEOUT).await?;
    let problems = shown.rows.iter().filter_map(|row| {
        let problem = table::cell(&shown, row, "ErrMsg").filter(|text| !text.is_empty())?;
        let name = table::cell(&shown, row, "Name").unwrap_or_default();
        Some(Verdict::Warning.of("cluster", format!("{name}: {problem}; run this command there")))
    });
    let problems: Vec<_> = problems.collect();
    if problems.is_empty() {
        return Ok(vec![
            Verdict::Ok.of("cluster", "no frontend has a problem, and their clocks agree"),
        ]);
    }
    Ok(problems)
}

/// Returns a warning for each user or group whose access changes with the upgrade to this release.
async fn changed_access(client: &mut Client, config: &Config) -> anyhow::Result<Vec<Finding>> {
    let shown = rows(client, "SHOW FRONTENDS", TIMEOUT).await?;
    let level = shown.rows.iter().find_map(|row| table::cell(&shown, row, "Level")?.parse().ok());
    let level = level.map_or(quorate::types::Level::FIRST, quorate::types::Level);

    let effects = crate::upgrade::accounts::effects(client, level).await;
    let warning = |effect| Verdict::Warning.of("logins", format!("at `quorate upgrade`, {effect}"));
    let mut found: Vec<_> = effects.into_iter().map(warning).collect();

    // From this level on, each frontend has asked for the grant since its start.
    if !level.has(quorate::types::Feature::CautiousSwaps) {
        found.extend(readers::check(client, config).await);
    }
    Ok(found)
}

/// Returns the warehouses of the cluster, or `None` if no module has a table of them.
async fn listed_warehouses(client: &mut Client) -> anyhow::Result<Option<Vec<String>>> {
    let statement = "SELECT DISTINCT Location FROM quorate.warehouses";
    let request = ExecuteRequest {
        request: Some(execute_request::Request::Statement(statement.to_owned())),
        timeout_ms: u32::try_from(TIMEOUT.as_millis())?,
        ..ExecuteRequest::default()
    };
    let number = |status: &tonic::Status| -> Option<u16> {
        status.metadata().get("mysql-errno")?.to_str().ok()?.parse().ok()
    };
    let found = match client.execute(request).await {
        Ok(response) => result_set(response.into_inner(), statement)?,
        Err(status) if number(&status) == Some(errors::UNKNOWN_TABLE.number) => {
            return Ok(None);
        }
        Err(status) => return Err(call_error(&status)),
    };
    Ok(Some(found.rows.iter().filter_map(|row| table::cell(&found, row, "Location")).collect()))
}
