//! Executes one request of a client, for the calls `Execute`, `Converse` and `Export`.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use quorate_wire::{Failure, errors};
use tokio::sync::mpsc::Sender;
use tokio::time::Instant;

use super::converse::StreamedRequest;
use super::{convert, status};
use crate::proto::client::converse_response::Result as Outcome;
use crate::proto::client::{
    ConverseRequest, ConverseResponse, Error, ExecuteRequest, ExecuteResponse, execute_request,
};
use crate::query::RowPart;
use crate::session::credentials::CheckedClient;
use crate::session::trace::Trace;
use crate::session::{self, Answer, Consistency, Sessions, Statement, StatementContext, Steps};
use crate::types::{Generation, LogPosition, Lsn};

/// The timeout of a request that sets none.
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(300);

/// Returns the time limit that the field `timeout_ms` of a request stands for.
pub fn timeout_of(timeout_ms: u32) -> Duration {
    if timeout_ms == 0 { TIMEOUT_DEFAULT } else { Duration::from_millis(timeout_ms.into()) }
}

/// Executes a request. Returns the answer, and the approximate memory of its rows or bytes, in
/// bytes. If the future is dropped, the work is cancelled, but a command that was already proposed
/// still takes effect.
///
/// # Errors
/// 1210 if the request has no content, and every error of
/// [`Session::execute`](session::Session::execute).
pub async fn execute(
    sessions: &Arc<Sessions>,
    client: &CheckedClient,
    request: ExecuteRequest,
) -> Result<(ExecuteResponse, usize), Failure> {
    let answer = run(sessions, client, request, None).await?;
    let bytes = session::answer_bytes(&answer.reply);
    Ok((convert::response(answer, sessions.settings().generation), bytes))
}

impl StreamedRequest for ConverseRequest {
    type Response = ConverseResponse;

    fn id(&self) -> u64 {
        self.id
    }

    fn detached(mut self) -> Self {
        let content = self.request.as_mut().and_then(|request| request.request.as_mut());
        if let Some(execute_request::Request::Payload(payload)) = content {
            *payload = Bytes::copy_from_slice(payload);
        }
        self
    }

    async fn answer(
        self,
        sessions: &Arc<Sessions>,
        client: Result<Arc<CheckedClient>, Failure>,
    ) -> (ConverseResponse, usize) {
        let executed = match client {
            Ok(client) => execute(sessions, &client, self.request.unwrap_or_default()).await,
            Err(failure) => Err(failure),
        };
        let (result, bytes) = match executed {
            Ok((response, bytes)) => (Outcome::Response(response), bytes),
            Err(failure) => {
                let status = status(&failure);
                let message = status.message().to_owned();
                (Outcome::Error(Error { code: status.code() as u32, message }), 0)
            }
        };
        (ConverseResponse { id: self.id, result: Some(result) }, bytes)
    }
}

/// Returns the answer to a request. If there is a `row_sink`, a query sends its rows there.
pub(super) async fn run(
    sessions: &Arc<Sessions>,
    client: &CheckedClient,
    request: ExecuteRequest,
    row_sink: Option<Sender<RowPart>>,
) -> Result<Answer, Failure> {
    let consistency = convert::consistency(request.consistency(), request.wait_lsn);
    let timeout = timeout_of(request.timeout_ms);
    let database = Some(request.database).filter(|name| !name.is_empty());
    let module = Some(request.module.to_ascii_lowercase()).filter(|name| !name.is_empty());
    let (generation, lsn) = (Generation(request.wait_generation), Lsn(request.wait_lsn));
    let position = LogPosition { generation, lsn };
    match request.request {
        Some(execute_request::Request::Payload(payload)) => {
            Trace::rename("payload");
            let began = Instant::now();
            let mut context = StatementContext {
                caller: client.login.caller.clone(),
                module: module.clone(),
                database,
                consistency,
                ..StatementContext::without_session(began + timeout)
            };
            context.wait_for(position, sessions.settings().generation);
            let bytes = payload.len();
            let request = Statement::Module(session::Request::of_bytes(payload.into()));
            let mut steps = Steps::default();
            let answer = steps.run(sessions, context, request).await;
            let answer = answer.map_err(|failure| steps.explain(failure));
            let audit = sessions.audit();
            if audit.is_on() {
                let (call, failure) = (format!("{bytes} bytes"), answer.as_ref().err());
                let call = (module.as_deref().unwrap_or_default(), call.as_str());
                audit.call(client.peer.address, &client.login, call, began.into_std(), failure);
            }
            answer
        }
        Some(execute_request::Request::Statement(statement)) => {
            let options = (consistency, timeout, position);
            let place = (module, database);
            // In a box, because every payload would need memory for a session otherwise.
            Box::pin(run_statement(sessions, client, &statement, place, options, row_sink)).await
        }
        None => {
            let reason = "the request has no statement or payload";
            Err(Failure::of(errors::INVALID_ARGUMENT, reason))
        }
    }
}

async fn run_statement(
    sessions: &Arc<Sessions>,
    client: &CheckedClient,
    statement: &str,
    (module, database): (Option<String>, Option<String>),
    (consistency, timeout, position): (Consistency, Duration, LogPosition),
    row_sink: Option<Sender<RowPart>>,
) -> Result<Answer, Failure> {
    let mut session = sessions.open_for(client.peer.address, client.login.clone())?;
    session.set_options(consistency, timeout, position);
    if let Some(name) = module {
        session.choose_module(&name).await?;
    }
    if let Some(name) = database {
        session.use_database(&name).await?;
    }
    if let Some(sink) = row_sink {
        session.stream_rows_to(sink);
    }
    let reply = session.execute(statement).await?;
    Ok(Answer::new(reply, session.last_lsn()))
}
