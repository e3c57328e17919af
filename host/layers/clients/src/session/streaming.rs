//! Passes the rows of a query to the client while the backend reads them.
//!
//! The query waits for the client, so only a few parts exist at a time. The time limit of the
//! statement holds for each part: once for the backend to make it, and once for the client to take
//! it. So no table is too large, and a client that stops reading frees the thread and the state.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::try_join;
use quorate_wire::{Body, Failure, Reply, errors};
use tokio::sync::mpsc::{self, Sender};
use tokio::time::Instant;

use crate::query::RowPart;
use crate::session::running::Effect;
use crate::session::{Answer, Session, Statement, StatementContext};
use crate::types::cancel::cancelled;

impl Session {
    /// Makes the next query send its rows to `client`. Its reply then has only the last rows.
    /// That query knows of no transaction, so this is for a session with one statement.
    pub(crate) fn stream_rows_to(&mut self, client: Sender<RowPart>) {
        self.row_sink = Some(client);
    }

    /// Lets the backend run a query, and passes its parts on. `SHOW PROCESSLIST` shows it as `sql`.
    pub(super) async fn stream(
        &mut self,
        query: Statement,
        sql: &str,
        client: Sender<RowPart>,
    ) -> Result<Reply, Failure> {
        let mut running = self.begin(sql, true);
        let timeout = running.deadline.saturating_duration_since(Instant::now());
        let (sink, mut parts) = mpsc::channel(1);
        let context = StatementContext { row_sink: Some(sink), ..self.context(&running) };
        let (sessions, backend) = (Arc::clone(&self.sessions), self.sessions.backend());

        let relay = async {
            loop {
                let next = tokio::select! {
                    next = running.wait(Effect::None, parts.recv().map(Ok)) => next?,
                    () = client.closed() => return Err(cancelled()),
                };
                let Some(mut part) = next else { return Ok(()) };
                // An export can outlast its user or its token.
                self.refresh_user()?;
                self.user_memory().check(0)?;
                self.apply_select_limit(&mut part.rows);
                self.streamed_rows += part.rows.rows.len() as u64;

                running.deadline = Instant::now() + timeout;
                tokio::select! {
                    biased;
                    // A frontend that stops waits for its statements.
                    () = sessions.last_steps().cancelled() => {
                        let reason = "this frontend stops; run the query on another one";
                        return Err(Failure::of(errors::SHUTTING_DOWN, reason));
                    }
                    sent = running.wait(Effect::None, send(&client, part, timeout)) => sent?,
                }
                running.deadline = Instant::now() + timeout;
            }
        };
        let answer = backend.execute(context, query);
        let (Answer { mut reply, lsn, .. }, ()) = try_join(answer, relay).await?;

        if let Body::Rows(rows) = &mut reply.body {
            self.apply_select_limit(rows);
        }
        self.take_over(lsn, &[]);
        Ok(reply)
    }
}

async fn send(client: &Sender<RowPart>, part: RowPart, timeout: Duration) -> Result<(), Failure> {
    let Ok(sent) = tokio::time::timeout(timeout, client.send(part)).await else {
        let reason = "the client has read no rows within the time limit of the statement; read \
                      faster, or raise that limit";
        return Err(Failure::of(errors::CLIENT_STALLED, reason));
    };
    sent.map_err(|_| cancelled())
}
