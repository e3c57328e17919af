//! Commits alone, and while another user sends costly statements through all frontends.
//!
//! Each round has a new user without debt, for whom each frontend admits a command at once. So give
//! the rounds time, for example with `--seconds 15`.

use std::cell::Cell;
use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Result, bail, ensure};
use futures_util::FutureExt;
use futures_util::future::try_join_all;
use quorate_cli::load::Plan;

use super::{AIM, FRONTENDS, NAMESPACE, Writer};
use crate::Cluster;
use crate::bench::compare::Rounds;
use crate::bench::load::measure;
use crate::bench::{Operation, Running, System, report};
use crate::lake::appender::create_namespace;
use crate::lake::http::Client;
use crate::lake::{self, Python, Rows, addresses};
use crate::mysql::{Connection, Login};

/// Number of clients that commit, and of connections of the other user.
const CLIENTS: usize = 16;
const PASSWORD: &str = "only-for-this-run";

/// The writers, beside a user who repeats one statement, if there is one.
struct Case<'a> {
    cluster: &'a Cluster,
    writers: &'a [Writer],
    name: &'static str,
    statement: Option<String>,
    /// The number of rounds so far. Each has a new user, who has no debt.
    rounds: Cell<usize>,
    /// The number of the user's statements that have passed.
    passed: Cell<usize>,
}

/// Measures the commits in alternating rounds on one cluster, and prints the ratios.
///
/// # Errors
/// If a commit or a statement fails.
///
/// # Panics
/// If the cluster does not form.
pub async fn run(dir: &Path, rounds: Rounds) -> Result<()> {
    let rows = Arc::new(Rows::prepare(&Python::new(), &dir.join("rows"), 1));
    let cluster = tokio::task::block_in_place(|| start(dir));
    create_namespace(&mut Client::new(addresses(&cluster), 0), NAMESPACE).await?;
    let writers = (0..CLIENTS).map(|number| Writer::create(&cluster, &rows, number));
    let writers = try_join_all(writers).await?;
    let case = |name, statement| {
        let (rounds, passed) = Default::default();
        Case { cluster: &cluster, writers: &writers, name, statement, rounds, passed }
    };
    // Each is close to a limit: of examined partitions, of stored bytes, of a query's analysis.
    let scans = format!("ALTER TABLE d.t {}", ["DROP PARTITIONS WHERE k < -1"; 50].join(", "));
    let copies = format!("ALTER TABLE d.t MODIFY PARTITION (*) SET ('x' = '{}')", "x".repeat(2000));
    let tables: Vec<_> = (0..8000).map(|number| format!("d.t a{number}")).collect();
    let views = format!("CREATE VIEW IF NOT EXISTS d.v AS SELECT 1 FROM {}", tables.join(", "));
    let cases = [("scans", scans), ("copies", copies), ("views", views)];
    let (cases, alone) = (cases.map(|(name, text)| case(name, Some(text))), case("alone", None));
    println!("{}", report::header());
    let ours = cases.each_ref().map(|case| case as &dyn System);
    let figures = rounds.compare("commit", (Operation::Put, CLIENTS), &ours, &[&alone]).await?;
    let alone = &figures[cases.len()];
    ensure!(alone.operations > 0, "the catalog has failed in every round without company");
    for (Case { name, passed, .. }, beside) in cases.iter().zip(&figures) {
        let (ratio, passed) = (beside.per_second.median / alone.per_second.median, passed.get());
        println!(
            "beside {passed} {name}, others keep {ratio:.2} of their commits; the aim is {AIM}"
        );
    }
    Ok(())
}

fn start(dir: &Path) -> Cluster {
    let cluster = Cluster::start_in(&dir.join("quorate"), FRONTENDS, None);
    lake::create(&cluster, &dir.join("warehouse"));
    cluster.frontends[0].mariadb().ok("CREATE DATABASE d; \
         CREATE TABLE d.t (k INT) PARTITION BY RANGE (k) (START ('0') END ('4000') EVERY (1))");
    cluster
}

impl Case<'_> {
    /// Repeats the statement on all connections, until one fails.
    async fn accompany(&self) -> Result<Vec<Infallible>> {
        let Some(statement) = &self.statement else { return std::future::pending().await };
        let user = format!("{}{}", self.name, self.rounds.replace(self.rounds.get() + 1));
        self.cluster.frontends[0].mariadb().ok(&format!(
            "CREATE USER {user} IDENTIFIED BY '{PASSWORD}'; GRANT ALTER, SELECT ON TABLE d.t TO \
             {user}; GRANT CREATE VIEW ON DATABASE d TO {user}"
        ));
        let login = &Login { user, password: PASSWORD.to_owned(), tls: None };
        let frontends = self.cluster.frontends.iter().cycle().take(CLIENTS);
        try_join_all(frontends.map(|frontend| async move {
            let mut connection = Connection::open(frontend.query_port(), login).await?;
            loop {
                connection.run(statement).await?;
                self.passed.set(self.passed.get() + 1);
            }
        }))
        .await
    }
}

impl System for Case<'_> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn processes(&self) -> Vec<u32> {
        self.cluster.processes()
    }

    fn run(&self, _: Operation, _: usize, plan: Plan) -> Running<'_> {
        async move {
            let measured = tokio::select! {
                biased;
                Err(error) = self.accompany() => bail!("a statement failed: {error:#}"),
                measured = measure(self, plan, self.writers.to_vec()) => measured?,
            };
            let error = measured.report.first_error.as_deref().unwrap_or_default();
            ensure!(measured.report.failed == 0, "a commit failed: {error}");
            Ok(measured)
        }
        .boxed_local()
    }
}
