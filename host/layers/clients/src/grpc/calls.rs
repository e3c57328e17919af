//! The service `Calls`: the commands and queries of a module, without a session and without SQL.
//!
//! A request becomes the same [`Call`] as one over HTTP. So both ports give the same answers,
//! and a request that has failed at one port can be repeated at the other with the same key.

use std::sync::Arc;

use bytes::Bytes;
use quorate_wire::{Failure, errors};
use tokio::time::Instant;
use tonic::{Request, Response, Status, Streaming};

use super::converse::StreamedRequest;
use super::execute::timeout_of;
use super::memory::Sent;
use super::{ANSWER_BYTES_FREE, ClientService, Replies, client, status};
use crate::proto::client::calls_server::Calls;
use crate::proto::client::{CallRequest, CallResponse};
use crate::session::credentials::CheckedClient;
use crate::session::trace::Trace;
use crate::session::{
    Audit, Call, Consistency, HttpReply, SentKey, Sessions, StatementContext,
    VISITOR_BODY_BYTES_MAX, Visit, visitor_body_too_large,
};
use crate::types::EventPosition;

/// Maximum length of the name of a call, in bytes. The audit log has the name.
const NAME_BYTES_MAX: usize = 255;

#[tonic::async_trait]
impl Calls for ClientService {
    async fn call(&self, request: Request<CallRequest>) -> Result<Response<CallResponse>, Status> {
        let (client, sessions) = (client(&request)?, self.services.sessions());
        let user = client.login.caller.id;
        let visit = request.extensions().get::<Arc<Visit>>().cloned();
        if let Some(visit) = &visit {
            count_message(visit, request.get_ref()).await.map_err(|failure| status(&failure))?;
        }

        let (response, bytes) = request.into_inner().answer(sessions, Ok(client)).await;
        let mut response = Response::new(response);
        if bytes > ANSWER_BYTES_FREE {
            response.extensions_mut().insert(Sent(sessions.memory_of(user).account));
        }
        Ok(response)
    }

    type CallStreamStream = Replies<CallResponse>;

    async fn call_stream(
        &self,
        request: Request<Streaming<CallRequest>>,
    ) -> Result<Response<Self::CallStreamStream>, Status> {
        self.begin_stream(request)
    }
}

impl StreamedRequest for CallRequest {
    type Response = CallResponse;

    fn id(&self) -> u64 {
        self.id
    }

    fn detached(self) -> Self {
        Self { json: Bytes::copy_from_slice(&self.json), ..self }
    }

    async fn answer(
        self,
        sessions: &Arc<Sessions>,
        client: Result<Arc<CheckedClient>, Failure>,
    ) -> (CallResponse, usize) {
        Trace::rename("call");
        let module = Some(self.module.to_ascii_lowercase()).filter(|name| !name.is_empty());
        let called = match client {
            Ok(client) => run_call(sessions, &client, module.as_deref(), &self).await,
            Err(failure) => Err(failure),
        };
        let reply = match called {
            Ok(reply) => reply,
            Err(failure) => Box::pin(sessions.call_failure(module.as_deref(), failure)).await,
        };

        let HttpReply { status, headers, body } = reply;
        let position = headers.into_iter().find(|header| header.name == EventPosition::HEADER);
        let position = position.map(|header| header.value).unwrap_or_default();
        let json = Bytes::from(body.concat());
        let bytes = json.len();
        (CallResponse { id: self.id, status: status.into(), json, position }, bytes)
    }
}

/// Holds the message of a visitor to the limits that a body has over HTTP.
async fn count_message(visit: &Visit, request: &CallRequest) -> Result<(), Failure> {
    if request.json.len() > VISITOR_BODY_BYTES_MAX {
        return Err(visitor_body_too_large());
    }
    visit.count_body(&request.call, &request.json).await
}

/// Returns the call that a request names.
fn call_of(request: &CallRequest) -> Result<Call, Failure> {
    // Other paths of a module, such as those of the catalog, belong to the port for HTTP.
    let is_of_name = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte);
    let name = &request.call;
    if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !name.bytes().all(is_of_name) {
        let message = "the field call must have the name of a command or query, or batch.json";
        return Err(Failure::of(errors::INVALID_ARGUMENT, message));
    }

    let key = SentKey {
        text: Some(request.idempotency_key.clone()).filter(|key| !key.is_empty()),
        floor: request.idempotency_floor.map(|floor| floor.to_string()),
        is_ambiguous: false,
    };
    Ok(Call::new(name.clone(), request.json.clone(), key))
}

/// Lets the module answer a call, and records the call in the audit log as one over HTTP.
async fn run_call(
    sessions: &Sessions,
    client: &CheckedClient,
    module: Option<&str>,
    request: &CallRequest,
) -> Result<HttpReply, Failure> {
    let began = Instant::now();
    let context = StatementContext {
        caller: client.login.caller.clone(),
        module: module.map(str::to_owned),
        consistency: Consistency::LinearizableChange,
        ..StatementContext::without_session(began + timeout_of(request.timeout_ms))
    };
    let event = || {
        let name = &request.call[..request.call.floor_char_boundary(NAME_BYTES_MAX)];
        let call = (module.unwrap_or_default(), &*format!("POST /{name}"));
        Audit::event_of_call(client.peer.address, &client.login, call, began.into_std())
    };
    sessions.execute_call(context, call_of(request), event).await
}
