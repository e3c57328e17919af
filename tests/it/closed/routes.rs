//! Each port and route of a new cluster, against callers who have been given nothing.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use quorate::config::{Config, Setting};
use quorate::raft::{Dial, SecureTcp};
use quorate::security::{JoinSecret, Tls};
use quorate::types::NodeId;
use quorate_tests::files::sources;
use quorate_tests::prove::network::{Namespaces, address};
use quorate_tests::{Ended, Frontend};
use tonic::Code;
use tonic::body::Body;
use tonic::codegen::http::Request;

use super::{closed, start};

/// The answers to the callers of [`Caller::ALL`], in that order: a status of HTTP, a code of gRPC
/// after `g`, the number of an error after `e`, or `-` if the connection ends without any of them.
const TABLE: &str = "
http     GET   /livez                       200  200  200  200
http     GET   /readyz                      200  200  200  200
http     GET   /api/health                  200  200  200  200
http     GET   /api/bootstrap               200  200  200  200
http     GET   /metrics                     400  401  401  200
http     GET   /api/show_proc               400  401  401  403
http     GET   /api/v1/frontends            400  401  401  403
http     GET   /v1/{*path}                  400  404  404  404
http     GET   /                            400  200  200  200
http     GET   /console/{*name}             400  200  200  200
http     GET   /api/v1/console              400  200  200  200
http     GET   /api/v1/providers            400  200  200  200
http     POST  /api/v1/providers/{step}     400  400  400  400
http     POST  /api/v1/console/login        400  401  401  200
http     POST  /api/v1/console/statement    400  401  401  e5203
http     GET   /api/v1/console/modules      400  401  401  200
http     GET   /api/v1/console/description  400  401  401  400
http     POST  /api/v1/console/modules/{module}/{call}        400  401  401  404
http     GET   /api/v1/console/modules/{module}/openapi.json  400  401  401  404
http     POST  /api/v1/console/module       400  401  401  e5203
http     GET   /api/v1/console/metrics      400  401  401  200
http     GET   /api/v1/console/table        400  401  401  400
http     GET   /api/v1/console/file         400  401  401  400
http     POST  /api/v1/console/store        400  401  401  e5203
rest     GET   /                            400  401  401  404
rest     GET   /v1/config?warehouse=lake    400  401  401  404
rest     POST  /v1/oauth/tokens             400  400  400  400
rest     GET   /modules/catalog/openapi.json  400  401  401  404
rest     POST  /modules/catalog/hooks/payments  400  401  401  404
rpc      CALL  /grpc.health.v1.Health/Check      -  g0   g0   g0
rpc      CALL  /quorate.v1.Client/Execute        -  g16  g16  g3
rpc      CALL  /quorate.v1.Client/Export         -  g16  g16  g3
rpc      CALL  /quorate.v1.Client/Converse       -  g16  g16  g0
rpc      CALL  /quorate.v1.Client/InstallModule  -  g16  g16  g7
rpc      CALL  /quorate.v1.Client/SaveSnapshot   -  g16  g16  g7
rpc      CALL  /quorate.v1.Client/Subscribe      -  g16  g16  g7
rpc      CALL  /quorate.v1.Calls/Call            -  g16  g16  g0
rpc      CALL  /quorate.v1.Calls/CallStream      -  g16  g16  g0
query    SQL   SELECT+1                     e3159  e1045  e1045  ok
query    SQL   SHOW+FRONTENDS               e3159  e1045  e1045  e5203
query    SQL   CREATE+USER+ann              e3159  e1045  e1045  e5203
";
/// The answers to each call of `cluster.proto` and `peer.proto`.
const OF_PEER_CALLS: &str = "- - - -";
const NO_ANSWER: &str = "-";
/// Maximum number of times that a call without an answer is made.
const CALL_ATTEMPTS_MAX: usize = 20;

/// The positions of the frontend's machine and of the other one.
const OWN: usize = 0;
const OTHER: usize = 1;
/// The login of a user without grants.
const USER: (&str, &str) = ("nobody", "nothing-granted");

#[derive(Clone, Copy, PartialEq, Eq)]
enum Caller {
    /// An anonymous client on another machine, without TLS.
    Plain,
    /// The same with TLS.
    Anonymous,
    /// Another Unix user of the frontend's machine.
    UnixUser,
    /// A user without grants on another machine.
    WithoutGrants,
}

impl Caller {
    const ALL: [Self; 4] = [Self::Plain, Self::Anonymous, Self::UnixUser, Self::WithoutGrants];

    fn has_tls(self) -> bool {
        matches!(self, Self::Anonymous | Self::WithoutGrants)
    }
}

/// Returns the paths of all calls in a file of `host/proto`.
fn calls(file: &str) -> Vec<String> {
    let text = fs::read_to_string(xtask::workspace().join("host/proto").join(file));
    let (mut package, mut service, mut found) = ("", "", Vec::new());
    let text = text.expect("the file exists");
    for line in text.lines() {
        match line.trim().split([' ', '(', ';']).collect::<Vec<_>>()[..] {
            ["package", name, ..] => package = name,
            ["service", name, ..] => service = name,
            ["rpc", name, ..] => found.push(format!("/{package}.{service}/{name}")),
            _ => {}
        }
    }
    found
}

fn peer_calls() -> Vec<String> {
    [calls("cluster.proto"), calls("peer.proto")].concat()
}

/// Returns the paths that the sources give to the router of `http_port`.
fn http_routes() -> Vec<String> {
    let folder = xtask::workspace().join("host/layers/clients/src");
    let mut found = Vec::new();
    for file in sources(&folder.join("http")).into_iter().chain([folder.join("http.rs")]) {
        let text = fs::read_to_string(file).expect("sources can be read");
        let code = text.split("#[cfg(test)]\nmod tests").next().unwrap_or_default();
        let paths = code.split(".route(").skip(1).filter_map(|rest| rest.split('"').nth(1));
        found.extend(paths.map(str::to_owned));
    }
    found
}

#[test]
fn the_table_has_each_route() {
    let listed: BTreeSet<_> =
        TABLE.lines().filter_map(|row| row.split_whitespace().nth(2)).collect();
    let routes = [http_routes(), calls("client.proto")].concat();
    assert!(routes.len() > 25, "{routes:?}");
    let missing: Vec<_> = routes.iter().filter(|route| !listed.contains(route.as_str())).collect();
    assert!(missing.is_empty(), "decide who may use these, and add them: {missing:?}");
}

struct Site {
    frontend: Frontend,
    network: Namespaces,
}

impl Site {
    fn command(&self, caller: Caller, program: &str) -> Command {
        if caller != Caller::UnixUser {
            return self.network.command(OTHER, program);
        }
        let mut command = self.network.command(OWN, "setpriv");
        command.args(["--reuid=4711", "--regid=4711", "--clear-groups", program]);
        command
    }

    fn host(caller: Caller) -> String {
        if caller == Caller::UnixUser { "127.0.0.1".to_owned() } else { address(OWN) }
    }

    fn sql(&self, caller: Caller, statement: &str) -> String {
        let mut mariadb = self.command(caller, "mariadb");
        mariadb.args(["--no-defaults", "-h", &Self::host(caller), "-e", statement]);
        mariadb.arg(format!("--port={}", self.frontend.ports()[2]));
        if caller.has_tls() {
            mariadb.arg(format!("--ssl-ca={}", self.frontend.secret_file("ca.crt").display()));
        } else {
            mariadb.arg("--skip-ssl");
        }
        if caller == Caller::WithoutGrants {
            mariadb.args([format!("--user={}", USER.0), format!("--password={}", USER.1)]);
        } else {
            mariadb.arg("--user=root");
        }

        let ended = Ended::of(&mut mariadb);
        let number = ended.err.split("ERROR ").nth(1).and_then(|rest| rest.split(' ').next());
        number.map_or_else(|| "ok".to_owned(), |number| format!("e{number}"))
    }

    fn request(&self, caller: Caller, port: u16, method: &str, path: &str) -> String {
        let mut curl = self.command(caller, "sh");
        let body = match (method, path) {
            // One message without fields.
            ("CALL", _) => r"\0\0\0\0\0",
            (_, "/api/v1/console/store") => r#"{"location": "file:///no/such/folder"}"#,
            _ => r#"{"statement": "SHOW FRONTENDS"}"#,
        };
        curl.args(["-c", "printf \"$0\" | curl -q -s -m 20 --noproxy '*' -D - \"$@\"", body]);
        let media_type = if path.ends_with("/module") { "wasm" } else { "json" };
        match method {
            "CALL" => curl.args([
                "--http2-prior-knowledge",
                "-HContent-Type: application/grpc",
                "-o",
                "/dev/null",
            ]),
            _ => curl.args(["--http1.1", &format!("-HContent-Type: application/{media_type}")]),
        };
        if method != "GET" {
            curl.args(["--data-binary", "@-"]);
        }
        if caller == Caller::WithoutGrants {
            curl.args(["--user", &format!("{}:{}", USER.0, USER.1)]);
        }
        if caller.has_tls() {
            curl.arg("--cacert").arg(self.frontend.secret_file("ca.crt"));
        }
        let scheme = if caller.has_tls() { "https" } else { "http" };
        let path = path.replace("{*name}", "main.js").replace(['{', '*', '}'], "");
        let shown =
            Ended::of(curl.arg(format!("{scheme}://{}:{port}{path}", Self::host(caller)))).out;

        let answer = if method == "CALL" {
            let code = shown.lines().find_map(|line| line.strip_prefix("grpc-status: "));
            code.map(|code| format!("g{}", code.trim()))
        } else {
            // The console answers a failed statement with status 200, and the error in the body.
            let (head, body) = shown.split_once("\r\n\r\n").unwrap_or_default();
            let body: serde_json::Value = serde_json::from_str(body).unwrap_or_default();
            match (head.split(' ').nth(1), body["code"].as_u64()) {
                (Some("200"), Some(code)) => Some(format!("e{code}")),
                (status, _) => status.map(str::to_owned),
            }
        };
        answer.unwrap_or_else(|| NO_ANSWER.to_owned())
    }

    /// Makes a call at `rpc_port`. curl loses a refusal that arrives while it still sends.
    fn call(&self, caller: Caller, path: &str) -> String {
        let attempts = if caller == Caller::Plain { 1 } else { CALL_ATTEMPTS_MAX };
        let port = self.frontend.ports()[1];
        let mut answers = (0..attempts).map(|_| self.request(caller, port, "CALL", path));
        answers.find(|answer| answer != NO_ANSWER).unwrap_or_else(|| NO_ANSWER.to_owned())
    }
}

#[test]
fn each_port_and_route_answers_strangers_as_the_table_says() {
    if !Namespaces::are_allowed() {
        return eprintln!("skipped: network namespaces need root and the command `ip`");
    }
    let dir = crate::folder();
    let network = Namespaces::new(2, env!("CARGO_BIN_EXE_proof").into());
    let (network, mut frontend) = (network.expect("root may do it"), closed(dir.path(), None));
    network.place(OWN, &mut frontend).expect("the frontend can be connected");
    frontend.configure("trusted_networks", address(OTHER));
    start(&mut frontend);
    frontend.mariadb().ok(&format!("CREATE USER {} IDENTIFIED BY '{}'", USER.0, USER.1));
    let [edit_log, _, _, http, rest] = frontend.ports();
    let site = Site { frontend, network };

    let of_peers = peer_calls().into_iter().map(|path| format!("peer CALL {path} {OF_PEER_CALLS}"));
    let mut differences = Vec::new();
    for row in TABLE.trim().lines().map(str::to_owned).chain(of_peers) {
        let cells: Vec<_> = row.split_whitespace().collect();
        let [port, method, route, ref expected @ ..] = cells[..] else { panic!("{row}") };
        let found = Caller::ALL.map(|caller| match port {
            "query" => site.sql(caller, &route.replace('+', " ")),
            "http" => site.request(caller, http, method, route),
            "rest" => site.request(caller, rest, method, route),
            "rpc" => site.call(caller, route),
            _ => site.request(caller, edit_log, method, route),
        });
        if found[..] != *expected {
            differences.push(format!("{row}, but: {}", found.join(" ")));
        }
    }
    assert!(differences.is_empty(), "\n{}", differences.join("\n"));
}

/// The id of the helper's key is no secret, so everybody can open such a connection.
#[test]
fn a_caller_without_a_certificate_can_only_ask_to_join() {
    let dir = crate::folder();
    let mut frontend = closed(dir.path(), None);
    start(&mut frontend);
    // A registered frontend of this machine must not make the caller's address count.
    frontend.mariadb().ok("ALTER SYSTEM ADD OBSERVER '127.0.0.1:1'");

    let secret = fs::read_to_string(frontend.secret_file("join.secret")).expect("it was generated");
    let helper_id = JoinSecret::parse(&secret).and_then(|secret| secret.helper_id());
    let value = dir.path().join("empty").display().to_string();
    let meta_dir = ("meta_dir".to_owned(), Setting { value, source_name: "test".to_owned() });
    let config = Config::from_settings(&[meta_dir].into()).expect("the settings are valid");
    let tls = Tls::new(&config).expect("there are no files");
    tls.trust_helpers(&helper_id.expect("the secret is valid"));

    let runtime = tokio::runtime::Runtime::new().expect("a test may start threads");
    let _entered = runtime.enter();
    let wire = SecureTcp(tls).dial(NodeId(0), &frontend.address()).expect("an address");
    for path in peer_calls() {
        let request = Request::post(path.as_str()).header("content-type", "application/grpc");
        let request = request.body(Body::new("\0\0\0\0\0".to_owned())).expect("it is valid");
        let response = runtime.block_on(wire.call(request)).expect("the frontend answers");
        let code = response.headers().get("grpc-status").map(|it| Code::from_bytes(it.as_bytes()));
        let is_join = path.ends_with("/Join");
        let expected = if is_join { Code::FailedPrecondition } else { Code::Unauthenticated };
        assert_eq!(code, Some(expected), "{path}");
    }
}
