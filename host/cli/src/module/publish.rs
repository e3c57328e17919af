//! `quorate module publish`: builds a module or rule, installs it, and puts it in force.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use quorate::proto::client::Rows;
use quorate_refusal::is_error;
use quorate_wire::errors;

use super::activate::{self, Activation, GateArguments, Remedy};
use super::plan::ActivationPlan;
use super::{TIMEOUT, bindings, check, compiling, migration, project, stamp};
use crate::client::{Client, Endpoints, latest_rows, with_hint};
use crate::edition::HAS_LAKE;
use crate::{Exit, table};

/// The subjects of a check's findings that the token of the activation approves.
const BREAKS: [&str; 6] = ["name", "statements", "relations", "calls", "topics", "tables"];

#[derive(Args)]
pub(super) struct Arguments {
    /// Directory of the crate or package, or a component file that is built already
    #[arg(default_value = ".", value_name = "DIR")]
    folder: PathBuf,
    /// Minisign signature file (default: the component file's name followed by .minisig, if it
    /// exists)
    #[arg(long)]
    signature: Option<PathBuf>,
    /// Add digits of the file's digest to its version, so that each build can be published
    #[arg(long, conflicts_with = "signature")]
    stamp: bool,
    /// Replace a default module of another name, instead of running beside it
    #[arg(long)]
    default: bool,
    /// Confirm a breaking change with the token that the plan shows
    #[arg(long, value_name = "TOKEN")]
    breaking: Option<String>,
    #[command(flatten)]
    gate: GateArguments,
    /// Let the check replay at most this many of the newest log entries
    #[arg(long, value_name = "ENTRIES")]
    limit: Option<u64>,
    /// Time limit of the check in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = TIMEOUT.as_secs())]
    timeout: u64,
    /// For a rule: move the bindings of its other versions to this one
    #[arg(long, hide = !HAS_LAKE)]
    move_bindings: bool,
}

/// The way in which an installed module or rule is put in force.
pub(super) struct Order<'a> {
    pub as_default: bool,
    pub approval: Approval<'a>,
    pub gate: GateArguments,
    pub replay_limit: Option<u64>,
    pub check_timeout: Duration,
    pub moves_bindings: bool,
    /// The options that the command has for a refused activation.
    pub remedies: &'a [Remedy],
}

/// The breaking changes that the user accepts.
pub(super) enum Approval<'a> {
    Nothing,
    Token(&'a str),
    All,
}

/// A module or rule in the list of a cluster.
pub(super) struct Listed {
    pub name: String,
    pub version: String,
    state: String,
    kind: String,
}

pub(super) async fn run(endpoints: &Endpoints, arguments: &Arguments) -> Result<(), Exit> {
    let folder = &arguments.folder;
    let connector = endpoints.connector().await?;
    let file = if folder.is_file() {
        folder.clone()
    } else {
        project::manifest(folder).map_err(Exit::usage)?;
        project::build(folder).await?.component
    };
    let (component, signature) = match arguments.stamp {
        true => (stamp::stamped(super::read(&file)?)?, None),
        false => super::read_signed(&file, arguments.signature.as_deref())?,
    };
    let mut client = endpoints.reach(&connector).await?;
    table::print_error(&format!("installing {}", file.display()));
    let uploaded = super::upload(&mut client, &component, signature).await;
    let module = uploaded.map_err(|Exit { code, error }| {
        if !is_error(&error, errors::ALREADY_EXISTS) {
            return Exit::new(code, error);
        }
        let manifest = project::manifest_name(folder);
        let hint =
            format!("if the version is taken, raise the version in {manifest}, or add --stamp");
        Exit::new(code, with_hint(&error, &hint))
    })?;
    let order = Order {
        as_default: arguments.default,
        approval: arguments.breaking.as_deref().map_or(Approval::Nothing, Approval::Token),
        gate: arguments.gate,
        replay_limit: arguments.limit,
        check_timeout: Duration::from_secs(arguments.timeout),
        moves_bindings: arguments.move_bindings,
        remedies: &[Remedy::Breaking, Remedy::Quorum],
    };
    let all = Listed::all(&mut client).await?;
    put_in_force(&mut client, &module, &all, &order).await
}

/// Checks and activates an installed module, or sees to the bindings of a rule. `all` is the list
/// of the cluster.
pub(super) async fn put_in_force(
    client: &mut Client,
    module: &str,
    all: &[Listed],
    order: &Order<'_>,
) -> Result<(), Exit> {
    let own = all.iter().find(|listed| listed.module() == module);
    let own = own.ok_or_else(|| anyhow!("the cluster does not list {module}; publish it again"))?;
    if own.is_rule() {
        if order.as_default {
            return Err(Exit::usage(anyhow!("{module} is a rule, so --default does not apply")));
        }
        return bindings::renew(client, &own.name, module, order.moves_bindings).await;
    }
    let default = all.iter().find(|listed| listed.is_default());
    let is_beside = !order.as_default && default.is_some_and(|default| default.name != own.name);
    if order.as_default && all.iter().any(|it| it.name == own.name && it.is_beside()) {
        let name = &own.name;
        let advice = format!("to make it the default one, run `quorate module deactivate {name}`");
        return Err(anyhow!("{name} is active beside the default module; {advice} first").into());
    }
    if own.is_active() {
        table::print(&format!("{module} is active already"))?;
        return migration::watch(client, own.is_beside().then_some(&*own.name)).await;
    }

    compiling::wait(client, module, order.gate).await?;
    table::print_error(&format!("checking {module} on a copy of the state"));
    let (limit, timeout) = (order.replay_limit, order.check_timeout);
    check::check(client, (module, is_beside), limit, timeout, &BREAKS).await?;

    table::print_error(&format!("activating {module}"));
    let head = activate::head(module, is_beside);
    let token = match order.approval {
        Approval::Nothing => None,
        Approval::Token(token) => Some(token.to_owned()),
        Approval::All => ActivationPlan::of(client, &head, TIMEOUT).await?.token(),
    };
    let (gate, remedies) = (order.gate, order.remedies);
    Activation { head, gate, schedule: None, token, remedies }.run(client).await?;
    if is_beside {
        table::print_error(&format!("next: quorate sql --module {} STATEMENT", own.name));
    }
    Ok(())
}

impl Listed {
    /// Returns the modules and rules that are installed and not retired.
    pub async fn all(client: &mut Client) -> anyhow::Result<Vec<Self>> {
        Ok(Self::of(&latest_rows(client, "SHOW MODULES", TIMEOUT).await?))
    }

    fn of(rows: &Rows) -> Vec<Self> {
        let all = rows.rows.iter().map(|row| {
            let cell = |column| table::cell(rows, row, column).unwrap_or_default();
            let (name, version) = (cell("Name"), cell("Version"));
            Self { name, version, state: cell("State"), kind: cell("Kind") }
        });
        all.filter(|listed| listed.state != "RETIRED").collect()
    }

    /// Returns `name@version`.
    pub fn module(&self) -> String {
        format!("{}@{}", self.name, self.version)
    }

    pub fn is_active(&self) -> bool {
        ["ACTIVE", "MIGRATING"].contains(&self.state.as_str())
    }

    fn is_beside(&self) -> bool {
        self.is_active() && self.kind == "beside"
    }

    fn is_default(&self) -> bool {
        self.is_active() && !self.is_beside() && !self.is_rule()
    }

    fn is_rule(&self) -> bool {
        self.kind == "rule"
    }
}
