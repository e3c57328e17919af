//! `quorate module`: creates, checks, installs and activates modules.

pub mod activate;
mod bindings;
mod cargo;
pub mod check;
mod client;
mod compiling;
mod dev;
mod import;
mod inspect;
mod logs;
pub mod migration;
mod new;
mod pack;
pub mod plan;
mod project;
mod publish;
mod sources;
mod stamp;
mod template;
mod update_sdk;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::{Args, Subcommand};
use quorate::proto::client::InstallModuleRequest;
use quorate_refusal::{failure_in, is_transient};
use quorate_wire::errors;

use self::plan::ActivationPlan;
use super::client::{Client, Endpoints, call_error, execute, rows};
use super::{Exit, lasting, table, waiting};

/// Number of bytes of a module's file in one message of an upload.
const PART_BYTES: usize = 512 << 10;
/// Time limit for one statement.
pub const TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    endpoints: Endpoints,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand)]
enum Verb {
    /// Create the Rust crate of a new module or rule, with the SDK included
    New(new::Arguments),
    /// Build a module or rule, install it, check it and activate it
    Publish(publish::Arguments),
    /// Publish a crate to a development cluster at each saved file
    Dev(dev::Arguments),
    /// Print the latest traces and panics of modules and rules
    Logs(logs::Arguments),
    /// Replace the copy of the SDK in a crate by that of this program
    UpdateSdk(update_sdk::Arguments),
    /// Write the types of a service for its clients in TypeScript or Python
    Client(client::Arguments),
    /// Call a command of a service once for each row of a CSV or JSON Lines file
    Import(import::Arguments),
    /// Convert a core WebAssembly module into a component
    Pack(pack::Arguments),
    /// Describe a component file and check it, without a cluster
    Inspect(inspect::Arguments),
    /// Install a component file on all frontends
    Install {
        /// Component file
        file: PathBuf,
        /// Minisign signature file (default: the component file's name followed by .minisig, if it
        /// exists)
        #[arg(long)]
        signature: Option<PathBuf>,
    },
    /// List the installed modules
    List,
    /// Show details of an installed module
    Show {
        /// Module, as name@version
        module: String,
    },
    /// Print the plan of an activation, then activate the module
    Activate(activate::Arguments),
    /// Activate the previously active module again
    Rollback(activate::RollbackArguments),
    /// Cancel the scheduled activation
    Cancel {
        /// Name of the module, if it is to be activated beside the default one
        name: Option<String>,
    },
    /// End the service of a module beside the default one; its rows stay
    Deactivate {
        /// Name of the module, without a version
        name: String,
    },
    /// Remove the file of a module that is neither active nor scheduled
    Retire {
        /// Module, as name@version
        module: String,
    },
    /// Remove all rows of a module whose versions are all retired
    Purge {
        /// Name of the module, without a version
        module: String,
    },
    /// List all attempts to activate a module
    History,
    /// Migrate and check a copy of the state with an installed module, and replay recent commands
    Check(check::Arguments),
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let endpoints = &arguments.endpoints;
    let quoted = quorate_sql::quote_string;
    let statement = match &arguments.verb {
        Verb::New(arguments) => return new::run(arguments),
        Verb::Publish(arguments) => return publish::run(endpoints, arguments).await,
        Verb::Dev(arguments) => return dev::run(endpoints, arguments).await,
        Verb::Logs(arguments) => return logs::run(endpoints, arguments).await,
        Verb::UpdateSdk(arguments) => return update_sdk::run(arguments),
        Verb::Client(arguments) => return client::run(endpoints, arguments).await,
        Verb::Import(arguments) => return import::run(endpoints, arguments).await,
        Verb::Pack(arguments) => return pack::run(arguments),
        Verb::Inspect(arguments) => return inspect::run(arguments),
        Verb::Install { file, signature } => {
            return install(endpoints, file, signature.as_deref()).await;
        }
        Verb::Check(arguments) => return check::run(endpoints, arguments).await,
        Verb::Activate(arguments) => return activate::activate(endpoints, arguments).await,
        Verb::Rollback(arguments) => return activate::rollback(endpoints, arguments).await,
        Verb::Cancel { name } => {
            let statement = activate::naming("CANCEL MODULE ACTIVATION", name.as_deref());
            return change(endpoints, &statement, "cancelled").await;
        }
        Verb::Deactivate { name } => {
            let statement = format!("DEACTIVATE MODULE {}", quoted(name));
            return change(endpoints, &statement, "deactivated").await;
        }
        Verb::Retire { module } => {
            let statement = format!("RETIRE MODULE {}", quoted(module));
            return change(endpoints, &statement, "retired").await;
        }
        Verb::Purge { module } => {
            let statement = format!("PURGE MODULE {}", quoted(module));
            return change(endpoints, &statement, "the removal of the rows has begun").await;
        }
        Verb::List => "SHOW MODULES".to_owned(),
        Verb::Show { module } => format!("SHOW MODULE {}", quoted(module)),
        Verb::History => "SHOW MODULE HISTORY".to_owned(),
    };
    let mut client = endpoints.connect().await?;
    table::print_rows(&rows(&mut client, &statement, TIMEOUT).await?)?;
    Ok(())
}

async fn change(endpoints: &Endpoints, statement: &str, done: &str) -> Result<(), Exit> {
    let mut client = endpoints.connect().await?;
    let response = execute(&mut client, statement, TIMEOUT).await?;
    table::print(&format!("{done} at LSN {}", response.lsn))?;
    lasting::of_statement(statement).inspect(|note| lasting::tell(note));
    Ok(())
}

async fn install(endpoints: &Endpoints, file: &Path, signature: Option<&Path>) -> Result<(), Exit> {
    let (component, signature) = read_signed(file, signature)?;
    let mut client = endpoints.connect().await?;
    let module = upload(&mut client, &component, signature).await?;
    let statement = format!("SHOW MODULE {}", quorate_sql::quote_string(&module));
    let shown = rows(&mut client, &statement, TIMEOUT).await.ok();
    let is_rule = |shown| table::property(shown, "Kind").is_some_and(|kind| kind == "rule");
    table::print_error(&if shown.as_ref().is_some_and(is_rule) {
        format!("next: CREATE COMMIT RULE name USING '{module}' ON CATALOG catalog")
    } else {
        format!("next: quorate module activate {module}")
    });
    Ok(())
}

/// Installs a module and prints the answers of the frontends. Returns its name and version.
pub async fn upload(
    client: &mut Client,
    component: &[u8],
    signature: Option<String>,
) -> Result<String, Exit> {
    let mut parts: Vec<_> = component
        .chunks(PART_BYTES)
        .map(|part| InstallModuleRequest { part: part.to_vec().into(), signature: None })
        .collect();
    if let Some(first) = parts.first_mut() {
        first.signature = signature;
    }
    // The cluster continues an upload, and accepts the same file again.
    let call = client.call(true, |mut grpc| {
        let parts = tokio_stream::iter(parts.clone());
        async move { grpc.install_module(parts).await }
    });
    let response =
        waiting::with_progress("waiting for the frontend to compile and install it", call).await;
    let response = response.map_err(|status| match call_error(&status) {
        refusal if failure_in(&refusal).is_some() => refusal,
        lost => {
            lost.context("the installation has no answer; it is safe to run this command again")
        }
    });
    let response = response?;
    let (name, version) = (&response.name, &response.version);
    table::print(&format!("installed {name}@{version} at LSN {}", response.lsn))?;
    table::print(&format!("sha256 {}", response.digest))?;
    for one in &response.acknowledgements {
        let word = if one.refusal.is_empty() {
            "can run it".to_owned()
        } else {
            format!("cannot run it: {}", one.refusal)
        };
        table::print(&format!("{} {word}", one.frontend))?;
    }
    let module = format!("{name}@{version}");
    match missing_voters(client, &module).await {
        Ok(mut silent) => {
            silent.retain(|name| response.acknowledgements.iter().all(|it| it.frontend != *name));
            for name in silent {
                table::print(&format!(
                    "{name} has not answered yet; see `quorate module show {module}`"
                ))?;
            }
        }
        Err(error) => {
            table::print_error(&format!("other frontends may not have answered: {error:#}"))
        }
    }
    Ok(module)
}

/// Returns the names of the voters that have not said that they can run a module.
async fn missing_voters(client: &mut Client, module: &str) -> anyhow::Result<Vec<String>> {
    let plan = ActivationPlan::of(client, &activate::head(module, false), TIMEOUT).await?;
    Ok(plan.facts.missing_voters)
}

/// Returns a component and its signature, which by default is in a file beside it.
fn read_signed(file: &Path, signature: Option<&Path>) -> Result<(Vec<u8>, Option<String>), Exit> {
    let component = read(file)?;
    let beside = PathBuf::from(format!("{}.minisig", file.display()));
    let signature = signature.or(Some(&*beside).filter(|path| path.exists()));
    let signature = signature.map(read_signature).transpose()?;
    Ok((component, signature))
}

/// Returns whether a frontend has answered with an error that the same statement would get again.
fn is_refusal(error: &anyhow::Error) -> bool {
    failure_in(error).is_some() && !may_pass(error)
}

/// Returns whether a frontend has answered with an error that may pass, such as a missing leader.
/// The general number counts, because a module that is not acknowledged yet is refused with it.
fn may_pass(error: &anyhow::Error) -> bool {
    failure_in(error).is_some_and(|sent| sent.code == errors::OTHER.number || is_transient(error))
}

pub fn read_signature(file: &Path) -> Result<String, Exit> {
    let text = String::from_utf8(read(file)?);
    text.map_err(|_| Exit::usage(anyhow!("{} is not a minisign signature", file.display())))
}

fn read(file: &Path) -> Result<Vec<u8>, Exit> {
    let read = std::fs::read(file).with_context(|| format!("cannot read {}", file.display()));
    read.map_err(Exit::usage)
}
