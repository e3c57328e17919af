//! Many requests on one gRPC stream while the leader dies.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;
use quorate::proto::client::client_client::ClientClient;
use quorate::proto::client::{ExecuteRequest, execute_request};
use quorate_cli::Conversation;
use quorate_tests::writes::assert_present;
use quorate_tests::{Cluster, eventually};
use tokio::runtime::Runtime;

/// The number of requests that are under way at the same time.
const WRITERS: usize = 16;

/// The databases that the writers create.
#[derive(Default)]
struct Databases {
    begun: AtomicUsize,
    acknowledged: Mutex<Vec<String>>,
}

impl Databases {
    /// Waits until `count` more databases are acknowledged.
    fn wait(&self, count: usize) {
        let goal = self.acknowledged.lock().len() + count;
        eventually(&format!("{count} more databases are created"), || {
            (self.acknowledged.lock().len() >= goal).then_some(())
        });
    }
}

/// Creates databases until the runtime ends.
async fn create(stream: Arc<Conversation>, databases: Arc<Databases>) {
    loop {
        let name = format!("w{}", databases.begun.fetch_add(1, Ordering::Relaxed));
        let statement = execute_request::Request::Statement(format!("CREATE DATABASE {name}"));
        let (request, timeout_ms) = (Some(statement), 5000);
        let request = ExecuteRequest { request, timeout_ms, ..ExecuteRequest::default() };
        match stream.execute(request).await {
            Ok(_) => databases.acknowledged.lock().push(name),
            Err(_) => tokio::task::yield_now().await,
        }
    }
}

#[test]
fn a_stream_outlives_the_leader_and_nothing_acknowledged_on_it_is_lost() {
    let mut cluster = Cluster::start(3);
    let [leader, survivor, _] = cluster.leader_and_followers();
    let runtime = Runtime::new().expect("threads can be started");
    let endpoint = format!("http://{}", cluster.frontends[survivor].rpc());
    let stream = runtime.block_on(async {
        let mut client = ClientClient::connect(endpoint).await.expect("the frontend answers");
        Conversation::begin(&mut client).await.expect("the frontend accepts the stream")
    });
    let (stream, databases) = (Arc::new(stream), Arc::new(Databases::default()));
    for _ in 0..WRITERS {
        runtime.spawn(create(Arc::clone(&stream), Arc::clone(&databases)));
    }
    databases.wait(100);
    cluster.frontends[leader].kill();
    databases.wait(100);
    drop(runtime);

    cluster.frontends[leader].start_and_wait();
    assert_present(&cluster.frontends[leader].mariadb(), &databases.acknowledged.lock());
    cluster.assert_agreement(survivor);
}
