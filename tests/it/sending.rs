//! The shop charges cards at a receiver on loopback, which echoes its secret in each answer.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use quorate_tests::files::{files, state_bytes};
use quorate_tests::{
    Cluster, Frontend, Mariadb, eventually, eventually_within, modules, run_program,
};
use rustix::process::Signal;
use serde_json::Value;

const SECRET: &str = "sk4Zq9vX2mT7wLp83RbN";
/// Text that each answer has beside the secret. A search that misses it would miss the secret too.
const MARK: &str = "mk6Hd1cY5jF0uGe92VaK";
const TIMEOUT_S: u64 = 20;
/// Time limit for all requests. The claims of a killed leader must expire first.
const SEND_LIMIT: Duration = Duration::from_mins(5);

/// The payment provider and the mail service.
#[derive(Default)]
struct Provider {
    /// By path and order, the idempotency key of each arrival.
    arrivals: Mutex<BTreeMap<(String, u64), Vec<String>>>,
    /// While a test holds these for writing, requests arrive but get no answer.
    charge_answers: RwLock<()>,
    receipt_answers: RwLock<()>,
}

impl Provider {
    /// Starts to listen, and returns the file of receivers too.
    fn start(folder: &Path) -> (Arc<Self>, PathBuf) {
        let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
        let address = listener.local_addr().expect("a listener has an address");
        let section = |name| {
            format!(
                "[{name}]\nurl = http://{address}\ntoken = {SECRET}\nmodules = shop\n\
                 timeout = {TIMEOUT_S}s\n"
            )
        };
        let file = folder.join("receivers.conf");
        fs::write(&file, ["payments", "mail"].map(section).concat()).expect("a test may write");

        let provider = Arc::new(Self::default());
        let shared = Arc::clone(&provider);
        thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let (provider, mut stream) = (Arc::clone(&shared), BufReader::new(stream));
                thread::spawn(move || while provider.answer(&mut stream).is_some() {});
            }
        });
        (provider, file)
    }

    /// Answers one request. Returns `None` at the end of the connection.
    fn answer(&self, stream: &mut BufReader<TcpStream>) -> Option<()> {
        let lines = stream.by_ref().lines().map_while(Result::ok);
        let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
        let header = |name: &str| {
            let mut headers = head.iter().filter_map(|line| line.split_once(": "));
            headers.find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, value)| value)
        };
        let mut body = vec![0; header("content-length")?.parse().ok()?];
        stream.read_exact(&mut body).ok()?;

        let login = header("authorization")?;
        assert_eq!(login, format!("Bearer {SECRET}"));
        let path = head[0].split(' ').nth(1)?;
        let order = serde_json::from_slice::<Value>(&body).ok()?["order"].as_u64()?;
        let key = header("idempotency-key")?.to_owned();
        self.arrivals.lock().entry((path.to_owned(), order)).or_default().push(key);

        let gate = if path == "/charges" { &self.charge_answers } else { &self.receipt_answers };
        drop(gate.read());
        let body = format!("{MARK} {login}");
        let length = body.len();
        let answer = format!(
            "HTTP/1.1 200 OK\r\nx-login: {login}\r\ncontent-length: {length}\r\n\r\n{body}"
        );
        stream.get_mut().write_all(answer.as_bytes()).ok()
    }

    fn arrivals_at(&self, path: &str) -> Vec<Vec<String>> {
        let arrivals = self.arrivals.lock();
        arrivals.iter().filter(|((own, _), _)| own == path).map(|(_, keys)| keys.clone()).collect()
    }

    /// Returns the number of charges: the provider makes one for each key.
    fn charges(&self) -> usize {
        BTreeSet::from_iter(self.arrivals_at("/charges").concat()).len()
    }

    fn has_repeated_receipt(&self) -> bool {
        self.arrivals_at("/send").iter().any(|keys| keys.len() > 1)
    }
}

fn start_shop(folder: &Path, size: usize, receivers: &Path) -> Cluster {
    Cluster::start_prepared(folder, size, Some(modules::SHOP), |_, frontend| {
        frontend.configure("receivers_file", receivers.display());
    })
}

fn count_orders(client: &Mariadb, condition: &str) -> Option<usize> {
    let shown = client.run(&format!("SELECT count(*) AS n FROM shop.orders WHERE {condition}"));
    shown.ok()?.column("n")[0].parse().ok()
}

fn await_orders(client: &Mariadb, count: usize, condition: &str) {
    eventually_within(SEND_LIMIT, &format!("{count} orders have {condition}"), || {
        (count_orders(client, condition) == Some(count)).then_some(())
    });
}

/// Buys at a frontend that stays up, and repeats the purchases whose outcome is unknown.
fn buy(client: &Mariadb, orders: std::ops::Range<usize>) {
    let calls = Vec::from_iter(orders.map(|order| format!("CALL buy({order}, 500)")));
    if client.run(&calls.join(";")).is_ok() {
        return;
    }
    for call in calls {
        eventually("the order exists", || match client.run(&call) {
            Err(error) if !error.contains("exists") => None,
            _ => Some(()),
        });
    }
}

fn save_backup(frontend: &Frontend, file: &Path) {
    let file = file.to_str().expect("temporary paths are text");
    run_program(["backup", "save", file, "--endpoints", &frontend.rpc()]).expect(0, &[]);
}

fn restore_with_held_jobs(file: &Path, target: &Frontend) {
    let [file, meta_dir] = [file, &target.meta_dir()].map(|path| path.display().to_string());
    let port = target.edit_log_port().to_string();
    let place = ["--host", "127.0.0.1", "--edit-log-port", &port, "--meta-dir", &meta_dir];
    run_program(["backup", "restore", &file, "--hold-jobs"].into_iter().chain(place))
        .expect(0, &["ALTER SYSTEM RESUME JOBS", "ALTER SYSTEM RESUME OUTBOXES"]);
}

fn contains(bytes: &[u8], text: &str) -> bool {
    bytes.windows(text.len()).any(|part| part == text.as_bytes())
}

/// Returns the files below a folder that contain a text.
fn files_with(folder: &Path, text: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for path in files(folder, "") {
        if path.is_dir() {
            found.extend(files_with(&path, text));
        } else if fs::read(&path).is_ok_and(|bytes| contains(&bytes, text)) {
            found.push(path);
        }
    }
    found
}

#[test]
fn a_purchase_is_charged_beside_a_silent_receiver_and_its_answer_outlives_a_stop() {
    let dir = crate::folder();
    let (provider, receivers) = Provider::start(dir.path());
    let mut cluster = start_shop(dir.path(), 1, &receivers);
    let (frontend, silence) = (&mut cluster.frontends[0], provider.receipt_answers.write());
    let client = frontend.mariadb();

    // More receipts wait than may be in flight, and no charge waits for them.
    buy(&client, 0..20);
    await_orders(&client, 20, "state = 'Paid' AND answers = 1");
    let receipts = || provider.arrivals_at("/send").len();
    eventually("the mail service is busy", || (receipts() >= 16).then_some(()));
    assert_eq!((provider.charges(), receipts()), (20, 16));

    client.error("ALTER SYSTEM END REQUEST 'shop'", "copy the column Id");
    client.error("ALTER SYSTEM END REQUEST 'shop:00'", "has no such request");
    let waiting = client.ok("SELECT Id FROM quorate.outbox");
    client.ok(&format!("ALTER SYSTEM END REQUEST '{}'", waiting.column("Id")[0]));
    await_orders(&client, 1, "receipt = 'Unknown'");

    frontend.signal(Signal::TERM);
    eventually("the frontend refuses statements", || client.run("SELECT 1").err());
    drop(silence);
    assert_eq!(frontend.wait_end(), Some(0));
    frontend.start_and_wait();
    await_orders(&client, 19, "receipt = '200'");
    assert!(!provider.has_repeated_receipt());
}

#[test]
fn a_charge_does_not_wait_for_the_lease_of_a_killed_leader() {
    let dir = crate::folder();
    let (provider, receivers) = Provider::start(dir.path());

    // The lease outlasts the limit for which this test waits.
    let text = fs::read_to_string(&receivers).expect("it is written");
    fs::write(&receivers, text.replace(&format!("{TIMEOUT_S}s"), "10m")).expect("a test may write");
    let mut cluster = start_shop(dir.path(), 3, &receivers);
    let [leader, at, _] = cluster.leader_and_followers();
    let (client, silence) = (cluster.frontends[at].mariadb(), provider.charge_answers.write());
    buy(&client, 0..1);
    eventually("the charge arrives", || (provider.charges() == 1).then_some(()));

    cluster.frontends[leader].kill();
    drop(silence);
    await_orders(&client, 1, "state = 'Paid' AND answers = 1");
    assert_eq!(provider.charges(), 1);
}

#[test]
fn killed_leaders_and_a_restore_charge_nobody_twice_and_store_no_secret() {
    const ORDERS: usize = 2000;
    const TOGETHER: usize = 200;
    let (dir, outside) = (crate::folder(), crate::folder());
    let (provider, receivers) = Provider::start(outside.path());
    let mut cluster = start_shop(dir.path(), 3, &receivers);
    let backup = dir.path().join("middle.qbk");

    for first in (0..ORDERS).step_by(TOGETHER) {
        let [leader, at, _] = cluster.leader_and_followers();
        let client = cluster.frontends[at].mariadb();

        // The provider has charged some of these orders, and the cluster does not know it yet.
        let (silence, charged_before) = (provider.charge_answers.write(), provider.charges());
        buy(&client, first..first + TOGETHER / 2);
        eventually("a charge arrives", || (provider.charges() > charged_before).then_some(()));
        if first == ORDERS / 2 {
            save_backup(&cluster.frontends[at], &backup);
        }
        drop(silence);

        thread::scope(|scope| {
            scope.spawn(|| buy(&client, first + TOGETHER / 2..first + TOGETHER));
            cluster.frontends[leader].kill();
        });
        cluster.frontends[leader].start_and_wait();
        cluster.wait_whole();
    }
    let client = cluster.frontends[0].mariadb();
    await_orders(&client, ORDERS, "state = 'Paid' AND answers = 1 AND receipt IS NOT NULL");
    assert_eq!((provider.charges(), provider.has_repeated_receipt()), (ORDERS, false));
    cluster.assert_agreement(0);
    save_backup(&cluster.frontends[0], &dir.path().join("end.qbk"));
    cluster.frontends.iter_mut().for_each(Frontend::kill);

    let mut restored = Frontend::new(&dir.path().join("restored"), None, None);
    restored.configure("receivers_file", receivers.display());
    restore_with_held_jobs(&backup, &restored);
    let arrived_before = provider.arrivals.lock().clone();
    restored.start_and_wait();
    let (client, kept) = (restored.mariadb(), ORDERS / 2 + TOGETHER / 2);
    await_orders(&client, kept, "cents = 500");
    assert!(count_orders(&client, "state = 'Charging'") >= Some(TOGETHER / 2));

    // This job makes an order again that only the lost history had.
    client.ok(&format!("CALL renew({kept}, 500, 0)"));
    client.error("ALTER SYSTEM RESUME OUTBOXES", "RESUME JOBS");
    assert_eq!(count_orders(&client, "cents = 500"), Some(kept));
    client.ok("ALTER SYSTEM RESUME JOBS");
    await_orders(&client, kept + 1, "cents = 500");
    assert!(*provider.arrivals.lock() == arrived_before, "a held outbox has sent");

    client.ok("ALTER SYSTEM RESUME OUTBOXES");
    await_orders(&client, kept + 1, "state = 'Paid' AND answers = 1 AND receipt IS NOT NULL");
    assert_eq!((provider.charges(), provider.has_repeated_receipt()), (ORDERS, false));

    let shown = client.ok("SELECT * FROM shop.orders; SELECT * FROM quorate.jobs; SHOW FRONTENDS");
    let status = run_program(["status", "--endpoints", &restored.rpc()]);
    for answer in [shown.text, status.out, status.err, restored.get("/metrics")] {
        assert!(!answer.contains(SECRET), "{answer}");
    }
    restored.kill();
    assert!(!files_with(dir.path(), MARK).is_empty(), "the search finds no answer");
    assert_eq!(files_with(dir.path(), SECRET), Vec::<PathBuf>::new());

    // The files of the state are compressed, so its rows are searched too.
    for frontend in cluster.frontends.iter().chain([&restored]) {
        assert!(!contains(&state_bytes(&frontend.meta_dir()), SECRET));
    }
}
