//! The calls of a service over gRPC.

use futures_util::stream;
use quorate::proto::client::calls_client::CallsClient;
use quorate::proto::client::{CallRequest, CallResponse};
use quorate_tests::{Cluster, modules};
use serde_json::{Value, json};
use tonic::{Code, Request};

use crate::applications::{ROOT_PASSWORD, publish, seat, seats, user};

fn call(name: &str, arguments: &Value) -> CallRequest {
    let (module, json) = ("Seats".to_owned(), arguments.to_string().into());
    CallRequest { module, call: name.to_owned(), json, ..CallRequest::default() }
}

fn logged_in<T>(login: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert("authorization", login.parse().expect("it is ASCII"));
    request
}

fn body(response: &CallResponse) -> Value {
    serde_json::from_slice(&response.json).expect("each answer is JSON")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_over_grpc_gets_the_answer_that_http_gives_and_shares_its_keys() {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    publish(frontend, modules::SEATS, "1.0.0");
    let login = user(&frontend.mariadb(), "ann");
    frontend.mariadb().ok(&format!("ALTER USER root IDENTIFIED BY '{ROOT_PASSWORD}'"));
    let address = format!("http://{}", frontend.rpc());
    let mut client = CallsClient::connect(address).await.expect("the frontend listens");
    let refused = client.call(call("reserve", &seat(1))).await.expect_err("it has no login");
    assert_eq!(refused.code(), Code::Unauthenticated);

    let (idempotency_key, idempotency_floor) = ("job.4".to_owned(), Some(4));
    let keyed = CallRequest { idempotency_key, idempotency_floor, ..call("reserve", &seat(1)) };
    let first = client.call(logged_in(&login, keyed)).await.expect("it is answered").into_inner();
    let http = seats(frontend).with("Authorization", &login).with("Idempotency-Key", "job.4");
    let again = http.call("reserve", &seat(1));
    assert_eq!((first.status, body(&first)), (200, again.body.clone()));
    assert_eq!(first.position, again.position());

    let released = CallRequest { idempotency_key: "job.3".into(), ..call("reserve", &seat(2)) };
    let batch = json!({"calls": [{"call": "reserve", "arguments": seat(3)}]});
    let cases = [
        (call("taken", &json!({"show": "tosca"})), 200, None),
        (call("batch.json", &batch), 200, None),
        (call("reserve", &seat(1)), 409, Some("DUPLICATE")),
        (call("reserve", &json!({})), 400, Some("INVALID_ARGUMENT")),
        (call("steal", &json!({})), 404, Some("NOT_FOUND")),
        (call("v1/config", &json!({})), 400, Some("INVALID_ARGUMENT")),
        (
            CallRequest { module: "absent".into(), ..call("taken", &json!({})) },
            404,
            Some("NOT_FOUND"),
        ),
        (released, 422, Some("KEY_REUSED")),
    ];
    let numbered = (0..).zip(&cases).map(|(id, case)| CallRequest { id, ..case.0.clone() });
    let requests = logged_in(&login, stream::iter(numbered.collect::<Vec<_>>()));
    let mut answers = client.call_stream(requests).await.expect("it begins").into_inner();
    for _ in &cases {
        let answer = answers.message().await.expect("it goes on").expect("each call is answered");
        let (request, status, error) = &cases[answer.id as usize];
        assert_eq!(
            (answer.status, body(&answer)["error"].as_str()),
            (*status, *error),
            "{request:?}"
        );
    }
    assert_eq!(http.call("taken", &json!({"show": "aida"})).body, json!([1, 3]));

    let huge = call("reserve", &json!({"show": "x".repeat(3 << 20), "seat": 1, "guest": "ann"}));
    let alone = client.call(logged_in(&login, huge.clone())).await.expect_err("it is too large");
    let requests = logged_in(&login, stream::iter([huge]));
    let mut answers = client.call_stream(requests).await.expect("it begins").into_inner();
    for refused in [alone, answers.message().await.expect_err("it is too large")] {
        let number = refused.metadata().get("mysql-errno").and_then(|it| it.to_str().ok());
        assert_eq!((refused.code(), number), (Code::InvalidArgument, Some("1153")), "{refused}");
        assert!(refused.message().contains("2097152"), "{refused}");
    }
}
