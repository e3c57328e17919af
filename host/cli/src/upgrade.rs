//! `quorate upgrade`: finishes an upgrade after all frontends have got the new program.
//!
//! Each step is an ordinary statement, and the plan leaves out what is done. So the command can be
//! repeated after it was interrupted.

pub mod accounts;
mod carried;
mod plan;
mod problems;

use std::io::{IsTerminal, stdin};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Args;
use quorate::compile_cache::COMPILE_TIMEOUT;
use quorate::types::Level;
use quorate_sql::quote_string;

use self::plan::{Catalog, Plan};
use self::problems::Problems;
use crate::client::{Client, Endpoints, execute};
use crate::edition::{self, CATALOG, HAS_LAKE};
use crate::module::plan::ActivationPlan;
use crate::module::{self, TIMEOUT, check, migration};
use crate::{Exit, lasting, table, waiting};

/// The summary of the command.
pub const ABOUT: &str = if HAS_LAKE {
    "Finish an upgrade: raise the cluster version, and replace an earlier release's catalog"
} else {
    "Finish an upgrade: raise the cluster version"
};

/// Maximum time that frontends get to announce their levels.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(300);

/// The subjects of findings that the token of a breaking change accepts.
const BREAKS: [&str; 2] = ["statements", "relations"];

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    endpoints: Endpoints,
    /// Dry run: print the plan and change nothing
    #[arg(long, visible_alias = "dry-run")]
    plan: bool,
    /// Do not ask on a terminal before the first change
    #[arg(long, short)]
    yes: bool,
    /// Also replace an active module that did not come with a release
    #[arg(long, hide = !HAS_LAKE)]
    replace_catalog: bool,
    /// Confirm a breaking change with the token that the activation shows
    #[arg(long, value_name = "TOKEN", hide = !HAS_LAKE)]
    breaking: Option<String>,
    /// Minisign signature of the catalog, for a cluster that demands signed modules
    #[arg(long, value_name = "FILE", hide = !HAS_LAKE)]
    signature: Option<PathBuf>,
    /// Only write the program's catalog to a file, for example to sign it
    #[arg(long, value_name = "FILE", conflicts_with_all = ["plan", "replace_catalog", "signature"])]
    #[arg(hide = !HAS_LAKE)]
    write_catalog: Option<PathBuf>,
    /// Time limit in seconds for the check of the catalog on a copy of the state
    #[arg(long, value_name = "SECONDS", default_value_t = 3600, hide = !HAS_LAKE)]
    check_timeout: u64,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    edition::refuse_lake_options(&[
        ("--replace-catalog", arguments.replace_catalog),
        ("--breaking", arguments.breaking.is_some()),
        ("--signature", arguments.signature.is_some()),
    ])?;
    if let Some(file) = &arguments.write_catalog {
        std::fs::write(file, CATALOG.ok_or_else(|| edition::no_lake("--write-catalog"))?)
            .with_context(|| format!("cannot write {}", file.display()))?;
        return Ok(());
    }
    let signature = arguments.signature.as_deref().map(module::read_signature).transpose()?;
    let mut client = arguments.endpoints.connect().await?;
    let plan = Plan::read(&mut client, arguments.replace_catalog).await?;
    let effects = plan.effects(&mut client, Duration::from_secs(arguments.check_timeout)).await;
    let logins = accounts::effects(&mut client, plan.level).await;
    let logins = logins.into_iter().map(|effect| ["Login".to_owned(), effect]).collect();
    table::print_table(["Property", "Value"], [plan.rows(), logins, effects].concat())?;
    if let Some(obstacle) = plan.obstacle() {
        return Err(anyhow!("nothing was changed: {obstacle}").into());
    }
    if plan.is_empty() {
        return Ok(table::print("there is nothing to do")?);
    }
    if arguments.plan {
        return Ok(());
    }
    if !arguments.yes && stdin().is_terminal() && !is_confirmed(&plan)? {
        return Err(anyhow!("nothing was changed").into());
    }
    if plan.level < Level::NEWEST {
        raise_level(&mut client).await?;
    }
    match &plan.catalog {
        Catalog::Absent | Catalog::Present | Catalog::Kept(_) => {}
        Catalog::Migrating { is_stopped } => {
            if *is_stopped {
                let module = quote_string(&plan.active.module);
                execute(&mut client, &format!("ACTIVATE MODULE {module}"), TIMEOUT).await?;
            }
            migration::watch(&mut client, None).await?;
        }
        Catalog::Replaced => {
            let from = &plan.active.module;
            let replaced =
                replace(&mut client, (from, carried::MODULE), signature, &arguments).await;
            let advice = "the cluster version is in force, but the upgrade is not finished; remove \
                          the cause and run `quorate upgrade` again";
            replaced.map_err(|exit| Exit::new(exit.code, exit.error.context(advice)))?;
        }
    }
    Ok(table::print("the upgrade is finished")?)
}

fn is_confirmed(plan: &Plan) -> std::io::Result<bool> {
    if plan.level < Level::NEWEST {
        lasting::tell("this cannot be undone; to go back you will need a backup from before it");
    }
    table::print_error("Go on? [y/N]");
    let mut answer = String::new();
    stdin().read_line(&mut answer)?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}

/// Raises the level. A frontend announces its levels a moment after its start.
async fn raise_level(client: &mut Client) -> Result<(), Exit> {
    let level = Level::NEWEST;
    let (task, mut problems) = (format!("announce cluster version {level}"), Problems::default());
    let announced = waiting::for_frontends(&task, ANNOUNCE_TIMEOUT, async || {
        let mut silent = plan::frontends(client).await?;
        silent.retain(|frontend| frontend.newest < level);
        problems.tell(&silent);
        Ok(silent.into_iter().map(|frontend| frontend.address).collect::<Vec<_>>().join(", "))
    })
    .await;
    let advice = "nothing was changed; remove the cause and run `quorate upgrade` again";
    announced.map_err(|error| problems.explain(error).context(advice))?;

    let statement = format!("ALTER SYSTEM SET LEVEL {level}");
    let lsn = execute(client, &statement, TIMEOUT).await?.lsn;
    lasting::of_statement(&statement).inspect(|note| lasting::tell(note));
    Ok(table::print(&format!("cluster version {level} is in force at LSN {lsn}"))?)
}

/// Installs, checks and activates the program's catalog `to`, unless another module than `from` has
/// become active meanwhile.
async fn replace(
    client: &mut Client,
    (from, to): (&str, &str),
    signature: Option<String>,
    arguments: &Arguments,
) -> Result<(), Exit> {
    let catalog = CATALOG.ok_or_else(|| edition::no_lake("a new catalog"))?;
    table::print_error(&format!("installing {to}"));
    module::upload(client, catalog, signature).await?;
    let mut statement = format!("ACTIVATE MODULE {} FROM {}", quote_string(to), quote_string(from));
    if let Some(token) = &arguments.breaking {
        statement = format!("{statement} BREAKING {}", quote_string(token));
    }
    let mut problems = Problems::default();
    let compiled = waiting::for_frontends(&format!("compile {to}"), COMPILE_TIMEOUT, async || {
        let plan = ActivationPlan::of(client, &statement, TIMEOUT).await?;
        match table::property(&plan.rows, "RefusedBy") {
            Some(refusal) => Err(anyhow!("{to} cannot run on {refusal}")),
            None if plan.facts.missing_voters.is_empty() => Ok(String::new()),
            None => {
                problems.tell(&plan::frontends(client).await?);
                Ok(plan.facts.missing_voters.join(", "))
            }
        }
    })
    .await;
    compiled.map_err(|error| problems.explain(error))?;
    let plan = ActivationPlan::of(client, &statement, TIMEOUT).await?;
    if let Some(token) = plan.token()
        && arguments.breaking.as_ref() != Some(&token)
    {
        table::print_rows(&plan.rows)?;
        return Err(
            anyhow!("clients will notice {to}; to accept that, add --breaking {token}").into()
        );
    }
    table::print_error(&format!("checking {to} on a copy of the state"));
    // No log is replayed: a newer catalog may refuse on purpose what an older one has accepted.
    let timeout = Duration::from_secs(arguments.check_timeout);
    check::check(client, (to, false), Some(0), timeout, &BREAKS).await?;
    let lsn = module::activate::order(client, &statement, to).await?;
    table::print(&format!("{to} is active at LSN {lsn}"))?;
    lasting::of_plan(&plan).inspect(|note| lasting::tell(note));
    migration::watch(client, None).await
}
