//! `quorate module activate` and `rollback`: print the plan, activate, and follow the migration.

use clap::Args;
use quorate::proto::client::Consistency;
use quorate_sql::quote_string;

use super::plan::{ActivationPlan, PlanFacts};
use super::{TIMEOUT, migration};
use crate::client::{Client, Endpoints, execute, execute_with, result_set, with_hint};
use crate::interval::{HOURS, MINUTES, SECONDS};
use crate::{Exit, interval, lasting, table};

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
    /// Confirm wider access or a loss of stored values with the token that the plan shows
    #[arg(long, value_name = "TOKEN")]
    breaking: Option<String>,
    #[command(flatten)]
    show: ShowArguments,
}

#[derive(Args)]
pub struct ShowArguments {
    /// Dry run: print the plan and change nothing
    #[arg(long)]
    plan: bool,
}

/// An option with which a user can overcome a refusal.
#[derive(Clone, Copy)]
pub(super) enum Remedy {
    Beside,
    Breaking,
    /// The token of a rollback, which needs it only if access or stored values are at risk.
    RollbackToken,
    Quorum,
}

/// An activation or a rollback, as a command orders it.
pub(super) struct Activation<'a> {
    /// The beginning of the statement, up to the place of `FROM`.
    pub head: String,
    pub gate: GateArguments,
    /// The clause with the time of an activation that is to come later.
    pub schedule: Option<String>,
    /// The token that approves breaking changes.
    pub token: Option<String>,
    /// The options that the command has.
    pub remedies: &'a [Remedy],
}

pub async fn activate(endpoints: &Endpoints, arguments: &Arguments) -> Result<(), Exit> {
    let Arguments { module, beside, gate, at_lsn, after, breaking, show } = arguments;
    let schedule = match after {
        Some(time) => {
            Some(format!("AFTER {}", interval::to_sql(time, &[SECONDS, MINUTES, HOURS])?))
        }
        None => at_lsn.map(|lsn| format!("AT LSN {lsn}")),
    };
    let activation = Activation {
        head: head(module, *beside),
        gate: *gate,
        schedule,
        token: breaking.clone(),
        remedies: &[Remedy::Beside, Remedy::Breaking, Remedy::Quorum],
    };
    activation.plan_or_run(&mut endpoints.connect().await?, show).await
}

pub async fn rollback(endpoints: &Endpoints, arguments: &RollbackArguments) -> Result<(), Exit> {
    let mut client = endpoints.connect().await?;
    let mut activation = Activation {
        head: naming("ROLLBACK MODULE", arguments.name.as_deref()),
        gate: arguments.gate,
        schedule: None,
        token: None,
        remedies: &[Remedy::RollbackToken, Remedy::Quorum],
    };

    // A token belongs to the step between two versions, so the statement names the previous one.
    if arguments.breaking.is_some()
        && let Some(previous) = activation.plan(&mut client).await?.to_module
    {
        activation.head = head(&previous, false);
        activation.token.clone_from(&arguments.breaking);
    }
    activation.plan_or_run(&mut client, &arguments.show).await
}

/// Returns the statement that activates a module, without further clauses.
pub(super) fn head(module: &str, is_beside: bool) -> String {
    format!("ACTIVATE MODULE {}{}", quote_string(module), if is_beside { " BESIDE" } else { "" })
}

/// Appends the name of a module to the beginning of a statement, if there is one.
pub(super) fn naming(words: &str, name: Option<&str>) -> String {
    name.map_or_else(|| words.to_owned(), |it| format!("{words} {}", quote_string(it)))
}

/// Runs a statement that activates or schedules `module`, and returns its LSN. If the frontend
/// fails meanwhile, the next one tells whether the statement must be sent again. The statement has
/// `FROM`, so that only one of two attempts can succeed.
pub async fn order(client: &mut Client, statement: &str, module: &str) -> anyhow::Result<u64> {
    let (first_endpoint, mut is_repeated) = (client.address().to_owned(), false);
    loop {
        let error = match execute(client, statement, TIMEOUT).await {
            Ok(response) => return Ok(response.lsn),
            Err(error) if client.address() == first_endpoint => return Err(error),
            Err(error) => error,
        };

        // The first attempt can also arrive so late that the second one is refused.
        if let Some(lsn) = ordered_by(client, module).await? {
            return Ok(lsn);
        }
        if is_repeated {
            return Err(error);
        }
        is_repeated = true;
    }
}

/// Returns the LSN since which a module is active, or one at which it is scheduled.
async fn ordered_by(client: &mut Client, module: &str) -> anyhow::Result<Option<u64>> {
    let statement = format!("SHOW MODULE {}", quote_string(module));
    let response = execute_with(client, &statement, Consistency::Linearizable, TIMEOUT).await?;
    let (lsn, shown) = (response.lsn, result_set(response, &statement)?);
    if table::property(&shown, "State").as_deref() == Some("SCHEDULED") {
        return Ok(Some(lsn));
    }
    Ok(table::property(&shown, "ActiveSinceLsn").map(|since| since.parse()).transpose()?)
}

impl Activation<'_> {
    async fn plan_or_run(&self, client: &mut Client, show: &ShowArguments) -> Result<(), Exit> {
        if !show.plan {
            return self.run(client).await;
        }
        let plan = self.plan(client).await?;
        table::print_rows(&plan.rows)?;
        self.hints(&plan).for_each(|hint| table::print_error(&format!("hint: {hint}")));
        Ok(())
    }

    /// Prints the plan, carries it out, and follows the migration.
    pub async fn run(&self, client: &mut Client) -> Result<(), Exit> {
        let mut plan = self.plan(client).await?;
        plan.omit_reason();
        table::print_rows(&plan.rows)?;

        // With FROM, the cluster refuses if another module has become active since the plan.
        let from = plan.facts.from_module.as_deref().map_or_else(|| "NONE".into(), quote_string);
        let statement = format!("{} FROM {from}{}", self.head, self.clauses());
        let module = plan.to_module.as_deref().unwrap_or_default();
        let lsn = match order(client, &statement, module).await {
            Ok(lsn) => lsn,
            Err(error) => {
                let hints = self.hints(&plan);
                return Err(hints.fold(error, |error, hint| with_hint(&error, &hint)).into());
            }
        };

        if self.schedule.is_some() {
            lasting::of_plan(&plan).inspect(|note| lasting::tell(note));
            let name = plan.beside().map_or_else(String::new, |name| format!(" {name}"));
            table::print(&format!(
                "activation scheduled (LSN {lsn}); to cancel it: quorate module cancel{name}"
            ))?;
            return Ok(());
        }
        let lsn = match &plan.to_module {
            Some(module) if plan.converts_first => {
                migration::await_conversion(client, module, plan.beside(), lsn).await?
            }
            _ => lsn,
        };
        lasting::of_plan(&plan).inspect(|note| lasting::tell(note));
        table::print(&format!("activated at LSN {lsn}"))?;
        migration::watch(client, plan.beside()).await
    }

    async fn plan(&self, client: &mut Client) -> anyhow::Result<ActivationPlan> {
        let statement = format!("{}{}", self.head, self.clauses());
        ActivationPlan::of(client, &statement, TIMEOUT).await
    }

    /// Returns the clauses that follow `FROM`, each after a space.
    fn clauses(&self) -> String {
        let schedule = self.schedule.as_ref().map(|clause| format!(" {clause}"));
        let approval =
            self.token.as_ref().map(|token| format!(" BREAKING {}", quote_string(token)));
        [Some(self.gate.words().to_owned()), schedule, approval].into_iter().flatten().collect()
    }

    /// Returns advice on the options that remove an obstacle of the plan.
    fn hints(&self, plan: &ActivationPlan) -> impl Iterator<Item = String> {
        let PlanFacts { voters, missing_voters, .. } = &plan.facts;
        let ready = voters.saturating_sub(missing_voters.len());
        let has_only_majority = ready > voters / 2 && ready < self.gate.needed(*voters);
        let is_approved = self.token.is_some() && self.token == plan.token();

        self.remedies.iter().filter_map(move |remedy| match remedy {
            Remedy::Beside if plan.replaces_another_module() && !is_approved => {
                Some("to keep both modules active, add --beside".to_owned())
            }
            Remedy::Breaking if !is_approved => {
                Some(format!("to accept the breaking changes, add --breaking {}", plan.token()?))
            }
            Remedy::RollbackToken if plan.lacks_only_token && !is_approved => {
                Some(format!("to accept what the refusal names, add --breaking {}", plan.token()?))
            }
            Remedy::Quorum if has_only_majority => {
                Some("to go on with a majority of the voters, add --quorum".to_owned())
            }
            _ => None,
        })
    }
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

    fn words(&self) -> &'static str {
        match (self.force, self.quorum) {
            (true, _) => " FORCE",
            (_, true) => " QUORUM",
            _ => "",
        }
    }
}
