//! The callers behind the sidecar of a service mesh are not local.

use std::net::IpAddr;
use std::process::Command;

use quorate::proto::client::client_client::ClientClient;
use quorate::proto::client::{ExecuteRequest, execute_request};
use quorate_tests::{Ended, Frontend};
use tonic::transport::Endpoint;

const SIDECAR: &str = "127.0.0.6";

/// Returns the status and the text of the answer to an HTTP request from an address.
fn get(from: &str, port: u16, path: &str, more: &[&str]) -> String {
    let mut curl = Command::new("curl");
    curl.args(["-sS", "--max-time", "10", "--noproxy", "*", "-w", " %{http_code}"]).args(more);
    Ended::of(curl.args(["--interface", from, &format!("http://127.0.0.1:{port}{path}")])).out
}

#[tokio::test]
async fn a_sidecar_is_served_only_if_root_has_a_password_or_the_operator_trusts_it() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, None);
    frontend.start_and_wait();
    let (http, rest) = (frontend.http_port(), frontend.rest_port());
    for (port, path) in [(http, "/metrics"), (rest, "/v1/config")] {
        let answer = get(SIDECAR, port, path, &[]);
        assert!(answer.contains("service mesh") && answer.ends_with(" 403"), "{answer}");
    }
    assert!(get(SIDECAR, http, "/livez", &[]).ends_with(" 200"));
    assert!(get("127.0.0.5", http, "/metrics", &[]).ends_with(" 200"));

    let endpoint = Endpoint::from_shared(format!("http://{}", frontend.rpc())).expect("a URL");
    let endpoint = endpoint.local_address(SIDECAR.parse::<IpAddr>().ok());
    let statement = execute_request::Request::Statement("CREATE DATABASE a".to_owned());
    let request = ExecuteRequest { request: Some(statement), ..ExecuteRequest::default() };
    let mut client = ClientClient::new(endpoint.connect().await.expect("the port is open"));
    let refusal = client.execute(request).await.expect_err("the caller is not root");
    assert!(refusal.message().contains("service mesh"), "{refusal}");

    frontend.kill();
    frontend.configure("trusted_networks", SIDECAR);
    frontend.start_and_wait();
    assert!(get(SIDECAR, http, "/metrics", &[]).ends_with(" 200"));

    frontend.mariadb().ok("SET PASSWORD = PASSWORD('open-sesame')");
    frontend.log_in("root", "open-sesame");
    frontend.kill();
    frontend.configure("trusted_networks", "10.1.3.0/24");
    frontend.start_and_wait();
    assert!(get(SIDECAR, http, "/metrics", &["-u", "root:open-sesame"]).ends_with(" 200"));
}
