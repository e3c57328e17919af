//! `quorate module activate` and `rollback`: print the plan, activate, and follow the migration.

use std::fmt::Write as _;
use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use quorate::proto::client::{Rows, value};
use quorate::types::wording;
use quorate_refusal::retold;

use super::TIMEOUT;
use crate::client::{Client, Endpoints, execute, rows};
use crate::interval::{HOURS, MINUTES, SECONDS};
use crate::{Exit, interval, lasting, table};

/// Pause between two readings of a migration's progress.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// Advice of the cluster that names SQL, and the same advice for the command line.
const ADVICE: [(&str, &str); 11] = [
    ("add QUORUM", "add --quorum"),
    ("add BESIDE", "add --beside"),
    ("leave out BESIDE", "leave out --beside"),
    ("with BESIDE", "with --beside"),
    ("DEACTIVATE MODULE", "`quorate module deactivate`"),
    (
        "add BREAKING and the token that EXPLAIN ACTIVATE MODULE shows",
        "add --breaking and the plan's token",
    ),
    ("EXPLAIN ACTIVATE MODULE shows", "--plan shows"),
    ("CANCEL MODULE ACTIVATION", "`quorate module cancel`"),
    ("SHOW MODULES lists", "`quorate module list` lists"),
    ("SHOW MODULE shows", "`quorate module show` shows"),
    ("CHECK MODULE shows", "`quorate module check` shows"),
];

/// The frontends that must be able to run the module. By default, all voters must.
#[derive(Args, Clone, Copy, Default)]
#[group(multiple = false)]
pub struct GateArguments {
    /// Require only a majority of the voters to be able to run the module; the others stop applying
    /// the log until they can
    #[arg(long)]
    quorum: bool,
    /// Require only one frontend to be able to run the module; the others stop applying the log
    /// until they can
    #[arg(long)]
    force: bool,
}

#[derive(Args)]
pub struct Arguments {
    /// Module, as name@version
    module: String,
    /// Keep the default module active, and add this one beside it
    #[arg(long)]
    beside: bool,
    #[command(flatten)]
    gate: GateArguments,
    /// Schedule the activation for this LSN
    #[arg(long, value_name = "LSN", conflicts_with = "after")]
    at_lsn: Option<u64>,
    /// Schedule the activation after a delay, such as 90s, 15m or 2h
    #[arg(long, value_name = "TIME")]
    after: Option<String>,
    /// Confirm a breaking change with the token that the plan shows
    #[arg(long, value_name = "TOKEN")]
    breaking: Option<String>,
    #[command(flatten)]
    show: ShowArguments,
}

#[derive(Args)]
pub struct RollbackArguments {
    /// Name of the active module (default: the default module)
    name: Option<String>,
    #[command(flatten)]
    gate: GateArguments,
    #[command(flatten)]
    show: ShowArguments,
}

#[derive(Args)]
pub struct ShowArguments {
    /// Dry run: print the plan and change nothing
    #[arg(long)]
    plan: bool,
}

pub async fn activate(endpoints: &Endpoints, arguments: &Arguments) -> Result<(), Exit> {
    let Arguments { module, beside, gate, at_lsn, after, breaking, show } = arguments;
    let beside = if *beside { " BESIDE" } else { "" };
    let statement = format!("ACTIVATE MODULE {}{beside}", quorate_sql::quote_string(module));
    let mut how = gate.words().to_owned();
    if let Some(lsn) = at_lsn {
        let _ = write!(how, " AT LSN {lsn}");
    }
    if let Some(time) = after {
        let time = interval::to_sql(time, &[SECONDS, MINUTES, HOURS])?;
        let _ = write!(how, " AFTER {time}");
    }
    if let Some(token) = breaking {
        let _ = write!(how, " BREAKING {}", quorate_sql::quote_string(token));
    }
    let later = at_lsn.is_some() || after.is_some();
    run(&mut endpoints.connect().await?, (&statement, &how), show, later).await
}

pub async fn rollback(endpoints: &Endpoints, arguments: &RollbackArguments) -> Result<(), Exit> {
    let statement = naming("ROLLBACK MODULE", arguments.name.as_deref());
    run(
        &mut endpoints.connect().await?,
        (&statement, arguments.gate.words()),
        &arguments.show,
        false,
    )
    .await
}

/// Prints the plan of an activation and carries it out. [`run`] explains the statement.
pub(super) async fn at_once(client: &mut Client, statement: (&str, &str)) -> Result<(), Exit> {
    run(client, statement, &ShowArguments { plan: false }, false).await
}

/// Appends the name of a module to the beginning of a statement, if there is one.
pub(super) fn naming(words: &str, name: Option<&str>) -> String {
    name.map_or_else(|| words.to_owned(), |it| format!("{words} {}", quorate_sql::quote_string(it)))
}

/// Prints the plan of a statement, then runs the statement. `what` is its beginning, and `how` has
/// the clauses after the module. Inserts a `FROM` clause with the module that is active in the
/// plan. The cluster then refuses the statement if another module has become active meanwhile.
async fn run(
    client: &mut Client,
    (what, how): (&str, &str),
    show: &ShowArguments,
    later: bool,
) -> Result<(), Exit> {
    let advised = |error: anyhow::Error| retold(&error, reworded);
    let explain = format!("EXPLAIN {what}{how}");
    let mut plan = rows(client, &explain, TIMEOUT).await.map_err(advised)?;
    for cell in plan.rows.iter_mut().flat_map(|row| &mut row.values) {
        if let Some(value::Value::Text(text)) = &mut cell.value {
            *text = reworded(text);
        }
    }
    table::print_rows(&plan)?;
    if show.plan {
        return Ok(());
    }
    let statement = format!("{what} FROM {}{how}", from(&plan));
    let lsn = execute(client, &statement, TIMEOUT).await.map_err(advised)?.lsn;
    lasting::of_plan(&plan).inspect(|note| lasting::tell(note));
    let to = property(&plan, "To").filter(|_| property(&plan, "Place").is_some());
    let beside = to.as_deref().and_then(|to| to.split_once('@')).map(|(name, _)| name);
    if later {
        let name = beside.map_or_else(String::new, |name| format!(" {name}"));
        table::print(&format!(
            "activation scheduled (LSN {lsn}); to cancel it: quorate module cancel{name}"
        ))?;
        return Ok(());
    }
    table::print(&format!("activated at LSN {lsn}"))?;
    watch_migration_at(client, beside).await
}

fn reworded(text: &str) -> String {
    ADVICE.iter().fold(text.to_owned(), |text, (sql, own)| text.replace(sql, own))
}

/// Returns the first value of a property of a plan.
pub fn property(plan: &Rows, name: &str) -> Option<String> {
    plan.rows.iter().find_map(|row| match &row.values[..] {
        [property, value] if table::text(property) == name => Some(table::text(value)),
        _ => None,
    })
}

/// Returns the active module of a plan as a SQL string, or `NONE`.
fn from(plan: &Rows) -> String {
    let row = property(plan, "From");
    let module = row.as_deref().and_then(|told| told.rsplit_once(", schema "));
    module.map_or_else(|| "NONE".to_owned(), |(module, _)| quorate_sql::quote_string(module))
}

/// Prints the progress of a stepped migration of the default module until it ends.
pub async fn watch_migration(client: &mut Client) -> Result<(), Exit> {
    watch_migration_at(client, None).await
}

/// Works as [`watch_migration`], or for the module with the name `beside`.
pub async fn watch_migration_at(client: &mut Client, beside: Option<&str>) -> Result<(), Exit> {
    let mut shown = None;
    loop {
        let modules = rows(client, "SHOW MODULES", TIMEOUT).await?;
        match (migration(&modules, beside), &shown) {
            (None, None) => return Ok(()),
            (None, Some(_)) => {
                table::print("the migration is complete")?;
                return Ok(());
            }
            (Some(progress), _) if wording::has_migration_stopped(&progress) => {
                return Err(anyhow!("the migration {}", reworded(&progress)).into());
            }
            (progress, _) if progress == shown => {}
            (Some(progress), _) => {
                table::print_error(&format!("migrating {progress}"));
                shown = Some(progress);
            }
        }
        tokio::time::sleep(LOOK_INTERVAL).await;
    }
}

/// Returns the text of the `Migration` column if a migration is in progress.
fn migration(modules: &Rows, beside: Option<&str>) -> Option<String> {
    modules.rows.iter().find_map(|row| {
        let cell = |column| table::cell(modules, row, column);
        let place = cell("Name").filter(|_| cell("Kind").as_deref() == Some("beside"));
        cell("Migration").filter(|_| place.as_deref() == beside)
    })
}

impl GateArguments {
    /// Returns how many of the voters must be able to run the module.
    pub(super) fn needed(&self, voters: usize) -> usize {
        match (self.force, self.quorum) {
            (true, _) => 0,
            (_, true) => voters / 2 + 1,
            _ => voters,
        }
    }

    pub(super) fn words(&self) -> &'static str {
        match (self.force, self.quorum) {
            (true, _) => " FORCE",
            (_, true) => " QUORUM",
            _ => "",
        }
    }
}
