//! The gRPC server for clients: the services of `client.proto`, health checks and reflection.
//!
//! Modules get payloads unchanged. A statement runs in a new session, so it has the same
//! meaning as on the MySQL port. Each call has its credentials, and a connection remembers the last
//! login for a second: see [`session::credentials`](crate::session::credentials).

mod calls;
mod converse;
mod convert;
mod execute;
mod export;
mod gathering;
mod health;
mod login;
mod memory;

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use converse::StreamedRequest;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt};
use gathering::Gathering;
use login::Entrance;
use memory::{Sent, Undecoded};
use quorate_sql::SystemPrivilege;
use quorate_wire::{ErrorCode, Failure, errors};
use tokio::net::TcpListener;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;
use tonic::codegen::http::Response as HttpResponse;
use tonic::service::Routes;
use tonic::{Code, Request, Response, Status, Streaming};
use tower::ServiceBuilder;

use crate::access::Login;
use crate::config::Port;
use crate::proto::client::calls_server::CallsServer;
use crate::proto::client::client_server::{Client as Service, ClientServer};
use crate::proto::client::{
    ChangeKind, ConverseRequest, ConverseResponse, ExecuteRequest, ExecuteResponse, ExportResponse,
    InstallModuleRequest, InstallModuleResponse, SaveSnapshotRequest, SaveSnapshotResponse,
    SubscribeRequest, SubscribeResponse,
};
use crate::session::credentials::CheckedClient;
use crate::session::{
    self, AllOf, BackupHold, FrontendServices, MODULE_BYTES_MAX, Messages, incoming,
    privileges_to_save, require, while_permitted,
};
use crate::types::Caller;

/// The maximum size of a message from a client, in bytes. It leaves room for the payload of the
/// largest command and its encoding.
const MESSAGE_BYTES_MAX: usize = 2 << 20;
/// The maximum size of a message to the health checks and to reflection, in bytes. These services
/// answer every client, even if it is not trusted.
const OPEN_MESSAGE_BYTES_MAX: usize = 8 << 10;
/// The maximum size of an answer, in bytes, that is not charged to the memory of all clients. The
/// buffers of each call are larger.
const ANSWER_BYTES_FREE: usize = 4 << 10;
/// The privileges for a subscription, which shows the rows of all modules.
const SUBSCRIBE: AllOf = &[SystemPrivilege::Repository];
/// The privileges that suffice for the changes of the cluster itself, which have no module's rows.
/// A worker of maintenance learns from them which cluster it works for, and how far that is.
const FOLLOW_CLUSTER: AllOf = &[SystemPrivilege::Maintain];
/// The header in the answer to `Subscribe` with [`FrontendServices::recovery_us`].
pub const RECOVERY_HEADER: &str = "quorate-recovery";
/// The privileges for the installation of a module.
const INSTALL: AllOf = &[SystemPrivilege::Plugin];
/// The timeout of a module installation, without the time in which the module is compiled.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(120);
/// The server sends a ping on each connection at this interval, and closes the connection if no
/// reply arrives within [`ALIVE_TIMEOUT`].
const ALIVE_INTERVAL: Duration = Duration::from_secs(10);
const ALIVE_TIMEOUT: Duration = Duration::from_secs(20);
/// The maximum number of concurrent calls on one connection. The client holds back further ones, as
/// HTTP/2 requires.
const CALLS_MAX: u32 = 1024;
/// The maximum amount of data, in bytes, that a client can send in one call before the server reads
/// it. A connection can have four times as much, so that a call which is not read does not hold up
/// the others.
const CALL_WINDOW: u32 = 256 << 10;

/// The maximum size of the metadata of a call, in bytes. It leaves room for the token of a provider
/// that is too large, so that the client learns the reason.
const METADATA_BYTES_MAX: u32 = 96 << 10;

/// The gRPC codes of errors. An error that is not listed gets its code from its SQLSTATE.
const CODES: [(ErrorCode, Code); 17] = [
    (errors::ACCESS_DENIED, Code::Unauthenticated),
    (errors::DENIED, Code::PermissionDenied),
    (errors::SYNTAX, Code::InvalidArgument),
    (errors::TOO_LARGE, Code::InvalidArgument),
    (errors::UNSUPPORTED, Code::InvalidArgument),
    (errors::INVALID_ARGUMENT, Code::InvalidArgument),
    (errors::DISK_FULL, Code::ResourceExhausted),
    (errors::BUSY, Code::ResourceExhausted),
    (errors::CLIENT_STALLED, Code::ResourceExhausted),
    (errors::SHUTTING_DOWN, Code::Unavailable),
    (errors::IDLE_TOO_LONG, Code::Unavailable),
    (errors::LAGGING, Code::DeadlineExceeded),
    (errors::TIMEOUT, Code::DeadlineExceeded),
    (errors::INTERRUPTED, Code::Cancelled),
    (errors::SESSION_KILLED, Code::Cancelled),
    (errors::CHANGES_GONE, Code::OutOfRange),
    (errors::UNREADABLE_STATE, Code::DataLoss),
];

/// Serves clients until `stop` is cancelled, then waits for running calls to end.
pub async fn serve(
    listener: TcpListener,
    services: Arc<dyn FrontendServices>,
    stop: CancellationToken,
) {
    let (reporter, health_service) = tonic_health::server::health_reporter();
    let is_ready = health::report(&reporter, &*services, None).await;
    let reflection = tonic_reflection::server::Builder::configure()
        .register_encoded_file_descriptor_set(crate::proto::DESCRIPTORS)
        .build_v1()
        .expect("the descriptor set was made by our own build");
    let service = Arc::new(ClientService { services: Arc::clone(&services), stop: stop.clone() });
    let watched = Arc::clone(&services);
    let draining = async move { health::follow(reporter, &*watched, is_ready, stop).await };
    let incoming = incoming(listener, &services, Port::Rpc).map_ok(Gathering::new);
    let counting =
        ServiceBuilder::new().map_response(with_common_refusal).map_response(memory::keep_answer);
    let calls =
        CallsServer::from_arc(Arc::clone(&service)).max_decoding_message_size(MESSAGE_BYTES_MAX);
    let service = ClientServer::from_arc(service).max_decoding_message_size(MESSAGE_BYTES_MAX);
    let open = Routes::new(health_service.max_decoding_message_size(OPEN_MESSAGE_BYTES_MAX))
        .add_service(reflection.max_decoding_message_size(OPEN_MESSAGE_BYTES_MAX))
        .prepare();
    // All clients without a login count as one user.
    let strangers = services.sessions().memory_of(Caller::NOBODY.id);
    let open = ServiceBuilder::new()
        .map_request(move |request| memory::count_request(request, strangers.clone()))
        .service(open);
    // The service itself could only check a client after it has received the whole request.
    let others = Entrance::new(calls, open, Arc::clone(&services));
    let service = Entrance::new(service, others, services);
    let served = tonic::transport::Server::builder()
        .layer(counting)
        .max_concurrent_streams(CALLS_MAX)
        .http2_max_header_list_size(METADATA_BYTES_MAX)
        .initial_stream_window_size(CALL_WINDOW)
        .initial_connection_window_size(4 * CALL_WINDOW)
        .http2_keepalive_interval(Some(ALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(ALIVE_TIMEOUT))
        .serve_with_incoming_shutdown(service, incoming, draining)
        .await;
    if let Err(error) = served {
        crate::logging::error!(%error, "the gRPC server failed");
    }
}

/// Implements the service of `client.proto`. Public only because the health service refers to it by
/// type.
pub struct ClientService {
    services: Arc<dyn FrontendServices>,
    /// Cancelled when the frontend stops.
    stop: CancellationToken,
}

#[tonic::async_trait]
impl Service for ClientService {
    async fn execute(
        &self,
        request: Request<ExecuteRequest>,
    ) -> Result<Response<ExecuteResponse>, Status> {
        let client = client(&request)?;
        let sessions = self.services.sessions();
        let executed = execute::execute(sessions, &client, request.into_inner()).await;
        let (response, bytes) = executed.map_err(|failure| status(&failure))?;
        let mut response = Response::new(response);
        if bytes > ANSWER_BYTES_FREE {
            let user = sessions.memory_of(client.login.caller.id);
            response.extensions_mut().insert(Sent(user.account));
        }
        Ok(response)
    }

    type ExportStream = Replies<ExportResponse>;

    async fn export(
        &self,
        request: Request<ExecuteRequest>,
    ) -> Result<Response<Self::ExportStream>, Status> {
        let (client, sessions) = (client(&request)?, self.services.sessions());
        let user = sessions.memory_of(client.login.caller.id);
        let mut response =
            replies(export::begin(Arc::clone(sessions), client, request.into_inner()))?;
        response.extensions_mut().insert(Sent(user.account));
        Ok(response)
    }

    type ConverseStream = Replies<ConverseResponse>;

    async fn converse(
        &self,
        request: Request<Streaming<ConverseRequest>>,
    ) -> Result<Response<Self::ConverseStream>, Status> {
        self.begin_stream(request)
    }

    async fn install_module(
        &self,
        request: Request<Streaming<InstallModuleRequest>>,
    ) -> Result<Response<InstallModuleResponse>, Status> {
        let deadline = Instant::now() + INSTALL_TIMEOUT;
        let login = self.permit(&*client(&request)?, INSTALL, "InstallModule").await?;
        let mut parts = request.into_inner();
        let mut component = BytesMut::new();
        let mut signature = None;
        let late = |_| Status::deadline_exceeded("the module did not arrive in time");
        while let Some(message) = timeout_at(deadline, parts.message()).await.map_err(late)?? {
            if component.len() + message.part.len() > MODULE_BYTES_MAX {
                let message = format!("a module has at most {MODULE_BYTES_MAX} bytes");
                return Err(status(&Failure::of(errors::TOO_LARGE, message)));
            }
            component.extend_from_slice(&message.part);
            signature = message.signature.or(signature);
        }
        let (caller, component) = (login.caller.clone(), component.freeze());
        let installed = self.services.install_module(caller, component, signature, deadline).await;
        installed.map(Response::new).map_err(|failure| status(&failure))
    }

    type SaveSnapshotStream = Replies<SaveSnapshotResponse>;

    async fn save_snapshot(
        &self,
        request: Request<SaveSnapshotRequest>,
    ) -> Result<Response<Self::SaveSnapshotStream>, Status> {
        let client = client(&request)?;
        let needed = privileges_to_save(&self.services.logins().accounts(), &client.login.caller);
        let login = self.permit(&client, needed, "SaveSnapshot").await?;
        let time = hold_time(&request)?;
        let begun = self.services.save_backup(request.into_inner().stale, time).await;
        let (parts, hold) = begun.map_err(|failure| status(&failure))?;
        let mut response = replies(Ok(self.while_allowed(parts, login, needed)))?;
        hold.add_to(response.metadata_mut());
        Ok(response)
    }

    type SubscribeStream = Replies<SubscribeResponse>;

    async fn subscribe(
        &self,
        request: Request<SubscribeRequest>,
    ) -> Result<Response<Self::SubscribeStream>, Status> {
        let client = client(&request)?;
        let is_worker = request.get_ref().kinds == [i32::from(ChangeKind::Cluster)]
            && self
                .services
                .logins()
                .accounts()
                .may(&client.login.caller, SystemPrivilege::Maintain);
        let needed = if is_worker { FOLLOW_CLUSTER } else { SUBSCRIBE };
        let login = self.permit(&client, needed, "Subscribe").await?;
        let changes = self.services.subscribe(request.into_inner(), login.caller.id).await;
        let mut response: Response<Self::SubscribeStream> =
            replies(changes.map(|changes| self.while_allowed(changes, login, needed)))?;
        if let Some(us) = self.services.recovery_us() {
            response.metadata_mut().insert(RECOVERY_HEADER, us.into());
        }
        Ok(response)
    }
}

impl ClientService {
    /// Begins to execute the requests of a stream, and returns their answers.
    fn begin_stream<R: StreamedRequest>(
        &self,
        request: Request<Streaming<R>>,
    ) -> Result<Response<Replies<R::Response>>, Status> {
        let client = client(&request)?;
        let undecoded = request.extensions().get::<Undecoded>().cloned();
        let undecoded = undecoded.ok_or_else(|| Status::internal("the stream has no account"))?;
        let (sessions, requests) = (self.services.sessions(), request.into_inner());
        let user = sessions.memory_of(client.login.caller.id);
        let begun = converse::converse(sessions, client, (requests, undecoded), self.stop.clone());
        let mut response = Response::new(begun.map_err(|failure| status(&failure))?);
        response.extensions_mut().insert(Sent(user.account));
        Ok(response)
    }

    /// Returns the login of a call that needs privileges on the cluster, if the user has them.
    async fn permit(
        &self,
        client: &CheckedClient,
        privileges: AllOf,
        call: &str,
    ) -> Result<Login, Status> {
        let (sessions, login) = (self.services.sessions(), client.login.clone());
        let permitted = require(sessions, &client.peer, login, privileges, call).await;
        permitted.map_err(|failure| status(&failure))
    }

    /// Ends an answer once its client lacks one of the privileges.
    fn while_allowed<T: Send + 'static>(
        &self,
        messages: Messages<T>,
        login: Login,
        privileges: AllOf,
    ) -> Messages<T> {
        while_permitted(messages, self.services.logins(), login, privileges)
    }
}

/// Returns the time for which a call wants the files of its backup to be kept.
fn hold_time(request: &Request<SaveSnapshotRequest>) -> Result<Option<Duration>, Status> {
    let key = BackupHold::SECONDS;
    let Some(value) = request.metadata().get(key) else { return Ok(None) };
    match value.to_str().ok().and_then(|text| text.parse::<u64>().ok()) {
        Some(seconds @ 1..) => Ok(Some(Duration::from_secs(seconds))),
        _ => Err(Status::invalid_argument(format!("{key} must be a number above 0"))),
    }
}

/// Returns the client of a call, whose login [`Entrance`] has checked.
fn client<T>(request: &Request<T>) -> Result<Arc<CheckedClient>, Status> {
    let found = request.extensions().get::<Arc<CheckedClient>>().cloned();
    found.ok_or_else(|| Status::unauthenticated("the call has no login"))
}

/// The messages of an answer that is sent in parts.
type Replies<T> = BoxStream<'static, Result<T, Status>>;

fn replies<T: Send + 'static>(
    begun: Result<Messages<T>, Failure>,
) -> Result<Response<Replies<T>>, Status> {
    let messages = begun.map_err(|failure| status(&failure))?;
    Ok(Response::new(messages.map_err(|failure| status(&failure)).boxed()))
}

/// Gives tonic's refusal of a large message the error that every other way has for too much input.
/// Leaves other statuses as they are; our own have an error number.
fn common_refusal(refusal: Status) -> Status {
    if refusal.code() != Code::OutOfRange || refusal.metadata().contains_key("mysql-errno") {
        return refusal;
    }
    status(&Failure::of(errors::TOO_LARGE, format!("{}; send less at once", refusal.message())))
}

/// Applies [`common_refusal`] to a call that has ended before its first message.
fn with_common_refusal<B>(mut response: HttpResponse<B>) -> HttpResponse<B> {
    let refusal = Status::from_header_map(response.headers());
    if let Some(refusal) = refusal.filter(|it| it.code() == Code::OutOfRange) {
        // The message is percent-encoded, so it always fits a header.
        let _ = common_refusal(refusal).add_header(response.headers_mut());
    }
    response
}

/// Converts an error to a gRPC status. The metadata contains the error's number and SQLSTATE.
fn status(failure: &Failure) -> Status {
    let listed = CODES.iter().find(|(error, _)| error.number == failure.code);
    let code = match (listed, failure.sqlstate.as_str()) {
        (Some((_, code)), _) => *code,
        (None, "08S01") => Code::Unavailable,
        (None, "08007") => Code::DeadlineExceeded,
        (None, _) => Code::FailedPrecondition,
    };
    let mut status = Status::new(code, session::shortened(failure.clone()).message);
    let metadata = status.metadata_mut();
    metadata.insert("mysql-errno", failure.code.into());
    if let Ok(state) = failure.sqlstate.parse() {
        metadata.insert("sqlstate", state);
    }
    status
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::net::IpAddr;

    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use tonic::codegen::http::uri::PathAndQuery;
    use tonic::transport::Endpoint;
    use tonic_prost::ProstCodec;

    use super::*;
    use crate::proto::client::client_client::ClientClient;
    use crate::proto::client::execute_request;
    use crate::session::credentials::fixture::DB_ADMIN;
    use crate::session::fake::{Fake, FakeServices};

    #[tokio::test]
    async fn the_session_of_a_statement_has_the_clients_address() {
        let (fake, sessions) = Fake::sessions(1);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        let services = Arc::new(FakeServices(sessions));
        tokio::spawn(serve(listener, services, CancellationToken::new()));
        let client = IpAddr::from([127, 0, 0, 2]);
        let endpoint = Endpoint::from_shared(endpoint).unwrap().local_address(Some(client));
        let request = execute_request::Request::Statement("SELECT 1".to_owned());
        let request = ExecuteRequest { request: Some(request), ..ExecuteRequest::default() };
        ClientClient::new(endpoint.connect().await.unwrap()).execute(request).await.unwrap();
        assert_eq!(fake.scopes.lock()[0].host, "127.0.0.2");
    }

    #[tokio::test]
    async fn an_answer_is_charged_until_the_client_has_received_it() {
        const BYTES: usize = 1 << 20;
        let (_fake, sessions) = Fake::sessions(1);
        let memory = Arc::clone(&sessions.settings().memory);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(serve(listener, Arc::new(FakeServices(sessions)), CancellationToken::new()));
        let endpoint = Endpoint::from_shared(endpoint).unwrap().initial_stream_window_size(1 << 14);
        let mut client = tonic::client::Grpc::new(endpoint.connect().await.unwrap());
        client.ready().await.unwrap();
        let payload = execute_request::Request::Payload(vec![7; BYTES].into());
        let request = ExecuteRequest { request: Some(payload), ..ExecuteRequest::default() };
        // As a stream, because a client reads a single answer at once.
        let path = PathAndQuery::from_static("/quorate.v1.Client/Execute");
        let codec = ProstCodec::<ExecuteRequest, ExecuteResponse>::default();
        let answer = client.server_streaming(Request::new(request), path, codec).await.unwrap();
        assert!(memory.used() >= BYTES, "{} bytes are charged", memory.used());
        answer.into_inner().message().await.unwrap().unwrap();
        let received = async {
            while memory.used() >= BYTES {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(Duration::from_secs(60), received).await.unwrap();
    }

    #[tokio::test]
    async fn a_call_is_counted_once_and_its_answer_or_error_has_its_id() {
        let (fake, sessions) = Fake::sessions(1);
        fake.close(&[]);
        let tally = Arc::clone(sessions.requests());
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(serve(listener, Arc::new(FakeServices(sessions)), CancellationToken::new()));
        let mut client = ClientClient::connect(endpoint).await.unwrap();
        let call = |login| {
            let request = Some(execute_request::Request::Statement("SELECT 1".to_owned()));
            let mut call = by(login, ExecuteRequest { request, ..ExecuteRequest::default() });
            call.metadata_mut().insert("x-request-id", "job-7".parse().unwrap());
            call
        };
        let answer = client.execute(call("etl:p w%")).await.unwrap();
        assert_eq!(answer.metadata().get("x-request-id").unwrap(), "job-7");
        let counted: Vec<_> = tally.durations().into_keys().collect();
        assert_eq!(counted, [session::trace::Protocol::Grpc.operation("select")]);
        let refused = client.execute(call("etl:wrong")).await.unwrap_err();
        assert_eq!(refused.metadata().get("x-request-id").unwrap(), "job-7");
    }

    /// Adds a user and password to a message.
    fn by<T>(login: &str, message: T) -> Request<T> {
        let mut request = Request::new(message);
        let header = format!("Basic {}", STANDARD.encode(login)).parse().unwrap();
        request.metadata_mut().insert("authorization", header);
        request
    }

    #[tokio::test]
    async fn a_call_needs_a_login_and_for_the_whole_state_a_privilege() {
        let (fake, sessions) = Fake::sessions(1);
        fake.close(&[]);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(serve(listener, Arc::new(FakeServices(sessions)), CancellationToken::new()));
        let mut client = ClientClient::connect(endpoint).await.unwrap();
        let payload = execute_request::Request::Payload(b"request".to_vec().into());
        let payload = ExecuteRequest { request: Some(payload), ..ExecuteRequest::default() };

        let refused = client.execute(payload.clone()).await.unwrap_err();
        assert_eq!(refused.code(), Code::Unauthenticated, "{refused}");
        assert_eq!(refused.metadata().get("mysql-errno").unwrap(), "1045");
        let refused = client.execute(by("etl:wrong", payload.clone())).await.unwrap_err();
        assert_eq!(refused.code(), Code::Unauthenticated, "{refused}");
        assert!(fake.contexts.lock().is_empty());
        let etl = "etl:p w%";
        let refused = client.subscribe(by(etl, SubscribeRequest::default())).await.unwrap_err();
        assert_eq!(refused.code(), Code::PermissionDenied, "{refused}");
        let refused = client.save_snapshot(by(etl, SaveSnapshotRequest::default())).await;
        assert_eq!(refused.unwrap_err().code(), Code::PermissionDenied);
        fake.close(&[DB_ADMIN]);
        let refused = client.save_snapshot(by(etl, SaveSnapshotRequest::default())).await;
        let refused = refused.unwrap_err();
        assert!(refused.message().contains("the BACKUP privilege"), "{refused}");
        fake.close(&[]);
        let module = tokio_stream::iter([InstallModuleRequest::default()]);
        let refused = client.install_module(by(etl, module)).await.unwrap_err();
        assert_eq!(refused.code(), Code::PermissionDenied, "{refused}");

        client.execute(by(etl, payload)).await.unwrap();
        assert_eq!(fake.last().caller.name, "etl");
    }
}
