//! TLS at all ports: clients, a running cluster that is switched to it, and strangers at the port
//! between frontends.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use futures_util::stream;
use quorate::config::{Config, Setting, Settings};
use quorate::proto::cluster::cluster_client::ClusterClient;
use quorate::proto::cluster::join_response::Answer;
use quorate::proto::cluster::{
    AnnounceRequest, JoinRequest, KillRequest, ReadMarkerRequest, StatusRequest,
    TransferLeaderRequest as ClusterTransferRequest,
};
use quorate::proto::peer::peer_client::PeerClient;
use quorate::proto::peer::{
    AppendRequest, FeedRequest, ForwardRequest, ReadIndexRequest, SnapshotPart,
    TransferLeaderRequest, VoteRequest,
};
use quorate::raft::{Dial, GrpcChannel, SecureTcp, Tcp};
use quorate::security::Tls;
use quorate::types::NodeId;
use quorate_tests::writes::write_during;
use quorate_tests::{Ca, Cluster, Ended, Frontend, eventually, run_program};
use rustix::process::Signal;
use tonic::{Code, Status};

/// Prepares a frontend that only accepts connections with TLS.
fn secure(dir: &Path, ca: &Ca) -> Frontend {
    let mut frontend = Frontend::new(dir, None, None);
    ca.secure(&mut frontend, "require");
    frontend
}

#[test]
fn every_port_has_tls_and_refuses_clients_without_it_if_it_is_required() {
    let dir = crate::folder();
    let ca = Ca::new(dir.path());
    let mut frontend = secure(&dir.path().join("fe1"), &ca);
    frontend.start_and_wait();

    let plain = vec!["--skip-ssl".to_owned()];
    let tls = std::mem::replace(&mut frontend.client_arguments, plain);
    frontend
        .mariadb()
        .error("SELECT 1", "ERROR 3159 (HY000): Connections using insecure transport");
    frontend.client_arguments = tls;
    frontend.mariadb().ok("CREATE DATABASE encrypted");

    let (http, rest) = (frontend.http_port(), frontend.rest_port());
    for port in [http, rest] {
        let plain = ca.get(&format!("http://127.0.0.1:{port}/livez")).expect(0, &[]);
        assert_eq!(plain, "This port requires TLS.\n");
    }
    assert_eq!(ca.get(&format!("https://127.0.0.1:{http}/livez")).expect(0, &[]), "ok\n");
    ca.get(&format!("https://127.0.0.1:{rest}/v1/config")).expect(0, &["{"]);

    let rpc = frontend.rpc();
    let sql = |more: &[&str]| {
        run_program([&["sql", "--endpoints", &rpc, "SHOW DATABASES"][..], more].concat())
    };
    assert_ne!(sql(&[]).code, Some(0));
    sql(&["--ca-file", &ca.file()]).expect(0, &["encrypted"]);

    // Renewed certificates are used without a restart.
    let expiry = || {
        let metrics = ca.get(&format!("https://127.0.0.1:{http}/metrics")).expect(0, &[]);
        let line = metrics.lines().find(|line| line.starts_with("quorate_certificate_expiry"));
        line.expect("the metric exists").to_owned()
    };
    let (before, renewed) = (expiry(), dir.path().join("renewed"));
    let out = renewed.to_str().expect("the path is text");
    ca.run("create-node", &["127.0.0.1", "--out", out, "--days", "40"]);
    for file in ["node.key", "node.crt"] {
        std::fs::copy(renewed.join(file), ca.node("127.0.0.1").join(file)).expect("a copy");
    }
    frontend.signal(Signal::HUP);
    eventually("the new certificate is in use", || (expiry() != before).then_some(()));
    frontend.mariadb().ok("DROP DATABASE encrypted");
    frontend.stop();
}

#[test]
fn a_running_cluster_is_switched_to_tls_without_a_failed_statement() {
    let dir = crate::folder();
    let ca = Ca::new(dir.path());
    let tls_dir = ca.node("127.0.0.1");
    let mut cluster = Cluster::start(3);
    for mode in ["prefer", "require"] {
        for at in 0..3 {
            let client = cluster.frontends[(at + 1) % 3].mariadb();
            let statement = format!("CREATE DATABASE {mode}_{at}_{{}}");
            let written = write_during(&client, &statement, |writes| {
                let frontend = &mut cluster.frontends[at];
                frontend.configure("tls_dir", tls_dir.display());
                frontend.configure("tls", mode);
                frontend.stop();
                frontend.start_and_wait();
                writes.wait(5);
            });
            for result in written {
                result.unwrap_or_else(|error| panic!("{mode} on frontend {at}: {error}"));
            }
            cluster.wait_whole();
        }
        // All frontends accept TLS now. Clients use it before it is required.
        for frontend in &mut cluster.frontends {
            frontend.client_arguments = ca.for_mariadb();
        }
    }
    cluster.assert_agreement(0);
}

#[tokio::test]
async fn frontends_that_share_a_secret_form_a_cluster_without_certificates() {
    let dir = crate::folder();
    let folder = dir.path().join("secret");
    let text = folder.to_str().expect("the path is text");
    run_program(["cert", "create-secret", "--dir", text]).expect(0, &[]);
    let cluster = Cluster::start_prepared(dir.path(), 2, None, |_, frontend| {
        frontend.configure("tls_dir", folder.display());
    });
    cluster.assert_agreement(0);
    let wire = Tcp.dial(NodeId(0), &cluster.frontends[0].address()).expect("an address");
    assert_all_fail(GrpcChannel(wire)).await;
}

/// Returns the connection that a process with this `tls_dir` makes, which says to be at `host`.
fn caller(tls_dir: &Path, host: &str, address: &str) -> GrpcChannel {
    let values = [
        ("tls_dir", tls_dir.display().to_string()),
        ("bind_address", "127.0.0.1".to_owned()),
        ("frontend_address", host.to_owned()),
    ];
    let setting = |(key, value): (&str, String)| {
        (key.to_owned(), Setting { value, source_name: "test".to_owned() })
    };
    let settings: Settings = values.map(setting).into_iter().collect();
    let config = Config::from_settings(&settings).expect("the settings are valid");
    let tls = Tls::new(&config).expect("the certificate is for this host");
    GrpcChannel(SecureTcp(Arc::clone(&tls)).dial(NodeId(0), address).expect("an address"))
}

/// Makes each call of consensus. Returns the names and the results.
async fn call_consensus(wire: GrpcChannel) -> Vec<(&'static str, Option<Status>)> {
    let mut peer = PeerClient::new(wire);
    vec![
        ("Append", peer.append(stream::iter([AppendRequest::default()])).await.err()),
        ("Heartbeat", peer.heartbeat(AppendRequest::default()).await.err()),
        ("PreVote", peer.pre_vote(VoteRequest::default()).await.err()),
        ("Vote", peer.vote(VoteRequest::default()).await.err()),
        ("TransferLeader", peer.transfer_leader(TransferLeaderRequest::default()).await.err()),
        ("Forward", peer.forward(stream::iter([ForwardRequest::default()])).await.err()),
        (
            "InstallSnapshot",
            peer.install_snapshot(stream::iter([SnapshotPart::default()])).await.err(),
        ),
        ("ReadIndex", peer.read_index(ReadIndexRequest::default()).await.err()),
        ("Feed", peer.feed(stream::iter([FeedRequest::default()])).await.err()),
    ]
}

/// Makes each call between frontends that only members of the cluster may make.
async fn call_operations(wire: GrpcChannel) -> Vec<(&'static str, Option<Status>)> {
    let mut cluster = ClusterClient::new(wire);
    vec![
        ("Announce", cluster.announce(AnnounceRequest::default()).await.err()),
        ("Transfer", cluster.transfer_leader(ClusterTransferRequest::default()).await.err()),
        ("Kill", cluster.kill(KillRequest::default()).await.err()),
        ("ReadMarker", cluster.read_marker(ReadMarkerRequest::default()).await.err()),
    ]
}

/// Checks that a caller who is refused by TLS gets no answer to any call.
async fn assert_all_fail(wire: GrpcChannel) {
    let mut cluster = ClusterClient::new(wire.clone());
    let mut calls = vec![
        ("Join", cluster.join(JoinRequest::default()).await.err()),
        ("Status", cluster.status(StatusRequest::default()).await.err()),
    ];
    calls.extend(call_consensus(wire.clone()).await);
    calls.extend(call_operations(wire).await);
    for (call, refusal) in calls {
        let refusal = refusal.unwrap_or_else(|| panic!("{call} was answered"));
        assert_ne!(
            refusal.code(),
            Code::FailedPrecondition,
            "{call} reached its handler: {refusal}"
        );
    }
}

#[test]
fn the_port_between_frontends_refuses_tls_without_a_certificate_or_with_that_of_a_user() {
    let dir = crate::folder();
    let ca = Ca::new(dir.path());
    ca.run("create-client", &["jack"]);
    let mut frontend = secure(&dir.path().join("fe1"), &ca);
    frontend.start_and_wait();
    // Returns the status of the HTTP answer, which is 000 if there is none.
    let status = |own: Option<&Path>| {
        let mut curl = Command::new("curl");
        curl.args(["-s", "--max-time", "10", "--noproxy", "*", "--http2", "--cacert", &ca.file()]);
        if let Some(own) = own {
            curl.arg("--cert").arg(own.with_extension("crt"));
            curl.arg("--key").arg(own.with_extension("key"));
        }
        curl.args(["-o", "/dev/null", "-w", "%{http_code}", "-X", "POST"]);
        curl.args(["-H", "Content-Type: application/grpc", "-H", "TE: trailers"]);
        let url = format!("https://{}/quorate.peer.v1.Peer/ReadIndex", frontend.address());
        Ended::of(curl.arg(url)).out
    };
    assert_eq!(status(Some(&ca.node("127.0.0.1").join("node"))), "200");
    assert_eq!(status(None), "000");
    let jack = dir.path().join("certs/jack");
    assert!(jack.with_extension("crt").exists() && jack.with_extension("key").exists());
    assert_eq!(status(Some(&jack)), "000");
}

#[tokio::test]
async fn strangers_get_nothing_from_the_port_between_frontends() {
    let dir = crate::folder();
    let ca = Ca::new(dir.path());
    let mut frontend = secure(&dir.path().join("fe1"), &ca);
    frontend.start_and_wait();
    let address = frontend.address();

    // Without TLS, and with a certificate of another CA.
    let plain = Tcp.dial(NodeId(0), &address).expect("an address");
    assert_all_fail(GrpcChannel(plain)).await;
    let other = Ca::new(&dir.path().join("other"));
    assert_all_fail(caller(&other.node("127.0.0.1"), "127.0.0.1", &address)).await;

    // With a certificate of the same CA for a host that is no frontend. The cluster expects one at
    // 127.0.0.9.
    frontend.mariadb().ok("ALTER SYSTEM ADD OBSERVER '127.0.0.9:2'");
    let stranger = || caller(&ca.node("127.0.0.8"), "127.0.0.8", &address);
    let mut calls = call_consensus(stranger()).await;
    calls.extend(call_operations(stranger()).await);
    for (call, refusal) in calls {
        let refusal = refusal.unwrap_or_else(|| panic!("{call} was answered"));
        assert_eq!(refusal.code(), Code::Unauthenticated, "{call}: {refusal}");
    }
    let mut cluster = ClusterClient::new(stranger());
    let join = |host: &str| JoinRequest {
        host: host.to_owned(),
        edit_log_port: 2,
        join_nonce: 7,
        ..JoinRequest::default()
    };
    let refusal = cluster.join(join("127.0.0.9")).await.expect_err("the place of another one");
    assert!(refusal.message().contains("certificate of this caller"), "{refusal}");
    let answer = cluster.join(join("127.0.0.8")).await.expect("everybody may ask");
    assert!(matches!(answer.into_inner().answer, Some(Answer::Unregistered(_))));
    let refusal = cluster.status(StatusRequest::default()).await.expect_err("refused");
    assert!(!refusal.message().contains("epoch"), "{refusal}");

    // The expected frontend is heard.
    let expected = caller(&ca.node("127.0.0.9"), "127.0.0.9", &address);
    for (call, refusal) in call_consensus(expected).await {
        let refusal = refusal.unwrap_or_else(|| panic!("{call} without a route was answered"));
        assert_eq!(refusal.code(), Code::FailedPrecondition, "{call}: {refusal}");
    }
}
