//! The engines that compact small files.

mod command;
mod compactor;
mod dialect;
mod file;
mod trino;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
pub use compactor::Compactor;
use file::{ALL, Engine, Kind};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use quorate::config::reader::reread::Reread;
use quorate::config::reader::values;
use quorate::mysql::client::{Connection, Login};
use quorate_lake::Place;
use quorate_lake::worker::{Ending, Engines, Offer, Outcome, TableAccess, Task};
use tokio::time::timeout;
use tokio_util::task::TaskTracker;

use crate::client::tls;

/// Time limit for a connection to an engine, with its login.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// The MySQL port of StarRocks.
const STARROCKS_PORT: u16 = 9030;
/// Parts of the errors of a compaction that has lost against a writer.
const LOST_RACE: [&str; 6] = [
    "CommitFailedException",
    "Cannot commit, found new",
    "Found conflicting",
    "Missing required files to delete",
    "Requirement failed",
    "TRANSACTION_CONFLICT",
];

type Sections = BTreeMap<String, Arc<Engine>>;

/// The file with the engines.
pub struct File {
    sections: Reread<Sections>,
    /// The requests that cancel compactions.
    cancels: TaskTracker,
    compactor: Option<Compactor>,
}

impl File {
    /// Reads the file, if there is one. An error contains no value of it.
    pub fn open(path: Option<PathBuf>) -> anyhow::Result<Self> {
        let sections = Reread::open(path, "engines", |text| file::parse(text, values::of_process))?;
        Ok(Self { sections, cancels: TaskTracker::new(), compactor: None })
    }

    /// Returns the warnings about the file.
    pub fn warnings(&self) -> Vec<String> {
        self.sections.warnings()
    }

    /// Adds the engine of the type `zamboni`, which also serves catalogs without a section.
    pub fn with(self, compactor: Option<Compactor>) -> Self {
        Self { compactor, ..self }
    }

    /// Waits until engines were told of the compactions that were dropped.
    pub async fn cancelled(&self) {
        self.cancels.close();
        self.cancels.wait().await;
    }

    fn engine(&self, catalog: &str) -> Option<Arc<Engine>> {
        let known = self.sections.fresh();
        let found = known.get(&catalog.to_lowercase()).or_else(|| known.get(ALL));
        let engine = found.cloned().unwrap_or_else(|| Arc::new(Engine::usual()));
        let is_missing = engine.kind == Kind::Zamboni && self.compactor.is_none();
        (engine.kind != Kind::None && !is_missing).then_some(engine)
    }

    async fn run(&self, task: &Task, table: TableAccess<'_>) -> anyhow::Result<Outcome> {
        let engine = self.engine(&task.catalog).context("the engine was removed")?;
        let merge = async {
            match engine.kind {
                Kind::Trino => trino::merge(&engine, task, &self.cancels).await,
                Kind::StarRocks => starrocks(&engine, task).await,
                Kind::Zamboni => {
                    let compactor = self.compactor.as_ref().context("the compactor is missing")?;
                    compactor.merge(task, table).await
                }
                Kind::Command | Kind::None => command::merge(&engine, task).await,
            }
        };
        let limit = humantime::format_duration(engine.timeout);
        let late = |_| Err(anyhow!("the compaction took more than {limit}; raise its timeout"));
        let ended = timeout(engine.timeout, merge).await.unwrap_or_else(late);
        let ended = ended.unwrap_or_else(|error| Outcome::of(Ending::Failed, format!("{error:#}")));
        Ok(Outcome { message: engine.without_secrets(&ended.message), ..ended })
    }
}

impl Engines for File {
    fn serves(&self, catalog: &str) -> bool {
        self.engine(catalog).is_some()
    }

    fn confuses(&self, catalog: &str, other: &str) -> bool {
        let both = self.engine(catalog).zip(self.engine(other));
        both.is_some_and(|(own, theirs)| own.target(catalog) == theirs.target(other))
    }

    fn open_folders(&self, task: &Task) -> Vec<Place> {
        self.engine(&task.catalog).map(|engine| engine.open_folders(task)).unwrap_or_default()
    }

    fn merge<'a>(
        &'a self,
        task: &'a Task,
        table: TableAccess<'a>,
    ) -> BoxFuture<'a, anyhow::Result<Outcome>> {
        self.run(task, table).boxed()
    }

    fn offer(&self) -> Option<Offer> {
        let mut names: Vec<_> = self.sections.fresh().keys().cloned().collect();
        let is_general = self.serves(ALL);
        names.retain(|name| self.serves(name) != is_general);
        Some(if is_general { Offer::AllExcept(names) } else { Offer::Only(names) })
    }
}

/// Returns the ending of a compaction that an engine has refused with this text.
fn ending(error: &str) -> Ending {
    if LOST_RACE.iter().any(|part| error.contains(part)) { Ending::Yielded } else { Ending::Failed }
}

async fn starrocks(engine: &Engine, task: &Task) -> anyhow::Result<Outcome> {
    let (statement, url) = (dialect::starrocks(engine.catalog(task), task)?, engine.url()?);
    let tls = engine.has_tls().then(|| tls::config(engine.ca_file.as_deref(), None)).transpose()?;
    let password = engine.password.clone().unwrap_or_default();
    let login = Login { user: engine.user().to_owned(), password, tls: tls.map(Arc::new) };
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let connect = Connection::connect((host, url.port().unwrap_or(STARROCKS_PORT)), &login);
    let connected = timeout(CONNECT_TIMEOUT, connect).await.context("StarRocks does not answer")?;
    let refused = "cannot log in to StarRocks (check url, login and ca_file of the engine)";
    Ok(match connected.context(refused)?.run(&statement).await {
        Ok(()) => Outcome::of(Ending::Done, "compacted by StarRocks"),
        Err(error) => Outcome::of(ending(&error.to_string()), format!("StarRocks: {error:#}")),
    })
}
