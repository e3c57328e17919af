//! Asks all endpoints at once for their view of the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::anyhow;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use quorate::proto::client::execute_response::Body;
use quorate::proto::client::{
    Consistency, ExecuteRequest, ExecuteResponse, Row, Rows, execute_request,
};
use quorate::types::FrontendProblem;
use quorate_wire::errors;
use serde::Serialize;
use tokio::time::{Instant, timeout, timeout_at};
use tonic::Code;

use super::judge::{Doubt, Frontend, Role, View};
use crate::client::{Client, Connector, Endpoints, address, call_error, too_old};
use crate::{Exit, exit, table};

/// The time for which other endpoints are awaited after an answer that a majority has confirmed, if
/// that shows a frontend as down. Otherwise an endpoint that is merely slow would count as silent.
const STRAGGLER_TIME: Duration = Duration::from_secs(1);
/// Time limit for the list of backups.
const BACKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// The answers of the endpoints. There is at least one view.
#[derive(Default)]
pub struct Answers {
    pub views: Vec<View>,
    /// The reasons of the endpoints without a view.
    pub silent: Vec<String>,
    clients: BTreeMap<String, Client>,
}

/// The last backup.
#[derive(Default, Serialize)]
pub struct Backup {
    /// False if the frontend does not list backups, or not for this user.
    pub known: bool,
    pub age_seconds: Option<u64>,
    pub location: Option<String>,
    /// The error of the last attempt, if that has failed.
    pub error: Option<String>,
    /// The reason why the schedule waits, or why no files are kept for the backup.
    pub warning: Option<String>,
}

/// Returns the views that arrive within the time limit. Fails if there is none.
pub async fn all(endpoints: &Endpoints, limit: Duration) -> Result<Answers, Exit> {
    let connector = &endpoints.connector().await?;
    let mut open: BTreeSet<&str> = endpoints.addresses().collect();
    let mut calls = FuturesUnordered::new();
    for endpoint in open.iter().copied() {
        calls.push(async move { (endpoint, one(connector, endpoint, limit).await) });
    }
    let (mut answers, mut code) = (Answers::default(), exit::UNREACHABLE);
    let mut deadline = Instant::now() + limit;
    while let Ok(Some((endpoint, answer))) = timeout_at(deadline, calls.next()).await {
        open.remove(endpoint);
        match answer {
            Ok((view, client)) => {
                if view.doubt.is_none() && view.frontends.iter().any(|one| !one.alive) {
                    deadline = deadline.min(Instant::now() + STRAGGLER_TIME);
                }
                answers.views.push(view);
                answers.clients.insert(endpoint.to_owned(), client);
            }
            Err(failed) => {
                // A refusal has a lower code than silence, and says more.
                code = code.min(failed.code);
                answers.silent.push(address::explain(endpoint, &format!("{:#}", failed.error)));
            }
        }
    }
    answers.silent.extend(open.iter().map(|endpoint| format!("{endpoint} did not answer in time")));
    if answers.views.is_empty() {
        let error = anyhow!("no frontend tells the status: {}", answers.silent.join("; "));
        return Err(Exit::new(code, error));
    }
    Ok(answers)
}

async fn one(
    connector: &Connector,
    endpoint: &str,
    limit: Duration,
) -> Result<(View, Client), Exit> {
    let began = Instant::now();
    let mut client = connector.connect(endpoint).await?;
    let mut view = look(&mut client, endpoint, limit).await?;
    // One election is no loss of the majority. The second look must end before the time limit.
    if view.may_elect() {
        let left = limit.saturating_sub(began.elapsed() + STRAGGLER_TIME / 2);
        if let Ok(Ok(later)) = timeout(left, look(&mut client, endpoint, limit)).await {
            view = later;
        }
    }
    Ok((view, client))
}

async fn look(client: &mut Client, endpoint: &str, limit: Duration) -> Result<View, Exit> {
    let response = client.execute(request("SHOW FRONTENDS", limit)).await.map_err(|status| {
        let is_refused = matches!(status.code(), Code::Unauthenticated | Code::PermissionDenied);
        let code = if is_refused { exit::FAILED } else { exit::UNREACHABLE };
        Exit::new(code, call_error(&status).context(endpoint.to_owned()))
    })?;
    let response = response.into_inner();
    if let Some(Body::Rows(rows)) = &response.body
        && !rows.columns.iter().any(|column| column.name == "Confirmation")
    {
        return Err(too_old().context(endpoint.to_owned()).into());
    }
    let view = view(endpoint, response);
    Ok(view.ok_or_else(|| anyhow!("{endpoint} sent no list of frontends"))?)
}

fn request(statement: &str, limit: Duration) -> ExecuteRequest {
    ExecuteRequest {
        request: Some(execute_request::Request::Statement(statement.to_owned())),
        consistency: Consistency::Any.into(),
        timeout_ms: u32::try_from(limit.as_millis()).unwrap_or(u32::MAX),
        ..ExecuteRequest::default()
    }
}

/// Returns the text of a cell, unless it is NULL or empty.
fn text(rows: &Rows, row: &Row, column: &str) -> Option<String> {
    table::cell(rows, row, column).filter(|text| !text.is_empty())
}

fn number(rows: &Rows, row: &Row, column: &str) -> Option<u64> {
    text(rows, row, column)?.parse().ok()
}

fn view(endpoint: &str, response: ExecuteResponse) -> Option<View> {
    let Some(Body::Rows(rows)) = response.body else { return None };
    let of_vote = u32::from(errors::CHANGED_MEANWHILE.number);
    let (votes, others): (Vec<_>, Vec<_>) =
        response.warnings.into_iter().partition(|warning| warning.code == of_vote);
    let mut notes: Vec<_> = others.into_iter().map(|warning| warning.message).collect();
    let first = rows.rows.first()?;
    let doubt = match text(&rows, first, "Confirmation")?.as_str() {
        "CONFIRMED" => None,
        code => {
            // The first warning has the reason.
            let reason = if notes.is_empty() { code.to_owned() } else { notes.remove(0) };
            Some(Doubt { lacks_majority: code == "NO_MAJORITY", reason })
        }
    };

    let upgrades = rows.rows.iter().filter_map(|row| text(&rows, row, "Upgrade"));
    notes.extend(upgrades.collect::<BTreeSet<_>>());
    notes.extend(insecure(&rows));
    Some(View {
        endpoint: endpoint.to_owned(),
        cluster: text(&rows, first, "ClusterId")?,
        term: rows.rows.iter().filter_map(|row| number(&rows, row, "Term")).max().unwrap_or(0),
        level: number(&rows, first, "Level"),
        doubt,
        dropped_voters: votes.into_iter().map(|warning| warning.message).collect(),
        notes,
        frontends: rows.rows.iter().map(|row| frontend(&rows, row)).collect::<Option<_>>()?,
    })
}

/// Returns a note about the frontends that run with `insecure`, if there are any.
fn insecure(rows: &Rows) -> Option<String> {
    let is_insecure = |row: &&Row| text(rows, row, "Insecure").as_deref() == Some("true");
    let address =
        |row: &Row| Some(format!("{}:{}", text(rows, row, "IP")?, text(rows, row, "EditLogPort")?));
    let found: Vec<_> = rows.rows.iter().filter(is_insecure).filter_map(address).collect();
    (!found.is_empty()).then(|| {
        format!(
            "insecure = true permits clear text, and no password for root: {}",
            found.join(", ")
        )
    })
}

fn frontend(rows: &Rows, row: &Row) -> Option<Frontend> {
    let cell = |column: &str| text(rows, row, column);
    let flag = |column: &str| cell(column).is_some_and(|value| value == "true");
    let port = |column: &str| cell(column).and_then(|port| port.parse().ok()).unwrap_or(0_u16);
    Some(Frontend {
        name: cell("Name")?,
        node: number(rows, row, "NodeId"),
        started: cell("StartTime"),
        host: cell("IP")?,
        host_name: cell("HostName"),
        edit_log_port: port("EditLogPort"),
        rpc_port: port("RpcPort"),
        query_port: port("QueryPort"),
        http_port: port("HttpPort"),
        role: match cell("Role")?.as_str() {
            "LEADER" => Role::Leader,
            "OBSERVER" => Role::Observer,
            _ => Role::Follower,
        },
        votes: flag("IsHelper"),
        alive: flag("Alive"),
        lag_entries: number(rows, row, "LagLsn"),
        lag_ms: number(rows, row, "LagMs"),
        version: cell("Version"),
        module: cell("Module"),
        reported: FrontendProblem::from_cell(cell("Problems").as_deref()),
        problem: None,
    })
}

impl Answers {
    /// Asks an endpoint that has answered for the last backup.
    pub async fn backup(&mut self, endpoint: &str) -> Backup {
        let Some(client) = self.clients.get_mut(endpoint) else { return Backup::default() };
        let call = client.execute(request("SHOW PROC '/backups'", BACKUP_TIMEOUT));
        let Ok(Ok(response)) = timeout(BACKUP_TIMEOUT, call).await else {
            return Backup::default();
        };
        let Some(Body::Rows(rows)) = response.into_inner().body else { return Backup::default() };
        let last = rows.rows.iter().find(|row| text(&rows, row, "Error").is_none());
        // An error without a time is that of no attempt.
        let error = |is_attempt: bool| {
            let first = rows.rows.first()?;
            text(&rows, first, "Error")
                .filter(|_| text(&rows, first, "Time").is_some() == is_attempt)
        };
        Backup {
            known: true,
            age_seconds: last.and_then(|row| number(&rows, row, "AgeSeconds")),
            location: last.and_then(|row| text(&rows, row, "Location")),
            error: error(true),
            warning: error(false).or_else(|| text(&rows, last?, "Warning")),
        }
    }
}
