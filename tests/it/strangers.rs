//! Callers from outside the cluster get no information from the ports for frontends and for HTTP.

use futures_util::stream;
use quorate::proto::cluster::cluster_client::ClusterClient;
use quorate::proto::cluster::copies_client::CopiesClient;
use quorate::proto::cluster::join_response::Answer;
use quorate::proto::cluster::{
    AnnounceRequest, JoinRequest, KillRequest, OfferRequest, ReadMarkerRequest, StatusRequest,
    StatusResponse, TransferLeaderRequest,
};
use quorate::proto::peer::peer_client::PeerClient;
use quorate::proto::peer::probes_client::ProbesClient;
use quorate::proto::peer::votes_client::VotesClient;
use quorate::proto::peer::{
    AppendRequest, AttestRequest, FeedHello, FeedRequest, ForwardRequest, ProbeRequest,
    ReadIndexRequest, SnapshotPart, Vote, VoteRequest, feed_request,
};
use quorate_tests::{Cluster, Frontend, NOWHERE, free_ports};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Status};

/// Starts the only frontend of a cluster. No other frontend on this machine may call it, so it
/// refuses calls from loopback.
fn alone(dir: &std::path::Path) -> Frontend {
    let mut frontend = Frontend::new(dir, None, None);
    frontend.start_and_wait();
    frontend
}

fn channel(frontend: &Frontend) -> Channel {
    let endpoint = Endpoint::from_shared(format!("http://{}", frontend.address()));
    endpoint.expect("an address").connect_lazy()
}

fn cluster_id(frontend: &Frontend) -> String {
    frontend.mariadb().ok("SHOW FRONTENDS").column("ClusterId")[0].to_owned()
}

fn join(host: &str, port: u16) -> JoinRequest {
    JoinRequest {
        host: host.to_owned(),
        edit_log_port: port.into(),
        query_port: 9030,
        rpc_port: 9020,
        http_port: 8030,
        join_nonce: 7,
        ..JoinRequest::default()
    }
}

/// Checks that a refusal says how to get access, and reveals nothing about the cluster.
fn assert_advice(status: &Status) {
    assert_eq!(status.code(), Code::Unauthenticated, "{status}");
    let text = status.message();
    assert!(text.contains("run ALTER SYSTEM ADD FOLLOWER \"127.0.0.1:"), "{text}");
    assert!(text.contains("peer_networks"), "{text}");
}

#[tokio::test]
async fn a_stranger_is_told_how_to_join_and_learns_nothing_of_the_cluster() {
    let dir = crate::folder();
    let frontend = alone(dir.path());
    let id = cluster_id(&frontend);
    let mut peer = PeerClient::new(channel(&frontend));
    assert_advice(&peer.read_index(ReadIndexRequest::default()).await.expect_err("refused"));
    let mut cluster = ClusterClient::new(channel(&frontend));
    assert_advice(
        &cluster.transfer_leader(TransferLeaderRequest::default()).await.expect_err("refused"),
    );
    for status in [
        cluster.status(StatusRequest::default()).await.expect_err("refused"),
        cluster.announce(AnnounceRequest::default()).await.expect_err("refused"),
    ] {
        assert!(!format!("{status:?}").contains(&id), "{status:?}");
    }
    let answer =
        cluster.join(join("127.0.0.1", 2)).await.expect("every caller may ask").into_inner();
    assert!(matches!(answer.answer, Some(Answer::Unregistered(_))), "{answer:?}");

    // A caller that knows the cluster id only learns the id and the position of a frontend, and
    // why it gets no more.
    let cluster_number = id.parse().expect("a number");
    let request =
        StatusRequest { cluster: cluster_number, generation: 1, ..StatusRequest::default() };
    let known = cluster.status(request).await.expect("every caller may ask").into_inner();
    let StatusResponse { node, applied_lsn, .. } = known;
    let [refusal] = &known.causes[..] else { panic!("{known:?}") };
    assert_eq!((refusal.node, refusal.kind.as_str()), (node, "unreachable"));
    let causes = vec![refusal.clone()];
    let allowed = StatusResponse { node, applied_lsn, causes, ..StatusResponse::default() };
    assert_eq!(known, allowed);

    // From now on the cluster expects another frontend on this machine.
    frontend.mariadb().ok("ALTER SYSTEM ADD OBSERVER '127.0.0.1:2'");
    let status = peer.read_index(ReadIndexRequest::default()).await.expect_err("refused");
    assert_eq!(
        status.code(),
        Code::FailedPrecondition,
        "the route of the call is checked: {status}"
    );
}

#[tokio::test]
async fn a_frontend_that_is_too_old_cannot_join_and_its_row_says_why() {
    let dir = crate::folder();
    let frontend = alone(dir.path());
    frontend.mariadb().ok("ALTER SYSTEM ADD OBSERVER '127.0.0.1:2'");
    let mut cluster = ClusterClient::new(channel(&frontend));

    let request = JoinRequest { version: "0.5.0".to_owned(), ..join("127.0.0.1", 2) };
    let refusal = cluster.join(request).await.expect_err("refused");
    assert_eq!(refusal.code(), Code::FailedPrecondition);
    assert!(refusal.message().contains("is older than release"), "{refusal}");
    let shown = frontend.mariadb().ok("SHOW FRONTENDS").text;
    assert!(shown.contains("is older than release"), "{shown}");
}

#[tokio::test]
async fn a_stranger_that_knows_the_ids_of_the_cluster_is_refused_each_call() {
    /// The id that the stranger claims to have.
    const SENDER: u64 = 2;
    let dir = crate::folder();
    let frontend = alone(dir.path());
    let (cluster, generation) = (cluster_id(&frontend).parse().expect("a number"), 1);
    let mut operations = ClusterClient::new(channel(&frontend));
    let status = StatusRequest { cluster, generation, ..StatusRequest::default() };
    let target = operations.status(status).await.expect("every caller may ask").into_inner().node;
    let route = format!("{cluster}.{generation}.{SENDER}.{target}");
    let routed = |mut request: Request<()>| {
        request.metadata_mut().insert("quorate-route", route.parse().expect("it is ASCII"));
        Ok(request)
    };
    let mut peer = PeerClient::with_interceptor(channel(&frontend), routed);
    let mut votes = VotesClient::with_interceptor(channel(&frontend), routed);
    let mut probes = ProbesClient::with_interceptor(channel(&frontend), routed);

    // No frontend could ever outvote this term.
    let vote = || Some(Vote { term: u64::MAX, node: SENDER, committed: true });
    let heartbeat = AppendRequest { vote: vote(), ..AppendRequest::default() };
    let append = AppendRequest { entries: vec![vec![0_u8; 64].into()], ..heartbeat.clone() };
    let candidate = VoteRequest { vote: vote(), ..VoteRequest::default() };
    let commands = vec![vec![0_u8; 64].into()];
    let forward = ForwardRequest { group: 1, commands, first_attempt: true, insists: false };
    let hello = FeedHello { credit: 1 << 20, ..FeedHello::default() };
    let feed = FeedRequest { request: Some(feed_request::Request::Hello(hello)) };
    let snapshot = stream::iter([SnapshotPart::default()]);
    let transfer = TransferLeaderRequest { cluster, generation, target, to: SENDER, force: true };
    let kill = KillRequest { cluster, generation, target, connection: 1, ..KillRequest::default() };
    let folder = format!("file://{}", dir.path().display());
    let read = ReadMarkerRequest { cluster, generation, target, folder, ..Default::default() };
    let offer = OfferRequest { cluster, generation, target, ..OfferRequest::default() };
    for (call, refusal) in [
        ("Offer", CopiesClient::new(channel(&frontend)).offer(offer).await.err()),
        ("Heartbeat", peer.heartbeat(heartbeat).await.err()),
        ("Vote", peer.vote(candidate).await.err()),
        ("Append", peer.append(stream::iter([append])).await.err()),
        ("Forward", peer.forward(stream::iter([forward])).await.err()),
        ("Feed", peer.feed(stream::iter([feed])).await.err()),
        ("InstallSnapshot", peer.install_snapshot(snapshot).await.err()),
        ("ReadIndex", peer.read_index(ReadIndexRequest::default()).await.err()),
        ("Attest", votes.attest(AttestRequest::default()).await.err()),
        ("Probe", probes.probe(ProbeRequest::default()).await.err()),
        ("TransferLeader", operations.transfer_leader(transfer).await.err()),
        ("Kill", operations.kill(kill).await.err()),
        ("ReadMarker", operations.read_marker(read).await.err()),
    ] {
        assert_eq!(refusal.map(|status| status.code()), Some(Code::Unauthenticated), "{call}");
    }
    let [port] = free_ports();
    let (host, edit_log_port) = ("127.0.0.1".to_owned(), port.into());
    let elsewhere = AnnounceRequest {
        cluster,
        generation,
        node: target,
        host,
        edit_log_port,
        is_registered: false,
    };
    let refusal = operations.announce(elsewhere).await.expect_err("the frontend has not moved");
    assert_eq!(refusal.code(), Code::InvalidArgument, "{refusal}");
    frontend.mariadb().ok("CREATE DATABASE still_written");
}

#[tokio::test]
async fn the_place_of_a_new_frontend_is_kept_for_its_address() {
    let dir = crate::folder();
    let frontend = alone(dir.path());
    // Each loopback address would count as that of the caller.
    frontend.mariadb().ok(&format!("ALTER SYSTEM ADD FOLLOWER '{NOWHERE}:9010' FORCE"));
    let mut cluster = ClusterClient::new(channel(&frontend));
    let status = cluster.join(join(NOWHERE, 9010)).await.expect_err("refused");
    assert_eq!(status.code(), Code::Unauthenticated, "{status}");
    assert!(status.message().contains(&format!("expected at {NOWHERE}")), "{status}");
    assert!(status.message().contains("from 127.0.0.1"), "{status}");
}

#[tokio::test]
async fn a_frontend_is_not_looked_for_where_another_one_answers() {
    let running = Cluster::start(3);
    let [leader, victim, other] = running.leader_and_followers().map(|at| &running.frontends[at]);
    let shown = leader.mariadb().ok("SHOW FRONTENDS");
    let before = shown.of_frontend(victim, "Name").expect("the frontend is shown");
    let cluster = cluster_id(victim).parse().expect("a number");
    let other = other.edit_log_port();
    // Ids are LSNs of registrations. Ids of other frontends must be refused as well.
    for node in 1..60 {
        for to in [other, 1] {
            let request = AnnounceRequest {
                cluster,
                generation: 1,
                node,
                host: "127.0.0.1".to_owned(),
                edit_log_port: u32::from(to),
                is_registered: false,
            };
            let mut client = ClusterClient::new(channel(leader));
            // Only the frontend at `other` itself can be announced there.
            let answer = client.announce(request).await;
            assert!(to == other || answer.is_err(), "frontend {node} at port {to}: {answer:?}");
        }
    }
    leader.mariadb().ok("CREATE DATABASE still_written");
    let after = leader.mariadb().ok("SHOW FRONTENDS");
    assert!(after.column("Name").contains(&before), "{}", after.text);
}

#[test]
fn a_web_page_that_takes_the_address_of_a_frontend_for_its_own_reads_nothing() {
    let dir = crate::folder();
    let frontend = alone(dir.path());
    let get =
        |path: &str, host: &str| frontend.get_as(host, path).expect("the frontend serves HTTP");
    for path in ["/api/v1/frontends", "/api/show_proc?path=/dbs", "/metrics"] {
        let answer = get(path, "evil.example");
        assert!(answer.starts_with("HTTP/1.1 403"), "{answer}");
        assert!(answer.contains("http_hosts") && !answer.contains("9010"), "{answer}");
        for host in ["127.0.0.1", "localhost:8030"] {
            assert!(get(path, host).starts_with("HTTP/1.1 200"), "{path} for {host}");
        }
    }
    assert!(get("/livez", "evil.example").starts_with("HTTP/1.1 200"));
    let page = "Origin: https://evil.example\r\n";
    let created = frontend.ask_with("POST", "/v1/lake/namespaces", page, r#"{"namespace":["a"]}"#);
    assert_eq!(created.0, 403, "{created:?}");
}
