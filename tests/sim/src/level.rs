//! The consistency levels of reads that clients use, and a record of the LSN that each read was
//! answered from.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate::query;
use quorate::server::Services;
use quorate::session::{Answer, Backend, Consistency, Statement, StatementContext};
use quorate_wire::{Column, Failure, HttpAnswer};

use super::context::Context;
use super::dice::Dice;
use super::mutation::Mutation;

/// Values of `max_staleness_ms` that clients use.
const STALENESS_MS: [u64; 5] = [0, 25, 100, 400, 1500];
/// A bound that no read exceeds, for the defect [`Mutation::BoundedNotRefreshed`].
const FOREVER: Duration = Duration::from_secs(86_400);

/// A consistency level of reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReadLevel {
    /// The read sees all that the session has seen, on any frontend.
    Session,
    /// The read sees all that was acknowledged when it began.
    Linearizable,
    /// The read sees all that the session has seen, and all that was acknowledged more than this
    /// many milliseconds before it began.
    Bounded(u64),
    /// The read sees any committed state.
    Any,
}

impl ReadLevel {
    /// Chooses a level. Without `all`, bounded staleness is left out.
    pub fn choose(dice: &Dice, all: bool) -> Self {
        let bounded = Self::Bounded(*dice.pick(&STALENESS_MS));
        let levels = [Self::Session, Self::Linearizable, Self::Any, bounded];
        *dice.pick(if all { &levels[..] } else { &levels[..3] })
    }

    /// Returns the statements that set the level.
    pub fn settings(self) -> Vec<String> {
        let (name, staleness) = match self {
            Self::Session => ("session", None),
            Self::Linearizable => ("linearizable", None),
            Self::Bounded(ms) => ("bounded", Some(ms)),
            Self::Any => ("any", None),
        };
        let mut all = vec![format!("SET read_consistency = '{name}'")];
        all.extend(staleness.map(|ms| format!("SET max_staleness_ms = {ms}")));
        all
    }

    /// Returns whether a read must see what its session has seen.
    pub fn keeps_token(self) -> bool {
        self != Self::Any
    }
}

/// The services of a frontend. Records the LSN that each answer of the module was read from.
pub(super) struct Watching {
    pub inner: Services,
    pub context: Arc<Context>,
    /// By session id, the LSN that the newest answer was read from.
    pub answered: Arc<Mutex<BTreeMap<u64, u64>>>,
}

impl Watching {
    /// Injects the defects that ignore a session's token or the staleness bound.
    fn spoil(&self, mut context: StatementContext) -> StatementContext {
        if self.context.has(Mutation::TokenIgnored) {
            context.token = 0;
        }
        if self.context.has(Mutation::BoundedNotRefreshed)
            && matches!(context.consistency, Consistency::Bounded { .. })
        {
            context.consistency = Consistency::Bounded { max_staleness: FOREVER };
        }
        context
    }
}

impl Backend for Watching {
    fn execute(
        &self,
        context: StatementContext,
        statement: Statement,
    ) -> BoxFuture<'_, Result<Answer, Failure>> {
        if !matches!(statement, Statement::Module(_)) {
            return self.inner.execute(context, statement);
        }
        let (session, context) = (context.session_id, self.spoil(context));
        let answer = self.inner.execute(context, statement);
        async move {
            let answer = answer.await?;
            self.answered.lock().insert(session, answer.lsn);
            Ok(answer)
        }
        .boxed()
    }

    fn describe(
        &self,
        context: StatementContext,
        scope: query::Scope,
        sql: String,
    ) -> BoxFuture<'_, Result<Vec<Column>, Failure>> {
        self.inner.describe(context, scope, sql)
    }

    fn http_failure<'a>(
        &'a self,
        module: Option<&'a str>,
        failure: Failure,
    ) -> BoxFuture<'a, Option<HttpAnswer>> {
        self.inner.http_failure(module, failure)
    }

    fn has_path(&self, name: &str) -> bool {
        self.inner.has_path(name)
    }
}
