//! `quorate module logs`: prints the traces and panics that the frontends remember.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::anyhow;
use clap::Args;
use futures_util::future::join_all;
use quorate::proto::client::{Consistency, Row, Rows, execute_response};

use crate::client::{Client, Connector, Endpoints, execute_with};
use crate::signals::StopSignals;
use crate::{Exit, exit, table};

/// Time limit for the answer of one frontend.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause between two readings with `--follow`.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// Time after which the list of frontends is read again.
const LIST_INTERVAL: Duration = Duration::from_secs(30);
/// Maximum number of printed lines that are remembered, so that none is printed twice.
const SEEN_MAX: usize = 100_000;

#[derive(Args)]
pub(super) struct Arguments {
    /// Name of a module or rule, or name@version (default: all)
    name: Option<String>,
    /// Print new lines until Ctrl-C
    #[arg(long, short)]
    follow: bool,
}

/// Reads the lines of all frontends, each line once.
struct Reader {
    connector: Connector,
    /// The condition that selects the module.
    filter: String,
    /// The frontends, by address.
    frontends: BTreeMap<String, Frontend>,
    listed: Option<Instant>,
    seen: BTreeSet<Line>,
}

#[derive(Default)]
struct Frontend {
    client: Option<Client>,
    /// The number of the newest line that was read.
    number: u64,
    is_silent: bool,
}

/// A line of the log. Lines sort in the order in which they happened.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Line {
    time: String,
    lsn: u64,
    /// The frontend of a read-only call. All frontends have the lines of other calls.
    frontend: Option<String>,
    /// The position among the lines of the entry, or among those of the frontend.
    position: u64,
    /// The level, the module and the text.
    text: String,
}

pub(super) async fn run(endpoints: &Endpoints, arguments: &Arguments) -> Result<(), Exit> {
    let mut reader = Reader::new(endpoints, arguments.name.as_deref()).await?;
    let mut stops = StopSignals::new()?;
    let following = async {
        if reader.print().await? == 0 {
            table::print_error("the frontends remember no such lines");
        }
        loop {
            if !arguments.follow {
                return Ok(());
            }
            tokio::time::sleep(LOOK_INTERVAL).await;
            match reader.print().await {
                Err(failed) if failed.code != exit::UNREACHABLE => return Err(failed),
                _ => {}
            }
        }
    };
    tokio::select! {
        done = following => done,
        () = stops.next() => Ok(()),
    }
}

impl Reader {
    async fn new(endpoints: &Endpoints, name: Option<&str>) -> Result<Self, Exit> {
        let quoted = quorate_sql::quote_string;
        let filter = match name.map(|name| (name, name.split_once('@'))) {
            None => String::new(),
            Some((name, None)) => format!(" AND Module = {}", quoted(name)),
            Some((_, Some((name, version)))) => {
                format!(" AND Module = {} AND Version = {}", quoted(name), quoted(version))
            }
        };
        let frontends = endpoints.listed()?.into_iter().map(|it| (it, Frontend::default()));
        let (connector, frontends) = (endpoints.connector().await?, frontends.collect());
        Ok(Self { connector, filter, frontends, listed: None, seen: BTreeSet::new() })
    }

    /// Prints the new lines and returns their number. Fails if no frontend gives its lines.
    async fn print(&mut self) -> Result<usize, Exit> {
        if self.listed.is_none_or(|listed| listed.elapsed() > LIST_INTERVAL) {
            self.list_frontends().await;
        }
        let (connector, filter) = (&self.connector, &self.filter);
        let asked = self.frontends.iter_mut().map(|(address, frontend)| async move {
            let answer = frontend.lines(connector, address, filter).await;
            let was_silent = std::mem::replace(&mut frontend.is_silent, answer.is_err());
            answer.map_err(|failed| (failed, address, was_silent))
        });
        let (mut lines, mut failures, mut is_answered) = (BTreeSet::<Line>::new(), vec![], false);
        for answer in join_all(asked).await {
            is_answered |= answer.is_ok();
            match answer {
                Ok(found) => lines.extend(found),
                Err(failure) => failures.push(failure),
            }
        }
        // A refusal has a lower code than silence, and says more.
        failures.sort_by_key(|(failed, ..)| failed.code);
        let is_told = |failed: &Exit| is_answered || failed.code == exit::UNREACHABLE;
        for (failed, address, _) in failures.iter().filter(|(it, _, was)| !was && is_told(it)) {
            table::print_error(&format!("the lines of {address} are missing: {:#}", failed.error));
        }
        if let Some((failed, ..)) = failures.into_iter().next().filter(|_| !is_answered) {
            return Err(failed);
        }
        lines.retain(|line| !self.seen.contains(line));
        for Line { time, lsn, frontend, text, .. } in &lines {
            let place = frontend.as_ref().map(|name| format!(" on {name}")).unwrap_or_default();
            table::print(&format!("{time} LSN {lsn}{place} {text}"))?;
        }
        let count = lines.len();
        self.seen.extend(lines);
        while self.seen.len() > SEEN_MAX {
            self.seen.pop_first();
        }
        Ok(count)
    }

    /// Adds the frontends that the endpoints know. A user who may not list them gets the lines of
    /// the endpoints only.
    async fn list_frontends(&mut self) {
        self.listed = Some(Instant::now());
        let mut found = Vec::new();
        for (address, frontend) in &mut self.frontends {
            let Ok(rows) = frontend.ask(&self.connector, address, "SHOW FRONTENDS").await else {
                continue;
            };
            let scheme = if address.starts_with("https://") { "https://" } else { "" };
            let address_of = |row: &Row| {
                let (host, port) = (table::cell(&rows, row, "IP")?, number(&rows, row, "RpcPort")?);
                let host = if host.contains(':') { format!("[{host}]") } else { host };
                (port != 0).then(|| format!("{scheme}{host}:{port}"))
            };
            found.extend(rows.rows.iter().filter_map(address_of));
            break;
        }
        for address in found {
            self.frontends.entry(address).or_default();
        }
    }
}

impl Frontend {
    /// Returns the lines that are newer than those of the last call.
    async fn lines(
        &mut self,
        connector: &Connector,
        address: &str,
        filter: &str,
    ) -> Result<Vec<Line>, Exit> {
        let query = format!("SELECT * FROM quorate.module_log WHERE Number > {}", self.number);
        let rows = self.ask(connector, address, &(query + filter)).await?;
        let numbers = rows.rows.iter().filter_map(|row| number(&rows, row, "Number"));
        self.number = numbers.fold(self.number, u64::max);
        Ok(rows.rows.iter().filter_map(|row| Line::of(&rows, row)).collect())
    }

    /// Runs a query, also on a frontend that lags or knows no leader.
    async fn ask(&mut self, connector: &Connector, address: &str, sql: &str) -> Result<Rows, Exit> {
        let known = self.client.take();
        let asked = async {
            let mut client = match known {
                Some(client) => client,
                None => connector.connect(address).await?,
            };
            let response = execute_with(&mut client, sql, Consistency::Any, ANSWER_TIMEOUT).await;
            let response = response.map_err(|error| match super::is_refusal(&error) {
                true => Exit::from(error),
                false => Exit::new(exit::UNREACHABLE, error),
            })?;
            Ok::<_, Exit>((client, response.body))
        };
        let late = |_| Exit::new(exit::UNREACHABLE, anyhow!("{address} did not answer in time"));
        let (client, body) = tokio::time::timeout(ANSWER_TIMEOUT, asked).await.map_err(late)??;
        self.client = Some(client);
        match body {
            Some(execute_response::Body::Rows(rows)) => Ok(rows),
            _ => Err(anyhow!("{address} sent no rows").into()),
        }
    }
}

impl Line {
    fn of(rows: &Rows, row: &Row) -> Option<Self> {
        let cell = |column: &str| table::cell(rows, row, column);
        let (frontend, position) = match number(rows, row, "LineOfEntry") {
            Some(line) => (None, line),
            None => (cell("Frontend"), number(rows, row, "Number")?),
        };
        let (level, module, version) = (cell("Level")?, cell("Module")?, cell("Version")?);
        let text = format!("{level} {module}@{version}: {}", cell("Text")?.replace('\n', "\n  "));
        Some(Self { time: cell("Time")?, lsn: number(rows, row, "Lsn")?, frontend, position, text })
    }
}

fn number(rows: &Rows, row: &Row, column: &str) -> Option<u64> {
    table::cell(rows, row, column)?.parse().ok()
}
