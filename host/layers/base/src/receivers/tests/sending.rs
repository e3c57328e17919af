//! The checks of a request, and its outcomes.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpSocket};

use super::*;
use crate::testing::service::Service;

/// Sends a request to a server on loopback, which writes `reply` and closes the connection. `rest`
/// follows the port in the section. Returns the outcome, and the head that has arrived.
async fn exchange(rest: &str, request: Request, reply: &[u8]) -> (SendOutcome, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let receiver = receiver(&format!("url = http://{}{rest}", listener.local_addr().unwrap()));
    let mut body = vec![0; request.body.len()];
    let serve = async move {
        let (mut stream, mut head) =
            (BufReader::new(listener.accept().await.unwrap().0), String::new());
        while stream.read_line(&mut head).await.unwrap() > 2 {}
        stream.read_exact(&mut body).await.unwrap();
        // The client leaves in the middle of a long answer.
        let _ = stream.write_all(reply).await;
        head
    };
    let transport = HttpTransport::default();
    tokio::join!(receiver.send(&transport, request, NOW_US), serve)
}

fn reply(status: u16, headers: &str, body: &[u8]) -> Vec<u8> {
    let head = format!("HTTP/1.1 {status} X\r\n{headers}content-length: {}\r\n\r\n", body.len());
    [head.as_bytes(), body].concat()
}

async fn answer(rest: &str, reply: &[u8]) -> Answer {
    match exchange(rest, post(""), reply).await.0 {
        SendOutcome::Answered(answer) => answer,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_path_stays_below_the_url() {
    let receiver = receiver("url = https://127.0.0.1/v1/?account=a");
    let url = |path: &str| attempt(&receiver, post(path)).ok().map(|it| it.url.to_string());
    for (path, wanted) in [
        ("", "/v1/?account=a"),
        ("?b=../c", "/v1/?account=a&b=../c"),
        ("/users/ann@x/a..b", "/v1/users/ann@x/a..b?account=a"),
        ("/group%2Fproject/ä", "/v1/group%2Fproject/%C3%A4?account=a"),
    ] {
        assert_eq!(url(path), Some(format!("https://127.0.0.1{wanted}")));
    }

    let refused = "/.. /../v1x /a/../b /./a /%2e%2E/a /.%2e /..%2fa /a%2f..%2f..%2fb /%252e%252e/a \
                   /..;/a /..%20/a /..%3f //127.0.0.2 /%2f127.0.0.2 /a\\b /a%5cb @127.0.0.2 :1/a x \
                   .a https://127.0.0.2/v1 /a#b ?a#b /.\t./a /a%00 /a\r\nb ?account=b ?x&%41ccount";
    for path in refused.split(' ') {
        assert_eq!(url(path), None, "{path}");
    }
}

#[tokio::test]
async fn a_request_with_an_unlisted_header_or_method_does_not_leave() {
    let service = Service::start("ok").await;
    let lines = format!(
        "url = http://{}\ntoken = t\npublic_header = X-Team: a\nmodule_headers = X-Note, X_Team",
        service.address
    );
    let with = |name: &str, value: &str| Request {
        headers: vec![(name.to_owned(), value.to_owned())],
        ..post("/a")
    };
    let names = "Host Content-Length Transfer-Encoding Connection Upgrade Proxy-Authorization \
                 X-HTTP-Method-Override X-Forwarded-Host X_Forwarded_For X-Original-URL \
                 Accept-Encoding Idempotency-Key webhook-signature Authorization x_team a:b \
                 Cookie X-Envoy-Original-Path Stripe-Account X_Note";
    let mut requests = Vec::from_iter(names.split(' ').map(|name| with(name, "1")));
    requests.push(with("x-note", "a\r\nHost: b"));
    requests.push(Request { method: "TRACE".to_owned(), ..post("") });

    let (receiver, transport) = (receiver(&lines), HttpTransport::default());
    for request in requests {
        let outcome = receiver.send(&transport, request.clone(), NOW_US).await;
        assert!(matches!(outcome, SendOutcome::NotSent { is_invalid: true, .. }), "{request:?}");
    }
    assert!(service.asked.lock().is_empty());
}

#[tokio::test]
async fn a_request_arrives_with_the_headers_of_the_file_and_its_key() {
    let headers = ["X-Note", "Accept"].map(|name| (name.to_owned(), "n".to_owned())).to_vec();
    let request = Request { headers, body: Vec::new(), ..post("/charges?a=1") };
    let rest = "/v1\ntoken = t\nmodule_headers = x-note";
    let (outcome, head) = exchange(rest, request, &reply(201, "", b"ok")).await;

    assert!(head.starts_with("POST /v1/charges?a=1 HTTP/1.1\r\n"), "{head}");
    for wanted in
        ["authorization: Bearer t", "x-note: n", "idempotency-key: key-1", "content-length: 0"]
    {
        assert!(head.lines().any(|line| line == wanted), "{head}");
    }
    let headers = vec![("content-length".to_owned(), "2".to_owned())];
    let wanted = Answer { status: 201, headers, body: Some(b"ok".to_vec()), ..Answer::default() };
    assert_eq!(outcome, SendOutcome::Answered(wanted));
}

#[tokio::test]
async fn no_request_is_repeated_when_a_kept_connection_closes() {
    for method in ["GET", "PUT", "DELETE", "POST"] {
        let (service, transport) = (Service::start("ok").await, HttpTransport::default());
        let receiver = receiver(&format!("url = http://{}", service.address));
        let mut unknown = 0;
        for _ in 0..10 {
            let request = Request { method: method.to_owned(), ..post("") };
            let outcome = receiver.send(&transport, request, NOW_US).await;
            unknown += usize::from(matches!(outcome, SendOutcome::Unknown { .. }));
        }
        assert_eq!((service.asked.lock().len(), unknown > 0), (10, true), "{method}");
    }
}

#[tokio::test]
async fn only_a_request_without_a_connection_is_certainly_not_sent() {
    let closed = TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let (service, transport) = (Service::start("ok").await, HttpTransport::default());
    for url in
        [format!("http://{}", closed.local_addr().unwrap()), format!("https://{}", service.address)]
    {
        let outcome = receiver(&format!("url = {url}")).send(&transport, post(""), NOW_US).await;
        assert!(matches!(outcome, SendOutcome::NotSent { is_invalid: false, .. }), "{outcome:?}");
    }

    let (outcome, _) = exchange("", post(""), b"").await;
    assert!(matches!(outcome, SendOutcome::Unknown { .. }), "{outcome:?}");
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let lines = format!("url = http://{}\ntimeout = 1s", silent.local_addr().unwrap());
    let outcome = receiver(&lines).send(&transport, post(""), NOW_US).await;
    assert!(matches!(outcome, SendOutcome::Unknown { .. }), "{outcome:?}");
}

#[tokio::test]
async fn a_new_ca_file_takes_effect() {
    let (service, transport) = (Service::start("ok").await, HttpTransport::default());
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("ca.pem");
    let lines = format!("url = https://{}\nca_file = {}", service.address, path.display());
    for (ca, is_trusted) in [(Service::start("").await.ca, false), (service.ca.clone(), true)] {
        std::fs::write(&path, ca).unwrap();
        let outcome = receiver(&lines).send(&transport, post(""), NOW_US).await;
        assert_eq!(matches!(outcome, SendOutcome::Answered(_)), is_trusted, "{outcome:?}");
    }
}

#[tokio::test]
async fn the_status_arrives_whatever_follows_it() {
    let redirected = answer("", &reply(307, "location: /other\r\n", b"")).await;
    assert_eq!(redirected.status, 307);

    let largest = vec![b' '; ANSWER_BODY_BYTES_MAX];
    assert!(answer("", &reply(200, "", &largest)).await.body == Some(largest));
    let too_large = reply(201, "", &vec![b' '; ANSWER_BODY_BYTES_MAX + 1]);
    for (sent, is_broken_off) in [(&too_large[..], false), (&too_large[..100], true)] {
        let found = answer("", sent).await;
        assert_eq!((found.status, found.body, found.is_broken_off), (201, None, is_broken_off));
    }

    let long = format!("a: {}\r\nb: 1\r\n", "-".repeat(ANSWER_HEADERS_BYTES_MAX));
    let found = answer("", &reply(200, &long, b"")).await;
    let names = Vec::from_iter(found.headers.iter().map(|(name, _)| name.as_str()));
    assert_eq!(names, ["b", "content-length"]);
    assert!(found.lacks_headers);
}

#[tokio::test]
async fn a_body_that_cannot_be_searched_is_not_asked_for_and_is_left_out() {
    let (_, head) = exchange("", post(""), &reply(200, "", b"")).await;
    assert!(head.lines().any(|line| line == "accept-encoding: identity"), "{head}");

    for (header, is_kept) in [
        ("Content-Encoding: GZIP", false),
        ("Content-Encoding: lz4", false),
        ("Content-Encoding: identity", true),
        ("Content-Encoding: UTF-8", true),
        ("Transfer-Encoding: gzip", false),
        ("Content-Type: text/plain; charset=IBM037", false),
        ("Content-Type: text/plain; Charset=\"UTF-16\"; a=b", true),
    ] {
        let found = answer("", format!("HTTP/1.1 200 X\r\n{header}\r\n\r\nbody").as_bytes()).await;
        assert_eq!((found.status, found.body.is_some()), (200, is_kept), "{header}");
    }
}

#[tokio::test]
async fn a_secret_is_found_across_chunks() {
    let head = "HTTP/1.1 200 X\r\nTransfer-Encoding: chunked\r\n\r\n";
    let reply = format!("{head}4\r\n<k3y\r\n4\r\nOfA>\r\n0\r\n\r\n");
    assert_eq!(answer("\ntoken = k3yOfA", reply.as_bytes()).await.body.unwrap(), b"<***>");
}

#[tokio::test]
async fn retry_after_has_seconds_or_a_date() {
    for (value, seconds) in [
        ("7", Some(7)),
        ("18446744073709551615", Some(3600)),
        ("Thu, 01 Jan 2026 00:01:00 GMT", Some(60)),
        ("Wed, 31 Dec 2025 00:00:00 GMT", Some(0)),
        ("soon", None),
    ] {
        let found = answer("", &reply(429, &format!("Retry-After: {value}\r\n"), b"")).await;
        assert_eq!(found.retry_after, seconds.map(Duration::from_secs), "{value}");
    }
}

#[tokio::test]
async fn an_echo_has_no_secret_and_keeps_all_else() {
    let basic = STANDARD.encode("user:pass/word+1");
    let rest = format!(
        "/v1/T0inThePath99?sig=inTheQuery7&format=json\n\
         secret_header = Authorization: Basic {basic}\n\
         secret_header = X-Pin: k3y/of\"the+header\npublic_header = Accept: application/json\n\
         secret = {OLD_SECRET}\nsignature = github\nsignature_secret = 4TheWebhooksThatComeIn"
    );
    let secrets = [
        basic.as_str(),
        "pass/word+1",
        "T0inThePath99",
        "inTheQuery7",
        "k3y/of\"the+header",
        &OLD_SECRET["whsec_".len()..],
        "4TheWebhooksThatComeIn",
    ];
    for secret in secrets.map(|secret| secret.trim_end_matches('=')) {
        let in_json = secret.replace('"', "\\\"").replace('/', "\\/").replace('+', "\\u002b");
        let in_url = utf8_percent_encode(secret, NON_ALPHANUMERIC).to_string();
        for form in [secret.to_owned(), in_json, in_url.replace('%', "%25"), in_url] {
            let wide = |text: &str| Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
            let found = answer(&rest, &reply(401, "", &wide(&format!("<{form}>")))).await;
            assert_eq!(found.body.unwrap(), b"<\0***\0>\0", "{form}");

            let body = [&b"\xff<"[..], form.as_bytes(), &b">"[..]].concat();
            let found = answer(&rest, &reply(401, &format!("echo: <{form}>\r\n"), &body)).await;
            assert_eq!(found.headers[0].1, "<***>", "{form}");
            assert_eq!(found.body.unwrap(), b"\xff<***>", "{form}");
        }
    }

    let other =
        br#"{"user":"application/json","file":"https://127.0.0.1/v1?sig=a","jwt":"eyJa.eyJb.c"}"#;
    assert_eq!(answer(&rest, &reply(200, "", other)).await.body.unwrap(), other);
}

#[test]
fn the_file_and_not_the_length_decides_what_is_secret() {
    let basic = STANDARD.encode("AC0123456789ab:word");
    let receiver = receiver(&format!(
        "url = https://127.0.0.1/AC0123456789ab\nsecret_header = Authorization: Basic {basic}\n\
         secret_header = X-Pin: 4711\npublic_header = X-Key-Id: acct_0123456789\n\
         public_id = AC0123456789ab"
    ));
    let shown = receiver.without_secrets(b"AC0123456789ab acct_0123456789 4711 word");
    assert_eq!(shown, b"AC0123456789ab acct_0123456789 *** ***");
}
