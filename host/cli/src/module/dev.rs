//! `quorate module dev`: publishes a crate at each saved file.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Args;
use quorate_sql::quote_string;

use super::activate::GateArguments;
use super::publish::{Approval, Listed, Order, put_in_force};
use super::sources::{self, Sources};
use super::{TIMEOUT, is_refusal, may_pass, project, stamp};
use crate::client::{Client, Connector, Endpoints, execute, rows};
use crate::signals::StopSignals;
use crate::{Exit, exit, table};

/// Pause between two looks at the sources.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// The number of looks at the sources for each look at the cluster.
const LOOKS_PER_VISIT: u32 = 4;
/// Time limit for a look at the cluster.
const VISIT_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of refused looks in a row. A frontend that starts may not know the users yet.
const REFUSALS_MAX: u32 = 10;

#[derive(Args)]
pub(super) struct Arguments {
    /// Directory of the crate or package
    #[arg(default_value = ".", value_name = "DIR")]
    folder: PathBuf,
    /// Replace a default module of another name, instead of running beside it
    #[arg(long)]
    default: bool,
    /// Also publish to a cluster whose frontends lack `development = true`; breaking changes are
    /// refused there
    #[arg(long)]
    any_cluster: bool,
}

/// Keeps a cluster supplied with the latest build.
struct Publisher<'a> {
    endpoints: &'a Endpoints,
    arguments: &'a Arguments,
    connector: Connector,
    /// The latest component that has compiled, with its stamp.
    component: Option<Vec<u8>>,
    progress: Progress,
    /// True while the user knows that the cluster is away.
    is_away: bool,
    /// The number of the latest looks at the cluster that it has refused.
    refusals: u32,
}

/// The fate of the latest component.
enum Progress {
    Due,
    /// The cluster has installed it under this name and version.
    Installed(String),
    Refused,
}

pub(super) async fn run(endpoints: &Endpoints, arguments: &Arguments) -> Result<(), Exit> {
    let manifest = project::manifest(&arguments.folder).map_err(Exit::usage)?;
    let folder = manifest.parent().expect("a manifest is in a folder");
    let connector = endpoints.connector().await?;
    let (component, progress) = (None, Progress::Due);
    let mut publisher = Publisher {
        endpoints,
        arguments,
        connector,
        component,
        progress,
        is_away: false,
        refusals: 0,
    };
    let mut stops = StopSignals::new()?;
    tokio::select! {
        failed = publisher.watch(folder) => failed,
        () = stops.next() => Ok(()),
    }
}

impl Publisher<'_> {
    /// Returns only if no saved file and no restart of the cluster can help.
    async fn watch(&mut self, folder: &Path) -> Result<(), Exit> {
        let (mut used, mut built, mut seen) = (Vec::new(), Sources::default(), Sources::default());
        loop {
            self.visit().await?;
            for _ in 0..LOOKS_PER_VISIT {
                tokio::time::sleep(LOOK_INTERVAL).await;
                let before = std::mem::replace(&mut seen, Sources::of(folder, &used)?);
                // An editor may save in several steps, so the files must rest for one look.
                if seen == built || seen != before {
                    continue;
                }
                built = before;
                match project::build(folder).await {
                    Ok(build) => {
                        let list = build.sources.and_then(|it| std::fs::read_to_string(it).ok());
                        used = sources::used(&list.unwrap_or_default());
                        built.follow(Sources::of(folder, &used)?);
                        let component = stamp::stamped(super::read(&build.component)?);
                        self.component = Some(component.map_err(Exit::usage)?);
                        self.progress = Progress::Due;
                    }
                    Err(error) => table::print_error(&format!("{error:#}; waiting for a change")),
                }
                break;
            }
        }
    }

    /// Publishes the component if the cluster lacks it, and tells the user what has changed.
    async fn visit(&mut self) -> Result<(), Exit> {
        let looked = tokio::time::timeout(VISIT_TIMEOUT, self.look()).await;
        let late = || Exit::new(exit::UNREACHABLE, anyhow!("it does not answer"));
        let (mut client, is_development, all) = match looked.unwrap_or_else(|_| Err(late())) {
            Ok(found) => found,
            Err(failed) => {
                self.refusals = if is_refusal(&failed.error) { self.refusals + 1 } else { 0 };
                if failed.code == exit::USAGE || self.refusals > REFUSALS_MAX {
                    return Err(failed);
                }
                if !std::mem::replace(&mut self.is_away, true) {
                    table::print_error(&format!("waiting for the cluster: {:#}", failed.error));
                }
                return Ok(());
            }
        };
        self.refusals = 0;
        // The cluster may have come back without its data, or in the middle of the last attempt.
        let is_due = std::mem::take(&mut self.is_away)
            || match &self.progress {
                Progress::Due => true,
                Progress::Installed(module) => {
                    let name = module.split('@').next();
                    all.iter().all(|listed| Some(listed.name.as_str()) != name)
                }
                Progress::Refused => false,
            };
        if !is_due || self.component.is_none() {
            return Ok(());
        }
        match self.publish(&mut client, is_development).await {
            Ok(module) => table::print(&format!("published {module}; waiting for a change"))?,
            Err(failed) if !may_pass(&failed.error) => {
                table::print_error(&format!("{:#}; waiting for a change", failed.error));
            }
            Err(failed) => {
                table::print_error(&format!("{:#}; trying again", failed.error));
                self.progress = Progress::Due;
            }
        }
        Ok(())
    }

    /// Returns a client of a cluster that may be used, whether it is one for development, and its
    /// modules.
    async fn look(&self) -> Result<(Client, bool, Vec<Listed>), Exit> {
        let mut client = self.endpoints.reach(&self.connector).await?;
        let query = "ADMIN SHOW FRONTEND CONFIG LIKE 'development'";
        let is_development = match rows(&mut client, query, VISIT_TIMEOUT).await {
            Err(error) if self.arguments.any_cluster && is_refusal(&error) => false,
            found => {
                let found = found?;
                let value = found.rows.first().and_then(|row| table::cell(&found, row, "Value"));
                value.is_some_and(|value| value.eq_ignore_ascii_case("true"))
            }
        };
        if !is_development && !self.arguments.any_cluster {
            let address = client.address();
            return Err(Exit::usage(anyhow!(
                "{address} is no development cluster, and would get every saved file; start one \
                 with `quorate dev`, use `quorate module publish`, or add --any-cluster"
            )));
        }
        let all = Listed::all(&mut client).await?;
        if all.iter().all(|listed| !listed.is_active()) {
            return Err(anyhow!("it has not activated its first module yet").into());
        }
        Ok((client, is_development, all))
    }

    /// Installs the component and puts it in force. Returns its name and version.
    async fn publish(&mut self, client: &mut Client, is_development: bool) -> Result<String, Exit> {
        self.progress = Progress::Refused;
        let component = self.component.as_deref().context("nothing is built")?;
        let module = super::upload(client, component, None).await?;
        self.progress = Progress::Installed(module.clone());
        let order = Order {
            as_default: self.arguments.default,
            approval: if is_development { Approval::All } else { Approval::Nothing },
            gate: GateArguments::default(),
            // An author changes outcomes on purpose.
            replay_limit: Some(0),
            check_timeout: TIMEOUT,
            moves_bindings: true,
            remedies: &[],
        };
        let all = Listed::all(client).await?;
        let done = put_in_force(client, &module, &all, &order).await;
        if !all.iter().any(|listed| listed.is_active() && listed.module() == module) {
            retire_builds(client, &module, &all).await;
        }
        done.map(|()| module)
    }
}

/// Retires the other builds of a module, except the one that was active in `all`. That one stays
/// for a rollback.
async fn retire_builds(client: &mut Client, module: &str, all: &[Listed]) {
    let name = module.split('@').next();
    let builds = all
        .iter()
        .filter(|listed| Some(listed.name.as_str()) == name && stamp::is_stamped(&listed.version));
    for old in builds.filter(|old| !old.is_active() && old.module() != module) {
        let statement = format!("RETIRE MODULE {}", quote_string(&old.module()));
        if let Err(error) = execute(client, &statement, TIMEOUT).await {
            table::print_error(&format!("{} stays installed: {error:#}", old.module()));
        } else {
            crate::lasting::tell(&format!("retired the earlier build {}", old.module()));
        }
    }
}
