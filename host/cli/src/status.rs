//! `quorate status`: the health of a cluster, and whether frontends may be stopped.

mod ask;
mod judge;
mod show;
mod split;

use std::time::Duration;

use anyhow::anyhow;
use clap::Args;

use self::judge::State;
use crate::client::Endpoints;
use crate::{Exit, exit, table};

#[derive(Args)]
#[command(after_help = "All endpoints are asked at once. Exit codes: 0 healthy, or the frontends \
    may be stopped; 1 login or privilege refused; 2 wrong usage; 3 no frontend reachable; \
    4 degraded; 5 no majority; 6 the frontends may not be stopped.")]
pub struct Arguments {
    #[command(flatten)]
    endpoints: Endpoints,
    /// Tell whether this frontend (name, host or host:port) may be stopped now; repeat the option
    /// for several that stop together
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    can_stop: Vec<String>,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
    /// Time limit for the answers of the frontends, in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    timeout: u32,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { endpoints, can_stop, json, timeout } = arguments;
    // The exit code is the answer, also if nobody reads the output to its end.
    let print = |text: String| drop(table::print(&text));
    let mut answers = match ask::all(&endpoints, Duration::from_secs(timeout.into())).await {
        Ok(answers) => answers,
        Err(exit) => {
            if json && exit.code == exit::UNREACHABLE {
                print(show::unreachable(&format!("{:#}", exit.error)));
            }
            return Err(exit);
        }
    };
    let mut report =
        judge::judge(&answers.views, &can_stop).map_err(|it| Exit::usage(anyhow!(it)))?;
    report.add_silent(std::mem::take(&mut answers.silent));
    let backup = answers.backup(&report.asked).await;
    print(if json { show::json(&report, &backup) } else { show::text(&report, &backup) });
    let (code, reason) = match (report.state, &report.can_stop) {
        (State::NoMajority, _) => (exit::NO_MAJORITY, "there is no leader with a majority"),
        (_, Some(stop)) if !stop.allowed => (exit::MAY_NOT_STOP, "do not stop these frontends now"),
        (State::Degraded, None) => (exit::DEGRADED, "the cluster is degraded"),
        _ => return Ok(()),
    };
    Err(Exit::new(code, anyhow!(reason)))
}
