//! `quorate sql`: runs statements over gRPC, without a MySQL client.

mod commands;
mod export;
mod format;
mod input;
mod plan;
mod script;
mod transaction;
mod variables;

use std::fs::File;
use std::io::{BufReader, IsTerminal, Seek, SeekFrom, Write, stderr, stdin};
use std::os::fd::AsFd;
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Args;
use quorate::proto::client::{Consistency, ExecuteRequest, ExecuteResponse, execute_request};
use quorate_sql::is_query;

pub use self::format::Format;
use self::input::{Input, Line};
use self::plan::Plan;
use self::script::{Place, Statement};
use self::transaction::Transaction;
use super::client::{Client, Endpoints, call_error, execute_in, rows};
use super::{Exit, lasting, table};

/// The time that a frontend gets to report that a statement has reached its time limit.
const REPORT_TIME: Duration = Duration::from_secs(10);
/// The time limit that a frontend takes for `--timeout 0`, and the default, in seconds.
const TIMEOUT_DEFAULT: u32 = 300;
/// The name of the catalog as a module.
const CATALOG: &str = "catalog";

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    endpoints: Endpoints,
    /// Time limit for each statement, in seconds; with csv or json, for each part of a query's rows
    #[arg(long, default_value_t = TIMEOUT_DEFAULT)]
    timeout: u32,
    /// Form of the results
    #[arg(long, value_enum, default_value_t = Format::Table)]
    format: Format,
    /// Module that gets the statements (default: the cluster's default module)
    #[arg(long, value_name = "NAME")]
    module: Option<String>,
    /// SQL statements, one for each argument; a final \G prints one line for each column (default:
    /// the script on standard input)
    statements: Vec<String>,
}

struct Session {
    client: Client,
    timeout: Duration,
    format: Format,
    place: Place,
    transaction: Transaction,
    /// Empty for the default module.
    module: String,
    /// True if the default module is the catalog. `None` until that matters.
    has_catalog: Option<bool>,
    /// True if the user was told that settings do not last.
    is_warned: bool,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { endpoints, timeout, format, module, statements } = arguments;
    let seconds = if timeout == 0 { TIMEOUT_DEFAULT } else { timeout };
    let timeout = Duration::from_secs(seconds.into());
    let client = endpoints.connect().await?;
    let module = module.unwrap_or_default();
    let mut session = Session {
        client,
        timeout,
        format,
        place: Place::default(),
        transaction: Transaction::default(),
        module,
        has_catalog: None,
        is_warned: false,
    };
    if statements.is_empty() {
        return Ok(session.run_input().await?);
    }
    for text in &statements {
        session.run(&script::of_argument(text)).await?;
    }
    Ok(())
}

impl Session {
    /// Runs the statements on standard input as they arrive. The first error ends a script, but not
    /// a session on a terminal.
    async fn run_input(&mut self) -> anyhow::Result<()> {
        self.check_file().await?;
        let (is_typed, mut plan) = (stdin().is_terminal(), Plan::default());
        let mut input = Input::new(BufReader::new(stdin()), is_typed);
        if is_typed {
            table::print_error(
                "End statements with ; or \\G, and the session with exit or Ctrl-D.",
            );
        }
        loop {
            if is_typed {
                let _ = stderr().write_all(input.prompt().as_bytes());
            }
            let Some(Line { number, statements, hides_text }) = input.next_line()? else {
                return Ok(());
            };
            if hides_text {
                table::print_error(&format!(
                    "warning: line {number}: the text after a CR is a part of the remark and does \
                     not run; use one kind of line end"
                ));
            }
            for statement in statements {
                match self.run_planned(&mut plan, statement).await {
                    Ok(()) => {}
                    Err(error) if is_typed => table::print_error(&format!("{error:#}")),
                    Err(error) => return Err(error.context(format!("line {number}"))),
                }
            }
        }
    }

    /// Reads all of standard input ahead if it is a file, so that a script does not begin if it is
    /// unreadable or needs a MySQL client.
    async fn check_file(&mut self) -> anyhow::Result<()> {
        let mut file = File::from(stdin().as_fd().try_clone_to_owned()?);
        if !file.metadata()?.is_file() {
            return Ok(());
        }
        let start = file.stream_position()?;
        let mut input = Input::new(BufReader::new(&file), false);
        let (mut plan, mut module) = (Plan::default(), self.module.clone());
        while let Some(line) = input.next_line().context("no statement was run")? {
            for statement in line.statements {
                module = script::chosen_module(&statement.text).unwrap_or(module);
                let is_for_catalog = self.is_for_catalog(&module, &statement).await;
                let step = plan.step(statement, is_for_catalog);
                step.with_context(|| format!("no statement was run: line {}", line.number))?;
            }
        }
        file.seek(SeekFrom::Start(start))?;
        Ok(())
    }

    /// Returns whether a statement goes to the catalog. Asks only if it looks like a command.
    async fn is_for_catalog(&mut self, module: &str, statement: &Statement) -> bool {
        if !module.is_empty() || commands::of(&statement.text).is_none() {
            return module == CATALOG;
        }
        if self.has_catalog.is_none() {
            self.has_catalog =
                Some(rows(&mut self.client, "SHOW CATALOGS", self.timeout).await.is_ok());
        }
        self.has_catalog == Some(true)
    }

    async fn run_planned(&mut self, plan: &mut Plan, statement: Statement) -> anyhow::Result<()> {
        let is_for_catalog = self.is_for_catalog(&self.module.clone(), &statement).await;
        match plan.step(statement, is_for_catalog)? {
            Some(statement) => self.run(&statement).await,
            None => Ok(()),
        }
    }

    /// Fails if a module refuses a transaction that the script has begun with another module.
    async fn check_transaction(&mut self, module: &str) -> anyhow::Result<()> {
        let begun =
            execute_in(&mut self.client, module, "BEGIN", Consistency::Session, self.timeout);
        begun
            .await
            .map(drop)
            .context("cannot choose the module before COMMIT, UNLOCK TABLES or SET autocommit = 1")
    }

    async fn run(&mut self, statement: &Statement) -> anyhow::Result<()> {
        let chosen = script::chosen_module(&statement.text);
        // Each request has a session of its own, so the next module would not see the transaction.
        if let Some(module) = &chosen
            && self.transaction.is_open()
        {
            self.check_transaction(module).await?;
        }

        let request = ExecuteRequest {
            // The module before may no longer be active.
            module: if chosen.is_some() { String::new() } else { self.module.clone() },
            request: Some(execute_request::Request::Statement(statement.text.clone())),
            database: self.place.database(),
            ..ExecuteRequest::default()
        };
        let format = match self.format {
            Format::Table if statement.is_vertical => Format::Vertical,
            format => format,
        };
        let note = lasting::foresee(&mut self.client, &statement.text, self.timeout).await;
        if matches!(format, Format::Csv | Format::Json) && is_query(&statement.text) {
            export::run(&mut self.client, request, self.timeout, format).await?;
        } else {
            send(&mut self.client, request, self.timeout, format).await?;
        }
        note.inspect(|note| lasting::tell(note));
        self.place.follow(&statement.text);
        self.transaction.follow(&statement.text);
        if let Some(module) = chosen {
            self.module = module;
        } else if script::changes_session(&statement.text) && !self.is_warned {
            self.is_warned = !stdin().is_terminal();
            table::print_error(
                "warning: this does not hold for later statements, because each runs in a session \
                 of its own; a MySQL client keeps one session",
            );
        }
        Ok(())
    }
}

/// Sends a request with a time limit, and prints the answer with its warnings.
pub async fn send(
    client: &mut Client,
    request: ExecuteRequest,
    timeout: Duration,
    format: Format,
) -> anyhow::Result<ExecuteResponse> {
    let timeout_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
    let answer = client.send(ExecuteRequest { timeout_ms, ..request });
    let silent = "the frontend does not answer; the statement may have been executed";
    let answer = tokio::time::timeout(timeout + REPORT_TIME, answer).await;
    let answer = answer.map_err(|_| anyhow!(silent))?;
    let response = answer.map_err(|status| call_error(&status))?;
    format.print(&response)?;
    print_warnings(&response);
    Ok(response)
}

fn print_warnings(response: &ExecuteResponse) {
    for warning in &response.warnings {
        table::print_error(&format!("warning {}: {}", warning.code, warning.message));
    }
}
