//! `CREATE TABLE` over the MySQL port, the way in which most clients change the catalog.

use std::cell::Cell;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use futures_util::FutureExt;
use quorate_cli::load::{Client, Plan};

use super::load::{Counters, measure};
use super::quorate::counters;
use super::{Operation, Running, System};
use crate::Cluster;
use crate::mysql::{Connection, Login};

/// The name in reports.
pub const MYSQL: &str = "quorate MySQL";

/// Three frontends with the catalog. Killed when dropped.
pub struct Catalog {
    cluster: Cluster,
    leader: usize,
    /// The number of runs so far. Each has a database of its own.
    runs: Cell<usize>,
}

impl Catalog {
    /// Starts three frontends with their defaults.
    ///
    /// # Errors
    /// If the cluster does not form.
    pub async fn start(dir: PathBuf) -> Result<Self> {
        let start = move || {
            let cluster = Cluster::start_in(&dir, 3, None);
            let leader = cluster.leader(0);
            Self { cluster, leader, runs: Cell::new(0) }
        };
        Ok(tokio::task::spawn_blocking(start).await?)
    }
}

impl System for Catalog {
    fn name(&self) -> &'static str {
        MYSQL
    }

    fn processes(&self) -> Vec<u32> {
        self.cluster.processes()
    }

    fn counters(&self) -> Counters {
        counters(&self.cluster, self.leader)
    }

    /// Creates a table for each put.
    fn run(&self, operation: Operation, clients: usize, plan: Plan) -> Running<'_> {
        async move {
            ensure!(operation == Operation::Put, "these clients only create tables");
            let frontends = &self.cluster.frontends;
            let run = self.runs.replace(self.runs.get() + 1);
            frontends[self.leader].mariadb().ok(&format!("CREATE DATABASE bench{run}"));
            let login = Login { user: "root".to_owned(), password: String::new(), tls: None };
            let mut creators = Vec::new();
            for number in 0..clients {
                let frontend = &frontends[(self.leader + number) % frontends.len()];
                let connection = Connection::open(frontend.query_port(), &login).await?;
                creators.push(Creator { connection, run });
            }
            measure(self, plan, creators).await
        }
        .boxed_local()
    }
}

/// A client that creates tables.
struct Creator {
    connection: Connection,
    run: usize,
}

impl Client for Creator {
    async fn request(&mut self, n: u64) -> Result<()> {
        let statement = format!("CREATE TABLE bench{}.t{n} (id BIGINT, day DATE)", self.run);
        self.connection.run(&statement).await
    }
}
