//! Executes the statements of sessions.
//!
//! There is one file for each kind of statement. [`permission`] checks privileges, and [`barrier`]
//! decides which LSN a read must wait for. Of all blocking work, only short calls of modules run on
//! the async threads. [`evaluator`] has threads for longer calls, and everything else runs on
//! tokio's blocking threads.

mod abort;
mod accounts;
mod aliases;
pub(crate) mod backups;
mod barrier;
mod browse;
mod choice;
mod clock;
mod cluster;
mod configuration;
mod evaluator;
mod folders;
mod hooks;
mod lifecycle;
pub(crate) mod live_queries;
mod membership;
mod module;
mod permission;
mod proc;
mod relations;
mod select;
mod show;
mod take_over;
pub(crate) mod threads;

use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
pub(crate) use configuration::overlay_settings;
pub(crate) use folders::{has_folders, offers, watch_folders};
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, TryFutureExt};
use quorate_wire::{Column, Description, Failure, HttpAnswer, Reply, errors};
pub(crate) use show::open_access;
use tokio::task::JoinError;

use crate::access::Providers;
use crate::cluster::aborts::Aborts;
use crate::cluster::copies::Copies;
use crate::cluster::{Cluster, Health, Operations, upgrade};
use crate::documents::{Charge, Documents, EngineKeys};
use crate::maintenance::shadow::Shadows;
use crate::query::{Held, Memory, Scope};
use crate::raft::ExecutionMode;
use crate::session::{ActiveModule, Application, SESSION_BYTES_FREE, answer_bytes};
use crate::session::{Answer, Backend, Sessions, Statement, StatementContext, keep_with};
use crate::session::{IncomingWebhook, Undelivered};
use crate::types::Caller;
use crate::wasm::lower_priority;

/// The priority of threads that run queries: 0 is the normal priority and 19 the lowest.
const NICENESS: i32 = 10;

/// The services that a frontend provides to sessions.
pub struct Services {
    cluster: Cluster,
    health: Health,
    operations: Operations,
    barrier: barrier::Barrier,
    evaluator: Arc<evaluator::Evaluator>,
    /// Runs `CHECK MODULE`; none without a real disk.
    shadows: Option<Shadows>,
    /// Counts the memory that the queries of all clients use together, and limits it.
    memory: Arc<Memory>,
    query_places: threads::QueryPlaces,
    /// The documents that modules read and write.
    documents: Documents,
    /// Passes new documents between the frontends.
    pub(crate) copies: Copies,
    /// The keys of object stores that modules let their clients have.
    engine_keys: EngineKeys,
    /// The requests that wait for turns.
    queues: module::Queues,
    free_paths: module::FreePaths,
    providers: Arc<Providers>,
    /// The sessions of this frontend, which are created after their backend.
    sessions: Arc<OnceLock<Weak<Sessions>>>,
    /// The file of the module inside the program, if it has one.
    builtin: Option<Bytes>,
    /// Gets past poisoned commands.
    aborts: Aborts,
}

/// The fields of [`Services`] that the assembly of a frontend supplies.
pub(crate) struct ServiceParts {
    pub health: Health,
    pub operations: Operations,
    pub aborts: Aborts,
    pub shadows: Option<Shadows>,
    pub memory: Arc<Memory>,
    pub documents: Documents,
    pub providers: Arc<Providers>,
    pub builtin: Option<Bytes>,
}

impl Services {
    /// Creates the services, and starts the threads that evaluate statements, except in the
    /// simulation.
    ///
    /// # Errors
    /// If the system cannot create threads.
    pub(crate) fn new(parts: ServiceParts) -> std::io::Result<Self> {
        let ServiceParts {
            health,
            operations,
            aborts,
            shadows,
            memory,
            documents,
            providers,
            builtin,
        } = parts;
        let cluster = health.cluster().clone();
        let evaluator =
            Arc::new(evaluator::Evaluator::start(cluster.environment().execution_mode)?);
        let barrier = barrier::Barrier::new(cluster.clone());
        let config = cluster.config().get();
        let engine_keys = EngineKeys::of_frontend(&config);
        let documents =
            documents.with_charge(charge(&memory, config.document_cache_bytes), memory.meters());
        Ok(Self {
            copies: Copies::new(cluster.clone(), documents.clone()),
            cluster,
            health,
            operations,
            barrier,
            evaluator,
            shadows,
            memory,
            query_places: threads::QueryPlaces::new(config.budget.threads),
            documents,
            engine_keys,
            queues: module::Queues::default(),
            free_paths: module::FreePaths::default(),
            providers,
            sessions: Arc::default(),
            builtin,
            aborts,
        })
    }

    /// Returns the place for the sessions whose statements `SHOW PROC` lists.
    pub(crate) fn sessions(&self) -> Arc<OnceLock<Weak<Sessions>>> {
        Arc::clone(&self.sessions)
    }
}

/// Returns the charge for documents. The first `cache_bytes` bytes are free, because the cache may
/// use so much memory. If there are more, clients are receiving documents that have left the cache,
/// and the excess counts as memory of all clients. All clients that receive a document from the
/// same memory share its charge.
fn charge(memory: &Arc<Memory>, cache_bytes: u64) -> Charge {
    let free = usize::try_from(cache_bytes).unwrap_or(usize::MAX);
    let documents = memory.part("document_cache_bytes", usize::MAX, free);
    Arc::new(move |content: Bytes| {
        let held = Held::existing(&documents, content.len());
        keep_with(content, held)
    })
}

/// Sets whether the answer of a statement counts as a write.
fn marked<'a>(
    has_written: bool,
    answer: impl Future<Output = Result<Answer, Failure>> + Send + 'a,
) -> BoxFuture<'a, Result<Answer, Failure>> {
    answer.map_ok(move |answer| Answer { has_written, ..answer }).boxed()
}

impl Backend for Services {
    fn execute(
        &self,
        context: StatementContext,
        statement: Statement,
    ) -> BoxFuture<'_, Result<Answer, Failure>> {
        let needs_module = matches!(statement, Statement::Module(_) | Statement::CheckChoice);
        let first_start = (needs_module && self.cluster.machine().view().active().is_none())
            .then(|| self.await_first_module(context.deadline));
        let changes = statement.may_change();
        let answer = match statement {
            Statement::Module(request) => {
                let database = context.database.as_deref();
                match request.text().and_then(|text| browse::Question::of(text, database)) {
                    Some(question) => marked(false, self.browse(context, request, question)),
                    None => self.run_counted(context, request).boxed(),
                }
            }
            Statement::Select(scope, sql) => marked(changes, self.run_select(context, scope, sql)),
            Statement::Cluster(statement) => marked(changes, self.run_cluster(context, statement)),
            Statement::Lifecycle(statement) => {
                marked(changes, self.run_lifecycle(context, statement))
            }
            Statement::Account(statement) => marked(changes, self.run_account(context, statement)),
            Statement::Wait => marked(changes, self.wait(context)),
            Statement::TakeSnapshot => marked(changes, self.take_snapshot(context)),
            Statement::CheckChoice => marked(changes, self.check_choice(context)),
            Statement::Kill { target, id } => marked(changes, self.kill(context, id, target)),
            Statement::SetSettings(settings) => {
                marked(changes, self.set_settings(context, settings))
            }
        };
        let answer = match first_start {
            Some(started) => started.then(|()| answer).boxed(),
            None => answer,
        };
        let answer = answer.map_err(|failure| self.with_awaited_votes(failure));
        answer.map_ok(|answer| self.with_contact_warning(answer)).boxed()
    }

    fn until_cut_off(&self) -> BoxFuture<'_, Failure> {
        self.cut_off().boxed()
    }

    fn describe(
        &self,
        context: StatementContext,
        scope: Scope,
        sql: String,
    ) -> BoxFuture<'_, Result<Vec<Column>, Failure>> {
        self.run_describe(context, scope, sql).boxed()
    }

    fn http_failure<'a>(
        &'a self,
        module: Option<&'a str>,
        failure: Failure,
    ) -> BoxFuture<'a, Option<HttpAnswer>> {
        self.render_failure(module, failure).boxed()
    }

    fn has_path(&self, name: &str) -> bool {
        choice::has_path(&self.cluster.machine().view(), name)
    }

    fn application(
        &self,
        caller: &Caller,
        name: Option<&str>,
    ) -> Result<Option<Application>, Failure> {
        let view = self.cluster.machine().view();
        let active = choice::chosen(&view, caller, name)?;
        let Description { name, version, guarded, .. } = active.module.description();
        let (name, version) = (name.clone(), version.clone());
        let refusal = permission::check_module(&view, caller, active).err();
        let has_grant = refusal.is_none()
            && (!guarded || permission::check_grant(&view, caller, active).is_ok());
        let api = active.module.api().cloned();
        Ok(api.map(|api| Application { name, version, api, has_grant, refusal }))
    }

    fn has_post_route(
        &self,
        context: StatementContext,
        path: &'static str,
    ) -> BoxFuture<'_, Result<bool, Failure>> {
        self.module_has_post_route(context, path).boxed()
    }

    fn has_hook(&self, module: &str, receiver: &str) -> bool {
        hooks::find(&self.cluster.machine().view(), module, receiver).is_some()
    }

    fn deliver(&self, webhook: IncomingWebhook) -> BoxFuture<'_, Result<u64, Undelivered>> {
        self.deliver_webhook(webhook).boxed()
    }

    fn active_modules(&self, caller: &Caller) -> Vec<ActiveModule> {
        let view = self.cluster.machine().view();
        let seen = view.active_modules().map(|active| ActiveModule {
            description: active.module.description().clone(),
            api: active.module.api().cloned(),
            digest: active.digest,
            is_beside: active.is_beside,
            refusal: permission::check_module(&view, caller, active).err(),
            too_old: upgrade::release_of(&view, active.digest).and_then(upgrade::catalog_too_old),
        });
        seen.collect()
    }
}

impl Services {
    async fn wait(&self, context: StatementContext) -> Result<Answer, Failure> {
        self.barrier.wait(&context).await?;
        Ok(Answer::new(Reply::done(), self.cluster.machine().lsn().0))
    }

    /// Fails if a user's part of the memory has no room for further bytes.
    fn check_user_memory(&self, user: u64, more_bytes: usize) -> Result<(), Failure> {
        let Some(sessions) = self.sessions.get().and_then(Weak::upgrade) else { return Ok(()) };
        sessions.memory_of(user).check(more_bytes)
    }

    /// Refuses a long answer for which its user has no room, unless a command has run.
    fn within_user_memory(&self, user: u64, answer: Answer) -> Result<Answer, Failure> {
        let bytes = answer_bytes(&answer.reply);
        if !answer.has_written && bytes > SESSION_BYTES_FREE {
            self.check_user_memory(user, bytes)?;
        }
        Ok(answer)
    }
}

/// Runs blocking work of a statement. Its thread has a lower priority than consensus.
async fn blocking<T: Send + 'static>(
    cluster: &Cluster,
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    let has_thread = cluster.environment().execution_mode == ExecutionMode::Thread;
    let work = move || {
        if has_thread {
            lower_priority(NICENESS);
        }
        work()
    };
    cluster.blocking(work).await.unwrap_or_else(|error| Err(interrupted(&error)))
}

/// Returns the error for blocking work that panicked or was cancelled.
pub(crate) fn interrupted(error: &JoinError) -> Failure {
    if error.is_panic() {
        Failure::of(errors::OTHER, "a bug in this frontend ended the statement")
    } else {
        Failure::of(errors::SHUTTING_DOWN, "this frontend is shutting down")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_that_do_not_fit_the_cache_are_charged_once_for_all_clients_that_receive_them() {
        let memory = Memory::of_frontend(1000);
        let charge = charge(&memory, 100);
        let cached = charge(Bytes::from(vec![7; 100]));
        assert_eq!(memory.used(), 0);
        let one = charge(Bytes::from(vec![7; 50]));
        let other = one.clone();
        assert_eq!(memory.used(), 50);
        drop(one);
        assert_eq!(memory.used(), 50);
        drop(other);
        assert_eq!(memory.used(), 0);
        drop(cached);
        assert_eq!(memory.used(), 0);
        let unread = charge(Bytes::from(vec![7; 1101]));
        assert!(memory.check().is_err(), "there is no room for further documents");
        drop(unread);
        assert!(memory.check().is_ok());
    }
}
