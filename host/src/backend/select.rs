//! Executes SELECT over the relations of the modules and the host. Also reads the rows of a
//! [`Listing`], with which a module answers a statement whose rows the host reads page by page.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_wire::{Body, Column, Failure, Listing, Reply, Value};

use super::browse::WithInformationSchema;
use super::relations::Snapshot;
use super::{Services, blocking};
use crate::query;
use crate::session::trace::TimedStage;
use crate::session::{Answer, Consistency, StatementContext};
use crate::state_machine::{Active, MachineView};
use crate::types::cancel::cancelled;

/// Maximum number of rows of a result that is not streamed. A larger one ends with an error.
const ROWS_MAX: usize = 1_000_000;

impl Services {
    pub(super) async fn run_select(
        &self,
        context: StatementContext,
        scope: query::Scope,
        sql: String,
    ) -> Result<Answer, Failure> {
        let _stage = TimedStage::Query.enter();
        self.barrier.wait(&context).await?;

        // Only the lookup of its tables tells whether a query needs the leader. A query that does
        // ends there, mostly before it has read a row. One that has sent rows must not begin again.
        let has_sent = Arc::new(AtomicBool::new(false));
        if context.consistency == Consistency::Auto {
            let snapshot = Arc::new(self.snapshot(&context, &scope, &sql).await?.without_data());
            let answer =
                self.select_in(&snapshot, &context, scope.clone(), sql.clone(), &has_sent).await;
            if answer.is_ok() || !snapshot.has_withheld_data() || has_sent.load(Ordering::Relaxed) {
                return answer;
            }
            drop(snapshot);
            self.barrier.catch_up_unless_cut_off(context.deadline).await?;
        }
        let snapshot = self.snapshot(&context, &scope, &sql).await?;
        let snapshot = Arc::new(snapshot.in_transaction(&context));
        self.select_in(&snapshot, &context, scope, sql, &has_sent).await
    }

    /// Fills the snapshot of a transaction that begins. A dump of the catalog needs neither that
    /// nor a leader, so without a leader the snapshot is left to the first query that needs it.
    pub(super) async fn take_snapshot(&self, context: StatementContext) -> Result<Answer, Failure> {
        let machine = self.cluster.machine();
        let has_data = machine.view().active_modules().any(Active::has_application_data);
        if has_data
            && context.snapshot.is_some()
            && self.barrier.wait(&context).await.is_ok()
            && (context.consistency != Consistency::Auto
                || self.barrier.catch_up_unless_cut_off(context.deadline).await.is_ok())
        {
            let newest = Snapshot::take(&self.health, &self.evaluator, &context, "").await?;
            drop(newest.in_transaction(&context));
        }
        Ok(Answer::new(Reply::done(), machine.lsn().0))
    }

    async fn select_in(
        &self,
        snapshot: &Arc<Snapshot>,
        context: &StatementContext,
        scope: query::Scope,
        sql: String,
        has_sent: &Arc<AtomicBool>,
    ) -> Result<Answer, Failure> {
        let mut limits = self.limits(context);
        // The variable can only lower the limit of the configuration.
        if let Some(Value::Int(own @ 1..)) = scope.system_variables.get("query_mem_limit") {
            limits.memory_bytes =
                limits.memory_bytes.min(usize::try_from(*own).unwrap_or(usize::MAX));
        }
        let (lsn, cancel) = (snapshot.lsn(), context.cancel.clone());
        let snapshot = WithInformationSchema::new(Arc::clone(snapshot), &context.caller);
        let (sink, has_sent) = (context.row_sink.clone(), Arc::clone(has_sent));
        let select = move || {
            let Some(sink) = sink else {
                return query::select(&sql, &scope, snapshot, &limits, &cancel);
            };
            let mut send = |part: query::RowPart| {
                has_sent.store(true, Ordering::Relaxed);
                sink.blocking_send(part).map_err(|_| cancelled())
            };
            query::stream(&sql, &scope, snapshot, &limits, &cancel, &mut send)
        };
        let rows = self.on_query_thread(context.caller.id, select).await?;
        self.within_user_memory(context.caller.id, Answer::new(Reply::from(Body::Rows(rows)), lsn))
    }

    /// Runs blocking work of a user that calls modules, and so may last until its deadline.
    async fn on_query_thread<T: Send + 'static>(
        &self,
        user: u64,
        work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let place = self.query_places.take(user).await?;
        blocking(&self.cluster, move || {
            let _place = place;
            work()
        })
        .await
    }

    /// Returns the rows of a listing. `view` is the state in which the module has evaluated the
    /// statement.
    pub(super) async fn run_listing(
        &self,
        context: &StatementContext,
        view: MachineView,
        listing: Listing,
    ) -> Result<Answer, Failure> {
        let limits = self.limits(context);
        let (lsn, cancel) = (view.lsn().0, context.cancel.clone());
        let snapshot = Snapshot::of_module(view, Some(&self.evaluator), context, limits.deadline);
        let list = move || query::list(listing, &snapshot, &limits, &cancel);
        let rows = self.on_query_thread(context.caller.id, list).await?;
        Ok(Answer::new(Reply::from(Body::Rows(rows)), lsn))
    }

    pub(super) async fn run_describe(
        &self,
        context: StatementContext,
        scope: query::Scope,
        sql: String,
    ) -> Result<Vec<Column>, Failure> {
        self.barrier.wait(&context).await?;
        let snapshot = self.snapshot(&context, &scope, &sql).await?;
        let limits = self.limits(&context);
        self.on_query_thread(context.caller.id, move || {
            let snapshot = WithInformationSchema::new(Arc::new(snapshot), &context.caller);
            query::describe(&sql, &scope, snapshot, &limits, &context.cancel)
        })
        .await
    }

    pub(super) fn limits(&self, context: &StatementContext) -> query::Limits {
        query::Limits {
            deadline: self.evaluator.system_deadline(context.read_deadline()),
            memory_bytes: self.cluster.config().get().query_mem_limit,
            clients: Arc::clone(&self.memory),
            rows_max: ROWS_MAX,
        }
    }

    async fn snapshot(
        &self,
        context: &StatementContext,
        scope: &query::Scope,
        sql: &str,
    ) -> Result<Snapshot, Failure> {
        let snapshot = Snapshot::take(&self.health, &self.evaluator, context, sql).await?;
        Ok(snapshot.with_session(scope, sql))
    }
}
