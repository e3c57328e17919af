//! `quorate sql`: runs statements over gRPC, without a MySQL client.

mod format;
mod script;

use std::io::{BufRead, IsTerminal, Read, Write, stderr, stdin};
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Args;
use quorate::proto::client::{ExecuteRequest, execute_request};
use quorate_sql::limits::TEXT_BYTES_MAX;

use self::format::Format;
use self::script::{Place, Script, Statement};
use super::client::{Client, Endpoints, message};
use super::{Exit, table};

/// The time that a frontend gets to report that a statement has reached its time limit.
const REPORT_TIME: Duration = Duration::from_secs(10);
/// The time limit that a frontend takes for `--timeout 0`, and the default, in seconds.
const TIMEOUT_DEFAULT: u32 = 300;
/// The lines that end a session on a terminal.
const FAREWELLS: [&str; 3] = ["exit", "quit", "\\q"];

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    endpoints: Endpoints,
    /// Time limit for each statement, in seconds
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
    /// Empty for the default module.
    module: String,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { endpoints, timeout, format, module, statements } = arguments;
    let seconds = if timeout == 0 { TIMEOUT_DEFAULT } else { timeout };
    let timeout = Duration::from_secs(seconds.into());
    let client = endpoints.connect().await?;
    let module = module.unwrap_or_default();
    let mut session = Session { client, timeout, format, place: Place::default(), module };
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
        let (is_typed, mut script) = (stdin().is_terminal(), Script::default());
        if is_typed {
            table::print_error(
                "End statements with ; or \\G, and the session with exit or Ctrl-D.",
            );
        }
        for number in 1_u64.. {
            if is_typed {
                let prompt = if script.is_empty() { "quorate> " } else { "      -> " };
                let _ = stderr().write_all(prompt.as_bytes());
            }
            let line = read_line().with_context(|| format!("cannot read line {number}"))?;
            let word = line.trim().trim_end_matches(';').to_ascii_lowercase();
            if FAREWELLS.contains(&word.as_str()) && script.is_empty() {
                break;
            }
            let statements: Vec<_> = match line.strip_prefix('\u{feff}').unwrap_or(&line) {
                _ if line.is_empty() => script.finish().into_iter().collect(),
                line => script.push(line).with_context(|| format!("line {number}"))?,
            };
            for statement in statements {
                match self.run(&statement).await {
                    Ok(()) => {}
                    Err(error) if is_typed => table::print_error(&format!("{error:#}")),
                    Err(error) => return Err(error.context(format!("line {number}"))),
                }
            }
            if line.is_empty() {
                break;
            }
        }
        Ok(())
    }

    async fn run(&mut self, statement: &Statement) -> anyhow::Result<()> {
        let chosen = script::chosen_module(&statement.text);
        let request = ExecuteRequest {
            // The module before may no longer be active.
            module: if chosen.is_some() { String::new() } else { self.module.clone() },
            request: Some(execute_request::Request::Statement(statement.text.clone())),
            database: self.place.database(),
            timeout_ms: u32::try_from(self.timeout.as_millis()).unwrap_or(u32::MAX),
            ..ExecuteRequest::default()
        };
        let answer = tokio::time::timeout(self.timeout + REPORT_TIME, self.client.execute(request));
        let silent = "the frontend does not answer; the statement may have been executed";
        let answer = answer.await.map_err(|_| anyhow!(silent))?;
        let response = answer.map_err(|status| anyhow!(message(&status)))?.into_inner();
        let format = match self.format {
            Format::Table if statement.is_vertical => Format::Vertical,
            format => format,
        };
        format.print(&response)?;
        for warning in response.warnings {
            table::print_error(&format!("warning {}: {}", warning.code, warning.message));
        }
        self.place.follow(&statement.text);
        if let Some(module) = chosen {
            self.module = module;
        } else if script::changes_session(&statement.text) {
            table::print_error(
                "warning: this does not hold for later statements, because each runs in a session \
                 of its own; a MySQL client keeps one session",
            );
        }
        Ok(())
    }
}

/// Returns the next line of standard input with its end, or an empty text at the end of the input.
/// Of a line that is too long for a statement, it returns enough for [`Script::push`] to refuse it.
fn read_line() -> std::io::Result<String> {
    let mut line = String::new();
    stdin().lock().take(2 * TEXT_BYTES_MAX as u64).read_line(&mut line)?;
    Ok(line)
}
