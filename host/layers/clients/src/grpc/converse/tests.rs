#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate_sql::KillTarget;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Request};

use super::*;
use crate::grpc::serve;
use crate::proto::client::client_client::ClientClient;
use crate::proto::client::converse_response::Result as Outcome;
use crate::proto::client::{
    ConverseRequest, ConverseResponse, ExecuteRequest, execute_request, execute_response,
};
use crate::session::credentials::fixture::DB_ADMIN;
use crate::session::fake::{Fake, FakeServices, use_up_memory_of_root};

/// Time limit of each condition.
const PATIENCE: Duration = Duration::from_secs(60);

/// A gRPC server with a fake backend.
struct Server {
    endpoint: String,
    fake: Arc<Fake>,
    sessions: Arc<Sessions>,
    stop: CancellationToken,
}

/// The client's end of a stream.
struct Client {
    requests: mpsc::Sender<ConverseRequest>,
    answers: Streaming<ConverseResponse>,
}

impl Server {
    async fn open() -> Self {
        let (fake, sessions) = Fake::sessions(100);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        let (services, stop) = (FakeServices(Arc::clone(&sessions)), CancellationToken::new());
        tokio::spawn(serve(listener, Arc::new(services), stop.clone()));
        Self { endpoint, fake, sessions, stop }
    }

    /// Begins a stream with a user and password.
    async fn stream(&self, login: &str) -> Result<Client, Status> {
        let mut client = ClientClient::connect(self.endpoint.clone()).await.unwrap();
        let (requests, sent) = mpsc::channel(1);
        let mut call = Request::new(ReceiverStream::new(sent));
        let header = format!("Basic {}", STANDARD.encode(login)).parse().unwrap();
        call.metadata_mut().insert("authorization", header);
        let answers = client.converse(call).await?.into_inner();
        Ok(Client { requests, answers })
    }

    /// Waits until a condition holds.
    async fn until(&self, what: &str, holds: impl Fn(&Self) -> bool) {
        let mut looks = tokio::time::interval(Duration::from_millis(1));
        let waiting = async {
            while !holds(self) {
                looks.tick().await;
            }
        };
        tokio::time::timeout(PATIENCE, waiting).await.expect(what);
    }
}

impl Client {
    async fn send(&self, id: u64, request: execute_request::Request) {
        let request = ExecuteRequest { request: Some(request), ..ExecuteRequest::default() };
        self.requests.send(ConverseRequest { id, request: Some(request) }).await.unwrap();
    }

    async fn statement(&self, id: u64, text: &str) {
        self.send(id, execute_request::Request::Statement(text.to_owned())).await;
    }

    async fn payload(&self, id: u64, bytes: usize) {
        self.send(id, execute_request::Request::Payload(vec![7_u8; bytes].into())).await;
    }

    /// Returns the number of the next answer, and its gRPC code if it is an error.
    async fn answer(&mut self) -> Result<(u64, Code), Status> {
        let answer = self.answers.message().await?.expect("the stream continues");
        Ok(match answer.result.unwrap() {
            Outcome::Response(_) => (answer.id, Code::Ok),
            Outcome::Error(error) => (answer.id, Code::from(i32::try_from(error.code).unwrap())),
        })
    }
}

#[tokio::test]
async fn a_stream_needs_a_login() {
    let server = Server::open().await;
    server.fake.close(&[]);
    let refused = server.stream("etl:wrong").await.err().unwrap();
    assert_eq!(refused.code(), Code::Unauthenticated, "{refused}");
    server.stream("etl:p w%").await.unwrap();
}

#[tokio::test]
async fn wait_lsn_without_a_generation_means_the_present_one() {
    let server = Server::open().await;
    let mut client = server.stream("root:").await.unwrap();
    let statement = execute_request::Request::Statement("SHOW FRONTENDS".to_owned());
    let payload = execute_request::Request::Payload(vec![7_u8].into());
    for (wait_lsn, request) in [(40, Some(statement)), (41, Some(payload))] {
        let request = Some(ExecuteRequest { request, wait_lsn, ..ExecuteRequest::default() });
        client.requests.send(ConverseRequest { id: 1, request }).await.unwrap();
        assert_eq!(client.answer().await.unwrap(), (1, Code::Ok));
        let context = server.fake.last();
        assert_eq!((context.token, context.foreign_position), (wait_lsn, None));
    }
}

#[tokio::test]
async fn answers_come_when_they_are_ready_and_errors_leave_the_stream_alive() {
    let server = Server::open().await;
    let mut client = server.stream("root:").await.unwrap();
    client.statement(1, "HANG").await;
    client.statement(2, "gibberish").await;
    assert_eq!(client.answer().await.unwrap(), (2, Code::InvalidArgument));
    client.requests.send(ConverseRequest { id: 3, request: None }).await.unwrap();
    assert_eq!(client.answer().await.unwrap(), (3, Code::InvalidArgument));
    client.statement(4, "WRITE").await;
    assert_eq!(client.answer().await.unwrap(), (4, Code::Ok));
    client.payload(5, 3).await;
    let answer = client.answers.message().await.unwrap().unwrap();
    let Some(Outcome::Response(response)) = answer.result else { panic!("{answer:?}") };
    assert_eq!(response.body, Some(execute_response::Body::Payload(vec![7_u8; 3].into())));
}

#[tokio::test]
async fn the_frontend_completes_the_requests_of_a_stream_that_the_client_ends() {
    let server = Server::open().await;
    let Client { requests, mut answers } = server.stream("root:").await.unwrap();
    let sending = async move {
        for id in 0..5000 {
            let request = execute_request::Request::Statement("WRITE".to_owned());
            let request = ExecuteRequest { request: Some(request), ..ExecuteRequest::default() };
            requests.send(ConverseRequest { id, request: Some(request) }).await.unwrap();
        }
    };
    let receiving = async {
        let mut ids = BTreeSet::new();
        while let Some(answer) = answers.message().await.unwrap() {
            assert!(matches!(answer.result, Some(Outcome::Response(_))), "{answer:?}");
            ids.insert(answer.id);
        }
        ids
    };
    let ((), ids) = tokio::join!(sending, receiving);
    assert_eq!(ids, (0..5000).collect::<BTreeSet<u64>>());
    server.until("the session has ended", |server| server.sessions.count() == 0).await;
}

#[tokio::test]
async fn a_client_that_reads_no_answers_is_held_back() {
    const REQUESTS: u64 = 100;
    let server = Server::open().await;
    let Client { requests, mut answers } = server.stream("root:").await.unwrap();
    let sending = tokio::spawn(async move {
        for id in 0..REQUESTS {
            let request = execute_request::Request::Payload(vec![7_u8; 1 << 20].into());
            let request = ExecuteRequest { request: Some(request), ..ExecuteRequest::default() };
            requests.send(ConverseRequest { id, request: Some(request) }).await.unwrap();
        }
    });
    let begun = |server: &Server| server.fake.contexts.lock().len();
    // Each request counts twice, because its answer has the same size.
    server.until("the stream is full", |server| begun(server) > STREAM_BYTES_MAX >> 21).await;
    let mut other = server.stream("root:").await.unwrap();
    other.statement(1, "WRITE").await;
    assert_eq!(other.answer().await.unwrap(), (1, Code::Ok));
    assert!(begun(&server) < 30, "{} requests were begun", begun(&server));
    for _ in 0..REQUESTS {
        answers.message().await.unwrap().unwrap();
    }
    sending.await.unwrap();
}

#[tokio::test]
async fn a_stream_whose_unread_answers_use_up_the_memory_ends_and_frees_it() {
    let server = Server::open().await;
    let memory = Arc::clone(&server.sessions.settings().memory);
    let mut client = server.stream("root:").await.unwrap();
    memory.set_available(STREAM_BYTES_MAX);
    for id in 0..30 {
        client.statement(id, "LATE MEBIBYTE").await;
    }
    server.until("all statements run", |server| server.fake.contexts.lock().len() == 30).await;
    server.fake.late_answers.cancel();
    server.until("the stream finds the memory used up", |_| memory.take_shortage()).await;

    let end = loop {
        if let Err(end) = client.answer().await {
            break end;
        }
    };
    assert_eq!(end.metadata().get("mysql-errno").unwrap(), "1037");
    server.until("the memory is free", |_| memory.used() < STREAM_BYTES_MAX).await;
}

#[tokio::test]
async fn a_user_without_memory_can_send_only_short_requests() {
    let server = Server::open().await;
    server.fake.close(&[]);
    let _unread = use_up_memory_of_root(&server.sessions);
    let mut greedy = server.stream("root:secret").await.unwrap();
    greedy.payload(1, 1000).await;
    assert_eq!(greedy.answer().await.unwrap(), (1, Code::Ok));
    greedy.payload(2, 200_000).await;
    assert_eq!(greedy.answer().await.unwrap_err().metadata().get("mysql-errno").unwrap(), "1037");

    let mut other = server.stream("etl:p w%").await.unwrap();
    other.payload(1, 200_000).await;
    assert_eq!(other.answer().await.unwrap(), (1, Code::Ok));
}

#[tokio::test]
async fn a_short_call_works_while_other_clients_have_all_memory() {
    let server = Server::open().await;
    let _others = Held::existing(&server.sessions.settings().memory, usize::MAX / 2);
    let mut client = ClientClient::connect(server.endpoint.clone()).await.unwrap();
    let request = Some(execute_request::Request::Statement("WRITE".to_owned()));
    client.execute(ExecuteRequest { request, ..ExecuteRequest::default() }).await.unwrap();
    assert_eq!(server.fake.contexts.lock().len(), 1);
}

#[tokio::test]
async fn a_stream_that_breaks_cancels_its_requests() {
    let server = Server::open().await;
    let client = server.stream("root:").await.unwrap();
    client.statement(1, "HANG").await;
    server.until("the statement runs", |server| server.fake.hangs()).await;
    drop(client);
    server.until("it is cancelled", |server| !server.fake.hangs()).await;
    server.until("the sessions have ended", |server| server.sessions.count() == 0).await;
}

#[tokio::test]
async fn each_request_has_the_roles_that_its_user_has_then() {
    let server = Server::open().await;
    server.fake.close(&[DB_ADMIN]);
    let mut client = server.stream("etl:p w%").await.unwrap();
    for (id, roles) in [(1, vec![DB_ADMIN]), (2, vec![]), (3, vec![DB_ADMIN])] {
        server.fake.close(&roles);
        client.payload(id, 1).await;
        assert_eq!(client.answer().await.unwrap(), (id, Code::Ok));
        assert_eq!(server.fake.last().caller.roles.contains(&DB_ADMIN), !roles.is_empty());
    }
    *server.fake.accounts.lock() = Arc::default();
    client.payload(4, 1).await;
    assert_eq!(client.answer().await.unwrap(), (4, Code::Unauthenticated));
    assert_eq!(client.answer().await.unwrap_err().code(), Code::Unauthenticated);
}

#[tokio::test]
async fn kill_ends_a_stream() {
    let server = Server::open().await;
    let mut client = server.stream("root:").await.unwrap();
    client.statement(1, "HANG").await;
    server.until("the statement runs", |server| server.fake.hangs()).await;
    assert!(server.sessions.kill(None, 1, KillTarget::Connection));
    assert_eq!(client.answer().await.unwrap_err().code(), Code::Cancelled);
    server.until("the statement is cancelled", |server| !server.fake.hangs()).await;
}

#[tokio::test]
async fn kill_frees_the_answers_that_nobody_reads() {
    let server = Server::open().await;
    let client = server.stream("root:").await.unwrap();
    // The window of the client has room for two of the answers.
    for id in 0..5 {
        client.payload(id, 1 << 20).await;
    }
    let Client { requests, mut answers } = client;
    drop(requests);
    let used = |server: &Server| server.sessions.settings().memory.used();
    let ran = |server: &Server| server.fake.contexts.lock().len() == 5;
    server.until("the requests have run", ran).await;
    assert!(server.sessions.kill(None, 1, KillTarget::Connection));
    // Up to two answers may be on their way.
    server.until("the memory is free", |server| used(server) < 3 << 20).await;
    let end = loop {
        match answers.message().await {
            Ok(answer) => assert!(answer.is_some(), "the stream ended without an error"),
            Err(end) => break end,
        }
    };
    assert_eq!(end.code(), Code::Cancelled, "{end}");
    server.until("the session has ended", |server| server.sessions.count() == 0).await;
}

#[tokio::test]
async fn a_frontend_that_stops_completes_the_requests_under_way() {
    let server = Server::open().await;
    let mut client = server.stream("root:").await.unwrap();
    client.statement(1, "HANG").await;
    server.until("the statement runs", |server| server.fake.hangs()).await;
    server.stop.cancel();
    assert!(server.sessions.kill(None, 2, KillTarget::Query));
    assert_eq!(client.answer().await.unwrap(), (1, Code::Cancelled));
    let end = client.answer().await.unwrap_err();
    assert_eq!(end.code(), Code::Unavailable, "{end}");
    assert_eq!(end.metadata().get("mysql-errno").unwrap(), "1053");
}
