//! The latency of the catalog's commands while the bank beside it floods the log.

use anyhow::{Result, ensure};
use quorate_cli::load::{self, Client};

use super::Entrance;
use crate::bench::compare::Rounds;
use crate::bench::load::{Counters, Measured};
use crate::bench::report::Figures;
use crate::bench::usage::Usage;
use crate::bench::{Operation, System};
use crate::mysql::{Connection, Login};

/// The figures of two loads that have run at the same time.
pub struct Flood {
    /// The statements `CREATE DATABASE` of one client.
    pub databases: Figures,
    /// The transfers. They are charged with the processor time of both loads.
    pub transfers: Figures,
}

/// Lets one client create databases in a loop, while `clients` others make transfers. The bank must
/// run beside the catalog.
///
/// # Errors
/// If a client cannot connect, or no request of a load succeeds.
pub async fn measure(entrance: &Entrance<'_>, clients: usize, rounds: Rounds) -> Result<Flood> {
    let port = entrance.bank.cluster.frontends[entrance.bank.leader].query_port();
    let login = Login { user: "root".to_owned(), password: String::new(), tls: None };
    let (mut databases, mut transfers) = (Vec::new(), Vec::new());
    for _ in 0..rounds.count {
        let connection = Connection::open(port, &login).await?;
        let creator = DatabaseCreator { connection, run: rand::random() };
        let creating = load::run(&rounds.plan, vec![creator], || (), |_| ());
        let flooding = entrance.run(Operation::Put, clients, rounds.plan);
        let (report, flooded) = tokio::join!(creating, flooding);
        let error = report.first_error.as_deref().unwrap_or("no request was sent");
        ensure!(report.done > 0, "no database was created during the flood: {error}");
        databases.push(Measured { report, usage: Usage::default(), counters: Counters::new() });
        transfers.push(flooded?);
    }
    Ok(Flood { databases: Figures::of(&databases), transfers: Figures::of(&transfers) })
}

/// A client that creates databases.
struct DatabaseCreator {
    connection: Connection,
    /// A random number that keeps the names of the rounds apart.
    run: u32,
}

impl Client for DatabaseCreator {
    async fn request(&mut self, n: u64) -> Result<()> {
        let statement = format!("CREATE DATABASE bench{}_{n}", self.run);
        self.connection.run(&statement).await
    }
}
