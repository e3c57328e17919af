//! A cluster whose values are written again and again takes snapshots and restarts, while clients
//! write.

use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use quorate::proto::client::Consistency;
use quorate_cli::load::{self, Plan};
use quorate_tests::bench::{key, value};
use quorate_tests::endurance::client::Client;
use quorate_tests::endurance::fill;
use quorate_tests::endurance::history::Verdict;
use quorate_tests::mysql::{Connection, Login};
use quorate_tests::prove::Finding::{Violations, Writes};
use quorate_tests::prove::Row;
use quorate_tests::prove::load::Load;
use quorate_tests::{Cluster, Frontend, eventually, eventually_async, modules};
use tokio::runtime::Runtime;

/// The positions of all frontends.
const ALL: [usize; 3] = [0, 1, 2];
/// Number of values that fill the state, and the size of each in bytes.
const VALUES: u64 = 17;
const VALUE_BYTES: usize = 64 << 10;
/// Number of clients that write, read and query before the snapshots, and the time for that.
const MIXED_CLIENTS: usize = 24;
const MIXED_TIME: Duration = Duration::from_millis(600);
/// Number of clients per frontend that write during snapshots and restarts.
const WRITERS: usize = 2;
/// Acknowledged writes per client before a snapshot, and while a frontend is down.
const WRITES: usize = 10;
/// A frontend that does not answer within this time after its start has failed.
const RESTART_LIMIT: Duration = Duration::from_secs(120);

#[test]
fn snapshots_and_restarts_of_a_filled_cluster_lose_no_write() -> Result<()> {
    let (mut cluster, runtime) =
        (Cluster::start_with(ALL.len(), Some(modules::KV)), Runtime::new()?);
    let write_values = |cluster: &Cluster, count| {
        runtime.block_on(fill::fill(&cluster.frontends[cluster.leader(0)], count, VALUE_BYTES))
    };
    write_values(&cluster, VALUES)?;
    runtime.block_on(use_all_frontends(&cluster))?;

    let load = Load::start(&cluster, &ALL, WRITERS)?;
    write_values(&cluster, 1)?;
    for frontend in &cluster.frontends {
        let began = load.wait(&ALL, Instant::now(), WRITES);
        let root = frontend.mariadb();
        eventually("the frontend takes a snapshot", || root.run("ALTER SYSTEM CREATE IMAGE").ok());

        // A write that still waits belongs to the snapshot's time, so its answer must count.
        let seen = load.seen(&ALL, began, load.wait(&ALL, Instant::now(), 1));
        assert!(seen.ok > 0 && seen.failures == 0, "writes during a snapshot: {seen}");
    }

    for is_leader in [false, true] {
        let at = if is_leader { cluster.leader(0) } else { cluster.follower() };
        // Otherwise the restart would find the whole state in table files.
        write_values(&cluster, 1)?;
        let killed = Instant::now();
        cluster.frontends[at].kill();
        load.wait(&[(at + 1) % ALL.len(), (at + 2) % ALL.len()], killed, WRITES);

        let restarted = Instant::now();
        cluster.frontends[at].start();
        for consistency in [Consistency::Any, Consistency::Linearizable] {
            runtime.block_on(read_first_value(&cluster.frontends[at], consistency));
        }
        cluster.wait_whole();
        load.wait(&[at], restarted, 1);
    }

    let writes = Row::account("writes", &load.judge()?);
    let checks = crate::prove::checks(&[writes, Row::agreement(&cluster.assert_agreement(0))]);
    assert!(matches!(checks[..], [Writes(Verdict { lost: 0, .. }), Violations(0)]), "{checks:?}");
    Ok(())
}

/// Reads the first value again and again until the frontend returns it.
async fn read_first_value(frontend: &Frontend, consistency: Consistency) {
    let (mut client, key) = (Client::new(vec![frontend.rpc()], 0), fill::key(0));
    eventually_async(RESTART_LIMIT, "the frontend answers a read", async || {
        let answer = client.call(&kv::Request::Get { key: &key }, consistency).await.ok()?;
        let answer = kv::Response::unpack(&answer);
        matches!(answer, Ok(kv::Response::Get(Some(_)))).then_some(())
    })
    .await;
}

/// Lets clients write, read and query system relations through all frontends, as fast as they can.
async fn use_all_frontends(cluster: &Cluster) -> Result<()> {
    let login = Login { user: "root".to_owned(), password: String::new(), tls: None };
    let mut clients = Vec::new();
    for frontend in cluster.frontends.iter().cycle().take(MIXED_CLIENTS) {
        let sql = Connection::open(frontend.query_port(), &login).await?;
        clients.push(MixedClient { kv: Client::new(vec![frontend.rpc()], 0), sql, value: value() });
    }
    let plan = Plan { warm_up: Duration::ZERO, duration: MIXED_TIME, rate: None };
    let report = load::run(&plan, clients, || (), |_| ()).await;
    assert!(report.done > 0, "no request succeeded: {:?}", report.first_error);
    Ok(())
}

/// A client that uses a frontend over gRPC and MySQL in turn.
struct MixedClient {
    kv: Client,
    sql: Connection,
    value: Vec<u8>,
}

impl load::Client for MixedClient {
    async fn request(&mut self, number: u64) -> Result<()> {
        let key = key(number / 4);
        let request = match number % 4 {
            0 => kv::Request::Put { key: &key, value: &self.value },
            1 => kv::Request::Get { key: &key },
            2 => return self.sql.run("SELECT * FROM quorate.frontends").await,
            _ => return self.sql.run("SELECT * FROM quorate.modules").await,
        };
        let answer = self.kv.call(&request, Consistency::Session).await;
        answer.map(drop).map_err(|miss| anyhow!("{miss:?}"))
    }
}
