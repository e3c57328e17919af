//! Tests of the server with a client that writes its own bytes.
#![allow(clippy::unwrap_used)]

use std::io::Write;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::*;
use crate::access::new_api_token;
use crate::rest::body::BODY_BYTES_MAX;
use crate::session::credentials::fixture::ETL;
use crate::session::fake::{Fake, FakeServices, use_up_memory_of_root};
use crate::types::Token;

/// A connection to a server with the test backend.
struct Client {
    fake: Arc<Fake>,
    services: Arc<FakeServices>,
    stream: TcpStream,
}

impl Client {
    async fn connect() -> Self {
        let (fake, sessions) = Fake::sessions(1);
        let services = Arc::new(FakeServices(sessions));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let shared: Arc<dyn FrontendServices> = Arc::<FakeServices>::clone(&services);
        tokio::spawn(serve(listener, shared, CancellationToken::new()));
        Self { fake, services, stream }
    }

    async fn send(&mut self, bytes: &[u8]) {
        self.stream.write_all(bytes).await.unwrap();
    }

    /// Reads until the end of the headers. Returns them, and the bytes that came after them.
    async fn head(&mut self) -> (String, Vec<u8>) {
        let mut read = Vec::new();
        loop {
            if let Some(end) = read.windows(4).position(|four| four == b"\r\n\r\n") {
                let rest = read.split_off(end + 4);
                return (String::from_utf8(read).unwrap().to_ascii_lowercase(), rest);
            }
            assert_ne!(self.stream.read_buf(&mut read).await.unwrap(), 0, "{read:?}");
        }
    }

    /// Reads an answer with a body.
    async fn answer(&mut self) -> (String, String) {
        let (head, mut body) = self.head().await;
        let (_, length) = head.split_once("content-length: ").unwrap();
        let length: usize = length.lines().next().unwrap().parse().unwrap();
        while body.len() < length {
            assert_ne!(self.stream.read_buf(&mut body).await.unwrap(), 0);
        }
        assert_eq!(body.len(), length, "more than one answer came");
        (head, String::from_utf8(body).unwrap())
    }

    async fn ask(&mut self, request: &str, body: &[u8]) -> (String, String) {
        self.send(format!("{request}\r\nHost: localhost\r\n").as_bytes()).await;
        self.send(format!("Content-Length: {}\r\n\r\n", body.len()).as_bytes()).await;
        self.send(body).await;
        self.answer().await
    }
}

fn gzip(text: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(text).unwrap();
    encoder.finish().unwrap()
}

#[tokio::test]
async fn the_module_gets_a_request_as_it_came() {
    let mut client = Client::connect().await;
    let request = "PUT /echo?q=%20+a&b HTTP/1.1\r\nX-Name: A b";
    let (head, told) = client.ask(request, b"body").await;
    assert!(head.starts_with("http/1.1 200"), "{head}");
    assert!(head.contains("content-type: application/json"), "{head}");
    for part in [
        "method: \"PUT\", path: \"/echo\", query: \"q=%20+a&b\"",
        "Header { name: \"x-name\", value: \"A b\" }",
        "body: [98, 111, 100, 121]",
    ] {
        assert!(told.contains(part), "{part}: {told}");
    }
    let (_, refused) = client.ask("GET /v1//a%1Fb%2F+ HTTP/1.1", b"").await;
    assert_eq!(refused, "no path /v1//a%1Fb%2F+");
}

#[tokio::test]
async fn documents_are_put_between_the_parts_of_the_answer() {
    let mut client = Client::connect().await;
    assert_eq!(client.ask("GET /document HTTP/1.1", b"").await.1, "<document>");
    client.send(b"HEAD /document HTTP/1.1\r\nHost: localhost\r\n\r\n").await;
    let (head, rest) = client.head().await;
    assert!(head.contains("content-length: 10\r\n"), "{head}");
    assert_eq!(rest, b"");
    client.send(b"DELETE /empty HTTP/1.1\r\nHost: localhost\r\n\r\n").await;
    let (head, _) = client.head().await;
    assert!(head.starts_with("http/1.1 204") && !head.contains("content-length"), "{head}");
    // Nothing of the body that HEAD omits follows.
    assert_eq!(client.ask("GET /document HTTP/1.1", b"").await.1, "<document>");
}

#[tokio::test]
async fn a_user_without_memory_can_send_only_short_bodies() {
    let mut client = Client::connect().await;
    let _unread = use_up_memory_of_root(&client.services.0);
    let long = "POST /long HTTP/1.1\r\nContent-Encoding: gzip";
    assert_eq!(client.ask(long, &gzip(&[b'x'; 1000])).await.1, "1000");
    let (head, why) = client.ask(long, &gzip(&[b'x'; 100_000])).await;
    assert!(head.starts_with("http/1.1 503") && head.contains("errno: 1037"), "{head}{why}");
}

#[tokio::test]
async fn a_body_is_decompressed_within_the_limit() {
    let mut client = Client::connect().await;
    let long = "POST /long HTTP/1.1\r\nContent-Encoding: gzip";
    assert_eq!(client.ask(long, &gzip(&[b'x'; 100_000])).await.1, "100000");
    let (head, why) = client.ask(long, b"no gzip at all").await;
    assert!(head.contains("errno: 1210") && why.contains("decompressed"), "{head}{why}");
    let bomb = gzip(&vec![0; BODY_BYTES_MAX + 1]);
    let (head, why) = client.ask(long, &bomb).await;
    assert!(head.contains("errno: 1153") && why.contains("at most"), "{head}{why}");
    let mut client = Client::connect().await;
    let other = "POST /long HTTP/1.1\r\nContent-Encoding: br";
    assert!(client.ask(other, b"x").await.1.contains("'br'"));
}

#[tokio::test]
async fn a_client_need_not_send_a_body_that_is_refused() {
    let mut client = Client::connect().await;
    let head = "POST /long HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length:";
    client.send(format!("{head} 3\r\n\r\n").as_bytes()).await;
    assert!(client.head().await.0.starts_with("http/1.1 100"));
    client.send(b"abc").await;
    assert_eq!(client.answer().await.1, "3");
    client.send(format!("{head} {}\r\n\r\n", BODY_BYTES_MAX + 1).as_bytes()).await;
    assert!(client.answer().await.1.contains("at most"));
}

#[tokio::test]
async fn a_client_that_disconnects_ends_its_request() {
    let mut client = Client::connect().await;
    client.send(b"GET /hang HTTP/1.1\r\nHost: localhost\r\n\r\n").await;
    let begun = async {
        while !client.fake.hangs() {
            tokio::task::yield_now().await;
        }
    };
    timeout(Duration::from_secs(10), begun).await.unwrap();
    assert_eq!(client.services.0.count(), 1);
    let Client { fake, services, stream } = client;
    drop(stream);
    let ended = async {
        while fake.hangs() || services.0.count() > 0 {
            tokio::task::yield_now().await;
        }
    };
    timeout(Duration::from_secs(10), ended).await.unwrap();
}

#[tokio::test]
async fn without_a_module_the_frontend_answers_itself() {
    let mut client = Client::connect().await;
    client.fake.has_no_module.store(true, Ordering::Relaxed);
    let (head, why) = client.ask("GET /missing HTTP/1.1", b"").await;
    assert!(head.starts_with("http/1.1 503") && why.contains("/missing"), "{head}{why}");
    let counted = client.services.0.http().counted();
    assert_eq!(counted.by_status.into_iter().collect::<Vec<_>>(), [(503, 1)]);
}

/// Returns the `Authorization` header for a user and password.
fn basic(text: &str) -> String {
    format!("Authorization: Basic {}", STANDARD.encode(text))
}

#[tokio::test]
async fn the_module_gets_only_requests_of_users_and_never_their_passwords() {
    let mut client = Client::connect().await;
    client.fake.close(&[]);
    for wrong in ["X-Other: 1", "Authorization: Bearer x", &basic("etl:secret")] {
        let (head, why) = client.ask(&format!("GET /echo HTTP/1.1\r\n{wrong}"), b"").await;
        assert!(head.starts_with("http/1.1 401"), "{head}");
        assert!(head.contains("www-authenticate: basic") && why.contains("denied"), "{head}{why}");
    }
    assert!(client.fake.contexts.lock().is_empty());
    let request = format!("GET /echo HTTP/1.1\r\n{}", basic("etl:p w%"));
    let (head, told) = client.ask(&request, b"").await;
    assert!(head.starts_with("http/1.1 200"), "{head}{told}");
    assert!(told.contains("localhost") && !told.to_lowercase().contains("authorization"), "{told}");
    assert_eq!(client.fake.last().caller.name, "etl");
}

/// The grant that exchanges a token.
const EXCHANGE: &str = "urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Atoken-exchange";

/// Asks for a token. Returns the status line and the JSON.
async fn token(client: &mut Client, headers: &str, form: &str) -> (String, serde_json::Value) {
    let request = format!("POST /v1/oauth/tokens HTTP/1.1{headers}");
    let (head, answer) = client.ask(&request, form.as_bytes()).await;
    assert!(head.contains("cache-control: no-store"), "{head}");
    let status = head.lines().next().unwrap().to_owned();
    (status, serde_json::from_str(&answer).unwrap())
}

#[tokio::test]
async fn clients_of_iceberg_get_tokens_for_passwords_and_cannot_renew_them() {
    let mut client = Client::connect().await;
    client.fake.close(&[]);
    let grant = "grant_type=client_credentials&scope=catalog";
    let exchange = format!("grant_type={EXCHANGE}");
    for (form, status, error) in [
        ("{}", 400, "invalid_request"),
        ("client_id=etl&client_secret=x", 400, "invalid_request"),
        (grant, 400, "invalid_request"),
        (&*format!("{grant}&{grant}"), 400, "invalid_request"),
        ("grant_type=password&username=etl&password=x", 400, "unsupported_grant_type"),
        (&*exchange, 400, "invalid_request"),
        (&*format!("{grant}&client_id=etl&client_secret=secret"), 401, "invalid_client"),
        (&*format!("{grant}&client_secret=secret"), 401, "invalid_client"),
        (&*format!("{exchange}&subject_token=qrl_x"), 401, "invalid_client"),
    ] {
        let (line, answer) = token(&mut client, "", form).await;
        assert!(line.contains(&status.to_string()), "{form}: {line}");
        assert_eq!(answer["error"], error, "{form}: {answer}");
        assert!(!answer["error_description"].as_str().unwrap().contains('"'), "{answer}");
    }

    let form = format!("{grant}&client_id=etl&client_secret=p+w%25");
    let (line, answer) = token(&mut client, "\r\nAuthorization: Bearer expired", &form).await;
    assert!(line.contains("200"), "{line} {answer}");
    assert_eq!(answer["token_type"], "bearer");
    assert!(answer["expires_in"].as_u64().unwrap() > 60, "{answer}");
    let header = format!("\r\n{}", basic("etl:p w%"));
    let (line, _) = token(&mut client, &header, grant).await;
    assert!(line.contains("200"), "{line}");

    let first = answer["access_token"].as_str().unwrap();
    let form = format!("{exchange}&subject_token={first}");
    let (line, refusal) = token(&mut client, "", &form).await;
    assert!(line.contains("401") && refusal["error"] == "invalid_client", "{line} {refusal}");
    // Iceberg's library then sends the password, too.
    let (line, answer) = token(&mut client, &header, &form).await;
    assert!(line.contains("200"), "{line} {answer}");
    let second = answer["access_token"].as_str().unwrap();
    let request = format!("GET /echo HTTP/1.1\r\nAuthorization: Bearer {second}");
    assert!(client.ask(&request, b"").await.0.starts_with("http/1.1 200"));
    assert_eq!(client.fake.last().caller.name, "etl");
}

#[tokio::test]
async fn clients_of_iceberg_with_nothing_but_an_api_token_keep_it() {
    let mut client = Client::connect().await;
    client.fake.close(&[]);
    let (text, sha256) = new_api_token();
    let (expires_us, comment) = (u64::MAX, String::new());
    let created = Token { user: ETL, sha256, roles: None, expires_us, created_us: 0, comment };
    let accounts = (**client.fake.accounts.lock()).clone().with_token(101, created);
    *client.fake.accounts.lock() = Arc::new(accounts);
    for form in [
        format!("grant_type=client_credentials&client_secret={text}"),
        format!("grant_type=client_credentials&client_id=etl&client_secret={text}"),
        format!("grant_type={EXCHANGE}&subject_token={text}"),
        format!("{}&actor_token={text}", for_user()),
    ] {
        let (line, answer) = token(&mut client, "", &form).await;
        assert!(line.contains("200") && answer["access_token"] == text, "{line} {answer}");
    }
}

/// Returns the form with which Trino names its user, here `root`.
fn for_user() -> String {
    let jwt = "eyJhbGciOiJub25lIn0.eyJzdWIiOiJyb290In0.";
    let kind = "urn:ietf:params:oauth:token-type:jwt";
    format!("grant_type={EXCHANGE}&subject_token={jwt}&subject_token_type={kind}")
}

#[tokio::test]
async fn a_jwt_that_names_a_user_gives_a_client_neither_more_rights_nor_more_time() {
    let mut client = Client::connect().await;
    assert!(token(&mut client, "", &for_user()).await.0.contains("200"), "root has no password");
    client.fake.close(&[]);
    assert!(token(&mut client, "", &for_user()).await.0.contains("401"));
    let (_, own) = token(&mut client, &format!("\r\n{}", basic("etl:p w%")), &for_user()).await;
    let bearer = format!("\r\nAuthorization: Bearer {}", own["access_token"].as_str().unwrap());
    let (line, again) = token(&mut client, &bearer, &for_user()).await;
    assert!(line.contains("200") && again["access_token"] == own["access_token"], "{again}");
    assert!(again["expires_in"].as_u64() <= own["expires_in"].as_u64());
    client.ask(&format!("GET /echo HTTP/1.1{bearer}"), b"").await;
    assert_eq!(client.fake.last().caller.name, "etl");
}

#[tokio::test(start_paused = true)]
async fn a_change_is_in_doubt_if_the_backend_cannot_tell_and_a_read_can_be_repeated() {
    let (_fake, sessions) = Fake::sessions(1);
    let address = std::net::Ipv4Addr::LOCALHOST.into();
    for (method, code) in [("POST", errors::OUTCOME_UNKNOWN), ("GET", errors::BUSY)] {
        let mut session = sessions.open(address).unwrap();
        session.admit(sessions.logins().anonymous(address).await.unwrap());
        let (method, path) = (method.to_owned(), "/hang".to_owned());
        let request = HttpRequest { method, path, ..HttpRequest::default() };
        let reply = session.execute_http(request).await;
        let errno = reply.headers.iter().find(|header| header.name == "errno").unwrap();
        assert_eq!(errno.value, code.number.to_string());
    }
}

#[tokio::test]
async fn each_answer_has_the_id_of_its_request() {
    let mut client = Client::connect().await;
    let (head, _) = client.ask("GET /echo HTTP/1.1", b"").await;
    assert!(head.contains("x-request-id: "), "{head}");
    client.fake.close(&[]);
    let (head, _) = client.ask("GET /echo HTTP/1.1\r\nX-Request-ID: job-7", b"").await;
    assert!(head.starts_with("http/1.1 401") && head.contains("x-request-id: job-7\r"), "{head}");
}
