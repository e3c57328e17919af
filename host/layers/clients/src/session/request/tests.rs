#![allow(clippy::unwrap_used)]

use super::*;

const ARGUMENTS: &str = r#"{"show":"aida","seat":1}"#;

fn http(method: &str, target: &str, headers: &[(&str, &str)], body: &str) -> HttpRequest {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let header = |(name, value): &(&str, &str)| Header {
        name: (*name).to_owned(),
        value: (*value).to_owned(),
    };
    HttpRequest {
        method: method.to_owned(),
        path: path.to_owned(),
        query: query.to_owned(),
        headers: headers.iter().map(header).collect(),
        body: body.into(),
    }
}

fn key(text: &str, floor: &str) -> SentKey {
    SentKey { text: Some(text.to_owned()), floor: Some(floor.to_owned()), is_ambiguous: false }
}

fn hash(request: &Request) -> String {
    blake3::Hash::from(request.hash_for_key().unwrap()).to_string()
}

fn unpacked(request: &Request) -> HttpRequest {
    let wasm::Request::Http(packed) = &**request.for_sandbox() else { panic!("{request:?}") };
    HttpRequest::unpack(packed).unwrap()
}

/// The code of release 0.6.0 has computed these hashes. States hold them: never edit one.
#[test]
fn a_key_has_the_hash_of_earlier_releases_by_every_way_in() {
    let (long_name, long_target) = ("n".repeat(127), format!("/{}", "n".repeat(127)));
    let calls = [
        (
            "reserve",
            "/reserve",
            ARGUMENTS,
            "cdd5710c936c5c6d3481f0227e9996475db024a22b7d8bf97e36b75d79752f7b",
        ),
        (
            "reserve",
            "/reserve",
            "",
            "c32187fa494730c8eb970cb968022826e04757309ce9f8d456f5a05692eb15fb",
        ),
        (
            "batch.json",
            "/batch.json",
            "\u{feff}{\"calls\":[]}",
            "2e1bd27ad28ccda95836587b5bc761f0c764474d1bd9b2f94e243243cf5cf70c",
        ),
        // With its slash, the length of this path takes two bytes.
        (
            &long_name,
            &long_target,
            "{}",
            "0dff760029416553be7a0b3cebb15fe73cb22ab385f5d7923df71135f856096f",
        ),
    ];
    for (name, target, body, expected) in calls {
        let by_rest = Request::of_http(http("POST", target, &[(KEY_HEADER, "job.4")], body));
        let by_grpc = Call::new(name.to_owned(), body.to_owned().into(), key("other.7", "2"));
        assert_eq!([hash(&by_rest), hash(&by_grpc.into())], [expected; 2], "{name}");
    }

    let others = [
        (
            "POST",
            "/reserve?dry=1",
            "45f821a08c70a38f5ccd522835889ddd6cf0634c5412c4859201fbaf7086fbd5",
        ),
        ("POST", "/shows/aida", "13fbfe1efbda8f9084e258c1ec5b65b2ee01a2acadd4dba512ed98e4b8c582ae"),
        (
            "DELETE",
            "/seats/a%2Fb?force",
            "a0fb5813a90c20c7aedf1c9b6e2aa544a169c1032020b60d6b2dc559c10e7b61",
        ),
    ];
    for (method, target, expected) in others {
        assert_eq!(hash(&Request::of_http(http(method, target, &[], ARGUMENTS))), expected);
    }
}

#[test]
fn a_module_gets_an_http_request_as_its_client_has_sent_it() {
    let headers = [("accept", "*/*"), (KEY_HEADER, "a"), ("accept", ""), (KEY_HEADER, "b")];
    for (method, target, name) in [
        ("POST", "/reserve?dry=1", Some("reserve")),
        ("POST", "/a%2Fb", Some("a%2Fb")),
        ("POST", "/", Some("")),
        ("GET", "/reserve", None),
        ("POST", "/v1/namespaces", None),
        ("POST", "//", None),
        ("POST", "*", None),
    ] {
        let sent = http(method, target, &headers, ARGUMENTS);
        let request = Request::of_http(sent.clone());
        assert_eq!(request.call().map(Call::name), name, "{method} {target}");
        assert_eq!(**request.for_sandbox(), wasm::Request::Http(sent.pack()));
        assert_eq!(request.summary(), format!("{method} {}", sent.path));

        let first = SentKey { text: Some("a".to_owned()), floor: None, is_ambiguous: true };
        assert_eq!(*request.sent_key(), first);
    }
}

#[test]
fn a_module_gets_every_other_call_as_a_client_would_send_it_over_http() {
    let of_reserve = |headers: &[(&str, &str)]| http("POST", "/reserve", headers, ARGUMENTS);
    let part = |batch: &Call| batch.part_of_batch("reserve".into(), ARGUMENTS.into()).into();

    let keyed = [(KEY_HEADER, "job.4"), (FLOOR_HEADER, "3")];
    let by_grpc = Call::new("reserve".into(), ARGUMENTS.into(), key("job.4", "3"));
    assert_eq!(unpacked(&part(&by_grpc)), of_reserve(&keyed));
    assert_eq!(unpacked(&by_grpc.into()), of_reserve(&keyed));

    let json = [("content-type", "application/json")];
    let watched = Call::of_live_query("reserve".into(), ARGUMENTS.into());
    assert_eq!(unpacked(&watched.into()), of_reserve(&json));

    let batch = Request::of_http(http("POST", "/batch.json?dry=1", &json, "{}"));
    let alone = http("POST", "/reserve?dry=1", &json, ARGUMENTS);
    assert_eq!(unpacked(&part(batch.call().unwrap())), alone);
}

#[test]
fn only_a_statement_names_its_call_in_any_case_and_the_module_gets_its_text() {
    let mut api = Api::default();
    api.calls.push(api::Call {
        name: "reserve".to_owned(),
        doc: String::new(),
        is_command: true,
        arguments: Vec::new(),
        result: api::Shape::Named("Ticket".to_owned()),
    });
    for (text, is_declared) in [("/* 1 */ call RESERVE('aida', 1)", true), ("reserve", false)] {
        let request = Request::of_text(text.to_owned());
        assert_eq!(request.declared_in(&api).is_some(), is_declared, "{text}");
        assert_eq!(**request.for_sandbox(), wasm::Request::Text(text.to_owned()));
        assert_eq!((request.is_http(), request.hash_for_key()), (false, None));
    }
    for (method, path, is_declared) in
        [("POST", "/reserve", true), ("GET", "/reserve", true), ("POST", "/RESERVE", false)]
    {
        let request = Request::of_http(http(method, path, &[], ""));
        assert_eq!(request.declared_in(&api).is_some(), is_declared, "{method} {path}");
    }
}

#[test]
fn json_may_begin_with_a_byte_order_mark_and_must_be_utf_8() {
    assert_eq!(json_text(b"\xef\xbb\xbf{}"), Ok("{}"));
    assert!(json_text(b"\xff\xfe{\0}\0").is_err());
    assert!(json_text(b"\"\xe4\"").is_err());
}
